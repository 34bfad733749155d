#include "broker/features/transactions/snapshot_record.h"

const char broker_txn_snapshot_schema[] =
    "{\"type\":\"record\",\"name\":\"TransactionBufferSnapshot\",\"namespace\":"
    "\"org.apache.pulsar.broker.transaction.buffer.metadata\",\"fields\":[{\"name\":\"aborts\","
    "\"type\":[\"null\",{\"type\":\"array\",\"items\":{\"type\":\"record\",\"name\":"
    "\"AbortTxnMetadata\",\"fields\":[{\"name\":\"entryId\",\"type\":\"long\"},{\"name\":"
    "\"ledgerId\",\"type\":\"long\"},{\"name\":\"txnIdLeastBits\",\"type\":\"long\"},{\"name\":"
    "\"txnIdMostBits\",\"type\":\"long\"}]},\"java-class\":\"java.util.List\"}],\"default\":null},"
    "{\"name\":\"maxReadPositionEntryId\",\"type\":\"long\"},{\"name\":\"maxReadPositionLedgerId\","
    "\"type\":\"long\"},{\"name\":\"topicName\",\"type\":[\"null\",\"string\"],\"default\":null}]}";

// WRITING

enum { BRANCH_NULL, BRANCH_VALUE };

void broker_txn_snapshot_encode(const struct broker_txn_snapshot *snapshot, struct rt_buf *out) {
    struct rt_writer w = rt_writer_into(out);
    rt_write_signed_varint(&w, BRANCH_VALUE);
    if (snapshot->count) rt_write_signed_varint(&w, (int64_t)snapshot->count);
    for (size_t i = 0; i < snapshot->count; i++) {
        const struct broker_aborted_txn *txn = &snapshot->aborted[i];
        rt_write_signed_varint(&w, txn->marker.entry);
        rt_write_signed_varint(&w, txn->marker.ledger);
        rt_write_signed_varint(&w, (int64_t)txn->id.least);
        rt_write_signed_varint(&w, (int64_t)txn->id.most);
    }
    rt_write_signed_varint(&w, 0);
    rt_write_signed_varint(&w, snapshot->last_readable.entry);
    rt_write_signed_varint(&w, snapshot->last_readable.ledger);
    rt_write_signed_varint(&w, BRANCH_VALUE);
    rt_write_signed_varint(&w, (int64_t)snapshot->topic.size);
    rt_write_bytes(&w, snapshot->topic);
}

// READING

static bool union_has_value_read(struct rt_reader *r) {
    int64_t branch = rt_read_signed_varint(r);
    if (branch != BRANCH_NULL && branch != BRANCH_VALUE) rt_reader_fail(r);
    return branch == BRANCH_VALUE;
}

static struct rt_bytes text_read(struct rt_reader *r) {
    if (!union_has_value_read(r)) return RT_BYTES(NULL, 0);
    int64_t size = rt_read_signed_varint(r);
    if (size < 0 || (uint64_t)size > rt_reader_left(r)) rt_reader_fail(r);
    return rt_reader_failed(r) ? RT_BYTES(NULL, 0) : rt_read_bytes(r, (size_t)size);
}

static struct proto_ml_position position_read(struct rt_reader *r) {
    int64_t entry = rt_read_signed_varint(r);
    return (struct proto_ml_position){rt_read_signed_varint(r), entry};
}

static struct broker_txn_id id_read(struct rt_reader *r) {
    uint64_t least = (uint64_t)rt_read_signed_varint(r);
    return (struct broker_txn_id){(uint64_t)rt_read_signed_varint(r), least};
}

// Avro writes arrays in blocks, each with its number of items and, if that is negative, its size in
// bytes. `left`: items of the current block, 0 at first.
static bool array_advance(struct rt_reader *r, int64_t *left) {
    if (!*left) {
        *left = rt_read_signed_varint(r);
        if (*left < 0) (void)rt_read_signed_varint(r);
        if (*left < -INT64_MAX) rt_reader_fail(r);
        if (*left < 0 && !rt_reader_failed(r)) *left = -*left;
    }
    return !rt_reader_failed(r) && (*left)-- > 0;
}

// Allocates room for a nullable array. Each item takes at least `size_min` bytes of the record. One
// extra slot is for an item that turns out to be truncated.
static void *array_allocate(struct rt_reader *r, struct rt_arena *arena, size_t size_min,
                            size_t size, size_t *count) {
    *count = 0;
    if (!union_has_value_read(r) || rt_reader_failed(r)) return NULL;
    return rt_arena_zero(arena, rt_reader_left(r) / size_min + 1, size);
}

