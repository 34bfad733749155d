// What a replicated queue leaves to its copies in other clusters.
#include "broker/parts/replication/positions/moves.h"
#include "broker/parts/replication/queue_copies.h"
#include "broker/service/backlogs/state.h"

enum broker_standby_role broker_backlog_role(const struct broker_backlog *backlog) {
    return backlog->topic ? backlog->topic->settings.standby : BROKER_STANDBY_OFF;
}

void broker_backlog_note_client(struct broker_backlog *backlog) {
    backlog->has_clients = true;
}

bool broker_backlog_is_judged_elsewhere(const struct broker_backlog *backlog,
                                        const struct broker_backlog_message *message) {
    const struct broker_topic *topic = backlog->topic;
    if (!topic) return false;
    if (topic->settings.standby) return broker_settings_are_passive(&topic->settings);
    return topic->settings.replicates &&
           queue_copies_reach_origin(topic, message->parts->metadata, backlog->has_clients);
}

void broker_backlog_note_move(struct broker_backlog *backlog, struct rt_bytes target) {
    if (backlog->topic && backlog->subscription)
        replication_move_note(backlog->subscription, target);
}

bool broker_backlog_moves_have_arrived(struct broker_backlog *backlog, bool asks) {
    return backlog->topic &&
           (!backlog->subscription || replication_moves_have_arrived(backlog->subscription, asks));
}

rt_err broker_backlog_check_sender(struct broker_backlog *backlog, struct rt_bytes cluster,
                                   const char *partition, struct rt_bytes entry) {
    return backlog->topic ? queue_copies_check_sender(backlog->topic, cluster, partition, entry)
                          : RT_EAGAIN;
}

bool broker_backlog_feed_rests(const struct broker_backlog *backlog, struct rt_bytes source) {
    return backlog->topic && queue_copies_feed_rests(backlog->topic, source);
}

bool broker_backlog_note_unused(struct broker_backlog *backlog, bool is_unused, bool asks) {
    if (!backlog->topic) return false;
    queue_copies_set_unused(backlog->topic, is_unused);
    return is_unused && asks && queue_copies_are_unused(backlog->topic);
}
