// Thousands of delayed messages that are due in random order, so that the broker prefetches them,
// with unloads, kills and consumers that leave.
#include <stdio.h>
#include <string.h>

#include "broker/features/delayed/delaying.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/storage/log/prefetched.h"
#include "tests/lib/batches.h"
#include "tests/lib/seeds.h"
#include "tests/sim/queues/split/driver.h"

enum { COUNT = 3500, AT_ONCE = 250, SPAN_MS = 8000, PLAIN_ONE_IN = 40, DISTURBANCES = 3 };
// The index of the longer delays is stored in ledgers.
enum { SHORT_LEAD_MS = 15000, LONG_LEAD_MS = 70000 };

static struct model {
    struct message {
        uint64_t due_ms;  // 0: not delayed
        struct proto_ml_position position;
        bool is_held;  // by the present consumer
        bool is_acked;
        bool may_return;  // a kill may have undone the acknowledgement
    } messages[COUNT];
    unsigned checked;     // deliveries to the present consumer
    unsigned prefetched;  // deliveries whose entry was among the prefetched ones
    uint64_t first_due_ms;
} model;

static uint64_t now_ms(void) {
    return broker_stats_now_ms(driver.topic->topics);
}

static void message_send(unsigned number) {
    char text[16];
    const uint64_t due_ms =
        driver_chance(PLAIN_ONE_IN) ? model.first_due_ms + driver_chance(SPAN_MS) : 0;
    snprintf(text, sizeof(text), "%u", number);
    struct rt_buf entry =
        test_entry_make((struct proto_pulsar_metadata){.deliver_at_time = (int64_t)due_ms,
                                                       .has_deliver_at_time = due_ms != 0},
                        0, rt_bytes_of(text));
    model.messages[number].due_ms = due_ms;
    (void)driver_send(rt_buf_bytes(&entry));
    rt_buf_fini(&entry);
}

static void messages_send(void) {
    driver_produce("p");
    for (unsigned first = 0; first < COUNT; first += AT_ONCE) {
        driver.send_count = 0;
        for (unsigned i = 0; i < AT_ONCE; i++) message_send(first + i);
        cluster_await(&driver.sends[AT_ONCE - 1].is_done);
        for (unsigned i = 0; i < AT_ONCE; i++) {
            cr_assert_eq(driver.sends[i].err, RT_OK);
            model.messages[first + i].position = driver.sends[i].publish.position;
        }
    }
}

static void attach(void) {
    for (unsigned i = 0; i < COUNT; i++) model.messages[i].is_held = false;
    model.checked = 0;
    driver_consume(driver_chance(3) ? BROKER_SUB_SHARED : BROKER_SUB_KEY_SHARED);
    driver_flow(2 * COUNT);
}

// Acknowledges most messages, so that the next consumer has few to read again.
static void delivery_check(const struct driver_delivery *delivery) {
    cr_assert_lt(delivery->number, COUNT);
    struct message *message = &model.messages[delivery->number];
    cr_assert(message->position.ledger == delivery->position.ledger &&
                  message->position.entry == delivery->position.entry,
              "seed %llu: message %u has another position", driver.seed, delivery->number);
    cr_assert(message->due_ms <= now_ms(), "seed %llu: message %u is early", driver.seed,
              delivery->number);
    cr_assert(!message->is_held && (!message->is_acked || message->may_return),
              "seed %llu: message %u came twice", driver.seed, delivery->number);
    message->is_held = true;
    const struct managed_ledger *log = driver.topic->log;
    const uint64_t ordinal = broker_ordinal_of(managed_ledger_spans(log), delivery->position);
    model.prefetched += managed_prefetched_find(log, ordinal) != NULL;
    if (!driver_chance(20)) return;
    message->is_acked = true;
    driver_ack(delivery);
}

static bool is_prefetching(void) {
    const struct broker_feature *feature = broker_feature_of(driver.topic, &broker_feature_delayed);
    return feature &&
           rt_container_of(feature, const struct broker_delaying, feature)->prefetch.is_reading;
}

// Returns early during a prefetch if `stops_in_prefetch`.
static void receive_until(uint64_t end_ms, bool stops_in_prefetch) {
    do {
        cr_assert(rt_sim_step(cluster.world.sim));
        while (model.checked < driver.delivery_count)
            delivery_check(&driver.deliveries[model.checked++]);
    } while (now_ms() < end_ms && !(stops_in_prefetch && is_prefetching() && !driver_chance(300)));
}

static void disturb(void) {
    const uint64_t kind = driver_chance(3);
    for (unsigned i = 0; i < COUNT && kind == 0; i++)
        model.messages[i].may_return |= model.messages[i].is_acked;
    if (kind == 0) driver_kill();
    if (kind == 1) driver_unload();
    if (kind == 2) driver_leave();
    attach();
}

Test(sim_prefetch, each_delayed_message_comes_once_and_not_early, .timeout = 600,
     .description = TEST_SEEDED) {
    static const char *const flags[] = {"--delayedDeliveryMinIndexCountPerBucket=800",
                                        "--managedLedgerMaxEntriesPerLedger=300",
                                        "--retentionCheckIntervalInSeconds=120", NULL};
    struct test_seeds seeds = test_seeds_begin(12, NULL, 0);
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        memset(&model, 0, sizeof(model));
        driver_open(seed, "{}", flags);
        model.first_due_ms = now_ms() + (driver_chance(2) ? SHORT_LEAD_MS : LONG_LEAD_MS);
        messages_send();
        driver_unload();  // empties the caches
        attach();
        const bool is_calm = seed % 3 == 0;
        for (unsigned i = 0; i < DISTURBANCES && !is_calm; i++) {
            receive_until(model.first_due_ms + driver_chance(SPAN_MS), driver_chance(2));
            disturb();
        }
        receive_until(model.first_due_ms + SPAN_MS, false);
        receive_until(now_ms() + 10000, false);
        for (unsigned i = 0; i < COUNT; i++)
            cr_assert(model.messages[i].is_held || model.messages[i].is_acked,
                      "seed %llu: message %u was skipped", driver.seed, i);
        cr_assert(!is_calm || model.prefetched > COUNT / 2, "seed %llu: only %u were prefetched",
                  driver.seed, model.prefetched);
        driver_close();
    }
}
