#include "broker/listeners/kafka/groups/offsets_topic/log.h"

#include <assert.h>

#include "proto/kafka/records/batch.h"
#include "runtime/hash.h"

enum { CLASSIC_VALUE_VERSION = 3, RECORD_HEAD_MAX = 32 };

struct kafka_log_record {
    int64_t offset, timestamp;
    struct rt_bytes key, value;  // `value.data` NULL: a tombstone
    struct rt_list tombstone_link;
    UT_hash_handle hh;
    uint8_t bytes[];
};

struct slot {
    int64_t offset;
    struct kafka_log_record *record;  // NULL: it was replaced or dropped
};

// ENCODING

static void key_encode(struct kafka_shown_key key, struct rt_buf *out) {
    struct rt_writer writer = rt_writer_into(out);
    rt_write_be16(&writer, (uint16_t)key.type);
    rt_write_be16(&writer, (uint16_t)key.group.size);
    rt_write_bytes(&writer, key.group);
    if (key.type == KAFKA_SHOWN_CLASSIC_GROUP || key.type == KAFKA_SHOWN_CONSUMER_GROUP) return;
    rt_write_be16(&writer, (uint16_t)key.name.size);
    rt_write_bytes(&writer, key.name);
    if (key.type == KAFKA_SHOWN_COMMIT) rt_write_be32(&writer, (uint32_t)key.partition);
}

static void value_encode(enum kafka_shown_type type, const void *value, struct rt_buf *out) {
    static const struct proto_kafka_table *const tables[] = {
        [KAFKA_SHOWN_COMMIT] = &kafka_shown_commit_table,
        [KAFKA_SHOWN_CLASSIC_GROUP] = &kafka_shown_classic_group_table,
        [KAFKA_SHOWN_CONSUMER_GROUP] = &kafka_shown_consumer_group_table,
        [KAFKA_SHOWN_MEMBER] = &kafka_shown_member_table,
        [KAFKA_SHOWN_ASSIGNMENT] = &kafka_shown_assignment_table};
    bool is_flexible = type > KAFKA_SHOWN_CLASSIC_GROUP;
    int16_t version = is_flexible ? 0 : CLASSIC_VALUE_VERSION;
    struct rt_writer writer = rt_writer_into(out);
    rt_write_be16(&writer, (uint16_t)version);
    proto_kafka_struct_encode(tables[type], version, is_flexible, value, out);
}

// RECORDS

static struct slot *slots_of(const struct kafka_offsets_log *log) {
    return (void *)log->slots.data;
}

static size_t slot_count(const struct kafka_offsets_log *log) {
    return log->slots.size / sizeof(struct slot);
}

