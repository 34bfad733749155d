// A writer is a producer of client/ on the link of its user, or a direct writer.
#include "broker/service/handles/writer.h"

#include <assert.h>

#include "broker/features/replication/remote_topic.h"
#include "broker/service/handles/conversions.h"
#include "broker/service/handles/direct_writer.h"
#include "broker/service/handles/lifetime.h"
#include "broker/service/service.h"
#include "broker/types/offset_receipts.h"
#include "client/routing.h"
#include "client/whole_batch.h"

struct broker_writer {
    struct broker_handle_lifetime lifetime;
    struct broker_writer_owner *owner;
    struct broker_direct_writer *direct;  // if it is set, no other member is used
    struct client_producer *producer;     // NULL: it was refused at once
    struct client_producer_owner producer_owner;
    bool is_open, has_ended;
};

// EVENTS OF THE PRODUCER

static struct broker_writer *writer_of(struct client_producer_owner *owner) {
    return rt_container_of(owner, struct broker_writer, producer_owner);
}

static void on_opened(struct client_producer_owner *owner, client_result result, const char *why) {
    struct broker_writer *writer = writer_of(owner);
    const struct broker_handle_result converted = broker_handle_result_of(result, why);
    writer->is_open = result == CLIENT_OK;
    writer->owner->opened(writer->owner, &converted);
}

static void on_capacity_available(struct client_producer_owner *owner) {
    struct broker_writer *writer = writer_of(owner);
    if (writer->owner->has_room) writer->owner->has_room(writer->owner);
}

static void on_interrupted(struct client_producer_owner *owner, const char *why) {
    struct broker_writer *writer = writer_of(owner);
    if (writer->owner->interrupted) writer->owner->interrupted(writer->owner, why);
}

static void on_producer_ended(struct client_producer_owner *owner, client_result result,
                              const char *why) {
    struct broker_writer *writer = writer_of(owner);
    const struct broker_handle_result converted = broker_handle_result_of(result, why);
    if (writer->has_ended) return;
    writer->has_ended = true;
    if (writer->owner->ended) writer->owner->ended(writer->owner, &converted);
}

// OPENING AND CLOSING

static void on_open_refused(struct broker_handle_lifetime *lifetime,
                            const struct broker_handle_result *result) {
    struct broker_writer *writer = rt_container_of(lifetime, struct broker_writer, lifetime);
    writer->owner->opened(writer->owner, result);
}

static void writer_free(struct broker_handle_lifetime *lifetime) {
    rt_free(rt_container_of(lifetime, struct broker_writer, lifetime));
}

static struct client_producer_options options_convert(const struct broker_writer_options *options) {
    static const enum proto_pulsar_access_mode modes[] = {
        [BROKER_ACCESS_SHARED] = PROTO_PULSAR_ACCESS_SHARED,
        [BROKER_ACCESS_EXCLUSIVE] = PROTO_PULSAR_ACCESS_EXCLUSIVE,
        [BROKER_ACCESS_WAIT_FOR_EXCLUSIVE] = PROTO_PULSAR_ACCESS_WAIT_FOR_EXCLUSIVE,
        [BROKER_ACCESS_EXCLUSIVE_WITH_FENCING] = PROTO_PULSAR_ACCESS_EXCLUSIVE_WITH_FENCING};
    return (struct client_producer_options){
        .topic = options->topic,
        .name = options->name,
        .access = modes[options->access],
        .compression = (enum proto_pulsar_compression)options->compression,  // the same values
        .hashing =
            options->hashing == BROKER_KEY_HASH_JAVA ? CLIENT_HASH_JAVA : CLIENT_HASH_MURMUR3,
        .routing = options->uses_one_partition ? CLIENT_ROUTE_SINGLE : CLIENT_ROUTE_ROUND_ROBIN,
        .no_batching = !options->batches,
        .batch_messages_max = options->batch_messages_max,
        .batch_delay_us = options->batch_delay_us,
        .chunking = options->chunks,
        .pending_max = options->pending_max,
        .pending_bytes_max = options->pending_bytes_max,
        .send_timeout_ms = options->timeout_ms,
        .first_sequence_id = options->first_sequence_id,
        .has_first_sequence_id = options->has_first_sequence_id,
        .schema = options->schema,
        .adopts_schema = options->adopts_schema,
        .ends_at_quota = options->ends_at_quota,
        .has_no_partitions = options->has_no_partitions || options->needs_offsets,
        .properties = options->properties,
        .properties_count = options->properties_count};
}

