// Requests about a subscription, sent for each topic of a consumer: seek, unsubscribe, last message
// id, storing acknowledgements. See docs/protocols/pulsar-wire-behaviour.md, 14 to 16.
#include <stdio.h>

#include "client/prefetch.h"

struct subscription_request {
    struct client_request request;
    struct rt_list link;
    struct client_receiver *receiver;
    struct client_combined_call *combined;
    enum client_subscription_request_kind kind;
    struct client_id id;
    struct rt_timer later;  // not connected: completes in a later turn
};

static void combined_call_part_end(struct client_combined_call *combined) {
    struct client_combined_call ended = *combined;
    if (--combined->left) return;
    rt_free(combined);
    if (ended.call)
        ended.call->done(ended.call, ended.result, ended.why);
    else
        ended.more->done(ended.more, ended.result, ended.has_more);
}

static void combined_end_fire(struct rt_timer *timer) {
    combined_call_part_end(rt_container_of(timer, struct client_combined_call, later));
}

void client_combined_call_end_later(struct client_combined_call *combined, struct rt_loop *loop) {
    rt_timer_init(&combined->later, loop, combined_end_fire, "client.combined_call");
    rt_timer_after(&combined->later, 0);
}

static void request_end(struct subscription_request *pending, client_result result,
                        const char *text) {
    struct client_combined_call *combined = pending->combined;
    client_request_cancel(&pending->request);
    rt_timer_cancel(&pending->later);
    rt_list_remove(&pending->link);
    rt_free(pending);
    if (result && !combined->result) {
        combined->result = result;
        snprintf(combined->why, sizeof(combined->why), "%s", text);
    }
    combined_call_part_end(combined);
}

void client_subscription_requests_end(struct client_receiver *receiver) {
    while (!rt_list_is_empty(&receiver->requests)) {
        struct subscription_request *pending =
            rt_container_of(receiver->requests.next, struct subscription_request, link);
        request_end(pending, CLIENT_CLOSED, client_result_text(CLIENT_CLOSED));
    }
}

static struct subscription_request *store_acks_request_find(
    const struct client_receiver *receiver) {
    rt_list_each (node, &receiver->requests) {
        struct subscription_request *pending =
            rt_container_of(node, struct subscription_request, link);
        if (pending->kind == ASK_STORE && !rt_timer_is_armed(&pending->later)) return pending;
    }
    return NULL;
}

void client_store_acks_requests_fail(struct client_receiver *receiver) {
    struct subscription_request *pending;
    while ((pending = store_acks_request_find(receiver)) != NULL)
        request_end(pending, CLIENT_DISCONNECTED, "the topic is not connected now");
}

// After a successful seek the broker either disconnects the consumer, or continues at the new
// position.
static void seek_apply(struct subscription_request *pending) {
    struct client_receiver *receiver = pending->receiver;
    bool is_by_time = pending->kind == ASK_SEEK_TIME;
    receiver->has_last = receiver->assembly.has_newest = false;
    receiver->start = is_by_time ? CLIENT_EARLIEST : pending->id;
    receiver->start_inclusive = true;
    receiver->has_start = receiver->start.ledger >= 0 && receiver->start.ledger != INT64_MAX;
    receiver->was_sought = true;
    client_receiver_return(receiver);
    client_consumer_commands_clear(receiver);
}

static int message_id_compare(const struct proto_pulsar_id *last, int64_t ledger, int64_t entry) {
    int64_t a = (int64_t)last->ledger_id, b = (int64_t)last->entry_id;
    if (a != ledger) return a > ledger ? 1 : -1;
    return (b > entry) - (b < entry);
}

// Whether the topic has messages after those taken so far.
static bool has_more_messages(const struct client_receiver *receiver,
                              const struct proto_pulsar_last_id_response *response) {
    const struct proto_pulsar_id *last = &response->last_message_id;
    const struct proto_pulsar_id *mark = &response->consumer_mark_delete_position;
    const struct client_id *from = receiver->has_last ? &receiver->last : &receiver->start;
    const struct client_id *chunk = &receiver->assembly.newest;
    if ((int64_t)last->entry_id < 0) return false;
    // An incomplete chunked message at the end does not count: its producer may never finish it.
    if (receiver->assembly.has_newest && message_id_compare(last, chunk->ledger, chunk->entry) == 0)
        return false;
    bool knows_place = receiver->has_last || receiver->has_start;
    if (!knows_place && receiver->start.ledger < 0 && !receiver->was_sought && receiver->is_reader)
        return true;  // starts at the first message
    if (!knows_place && response->has_consumer_mark_delete_position)
        return message_id_compare(last, (int64_t)mark->ledger_id, (int64_t)mark->entry_id) > 0;
    int order = message_id_compare(last, from->ledger, from->entry);
    if (order) return order > 0;
    bool is_in = !receiver->has_last && receiver->start_inclusive;
    if (from->batch_index < 0 || !last->has_batch_index || last->batch_index < 0) return is_in;
    return is_in ? last->batch_index >= from->batch_index : last->batch_index > from->batch_index;
}

// Pins the start of a reader that began at "latest" and has received nothing to its mark-delete
// position. That lies before all ledgers only if the topic is empty, or the broker has closed the
// reader meanwhile.
static void latest_start_resolve(struct client_receiver *receiver,
                                 const struct proto_pulsar_last_id_response *response) {
    const struct proto_pulsar_id *mark = &response->consumer_mark_delete_position;
    if (receiver->start.ledger != INT64_MAX || !response->has_consumer_mark_delete_position) return;
    if ((int64_t)mark->ledger_id < 0 && (int64_t)response->last_message_id.entry_id >= 0) return;
    receiver->start = CLIENT_EARLIEST;
    receiver->start.ledger = (int64_t)mark->ledger_id;
    receiver->start.entry = (int64_t)mark->entry_id;
    receiver->start_inclusive = false;
    receiver->has_start = receiver->start.ledger >= 0;
}

