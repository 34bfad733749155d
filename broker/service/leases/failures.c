#include "broker/service/leases/failures.h"

#include <ctype.h>

#define PREFIX "geminga.failures."

enum { RUNS_MAX = 1000, COUNT_FACTOR = 256, OFFSET_DIGITS_MAX = 18 };

static bool is_failure_run_property(const struct proto_ml_number *number) {
    return rt_bytes_starts_with(number->name, RT_BYTES_LITERAL(PREFIX));
}

static bool run_decode(const struct proto_ml_number *number, struct broker_lease_run *run) {
    struct rt_bytes digits = rt_bytes_skip(number->name, sizeof(PREFIX) - 1);
    if (!is_failure_run_property(number) || digits.size > OFFSET_DIGITS_MAX ||
        number->value < COUNT_FACTOR)
        return false;
    run->first = 0;
    for (size_t i = 0; i < digits.size; i++) {
        if (!isdigit(digits.data[i])) return false;
        run->first = run->first * 10 + (digits.data[i] - '0');
    }
    run->last = run->first + number->value / COUNT_FACTOR - 1;
    run->deliveries = (uint32_t)(number->value % COUNT_FACTOR);
    return true;
}

static void runs_store(struct managed_cursor *cursor, const struct broker_lease_run *runs,
                       size_t run_count) {
    struct rt_arena arena = {0};
    size_t former_count, count = 0;
    const struct proto_ml_number *former =
        managed_cursor_position_properties(cursor, &former_count);
    struct proto_ml_number *numbers =
        rt_arena_zero(&arena, former_count + run_count, sizeof(*numbers));
    for (size_t i = 0; i < former_count; i++) {
        if (!is_failure_run_property(&former[i]))
            numbers[count++] =
                (struct proto_ml_number){rt_arena_copy(&arena, former[i].name), former[i].value};
    }
    for (size_t i = 0; i < run_count; i++) {
        if (i >= RUNS_MAX && runs[i].deliveries != LEASE_FINISHED_MARK) continue;
        numbers[count++] = (struct proto_ml_number){
            rt_bytes_of(rt_arena_print(&arena, PREFIX "%lld", (long long)runs[i].first)),
            (runs[i].last - runs[i].first + 1) * COUNT_FACTOR + runs[i].deliveries};
    }
    managed_cursor_set_position_properties(cursor, numbers, count);
    rt_arena_fini(&arena);
}

void lease_failures_load(struct lease_failures *failures, const struct managed_cursor *cursor) {
    size_t count;
    const struct proto_ml_number *numbers = managed_cursor_position_properties(cursor, &count);
    *failures = (struct lease_failures){.runs = rt_alloc_zero(count + 1, sizeof(*failures->runs))};
    for (size_t i = 0; i < count; i++) {
        if (run_decode(&numbers[i], &failures->runs[failures->count])) failures->count++;
    }
}

void lease_failures_fini(struct lease_failures *failures) {
    rt_free(failures->runs);
}

void lease_failures_restore(struct lease_failures *failures, struct lease_entry *entry) {
    int64_t end = entry->offset + entry->count;
    for (; failures->next < failures->count && failures->runs[failures->next].first < end;
         failures->next++) {
        const struct broker_lease_run *run = &failures->runs[failures->next];
        if (run->first < entry->offset || run->last >= end) continue;
        for (int64_t offset = run->first; offset <= run->last; offset++) {
            struct lease_message *message = &entry->messages[offset - entry->offset];
            if (run->deliveries == LEASE_FINISHED_MARK)
                message->state = LEASE_FINISHED;
            else
                message->failures = run->deliveries;
        }
    }
}

void lease_failures_store(const struct lease_failures *failures, const struct lease_table *table,
                          struct managed_cursor *cursor) {
    struct rt_buf runs = {0};
    size_t size = sizeof(*failures->runs);
    lease_table_list_failures(table, &runs);
    rt_buf_append(&runs, RT_BYTES(failures->runs + failures->next,
                                  (failures->count - failures->next) * size));
    runs_store(cursor, (const void *)runs.data, runs.size / size);
    rt_buf_fini(&runs);
}

void lease_failures_erase(struct managed_cursor *cursor) {
    runs_store(cursor, NULL, 0);
}
