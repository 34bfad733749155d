#include "tests/sim/queues/split/driver.h"

#include <stdio.h>
#include <string.h>

enum { TIMEOUT_MS = 120000, LOOK_MS = 100 };

struct driver driver;

uint64_t driver_chance(uint64_t limit) {
    return rt_random_below(rt_sim_random(cluster.world.sim), limit);
}

static void run(void (*body)(void *argument), void *argument) {
    cluster_run(driver.topic->loop, body, argument);
}

// THE TOPIC

void driver_admin(const char *method, const char *path, const char *body) {
    char full[256];
    int status = 0;
    snprintf(full, sizeof(full), DRIVER_PATH "%s", path);
    for (unsigned i = 0; i < TIMEOUT_MS / LOOK_MS; i++) {
        unsigned broker = (driver.owner + i) % CLUSTER_BROKERS;
        status = cluster_admin(broker, method, full, body);
        if (status != 307 && status != 503) break;
        cluster_pass_ms(LOOK_MS);
    }
    cr_assert(status / 100 == 2, "seed %llu: %s %s: %d", driver.seed, method, path, status);
}

static void load(void) {
    driver_admin("GET", "/lastMessageId", NULL);
    driver.owner = cluster_owner(DRIVER_TOPIC);
    driver.topic = cluster_topic(driver.owner, DRIVER_TOPIC);
}

void driver_open(uint64_t seed, const char *properties, const char *const *flags) {
    memset(&driver, 0, sizeof(driver));
    driver.seed = seed;
    cluster_open(seed, flags);
    driver_adopt(properties);
}

void driver_adopt(const char *properties) {
    driver_admin("PUT", "", properties);
    driver_admin("PUT", "/subscription/s", NULL);
    load();
}

void driver_close(void) {
    cluster_close();
}

void driver_unload(void) {
    driver_admin("PUT", "/unload", NULL);
    cr_assert(!driver.is_producing && !driver.consumer.subscription);
    load();
}

void driver_kill(void) {
    cluster_kill(driver.owner);
    driver.is_producing = false;
    driver.consumer.subscription = NULL;
    cluster_start(driver.owner);
    load();
}

// THE PRODUCER

static void on_ready(struct broker_producer *producer) {
    (void)producer;
    driver.is_producing = true;
}

static void on_producer_closed(struct broker_producer *producer) {
    driver.is_producing = false;
    rt_free(producer->in);
    producer->in = NULL;
}

static void produce(void *argument) {
    (void)argument;
    broker_topic_produce(driver.topic, &driver.producer);
}

void driver_produce(const char *name) {
    static const struct broker_producer_events events = {.ready = on_ready,
                                                         .closed = on_producer_closed};
    driver.producer = (struct broker_producer){
        .events = &events,
        .name = rt_bytes_of(name),
        .is_replicator = rt_bytes_starts_with(rt_bytes_of(name), RT_BYTES_LITERAL("pulsar.repl"))};
    driver.send_count = 0;
    run(produce, NULL);
    cluster_await(&driver.is_producing);
}

static void on_published(struct broker_publish *publish, rt_err err) {
    struct driver_send *send = rt_container_of(publish, struct driver_send, publish);
    cr_assert(send == driver.sends || send[-1].is_done, "seed %llu: out of order", driver.seed);
    cr_assert(!send->is_done);
    send->err = err;
    send->is_done = true;
    if (!driver.is_producing) on_producer_closed(&driver.producer);
}

static void publish(void *argument) {
    const struct rt_bytes *bytes = argument;
    struct rt_slice entry = rt_slice_copy(rt_loop_slabs(driver.topic->loop), NULL, *bytes);
    struct driver_send *send = &driver.sends[driver.send_count++];
    struct broker_entry_facts facts;
    send->is_done = false;
    cr_assert_eq(broker_entry_facts(rt_slice_bytes(entry), &facts), RT_OK);
    broker_producer_publish(&driver.producer, &send->publish, &facts, entry, on_published);
    rt_slice_drop(&entry);
}

struct driver_send *driver_send(struct rt_bytes entry) {
    cr_assert(driver.is_producing && driver.send_count < DRIVER_SENDS_MAX);
    run(publish, &entry);
    return &driver.sends[driver.send_count - 1];
}

// THE CONSUMER

static void deliver(struct broker_consumer *consumer, const struct broker_delivery *delivery) {
    struct rt_bytes text = delivery->facts->parts.payload;
    unsigned number = 0;
    (void)consumer;
    cr_assert(driver.delivery_count < DRIVER_DELIVERIES_MAX && !delivery->facts->is_batch);
    for (size_t i = 0; i < text.size && text.data[i]; i++)
        number = number * 10 + text.data[i] - '0';
    driver.deliveries[driver.delivery_count++] =
        (struct driver_delivery){number, delivery->entry->position};
}

static bool is_full(const struct broker_consumer *consumer) {
    (void)consumer;
    return false;
}

static void on_consumer_closed(struct broker_consumer *consumer) {
    (void)consumer;
}

static void join(void *argument) {
    static const struct broker_consumer_events events = {
        .deliver = deliver, .is_full = is_full, .closed = on_consumer_closed};
    const enum broker_subscription_type *type = argument;
    driver.consumer = (struct broker_consumer){.events = &events, .name = RT_BYTES_LITERAL("c")};
    driver.delivery_count = 0;
    cr_assert(!broker_subscription_join(
        broker_topic_subscription(driver.topic, RT_BYTES_LITERAL("s")), &driver.consumer, *type));
}

void driver_consume(enum broker_subscription_type type) {
    run(join, &type);
}

static void leave(void *argument) {
    (void)argument;
    broker_subscription_leave(&driver.consumer);
}

void driver_leave(void) {
    run(leave, NULL);
}

static void flow(void *argument) {
    broker_consumer_flow(&driver.consumer, *(const uint32_t *)argument);
}

void driver_flow(uint32_t permits) {
    run(flow, &permits);
}

static void ack(void *argument) {
    broker_consumer_ack(&driver.consumer, argument);
}

void driver_ack(const struct driver_delivery *delivery) {
    run(ack, &(struct broker_entry_id){.position = delivery->position});
}

static void nack(void *argument) {
    broker_consumer_redeliver(&driver.consumer, argument, 1);
}

void driver_nack(const struct driver_delivery *delivery) {
    run(nack, &(struct broker_entry_id){.position = delivery->position});
}

void driver_await_deliveries(unsigned count) {
    uint64_t end_ms = cluster_now_ms() + TIMEOUT_MS;
    while (driver.delivery_count < count) {
        cr_assert(cluster_now_ms() < end_ms && rt_sim_step(cluster.world.sim),
                  "seed %llu: %u deliveries instead of %u", driver.seed, driver.delivery_count,
                  count);
    }
}
