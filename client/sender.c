// Sends entries and handles send receipts. See docs/protocols/pulsar-wire-behaviour.md, 6 and 7.
#include "client/sender.h"

#include <assert.h>
#include <stdio.h>

#include "client/entry_sender.h"
#include "runtime/digest/crc32c.h"

// COMPLETION

// Calls has_room if a send was refused with CLIENT_QUEUE_FULL. Also used after a failure, which the
// next send then returns.
static void room_report(struct client_sender *sender) {
    if (!sender->was_refused) return;
    sender->was_refused = false;
    sender->events->has_room(sender);
}

// Moves the messages of the open batch into `sends` and empties the batch.
static void batch_empty(struct client_sender *sender, struct rt_list *sends) {
    rt_list_splice(sends, &sender->batch_sends);
    sender->pending -= sender->batch.count;
    sender->pending_bytes -= sender->batch.body.size;
    client_batch_clear(&sender->batch);
    rt_timer_cancel(&sender->batch_timer);
}

// Fails what is pending now. A message that a callback sends meanwhile is a new one.
static void fail_all(struct client_sender *sender, client_result result) {
    struct rt_list entries, sends;
    rt_list_init(&entries);
    rt_list_init(&sends);
    rt_list_splice(&entries, &sender->entries);
    struct client_txn *txn = sender->batch.count ? sender->batch_txn : NULL;
    if (sender->batch.count) batch_empty(sender, &sends);
    while (!rt_list_is_empty(&entries))
        client_pending_end(sender, rt_container_of(entries.next, struct client_pending_entry, link),
                           result, &client_no_id);
    client_sends_end(&sends, result, &client_no_id);
    if (txn) client_txn_complete_one(txn, result);
    client_pending_continue(sender);  // the new ones may wait for entries that have failed
}

// SENDING

static void txn_fill(struct proto_pulsar_metadata *metadata, const struct client_txn *txn) {
    if (!txn) return;
    metadata->txnid_least_bits = client_txn_id_least_bits(txn);
    metadata->txnid_most_bits = client_txn_id_most_bits(txn);
    metadata->has_txnid_least_bits = metadata->has_txnid_most_bits = true;
}

static struct client_pending_entry *pending_new(struct client_sender *sender,
                                                struct proto_pulsar_metadata *metadata,
                                                struct rt_bytes payload, struct client_txn *txn) {
    struct client *client = sender->link.client;
    struct client_pending_entry *pending = RT_NEW(struct client_pending_entry);
    metadata->producer_name = rt_buf_bytes(&sender->name);
    metadata->schema_version = rt_buf_bytes(&sender->schema_version);
    metadata->has_schema_version = sender->options->schema && sender->schema_version.size;
    pending->bytes = client_entry_make(rt_loop_slabs(client->loop), metadata, payload);
    pending->sequence = pending->highest = metadata->sequence_id;
    if (metadata->has_highest_sequence_id) pending->highest = metadata->highest_sequence_id;
    rt_list_init(&pending->sends);
    rt_list_init(&pending->flushes);
    pending->txn = txn;
    if (txn) client_txn_hold(txn);
    return pending;
}

static uint64_t wall_ms(const struct client_sender *sender) {
    return rt_machine_wall_ns(rt_loop_machine(sender->link.client->loop)) / RT_NS_PER_MS;
}

void client_sender_seal(struct client_sender *sender) {
    struct client_batch *batch = &sender->batch;
    if (batch->count == 0) return;
    struct proto_pulsar_metadata metadata = client_batch_metadata(batch);
    struct client_txn *txn = sender->batch_txn;
    metadata.publish_time = wall_ms(sender);
    txn_fill(&metadata, txn);
    struct rt_bytes payload = client_compress(
        sender->options->compression, rt_buf_bytes(&batch->body), &sender->scratch, &metadata);
    struct client_pending_entry *pending = pending_new(sender, &metadata, payload, txn);
    pending->count = batch->count;
    pending->cost = batch->body.size;
    pending->is_batch = true;
    rt_list_splice(&pending->sends, &sender->batch_sends);
    client_batch_clear(batch);
    rt_timer_cancel(&sender->batch_timer);
    client_pending_start(sender, pending);
    if (txn) client_txn_complete_one(txn, CLIENT_OK);  // the entry holds it now
}

