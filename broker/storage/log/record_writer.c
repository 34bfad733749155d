#include "broker/storage/log/record_writer.h"

#include "proto/protobuf/protobuf.h"

enum { RECORD_TAG = 1 << 3 | PROTO_PB_LENGTH };

// Records that are being stored in one entry.
struct batch {
    struct managed_add add;
    struct rt_task failed;
    struct rt_list records;
    uint32_t count;
    rt_err err;
};

static void batch_end(struct batch *batch, rt_err err) {
    struct rt_list *node;
    uint32_t index = 0;
    while ((node = rt_list_pop_front(&batch->records))) {
        struct managed_record *record = rt_container_of(node, struct managed_record, link);
        record->ordinal = batch->add.ordinal;
        record->index = index++;
        record->size = batch->count > 1 ? batch->count : 0;
        record->done(record, err);
    }
    rt_free(batch);
}

static void on_batch_added(struct managed_add *add, rt_err err) {
    batch_end(rt_container_of(add, struct batch, add), err);
}

static void batch_fail(struct rt_task *task) {
    struct batch *batch = rt_container_of(task, struct batch, failed);
    batch_end(batch, batch->err);
}

static rt_err batch_append(struct managed_record_writer *self, struct batch *batch) {
    struct rt_bytes bytes = rt_buf_bytes(&self->bytes);
    if (self->count == 1) bytes = rt_bytes_skip(bytes, self->first);
    struct rt_slice entry = rt_slice_copy(rt_loop_slabs(self->loop), NULL, bytes);
    rt_err err = managed_ledger_append(self->ledger, &batch->add, entry, on_batch_added);
    rt_slice_drop(&entry);
    return err;
}

// Appends the waiting records as one entry. If the ledger is busy, they stay and are sent later,
// unless `is_last`.
static void batch_flush(struct managed_record_writer *self, bool is_last) {
    struct batch *batch = RT_NEW(struct batch);
    batch->count = self->count;
    batch->err = batch_append(self, batch);
    if (batch->err == RT_EBUSY && !is_last) {
        rt_free(batch);
        return rt_timer_after(&self->timer, (self->batching.delay_ms + 1) * RT_NS_PER_MS);
    }
    rt_timer_cancel(&self->timer);
    rt_list_init(&batch->records);
    rt_list_splice(&batch->records, &self->records);
    rt_buf_clear(&self->bytes);
    self->count = 0;
    if (!batch->err) return;
    rt_task_init(&batch->failed, batch_fail, "broker.records_failed");
    rt_defer(self->loop, &batch->failed);
}

static void on_batch_delay_over(struct rt_timer *timer) {
    batch_flush(rt_container_of(timer, struct managed_record_writer, timer), false);
}

void managed_record_writer_init(struct managed_record_writer *self, struct rt_loop *loop,
                                const struct managed_batching *batching) {
    *self = (struct managed_record_writer){.loop = loop, .batching = *batching};
    rt_list_init(&self->records);
    rt_timer_init(&self->timer, loop, on_batch_delay_over, "broker.records");
}

static void on_record_added(struct managed_add *add, rt_err err) {
    struct managed_record *record = rt_container_of(add, struct managed_record, add);
    record->ordinal = add->ordinal;
    record->index = record->size = 0;
    record->done(record, err);
}

static void batch_add(struct managed_record_writer *self, struct managed_record *record,
                      struct rt_bytes bytes) {
    struct rt_writer w = rt_writer_into(&self->bytes);
    if (!self->count) {
        rt_write_be16(&w, MANAGED_BATCH_MAGIC);
        rt_write_be16(&w, MANAGED_BATCH_VERSION);
        rt_timer_after(&self->timer, self->batching.delay_ms * RT_NS_PER_MS);
    }
    rt_write_varint(&w, RECORD_TAG);
    rt_write_varint(&w, bytes.size);
    if (!self->count) self->first = self->bytes.size;
    rt_write_bytes(&w, bytes);
    rt_list_push_back(&self->records, &record->link);
    self->count++;
}

rt_err managed_record_append(struct managed_record_writer *self, struct managed_record *record,
                             struct rt_slice payload,
                             void (*done)(struct managed_record *record, rt_err err)) {
    const struct managed_batching *batching = &self->batching;
    size_t bytes_max = (size_t)batching->bytes_max;
    bool is_alone = !batching->is_on || payload.size >= bytes_max;
    bool is_full =
        self->count >= batching->records_max || self->bytes.size + payload.size > bytes_max;
    record->done = done;
    rt_list_init(&record->link);
    if (self->count && (is_alone || is_full)) batch_flush(self, false);
    if (self->count && (is_alone || is_full)) return RT_EBUSY;
    if (is_alone)
        return managed_ledger_append(self->ledger, &record->add, payload, on_record_added);
    batch_add(self, record, rt_slice_bytes(payload));
    if (self->count >= batching->records_max) batch_flush(self, false);
    return RT_OK;
}

void managed_record_writer_close(struct managed_record_writer *self) {
    if (self->count) batch_flush(self, true);
    rt_buf_fini(&self->bytes);
}
