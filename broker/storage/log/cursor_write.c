// Stores the cursor's state: in its ledger while the cursor is active, in its record when it is
// closed.
#include "broker/storage/log/cursor_internal.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/storage/log/origin.h"
#include "broker/storage/log/thinning.h"
#include "meta/client/size_limit.h"
#include "runtime/log.h"

enum {
    // With more ranges than this, a bitmap is written, which only newer brokers can read.
    RANGES_MAX = 10000,
    RECORD_BYTES_MAX = 512 << 10,  // maximum size of a record in the metadata service
    // A record that names a ledger also holds the cursor's numbers, in case the ledger is lost. If
    // there are more than this, they are left out: they may be those of thousands of producers.
    RECORD_NUMBERS_MAX = 64,
    // Smaller than the largest frame that bookies accept by default, 5 MiB.
    ENTRY_BYTES_MAX = (5 << 20) - (4 << 10),
    // The state counts as full at this size. The space left in its entry is for acknowledgements of
    // messages that consumers already hold.
    FULL_BYTES = 4 << 20
};

// ENCODING

static bool has_many_holes(const struct broker_acks *acks) {
    uint64_t at = acks->done;
    if (acks->behind <= RANGES_MAX) return false;
    for (unsigned runs = 0; runs <= RANGES_MAX; runs++) {
        at = broker_acks_next_acked(acks, at + 1);
        if (!at) return false;
        at = broker_acks_next_open(acks, at);
    }
    return true;
}

static uint64_t last_acked_or_partly_acked(const struct broker_acks *acks) {
    uint64_t last = acks->done;
    for (uint64_t run; (run = broker_acks_next_acked(acks, last + 1));)
        last = broker_acks_next_open(acks, run) - 1;
    for (const struct broker_batch_acks *batch = acks->batches; batch; batch = batch->hh.next) {
        if (batch->ordinal > last) last = batch->ordinal;
    }
    return last;
}

uint64_t managed_cursor_full_until(const struct managed_cursor *cursor) {
    return cursor->full_until;
}

static void record_encode(struct managed_cursor *cursor, const struct proto_ml_acks *acks,
                          struct rt_writer *w) {
    struct proto_ml_cursor record = {.cursor_ledger = cursor->stored,
                                     .mark_delete = acks->mark_delete,
                                     .has_mark_delete_ledger = true,
                                     .has_mark_delete_entry = true,
                                     .active_ms = (int64_t)managed_now_ms(cursor->ledger),
                                     .has_active_ms = true,
                                     .cursor_properties = cursor->properties,
                                     .cursor_property_count = cursor->property_count};
    if (acks->property_count <= RECORD_NUMBERS_MAX) {
        record.properties = acks->properties;
        record.property_count = acks->property_count;
    }
    if (cursor->stored == CURSOR_NO_LEDGER) {
        record.ranges = acks->ranges;
        record.range_count = acks->range_count;
        record.batches = acks->batches;
        record.batch_count = acks->batch_count;
        record.properties = acks->properties;
        record.property_count = acks->property_count;
    }
    proto_pb_encode(&proto_ml_cursor_message, &record, w);
    if (cursor->stored == CURSOR_NO_LEDGER) managed_cursor_positions_encode(cursor, SIZE_MAX, w);
    broker_record_compress(&cursor->bytes, &cursor->ledger->options.cursor_record,
                           cursor->compression);
}

void managed_cursor_encode(struct managed_cursor *cursor, bool in_record) {
    struct broker_ledger_list kept = {0};
    struct proto_ml_acks acks;
    struct rt_writer w = rt_writer_into(&cursor->bytes);
    enum broker_acks_form form = BROKER_ACKS_RANGES;
    if (in_record && cursor->stored != CURSOR_NO_LEDGER) form = BROKER_ACKS_DONE;
    if (!in_record && has_many_holes(&cursor->acks)) form = BROKER_ACKS_BITS;
    rt_arena_clear(&cursor->arena);
    rt_buf_clear(&cursor->bytes);
    // Lists only the kept ledgers, since one bitmap per dropped ledger would grow the state without
    // limit.
    if (form == BROKER_ACKS_BITS) {
        bool is_long = managed_ledger_directory(cursor->ledger)->count;
        managed_ledger_list_kept(cursor->ledger, cursor->acks.done,
                                 is_long ? last_acked_or_partly_acked(&cursor->acks) : UINT64_MAX,
                                 &kept);
    }
    broker_acks_save(&cursor->acks, kept.items ? &kept : &cursor->ledger->ledger_list, form,
                     &cursor->arena, &acks);
    broker_ledger_list_fini(&kept);
    acks.properties = cursor->numbers;
    acks.property_count = cursor->number_count;
    if (in_record) return record_encode(cursor, &acks, &w);
    bool is_full = proto_pb_size(&proto_ml_acks_message, &acks) > FULL_BYTES;
    cursor->full_until = is_full ? last_acked_or_partly_acked(&cursor->acks) : 0;
    while (is_full && proto_pb_size(&proto_ml_acks_message, &acks) > ENTRY_BYTES_MAX) {
        rt_log_warn("managed",
                    "the state of a subscription is too large to store, so acknowledgements of its "
                    "newest entries are left out path=%s",
                    cursor->path);
        acks.bits_count /= 2;
        acks.batch_count /= 2;
    }
    proto_pb_encode(&proto_ml_acks_message, &acks, &w);
    if (cursor->bytes.size < ENTRY_BYTES_MAX)
        managed_cursor_positions_encode(cursor, ENTRY_BYTES_MAX - cursor->bytes.size, &w);
}

