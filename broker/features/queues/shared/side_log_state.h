// The state of side logs, which side_log.c, side_log_io.c and side_log_table.c share.
//
// A struct broker_side_log is one use of a log: by a feature, or by a deletion. Uses of the same
// log form a queue, and each begins when the one before it has closed the managed ledger.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SHARED_SIDE_LOG_STATE_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SHARED_SIDE_LOG_STATE_H

#include "broker/features/queues/shared/side_log.h"
#include "broker/storage/log/readers/scan.h"
#include "broker/topic/topic.h"

// The key of the topic's property is PREFIX KIND, or PREFIX KIND.SUBSCRIPTION. Its value is the
// last part of the path of the log's record.
#define BROKER_SIDE_LOG_PREFIX "geminga.sideLog."

struct broker_side_logs {
    struct broker_feature feature;
    struct broker_side_log *latest;  // uthash by key: the last use of each log
};

struct broker_side_log {
    struct broker_side_logs *table;
    struct broker_topic *topic;
    UT_hash_handle hh;
    char *key;
    // The use of this log that has to end first, and the next one. NULL: none.
    struct broker_side_log *predecessor, *successor;
    struct broker_side_log_options options;
    bool is_ready;
    bool is_closed;    // no feature uses it: it holds the topic, and ends as soon as possible
    bool deletes;      // the use is a deletion
    bool is_deleted;   // the record of the managed ledger is gone
    bool is_damaged;   // that record cannot be decoded, so the log has to be replaced
    bool is_lost;      // another broker has opened the log
    bool has_failed;   // an operation has failed since the use was closed
    bool has_gaps;     // the replay has left records out
    bool is_busy;      // an operation of the union below is under way
    bool is_trimming;  // `trim` is under way
    struct managed_ledger *ledger;  // NULL: not open
    struct managed_events events;
    uint64_t replayed;      // ordinal of the last record that was replayed
    uint64_t unneeded;      // records up to this ordinal are to be trimmed; 0: none
    struct rt_list queued;  // appends that wait until the log is open and replayed
    size_t pending_bytes;   // of all appends that have not completed
    unsigned operations;    // appends and reads that the managed ledger has
    // For a deletion of the log: the cursor changes that wait for its first attempt, or NULL.
    struct broker_cursor_change *cursor_deletion, *cursor_creation;
    struct rt_buf id;  // the property's value while it is being stored
    unsigned failures;  // in a row
    struct rt_timer retry;
    struct rt_flush run;
    struct managed_op trim;
    union {
        struct managed_open open;
        struct managed_scan scan;
        struct managed_op op;
        struct rt_task closed;
    };
};

// side_log_io.c
// Gives the queued appends to the managed ledger, or lets them fail.
void broker_side_log_queue_send(struct broker_side_log *log);
void broker_side_log_queue_fail(struct broker_side_log *log, rt_err err);
// Starts to delete the ledgers that are not needed any more, or that the options do not keep.
void broker_side_log_trim_start(struct broker_side_log *log);

// side_log.c
// Adds a use of the log with this key behind the earlier ones.
struct broker_side_log *broker_side_log_new(struct broker_side_logs *table, struct rt_bytes key);
// Stops the callbacks of this use. The topic waits until the use has ended.
void broker_side_log_detach(struct broker_side_log *log);

#endif
