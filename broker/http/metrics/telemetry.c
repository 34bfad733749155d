#include "broker/http/metrics/telemetry.h"

#include <stdlib.h>

#include "broker/http/metrics/otlp_topics.h"
#include "runtime/fetch.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

enum {
    SLICE = 50,          // topics of one request
    TOPICS_MAX = 10000,  // of one round, as the limit of Pulsar's brokers
    TRIES_MAX = 5        // of one request
};

// A round alternates between two loops: a shard's loop encodes a slice of its topics, and the loop
// that opened the export sends it.
struct telemetry {
    struct rt_loop *loop;
    const struct broker_admin_site *site;
    struct telemetry_settings settings;
    struct rt_timer timer, retry;
    uint64_t next_round_ns;
    struct rt_task task;
    struct rt_fetch fetch;
    struct otlp_topics topics;
    struct rt_buf body;
    struct broker_walk walk;  // over the topics of `shard`
    bool has_walk;            // it has begun and was not ended
    unsigned shard;
    unsigned topic_count, tries;  // of this round; of this request
    bool is_over_limit, is_sending, is_pausing, is_round;
    bool has_sent, has_failed;  // in this round
    bool is_failure_logged;
    struct rt_task *closed;
};

// COLLECTING, on the loop of a shard

static void on_topics_encoded(struct rt_task *task);
static void on_walk_abandoned(struct rt_task *task);

static void walk_end(struct telemetry *self) {
    if (self->has_walk) broker_walk_end(self->site->shards[self->shard].topics, &self->walk);
    self->has_walk = false;
}

static void topics_collect(struct rt_task *task) {
    struct telemetry *self = rt_container_of(task, struct telemetry, task);
    struct broker_topics *topics = self->site->shards[self->shard].topics;
    self->topics.now_ns = rt_machine_wall_ns(rt_loop_machine(topics->loop));
    if (!self->has_walk) {
        broker_walk_add(topics, &self->walk);
        self->walk.next = topics->items;
        self->has_walk = true;
    }
    unsigned count = 0;
    for (; count < SLICE && self->walk.next && self->topic_count < TOPICS_MAX; count++) {
        otlp_topics_add(&self->topics, self->walk.next);
        self->walk.next = self->walk.next->hh.next;
        self->topic_count++;
    }
    if (count)
        otlp_request(rt_buf_bytes(&self->settings.resource), "org.apache.pulsar.broker", NULL,
                     self->topics.metrics, self->topics.count, &self->body);
    otlp_topics_clear(&self->topics);
    self->is_over_limit = self->walk.next && self->topic_count == TOPICS_MAX;
    if (!self->walk.next || self->is_over_limit) walk_end(self);
    rt_task_init(task, on_topics_encoded, "telemetry.slice");
    rt_post(self->loop, task);
}

static void walk_abandon(struct rt_task *task) {
    struct telemetry *self = rt_container_of(task, struct telemetry, task);
    walk_end(self);
    rt_task_init(task, on_walk_abandoned, "telemetry.abandoned");
    rt_post(self->loop, task);
}

static void shard_visit(struct telemetry *self, void (*run)(struct rt_task *task)) {
    rt_task_init(&self->task, run, "telemetry.shard");
    rt_post(self->site->shards[self->shard].topics->loop, &self->task);
}

// SENDING, on the loop of the export

static void telemetry_free(struct telemetry *self) {
    rt_defer(self->loop, self->closed);
    telemetry_settings_fini(&self->settings);
    rt_fetch_fini(&self->fetch);
    rt_buf_fini(&self->body);
    rt_free(self);
}

static void round_end(struct telemetry *self) {
    if (self->has_walk) return shard_visit(self, walk_abandon);
    self->is_round = false;
    if (self->closed) return telemetry_free(self);
    if (self->is_failure_logged && self->has_sent && !self->has_failed) {
        rt_log_info("telemetry", "the collector accepts metrics again url=%s",
                    self->settings.url_shown);
        self->is_failure_logged = false;
    }
    // Skips the rounds that were missed meanwhile.
    uint64_t now_ns = rt_loop_now(self->loop),
             interval_ns = self->settings.interval_ms * RT_NS_PER_MS;
    while (self->next_round_ns <= now_ns) self->next_round_ns += interval_ns;
    rt_timer_after(&self->timer, self->next_round_ns - now_ns);
}

static void on_walk_abandoned(struct rt_task *task) {
    round_end(rt_container_of(task, struct telemetry, task));
}

static void round_continue(struct telemetry *self) {
    if (self->closed) return round_end(self);
    if (self->has_walk) return shard_visit(self, topics_collect);
    if (self->is_over_limit)
        rt_log_warn("telemetry", "exported the metrics of some topics only limit=%d", TOPICS_MAX);
    if (self->is_over_limit || self->shard + 1 == self->site->shard_count) return round_end(self);
    self->shard++;
    shard_visit(self, topics_collect);
}

