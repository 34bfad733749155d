// The statistics of a namespace, under Mosquitto's names below $SYS. A shard with a connected
// subscriber asks all shards for theirs in rounds, and sends the sums that have changed. Nothing is
// stored. A round that lacks an answer leaves the sums as they were.
#include <inttypes.h>
#include <stdio.h>

#include "broker/listeners/mqtt/retained/retained.h"
#include "broker/listeners/mqtt/shard/internal.h"
#include "broker/service/rpc/fan_out.h"
#include "proto/mqtt/names.h"

enum {
    ROUND_MS = 10000,  // Mosquitto's sys_interval
    CALL_TIMEOUT_MS = 5000,
    FIRST_TIMEOUT_MS = 1000,
    TEXT_SIZE = 128
};

// A shard answers with the counted statistics as varints, in this order. New ones go to the end.
enum statistic {
    CLIENTS,
    CONNECTED,
    DISCONNECTED,
    SUBSCRIPTIONS,
    RETAINED,
    STORED,
    RECEIVED,
    RECEIVED_BYTES,
    SENT,
    SENT_BYTES,
    DROPPED,
    COUNTED_STATS,
    VERSION = COUNTED_STATS,
    UPTIME
};

static const struct topic {
    const char *name;
    enum statistic statistic;
} topics[] = {
    {"$SYS/broker/version", VERSION},
    {"$SYS/broker/uptime", UPTIME},
    {"$SYS/broker/clients/total", CLIENTS},
    {"$SYS/broker/clients/connected", CONNECTED},
    {"$SYS/broker/clients/active", CONNECTED},
    {"$SYS/broker/clients/disconnected", DISCONNECTED},
    {"$SYS/broker/clients/inactive", DISCONNECTED},
    {"$SYS/broker/subscriptions/count", SUBSCRIPTIONS},
    {"$SYS/broker/retained messages/count", RETAINED},
    {"$SYS/broker/store/messages/count", STORED},
    {"$SYS/broker/messages/stored", STORED},
    {"$SYS/broker/messages/received", RECEIVED},
    {"$SYS/broker/messages/sent", SENT},
    {"$SYS/broker/publish/messages/received", RECEIVED},
    {"$SYS/broker/publish/messages/sent", SENT},
    {"$SYS/broker/publish/messages/dropped", DROPPED},
    {"$SYS/broker/publish/bytes/received", RECEIVED_BYTES},
    {"$SYS/broker/publish/bytes/sent", SENT_BYTES},
};
enum { TOPICS = sizeof(topics) / sizeof(topics[0]) };

struct mqtt_sys {
    struct mqtt_served_space *served;
    struct broker_fan_out round;
    uint64_t sums[COUNTED_STATS];  // of the running round
    bool lacks_answer;
    uint64_t values[COUNTED_STATS];
    bool has_counts;   // a round was complete
    bool is_wanted;    // since the last round began
    unsigned changed;  // a bit for each statistic that is still to be announced
    size_t next_topic;
    struct rt_timer timer, timeout;
    struct rt_account_wait turn;
};

// THE SHARD THAT ANSWERS

void mqtt_sys_serve(struct broker_remote_request *request) {
    const struct mqtt_engine *engine = mqtt_engine_of(request->state);
    const struct mqtt_space *space = mqtt_sessions_find_space(&engine->sessions, request->bytes);
    const struct mqtt_session_counts counts =
        space ? space->counts : (struct mqtt_session_counts){0};
    const struct mqtt_traffic traffic =
        space && space->served ? space->served->traffic : (struct mqtt_traffic){0};
    const uint64_t retained = mqtt_retained_count(engine->shard, request->bytes);
    const uint64_t stats[COUNTED_STATS] = {[CLIENTS] = counts.sessions,
                                           [CONNECTED] = counts.connected,
                                           [DISCONNECTED] = counts.sessions - counts.connected,
                                           [SUBSCRIPTIONS] = counts.subscriptions,
                                           [RETAINED] = retained,
                                           [STORED] = retained + counts.items,
                                           [RECEIVED] = traffic.received,
                                           [RECEIVED_BYTES] = traffic.received_bytes,
                                           [SENT] = traffic.sent,
                                           [SENT_BYTES] = traffic.sent_bytes,
                                           [DROPPED] = traffic.dropped};
    struct rt_buf answer = {0};
    struct rt_writer w = rt_writer_into(&answer);
    for (size_t i = 0; i < COUNTED_STATS; i++) rt_write_varint(&w, stats[i]);
    broker_remote_answer(request, NULL, rt_buf_bytes(&answer));
    rt_buf_fini(&answer);
}

