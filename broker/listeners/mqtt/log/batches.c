// Gathers messages and records into batches, appends these, and tells waiters what is stored.
#include <assert.h>

#include "broker/listeners/mqtt/log/internal.h"

enum {
    PRESSURE_BYTES = 4 << 20,
    KEPT_BUFFER_BYTES = 64 << 10,
    ENTRY_HEAD_BYTES_MAX = 32,
    OWN_BODY_BYTES_MAX = 64
};

static void buffer_reset(struct rt_buf *buffer) {
    if (buffer->capacity > KEPT_BUFFER_BYTES) rt_buf_fini(buffer);
    rt_buf_clear(buffer);
}

// ADDING

void mqtt_shard_open_batch(struct mqtt_shard *shard) {
    struct mqtt_batches *self = &mqtt_log_of(shard)->batches;
    if (!self->is_open) rt_flush_later(shard->loop, &self->flush);
    self->is_open = true;
}

static void record_add(struct mqtt_log *log, const struct mqtt_record *record) {
    struct rt_writer w = rt_writer_into(&log->batches.records);
    mqtt_record_write(&w, record);
    if (record->is_image) log->batches.image_bytes += w.written;
    mqtt_shard_open_batch(&log->shard);
}

struct mqtt_extent mqtt_batch_add_message(struct mqtt_log *log, struct rt_bytes message) {
    struct mqtt_batches *self = &log->batches;
    size_t at = self->messages.size;
    rt_buf_append(&self->messages, message);
    mqtt_shard_open_batch(&log->shard);
    return (struct mqtt_extent){.entry = self->next_entry + at / MQTT_PIECE_BYTES,
                                .offset = (uint32_t)(at % MQTT_PIECE_BYTES),
                                .size = (uint32_t)message.size};
}

void mqtt_batch_add_log_layer_record(struct mqtt_log *log, uint8_t type, bool is_image,
                                     const uint64_t *values, size_t count) {
    uint8_t body[OWN_BODY_BYTES_MAX];
    struct rt_writer w = rt_writer_over(body, sizeof(body));
    for (size_t i = 0; i < count; i++) rt_write_varint(&w, values[i]);
    assert(!rt_writer_failed(&w));
    record_add(log,
               &(struct mqtt_record){MQTT_PART_LOG, type, is_image, RT_BYTES(body, w.written)});
}

void mqtt_batch_add_epoch_record(struct mqtt_log *log) {
    const struct mqtt_shard *shard = &log->shard;
    const uint64_t values[] = {shard->count, shard->created_ms, shard->epoch,
                               log->payloads.last_number};
    mqtt_batch_add_log_layer_record(log, MQTT_LOG_LIFE, false, values,
                                    sizeof(values) / sizeof(values[0]));
}

struct rt_writer *mqtt_record_begin(struct mqtt_shard *shard, enum mqtt_part part, uint8_t type) {
    struct mqtt_batches *self = &mqtt_log_of(shard)->batches;
    assert(shard->is_serving);
    assert(!self->writer.buf);
    self->record = (struct mqtt_record){.part = (uint8_t)part, .type = type};
    self->writer = rt_writer_into(&self->body);
    return &self->writer;
}

struct rt_writer *mqtt_image_begin(struct mqtt_shard *shard, enum mqtt_part part, uint8_t type) {
    struct mqtt_log *log = mqtt_log_of(shard);
    struct rt_writer *w = mqtt_record_begin(shard, part, type);
    assert(log->passes.phase == MQTT_PASS_IMAGES && log->passes.part == part);
    log->batches.record.is_image = true;
    return w;
}

void mqtt_record_end(struct mqtt_shard *shard) {
    struct mqtt_log *log = mqtt_log_of(shard);
    struct mqtt_batches *self = &log->batches;
    struct mqtt_record *record = &self->record;
    const struct mqtt_part_kind *kind = mqtt_log_kind(log, record->part);
    assert(self->writer.buf && kind->apply);
    record->body = rt_buf_bytes(&self->body);
    record_add(log, record);
    // A record that cannot be applied must not be stored, or every replay would fail.
    if (!record->is_image && kind->apply(shard->parts[record->part], record->type, record->body))
        broker_own_log_fail(log->machine, "A new record is not understood");
    self->writer.buf = NULL;
    buffer_reset(&self->body);
}

