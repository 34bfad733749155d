// The life of a backlog: it sets up its topic (placing.h), joins its subscription, opens, leaves,
// and is freed.
#include "broker/features/queues/shared/parking.h"
#include "broker/service/backlogs/placing.h"
#include "broker/service/backlogs/state.h"
#include "broker/topic/sampled.h"

enum { COUNTER_TIMEOUT_MS = 1000 };

static struct broker_backlog *backlog_of(const struct broker_consumer *consumer) {
    return rt_container_of(consumer, struct broker_backlog, consumer);
}

// LEAVING

static void subscription_leave(struct broker_backlog *self) {
    if (self->subscription->out)
        broker_traffic_sampled(self->subscription->out)->subscription.taken = NULL;
    (void)broker_backlog_report_unused(self, false, false);  // it asks nothing
    queue_parking_stop(self->subscription);
    broker_subscription_leave(&self->consumer);
    backlog_checkpoint_end(self);
    backlog_intake_end(self);
    backlog_rereading_end(self);
    backlog_taken_fini(&self->taken);
    backlog_chains_clear(&self->counter.chains);
    backlog_weights_clear(&self->counter.weights);
    rt_timer_cancel(&self->counter.pause);
    rt_timer_cancel(&self->counter.progress);
    rt_timer_cancel(&self->counter.wait_timeout);
    rt_timer_cancel(&self->horizon.review);
    rt_timer_cancel(&self->timeout);
}

static void topic_leave(struct broker_backlog *self) {
    struct broker_topic *topic = self->topic;
    if (self->subscription) subscription_leave(self);
    backlog_appends_end(self);
    rt_account_wait_cancel(&self->memory_wait);
    broker_watcher_remove(&self->watcher);
    self->topic = NULL;
    self->subscription = NULL;
    broker_topic_drop(topic);
}

static void backlog_free(struct broker_backlog *self) {
    struct broker_service *service = self->service;
    rt_flush_forget(self->loop, &self->advance);
    backlog_placing_free(self->placing);
    broker_party_fini(&self->consumer.party);
    broker_producer_fini(&self->appends.producer);
    self->events->closed(self->context);
    rt_free(self);
    broker_service_unref(service);
}

void broker_backlog_close(struct broker_backlog *backlog) {
    backlog->is_closing = true;
    if (backlog->topic) topic_leave(backlog);
    backlog_wake(backlog);
}

// ADVANCING

static void backlog_open_if_ready(struct broker_backlog *self) {
    bool is_counted = self->counter.counted >= broker_topic_last_readable(self->topic) ||
                      backlog_counter_is_paused(self);
    if (!self->may_open || (!is_counted && rt_timer_is_armed(&self->timeout))) return;
    rt_timer_cancel(&self->timeout);
    self->is_open = true;
    self->appends.former_last = broker_ledger_list_last(backlog_spans(self));
    self->events->opened(self->context, self->checkpoint.note, self->checkpoint.was_exact);
}

static void on_backlog_woken(struct rt_flush *flush) {
    struct broker_backlog *self = rt_container_of(flush, struct broker_backlog, advance);
    backlog_appends_advance(self);
    if (self->err && self->topic) topic_leave(self);
    if (self->is_closing && !self->operations) return backlog_free(self);
    if (self->err && !self->is_closing && !self->has_reported_loss) {
        self->has_reported_loss = true;
        self->events->lost(self->context, self->err);
    }
    if (!self->topic) return;
    if (backlog_is_stream(self)) return backlog_stream_advance(self);
    backlog_counter_advance(self);
    backlog_checkpoint_advance(self);
    if (!self->is_open) return backlog_open_if_ready(self);
    backlog_horizon_advance(self);
    if (!self->has_changed) return;
    self->has_changed = false;
    self->events->changed(self->context);
}

// EVENTS OF THE TOPIC

static void on_delivery(struct broker_consumer *consumer, const struct broker_delivery *delivery) {
    struct broker_backlog *self = backlog_of(consumer);
    struct broker_traffic *out = broker_traffic_of(&self->subscription->out, self->topic);
    broker_traffic_sampled(out)->subscription.taken = self->held ? self->held : &self->taken.count;
    backlog_intake_add(self, delivery);
}

static bool is_full(const struct broker_consumer *consumer) {
    return backlog_intake_is_full(backlog_of(consumer));
}

static void on_consumer_closed(struct broker_consumer *consumer) {
    backlog_fail(backlog_of(consumer), RT_ECLOSED);
    topic_leave(backlog_of(consumer));
}

