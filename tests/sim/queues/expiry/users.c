#include "tests/sim/queues/expiry/users.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/transaction.h"

enum { CHUNK_BYTES = 1000, PAYLOAD_MAX = 8000 };

static struct {
    struct client *client;
    struct client_producer *producer;
    struct client_producer_owner owner;
    struct client_send send;
    struct client_txn_beginning beginning;
    struct client_txn *txn;
    struct client_call call;
    struct rt_task task;
    bool is_done;
} users;

static uint64_t wall_ms(void) {
    return rt_machine_wall_ns(rt_loop_machine(cluster.user_loop)) / RT_NS_PER_MS;
}

static void step(void (*body)(void *argument), void *argument) {
    users.is_done = false;
    cluster_run(cluster.user_loop, body, argument);
    cluster_await(&users.is_done);
}

// THE CLUSTER

static void client_start(void *argument) {
    const struct client_options options = {.service_url = "pulsar://x1:6650,x2:6650",
                                           .operation_timeout_ms = 100000,
                                           .backoff_max_ms = 500};
    struct rt_why why = {{0}};
    (void)argument;
    cr_assert(!client_open(cluster.user_loop, &options, &users.client, &why));
}

void users_open(uint64_t seed) {
    static const char *const flags[] = {"--loadBalancerSheddingEnabled=false",
                                        "--brokerDeleteInactiveTopicsEnabled=false",
                                        "--transactionCoordinatorEnabled=true", NULL};
    memset(&users, 0, sizeof(users));
    cluster_open(seed, flags);
    cluster_run(cluster.user_loop, client_start, NULL);
}

static void on_done(struct rt_task *task) {
    (void)task;
    users.is_done = true;
}

static void client_end(void *argument) {
    (void)argument;
    rt_task_init(&users.task, on_done, "test.closed");
    if (users.producer)
        client_producer_close(users.producer, &users.task);
    else
        client_close(users.client, &users.task);
    users.producer = NULL;
}

void users_close(void) {
    if (users.producer) step(client_end, NULL);
    step(client_end, NULL);
    cluster_close();
}

void users_admin(const char *method, const char *path, const char *body) {
    char target[256];
    int status = 0;
    snprintf(target, sizeof(target), "%s?authoritative=true", path);
    for (unsigned attempt = 0; attempt < 400; attempt++) {
        if (!cluster.brokers[attempt % CLUSTER_BROKERS].is_serving) continue;
        status = cluster_admin(attempt % CLUSTER_BROKERS, method, target, body);
        if (status / 100 == 2) return;
        if (status != 307) cluster_pass_ms(200);
    }
    cr_assert_fail("seed %u: %s %s: %d", (unsigned)cluster.world.options.seed, method, path,
                   status);
}

struct broker_topic *users_topic(const char *name) {
    struct broker_topic *topic = cluster_topic(0, name);
    return topic ? topic : cluster_topic(1, name);
}

uint64_t users_backlog(const char *topic, const char *subscription) {
    struct broker_topic *found = users_topic(topic);
    const struct broker_subscription *own =
        found ? broker_topic_subscription(found, rt_bytes_of(subscription)) : NULL;
    return own ? broker_subscription_backlog(own) : UINT64_MAX;
}

// SENDING

static void on_opened(struct client_producer_owner *owner, client_result result, const char *why) {
    (void)owner;
    cr_assert(!result, "seed %u: %s", (unsigned)cluster.world.options.seed, why);
    users.is_done = true;
}

static void producer_start(void *argument) {
    const struct client_producer_options options = {.topic = TOPIC("t"),
                                                    .no_batching = true,
                                                    .chunking = true,
                                                    .chunk_size_max = CHUNK_BYTES,
                                                    .send_timeout_ms = RT_NO_TIMEOUT};
    (void)argument;
    users.owner.opened = on_opened;
    users.producer = client_producer_open(users.client, &options, &users.owner);
}

static void on_sent(struct client_send *send, client_result result, const struct client_id *id) {
    (void)send, (void)id;
    cr_assert(!result, "seed %u: %s", (unsigned)cluster.world.options.seed,
              client_result_name(result));
    users.is_done = true;
}

static void send_start(void *argument) {
    const struct numbered *message = argument;
    char data[PAYLOAD_MAX] = {0}, ttl[16], key = (char)('a' + message->number % 7);
    snprintf(data, sizeof(data), "%u", message->number);
    snprintf(ttl, sizeof(ttl), "%u", message->ttl_ms);
    const struct proto_pulsar_property property = {RT_BYTES_LITERAL("queue.ttl"), rt_bytes_of(ttl)};
    const struct client_payload payload = {
        .data = RT_BYTES(data, message->size ? message->size : 8),
        .key = RT_BYTES(&key, 1),
        .has_key = true,
        .txn = users.txn,
        .properties = &property,
        .properties_count = message->ttl_ms != 0,
        .deliver_at_ms = message->delay_ms ? wall_ms() + message->delay_ms : 0};
    cr_assert(!client_producer_send(users.producer, &payload, &users.send, on_sent));
}

