// One SUBSCRIBE or UNSUBSCRIBE. Messages are routed some time after they were acknowledged, so the
// change first lets the feed pass every message that was acknowledged before it.
#include "broker/listeners/mqtt/groups/groups.h"
#include "broker/listeners/mqtt/retained/retained.h"
#include "broker/listeners/mqtt/shard/internal.h"
#include "runtime/arena.h"

enum {
    FILTER_BYTES_MAX = 2 << 20,  // of all filters of a session
    // Many programs expect retained messages right behind SUBACK, so it waits for the first ones.
    // It waits no longer than this for other shards.
    RETAINED_TIMEOUT_MS = 1000,
    UNTIMED_CHANGES = 8,  // between two looks at the clock
    KEPT_OPTIONS = PROTO_MQTT_OPTION_NO_LOCAL | PROTO_MQTT_OPTION_RETAIN_AS_PUBLISHED
};

enum step {
    STEP_PERMISSIONS,
    STEP_BARRIER,
    STEP_GROUPS,
    STEP_SYS,
    STEP_STORE,
    STEP_RETAINED,
    STEP_ANSWER
};

struct change {
    struct rt_bytes filter;
    struct mqtt_group *group;  // held
    uint8_t options;
};

struct mqtt_subscribing {
    struct mqtt_attachment *conn;
    struct rt_arena arena;
    struct change *changes;
    uint8_t *codes;  // before STEP_STORE, 0 unless the filter is refused
    size_t count, next_check, next_group, group_count, next_change;
    size_t bytes;  // that are charged
    uint32_t identifier;
    enum step step;
    bool subscribes, holds_deliveries;
    bool is_waiting;  // for the barrier or a group
    struct mqtt_feed_wait barrier;
    struct mqtt_group_wait group_wait;
    struct rt_timer timeout;
};

static bool has_capacity_for_subscription(const struct mqtt_attachment *conn,
                                          struct rt_bytes filter, size_t promised) {
    const struct mqtt_session *session = conn->session;
    return session->subscription_count + promised < (size_t)conn->engine->settings->filters_max &&
           session->filter_bytes + filter.size <= FILTER_BYTES_MAX &&
           mqtt_space_admits(conn->served,
                             sizeof(struct mqtt_subscription) + mqtt_filter_bytes_max(filter));
}

// STEPS. Each returns false if it has to be called again.

static bool check_permissions(struct mqtt_subscribing *op) {
    struct mqtt_attachment *conn = op->conn;
    if (!op->subscribes || !conn->engine->server->config->authorizes) return true;
    while (op->next_check < op->count) {
        size_t i = op->next_check++;
        if (op->codes[i]) continue;
        rt_err err = mqtt_session_check(conn->session, BROKER_OP_SUBSCRIBE, op->changes[i].filter);
        if (err)
            op->codes[i] =
                err == RT_EACCESS ? PROTO_MQTT_NOT_AUTHORIZED : PROTO_MQTT_UNSPECIFIED_ERROR;
        if (op->next_check % UNTIMED_CHANGES == 0 &&
            rt_account_should_yield(conn->served->sessions.account, conn->engine->shard->loop)) {
            mqtt_attachment_wake(conn);
            return false;
        }
    }
    return true;
}

static void on_barrier_passed(struct mqtt_feed_wait *wait) {
    struct mqtt_subscribing *op = rt_container_of(wait, struct mqtt_subscribing, barrier);
    op->is_waiting = false;
    mqtt_attachment_wake(op->conn);
}

static bool start_barrier(struct mqtt_subscribing *op) {
    if (op->conn->publishes) return false;
    struct rt_bytes *filters = rt_arena_zero(&op->arena, op->count, sizeof(*filters));
    size_t count = 0;
    for (size_t i = 0; i < op->count; i++) {
        struct rt_bytes filter = op->changes[i].filter;
        if (!op->codes[i] && !mqtt_filter_is_shared(filter)) filters[count++] = filter;
    }
    op->is_waiting = count != 0;
    if (count)
        mqtt_feed_barrier(op->conn->served->feed, filters, count, &op->barrier, on_barrier_passed);
    return true;
}

