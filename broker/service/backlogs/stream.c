// A backlog that is a stream: its limits, its log start and its opening.
#include <stdio.h>

#include "broker/features/offsets/offsets.h"
#include "broker/service/backlogs/state.h"
#include "broker/topic/log_rules.h"

struct limits_save {
    struct managed_op op;
    struct broker_backlog *backlog;
    struct broker_topic *topic;
    char text[BACKLOG_LIMITS_SIZE];
};

struct start_search {
    struct broker_offset_query query;
    struct broker_backlog *backlog;
};

void broker_backlog_set_limits(struct broker_backlog *backlog, struct broker_stream_limits limits) {
    snprintf(backlog->stream.limits, sizeof(backlog->stream.limits), "%lld,%lld,%lld",
             (long long)limits.age_ms, (long long)limits.bytes, (long long)limits.segment_bytes);
    backlog->stream.is_saved = false;
    backlog_wake(backlog);
}

// After an error the backlog fails, and the next owner of the topic stores the limits.
static void on_limits_saved(struct managed_op *op, rt_err err) {
    struct limits_save *save = rt_container_of(op, struct limits_save, op);
    if (err) backlog_fail(save->backlog, RT_EAGAIN);
    if (!err && save->topic->state == BROKER_TOPIC_READY) broker_topic_log_rules_apply(save->topic);
    save->backlog->stream.is_saving = false;
    backlog_operation_end(save->backlog);
    broker_topic_drop(save->topic);
    rt_free(save);
}

static void limits_save(struct broker_backlog *self) {
    struct broker_topic *topic = self->topic;
    self->stream.is_saved = true;
    if (rt_bytes_equal(managed_ledger_property(topic->log, BROKER_QUEUE_STREAM_PROPERTY),
                       rt_bytes_of(self->stream.limits)))
        return broker_topic_log_rules_apply(topic);
    struct limits_save *save = RT_NEW(struct limits_save);
    save->backlog = self;
    save->topic = topic;
    memcpy(save->text, self->stream.limits, sizeof(save->text));
    self->stream.is_saving = true;
    self->operations++;
    broker_topic_hold(topic);
    managed_ledger_set_property(topic->log, &save->op,
                                RT_BYTES_LITERAL(BROKER_QUEUE_STREAM_PROPERTY),
                                rt_bytes_of(save->text), on_limits_saved);
}

// After an error the count stays too high until the log start rises again.
static void on_log_start_located(struct broker_offset_query *query, rt_err err) {
    struct start_search *search = rt_container_of(query, struct start_search, query);
    if (!err) search->backlog->stream.below_start = query->answer.ordinal;
    search->backlog->stream.is_locating = false;
    backlog_operation_end(search->backlog);
    rt_free(search);
}

void backlog_stream_locate_start(struct broker_backlog *self) {
    struct broker_offset_bounds bounds;
    if (self->stream.is_locating || self->topic->state != BROKER_TOPIC_READY ||
        !broker_offsets_bounds(self->topic, &bounds) || bounds.start <= self->stream.start)
        return;
    struct start_search *search = RT_NEW(struct start_search);
    search->backlog = self;
    search->query.query = (struct broker_offset_request){.subject = BROKER_OFFSET_TO_POSITION,
                                                         .value = bounds.start,
                                                         .reads_uncommitted = true,
                                                         .avoids_store = true};
    search->query.done = on_log_start_located;
    self->stream.start = bounds.start;
    self->stream.is_locating = true;
    self->operations++;
    broker_offsets_query(self->topic, &search->query);
}

// A stream opens only once each new entry gets its offset.
void backlog_stream_advance(struct broker_backlog *self) {
    if (!self->stream.is_saved && !self->stream.is_saving) limits_save(self);
    backlog_stream_locate_start(self);
    if (self->is_open || !broker_offsets_require(self->topic)) return;
    self->is_open = true;
    self->appends.former_last = broker_ledger_list_last(backlog_spans(self));
    self->events->opened(self->context, 0, true);
}
