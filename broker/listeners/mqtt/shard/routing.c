// Finds the sessions that a message of the feed matches, and gives each of them one copy.
//
// A message with very many subscribers becomes a broadcast: it is stored with the feed's position,
// the feeds that could need another one pause, and each turn routes it to the sessions of some
// slots. The next slot is stored with their deliveries, so the next owner of the shard goes on
// exactly there.
#include <assert.h>
#include <stdlib.h>

#include "broker/listeners/mqtt/shard/internal.h"
#include "runtime/machine.h"

enum {
    STEP_SUBSCRIPTIONS = 4096,  // that one callback looks at
    // A broadcast looks at all sessions, so it is used only if at least one in this many matches.
    BROADCAST_DENSITY = 16,
    MATCH_WORK = 4,                   // in the units of mqtt_offer
    TINY_STEPS_PER_MILLION = 300000,  // of the simulator's shards, where devices are few
    RECIPIENTS_MIN = 16
};

struct identified {  // a matching subscription that has an identifier
    uint32_t recipient, identifier;
};

struct mqtt_routing {
    struct mqtt_engine *engine;
    const struct mqtt_message *message;
    bool skips_qos0, broadcast_skips_qos0;
    size_t matches, matches_max, step_size;
    struct mqtt_recipient *recipients;
    uint32_t count, capacity;
    struct rt_buf identified, identifiers;
    struct rt_buf filters;  // of a broadcast: the addresses of the matching ones, ascending

    struct rt_timer step;  // while the feed is paused
    struct rt_account_wait turn;
    struct mqtt_waiter room;
    struct mqtt_payload_load load;
};

// RECIPIENTS

static void recipients_clear(struct mqtt_routing *routing, const struct mqtt_message *message) {
    routing->message = message;
    routing->matches = 0;
    routing->count = 0;
    routing->identified.size = 0;
}

// `session->recipient` is a hint that is never reset: it is valid if the recipient at that index
// points back.
static struct mqtt_recipient *recipient_ensure(struct mqtt_routing *routing,
                                               struct mqtt_session *session) {
    uint32_t hint = session->recipient;
    if (hint < routing->count && routing->recipients[hint].session == session)
        return &routing->recipients[hint];
    if (routing->count == routing->capacity) {
        routing->capacity = routing->capacity ? 2 * routing->capacity : RECIPIENTS_MIN;
        routing->recipients =
            rt_realloc(routing->recipients, routing->capacity * sizeof(*routing->recipients));
    }
    session->recipient = routing->count++;
    routing->recipients[session->recipient] = (struct mqtt_recipient){.session = session};
    return &routing->recipients[session->recipient];
}

static void recipients_add(struct mqtt_routing *routing,
                           const struct mqtt_subscription *subscription) {
    const struct mqtt_message *message = routing->message;
    struct mqtt_session *session = subscription->session;
    uint8_t options = subscription->options;
    if (options & PROTO_MQTT_OPTION_NO_LOCAL &&
        rt_bytes_equal(message->client, mqtt_session_client(session)))
        return;
    struct mqtt_recipient *recipient = recipient_ensure(routing, session);
    uint64_t qos = mqtt_lesser(message->qos, options & PROTO_MQTT_OPTION_QOS);
    recipient->qos = (uint8_t)mqtt_greater(recipient->qos, qos);
    if (options & PROTO_MQTT_OPTION_RETAIN_AS_PUBLISHED) recipient->retain = message->retain;
    if (!subscription->identifier) return;
    struct identified identified = {session->recipient, subscription->identifier};
    rt_buf_append(&routing->identified, RT_BYTES(&identified, sizeof(identified)));
    recipient->identifiers.count++;
}

// Puts the identifiers of each recipient side by side. Each range is filled from its end.
static void subscription_ids_group(struct mqtt_routing *routing) {
    const struct identified *identified = (const void *)routing->identified.data;
    size_t count = routing->identified.size / sizeof(*identified), end = 0;
    if (!count) return;
    rt_buf_reserve(&routing->identifiers, count * sizeof(uint32_t));
    uint32_t *values = (void *)routing->identifiers.data;
    for (uint32_t i = 0; i < routing->count; i++) {
        end += routing->recipients[i].identifiers.count;
        routing->recipients[i].identifiers.values = values + end;
    }
    for (size_t i = 0; i < count; i++) {
        struct mqtt_identifiers *range = &routing->recipients[identified[i].recipient].identifiers;
        range->values--;
        values[range->values - values] = identified[i].identifier;
    }
}

