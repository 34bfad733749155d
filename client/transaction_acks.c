// Acknowledgements within a transaction. Each one is sent at once and confirmed by the broker.
#include "client/receiver.h"
#include "client/transaction_parts.h"

struct txn_ack {
    struct client_request request;
    struct client_txn_wait wait;  // for the coordinator to know the subscription
    struct rt_list link;          // in receiver->txn_acks
    struct client_receiver *receiver;
    struct client_txn *txn;
    struct client_id *ids;  // several for a message in chunks
    size_t id_count;
};

static void ack_end(struct txn_ack *ack, client_result result) {
    struct client_txn *txn = ack->txn;
    client_request_cancel(&ack->request);
    rt_list_remove(&ack->wait.link);
    rt_list_remove(&ack->link);
    rt_free(ack->ids);
    rt_free(ack);
    client_txn_complete_one(txn, result);
}

void client_transaction_acks_end(struct client_receiver *receiver) {
    while (!rt_list_is_empty(&receiver->txn_acks))
        ack_end(rt_container_of(receiver->txn_acks.next, struct txn_ack, link), CLIENT_CLOSED);
}

static void on_ack_response(struct client_request *request,
                            const struct client_response *response) {
    ack_end(rt_container_of(request, struct txn_ack, request), response->result);
}

// Clears only this message's bit in ack_set, since the rest of its batch may be acknowledged
// elsewhere.
static void id_fill(struct rt_arena *arena, const struct client_id *id,
                    struct proto_pulsar_id *wire) {
    *wire = (struct proto_pulsar_id){.ledger_id = (uint64_t)id->ledger,
                                     .entry_id = (uint64_t)id->entry};
    if (id->batch_index < 0 || id->batch_size < 1) return;
    size_t count = ((size_t)id->batch_size + 63) / 64;
    int64_t *set = rt_arena_zero(arena, count, sizeof(*set));
    for (int32_t i = 0; i < id->batch_size; i++)
        if (i != id->batch_index) set[i / 64] |= (int64_t)(UINT64_C(1) << i % 64);
    wire->ack_set = set;
    wire->ack_set_count = count;
    wire->batch_size = id->batch_size;
    wire->has_batch_size = true;
}

static void ack_send(struct txn_ack *ack) {
    struct client_receiver *receiver = ack->receiver;
    if (!client_link_is_ready(&receiver->link)) return ack_end(ack, CLIENT_DISCONNECTED);
    client_acks_forget_removed(&receiver->acks, ack->ids);
    rt_arena_clear(&receiver->arena);
    struct proto_pulsar_id *ids = rt_arena_zero(&receiver->arena, ack->id_count, sizeof(*ids));
    for (size_t i = 0; i < ack->id_count; i++) id_fill(&receiver->arena, &ack->ids[i], &ids[i]);
    ack->request.id = client_next_id(receiver->link.client);
    const struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_ACK,
        .ack = {.consumer_id = receiver->link.id,
                .ack_type = PROTO_PULSAR_ACK_INDIVIDUAL,
                .message_id = ids,
                .message_id_count = ack->id_count,
                .txnid_least_bits = client_txn_id_least_bits(ack->txn),
                .txnid_most_bits = client_txn_id_most_bits(ack->txn),
                .request_id = ack->request.id,
                .has_txnid_least_bits = true,
                .has_txnid_most_bits = true,
                .has_request_id = true}};
    client_request_send(receiver->link.channel, &ack->request, &command, on_ack_response);
}

static void on_txn_joined(struct client_txn_wait *wait, client_result result) {
    struct txn_ack *ack = rt_container_of(wait, struct txn_ack, wait);
    if (result)
        ack_end(ack, result);
    else
        ack_send(ack);
}

static void ids_collect(struct txn_ack *ack, const struct client_id *id) {
    struct client_receiver *receiver = ack->receiver;
    struct client_chunked_message *chunked =
        id->is_chunked ? client_chunk_assembly_find(&receiver->assembly, id) : NULL;
    ack->id_count = chunked ? (size_t)chunked->next : 1;
    ack->ids = rt_alloc_zero(ack->id_count, sizeof(*ack->ids));
    for (size_t i = 0; i < ack->id_count; i++) ack->ids[i] = chunked ? chunked->chunks[i] : *id;
    if (chunked) client_chunk_assembly_forget(chunked);
}

void client_receiver_ack_in(struct client_receiver *receiver, const struct client_id *id,
                            struct client_txn *txn) {
    struct txn_ack *ack = RT_NEW(struct txn_ack);
    ack->receiver = receiver;
    ack->txn = txn;
    ack->wait.joined = on_txn_joined;
    ids_collect(ack, id);
    client_txn_hold(txn);
    rt_list_push_back(&receiver->txn_acks, &ack->link);
    if (client_txn_join(txn, receiver->link.topic, receiver->options->subscription, &ack->wait))
        ack_send(ack);
}
