// Internals of a cursor. Private to cursor*.c.
#ifndef GEMINGA_BROKER_STORAGE_LOG_CURSOR_INTERNAL_H
#define GEMINGA_BROKER_STORAGE_LOG_CURSOR_INTERNAL_H

#include <assert.h>

#include "broker/storage/log/cursor.h"
#include "broker/storage/log/managed_internal.h"

enum { CURSOR_NO_LEDGER = -1 };

// State of operations on the cursor's record and on its ledger; freed while the cursor is idle.
struct cursor_work {
    struct managed_cursor *owner;
    struct meta_record_op record;
    struct ledger_open create;
    struct ledger_read read;
    struct ledger_op close;
    struct proto_ml_cursor found;  // while the cursor is opened, as are all below; in the arena
    struct proto_ml_acks state;
    struct ledger_store_op look;
    struct rt_timer again;
    // Since when the ledger's bookies have been unregistered; 0: they are registered.
    uint64_t away_ns;
    rt_err err;   // why the cursor's ledger could not be read
    rt_err lost;  // why the state is taken from the record instead of the ledger
};

struct managed_cursor {
    struct managed_ledger *ledger;
    const struct managed_context *context;
    struct managed_cursor_options options;
    char *path;
    const char *name;  // points into `path`
    struct managed_cursor_open *opening;
    struct broker_acks acks;
    struct cursor_positions *positions;  // NULL: it keeps none (cursor_positions.h)
    struct rt_arena property_memory, number_memory;
    const struct proto_ml_property *properties;
    const struct proto_ml_number *numbers;
    size_t property_count, number_count;

    // The cursor's record in the metadata service.
    int64_t stored;  // id of the cursor ledger in the record
    int64_t former;  // id of the cursor ledger before the change under way
    int32_t version;
    int64_t made_zxid;  // tells it from the record of a later cursor with the same name
    int64_t made_ms;
    enum proto_ml_compression compression;
    unsigned deletions;
    struct rt_arena arena;
    struct rt_buf bytes;

    // The cursor's own ledger; NULL if none can be written.
    struct ledger *own_ledger;
    uint64_t own_ledger_entries, switched_ms;
    bool is_own_ledger_recorded;  // the record may contain the id of `own_ledger`
    uint64_t full_until;          // see managed_cursor_full_until
    struct ledger_add add;
    struct cursor_work *work;  // NULL while no operation needs it

    // Sequence numbers of changes: `changes` is the latest, `writing` is being stored, and
    // `written` is stored. `state_changed` is the last change that goes to the ledger.
    // `properties_changed` is the last change of properties, which are only in the record. `pinned`
    // is the last change that must not be stored in the ledger.
    uint64_t changes, writing, written;
    uint64_t state_changed, properties_changed, pinned;
    bool is_writing, is_closing, is_deleting;
    bool avoids_ledger;  // closing, and no ledger could be written
    bool avoids_record;  // closing, and the record could not be written
    rt_err lost;
    rt_err *deletion_err;  // result for managed_cursor_delete; may be NULL
    struct rt_timer write_delay;
    struct rt_list flushes;  // struct managed_op; waits until `written` reaches its `consumed`
    struct managed_close_ticket close_ticket;
    struct rt_task *closed;
};

// cursor.c
struct cursor_work *managed_cursor_work_get_or_create(struct managed_cursor *cursor);
void managed_cursor_work_end(struct managed_cursor *cursor);  // frees it with the buffers
void managed_cursor_copy_properties(struct managed_cursor *cursor,
                                    const struct proto_ml_property *properties, size_t count);
void managed_cursor_copy_position_properties(struct managed_cursor *cursor,
                                             const struct proto_ml_number *numbers, size_t count);

// Why the cursor or its topic is lost; RT_OK: it is not.
rt_err managed_cursor_loss_error(const struct managed_cursor *cursor);

// cursor_open.c
void managed_cursor_free(struct managed_cursor *cursor);

// cursor_positions.c. These record no change of the state.
// Begins with the entries from `start` on that are acknowledged. Returns whether there are any.
bool managed_cursor_positions_create(struct managed_cursor *cursor, struct proto_ml_position start);
void managed_cursor_positions_insert(struct managed_cursor *cursor, struct proto_ml_position first,
                                     struct proto_ml_position end);
// Does nothing for an entry that is not in the log. `is_cumulative`: with all earlier positions.
void managed_cursor_positions_insert_entry(struct managed_cursor *cursor, uint64_t ordinal,
                                           bool is_cumulative);
void managed_cursor_positions_free(struct managed_cursor *cursor);
// Appends the lowest ranges that fit into `size_max` bytes to an encoded state.
void managed_cursor_positions_encode(const struct managed_cursor *cursor, size_t size_max,
                                     struct rt_writer *w);
// Replaces the ranges by those in an encoded state. If they are damaged, there are none.
void managed_cursor_positions_load(struct managed_cursor *cursor, struct rt_bytes state);

// cursor_write.c
void managed_cursor_write_init(struct managed_cursor *cursor);
void managed_cursor_changed(struct managed_cursor *cursor);  // state that goes to the ledger
// Records a change of the properties, which are stored only in the cursor's record.
void managed_cursor_properties_changed(struct managed_cursor *cursor);
void managed_cursor_write_now(struct managed_cursor *cursor);  // unless a write is under way
void managed_cursor_encode(struct managed_cursor *cursor, bool in_record);
// Writes `bytes` to the cursor's record, or deletes it, unless another broker has changed it.
void managed_cursor_record_change(struct managed_cursor *cursor, enum meta_record_verb verb,
                                  meta_record_done_fn *done);

#endif