// COMPLETION

static void flushes_complete(struct managed_cursor *cursor) {
    rt_list_each_safe (node, &cursor->flushes) {
        struct managed_op *op = rt_container_of(node, struct managed_op, link);
        if (!cursor->lost && op->consumed > cursor->written) continue;
        rt_list_remove(node);
        managed_op_end(cursor->context->loop, op, cursor->lost);
    }
}

static void close_queue_leave(struct managed_cursor *cursor) {
    managed_close_queue_leave(cursor->context->close_queue, &cursor->close_ticket);
}

static void close_if_idle(struct managed_cursor *cursor) {
    if (!cursor->is_closing || cursor->is_writing || cursor->deletions) return;
    close_queue_leave(cursor);
    rt_defer(cursor->context->loop, cursor->closed);
    managed_cursor_free(cursor);
}

static void cursor_mark_lost(struct managed_cursor *cursor, rt_err err) {
    struct managed_events *events = cursor->options.events;
    cursor->lost = err;
    if (cursor->deletion_err) *cursor->deletion_err = err;
    cursor->is_writing = false;
    flushes_complete(cursor);
    if (cursor->is_closing) return close_if_idle(cursor);
    if (events) events->lost(events, err);  // the callback may close the cursor
}

static void write_later(struct managed_cursor *cursor) {
    if (cursor->is_writing || cursor->lost || rt_timer_is_armed(&cursor->write_delay)) return;
    rt_timer_after(&cursor->write_delay, cursor->options.write_delay_ms * RT_NS_PER_MS);
}

static void write_end(struct managed_cursor *cursor) {
    cursor->is_writing = false;
    cursor->written = cursor->writing;
    managed_cursor_work_end(cursor);
    flushes_complete(cursor);
    if (cursor->is_closing || !rt_list_is_empty(&cursor->flushes))
        managed_cursor_write_now(cursor);
    else if (cursor->changes > cursor->written)
        write_later(cursor);
}

// DELETING OLD CURSOR LEDGERS

struct deletion {
    struct ledger_op op;
    struct managed_cursor *cursor;
};

static void on_former_ledger_deleted(struct ledger_op *op, rt_err err) {
    struct deletion *deletion = rt_container_of(op, struct deletion, op);
    struct managed_cursor *cursor = deletion->cursor;
    if (err && err != RT_ENOTFOUND)
        rt_log_warn("managed", "could not delete the former ledger of a cursor path=%s err=%s",
                    cursor->path, rt_err_name(err));
    rt_free(deletion);
    cursor->deletions--;
    close_if_idle(cursor);
}

static void ledger_delete_start(struct managed_cursor *cursor, int64_t id) {
    if (id == CURSOR_NO_LEDGER) return;
    struct deletion *deletion = RT_NEW(struct deletion);
    deletion->cursor = cursor;
    cursor->deletions++;
    ledger_delete(cursor->context->ledgers, &deletion->op, id, on_former_ledger_deleted);
}

// Stops writing to the cursor's ledger, and deletes it if no record can contain its id.
static void own_ledger_release(struct managed_cursor *cursor) {
    if (!cursor->own_ledger) return;
    int64_t id = ledger_id(cursor->own_ledger);
    ledger_free(cursor->own_ledger);
    cursor->own_ledger = NULL;
    cursor->own_ledger_entries = 0;
    if (!cursor->is_own_ledger_recorded) ledger_delete_start(cursor, id);
}

// WRITING THE RECORD. It names the ledger that has the state, or contains the state itself.