static void batch_due(struct rt_timer *timer) {
    client_sender_seal(rt_container_of(timer, struct client_sender, batch_timer));
}

static size_t batch_bytes_max(const struct client_sender *sender) {
    size_t half = sender->message_size_max / 2;
    return sender->options->batch_bytes_max < half ? sender->options->batch_bytes_max : half;
}

static void batch_take(struct client_sender *sender, const struct client_payload *payload,
                       size_t cost, struct client_send *send) {
    const struct client_producer_options *options = sender->options;
    struct client_batch *batch = &sender->batch;
    bool is_over = batch->body.size + cost > batch_bytes_max(sender);
    bool is_other = payload->txn != sender->batch_txn ||
                    (options->batch_by_key && !client_batch_has_key(batch, payload));
    if (batch->count && (is_over || is_other)) client_sender_seal(sender);
    size_t before = batch->body.size;
    if (!batch->count) sender->batch_txn = payload->txn;
    if (!batch->count && payload->txn) client_txn_hold(payload->txn);
    client_batch_add(batch, payload, sender->next_sequence);
    rt_list_push_back(&sender->batch_sends, &send->link);
    sender->pending++;
    sender->pending_bytes += batch->body.size - before;
    if (batch->count >= options->batch_messages_max)
        client_sender_seal(sender);
    else if (batch->count == 1)
        rt_timer_after(&sender->batch_timer, options->batch_delay_us * RT_NS_PER_US);
}

// Sizing walks all fields, so it is left out for a message far below the limit. `cost` covers the
// keys and properties, and CLIENT_ENTRY_COST the numbers.
static bool single_fits(const struct client_sender *sender,
                        const struct proto_pulsar_metadata *metadata, size_t body_size,
                        size_t cost) {
    const size_t room = sender->message_size_max;
    if (!metadata->replicate_to_count &&
        body_size + cost + sender->name.size + CLIENT_ENTRY_COST <= room)
        return true;
    return body_size + proto_pb_size(&proto_pulsar_metadata_message, metadata) <= room;
}

static client_result single_take(struct client_sender *sender, const struct client_payload *payload,
                                 size_t cost, struct client_send *send) {
    assert(!sender->batch.count);
    struct proto_pulsar_metadata metadata = client_payload_metadata(payload, sender->next_sequence);
    metadata.publish_time = wall_ms(sender);
    txn_fill(&metadata, payload->txn);
    struct rt_bytes body =
        client_compress(sender->options->compression, payload->data, &sender->scratch, &metadata);
    metadata.producer_name = rt_buf_bytes(&sender->name);
    if (!single_fits(sender, &metadata, body.size, cost)) return CLIENT_TOO_BIG;
    struct client_pending_entry *pending = pending_new(sender, &metadata, body, payload->txn);
    pending->count = 1;
    pending->cost = pending->bytes.size + CLIENT_ENTRY_COST;
    sender->pending++;
    sender->pending_bytes += pending->cost;
    rt_list_push_back(&pending->sends, &send->link);
    client_pending_start(sender, pending);
    return CLIENT_OK;
}

// CHUNKS: each chunk is an entry of its own. The message completes with its last chunk.

static void chunk_start(struct client_sender *sender, struct proto_pulsar_metadata *metadata,
                        struct rt_bytes part, struct client_txn *txn, struct client_send *send) {
    struct client_pending_entry *pending = pending_new(sender, metadata, part, txn);
    bool is_last = metadata->chunk_id + 1 == metadata->num_chunks_from_msg;
    pending->is_chunk = true;
    pending->chunk = metadata->chunk_id;
    pending->count = is_last;
    pending->cost = pending->bytes.size + CLIENT_ENTRY_COST;
    sender->pending += pending->count;
    sender->pending_bytes += pending->cost;
    if (is_last) rt_list_push_back(&pending->sends, &send->link);
    client_pending_start(sender, pending);
}

