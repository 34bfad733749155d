// Opens a cursor: reads its record and, if the record names a ledger, the last entry of that
// ledger.
#include <stdio.h>
#include <string.h>

#include "bookie/client/archive.h"
#include "broker/storage/log/cursor_internal.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

void managed_cursor_options_init(struct managed_cursor_options *options) {
    *options = (struct managed_cursor_options){.write_delay_ms = 1000, .entries_max = 50000};
}

void managed_cursor_free(struct managed_cursor *cursor) {
    rt_timer_cancel(&cursor->write_delay);
    if (cursor->own_ledger) ledger_free(cursor->own_ledger);
    broker_acks_fini(&cursor->acks);
    managed_cursor_positions_free(cursor);
    rt_arena_fini(&cursor->property_memory);
    rt_arena_fini(&cursor->number_memory);
    managed_cursor_work_end(cursor);
    rt_free(cursor->path);
    rt_free(cursor);
}

static void open_complete(struct managed_cursor *cursor, rt_err err) {
    struct managed_cursor_open *open = cursor->opening;
    cursor->opening = NULL;
    open->cursor = err ? NULL : cursor;
    if (err) {
        rt_why_prepend(&open->why, err, "opening cursor %s", cursor->path);
        managed_cursor_free(cursor);
    } else {
        managed_cursor_work_end(cursor);
    }
    open->done(open, err);
}

// TAKING OWNERSHIP. The record is written unchanged, which gives it a new version. The former owner
// broker notices this with its next change. If the former owner changed the record first, opening
// starts again.

static void record_read(struct managed_cursor *cursor);

static void on_ownership_taken(struct meta_record_op *op, rt_err err) {
    struct cursor_work *work = rt_container_of(op, struct cursor_work, record);
    struct managed_cursor *cursor = work->owner;
    if (err == RT_EAGAIN) return record_read(cursor);
    if (work->lost && !err)
        rt_log_error(
            "managed",
            "the ledger of a cursor is lost, so what was acknowledged since its record was "
            "written is delivered again path=%s ledger=%lld err=%s position=%lld:%lld",
            cursor->path, (long long)cursor->stored, rt_err_name(work->lost),
            (long long)work->found.mark_delete.ledger, (long long)work->found.mark_delete.entry);
    cursor->version = op->version;
    open_complete(cursor, err);
}

static void ownership_take(struct managed_cursor *cursor) {
    const struct proto_ml_acks *acks = &managed_cursor_work_get_or_create(cursor)->state;
    broker_acks_load(&cursor->acks, &cursor->ledger->ledger_list, acks);
    managed_cursor_copy_position_properties(cursor, acks->properties, acks->property_count);
    managed_cursor_record_change(cursor, META_RECORD_WRITE, on_ownership_taken);
}

// The cursor's state may name ledgers that this broker does not know. Either they were trimmed, or
// another broker took the topic while this one was opening it. In the second case, loading the
// state would drop their acknowledgements. The version of the topic's record tells the two cases
// apart.

static void on_topic_record_read(struct meta_record_op *op, rt_err err) {
    struct managed_cursor *cursor = rt_container_of(op, struct cursor_work, record)->owner;
    struct managed_ledger *ledger = cursor->ledger;
    if (!err && op->made_zxid != ledger->made_zxid) err = RT_ENOTFOUND;
    if (!err && op->version == ledger->version) return ownership_take(cursor);
    if (!err && ledger->job) return record_read(cursor);  // the change may be our own
    if (!err || err == RT_ENOTFOUND) {
        err = RT_ELOCKED;
        managed_topic_lost(ledger, err);
    }
    open_complete(cursor, err);
}

static void acks_load(struct managed_cursor *cursor, const struct proto_ml_acks *acks) {
    struct cursor_work *work = managed_cursor_work_get_or_create(cursor);
    work->state = *acks;
    // Tells a shadow topic of the newest acknowledged entry, which must exist even if bookies have
    // not reported it yet.
    if (cursor->ledger->shadow)
        managed_shadow_note_confirmed_entry(cursor->ledger, broker_acks_newest(acks));
    if (!broker_acks_has_unknown_ledger(&cursor->ledger->ledger_list, acks))
        return ownership_take(cursor);
    meta_record_read(cursor->context->records, &work->record, rt_bytes_of(cursor->ledger->path),
                     &cursor->arena, NULL, on_topic_record_read);
}

// Loads the state from the record itself. If the cursor has a ledger, this state is older than the
// ledger's.
static void load_record(struct managed_cursor *cursor) {
    const struct proto_ml_cursor *record = &managed_cursor_work_get_or_create(cursor)->found;
    struct proto_ml_acks acks = {.mark_delete = record->mark_delete,
                                 .ranges = record->ranges,
                                 .range_count = record->range_count,
                                 .properties = record->properties,
                                 .property_count = record->property_count,
                                 .batches = record->batches,
                                 .batch_count = record->batch_count};
    if (!record->has_mark_delete_ledger) acks.mark_delete = (struct proto_ml_position){-1, -1};
    acks_load(cursor, &acks);
}