// MESSAGES

static uint64_t uptime_s(const struct mqtt_engine *engine) {
    const uint64_t now_ns = rt_loop_now(engine->shard->loop);
    return (now_ns - mqtt_lesser(now_ns, engine->server->opened_ns)) / RT_NS_PER_S;
}

// The message borrows from `text`. Permissions treat it as one of the default data topic.
static struct mqtt_message message_of(const struct mqtt_sys *sys, const struct topic *topic,
                                      char text[TEXT_SIZE]) {
    struct mqtt_engine *engine = sys->served->engine;
    if (topic->statistic == VERSION)
        snprintf(text, TEXT_SIZE, "geminga version %s", engine->server->service->version);
    else if (topic->statistic == UPTIME)
        snprintf(text, TEXT_SIZE, "%" PRIu64 " seconds", uptime_s(engine));
    else
        snprintf(text, TEXT_SIZE, "%" PRIu64, sys->values[topic->statistic]);
    return (struct mqtt_message){.topic = rt_bytes_of(topic->name),
                                 .payload = rt_bytes_of(text),
                                 .origin = MQTT_DEFAULT_ORIGIN,
                                 .published_ms = mqtt_engine_wall_ms(engine),
                                 .retain = true};
}

void mqtt_sys_send_current(struct mqtt_attachment *conn, struct rt_bytes filter) {
    const struct mqtt_sys *sys = conn->served->sys;
    const struct mqtt_recipient recipient = {
        .session = conn->session,
        .identifiers =
            mqtt_subscription_identifiers(mqtt_session_find_subscription(conn->session, filter)),
        .retain = true};
    for (const struct topic *topic = topics; topic < topics + TOPICS; topic++) {
        char text[TEXT_SIZE];
        if (topic->statistic < COUNTED_STATS && !sys->has_counts) continue;
        if (!proto_mqtt_filter_matches(filter, rt_bytes_of(topic->name))) continue;
        const struct mqtt_message message = message_of(sys, topic, text);
        if (mqtt_session_may_receive(conn->session, &message))
            mqtt_transient_offer(&(struct mqtt_fanout){.message = &message}, &recipient);
    }
}

// Runs as work of the tenant, since a topic may have many subscribers.
static void changed_stats_announce(struct rt_account_wait *turn) {
    struct mqtt_sys *sys = rt_container_of(turn, struct mqtt_sys, turn);
    struct rt_account *account = sys->served->sessions.account;
    struct rt_loop *loop = sys->served->engine->shard->loop;
    while (sys->next_topic < TOPICS) {
        const struct topic *topic = &topics[sys->next_topic++];
        char text[TEXT_SIZE];
        if (!(sys->changed & 1u << topic->statistic)) continue;
        const struct mqtt_message message = message_of(sys, topic, text);
        mqtt_routing_announce(sys->served, &message);
        if (rt_account_should_yield(account, loop))
            return rt_account_await_turn(account, loop, turn, changed_stats_announce);
    }
    sys->changed = 0;
}

// ROUNDS

static bool call_prepare(struct broker_fan_out *round, size_t index,
                         struct broker_remote_call *call, struct rt_arena *scratch) {
    const uint32_t key = RT_BIG_ENDIAN(32, (uint32_t)index);
    call->handler = MQTT_SYS_HANDLER;
    call->key = rt_arena_copy(scratch, RT_BYTES(&key, sizeof(key)));
    call->bytes = rt_container_of(round, struct mqtt_sys, round)->served->space->name;
    return true;
}

