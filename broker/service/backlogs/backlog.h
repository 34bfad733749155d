// The messages of a queue in a topic of its own. A message is
//
//   [delayed] -> ready -> taken -> acknowledged
//
// A taken message becomes ready again only at the next owner of the topic.
//
// A backlog may be a stream. Its messages are then never taken: any number of replays (replay.h)
// read them, and its limits remove them. It appends, counts and closes, and has no other calls.
//
// No event or completion runs within a call. Each operation completes once, before `closed`. All
// calls are harmless after the backlog was lost.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_SERVICE_BACKLOGS_BACKLOG_H
#define GEMINGA_BROKER_SERVICE_BACKLOGS_BACKLOG_H

#include "broker/service/handles/message.h"
#include "broker/service/service.h"
#include "broker/topic/log_rules.h"
#include "proto/pulsar/managed_ledger.h"
#include "proto/pulsar/pulsar.h"

struct broker_backlog;

enum { BROKER_BACKLOG_PRIORITY_MAX = 31, BROKER_BACKLOG_INDEX_BITS = 21 };

// Identifies a message, whichever broker owns the topic. The last two members fit into
// BROKER_BACKLOG_INDEX_BITS.
struct broker_backlog_id {
    struct proto_ml_position position;  // of a chunked message: that of its last chunk
    // In a batch: the index of the message. Otherwise the distance to its first chunk, in entries.
    uint32_t index;
    uint32_t batch_size;  // 0: the entry has one message
};

// All memory is borrowed.
struct broker_backlog_message {
    struct broker_backlog_id id;
    // NULL if a backlog has appended the message, which is then `entry` with these `parts`.
    const struct broker_message *decoded;
    struct rt_slice entry;
    const struct proto_pulsar_entry *parts;
    uint32_t failures;
    bool
        was_delivered;  // an earlier owner or another region may have taken it, or it may be a copy
};

struct broker_backlog_events {
    // `note` is the last stored value of broker_backlog_set_note. `is_exact` means that the backlog
    // is new, or was closed cleanly.
    void (*opened)(void *context, int64_t note, bool is_exact);
    // Called while opening if the topic has the id of another queue. The caller finds out, from
    // state that is newer than this event, whether its own queue still exists. It then calls
    // broker_backlog_replace_occupant or closes the backlog.
    void (*occupied)(void *context);
    // Called once for each append, in their order. RT_EREFUSED means that this entry alone was not
    // stored. After other errors it may be stored, and the backlog is lost.
    void (*appended)(void *context, void *tag, rt_err err);
    void (*changed)(void *context);  // the first message or the counts may have changed
    void (*lost)(void *context, rt_err err);
    void (*closed)(void *context);  // the backlog's memory is gone
};

// Batches that were read again for their taken messages. All backlogs of a loop share one cache and
// its limit. It is empty when they have closed.
struct broker_backlog_cache {  // private
    struct rt_list idle;       // the least recently used section comes first
    size_t bytes;
    struct rt_timer expiry;
};
void broker_backlog_cache_init(struct broker_backlog_cache *cache, struct rt_loop *loop);

struct broker_backlog_options {
    const struct broker_stream_limits *stream;  // NULL: it is a queue
    struct rt_bytes topic;                      // a valid full name; copied
    struct rt_bytes source;  // the topic whose messages are copied into it, or empty; copied
    uint64_t queue_id;
    // Entries name their priority in `queue.priority`, or above BROKER_BACKLOG_PRIORITY_MAX in the
    // envelope of AMQP.
    uint8_t priority_max;
    bool needs_bytes;  // see struct broker_backlog_counts
    bool needs_count;  // entries in tiered storage do not stay `unsure`
    // Stores how far messages may have been taken (horizon.c). Without it, all messages have
    // `was_delivered` set after a crash.
    bool keeps_horizon;
    // How many taken messages are at clients, for statistics; read until `closed`. NULL: all.
    const uint64_t *held;
    struct broker_backlog_cache *cache;
    const struct broker_backlog_events *events;
    void *context;
};

// Creates the topic and the subscription if necessary. `opened` or `lost` follows.
struct broker_backlog *broker_backlog_open(struct broker_service *service,
                                           const struct broker_backlog_options *options);
void broker_backlog_replace_occupant(
    struct broker_backlog *backlog);  // deletes the other queue's messages
