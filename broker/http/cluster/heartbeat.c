// Health check: publishes a message to this broker's own topic and reads it back. The answer "ok"
// proves that topics can be opened, written and read, so the metadata service and the bookies work.
// Without enough bookies a message waits until it can be stored, so the call is refused after
// TIMEOUT_MS, and the message is dropped later.
//
// It is a system topic in pulsar/system. It has no subscriptions, so it is deleted like any other
// inactive topic.
#include <inttypes.h>

#include "broker/http/topics/topic_call.h"
#include "broker/service/reach/reach.h"
#include "broker/storage/log/readers/scan.h"
#include "broker/types/topic_loop.h"
#include "proto/pulsar/pulsar.h"
#include "runtime/backoff.h"

enum { TIMEOUT_MS = 10000 };

struct health_call {
    struct admin_call call;
    struct broker_name name;
};
static struct broker_name *name_of(struct admin_call *call) {
    return &rt_container_of(call, struct health_call, call)->name;
}

// The message of one check. It may outlive the call.
struct heartbeat {
    struct admin_call *call;  // NULL: it was refused
    struct rt_timer timeout, retry;
    struct broker_wait wait;
    struct broker_topic *topic;  // held; NULL: not loaded yet
    struct managed_add add;
    struct managed_lookup lookup;
    struct rt_slice entry;
};

static void heartbeat_refuse(struct heartbeat *beat, int status, const char *why) {
    struct admin_call *call = beat->call;
    beat->call = NULL;
    if (call) admin_refuse(call, status, "%s", why);
}

static void beat_end(struct heartbeat *beat) {
    struct broker_topic *topic = beat->topic;
    rt_timer_cancel(&beat->timeout);
    rt_slice_drop(&beat->entry);
    rt_free(beat);
    if (topic) broker_topic_drop(topic);
}

static void beat_fail(struct heartbeat *beat, const char *what, const char *why) {
    struct rt_buf text = {0};
    rt_buf_print(&text, "Failed to %s: %s", what, why);
    rt_buf_append(&text, RT_BYTES("", 1));
    heartbeat_refuse(beat, 500, (const char *)text.data);
    rt_buf_fini(&text);
    beat_end(beat);
}

static void on_timeout(struct rt_timer *timer) {
    heartbeat_refuse(
        rt_container_of(timer, struct heartbeat, timeout), 503,
        "A message was not stored and read within 10 s: check whether enough bookies are "
        "available");
}

static void on_message_read_back(struct managed_lookup *lookup,
                                 const struct managed_answer *answer) {
    struct heartbeat *beat = rt_container_of(lookup, struct heartbeat, lookup);
    if (answer->err) return beat_fail(beat, "read a message", rt_err_text(answer->err));
    bool is_same =
        rt_bytes_equal(rt_slice_bytes(answer->entry->payload), rt_slice_bytes(beat->entry));
    if (!is_same)
        heartbeat_refuse(beat, 500, "The message that was read is not the one that was published");
    if (beat->call) admin_reply_text(beat->call, 200, "ok");
    beat_end(beat);
}

static void on_message_stored(struct managed_add *add, rt_err err) {
    struct heartbeat *beat = rt_container_of(add, struct heartbeat, add);
    if (err) return beat_fail(beat, "store a message", rt_err_text(err));
    managed_lookup_start(&beat->lookup, beat->topic->log, add->ordinal, on_message_read_back);
}

static struct rt_slice entry_build(const struct broker_topic *topic) {
    uint64_t now_ms = broker_stats_now_ms(topic->topics);
    const struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES_LITERAL("healthcheck"),
                                                   .publish_time = now_ms};
    struct rt_buf entry = {0}, text = {0};
    struct rt_writer w = rt_writer_into(&entry);
    rt_buf_print(&text, "%" PRIu64, now_ms);
    proto_pulsar_entry_encode(&metadata, rt_buf_bytes(&text), &w);
    rt_buf_append(&entry, rt_buf_bytes(&text));
    struct rt_slice slice = rt_slice_copy(rt_loop_slabs(topic->loop), NULL, rt_buf_bytes(&entry));
    rt_buf_fini(&entry);
    rt_buf_fini(&text);
    return slice;
}

static void on_topic_loaded(struct broker_wait *wait, rt_err err) {
    struct heartbeat *beat = rt_container_of(wait, struct heartbeat, wait);
    // Retries on RT_EAGAIN: the topic is just being closed, because it was inactive.
    if (err == RT_EAGAIN && beat->call) return rt_timer_retry(&beat->retry, RT_RETRY_FAST);
    if (err) return beat_fail(beat, "load the topic of the health check", wait->why);
    beat->topic = wait->topic;
    broker_topic_hold(beat->topic);
    beat->entry = entry_build(beat->topic);
    err = managed_ledger_append(beat->topic->log, &beat->add, beat->entry, on_message_stored);
    if (err) beat_fail(beat, "store a message", rt_err_text(err));
}

static void heartbeat_topic_load(struct rt_timer *retry) {
    struct heartbeat *beat = rt_container_of(retry, struct heartbeat, retry);
    if (!beat->call) return beat_end(beat);
    broker_topic_get(beat->call->site->topics, name_of(beat->call), &beat->wait, true);
}

// On the loop of the topic.
static void beat_begin(struct admin_call *call) {
    struct heartbeat *beat = RT_NEW(struct heartbeat);
    struct rt_loop *loop = call->site->topics->loop;
    beat->call = call;
    beat->wait.done = on_topic_loaded;
    rt_timer_init(&beat->retry, loop, heartbeat_topic_load, "admin.health_retry");
    rt_timer_init(&beat->timeout, loop, on_timeout, "admin.health");
    rt_timer_after(&beat->timeout, TIMEOUT_MS * RT_NS_PER_MS);
    heartbeat_topic_load(&beat->retry);
}

static void get_health(struct admin_call *call) {
    struct broker_name *name = name_of(call);
    const char *problem = broker_reach_problem(call->site->service);
    uint64_t since_ns = 0;
    if (problem)
        return admin_refuse(call, 503,
                            "The broker has stepped aside. %s It returns by itself when its links "
                            "work again.",
                            problem);
    if (!meta_records_are_reachable(call->site->topics->storage->context.records, &since_ns)) {
        uint64_t away_ns = rt_loop_now(rt_http_loop(call->http)) - since_ns;
        return admin_refuse(call, 503,
                            "The metadata service %s has not answered for %u s. Loaded topics keep "
                            "working, and restarting the broker would not help.",
                            call->site->metadata, (unsigned)(away_ns / RT_NS_PER_S));
    }
    const char *full =
        rt_arena_print(call->arena, BROKER_HEALTH_TOPIC "%s", admin_broker_id(call->admin));
    if (broker_name_parse(rt_bytes_of(full), name))
        return admin_refuse(call, 500, "%s is not a valid topic name", full);
    admin_visit(call, broker_topic_shard(name, call->site->shard_count), beat_begin);
}

static const struct admin_route routes[] = {
    {"GET", "/admin/v2/brokers/health", ADMIN_SUPERUSER, get_health, sizeof(struct health_call),
     "Answers ok if this broker can publish and read a message"},
};
const struct admin_table admin_heartbeat = ADMIN_TABLE(routes);
