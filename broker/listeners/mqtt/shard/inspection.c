#include "broker/listeners/mqtt/shard/inspection.h"

#include "broker/listeners/mqtt/shard/internal.h"

enum { LIST_SLOTS_MAX = 32768 };  // that one call looks at
enum { TIMEOUT_S = 10 };

static bool has_stopped_acknowledging(const struct mqtt_attachment *conn) {
    return (conn->sent || conn->loans || conn->releases) &&
           mqtt_attachment_now_s(conn) - conn->awaited_s > TIMEOUT_S;
}

static enum mqtt_hindrance blocked_reason_of(const struct mqtt_session *session) {
    const struct mqtt_attachment *conn = session->attachment;
    if (!conn) return session->is_connected ? MQTT_HINDRANCE_UNCLAIMED : MQTT_HINDRANCE_OFFLINE;
    if (conn->phase != MQTT_PHASE_OPEN) return MQTT_HINDRANCE_STORAGE;
    if (mqtt_delivering_is_window_full(conn)) return MQTT_HINDRANCE_WINDOW_FULL;
    if (!mqtt_peer_can_receive(conn->peer)) return MQTT_HINDRANCE_SOCKET_FULL;
    if (has_stopped_acknowledging(conn)) return MQTT_HINDRANCE_UNACKNOWLEDGED;
    if (conn->is_subscribing || conn->subacks) return MQTT_HINDRANCE_SUBSCRIBING;
    if (conn->sent < session->inbox.count || conn->scanning) return MQTT_HINDRANCE_STORAGE;
    return session->subscriptions ? MQTT_HINDRANCE_NONE : MQTT_HINDRANCE_NO_SUBSCRIPTION;
}

static struct mqtt_session_view session_view(const struct mqtt_session *session) {
    const struct mqtt_attachment *conn = session->attachment;
    struct mqtt_session_view view = {.client = mqtt_session_client(session),
                                     .role = mqtt_session_actor(session).role,
                                     .role_list = mqtt_session_actor(session).role_list,
                                     .is_connected = session->is_connected,
                                     .expiry_s = session->expiry_s,
                                     .changed_ms = session->is_connected ? session->connected_ms
                                                                         : session->disconnected_ms,
                                     .subscriptions = session->subscription_count,
                                     .waiting = session->inbox.count,
                                     .inbox_bytes = session->inbox.bytes,
                                     .unreleased = session->received ? session->received->count : 0,
                                     .hindrance = blocked_reason_of(session)};
    if (session->will) view.will_topic = mqtt_will_message(session->will).topic;
    if (conn) {
        view.address = RT_BYTES(conn->address, conn->address_size);
        view.version = conn->version;
        view.waiting -= conn->sent;
        view.in_flight = conn->sent + conn->loans;
        view.window = conn->window;
    }
    if (session->dropped) {
        view.dropped_full = session->dropped[MQTT_DROP_FULL];
        view.dropped_slow = session->dropped[MQTT_DROP_SLOW];
        view.dropped_expired = session->dropped[MQTT_DROP_EXPIRED];
        view.dropped_too_large = session->dropped[MQTT_DROP_TOO_LARGE];
        view.dropped_denied = session->dropped[MQTT_DROP_DENIED];
    }
    return view;
}

size_t mqtt_shard_list_sessions(struct mqtt_shard *shard, struct mqtt_session_query *query,
                                struct mqtt_session_view *views, size_t capacity) {
    const struct mqtt_sessions *sessions = &mqtt_engine_of(shard)->sessions;
    const struct mqtt_space *space = mqtt_sessions_find_space(sessions, query->space);
    uint64_t end = mqtt_lesser(sessions->slot_count, (uint64_t)query->cursor + LIST_SLOTS_MAX);
    size_t count = 0;
    for (; space && query->cursor < end && count < capacity; query->cursor++) {
        const struct mqtt_session *session = sessions->slots[query->cursor];
        if (!session || session->space != space) continue;
        if (query->only_connected && !session->is_connected) continue;
        if (rt_bytes_starts_with(mqtt_session_client(session), query->prefix))
            views[count++] = session_view(session);
    }
    if (!space || query->cursor >= sessions->slot_count) query->cursor = 0;
    return count;
}

