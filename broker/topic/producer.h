// Producers of a topic: how they are admitted, and how they publish. See
// docs/protocols/pulsar-broker.md, 6.
//
// ADMISSION. Only one producer at a time may have a name, and a producer may request exclusive
// access to the topic. New producers are checked at the end of the turn:
//
//   ARRIVING -> IN                          no producer conflicts with it
//   ARRIVING -> CLAIMING -> IN              it gets exclusive access
//   ARRIVING -> QUEUED -> CLAIMING -> IN    access mode WaitForExclusive
//   ARRIVING -> ASKING -> ARRIVING          conflicting producers are asked whether they live
//
// In each state it can also be refused (`refused`). A connection can die without a notice, and a
// refusal is final for most clients. So a producer is not refused because of another one until the
// client of that one has answered.
//
// A producer that gets exclusive access begins a new topic epoch. The epoch is stored in the
// topic's properties before the client is told. A producer that returns with an older epoch is
// refused for good, because another producer had exclusive access in between. A producer that
// returns with the current epoch keeps it, and is admitted before those in the queue.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_PRODUCER_H
#define GEMINGA_BROKER_TOPIC_PRODUCER_H

#include "broker/storage/log/managed.h"
#include "broker/topic/feature.h"
#include "broker/topic/stats.h"
#include "broker/types/messaging.h"
#include "broker/types/refusal.h"

// Bytes for the notes of all features (broker/topic/feature.h).
enum { BROKER_PRODUCER_NOTES = 16, BROKER_PUBLISH_NOTES = 96 };
enum { BROKER_ENTRY_HEADROOM = 64 };  // bytes of the largest broker entry metadata

struct broker_topic;
struct broker_producer;

// Callbacks run after the call that caused them has returned, except `closed` and `refused` while
// the topic closes.
struct broker_producer_events {
    void (*ready)(struct broker_producer *producer);  // it may publish
    // It waits for exclusive access; ready or refused follows.
    void (*queued)(struct broker_producer *producer);
    void (*refused)(struct broker_producer *producer, const struct broker_refusal *refusal);
    // The broker removed it; the client may connect again.
    void (*closed)(struct broker_producer *producer);
    // A publish rate limit is exceeded: stop reading from the client for this time.
    void (*throttled)(struct broker_producer *producer, uint64_t wait_ns);
    // Ask the client whether it is alive. If so, call broker_producer_lives, else
    // broker_topic_produced.
    void (*asked)(struct broker_producer *producer);
};

enum broker_producer_state {
    BROKER_PRODUCER_OUT,
    BROKER_PRODUCER_ARRIVING,
    BROKER_PRODUCER_ASKING,
    BROKER_PRODUCER_QUEUED,
    BROKER_PRODUCER_CLAIMING,
    BROKER_PRODUCER_IN
};

// Embedded in the connection's own producer.
struct broker_producer {
    const struct broker_producer_events *events;
    struct rt_bytes name;  // owned by the connection
    struct broker_party party;
    enum broker_access_mode access;
    uint64_t topic_epoch;  // in: the epoch it had before, if any; out: the topic's epoch
    bool has_topic_epoch;
    bool is_encrypted;  // the client promises to encrypt messages
    // Its messages have no common sequence ids, so they are not deduplicated.
    bool is_unnumbered;
    // It replicates a topic of another cluster. It does not count towards limits, and producers
    // with exclusive access do not conflict with it.
    bool is_replicator;
    // Each entry has its slab to itself, with BROKER_ENTRY_HEADROOM unused bytes in front.
    bool has_headroom;
    bool has_own_size_limit;  // its listener limits its messages, so `entry_size_max` applies
    bool stops_at_failure;    // no entry is stored behind a failed one, even with `is_unnumbered`
    // Its receipts name offsets, and its batches may be `sequenced` (broker/features/idempotence).
    bool needs_offsets;
    // Result: the highest sequence id that the topic has stored for this producer name, or -1.
    int64_t last_sequence;
    struct broker_topic *topic;  // private from here
    enum broker_producer_state state;
    bool has_lost;  // the producers that conflict with it are alive
    // A replicator's entry was refused, or any has failed. Later ones are not stored, because that
    // one would then count as a duplicate when it is sent again.
    bool is_stopped;
    bool is_held_back;  // some of its entries wait for a feature (BROKER_PUBLISH_WAIT)
    uint64_t notes[BROKER_PRODUCER_NOTES / 8];
    struct rt_list link;
    UT_hash_handle hh;         // in admission.named, in the states CLAIMING and IN
    struct rt_list publishes;  // struct broker_publish, in the order of sending
    struct broker_traffic *in;
    uint64_t began_ms;  // wall clock
};

