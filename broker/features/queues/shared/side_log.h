// A side log: records that a feature keeps beside a topic or a durable subscription, in a managed
// ledger of its own.
//
// The log is created with its first record. A property in the topic's record names it, so a topic
// without side logs reads no metadata for them. It is deleted with its topic or subscription,
// whether or not a feature has opened it, and it is never listed as a topic. Ordinals change when a
// topic is loaded again, so records have to name entries by their positions.
//
// After an error the log is opened again, with growing intervals, until it is closed. If another
// broker takes the log, the topic is closed.
//
// Loop: the topic's. Callbacks run in a later turn than the call that causes them, and may call any
// function of this header.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SHARED_SIDE_LOG_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SHARED_SIDE_LOG_H

#include "broker/storage/log/managed.h"
#include "broker/storage/log/readers/scan.h"

struct broker_side_log;
struct broker_topic;

enum { BROKER_SIDE_RECORD_MAX = 1 << 20, BROKER_SIDE_PENDING_MAX = 16 << 20 };  // bytes

struct broker_side_log_name {
    const char *kind;          // a literal of letters, such as "retries"
    const char *subscription;  // NULL: the log belongs to the topic
};

struct broker_side_log_options {
    void *context;  // for the two callbacks
    // Gets each stored record in order, before `ready`. NULL: nothing is replayed.
    void (*record)(void *context, struct proto_ml_position position, struct rt_bytes record);
    // Called once, when the replay has ended or the log does not exist yet. `has_gaps` means that
    // damaged or lost records were left out. May be NULL.
    void (*ready)(void *context, bool has_gaps);
    // Records are deleted some time after they have this age, or this many bytes of newer records
    // behind them. 0: no such limit.
    uint64_t keep_ms, keep_bytes;
};

// OPENING AND CLOSING. The topic is persistent, and its managed ledger is open.

// Whether the log was created. Reads no metadata.
bool broker_side_log_exists(const struct broker_topic *topic, struct broker_side_log_name name);
// Returns a number that tells the log from an earlier one with its name. 0: it was not created.
int64_t broker_side_log_id(const struct broker_topic *topic, struct broker_side_log_name name);
// Opens a log that the feature does not have open already. Copies name and options. Loading of the
// topic does not wait for it.
struct broker_side_log *broker_side_log_open(struct broker_topic *topic,
                                             struct broker_side_log_name name,
                                             const struct broker_side_log_options *options);
// Ends the use of the log at once: no callback follows, except for reads. Appended records are
// still stored if possible. Call it in the hook `on_topic_close` or `before_subscription_close` at
// the latest. To call it later, hold the topic; that works only if the topic is not being deleted.
// Accepts NULL.
void broker_side_log_close(struct broker_side_log *log);
// Deletes a log in the background; the feature must not have it open. Does nothing if there is
// none. The log may be opened again at once, and is empty then.
void broker_side_log_delete(struct broker_topic *topic, struct broker_side_log_name name);

// WRITING

typedef void broker_side_stored_fn(void *context, struct proto_ml_position position, rt_err err);
// Appends a copy of the record, also before the log is ready: the replay does not include it then.
// `stored` may be NULL, and is called in the order of the appends. After an error the record may be
// stored or not, and later ones may be stored. The call fails with RT_ETOOBIG, or with RT_EBUSY if
// BROKER_SIDE_PENDING_MAX bytes are not stored yet.
rt_err broker_side_log_append(struct broker_side_log *log, struct rt_bytes record,
                              broker_side_stored_fn *stored, void *context);
// Records before this position are not needed any more, for example because a snapshot begins
// there. Only whole ledgers of up to 10,000 records or 32 MiB are deleted, so a replay may begin
// earlier.
void broker_side_log_trim(struct broker_side_log *log, struct proto_ml_position first_needed);

// READING

struct broker_side_read;
typedef void broker_side_read_done_fn(struct broker_side_read *read, rt_err err);
// Reads the first record at or after `from`, and some that follow it. {0, 0} is the beginning, and
// {ledger, entry + 1} goes on behind a record. Compare the position of the first record to learn
// whether a certain one was deleted.
struct broker_side_read {
    struct proto_ml_position from;
    unsigned count_max;
    const struct managed_entry *records;  // results, valid during `done`
    unsigned count;                       // 0: there is no such record
    broker_side_read_done_fn *done;       // private from here
    struct broker_side_log *log;
    struct managed_scan scan;
    struct rt_task task;
};
// The caller owns `read` and has set its first two members. `done` is called exactly once, even if
// the log is closed meanwhile, and the topic is not freed before. Fails with RT_EAGAIN if the log
// is not ready.
void broker_side_log_read(struct broker_side_log *log, struct broker_side_read *read,
                          broker_side_read_done_fn *done);
// Returns the ledgers of the log, to count its records or to find the one before a position. NULL:
// the log is not ready, or has no record yet. Valid during this turn.
const struct broker_ledger_list *broker_side_log_spans(const struct broker_side_log *log);

#endif