static client_result chunks_take(struct client_sender *sender, const struct client_payload *payload,
                                 size_t cost, struct client_send *send) {
    struct proto_pulsar_metadata metadata = client_payload_metadata(payload, sender->next_sequence);
    struct rt_buf uuid = {0};
    metadata.publish_time = wall_ms(sender);
    metadata.producer_name = rt_buf_bytes(&sender->name);
    txn_fill(&metadata, payload->txn);
    struct rt_bytes body =
        client_compress(sender->options->compression, payload->data, &sender->scratch, &metadata);
    // Reserve room for the metadata: its current size and the fields of a chunk.
    size_t head_size = proto_pb_size(&proto_pulsar_metadata_message, &metadata) +
                       CLIENT_ENTRY_COST + sender->name.size;
    if (head_size >= sender->message_size_max) return CLIENT_TOO_BIG;
    size_t part_size = sender->message_size_max - head_size;
    if (sender->options->chunk_size_max && part_size > sender->options->chunk_size_max)
        part_size = sender->options->chunk_size_max;
    size_t count = (body.size + part_size - 1) / part_size;
    if (count <= 1) return single_take(sender, payload, cost, send);
    rt_buf_append(&uuid, rt_buf_bytes(&sender->name));
    rt_buf_print(&uuid, "-%llu", (unsigned long long)sender->next_sequence);
    metadata.uuid = rt_buf_bytes(&uuid);
    metadata.num_chunks_from_msg = (int32_t)count;
    metadata.total_chunk_msg_size = (int32_t)body.size;
    metadata.has_uuid = metadata.has_num_chunks_from_msg = metadata.has_total_chunk_msg_size =
        metadata.has_chunk_id = true;
    for (size_t i = 0; i < count; i++) {
        struct rt_bytes rest = rt_bytes_skip(body, i * part_size);
        metadata.chunk_id = (int32_t)i;
        chunk_start(sender, &metadata,
                    RT_BYTES(rest.data, rest.size < part_size ? rest.size : part_size),
                    payload->txn, send);
    }
    rt_buf_fini(&uuid);
    return CLIENT_OK;
}

client_result client_sender_send(struct client_sender *sender, const struct client_payload *payload,
                                 struct client_send *send) {
    const struct client_producer_options *options = sender->options;
    size_t cost = client_batch_cost(payload);
    if (cost > CLIENT_BODY_MAX) return CLIENT_TOO_BIG;
    if (sender->sends_entries) return CLIENT_INVALID;
    client_result refusal = client_pending_refusal(sender, cost);
    if (refusal) return refusal;
    client_result result = CLIENT_OK;
    sender->has_given_ids |= payload->has_sequence_id;
    if (payload->has_sequence_id) sender->next_sequence = payload->sequence_id;
    bool is_single = payload->is_single || payload->deliver_at_ms || payload->replicate_to_count;
    is_single |= options->no_batching || cost > batch_bytes_max(sender);
    // The open batch is sealed first, because it is compressed into the same buffer as the message.
    if (is_single) client_sender_seal(sender);
    if (!is_single)
        batch_take(sender, payload, cost, send);
    else if (options->chunking)
        result = chunks_take(sender, payload, cost, send);
    else
        result = single_take(sender, payload, cost, send);
    if (!result) sender->next_sequence++;
    return result;
}

client_result client_sender_send_batch(struct client_sender *sender,
                                       const struct client_payload *payloads, size_t count,
                                       struct client_send *send) {
    struct client_batch *batch = &sender->batch;
    if (sender->sends_entries || count > CLIENT_BATCH_MAX) return CLIENT_INVALID;
    size_t size = 0;
    for (size_t i = 0; i < count; i++) size += payloads[i].data.size;
    client_result result = client_pending_refusal(sender, size);
    if (result) return result;
    client_sender_seal(sender);
    rt_buf_reserve(&batch->body, size);
    for (size_t i = 0; i < count; i++) {
        assert(!payloads[i].txn && !payloads[i].deliver_at_ms && !payloads[i].has_sequence_id);
        client_batch_add(batch, &payloads[i], sender->next_sequence + i);
    }
    size = batch->body.size + batch->key.size + batch->ordering_key.size + sender->name.size;
    if (size + CLIENT_ENTRY_COST > sender->message_size_max) {
        result = CLIENT_TOO_BIG;
        client_batch_clear(batch);
    } else {
        sender->batch_txn = NULL;
        sender->next_sequence += count;
        sender->pending += batch->count;
        sender->pending_bytes += batch->body.size;
        rt_list_push_back(&sender->batch_sends, &send->link);
        client_sender_seal(sender);
    }
    if (size > sender->options->batch_bytes_max) rt_buf_fini(&batch->body);
    return result;
}

// RECEIPTS