void managed_cursor_record_change(struct managed_cursor *cursor, enum meta_record_verb verb,
                                  meta_record_done_fn *done) {
    const struct meta_record_arguments change = {verb, rt_bytes_of(cursor->path),
                                                 rt_buf_bytes(&cursor->bytes), cursor->version,
                                                 .made_zxid = cursor->made_zxid};
    meta_record_change(cursor->context->records, &managed_cursor_work_get_or_create(cursor)->record,
                       &change, done);
}

// The stored record is unchanged and still names the former ledger.
static void record_write_failure_handle(struct managed_cursor *cursor, rt_err err) {
    rt_log_warn("managed", "could not write the record of a cursor path=%s err=%s", cursor->path,
                rt_err_name(err));
    cursor->stored = cursor->former;
    cursor->is_writing = false;
    if (!cursor->is_closing) return write_later(cursor);
    cursor->lost = err;
    flushes_complete(cursor);
    close_if_idle(cursor);
}

// The cursor is lost only if another broker has changed or deleted the record.
static void on_record_written(struct meta_record_op *op, rt_err err) {
    struct managed_cursor *cursor = rt_container_of(op, struct cursor_work, record)->owner;
    if (err == RT_EAGAIN || err == RT_ENOTFOUND) return cursor_mark_lost(cursor, RT_ELOCKED);
    if (err) return record_write_failure_handle(cursor, err);
    cursor->version = op->version;
    if (cursor->former != cursor->stored) ledger_delete_start(cursor, cursor->former);
    // A new ledger may be named only by the record's first write after its creation (origin.h).
    if (cursor->own_ledger && ledger_id(cursor->own_ledger) != cursor->stored)
        own_ledger_release(cursor);
    write_end(cursor);
}

static void record_write(struct managed_cursor *cursor, int64_t names) {
    cursor->former = cursor->stored;
    cursor->stored = names;
    cursor->is_own_ledger_recorded |= cursor->own_ledger && ledger_id(cursor->own_ledger) == names;
    managed_cursor_encode(cursor, true);
    managed_cursor_record_change(cursor, META_RECORD_WRITE, on_record_written);
}

// Writes the whole state to the record, which then names no ledger. Returns false if it is too
// large.
static bool state_write_in_record(struct managed_cursor *cursor, meta_record_done_fn *done) {
    cursor->writing = cursor->changes;
    cursor->former = cursor->stored;
    cursor->stored = CURSOR_NO_LEDGER;
    managed_cursor_encode(cursor, true);
    if (cursor->bytes.size > RECORD_BYTES_MAX ||
        cursor->bytes.size >
            meta_records_size_max(cursor->context->records, rt_bytes_of(cursor->path))) {
        cursor->stored = cursor->former;
        return false;
    }
    cursor->full_until = 0;
    managed_cursor_record_change(cursor, META_RECORD_WRITE, done);
    return true;
}

// Writes the state to the record if a change is pinned. Returns false if none is, or the state is
// too large for the record.
static bool pinned_state_write(struct managed_cursor *cursor) {
    const uint64_t writing = cursor->writing;
    if (cursor->pinned > cursor->written && state_write_in_record(cursor, on_record_written))
        return true;
    cursor->writing = writing;  // an entry that was just appended lacks later changes
    return false;
}

void managed_cursor_pin_numbers(struct managed_cursor *cursor) {
    if (cursor->stored == CURSOR_NO_LEDGER && cursor->changes == cursor->written) return;
    managed_cursor_properties_changed(cursor);
    cursor->pinned = cursor->changes;
}

// WRITING TO THE CURSOR'S LEDGER

static void own_ledger_create(struct managed_cursor *cursor);

// Tries again later. A cursor that is being closed stores its state in the record instead.
static void own_ledger_failed(struct managed_cursor *cursor) {
    bool may_wait = !cursor->is_closing || cursor->avoids_ledger;
    close_queue_leave(cursor);
    cursor->is_writing = false;
    cursor->avoids_ledger = cursor->is_closing;
    if (may_wait) return write_later(cursor);
    managed_cursor_write_now(cursor);
}

static void on_state_appended(struct ledger_add *add, rt_err err) {
    struct managed_cursor *cursor = rt_container_of(add, struct managed_cursor, add);
    if (err) own_ledger_release(cursor);
    // Auto-recovery fences ledgers of idle cursors, so the state goes to a new ledger. If it was
    // another broker that fenced it, the record has changed, and writing it fails with RT_EAGAIN.
    if (err == RT_ELOCKED) return own_ledger_create(cursor);
    if (err) return own_ledger_failed(cursor);  // a new ledger may get other bookies
    int64_t id = ledger_id(cursor->own_ledger);
    cursor->own_ledger_entries++;
    if (pinned_state_write(cursor)) return;
    if (cursor->stored != id || cursor->properties_changed > cursor->written)
        return record_write(cursor, id);
    write_end(cursor);
}