// Serves or drops the recipients that need no log record, such as those of QoS 0, and keeps the
// others.
static void recipients_serve_qos0_or_drop(struct mqtt_routing *routing) {
    const struct mqtt_message *message = routing->message;
    struct mqtt_fanout fanout = {.message = message, .key = mqtt_engine_next_key(routing->engine)};
    bool has_expired = mqtt_message_has_expired(message, mqtt_engine_wall_ms(routing->engine));
    uint32_t kept = 0;
    for (uint32_t i = 0; i < routing->count; i++) {
        const struct mqtt_recipient *recipient = &routing->recipients[i];
        struct mqtt_session *session = recipient->session;
        if (!recipient->qos && (routing->skips_qos0 || !session->attachment)) continue;
        if (has_expired)
            mqtt_session_count_drop(session, MQTT_DROP_EXPIRED);
        else if (!mqtt_session_may_receive(session, message))
            mqtt_session_count_drop(session, MQTT_DROP_DENIED);
        else if (recipient->qos)
            routing->recipients[kept++] = *recipient;
        else
            mqtt_transient_offer(&fanout, recipient);
    }
    routing->count = kept;
}

// `payload` is NULL if the message is not in the log yet.
static void recipients_deliver(struct mqtt_routing *routing, struct mqtt_payload *payload) {
    struct mqtt_engine *engine = routing->engine;
    subscription_ids_group(routing);
    recipients_serve_qos0_or_drop(routing);
    if (!routing->count) return;
    payload =
        payload ? mqtt_payload_hold(payload) : mqtt_payload_add(engine->shard, routing->message);
    mqtt_record_deliver(&engine->sessions, payload, routing->recipients, routing->count);
    mqtt_payload_drop(engine->shard, payload);
    mqtt_space_charge(routing->recipients->session->space->served);
    for (uint32_t i = 0; i < routing->count; i++) {
        struct mqtt_session *session = routing->recipients[i].session;
        if (engine->settings->drops_when_full)
            mqtt_delivering_trim(engine, session);
        else
            mqtt_delivering_watch_quota(engine, session);
        if (session->attachment) mqtt_delivering_assign_ids(session->attachment);
    }
}

// BROADCASTS

static void filter_address_collect(struct mqtt_filter_member *first, void *filters) {
    uintptr_t address = (uintptr_t)first->filter;
    rt_buf_append(filters, RT_BYTES(&address, sizeof(address)));
}

static int address_compare(const void *a, const void *b) {
    uintptr_t first = *(const uintptr_t *)a, second = *(const uintptr_t *)b;
    return (first > second) - (first < second);
}

// Collects the recipients of the next slots, and returns the slot behind them.
static uint32_t broadcast_collect_recipients(struct mqtt_routing *routing) {
    const struct mqtt_sessions *sessions = &routing->engine->sessions;
    struct rt_buf *filters = &routing->filters;
    rt_buf_clear(filters);
    mqtt_filters_match(&sessions->broadcast.space->filters, routing->message->topic,
                       filter_address_collect, filters);
    size_t count = filters->size / sizeof(uintptr_t);
    if (!count) return sessions->slot_count;
    qsort(filters->data, count, sizeof(uintptr_t), address_compare);

    uint32_t slot = sessions->broadcast.next_slot;
    for (size_t work = 0; slot < sessions->slot_count && work < routing->step_size; slot++) {
        const struct mqtt_session *session = sessions->slots[slot];
        if (!session) continue;
        work += mqtt_greater(1, session->subscription_count);
        for (const struct mqtt_subscription *at = session->subscriptions; at; at = at->next) {
            uintptr_t address = (uintptr_t)at->member.filter;
            if (bsearch(&address, filters->data, count, sizeof(address), address_compare))
                recipients_add(routing, at);
        }
    }
    return slot;
}

static void broadcast_continue(struct mqtt_routing *routing);

static void on_broadcast_loaded(struct mqtt_payload_load *load) {
    broadcast_continue(rt_container_of(load, struct mqtt_routing, load));
}

static void broadcast_continue(struct mqtt_routing *routing) {
    struct mqtt_engine *engine = routing->engine;
    struct mqtt_broadcast broadcast = engine->sessions.broadcast;
    struct mqtt_message message;
    if (!mqtt_payload_peek(engine->shard, broadcast.payload, &message)) {
        mqtt_payloads_load(engine->shard, &routing->load, &broadcast.payload, 1,
                           on_broadcast_loaded);
        return;
    }
    recipients_clear(routing, &message);
    routing->skips_qos0 = routing->broadcast_skips_qos0;
    broadcast.next_slot = broadcast_collect_recipients(routing);
    recipients_deliver(routing, broadcast.payload);
    routing->message = NULL;
    if (broadcast.next_slot >= engine->sessions.slot_count) {
        broadcast.payload = NULL;
        mqtt_space_wake(broadcast.space->served);
    }
    mqtt_record_broadcast(&engine->sessions, broadcast);
    rt_timer_after(&routing->step, 0);
}

static void on_log_capacity(struct mqtt_waiter *waiter) {
    rt_timer_after(&rt_container_of(waiter, struct mqtt_routing, room)->step, 0);
}

static void on_account_turn(struct rt_account_wait *turn) {
    broadcast_continue(rt_container_of(turn, struct mqtt_routing, turn));
}

