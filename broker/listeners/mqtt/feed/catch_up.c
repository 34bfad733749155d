// A catch-up call is encoded as a reminder (reports.c) with an empty topic. Then come the digest of
// the rules (be32), and the name and number of each retired partition, which no rule names any
// more.
#include "broker/listeners/mqtt/feed/catch_up.h"

#include <assert.h>

#include "broker/listeners/mqtt/feed/state.h"
#include "broker/service/rpc/remote_wire.h"
#include "runtime/backoff.h"

enum { CALL_BYTES = BROKER_REMOTE_BYTES_MAX / 2, QUIET_FAILURES = 32 };

// THE CALLER

struct catch_up_call {
    struct broker_remote_call remote;
    struct mqtt_catch_up *catch_up;
    struct rt_timer pause;
    unsigned failures;
};

static uint32_t shard_of(const struct catch_up_call *call) {
    return (uint32_t)(call - call->catch_up->calls);
}

static void on_shard_answered(struct broker_remote_call *remote,
                              const struct broker_refusal *refusal, struct rt_bytes answer) {
    struct catch_up_call *call = rt_container_of(remote, struct catch_up_call, remote);
    struct mqtt_catch_up *self = call->catch_up;
    (void)answer;
    if (refusal && call->failures == QUIET_FAILURES &&
        rt_log_allows(&self->shards->service->log_limit, "mqtt"))
        rt_log_warn("mqtt",
                    "publishes wait for a shard after a change of rules or partitions "
                    "namespace=%.*s shard=%u why=%s",
                    (int)self->space.size, (const char *)self->space.data, shard_of(call),
                    refusal->why);
    if (refusal) return rt_timer_backoff(&call->pause, RT_RETRY_FAST, ++call->failures);
    if (--self->unanswered) return;
    mqtt_catch_up_abandon(self);
    self->done(self);
}

static void shard_call_send(struct rt_timer *timer) {
    struct catch_up_call *call = rt_container_of(timer, struct catch_up_call, pause);
    call->remote = (struct broker_remote_call){.bytes = rt_buf_bytes(&call->catch_up->bytes),
                                               .done = on_shard_answered};
    mqtt_shard_call(call->catch_up->shards, shard_of(call), MQTT_PART_FEED, &call->remote);
}

// Lists the retired partitions too: a shard that never saw a short-lived rule does not know that
// rule's topic.
static void call_encode(struct mqtt_catch_up *self) {
    struct rt_writer w = rt_writer_into(&self->bytes);
    broker_sized_write(&w, self->space);
    broker_sized_write(&w, RT_BYTES(NULL, 0));
    rt_write_signed_varint(&w, -1);
    rt_write_u8(&w, false);
    rt_write_be32(&w, self->digest);
    const struct mqtt_tap *tap = self->feed ? self->feed->by_source : NULL;
    for (; tap && w.written < CALL_BYTES; tap = tap->sourced.next) {
        if (tap->is_dormant || tap->topic->is_read) continue;
        broker_sized_write(&w, tap->topic->partitions.name.full);
        rt_write_signed_varint(&w, tap->partition);
    }
}

void mqtt_catch_up_start(struct mqtt_catch_up *catch_up, struct mqtt_shards *shards) {
    assert(!catch_up->calls && catch_up->shard_count);
    catch_up->shards = shards;
    catch_up->unanswered = catch_up->shard_count;
    catch_up->calls = rt_alloc_zero(catch_up->shard_count, sizeof(*catch_up->calls));
    call_encode(catch_up);
    for (uint32_t i = 0; i < catch_up->shard_count; i++) {
        struct catch_up_call *call = &catch_up->calls[i];
        call->catch_up = catch_up;
        rt_timer_init(&call->pause, shards->service->loop, shard_call_send, "mqtt.catch_up");
        shard_call_send(&call->pause);
    }
}

void mqtt_catch_up_abandon(struct mqtt_catch_up *catch_up) {
    for (uint32_t i = 0; catch_up->calls && i < catch_up->shard_count; i++) {
        broker_remote_call_abandon(&catch_up->calls[i].remote);
        rt_timer_cancel(&catch_up->calls[i].pause);
    }
    rt_free(catch_up->calls);
    catch_up->calls = NULL;
    rt_buf_fini(&catch_up->bytes);
}

// THE SHARD THAT ANSWERS

// The end of a partition in which an open transaction hides entries.
struct hidden_end {
    uint64_t source;
    struct mqtt_position end;
};

struct answering {
    struct rt_list link;
    struct mqtt_feed *feed;
    struct broker_remote_request *request;
    struct mqtt_feed_wait barrier;
    struct rt_timer deadline;   // the caller has given up by then, and asks again
    struct hidden_end *hidden;  // NULL: the first barrier has not ended
    size_t hidden_count;
    struct rt_timer pause;  // before the next barrier
    unsigned pause_count;
};