// The owner may close the sender. Otherwise all pending entries are sent again.
static void wrong_receipt_report(struct client_sender *sender) {
    sender->events->interrupted(sender, "a receipt names another entry than the one that was sent");
    if (!sender->link.is_closing) client_channel_close(sender->link.channel, RT_EPROTO);
}

// Returns false if the owner has closed the sender.
static bool refusal_report(struct client_sender *sender,
                           const struct proto_pulsar_send_error *error) {
    char why[200];
    snprintf(why, sizeof(why), "%s has refused a message: %s: %.*s",
             sender->sends_final ? "the topic" : "the other cluster",
             client_result_name(client_result_of(error->error)), (int)error->message.size,
             error->message.size ? (const char *)error->message.data : "");
    sender->events->interrupted(sender, why);
    return !sender->link.is_closing;
}

static void on_receipt(struct client_sender *sender,
                       const struct proto_pulsar_send_receipt *receipt) {
    if (sender->sends_entries) {
        if (!client_entry_receipt_handle(sender, receipt)) return wrong_receipt_report(sender);
        return room_report(sender);
    }
    struct client_pending_entry *pending = client_pending_first(sender);
    if (!pending || pending->is_unwritten || receipt->sequence_id < pending->sequence)
        return;  // it has timed out
    if (receipt->sequence_id > pending->highest)
        return client_channel_close(sender->link.channel, RT_EPROTO);
    struct client_id id = {.ledger = (int64_t)receipt->message_id.ledger_id,
                           .entry = (int64_t)receipt->message_id.entry_id,
                           .partition = sender->partition,
                           .batch_index = pending->is_batch ? 0 : -1,
                           .batch_size = pending->is_batch ? (int32_t)pending->count : 0};
    if (pending->is_chunk && pending->chunk == 0) sender->first_chunk = id;
    if (pending->is_chunk) {
        id.is_chunked = true;
        id.first_ledger = sender->first_chunk.ledger;
        id.first_entry = sender->first_chunk.entry;
    }
    sender->last_acknowledged = (int64_t)pending->highest;
    if (receipt->message_id.ack_set_count == 1)
        pending->last_index = receipt->message_id.ack_set[0];
    client_pending_end(sender, pending, CLIENT_OK, &id);
    room_report(sender);
}

static struct client_pending_entry *pending_of(const struct client_sender *sender,
                                               uint64_t sequence) {
    rt_list_each (node, &sender->entries) {
        struct client_pending_entry *pending =
            rt_container_of(node, struct client_pending_entry, link);
        if (pending->highest == sequence) return pending;
    }
    return NULL;
}

// Fails an entry. If it is a chunk, also fails the other chunks of the message, which would be
// incomplete.
static void pending_fail(struct client_sender *sender, struct client_pending_entry *pending,
                         client_result result) {
    uint64_t sequence = pending->sequence;
    bool is_chunk = pending->is_chunk;
    client_pending_end(sender, pending, result, &client_no_id);
    while (is_chunk && (pending = pending_of(sender, sequence)) != NULL)
        client_pending_end(sender, pending, result, &client_no_id);
}

static bool is_intact(const struct client_pending_entry *pending) {
    struct proto_pulsar_entry parts;
    return !proto_pulsar_entry_decode(rt_slice_bytes(pending->bytes), &parts) &&
           rt_crc32c(rt_crc32c(0, parts.summed), rt_slice_bytes(pending->payload)) ==
               parts.checksum;
}

// Notes that the broker has not stored what was written last.
static void refusal_note(struct client_sender *sender, struct client_pending_entry *pending,
                         const struct proto_pulsar_send_error *error) {
    if (pending->unanswered) pending->unanswered--;
    if (error->message.size)
        pending->why = rt_arena_text(&sender->link.channel->arena, error->message);
}

