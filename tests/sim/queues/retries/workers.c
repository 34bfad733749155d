#include "tests/sim/queues/retries/workers.h"

#include <stdio.h>
#include <string.h>

#include "broker/features/queues/shared/stats.h"
#include "broker/topic/blocked_reason.h"
#include "broker/topic/entry_properties.h"

struct workers workers;

struct step {
    struct worker *worker;
    const struct job *job;
    struct broker_subscription *subscription;
    enum broker_subscription_type type;
    uint32_t permits;
};

static void run(void (*body)(void *argument), struct step step) {
    struct broker_subscription *subscription =
        step.subscription ? step.subscription : step.worker->core.subscription;
    cluster_run(subscription->topic->loop, body, &step);
}

// THE TOPIC

void workers_publish(unsigned number) {
    struct rt_buf bytes = {0};
    char text[16], key = (char)('a' + number % KEYS);
    uint8_t memory[128];
    const struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES_LITERAL("p"),
                                                   .sequence_id = number,
                                                   .partition_key = RT_BYTES(&key, 1),
                                                   .has_partition_key = true};
    struct rt_bytes payload = RT_BYTES(text, (size_t)snprintf(text, sizeof(text), "%u", number));
    struct rt_writer w = rt_writer_into(&bytes);
    proto_pulsar_entry_encode(&metadata, payload, &w);
    rt_buf_append(&bytes, payload);
    size_t size = bytes.size;
    memcpy(memory, bytes.data, size);
    rt_buf_fini(&bytes);
    if (!driver.is_producing) driver_produce("p");
    struct driver_send *send = driver_send(RT_BYTES(memory, size));
    cluster_await(&send->is_done);
    cr_assert_eq(send->err, RT_OK);
}

void workers_open(uint64_t seed, const char *properties, unsigned count) {
    static const char *const flags[] = {"--loadBalancerSheddingEnabled=false",
                                        "--brokerDeleteInactiveTopicsEnabled=false", NULL};
    memset(&workers, 0, sizeof(workers));
    driver_open(seed, properties, flags);
    for (unsigned i = 0; i < count; i++) workers_publish(i);
}

void workers_kill_broker(void) {
    for (unsigned i = 0; i < WORKERS; i++) workers.all[i].core.subscription = NULL;
    driver_kill();
}

struct broker_subscription *workers_subscription(void) {
    cr_assert(cluster_topic(driver.owner, DRIVER_TOPIC) == driver.topic, "seed %llu: it has moved",
              driver.seed);
    return broker_topic_subscription(driver.topic, RT_BYTES_LITERAL("s"));
}

uint64_t workers_stat(unsigned statistic) {
    struct broker_feature_stats stats = {0};
    (void)broker_feature_stats_collect(driver.topic, workers_subscription(), &stats);
    return stats.values[statistic];
}

static void reasons_get(void *whys) {
    (void)broker_subscription_blocked_reason(workers_subscription(), whys);
}

const char *workers_blocked_by(void) {
    struct broker_blocked_reason whys[BROKER_WHYS_MAX];
    cluster_run(driver.topic->loop, reasons_get, whys);
    return broker_block_name(whys[0].block);
}

// CONSUMERS

static void deliver(struct broker_consumer *core, const struct broker_delivery *delivery) {
    struct worker *self = rt_container_of(core, struct worker, core);
    struct rt_bytes text = delivery->facts->parts.payload, reason = {0};
    struct job job = {.count = delivery->redeliveries,
                      .at_ms = cluster_now_ms(),
                      .position = delivery->entry->position};
    for (size_t i = 0; i < text.size; i++) job.number = job.number * 10 + text.data[i] - '0';
    if (broker_property_find(broker_entry_properties(&delivery->facts->parts),
                             RT_BYTES_LITERAL("queue.reason"), &reason))
        snprintf(job.reason, sizeof(job.reason), "%.*s", (int)reason.size,
                 (const char *)reason.data);
    cr_assert(self->received < INBOX_MAX, "seed %llu: too many deliveries", driver.seed);
    if (workers.check && !job.reason[0]) workers.check(self, &job);
    self->inbox[self->received++] = job;
}

static bool is_full(const struct broker_consumer *core) {
    (void)core;
    return false;
}

static void on_closed(struct broker_consumer *core) {
    (void)core;
}

static void join(void *argument) {
    static const struct broker_consumer_events events = {
        .deliver = deliver, .is_full = is_full, .closed = on_closed};
    const struct step *step = argument;
    struct worker *self = step->worker;
    self->core = (struct broker_consumer){
        .events = &events, .name = RT_BYTES_LITERAL("w"), .is_loose = workers.is_loose};
    self->received = self->taken = 0;
    cr_assert(!broker_subscription_join(step->subscription, &self->core, step->type));
    broker_consumer_flow(&self->core, step->permits);
}

void worker_join(struct worker *worker, enum broker_subscription_type type, uint32_t permits) {
    run(join, (struct step){worker, NULL, workers_subscription(), type, permits});
}

static void leave(void *argument) {
    broker_subscription_leave(&((const struct step *)argument)->worker->core);
}

void worker_leave(struct worker *worker, bool is_lost) {
    worker->core.is_lost = is_lost;
    run(leave, (struct step){.worker = worker});
}

struct job worker_take(struct worker *worker) {
    UNTIL(worker->taken < worker->received);
    return worker->inbox[worker->taken++];
}

static void ack(void *argument) {
    const struct step *step = argument;
    broker_consumer_ack(&step->worker->core,
                        &(struct broker_entry_id){.position = step->job->position});
    broker_consumer_flow(&step->worker->core, 1);
}

void worker_ack(struct worker *worker, const struct job *job) {
    run(ack, (struct step){.worker = worker, .job = job});
}

static void nack(void *argument) {
    const struct step *step = argument;
    broker_consumer_redeliver(&step->worker->core,
                              &(struct broker_entry_id){.position = step->job->position}, 1);
    broker_consumer_flow(&step->worker->core, 1);
}

void worker_nack(struct worker *worker, const struct job *job) {
    run(nack, (struct step){.worker = worker, .job = job});
}

static void give_up(void *argument) {
    const struct step *step = argument;
    struct broker_subscription *subscription = step->worker->core.subscription;
    uint64_t ordinal =
        broker_ordinal_of(managed_ledger_spans(subscription->topic->log), step->job->position);
    broker_subscription_drop_pending(subscription, ordinal);
    broker_subscription_return_withheld(subscription, ordinal);
    broker_consumer_flow(&step->worker->core, 1);
}

void worker_abort(struct worker *worker, const struct job *job) {
    run(give_up, (struct step){.worker = worker, .job = job});
}

void workers_read_letters(struct worker *reader) {
    driver_admin("GET", "-s-DLQ/lastMessageId?authoritative=true", NULL);
    struct broker_topic *topic = cluster_topic(cluster_owner(LETTERS_TOPIC), LETTERS_TOPIC);
    struct broker_subscription *holder =
        broker_topic_subscription(topic, RT_BYTES_LITERAL("dead-letters"));
    cr_assert(holder, "seed %llu: nothing keeps the dead letters", driver.seed);
    run(join, (struct step){reader, NULL, holder, BROKER_SUB_SHARED, INBOX_MAX});
    UNTIL(reader->received == broker_subscription_backlog(holder));
    worker_leave(reader, false);
}
