// Consumers: they acknowledge entries, return them, ask for redelivery of all, and subscribe again
// and again.
#include <string.h>

#include "tests/sim/broker/world.h"

enum { RANGE = (1 << 16) / PEERS + 1 };  // hash slots of each consumer
enum { TIMEOUT_MS = 20000, PAUSE_MS = 200, QUEUE_MAX = 40 };

static const char topic[] = "persistent://public/default/t";
static const char *const names[CONSUMERS] = {"one", "all", "keys"};

static struct fate *fate_of(const struct consumer *consumer, unsigned held) {
    return &consumer->peer->world->fates[consumer->kind][consumer->held[held]];
}

// SUBSCRIBING AND CLOSING

void consumer_term_ends(struct consumer *consumer) {
    consumer->term++;
    consumer->held_count = consumer->rewinds = 0;
    consumer->again_ns = 0;
    consumer->last = (struct proto_ml_position){-1, -1};
}

static void rest(struct consumer *consumer) {
    struct peer *peer = consumer->peer;
    consumer->state = AWAY;
    consumer->is_resubscribing = false;
    consumer->retry_ns = peer_now(peer) + peer_draw(peer, PAUSE_MS) * RT_NS_PER_MS;
}

void consumer_lost(struct consumer *consumer) {
    consumer_term_ends(consumer);
    consumer->stats_request = 0;
    rest(consumer);
}

static enum proto_pulsar_subscription_type type_of(const struct consumer *consumer) {
    bool is_failover = consumer->peer->world->is_failover;
    if (consumer->kind == OF_ALL) return PROTO_PULSAR_SUB_SHARED;
    if (consumer->kind == OF_KEYS) return PROTO_PULSAR_SUB_KEY_SHARED;
    return is_failover ? PROTO_PULSAR_SUB_FAILOVER : PROTO_PULSAR_SUB_EXCLUSIVE;
}

static void subscribe(struct consumer *consumer) {
    struct peer *peer = consumer->peer;
    char name[3] = {'c', (char)('0' + peer->index), 0};
    consumer->state = COMING;
    consumer->is_active = consumer->is_resubscribing = false;
    consumer->since_ns = peer_now(peer);
    consumer->request = ++peer->requests;
    consumer->permits = consumer->owed = 0;
    const int32_t first = (int32_t)peer->index * RANGE;
    const struct proto_pulsar_range range = {first, peer->index + 1 < PEERS ? first + RANGE - 1
                                                                            : UINT16_MAX};
    struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_SUBSCRIBE,
        .subscribe = {.topic = rt_bytes_of(topic),
                      .subscription = rt_bytes_of(names[consumer->kind]),
                      .sub_type = type_of(consumer),
                      .consumer_id = (uint64_t)consumer->kind,
                      .request_id = consumer->request,
                      .consumer_name = rt_bytes_of(name),
                      .has_consumer_name = true,
                      .durable = true,
                      .force_topic_creation = true,
                      .key_shared_meta = {.key_shared_mode = PROTO_PULSAR_KEY_SHARED_STICKY,
                                          .hash_ranges = &range,
                                          .hash_ranges_count = 1},
                      .has_key_shared_meta = consumer->kind == OF_KEYS && peer->world->has_ranges,
                      .initial_position = PROTO_PULSAR_INITIAL_EARLIEST,
                      .has_initial_position = true}};
    peer_send(peer, &command);
}

// Sends SUBSCRIBE for a consumer that is subscribed on this connection, as Pulsar's Go client does
// after some reconnects. The client has emptied its queue. Messages that arrive before the answer
// were sent for the former subscription and are ignored. After the answer, the broker has to
// deliver all unacknowledged messages again, in order.
static void subscribe_again(struct consumer *consumer) {
    bool is_active = consumer->is_active;
    consumer_term_ends(consumer);
    subscribe(consumer);
    consumer->is_active = is_active;
    consumer->is_resubscribing = true;
    consumer->peer->world->resubscribed++;
}

static void leave(struct consumer *consumer) {
    struct peer *peer = consumer->peer;
    consumer_term_ends(consumer);
    consumer->state = LEAVING;
    consumer->since_ns = peer_now(peer);
    consumer->request = ++peer->requests;
    struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_CLOSE_CONSUMER,
        .close_consumer = {.consumer_id = (uint64_t)consumer->kind,
                           .request_id = consumer->request}};
    peer_send(peer, &command);
}

static void flow(struct consumer *consumer) {
    struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_FLOW,
        .flow = {.consumer_id = (uint64_t)consumer->kind, .message_permits = consumer->owed}};
    if (!consumer->owed || consumer->owed < consumer->queue / 2) return;
    consumer->permits += consumer->owed;
    consumer->owed = 0;
    peer_send(consumer->peer, &command);
}

