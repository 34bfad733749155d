// Which entries a replicator sends, and how. See docs/protocols/pulsar-geo-replication.md, 4.2.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_ENTRY_DECISION_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_ENTRY_DECISION_H

#include "broker/features/replication/replicator.h"

// Decides whether to send the entry; transactions may hold it back or have aborted it. Fills the
// version of its schema, and gives markers that came from the replicator's cluster to its
// on_marker.
enum broker_dispatch_decision replication_entry_decision(struct broker_replicator *self,
                                                         const struct managed_entry *entry,
                                                         const struct broker_entry_facts *facts,
                                                         struct rt_bytes *schema);

// Returns a reference to the entry, without deleted and compacted messages, and
// makes `facts` those of the result. It is empty if no message is left. `keeps_form`: a Kafka
// batch is not converted to Pulsar's form.
struct rt_slice replication_entry_copy(const struct broker_replicator *self,
                                       const struct managed_entry *entry, bool keeps_form,
                                       struct broker_entry_facts *facts);
// Returns the creation time of the entry's ledger. A replicator in doubt (copy_doubt.h) uses the
// current time, so that the other cluster takes the entry as newer than all it has.
uint64_t replication_entry_date_ms(const struct broker_replicator *self,
                                   const struct managed_entry *entry);
// Adds fields to the copy that let the other cluster tell its own data loss from an ordinary new
// connection.
void replication_entry_history_add(const struct broker_replicator *self, struct client_entry *copy);

#endif
