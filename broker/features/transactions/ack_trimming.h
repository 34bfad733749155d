// Trims the log of transactional acknowledgements. A record is needed until the subscription's
// stored cursor has its entries as acknowledged.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_TRANSACTIONS_ACK_TRIMMING_H
#define GEMINGA_BROKER_FEATURES_TRANSACTIONS_ACK_TRIMMING_H

#include "broker/features/transactions/ack_log.h"

enum { BROKER_ACK_STEPS_MAX = 64 };

struct broker_ack_trimming {
    struct broker_ack_log *log;
    // Called when broker_ack_trimming_discard_all has ended. After an error the records may still
    // be applied.
    void (*discarded)(struct broker_ack_trimming *self, rt_err err);
    uint64_t highest;  // ordinal in the topic of the last entry that a record names
    uint64_t logged;   // ordinal of the last record
    struct {           // records up to `record` name entries up to `entry`
        uint64_t entry, record;
    } steps[BROKER_ACK_STEPS_MAX];  // private from here
    unsigned count;
    struct managed_op flush;
    uint64_t flushed;  // the mark-delete position that is being stored
    bool is_flushing;
    // The cursor that was reset, or NULL. Once it is stored, records up to `discards_next` are
    // discarded.
    struct managed_cursor *reset;
    uint64_t discards, discards_next;
    void (*idle)(struct broker_ack_trimming *self);
};

// Calls `idle` once no operation is under way, perhaps at once.
void broker_ack_trimming_end(struct broker_ack_trimming *self,
                             void (*idle)(struct broker_ack_trimming *self));
// Called after a cursor reset, which invalidates all records. Stores the cursor, then marks the
// records as discarded, then calls `discarded`, perhaps at once.
void broker_ack_trimming_discard_all(struct broker_ack_trimming *self,
                                     struct managed_cursor *cursor);
// Called when `highest` or `logged` has changed. `cursor` is the subscription's.
void broker_ack_trimming_update(struct broker_ack_trimming *self, struct managed_cursor *cursor);

#endif
