// Which entries of a topic a replicator sends. See docs/protocols/pulsar-geo-replication.md, 4.2.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_PARTS_REPLICATION_ENTRY_SIGHT_H
#define GEMINGA_BROKER_PARTS_REPLICATION_ENTRY_SIGHT_H

#include "broker/parts/replication/replicator.h"

// Transactions may hold the entry back or have aborted it. Fills `facts` and the version of its
// schema, and gives markers that came from the replicator's cluster to its on_marker.
enum broker_sight replication_entry_sight(struct broker_replicator *self,
                                          const struct managed_entry *entry,
                                          struct broker_entry_facts *facts,
                                          struct rt_bytes *schema);
// Returns a reference to the entry in Pulsar's form, without deleted and compacted messages, and
// makes `facts` those of the result. It is empty if no message is left.
struct rt_slice replication_entry_copy(const struct broker_replicator *self,
                                       const struct managed_entry *entry,
                                       struct broker_entry_facts *facts);

#endif