// Only an Exclusive subscription may be busy. All other errors must be temporary ones.
static void refused(struct consumer *consumer, const struct proto_pulsar_error *error) {
    struct broker_world *world = consumer->peer->world;
    bool may_be_busy = consumer->kind == OF_ONE && !world->is_failover;
    bool passes = error->error == PROTO_PULSAR_ERR_SERVICE_NOT_READY ||
                  error->error == PROTO_PULSAR_ERR_PERSISTENCE_ERROR ||
                  error->error == PROTO_PULSAR_ERR_METADATA_ERROR ||
                  error->error == PROTO_PULSAR_ERR_UNKNOWN_ERROR;
    if (!passes && !(may_be_busy && error->error == PROTO_PULSAR_ERR_CONSUMER_BUSY))
        rt_sim_fail(world->base.sim, "subscription %s is refused: %d: %.*s", names[consumer->kind],
                    (int)error->error, (int)error->message.size, (const char *)error->message.data);
    consumer_lost(consumer);
}

void consumer_answered(struct consumer *consumer, uint64_t request,
                       const struct proto_pulsar_error *error) {
    struct peer *peer = consumer->peer;
    if (request == consumer->move_request) return moving_answered(consumer, error != NULL);
    if (request != consumer->request) return;
    if (consumer->state == LEAVING) return rest(consumer);
    if (consumer->state != COMING) return;
    if (error) return refused(consumer, error);
    consumer->state = THERE;
    consumer->is_resubscribing = false;
    consumer->is_active |= consumer->kind == OF_ONE && !peer->world->is_failover;
    consumer->queue = consumer->owed = 1 + (uint32_t)peer_draw(peer, QUEUE_MAX);
    peer->world->was_subscribed[consumer->kind] = true;
    moving_subscribed(consumer);
    flow(consumer);
}

// ACKNOWLEDGEMENTS

static void held_drop(struct consumer *consumer, unsigned at) {
    consumer->held[at] = consumer->held[--consumer->held_count];
}

static void ack_send(struct consumer *consumer, unsigned entry, uint64_t left, bool is_up_to) {
    struct peer *peer = consumer->peer;
    const struct stored *stored = &peer->world->entries[entry];
    struct proto_pulsar_id id = {.ledger_id = (uint64_t)stored->position.ledger,
                                 .entry_id = (uint64_t)stored->position.entry,
                                 .ack_set = (const int64_t *)&left,
                                 .ack_set_count = left ? 1 : 0};
    struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_ACK,
        .ack = {.consumer_id = (uint64_t)consumer->kind,
                .ack_type = is_up_to ? PROTO_PULSAR_ACK_CUMULATIVE : PROTO_PULSAR_ACK_INDIVIDUAL,
                .message_id = &id,
                .message_id_count = 1,
                .has_request_id = peer_draw(peer, 4) == 0,
                .request_id = ++peer->requests}};
    peer_send(peer, &command);
    peer->world->acknowledged++;
}

// Acknowledges some or all messages of an entry. The last acknowledgement names the whole entry,
// because earlier ones may have been lost in a crash of the broker.
static void ack_one(struct consumer *consumer, unsigned at) {
    struct peer *peer = consumer->peer;
    const struct fate *fate = fate_of(consumer, at);
    unsigned entry = consumer->held[at];
    uint64_t all = (UINT64_C(1) << peer->world->entries[entry].sent->count) - 1;
    bool is_part = !peer->world->is_ending && peer_draw(peer, 3) == 0;
    uint64_t left = is_part ? peer_draw(peer, all + 1) & fate->left : 0;
    if (left == all) return;
    ack_send(consumer, entry, left, false);
    check_said(consumer, entry, left, false);
    if (!fate->left) held_drop(consumer, at);
}

// Sends a cumulative acknowledgement up to a random held entry. It also covers entries that the
// consumer has returned and not received again, because newer entries may have been on their way
// when it returned them.
static void ack_up_to(struct consumer *consumer) {
    struct broker_world *world = consumer->peer->world;
    unsigned last = consumer->held[peer_draw(consumer->peer, consumer->held_count)];
    ack_send(consumer, last, 0, true);
    for (unsigned i = 0; i < world->entry_count; i++) {
        if (is_before(world->entries[last].position, world->entries[i].position)) continue;
        if (world->fates[consumer->kind][i].left) check_said(consumer, i, 0, false);
    }
    for (unsigned i = consumer->held_count; i-- > 0;) {
        const struct stored *entry = &world->entries[consumer->held[i]];
        if (!is_before(world->entries[last].position, entry->position)) held_drop(consumer, i);
    }
}

static void redeliver(struct consumer *consumer, const struct proto_pulsar_id *ids, size_t count) {
    struct proto_pulsar_command command = {.type = PROTO_PULSAR_REDELIVER_UNACKNOWLEDGED_MESSAGES,
                                           .redeliver = {.consumer_id = (uint64_t)consumer->kind,
                                                         .message_ids = ids,
                                                         .message_ids_count = count}};
    peer_send(consumer->peer, &command);
    consumer->peer->world->refused++;
}

