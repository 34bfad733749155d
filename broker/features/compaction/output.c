#include "broker/features/compaction/output.h"

#include <inttypes.h>

#include "broker/features/compaction/ownership.h"
#include "broker/storage/log/origin.h"
#include "broker/topic/log_rules.h"
#include "runtime/log.h"

enum { ADDS_MAX = 500, ADD_BYTES_MAX = 8 << 20 };
// Polled because other ledgers fill the bookies' queues, and the client does not announce room.
enum { ROOM_POLL_MS = 20 };

static struct ledger_client *ledgers_of(const struct broker_compaction_output *self) {
    return self->topic->topics->storage->context.ledgers;
}

// CREATING: takes an id, lists it in the topic's property, then creates the ledger.

struct rt_bytes broker_compaction_ledgers(const struct broker_topic *topic) {
    return managed_ledger_property(topic->log, BROKER_COMPACTION_LEDGERS);
}

static void leftovers_collect(struct broker_compaction_output *self) {
    struct rt_bytes ids = broker_compaction_ledgers(self->topic);
    struct rt_buf former = {0};
    rt_buf_print(&former, "%" PRId64, self->former);
    for (size_t at = 0, end; at < ids.size; at = end + 1) {
        for (end = at; end < ids.size && ids.data[end] != ',';) end++;
        struct rt_bytes id = RT_BYTES(ids.data + at, end - at);
        if (!id.size || rt_bytes_equal(id, rt_buf_bytes(&former))) continue;
        rt_buf_append(&self->leftovers, id);
        rt_buf_append(&self->leftovers, RT_BYTES_LITERAL(","));
    }
    rt_buf_fini(&former);
}

static void ledger_ids_store(struct broker_compaction_output *self, managed_op_done_fn *done) {
    rt_buf_clear(&self->names);
    if (self->id >= 0) rt_buf_print(&self->names, "%" PRId64 ",", self->id);
    if (self->former >= 0) rt_buf_print(&self->names, "%" PRId64 ",", self->former);
    rt_buf_append(&self->names, rt_buf_bytes(&self->leftovers));
    managed_ledger_set_property(self->topic->log, &self->naming,
                                rt_bytes_of(BROKER_COMPACTION_LEDGERS), rt_buf_bytes(&self->names),
                                done);
}

static void on_ledger_id_removed(struct managed_op *op, rt_err err) {
    struct broker_compaction_output *self =
        rt_container_of(op, struct broker_compaction_output, naming);
    self->done(self, err ? err : RT_EEXIST);
}

// RT_EEXIST means that another client has chosen the same id for a ledger, which must not be
// deleted.
static void on_ledger_created(struct ledger_open *open, rt_err err) {
    struct broker_compaction_output *self =
        rt_container_of(open, struct broker_compaction_output, open);
    if (!err) self->ledger = open->ledger;
    if (err != RT_EEXIST) return self->done(self, err);
    self->id = -1;
    ledger_ids_store(self, on_ledger_id_removed);
}

// The compacted ledger may be the only copy of its messages, so it is replicated like the log.
static void on_ledger_id_stored(struct managed_op *op, rt_err err) {
    struct broker_compaction_output *self =
        rt_container_of(op, struct broker_compaction_output, naming);
    const struct broker_topic *topic = self->topic;
    if (err) return self->done(self, err);
    const struct proto_ledger_custom custom[] = {
        {RT_BYTES_LITERAL("application"), RT_BYTES_LITERAL("pulsar")},
        {RT_BYTES_LITERAL("component"), RT_BYTES_LITERAL(BROKER_COMPACTED_COMPONENT)},
        {RT_BYTES_LITERAL(BROKER_COMPACTED_TOPIC_KEY), rt_bytes_of(topic->full)},
        {RT_BYTES_LITERAL("pulsar/compactedTo"), rt_buf_bytes(&self->last_id)}};
    struct ledger_recipe recipe = broker_topic_ledger_recipe(topic);
    recipe.digest = PROTO_DIGEST_CRC32;
    recipe.password = RT_BYTES(NULL, 0);
    recipe.has_id = true;
    recipe.id = self->id;
    const struct managed_origin origin = {managed_ledger_path(topic->log),
                                          MANAGED_ORIGIN_ANY_VERSION};
    managed_origin_create(ledgers_of(self), &self->open, recipe, custom,
                          sizeof(custom) / sizeof(custom[0]), origin, on_ledger_created);
}

static void on_ledger_id_allocated(struct ledger_store_op *op, rt_err err) {
    struct broker_compaction_output *self =
        rt_container_of(op, struct broker_compaction_output, id_op);
    if (err) return self->done(self, err);
    self->id = op->ledger;
    leftovers_collect(self);
    ledger_ids_store(self, on_ledger_id_stored);
}

static void add_retry_fire(struct rt_timer *timer);

