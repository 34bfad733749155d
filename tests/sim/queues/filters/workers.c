#include "tests/sim/queues/filters/workers.h"

#include <stdio.h>
#include <stdlib.h>

#define TOPIC "persistent://public/default/t"

static struct {
    struct client *client;
    struct client_producer *producer;
    struct client_producer_owner owner;
    struct client_send sends[BATCH_MAX];
    struct client_txn_beginning beginning;
    struct client_call call;
    struct client_more more;
    struct rt_task closed;
    enum proto_pulsar_compression compression;
    size_t padding;
    // The arguments and results of the step under way.
    struct worker *worker;
    const struct held *messages;
    unsigned first, count;
    enum answer answer;
    bool commits, has_succeeded, is_done;
} users;

static bool is_own_client;

void workers_as_own_client(bool is_own) {
    is_own_client = is_own;
}

static void step(void (*body)(void *argument)) {
    users.is_done = false;
    cluster_run(cluster.user_loop, body, NULL);
    cluster_await(&users.is_done);
}

static void on_closed(struct rt_task *task) {
    (void)task;
    users.is_done = true;
}

static void on_call(struct client_call *call, client_result result, const char *why) {
    (void)call, (void)why;
    users.has_succeeded = !result;
    users.is_done = true;
}

// THE CLUSTER

static void on_producing(struct client_producer_owner *owner, client_result result,
                         const char *why) {
    (void)owner;
    cr_assert(!result, "seed %u: %s", SEED, why);
    users.is_done = true;
}

static void client_start(void *argument) {
    const struct client_options options = {.service_url = "pulsar://x1:6650,x2:6650",
                                           .version = is_own_client ? NULL : "Other",
                                           .operation_timeout_ms = 100000,
                                           .backoff_max_ms = 500};
    const struct client_producer_options producing = {
        .topic = TOPIC, .compression = users.compression, .send_timeout_ms = RT_NO_TIMEOUT};
    struct rt_why why = {{0}};
    (void)argument;
    cr_assert(!client_open(cluster.user_loop, &options, &users.client, &why));
    users.owner.opened = on_producing;
    users.producer = client_producer_open(users.client, &producing, &users.owner);
}

void workers_open(uint64_t seed, enum proto_pulsar_compression compression) {
    static const char *const flags[] = {"--loadBalancerSheddingEnabled=false",
                                        "--brokerDeleteInactiveTopicsEnabled=false",
                                        "--brokerDeduplicationEnabled=true",
                                        "--defaultRetentionTimeInMinutes=-1",
                                        "--defaultRetentionSizeInMB=-1",
                                        "--transactionCoordinatorEnabled=true",
                                        NULL};
    memset(&users, 0, sizeof(users));
    users.compression = compression;
    users.call.done = on_call;
    rt_task_init(&users.closed, on_closed, "test.closed");
    cluster_open(seed, flags);
    step(client_start);
}

static void client_end(void *argument) {
    (void)argument;
    if (users.producer)
        client_producer_close(users.producer, &users.closed);
    else
        client_close(users.client, &users.closed);
    users.producer = NULL;
}

void workers_close(void) {
    step(client_end);
    step(client_end);
    cluster_close();
}

void workers_admin(const char *method, const char *path, const char *body) {
    char target[256];
    int status = 0;
    snprintf(target, sizeof(target), WORKERS_PATH "%s?authoritative=true", path);
    for (unsigned attempt = 0; attempt < 400; attempt++) {
        if (!cluster.brokers[attempt % CLUSTER_BROKERS].is_serving) continue;
        status = cluster_admin(attempt % CLUSTER_BROKERS, method, target, body);
        if (status / 100 == 2) return;
        if (status != 307) cluster_pass_ms(200);
    }
    cr_assert_fail("seed %u: %s %s: %d", SEED, method, path, status);
}

void workers_set_filter(const char *condition, bool creates) {
    char body[200];
    snprintf(body, sizeof(body), "%s{\"queue.filter\":\"%s\"}%s", creates ? "{\"properties\":" : "",
             condition, creates ? "}" : "");
    workers_admin("PUT", creates ? "/subscription/s" : "/subscription/s/properties", body);
}

const struct broker_subscription *workers_subscription(void) {
    struct broker_topic *topic = cluster_topic(0, TOPIC);
    if (!topic) topic = cluster_topic(1, TOPIC);
    return topic ? broker_topic_subscription(topic, RT_BYTES_LITERAL("s")) : NULL;
}

uint64_t workers_backlog(void) {
    const struct broker_subscription *subscription = workers_subscription();
    return subscription ? broker_subscription_backlog(subscription) : UINT64_MAX;
}

// SENDING

static void on_sent(struct client_send *send, client_result result, const struct client_id *id) {
    (void)send, (void)id;
    cr_assert(!result, "seed %u: %s", SEED, client_result_name(result));
    users.is_done = !--users.count;
}

void workers_pad(size_t size) {
    cr_assert(size <= PADDING_MAX);
    users.padding = size;
}

