// Messages that the active cluster has and the standby does not, although no replicator has them in
// its backlog. Each side knows of another kind.
#include "broker/parts/dedup/losses.h"
#include "broker/parts/replication/positions/lacks.h"
#include "broker/parts/replication/replication.h"
#include "broker/parts/standby/standby.h"

const char *broker_standby_lack(const struct broker_topic *topic) {
    if (!topic->settings.standby || !topic->name.is_persistent) return NULL;
    if (topic->settings.standby == BROKER_STANDBY_FOLLOWS)
        return broker_dedup_has_lost(topic)
                   ? "the standby has lost messages; send them again in the active "
                     "cluster with 'geminga admin topics reset-cursor TOPIC -s "
                     "pulsar.repl.STANDBY --time 3650d'"
                   : NULL;
    for (const struct broker_subscription *at = topic->cursors; at; at = at->hh.next) {
        const char *cluster = broker_replication_cluster(at);
        if (cluster && replication_lacks_backlog(topic, cluster))
            return "a subscription has a backlog from before the replication or from before the "
                   "standby lost its data; consume or skip it in the active cluster";
    }
    return NULL;
}
