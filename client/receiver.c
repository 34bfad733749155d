// Subscribes to a topic and hands out its messages. See docs/protocols/pulsar-wire-behaviour.md, 9.
#include "client/receiver.h"

#include <string.h>

#include "client/prefetch.h"

static void current_close(struct client_receiver *receiver) {
    client_unpacking_close(&receiver->current);
    rt_free(receiver->ack_set);
    receiver->ack_set = NULL;
    receiver->is_stale = false;
    client_held_bytes_update(receiver);
}

// TAKING

// After a reconnection the broker starts with the entry that the reader has passed last.
static bool is_chunk_repeated(const struct client_receiver *receiver, const struct client_id *id) {
    return receiver->is_reader && !receiver->is_non_persistent && receiver->assembly.has_newest &&
           client_id_compare(id, &receiver->assembly.newest) == 0;
}

// Adds a chunk. Unless it completes a message, there is nothing to deliver.
static rt_err chunk_take(struct client_receiver *receiver, struct client_id *id,
                         enum proto_pulsar_validation_error *fault) {
    struct client_unpacking *current = &receiver->current;
    bool is_spare = false;
    const struct proto_pulsar_metadata *metadata = &current->metadata;
    // Of a message that is too large only the positions are kept, so that it can be acknowledged.
    bool is_too_large = current->plain_max && metadata->total_chunk_msg_size > 0 &&
                        (size_t)metadata->total_chunk_msg_size > current->plain_max;
    struct client_chunked_message *message = NULL;
    if (!is_chunk_repeated(receiver, id))
        message = client_chunk_assembly_add(&receiver->assembly, metadata,
                                            is_too_large ? RT_BYTES(NULL, 0) : current->payload, id,
                                            &is_spare);
    receiver->passed = *id;
    if (is_spare) client_receiver_ack(receiver, id);
    if (!message) {
        // The broker tells of the topic's end once all is acknowledged, and the rest may never
        // come.
        if (receiver->is_reader) client_receiver_ack_up_to(receiver, id);
        current->is_open = false;
        client_permits_free(receiver, 1);
        return RT_OK;
    }
    id->is_chunked = true;
    id->first_ledger = message->chunks[0].ledger;
    id->first_entry = message->chunks[0].entry;
    if (is_too_large || (current->plain_max && message->body.size > current->plain_max)) {
        rt_buf_fini(&message->body);
        return RT_ETOOBIG;
    }
    struct rt_slab_pool *slabs = rt_loop_slabs(receiver->link.client->loop);
    current->joined = rt_slice_copy(slabs, NULL, rt_buf_bytes(&message->body));
    rt_buf_fini(&message->body);
    return client_unpack_payload(current, slabs, rt_slice_bytes(current->joined), fault);
}

// Whether to skip a message: the broker starts with the whole entry of the start position, or with
// its first chunk. Other messages may lie between the chunks.
static bool is_before_start(const struct client_receiver *receiver, const struct client_id *id) {
    const struct client_id *start = &receiver->start;
    if (!receiver->has_start || receiver->is_non_persistent) return false;
    if (id->ledger != start->ledger || id->entry != start->entry)
        return start->is_chunked && !receiver->start_inclusive && client_id_compare(id, start) < 0;
    if (start->batch_index < 0 || id->batch_index < 0) return !receiver->start_inclusive;
    // Under a filter, a consumer's id has the stored index, in a batch with one more place. A
    // reader gets that batch cut, and any of the messages that it lacks may have preceded this one.
    const int64_t cut = (int64_t)start->batch_size - 1 - id->batch_size;
    const int64_t index = id->batch_index + (cut > 0 ? cut : 0);
    return receiver->start_inclusive ? index < start->batch_index : index <= start->batch_index;
}

// A reader goes on behind a message that it cannot deliver. Otherwise it would wait for that
// message for ever if it is the last one of the topic.
static void reader_pass(struct client_receiver *receiver, const struct arrival *arrival) {
    if (!receiver->is_reader) return;
    if (receiver->start.is_chunked && is_before_start(receiver, &arrival->id)) return;
    receiver->unreadable_count += !is_before_start(receiver, &arrival->id);
    receiver->passed = receiver->last = arrival->id;
    receiver->has_last = true;
}

