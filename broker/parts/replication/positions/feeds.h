// Each copy of an AMQP queue makes its own subscription of its x-pulsar-topic. That of a
// standby follows the active cluster's. Any other takes no report, since the other cluster's feed
// also acknowledges the messages that it leaves to this one.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_PARTS_REPLICATION_POSITIONS_FEEDS_H
#define GEMINGA_BROKER_PARTS_REPLICATION_POSITIONS_FEEDS_H

#include "broker/topic/subscription.h"

void replication_feed_note_consumer(struct broker_subscription *subscription);  // of any kind
// Whether it feeds a queue of this cluster, and is not just a copy.
bool replication_feeds_here(const struct broker_subscription *subscription);
// For such a one, when a report about it arrives. Returns whether the report counts.
bool replication_feed_join(struct broker_subscription *feed);
// Returns true once if it has to begin again: without the mode it has left messages to the other
// cluster, which may not have moved them yet.
bool replication_feed_take_restart(struct broker_subscription *feed);

// Returns an objection if a queue that reads the topic has not taken all up to this ordinal.
const char *replication_feeds_drain(const struct broker_topic *topic, uint64_t last);
// The same for the messages of other clusters. It may have to read entries, and is called again.
const char *replication_feeds_pass_copies(const struct broker_topic *topic);

#endif