static void on_broadcast_step_timer(struct rt_timer *timer) {
    struct mqtt_routing *routing = rt_container_of(timer, struct mqtt_routing, step);
    struct mqtt_shard *shard = routing->engine->shard;
    const struct mqtt_broadcast *broadcast = &routing->engine->sessions.broadcast;
    if (!broadcast->payload)
        mqtt_feed_resume(shard);
    else if (mqtt_shard_is_backlogged(shard))
        mqtt_shard_wait_stored(shard, &routing->room, on_log_capacity);
    else
        rt_account_await_turn(broadcast->space->served->sessions.account, shard->loop,
                              &routing->turn, on_account_turn);
}

// A shard stores one broadcast at a time. Namespaces that are too small to need a broadcast go on
// meanwhile.
void mqtt_routing_update(const struct mqtt_served_space *served) {
    const struct mqtt_engine *engine = served->engine;
    mqtt_feed_set_pausable(served->feed,
                           served->space->filters.member_count > engine->routing->step_size ||
                               engine->sessions.broadcast.space == served->space);
}

static void feed_pause(struct mqtt_routing *routing) {
    mqtt_feed_pause(routing->engine->shard);
    rt_timer_after(&routing->step, 0);
}

static void broadcast_begin(struct mqtt_routing *routing, struct mqtt_space *space) {
    struct mqtt_engine *engine = routing->engine;
    assert(!engine->sessions.broadcast.payload);
    struct mqtt_payload *payload = mqtt_payload_add(engine->shard, routing->message);
    mqtt_record_broadcast(&engine->sessions,
                          (struct mqtt_broadcast){.payload = payload, .space = space});
    mqtt_payload_drop(engine->shard, payload);
    routing->broadcast_skips_qos0 = routing->skips_qos0;
    feed_pause(routing);
}

// OFFERS

static void on_filter_matched(struct mqtt_filter_member *member, void *context) {
    struct mqtt_routing *routing = context;
    for (; member && ++routing->matches <= routing->matches_max; member = member->next)
        recipients_add(routing, rt_container_of(member, struct mqtt_subscription, member));
}

static void on_message_offered(struct mqtt_shard *shard, const struct mqtt_offer *offer) {
    struct mqtt_engine *engine = mqtt_engine_of(shard);
    if (!*offer->cache) *offer->cache = mqtt_sessions_ensure_space(&engine->sessions, offer->space);
    struct mqtt_space *space = *offer->cache;
    if (!space->filters.member_count || (offer->is_catching_up && !offer->message->qos)) return;

    struct mqtt_routing *routing = engine->routing;
    recipients_clear(routing, offer->message);
    routing->skips_qos0 = offer->is_catching_up;
    routing->matches_max =
        mqtt_greater(routing->step_size, engine->sessions.count / BROADCAST_DENSITY);
    *offer->work +=
        mqtt_filters_match(&space->filters, offer->message->topic, on_filter_matched, routing);
    *offer->work += MATCH_WORK * routing->matches;
    if (routing->matches > routing->matches_max)
        broadcast_begin(routing, space);
    else if (routing->count)
        recipients_deliver(routing, NULL);
}

void mqtt_routing_announce(const struct mqtt_served_space *served,
                           const struct mqtt_message *message) {
    struct mqtt_routing *routing = served->engine->routing;
    assert(!message->qos);
    recipients_clear(routing, message);
    routing->skips_qos0 = false;
    routing->matches_max = SIZE_MAX;
    mqtt_filters_match(&served->space->filters, message->topic, on_filter_matched, routing);
    recipients_deliver(routing, NULL);
    routing->message = NULL;
}

void mqtt_routing_start(struct mqtt_engine *engine) {
    struct mqtt_routing *routing = engine->routing = RT_NEW(struct mqtt_routing);
    bool has_tiny_steps = rt_machine_chance(rt_loop_machine(engine->shard->loop), "mqtt.tiny_steps",
                                            TINY_STEPS_PER_MILLION);
    routing->engine = engine;
    routing->step_size = has_tiny_steps ? 1 : STEP_SUBSCRIPTIONS;
    routing->broadcast_skips_qos0 = true;  // the former owner may have got further in a broadcast
    rt_timer_init(&routing->step, engine->shard->loop, on_broadcast_step_timer, "mqtt.route");
    mqtt_feed_set_receiver(engine->shard, MQTT_FEED_SESSIONS, on_message_offered);
    if (engine->sessions.broadcast.payload) feed_pause(routing);
}

void mqtt_routing_close(struct mqtt_engine *engine) {
    struct mqtt_routing *routing = engine->routing;
    rt_timer_cancel(&routing->step);
    rt_account_wait_cancel(&routing->turn);
    rt_buf_fini(&routing->identified);
    rt_buf_fini(&routing->identifiers);
    rt_buf_fini(&routing->filters);
    rt_free(routing->recipients);
    rt_free(routing);
}
