// The state of each id on a staging topic, and the rules that change it. Pure.
//
// A request of a client is JUDGED before it is stored, and only a request that wins becomes a
// record of the log. The record names its meaning, so APPLYING it needs no earlier record. The
// table says which records are SETTLED; a new owner applies only the others, and arrives at the
// same state.
//
//   UNKNOWN -> OPEN <-> PARKED          a half message; after too many checks
//   OPEN, PARKED -> MOVING -> COMMITTED a commit; the target has stored the message
//   OPEN, PARKED, UNKNOWN -> ROLLED_BACK
//   UNKNOWN -> EARLY_COMMIT -> MOVING   a commit; then its half message
//   COMMITTED, ROLLED_BACK, EARLY_COMMIT -> UNKNOWN   the outcome is forgotten
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_HALVES_TABLE_H
#define GEMINGA_BROKER_FEATURES_QUEUES_HALVES_TABLE_H

#include "broker/features/queues/halves/items.h"

enum half_state {
    HALF_UNKNOWN,  // the item exists only while its first record is on its way to the log
    HALF_OPEN,
    HALF_PARKED,  // open, but not checked any more
    HALF_MOVING,
    HALF_EARLY_COMMIT,
    HALF_COMMITTED,
    HALF_ROLLED_BACK,
    HALF_STATES
};

enum half_kind {
    HALF_RECORD_PREPARED,  // a half message, or a copy that lets the log be trimmed
    HALF_RECORD_CHECK,     // a copy of it for the subscription `check`
    HALF_RECORD_PARKED,    // a copy of it after the last check
    HALF_RECORD_LATE,      // a half message whose commit is stored already
    HALF_RECORD_COMMIT,
    HALF_RECORD_EARLY_COMMIT,  // its half message was not stored yet when it was judged
    HALF_RECORD_ROLLBACK,
    HALF_RECORD_MOVED,   // replaces an early commit once the target has the message
    HALF_RECORD_REPEAT,  // a verdict that agrees with the first one; it changes nothing
    HALF_RECORD_LETTER,  // is to be moved to the dead-letter topic; the table does not keep it
    HALF_KINDS
};

struct half_record {
    enum half_kind kind;
    struct half_key key;  // of a letter only if its message is being parked
    uint64_t at_ms;       // the wall clock at the prepare, or at the verdict
    uint64_t due_ms;      // the wall clock of the next check
    uint16_t checks;
};

// A zeroed struct is empty, but see `seed` in struct half_items.
struct half_table {
    struct half_items items;
    size_t counts[HALF_STATES];  // of items; that of HALF_UNKNOWN is not kept
    size_t arriving;             // half messages that are on their way to the log
};

void half_table_fini(struct half_table *table);
// Returns how many half messages are neither in their target nor rolled back.
size_t half_table_unfinished_count(const struct half_table *table);
static inline bool half_item_is_open(const struct half_item *item) {
    return item->state == HALF_OPEN || item->state == HALF_PARKED;
}

// JUDGING

enum half_request { HALF_PREPARE, HALF_COMMIT, HALF_ROLLBACK };

enum half_judgement {
    HALF_STORE,
    HALF_DUPLICATE,  // a half message whose id is known
    HALF_LOSES,      // a verdict that contradicts the first one
    HALF_WAITS,      // the answer depends on a record that is on its way to the log
    HALF_FULL        // a half message, while `unfinished_max` is reached
};

// Judges a request. With the result HALF_STORE it sets the kind of `record`, whose key the caller
// has set.
enum half_judgement half_table_classify_request(const struct half_table *table,
                                                enum half_request request, size_t unfinished_max,
                                                struct half_record *record);

// STORING. Records end in the order in which they began.

// Ordinals of records that no later owner of the staging topic needs.
struct half_settled {
    uint64_t ordinals[2];
    unsigned count;
};

// Called when the append of a record begins. `is_copy` means that the broker has copied an open
// message.
void half_table_begin_append(struct half_table *table, const struct half_record *record,
                             bool is_copy);
// Called when the append ends. The record is stored at `ordinal`, or certainly not stored if that
// is 0.
struct half_settled half_table_end_append(struct half_table *table,
                                          const struct half_record *record, bool is_copy,
                                          uint64_t ordinal);
// Applies a record that was found in the log.
struct half_settled half_table_apply(struct half_table *table, const struct half_record *record,
                                     uint64_t ordinal);

// Called when the target has stored the message of an item in the state HALF_MOVING.
struct half_settled half_table_mark_moved(struct half_table *table, struct half_item *item,
                                          uint64_t now_ms);
// Forgets the oldest outcome if it is from before `since_ms`, or if there are more than
// `count_max`. Returns false if none was forgotten.
bool half_table_forget(struct half_table *table, uint64_t since_ms, size_t count_max,
                       struct half_settled *settled);

#endif