static void batch_send(void *argument) {
    char text[16 + PADDING_MAX] = "";
    (void)argument;
    for (unsigned i = 0; i < users.count; i++) {
        char key = (char)('a' + (users.first + i) % 7);
        snprintf(text, sizeof(text), "%u", users.first + i);
        const struct proto_pulsar_property property = {RT_BYTES_LITERAL("n"), rt_bytes_of(text)};
        const struct client_payload payload = {.data =
                                                   RT_BYTES(text, strlen(text) + 1 + users.padding),
                                               .key = RT_BYTES(&key, 1),
                                               .has_key = true,
                                               .properties = &property,
                                               .properties_count = 1};
        cr_assert(!client_producer_send(users.producer, &payload, &users.sends[i], on_sent));
    }
}

void workers_send(unsigned first, unsigned count) {
    cr_assert(count && count <= BATCH_MAX);
    users.first = first;
    users.count = count;
    step(batch_send);
}

// CONSUMERS

static void on_subscribed(struct client_consumer_owner *owner, client_result result,
                          const char *why) {
    (void)owner;
    cr_assert(!result, "seed %u: %s", SEED, why);
    users.is_done = true;
}

static void on_arrived(struct client_consumer_owner *owner) {
    (void)owner;
}

static void consumer_start(void *argument) {
    struct worker *self = users.worker;
    const char *topic = TOPIC;
    const struct proto_pulsar_property properties[] = {
        {RT_BYTES_LITERAL("queue.filter"), rt_bytes_of(self->condition ? self->condition : "")},
        {RT_BYTES_LITERAL("queue.unmatched"), RT_BYTES_LITERAL("drop")}};
    const struct client_consumer_options options = {.topics = &topic,
                                                    .topic_count = 1,
                                                    .subscription = self->is_reader ? NULL : "s",
                                                    .type = self->type,
                                                    .initial = PROTO_PULSAR_INITIAL_EARLIEST,
                                                    .start = CLIENT_EARLIEST,
                                                    .queue_size = self->queue_size,
                                                    .acks_within_batches =
                                                        self->acks_within_batches,
                                                    .properties = properties,
                                                    .properties_count = self->drops ? 2 : 1};
    (void)argument;
    self->owner = (struct client_consumer_owner){.opened = on_subscribed, .arrived = on_arrived};
    self->consumer = client_consumer_open(users.client, &options, &self->owner);
}

void worker_open(struct worker *worker) {
    users.worker = worker;
    step(consumer_start);
}

static void consumer_end(void *argument) {
    (void)argument;
    client_consumer_close(users.worker->consumer, &users.closed);
}

void worker_close(struct worker *worker) {
    users.worker = worker;
    if (worker->consumer) step(consumer_end);
    worker->consumer = NULL;
    worker->count = 0;
}

static void messages_take(void *argument) {
    struct worker *self = argument;
    const struct client_message *message = NULL;
    while ((message = client_consumer_take(self->consumer))) {
        unsigned number = (unsigned)strtoul((const char *)message->data.data, NULL, 10);
        cr_assert(self->count < HELD_MAX, "seed %u: too many deliveries", SEED);
        self->held[self->count++] = (struct held){number, message->id};
    }
}

void worker_take(struct worker *worker) {
    if (worker->consumer) cluster_run(cluster.user_loop, messages_take, worker);
}

void worker_await(struct worker *worker, unsigned count) {
    AWAIT((worker_take(worker), worker->count >= count));
}

struct held worker_pop(struct worker *worker, unsigned index) {
    const struct held message = worker->held[index];
    memmove(&worker->held[index], &worker->held[index + 1],
            (--worker->count - index) * sizeof(message));
    return message;
}

// ANSWERS

static void answer_send(void *argument) {
    struct client_consumer *consumer = users.worker->consumer;
    const struct client_id *id = &users.messages->id;
    (void)argument;
    users.is_done = true;
    switch (users.answer) {
    case ACK: return client_consumer_ack(consumer, id);
    case ACK_UP_TO: return client_consumer_ack_up_to(consumer, id);
    case NACK: return client_consumer_redeliver_one(consumer, id);
    case REDELIVER_ALL: return client_consumer_redeliver(consumer);
    }
}

void worker_answer(struct worker *worker, struct held message, enum answer answer) {
    users.worker = worker;
    users.messages = &message;
    users.answer = answer;
    step(answer_send);
    users.messages = NULL;
}

static void on_begun(struct client_txn_beginning *beginning, client_result result,
                     const char *why) {
    if (result) return on_call(&users.call, result, why);
    for (unsigned i = 0; i < users.count; i++)
        client_txn_ack(beginning->txn, users.worker->consumer, &users.messages[i].id);
    (users.commits ? client_txn_commit : client_txn_abort)(beginning->txn, &users.call);
}

static void txn_start(void *argument) {
    (void)argument;
    users.beginning = (struct client_txn_beginning){.done = on_begun, .timeout_ms = 20000};
    client_txn_begin(users.client, &users.beginning);
}

bool worker_transact(struct worker *worker, const struct held *messages, unsigned count,
                     bool commits) {
    users.worker = worker;
    users.messages = messages;
    users.count = count;
    users.commits = commits;
    step(txn_start);
    return users.has_succeeded;
}

static void on_more(struct client_more *more, client_result result, bool has_more) {
    (void)more;
    cr_assert(!result);
    users.has_succeeded = has_more;
    users.is_done = true;
}

static void more_ask(void *argument) {
    (void)argument;
    users.more = (struct client_more){.done = on_more};
    client_consumer_has_more(users.worker->consumer, &users.more);
}

bool worker_has_more(struct worker *worker) {
    users.worker = worker;
    step(more_ask);
    return users.has_succeeded;
}
