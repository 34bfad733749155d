// A restored standby may have a message in its source, and lack the copy that a move has made since
// the backup. So it ignores positions until the active cluster has refilled all topics of the
// tenant, and that cluster then tells them again. The standby records of both store how far this
// has come (broker/http/standby/loading.h).
#include "broker/mirror_names.h"
#include "broker/parts/replication/positions/state.h"
#include "broker/parts/replication/replication.h"
#include "broker/parts/replication/replicator_private.h"
#include "broker/topic/standby_record.h"

// Of the replicator's cursor: the epoch and the refilled beat for which positions were told again.
#define RETOLD "geminga.refill.retold"

// Kafka's consumer groups and the log start move no messages.
static bool may_move(bool is_mirror, struct rt_bytes name) {
    const char *prefix = broker_mirror_traits(BROKER_MIRRORS_OF_ROCKETMQ)->prefix;
    return !is_mirror || rt_bytes_starts_with(name, rt_bytes_of(prefix));
}

// THE STANDBY

bool replication_awaits_refill(const struct broker_topic *topic) {
    const struct broker_standby *record =
        topic->settings.standby == BROKER_STANDBY_FOLLOWS ? broker_topic_standby(topic) : NULL;
    return record && broker_standby_awaits_refill(record);
}

// A restored active cluster lacks such copies, too. One that doubts its role may be a snapshot.
bool replication_may_lack_copies(const struct broker_topic *topic) {
    return replication_awaits_refill(topic) || topic->settings.standby == BROKER_STANDBY_ASKS;
}

bool refill_wait_holds(const struct broker_topic *topic, const struct report_item *head) {
    return replication_may_lack_copies(topic) &&
           may_move(head->subscription.class == REPORT_OF_MIRROR, head->bytes);
}

// THE ACTIVE CLUSTER

// Returns the cursor of the replicator to the standby, or NULL.
static struct broker_subscription *leading_cursor_of(const struct broker_topic *topic) {
    struct broker_subscription *at = topic->cursors;
    while (at && !(broker_replication_cluster(at) && replication_leads(at))) at = at->hh.next;
    return at;
}

// A producer from before that beat may not have noticed that its broker is gone.
const char *replication_refill_poll(struct broker_topic *topic, uint64_t resumed_beat) {
    const struct broker_subscription *cursor = leading_cursor_of(topic);
    struct broker_replicator *replicator = cursor ? broker_replicator_of(cursor) : NULL;
    if (!replicator || replicator->queue == REPLICATED_QUEUE_REFUSED ||
        replicator->queue == REPLICATED_QUEUE_UNSUPPORTED)
        return NULL;
    const struct broker_standby *record = broker_topic_standby(topic);
    if (replicator->refill.state != REFILL_OVER) return "the standby is being refilled";
    if (!replication_has_claim(cursor, replicator->confirmed)) return NULL;
    const bool is_connected = replicator->state == REPLICATOR_STARTED;
    if (is_connected && replicator->claimed.epoch == record->epoch &&
        replicator->claimed.beat > resumed_beat)
        return NULL;
    if ((is_connected || replicator->is_idle) && record->beat > resumed_beat)
        broker_replicator_renew(replicator);
    const char *trouble = broker_replicator_trouble(replicator);
    return *trouble ? trouble : "the standby has not yet said which messages it has";
}

void refill_wait_retell(struct positions *self) {
    struct broker_topic *topic = self->part.topic;
    const struct broker_standby *record =
        topic->settings.standby ? broker_topic_standby(topic) : NULL;
    const struct broker_subscription *cursor =
        record && record->refilled_beat ? leading_cursor_of(topic) : NULL;
    if (!cursor) return;
    const struct proto_ml_position due = {(int64_t)record->epoch, (int64_t)record->refilled_beat};
    if (!broker_position_compare(due, replication_cursor_position(cursor->cursor, RETOLD))) return;
    replication_cursor_position_set(cursor->cursor, RETOLD, due);
    self->handover = HANDOVER_NONE;
    for (struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (replication_position_travels(at) && may_move(at->is_mirror, rt_bytes_of(at->name)))
            traveller_start_over(traveller_get(at));
    }
}
