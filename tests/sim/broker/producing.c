// Producers: when a connection is lost, they send all entries without a receipt again, in order, as
// Pulsar's clients do.
#include <stdio.h>
#include <string.h>

#include "client/batching.h"
#include "tests/sim/broker/world.h"

enum {
    ID = 7,
    PIPELINE = 20,
    BURST_MAX = 8,
    PAUSES = 12,  // turns between bursts, on average
    BODY_MAX = 60,
    DELAY_MS = 1500,
    LONG_DELAY_MS = 61000,  // the broker stores the index of such delays in ledgers
    PAUSE_MS = 200,
    ATTACH_TIMEOUT_MS = 20000
};

static const char topic[] = "persistent://public/default/t";

static struct sent *sent_at(struct peer *peer, unsigned place) {
    return &peer->world->sends[peer->producer.waiting[place]];
}

// CREATING ENTRIES

static void fill(struct peer *peer, struct sent *sent) {
    struct client_batch batch = {0};
    char key[2] = {(char)('a' + sent->key), 0}, name[3] = {'p', (char)('0' + peer->index), 0};
    char body[BODY_MAX + 1];
    struct proto_pulsar_metadata metadata;
    struct client_payload payload = {.key = rt_bytes_of(key), .has_key = true};
    payload.deliver_at_ms = sent->deliver_at_ms;
    for (unsigned i = 0; i < sent->count; i++) {
        int size = snprintf(body, sizeof(body), "%u:%*u", (unsigned)sent->sequence + i,
                            1 + (int)peer_draw(peer, BODY_MAX - 12), i);
        payload.data = RT_BYTES(body, (size_t)size);
        if (sent->count > 1) client_batch_add(&batch, &payload, sent->sequence + i);
    }
    metadata = sent->count > 1 ? client_batch_metadata(&batch)
                               : client_payload_metadata(&payload, sent->sequence);
    metadata.producer_name = rt_bytes_of(name);
    metadata.publish_time = rt_machine_wall_ns(rt_loop_machine(peer->loop)) / RT_NS_PER_MS;
    struct rt_slice entry =
        client_entry_make(rt_loop_slabs(peer->loop), &metadata,
                          sent->count > 1 ? rt_buf_bytes(&batch.body) : payload.data);
    sent->size = entry.size;
    if (entry.size <= ENTRY_SIZE_MAX)
        memcpy(sent->bytes, entry.data, entry.size);
    else
        rt_sim_fail(peer->world->base.sim, "an entry is larger than the test has room for");
    rt_slice_drop(&entry);
    client_batch_fini(&batch);
}

static void make(struct peer *peer) {
    struct broker_world *world = peer->world;
    struct producer *producer = &peer->producer;
    struct sent *sent = &world->sends[world->send_count];
    uint64_t kind = peer_draw(peer, 10);
    sent->producer = peer->index;
    sent->key = (unsigned)peer_draw(peer, KEYS);
    sent->count = kind < 4 ? 2 + (unsigned)peer_draw(peer, BATCH_MAX - 1) : 1;
    sent->made_ns = peer_now(peer);
    sent->sequence = world->sequences;
    world->sequences += sent->count;
    if (kind == 9)
        sent->deliver_at_ms = rt_machine_wall_ns(rt_loop_machine(peer->loop)) / RT_NS_PER_MS +
                              (world->delays_long && peer_draw(peer, 4) ? LONG_DELAY_MS : 0) +
                              peer_draw(peer, DELAY_MS);
    fill(peer, sent);
    producer->waiting[producer->waiting_count++] = world->send_count++;
}

// SENDING

static void send_next(struct peer *peer) {
    struct sent *sent = sent_at(peer, peer->producer.sent_count++);
    struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_SEND,
        .send = {.producer_id = ID,
                 .sequence_id = sent->sequence,
                 .num_messages = (int32_t)sent->count,
                 .has_num_messages = true,
                 .highest_sequence_id = sent->sequence + sent->count - 1,
                 .has_highest_sequence_id = sent->count > 1}};
    struct rt_writer w = rt_writer_into(&peer->out);
    sent->times++;
    rt_buf_clear(&peer->out);
    proto_pulsar_command_encode(&command, sent->size, &w);
    rt_conn_send(&peer->conn, rt_buf_bytes(&peer->out));
    rt_conn_send(&peer->conn, RT_BYTES(sent->bytes, sent->size));
}

static void attach(struct peer *peer) {
    struct producer *producer = &peer->producer;
    char name[3] = {'p', (char)('0' + peer->index), 0};
    producer->state = COMING;
    producer->since_ns = peer_now(peer);
    producer->request = ++peer->requests;
    struct proto_pulsar_command command = {.type = PROTO_PULSAR_PRODUCER,
                                           .producer = {.topic = rt_bytes_of(topic),
                                                        .producer_id = ID,
                                                        .request_id = producer->request,
                                                        .producer_name = rt_bytes_of(name),
                                                        .has_producer_name = true,
                                                        .user_provided_producer_name = true,
                                                        .has_user_provided_producer_name = true,
                                                        .epoch = producer->epoch++,
                                                        .has_epoch = true}};
    peer_send(peer, &command);
}

