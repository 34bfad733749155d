// Messages of this topic that another cluster lacks. A snapshot says nothing about them, so the
// position of a subscription there must not acknowledge them here. There are two kinds, and the
// cursor of the replicator to that cluster stores where each ends:
//
// - UNSENT: messages of all other clusters from before the replication to it began.
// - LOST: its own messages, which it had sent here before it was restored or installed anew. It may
//   not have sent them to a third cluster, so these count for the positions of all clusters.
//
// A subscription that another cluster has created later does not wait for them.
// Messages that a time to live, a quota or an operator has TAKEN from the replicator
// (broker/topic/taken_range.h) hold a DeleteRecords up. Other positions pass them.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_POSITIONS_LACKS_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_POSITIONS_LACKS_H

#include "broker/topic/taken_range.h"
#include "broker/topic/topic.h"

// The producer property in which a replicator describes its log.
#define REPLICATION_LOG_PROPERTY "geminga.log"
// Appends the value of REPLICATION_LOG_PROPERTY. `offered` comes from
// replication_last_offered_position, and the unconfirmed messages begin in the ledger `backlog`.
void replication_log_describe(const struct broker_topic *topic, struct proto_ml_position offered,
                              int64_t backlog, struct rt_buf *text);

struct replication_log_ledger {
    int64_t id, entries;  // a negative id names no ledger
    uint64_t date_ms;
};

// These read a description, and advance `text`. They return false at its end, or if it is
// malformed. Pure.
bool replication_log_open(struct rt_bytes *text, struct proto_ml_position *offered);
bool replication_log_next(struct rt_bytes *text, struct replication_log_ledger *ledger);
// Returns whether the log that `text` describes has, or once had, the entry at `position`. The
// entry's ledger has a date from `earliest_ms` to `latest_ms`. Returns true if the text is
// malformed. Pure.
bool replication_log_has_position(struct rt_bytes text, struct proto_ml_position position,
                                  uint64_t earliest_ms, uint64_t latest_ms);
// Returns whether the log may have or have had this ledger, although `text` does not list it with
// that date. Pure.
bool replication_log_may_omit(struct rt_bytes text, int64_t id, uint64_t date_ms);

struct rt_bytes replication_property_of(const struct broker_producer *producer, const char *key);
// For the producer of another cluster's replicator, returns our cursor for that cluster, or NULL.
struct broker_subscription *replication_cursor_of(const struct broker_producer *producer);

// Records that a replicator's new cursor begins after the ordinal `start`.
void replication_lacks_record_start(struct broker_subscription *cursor, uint64_t start);
// Called when a replicator begins to use its cursor. A cursor of an earlier release may have no
// recorded start. Then all entries that it has passed count as unsent, except in ledgers newer than
// the cursor.
void replication_lacks_record_cursor(struct broker_subscription *cursor);
// Records that another cluster has lost messages, if its replicator's producer shows that. Returns
// the changed cursor, or NULL. Store the cursor before that producer publishes. The arguments are
// those of broker_replication_admit_producer.
struct broker_subscription *replication_lacks_record_loss(const struct broker_producer *producer,
                                                          struct proto_ml_position last,
                                                          uint64_t earliest_ms, uint64_t latest_ms);
// Called when another cluster has just created the subscription.
void replication_lacks_record_creation(struct broker_subscription *subscription);

// Returns the last ordinal at which the cluster `sender` may lack a message from the cluster
// `origin` for this subscription, or 0. An empty `origin` means any cluster.
uint64_t replication_lacks_last_ordinal(const struct broker_subscription *subscription,
                                        struct rt_bytes sender, struct rt_bytes origin);
// Returns the TAKEN range. A position must not pass this cluster's messages in it. `last` 0: none.
struct broker_taken replication_lacks_gap(const struct broker_subscription *subscription);

#endif
