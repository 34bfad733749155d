// Compaction: keeps the last message of each key in a ledger of its own, which consumers with
// readCompacted get instead of the older part of the log. See README.md.
//
// The cursor `__compaction` says up to where the topic was compacted, and its number
// CompactedTopicLedger which ledger has the result. Apache's brokers keep both in the same way.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_COMPACTION_COMPACTION_H
#define GEMINGA_BROKER_FEATURES_COMPACTION_COMPACTION_H

#include "broker/names/internal_clients.h"
#include "broker/features/compaction/compacted_ledger.h"
#include "broker/features/compaction/ownership.h"
#include "broker/features/compaction/run.h"
#include "broker/features/features.h"
#include "broker/types/pulsar_codes.h"

enum broker_compaction_status {
    BROKER_COMPACTION_NOT_RUN,
    BROKER_COMPACTION_RUNNING,
    BROKER_COMPACTION_SUCCESS,
    BROKER_COMPACTION_ERROR
};

// Statistics since the topic was loaded.
struct broker_compaction_stats {
    enum broker_compaction_status status;
    char error[128];                                         // of the last run; "" after a success
    uint64_t removed, succeeded_ms, failed_ms, duration_ms;  // of the last run
    double read_rate, written_rate;                          // bytes per second of the last run
    uint64_t removed_total, successes, failures;
    // A histogram of the entries' write latencies, as in struct broker_writes, and their sum.
    uint64_t latency[BROKER_WRITE_TIMES], latency_us;
    int64_t ledger;  // -1: there is no compacted ledger
    uint64_t ledger_entries, ledger_bytes;
};

struct broker_compaction {
    struct broker_feature feature;
    struct broker_subscription *cursor;  // `__compaction`; NULL: it does not exist
    struct broker_compacted *compacted;  // NULL: none, or not open
    int64_t named;                       // the ledger that the cursor names; -1: none
    uint64_t kept;                       // the stored mark-delete position of the cursor
    // The compacted ledger is being opened; the cursor is being created; its new position is being
    // stored; former ledgers are being deleted; the cursor was deleted.
    bool is_opening, is_creating, is_storing, is_cleaning, is_deleted;
    bool is_external;                       // a client has made the compaction that `run` describes
    bool replaces_log;                      // see broker_compaction_replaces_log
    struct broker_cleanup_summary summary;  // if it does
    bool is_scheduled;                      // cleanup.policy has started the run
    struct rt_timer cleanup_check;
    bool is_due;  // a run begins when nothing else is under way
    // Replies from the other clusters: the oldest that no run could use yet, and the latest.
    struct replication_settled settled[2];
    struct replication_settling *settling;  // they are being asked; NULL: not now
    bool has_asked;                         // for the run that is due
    bool has_needed_tombstone;              // the last run has kept an expired one for them
    struct broker_compaction_run *run;      // NULL: none is under way
    struct broker_ending *adoption;         // waits for the end of an external run; NULL: nothing
    struct broker_ownership_check check;
    struct broker_compacted_open open;
    struct managed_op op;
    struct broker_wait wait;  // for the cursor
    struct rt_timer retry;    // of opening the ledger
    unsigned deletions;       // of former ledgers, under way
    bool has_leftovers;       // one of them failed
    struct managed_op cleaning;
    struct broker_compaction_stats stats;
    struct rt_list queued;  // runs that wait for their turn
};

// Starts a compaction, or queues it: each loop runs one at a time. Fails with RT_EBUSY if the topic
// is being compacted, and with RT_EAGAIN if it is being closed.
rt_err broker_compaction_start(struct broker_topic *topic);
struct broker_compaction_stats broker_compaction_stats(const struct broker_topic *topic);

// Uses a compacted ledger that a client has written, with the messages up to the position `upto`.
// The cursor moves only if the ledger's metadata name this topic, and it can be opened. Fails with
// RT_EBUSY if the topic is being compacted, and with RT_EINVAL if the subscription is not
// `__compaction` or is being closed, or cleanup.policy has compacted the topic. Otherwise `ending`,
// which may be NULL, is called when the cursor is stored or the ledger was refused.
rt_err broker_compaction_adopt(struct broker_subscription *subscription, int64_t ledger,
                               struct proto_ml_position upto, struct broker_ending *ending);

// Finds the last message up to the ordinal `last` for a consumer with readCompacted, if it is in
// the compacted ledger. Returns false if the caller must look in the log. `position` is -1:-1 if
// there is no message. `index` is its index within its batch, or -1.
bool broker_compaction_find_last_message(const struct broker_topic *topic, uint64_t last,
                                         struct proto_ml_position *position, int32_t *index);

// Whether the topic was compacted by cleanup.policy. Then readers by offset get the compacted
// ledger in place of the log up to the cursor, and that part of the log is deleted.
bool broker_compaction_replaces_log(const struct broker_topic *topic);

// For a cursor that reads the compacted ledger by itself before the log: acknowledges the part of
// the log that this ledger replaces, if any.
void broker_compaction_ack_replaced_log(struct broker_subscription *subscription);

// Returns why clients and operators may neither move nor delete the subscription, or NULL.
const char *broker_compaction_refusal_reason(const struct broker_subscription *subscription);

// Whether the compacted ledger could not be opened yet.
bool broker_compaction_lacks_ledger(const struct broker_topic *topic);
// Whether the compacted ledger could not be opened yet, and has the topic's last message.
bool broker_compaction_is_unreadable(const struct broker_topic *topic);

// Returns whether the backlog since the last compaction exceeds the threshold.
bool broker_compaction_is_due(const struct broker_topic *topic);

// monitor.c. Sets how often thresholds are checked
// (brokerServiceCompactionMonitorIntervalInSeconds), and how much memory a run may use for keys.
void broker_compaction_configure(struct broker_topics *topics, uint64_t interval_s,
                                 size_t key_bytes_max);

// INTERNAL: functions that the files of this folder share.
void broker_compaction_monitor_start(struct broker_topics *topics);
void broker_compaction_monitor_stop(struct broker_common *common);
// Runs the compaction at once, or when no other is under way on this loop.
void broker_compaction_queue(struct broker_compaction *compaction);
void broker_compaction_unqueue(struct broker_compaction *compaction);  // it ended, or was cancelled
size_t broker_compaction_key_bytes(const struct broker_topics *topics);
// Checks the topic's cleanup.policy from now on, for as long as that matters.
void broker_compaction_follow_policy(struct broker_compaction *compaction);
void broker_compaction_check_policy(struct rt_timer *cleanup_check);
// Returns NULL if the topic never had a compaction.
struct broker_compaction *broker_compaction_of(const struct broker_topic *topic);
bool broker_compaction_is_dispatch_paused(const struct broker_feature *feature,
                                          const struct broker_subscription *subscription);
bool broker_compaction_try_read(struct broker_feature *feature,
                                const struct broker_subscription *subscription,
                                struct managed_read *read, managed_read_done_fn *done);
void broker_compaction_begin_turn(struct broker_compaction *self);
// Ends the run. `why` explains an error.
void broker_compaction_run_end(struct broker_compaction *self, rt_err err, const char *why);
// Opens the ledger of `run`, then stores the cursor with it.
void broker_compaction_adopt_output(struct broker_compaction *self);

#endif