static void on_group_ready(struct mqtt_group_wait *wait, uint8_t code) {
    struct mqtt_subscribing *op = rt_container_of(wait, struct mqtt_subscribing, group_wait);
    op->codes[op->next_group++] = code;
    op->is_waiting = false;
    mqtt_attachment_wake(op->conn);
}

static bool await_groups(struct mqtt_subscribing *op) {
    const struct mqtt_session *session = op->conn->session;
    for (; op->subscribes && op->next_group < op->count; op->next_group++) {
        struct change *change = &op->changes[op->next_group];
        if (op->codes[op->next_group] || !mqtt_filter_is_shared(change->filter)) continue;
        if (mqtt_session_find_subscription(session, change->filter)) continue;
        if (!has_capacity_for_subscription(op->conn, change->filter, op->group_count)) {
            op->codes[op->next_group] = PROTO_MQTT_QUOTA_EXCEEDED;
            continue;
        }
        change->group =
            mqtt_group_hold(op->conn->engine->shard, session->space->name, change->filter);
        op->group_count++;
        op->is_waiting = true;
        mqtt_group_await(change->group, &op->group_wait, on_group_ready);
        return false;
    }
    return true;
}

static bool await_sys_topic_stats(struct mqtt_subscribing *op) {
    for (size_t i = 0; op->subscribes && i < op->count; i++) {
        if (!op->codes[i] && mqtt_filter_is_of_sys(op->changes[i].filter))
            return !mqtt_sys_awaits_stats(op->conn);
    }
    return true;
}

static bool wants_retained(const struct change *change, bool is_new) {
    if (change->options & PROTO_MQTT_OPTION_RETAINED_NEVER) return false;
    return is_new || !(change->options & PROTO_MQTT_OPTION_RETAINED_IF_NEW);
}

static void scan_begin(const struct mqtt_attachment *conn, struct rt_bytes filter) {
    struct rt_buf cursor = {0};
    mqtt_retained_scan_begin(conn->engine->shard, conn->session->space->name, filter, &cursor);
    mqtt_record_scan(&conn->engine->sessions, conn->session, filter, rt_buf_bytes(&cursor));
    rt_buf_fini(&cursor);
}

static uint8_t subscribe(const struct mqtt_subscribing *op, const struct change *change) {
    struct mqtt_sessions *sessions = &op->conn->engine->sessions;
    struct mqtt_session *session = op->conn->session;
    bool is_new = !mqtt_session_find_subscription(session, change->filter);
    bool is_shared = mqtt_filter_is_shared(change->filter);
    if (is_new && !has_capacity_for_subscription(op->conn, change->filter, 0))
        return PROTO_MQTT_QUOTA_EXCEEDED;
    // A shared subscription gets at most QoS 1: a group stores its acknowledgements late, so it
    // cannot deliver exactly once.
    uint8_t qos = (uint8_t)mqtt_lesser(change->options & PROTO_MQTT_OPTION_QOS, is_shared ? 1 : 2);
    mqtt_record_subscribe(sessions, session, change->filter, (change->options & KEPT_OPTIONS) | qos,
                          op->identifier);
    if (is_shared && is_new) mqtt_sharing_join(op->conn, session->subscriptions);
    if (mqtt_filter_is_of_sys(change->filter)) mqtt_sys_request_stats(op->conn->served);
    if (is_shared || !wants_retained(change, is_new)) return qos;
    if (mqtt_filter_is_of_sys(change->filter)) mqtt_sys_send_current(op->conn, change->filter);
    scan_begin(op->conn, change->filter);
    return qos;
}

static uint8_t unsubscribe(struct mqtt_attachment *conn, struct rt_bytes filter) {
    struct mqtt_subscription *subscription = mqtt_session_find_subscription(conn->session, filter);
    if (!subscription) return PROTO_MQTT_NO_SUBSCRIPTION;
    if (subscription->group) mqtt_sharing_leave(conn, subscription);
    mqtt_record_unsubscribe(&conn->engine->sessions, conn->session, filter);
    return PROTO_MQTT_SUCCESS;
}

