#include "broker/features/transactions/snapshot_parts.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/topic/place.h"
#include "runtime/hash.h"

const char *const broker_snapshot_topics[BROKER_SNAPSHOT_TOPICS] = {
    [BROKER_SNAPSHOT_WHOLE] = "__transaction_buffer_snapshot",
    [BROKER_SNAPSHOT_INDEX] = "__transaction_buffer_snapshot_indexes",
    [BROKER_SNAPSHOT_SEGMENTS] = "__transaction_buffer_snapshot_segments"};

struct broker_snapshot_segment {
    int64_t number;
    UT_hash_handle hh;
    struct rt_buf record;
};

void broker_snapshot_parts_fini(struct broker_snapshot_parts *self) {
    struct broker_snapshot_segment *segment, *next;
    HASH_ITER (hh, self->segments, segment, next) {
        HASH_DEL(self->segments, segment);
        rt_buf_fini(&segment->record);
        rt_free(segment);
    }
    broker_own_segments_fini(&self->own);
    rt_buf_fini(&self->name);
    rt_buf_fini(&self->whole);
    rt_buf_fini(&self->index);
}

static struct broker_snapshot_segment *segment_find(const struct broker_snapshot_parts *self,
                                                    int64_t number) {
    struct broker_snapshot_segment *segment = NULL;
    HASH_FIND(hh, self->segments, &number, sizeof(number), segment);
    return segment;
}

// The key of a segment is multiple-NUMBER-TOPIC.
static bool segment_number_parse(struct rt_bytes key, struct rt_bytes topic, int64_t *number) {
    const struct rt_bytes prefix = RT_BYTES_LITERAL("multiple-");
    char text[24], *end;
    if (!rt_bytes_starts_with(key, prefix) || key.size <= prefix.size + 1 + topic.size)
        return false;
    size_t digits = key.size - prefix.size - 1 - topic.size;
    if (!rt_bytes_equal(rt_bytes_skip(key, key.size - topic.size), topic)) return false;
    snprintf(text, sizeof(text), "%.*s", (int)digits, (const char *)key.data + prefix.size);
    *number = strtoll(text, &end, 10);
    return !*end && key.data[prefix.size + digits] == '-';
}

static void segment_record_set(struct broker_snapshot_parts *self, int64_t number,
                               struct rt_bytes value) {
    struct broker_snapshot_segment *segment = segment_find(self, number);
    if (!segment) {
        segment = RT_NEW(struct broker_snapshot_segment);
        segment->number = number;
        HASH_ADD(hh, self->segments, number, sizeof(segment->number), segment);
    }
    rt_buf_clear(&segment->record);
    rt_buf_append(&segment->record, value);
}

void broker_snapshot_parts_add_record(struct broker_snapshot_parts *self,
                                      enum broker_snapshot_topic from, struct rt_bytes key,
                                      struct rt_bytes value) {
    struct rt_buf *record = from == BROKER_SNAPSHOT_WHOLE ? &self->whole : &self->index;
    const struct rt_bytes name = rt_buf_bytes(&self->name);
    int64_t number;
    if (from == BROKER_SNAPSHOT_SEGMENTS) {
        if (segment_number_parse(key, name, &number)) segment_record_set(self, number, value);
    } else if (rt_bytes_equal(key, name)) {
        rt_buf_clear(record);
        rt_buf_append(record, value);
    } else if (from == BROKER_SNAPSHOT_WHOLE) {
        broker_own_segments_add_record(&self->own, name, key, value);
    }
}

// Appends a segment's transactions. All get the same marker position, since a segment expires as a
// whole.
static void aborted_txns_append(struct broker_aborted_txn *aborted, size_t *count,
                                const struct broker_txn_id *ids, size_t added,
                                struct proto_ml_position marker) {
    for (size_t i = 0; i < added; i++)
        aborted[(*count)++] = (struct broker_aborted_txn){ids[i], marker};
}

static rt_err segments_join(const struct broker_snapshot_parts *self, struct rt_arena *arena,
                            struct broker_txn_snapshot *snapshot) {
    struct broker_txn_segments index;
    rt_err err = broker_txn_segments_decode(rt_buf_bytes(&self->index), arena, &index);
    if (err) return err;
    struct broker_txn_segment *segments = rt_arena_zero(arena, index.count + 1, sizeof(*segments));
    size_t total = index.more_count, count = 0;
    for (size_t i = 0; i < index.count; i++) {
        const struct broker_snapshot_segment *segment = segment_find(self, index.numbers[i]);
        if (!segment || !segment->record.size) return RT_ENOTFOUND;
        err = broker_txn_segment_decode(rt_buf_bytes(&segment->record), arena, &segments[i]);
        if (err) return err;
        total += segments[i].count;
    }
    struct broker_aborted_txn *aborted = rt_arena_zero(arena, total + 1, sizeof(*aborted));
    for (size_t i = 0; i < index.count; i++)
        aborted_txns_append(aborted, &count, segments[i].aborted, segments[i].count,
                            segments[i].last_marker);
    aborted_txns_append(aborted, &count, index.more, index.more_count, index.last_readable);
    *snapshot = (struct broker_txn_snapshot){rt_buf_bytes(&self->name), index.last_readable,
                                             aborted, count};
    return RT_OK;
}

rt_err broker_snapshot_parts_join(struct broker_snapshot_parts *self) {
    struct rt_arena arena = {0};
    struct broker_txn_snapshot joined, whole;
    self->lacks_own = !broker_own_segments_join(&self->own, &self->whole);
    if (!self->index.size) return self->whole.size ? RT_OK : RT_ENOTFOUND;
    rt_err err = segments_join(self, &arena, &joined);
    // After the segmentation setting was changed, both forms of snapshot exist, and the older one
    // is out of date.
    bool is_old = !err && self->whole.size &&
                  !broker_txn_snapshot_decode(rt_buf_bytes(&self->whole), &arena, &whole) &&
                  broker_position_compare(whole.last_readable, joined.last_readable) > 0;
    if (!err && !is_old) {
        rt_buf_clear(&self->whole);
        broker_txn_snapshot_encode(&joined, &self->whole);
    }
    rt_arena_fini(&arena);
    return err ? RT_EUNSUPPORTED : RT_OK;
}
