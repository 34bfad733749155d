#include "broker/features/transactions/own_segments.h"

#include <inttypes.h>

#include "runtime/digest/sha256.h"
#include "runtime/hash.h"
#include "runtime/text/hex.h"

// TXN_BYTES_MAX: four varints. HALF_DIGITS: of each half of a digest.
enum { SEGMENT_BYTES_MAX = 256 << 10, TXN_BYTES_MAX = 40, HALF_DIGITS = 16 };

#define KEY_PREFIX "segment-"

struct broker_own_segment {
    struct broker_txn_digest digest;
    UT_hash_handle hh;
    bool is_stored;        // false: it may be stored or not
    bool is_named;         // by the planned head
    struct rt_buf record;  // from reading until the join, and from a plan until it is written
};

static struct broker_own_segment *segment_find(const struct broker_own_segments *self,
                                               struct broker_txn_digest digest) {
    struct broker_own_segment *segment = NULL;
    HASH_FIND(hh, self->items, &digest, sizeof(digest), segment);
    return segment;
}

static struct broker_own_segment *segment_add(struct broker_own_segments *self,
                                              struct broker_txn_digest digest) {
    struct broker_own_segment *segment = segment_find(self, digest);
    if (segment) return segment;
    segment = RT_NEW(struct broker_own_segment);
    segment->digest = digest;
    HASH_ADD(hh, self->items, digest, sizeof(digest), segment);
    return segment;
}

static void segment_forget(struct broker_own_segments *self, struct broker_own_segment *segment) {
    HASH_DEL(self->items, segment);
    rt_buf_fini(&segment->record);
    rt_free(segment);
}

// Drops the plan, and keeps only the knowledge of which segments are stored.
static void write_plan_reset(struct broker_own_segments *self) {
    for (struct broker_own_segment *at = self->items; at; at = at->hh.next) {
        at->is_named = false;
        rt_buf_fini(&at->record);
    }
    rt_buf_fini(&self->head);
}

void broker_own_segments_fini(struct broker_own_segments *self) {
    struct broker_own_segment *segment, *next;
    HASH_ITER (hh, self->items, segment, next) segment_forget(self, segment);
    rt_buf_fini(&self->head);
}

static struct broker_txn_digest digest_of(struct rt_bytes record) {
    uint8_t hash[RT_SHA256_SIZE];
    struct broker_txn_digest digest;
    rt_sha256_of(record, hash);
    struct rt_reader r = rt_reader_over(RT_BYTES(hash, sizeof(hash)));
    digest.high = rt_read_be64(&r);
    digest.low = rt_read_be64(&r);
    return digest;
}

// READING

static bool segment_key_parse(struct rt_bytes key, struct rt_bytes topic,
                              struct broker_txn_digest *digest) {
    const struct rt_bytes prefix = RT_BYTES_LITERAL(KEY_PREFIX);
    const size_t dash = prefix.size + (size_t)2 * HALF_DIGITS;
    if (key.size != dash + 1 + topic.size || !rt_bytes_starts_with(key, prefix)) return false;
    const char *digits = (const char *)key.data + prefix.size;
    return key.data[dash] == '-' && rt_bytes_equal(rt_bytes_skip(key, dash + 1), topic) &&
           rt_hex_read_lower(digits, HALF_DIGITS, &digest->high) &&
           rt_hex_read_lower(digits + HALF_DIGITS, HALF_DIGITS, &digest->low);
}

void broker_own_segments_add_record(struct broker_own_segments *self, struct rt_bytes topic,
                                    struct rt_bytes key, struct rt_bytes value) {
    struct broker_txn_digest digest;
    if (!segment_key_parse(key, topic, &digest)) return;
    struct broker_own_segment *segment = segment_add(self, digest);
    if (!value.size) return segment_forget(self, segment);
    const struct broker_txn_digest actual = digest_of(value);
    segment->is_stored = actual.high == digest.high && actual.low == digest.low;
    rt_buf_clear(&segment->record);
    rt_buf_append(&segment->record, value);
}

static void aborted_txns_append(struct rt_buf *all, const struct broker_txn_snapshot *part) {
    rt_buf_append(all, RT_BYTES(part->aborted, part->count * sizeof(*part->aborted)));
}

static bool segment_append(const struct broker_own_segment *segment, struct rt_buf *all) {
    struct broker_txn_snapshot part;
    struct rt_arena arena = {0};
    bool is_good = segment && segment->is_stored &&
                   !broker_txn_snapshot_decode(rt_buf_bytes(&segment->record), &arena, &part);
    if (is_good) aborted_txns_append(all, &part);
    rt_arena_fini(&arena);
    return is_good;
}