void broker_backlog_close(struct broker_backlog *backlog);
// Changes the limits of a stream. They are stored with the topic, and hold on any broker.
void broker_backlog_set_limits(struct broker_backlog *backlog, struct broker_stream_limits limits);
// Sets a number that is stored soon, and again when the backlog ends.
void broker_backlog_set_note(struct broker_backlog *backlog, int64_t note);
// How often a seek has brought acknowledged messages back.
uint32_t broker_backlog_rewind_count(const struct broker_backlog *backlog);

// APPENDING

enum broker_backlog_attempt {
    BROKER_BACKLOG_FIRST,
    // The entry is dropped if it is stored already, and marked as a copy if that is not known.
    BROKER_BACKLOG_REPEAT,
    BROKER_BACKLOG_COPY,   // the same, but always marked: another publisher may have stored it
    BROKER_BACKLOG_PROBE,  // it succeeds if it is known to be stored, and is refused otherwise
    BROKER_BACKLOG_UNSURE  // it is dropped if an earlier owner is known to have stored it
};

// The producer name of an appended entry is this prefix and the publisher in hexadecimal digits.
#define BROKER_BACKLOG_PRODUCER_PREFIX "geminga.own.amqp-"
enum { BROKER_BACKLOG_NAME_SIZE = sizeof(BROKER_BACKLOG_PRODUCER_PREFIX) - 1 + 16 };
struct rt_bytes broker_backlog_producer_name(uint64_t publisher,
                                             char memory[BROKER_BACKLOG_NAME_SIZE]);

// An entry appended with `is_urgent` has this property. Unless it is delayed, it overtakes older
// entries in two turns out of three.
#define BROKER_BACKLOG_URGENT_PROPERTY "geminga.urgent"

// The entry of a message with an identity has it in this property, in hexadecimal digits.
#define BROKER_BACKLOG_IDENTITY_PROPERTY "geminga.identity"

struct broker_backlog_origin {
    uint64_t publisher;  // Its sequence ids rise in steps of 1.
    // A hash that names the message for all its publishers; 0: none. The entry is dropped if one
    // with this identity is known to be stored.
    uint64_t identity;
    enum broker_backlog_attempt attempt;
    bool is_moved;  // It leaves another topic of the tenant, so a full tenant may store it.
};

// Takes over the entry: one uncompressed, unnumbered message. `appended` gets the tag.
void broker_backlog_append(struct broker_backlog *backlog, struct rt_slice entry,
                           struct broker_backlog_origin origin, bool is_urgent, void *tag);

// TAKING

struct broker_backlog_counts {
    uint64_t ready, delayed;
    // This many of `ready` are unread entries, which may be chunks, aborted or delayed messages.
    uint64_t unsure;
    // The payload bytes of ready messages that had no delay. With `needs_bytes` it is exact, or too
    // low while entries are being counted. Otherwise it may be an estimate.
    uint64_t ready_bytes;
    // Rises when taken messages are acknowledged from outside the backlog, and so stop being taken.
    uint64_t withdrawals;
    // Set if the counts may omit messages: those behind an open transaction or acknowledged by one,
    // in a batch that is still being counted, or in chunks.
    bool has_withheld;
    bool may_have_more;  // though `ready` is 0, a peek may find a message that it has to read first
    // The counts are partial, since entries are being counted after a load or a change by others.
    bool is_recounting;
    // Entries in tiered storage are not read for the counts, or counting takes too long.
    bool is_estimate;
    uint64_t end;  // for broker_backlog_has_counted
    // What an estimate adds to `ready` and `ready_bytes`. No limit may be applied to these.
    int64_t correction;
    uint64_t missing_bytes;
};
struct broker_backlog_counts broker_backlog_counts(struct broker_backlog *backlog);
// Returns whether the counts cover the entries that were stored when they had this `end`, or are an
// estimate. If not, `changed` follows when they do, or become one.
bool broker_backlog_has_counted(struct broker_backlog *backlog, uint64_t end);
// Returns true if the counts may be too low for a limit, since entries are being counted; `changed`
// follows then. Returns false if the count stalls, as at an unreadable entry or through restarts.
bool broker_backlog_awaits_count(struct broker_backlog *backlog);
void broker_backlog_set_needs(struct broker_backlog *backlog, bool needs_bytes, bool needs_count);

