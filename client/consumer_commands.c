// Acknowledgements and negative acknowledgements. See docs/protocols/pulsar-wire-behaviour.md, 11
// and 12.
#include "client/prefetch.h"

struct negative_ack {
    struct rt_list link;
    struct client_id id;
    uint64_t due_ns;
};

// ACKNOWLEDGEMENTS

static void ack_send(struct client_receiver *receiver, enum proto_pulsar_ack_type type,
                     const struct proto_pulsar_id *ids, size_t count) {
    struct proto_pulsar_command command = {.type = PROTO_PULSAR_ACK,
                                           .ack = {.consumer_id = receiver->link.id,
                                                   .ack_type = type,
                                                   .message_id = ids,
                                                   .message_id_count = count}};
    client_channel_send(receiver->link.channel, &command);
}

void client_acks_send(struct client_receiver *receiver) {
    const struct proto_pulsar_id *ids;
    struct proto_pulsar_id up_to;
    rt_timer_cancel(&receiver->ack_timer);
    if (!client_link_is_ready(&receiver->link)) return;  // the broker redelivers everything
    rt_arena_clear(&receiver->arena);
    if (receiver->is_reader && receiver->has_last)
        client_acks_add_up_to(&receiver->acks, &receiver->last);
    if (client_acks_take_up_to(&receiver->acks, &receiver->arena, &up_to))
        ack_send(receiver, PROTO_PULSAR_ACK_CUMULATIVE, &up_to, 1);
    size_t count = client_acks_take(&receiver->acks, &receiver->arena, &ids);
    if (count) ack_send(receiver, PROTO_PULSAR_ACK_INDIVIDUAL, ids, count);
    client_prefetch_mark_spent(receiver, ids, count);
}

static void ack_timer_fire(struct rt_timer *timer) {
    client_acks_send(rt_container_of(timer, struct client_receiver, ack_timer));
}

void client_acks_send_later(struct client_receiver *receiver) {
    if (receiver->acks.due_count >= receiver->options->ack_count_max)
        client_acks_send(receiver);
    else if (!rt_timer_is_armed(&receiver->ack_timer))
        rt_timer_after(&receiver->ack_timer, receiver->options->ack_delay_ms * RT_NS_PER_MS);
}

// For a message whose chunk positions were forgotten at a reconnection, redelivery or seek. Once
// its first chunk is acknowledged, the broker discards those up to the last one.
static void first_chunk_ack(struct client_receiver *receiver, const struct client_id *id) {
    // An id that the application has filled itself may have zeros here.
    if (!id->first_ledger && !id->first_entry) return;
    struct client_id first = *id;
    first.ledger = id->first_ledger;
    first.entry = id->first_entry;
    client_acks_add(&receiver->acks, &first);
}

void client_receiver_ack(struct client_receiver *receiver, const struct client_id *id) {
    struct client_chunked_message *chunked =
        id->is_chunked ? client_chunk_assembly_find(&receiver->assembly, id) : NULL;
    if (chunked) {
        for (int32_t i = 0; i < chunked->next; i++)
            client_acks_add(&receiver->acks, &chunked->chunks[i]);
        client_chunk_assembly_forget(chunked);
    } else {
        if (id->is_chunked) first_chunk_ack(receiver, id);
        client_acks_add(&receiver->acks, id);
    }
    client_acks_send_later(receiver);
}

void client_receiver_ack_up_to(struct client_receiver *receiver, const struct client_id *id) {
    client_chunk_assembly_forget_up_to(&receiver->assembly, id);
    client_acks_add_up_to(&receiver->acks, id);
    client_acks_send_later(receiver);
}

void client_receiver_discard(struct client_receiver *receiver, const struct client_id *id,
                             enum proto_pulsar_validation_error fault) {
    struct proto_pulsar_id wire = {.ledger_id = (uint64_t)id->ledger,
                                   .entry_id = (uint64_t)id->entry};
    struct proto_pulsar_command command = {.type = PROTO_PULSAR_ACK,
                                           .ack = {.consumer_id = receiver->link.id,
                                                   .ack_type = PROTO_PULSAR_ACK_INDIVIDUAL,
                                                   .message_id = &wire,
                                                   .message_id_count = 1,
                                                   .validation_error = fault,
                                                   .has_validation_error = true}};
    if (client_link_is_ready(&receiver->link))
        client_channel_send(receiver->link.channel, &command);
}

// NEGATIVE ACKNOWLEDGEMENTS

bool client_receiver_keeps_order(const struct client_receiver *receiver) {
    return receiver->options->type != PROTO_PULSAR_SUB_SHARED &&
           receiver->options->type != PROTO_PULSAR_SUB_KEY_SHARED;
}

static void redeliver_send(struct client_receiver *receiver, const struct proto_pulsar_id *ids,
                           size_t count, bool is_lost) {
    struct proto_pulsar_command command = {.type = PROTO_PULSAR_REDELIVER_UNACKNOWLEDGED_MESSAGES,
                                           .redeliver = {.consumer_id = receiver->link.id,
                                                         .consumer_epoch = receiver->epoch,
                                                         .has_consumer_epoch = !ids,
                                                         .is_lost = is_lost,
                                                         .has_is_lost = is_lost,
                                                         .message_ids = ids,
                                                         .message_ids_count = count}};
    client_channel_send(receiver->link.channel, &command);
}

