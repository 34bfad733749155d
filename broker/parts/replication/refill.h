// What becomes of messages that the other cluster of a standby namespace has lost: it was installed
// anew or restored, or the topic was deleted there.
//
// The producer of a replicator makes a claim: the last message of each cluster that the other one
// must have. A cluster that lacks one refuses the producer, and says what it has. So no later
// message overtakes the lost ones, and a crash only repeats the refusal. The replicator then moves
// its cursor back, and sends them again. The role of the receiver decides the rest: a standby
// stores them, and an active cluster refuses them, so that they become an unsent tail (../standby).
//
// The active cluster claims with each producer, which first names the subscriptions, so that the
// standby trims none of their messages. The standby claims once after each forced promotion, and
// when a broker of the active cluster has started and shows a loss: its disks may be a snapshot.
// It gets no holdings from a cluster that is in doubt of its role.
//
// A cluster that starts from a snapshot uses positions again. So wherever positions of its own
// messages are compared, the dates of their ledgers are, too.
//
// Lost messages that the other cluster had itself published are adopted: they are sent, and named
// in reports of positions, as if they had been published here. Its next message would hide that
// loss, so its replicator is refused until the claim is answered. It remembers the answer, because
// a restore makes this cluster forget the adoption.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_PARTS_REPLICATION_REFILL_H
#define GEMINGA_BROKER_PARTS_REPLICATION_REFILL_H

#include "broker/parts/dedup/losses.h"
#include "broker/parts/replication/policy.h"
#include "broker/topic/topic.h"

#define REPLICATION_CLAIM_PROPERTY "geminga.claim"
#define REPLICATION_RUN_PROPERTY "geminga.run"  // when the producer's broker has started
// The property with the unsent tails of a topic (../standby). Its replicators take it along.
#define UNSENT_PROPERTY "geminga.unsent"
// Refusals of a replicator's producer.
#define REPLICATION_FORGOT_TAILS \
    REPLICATION_TAG_CLAIM "Your cluster has lost the record of its unsent messages"
#define REPLICATION_UNANSWERED                                                                \
    REPLICATION_TAG_CLAIM                                                                     \
    "This cluster first finds out which messages your cluster has lost. No action is needed " \
    "unless the namespace shows 'restored': then promote"

// The last message of each cluster that the other one has, by its position where it was published.
// Ledger -1: none.
struct replication_holdings {
    struct proto_ml_position ours, theirs;  // as the claiming cluster sees them
    uint64_t ours_ms, theirs_ms;            // the dates of those ledgers; 0: not known
};

// One loss of the other cluster's own messages. Their copies up to `end` here are adopted if their
// position there was behind `kept`, or their ledger there is newer than `kept_ms`.
struct replication_adoption {
    struct proto_ml_position end, kept;
    uint64_t source_ms;  // the latest date of their ledgers there
    uint64_t kept_ms;    // the same of the messages up to `kept`; 0: not known
};
enum { REPLICATION_ADOPTIONS_MAX = 4 };
struct replication_adoptions {
    struct replication_adoption items[REPLICATION_ADOPTIONS_MAX];  // oldest first
    size_t count;
};
// `holdings` are those after a loss, and `last` is the last copy here, in a log that ends at `end`.
// Pure.
void replication_adoptions_renew(struct replication_adoptions *adoptions,
                                 const struct replication_holdings *holdings,
                                 struct broker_dedup_last last, struct proto_ml_position end);
bool replication_adoptions_have(const struct replication_adoptions *adoptions, const char *cluster,
                                const struct managed_entry *entry,
                                const struct broker_entry_facts *facts);

// The values are stored.
enum replication_refill_state { REFILL_OVER, REFILL_IN_PART, REFILL_WHOLE };

// The latest refill, as the replicator's cursor stores it. Ledger -1: there was none.
struct replication_refill {
    enum replication_refill_state state;
    struct proto_ml_position end;     // of this log when it began
    struct proto_ml_position source;  // of the last adopted message, in the other cluster
    struct replication_adoptions adoptions;
};
struct replication_refill replication_refill_load(const struct broker_subscription *cursor);
// Returns the refill of any cursor of the topic, and sets its cluster. NULL there: there was none.
struct replication_refill replication_refill_find(const struct broker_topic *topic,
                                                  const char **cluster);
