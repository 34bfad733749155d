// The backlog of a stored queue: broker/service/backlogs with AMQP's messages.
#include "broker/listeners/amqp/backlog/backlog.h"
#include "broker/listeners/amqp/backlog/pulsar_topic.h"
#include "broker/listeners/amqp/core/names.h"
#include "broker/listeners/amqp/topology/vhost.h"

// The stored queue state has these bits, and above them the number of consumers to await after a
// move.
enum { NOTE_HAS_HAD_CONSUMER = 1, NOTE_FEED_HAS_DOUBTS = 2, NOTE_HOLDERS_SHIFT = 8 };
// The mark of a dead message has the reason in its low MARK_REASON_BITS bits, and the size above
// them.
enum { MARK_REASON_BITS = 8 };
// The bits of a message id, from the highest: ledger, entry, index and batch size. The entry's top
// bits are in the id's first word.
enum { PART_BITS = BROKER_BACKLOG_INDEX_BITS, ENTRY_HIGH_BITS = 15 };

struct topic_backlog {
    struct amqp_backlog base;
    struct amqp_store store;
    const struct amqp_backlog_events *events;
    void *context;
    struct rt_buf names;            // that `store` borrows
    struct amqp_backlog_item head;  // the result of the last peek in this turn
    struct rt_flush head_release;
    struct amqp_backlog_notes notes;
    struct amqp_vhost_hold hold;  // while another queue's topic is in the way
    struct amqp_vhost_sync sync;
    struct amqp_feed *feed;  // both are NULL without x-pulsar-topic
    struct amqp_outlet *outlet;
    struct rt_task closing;
    bool is_open, is_exact, has_feed_doubts, deletes;
};

struct operation {
    struct broker_backlog_op inner;
    struct amqp_backlog_op *outer;
    struct topic_backlog *backlog;
};

static struct topic_backlog *topic_backlog_of(struct amqp_backlog *backlog) {
    return rt_container_of(backlog, struct topic_backlog, base);
}

static struct broker_backlog *service_backlog_of(struct amqp_backlog *backlog) {
    return topic_backlog_of(backlog)->store.backlog;
}

// MESSAGES

static uint64_t low_bits(uint64_t number, unsigned count) {
    return number & ((UINT64_C(1) << count) - 1);
}

static struct amqp_message_id id_pack(struct broker_backlog_id id) {
    uint64_t ledger = (uint64_t)id.position.ledger, entry = (uint64_t)id.position.entry;
    uint64_t low =
        (low_bits(entry, PART_BITS) << PART_BITS | id.index) << PART_BITS | id.batch_size;
    return (struct amqp_message_id){(int64_t)(ledger << ENTRY_HIGH_BITS | entry >> PART_BITS),
                                    (int64_t)low};
}

static struct broker_backlog_id id_unpack(struct amqp_message_id id) {
    uint64_t high = (uint64_t)id.high, low = (uint64_t)id.low;
    uint64_t entry = low_bits(high, ENTRY_HIGH_BITS) << PART_BITS | low >> 2 * PART_BITS;
    return (struct broker_backlog_id){
        .position = {(int64_t)(high >> ENTRY_HIGH_BITS), (int64_t)entry},
        .index = (uint32_t)low_bits(low >> PART_BITS, PART_BITS),
        .batch_size = (uint32_t)low_bits(low, PART_BITS)};
}

static struct amqp_backlog_item item_convert(const struct amqp_store *store,
                                             const struct broker_backlog_message *source) {
    const struct amqp_message *message =
        amqp_backlogs_convert(store->server, store->address.name, source);
    bool was_delayed = message->deliver_at_ms > message->published_ms;
    return (struct amqp_backlog_item){
        .id = id_pack(source->id),
        .message = message,
        .ready_ms = was_delayed ? message->deliver_at_ms : message->published_ms,
        .failures = source->failures,
        .was_delivered = source->was_delivered,
        .is_judged_elsewhere = broker_backlog_is_judged_elsewhere(store->backlog, source)};
}

static void head_drop(struct topic_backlog *self) {
    amqp_message_drop(self->head.message);
    self->head.message = NULL;
}

static void on_head_release_due(struct rt_flush *flush) {
    head_drop(rt_container_of(flush, struct topic_backlog, head_release));
}

// CALLS OF THE QUEUE

