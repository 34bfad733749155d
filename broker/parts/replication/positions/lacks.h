// Messages of this topic that another cluster lacks. A snapshot says nothing about them, so the
// position of a subscription there must not acknowledge them here. There are two kinds, and the
// cursor of the replicator to that cluster stores where each ends:
//
// - UNSENT: messages of all other clusters from before the replication to it began.
// - LOST: its own messages, which it had sent here before it was restored or installed anew. It may
//   not have sent them to a third cluster, so these count for the positions of all clusters.
//
// A subscription that another cluster has created later does not wait for them.
//
// In a standby namespace a subscription also stores where its MISSED messages end: the other
// cluster had trimmed them when it created its copy of the subscription, or put it back for a reset
// or a promotion (starts.c).
//
// Messages that a time to live, a quota or an operator has TAKEN from the replicator
// (broker/topic/refill_mark.h) hold a switch up, and a DeleteRecords unless standby mode was on.
// Other positions pass them, or each promotion would bring them back.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_PARTS_REPLICATION_POSITIONS_LACKS_H
#define GEMINGA_BROKER_PARTS_REPLICATION_POSITIONS_LACKS_H

#include "broker/topic/refill_mark.h"
#include "broker/topic/topic.h"

struct proto_ml_position replication_log_end(const struct broker_topic *topic);

// The property of a replicator's producer by which it says what its log has.
#define REPLICATION_LOG_PROPERTY "geminga.log"
// Appends its value. `offered`: see replication_last_offered.
// `confirmed_ms`: see replication_confirmed_date.
void replication_log_describe(const struct broker_topic *topic, struct proto_ml_position offered,
                              uint64_t confirmed_ms, struct rt_buf *text);
// Whether the described log has, or once had, the entry. `latest_ms`: no ledger is meant that is
// newer. True if the text is malformed. Pure.
bool replication_log_has(struct rt_bytes text, struct proto_ml_position position,
                         uint64_t latest_ms);
// Whether the log has never had a ledger as new as `latest_ms`, except such as began later. Then it
// is of an earlier snapshot, and its positions say nothing. False if that is not known. Pure.
bool replication_log_is_older(struct rt_bytes text, uint64_t latest_ms);

// The property by which it says where its log ended when it last began a refill (../refill.h). It
// takes no snapshot from before, so reports have to name those entries.
#define REPLICATION_REFILL_PROPERTY "geminga.refill"
void replication_refill_describe(struct proto_ml_position end, struct rt_buf *text);
void replication_lacks_note_producer(const struct broker_producer *producer);  // stores it
bool replication_refuses_position(const struct broker_topic *topic, struct rt_bytes cluster,
                                  struct proto_ml_position position);  // in that cluster's log

// Takes a number, and the space behind it, from the front of such a text.
bool replication_number_take(struct rt_bytes *text, int64_t *number);
struct rt_bytes replication_property_of(const struct broker_producer *producer, const char *key);
// Returns the cursor of the cluster whose replicator this producer is, or NULL.
struct broker_subscription *replication_cursor_of(const struct broker_producer *producer);
// The same for a producer that may have left the topic, as when its entry is stored.
struct broker_subscription *replication_cursor_in(const struct broker_topic *topic,
                                                  const struct broker_producer *producer);

// The new cursor of a replicator begins behind this ordinal.
void replication_lacks_note_start(struct broker_subscription *cursor, uint64_t start);
// A replicator begins to use its cursor. An earlier release has not noted where that began. Then
// all that it has passed counts as unsent, but for the ledgers that are younger than the cursor.
void replication_lacks_note_cursor(struct broker_subscription *cursor);
// Whether that guess stands, and its end: the standby has all those messages, or lacks some.
bool replication_lacks_is_guess(const struct broker_subscription *cursor);
void replication_lacks_note_tally(const struct broker_subscription *cursor, bool has_all);
// In the active cluster: has the standby verify the guess (tally.c). Returns false if there is
// none.
bool replication_lacks_verify(const struct broker_subscription *cursor);
// Returns the cursor that has got a new loss from the producer of a replicator, or NULL. It has to
// be stored before that producer publishes. The arguments are those of broker_replication_admits.
struct broker_subscription *replication_lacks_note_loss(const struct broker_producer *producer,
                                                        struct proto_ml_position last,
                                                        uint64_t latest_ms);
// The cursor's cluster has lost messages of its own, up to this position in its former log.
void replication_lacks_note_lost(struct broker_subscription *cursor, struct proto_ml_position last);
// A refill (../refill.h) has brought the cursor's cluster its own messages up to `adopted`, and
// with `is_whole` also those from before the replication.
void replication_lacks_note_refill(struct broker_subscription *cursor, bool is_whole,
                                   struct proto_ml_position adopted);
// A refill has brought the other cluster the messages of both, so its subscriptions miss none.
void replication_lacks_note_all_sent(const struct broker_topic *topic);
// Another cluster has just created the subscription.
void replication_lacks_note_birth(struct broker_subscription *subscription);
// Another cluster has just put the subscription at the start of the log, or may have a namesake.
void replication_start_note(struct broker_subscription *subscription);
// The subscription's copy in the other cluster never had this entry.
void replication_lacks_note_missed(struct broker_subscription *subscription, uint64_t ordinal);

// Tells the state of all subscriptions, with their starts. Returns why the other cluster has not
// stored it yet, and is called again then; NULL: it has.
const char *replication_positions_tell(struct broker_topic *topic);

// Returns the last entry from before the replication to the cursor's cluster. Ledger -1: the log
// has none.
struct proto_ml_position replication_lacks_older(const struct broker_subscription *cursor);
// Returns the last entry that was taken from the cursor. Ledger -1: no travelling subscription has
// such an entry in its backlog.
struct proto_ml_position replication_lacks_taken(const struct broker_subscription *cursor);
// Whether the log has messages of the cursor's cluster which that cluster has lost.
bool replication_lacks_own(const struct broker_subscription *cursor);
// Returns the last ordinal at which the cluster `sender` may lack a message of the cluster `origin`
// for this subscription; 0: none. `origin` empty: of any cluster.
uint64_t replication_lacks_until(const struct broker_subscription *subscription,
                                 struct rt_bytes sender, struct rt_bytes origin);
// Returns the taken range whose own messages a position must not pass; last 0: none.
struct broker_taken replication_lacks_gap(const struct broker_subscription *subscription);
// Returns the cursor of the other cluster of a standby namespace, or NULL.
const struct broker_subscription *replication_partner_cursor(const struct broker_topic *topic);
// Whether that cluster may have other Kafka offsets for messages that are older than the offsets.
bool replication_lacks_offsets(const struct broker_topic *topic);

// In the active cluster: whether it has records that the other one has deleted by a DeleteRecords
// from before it was deposed, or from the time in which it did not know that.
bool replication_lacks_records(struct broker_topic *topic);

enum replication_lack { REPLICATION_HAS_ALL, REPLICATION_MAY_LACK, REPLICATION_LACKS };
// Whether that cluster lacks a message that a travelling subscription has not acknowledged.
// REPLICATION_MAY_LACK: entries are being read, and a later call knows.
enum replication_lack replication_lacks_backlog(const struct broker_topic *topic);

#endif
