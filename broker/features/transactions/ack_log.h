// The log of a subscription's transactional acknowledgements, if it has any. As in Pulsar, it is a
// managed ledger beside the topic's (docs/protocols/pulsar-transactions.md, 6).
//
// After an error it is reopened for ever, with backoff. Damaged and lost entries are skipped, so
// that they cannot block the subscription.
//
// Loop: the topic's. Operations are owned by the caller and complete once, in a later turn.
#ifndef GEMINGA_BROKER_FEATURES_TRANSACTIONS_ACK_LOG_H
#define GEMINGA_BROKER_FEATURES_TRANSACTIONS_ACK_LOG_H

#include "broker/features/transactions/ack_log_search.h"
#include "broker/features/transactions/ack_record.h"
#include "broker/storage/log/cursor.h"
#include "broker/storage/log/readers/scan.h"
#include "broker/storage/log/record_writer.h"
#include "broker/topic/topic.h"

enum broker_ack_log_state {
    BROKER_ACK_LOG_NONE,  // not opened, or it does not exist
    BROKER_ACK_LOG_OPENING,
    BROKER_ACK_LOG_READY,
    BROKER_ACK_LOG_CLOSED
};

struct broker_ack_log;
struct broker_ack_log_events {
    // Called for each stored record, in order, while the log is being opened.
    void (*record)(struct broker_ack_log *log, const struct broker_ack_record *record);
    // Called when the log is ready, or does not exist.
    void (*opened)(struct broker_ack_log *log);
    void (*closed)(struct broker_ack_log *log);  // its memory may be freed
    // Called when the log could not be opened; the owner then closes it. If NULL, opening is
    // retried.
    void (*failed)(struct broker_ack_log *log, rt_err err);
};

struct broker_ack_log {
    const struct broker_ack_log_events *events;
    struct broker_topic *topic;
    enum broker_ack_log_state state;
    uint64_t recovered_from_ms, recovered_ms;  // wall clock: when the log was opened and ready
    rt_err deletion_err;                       // valid in `closed`
    struct broker_ack_log_search search;
    struct managed_ledger *log;  // private from here; NULL: not open
    struct managed_cursor *cursor;
    struct managed_record_writer writer;
    struct managed_events lost;
    struct rt_buf name, subscription;  // each ended by NUL
    bool creates, deletes, has_damage, is_busy;
    uint64_t next;  // ordinal of the next record to be read
    unsigned failures;  // in a row
    struct rt_timer retry;
    struct rt_arena arena;
    union {
        struct managed_open open;
        struct managed_cursor_open cursor_open;
        struct managed_scan scan;
        struct managed_op op;
    };
    struct managed_op trim;
    bool is_trimming;
    struct rt_task closing;
};

void broker_ack_log_init(struct broker_ack_log *self, struct broker_topic *topic,
                         const char *subscription, const struct broker_ack_log_events *events);
// `creates`: creates the log if it does not exist.
void broker_ack_log_open(struct broker_ack_log *self, bool creates);
// Appends a record. The log must be ready.
rt_err broker_ack_log_append(struct broker_ack_log *self, const struct broker_ack_record *record,
                             struct managed_record *stored,
                             void (*done)(struct managed_record *stored, rt_err err));
// Deletes records up to this ordinal of the log, which are not needed any more.
void broker_ack_log_trim(struct broker_ack_log *self, uint64_t upto);
// Ends all operations, then calls `closed`. `deletes`: also deletes the log.
void broker_ack_log_close(struct broker_ack_log *self, bool deletes);

#endif
