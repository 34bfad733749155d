// Replicated subscriptions: keeps the position of subscriptions up to date in other clusters, so
// that consumers can go on there. See docs/protocols/pulsar-geo-replication.md, 9.
//
// From time to time this cluster asks all others where their copy of the topic ends. The replies
// form a snapshot, whose local position is that of the last reply. Once a subscription has consumed
// up to there, each other cluster is told to acknowledge up to the position in its reply. With more
// than one other cluster there are two rounds, because messages between those clusters may be in
// flight.
//
// A position includes the date of its ledger. A cluster that was restored or reinstalled may get a
// position that its log never had; such a position acknowledges nothing. A subscription is
// announced before it has a position, so that the other clusters create it and keep their messages.
//
// No snapshot is made while this cluster has lost messages that another one still has.
//
// Snapshots carry only the mark-delete position, and only if replication runs in both directions.
// Clusters that run Geminga 0.4 get that position, and much more, from reports instead of updates
// (positions/).
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_REPLICATED_SUBSCRIPTIONS_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_REPLICATED_SUBSCRIPTIONS_H

#include "broker/config/config.h"
#include "broker/features/replication/markers.h"
#include "broker/features/replication/replication.h"

struct replicated_subscriptions;

// As broker_subscription_replicate, but only marks its cursor. Returns false if nothing has
// changed.
bool replicated_subscription_mark(struct broker_subscription *subscription);

// `config` NULL: Pulsar's defaults.
struct replicated_subscriptions *replicated_subscriptions_new(struct broker_topic *topic,
                                                              const struct broker_config *config);
// To be called regularly. `clusters`: those that have to answer. `is_connected`: all replicators
// are connected. Returns false if there is nothing to do until something is published.
bool replicated_subscriptions_tick(struct replicated_subscriptions *self,
                                   const struct rt_bytes *clusters, size_t count,
                                   bool is_connected);
// Called when a replicator has read a marker that came from its cluster.
void replicated_subscriptions_on_marker(struct replicated_subscriptions *self, const char *cluster,
                                        const struct managed_entry *entry,
                                        const struct broker_entry_facts *facts);
// Makes `clusters` create the subscription if they lack it.
void replicated_subscriptions_announce(struct replicated_subscriptions *self,
                                       const struct broker_subscription *subscription,
                                       const struct rt_bytes *clusters, size_t count);
// The next tick announces all subscriptions again.
void replicated_subscriptions_announce_again(struct replicated_subscriptions *self);
// Makes a new snapshot due, as a publish does.
void replicated_subscriptions_snapshot_again(struct replicated_subscriptions *self);
// Discards the snapshot whose replies are coming in.
void replicated_subscriptions_void_snapshot(struct replicated_subscriptions *self);
// Called when an entry is being published.
void replicated_subscriptions_on_publish(struct replicated_subscriptions *self,
                                         const struct broker_publish *publish,
                                         struct rt_bytes entry);
void replicated_subscriptions_free(struct replicated_subscriptions *self);

// FOR REPORTS

void replicated_subscriptions_report(struct replicated_subscriptions *self, struct rt_bytes report);
// Finds the last known snapshot up to `done`. Returns its local ordinal, or 0, and puts its
// positions into `marker`. They acknowledge the remote copies up to `*covered`, a slightly lower
// ordinal.
uint64_t replicated_subscriptions_snapshot(const struct replicated_subscriptions *self,
                                           uint64_t done, struct replication_marker *marker,
                                           uint64_t *covered);
// Searches the log for a snapshot (snapshot_search.h). No search may be under way.
void replicated_subscriptions_search(struct replicated_subscriptions *self, uint64_t after,
                                     uint64_t last);
bool replicated_subscriptions_is_searching(const struct replicated_subscriptions *self);
// Returns the ordinal of a position that this cluster once sent out, or 0 if its log lacks it.
uint64_t replicated_subscriptions_own_ordinal(struct replicated_subscriptions *self,
                                              struct proto_ml_position position,
                                              uint64_t ledger_ms);

#endif
