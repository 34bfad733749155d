#include "broker/listeners/kafka/produce/writer.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "broker/listeners/kafka/produce/outcomes.h"
#include "broker/service/replicas.h"
#include "runtime/machine.h"

enum { ATTACH_TIMEOUT_MS = 20000 };  // below the 30 s after which clients give a request up

// DETACHED -> ATTACHING -> READY -> LEAVING -> DETACHED. A refusal leads from ATTACHING to LEAVING.
// A writer attaches again only after its last receipt, so that no batch overtakes an earlier one.
enum writer_state { WRITER_DETACHED, WRITER_ATTACHING, WRITER_READY, WRITER_LEAVING };

// The last request to a transaction's coordinator.
struct writer_txn {
    struct kafka_txn_check check;
    struct kafka_writer *writer;
    bool is_asking, is_open;
};

struct kafka_writer {
    struct kafka_sender *sender;
    enum writer_state state;
    bool is_partition, is_retired;
    struct service_producer *producer;
    struct rt_list queue;    // batches that the topic has not seen
    struct writer_txn *txn;  // NULL: it has had no transactional batch
    uint64_t throttled_until_ns;
    struct rt_timer first_pause;  // It prolongs WRITER_ATTACHING while a publish rate is exceeded.
    // Set on the connection's loop, when it retires the writer.
    struct rt_task retirement;
    struct kafka_conn *conn;
    size_t name_size;
    char name[];
};

static void queue_advance(struct kafka_writer *self);

static struct kafka_batch *batch_of(struct rt_list *node) {
    return rt_container_of(node, struct kafka_batch, link);
}

static struct rt_bytes name_of(const struct kafka_writer *self) {
    return RT_BYTES(self->name, self->name_size);
}

// ANSWERS

static void packet_count_batch_done(struct kafka_packet *packet) {
    assert(packet->count);
    if (!--packet->count) packet->done(packet);
}

static void batch_end(struct kafka_batch *batch, struct kafka_outcome outcome) {
    rt_slice_drop(&batch->frame);
    kafka_outcome_answer(outcome, batch->answer);
    packet_count_batch_done(batch->packet);
}

static void queue_fail(struct kafka_writer *self, enum broker_reason reason) {
    for (struct rt_list *node; (node = rt_list_pop_front(&self->queue));)
        batch_end(batch_of(node), kafka_outcome_of_reason(reason));
}

static void on_published(void *context, const struct service_receipt *receipt) {
    const struct kafka_writer *self = context;
    struct kafka_batch *batch = *(struct kafka_batch **)receipt->note;
    const struct broker_sequence_range *original = &batch->sequenced.range;
    bool is_duplicate = batch->sequenced.verdict == BROKER_SEQUENCE_DUPLICATE;
    if (!receipt->err)
        batch->answer->base_offset = is_duplicate ? original->offset : receipt->offset;
    if (!receipt->err && batch->head.attributes & PROTO_KAFKA_BATCH_APPEND_TIME)
        batch->answer->log_append_time_ms =
            is_duplicate ? original->timestamp : batch->head.max_timestamp;
    batch->answer->log_start_offset = service_producer_start_offset(self->producer);
    if (self->throttled_until_ns > batch->packet->throttled_until_ns)
        batch->packet->throttled_until_ns = self->throttled_until_ns;
    // Checks the number of acks again: a failed entry of another producer may have cancelled the
    // minimum that batch_publish() set. A batch with a producer id has set that minimum again
    // (broker/features/idempotence).
    if (!receipt->err && !is_duplicate && batch->acks_min > 1 &&
        service_producer_lacks_acks(self->producer, batch->acks_min))
        return batch_end(batch, (struct kafka_outcome){PROTO_KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND,
                                                       "The batch is on too few bookies"});
    batch_end(batch, kafka_outcome_of_receipt(receipt, &batch->sequenced));
}

static void on_throttled(void *context, uint64_t wait_ns) {
    struct kafka_writer *self = context;
    self->throttled_until_ns = rt_loop_now(self->sender->server->loop) + wait_ns;
}

// ATTACHING AND LEAVING

static void sender_principal_ref(struct kafka_sender *sender, struct broker_role_lists lists) {
    if (sender->attached++) return;
    sender->principal = RT_NEW(struct broker_principal);
    broker_principal_init(sender->principal, sender->server->service, NULL);
    broker_principal_assume(sender->principal, sender->role, sender->proxy);
    broker_principal_set_role_lists(sender->principal, lists);
}

static void sender_principal_unref(struct kafka_sender *sender) {
    if (--sender->attached) return;
    broker_principal_fini(sender->principal);
    rt_free(sender->principal);
    sender->principal = NULL;
}

static void writer_detach(struct kafka_writer *self, enum broker_reason reason) {
    if (self->txn) kafka_txn_check_abandon(&self->txn->check);
    rt_free(self->txn);
    self->txn = NULL;
    if (self->state == WRITER_ATTACHING || self->state == WRITER_READY) {
        self->state = WRITER_LEAVING;
        rt_timer_cancel(&self->first_pause);
        service_producer_detach(self->producer);
    }
    queue_fail(self, reason);
}

