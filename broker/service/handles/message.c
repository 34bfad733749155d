#include "broker/service/handles/message.h"

#include <assert.h>

#include "broker/forms/to_pulsar.h"
#include "broker/service/handles/conversions.h"
#include "client/chunk_assembly.h"
#include "proto/pulsar/metadata_fields.h"
#include "runtime/text/base64.h"

struct rt_bytes broker_message_key_bytes(const struct broker_message *message,
                                         struct rt_buf *decoded) {
    if (!message->has_key) return RT_BYTES(NULL, 0);
    rt_buf_clear(decoded);
    if (!message->key_is_base64 || rt_base64_decode(message->key, decoded)) return message->key;
    return rt_buf_bytes(decoded);
}

// FROM MESSAGES TO AN ENTRY

static void batch_fill(struct client_batch *batch, const struct broker_message *messages,
                       size_t count, uint64_t sequence_id) {
    for (size_t i = 0; i < count; i++) {
        const struct client_payload payload = broker_message_to_client(&messages[i]);
        assert(!payload.deliver_at_ms && !payload.replicate_to_count);
        if (payload.has_sequence_id) sequence_id = payload.sequence_id;
        client_batch_add(batch, &payload, sequence_id++);
    }
}

struct rt_slice broker_entry_encode(struct rt_slab_pool *pool,
                                    const struct broker_entry_header *header,
                                    const struct broker_message *messages, size_t count) {
    assert(count > 0 && count <= CLIENT_BATCH_MAX);
    const struct client_payload first = broker_message_to_client(messages);
    struct proto_pulsar_metadata metadata = client_payload_metadata(
        &first, first.has_sequence_id ? first.sequence_id : header->sequence_id);
    struct client_batch batch = {0};
    struct rt_buf scratch = {0};
    struct rt_bytes plain = first.data;
    if (count > 1) {
        batch_fill(&batch, messages, count, header->sequence_id);
        metadata = client_batch_metadata(&batch);
        plain = rt_buf_bytes(&batch.body);
    }
    if (header->is_unnumbered) {
        assert(count == 1);
        metadata.highest_sequence_id = PROTO_METADATA_UNNUMBERED;
        metadata.has_highest_sequence_id = true;
    }
    metadata.producer_name = header->producer_name;
    metadata.publish_time = header->publish_time_ms;
    metadata.schema_version = header->schema_version;
    metadata.has_schema_version = header->schema_version.size > 0;
    metadata.uncompressed_size = (uint32_t)plain.size;
    metadata.has_uncompressed_size = true;
    const struct rt_bytes body = client_compress((enum proto_pulsar_compression)header->compression,
                                                 plain, &scratch, &metadata);
    struct rt_slice entry = client_entry_make(pool, &metadata, body);
    rt_buf_fini(&scratch);
    client_batch_fini(&batch);
    return entry;
}

// FROM ENTRIES TO MESSAGES

enum { CHUNK_IDS_BYTES = 64 << 10 };  // that an incomplete message may take beside its payload

struct broker_entry_decoder {
    struct rt_slab_pool *pool;
    struct client_unpacking unpacking;
    struct client_chunk_assembly assembly;
    struct client_message unpacked;
    struct broker_message message;
    bool refuses_chunks;
};

struct broker_entry_decoder *broker_entry_decoder_new(struct rt_slab_pool *pool,
                                                      size_t message_bytes_max) {
    struct broker_entry_decoder *decoder = RT_NEW(struct broker_entry_decoder);
    decoder->pool = pool;
    decoder->unpacking.plain_max = message_bytes_max ? message_bytes_max : CLIENT_BODY_MAX;
    client_chunk_assembly_init(&decoder->assembly);
    return decoder;
}

void broker_entry_decoder_free(struct broker_entry_decoder *decoder) {
    if (!decoder) return;
    client_chunk_assembly_clear(&decoder->assembly);
    client_unpacking_fini(&decoder->unpacking);
    rt_free(decoder);
}

void broker_entry_decoder_refuse_chunks(struct broker_entry_decoder *decoder) {
    decoder->refuses_chunks = true;
}

static struct client_chunked_message *oldest_of(const struct broker_entry_decoder *decoder) {
    assert(decoder->assembly.incomplete_count);
    return rt_container_of(decoder->assembly.incomplete.next, struct client_chunked_message, link);
}

bool broker_entry_decoder_oldest_chunk(const struct broker_entry_decoder *decoder,
                                       struct broker_message_id *id) {
    if (!decoder->assembly.incomplete_count) return false;
    *id = broker_message_id_of_client(&oldest_of(decoder)->chunks[0]);
    return true;
}

