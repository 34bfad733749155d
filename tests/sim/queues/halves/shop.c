#include "tests/sim/queues/halves/shop.h"

#include <stdio.h>
#include <stdlib.h>

struct shop shop;

struct producer {
    struct client_producer *handle;
    struct client_producer_owner owner;
    bool is_open;
};
struct consumer {
    struct client_consumer *handle;
    struct client_consumer_owner owner;
    bool is_open;
};

static struct clients {
    struct client *client;
    struct producer messages, verdicts;
    struct consumer checker, consumer;
    struct rt_task closed;
    bool batches, is_closed;
} clients;

static unsigned draw(unsigned below) {
    return (unsigned)rt_random_below(rt_sim_random(cluster.world.sim), below);
}

static void order_check(const struct order *order, bool condition, const char *what) {
    cr_assert(condition, "seed %u: order %d with plan %d: %s", (unsigned)cluster.world.options.seed,
              (int)(order - shop.orders), (int)order->plan, what);
}

// SENDING

struct sending {
    struct client_send send;
    struct order *order;
    const char *end;  // NULL: the half message
    bool loses;
};

static void on_sent(struct client_send *send, client_result result, const struct client_id *id);

static void order_send(struct order *order, const struct producer *producer, const char *end,
                       bool loses) {
    struct sending *sending = RT_NEW(struct sending);
    char id[16];
    snprintf(id, sizeof(id), "%d", (int)(order - shop.orders));
    const struct proto_pulsar_property properties[] = {
        {RT_BYTES_LITERAL("half.id"), rt_bytes_of(id)},
        {RT_BYTES_LITERAL("half.end"), rt_bytes_of(end ? end : "")}};
    const struct client_payload payload = {.data = rt_bytes_of(end ? "" : id),
                                           .properties = properties,
                                           .properties_count = end ? 2 : 1};
    *sending = (struct sending){.order = order, .end = end, .loses = loses};
    shop.sending++;
    order_check(order, !client_producer_send(producer->handle, &payload, &sending->send, on_sent),
                "it is not sent");
}

static void verdict_send(struct order *order) {
    order_send(order, &clients.verdicts, order->row == ROW_ORDER ? "commit" : "rollback", false);
}

static void transaction_end(struct rt_timer *timer) {
    struct order *order = rt_container_of(timer, struct order, transaction);
    if (order->row == ROW_NONE)
        order->row = order->plan == PLAN_ROLLBACK ? ROW_CANCELLED : ROW_ORDER;
    if (order->plan != PLAN_DIES_AFTER_ROW) verdict_send(order);
}

static void on_prepared(struct order *order) {
    bool has_transaction = order->plan != PLAN_DIES_BEFORE_ROW && order->plan < PLAN_EARLY;
    if (has_transaction && !order->is_prepared)
        rt_timer_after(&order->transaction,
                       draw(order->plan == PLAN_SLOW ? 2000 : 20) * RT_NS_PER_MS);
    order->is_prepared = true;
}

static void on_decided(const struct sending *sending, const struct client_id *id) {
    struct order *order = sending->order;
    order_check(order, sending->loses == (id->ledger < 0), "the wrong verdict has won");
    shop.losses += sending->loses;
    if (order->is_decided) return;
    order->is_decided = true;
    if (order->row == ROW_ORDER) order->commit = *id;
    if (order->plan == PLAN_EARLY) order_send(order, &clients.messages, NULL, false);
}

static void on_sent(struct client_send *send, client_result result, const struct client_id *id) {
    struct sending *sending = rt_container_of(send, struct sending, send);
    struct order *order = sending->order;
    order_check(order, !result, client_result_name(result));
    shop.sending--;
    if (sending->end)
        on_decided(sending, id);
    else
        on_prepared(order);
    rt_free(sending);
    if (!order->repeats || order->has_repeated || !order->is_prepared || !order->is_decided) return;
    order->has_repeated = true;
    order_send(order, &clients.messages, NULL, false);
    order_send(order, &clients.verdicts, order->row == ROW_ORDER ? "rollback" : "commit", true);
}

static void order_begin(void *argument) {
    struct order *order = argument;
    rt_timer_init(&order->transaction, cluster.user_loop, transaction_end, "shop.transaction");
    if (order->plan == PLAN_EARLY || order->plan == PLAN_PIPELINED) order->row = ROW_ORDER;
    if (order->plan == PLAN_EARLY) return verdict_send(order);
    order_send(order, &clients.messages, NULL, false);
    if (order->plan == PLAN_PIPELINED) verdict_send(order);
}

void shop_order(enum plan plan, bool repeats) {
    struct order *order = &shop.orders[shop.count++];
    *order = (struct order){.plan = plan, .repeats = repeats, .commit.ledger = -1};
    cluster_run(cluster.user_loop, order_begin, order);
}

// RECEIVING

static long number_of(const struct client_message *message, const char *name) {
    char text[16];
    for (size_t i = 0; i < message->properties_count; i++) {
        struct rt_bytes value = message->properties[i].value;
        if (!rt_bytes_equal(message->properties[i].key, rt_bytes_of(name))) continue;
        snprintf(text, sizeof(text), "%.*s", (int)value.size, (const char *)value.data);
        return strtol(text, NULL, 10);
    }
    return -1;
}

static struct order *order_of(const struct client_message *message) {
    long number = number_of(message, "half.id");
    char text[24];
    snprintf(text, sizeof(text), "%ld", number);
    SHOP_ASSERT(number >= 0 && number < shop.count, "");
    order_check(&shop.orders[number], rt_bytes_equal(message->data, rt_bytes_of(text)), "payload");
    return &shop.orders[number];
}

