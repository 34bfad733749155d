// A promoted cluster may lack subscriptions: it is new or restored, or they were made in the last
// moment. It would trim their messages as soon as the former cluster has them. So when it first
// reaches that cluster, it asks for the names of its subscriptions, and trims nothing until it has
// created the missing ones. The question is repeated, since a refill or a kill can drop the answer.
#include <stdlib.h>

#include "broker/parts/replication/positions/lacks.h"
#include "broker/parts/replication/positions/state.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/topic/standby_record.h"
#include "runtime/backoff.h"
#include "runtime/log.h"

// Of the replicator's cursor: the epoch of the last promotion, negative until the answer.
#define CALLED "geminga.rollCall"

enum { WARNING_CALLS = 7 };  // about a minute
static const struct rt_backoff pauses = {.first_ms = 2000, .max_ms = 16000};

static int64_t called_of(const struct broker_subscription *partner) {
    int64_t called = 0;
    if (partner) (void)managed_cursor_number(partner->cursor, CALLED, &called);
    return called;
}

static const struct broker_subscription *partner_of(const struct positions *self) {
    const struct broker_topic *topic = self->part.topic;
    return topic->settings.standby ? replication_partner_cursor(topic) : NULL;
}

void roll_call_begin(struct positions *self) {
    const struct broker_subscription *partner = partner_of(self);
    if (!partner) return;
    const struct broker_standby *record = broker_topic_standby(self->part.topic);
    const int64_t open = -(int64_t)record->epoch;
    if (record->forced_epoch != record->epoch || llabs(called_of(partner)) == -open) return;
    managed_cursor_set_number(partner->cursor, CALLED, &open);
    self->roll_calls = 0;
    self->roll_call_ns = 0;
    roll_call_run(self);
}

bool roll_call_is_open(const struct positions *self) {
    return called_of(partner_of(self)) < 0;
}

void roll_call_run(struct positions *self) {
    const uint64_t now_ns = rt_loop_now(self->part.topic->loop);
    if (!roll_call_is_open(self)) return;
    positions_tick_later(self);
    if (self->part.topic->state != BROKER_TOPIC_READY || now_ns < self->roll_call_ns ||
        !positions_have_partner(self))
        return;
    if (++self->roll_calls == WARNING_CALLS)
        rt_log_warn("broker",
                    "nothing is trimmed until the other cluster has named its subscriptions; "
                    "see 'geminga region status' there topic=%s",
                    self->part.topic->full);
    self->roll_call_ns =
        now_ns + rt_backoff_ns(pauses, self->roll_calls, rt_loop_random(self->part.topic->loop));
    report_add(&self->report, &(struct report_item){REPORT_ROLL_CALL,
                                                    .id = (uint64_t)-called_of(partner_of(self))});
    reporter_send(self);
}

// The names and their end are in one report, so the other cluster gets all of them or none.
void roll_call_answer(struct positions *self, uint64_t epoch) {
    struct report_writer answer = {0};
    reporter_send(self);
    reporter_name_all(self->part.topic, &answer);
    report_add(&answer, &(struct report_item){REPORT_ROLL, .id = epoch});
    positions_answer(self, &answer);
}

void roll_call_answer_unasked(struct positions *self) {
    const struct broker_standby *record = broker_topic_standby(self->part.topic);
    if (record && record->forced_epoch == record->epoch) roll_call_answer(self, record->epoch);
}

// The answer of a terminated topic can come before the question.
void roll_call_end(struct positions *self, uint64_t epoch) {
    const struct broker_subscription *partner = partner_of(self);
    const struct broker_standby *record = broker_topic_standby(self->part.topic);
    const int64_t done = (int64_t)epoch;
    if (!partner || done <= 0) return;
    if (called_of(partner) == -done || (record && record->forced_epoch == epoch))
        managed_cursor_set_number(partner->cursor, CALLED, &done);
}
