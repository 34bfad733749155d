#include "broker/features/transactions/ack_leftovers.h"

#include "broker/features/transactions/ack_log.h"

struct leftover {
    struct broker_ack_log_search search;
    struct broker_ack_log log;
    struct broker_cursor_change *change;  // holds the topic
    struct broker_topic *topic;
    struct rt_buf subscription;
    rt_err err;
};

static void leftover_removal_end(struct leftover *self, rt_err err) {
    broker_cursor_creation_resume(self->change, err);
    rt_buf_fini(&self->subscription);
    rt_free(self);
}

static void on_ack_record_replayed(struct broker_ack_log *log,
                                   const struct broker_ack_record *record) {
    (void)log;
    (void)record;  // of the deleted subscription
}

// Deletes the log if it existed. A log without a recorded owner is kept; an empty separate log
// replaces it.
static void on_ack_log_opened(struct broker_ack_log *log) {
    const struct leftover *self = rt_container_of(log, struct leftover, log);
    broker_ack_log_close(log, self->search.exists);
}

static void on_ack_log_failed(struct broker_ack_log *log, rt_err err) {
    rt_container_of(log, struct leftover, log)->err = err;
    broker_ack_log_close(log, false);
}

static void on_ack_log_closed(struct broker_ack_log *log) {
    struct leftover *self = rt_container_of(log, struct leftover, log);
    rt_err err = self->err ? self->err : log->deletion_err;
    if (!err && self->search.exists && self->search.has_unclaimed)
        return broker_ack_log_search(&self->search);  // now the empty one is missing
    leftover_removal_end(self, err);
}

static void on_ack_log_search_done(struct broker_ack_log_search *search, rt_err err) {
    static const struct broker_ack_log_events events = {on_ack_record_replayed, on_ack_log_opened,
                                                        on_ack_log_closed, on_ack_log_failed};
    struct leftover *self = rt_container_of(search, struct leftover, search);
    if (err || !(search->exists || search->has_unclaimed)) return leftover_removal_end(self, err);
    self->log = (struct broker_ack_log){0};
    broker_ack_log_init(&self->log, self->topic, search->subscription, &events);
    self->log.search.avoids_unclaimed = true;
    broker_ack_log_open(&self->log, !search->exists);
}

void broker_ack_leftover_remove(struct broker_topic *topic, struct rt_bytes subscription,
                                struct broker_cursor_change *change) {
    struct leftover *self = RT_NEW(struct leftover);
    self->change = change;
    self->topic = topic;
    rt_buf_append(&self->subscription, subscription);
    rt_buf_append(&self->subscription, RT_BYTES("", 1));
    self->search =
        (struct broker_ack_log_search){.topic = topic,
                                       .subscription = (const char *)self->subscription.data,
                                       .avoids_unclaimed = true,
                                       .done = on_ack_log_search_done};
    broker_cursor_creation_delay(change);
    broker_ack_log_search(&self->search);
}