// The broker has refused one entry, or cannot store any at the moment. In the second case the error
// names the first entry that the broker saw, although earlier ones may be pending: reconnect and
// send all again.
static void on_refused(struct client_sender *sender, const struct proto_pulsar_send_error *error) {
    struct client_pending_entry *pending = pending_of(sender, error->sequence_id);
    client_result result = client_result_of(error->error);
    if (rt_list_is_empty(&sender->entries)) return;  // all have timed out
    if (sender->sends_entries && !refusal_report(sender, error)) return;
    // For example, the topic requires encryption. Replicators wait longer after each failure.
    if (error->error == PROTO_PULSAR_ERR_METADATA_ERROR && sender->sends_entries && pending) {
        pending_fail(sender, pending, result);
        return room_report(sender);
    }
    switch ((int)error->error) {
    case PROTO_PULSAR_ERR_TOPIC_TERMINATED_ERROR:
        if (pending) refusal_note(sender, pending, error);
        sender->failure = result;
        fail_all(sender, result);
        room_report(sender);
        break;
    case PROTO_PULSAR_ERR_CHECKSUM_ERROR:
        // If the copy in memory is intact, the entry was damaged in transit and can be sent again.
        if (!pending || is_intact(pending)) return client_link_renew(&sender->link);
        pending_fail(sender, pending, result);
        room_report(sender);
        break;
    case PROTO_PULSAR_ERR_NOT_ALLOWED_ERROR:
        if (!pending) return;  // it has timed out
        refusal_note(sender, pending, error);
        pending_fail(sender, pending, result);
        room_report(sender);
        break;
    default: client_link_renew(&sender->link);
    }
}

// When the oldest message times out, all pending messages fail with it. Otherwise, if the
// application sent it again, it would be stored behind messages that were sent later.
static void send_timed_out(struct rt_timer *timer) {
    struct client_sender *sender = rt_container_of(timer, struct client_sender, send_timer);
    const struct client_pending_entry *pending = client_pending_first(sender);
    if (!pending) return;
    if (pending->deadline_ns > rt_loop_now(sender->link.client->loop))
        return rt_timer_at(timer, pending->deadline_ns);
    fail_all(sender, CLIENT_TIMED_OUT);
    // A late receipt could be taken for that of a later entry with the same sequence id.
    if (sender->sends_entries && client_link_is_ready(&sender->link))
        client_channel_close(sender->link.channel, RT_ETIMEDOUT);
    // For the same reason, and because a local broker keeps all entries that it could not store
    // yet.
    if (client_link_is_ready(&sender->link) &&
        (sender->has_given_ids || sender->link.channel->is_local))
        client_link_renew(&sender->link);
    room_report(sender);
}

// LINK EVENTS

static struct client_sender *sender_of(struct client_link *link) {
    return rt_container_of(link, struct client_sender, link);
}

static void on_attach(struct client_link *link, struct proto_pulsar_command *command) {
    struct client_sender *sender = sender_of(link);
    const struct client_producer_options *options = sender->options;
    *command = (struct proto_pulsar_command){
        .type = PROTO_PULSAR_PRODUCER,
        .producer = {.topic = rt_bytes_of(link->topic),
                     .producer_id = link->id,
                     .request_id = link->request.id,
                     .producer_name = rt_buf_bytes(&sender->name),
                     .has_producer_name = sender->name.size > 0,
                     .user_provided_producer_name = options->name != NULL,
                     .has_user_provided_producer_name = true,
                     .epoch = sender->epoch++,
                     .has_epoch = true,
                     .producer_access_mode = options->access,
                     .has_producer_access_mode = true,
                     .topic_epoch = sender->topic_epoch,
                     .has_topic_epoch = sender->has_topic_epoch,
                     .has_schema = options->schema != NULL,
                     .metadata = options->properties,
                     .metadata_count = options->properties_count}};
    if (options->schema) command->producer.schema = *options->schema;
    if (!options->initial_subscription) return;
    command->producer.initial_subscription_name = rt_bytes_of(options->initial_subscription);
    command->producer.has_initial_subscription_name = true;
}

static void on_attached(struct client_link *link, const struct proto_pulsar_command *response) {
    struct client_sender *sender = sender_of(link);
    const struct proto_pulsar_producer_success *success = &response->producer_success;
    if (response->type != PROTO_PULSAR_PRODUCER_SUCCESS)
        return client_channel_close(link->channel, RT_EPROTO);
    rt_buf_clear(&sender->name);
    rt_buf_append(&sender->name, success->producer_name);
    rt_buf_reserve(&sender->name, 1);
    sender->name.data[sender->name.size] = '\0';  // terminated, for use as a string
    rt_buf_clear(&sender->schema_version);
    rt_buf_append(&sender->schema_version, success->schema_version);
    sender->message_size_max = link->channel->message_size_max;
    sender->has_topic_epoch = success->has_topic_epoch;
    sender->topic_epoch = success->topic_epoch;
    sender->is_unretained = success->is_unretained;
    sender->replication_level = success->replication_level;
    sender->overtaken_markers = 0;
    client_pending_rewrite(sender);
    if (sender->was_opened) return sender->events->reopened(sender);
    sender->was_opened = sender->is_open = true;
    sender->last_acknowledged = success->has_last_sequence_id ? success->last_sequence_id : -1;
    sender->next_sequence = sender->options->has_first_sequence_id
                                ? (uint64_t)sender->options->first_sequence_id
                                : (uint64_t)sender->last_acknowledged + 1;
    sender->events->opened(sender, CLIENT_OK, "");
}