// Skips an encrypted message. It is neither delivered nor acknowledged, so it stays in the
// subscription for a consumer that has the key.
static void encrypted_leave(struct client_receiver *receiver, const struct arrival *arrival) {
    if (!receiver->was_encrypted)
        rt_log_error("client",
                     "messages are encrypted, and this client cannot decrypt them: they stay "
                     "unacknowledged topic=%s ledger=%lld entry=%lld",
                     receiver->link.topic, (long long)arrival->id.ledger,
                     (long long)arrival->id.entry);
    receiver->was_encrypted = true;
    receiver->current.is_open = false;
    reader_pass(receiver, arrival);
    client_permits_free(receiver, arrival->permits);
}

static void arrival_open(struct client_receiver *receiver, struct arrival *arrival) {
    struct client_message *message = &receiver->message;
    struct rt_slab_pool *slabs = rt_loop_slabs(receiver->link.client->loop);
    enum proto_pulsar_validation_error fault = PROTO_PULSAR_INVALID_CHECKSUM_MISMATCH;
    current_close(receiver);
    *message = (struct client_message){.id = arrival->id,
                                       .topic = receiver->link.topic,
                                       .redelivery_count = arrival->redelivery_count};
    receiver->spent_size = arrival->spent_size;
    receiver->ack_set_count = arrival->ack_set_count;
    if (arrival->ack_set_count) {
        size_t size = arrival->ack_set_count * sizeof(arrival->ack_set[0]);
        receiver->ack_set = rt_alloc(size);
        memcpy(receiver->ack_set, arrival->ack_set, size);
    }
    rt_err err = client_unpack(&receiver->current, slabs, arrival->entry, &fault);
    bool is_encrypted = !err && client_unpacking_is_encrypted(&receiver->current);
    if (is_encrypted)
        encrypted_leave(receiver, arrival);
    else if (!err && client_unpacking_is_chunk(&receiver->current))
        err = chunk_take(receiver, &message->id, &fault);
    // A reader acknowledges cumulatively, so it does not need the positions of the chunks.
    if (receiver->is_reader && message->id.is_chunked)
        client_chunk_assembly_forget_up_to(&receiver->assembly, &message->id);
    client_held_bytes_update(receiver);
    message->is_too_large = receiver->options->holding && err == RT_ETOOBIG;
    message->is_damaged = receiver->options->holding && err && err != RT_ETOOBIG;
    if (message->is_too_large) {
        receiver->current.is_open = false;
        client_permits_free(receiver, arrival->permits);
    } else if (err) {
        rt_log_warn("client", "message discarded topic=%s ledger=%lld entry=%lld err=%s",
                    receiver->link.topic, (long long)arrival->id.ledger,
                    (long long)arrival->id.entry, rt_err_name(err));
        receiver->current.is_open = false;
        reader_pass(receiver, arrival);
        client_receiver_discard(receiver, &arrival->id, fault);
        client_permits_free(receiver, arrival->permits);
    }
    client_prefetch_free(receiver, arrival);
}

static bool is_acknowledged(const struct client_receiver *receiver, int32_t index) {
    size_t word = (size_t)index / 64;
    if (!receiver->ack_set || index < 0) return false;
    return word >= receiver->ack_set_count ||
           !((uint64_t)receiver->ack_set[word] >> index % 64 & 1);
}

// Discards the rest of a batch that has fewer messages than its metadata says, like Pulsar's
// clients.
static void broken_discard(struct client_receiver *receiver) {
    const struct client_message *message = &receiver->message;
    struct client_unpacking *current = &receiver->current;
    uint32_t permits = 0;
    for (int32_t i = current->index; i < current->count; i++)
        permits += !is_acknowledged(receiver, i);
    rt_log_warn("client", "damaged batch discarded topic=%s ledger=%lld entry=%lld messages=%u",
                receiver->link.topic, (long long)message->id.ledger, (long long)message->id.entry,
                permits);
    current->is_open = current->is_broken = false;
    receiver->unreadable_count += receiver->is_reader;
    // Messages before the damage were handed out, and only the application may acknowledge them.
    struct client_id id = message->id;
    id.batch_size = current->count;
    for (id.batch_index = current->index; id.batch_index < current->count; id.batch_index++)
        client_receiver_ack(receiver, &id);
    client_permits_free(receiver, permits);
}

