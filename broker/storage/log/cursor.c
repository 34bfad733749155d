#include "broker/storage/log/cursor_internal.h"
#include "broker/storage/log/cursor_positions.h"
#include "broker/storage/log/cursor_purge.h"
#include "broker/storage/log/record_codec.h"

struct cursor_work *managed_cursor_work_get_or_create(struct managed_cursor *cursor) {
    if (!cursor->work) cursor->work = RT_NEW(struct cursor_work);
    cursor->work->owner = cursor;
    return cursor->work;
}

// Frees what only operations need, since there may be a hundred thousand idle cursors.
void managed_cursor_work_end(struct managed_cursor *cursor) {
    rt_free(cursor->work);
    cursor->work = NULL;
    rt_arena_fini(&cursor->arena);
    rt_buf_fini(&cursor->bytes);
}

rt_err managed_cursor_loss_error(const struct managed_cursor *cursor) {
    return cursor->lost ? cursor->lost : cursor->ledger->lost;
}

const struct broker_acks *managed_cursor_acks(const struct managed_cursor *cursor) {
    return &cursor->acks;
}

const struct proto_ml_property *managed_cursor_properties(const struct managed_cursor *cursor,
                                                          size_t *count) {
    *count = cursor->property_count;
    return cursor->properties;
}

const struct proto_ml_number *managed_cursor_position_properties(
    const struct managed_cursor *cursor, size_t *count) {
    *count = cursor->number_count;
    return cursor->numbers;
}

enum { KEPT_CHUNK = 256 };

// The given properties may point into the old memory, so that is freed last.

void managed_cursor_copy_properties(struct managed_cursor *cursor,
                                    const struct proto_ml_property *properties, size_t count) {
    struct rt_arena memory = {.chunk_size = KEPT_CHUNK};
    struct proto_ml_property *kept = count ? rt_arena_zero(&memory, count, sizeof(*kept)) : NULL;
    for (size_t i = 0; i < count; i++)
        kept[i] = (struct proto_ml_property){rt_arena_copy(&memory, properties[i].key),
                                             rt_arena_copy(&memory, properties[i].value)};
    rt_arena_fini(&cursor->property_memory);
    cursor->property_memory = memory;
    cursor->properties = kept;
    cursor->property_count = count;
}

void managed_cursor_copy_position_properties(struct managed_cursor *cursor,
                                             const struct proto_ml_number *numbers, size_t count) {
    struct rt_arena memory = {.chunk_size = KEPT_CHUNK};
    struct proto_ml_number *kept = count ? rt_arena_zero(&memory, count, sizeof(*kept)) : NULL;
    for (size_t i = 0; i < count; i++)
        kept[i] =
            (struct proto_ml_number){rt_arena_copy(&memory, numbers[i].name), numbers[i].value};
    rt_arena_fini(&cursor->number_memory);
    cursor->number_memory = memory;
    cursor->numbers = kept;
    cursor->number_count = count;
}

void managed_cursor_set_properties(struct managed_cursor *cursor,
                                   const struct proto_ml_property *properties, size_t count) {
    managed_cursor_copy_properties(cursor, properties, count);
    managed_cursor_properties_changed(cursor);
}

void managed_cursor_set_position_properties(struct managed_cursor *cursor,
                                            const struct proto_ml_number *numbers, size_t count) {
    managed_cursor_copy_position_properties(cursor, numbers, count);
    managed_cursor_changed(cursor);
}

bool managed_cursor_ack(struct managed_cursor *cursor, uint64_t ordinal) {
    bool is_new = broker_acks_add(&cursor->acks, ordinal);
    if (is_new && cursor->positions) managed_cursor_positions_insert_entry(cursor, ordinal, false);
    if (is_new) managed_cursor_changed(cursor);
    return is_new;
}

bool managed_cursor_ack_upto(struct managed_cursor *cursor, uint64_t ordinal) {
    bool is_new = broker_acks_add_upto(&cursor->acks, ordinal);
    if (is_new && cursor->positions) managed_cursor_positions_insert_entry(cursor, ordinal, true);
    if (is_new) managed_cursor_changed(cursor);
    return is_new;
}

bool managed_cursor_ack_batch(struct managed_cursor *cursor, uint64_t ordinal,
                              const uint64_t *words, size_t word_count) {
    if (broker_acks_has(&cursor->acks, ordinal)) return false;
    managed_cursor_changed(cursor);
    bool is_done = broker_acks_add_batch(&cursor->acks, ordinal, words, word_count);
    if (is_done && cursor->positions) managed_cursor_positions_insert_entry(cursor, ordinal, false);
    return is_done;
}

void managed_cursor_reset(struct managed_cursor *cursor, uint64_t done) {
    broker_acks_reset(&cursor->acks, done);
    managed_cursor_positions_free(cursor);
    managed_cursor_changed(cursor);
}

void managed_cursor_positions_keep(struct managed_cursor *cursor, struct proto_ml_position start) {
    if (!cursor->positions && managed_cursor_positions_create(cursor, start))
        managed_cursor_changed(cursor);
}