// Returns the pause before a retry: the seconds of Retry-After, or else an exponential backoff,
// whose jitter keeps brokers apart.
static uint64_t retry_delay_ns(struct telemetry *self) {
    struct rt_bytes given = rt_fetch_field(&self->fetch, "retry-after");
    char text[8] = {0}, *end = NULL;
    if (given.size > 0 && given.size < sizeof(text)) memcpy(text, given.data, given.size);
    uint64_t seconds = strtoul(text, &end, 10);
    if (text[0] >= '0' && text[0] <= '9' && !*end) return seconds * RT_NS_PER_S;
    return rt_retry_ns(self->loop, RT_RETRY_NORMAL, self->tries);
}

// Schedules a retry if OTLP allows one: only after these statuses, or without a response. Returns
// whether it did.
static bool retry_schedule_if_allowed(struct telemetry *self, rt_err err) {
    int status = self->fetch.status;
    bool may_pass = err || status == 429 || status == 502 || status == 503 || status == 504;
    if (!may_pass || self->tries == TRIES_MAX) return false;
    uint64_t pause_ns = retry_delay_ns(self);
    if (rt_loop_now(self->loop) + pause_ns >= self->next_round_ns) return false;
    self->is_pausing = true;
    rt_timer_after(&self->retry, pause_ns);
    return true;
}

// Logs the first failure, and later the first round that succeeds again.
static void on_collector_answered(struct rt_fetch *fetch, rt_err err) {
    struct telemetry *self = rt_container_of(fetch, struct telemetry, fetch);
    bool is_taken = !err && fetch->status / 100 == 2;
    self->is_sending = false;
    if (self->closed) return round_end(self);
    if (!is_taken && retry_schedule_if_allowed(self, err)) return;
    rt_buf_clear(&self->body);
    self->has_sent = true;
    self->has_failed |= !is_taken;
    if (!is_taken && !self->is_failure_logged)
        rt_log_warn("telemetry",
                    "the collector did not accept metrics; trying again later url=%s status=%d "
                    "why=\"%s\"",
                    self->settings.url_shown, fetch->status, err ? fetch->why.text : "");
    self->is_failure_logged |= !is_taken;
    // Goes on after 400 and 413 too: a refusal of this body says nothing about the bodies for other
    // topics.
    if (is_taken || fetch->status == 400 || fetch->status == 413) return round_continue(self);
    round_end(self);
}

static void request_send(struct rt_timer *retry) {
    struct telemetry *self = rt_container_of(retry, struct telemetry, retry);
    rt_fetch_fini(&self->fetch);
    self->fetch = (struct rt_fetch){.method = "POST",
                                    .url = self->settings.url,
                                    .headers = (const char *const *)self->settings.headers,
                                    .header_count = self->settings.header_count,
                                    .body = rt_buf_bytes(&self->body),
                                    .timeout_ms = self->settings.timeout_ms,
                                    .stall_ms = self->settings.timeout_ms,
                                    .tls = self->settings.tls,
                                    .done = on_collector_answered};
    self->is_pausing = false;
    self->is_sending = true;
    self->tries++;
    rt_fetch_start(&self->fetch, self->loop);
}

static void on_topics_encoded(struct rt_task *task) {
    struct telemetry *self = rt_container_of(task, struct telemetry, task);
    if (self->closed || !self->body.size) return round_continue(self);
    self->tries = 0;
    request_send(&self->retry);
}

static void round_begin(struct rt_timer *timer) {
    struct telemetry *self = rt_container_of(timer, struct telemetry, timer);
    self->is_round = true;
    self->shard = self->topic_count = 0;
    self->is_over_limit = self->has_sent = self->has_failed = false;
    self->next_round_ns = rt_loop_now(self->loop) + self->settings.interval_ms * RT_NS_PER_MS;
    shard_visit(self, topics_collect);
}

struct telemetry *telemetry_open(struct rt_loop *loop, const struct broker_admin_site *site,
                                 const struct telemetry_settings *settings) {
    struct telemetry *self = RT_NEW(struct telemetry);
    self->loop = loop;
    self->site = site;
    self->settings = *settings;
    rt_timer_init(&self->timer, loop, round_begin, "telemetry.interval");
    rt_timer_init(&self->retry, loop, request_send, "telemetry.retry");
    rt_timer_after(&self->timer, settings->interval_ms * RT_NS_PER_MS);
    rt_log_info("telemetry", "exporting metrics url=%s interval_ms=%llu", settings->url_shown,
                (unsigned long long)settings->interval_ms);
    return self;
}

void telemetry_close(struct telemetry *self, struct rt_task *closed) {
    self->closed = closed;
    if (self->is_sending) return rt_fetch_cancel(&self->fetch);
    if (self->is_pausing) {
        self->is_pausing = false;
        rt_timer_cancel(&self->retry);
        return round_end(self);
    }
    if (self->is_round) return;
    rt_timer_cancel(&self->timer);
    telemetry_free(self);
}