// Leaves the rest of a batch unacknowledged. Its message stands for the whole entry from now on.
static void too_large_leave(struct client_receiver *receiver) {
    struct client_unpacking *current = &receiver->current;
    uint32_t permits = 0;
    for (int32_t i = current->index; i < current->count; i++)
        permits += !is_acknowledged(receiver, i);
    current->is_open = current->is_too_large = false;
    receiver->message.is_too_large = true;
    receiver->message.id.batch_index = -1;
    receiver->message.id.batch_size = 0;
    client_permits_free(receiver, permits);
}

// Like client_unpack_next. The application never sees the messages that compaction has removed from
// a batch, so they are acknowledged here; otherwise the batch would stay in the backlog.
static bool current_next(struct client_receiver *receiver) {
    struct client_unpacking *current = &receiver->current;
    struct client_id removed = receiver->message.id;
    removed.batch_index = current->index;
    removed.batch_size = current->count;
    bool has_next = client_unpack_next(current, &receiver->message);
    if (current->count <= 0 || receiver->is_reader || current->count == receiver->spent_size)
        return has_next;
    // The application may take nothing more after the last message of the batch.
    if (has_next && receiver->ack_set) client_unpack_skip_fillers(current);
    for (; removed.batch_index < current->index; removed.batch_index++) {
        if (has_next && removed.batch_index == receiver->message.id.batch_index) continue;
        client_acks_add_removed(&receiver->acks, &removed, !receiver->options->read_compacted);
        client_acks_send_later(receiver);
    }
    return has_next;
}

// The broker redelivers whole entries, so a batch can come again with messages whose
// acknowledgements it did not have yet. One that is still known here is sent again.
static bool is_spent_copy(struct client_receiver *receiver, const struct client_id *id) {
    if (id->batch_size <= 1 || receiver->is_reader || receiver->is_non_persistent) return false;
    if (id->batch_size == receiver->spent_size) return true;
    if (!client_acks_note_received(&receiver->acks, id)) return false;
    client_receiver_ack(receiver, id);
    return true;
}

const struct client_message *client_receiver_take(struct client_receiver *receiver) {
    struct client_message *message = &receiver->message;
    if (receiver->is_stale) current_close(receiver);
    for (;;) {
        while (current_next(receiver)) {
            if (is_acknowledged(receiver, message->id.batch_index)) continue;
            client_permits_free(receiver, 1);
            if (is_before_start(receiver, &message->id)) continue;
            if (client_prefetch_is_stored(receiver, &message->id)) {
                if (message->id.is_chunked) client_receiver_ack(receiver, &message->id);
                continue;
            }
            if (is_spent_copy(receiver, &message->id)) continue;
            receiver->passed = receiver->last = message->id;
            receiver->has_last = true;
            if (receiver->is_reader) client_acks_send_later(receiver);
            return message;
        }
        if (receiver->current.is_too_large) {
            too_large_leave(receiver);
            if (!is_before_start(receiver, &message->id)) return message;
        }
        if (receiver->current.is_broken) broken_discard(receiver);
        if (receiver->options->holding) current_close(receiver);  // its memory has a budget
        if (rt_list_is_empty(&receiver->arrivals)) return NULL;
        arrival_open(receiver, rt_container_of(receiver->arrivals.next, struct arrival, link));
        if (message->is_too_large && is_before_start(receiver, &message->id)) continue;
        if (message->is_too_large || message->is_damaged) return message;
    }
}

size_t client_receiver_release(struct client_receiver *receiver) {
    const struct client_unpacking *current = &receiver->current;
    if (!current->is_open || current->index >= current->count) current_close(receiver);
    return current->entry.size;
}

// PAUSING

// The remaining chunks of a message that is begun would be useless to another consumer.
static void arrivals_return(struct client_receiver *receiver) {
    while (!rt_list_is_empty(&receiver->arrivals) && !receiver->assembly.incomplete_count) {
        struct arrival *arrival = rt_container_of(receiver->arrivals.next, struct arrival, link);
        client_receiver_redeliver_one(receiver, &arrival->id, false);
        client_permits_free(receiver, arrival->permits);
        client_prefetch_free(receiver, arrival);
    }
}

void client_receiver_set_paused(struct client_receiver *receiver, bool is_paused) {
    receiver->is_paused = is_paused;
    if (is_paused)
        arrivals_return(receiver);
    else
        client_permits_free(receiver, 0);
}

// LINK EVENTS

static struct client_receiver *receiver_of(struct client_link *link) {
    return rt_container_of(link, struct client_receiver, link);
}

