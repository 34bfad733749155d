#include "broker/forms/to_pulsar.h"

#include "broker/forms/kafka_entry.h"
#include "broker/forms/pulsar_batch.h"

// Copies the metadata without the form property. Keeps what features and replicators have added,
// and fields that this broker does not know.
static void metadata_copy_without_form(struct rt_bytes metadata, struct rt_buf *out) {
    struct rt_reader r = rt_reader_over(metadata);
    struct proto_pb_item item;
    rt_buf_clear(out);
    for (const uint8_t *begin = r.at; proto_pb_next(&r, &item); begin = r.at) {
        if (!form_is_property_of_form(&item))
            rt_buf_append(out, RT_BYTES(begin, (size_t)(r.at - begin)));
    }
}

rt_err broker_form_to_pulsar(struct broker_form_scratch *scratch,
                             const struct proto_pulsar_entry *entry,
                             const struct broker_pulsar_options *options, struct rt_buf *out) {
    struct form_metadata metadata = form_metadata_read(entry);
    struct rt_writer w = rt_writer_into(out);
    struct proto_kafka_batch batch;
    struct rt_bytes payload;
    if (options->adds_mark) metadata.is_replicated = false;  // the mark keeps the producer
    // Verifies the batch first, so that the new checksum does not vouch for damaged records.
    if (!form_batch_of(entry, &metadata, &batch) || !proto_kafka_batch_is_intact(&batch))
        return RT_ECORRUPT;
    metadata_copy_without_form(entry->metadata, &scratch->metadata);
    struct rt_writer fields = rt_writer_into(&scratch->metadata);
    if (options->adds_mark) form_write_mark(&fields, &batch);
    rt_err err = form_pulsar_batch_make(scratch, &batch, options, &payload);
    if (err) return err;
    form_write_prefix(&w, entry);
    proto_pulsar_entry_head_encode(rt_buf_bytes(&scratch->metadata), payload, &w);
    rt_write_bytes(&w, payload);
    return RT_OK;
}
