// Refilling a standby that has lost messages: it was installed anew or restored, or the topic was
// deleted there.
//
// The producer of the active cluster's replicator makes a claim: the last message of each cluster
// that the standby must have. A standby that lacks one refuses the producer, and says what it has.
// So no later message overtakes the lost ones, and a crash only repeats the refusal. The replicator
// then moves its cursor back. Each producer first names the subscriptions, so that the standby
// trims none of their messages.
//
// Lost messages that the standby had itself published are adopted: they are sent, and named in
// reports of positions, as if they had been published here.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_PARTS_REPLICATION_REFILL_H
#define GEMINGA_BROKER_PARTS_REPLICATION_REFILL_H

#include "broker/parts/dedup/losses.h"
#include "broker/topic/topic.h"

#define REPLICATION_CLAIM_PROPERTY "geminga.claim"

// The last message of each cluster that the standby has, by its position where it was published.
// Ledger -1: none.
struct replication_holdings {
    struct proto_ml_position of_active, of_standby;
};

// The values are stored.
enum replication_refill_state { REFILL_OVER, REFILL_IN_PART, REFILL_WHOLE };

// The latest refill, as the replicator's cursor stores it. Ledger -1: there was none.
struct replication_refill {
    enum replication_refill_state state;
    struct proto_ml_position end;  // of this log when it began
    // Entries up to `adopted` here are adopted if their position in the standby was behind `kept`.
    // `source` is that position of the last one.
    struct proto_ml_position adopted, kept, source;
};
struct replication_refill replication_refill_load(const struct broker_subscription *cursor);
// Returns the refill of any cursor of the topic, and sets its cluster. NULL there: there was none.
struct replication_refill replication_refill_find(const struct broker_topic *topic,
                                                  const char **cluster);
bool replication_refill_adopts(const struct replication_refill *refill, const char *cluster,
                               const struct managed_entry *entry,
                               const struct broker_entry_facts *facts);
// Returns the last message that the cursor's cluster has sent here.
struct broker_dedup_last replication_last_copy_of(const struct broker_subscription *cursor);

// THE ACTIVE CLUSTER. `confirmed` is the last message that the standby has confirmed.

// Whether this cluster is the active one of the topic, and the cursor's cluster is its standby.
bool replication_leads(const struct broker_subscription *cursor);
// Whether the standby must have any message.
bool replication_has_claim(const struct broker_subscription *cursor,
                           struct proto_ml_position confirmed);
void replication_claim_print(const struct broker_subscription *cursor,
                             struct proto_ml_position confirmed, struct rt_buf *text);
// Whether this is the reason of a refusal by replication_claim_refuses.
bool replication_claim_is_refused(const char *why);
// Returns false if that reason names no holdings, because the other cluster is no standby yet.
bool replication_holdings_read(const char *why, struct replication_holdings *holdings);
// Changes the numbers of the cursor. The caller moves it in the same turn.
struct replication_refill replication_refill_begin(struct broker_subscription *cursor,
                                                   struct proto_ml_position confirmed,
                                                   const struct replication_holdings *holdings);
// `is_complete`: the standby has confirmed the log up to refill->end.
void replication_refill_end(struct broker_subscription *cursor, struct replication_refill *refill,
                            bool is_complete);

// THE STANDBY

// Whether the producer of a replicator is refused for its claim. Then `why` has the reason, which
// ends with a 0.
bool replication_claim_refuses(const struct broker_topic *topic,
                               const struct broker_producer *producer, struct rt_buf *why);

#endif