static void on_initial_throttle_end(struct rt_timer *timer) {
    struct kafka_writer *self = rt_container_of(timer, struct kafka_writer, first_pause);
    self->state = WRITER_READY;
    queue_advance(self);
}

static void on_producer_ready(void *context) {
    struct kafka_writer *self = context;
    if (self->throttled_until_ns) return rt_timer_at(&self->first_pause, self->throttled_until_ns);
    on_initial_throttle_end(&self->first_pause);
}

// Keeps the text of a NOT_ALLOWED refusal, since clients show it.
static void on_producer_refused(void *context, const struct broker_refusal *refusal) {
    struct kafka_writer *self = context;
    while (refusal->reason == BROKER_REASON_NOT_ALLOWED && !rt_list_is_empty(&self->queue)) {
        struct kafka_batch *batch = batch_of(rt_list_pop_front(&self->queue));
        struct kafka_outcome outcome = kafka_outcome_of_reason(refusal->reason);
        char *kept = batch->packet->refusal;
        if (!kept[0]) snprintf(kept, sizeof(batch->packet->refusal), "%s", refusal->why);
        if (strcmp(kept, refusal->why) == 0) outcome.message = kept;
        batch_end(batch, outcome);
    }
    writer_detach(self, refusal->reason);
}

static void on_producer_closed(void *context, const struct service_closure *closure) {
    bool has_moved = closure->cause == SERVICE_CLOSED_MIGRATED;
    writer_detach(context, has_moved ? BROKER_REASON_TERMINATED : BROKER_REASON_NOT_READY);
}

static void on_producer_released(void *context) {
    struct kafka_writer *self = context;
    self->state = WRITER_DETACHED;
    self->producer = NULL;
    sender_principal_unref(self->sender);
    if (self->is_retired) return rt_post(self->conn->server->loop, &self->retirement);
    queue_advance(self);
}

static void writer_attach(struct kafka_writer *self) {
    static const struct service_producer_events events = {.ready = on_producer_ready,
                                                          .refused = on_producer_refused,
                                                          .closed = on_producer_closed,
                                                          .published = on_published,
                                                          .throttled = on_throttled,
                                                          .released = on_producer_released};
    struct kafka_sender *sender = self->sender;
    struct broker_service *service = sender->server->service;
    if (broker_service_is_stopping(service)) return queue_fail(self, BROKER_REASON_NOT_READY);
    sender_principal_ref(sender, batch_of(self->queue.next)->packet->role_lists);
    const struct service_producer_options options = {.attachment = {.principal = sender->principal,
                                                                    .is_permitted = true,
                                                                    .topic = name_of(self),
                                                                    .timeout_ms = ATTACH_TIMEOUT_MS,
                                                                    .address = sender->address,
                                                                    .software = sender->software,
                                                                    .context = self},
                                                     .events = &events,
                                                     .note_size = sizeof(struct kafka_batch *),
                                                     .is_unnumbered = true,
                                                     .is_kafka = true,
                                                     .completes_partitions = self->is_partition};
    self->state = WRITER_ATTACHING;
    self->throttled_until_ns = 0;
    rt_timer_init(&self->first_pause, service->loop, on_initial_throttle_end, "kafka.first_pause");
    self->producer = service_producer_attach(service, &options);
}

// PUBLISHING

static struct rt_slice entry_build(const struct kafka_writer *self,
                                   const struct kafka_batch *batch) {
    const struct kafka_server *server = self->sender->server;
    struct broker_form_scratch *scratch = server->states[KAFKA_PRODUCE];
    struct rt_slab_pool *pool = rt_loop_slabs(server->loop);
    const struct broker_batch_envelope envelope = {
        .producer_name = service_producer_info(self->producer).name,
        .partition = name_of(self),
        .publish_ms = rt_machine_wall_ns(rt_loop_machine(server->loop)) / RT_NS_PER_MS,
        .txn = batch->sequenced.has_txn ? &batch->sequenced.txn : NULL,
        .headroom = SERVICE_ENTRY_HEADROOM};
    if (server->settings->entry_format != KAFKA_FORMAT_PULSAR)
        return broker_batch_entry(&batch->head, &envelope, pool);
    struct rt_slice entry = broker_batch_pulsar_entry(scratch, &batch->head, &envelope, pool);
    broker_form_scratch_trim(scratch);
    return entry;
}

static void batch_publish(struct kafka_writer *self, struct kafka_batch *batch) {
    struct broker_refusal refusal = {.reason = BROKER_REASON_NOT_READY};
    void *note = NULL;
    if (batch->acks_min > 1 && !service_producer_prepare_acks(self->producer, batch->acks_min))
        return batch_end(batch, (struct kafka_outcome){
                                    PROTO_KAFKA_NOT_ENOUGH_REPLICAS,
                                    "The topic has fewer usable bookies than min.insync.replicas"});
    batch->sequenced.acks_min = (unsigned)batch->acks_min;
    if (batch->sequenced.has_txn) batch->sequenced.txn = self->txn->check.txn;
    struct service_publish publish = {.entry = entry_build(self, batch),
                                      .sequenced =
                                          batch->head.producer_id >= 0 ? &batch->sequenced : NULL};
    rt_slice_drop(&batch->frame);
    rt_err err = service_producer_publish(self->producer, &publish, &note, &refusal);
    rt_slice_drop(&publish.entry);
    if (err) return batch_end(batch, kafka_outcome_of_reason(refusal.reason));
    *(struct kafka_batch **)note = batch;
}