static bool on_shard_stats_answered(struct broker_fan_out *round, size_t index,
                                    const struct broker_refusal *refusal, struct rt_bytes answer) {
    struct mqtt_sys *sys = rt_container_of(round, struct mqtt_sys, round);
    struct rt_reader r = rt_reader_over(answer);
    (void)index;
    for (size_t i = 0; i < COUNTED_STATS; i++) sys->sums[i] += rt_read_varint(&r);
    sys->lacks_answer |= refusal || rt_reader_failed(&r);
    return false;
}

static void on_first_stats_timeout(struct rt_timer *timer) {
    mqtt_space_wake(rt_container_of(timer, struct mqtt_sys, timeout)->served);
}

// The changes are announced at once, before the subscriptions that have waited for them are stored.
static void on_stats_round_done(struct broker_fan_out *round) {
    struct mqtt_sys *sys = rt_container_of(round, struct mqtt_sys, round);
    broker_fan_out_abandon(round);
    sys->changed |= 1u << UPTIME;
    for (size_t i = 0; !sys->lacks_answer && i < COUNTED_STATS; i++) {
        if (!sys->has_counts || sys->values[i] != sys->sums[i]) sys->changed |= 1u << i;
        sys->values[i] = sys->sums[i];
    }
    sys->has_counts |= !sys->lacks_answer;
    sys->next_topic = 0;
    rt_account_wait_cancel(&sys->turn);
    changed_stats_announce(&sys->turn);
    if (rt_timer_is_armed(&sys->timeout)) rt_timer_after(&sys->timeout, 0);
    rt_timer_after(&sys->timer, ROUND_MS * RT_NS_PER_MS);
}

static void connected_subscriber_detect(struct mqtt_filter_member *member, void *context) {
    struct mqtt_sys *sys = context;
    for (; member && !sys->is_wanted; member = member->next)
        sys->is_wanted =
            rt_container_of(member, struct mqtt_subscription, member)->session->attachment != NULL;
}

static void stats_round_begin(struct rt_timer *timer) {
    struct mqtt_sys *sys = rt_container_of(timer, struct mqtt_sys, timer);
    struct mqtt_served_space *served = sys->served;
    for (size_t i = 0; i < TOPICS && !sys->is_wanted; i++)
        mqtt_filters_match(&served->space->filters, rt_bytes_of(topics[i].name),
                           connected_subscriber_detect, sys);
    if (!sys->is_wanted) return mqtt_sys_close(served);
    sys->is_wanted = sys->lacks_answer = false;
    memset(sys->sums, 0, sizeof(sys->sums));
    sys->round = (struct broker_fan_out){.count = served->engine->shard->count,
                                         .retry_ms = CALL_TIMEOUT_MS,
                                         .prepare = call_prepare,
                                         .answered = on_shard_stats_answered,
                                         .done = on_stats_round_done};
    (void)broker_fan_out_start(served->engine->server->service, &sys->round);  // `count` is not 0
}

// OPENING AND CLOSING

void mqtt_sys_request_stats(struct mqtt_served_space *served) {
    struct mqtt_sys *sys = served->sys;
    if (!sys) {
        sys = served->sys = RT_NEW(struct mqtt_sys);
        sys->served = served;
        rt_timer_init(&sys->timer, served->engine->shard->loop, stats_round_begin, "mqtt.sys");
        rt_timer_init(&sys->timeout, served->engine->shard->loop, on_first_stats_timeout,
                      "mqtt.sys");
        rt_timer_after(&sys->timer, 0);
        rt_timer_after(&sys->timeout, FIRST_TIMEOUT_MS * RT_NS_PER_MS);
    }
    sys->is_wanted = true;
}

bool mqtt_sys_awaits_stats(struct mqtt_attachment *conn) {
    mqtt_sys_request_stats(conn->served);
    if (!rt_timer_is_armed(&conn->served->sys->timeout)) return false;
    mqtt_attachment_await_namespace(conn);
    return true;
}

void mqtt_sys_close(struct mqtt_served_space *served) {
    struct mqtt_sys *sys = served->sys;
    if (!sys) return;
    broker_fan_out_abandon(&sys->round);
    rt_timer_cancel(&sys->timer);
    rt_timer_cancel(&sys->timeout);
    rt_account_wait_cancel(&sys->turn);
    rt_free(sys);
    served->sys = NULL;
}