static struct proto_pulsar_id wire_id(const struct client_id *id) {
    return (struct proto_pulsar_id){
        .ledger_id = (uint64_t)(id->is_chunked ? id->first_ledger : id->ledger),
        .entry_id = (uint64_t)(id->is_chunked ? id->first_entry : id->entry),
        .batch_index = id->batch_index,
        .has_batch_index = id->batch_index >= 0};
}

// Only the client knows a reader's position. The reader keeps its incomplete messages, since their
// first chunks may lie before that position, and goes on behind the chunks that it has.
static void reader_resume(struct client_receiver *receiver) {
    if (!receiver->has_last) return client_chunk_assembly_clear(&receiver->assembly);
    receiver->start = receiver->assembly.has_newest ? receiver->passed : receiver->last;
    receiver->start.is_chunked = false;
    receiver->start_inclusive = false;
    receiver->has_start = true;
}

static bool creates_missing_topic(const struct client_receiver *receiver) {
    const struct client_consumer_options *options = receiver->options;
    if (options->pattern) return false;
    if (!options->ends_with_topic) return !options->expects_topic;
    return !receiver->link.was_ready && (receiver->is_partition || !options->expects_topic);
}

static void on_attach(struct client_link *link, struct proto_pulsar_command *command) {
    struct client_receiver *receiver = receiver_of(link);
    const struct client_consumer_options *options = receiver->options;
    bool is_reader = receiver->is_reader;
    if (is_reader) reader_resume(receiver);
    *command = (struct proto_pulsar_command){
        .type = PROTO_PULSAR_SUBSCRIBE,
        .subscribe = {.topic = rt_bytes_of(link->topic),
                      .subscription = rt_bytes_of(options->subscription),
                      .sub_type = options->type,
                      .consumer_id = link->id,
                      .request_id = link->request.id,
                      .consumer_name = rt_bytes_of(options->name ? options->name : ""),
                      .has_consumer_name = options->name != NULL,
                      .priority_level = options->priority,
                      .has_priority_level = true,
                      .durable = !is_reader && !options->non_durable,
                      .has_durable = true,
                      .start_message_id = wire_id(&receiver->start),
                      .has_start_message_id = is_reader,
                      .read_compacted = options->read_compacted,
                      .has_read_compacted = options->read_compacted,
                      .initial_position = options->initial,
                      .has_initial_position = true,
                      .replicate_subscription_state = options->replicates_subscription,
                      .has_replicate_subscription_state = options->replicates_subscription,
                      .force_topic_creation = creates_missing_topic(receiver),
                      .has_force_topic_creation = true,
                      .consumer_epoch = receiver->epoch,
                      .has_consumer_epoch = client_receiver_keeps_order(receiver),
                      .has_schema = options->schema != NULL,
                      .metadata = options->properties,
                      .metadata_count = options->properties_count}};
    if (options->schema) command->subscribe.schema = *options->schema;
}

static void receiving_begin(struct client_receiver *receiver) {
    client_permits_begin(receiver);
    if (receiver->was_opened) return;
    receiver->was_opened = true;
    receiver->events->opened(receiver, CLIENT_OK, "");
}

// If the broker cannot say, the reader goes on without a position. After a lost topic it asks
// again.
static void on_pinned(struct client_more *more, client_result result, bool has_more) {
    struct client_receiver *receiver = rt_container_of(more, struct client_receiver, pinning);
    (void)result;
    (void)has_more;
    if (!receiver->was_opened && client_link_is_ready(&receiver->link)) receiving_begin(receiver);
}

static void on_attached(struct client_link *link, const struct proto_pulsar_command *response) {
    struct client_receiver *receiver = receiver_of(link);
    (void)response;
    if (receiver->was_opened || !receiver->is_reader || !receiver->options->pins_start ||
        receiver->start.ledger != INT64_MAX)
        return receiving_begin(receiver);
    struct client_combined_call *combined = RT_NEW(struct client_combined_call);
    receiver->pinning.done = on_pinned;
    combined->more = &receiver->pinning;
    client_receiver_ask(receiver, ASK_LAST, NULL, 0, combined);
}

// The broker redelivers all unacknowledged messages.
static void on_lost(struct client_link *link) {
    struct client_receiver *receiver = receiver_of(link);
    client_receiver_clear(receiver);
    client_consumer_commands_clear(receiver);
    if (!receiver->is_reader) client_chunk_assembly_clear(&receiver->assembly);
    client_store_acks_requests_fail(receiver);
}

