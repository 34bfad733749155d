#include "broker/features/replication/feed_starts.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/features/replication/replicator_private.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/storage/log/thinning.h"
#include "broker/topic/queue_topic.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

#define START "geminga.feedStart"

enum { TIMEOUT_MS = 15000, END_SIZE = 18 };

// Stores the first ledger that a queue's feed subscription reads, unless already stored. A
// subscription from Geminga 0.3 may have begun earlier, which only causes duplicates.
void feed_start_record(struct broker_subscription *subscription) {
    const struct managed_ledger *log = subscription->topic->log;
    int64_t ledger = 0;
    if (!broker_subscription_feeds_queue(subscription) || !managed_ledger_spans(log)->count ||
        managed_cursor_number(subscription->cursor, START, &ledger))
        return;
    const uint64_t before_gap = managed_ledger_last_before_gap(log);
    ledger = broker_position_of(managed_ledger_spans(log), before_gap).ledger + (before_gap > 0);
    managed_cursor_set_number(subscription->cursor, START, &ledger);
}

// Returns the feed's first ledger from a topic's internal stats, or NULL. A subscription without
// the property START was created on an empty log, and has got all ledgers.
static json_t *start_ledger_from_stats(json_t *stats, uint64_t queue_id) {
    const json_t *first = json_array_get(json_object_get(stats, "ledgers"), 0);
    char end[END_SIZE];
    const char *name;
    json_t *cursor;
    snprintf(end, sizeof(end), ".%016" PRIx64, queue_id);
    json_object_foreach(json_object_get(stats, "cursors"), name, cursor) {
        const char *dot = strrchr(name, '.');
        if (!dot || strcmp(dot, end) != 0) continue;
        json_t *start = json_object_get(json_object_get(cursor, "properties"), START);
        return start ? start : json_object_get(first, "ledgerId");
    }
    return NULL;
}

static void failure_record(struct feed_starts *self, uint64_t now_ns) {
    if (!self->failing_ns) self->failing_ns = now_ns;
    self->paused_ns = now_ns + rt_backoff_max_ns(RT_RETRY_SHORT, 1);
}

static void on_stats_reply(struct replication_web_request *request) {
    struct feed_starts *self = rt_container_of(request, struct feed_starts, request);
    json_t *stats = NULL;
    if (request->status == 200)
        RT_IGNORE(rt_json_parse(rt_buf_bytes(&request->answer), &stats, NULL));  // it is repeated
    json_t *start = start_ledger_from_stats(stats, self->queue_id);
    if (json_is_integer(start)) {
        json_object_set_nocheck(self->known, (const char *)self->key.data, start);
        self->failing_ns = 0;
    } else {
        failure_record(self, rt_loop_now(self->topic->loop));
    }
    json_decref(stats);
    rt_buf_fini(&request->answer);
    rt_buf_fini(&self->key);
    replication_peer_drop(self->peer);
    self->peer = NULL;
    broker_topic_drop(self->topic);
}

// Returns false if the cluster cannot be asked.
static bool request_send(struct feed_starts *self, const struct broker_subscription *cursor,
                         const char *partition) {
    struct broker_replicator *replicator = broker_replicator_of(cursor);
    struct broker_name name;
    struct rt_buf path = {0};
    if (!replicator || cursor->topic->state != BROKER_TOPIC_READY ||
        broker_name_parse(rt_bytes_of(partition), &name))
        return false;
    self->peer = replication_peer_hold(&replicator->user);
    if (self->peer && !self->peer->data.web_url) {
        replication_peer_drop(self->peer);
        self->peer = NULL;
    }
    if (!self->peer) return false;
    const struct rt_bytes space = broker_name_namespace(&name);
    rt_buf_print(&path, "/admin/v2/persistent/%.*s/", (int)space.size, (const char *)space.data);
    broker_name_encode(name.local, &path);
    rt_buf_print(&path, "/internalStats%c", 0);
    self->topic = cursor->topic;
    broker_topic_hold(self->topic);
    self->request = (struct replication_web_request){.done = on_stats_reply};
    replication_web_request(&self->request, self->topic->loop, &self->peer->data, "GET",
                            (const char *)path.data, "");
    rt_buf_fini(&path);
    return true;
}

rt_err feed_starts_find(struct feed_starts *self, const struct broker_subscription *cursor,
                        uint64_t queue_id, const char *partition, int64_t *ledger) {
    const uint64_t now_ns = rt_loop_now(cursor->topic->loop);
    struct rt_buf key = {0};
    rt_buf_print(&key, "%s/%" PRIx64 "/%s%c", cursor->name, queue_id, partition, 0);
    if (!self->known) self->known = json_object();
    if (!self->peer && now_ns > self->paused_ns + TIMEOUT_MS * RT_NS_PER_MS) self->failing_ns = 0;
    const json_t *start = json_object_get(self->known, (const char *)key.data);
    if (!start && !self->peer && now_ns >= self->paused_ns) {
        if (request_send(self, cursor, partition)) {
            self->queue_id = queue_id;
            rt_buf_append(&self->key, rt_buf_bytes(&key));
        } else {
            failure_record(self, now_ns);
        }
    }
    rt_buf_fini(&key);
    *ledger = json_integer_value(start);
    if (start) return RT_OK;
    if (!self->failing_ns || now_ns - self->failing_ns <= TIMEOUT_MS * RT_NS_PER_MS)
        return RT_EBUSY;
    if (!self->has_warned)
        rt_log_warn(
            "broker",
            "another cluster does not tell where its queue reads, so messages may come twice "
            "topic=%s cursor=%s status=%d",
            partition, cursor->name, self->request.status);
    self->has_warned = true;
    return RT_ETIMEDOUT;
}

void feed_starts_forget(struct feed_starts *self) {
    json_object_clear(self->known);
}

void feed_starts_cancel(struct feed_starts *self) {
    if (self->peer) replication_web_request_cancel(&self->request);
}

void feed_starts_fini(struct feed_starts *self) {
    json_decref(self->known);
}