static void on_lost(struct client_link *link) {
    (void)link;  // pending entries are kept
}

// A new producer would not know the cluster that the topic has migrated to.
static void on_retry(struct client_link *link, const struct client_response *response) {
    struct client_sender *sender = sender_of(link);
    if (link->migrated.size) return;
    sender->events->interrupted(sender, *response->text ? response->text
                                                        : client_result_text(response->result));
}

static void on_failed(struct client_link *link, const struct client_response *response) {
    struct client_sender *sender = sender_of(link);
    sender->failure = response->result;
    rt_list_each (node, &sender->entries) {
        struct client_pending_entry *pending =
            rt_container_of(node, struct client_pending_entry, link);
        if (*response->text) pending->why = response->text;
    }
    fail_all(sender, response->result);
    room_report(sender);
    if (sender->was_opened) return sender->events->ended(sender, response->result, response->text);
    sender->was_opened = true;
    sender->events->opened(sender, response->result, response->text);
}

static void on_closed(struct client_link *link) {
    struct client_sender *sender = sender_of(link);
    sender->events->closed(sender);
}

static void on_deliver(struct client_link *link, const struct proto_pulsar_command *command,
                       struct rt_slice entry) {
    (void)entry;
    if (link->state != LINK_READY) return;  // it is for an earlier attachment
    if (command->type == PROTO_PULSAR_SEND_RECEIPT)
        on_receipt(sender_of(link), &command->send_receipt);
    if (command->type == PROTO_PULSAR_SEND_ERROR) on_refused(sender_of(link), &command->send_error);
}

static const struct client_link_events link_events = {.attach = on_attach,
                                                      .attached = on_attached,
                                                      .lost = on_lost,
                                                      .retries = on_retry,
                                                      .failed = on_failed,
                                                      .closed = on_closed,
                                                      .deliver = on_deliver,
                                                      .is_producer = true};

// OPENING AND CLOSING

void client_sender_open(struct client_sender *sender, struct client *client, const char *topic,
                        int32_t partition, const struct client_producer_options *options,
                        const struct client_sender_events *events) {
    *sender = (struct client_sender){.options = options, .events = events, .partition = partition};
    rt_list_init(&sender->batch_sends);
    rt_list_init(&sender->entries);
    if (options->name) rt_buf_append(&sender->name, rt_bytes_of(options->name));
    rt_timer_init(&sender->batch_timer, client->loop, batch_due, "client.batch");
    rt_timer_init(&sender->send_timer, client->loop, send_timed_out, "client.send_timeout");
    client_link_open(&sender->link, client, topic, &link_events);
    sender->link.ends_at_quota = options->ends_at_quota;
}

void client_sender_close(struct client_sender *sender) {
    sender->failure = CLIENT_CLOSED;
    sender->was_opened = true;
    fail_all(sender, CLIENT_CLOSED);
    rt_timer_cancel(&sender->send_timer);
    client_link_close(&sender->link);
}

void client_sender_fini(struct client_sender *sender) {
    assert(rt_list_is_empty(&sender->entries) && sender->batch.count == 0);
    client_link_fini(&sender->link);
    client_batch_fini(&sender->batch);
    rt_buf_fini(&sender->name);
    rt_buf_fini(&sender->schema_version);
    rt_buf_fini(&sender->scratch);
}

bool client_sender_await(struct client_sender *sender, struct client_flush_part *part) {
    if (rt_list_is_empty(&sender->entries)) return false;
    struct client_pending_entry *last =
        rt_container_of(sender->entries.prev, struct client_pending_entry, link);
    rt_list_push_back(&last->flushes, &part->link);
    return true;
}
