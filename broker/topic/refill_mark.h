// The cursor of a replicator has this number while it refills a standby
// (broker/parts/replication/refill.h). No time to live moves it then, since the messages had
// reached the standby in time.
#ifndef GEMINGA_BROKER_TOPIC_REFILL_MARK_H
#define GEMINGA_BROKER_TOPIC_REFILL_MARK_H

#define BROKER_CURSOR_REFILLS "geminga.refill.state"

#endif
