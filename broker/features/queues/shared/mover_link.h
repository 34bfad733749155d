// The producer of a mover at its target. Private to the mover.
//
//   CLOSED -> OPENING -> OPEN -> CLOSING -> CLOSED
//
// After any failure the producer is closed, and the next one is opened after a pause. So the mover
// begins again with its first unconfirmed entry, and the order is kept.
//
// Loop: the topic's. After mover_link_end the topic is not used, and may be gone.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SHARED_MOVER_LINK_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SHARED_MOVER_LINK_H

#include "broker/features/queues/shared/mover.h"
#include "broker/features/replication/remote.h"
#include "broker/features/replication/schema_versions.h"

enum mover_link_state { MOVER_CLOSED, MOVER_OPENING, MOVER_OPEN, MOVER_CLOSING };

// With deduplication each ledger of the source has a producer name of its own, whose sequence ids
// are the entry ids. `ledger_ms` distinguishes the ledger from one that had the same id before a
// restore.
struct mover_series {
    int64_t ledger;
    uint64_t ledger_ms;
    struct queue_routing routing;
};

static inline bool mover_routing_equal(struct queue_routing a, struct queue_routing b) {
    return a.partitions == b.partitions && a.hashing == b.hashing;
}

enum { MOVER_REPORTED_AFTER = 3 };  // failures in a row; fewer are usual while a topic moves

struct mover_link {
    // The mover sets these before mover_link_init; the texts outlast the link.
    struct broker_topic *topic;
    const char *target, *purpose;
    const char *subscription, *target_id;  // NULL: none
    bool deduplicates, uses_mark;
    // Called when sending may have become possible, or the link has closed after mover_link_end.
    void (*changed)(struct mover_link *link);

    enum mover_link_state state;
    struct client_producer *producer;
    struct replication_schemas schemas;
    struct mover_series series;  // of the producer
    uint64_t all_failures;
    char trouble[400];  // why the last attempt has failed; empty: it has not

    struct rt_loop *loop;  // private from here
    struct replication_remote_user user;
    struct replication_peer *peer;
    struct client_producer_owner events;
    struct queue_id_query *id_query;  // NULL: none is under way
    struct rt_timer pause;
    struct rt_task closed;
    unsigned failures;  // in a row
    bool needs_schema;  // the target admits no producer without one
    bool is_ending;
};

void mover_link_init(struct mover_link *link);
// Whether an entry of this series can be sent now.
bool mover_link_is_open_for_series(const struct mover_link *link, struct mover_series series);
// Opens or replaces the producer as soon as possible; `changed` follows. No entry may be under way.
void mover_link_open(struct mover_link *link, struct mover_series series);
// Closes the producer. Its entries fail before these calls return.
void mover_link_close(struct mover_link *link);
void mover_link_fail(struct mover_link *link, const char *why);
// Called when the target has stored an entry, or nothing is left to send.
void mover_link_clear_failures(struct mover_link *link);
// Closes the link for good. mover_link_fini may follow once the state is MOVER_CLOSED.
void mover_link_end(struct mover_link *link);
void mover_link_fini(struct mover_link *link);

#endif