// Returns the index of the first slot that is not below the offset.
static size_t slot_find(const struct kafka_offsets_log *log, int64_t offset) {
    size_t low = 0, high = slot_count(log);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (slots_of(log)[middle].offset < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void slots_compact_if_sparse(struct kafka_offsets_log *log) {
    size_t kept = 0;
    if (slot_count(log) <= 2 * (size_t)HASH_COUNT(log->records)) return;
    for (size_t i = 0; i < slot_count(log); i++) {
        if (slots_of(log)[i].record) slots_of(log)[kept++] = slots_of(log)[i];
    }
    log->slots.size = kept * sizeof(struct slot);
}

static size_t record_bytes(const struct kafka_log_record *record) {
    return sizeof(*record) + 2 * sizeof(struct slot) + record->key.size + record->value.size;
}

static void record_remove(struct kafka_offsets_log *log, struct kafka_log_record *record) {
    assert(log->records);
    slots_of(log)[slot_find(log, record->offset)].record = NULL;
    log->bytes -= record_bytes(record);
    rt_list_remove(&record->tombstone_link);
    HASH_DEL(log->records, record);
    rt_free(record);
    slots_compact_if_sparse(log);
}

// `encoded` has the key and the value.
static void record_add(struct kafka_offsets_log *log, struct rt_bytes encoded, size_t key_size) {
    struct kafka_log_record *record = rt_alloc_zero(1, sizeof(*record) + encoded.size);
    memcpy(record->bytes, encoded.data, encoded.size);
    record->offset = log->end++;
    record->timestamp = log->record_ms;
    record->key = RT_BYTES(record->bytes, key_size);
    rt_list_init(&record->tombstone_link);
    if (encoded.size > key_size)
        record->value = RT_BYTES(record->bytes + key_size, encoded.size - key_size);
    else
        rt_list_push_back(&log->tombstones, &record->tombstone_link);
    HASH_ADD_KEYPTR(hh, log->records, record->bytes, key_size, record);
    const struct slot slot = {record->offset, record};
    rt_buf_append(&log->slots, RT_BYTES(&slot, sizeof(slot)));
    log->bytes += record_bytes(record);
}

void kafka_offsets_log_put(struct kafka_offsets_log *log, struct kafka_shown_key key,
                           const void *value) {
    struct kafka_log_record *former = NULL;
    struct rt_buf encoded = {0};
    key_encode(key, &encoded);
    size_t key_size = encoded.size;
    HASH_FIND(hh, log->records, encoded.data, key_size, former);
    bool is_news = value || former;
    if (former) record_remove(log, former);
    if (value) value_encode(key.type, value, &encoded);
    if (is_news) record_add(log, rt_buf_bytes(&encoded), key_size);
    rt_buf_fini(&encoded);
}

void kafka_offsets_log_drop_tombstones(struct kafka_offsets_log *log, int64_t before_ms) {
    rt_list_each_safe (node, &log->tombstones) {
        struct kafka_log_record *record =
            rt_container_of(node, struct kafka_log_record, tombstone_link);
        if (record->timestamp >= before_ms) return;
        record_remove(log, record);
    }
}

void kafka_offsets_log_init(struct kafka_offsets_log *log, int64_t start) {
    *log = (struct kafka_offsets_log){.start = start, .end = start};
    rt_list_init(&log->tombstones);
}

void kafka_offsets_log_fini(struct kafka_offsets_log *log) {
    HASH_CLEAR(hh, log->records);
    for (size_t i = 0; i < slot_count(log); i++) rt_free(slots_of(log)[i].record);
    rt_buf_fini(&log->slots);
}

// READING

static bool record_fits(const struct kafka_log_record *record, size_t used, size_t bytes_max) {
    return used + RECORD_HEAD_MAX + record->key.size + record->value.size <= bytes_max;
}

bool kafka_offsets_log_read(const struct kafka_offsets_log *log, int64_t offset, size_t bytes_max,
                            bool takes_large, struct rt_buf *out) {
    const struct slot *slots = slots_of(log);
    size_t first = slot_find(log, offset), begin = out->size;
    while (first < slot_count(log) && !slots[first].record) first++;
    if (first == slot_count(log)) return false;
    if (!takes_large && !record_fits(slots[first].record, PROTO_KAFKA_BATCH_HEAD_SIZE, bytes_max))
        return true;
    struct proto_kafka_builder builder = proto_kafka_builder_begin(out, slots[first].offset);
    for (size_t i = first; i < slot_count(log); i++) {
        const struct kafka_log_record *record = slots[i].record;
        int64_t delta = slots[i].offset - slots[first].offset;
        if (!record) continue;
        if (i > first && (delta > INT32_MAX || !record_fits(record, out->size - begin, bytes_max)))
            break;
        proto_kafka_builder_add(&builder, record->timestamp,
                                (struct proto_kafka_record){.offset_delta = (int32_t)delta,
                                                            .key = record->key,
                                                            .value = record->value});
    }
    proto_kafka_builder_end(&builder);
    return true;
}

int64_t kafka_offsets_log_find_time(const struct kafka_offsets_log *log, int64_t *timestamp) {
    const struct kafka_log_record *largest = NULL;
    for (const struct kafka_log_record *each = log->records; each; each = each->hh.next) {
        if (!largest || each->timestamp > largest->timestamp) largest = each;
        if (largest->timestamp >= *timestamp) break;
    }
    if (largest && largest->timestamp < *timestamp && *timestamp != INT64_MAX) largest = NULL;
    *timestamp = largest ? largest->timestamp : -1;
    return largest ? largest->offset : -1;
}
