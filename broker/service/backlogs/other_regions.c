// The decisions that a replicated queue leaves to its copies in other clusters.
#include "broker/features/replication/queue_copies.h"
#include "broker/service/backlogs/state.h"

void broker_backlog_mark_has_clients(struct broker_backlog *backlog) {
    backlog->has_clients = true;
}

bool broker_backlog_is_judged_elsewhere(const struct broker_backlog *backlog,
                                        const struct broker_backlog_message *message) {
    const struct broker_topic *topic = backlog->topic;
    return topic && topic->settings.replicates &&
           queue_copies_reach_origin(topic, message->parts->metadata, backlog->has_clients);
}

rt_err broker_backlog_check_sender(struct broker_backlog *backlog, struct rt_bytes cluster,
                                   const char *partition, struct rt_bytes entry) {
    return backlog->topic ? queue_copies_check_sender(backlog->topic, cluster, partition, entry)
                          : RT_EAGAIN;
}

bool broker_backlog_report_unused(struct broker_backlog *backlog, bool is_unused, bool asks) {
    if (!backlog->topic) return false;
    queue_copies_set_unused(backlog->topic, is_unused);
    return is_unused && asks && queue_copies_are_unused(backlog->topic);
}
