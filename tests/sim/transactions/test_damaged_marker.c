// The commit marker of a transaction is damaged in every replica when the topic is loaded.
#include "broker/parts/transactions/figures.h"
#include "broker/parts/transactions/transactions.h"
#include "broker/storage/log/origin.h"
#include "proto/pulsar/pulsar.h"
#include "tests/sim/queues/split/driver.h"

static const struct broker_txn_id txn = {.least = 7};
static uint64_t damaged;  // an ordinal in the driver's topic; 0: none
static managed_read_done_fn *damaged_done;
static bool has_ended;

__typeof__(managed_ledger_read) __real_managed_ledger_read, __wrap_managed_ledger_read;

static void on_damaged_read(struct managed_read *read, rt_err err) {
    (void)err;
    damaged_done(read, RT_ECORRUPT);
}

void __wrap_managed_ledger_read(struct managed_ledger *ledger, struct managed_read *read,
                                managed_read_done_fn *done) {
    if (damaged &&
        strcmp(managed_ledger_path(ledger), "/managed-ledgers/public/default/persistent/t") == 0) {
        read->count_max = 1;
        if (read->first == damaged) {
            damaged_done = done;
            done = on_damaged_read;
        }
    }
    __real_managed_ledger_read(ledger, read, done);
}

static void message_publish(void) {
    const struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES_LITERAL("p"),
                                                   .txnid_least_bits = txn.least,
                                                   .has_txnid_least_bits = true,
                                                   .has_txnid_most_bits = true};
    uint8_t memory[64];
    struct rt_writer w = rt_writer_over(memory, sizeof(memory));
    proto_pulsar_entry_encode(&metadata, RT_BYTES(NULL, 0), &w);
    driver_produce("p");
    struct driver_send *send = driver_send(RT_BYTES(memory, w.written));
    cluster_await(&send->is_done);
    cr_assert_eq(send->err, RT_OK);
}

static void on_ended(struct broker_txn_end *end, rt_err err) {
    (void)end;
    cr_assert_eq(err, RT_OK);
    has_ended = true;
}

static void end_send(void *end) {
    broker_txn_end_on_topic(driver.topic, end);
}

static void commit(struct broker_txn_id id, int64_t low_watermark) {
    struct broker_txn_end end = {id, .commits = true, .low_watermark = low_watermark,
                                 .done = on_ended};
    has_ended = false;
    cluster_run(driver.topic->loop, end_send, &end);
    cluster_await(&has_ended);
}

Test(sim_damaged_marker, a_low_watermark_does_not_abort_the_transaction) {
    static const char *const flags[] = {"--transactionCoordinatorEnabled=true",
                                        "--loadBalancerSheddingEnabled=false", NULL};
    struct proto_ml_position first;
    bool is_aborted;
    driver_open(1, "{}", flags);
    message_publish();
    commit(txn, -1);
    damaged = 2;
    driver_kill();
    commit((struct broker_txn_id){.least = txn.least + 1}, (int64_t)txn.least);
    cluster_pass_ms(5000);
    cr_assert(broker_txn_on_topic(driver.topic, &txn, &first, &is_aborted));
    cr_assert_not(is_aborted);
    commit(txn, -1);
    driver_consume(BROKER_SUB_EXCLUSIVE);
    driver_flow(1);
    driver_await_deliveries(1);
    driver_close();
}