// The topic's state of admission.
struct broker_admission {
    struct rt_list arriving, asking, queued;
    struct broker_producer *named;  // producers in the states CLAIMING and IN, uthash by name
    struct broker_producer *alone;  // has exclusive access, or is about to get it
    uint64_t epoch;                 // the topic epoch; valid if has_epoch
    unsigned count;                 // of `named`
    bool has_epoch, is_writing;
    struct rt_flush flush;
};

void broker_admission_init(struct broker_topic *topic);
// Reads the epoch once the managed ledger is open.
void broker_admission_load(struct broker_topic *topic);
void broker_admission_fini(struct broker_topic *topic);
// Checks waiting producers again, because what kept them waiting may have changed.
void broker_topic_admit(struct broker_topic *topic);
void broker_admission_close(struct broker_topic *topic);  // removes all producers
// Removes all producers after the topic was terminated. They learn the reason when they reconnect,
// consumers once they have acknowledged everything.
void broker_topic_terminated(struct broker_topic *topic);

// Requests admission. The caller has set the members of `producer` before last_sequence.
void broker_topic_produce(struct broker_topic *topic, struct broker_producer *producer);
void broker_topic_produced(struct broker_producer *producer);  // the producer leaves, in any state
// Frees its statistics and metadata, once it has left and its publishes have completed.
void broker_producer_fini(struct broker_producer *producer);
// The client of the producer has answered `asked`.
void broker_producer_lives(struct broker_producer *producer);

// PUBLISHING. Each publish completes exactly once, in a later turn, in the order in which the
// producer sent it, even if the producer has left. The memory of both stays valid until then.

struct broker_publish;
typedef void broker_publish_done_fn(struct broker_publish *publish, rt_err err);
struct broker_publish {
    struct proto_ml_position position;  // of the stored entry; -1:-1: a duplicate, not stored
    int64_t index;   // of its last message (broker/features/entry_metadata.h); -1: it has none
    int64_t offset;  // of its first message (broker/features/offsets); -1: it has none
    struct broker_refusal refusal;           // set with RT_EREFUSED
    broker_publish_done_fn *done;            // private from here
    const struct broker_entry_facts *facts;  // valid while features are asked about the entry
    struct broker_producer *producer;
    struct broker_topic *topic;
    struct broker_pieces *pieces;  // the split batch that the entry is part of; NULL: none
    struct broker_pieces *split;   // set with BROKER_PUBLISH_SPLIT: what replaces the entry
    struct broker_sequenced
        *sequenced;  // for broker/features/idempotence; NULL: it has no producer id
    struct managed_add add;
    struct broker_stored stored;
    uint64_t began_ns;
    uint64_t notes[BROKER_PUBLISH_NOTES / 8];
    struct rt_list link;
    struct rt_task task;
    rt_err err;
    bool is_appended;  // the managed ledger has taken it
    bool is_over;
};
// `entry` has been decoded, and `facts` is the result. RT_EREFUSED: only this message is refused.
// Any other error: the topic cannot store messages now; the producer must reconnect and send again
// all messages that did not succeed.
void broker_producer_publish(struct broker_producer *producer, struct broker_publish *publish,
                             const struct broker_entry_facts *facts, struct rt_slice entry,
                             broker_publish_done_fn *done);
// For producers of a shadow topic: the source topic has stored an entry at the position `source`.
void broker_producer_publish_copy(struct broker_producer *producer, struct broker_publish *publish,
                                  const struct broker_stored *stored,
                                  struct proto_ml_position source, broker_publish_done_fn *done);

#endif