static enum broker_backlog_attempt append_attempt_kind(const struct amqp_publish_origin *origin) {
    if (origin->is_probe) return BROKER_BACKLOG_PROBE;
    if (origin->is_copy) return BROKER_BACKLOG_COPY;
    return origin->is_repeat ? BROKER_BACKLOG_REPEAT : BROKER_BACKLOG_FIRST;
}

static void topic_append(struct amqp_backlog *backlog, const struct amqp_message *message,
                         const struct amqp_publish_origin *origin) {
    const struct topic_backlog *self = topic_backlog_of(backlog);
    const struct amqp_append append = {.origin = {.publisher = origin->publisher,
                                                  .identity = origin->identity,
                                                  .attempt = append_attempt_kind(origin)},
                                       .sequence = origin->sequence,
                                       .tag = self->outlet ? amqp_outlet_add(self->outlet, message)
                                                           : NULL};
    amqp_store_append(&self->store, message, &append);
}

static struct amqp_backlog_counts topic_counts(struct amqp_backlog *backlog) {
    const struct broker_backlog_counts counts = broker_backlog_counts(service_backlog_of(backlog));
    return (struct amqp_backlog_counts){.ready = counts.ready,
                                        .unsure = counts.unsure,
                                        .ready_bytes = counts.ready_bytes,
                                        .delayed = counts.delayed,
                                        .withdrawals = counts.withdrawals,
                                        .has_withheld = counts.has_withheld,
                                        .may_have_more = counts.may_have_more,
                                        .is_recounting = counts.is_recounting,
                                        .is_estimate = counts.is_estimate,
                                        .end = counts.end,
                                        .correction = counts.correction,
                                        .missing_bytes = counts.missing_bytes};
}

static const struct amqp_backlog_item *topic_peek(struct amqp_backlog *backlog) {
    struct topic_backlog *self = topic_backlog_of(backlog);
    const struct broker_backlog_message *first = broker_backlog_peek(self->store.backlog);
    if (!first) return NULL;
    const struct amqp_message_id id = id_pack(first->id);
    if (self->head.message && id.high == self->head.id.high && id.low == self->head.id.low)
        return &self->head;
    head_drop(self);
    self->head = item_convert(&self->store, first);
    rt_flush_later(self->store.server->loop, &self->head_release);
    return &self->head;
}

static void topic_release(struct amqp_backlog *backlog) {
    head_drop(topic_backlog_of(backlog));
    broker_backlog_release(service_backlog_of(backlog));
}

static bool topic_may_take(struct amqp_backlog *backlog, struct amqp_message_id id) {
    return broker_backlog_may_take(service_backlog_of(backlog), id_unpack(id));
}

static bool topic_awaits_count(struct amqp_backlog *backlog) {
    return broker_backlog_awaits_count(service_backlog_of(backlog));
}

static bool topic_has_counted(struct amqp_backlog *backlog, uint64_t end) {
    return broker_backlog_has_counted(service_backlog_of(backlog), end);
}

static bool topic_is_taken(struct amqp_backlog *backlog, struct amqp_message_id id) {
    return broker_backlog_is_taken(service_backlog_of(backlog), id_unpack(id));
}

static void topic_take(struct amqp_backlog *backlog) {
    broker_backlog_take(service_backlog_of(backlog));
}

static bool topic_claim(struct amqp_backlog *backlog, struct amqp_message_id id) {
    return broker_backlog_claim(service_backlog_of(backlog), id_unpack(id));
}

static void topic_ack(struct amqp_backlog *backlog, struct amqp_message_id id) {
    broker_backlog_ack(service_backlog_of(backlog), id_unpack(id));
}

static uint32_t topic_raise_failures(struct amqp_backlog *backlog, struct amqp_message_id id,
                                     uint32_t count) {
    return broker_backlog_raise_failures(service_backlog_of(backlog), id_unpack(id), count);
}

static void topic_record_death(struct amqp_backlog *backlog, struct amqp_backlog_death death) {
    broker_backlog_set_mark(service_backlog_of(backlog), id_unpack(death.id),
                            (int64_t)death.size << MARK_REASON_BITS | death.reason);
}

static void topic_keep_deaths(struct amqp_backlog *backlog) {
    broker_backlog_keep_marks(service_backlog_of(backlog));
}

struct death_visitor {
    amqp_backlog_death_fn *visit;
    void *context;
};

