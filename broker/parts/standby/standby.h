// What a topic does in a standby namespace, and how it answers the questions of a switch.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_PARTS_STANDBY_STANDBY_H
#define GEMINGA_BROKER_PARTS_STANDBY_STANDBY_H

#include "broker/topic/topic.h"

enum broker_standby_check {
    BROKER_STANDBY_OPEN,       // producers are not refused for good
    BROKER_STANDBY_NEAR,       // replication works, and its backlog is small
    BROKER_STANDBY_CONNECTED,  // each replicator with a backlog has its producer
    BROKER_STANDBY_FED,        // AMQP's queues have read the messages of the other cluster
    // Producers are stopped, and the other cluster has their messages, or TOPIC-unsent does.
    BROKER_STANDBY_SENT,
    BROKER_STANDBY_SETTLED  // the same, and positions and all other state have travelled
};
// Returns why the topic fails the check, for operators; NULL: it passes. Valid in this turn.
const char *broker_standby_objection(struct broker_topic *topic, enum broker_standby_check check);

// Returns which messages the standby lacks beyond the replicator's backlog, and the remedy, for
// operators; NULL: this cluster knows of none.
const char *broker_standby_lack(const struct broker_topic *topic);
// The same on a standby, for messages that the active cluster lacks. It holds no switch up.
const char *broker_standby_surplus(const struct broker_topic *topic);
// Once the mode is on: returns why the other cluster has not stored the state of the subscriptions
// yet; NULL: it has.
const char *broker_standby_tell_subscriptions(struct broker_topic *topic);

// BROKER_SIGHT_SKIPPED: the entry is in an unsent tail. BROKER_SIGHT_WAITS: that is being stored.
enum broker_sight broker_standby_sight(const struct broker_topic *topic,
                                       const struct managed_entry *entry,
                                       const struct broker_entry_facts *facts);
// Whether the entry lies in an unsent tail, or behind it in a ledger from before it was found.
bool broker_standby_tail_covers(const struct broker_topic *topic, uint64_t ordinal);
// Counts all tails that the topic ever had. When it changes, more entries may be hidden.
uint64_t broker_standby_tails_found(const struct broker_topic *topic);
// Returns the first ordinal of an unsent tail that TOPIC-unsent lacks; 0: none. `*trouble`: why
// copying stands still, valid in this turn; "": it does not.
uint64_t broker_standby_first_uncopied(const struct broker_topic *topic, const char **trouble);
// Whether there may be one, by the record of a topic that is not loaded.
bool broker_standby_has_uncopied(const struct proto_ml_info *stored);

// Returns the last entry at the latest forced promotion of this cluster, as "LEDGER:ENTRY", and
// " MOST/LEAST" for each torn transaction. Empty: there was none, or it is not stored yet.
struct rt_bytes broker_standby_end(const struct broker_topic *topic);

#endif