// Returns the oldest ready message of the highest priority, valid until the next call. If it
// returns NULL, `changed` follows when there may be one.
const struct broker_backlog_message *broker_backlog_peek(struct broker_backlog *backlog);
void broker_backlog_release(struct broker_backlog *backlog);  // gives back what was read ahead
// Must precede each take of a backlog with `keeps_horizon`. If it returns false, `changed` follows.
bool broker_backlog_may_take(struct broker_backlog *backlog, struct broker_backlog_id id);
void broker_backlog_take(struct broker_backlog *backlog);  // what the last peek has returned
// Takes a message without reading it. Returns false if it is not ready.
bool broker_backlog_claim(struct broker_backlog *backlog, struct broker_backlog_id id);
bool broker_backlog_is_taken(const struct broker_backlog *backlog, struct broker_backlog_id id);
// Records that an unacknowledged message has come back at least `count` times. Returns the highest
// count.
uint32_t broker_backlog_raise_failures(struct broker_backlog *backlog, struct broker_backlog_id id,
                                       uint32_t count);
// These two ignore a message that is not taken.
void broker_backlog_ack(struct broker_backlog *backlog, struct broker_backlog_id id);
// Attaches a number to a message until it is acknowledged. After a clean close, the next owner gets
// the oldest marks.
void broker_backlog_set_mark(struct broker_backlog *backlog, struct broker_backlog_id id,
                             int64_t mark);
// Stores the marks soon, and keeps storing them until none is left, so that they outlast a crash.
void broker_backlog_keep_marks(struct broker_backlog *backlog);
// `visit` may claim and acknowledge its message.
typedef void broker_backlog_mark_fn(void *context, struct broker_backlog_id id, int64_t mark);
void broker_backlog_visit_marks(struct broker_backlog *backlog, broker_backlog_mark_fn *visit,
                                void *context);

// OTHER REGIONS. The messages and acknowledgements of a queue are replicated with its topic. What
// a queue does by itself has to happen in one region only.

// broker_backlog_is_judged_elsewhere() tells whether another region decides if the message has
// expired or exceeds a limit. The message's own region decides until it counts as lost, which
// happens sooner after broker_backlog_mark_has_clients().
void broker_backlog_mark_has_clients(struct broker_backlog *backlog);
bool broker_backlog_is_judged_elsewhere(const struct broker_backlog *backlog,
                                        const struct broker_backlog_message *message);
// As queue_copies_check_sender (broker/features/replication/queue_copies.h).
rt_err broker_backlog_check_sender(struct broker_backlog *backlog, struct rt_bytes cluster,
                                   const char *partition, struct rt_bytes entry);
// For a queue that deletes itself when it is not used. With `asks` it returns whether the queue is
// unused in all regions; if not, the caller asks again at `changed`, and after some seconds.
bool broker_backlog_report_unused(struct broker_backlog *backlog, bool is_unused, bool asks);

// OPERATIONS

struct broker_backlog_op {
    void (*done)(struct broker_backlog_op *op, rt_err err);
    const struct broker_backlog_message *message;  // result of a fetch, valid during `done`
    uint64_t purged;                               // result of a purge
};
// Reads a taken message. Fails with RT_ENOTFOUND if it is gone for good.
void broker_backlog_fetch(struct broker_backlog *backlog, struct broker_backlog_id id,
                          struct broker_backlog_op *op);
// Copies a taken message to the queue's dead-letter topic, and leaves it taken. `reason` is a
// static word. Returns false, and starts nothing, if the topic's settings say to drop the message.
bool broker_backlog_park(struct broker_backlog *backlog, struct broker_backlog_id id,
                         const char *reason, struct broker_backlog_op *op);
// Completes when the acknowledgements so far are stored.
void broker_backlog_flush(struct broker_backlog *backlog, struct broker_backlog_op *op);
// Stores the topic's current end, before an empty queue is deleted. If the topic has later entries
// when the queue is removed (removal.h), the topic is kept. The next opening forgets the stored
// end.
void broker_backlog_store_end_position(struct broker_backlog *backlog,
                                       struct broker_backlog_op *op);
// Acknowledges all ready messages, and flushes. No message can be taken meanwhile. It fails, and
// removes nothing, if an entry that may be delayed cannot be read.
void broker_backlog_purge(struct broker_backlog *backlog, struct broker_backlog_op *op);

#endif