bool mqtt_shard_checkpoint_step_is_full(const struct mqtt_shard *shard) {
    const struct mqtt_batches *self = &mqtt_log_of(shard)->batches;
    return self->image_bytes >= self->step_end;
}

bool mqtt_shard_is_backlogged(const struct mqtt_shard *shard) {
    const struct mqtt_batches *self = &mqtt_log_of(shard)->batches;
    return self->pending_bytes + self->messages.size + self->records.size >=
           self->pending_bytes_max;
}

// WAITING

uint64_t mqtt_shard_current_batch(const struct mqtt_shard *shard) {
    const struct mqtt_batches *self = &mqtt_log_of(shard)->batches;
    return self->sealed + self->is_open;
}

uint64_t mqtt_shard_stored_batch(const struct mqtt_shard *shard) {
    return mqtt_log_of(shard)->batches.stored;
}

uint64_t mqtt_shard_last_entry(const struct mqtt_shard *shard) {
    return broker_own_log_last(mqtt_log_of(shard)->machine);
}

uint64_t mqtt_shard_lease_mark(struct mqtt_shard *shard) {
    uint64_t owned_ns = broker_own_log_owned_ns(mqtt_log_of(shard)->machine);
    uint64_t age_ms = (rt_loop_now(shard->loop) - owned_ns) / RT_NS_PER_MS;
    bool is_writing = mqtt_shard_current_batch(shard) > mqtt_shard_stored_batch(shard);
    if (age_ms >= MQTT_LEASE_MS || (age_ms >= MQTT_LEASE_MS / 2 && !is_writing))
        mqtt_shard_open_batch(shard);
    return age_ms < MQTT_LEASE_MS ? 0 : mqtt_shard_current_batch(shard);
}

bool mqtt_shard_awaits_former_owner(const struct mqtt_shard *shard) {
    return shard->epoch > 1 &&
           rt_loop_now(shard->loop) < shard->opened_ns + MQTT_LEASE_MS * RT_NS_PER_MS;
}

static struct mqtt_waiter *first_waiter(const struct rt_list *list) {
    return rt_list_is_empty(list) ? NULL : rt_container_of(list->next, struct mqtt_waiter, link);
}

void mqtt_shard_wait_stored(struct mqtt_shard *shard, struct mqtt_waiter *waiter,
                            void (*done)(struct mqtt_waiter *waiter)) {
    struct mqtt_batches *self = &mqtt_log_of(shard)->batches;
    assert(!waiter->done);
    waiter->done = done;
    waiter->mark = mqtt_shard_current_batch(shard);
    rt_list_push_back(&self->waiters, &waiter->link);
    if (waiter->mark == self->stored) rt_flush_later(shard->loop, &self->flush);
}

void mqtt_waiter_cancel(struct mqtt_waiter *waiter) {
    if (waiter->done) rt_list_remove(&waiter->link);
    waiter->done = NULL;
}

// A waiter that one of the callbacks adds is left for the next call.
static void stored_batch_waiters_complete(struct mqtt_batches *self) {
    struct mqtt_waiter *waiter;
    struct rt_list due;
    rt_list_init(&due);
    while ((waiter = first_waiter(&self->waiters)) && waiter->mark <= self->stored)
        rt_list_push_back(&due, rt_list_pop_front(&self->waiters));
    while ((waiter = first_waiter(&due))) {
        void (*done)(struct mqtt_waiter *) = waiter->done;
        mqtt_waiter_cancel(waiter);
        done(waiter);
    }
}

// STORING

static struct rt_bytes bytes_consume(struct rt_bytes *from, size_t size_max) {
    const struct rt_bytes taken = {from->data, from->size < size_max ? from->size : size_max};
    *from = rt_bytes_skip(*from, taken.size);
    return taken;
}

