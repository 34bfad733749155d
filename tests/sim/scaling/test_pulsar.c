// Pulsar's producers and transactions, with the default timeouts of the client.
#include "broker/config/config.h"
#include "broker/coordinators/transactions/coordinators.h"
#include "client/transaction.h"
#include "tests/sim/scaling/peaks.h"

#define TOPIC "persistent://public/default/t"
enum { PARTITIONS = 24, COORDINATORS = 16, TRANSACTIONS = 3 * COORDINATORS };

static struct {
    struct client *client;
    struct client_producer *producer;
    struct client_producer_owner owner;
    bool is_open;
    unsigned unanswered;
} user;

static void client_begin(void *argument) {
    const struct client_options options = {.service_url = "pulsar://x1:6650,x2:6650"};
    (void)argument;
    cr_assert(!client_open(cluster.user_loop, &options, &user.client, NULL));
}

static void user_end(void) {
    cluster_pass_ms(2000);
    cr_expect_eq(user.unanswered, 0);
    cluster_close();
}

// MESSAGES

static void on_opened(struct client_producer_owner *owner, client_result result, const char *why) {
    (void)owner;
    cr_assert(!result, "%s", why);
    user.is_open = true;
}

static void producer_begin(void *argument) {
    client_begin(argument);
    user.owner.opened = on_opened;
    user.producer = client_producer_open(
        user.client, &(struct client_producer_options){.topic = TOPIC}, &user.owner);
}

static void on_sent(struct client_send *send, client_result result, const struct client_id *id) {
    (void)id;
    cr_assert(!result, "%s", client_result_name(result));
    user.unanswered--;
    rt_free(send);
}

static void messages_send(void *argument) {
    (void)argument;
    for (uint32_t i = 0; i < 10 * PARTITIONS; i++, user.unanswered++) {
        const struct client_payload payload = {
            .data = RT_BYTES_LITERAL("m"), .has_partition = true, .partition = i % PARTITIONS};
        cr_assert(
            !client_producer_send(user.producer, &payload, RT_NEW(struct client_send), on_sent));
    }
}

static void messages_second(void) {
    cluster_run(cluster.user_loop, messages_send, NULL);
}

static unsigned partitions_at(unsigned broker) {
    return peaks_topics_at(broker, TOPIC "-partition-", PARTITIONS);
}

static const struct peaks_load messages = {messages_second, partitions_at, 0};

static void messages_open(const char *const *flags) {
    peaks_open(flags);
    cr_assert_eq(cluster_admin(0, "PUT", "/admin/v2/persistent/public/default/t/partitions", "24"),
                 204);
    cluster_run(cluster.user_loop, producer_begin, NULL);
    cluster_await(&user.is_open);
}

Test(sim_scaling, pulsars_partitions_follow_the_brokers) {
    messages_open((const char *const[]){PEAKS_FLAGS, NULL});
    peaks_run(&messages);
    user_end();
}

Test(sim_scaling, partitions_follow_the_brokers_with_the_extensible_load_manager) {
    messages_open((const char *const[]){PEAKS_FLAGS,
                                        "--loadManagerClassName=" BROKER_EXTENSIBLE_MANAGER, NULL});
    peaks_run(&messages);
    user_end();
}

Test(sim_scaling, new_brokers_get_their_share_although_the_leader_dies) {
    messages_open((const char *const[]){PEAKS_FLAGS, NULL});
    peaks_live(&messages, 30);
    cr_assert(
        broker_peers_is_self_leader(broker_owners_peers(cluster_service(0, 0)->topics->owners)));
    for (unsigned i = 3; i < CLUSTER_BROKERS_MAX; i++) cluster_start(i);
    peaks_live(&messages, 6);
    cluster_kill(0);
    peaks_live(&messages, 54);
    peaks_expect_spread(&messages);
    user_end();
}

// TRANSACTIONS that touch no topic

struct transaction {
    struct client_txn_beginning beginning;
    struct client_call end;
};

static void on_ended(struct client_call *call, client_result result, const char *why) {
    cr_assert(!result, "%s", why);
    user.unanswered--;
    rt_free(rt_container_of(call, struct transaction, end));
}

static void on_begun(struct client_txn_beginning *beginning, client_result result,
                     const char *why) {
    cr_assert(!result, "%s", why);
    client_txn_commit(beginning->txn,
                      &rt_container_of(beginning, struct transaction, beginning)->end);
}

static void transactions_begin(void *argument) {
    (void)argument;
    for (unsigned i = 0; i < TRANSACTIONS; i++, user.unanswered++) {
        struct transaction *transaction = RT_NEW(struct transaction);
        *transaction = (struct transaction){.beginning.done = on_begun, .end.done = on_ended};
        client_txn_begin(user.client, &transaction->beginning);
    }
}

static void transactions_second(void) {
    cluster_run(cluster.user_loop, transactions_begin, NULL);
}

static unsigned coordinators_at(unsigned broker) {
    unsigned count = 0;
    for (unsigned loop = 0; loop < CLUSTER_LOOPS; loop++) {
        const struct txn_seat *seat =
            txn_coordinators_first(cluster_service(broker, loop)->topics->coordinators);
        for (; seat; seat = seat->hh.next) count += seat->is_open;
    }
    return count;
}

Test(sim_scaling, transaction_coordinators_follow_the_brokers) {
    peaks_open((const char *const[]){PEAKS_FLAGS, "--transactionCoordinatorEnabled=true", NULL});
    cluster_run(cluster.user_loop, client_begin, NULL);
    peaks_run(&(struct peaks_load){transactions_second, coordinators_at, 0});
    user_end();
}
