// Who may send dead letters back, and what happens if their topic or subscription has changed.
#include "tests/sim/queues/retries/workers.h"
#include "tests/sim/service/tokens.h"

#define SEND_BACK \
    LETTERS_PATH  \
    "/subscription/dead-letters/sendBack?origin=t&originSubscription=s&authoritative=true"

static struct worker *const worker = &workers.all[0];

static void letter_make(void) {
    workers_publish(0);
    worker_join(worker, BROKER_SUB_SHARED, 1);
    struct job job = worker_take(worker);
    worker_nack(worker, &job);
    UNTIL(!broker_subscription_backlog(workers_subscription()));
    worker_leave(worker, false);
}

static int send_back(void) {
    return cluster_admin(cluster_owner(LETTERS_TOPIC), "POST", SEND_BACK, NULL);
}

static unsigned letter_count(void) {
    workers_read_letters(worker);
    return worker->received;
}

Test(send_back, a_letter_stays_while_its_topic_refuses_it) {
    workers_open(1, "{\"queue.retry.max\":\"0\"}", 0);
    letter_make();
    driver_admin("POST", "/terminate", NULL);
    cr_assert_eq(send_back(), 503);
    cr_assert_eq(letter_count(), 1);
    driver_close();
}

static struct {
    struct meta_record_op op;
    bool is_done;
} damage;

static void on_damaged(struct meta_record_op *op, rt_err err) {
    (void)op;
    cr_assert_eq(err, RT_OK);
    damage.is_done = true;
}

static void damage_start(void *argument) {
    meta_record_create(broker_service_records(argument), &damage.op,
                       RT_BYTES_LITERAL("/admin/partitioned-topics/public/default/persistent/t"),
                       RT_BYTES_LITERAL("{\"partitions\":\"two\"}"), on_damaged);
}

Test(send_back, a_letter_stays_while_the_number_of_partitions_is_invalid) {
    workers_open(1, "{\"queue.retry.max\":\"0\"}", 0);
    letter_make();
    cluster_run(cluster_service(0, 0)->topics->loop, damage_start, cluster_service(0, 0));
    cluster_await(&damage.is_done);
    cr_assert_eq(send_back(), 500);
    cr_assert_eq(letter_count(), 1);
    driver_close();
}

Test(send_back, a_deleted_subscription_is_created_again) {
    workers_open(2, "{\"queue.retry.max\":\"0\"}", 0);
    letter_make();
    driver_admin("DELETE", "/subscription/s", NULL);
    cr_assert_eq(send_back(), 200);
    cr_assert_eq(letter_count(), 0);
    worker_join(worker, BROKER_SUB_SHARED, 10);
    UNTIL(worker->received && worker->inbox[worker->received - 1].position.entry == 1);
    driver_close();
}

Test(send_back, letters_are_held_again_after_their_subscription_was_deleted) {
    workers_open(4, "{\"queue.retry.max\":\"0\"}", 0);
    letter_make();
    driver_admin("DELETE", "-s-DLQ/subscription/dead-letters?authoritative=true", NULL);
    letter_make();
    cr_assert_geq(letter_count(), 1);
    cr_assert_eq(worker->inbox[worker->received - 1].position.entry, 1);
    driver_close();
}

static bool has_holder(const char *name) {
    struct broker_topic *topic = cluster_topic(cluster_owner(LETTERS_TOPIC), LETTERS_TOPIC);
    return broker_topic_subscription(topic, rt_bytes_of(name)) != NULL;
}

Test(send_back, the_subscription_of_letters_expires_only_when_it_is_empty) {
    static const char *const flags[] = {"--loadBalancerSheddingEnabled=false",
                                        "--brokerDeleteInactiveTopicsEnabled=false",
                                        "--subscriptionExpirationTimeMinutes=1",
                                        "--subscriptionExpiryCheckIntervalInMinutes=1", NULL};
    driver_open(5, "{\"queue.retry.max\":\"0\",\"queue.deadLetterSubscription\":\"kept\"}", flags);
    letter_make();
    driver_admin("PUT", "-s-DLQ/subscription/plain?authoritative=true", NULL);
    driver_admin("PUT", "/unload?authoritative=true", NULL);
    driver_admin("PUT", "-s-DLQ/unload?authoritative=true", NULL);
    driver_admin("GET", "-s-DLQ/lastMessageId?authoritative=true", NULL);
    cluster_pass_ms(200000);
    cr_assert(has_holder("kept") && !has_holder("plain"));
    driver_admin("POST", "-s-DLQ/subscription/kept/skip_all?authoritative=true", NULL);
    cluster_pass_ms(200000);
    cr_assert(!has_holder("kept"));
    driver_close();
}

Test(send_back, needs_the_permissions_for_both_topics) {
    char user[TOKEN_SIZE];
    static const char *const flags[] = {
        TOKEN_FLAGS,
        "--brokerClientAuthenticationPlugin=org.apache.pulsar.client.impl.auth.AuthenticationToken",
        "--brokerClientAuthenticationParameters=token:" ADMIN_TOKEN, NULL};
    static const struct {
        const char *on_origin, *on_letters;
        int status;
    } cases[] = {{"[\"produce\",\"consume\"]", "[\"produce\"]", 401},
                 {"[\"consume\"]", "[\"consume\"]", 401},
                 {"[\"produce\"]", "[\"consume\"]", 401},
                 {"[\"produce\",\"consume\"]", "[\"consume\"]", 200}};
    cluster_open(3, flags);
    cluster.token = ADMIN_TOKEN;
    driver_adopt("{\"queue.retry.max\":\"0\"}");
    letter_make();
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        driver_admin("POST", "/permissions/user", cases[i].on_origin);
        driver_admin("POST", "-s-DLQ/permissions/user", cases[i].on_letters);
        cluster_pass_ms(500);
        cluster.token = token_make(user, "user", 0);
        cr_assert_eq(send_back(), cases[i].status, "case %zu", i);
        cluster.token = ADMIN_TOKEN;
        cr_assert_eq(letter_count(), cases[i].status != 200);
    }
    driver_close();
}