static void own_ledger_append(struct managed_cursor *cursor) {
    struct rt_slab_pool *slabs = rt_loop_slabs(cursor->context->loop);
    close_queue_leave(cursor);  // the bookies may take long
    cursor->writing = cursor->changes;
    managed_cursor_encode(cursor, false);
    struct rt_slice payload = rt_slice_copy(slabs, NULL, rt_buf_bytes(&cursor->bytes));
    rt_err err = ledger_append(cursor->own_ledger, &cursor->add, payload, on_state_appended);
    rt_slice_drop(&payload);
    if (!err) return;
    // The bookies are slow, or the state is too large for an entry: a new ledger would not help.
    if (err == RT_EBUSY || err == RT_ETOOBIG) return own_ledger_failed(cursor);
    own_ledger_release(cursor);
    own_ledger_create(cursor);
}

static void on_own_ledger_created(struct ledger_open *open, rt_err err) {
    struct managed_cursor *cursor = rt_container_of(open, struct cursor_work, create)->owner;
    if (err) {  // tries again later, when enough bookies may be available
        rt_log_warn("managed", "could not create a ledger for a cursor path=%s err=%s",
                    cursor->path, rt_err_name(err));
        managed_lose_if_suspended(cursor->ledger);
        // A pending flush, such as that of a seek, cannot wait for the retry, so the state goes to
        // the record.
        bool is_awaited = !cursor->is_closing && !rt_list_is_empty(&cursor->flushes);
        if (is_awaited && state_write_in_record(cursor, on_record_written)) return;
        return own_ledger_failed(cursor);
    }
    cursor->own_ledger = open->ledger;
    cursor->is_own_ledger_recorded = false;
    cursor->switched_ms = managed_now_ms(cursor->ledger);
    own_ledger_append(cursor);
}

static void own_ledger_create(struct managed_cursor *cursor) {
    const struct proto_ledger_custom custom[] = {
        {RT_BYTES_LITERAL("application"), RT_BYTES_LITERAL("pulsar")},
        {RT_BYTES_LITERAL("component"), RT_BYTES_LITERAL("managed-ledger")},
        {RT_BYTES_LITERAL("pulsar/managed-ledger"), rt_bytes_of(cursor->ledger->name)},
        {RT_BYTES_LITERAL("pulsar/cursor"), rt_bytes_of(cursor->name)}};
    managed_origin_create(
        cursor->context->ledgers, &managed_cursor_work_get_or_create(cursor)->create,
        cursor->ledger->options.recipe, custom, sizeof(custom) / sizeof(custom[0]),
        (struct managed_origin){cursor->path, cursor->version}, on_own_ledger_created);
}

// CLOSING: the state goes into the record. DELETING: the record and the ledger are removed.

static void on_record_deleted(struct meta_record_op *op, rt_err err) {
    struct managed_cursor *cursor = rt_container_of(op, struct cursor_work, record)->owner;
    if (err == RT_ENOTFOUND) err = RT_OK;
    if (err == RT_EAGAIN) {
        err = RT_ELOCKED;
        managed_topic_lost(cursor->ledger, err);
    }
    if (!err) ledger_delete_start(cursor, cursor->stored);
    if (cursor->deletion_err) *cursor->deletion_err = err;
    cursor->is_writing = false;
    cursor->lost = err ? err : RT_ENOTFOUND;
    flushes_complete(cursor);  // their changes will never be stored
    close_if_idle(cursor);
}

static void on_final_record_written(struct meta_record_op *op, rt_err err) {
    struct managed_cursor *cursor = rt_container_of(op, struct cursor_work, record)->owner;
    cursor->is_writing = false;
    if (err && err != RT_EAGAIN && err != RT_ENOTFOUND) {
        cursor->stored = cursor->former;
        cursor->avoids_record = true;
        return managed_cursor_write_now(cursor);
    }
    if (!err) ledger_delete_start(cursor, cursor->former);
    if (!err) own_ledger_release(cursor);
    cursor->written = cursor->writing;
    if (err) cursor->lost = RT_ELOCKED;
    flushes_complete(cursor);
    close_if_idle(cursor);
}

// Partly acknowledged batches and very many gaps stay in a ledger if possible: Pulsar's brokers do
// not read batch indexes from a record, and in a record gaps take much more space.
static bool prefers_ledger(const struct managed_cursor *cursor) {
    return cursor->acks.batches || has_many_holes(&cursor->acks);
}