// A missing row is first written as cancelled, so that a transaction that still runs fails.
static void on_checks(struct client_consumer_owner *owner) {
    (void)owner;
    for (const struct client_message *check;
         (check = client_consumer_take(clients.checker.handle));) {
        struct order *order = order_of(check);
        long number = number_of(check, "half.check");
        order_check(order, number >= 1, "a check has no number");
        order->checks++;
        if ((unsigned)number > order->last_check) order->last_check = (unsigned)number;
        if (order->plan != PLAN_NEVER_KNOWN) {
            if (order->row == ROW_NONE) order->row = ROW_CANCELLED;
            verdict_send(order);
        }
        client_consumer_ack(clients.checker.handle, &check->id);
    }
}

static void on_deliveries(struct client_consumer_owner *owner) {
    (void)owner;
    for (const struct client_message *got; (got = client_consumer_take(clients.consumer.handle));) {
        struct order *order = order_of(got);
        order_check(order, order->row == ROW_ORDER, "it is delivered without its row");
        order_check(order, got->properties_count == 1, "it has properties of the broker");
        if (!order->deliveries++) order->turn = ++shop.turns;
    }
}

// OPENING AND CLOSING

static void on_consumer(struct client_consumer_owner *owner, client_result result,
                        const char *why) {
    cr_assert(!result, "seed %u: %s", (unsigned)cluster.world.options.seed, why);
    rt_container_of(owner, struct consumer, owner)->is_open = true;
}

// The consumer of the target is a reader, which gets each stored entry once.
static void consumer_open(void *argument) {
    struct consumer *consumer = argument;
    bool checks = consumer == &clients.checker;
    const char *topic = checks ? STAGING : TARGET;
    const struct client_consumer_options options = {.topics = &topic,
                                                    .topic_count = 1,
                                                    .subscription = checks ? "check" : NULL,
                                                    .type = checks ? PROTO_PULSAR_SUB_SHARED
                                                                   : PROTO_PULSAR_SUB_EXCLUSIVE,
                                                    .start = CLIENT_EARLIEST};
    consumer->owner = (struct client_consumer_owner){.opened = on_consumer,
                                                     .arrived = checks ? on_checks : on_deliveries};
    consumer->handle = client_consumer_open(clients.client, &options, &consumer->owner);
}

void shop_checker_open(void) {
    cluster_run(cluster.user_loop, consumer_open, &clients.checker);
    cluster_await(&clients.checker.is_open);
}

void shop_consumer_open(void) {
    cluster_run(cluster.user_loop, consumer_open, &clients.consumer);
    cluster_await(&clients.consumer.is_open);
}

static void on_producer(struct client_producer_owner *owner, client_result result,
                        const char *why) {
    cr_assert(!result, "seed %u: %s", (unsigned)cluster.world.options.seed, why);
    rt_container_of(owner, struct producer, owner)->is_open = true;
}

static void producer_open(struct producer *producer, bool batches) {
    const struct client_producer_options options = {.topic = STAGING,
                                                    .no_batching = !batches,
                                                    .batch_delay_us = 30000,
                                                    .pending_max = 10000,
                                                    .send_timeout_ms = RT_NO_TIMEOUT};
    producer->owner.opened = on_producer;
    producer->handle = client_producer_open(clients.client, &options, &producer->owner);
}

static void clients_open(void *argument) {
    const struct client_options options = {.service_url = "pulsar://x1:6650,x2:6650",
                                           .backoff_max_ms = 1000};
    (void)argument;
    cr_assert(!client_open(cluster.user_loop, &options, &clients.client, NULL));
    producer_open(&clients.messages, clients.batches);
    producer_open(&clients.verdicts, false);
}

void shop_open(bool batches) {
    clients = (struct clients){.batches = batches};
    cluster_run(cluster.user_loop, clients_open, NULL);
    cluster_await(&clients.messages.is_open);
    cluster_await(&clients.verdicts.is_open);
}

// Closes one handle after the other, and the client last.
static void close_next(struct rt_task *task) {
    struct consumer *consumer = clients.checker.handle ? &clients.checker : &clients.consumer;
    struct producer *producer = clients.messages.handle ? &clients.messages : &clients.verdicts;
    if (consumer->handle) {
        client_consumer_close(consumer->handle, task);
        consumer->handle = NULL;
    } else if (producer->handle) {
        client_producer_close(producer->handle, task);
        producer->handle = NULL;
    } else if (clients.client) {
        client_close(clients.client, task);
        clients.client = NULL;
    } else {
        clients.is_closed = true;
    }
}

static bool has_transactions(void) {
    for (unsigned i = 0; i < shop.count; i++) {
        if (shop.orders[i].transaction.loop && rt_timer_is_armed(&shop.orders[i].transaction))
            return true;
    }
    return false;
}

void shop_close(void) {
    AWAIT(!shop.sending && !has_transactions());
    rt_task_init(&clients.closed, close_next, "shop.close");
    rt_post(cluster.user_loop, &clients.closed);
    cluster_await(&clients.is_closed);
}

// OPERATORS

int shop_admin(const char *method, const char *path, const char *body) {
    int status = 0;
    for (unsigned attempt = 0; attempt < 200; attempt++) {
        unsigned broker = attempt % CLUSTER_BROKERS;
        if (!cluster.brokers[broker].is_serving) continue;
        char target[256];
        snprintf(target, sizeof(target), "%s%s", path, attempt < 4 ? "" : "?authoritative=true");
        status = cluster_admin(broker, method, target, body);
        if (status != 307 && status < 500) break;
        cluster_pass_ms(100);
    }
    return status;
}

struct broker_topic *shop_topic(const char *name) {
    struct broker_topic *topic = cluster_topic(0, name);
    return topic ? topic : cluster_topic(1, name);
}