size_t mqtt_shard_full_sessions(struct mqtt_shard *shard, struct rt_bytes space,
                                struct mqtt_full_session found[MQTT_OVERFLOWS_MAX]) {
    const struct mqtt_engine *engine = mqtt_engine_of(shard);
    size_t count = 0;
    for (size_t i = 0; i < MQTT_OVERFLOWS_MAX; i++) {
        const struct mqtt_overflow *at = &engine->overflows[i];
        if (!at->count || at->slot >= engine->sessions.slot_count) continue;
        // Another session may have the slot by now.
        const struct mqtt_session *session = engine->sessions.slots[at->slot];
        if (!session || session->hash != at->hash) continue;
        // Allows a margin of 10%: the inbox of a device that is too slow is mostly a little below
        // its limit.
        if (session->inbox.count < at->count - at->count / 10) continue;
        if (!space.size || rt_bytes_equal(space, session->space->name))
            found[count++] =
                (struct mqtt_full_session){session->space->name, session_view(session)};
    }
    return count;
}

static struct mqtt_session *find_session(const struct mqtt_engine *engine, struct rt_bytes name,
                                         struct rt_bytes client) {
    const struct mqtt_space *space = mqtt_sessions_find_space(&engine->sessions, name);
    return space ? mqtt_sessions_find(&engine->sessions, space, client) : NULL;
}

bool mqtt_shard_describe_session(struct mqtt_shard *shard, struct rt_bytes space,
                                 struct rt_bytes client, struct rt_arena *arena,
                                 struct mqtt_session_details *details) {
    struct mqtt_engine *engine = mqtt_engine_of(shard);
    const struct mqtt_session *session = find_session(engine, space, client);
    if (!session) return false;
    uint32_t index = session->subscription_count;
    details->view = session_view(session);
    details->subscriptions = rt_arena_zero(arena, index, sizeof(*details->subscriptions));
    for (const struct mqtt_subscription *at = session->subscriptions; at; at = at->next) {
        details->subscriptions[--index] = (struct mqtt_subscription_view){
            .filter = rt_arena_copy(arena, mqtt_subscription_filter(at, &engine->text)),
            .identifier = at->identifier,
            .qos = at->options & PROTO_MQTT_OPTION_QOS,
            .no_local = at->options & PROTO_MQTT_OPTION_NO_LOCAL,
            .retain_as_published = at->options & PROTO_MQTT_OPTION_RETAIN_AS_PUBLISHED,
            .is_scanning = at->scan != NULL};
    }
    return true;
}

bool mqtt_shard_end_session(struct mqtt_shard *shard, struct rt_bytes space,
                            struct rt_bytes client) {
    struct mqtt_engine *engine = mqtt_engine_of(shard);
    struct mqtt_session *session = find_session(engine, space, client);
    if (!session) return false;
    mqtt_session_end(engine, session, PROTO_MQTT_ADMINISTRATIVE_ACTION);
    return true;
}

struct mqtt_session_totals mqtt_shard_session_totals(struct mqtt_shard *shard,
                                                     struct rt_bytes space) {
    const struct mqtt_sessions *sessions = &mqtt_engine_of(shard)->sessions;
    struct mqtt_session_totals totals = {0};
    for (const struct mqtt_space *at = sessions->spaces; at; at = at->hh.next) {
        if (space.size && !rt_bytes_equal(space, at->name)) continue;
        totals.sessions += at->counts.sessions;
        totals.connected += at->counts.connected;
        totals.subscriptions += at->counts.subscriptions;
        totals.inbox_messages += at->counts.items;
    }
    return totals;
}
