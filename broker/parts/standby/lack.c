// Messages that the active cluster has and the standby does not, although no replicator has them in
// its backlog. The standby has later ones, so a refill would change their order. Each side knows of
// another kind.
#include "broker/catalog/policies/standby.h"
#include "broker/own_names.h"
#include "broker/parts/dedup/losses.h"
#include "broker/parts/replication/positions/lacks.h"
#include "broker/parts/replication/replication.h"
#include "broker/parts/standby/standby.h"
#include "broker/topic/log_rules.h"

#define REMEDY \
    "save what only the standby has, then delete the topic (all partitions) there with --force"

static const char *cursor_lack(const struct broker_subscription *cursor) {
    const struct broker_topic *topic = cursor->topic;
    const struct broker_retention retention = broker_topic_retention(topic);
    struct broker_replication_view view;
    if (broker_replication_view(cursor, &view) && view.is_refilling) return NULL;
    if (replication_lacks_records(cursor->topic))
        return "the standby has deleted records that this cluster has; delete them here with "
               "Kafka's DeleteRecords, or " REMEDY;
    const bool retains =
        retention.ms && retention.bytes && replication_lacks_older(cursor).ledger >= 0;
    const enum replication_lack lack =
        retains ? REPLICATION_LACKS : replication_lacks_backlog(topic);
    if (lack && replication_lacks_verify(cursor))
        return "the standby is being asked whether it has the oldest messages";
    if (retains) return "it retains messages from before the replication; " REMEDY;
    if (lack == REPLICATION_LACKS)
        return "a subscription has a backlog that the standby lacks; consume or skip it in the "
               "active cluster, or " REMEDY;
    return lack ? "its backlog is being searched for messages that the standby lacks" : NULL;
}

const char *broker_standby_lack(const struct broker_topic *topic) {
    if (!topic->settings.standby || !topic->name.is_persistent) return NULL;
    if (topic->settings.standby == BROKER_STANDBY_FOLLOWS)
        return broker_dedup_has_lost(topic)
                   ? "the standby has lost messages in front of later ones; " REMEDY
                   : NULL;
    const struct broker_subscription *cursor = replication_partner_cursor(topic);
    return cursor ? cursor_lack(cursor) : NULL;
}

const char *broker_standby_surplus(const struct broker_topic *topic) {
    if (topic->settings.standby != BROKER_STANDBY_FOLLOWS) return NULL;
    const struct broker_subscription *cursor = replication_partner_cursor(topic);
    if (cursor && replication_compacted_is_owed(cursor))
        return "it has compacted messages that the active cluster lacks; switch to this cluster, "
               "and they are sent";
    if (replication_lacks_backlog(topic) != REPLICATION_LACKS) return NULL;
    return "a subscription has a backlog that the active cluster lacks; consume it here, or switch "
           "to this cluster";
}

const char *broker_standby_tell_subscriptions(struct broker_topic *topic) {
    const enum broker_standby_role role = topic->settings.standby;
    if (broker_standby_exempts(&topic->name) || broker_topic_is_internal(&topic->name)) return NULL;
    if (role != BROKER_STANDBY_ACTIVE && role != BROKER_STANDBY_FOLLOWS)
        return "its broker has not yet read the standby record";
    return replication_positions_tell(topic);
}