static bool has_begun(const struct broker_world *world) {
    for (unsigned i = 0; i < CONSUMERS; i++) {
        if (!world->was_subscribed[i]) return false;
    }
    return true;
}

void producer_turn(struct peer *peer) {
    struct broker_world *world = peer->world;
    struct producer *producer = &peer->producer;
    uint64_t now_ns = peer_now(peer);
    if (producer->state == AWAY && now_ns >= producer->retry_ns) return attach(peer);
    if (producer->state == COMING && now_ns - producer->since_ns > ATTACH_TIMEOUT_MS * RT_NS_PER_MS)
        return peer_hang_up(peer);
    if (producer->state != THERE) return;
    bool makes = !world->is_ending && has_begun(world) && peer_draw(peer, PAUSES) == 0;
    uint64_t count = makes ? 1 + peer_draw(peer, BURST_MAX) : 0;
    while (count-- && world->send_count < world->send_max && producer->waiting_count < PIPELINE)
        make(peer);
    while (producer->sent_count < producer->waiting_count) send_next(peer);
}

// REPLIES

void producer_lost(struct peer *peer) {
    struct producer *producer = &peer->producer;
    producer->state = AWAY;
    producer->sent_count = 0;
    producer->retry_ns = peer_now(peer) + peer_draw(peer, PAUSE_MS) * RT_NS_PER_MS;
}

static void on_attached(struct peer *peer, const struct proto_pulsar_producer_success *success) {
    struct broker_world *world = peer->world;
    struct producer *producer = &peer->producer;
    int64_t last = success->last_sequence_id;
    if (success->request_id != producer->request || producer->state != COMING) return;
    producer->state = THERE;
    if (world->is_wild) return;
    if (world->deduplicates ? producer->has_confirmed && last < (int64_t)producer->confirmed
                            : last != -1)
        rt_sim_fail(
            world->base.sim,
            "%lld was confirmed to p%u, but the broker reports %lld as its last sequence id",
            (long long)producer->confirmed, peer->index, (long long)last);
    if (last >= (int64_t)world->sequences)
        rt_sim_fail(world->base.sim, "p%u never sent sequence id %lld", peer->index,
                    (long long)last);
}

static void on_receipt(struct peer *peer, const struct proto_pulsar_send_receipt *receipt) {
    struct broker_world *world = peer->world;
    struct producer *producer = &peer->producer;
    const struct proto_pulsar_id *id = &receipt->message_id;
    if (producer->state != THERE) return;
    if (!producer->sent_count || sent_at(peer, 0)->sequence != receipt->sequence_id) {
        rt_sim_fail(world->base.sim, "p%u gets a receipt for %llu out of order", peer->index,
                    (unsigned long long)receipt->sequence_id);
        return;
    }
    struct sent *sent = sent_at(peer, 0);
    producer->waiting_count--;
    producer->sent_count--;
    memmove(producer->waiting, producer->waiting + 1,
            producer->waiting_count * sizeof(producer->waiting[0]));
    producer->confirmed = sent->sequence + sent->count - 1;
    producer->has_confirmed = sent->is_confirmed = true;
    if (id->ledger_id != UINT64_MAX)
        (void)check_stored(
            world, sent, (struct proto_ml_position){(int64_t)id->ledger_id, (int64_t)id->entry_id});
    else if (!world->deduplicates)
        rt_sim_fail(world->base.sim,
                    "an entry of p%u is refused as a duplicate without deduplication", peer->index);
}

// No other client uses the name of this producer, and its own dead connections must not keep it
// out.
static void on_refused(struct peer *peer, const struct proto_pulsar_error *error) {
    if (error->request_id != peer->producer.request || peer->producer.state != COMING) return;
    if (error->error != PROTO_PULSAR_ERR_SERVICE_NOT_READY &&
        error->error != PROTO_PULSAR_ERR_PERSISTENCE_ERROR &&
        error->error != PROTO_PULSAR_ERR_METADATA_ERROR &&
        error->error != PROTO_PULSAR_ERR_UNKNOWN_ERROR)
        rt_sim_fail(peer->world->base.sim, "p%u is refused: %d: %.*s", peer->index,
                    (int)error->error, (int)error->message.size, (const char *)error->message.data);
    producer_lost(peer);
}

void producer_on(struct peer *peer, const struct proto_pulsar_command *command) {
    switch ((int)command->type) {
    case PROTO_PULSAR_PRODUCER_SUCCESS: return on_attached(peer, &command->producer_success);
    case PROTO_PULSAR_SEND_RECEIPT: return on_receipt(peer, &command->send_receipt);
    case PROTO_PULSAR_SEND_ERROR: return peer_hang_up(peer);  // as the C++ client does
    case PROTO_PULSAR_CLOSE_PRODUCER: return producer_lost(peer);
    default: return on_refused(peer, &command->error);
    }
}