static void on_death_mark(void *context, struct broker_backlog_id id, int64_t mark) {
    const struct death_visitor *visitor = context;
    const struct amqp_backlog_death death = {
        .id = id_pack(id),
        .reason = (enum amqp_death_reason)low_bits((uint64_t)mark, MARK_REASON_BITS),
        .size = (uint32_t)(mark >> MARK_REASON_BITS)};
    if (death.reason < AMQP_DEATH_REASONS) visitor->visit(visitor->context, death);
}

static void topic_visit_deaths(struct amqp_backlog *backlog, amqp_backlog_death_fn *visit,
                               void *context) {
    broker_backlog_visit_marks(service_backlog_of(backlog), on_death_mark,
                               &(struct death_visitor){visit, context});
}

static void topic_set_notes(struct amqp_backlog *backlog, struct amqp_backlog_notes notes) {
    struct topic_backlog *self = topic_backlog_of(backlog);
    self->notes = notes;
    broker_backlog_set_note(self->store.backlog,
                            (int64_t)notes.holders << NOTE_HOLDERS_SHIFT |
                                (notes.has_had_consumer ? NOTE_HAS_HAD_CONSUMER : 0) |
                                (self->has_feed_doubts ? NOTE_FEED_HAS_DOUBTS : 0));
}

static void topic_record_client(struct amqp_backlog *backlog) {
    broker_backlog_mark_has_clients(service_backlog_of(backlog));
}

static bool topic_record_unused(struct amqp_backlog *backlog, bool is_unused, bool asks) {
    return broker_backlog_report_unused(service_backlog_of(backlog), is_unused, asks);
}

static void topic_set_terms(struct amqp_backlog *backlog, const struct amqp_queue_terms *terms) {
    broker_backlog_set_needs(service_backlog_of(backlog), terms->bytes_max != AMQP_NO_LIMIT,
                             terms->length_max != AMQP_NO_LIMIT);
}

// STREAMS. A stream's messages are read by replays, and are never taken.

static int64_t stream_limit_from_term(uint64_t term) {
    return term == AMQP_NO_LIMIT ? -1 : (int64_t)term;
}

static struct broker_stream_limits limits_of(const struct amqp_queue_terms *terms) {
    return (struct broker_stream_limits){stream_limit_from_term(terms->stream.age_ms),
                                         stream_limit_from_term(terms->stream.bytes),
                                         stream_limit_from_term(terms->stream.segment_bytes)};
}

static void stream_set_terms(struct amqp_backlog *backlog, const struct amqp_queue_terms *terms) {
    broker_backlog_set_limits(service_backlog_of(backlog), limits_of(terms));
}

static bool stream_claim(struct amqp_backlog *backlog, struct amqp_message_id id) {
    (void)backlog;
    (void)id;
    return false;
}

// OPERATIONS

static void on_operation_done(struct broker_backlog_op *inner, rt_err err) {
    struct operation *operation = rt_container_of(inner, struct operation, inner);
    struct amqp_backlog_item item = {0};
    if (!err && inner->message) item = item_convert(&operation->backlog->store, inner->message);
    operation->outer->item = item.message ? &item : NULL;
    operation->outer->purged = inner->purged;
    operation->outer->done(operation->outer, err);
    amqp_message_drop(item.message);
    rt_free(operation);
}

static struct broker_backlog_op *operation_new(struct amqp_backlog *backlog,
                                               struct amqp_backlog_op *op) {
    struct operation *operation = RT_NEW(struct operation);
    *operation = (struct operation){{.done = on_operation_done}, op, topic_backlog_of(backlog)};
    return &operation->inner;
}

static const struct amqp_backlog_item *topic_fetch(struct amqp_backlog *backlog,
                                                   struct amqp_message_id id,
                                                   struct amqp_backlog_op *op) {
    broker_backlog_fetch(service_backlog_of(backlog), id_unpack(id), operation_new(backlog, op));
    return NULL;
}

static bool topic_park(struct amqp_backlog *backlog, struct amqp_message_id id,
                       enum amqp_death_reason reason, struct amqp_backlog_op *op) {
    struct broker_backlog_op *inner = operation_new(backlog, op);
    if (broker_backlog_park(service_backlog_of(backlog), id_unpack(id),
                            amqp_death_reason_name(reason), inner))
        return true;
    rt_free(rt_container_of(inner, struct operation, inner));
    return false;
}

static void topic_flush(struct amqp_backlog *backlog, struct amqp_backlog_op *op) {
    broker_backlog_flush(service_backlog_of(backlog), operation_new(backlog, op));
}

static void topic_purge(struct amqp_backlog *backlog, struct amqp_backlog_op *op) {
    broker_backlog_purge(service_backlog_of(backlog), operation_new(backlog, op));
}

