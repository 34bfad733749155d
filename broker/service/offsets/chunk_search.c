#include "broker/service/offsets/chunk_search.h"

#include <assert.h>

#include "broker/features/offsets/recount.h"
#include "proto/pulsar/metadata_fields.h"

enum { STRIDE_MAX = 256, READ_BYTES_MAX = 1 << 20 };
enum { TOTAL_SIZE_FIELD = 28 };  // of MessageMetadata

struct chunk {
    struct rt_bytes uuid;
    uint64_t id, count, message_bytes;
};

static struct chunk chunk_of(const struct broker_entry_facts *facts) {
    struct rt_reader r = rt_reader_over(facts->parts.metadata);
    struct proto_pb_item item;
    struct chunk chunk = {0};
    while (proto_pb_next(&r, &item)) {
        if (item.number == PROTO_METADATA_UUID) chunk.uuid = item.bytes;
        if (item.number == PROTO_METADATA_CHUNK_ID) chunk.id = item.value;
        if (item.number == PROTO_METADATA_NUM_CHUNKS) chunk.count = item.value;
        if (item.number == TOTAL_SIZE_FIELD) chunk.message_bytes = item.value;
    }
    return chunk;
}

bool broker_entry_is_last_chunk(const struct broker_entry_facts *facts) {
    struct chunk chunk = chunk_of(facts);
    return chunk.id + 1 >= chunk.count;
}

static void found_chunks_join_and_release(struct broker_chunk_search *search, bool joins) {
    struct rt_slice *found = (struct rt_slice *)(void *)search->found.data;
    if (joins) rt_buf_reserve(&search->payload, search->found_bytes);
    for (size_t i = search->found.size / sizeof(*found); i--;) {
        if (joins) rt_buf_append(&search->payload, rt_slice_bytes(found[i]));
        rt_slice_drop(&found[i]);
    }
    rt_buf_fini(&search->found);
}

// The compaction horizon may lie between a message's chunks. The search reads the log back to the
// horizon, and continues at the end of the compacted ledger.
static void compaction_horizon_follow(struct broker_chunk_search *search) {
    struct broker_walk_place end;
    uint64_t horizon = 0;
    if (search->topic->state != BROKER_TOPIC_READY ||
        !broker_walk_place_follows_compacted(search->topic, &search->place, &horizon, &end))
        return;
    if (search->place.point.ordinal <= horizon) {
        search->place = end;
        search->floor = 0;
    } else if (search->floor < horizon) {
        search->floor = horizon;
    }
}

static void memory_charge_set(struct broker_chunk_search *search, size_t bytes) {
    rt_charge_set(&search->charge, rt_flight_budget(search->topic->loop, search->topic->account),
                  bytes);
}

static void search_end_if_done(struct broker_chunk_search *search) {
    compaction_horizon_follow(search);
    // Memory was granted for the size that the producer announced. Some excess is allowed, since
    // encryption adds to it.
    bool fits = search->announced_bytes <= search->bytes_max &&
                search->found_bytes <= search->bytes_max &&
                search->found_bytes <= 2 * search->announced_bytes + READ_BYTES_MAX;
    search->is_over = !search->missing || !fits || search->place.point.ordinal <= search->floor;
    if (!search->is_over) return;
    search->is_incomplete = fits && search->missing;
    found_chunks_join_and_release(search, fits && !search->missing);
    memory_charge_set(search, search->payload.capacity);
}

static void chunk_keep(struct broker_chunk_search *search, struct rt_slice entry,
                       struct rt_bytes payload) {
    if (!payload.size) return;
    struct rt_slice kept = rt_slice_sub(entry, (size_t)(payload.data - entry.data), payload.size);
    rt_buf_append(&search->found, RT_BYTES(&kept, sizeof(kept)));
    search->found_bytes += payload.size;
}

struct broker_chunk_search *broker_chunk_search_new(struct broker_topic *topic,
                                                    const struct broker_walked_entry *last,
                                                    size_t bytes_max,
                                                    void (*on_abandoned)(struct rt_timer *timer),
                                                    void *context) {
    struct broker_chunk_search *search = RT_NEW(struct broker_chunk_search);
    struct chunk chunk = chunk_of(&last->facts);
    *search = (struct broker_chunk_search){
        .offset = last->offset,
        .topic = topic,
        .missing = chunk.id,
        .announced_bytes = chunk.message_bytes ? chunk.message_bytes : bytes_max,
        .bytes_max = bytes_max,
        .place = last->behind,
        .stride = 1};
    rt_timer_init(&search->timeout, topic->loop, on_abandoned, "service.chunk_search");
    search->context = context;
    search->place.point.ordinal--;
    rt_buf_append(&search->uuid, chunk.uuid);
    chunk_keep(search, last->stored->payload, last->facts.parts.payload);
    search_end_if_done(search);
    return search;
}

// Chunks that were sent twice are passed over.
static void entry_examine(struct broker_chunk_search *search, struct rt_slice entry) {
    struct broker_entry_facts facts;
    if (broker_entry_facts(rt_slice_bytes(entry), &facts) || !facts.is_chunk) return;
    struct chunk chunk = chunk_of(&facts);
    if (chunk.id + 1 != search->missing || !rt_bytes_equal(chunk.uuid, rt_buf_bytes(&search->uuid)))
        return;
    chunk_keep(search, entry, facts.parts.payload);
    search->missing--;
    search->stride = 1;
}

// Handles lost entries. A single one may belong to another producer, and is skipped. Several mean a
// lost or trimmed ledger, and end the search.
static void lost_entries_skip(struct broker_chunk_search *search, uint64_t lost) {
    search->stride = 1;
    if (lost > search->read.first)
        search->floor = lost;
    else if (search->read.count_max == 1)
        search->place.point.ordinal = lost - 1;
}

static void on_entries_read(struct managed_read *read, rt_err err) {
    struct broker_chunk_search *search = rt_container_of(read, struct broker_chunk_search, read);
    uint64_t lost = broker_offsets_last_lost(search->topic, read, err);
    if (lost) {
        lost_entries_skip(search, lost);
        err = RT_OK;
    } else if (!err && read->count < read->count_max) {
        search->stride = read->count_max / 2;  // the read has not reached the place
    } else if (!err) {
        if (search->stride < STRIDE_MAX) search->stride *= 2;
        for (unsigned i = read->count_max; i-- && search->missing;)
            entry_examine(search, read->entries[i].payload);
        search->place.point.ordinal = read->first - 1;
    }
    managed_read_fini(read);
    search_end_if_done(search);
    search->done(search->context, err);
}

bool broker_chunk_search_step(struct broker_chunk_search *search,
                              void (*done)(void *context, rt_err err)) {
    assert(!search->is_over);
    uint64_t left = search->place.point.ordinal - search->floor;
    unsigned count = left < search->stride ? (unsigned)left : search->stride;
    memory_charge_set(search, search->announced_bytes);
    search->done = done;
    search->read = (struct managed_read){.first = search->place.point.ordinal - count + 1,
                                         .count_max = count,
                                         .size_max = READ_BYTES_MAX};
    return broker_walk_place_read(search->topic, &search->place, &search->read, on_entries_read);
}

void broker_chunk_search_free(struct broker_chunk_search *search) {
    if (!search) return;
    found_chunks_join_and_release(search, false);
    rt_buf_fini(&search->uuid);
    rt_buf_fini(&search->payload);
    rt_charge_end(&search->charge);
    rt_timer_cancel(&search->timeout);
    rt_free(search);
}