static const struct broker_consumer_events consumer_events = {
    .deliver = on_delivery, .is_full = is_full, .closed = on_consumer_closed};

// A stream has no consumer that a closing topic would notify, so it checks here.
static void on_topic_changed(struct broker_watcher *watcher) {
    struct broker_backlog *self = rt_container_of(watcher, struct broker_backlog, watcher);
    if (backlog_is_stream(self) && self->topic->state != BROKER_TOPIC_READY)
        backlog_fail(self, RT_ECLOSED);
    backlog_mark_changed(self);
}

// OPENING

static void on_open_timeout(struct rt_timer *timer) {
    backlog_wake(rt_container_of(timer, struct broker_backlog, timeout));
}

static void on_opening_flushed(struct broker_backlog_op *op, rt_err err) {
    rt_container_of(op, struct broker_backlog, opening_flush)->may_open = !err;
}

static void topic_join(struct broker_backlog *self, struct broker_topic *topic) {
    self->topic = topic;
    broker_topic_hold(topic);
    broker_watcher_add(topic, &self->watcher);
}

static void subscription_join(struct broker_backlog *self, struct broker_subscription *subscription,
                              bool is_new) {
    if (subscription->type != BROKER_SUB_SHARED) broker_subscription_disconnect(subscription);
    rt_err err = broker_subscription_join(subscription, &self->consumer, BROKER_SUB_SHARED);
    if (err) return backlog_fail(self, err);
    self->subscription = subscription;
    topic_join(self, subscription->topic);
    rt_timer_after(&self->timeout, COUNTER_TIMEOUT_MS * RT_NS_PER_MS);
    self->may_open = !backlog_checkpoint_load(self, is_new);
    if (!self->may_open) broker_backlog_flush(self, &self->opening_flush);
}

static void on_backlog_placed(struct backlog_placing *placing, rt_err err) {
    struct broker_backlog *self = placing->context;
    backlog_operation_end(self);
    if (self->is_closing) return;
    if (err == RT_EEXIST) return self->events->occupied(self->context);
    if (err) return backlog_fail(self, err);
    if (backlog_is_stream(self))
        topic_join(self, placing->placed);
    else
        subscription_join(self, placing->subscription, placing->is_new);
    backlog_placing_free(placing);
    self->placing = NULL;
}

static void placing_start(struct broker_backlog *self) {
    self->operations++;
    backlog_placing_start(self->placing);
}

void broker_backlog_replace_occupant(struct broker_backlog *backlog) {
    backlog->placing->dead_id = backlog->placing->found_id;
    placing_start(backlog);
}

struct broker_backlog *broker_backlog_open(struct broker_service *service,
                                           const struct broker_backlog_options *options) {
    struct broker_backlog *self = RT_NEW(struct broker_backlog);
    *self = (struct broker_backlog){.service = service,
                                    .loop = service->loop,
                                    .cache = options->cache,
                                    .held = options->held,
                                    .events = options->events,
                                    .context = options->context,
                                    .placing = backlog_placing_new(service, options->topic),
                                    .consumer = {.events = &consumer_events,
                                                 .name = RT_BYTES_LITERAL("queue"),
                                                 .party = {.address = "", .client = "geminga"},
                                                 .takes_any_schema = true,
                                                 .reads_any_form = true},
                                    .watcher.changed = on_topic_changed,
                                    .counter.needs_bytes = options->needs_bytes,
                                    .counter.needs_count = options->needs_count,
                                    .horizon.is_kept = options->keeps_horizon,
                                    .opening_flush.done = on_opening_flushed};
    broker_service_ref(service);
    rt_flush_init(&self->advance, on_backlog_woken, "backlog.advance");
    rt_timer_init(&self->timeout, self->loop, on_open_timeout, "backlog.timeout");
    backlog_counter_init(self);
    backlog_checkpoint_init(self);
    backlog_horizon_init(self);
    backlog_intake_init(self);
    backlog_appends_init(self);
    if (options->stream) broker_backlog_set_limits(self, *options->stream);
    rt_buf_append(&self->placing->limits, rt_bytes_of(self->stream.limits));
    self->placing->queue_id = options->queue_id;
    self->placing->priority_max = options->priority_max;
    rt_buf_append(&self->placing->source, options->source);
    self->placing->done = on_backlog_placed;
    self->placing->context = self;
    placing_start(self);
    return self;
}