// docs/protocols/pulsar-wire-behaviour.md, 7.1, has the properties.
static void true_property_add(struct client_producer_options *options, const char *name,
                              struct rt_arena *arena) {
    size_t count = options->properties_count++;
    struct proto_pulsar_property *all = rt_arena_zero(arena, count + 1, sizeof(*all));
    for (size_t i = 0; i < count; i++) all[i] = options->properties[i];
    all[count].key = rt_bytes_of(name);
    all[count].value = RT_BYTES_LITERAL("true");
    options->properties = all;
}

struct broker_writer *broker_writer_open(struct broker_service *service,
                                         const struct broker_handle_user *user,
                                         const struct broker_writer_options *options,
                                         struct broker_writer_owner *owner) {
    struct broker_writer *writer = RT_NEW(struct broker_writer);
    struct client_producer_options converted = options_convert(options);
    struct rt_arena arena = {0};
    if (options->is_direct) {
        writer->direct = broker_direct_writer_open(service, user, options, owner);
        return writer;
    }
    writer->owner = owner;
    writer->lifetime.refused = on_open_refused;
    writer->lifetime.destroy = writer_free;
    writer->producer_owner = (struct client_producer_owner){.opened = on_opened,
                                                            .has_room = on_capacity_available,
                                                            .ended = on_producer_ended,
                                                            .interrupted = on_interrupted};
    if (options->needs_index) true_property_add(&converted, "geminga.receiptIndex", &arena);
    if (options->needs_offsets) true_property_add(&converted, BROKER_OFFSET_RECEIPTS, &arena);
    if (options->expects_topic) true_property_add(&converted, REPLICATION_EXPECTS_TOPIC, &arena);
    struct client *client = broker_handle_begin(&writer->lifetime, service, user);
    if (client)
        writer->producer = client_producer_open(client, &converted, &writer->producer_owner);
    rt_arena_fini(&arena);
    return writer;
}

void broker_writer_close(struct broker_writer *writer, struct rt_task *closed) {
    if (writer->direct) {
        broker_direct_writer_close(writer->direct, closed);
        return rt_free(writer);
    }
    struct rt_task *released = broker_handle_end(&writer->lifetime, closed);
    if (writer->producer)
        client_producer_close(writer->producer, released);
    else
        rt_defer(writer->lifetime.loop, released);
}

// PUBLISHING

static void on_sent(struct client_send *send, client_result result, const struct client_id *id) {
    struct broker_write *write = rt_container_of(send, struct broker_write, send);
    const struct broker_write_result converted = {
        .result = broker_handle_result_of(result, send->why),
        .may_be_stored = send->may_be_stored,
        .is_duplicate = !result && id->ledger < 0,
        .id = broker_message_id_of_client(id),
        .index = send->index < 0 ? 0 : (uint64_t)send->index,
        .has_index = send->index >= 0};
    write->done(write, &converted);
}

enum broker_handle_status broker_writer_publish(struct broker_writer *writer,
                                                const struct broker_message *message,
                                                struct broker_write *write,
                                                broker_write_done_fn *done) {
    const struct client_payload payload = broker_message_to_client(message);
    assert(!writer->direct);
    if (!writer->is_open) return BROKER_HANDLE_CLOSED;
    write->done = done;
    client_result result = client_producer_send(writer->producer, &payload, &write->send, on_sent);
    return result ? broker_handle_result_of(result, NULL).status : BROKER_HANDLE_OK;
}

enum broker_handle_status broker_writer_publish_batch(struct broker_writer *writer,
                                                      const struct broker_message *messages,
                                                      size_t count, struct broker_write *write,
                                                      broker_write_done_fn *done) {
    if (count == 1) return broker_writer_publish(writer, messages, write, done);
    assert(!writer->direct);
    if (!writer->is_open) return BROKER_HANDLE_CLOSED;
    struct client_payload *payloads = rt_alloc(count * sizeof(*payloads));
    for (size_t i = 0; i < count; i++) payloads[i] = broker_message_to_client(&messages[i]);
    write->done = done;
    client_result result =
        client_producer_send_batch(writer->producer, payloads, count, &write->send, on_sent);
    rt_free(payloads);
    return result ? broker_handle_result_of(result, NULL).status : BROKER_HANDLE_OK;
}

enum broker_handle_status broker_writer_publish_entry(struct broker_writer *writer,
                                                      struct rt_slice entry,
                                                      struct broker_write *write,
                                                      broker_write_done_fn *done) {
    assert(writer->direct);
    write->done = done;
    return broker_direct_writer_publish(writer->direct, entry, write);
}

uint32_t broker_key_hash_java(struct rt_bytes key) {
    return client_hash_java(key);
}

int64_t broker_writer_last_sequence(const struct broker_writer *writer) {
    return writer->direct ? -1 : client_producer_last_sequence(writer->producer);
}