// TRANSACTIONS. The coordinator's answer is cached until the transaction ends on the partition. The
// next batch then asks again, and so learns if its producer was fenced or the batch is too late.

static bool is_txn_known(const struct kafka_writer *self, const struct kafka_batch *batch) {
    const struct writer_txn *txn = self->txn;
    return txn && txn->is_open && txn->check.producer_id == batch->head.producer_id &&
           txn->check.epoch == batch->head.producer_epoch &&
           service_producer_is_in_txn(self->producer, &txn->check.txn);
}

// If the coordinator has not answered, the batches behind this one fail too, instead of each
// waiting in turn.
static void on_txn_checked(struct kafka_txn_check *check, enum kafka_txn_verdict verdict) {
    struct kafka_writer *self = rt_container_of(check, struct writer_txn, check)->writer;
    self->txn->is_asking = false;
    self->txn->is_open = verdict == KAFKA_TXN_OPEN;
    do {
        struct kafka_batch *batch = batch_of(rt_list_pop_front(&self->queue));
        if (verdict == KAFKA_TXN_OPEN)
            batch_publish(self, batch);
        else
            batch_end(batch, kafka_outcome_of_txn(verdict));
    } while (verdict == KAFKA_TXN_UNDECIDED && !rt_list_is_empty(&self->queue));
    queue_advance(self);
}

static void txn_check_start(struct kafka_writer *self, const struct kafka_batch *batch) {
    if (!self->txn) self->txn = RT_NEW(struct writer_txn);
    if (self->txn->is_asking) return;
    const struct broker_principal *principal = self->sender->principal;
    *self->txn =
        (struct writer_txn){.check = {.space = self->sender->space,
                                      .transactional_id = batch->packet->transactional_id,
                                      .producer_id = batch->head.producer_id,
                                      .epoch = batch->head.producer_epoch,
                                      .topic = name_of(self),
                                      .adds = batch->packet->adds_partitions,
                                      .role = rt_bytes_of(principal->role ? principal->role : ""),
                                      .is_limited = !broker_principal_is_superuser(principal),
                                      .done = on_txn_checked},
                            .writer = self,
                            .is_asking = true};
    kafka_txn_check_start(self->sender->server->service, &self->txn->check);
}

// THE QUEUE

static void queue_advance(struct kafka_writer *self) {
    if (self->state == WRITER_DETACHED && !rt_list_is_empty(&self->queue)) writer_attach(self);
    while (self->state == WRITER_READY && !rt_list_is_empty(&self->queue)) {
        struct kafka_batch *batch = batch_of(self->queue.next);
        if (batch->sequenced.has_txn && !is_txn_known(self, batch))
            return txn_check_start(self, batch);
        rt_list_remove(&batch->link);
        batch_publish(self, batch);
    }
}

void kafka_packet_write(struct kafka_packet *packet) {
    packet->count++;  // it does not end within the loop
    for (struct rt_list *node; (node = rt_list_pop_front(&packet->batches));) {
        struct kafka_writer *writer = batch_of(node)->writer;
        assert(!writer->is_retired);
        rt_list_push_back(&writer->queue, node);
        queue_advance(writer);
    }
    packet_count_batch_done(packet);
}

// BEGINNING AND END

struct kafka_writer *kafka_writer_new(struct kafka_sender *sender, const struct broker_name *name) {
    struct kafka_writer *self = rt_alloc_zero(1, sizeof(*self) + name->full.size);
    self->sender = sender;
    self->is_partition = name->partition >= 0;
    self->name_size = name->full.size;
    memcpy(self->name, name->full.data, name->full.size);
    rt_list_init(&self->queue);
    return self;
}

static void retired_writer_free(struct rt_task *task) {
    struct kafka_writer *self = rt_container_of(task, struct kafka_writer, retirement);
    kafka_conn_unref(self->conn);
    rt_free(self);
}

static void writer_retire_on_own_loop(struct rt_task *task) {
    struct kafka_writer *self = rt_container_of(task, struct kafka_writer, retirement);
    self->is_retired = true;
    rt_task_init(task, retired_writer_free, "kafka.writer_retired");
    writer_detach(self, BROKER_REASON_NOT_READY);
    if (self->state == WRITER_DETACHED) rt_post(self->conn->server->loop, task);
}

void kafka_writer_retire(struct kafka_writer *writer, struct kafka_conn *conn) {
    writer->conn = conn;
    kafka_conn_ref(conn);
    rt_task_init(&writer->retirement, writer_retire_on_own_loop, "kafka.writer_retires");
    rt_post(writer->sender->server->loop, &writer->retirement);
}