// Whether the response says "stored". Brokers without this extension answer without the word,
// before they store anything.
static bool confirms_acks_stored(const struct proto_pulsar_command *response) {
    return response->type == PROTO_PULSAR_ACK_RESPONSE &&
           rt_bytes_equal(response->ack_response.message, RT_BYTES_LITERAL("stored"));
}

static void on_response(struct client_request *request, const struct client_response *response) {
    struct subscription_request *pending =
        rt_container_of(request, struct subscription_request, request);
    client_result result = response->result;
    if (!result && (pending->kind == ASK_SEEK || pending->kind == ASK_SEEK_TIME))
        seek_apply(pending);
    if (!result && pending->kind == ASK_STORE && !confirms_acks_stored(response->command))
        return request_end(
            pending, CLIENT_PROTOCOL,
            "the broker of the topic cannot confirm that acknowledgements are stored");
    if (!result && pending->kind == ASK_STORE)
        client_prefetch_mark_stored(pending->receiver, &pending->id);
    if (!result && pending->kind == ASK_LAST) {
        if (response->command->type != PROTO_PULSAR_GET_LAST_MESSAGE_ID_RESPONSE)
            result = CLIENT_PROTOCOL;
        else if (pending->combined->more == &pending->receiver->pinning)
            latest_start_resolve(pending->receiver, &response->command->last_id_response);
        else if (has_more_messages(pending->receiver, &response->command->last_id_response))
            pending->combined->has_more = true;
    }
    request_end(pending, result, response->text);
}

// The command carries the individual acknowledgements that are due, so that it fails if they fail.
static void store_acks_command_fill(const struct subscription_request *pending,
                                    struct rt_arena *arena, struct proto_pulsar_command *command) {
    struct proto_pulsar_number_property *property = rt_arena_zero(arena, 1, sizeof(*property));
    property->key = RT_BYTES_LITERAL("geminga.stored");
    *command = (struct proto_pulsar_command){.type = PROTO_PULSAR_ACK,
                                             .ack = {.consumer_id = pending->receiver->link.id,
                                                     .ack_type = PROTO_PULSAR_ACK_INDIVIDUAL,
                                                     .properties = property,
                                                     .properties_count = 1,
                                                     .request_id = pending->request.id,
                                                     .has_request_id = true}};
    command->ack.message_id_count =
        client_acks_take(&pending->receiver->acks, arena, &command->ack.message_id);
}

static void command_fill(const struct subscription_request *pending, uint64_t time_ms,
                         struct rt_arena *arena, struct proto_pulsar_command *command) {
    uint64_t consumer = pending->receiver->link.id, request = pending->request.id;
    const struct client_id *id = &pending->id;
    switch (pending->kind) {
    case ASK_SEEK:
    case ASK_SEEK_TIME:
        *command = (struct proto_pulsar_command){
            .type = PROTO_PULSAR_SEEK,
            .seek = {.consumer_id = consumer,
                     .request_id = request,
                     .message_publish_time = time_ms,
                     .has_message_publish_time = pending->kind == ASK_SEEK_TIME,
                     .message_id = {.ledger_id =
                                        (uint64_t)(id->is_chunked ? id->first_ledger : id->ledger),
                                    .entry_id =
                                        (uint64_t)(id->is_chunked ? id->first_entry : id->entry)},
                     .has_message_id = pending->kind == ASK_SEEK}};
        break;
    case ASK_UNSUBSCRIBE:
        *command = (struct proto_pulsar_command){
            .type = PROTO_PULSAR_UNSUBSCRIBE,
            .unsubscribe = {.consumer_id = consumer, .request_id = request}};
        break;
    case ASK_STORE: store_acks_command_fill(pending, arena, command); break;
    case ASK_LAST:
        *command = (struct proto_pulsar_command){
            .type = PROTO_PULSAR_GET_LAST_MESSAGE_ID,
            .last_id = {.consumer_id = consumer, .request_id = request}};
        break;
    }
}

static void no_connection_fire(struct rt_timer *timer) {
    request_end(rt_container_of(timer, struct subscription_request, later), CLIENT_DISCONNECTED,
                "the topic is not connected now");
}

void client_receiver_ask(struct client_receiver *receiver,
                         enum client_subscription_request_kind kind, const struct client_id *id,
                         uint64_t time_ms, struct client_combined_call *combined) {
    struct client *client = receiver->link.client;
    struct subscription_request *pending = RT_NEW(struct subscription_request);
    struct proto_pulsar_command command = {.type = PROTO_PULSAR_PING};
    pending->receiver = receiver;
    pending->combined = combined;
    pending->kind = kind;
    if (id) pending->id = *id;
    pending->request.id = client_next_id(client);
    combined->left++;
    rt_list_push_back(&receiver->requests, &pending->link);
    rt_timer_init(&pending->later, client->loop, no_connection_fire, "client.subscription_request");
    if (!client_link_is_ready(&receiver->link)) {
        rt_timer_after(&pending->later, 0);
        return;
    }
    struct rt_arena arena = {0};
    command_fill(pending, time_ms, &arena, &command);
    if (kind != ASK_LAST) client_acks_send(receiver);
    client_request_send(receiver->link.channel, &pending->request, &command, on_response);
    rt_arena_fini(&arena);
}