void broker_compaction_output_create(struct broker_compaction_output *self,
                                     struct proto_ml_position last, int64_t former) {
    struct rt_writer w = rt_writer_into(&self->last_id);
    const struct proto_pulsar_id id = {.ledger_id = (uint64_t)last.ledger,
                                       .entry_id = (uint64_t)last.entry,
                                       .has_batch_size = true};
    proto_pb_encode(&proto_pulsar_id_message, &id, &w);
    self->id = -1;
    self->former = former;
    rt_timer_init(&self->retry, self->topic->loop, add_retry_fire, "broker.compacted_entry");
    ledger_store_next_id(self->topic->topics->storage->context.store, &self->id_op,
                         on_ledger_id_allocated);
}

// WRITING

struct add {
    struct ledger_add add;
    struct broker_compaction_output *output;
    size_t size;
    uint64_t since_ns;
};

static void close_if_drained(struct broker_compaction_output *self);

static void latency_record(struct broker_compaction_output *self, uint64_t since_ns) {
    uint64_t took_us = (rt_loop_now(self->topic->loop) - since_ns) / RT_NS_PER_US;
    unsigned place = 0;
    while (place < BROKER_WRITE_TIMES - 1 && took_us > broker_write_times_us[place]) place++;
    self->latency[place]++;
    self->latency_us += took_us;
}

static void on_entry_added(struct ledger_add *op, rt_err err) {
    struct add *add = rt_container_of(op, struct add, add);
    struct broker_compaction_output *self = add->output;
    latency_record(self, add->since_ns);
    self->adds--;
    self->add_bytes -= add->size;
    if (err && !self->err) self->err = err;
    rt_free(add);
    if (self->is_closing) return close_if_drained(self);
    if (!self->is_full || self->busy.size || self->adds > ADDS_MAX / 2 ||
        self->add_bytes > ADD_BYTES_MAX / 2)
        return;
    self->is_full = false;
    self->ready(self);
}

bool broker_compaction_output_is_full(struct broker_compaction_output *self) {
    self->is_full = self->busy.size || self->adds >= ADDS_MAX || self->add_bytes >= ADD_BYTES_MAX;
    return self->is_full;
}

// Retries an entry that had to wait because producers' entries go to the bookies first.
static void add_retry_fire(struct rt_timer *timer) {
    struct broker_compaction_output *self =
        rt_container_of(timer, struct broker_compaction_output, retry);
    struct rt_slice entry = self->busy;
    self->busy = (struct rt_slice){0};
    broker_compaction_output_add(self, entry);
    rt_slice_drop(&entry);
    if (self->busy.size) return;
    if (self->is_closing) return close_if_drained(self);
    if (!self->is_full) return;
    self->is_full = false;
    self->ready(self);
}

void broker_compaction_output_add(struct broker_compaction_output *self, struct rt_slice entry) {
    if (self->err) return;
    struct add *add = RT_NEW(struct add);
    *add = (struct add){
        .output = self, .size = entry.size, .since_ns = rt_loop_now(self->topic->loop)};
    rt_err err = ledger_append(self->ledger, &add->add, entry, on_entry_added);
    if (err) rt_free(add);
    if (err == RT_EBUSY) {
        self->busy = rt_slice_hold(entry);
        return rt_timer_after(&self->retry, ROOM_POLL_MS * RT_NS_PER_MS);
    }
    self->err = err;
    if (err) return;
    self->adds++;
    self->add_bytes += entry.size;
    self->entries++;
    self->bytes += entry.size;
}

// CLOSING AND DELETING

static void on_ledger_deleted(struct ledger_op *op, rt_err err) {
    struct broker_compaction_output *self =
        rt_container_of(op, struct broker_compaction_output, op);
    if (err && err != RT_ENOTFOUND)
        rt_log_warn("broker",
                    "a compacted ledger stays behind for now topic=%s ledger=%" PRId64 " err=%s",
                    self->topic->full, self->id, rt_err_name(err));
    self->done(self, self->err);
}

static void on_ledger_closed(struct ledger_op *op, rt_err err) {
    struct broker_compaction_output *self =
        rt_container_of(op, struct broker_compaction_output, op);
    self->err = err;
    if (err) return close_if_drained(self);
    ledger_free(self->ledger);
    self->ledger = NULL;
    self->done(self, RT_OK);
}

static void close_if_drained(struct broker_compaction_output *self) {
    if (self->err && self->busy.size) {
        rt_timer_cancel(&self->retry);
        rt_slice_drop(&self->busy);
        self->busy = (struct rt_slice){0};
    }
    if (self->adds || self->busy.size) return;
    if (!self->err) return ledger_close(self->ledger, &self->op, on_ledger_closed);
    if (self->ledger) ledger_free(self->ledger);
    self->ledger = NULL;
    ledger_delete(ledgers_of(self), &self->op, self->id, on_ledger_deleted);
}

void broker_compaction_output_close(struct broker_compaction_output *self) {
    self->is_closing = true;
    close_if_drained(self);
}

void broker_compaction_output_abandon(struct broker_compaction_output *self) {
    if (!self->err) self->err = RT_ECANCELED;
    self->is_closing = true;
    close_if_drained(self);
}

void broker_compaction_output_fini(struct broker_compaction_output *self) {
    rt_buf_fini(&self->names);
    rt_buf_fini(&self->last_id);
    rt_buf_fini(&self->leftovers);
}