void managed_cursor_positions_add(struct managed_cursor *cursor, struct proto_ml_position first,
                                  struct proto_ml_position end) {
    managed_cursor_positions_insert(cursor, first, end);
    managed_cursor_changed(cursor);
}

void managed_cursor_positions_clear(struct managed_cursor *cursor) {
    if (cursor->positions) managed_cursor_changed(cursor);
    managed_cursor_positions_free(cursor);
}

void managed_cursor_flush(struct managed_cursor *cursor, struct managed_op *op,
                          managed_op_done_fn *done) {
    *op = (struct managed_op){.done = done, .consumed = cursor->changes};
    rt_list_push_back(&cursor->flushes, &op->link);
    managed_cursor_write_now(cursor);
}

bool managed_cursor_flush_cancel(struct managed_op *op) {
    bool is_waiting = rt_list_is_linked(&op->link);
    rt_list_remove(&op->link);
    return is_waiting;
}

void managed_cursor_close(struct managed_cursor *cursor, struct rt_task *closed) {
    assert(!cursor->is_closing && closed);
    cursor->is_closing = true;
    cursor->closed = closed;
    managed_cursor_write_now(cursor);
}

void managed_cursor_delete(struct managed_cursor *cursor, rt_err *err, struct rt_task *closed) {
    cursor->is_deleting = true;
    cursor->deletion_err = err;
    if (err) *err = managed_cursor_loss_error(cursor);
    managed_cursor_close(cursor, closed);
}

// DELETING CURSORS THAT ARE NOT OPEN

struct purge {
    struct managed_ledger *ledger;
    struct managed_op *op;
    struct meta_record_op list, record;
    struct rt_arena names, arena;  // of the list; of the current cursor
    size_t next;
    struct rt_buf path;
    int64_t stored;  // the ledger of the current cursor; negative: none, or unknown
    struct ledger_op deletion;
};

static void purge_next(struct purge *self);

// Ends the purge. RT_EAGAIN becomes RT_ELOCKED: another broker has written the cursor, so it owns
// the topic now.
static void purge_end(struct purge *self, rt_err err) {
    managed_op_end(self->ledger->context->loop, self->op, err == RT_EAGAIN ? RT_ELOCKED : err);
    rt_arena_fini(&self->names);
    rt_arena_fini(&self->arena);
    rt_buf_fini(&self->path);
    rt_free(self);
}

static void on_ledger_deleted(struct ledger_op *op, rt_err err) {
    (void)err;
    purge_next(rt_container_of(op, struct purge, deletion));
}

static void on_record_deleted(struct meta_record_op *op, rt_err err) {
    struct purge *self = rt_container_of(op, struct purge, record);
    if (err && err != RT_ENOTFOUND) return purge_end(self, err);
    if (self->stored < 0) return purge_next(self);
    ledger_delete(self->ledger->context->ledgers, &self->deletion, self->stored, on_ledger_deleted);
}

static int64_t cursor_ledger_of(struct rt_bytes data, struct rt_arena *arena) {
    struct rt_bytes record;
    struct proto_ml_cursor cursor;
    enum proto_ml_compression compression;
    if (broker_record_decompress(data, arena, &record, &compression) ||
        proto_pb_decode(&proto_ml_cursor_message, record, arena, &cursor))
        return -1;
    return cursor.cursor_ledger;
}

static void on_cursor_record_read(struct meta_record_op *op, rt_err err) {
    struct purge *self = rt_container_of(op, struct purge, record);
    if (err == RT_ENOTFOUND) return purge_next(self);
    if (err) return purge_end(self, err);
    self->stored = cursor_ledger_of(op->data, &self->arena);
    const struct meta_record_arguments deletion = {META_RECORD_DELETE, rt_buf_bytes(&self->path),
                                                   .version = op->version,
                                                   .made_zxid = op->made_zxid};
    meta_record_change(self->ledger->context->records, op, &deletion, on_record_deleted);
}

static void purge_next(struct purge *self) {
    if (self->next == self->list.name_count) return purge_end(self, RT_OK);
    rt_arena_clear(&self->arena);
    rt_buf_clear(&self->path);
    rt_buf_print(&self->path, "%s/", self->ledger->path);
    rt_buf_append(&self->path, self->list.names[self->next++]);
    meta_record_read(self->ledger->context->records, &self->record, rt_buf_bytes(&self->path),
                     &self->arena, NULL, on_cursor_record_read);
}

static void on_cursors_listed(struct meta_record_op *op, rt_err err) {
    struct purge *self = rt_container_of(op, struct purge, list);
    if (err) return purge_end(self, err == RT_ENOTFOUND ? RT_ELOCKED : err);
    purge_next(self);
}

void managed_cursors_purge(struct managed_ledger *ledger, struct managed_op *op,
                           managed_op_done_fn *done) {
    *op = (struct managed_op){.done = done};
    if (ledger->lost) return managed_op_end(ledger->context->loop, op, ledger->lost);
    struct purge *self = RT_NEW(struct purge);
    self->ledger = ledger;
    self->op = op;
    meta_record_list(ledger->context->records, &self->list, rt_bytes_of(ledger->path), &self->names,
                     NULL, on_cursors_listed);
}