static void request_refuse_not_ready(struct broker_remote_request *request, const char *why) {
    broker_remote_answer(request, &(struct broker_refusal){BROKER_REASON_NOT_READY, why},
                         RT_BYTES(NULL, 0));
}

static void served_request_free(struct answering *self) {
    rt_list_remove(&self->link);
    mqtt_feed_wait_abandon(&self->barrier);
    rt_timer_cancel(&self->deadline);
    rt_timer_cancel(&self->pause);
    rt_free(self->hidden);
    rt_free(self);
}

// Replies only after a write to the log, so that a former owner of the shard cannot reply.
static void request_answer_after_write(struct mqtt_shard *shard,
                                       struct broker_remote_request *request) {
    mqtt_shard_open_batch(shard);
    mqtt_shard_answer(shard, request, RT_BYTES(NULL, 0));
}

static bool tap_has_reached_end(const struct mqtt_tap *tap, struct mqtt_position end) {
    return !tap || tap->is_dormant || mqtt_position_compare(end, tap->goal.reached_end) <= 0;
}

// Finds the partitions in which an open transaction hides entries. Topics that only Pulsar's
// clients write to are skipped, so that their transactions hold up no device.
static void txn_hidden_ends_find(struct answering *self) {
    const struct mqtt_tap *tap = self->feed->by_source;
    self->hidden = rt_alloc_zero(HASH_CNT(sourced, tap) + 1, sizeof(*self->hidden));
    for (; tap; tap = tap->sourced.next) {
        bool has_devices = tap->topic->is_written || !tap->topic->is_read;
        if (has_devices && tap->goal.stored_round &&
            !tap_has_reached_end(tap, tap->goal.stored_end))
            self->hidden[self->hidden_count++] =
                (struct hidden_end){tap->source, tap->goal.stored_end};
    }
}

static void on_barrier_reached(struct mqtt_feed_wait *wait) {
    struct answering *self = rt_container_of(wait, struct answering, barrier);
    if (!self->hidden) txn_hidden_ends_find(self);
    for (; self->hidden_count; self->hidden_count--) {
        const struct hidden_end *last = &self->hidden[self->hidden_count - 1];
        struct mqtt_tap *tap = NULL;
        HASH_FIND(sourced, self->feed->by_source, &last->source, sizeof(last->source), tap);
        if (!tap_has_reached_end(tap, last->end))
            return rt_timer_backoff(&self->pause, RT_RETRY_FAST, ++self->pause_count);
    }
    request_answer_after_write(self->feed->shard, self->request);
    served_request_free(self);
}

static void barrier_begin(struct rt_timer *pause) {
    struct answering *self = rt_container_of(pause, struct answering, pause);
    mqtt_feed_barrier(self->feed, NULL, 0, &self->barrier, on_barrier_reached);
}

static void on_deadline(struct rt_timer *timer) {
    struct answering *self = rt_container_of(timer, struct answering, deadline);
    request_refuse_not_ready(self->request, "The shard waits for its feed");
    served_request_free(self);
}

void mqtt_catch_up_serve(struct mqtt_feeds *feeds, struct rt_bytes space, struct rt_reader *r,
                         struct broker_remote_request *request) {
    struct mqtt_feed *feed = NULL;
    HASH_FIND(hh, feeds->by_space, space.data, space.size, feed);
    if (!feed) return request_answer_after_write(feeds->shard, request);
    if (!feed->watch.rules || mqtt_rules_digest(feed->watch.rules) != rt_read_be32(r))
        return request_refuse_not_ready(request, "The shard has other rules");
    while (rt_reader_left(r)) {
        const struct rt_bytes name = broker_sized_read(r);
        int32_t partition = mqtt_partition_read(r);
        if (!rt_reader_failed(r)) mqtt_feed_handle_reminder(feed, name, partition, true);
    }
    struct answering *self = RT_NEW(struct answering);
    self->feed = feed;
    self->request = request;
    rt_list_push_back(&feeds->catch_ups, &self->link);
    rt_timer_init(&self->deadline, feeds->shard->loop, on_deadline, "mqtt.catch_up_deadline");
    rt_timer_after(&self->deadline, BROKER_REMOTE_TIMEOUT_MS * RT_NS_PER_MS);
    rt_timer_init(&self->pause, feeds->shard->loop, barrier_begin, "mqtt.catch_up_pause");
    barrier_begin(&self->pause);
}

void mqtt_catch_up_answers_fini(struct mqtt_feeds *feeds) {
    rt_list_each_safe (node, &feeds->catch_ups)
        served_request_free(rt_container_of(node, struct answering, link));
}
