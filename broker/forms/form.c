#include "broker/forms/form.h"

#include "broker/forms/kafka_entry.h"
#include "runtime/compression/framing.h"

enum { KEPT_CAPACITY_MAX = 2 << 20 };

static void large_buffers_free(struct broker_form_scratch *scratch, size_t capacity) {
    struct rt_buf *buffers[] = {&scratch->plain,    &scratch->built, &scratch->packed,
                                &scratch->metadata, &scratch->text,  &scratch->headers};
    for (size_t i = 0; i < sizeof(buffers) / sizeof(*buffers); i++) {
        if (buffers[i]->capacity > capacity) rt_buf_fini(buffers[i]);
    }
}

void broker_form_scratch_trim(struct broker_form_scratch *scratch) {
    large_buffers_free(scratch, KEPT_CAPACITY_MAX);
}

void broker_form_scratch_fini(struct broker_form_scratch *scratch) {
    large_buffers_free(scratch, 0);
    rt_expander_free(scratch->expander);
    scratch->expander = NULL;
}

bool broker_form_is_kafka(const struct proto_pulsar_entry *entry) {
    if (!broker_form_may_be_kafka(entry)) return false;
    const struct form_metadata metadata = form_metadata_read(entry);
    struct proto_kafka_batch batch;
    return form_batch_of(entry, &metadata, &batch);
}

struct broker_form_summary broker_form_summarize(const struct proto_pulsar_entry *entry) {
    const struct form_metadata metadata = form_metadata_read(entry);
    struct proto_kafka_batch head;
    bool is_kafka = form_batch_of(entry, &metadata, &head);
    bool has_head = is_kafka || form_mark_of(&metadata, &head);
    if (!has_head) {
        head = (struct proto_kafka_batch){.max_timestamp = PROTO_KAFKA_ABSENT};
        proto_kafka_batch_clear_producer(&head);
        if (!metadata.is_marker)
            head.max_timestamp = form_message_timestamp(&metadata.message, &metadata);
    }
    return (struct broker_form_summary){
        .is_kafka = is_kafka,
        .is_transactional = head.attributes & PROTO_KAFKA_BATCH_TRANSACTIONAL,
        .producer_id = head.producer_id,
        .producer_epoch = head.producer_epoch,
        .base_sequence = head.base_sequence,
        .count = metadata.count,
        .has_max_timestamp = has_head || !metadata.is_batch,
        .is_append_time = head.attributes & PROTO_KAFKA_BATCH_APPEND_TIME,
        .max_timestamp = head.max_timestamp};
}