// LOST CURSOR LEDGERS. The record also has a position, but an old one: everything acknowledged
// since would be delivered again. So the record's position is used only if waiting cannot help:
// - at once, if the metadata service says that the ledger was deleted, or every replica says that
//   it does not have the state;
// - after AWAY_MS, if the ledger cannot be read because too many of its bookies are not registered,
//   while enough other bookies are registered to write a new ledger. Bookies that restart are back
//   by then. With Pulsar's default of two copies both bookies must be unregistered.
// If bookies are registered but do not answer, or the cluster is still starting, the cursor cannot
// be opened. With managedLedgerForceRecovery the record's position is used after any error.

enum { AWAY_MS = 5000 };

static void load_recorded_position(struct managed_cursor *cursor, rt_err err) {
    managed_cursor_work_get_or_create(cursor)->lost = err;
    load_record(cursor);
}

static bool bookies_are_unregistered(const struct managed_context *context,
                                     const struct proto_ledger_metadata *metadata) {
    const struct ledger_shape shape = ledger_shape_of(metadata);
    uint64_t registered = 0;
    if (!metadata->segment_count || ledger_is_archived(metadata) ||
        !bookie_registry_is_ready(context->registry) ||
        bookie_registry_count(context->registry) < shape.ensemble_size)
        return false;
    const struct proto_ledger_segment *last = &metadata->segments[metadata->segment_count - 1];
    for (unsigned i = 0; i < shape.ensemble_size; i++) {
        if (bookie_registry_find(context->registry, last->bookies[i]))
            registered |= ledger_slot_bit(i);
    }
    return !ledger_is_covered(&shape, registered);
}

static void on_metadata_read(struct ledger_store_op *op, rt_err err) {
    struct cursor_work *work = rt_container_of(op, struct cursor_work, look);
    struct managed_cursor *cursor = work->owner;
    uint64_t now_ns = rt_loop_now(cursor->context->loop);
    if (err == RT_ENOTFOUND) return load_recorded_position(cursor, err);
    if (err || !bookies_are_unregistered(cursor->context, op->metadata))
        return open_complete(cursor, work->err);
    if (!work->away_ns) work->away_ns = now_ns;
    if (now_ns - work->away_ns >= AWAY_MS * RT_NS_PER_MS)
        return load_recorded_position(cursor, work->err);
    rt_timer_retry(&work->again, RT_RETRY_SHORT);
}

static void ledger_failure_handle(struct managed_cursor *cursor, rt_err err) {
    struct cursor_work *work = managed_cursor_work_get_or_create(cursor);
    const struct managed_context *context = cursor->context;
    if (err == RT_ENOTFOUND || cursor->ledger->options.forces_recovery)
        return load_recorded_position(cursor, err);
    if (!context->store || !context->registry || err == RT_EACCESS)
        return open_complete(cursor, err);
    work->err = err;
    ledger_store_read(context->store, &work->look, cursor->stored, &cursor->arena, NULL,
                      on_metadata_read);
}

// READING THE CURSOR'S LEDGER

static void on_last_entry_read(struct ledger_read *read, rt_err err) {
    struct managed_cursor *cursor = rt_container_of(read, struct cursor_work, read)->owner;
    struct proto_ml_acks acks;
    rt_err damage = RT_OK;
    if (!err) {
        struct rt_bytes bytes = rt_slice_bytes(read->entries[read->count - 1].payload);
        damage = proto_pb_decode(&proto_ml_acks_message, rt_arena_copy(&cursor->arena, bytes),
                                 &cursor->arena, &acks);
        if (!damage) managed_cursor_positions_load(cursor, bytes);
    }
    ledger_read_fini(read);
    ledger_free(cursor->own_ledger);
    cursor->own_ledger = NULL;
    if (err == RT_ECORRUPT) err = RT_ENOTFOUND;  // no replica has the entry undamaged
    if (err) return ledger_failure_handle(cursor, err);
    if (!damage) return acks_load(cursor, &acks);
    if (cursor->ledger->options.forces_recovery) return load_recorded_position(cursor, damage);
    rt_why_write(&cursor->opening->why, "cannot decode its state in ledger %lld",
                 (long long)cursor->stored);
    open_complete(cursor, RT_ECORRUPT);
}

static void on_ledger_recovered(struct ledger_open *open, rt_err err) {
    struct managed_cursor *cursor = rt_container_of(open, struct cursor_work, create)->owner;
    if (err) {
        cursor->opening->why = open->why;
        return ledger_failure_handle(cursor, err);
    }
    int64_t last = ledger_last_confirmed(open->ledger);
    if (last < 0) {  // a record names a ledger only after its first entry was stored
        ledger_free(open->ledger);
        return load_recorded_position(cursor, RT_ENOTFOUND);
    }
    cursor->own_ledger = open->ledger;
    struct ledger_read *read = &managed_cursor_work_get_or_create(cursor)->read;
    *read = (struct ledger_read){.first = last, .count_max = 1};
    ledger_read(cursor->own_ledger, read, on_last_entry_read);
}