static void on_own_ledger_closed(struct ledger_op *op, rt_err err) {
    struct managed_cursor *cursor = rt_container_of(op, struct cursor_work, close)->owner;
    (void)err;  // if closing failed, the next open recovers the ledger
    own_ledger_release(cursor);
    cursor->is_writing = false;
    close_if_idle(cursor);
}

// The final state stays in the cursor's ledger, which is then closed.
static void final_state_to_ledger(struct managed_cursor *cursor) {
    if (cursor->changes > cursor->written) {
        if (cursor->own_ledger) return own_ledger_append(cursor);
        return own_ledger_create(cursor);
    }
    if (cursor->own_ledger)
        return ledger_close(cursor->own_ledger, &managed_cursor_work_get_or_create(cursor)->close,
                            on_own_ledger_closed);
    cursor->is_writing = false;
    close_if_idle(cursor);
}

static void on_close_admitted(struct managed_close_ticket *ticket) {
    struct managed_cursor *cursor = rt_container_of(ticket, struct managed_cursor, close_ticket);
    cursor->is_writing = false;
    managed_cursor_write_now(cursor);
}

// `is_writing` stays set while the cursor waits in the queue, so that it is not freed.
static void final_write(struct managed_cursor *cursor) {
    bool is_there = cursor->changes == cursor->written && cursor->stored == CURSOR_NO_LEDGER;
    if (is_there && !cursor->is_deleting) {
        cursor->is_writing = false;
        return close_if_idle(cursor);
    }
    if (!managed_close_queue_enter(cursor->context->close_queue, &cursor->close_ticket,
                                   MANAGED_CLOSE_CURSOR, on_close_admitted))
        return;
    if (cursor->is_deleting)
        return managed_cursor_record_change(cursor, META_RECORD_DELETE, on_record_deleted);
    if (cursor->avoids_record || (prefers_ledger(cursor) && !cursor->avoids_ledger))
        return final_state_to_ledger(cursor);
    if (!state_write_in_record(cursor, on_final_record_written)) final_state_to_ledger(cursor);
}

// STARTING A WRITE

static void pending_flushes_fail(struct managed_cursor *cursor) {
    cursor->is_writing = false;
    while (!rt_list_is_empty(&cursor->flushes))
        managed_op_end(
            cursor->context->loop,
            rt_container_of(rt_list_pop_front(&cursor->flushes), struct managed_op, link),
            RT_EUNREACHABLE);
    close_if_idle(cursor);
}

void managed_cursor_write_now(struct managed_cursor *cursor) {
    if (cursor->is_writing) return;
    cursor->lost = managed_cursor_loss_error(cursor);  // cursors of a lost topic write nothing
    if (cursor->lost) {
        flushes_complete(cursor);
        return close_if_idle(cursor);
    }
    rt_timer_cancel(&cursor->write_delay);
    cursor->is_writing = true;
    // Refuses to write for a partial log: the state would lack the acknowledgements of the missing
    // entries.
    if (cursor->ledger->is_partial && !cursor->is_deleting) return pending_flushes_fail(cursor);
    if (cursor->is_closing) return final_write(cursor);
    if (cursor->changes == cursor->written) {
        cursor->writing = cursor->changes;
        return write_end(cursor);
    }
    if (pinned_state_write(cursor)) return;
    if (cursor->state_changed <= cursor->written) {
        cursor->writing = cursor->changes;
        return record_write(cursor, cursor->stored);
    }
    if (cursor->own_ledger_entries >= cursor->options.entries_max) own_ledger_release(cursor);
    if (cursor->own_ledger)
        own_ledger_append(cursor);
    else
        own_ledger_create(cursor);
}

void managed_cursor_set_write_delay(struct managed_cursor *cursor, uint64_t delay_ms) {
    cursor->options.write_delay_ms = delay_ms;
}

static void write_delay_fire(struct rt_timer *timer) {
    managed_cursor_write_now(rt_container_of(timer, struct managed_cursor, write_delay));
}

void managed_cursor_write_init(struct managed_cursor *cursor) {
    rt_list_init(&cursor->flushes);
    rt_timer_init(&cursor->write_delay, cursor->context->loop, write_delay_fire, "managed.cursor");
}

void managed_cursor_changed(struct managed_cursor *cursor) {
    cursor->state_changed = ++cursor->changes;
    write_later(cursor);
}

void managed_cursor_properties_changed(struct managed_cursor *cursor) {
    cursor->properties_changed = ++cursor->changes;
    write_later(cursor);
}
