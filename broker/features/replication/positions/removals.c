#include "broker/features/replication/positions/removals.h"

#include "broker/features/replication/positions/state.h"
#include "broker/storage/offload/custody.h"

#define REMOVED "geminga.removed"         // a position: the last entry that an operator has removed
#define EARLIER "geminga.removedEarlier"  // the same before the time of the removals last rose

bool replication_deletion_is_late(const struct broker_topic *topic, int64_t deleted_ms) {
    return deleted_ms < broker_namespace_sharing(&topic->topics->spaces, &topic->name).changed_ms ||
           deleted_ms < offload_custody_adopted_ms(topic->topics->storage->offload);
}

// An unreported removal must not get the time of a later removal. Its time is lowered by 1 ms
// instead: it has to change, since other clusters accept any time that they have seen before.
void replication_removal_record(struct broker_subscription *queue, uint64_t ordinal) {
    const struct proto_ml_position former = replication_cursor_position(queue->cursor, REMOVED);
    const struct proto_ml_position last =
        broker_position_of(managed_ledger_spans(queue->topic->log), ordinal);
    const bool is_told = broker_position_compare(former, replication_cursor_position(
                                                             queue->cursor, POSITIONS_TOLD)) <= 0;
    const int64_t now_ms = (int64_t)broker_stats_now_ms(queue->topic->topics);
    struct replication_group group = replication_group_load(queue);
    const bool is_further = broker_position_compare(former, last) < 0;
    if (!is_told && !is_further) return;  // a step of a purge
    if (is_told) replication_cursor_position_set(queue->cursor, EARLIER, former);
    group.moved_ms = is_told && now_ms != group.moved_ms ? now_ms : group.moved_ms - 1;
    replication_group_store(queue, &group);
    if (is_further) replication_cursor_position_set(queue->cursor, REMOVED, last);
}

bool replication_removal_admit(struct broker_subscription *queue, int64_t removed_ms) {
    struct replication_group group = replication_group_load(queue);
    if (!removed_ms || removed_ms == group.heard_ms) return true;
    if (replication_deletion_is_late(queue->topic, removed_ms)) return false;
    group.heard_ms = removed_ms;
    replication_group_store(queue, &group);
    return true;
}

// A later removal stays. The other cluster judges it after the report without a removal time.
void replication_removal_withhold(struct broker_subscription *queue, int64_t late_ms) {
    const struct proto_ml_position none = {-1, -1};
    struct replication_group group = replication_group_load(queue);
    const bool has_later = group.moved_ms > late_ms;
    const struct proto_ml_position last =
        replication_cursor_position(queue->cursor, has_later ? EARLIER : REMOVED);
    if (last.ledger >= 0)
        replication_position_withhold(
            queue, broker_ordinal_upto(managed_ledger_spans(queue->topic->log), last));
    replication_cursor_position_set(queue->cursor, EARLIER, none);
    if (!has_later) {
        group.moved_ms = 0;
        replication_cursor_position_set(queue->cursor, REMOVED, none);
        replication_group_store(queue, &group);
    }
    if (!traveller_find(queue)) return;
    traveller_repeat_report(traveller_find(queue));
    // Reports the subscription item with no removal time, since the other cluster waits for such a
    // report. An idle queue would report nothing else.
    struct report_item head = reporter_section_header(queue);
    head.subscription.moved_ms = 0;
    report_add(&positions_of(queue->topic)->report, &head);
}

// The other cluster lacked these messages when they were first reported, and a queue with withheld
// entries reports no snapshots. The new report follows the messages in the log.
void replication_removal_report_again(struct broker_topic *topic, uint64_t after) {
    if (!positions_of(topic)) return;
    for (struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (!at->cursor || replication_cursor_position(at->cursor, POSITIONS_WITHHELD).ledger < 0)
            continue;
        struct traveller *traveller = traveller_get_or_create(at);
        broker_acks_reset(&traveller->told,
                          after < traveller->told.done ? after : traveller->told.done);
        traveller->has_news |= traveller->is_active;
        positions_tick_later(positions_of(topic));
    }
}
