#include "broker/features/replication/settling.h"

#include <stdlib.h>

#include "broker/features/clock.h"
#include "broker/features/replication/replication.h"
#include "broker/features/replication/replicator_private.h"
#include "runtime/json/json.h"

enum {
    TIMEOUT_MS = 3000,
    SECOND_LOOK_MS = 300,  // in which a replicator without a backlog passes the end of the first
    // The clock skew to allow for. A third cluster may write a value before it gets the second
    // one's tombstone. If its clock is behind, that value counts as older.
    SKEW_MAX_S = 300
};

struct query {
    struct replication_settling *all;
    struct replication_peer *peer;
    struct replication_web_request request;
    struct rt_timer pause;
    struct proto_ml_position end;  // of the topic there, at the first look
    bool is_asking, has_looked;
};

struct replication_settling {
    struct broker_topic *topic;
    replication_settled_fn *done;
    struct replication_settled settled;
    struct rt_timer timeout;
    bool has_failed, is_cancelled;
    size_t count, open;
    struct query requests[];
};

#define EACH_CURSOR(cursor, topic)                                            \
    for (const struct broker_subscription *cursor = (topic)->cursors; cursor; \
         cursor = cursor->hh.next)

// Returns the ordinal up to which all replicators have passed the log; UINT64_MAX: there is none.
static uint64_t last_replicated_ordinal(const struct broker_topic *topic) {
    uint64_t last = UINT64_MAX;
    EACH_CURSOR(cursor, topic) {
        if (broker_replication_cluster(cursor) && broker_subscription_acks(cursor)->done < last)
            last = broker_subscription_acks(cursor)->done;
    }
    return last;
}

bool replication_has_peers(const struct broker_topic *topic) {
    return last_replicated_ordinal(topic) != UINT64_MAX;
}

// ENDING

static void settling_free(struct replication_settling *self) {
    for (size_t i = 0; i < self->count; i++) replication_peer_drop(self->requests[i].peer);
    rt_free(self);
}

static void query_end(struct query *query, bool is_settled) {
    struct replication_settling *self = query->all;
    struct broker_topic *topic = self->topic;
    self->has_failed |= !is_settled;
    if (--self->open) return;
    rt_timer_cancel(&self->timeout);
    self->settled.arrived = broker_clock_last_replicated_ordinal(topic);
    self->done(topic, self->has_failed ? NULL : &self->settled);
    settling_free(self);
    broker_topic_drop(topic);
}

void replication_settling_cancel(struct replication_settling *self) {
    if (self->is_cancelled) return;
    self->has_failed = self->is_cancelled = true;
    rt_timer_cancel(&self->timeout);
    for (struct query *at = self->requests; at < self->requests + self->count; at++) {
        if (at->is_asking) replication_web_request_cancel(&at->request);
        if (rt_timer_is_armed(&at->pause)) rt_timer_after(&at->pause, 0);
    }
}

static void timeout_fire(struct rt_timer *timer) {
    replication_settling_cancel(rt_container_of(timer, struct replication_settling, timeout));
}

// ASKING

// "LEDGER:ENTRY"
static bool position_read(const json_t *object, const char *name, struct proto_ml_position *out) {
    const char *text = json_string_value(json_object_get(object, name));
    char *end = NULL;
    if (text) out->ledger = strtoll(text, &end, 10);
    if (!text || end == text || *end != ':') return false;
    out->entry = strtoll(end + 1, &end, 10);
    return !*end;
}

// If the other cluster has no cursor for this one, it sends nothing.
static bool remote_has_sent_all(struct query *self, const json_t *stats) {
    struct proto_ml_position sent;
    struct rt_buf name = {0};
    const json_t *cursors = json_object_get(stats, "cursors");
    rt_buf_print(&name, REPLICATION_CURSOR_PREFIX "%s", self->all->topic->topics->spaces.cluster);
    const json_t *cursor = json_object_getn(cursors, (const char *)name.data, name.size);
    rt_buf_fini(&name);
    if (!cursor) return json_is_object(cursors);
    return position_read(cursor, "markDeletePosition", &sent) &&
           broker_position_compare(sent, self->end) >= 0;
}

