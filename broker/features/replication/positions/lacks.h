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

// The property in which a replicator's producer describes its log.
#define REPLICATION_LOG_PROPERTY "geminga.log"
// Appends the value of that property. For `offered` see replication_last_offered.
void replication_log_describe(const struct broker_topic *topic, struct proto_ml_position offered,
                              struct rt_buf *text);
// Returns whether the described log has, or once had, the entry, whose ledger is not newer than
// `latest_ms`. Returns true if the text is malformed. Pure.
bool replication_log_has(struct rt_bytes text, struct proto_ml_position position,
                         uint64_t latest_ms);

struct rt_bytes replication_property_of(const struct broker_producer *producer, const char *key);
// Returns the cursor of the cluster whose replicator this producer is, or NULL.
struct broker_subscription *replication_cursor_of(const struct broker_producer *producer);

// Records that a replicator's new cursor begins after the ordinal `start`.
void replication_lacks_record_start(struct broker_subscription *cursor, uint64_t start);
// Called when a replicator begins to use its cursor. If an earlier release has not recorded the
// cursor's start, all that it has passed counts as unsent, except for ledgers that are younger than
// the cursor.
void replication_lacks_record_cursor(struct broker_subscription *cursor);
// Records a loss that a replicator's producer reveals. Returns the changed cursor, which has to be
// stored before that producer publishes, or NULL. The arguments are those of
// broker_replication_admits.
struct broker_subscription *replication_lacks_record_loss(const struct broker_producer *producer,
                                                          struct proto_ml_position last,
                                                          uint64_t latest_ms);
// Called when another cluster has just created the subscription.
void replication_lacks_record_creation(struct broker_subscription *subscription);

// Returns the last ordinal at which the cluster `sender` may lack a message of the cluster `origin`
// for this subscription; 0: none. `origin` empty: of any cluster.
uint64_t replication_lacks_until(const struct broker_subscription *subscription,
                                 struct rt_bytes sender, struct rt_bytes origin);
// Returns the taken range whose own messages a position must not pass; last 0: none.
struct broker_taken replication_lacks_gap(const struct broker_subscription *subscription);

#endif
