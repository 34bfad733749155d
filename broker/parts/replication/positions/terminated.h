// Terminated topics of standby namespaces. Such a topic admits the other cluster's replicator, so
// that claims are answered, and applies its reports. It drops other markers and refuses new
// messages. It stores no report of its own either: the active cluster sends them directly, once the
// standby has the whole log. A terminated standby sends only answers.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_PARTS_REPLICATION_POSITIONS_TERMINATED_H
#define GEMINGA_BROKER_PARTS_REPLICATION_POSITIONS_TERMINATED_H

#include "broker/topic/topic.h"

#define REPLICATION_TERMINATED_PROPERTY "geminga.terminated"  // of a replicator's producer

bool replication_is_terminated_here(const struct broker_topic *topic);
// False while the other cluster's replicator is not connected.
bool replication_is_terminated_there(const struct broker_topic *topic);
bool replication_is_terminated(const struct broker_topic *topic);  // in either cluster
// Returns why a handover has to wait for such a topic, or NULL.
const char *replication_terminated_objection(const struct broker_topic *topic, bool is_of_switch);
// Whether a switch waits until the terminated standby has confirmed the positions.
bool replication_terminated_hands_over(const struct broker_topic *topic);

#endif