static bool store_changes(struct mqtt_subscribing *op) {
    struct mqtt_attachment *conn = op->conn;
    if (conn->engine->sessions.broadcast.space == conn->session->space) {
        mqtt_attachment_await_namespace(conn);  // that message is older than the change
        return false;
    }
    mqtt_scanning_cancel(conn);  // its scan may begin again or end
    if (op->subscribes && !op->holds_deliveries) conn->subacks++;
    op->holds_deliveries = op->subscribes;
    while (op->next_change < op->count) {
        size_t i = op->next_change++;
        if (!op->codes[i])
            op->codes[i] = op->subscribes ? subscribe(op, &op->changes[i])
                                          : unsubscribe(conn, op->changes[i].filter);
        if (op->next_change % UNTIMED_CHANGES == 0 &&
            rt_account_should_yield(conn->served->sessions.account, conn->engine->shard->loop))
            break;
    }
    mqtt_routing_update(conn->served);
    if (op->next_change < op->count) {
        mqtt_attachment_wake(conn);
        return false;
    }
    if (op->subscribes) rt_timer_after(&op->timeout, RETAINED_TIMEOUT_MS * RT_NS_PER_MS);
    return true;
}

static void on_timeout(struct rt_timer *timer) {
    mqtt_attachment_wake(rt_container_of(timer, struct mqtt_subscribing, timeout)->conn);
}

static bool await_retained(struct mqtt_subscribing *op) {
    mqtt_scanning_advance(op->conn);
    return !op->conn->scanning || !rt_timer_is_armed(&op->timeout);
}

// THE OPERATION

struct mqtt_subscribing *mqtt_subscribing_new(struct mqtt_attachment *conn,
                                              const struct mqtt_request *request) {
    struct mqtt_subscribing *op = RT_NEW(struct mqtt_subscribing);
    op->conn = conn;
    op->count = request->filter_count;
    op->identifier = request->identifier;
    op->subscribes = request->type == MQTT_REQUEST_SUBSCRIBE;
    op->changes = rt_arena_zero(&op->arena, op->count, sizeof(*op->changes));
    op->codes = rt_arena_alloc(&op->arena, op->count);
    for (size_t i = 0; i < op->count; i++) {
        op->changes[i].filter = rt_arena_copy(&op->arena, request->filters[i].filter);
        op->changes[i].options = request->filters[i].options;
        op->codes[i] = request->filters[i].refusal;
        op->bytes += MQTT_FILTER_REQUEST_BYTES + request->filters[i].filter.size;
    }
    mqtt_usage_add(&conn->served->requests, op->bytes);
    rt_timer_init(&op->timeout, conn->engine->shard->loop, on_timeout, "mqtt.subscribe");
    return op;
}

bool mqtt_subscribing_advance(struct mqtt_subscribing *op) {
    static bool (*const steps[STEP_ANSWER])(struct mqtt_subscribing *) = {
        [STEP_PERMISSIONS] = check_permissions, [STEP_BARRIER] = start_barrier,
        [STEP_GROUPS] = await_groups,           [STEP_SYS] = await_sys_topic_stats,
        [STEP_STORE] = store_changes,           [STEP_RETAINED] = await_retained,
    };
    while (op->step < STEP_ANSWER && !op->is_waiting && steps[op->step](op)) op->step++;
    op->conn->is_subscribing = op->step < STEP_ANSWER;
    return op->step == STEP_ANSWER;
}

struct rt_bytes mqtt_subscribing_codes(const struct mqtt_subscribing *op) {
    return RT_BYTES(op->codes, op->count);
}

void mqtt_subscribing_free(struct mqtt_subscribing *op) {
    if (op->holds_deliveries) op->conn->subacks--;
    mqtt_usage_remove(&op->conn->served->requests, op->bytes);
    rt_timer_cancel(&op->timeout);
    mqtt_feed_wait_abandon(&op->barrier);
    mqtt_group_wait_abandon(&op->group_wait);
    for (size_t i = 0; i < op->count; i++) {
        if (op->changes[i].group) mqtt_group_drop(op->changes[i].group);
    }
    rt_arena_fini(&op->arena);
    rt_free(op);
}