bool broker_own_segments_join(struct broker_own_segments *self, struct rt_buf *record) {
    struct rt_arena arena = {0};
    struct rt_buf all = {0}, joined = {0};
    struct broker_txn_head head;
    bool is_head = !broker_txn_head_decode(rt_buf_bytes(record), &arena, &head), has_all = true;
    for (size_t i = 0; is_head && has_all && i < head.count; i++)
        has_all = segment_append(segment_find(self, head.digests[i]), &all);
    if (is_head && has_all) {
        aborted_txns_append(&all, &head.rest);
        head.rest.aborted = (const void *)all.data;
        head.rest.count = all.size / sizeof(*head.rest.aborted);
        broker_txn_snapshot_encode(&head.rest, &joined);
        rt_buf_fini(record);
        *record = joined;
    }
    rt_buf_fini(&all);
    rt_arena_fini(&arena);
    write_plan_reset(self);
    return has_all;
}

// WRITING

// Returns the number of transactions in the first segment, or 0 if they do not fill one. Segment
// boundaries depend only on the ids. So later segments stay the same when the first transactions
// are trimmed, and every owner of the topic cuts the same segments.
static size_t first_segment_txn_count(const struct broker_txn_snapshot *rest, size_t count_max) {
    const uint64_t golden = UINT64_C(0x9e3779b97f4a7c15);
    for (size_t i = 0; i < rest->count; i++) {
        const struct broker_txn_id *id = &rest->aborted[i].id;
        uint64_t mixed = (id->most * golden + id->least) * golden;
        mixed = (mixed ^ mixed >> 32) * golden;
        if (i + 1 == count_max || (mixed >> 32) % (count_max / 2) == 0) return i + 1;
    }
    return 0;
}

static struct broker_txn_digest segment_add_to_plan(struct broker_own_segments *self,
                                                    const struct broker_aborted_txn *aborted,
                                                    size_t count) {
    const struct broker_txn_snapshot part = {
        .topic = RT_BYTES_LITERAL(""), .last_readable = {-1, -1}, aborted, count};
    struct rt_buf record = {0};
    broker_txn_snapshot_encode(&part, &record);
    struct broker_own_segment *segment = segment_add(self, digest_of(rt_buf_bytes(&record)));
    if (!segment->is_stored && !segment->is_named)
        rt_buf_append(&segment->record, rt_buf_bytes(&record));
    segment->is_named = true;
    rt_buf_fini(&record);
    return segment->digest;
}

static size_t segments_count(struct broker_txn_snapshot rest, size_t count_max) {
    size_t segments = 0;
    for (size_t count; (count = first_segment_txn_count(&rest, count_max)); segments++) {
        rest.aborted += count;
        rest.count -= count;
    }
    return segments;
}

// A quarter of the head's size is for transactions that fill no segment, and half is for digests.
bool broker_own_segments_plan(struct broker_own_segments *self,
                              const struct broker_txn_snapshot *snapshot, size_t size_max) {
    size_t bytes_max = size_max / 4 < SEGMENT_BYTES_MAX ? size_max / 4 : SEGMENT_BYTES_MAX;
    size_t count_max = bytes_max / TXN_BYTES_MAX;
    write_plan_reset(self);
    broker_txn_snapshot_encode(snapshot, &self->head);
    if (self->head.size <= size_max || count_max < 2) return false;
    struct broker_txn_head head = {.rest = *snapshot,
                                   .count = segments_count(*snapshot, count_max)};
    if (head.count * sizeof(*head.digests) > size_max / 2) return false;  // its write fails
    struct broker_txn_digest *digests = rt_alloc_zero(head.count + 1, sizeof(*digests));
    for (size_t i = 0; i < head.count; i++) {
        size_t count = first_segment_txn_count(&head.rest, count_max);
        digests[i] = segment_add_to_plan(self, head.rest.aborted, count);
        head.rest.aborted += count;
        head.rest.count -= count;
    }
    head.digests = digests;
    rt_buf_clear(&self->head);
    broker_txn_head_encode(&head, &self->head);
    rt_free(digests);
    return true;
}

static bool segment_needs_write(const struct broker_own_segments *self,
                                const struct broker_own_segment *segment) {
    return self->head.size ? segment->is_named && !segment->is_stored : !segment->is_named;
}

bool broker_own_segments_next(struct broker_own_segments *self, struct rt_bytes topic,
                              struct rt_buf *key, struct rt_bytes *record) {
    struct broker_own_segment *segment = self->items;
    while (segment && !segment_needs_write(self, segment)) segment = segment->hh.next;
    self->writing = segment;
    if (!segment && !self->head.size) return false;
    if (segment) {
        segment->is_stored = false;  // a deletion that fails may have happened
        rt_buf_print(key, KEY_PREFIX "%016" PRIx64 "%016" PRIx64 "-", segment->digest.high,
                     segment->digest.low);
    }
    rt_buf_append(key, topic);
    *record = rt_buf_bytes(segment ? &segment->record : &self->head);
    return true;
}

bool broker_own_segments_on_written(struct broker_own_segments *self) {
    struct broker_own_segment *segment = self->writing;
    self->writing = NULL;
    if (!segment) {
        rt_buf_fini(&self->head);
    } else if (segment->is_named) {
        segment->is_stored = true;
        rt_buf_fini(&segment->record);
    } else {
        segment_forget(self, segment);
    }
    return !segment;
}