static void topic_record_end(struct amqp_backlog *backlog, struct amqp_backlog_op *op) {
    broker_backlog_store_end_position(service_backlog_of(backlog), operation_new(backlog, op));
}

// CLOSING

// Ignores an error, because the queue's tombstone causes a retry.
static void on_store_removed(void *context, rt_err err) {
    struct topic_backlog *self = context;
    (void)err;
    head_drop(self);
    rt_flush_forget(self->store.server->loop, &self->head_release);
    self->events->closed(self->context);
    rt_buf_fini(&self->names);
    rt_free(self);
}

static void close_continue(struct rt_task *task) {
    struct topic_backlog *self = rt_container_of(task, struct topic_backlog, closing);
    if (self->outlet) {
        amqp_outlet_close(self->outlet, task);
        self->outlet = NULL;
    } else if (self->feed) {
        amqp_feed_close(self->feed, task);
        self->feed = NULL;
    } else if (self->deletes) {
        amqp_store_remove(&self->store, on_store_removed, self);
    } else {
        on_store_removed(self, RT_OK);
    }
}

static void on_backlog_closed(void *context) {
    struct topic_backlog *self = context;
    self->store.backlog = NULL;
    rt_task_init(&self->closing, close_continue, "amqp.backlog_close");
    close_continue(&self->closing);
}

static void topic_close(struct amqp_backlog *backlog, bool deletes) {
    struct topic_backlog *self = topic_backlog_of(backlog);
    self->deletes = deletes;
    amqp_vhost_sync_abandon(&self->sync);
    amqp_vhost_close(&self->hold);
    if (self->feed) amqp_feed_stop(self->feed);
    broker_backlog_close(self->store.backlog);
}

// EVENTS

static void on_message_appended(void *context, void *tag, rt_err err) {
    const struct topic_backlog *self = context;
    struct amqp_append_tag *own = tag;
    if (own) return own->appended(own, err);
    self->events->appended(self->context, err);
}

static void on_backlog_changed(void *context) {
    const struct topic_backlog *self = context;
    if (self->is_open) self->events->changed(self->context);
}

static void on_backlog_lost(void *context, rt_err err) {
    const struct topic_backlog *self = context;
    if (self->feed) amqp_feed_stop(self->feed);
    self->events->lost(self->context, err);
}

static void on_feed_doubts_changed(void *context, bool has_doubts) {
    struct topic_backlog *self = context;
    self->has_feed_doubts = has_doubts;
    topic_set_notes(&self->base, self->notes);
}

// OPENING

static void opening_end(void *context) {
    struct topic_backlog *self = context;
    self->is_open = true;
    self->events->opened(self->context, self->notes, self->is_exact);
}

static void on_backlog_opened(void *context, int64_t note, bool is_exact) {
    static const struct amqp_feed_events feed_events = {opening_end, on_feed_doubts_changed};
    struct topic_backlog *self = context;
    self->is_exact = is_exact;
    self->notes =
        (struct amqp_backlog_notes){.holders = (uint32_t)(note >> NOTE_HOLDERS_SHIFT),
                                    .has_had_consumer = note & NOTE_HAS_HAD_CONSUMER,
                                    .rewinds = broker_backlog_rewind_count(self->store.backlog)};
    if (!self->store.pulsar_topic.size) return opening_end(self);
    self->has_feed_doubts = !is_exact || (note & NOTE_FEED_HAS_DOUBTS);
    self->feed = amqp_feed_open(&self->store, self->has_feed_doubts, &feed_events, self);
    self->outlet = amqp_outlet_open(&self->store, self->events->appended, self->context);
}

// Checks that this queue still exists after the sync. If so, the queue whose topic is in the way is
// its predecessor.
static void on_vhost_synced(struct amqp_vhost_sync *sync, rt_err err) {
    struct topic_backlog *self = rt_container_of(sync, struct topic_backlog, sync);
    const struct amqp_queue_definition *queue =
        amqp_queue_find(self->hold.vhost, self->store.address.name);
    if (!err && !(queue && queue->address.id == self->store.address.id)) err = RT_ENOTFOUND;
    amqp_vhost_close(&self->hold);
    if (err) return on_backlog_lost(self, err);
    broker_backlog_replace_occupant(self->store.backlog);
}