static void chunk_start(void *argument) {
    const struct lone_chunk *chunk = argument;
    char data[8] = {0}, deadline[24];
    struct rt_buf made = {0};
    struct rt_writer w = rt_writer_into(&made);
    snprintf(data, sizeof(data), "%u", chunk->number);
    snprintf(deadline, sizeof(deadline), "%lld", (long long)wall_ms() + chunk->expires_in_ms);
    const struct proto_pulsar_property property = {RT_BYTES_LITERAL("queue.expiresAt"),
                                                   rt_bytes_of(deadline)};
    const struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES_LITERAL("p"),
                                                   .properties = &property,
                                                   .properties_count = 1,
                                                   .uuid = rt_bytes_of(data),
                                                   .has_uuid = true,
                                                   .deliver_at_time =
                                                       (int64_t)(wall_ms() + chunk->delay_ms),
                                                   .has_deliver_at_time = chunk->delay_ms > 0,
                                                   .chunk_id = (int32_t)chunk->index,
                                                   .has_chunk_id = true,
                                                   .num_chunks_from_msg = 3,
                                                   .has_num_chunks_from_msg = true};
    proto_pulsar_entry_encode(&metadata, RT_BYTES(data, sizeof(data)), &w);
    rt_buf_append(&made, RT_BYTES(data, sizeof(data)));
    struct client_entry entry = {
        .bytes = rt_slice_copy(rt_loop_slabs(cluster.user_loop), NULL, rt_buf_bytes(&made)),
        .is_final = true};
    cr_assert(!client_producer_send_entry(users.producer, &entry, &users.send, on_sent));
    rt_slice_drop(&entry.bytes);
    rt_buf_fini(&made);
}

void users_send_chunk(struct lone_chunk chunk) {
    if (!users.producer) step(producer_start, NULL);
    step(chunk_start, &chunk);
}

void users_send(struct numbered message) {
    if (!users.producer) step(producer_start, NULL);
    step(send_start, &message);
}

// TRANSACTIONS

static void on_begun(struct client_txn_beginning *beginning, client_result result,
                     const char *why) {
    cr_assert(!result, "%s", why);
    users.txn = beginning->txn;
    users.is_done = true;
}

static void transaction_start(void *argument) {
    (void)argument;
    users.beginning = (struct client_txn_beginning){.done = on_begun};
    client_txn_begin(users.client, &users.beginning);
}

void users_transaction_begin(void) {
    step(transaction_start, NULL);
}

static void on_ended(struct client_call *call, client_result result, const char *why) {
    (void)call;
    cr_assert(!result, "%s", why);
    users.is_done = true;
}

static void transaction_end(void *argument) {
    users.call.done = on_ended;
    (*(bool *)argument ? client_txn_commit : client_txn_abort)(users.txn, &users.call);
    users.txn = NULL;
}

void users_transaction_end(bool commits) {
    step(transaction_end, &commits);
}

// RECEIVING

static uint64_t number_of(struct rt_bytes text) {
    char copy[24] = {0};
    memcpy(copy, text.data, text.size < sizeof(copy) - 1 ? text.size : sizeof(copy) - 1);
    return strtoull(copy, NULL, 10);
}

static struct delivery delivery_of(const struct client_message *message) {
    struct delivery delivery = {.number = (unsigned)number_of(message->data),
                                .size = message->data.size,
                                .at_ms = wall_ms()};
    for (size_t i = 0; i < message->properties_count; i++) {
        const struct proto_pulsar_property *pair = &message->properties[i];
        if (rt_bytes_equal(pair->key, RT_BYTES_LITERAL("queue.expiresAt")))
            delivery.expires_ms = number_of(pair->value);
        delivery.is_dead_letter |= rt_bytes_equal(pair->key, RT_BYTES_LITERAL("queue.reason"));
    }
    return delivery;
}

static void on_arrived(struct client_consumer_owner *owner) {
    struct receiver *self = rt_container_of(owner, struct receiver, owner);
    const struct client_message *message = NULL;
    while (!self->is_stalled && (message = client_consumer_take(self->consumer))) {
        const struct delivery delivery = delivery_of(message);
        const struct client_id id = message->id;
        cr_assert(self->count < DELIVERIES_MAX && delivery.number < NUMBERS_MAX);
        self->deliveries[self->count++] = delivery;
        if (self->refuse_every && self->count % self->refuse_every == 0) {
            client_consumer_negative_ack(self->consumer, &id);
            continue;
        }
        self->distinct += !self->acked[delivery.number]++;
        if (users.txn)
            client_txn_ack(users.txn, self->consumer, &id);
        else if (self->acks_up_to)
            client_consumer_ack_up_to(self->consumer, &id);
        else
            client_consumer_ack(self->consumer, &id);
    }
}

static void on_subscribed(struct client_consumer_owner *owner, client_result result,
                          const char *why) {
    cr_assert(!result, "seed %u: %s", (unsigned)cluster.world.options.seed, why);
    rt_container_of(owner, struct receiver, owner)->is_open = true;
}

static void consumer_start(void *argument) {
    struct receiver *self = argument;
    const struct client_consumer_options options = {.topics = &self->topic,
                                                    .topic_count = 1,
                                                    .subscription = self->subscription,
                                                    .type = self->type,
                                                    .initial = PROTO_PULSAR_INITIAL_EARLIEST,
                                                    .start = CLIENT_EARLIEST,
                                                    .queue_size = 4,
                                                    .negative_delay_ms = 700};
    self->owner = (struct client_consumer_owner){.opened = on_subscribed, .arrived = on_arrived};
    self->consumer = client_consumer_open(users.client, &options, &self->owner);
}

void receiver_open(struct receiver *receiver) {
    receiver->is_closed = false;
    cluster_run(cluster.user_loop, consumer_start, receiver);
    cluster_await(&receiver->is_open);
}

static void on_closed(struct rt_task *task) {
    rt_container_of(task, struct receiver, closed)->is_closed = true;
}

static void consumer_end(void *argument) {
    struct receiver *self = argument;
    rt_task_init(&self->closed, on_closed, "test.closed");
    client_consumer_close(self->consumer, &self->closed);
}

void receiver_close(struct receiver *receiver) {
    if (!receiver->is_open) return;
    receiver->is_open = false;
    cluster_run(cluster.user_loop, consumer_end, receiver);
    cluster_await(&receiver->is_closed);
}