static inline bool replication_refill_adopts(const struct replication_refill *refill,
                                             const char *cluster, const struct managed_entry *entry,
                                             const struct broker_entry_facts *facts) {
    return replication_adoptions_have(&refill->adoptions, cluster, entry, facts);
}
// Appends the key of the property that keeps the tails of `cluster` in another one, and returns it.
const char *replication_kept_tails_key(const char *cluster, struct rt_buf *key);
// Returns the last message that the cursor's cluster has sent here.
struct broker_dedup_last replication_last_copy_of(const struct broker_subscription *cursor);
// The same without the adopted messages: the last message of its own that it must have.
struct broker_dedup_last replication_last_kept_of(const struct broker_subscription *cursor);
// Takes a ledger and an entry from the front of a list of numbers, such as a claim.
bool replication_position_take(struct rt_bytes *text, struct proto_ml_position *position);

// THE CLUSTER THAT CLAIMS. `confirmed` is the last message that the other one has confirmed.

// Whether this cluster is the active one of the topic, and the cursor's cluster is its standby.
bool replication_leads(const struct broker_subscription *cursor);
// Returns the epoch in which the cursor's cluster was promoted by force, if it has not accepted a
// claim since; otherwise 0.
uint64_t replication_unchecked_epoch(const struct broker_subscription *cursor);
void replication_epoch_note_checked(struct broker_subscription *cursor, uint64_t epoch);
// The promoted cluster has refused the compacted message at this position. Only entries of the log
// can be set aside, so this cluster claims it when it is the active one again.
void replication_compacted_owe(struct broker_subscription *cursor,
                               struct proto_ml_position position);
bool replication_compacted_is_owed(const struct broker_subscription *cursor);
// Whether the producer, which is of the cursor's cluster, shows a loss that is not adopted.
bool replication_loss_is_new(const struct broker_subscription *cursor,
                             const struct broker_producer *producer);
// In a standby: whether the producer is of the active cluster, and shows that it has lost messages
// of either cluster.
bool replication_active_has_lost(const struct broker_subscription *cursor,
                                 const struct broker_producer *producer,
                                 struct proto_ml_position confirmed);
// Whether the other cluster must have any message.
bool replication_has_claim(const struct broker_subscription *cursor,
                           struct proto_ml_position confirmed);
// What this log had when a claim was made. The answer says nothing of copies that arrive later.
struct replication_claimed {
    struct broker_dedup_last copy;  // the last one
    struct proto_ml_position end;
    uint64_t epoch, beat;  // of the standby record
};
struct replication_claimed replication_claim_print(const struct broker_subscription *cursor,
                                                   struct proto_ml_position confirmed,
                                                   struct rt_buf *text);
// Whether this is the reason of a refusal by replication_claim_refuses, or one of those above.
bool replication_claim_is_refused(const char *why);
// Returns false if that reason names no holdings, because the other cluster lacks the record.
bool replication_holdings_read(const char *why, struct replication_holdings *holdings);
// Returns the end of the entries of this log that the holdings cover.
struct proto_ml_position replication_last_held(const struct broker_subscription *cursor,
                                               const struct replication_holdings *holdings);
// Changes the numbers of the cursor. The caller moves it in the same turn.
struct replication_refill replication_refill_begin(struct broker_subscription *cursor,
                                                   const struct replication_claimed *claimed,
                                                   const struct replication_holdings *holdings);
// The cursor has passed refill->end.
void replication_refill_end(struct broker_subscription *cursor, struct replication_refill *refill);

// THE CLUSTER THAT ANSWERS

// Notes which messages of its own this cluster has lost, if the claim of the producer shows new
// ones. Returns true then, and the cursor of that producer's cluster has to be stored.
bool replication_claim_note_loss(struct broker_subscription *cursor,
                                 const struct broker_producer *producer);
// Whether the producer of a replicator is refused for its claim. Then `why` has the reason, which
// ends with a 0.
bool replication_claim_refuses(const struct broker_topic *topic,
                               const struct broker_producer *producer, struct rt_buf *why);

#endif
