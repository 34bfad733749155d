// Numbers of a replicator's cursor in a standby namespace (broker/parts/replication/refill.h).
#ifndef GEMINGA_BROKER_TOPIC_REFILL_MARK_H
#define GEMINGA_BROKER_TOPIC_REFILL_MARK_H

// It has this one while it refills a standby. No time to live moves it then, since the messages had
// reached the standby in time.
#define BROKER_CURSOR_REFILLS "geminga.refill.state"
// The last ledger from which a time to live or a quota has taken its entries.
#define BROKER_CURSOR_EXPIRED "geminga.refill.expired"

#endif