static void on_vhost_opened(struct amqp_vhost_hold *hold, rt_err err) {
    struct topic_backlog *self = rt_container_of(hold, struct topic_backlog, hold);
    if (err) return on_backlog_lost(self, err);
    self->sync = (struct amqp_vhost_sync){.done = on_vhost_synced};
    amqp_vhost_sync_start(&self->sync, hold->vhost);
}

static void on_topic_held_by_other_queue(void *context) {
    struct topic_backlog *self = context;
    self->hold = (struct amqp_vhost_hold){.opened = on_vhost_opened};
    amqp_vhost_open(&self->hold, self->store.server, self->store.address.space);
}

static const struct broker_backlog_events inner_events = {.opened = on_backlog_opened,
                                                          .occupied = on_topic_held_by_other_queue,
                                                          .appended = on_message_appended,
                                                          .changed = on_backlog_changed,
                                                          .lost = on_backlog_lost,
                                                          .closed = on_backlog_closed};

static const struct amqp_backlog_kind topic_kind = {.append = topic_append,
                                                    .counts = topic_counts,
                                                    .peek = topic_peek,
                                                    .release = topic_release,
                                                    .may_take = topic_may_take,
                                                    .awaits_count = topic_awaits_count,
                                                    .has_counted = topic_has_counted,
                                                    .is_taken = topic_is_taken,
                                                    .take = topic_take,
                                                    .claim = topic_claim,
                                                    .fetch = topic_fetch,
                                                    .ack = topic_ack,
                                                    .park = topic_park,
                                                    .raise_failures = topic_raise_failures,
                                                    .note_death = topic_record_death,
                                                    .keep_deaths = topic_keep_deaths,
                                                    .visit_deaths = topic_visit_deaths,
                                                    .note = topic_set_notes,
                                                    .note_client = topic_record_client,
                                                    .note_unused = topic_record_unused,
                                                    .set_terms = topic_set_terms,
                                                    .flush = topic_flush,
                                                    .purge = topic_purge,
                                                    .note_end = topic_record_end,
                                                    .close = topic_close};

static const struct amqp_backlog_kind stream_kind = {.append = topic_append,
                                                     .counts = topic_counts,
                                                     .claim = stream_claim,
                                                     .set_terms = stream_set_terms,
                                                     .note_end = topic_record_end,
                                                     .close = topic_close};

static void names_copy(struct amqp_store *store, struct rt_buf *memory) {
    struct rt_bytes *const names[] = {&store->address.space, &store->address.name,
                                      &store->pulsar_topic, NULL};
    amqp_queue_topic(store->address.space, store->address.name, memory);
    store->topic.size = memory->size;
    for (size_t i = 0; names[i]; i++) rt_buf_append(memory, *names[i]);
    rt_buf_append(memory, RT_BYTES("", 1));
    store->topic.data = memory->data;
    for (size_t i = 0, offset = store->topic.size; names[i]; offset += names[i++]->size)
        names[i]->data = memory->data + offset;
}

struct amqp_backlog *amqp_topic_backlog_open(const struct amqp_backlog_options *options) {
    const struct amqp_queue_terms *terms = options->terms;
    struct topic_backlog *self = RT_NEW(struct topic_backlog);
    *self = (struct topic_backlog){.base.kind = terms->is_stream ? &stream_kind : &topic_kind,
                                   .store = {.server = options->server,
                                             .address = options->address,
                                             .pulsar_topic = terms->pulsar_topic,
                                             .is_quorum = terms->is_quorum,
                                             .is_stream = terms->is_stream,
                                             .priority_max = terms->priority_max},
                                   .events = options->events,
                                   .context = options->context};
    names_copy(&self->store, &self->names);
    rt_flush_init(&self->head_release, on_head_release_due, "amqp.backlog_head");
    const struct broker_stream_limits limits = limits_of(terms);
    const struct broker_backlog_options inner = {.stream = terms->is_stream ? &limits : NULL,
                                                 .topic = self->store.topic,
                                                 .source = self->store.pulsar_topic,
                                                 .queue_id = options->address.id,
                                                 .priority_max = terms->priority_max,
                                                 .needs_bytes = terms->bytes_max != AMQP_NO_LIMIT,
                                                 .needs_count = terms->length_max != AMQP_NO_LIMIT,
                                                 .keeps_horizon = terms->is_quorum,
                                                 .held = options->held,
                                                 .cache = &options->server->backlogs->cache,
                                                 .events = &inner_events,
                                                 .context = self};
    self->store.backlog = broker_backlog_open(options->server->service, &inner);
    return &self->base;
}
