#include "broker/parts/replication/positions/terminated.h"

#include "broker/catalog/policies/standby.h"
#include "broker/parts/replication/positions/group_state.h"
#include "broker/parts/replication/positions/lacks.h"
#include "broker/parts/replication/settling.h"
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

// The standby may have missed the creation or a reset of the subscription, or trimmed its backlog.
// So it must not accept producers after a switch either.
const char *replication_terminated_objection(const struct broker_topic *topic, bool is_of_switch) {
    if (topic->settings.standby == BROKER_STANDBY_FOLLOWS || !replication_is_terminated(topic) ||
        !replication_has_partners(topic))
        return NULL;
    bool has_any = false;
    for (const struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (!replication_position_travels(at) ||
            (at->is_mirror && broker_mirror_is_of_log_start(at)))
            continue;
        has_any = true;
        if (broker_subscription_backlog(at))
            return "a cluster has terminated it, so no positions travel; consume or skip its "
                   "backlogs in the active cluster";
    }
    if (!is_of_switch || !has_any || replication_is_terminated_there(topic)) return NULL;
    return "it is terminated, but the standby has not said so of its copy; terminate it in both "
           "clusters once its messages have arrived";
}