static void ledger_recover(struct managed_cursor *cursor) {
    ledger_open(cursor->context->ledgers, &managed_cursor_work_get_or_create(cursor)->create,
                cursor->stored, cursor->ledger->options.recipe.password, LEDGER_RECOVER,
                on_ledger_recovered);
}

static void retry_fire(struct rt_timer *timer) {
    ledger_recover(rt_container_of(timer, struct cursor_work, again)->owner);
}

// READING OR CREATING THE RECORD

static void on_cursor_record_created(struct meta_record_op *op, rt_err err) {
    struct managed_cursor *cursor = rt_container_of(op, struct cursor_work, record)->owner;
    if (err == RT_EEXIST) return record_read(cursor);  // another broker created it at the same time
    if (err == RT_ENOTFOUND) {                         // another broker has deleted the topic
        err = RT_ELOCKED;
        managed_topic_lost(cursor->ledger, err);
    }
    cursor->version = op->version;
    cursor->made_zxid = op->made_zxid;
    cursor->made_ms = (int64_t)managed_now_ms(cursor->ledger);
    open_complete(cursor, err);
}

static void cursor_create(struct managed_cursor *cursor) {
    broker_acks_init(&cursor->acks, cursor->options.start);
    cursor->stored = CURSOR_NO_LEDGER;
    if (cursor->options.mark) {
        const struct proto_ml_number mark = {.name = rt_bytes_of(cursor->options.mark),
                                             .value = -1};
        managed_cursor_copy_position_properties(cursor, &mark, 1);
    }
    managed_cursor_encode(cursor, true);
    meta_record_create_child(
        cursor->context->records, &managed_cursor_work_get_or_create(cursor)->record,
        rt_bytes_of(cursor->path), rt_buf_bytes(&cursor->bytes), on_cursor_record_created);
}

static rt_err record_apply(struct managed_cursor *cursor, struct rt_bytes data) {
    struct rt_bytes record;
    struct proto_ml_cursor *found = &managed_cursor_work_get_or_create(cursor)->found;
    rt_err err = broker_record_decompress(data, &cursor->arena, &record, &cursor->compression);
    if (!err) err = proto_pb_decode(&proto_ml_cursor_message, record, &cursor->arena, found);
    if (err) return rt_why_set(&cursor->opening->why, RT_ECORRUPT, "cannot decode its record");
    managed_cursor_positions_load(cursor, record);
    rt_buf_clear(&cursor->bytes);
    rt_buf_append(&cursor->bytes, data);
    cursor->stored = found->cursor_ledger < 0 ? CURSOR_NO_LEDGER : found->cursor_ledger;
    managed_cursor_copy_properties(cursor, found->cursor_properties, found->cursor_property_count);
    return RT_OK;
}

static void on_cursor_record_read(struct meta_record_op *op, rt_err err) {
    struct managed_cursor *cursor = rt_container_of(op, struct cursor_work, record)->owner;
    if (err == RT_ENOTFOUND && cursor->options.creates) return cursor_create(cursor);
    if (!err) err = record_apply(cursor, op->data);
    if (err) return open_complete(cursor, err);
    cursor->version = op->version;
    cursor->made_zxid = op->made_zxid;
    cursor->made_ms = op->made_ms;
    if (cursor->stored == CURSOR_NO_LEDGER) return load_record(cursor);
    ledger_recover(cursor);
}

static void record_read(struct managed_cursor *cursor) {
    broker_acks_fini(&cursor->acks);
    managed_cursor_positions_free(cursor);
    managed_cursor_work_get_or_create(cursor)->lost = RT_OK;
    rt_arena_clear(&cursor->arena);
    meta_record_read(cursor->context->records, &managed_cursor_work_get_or_create(cursor)->record,
                     rt_bytes_of(cursor->path), &cursor->arena, NULL, on_cursor_record_read);
}

void managed_cursor_open(struct managed_ledger *ledger, struct managed_cursor_open *open,
                         const char *name, const struct managed_cursor_options *options,
                         managed_cursor_open_done_fn *done) {
    struct managed_cursor *cursor = RT_NEW(struct managed_cursor);
    size_t path_size = strlen(ledger->path) + strlen(name) + sizeof("/");
    *open = (struct managed_cursor_open){.done = done};
    cursor->ledger = ledger;
    cursor->context = ledger->context;
    cursor->options = *options;
    cursor->opening = open;
    cursor->path = rt_alloc(path_size);
    snprintf(cursor->path, path_size, "%s/%s", ledger->path, name);
    cursor->name = cursor->path + strlen(ledger->path) + 1;
    managed_cursor_write_init(cursor);
    rt_timer_init(&managed_cursor_work_get_or_create(cursor)->again, ledger->context->loop,
                  retry_fire, "managed.away");
    record_read(cursor);
}