void broker_entry_decoder_drop_oldest(struct broker_entry_decoder *decoder) {
    client_chunk_assembly_forget(oldest_of(decoder));
    decoder->assembly.incomplete_count--;
}

// Leaves `unpacking` open only if this chunk completes a message.
static rt_err chunk_join(struct broker_entry_decoder *decoder) {
    struct client_unpacking *unpacking = &decoder->unpacking;
    const struct proto_pulsar_metadata *metadata = &unpacking->metadata;
    struct client_id *id = &decoder->unpacked.id;
    enum proto_pulsar_validation_error fault;
    bool is_spare;
    if (decoder->refuses_chunks) return RT_EAGAIN;
    // Checks only the first chunk: without it, later ones are ignored.
    if (metadata->chunk_id == 0 && metadata->total_chunk_msg_size > 0 &&
        (size_t)metadata->total_chunk_msg_size > unpacking->plain_max)
        return RT_ETOOBIG;
    struct client_chunked_message *whole =
        client_chunk_assembly_add(&decoder->assembly, metadata, unpacking->payload, id, &is_spare);
    if (!whole) {
        unpacking->is_open = false;
        // Chunks may add up to more than their first one has announced.
        if (client_chunk_assembly_bytes(&decoder->assembly) / CLIENT_INCOMPLETE_MAX <=
            unpacking->plain_max + CHUNK_IDS_BYTES)
            return RT_OK;
        client_chunk_assembly_clear(&decoder->assembly);
        return RT_ETOOBIG;
    }
    id->is_chunked = true;
    id->first_ledger = whole->chunks[0].ledger;
    id->first_entry = whole->chunks[0].entry;
    bool fits = whole->body.size <= unpacking->plain_max;
    if (fits) unpacking->joined = rt_slice_copy(decoder->pool, NULL, rt_buf_bytes(&whole->body));
    client_chunk_assembly_forget(whole);
    if (!fits) return RT_ETOOBIG;
    return client_unpack_payload(unpacking, decoder->pool, rt_slice_bytes(unpacking->joined),
                                 &fault);
}

// Unpacks a Kafka entry as Pulsar's consumers would get it.
static rt_err entry_unpack(struct broker_entry_decoder *decoder, struct rt_slice entry) {
    enum proto_pulsar_validation_error fault;
    struct proto_pulsar_entry parts;
    if (proto_pulsar_entry_decode(rt_slice_bytes(entry), &parts) || !broker_form_is_kafka(&parts))
        return client_unpack(&decoder->unpacking, decoder->pool, entry, &fault);
    if (!proto_pulsar_entry_is_intact(&parts)) return RT_ECORRUPT;
    const struct broker_pulsar_options accesss = {.size_max = decoder->unpacking.plain_max};
    struct broker_form_scratch scratch = {0};
    struct rt_buf bytes = {0};
    rt_err err = broker_form_to_pulsar(&scratch, &parts, &accesss, &bytes);
    if (!err) {
        struct rt_slice converted = rt_slice_copy(decoder->pool, NULL, rt_buf_bytes(&bytes));
        err = client_unpack(&decoder->unpacking, decoder->pool, converted, &fault);
        rt_slice_drop(&converted);
    }
    rt_buf_fini(&bytes);
    broker_form_scratch_fini(&scratch);
    return err;
}

rt_err broker_entry_decode(struct broker_entry_decoder *decoder, struct rt_slice entry,
                           const struct broker_message_id *id) {
    struct client_unpacking *unpacking = &decoder->unpacking;
    decoder->unpacked = (struct client_message){.id = broker_message_id_to_client(id)};
    rt_err err = entry_unpack(decoder, entry);
    if (!err && client_unpacking_is_encrypted(unpacking)) err = RT_EUNSUPPORTED;
    if (!err && client_unpacking_is_chunk(unpacking)) err = chunk_join(decoder);
    if (err) client_unpacking_close(unpacking);
    return err;
}

const struct broker_message *broker_entry_next_message(struct broker_entry_decoder *decoder,
                                                       rt_err *err) {
    struct client_unpacking *unpacking = &decoder->unpacking;
    *err = RT_OK;
    if (client_unpack_next(unpacking, &decoder->unpacked)) {
        decoder->message = broker_message_of_client(&decoder->unpacked);
        return &decoder->message;
    }
    if (unpacking->is_too_large) *err = RT_ETOOBIG;
    if (unpacking->is_broken) *err = RT_EPROTO;
    client_unpacking_close(unpacking);
    return NULL;
}
