#include "broker/service/fetch/range.h"

#include "broker/topic/entry.h"
#include "runtime/mem.h"

enum { FIRST_CAPACITY = 16 };

void broker_fetch_range_limit(struct broker_fetch_range *range) {
    if (!range->bytes_max) range->bytes_max = BROKER_FETCH_BYTES_DEFAULT;
    if (range->bytes_max > BROKER_FETCH_BYTES_MAX) range->bytes_max = BROKER_FETCH_BYTES_MAX;
    if (range->bytes_min > range->bytes_max) range->bytes_min = range->bytes_max;
    if (range->wait_ms > BROKER_FETCH_WAIT_MAX_MS) range->wait_ms = BROKER_FETCH_WAIT_MAX_MS;
}

bool broker_fetched_has_capacity(const struct broker_fetched *fetched,
                                 const struct broker_fetch_range *range, size_t size) {
    return !fetched->count ||
           (fetched->count < BROKER_FETCH_ENTRIES_MAX && fetched->bytes + size <= range->bytes_max);
}

bool broker_fetched_is_enough(const struct broker_fetched *fetched,
                              const struct broker_fetch_range *range) {
    return fetched->count && fetched->bytes >= range->bytes_min;
}

void broker_fetched_add(struct broker_fetched *fetched, struct proto_ml_position position,
                        struct rt_slice bytes, const struct broker_entry_facts *facts) {
    if (fetched->count == fetched->capacity) {
        fetched->capacity = fetched->capacity ? 2 * fetched->capacity : FIRST_CAPACITY;
        fetched->entries =
            rt_realloc(fetched->entries, fetched->capacity * sizeof(*fetched->entries));
    }
    fetched->entries[fetched->count++] = (struct broker_fetched_entry){
        .position = position, .bytes = rt_slice_hold(bytes), .messages = facts->messages};
    fetched->bytes += bytes.size;
    fetched->last = position;
}

size_t broker_fetched_memory(const struct broker_fetched *fetched) {
    return fetched->bytes + fetched->capacity * sizeof(*fetched->entries);
}

void broker_fetched_fini(struct broker_fetched *fetched) {
    for (size_t i = 0; i < fetched->count; i++) rt_slice_drop(&fetched->entries[i].bytes);
    rt_free(fetched->entries);
    *fetched = (struct broker_fetched){0};
}
