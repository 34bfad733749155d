// A topic on a simulated machine that a test advances step by step. Its entries are in memory, and
// time passes only in stage_pass_ms(), so its subscription always behaves the same.
#ifndef GEMINGA_TESTS_UNIT_BROKER_DISPATCH_STAGE_H
#define GEMINGA_TESTS_UNIT_BROKER_DISPATCH_STAGE_H

#include <criterion/criterion.h>

#include "broker/storage/log/cursor_internal.h"
#include "broker/topic/blocked_reason.h"
#include "broker/topic/topic.h"
#include "tests/lib/hand_machine.h"

enum { STAGE_CONSUMERS = 4, STAGE_CURSORS = 4, STAGE_RECEIVED_MAX = 4096, STAGE_LEDGER = 7 };

struct stage_consumer {
    struct broker_consumer base;
    bool is_full, is_closed, is_active;
    unsigned told;                          // calls of the `activated` event
    unsigned count;                         // number of received entries
    uint64_t received[STAGE_RECEIVED_MAX];  // their ordinals
    uint64_t left;  // of the latest batch: messages to deliver, one bit each; 0: all
};

struct stage_message {
    const char *key;  // NULL: none
    uint64_t deliver_at_ms;
    unsigned batch;  // number of messages; 0: not a batch
    uint64_t publish_ms;
    uint64_t txn;     // id of its transaction; 0: none
    uint32_t marker;  // type of a transaction marker; 0: an ordinary message
};

struct stage {
    struct hand_machine hand;
    struct broker_topics topics;
    struct managed_context context;
    struct managed_info info;
    struct proto_ml_ledger ledger;
    struct managed_ledger log;
    struct broker_topic topic;
    struct broker_subscription *subscription;
    struct stage_consumer consumers[STAGE_CONSUMERS];
    rt_err err;  // result of the last stage_join()
    struct managed_cursor cursors[STAGE_CURSORS];
    unsigned cursor_count;
    uint64_t trimmed;   // ledgers may be deleted up to this ordinal
    char property[24];  // value of the ledger property that was written last
    bool is_deleted;    // the broker has deleted the topic, because it is unused
    uint64_t now_ms;
};

void stage_open(struct stage *stage);
void stage_close(struct stage *stage);

// Each of these functions runs in one turn of the topic's loop, and then runs all resulting tasks.
void stage_append(struct stage *stage, unsigned count, struct stage_message message);
void stage_join(struct stage *stage, unsigned consumer, enum broker_subscription_type type,
                uint32_t permits);
// Joins the Key_Shared subscription with a sticky range of slots.
void stage_join_slots(struct stage *stage, unsigned consumer, int32_t first, int32_t last,
                      uint32_t permits);
void stage_leave(struct stage *stage, unsigned consumer);
void stage_flow(struct stage *stage, unsigned consumer, uint32_t permits);
void stage_ack(struct stage *stage, unsigned consumer, uint64_t ordinal);
void stage_nack(struct stage *stage, unsigned consumer, uint64_t ordinal);
void stage_configure(struct stage *stage, const struct broker_settings *settings);
void stage_pass_ms(struct stage *stage, uint64_t ms);

// Calls `body` in a turn of the topic's loop, and then runs all resulting tasks.
void stage_turn(struct stage *stage, void (*body)(struct stage *stage));

// Only within stage_turn(): stores an entry with exactly these bytes.
void stage_store(struct stage *stage, struct rt_slice payload);
// Only within stage_turn(): adds a durable subscription, or one of Pulsar's internal cursors if the
// name is reserved.
struct broker_subscription *stage_cursor(struct stage *stage, const char *name);
// A body for stage_turn(): consumers join a durable subscription from now on.
void stage_make_durable(struct stage *stage);

// Reads of these ordinals fail with `err` from now on; RT_OK: they succeed again.
void stage_fail_reads(uint64_t first, uint64_t last, rt_err err);
// The number of entries that reads have asked for since the last call.
uint64_t stage_entries_asked(void);
// The read with this number, counted from now on, waits for stage_release_read().
void stage_hold_read(unsigned number);
void stage_release_read(struct stage *stage);  // only within stage_turn()

// The next cursors cannot be opened.
void stage_fail_cursors(unsigned count);

// Sets the record of a cluster that is read from now on.
void stage_follow_record(const char *text);

// Sets the result of all later reads of metadata records.
void stage_answer_records(rt_err err, const char *data);

// Returns the most important reason why the subscription does not advance.
struct broker_blocked_reason stage_why(struct stage *stage);
// Appends an entry and returns the reason within the same turn: before the subscription has started
// to read the entry, or with `is_reading` after that.
struct broker_blocked_reason stage_why_at_once(struct stage *stage, bool is_reading);
bool stage_is_blocked_by(struct stage *stage, enum broker_block block);

#endif