static const struct broker_aborted_txn *aborted_read(struct rt_reader *r, struct rt_arena *arena,
                                                     size_t *count) {
    struct broker_aborted_txn *items = array_allocate(r, arena, 4, sizeof(*items), count);
    for (int64_t left = 0; items && array_advance(r, &left);) {
        struct proto_ml_position marker = position_read(r);
        items[(*count)++] = (struct broker_aborted_txn){id_read(r), marker};
    }
    return items;
}

static void snapshot_read(struct rt_reader *r, struct rt_arena *arena,
                          struct broker_txn_snapshot *snapshot) {
    snapshot->aborted = aborted_read(r, arena, &snapshot->count);
    snapshot->last_readable = position_read(r);
    snapshot->topic = text_read(r);
}

rt_err broker_txn_snapshot_decode(struct rt_bytes bytes, struct rt_arena *arena,
                                  struct broker_txn_snapshot *snapshot) {
    struct rt_reader r = rt_reader_over(bytes);
    snapshot_read(&r, arena, snapshot);
    return rt_reader_failed(&r) ? RT_EPROTO : RT_OK;
}

// HEADS

enum { HEAD_VERSION = 1, DIGEST_SIZE = 16 };

void broker_txn_head_encode(const struct broker_txn_head *head, struct rt_buf *out) {
    const struct broker_txn_snapshot empty = {.topic = head->rest.topic, .last_readable = {-1, -1}};
    const uint8_t version = HEAD_VERSION;
    broker_txn_snapshot_encode(&empty, out);
    rt_buf_append(out, RT_BYTES(&version, 1));
    broker_txn_snapshot_encode(&head->rest, out);
    struct rt_writer w = rt_writer_into(out);
    rt_write_signed_varint(&w, (int64_t)head->count);
    for (size_t i = 0; i < head->count; i++) {
        rt_write_be64(&w, head->digests[i].high);
        rt_write_be64(&w, head->digests[i].low);
    }
}

rt_err broker_txn_head_decode(struct rt_bytes bytes, struct rt_arena *arena,
                              struct broker_txn_head *head) {
    struct rt_reader r = rt_reader_over(bytes);
    // Does not decode the transactions of a whole snapshot.
    if (!union_has_value_read(&r) || rt_read_signed_varint(&r)) return RT_EPROTO;
    (void)position_read(&r);
    (void)text_read(&r);
    if (rt_read_u8(&r) != HEAD_VERSION) return RT_EPROTO;
    snapshot_read(&r, arena, &head->rest);
    int64_t count = rt_read_signed_varint(&r);
    head->count = rt_reader_left(&r) / DIGEST_SIZE;
    if (rt_reader_failed(&r) || count != (int64_t)head->count) return RT_EPROTO;
    struct broker_txn_digest *digests = rt_arena_zero(arena, head->count + 1, sizeof(*digests));
    for (size_t i = 0; i < head->count; i++) {
        digests[i].high = rt_read_be64(&r);
        digests[i].low = rt_read_be64(&r);
    }
    head->digests = digests;
    return RT_OK;
}

// SEGMENTS OF APACHE'S BROKERS

static const struct broker_txn_id *ids_read(struct rt_reader *r, struct rt_arena *arena,
                                            size_t *count) {
    struct broker_txn_id *items = array_allocate(r, arena, 2, sizeof(*items), count);
    for (int64_t left = 0; items && array_advance(r, &left);) items[(*count)++] = id_read(r);
    return items;
}

rt_err broker_txn_segment_decode(struct rt_bytes bytes, struct rt_arena *arena,
                                 struct broker_txn_segment *segment) {
    struct rt_reader r = rt_reader_over(bytes);
    segment->aborted = ids_read(&r, arena, &segment->count);
    segment->last_marker = position_read(&r);
    segment->number = rt_read_signed_varint(&r);
    segment->topic = text_read(&r);
    return rt_reader_failed(&r) ? RT_EPROTO : RT_OK;
}

rt_err broker_txn_segments_decode(struct rt_bytes bytes, struct rt_arena *arena,
                                  struct broker_txn_segments *segments) {
    struct rt_reader r = rt_reader_over(bytes);
    int64_t *numbers = array_allocate(&r, arena, 5, sizeof(*numbers), &segments->count);
    for (int64_t left = 0; numbers && array_advance(&r, &left);) {
        (void)position_read(&r);  // of the segment's last marker, which it has, too
        (void)position_read(&r);  // of the segment in its topic
        numbers[segments->count++] = rt_read_signed_varint(&r);
    }
    segments->numbers = numbers;
    segments->more = NULL;
    segments->more_count = 0;
    segments->last_readable = (struct proto_ml_position){-1, -1};
    if (union_has_value_read(&r)) {
        segments->more = ids_read(&r, arena, &segments->more_count);
        segments->last_readable = position_read(&r);
    }
    segments->topic = text_read(&r);
    return rt_reader_failed(&r) ? RT_EPROTO : RT_OK;
}
