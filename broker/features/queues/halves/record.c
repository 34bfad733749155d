#include "broker/features/queues/halves/record.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/features/queues/shared/queue_values.h"
#include "broker/topic/entry_properties.h"

enum { STAMP_SIZE = 80, COUNT_SIZE = 8 };

static const char *const kind_names[HALF_KINDS] = {
    [HALF_RECORD_PREPARED] = "prepared", [HALF_RECORD_CHECK] = "check",
    [HALF_RECORD_PARKED] = "parked",     [HALF_RECORD_LATE] = "late",
    [HALF_RECORD_COMMIT] = "commit",     [HALF_RECORD_EARLY_COMMIT] = "earlyCommit",
    [HALF_RECORD_ROLLBACK] = "rollback", [HALF_RECORD_MOVED] = "moved",
    [HALF_RECORD_REPEAT] = "repeat",     [HALF_RECORD_LETTER] = "letter"};

// READING

static bool property_find(const struct broker_entry_facts *facts, const char *name,
                          struct rt_bytes *value) {
    return broker_property_find(broker_entry_properties(&facts->parts), rt_bytes_of(name), value);
}

static bool id_read(const struct broker_entry_facts *facts, struct rt_bytes *id) {
    return property_find(facts, HALF_PROPERTY_ID, id) && id->size && id->size <= HALF_ID_MAX;
}

// Returns why the entry is no valid request, or NULL. Readable batches were split earlier, and the
// outer properties of an unreadable batch are not reliable.
static const char *invalid_request_reason(const struct broker_entry_facts *facts,
                                          struct rt_bytes *id) {
    if (facts->is_batch) return "unreadableBatch";
    if (facts->is_chunk) return "chunk";
    if (facts->has_txn) return "transaction";
    return id_read(facts, id) ? NULL : "noId";
}

void half_message_read(const struct broker_entry_facts *facts, struct half_message *message) {
    struct rt_bytes value = {0};
    message->request = HALF_PREPARE;
    message->fault = invalid_request_reason(facts, &message->id);
    if (message->fault) return;
    if (!property_find(facts, HALF_PROPERTY_END, &value))
        message->has_wrong_check_after = property_find(facts, HALF_PROPERTY_CHECK_AFTER, &value) &&
                                         !broker_queue_time_parse(value, &message->check_after_ms);
    else if (rt_bytes_equal(value, RT_BYTES_LITERAL("commit")))
        message->request = HALF_COMMIT;
    else if (rt_bytes_equal(value, RT_BYTES_LITERAL("rollback")))
        message->request = HALF_ROLLBACK;
    else
        message->fault = "wrongVerdict";
}

bool half_partition_read(const struct broker_entry_facts *facts, uint64_t *partition) {
    struct rt_bytes value = {0};
    return property_find(facts, HALF_PROPERTY_PARTITION, &value) &&
           broker_queue_number_parse(value, partition);
}

static struct rt_bytes word_pop(struct rt_bytes *text) {
    size_t size = 0;
    while (size < text->size && text->data[size] != ' ') size++;
    struct rt_bytes word = RT_BYTES(text->data, size);
    *text = rt_bytes_skip(*text, size + 1);
    return word;
}

static bool kind_parse(struct rt_bytes word, enum half_kind *kind) {
    for (unsigned i = 0; i < HALF_KINDS; i++) {
        if (!rt_bytes_equal(word, rt_bytes_of(kind_names[i]))) continue;
        *kind = (enum half_kind)i;
        return true;
    }
    return false;
}

static bool has_undecided_reason(const struct broker_entry_facts *facts) {
    struct rt_bytes reason = {0};
    return property_find(facts, "queue.reason", &reason) &&
           rt_bytes_equal(reason, RT_BYTES_LITERAL(HALF_REASON_UNDECIDED));
}

// Later releases may add words to the stamp.
bool half_record_read(const struct broker_entry_facts *facts, struct half_record *record) {
    struct rt_bytes stamp = {0}, id = {0};
    uint64_t checks = 0;
    *record = (struct half_record){.kind = HALF_RECORD_LETTER};
    if (facts->is_batch || !property_find(facts, HALF_PROPERTY_RECORD, &stamp)) return false;
    if (!kind_parse(word_pop(&stamp), &record->kind) ||
        !broker_queue_number_parse(word_pop(&stamp), &record->at_ms) ||
        !broker_queue_number_parse(word_pop(&stamp), &record->due_ms) ||
        !broker_queue_number_parse(word_pop(&stamp), &checks) || checks > UINT16_MAX)
        return false;
    record->checks = (uint16_t)checks;
    if (record->kind == HALF_RECORD_LETTER && !has_undecided_reason(facts)) return true;
    if (!id_read(facts, &id)) return false;
    record->key = half_key_of(id);
    return true;
}

// WRITING

static struct proto_pulsar_property stamp_print(const struct half_record *record,
                                                char text[STAMP_SIZE]) {
    snprintf(text, STAMP_SIZE, "%s %" PRIu64 " %" PRIu64 " %u", kind_names[record->kind],
             record->at_ms, record->due_ms, (unsigned)record->checks);
    return (struct proto_pulsar_property){RT_BYTES_LITERAL(HALF_PROPERTY_RECORD),
                                          rt_bytes_of(text)};
}

rt_err half_record_stamp(const struct broker_entry_facts *facts, const struct half_record *record,
                         const char *fault, struct rt_buf *out) {
    const struct rt_bytes check = RT_BYTES_LITERAL(HALF_PROPERTY_CHECK);
    char stamp[STAMP_SIZE], count[COUNT_SIZE];
    struct proto_pulsar_property added[2] = {stamp_print(record, stamp)};
    struct broker_entry_edit edit = {
        .added = added, .added_count = 1, .drops_broker_metadata = true};
    if (record->kind == HALF_RECORD_CHECK) {
        snprintf(count, sizeof(count), "%u", (unsigned)record->checks);
        added[edit.added_count++] = (struct proto_pulsar_property){check, rt_bytes_of(count)};
    } else {
        edit.removed = &check;
        edit.removed_count = 1;
        if (fault)
            added[edit.added_count++] = (struct proto_pulsar_property){
                RT_BYTES_LITERAL("queue.reason"), rt_bytes_of(fault)};
    }
    return broker_entry_edit(&facts->parts, &edit, out);
}

void half_record_write(struct rt_bytes id, const struct half_record *record, struct rt_buf *out) {
    char stamp[STAMP_SIZE];
    const char *end = record->kind == HALF_RECORD_ROLLBACK ? "rollback" : "commit";
    const struct proto_pulsar_property properties[] = {
        {RT_BYTES_LITERAL(HALF_PROPERTY_ID), id},
        {RT_BYTES_LITERAL(HALF_PROPERTY_END), rt_bytes_of(end)},
        stamp_print(record, stamp)};
    const struct proto_pulsar_metadata metadata = {
        .producer_name = RT_BYTES_LITERAL("geminga.halves"),
        .publish_time = record->at_ms,
        .properties = properties,
        .properties_count = sizeof(properties) / sizeof(*properties)};
    struct rt_writer w = rt_writer_into(out);
    proto_pulsar_entry_encode(&metadata, RT_BYTES(NULL, 0), &w);
}