static void entries_append(struct mqtt_log *log) {
    struct mqtt_batches *self = &log->batches;
    struct rt_bytes messages = rt_buf_bytes(&self->messages);
    struct rt_bytes records = rt_buf_bytes(&self->records);
    uint8_t encoded[ENTRY_HEAD_BYTES_MAX + MQTT_PIECE_BYTES];
    // Entries written during a checkpoint pass count without the fixed cost, so that they do not
    // trigger the next pass.
    size_t entry_cost = log->passes.phase == MQTT_PASS_NONE ? MQTT_ENTRY_COST_BYTES : 0;
    for (struct mqtt_entry entry = {.is_first = true}; !entry.is_last; entry.is_first = false) {
        struct rt_writer w = rt_writer_over(encoded, sizeof(encoded));
        entry.messages = bytes_consume(&messages, MQTT_PIECE_BYTES);
        entry.records = bytes_consume(&records, MQTT_PIECE_BYTES - entry.messages.size);
        entry.is_last = !messages.size && !records.size;
        if (entry.is_last) self->checkpoint = self->next_checkpoint;
        entry.checkpoint = self->checkpoint;
        mqtt_entry_write(&w, &entry);
        assert(!rt_writer_failed(&w));
        broker_own_log_append(log->machine, RT_BYTES(encoded, w.written));
        self->grown_bytes += w.written + entry_cost;
        self->next_entry++;
    }
}

static void batch_seal(struct mqtt_log *log) {
    struct mqtt_batches *self = &log->batches;
    assert(!self->writer.buf);
    for (unsigned part = 0; log->shard.is_serving && part < MQTT_PART_COUNT; part++) {
        const struct mqtt_part_kind *kind = mqtt_log_kind(log, part);
        if (kind->seal) kind->seal(log->shard.parts[part]);
    }
    entries_append(log);
    size_t slot = self->sealed++ % MQTT_BATCHES_MAX;
    self->pending[slot].last_entry = self->next_entry - 1;
    self->pending[slot].bytes = self->messages.size + self->records.size;
    self->pending_bytes += self->pending[slot].bytes;
    self->is_open = false;
    buffer_reset(&self->messages);
    buffer_reset(&self->records);
}

static void batches_flush(struct rt_flush *flush) {
    struct mqtt_log *log = rt_container_of(flush, struct mqtt_log, batches.flush);
    struct mqtt_batches *self = &log->batches;
    stored_batch_waiters_complete(self);
    if (self->is_open && self->sealed - self->stored < MQTT_BATCHES_MAX) batch_seal(log);
}

void mqtt_batches_on_entry_stored(struct mqtt_log *log, uint64_t entry) {
    struct mqtt_batches *self = &log->batches;
    size_t slot = self->stored % MQTT_BATCHES_MAX;
    assert(self->stored < self->sealed && entry <= self->pending[slot].last_entry);
    if (entry < self->pending[slot].last_entry) return;
    self->pending_bytes -= self->pending[slot].bytes;
    self->stored++;
    if (self->is_open) rt_flush_later(log->shard.loop, &self->flush);
    stored_batch_waiters_complete(self);
    for (unsigned part = 0; log->shard.is_serving && part < MQTT_PART_COUNT; part++) {
        const struct mqtt_part_kind *kind = mqtt_log_kind(log, part);
        if (kind->stored) kind->stored(log->shard.parts[part]);
    }
}

void mqtt_batches_init(struct mqtt_log *log) {
    struct mqtt_batches *self = &log->batches;
    self->next_entry = broker_own_log_last(log->machine) + 1;
    self->pending_bytes_max = mqtt_buffer_size(log->shard.loop, PRESSURE_BYTES);
    rt_list_init(&self->waiters);
    rt_flush_init(&self->flush, batches_flush, "mqtt.log");
}

void mqtt_batches_fini(struct mqtt_log *log) {
    struct mqtt_batches *self = &log->batches;
    for (struct mqtt_waiter *waiter; (waiter = first_waiter(&self->waiters));)
        mqtt_waiter_cancel(waiter);
    rt_flush_forget(log->shard.loop, &self->flush);
    rt_buf_fini(&self->messages);
    rt_buf_fini(&self->records);
    rt_buf_fini(&self->body);
}
