// A replicator: sends the entries of one topic to one other cluster. It reads them at its cursor,
// pulsar.repl.<cluster>, and acknowledges each one when the other cluster has stored it. See
// docs/protocols/pulsar-geo-replication.md, 3 and 4.
//
//   WAITING   for the client of the cluster, for the next attempt, or for an entry (is_idle)
//   PREPARING the topic is looked up in the other cluster, and created if it is missing
//   STARTING  the producer is being created in the other cluster
//   STARTED   entries are sent
//   STOPPING  the producer is being closed
//
// After any failure of an entry or of the connection the producer is closed, since the other
// cluster may have changed: its topic and schemas are looked at again. The next producer begins
// with the first unacknowledged entry, so the order is kept, and the other cluster drops what it
// has stored.
//
// An entry that was never sent cannot be a copy. If the other cluster says so, it compares with the
// positions of a former log of this cluster. Then the entry stays unacknowledged, and no such
// receipt is believed until an entry was stored (doubts_copies).
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_REPLICATOR_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_REPLICATOR_H

#include "broker/features/replication/compacted_backlog.h"
#include "broker/features/replication/remote.h"
#include "broker/features/replication/remote_topic.h"
#include "broker/features/replication/schema_versions.h"
#include "broker/features/replication/standstill.h"
#include "broker/topic/taken_range.h"

enum replicator_state {
    REPLICATOR_WAITING,
    REPLICATOR_PREPARING,
    REPLICATOR_STARTING,
    REPLICATOR_STARTED,
    REPLICATOR_STOPPING
};

// What the last attempt has shown about the other cluster's copy of a queue (queue_copies.h).
enum replicated_queue {
    REPLICATED_QUEUE_UNREFUSED,   // it is there, or nothing is known
    REPLICATED_QUEUE_MISSING,     // it has not arrived there, or another queue has its name
    REPLICATED_QUEUE_REFUSED,     // that cluster takes no queues of this namespace
    REPLICATED_QUEUE_UNSUPPORTED  // its broker is Apache's, or older than 0.4
};

struct broker_replicator {
    struct rt_list link;  // of the topic's replicators
    struct broker_topic *topic;
    struct rt_loop *loop;
    char *cluster;  // the remote one
    enum replicator_state state;
    bool is_closing, holds_topic;
    bool is_idle;                        // has no producer, because there is nothing to send
    uint64_t busy_ns;                    // when it had something to send last
    struct broker_subscription *cursor;  // NULL: not open, or closed with the topic
    struct broker_rate_limit limit;
    struct broker_rate sent;
    unsigned queue_size;  // maximum of in_flight, unless the entries are small

    // Gets markers of replicated subscriptions that came from the remote cluster.
    void (*on_marker)(struct broker_replicator *self, const struct managed_entry *entry,
                      const struct broker_entry_facts *facts);

    // Called when the other cluster accepts entries again. It may have lost data meanwhile.
    void (*on_recovery)(struct broker_replicator *self);

    struct replication_remote_user user;
    struct replication_peer *peer;  // set from PREPARING to STOPPING
    struct replication_remote_topic preparing;
    struct client_producer *producer;
    struct replication_schemas schemas;
    struct client_producer_owner events;
    struct rt_task stopped;
    struct rt_timer timer;  // the next attempt, or the end of a pause of a rate limit
    struct replication_standstill standstill;
    struct rt_timer timeout;             // while it waits for the other cluster
    uint64_t progress_ns;                // since when it does
    bool needs_schema;                   // the other cluster admits no producer without one
    bool doubts_copies;                  // stored with the cursor
    struct proto_ml_position confirmed;  // its last confirmed message; ledger -1: none
    int64_t sending_ledger;              // REPLICATION_SENDING_LEDGER; -1: none
    bool has_resumed;                    // this producer has sent a message
    bool is_from_start;                  // it began with the first entry of the topic
    uint64_t offered;                    // entries after this ordinal were never sent
    uint64_t passed;        // markers up to this ordinal are over, though the cursor was reset
    struct replication_compacted_backlog compacted;
    uint64_t last_expired;               // the last message that was too old for this producer
    struct {                        // entries that were taken from its backlog
        struct broker_taken range;  // is stored with the cursor, unless `is_storing`
        struct managed_op op;
        bool is_storing;
        uint64_t grace_ns;  // until this time the replicator itself lets no message expire
    } taken;

    uint64_t next;             // the first ordinal that was not read yet
    struct managed_read read;  // entries that were read and are to be sent
    unsigned read_at;          // the next of them
    bool is_reading, has_entries;
    bool is_stale;  // the read under way is for a former producer: its entries are dropped
    unsigned in_flight;
    size_t in_flight_bytes;
    uint64_t dropped;      // entries of a non-persistent topic
    struct rt_list sends;  // struct replicated_send, oldest first
    struct rt_flush flush;
    uint64_t connected_ms;  // wall clock; 0: not connected
    uint64_t queue_id;      // of the topic's queue; 0: it has none
    enum replicated_queue queue;
};

// Starts as soon as the cursor is set with broker_replicator_begin.
struct broker_replicator *broker_replicator_new(struct broker_topic *topic,
                                                struct replication_remotes *remotes,
                                                const char *cluster);
void broker_replicator_begin(struct broker_replicator *self, struct broker_subscription *cursor);
void broker_replicator_wake(struct broker_replicator *self);    // there are new entries
void broker_replicator_rewind(struct broker_replicator *self);  // its cursor was reset
// Sets the rate limit. If it is higher, a replicator that waits under the former limit goes on
// sooner.
void broker_replicator_set_limit(struct broker_replicator *self,
                                 const struct broker_rate_limit *limit);
// Called when the topic may have gained or lost a queue.
void broker_replicator_follow_topic(struct broker_replicator *self);
// Replaces the producer at once. A queue's id can be sent only when a producer is created.
void broker_replicator_restart(struct broker_replicator *self);
// Replicates an entry of a non-persistent topic, or drops it if it cannot be sent at once.
void broker_replicator_forward(struct broker_replicator *self,
                               const struct broker_entry_facts *facts, struct rt_slice entry);
// Closes the producer if there was nothing to send for `idle_ns`. The next entry creates another
// one.
void broker_replicator_stop_if_idle(struct broker_replicator *self, uint64_t idle_ns);
// Whether the remote broker understands the protocol additions of Geminga 0.4. False unless the
// state is STARTED. The next producer may reach an older broker, so check when an entry is sent,
// not when it is stored.
static inline bool broker_replicator_has_additions(const struct broker_replicator *self) {
    return self->state == REPLICATOR_STARTED && client_producer_replication_level(self->producer);
}
// Age of the oldest entry that is in flight, or was read and waits to be sent; 0: there is none.
uint64_t broker_replicator_delay_s(const struct broker_replicator *self);
const char *broker_replicator_stall_reason(const struct broker_replicator *self);  // "": none
// Stops sending and using the cursor; the replicator frees itself later. Pending reads hold the
// topic. The closing producer does not, since closing takes long if the other cluster is
// unreachable.
void broker_replicator_close(struct broker_replicator *self);

#endif