void client_receiver_redeliver(struct client_receiver *receiver) {
    if (!client_link_is_ready(&receiver->link)) return;
    client_acks_send(receiver);
    receiver->epoch++;
    redeliver_send(receiver, NULL, 0, false);
    // A reader keeps its chunks: it has acknowledged those before its last message, so they are not
    // redelivered.
    if (!receiver->is_reader) client_chunk_assembly_clear(&receiver->assembly);
    client_receiver_return(receiver);
}

// A chunked message is assembled anew, so all its chunks must come again.
void client_receiver_redeliver_one(struct client_receiver *receiver, const struct client_id *id,
                                   bool is_lost) {
    if (client_receiver_keeps_order(receiver)) return client_receiver_redeliver(receiver);
    if (!client_link_is_ready(&receiver->link)) return;
    if (id->batch_size > 1) client_acks_send(receiver);  // or their messages come again, too
    struct client_chunked_message *chunked =
        id->is_chunked ? client_chunk_assembly_find(&receiver->assembly, id) : NULL;
    const struct client_id *entries = chunked ? chunked->chunks : id;
    size_t count = chunked ? (size_t)chunked->next : 1;
    struct proto_pulsar_id *wire = rt_alloc_zero(count, sizeof(*wire));
    for (size_t i = 0; i < count; i++) {
        wire[i].ledger_id = (uint64_t)entries[i].ledger;
        wire[i].entry_id = (uint64_t)entries[i].entry;
    }
    redeliver_send(receiver, wire, count, is_lost);
    rt_free(wire);
    if (chunked) client_chunk_assembly_forget(chunked);
}

static void negative_ack_drop(struct negative_ack *negative) {
    rt_list_remove(&negative->link);
    rt_free(negative);
}

// Requests the redelivery of messages whose delay is over. Messages of a batch share an entry and
// come again together, so an id equal to the previous one is dropped even if it is not due.
static void negative_acks_send(struct client_receiver *receiver, size_t room) {
    uint64_t now = rt_loop_now(receiver->link.client->loop);
    struct proto_pulsar_id *ids;
    size_t count = 0;
    client_acks_send(receiver);  // or acknowledged messages of these batches come again, too
    rt_arena_clear(&receiver->arena);
    ids = rt_arena_zero(&receiver->arena, room, sizeof(*ids));
    rt_list_each_safe (node, &receiver->negative_acks) {
        struct negative_ack *negative = rt_container_of(node, struct negative_ack, link);
        const struct proto_pulsar_id wire = {.ledger_id = (uint64_t)negative->id.ledger,
                                             .entry_id = (uint64_t)negative->id.entry};
        bool is_repeated = count && ids[count - 1].ledger_id == wire.ledger_id &&
                           ids[count - 1].entry_id == wire.entry_id;
        if (!is_repeated && negative->due_ns > now) break;
        if (!is_repeated) ids[count++] = wire;
        negative_ack_drop(negative);
    }
    if (!client_link_is_ready(&receiver->link)) return;
    if (client_receiver_keeps_order(receiver))
        client_receiver_redeliver(receiver);
    else
        redeliver_send(receiver, ids, count, false);
}

static void negative_acks_fire(struct rt_timer *timer) {
    struct client_receiver *receiver =
        rt_container_of(timer, struct client_receiver, negative_ack_timer);
    uint64_t now = rt_loop_now(receiver->link.client->loop);
    size_t room = 0;
    rt_list_each (node, &receiver->negative_acks) {
        if (rt_container_of(node, struct negative_ack, link)->due_ns > now) break;
        room++;
    }
    if (room) negative_acks_send(receiver, room);
    if (rt_list_is_empty(&receiver->negative_acks)) return;
    rt_timer_at(timer,
                rt_container_of(receiver->negative_acks.next, struct negative_ack, link)->due_ns);
}

static void negative_ack_add(struct client_receiver *receiver, const struct client_id *id) {
    struct negative_ack *negative = RT_NEW(struct negative_ack);
    negative->id = *id;
    negative->due_ns = rt_loop_now(receiver->link.client->loop) +
                       receiver->options->negative_delay_ms * RT_NS_PER_MS;
    rt_list_push_back(&receiver->negative_acks, &negative->link);
    if (!rt_timer_is_armed(&receiver->negative_ack_timer))
        rt_timer_at(&receiver->negative_ack_timer, negative->due_ns);
}

void client_receiver_negative_ack(struct client_receiver *receiver, const struct client_id *id) {
    struct client_chunked_message *chunked =
        id->is_chunked ? client_chunk_assembly_find(&receiver->assembly, id) : NULL;
    if (!chunked) return negative_ack_add(receiver, id);
    for (int32_t i = 0; i < chunked->next; i++) negative_ack_add(receiver, &chunked->chunks[i]);
    client_chunk_assembly_forget(chunked);
}

// OPENING AND CLOSING

void client_consumer_commands_open(struct client_receiver *receiver) {
    struct rt_loop *loop = receiver->link.client->loop;
    client_acks_init(&receiver->acks, receiver->options->acks_within_batches);
    rt_list_init(&receiver->negative_acks);
    rt_list_init(&receiver->txn_acks);
    rt_timer_init(&receiver->ack_timer, loop, ack_timer_fire, "client.acks");
    rt_timer_init(&receiver->negative_ack_timer, loop, negative_acks_fire, "client.negative_acks");
}

void client_consumer_commands_clear(struct client_receiver *receiver) {
    client_acks_clear(&receiver->acks);
    rt_timer_cancel(&receiver->ack_timer);
    rt_timer_cancel(&receiver->negative_ack_timer);
    while (!rt_list_is_empty(&receiver->negative_acks))
        negative_ack_drop(rt_container_of(receiver->negative_acks.next, struct negative_ack, link));
}
