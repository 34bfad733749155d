// A cursor: the acknowledged entries of a subscription in a managed ledger, stored in Pulsar's
// records (docs/protocols/pulsar-broker.md, "Cursors: where state lives" and "Cursor recovery").
//
// An acknowledgement counts at once and is stored soon after, together with all others of the same
// interval. After a crash the latest acknowledgements may be missing, and their entries are
// delivered again. A stored state is complete, however many unacknowledged entries lie between
// acknowledged ones, unless it exceeds 5 MiB (cursor_write.c). The state of an active cursor goes
// to a ledger of its own; a closed cursor has it in its record in the metadata service.
//
// Loop: the managed ledger's, which outlives the cursor. Operations are caller-owned and complete
// exactly once, never before the starting call returned.
#ifndef GEMINGA_BROKER_STORAGE_LOG_CURSOR_H
#define GEMINGA_BROKER_STORAGE_LOG_CURSOR_H

#include "broker/storage/log/acks_record.h"
#include "broker/storage/log/managed.h"

struct managed_cursor;

struct managed_cursor_options {
    bool creates;             // create the cursor if it does not exist
    uint64_t start;           // a new cursor counts everything up to this ordinal as acknowledged
    uint64_t write_delay_ms;  // [1000] minimum time between two writes of the state
    uint64_t entries_max;     // [50000] per cursor ledger
    const char *mark;         // a new cursor is created with this number, as -1; NULL: none
    // `lost` is called when another broker owns the topic; may be NULL.
    struct managed_events *events;
};
void managed_cursor_options_init(struct managed_cursor_options *options);

struct managed_cursor_open;
typedef void managed_cursor_open_done_fn(struct managed_cursor_open *open, rt_err err);
struct managed_cursor_open {
    struct managed_cursor *cursor;  // the result
    struct rt_why why;
    managed_cursor_open_done_fn *done;  // private
};
// Opens a cursor. `name` is encoded, as in the path of the record. May fail with RT_ENOTFOUND.
void managed_cursor_open(struct managed_ledger *ledger, struct managed_cursor_open *open,
                         const char *name, const struct managed_cursor_options *options,
                         managed_cursor_open_done_fn *done);
// Stores the state if it has changed, then runs `closed`. A cursor whose topic was lost stores
// nothing.
void managed_cursor_close(struct managed_cursor *cursor, struct rt_task *closed);
// Closes the cursor and deletes its record and its ledger. `err` may be NULL; it is set before
// `closed` runs. If it is not RT_OK, the record may still exist and the cursor may reappear when
// the topic is opened again.
void managed_cursor_delete(struct managed_cursor *cursor, rt_err *err, struct rt_task *closed);

// The current state, valid as long as the cursor. Only the calls below change it.
const struct broker_acks *managed_cursor_acks(const struct managed_cursor *cursor);
// If the last written state was almost too large to store, returns the highest ordinal with
// acknowledgements in it. Otherwise 0.
uint64_t managed_cursor_full_until(const struct managed_cursor *cursor);
// Properties of the subscription, and numbers that are stored with its position. Valid until the
// next set.
const struct proto_ml_property *managed_cursor_properties(const struct managed_cursor *cursor,
                                                          size_t *count);
const struct proto_ml_number *managed_cursor_position_properties(
    const struct managed_cursor *cursor, size_t *count);

// Acknowledge existing entries. Return false if they were acknowledged before.
bool managed_cursor_ack(struct managed_cursor *cursor, uint64_t ordinal);
bool managed_cursor_ack_upto(struct managed_cursor *cursor, uint64_t ordinal);
// See broker_acks_add_batch. Returns true if the whole entry is acknowledged now.
bool managed_cursor_ack_batch(struct managed_cursor *cursor, uint64_t ordinal,
                              const uint64_t *words, size_t word_count);
void managed_cursor_reset(struct managed_cursor *cursor, uint64_t done);
// Replace all properties or numbers by copies of the given ones. The change is stored in the same
// way as acknowledgements.
void managed_cursor_set_properties(struct managed_cursor *cursor,
                                   const struct proto_ml_property *properties, size_t count);
void managed_cursor_set_position_properties(struct managed_cursor *cursor,
                                            const struct proto_ml_number *numbers, size_t count);

void managed_cursor_set_write_delay(struct managed_cursor *cursor, uint64_t delay_ms);
// Completes when all changes up to now are stored. Fails with RT_ELOCKED if another broker owns the
// topic.
void managed_cursor_flush(struct managed_cursor *cursor, struct managed_op *op,
                          managed_op_done_fn *done);
// Gives up waiting for a flush; the changes are stored nevertheless as soon as possible. Returns
// false if it has completed, and `done` is about to run.
bool managed_cursor_flush_cancel(struct managed_op *op);

#endif