static void refuse(struct consumer *consumer, unsigned at) {
    const struct stored *stored = &consumer->peer->world->entries[consumer->held[at]];
    const struct proto_pulsar_id id = {.ledger_id = (uint64_t)stored->position.ledger,
                                       .entry_id = (uint64_t)stored->position.entry};
    redeliver(consumer, &id, 1);
    check_said(consumer, consumer->held[at], 0, true);
    held_drop(consumer, at);
}

static void ask_for_all(struct consumer *consumer) {
    bool is_one = consumer->kind == OF_ONE;
    if (is_one && !consumer->is_active) return;
    redeliver(consumer, NULL, 0);
    consumer->again_ns = peer_now(consumer->peer);
    consumer->rewinds++;
    consumer->peer->world->all_again[consumer->kind]++;
    while (consumer->held_count) {
        if (is_one)
            fate_of(consumer, 0)->holds[consumer->peer->index].term = 0;
        else
            check_said(consumer, consumer->held[0], 0, true);
        held_drop(consumer, 0);
    }
}

static void work(struct consumer *consumer) {
    struct peer *peer = consumer->peer;
    bool is_ending = peer->world->is_ending, is_one = consumer->kind == OF_ONE;
    if (is_one && consumer->held_count && !consumer->again_ns && peer_draw(peer, 3) == 0)
        ack_up_to(consumer);
    for (unsigned i = consumer->held_count; i-- > 0;) {
        uint64_t draw = is_ending ? 0 : peer_draw(peer, 10);
        if (draw < 4) ack_one(consumer, i);
        if (draw == 9 && !is_one) refuse(consumer, i);
    }
}

// PERIODIC WORK

// At the end of a run: asks the broker whether the subscription still has a backlog.
static void stats_ask(struct consumer *consumer) {
    struct peer *peer = consumer->peer;
    if (consumer->stats_request || peer_draw(peer, 5)) return;
    for (unsigned i = 0; i < PRODUCERS; i++) {
        if (peer->world->peers[i].producer.waiting_count) return;
    }
    consumer->stats_request = ++peer->requests;
    struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_CONSUMER_STATS,
        .consumer_stats = {.request_id = consumer->stats_request,
                           .consumer_id = (uint64_t)consumer->kind}};
    peer_send(peer, &command);
}

void consumer_turn(struct consumer *consumer) {
    struct peer *peer = consumer->peer;
    const struct broker_world *world = peer->world;
    uint64_t now_ns = peer_now(peer);
    if (consumer->state == AWAY && now_ns >= consumer->retry_ns) return subscribe(consumer);
    if ((consumer->state == COMING || consumer->state == LEAVING) &&
        now_ns - consumer->since_ns > TIMEOUT_MS * RT_NS_PER_MS)
        return peer_hang_up(peer);
    if (consumer->state != THERE) return;
    uint64_t draw = world->is_ending ? UINT64_MAX : peer_draw(peer, 300);
    if (draw == 0) return leave(consumer);
    if (draw == 2 && !consumer->move_request) return subscribe_again(consumer);
    if (draw == 1) ask_for_all(consumer);
    work(consumer);
    flow(consumer);
    if (world->is_ending && !world->is_empty[consumer->kind]) stats_ask(consumer);
}

// COMMANDS OF THE BROKER

static void on_active(struct consumer *consumer, bool is_active) {
    if (consumer->state == LEAVING || consumer->is_active == is_active) return;
    consumer_term_ends(consumer);
    consumer->is_active = is_active;
}

static void on_stats(struct consumer *consumer,
                     const struct proto_pulsar_consumer_stats_response *stats) {
    if (stats->request_id != consumer->stats_request) return;
    consumer->stats_request = 0;
    if (!stats->has_error_code && !stats->msg_backlog)
        check_empty(consumer->peer->world, consumer->kind);
}

static void on_message(struct consumer *consumer, const struct proto_pulsar_message *message,
                       struct rt_bytes entry) {
    struct broker_world *world = consumer->peer->world;
    // The broker sent it before it closed the consumer, or before it read the second SUBSCRIBE.
    if (consumer->state == LEAVING || consumer->is_resubscribing) return;
    if (consumer->state == THERE)
        (void)check_delivery(consumer, message, entry);  // a wrong delivery fails the run
    else
        rt_sim_fail(world->base.sim, "a consumer of %s receives an entry without being subscribed",
                    names[consumer->kind]);
}

void consumer_on(struct consumer *consumer, const struct proto_pulsar_command *command,
                 struct rt_bytes entry) {
    switch ((int)command->type) {
    case PROTO_PULSAR_MESSAGE: return on_message(consumer, &command->message, entry);
    case PROTO_PULSAR_ACTIVE_CONSUMER_CHANGE:
        return on_active(consumer, command->active_change.is_active);
    case PROTO_PULSAR_CONSUMER_STATS_RESPONSE:
        return on_stats(consumer, &command->consumer_stats_response);
    default:
        if (consumer->state == THERE) consumer_lost(consumer);
        if (consumer->is_resubscribing) consumer->is_resubscribing = consumer->is_active = false;
    }
}