static void on_failed(struct client_link *link, const struct client_response *response) {
    struct client_receiver *receiver = receiver_of(link);
    receiver->is_gone = true;
    if (receiver->was_opened)
        return receiver->events->ended(receiver, response->result, response->text);
    receiver->was_opened = true;
    receiver->events->opened(receiver, response->result, response->text);
}

static void on_closed(struct client_link *link) {
    struct client_receiver *receiver = receiver_of(link);
    receiver->events->closed(receiver);
}

// Whether the broker sent the message before it received the request to redeliver all messages.
// Delivering it would break the order.
static bool is_outdated(const struct client_receiver *receiver,
                        const struct proto_pulsar_message *message) {
    return client_receiver_keeps_order(receiver) && message->has_consumer_epoch &&
           message->consumer_epoch < receiver->epoch;
}

static void on_message(struct client_receiver *receiver, const struct proto_pulsar_message *message,
                       struct rt_slice entry) {
    if (is_outdated(receiver, message))
        return client_permits_free(receiver,
                                   client_prefetch_permits(rt_slice_bytes(entry), message));
    client_prefetch_add(receiver, message, entry);
    if (receiver->is_paused) arrivals_return(receiver);
    receiver->events->arrived(receiver);
}

// Positions are different in the other cluster. A subscription exists there, but a reader has to
// begin with the first message, or it could miss some.
static void on_migrated(struct client_receiver *receiver) {
    receiver->is_at_end = false;
    if (!receiver->is_reader) return;
    receiver->has_last = receiver->has_start = false;
    receiver->start = CLIENT_EARLIEST;
}

static void on_deliver(struct client_link *link, const struct proto_pulsar_command *command,
                       struct rt_slice entry) {
    struct client_receiver *receiver = receiver_of(link);
    if (command->type == PROTO_PULSAR_ACTIVE_CONSUMER_CHANGE) {
        receiver->is_active = command->active_change.is_active;
        receiver->events->activated(receiver, receiver->is_active);
    } else if (command->type == PROTO_PULSAR_MESSAGE && client_link_is_ready(link)) {
        on_message(receiver, &command->message, entry);
    } else if (command->type == PROTO_PULSAR_REACHED_END_OF_TOPIC) {
        receiver->is_at_end = true;
    } else if (command->type == PROTO_PULSAR_TOPIC_MIGRATED) {
        on_migrated(receiver);
    }
}

static const struct client_link_events link_events = {.attach = on_attach,
                                                      .attached = on_attached,
                                                      .lost = on_lost,
                                                      .failed = on_failed,
                                                      .closed = on_closed,
                                                      .deliver = on_deliver};

// OPENING AND CLOSING

void client_receiver_open(struct client_receiver *receiver, struct client *client,
                          const char *topic, bool is_reader,
                          const struct client_consumer_options *options,
                          const struct client_receiver_events *events) {
    receiver->is_reader = is_reader;
    receiver->is_non_persistent =
        rt_bytes_starts_with(rt_bytes_of(topic), RT_BYTES_LITERAL("non-persistent://"));
    receiver->options = options;
    receiver->events = events;
    if (options->holding) receiver->current.plain_max = options->holding->message_bytes_max;
    receiver->start = options->start;
    receiver->start_inclusive = options->start_inclusive;
    receiver->has_start = is_reader && options->start.ledger >= 0;
    rt_list_init(&receiver->ready);
    rt_list_init(&receiver->arrivals);
    rt_list_init(&receiver->requests);
    client_chunk_assembly_init(&receiver->assembly);
    client_link_open(&receiver->link, client, topic, &link_events);
    client_consumer_commands_open(receiver);
}

void client_receiver_close(struct client_receiver *receiver) {
    receiver->was_opened = true;
    client_acks_send(receiver);
    client_subscription_requests_end(receiver);
    client_transaction_acks_end(receiver);
    client_receiver_clear(receiver);
    client_link_close(&receiver->link);
}

void client_receiver_fini(struct client_receiver *receiver) {
    client_receiver_clear(receiver);
    client_consumer_commands_clear(receiver);
    client_chunk_assembly_clear(&receiver->assembly);
    current_close(receiver);
    client_unpacking_fini(&receiver->current);
    rt_arena_fini(&receiver->arena);
    client_link_fini(&receiver->link);
}
