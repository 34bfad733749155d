#include "broker/parts/replication/positions/terminated.h"

#include "broker/catalog/policies/standby.h"
#include "broker/parts/replication/markers.h"
#include "broker/parts/replication/positions/group_state.h"
#include "broker/parts/replication/positions/lacks.h"
#include "broker/parts/replication/positions/state.h"
#include "broker/parts/replication/replicated_subscriptions.h"
#include "broker/parts/replication/replicator_private.h"
#include "broker/topic/marker_entry.h"
#include "broker/topic/mirror.h"

bool replication_is_terminated_here(const struct broker_topic *topic) {
    return topic->settings.standby && topic->log && managed_ledger_is_terminated(topic->log);
}

bool replication_is_terminated_there(const struct broker_topic *topic) {
    if (!topic->settings.standby) return false;
    rt_list_each (node, &topic->producers) {
        const struct broker_producer *at = rt_container_of(node, struct broker_producer, link);
        if (at->is_replicator && replication_property_of(at, REPLICATION_TERMINATED_PROPERTY).size)
            return true;
    }
    return false;
}

bool replication_is_terminated(const struct broker_topic *topic) {
    return replication_is_terminated_here(topic) || replication_is_terminated_there(topic);
}

// REPORTS

static struct broker_replicator *replicator_of(const struct broker_topic *topic) {
    const struct broker_subscription *partner = replication_partner_cursor(topic);
    return partner ? broker_replicator_of(partner) : NULL;
}

// A report must not overtake an entry of the log.
bool terminated_can_send(const struct positions *self) {
    const struct broker_topic *topic = self->part.topic;
    const struct broker_replicator *replicator = replicator_of(topic);
    return topic->state == BROKER_TOPIC_READY &&
           managed_ledger_stored(topic->log)->has_terminated && replicator &&
           replicator->state == REPLICATOR_STARTED && broker_replicator_has_additions(replicator) &&
           !replicator_has_backlog(replicator) && replicator_has_room(replicator);
}

static void report_note_lost(struct positions *self) {
    self->has_retold = false;
    self->was_interrupted = true;
}

// No report follows a lost one, which may have had the start of a subscription.
static void terminated_send(struct positions *self, const struct report_writer *report) {
    struct broker_topic *topic = self->part.topic;
    struct rt_buf entry = {0};
    if (!self->has_retold || !terminated_can_send(self)) {
        report_note_lost(self);
        return;
    }
    broker_marker_entry_encode(REPLICATION_REPORT, rt_buf_bytes(&report->bytes), RT_BYTES(NULL, 0),
                               broker_stats_now_ms(topic->topics), &entry);
    if (replicator_report_send(replicator_of(topic), &entry)) report_note_lost(self);
}

static void report_write(struct positions *self, const struct report_writer *report) {
    if (replication_is_terminated_here(self->part.topic))
        terminated_send(self, report);
    else
        replicated_subscriptions_report(self->snapshots, rt_buf_bytes(&report->bytes));
}

// A terminated standby keeps its positions to itself, which can only repeat messages.
void positions_report(struct positions *self, struct report_writer *report) {
    const struct broker_topic *topic = self->part.topic;
    if (!report->bytes.size) return;
    if (!replication_is_terminated_here(topic) || topic->settings.standby != BROKER_STANDBY_FOLLOWS)
        report_write(self, report);
    report_writer_fini(report);
}

void positions_answer(struct positions *self, struct report_writer *answer) {
    report_write(self, answer);
    report_writer_fini(answer);
}

// SWITCHES

// A report that is not stored wakes no idle replicator.
bool replication_terminated_hands_over(const struct broker_topic *topic) {
    const struct broker_replicator *replicator = replicator_of(topic);
    return topic->settings.standby != BROKER_STANDBY_FOLLOWS && replicator &&
           !replicator->is_idle && replication_is_terminated_there(topic);
}

// Markers do not count, since a handover writes some itself. An entry counts until it is read.
static bool may_owe_message(const struct broker_subscription *subscription) {
    const struct broker_topic *topic = subscription->topic;
    struct positions *self = positions_of(topic);
    if (!broker_subscription_backlog(subscription)) return false;
    if (!self || topic->state != BROKER_TOPIC_READY) return true;
    const struct broker_acks *acks = broker_subscription_acks(subscription);
    const uint64_t last = broker_ledger_list_last(managed_ledger_spans(topic->log));
    struct origin_run run;
    for (uint64_t at = broker_acks_next_open(acks, acks->done + 1); at <= last;
         at = broker_acks_next_open(acks, run.last + 1)) {
        if (!origins_find(&self->origins, at, &run)) {
            origins_read(&self->origins, at);
            return true;
        }
        if (run.kind != ORIGIN_VOID) return true;
    }
    return false;
}

// The standby may have missed the creation or a reset of the subscription, or trimmed its backlog.
// So it must not accept producers after a switch either.
const char *replication_terminated_objection(const struct broker_topic *topic, bool is_of_switch) {
    if (topic->settings.standby == BROKER_STANDBY_FOLLOWS || !replication_is_terminated(topic) ||
        !replication_partner_cursor(topic))
        return NULL;
    bool has_any = false;
    for (const struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (!replication_position_travels(at) ||
            (at->is_mirror && broker_mirror_is_of_log_start(at)))
            continue;
        has_any = true;
        if (may_owe_message(at))
            return "a cluster has terminated it, so positions may not arrive; consume or skip its "
                   "backlogs in the active cluster";
    }
    if (!is_of_switch || !has_any || replication_is_terminated_there(topic)) return NULL;
    return "it is terminated, but the standby has not said so of its copy; terminate it in both "
           "clusters once its messages have arrived";
}