static void on_internal_stats_reply(struct replication_web_request *request) {
    struct query *self = rt_container_of(request, struct query, request);
    json_t *stats = NULL;
    bool is_read = request->status == 200 &&
                   !rt_json_parse(rt_buf_bytes(&request->answer), &stats, NULL) &&
                   (self->has_looked || position_read(stats, "lastConfirmedEntry", &self->end));
    bool is_settled = is_read && remote_has_sent_all(self, stats);
    json_decref(stats);
    rt_buf_fini(&request->answer);
    self->is_asking = false;
    if (is_settled || !is_read || self->has_looked || self->all->has_failed)
        return query_end(self, is_settled);
    self->has_looked = true;
    rt_timer_after(&self->pause, SECOND_LOOK_MS * RT_NS_PER_MS);
}

static void internal_stats_request(struct rt_timer *pause) {
    struct query *self = rt_container_of(pause, struct query, pause);
    const struct broker_topic *topic = self->all->topic;
    struct rt_bytes space = broker_name_namespace(&topic->name);
    struct rt_buf path = {0};
    if (self->all->has_failed) return query_end(self, false);
    rt_buf_print(&path, "/admin/v2/persistent/%.*s/", (int)space.size, (const char *)space.data);
    broker_name_encode(topic->name.local, &path);
    rt_buf_print(&path, "/internalStats");
    rt_buf_append(&path, RT_BYTES("", 1));
    self->is_asking = true;
    self->request.done = on_internal_stats_reply;
    replication_web_request(&self->request, topic->loop, &self->peer->data, "GET",
                            (const char *)path.data, "");
    rt_buf_fini(&path);
}

// Returns false if the cursor's cluster is away, or has no address for HTTP.
static bool query_add(struct replication_settling *self, const struct broker_subscription *cursor) {
    struct broker_replicator *replicator = broker_replicator_of(cursor);
    struct query *query = &self->requests[self->count];
    if (!replicator || replicator->standstill.why[0]) return false;
    *query = (struct query){.all = self, .peer = replication_peer_hold(&replicator->user)};
    if (!query->peer) return false;
    rt_timer_init(&query->pause, self->topic->loop, internal_stats_request, "broker.settling");
    self->count++;
    return query->peer->data.web_url != NULL;
}

struct replication_settling *replication_settling_start(struct broker_topic *topic,
                                                        replication_settled_fn *done) {
    if (!replication_has_peers(topic)) return NULL;
    struct replication_settling *self =
        rt_alloc_zero(1, sizeof(*self) + HASH_COUNT(topic->cursors) * sizeof(*self->requests));
    self->topic = topic;
    self->done = done;
    EACH_CURSOR(cursor, topic) {
        if (!broker_replication_cluster(cursor) || query_add(self, cursor)) continue;
        settling_free(self);
        return NULL;
    }
    uint64_t now_us = broker_stats_now_ms(topic->topics) * 1000,
             skew_us = SKEW_MAX_S * UINT64_C(1000000);
    // A cluster that has received an entry gives all its later entries a newer version.
    self->settled =
        (struct replication_settled){.sent = broker_position_of(managed_ledger_spans(topic->log),
                                                                last_replicated_ordinal(topic)),
                                     .time_us = self->count == 1   ? UINT64_MAX
                                                : now_us > skew_us ? now_us - skew_us
                                                                   : 0};
    self->open = self->count;
    for (size_t i = 0; i < self->count; i++) rt_timer_after(&self->requests[i].pause, 0);
    rt_timer_init(&self->timeout, topic->loop, timeout_fire, "broker.settling");
    rt_timer_after(&self->timeout, TIMEOUT_MS * RT_NS_PER_MS);
    broker_topic_hold(topic);
    return self;
}
