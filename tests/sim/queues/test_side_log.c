// Side logs of topics and subscriptions on two whole brokers: what is replayed after unloads and
// kills, and that nothing is left of a log after its owner.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/features/queues/shared/side_log.h"
#include "tests/lib/seeds.h"
#include "tests/sim/service/cluster.h"

#define TOPIC "persistent://t/n/q"
#define NAMESPACE "/admin/v2/namespaces/t/n"
#define TOPIC_URL "/admin/v2/persistent/t/n/q"

enum { RECORDS_MAX = 32768, LEDGERS_MAX = 100 };

static struct user {
    struct broker_side_log_name name;
    uint64_t keep_ms;
    struct broker_topic *topic;
    struct broker_side_log *log;
    bool is_done, exists;
    unsigned appended, stored, to_append;  // records are the numbers from 1 on
    struct proto_ml_position positions[RECORDS_MAX];
    unsigned first, last;  // of the replay or the read
    struct broker_side_read read;
    struct meta_record_op listing;
    struct ledger_store_op ledgers;
    struct rt_arena arena;
    size_t count;
} user;

// THE TOPIC

static void admin(const char *method, const char *path, const char *body) {
    char url[128];
    int status = 0;
    snprintf(url, sizeof(url), "%s%cauthoritative=true", path, strchr(path, '?') ? '&' : '?');
    for (unsigned i = 0; i < 100 && (status < 200 || status > 299); i++) {
        if (i > 1) cluster_pass_ms(500);
        if (cluster.brokers[i % 2].is_serving) status = cluster_admin(i % 2, method, url, body);
    }
    cr_assert(status >= 200 && status <= 299, "%s %s: %d", method, path, status);
}

static void topic_load(void) {
    admin("GET", TOPIC_URL "/subscriptions", NULL);
    user.topic = cluster_topic(cluster_owner(TOPIC), TOPIC);
}

static void begin(uint64_t seed, const char *subscription) {
    user = (struct user){.name = {"test", subscription}};
    static const char *const flags[] = {"--forceDeleteNamespaceAllowed=true", NULL};
    cluster_open(seed, flags);
    admin("PUT", "/admin/v2/tenants/t", "{\"allowedClusters\":[\"c\"]}");
    admin("PUT", NAMESPACE, NULL);
    admin("PUT", TOPIC_URL "/subscription/s.1", NULL);
    topic_load();
}

static void step(void (*body)(void *argument)) {
    user.is_done = false;
    cluster_run(user.topic->loop, body, NULL);
    cluster_await(&user.is_done);
}

// THE LOG

static unsigned number_of(struct rt_bytes record) {
    unsigned number = 0;
    cr_assert_eq(record.size, sizeof(number));
    memcpy(&number, record.data, sizeof(number));
    return number;
}

static void on_record(void *context, struct proto_ml_position position, struct rt_bytes record) {
    unsigned number = number_of(record);
    (void)context;
    cr_assert(!user.last || number == user.last + 1, "%u follows %u", number, user.last);
    if (!user.first) user.first = number;
    user.last = number;
    user.positions[number] = position;
}

static void on_ready(void *context, bool has_gaps) {
    (void)context;
    cr_assert(!has_gaps);
    user.is_done = true;
}

static void log_open(void *argument) {
    const struct broker_side_log_options options = {
        .record = on_record, .ready = on_ready, .keep_ms = user.keep_ms};
    (void)argument;
    user.first = user.last = 0;
    user.exists = broker_side_log_exists(user.topic, user.name);
    user.log = broker_side_log_open(user.topic, user.name, &options);
}

static void log_close(void *argument) {
    (void)argument;
    broker_side_log_close(user.log);
    user.is_done = true;
}

static void on_stored(void *context, struct proto_ml_position position, rt_err err) {
    (void)context;
    cr_assert_eq(err, RT_OK);
    user.positions[++user.stored] = position;
    user.is_done = user.stored == user.appended;
}

static void log_append(void *argument) {
    (void)argument;
    for (; user.to_append; user.to_append--) {
        user.appended++;
        cr_assert(!broker_side_log_append(user.log, RT_BYTES(&user.appended, sizeof(user.appended)),
                                          on_stored, NULL));
    }
}

static void append(unsigned count) {
    user.to_append = count;
    step(log_append);
}

static void on_read(struct broker_side_read *read, rt_err err) {
    cr_assert_eq(err, RT_OK);
    user.first = read->count ? number_of(rt_slice_bytes(read->records[0].payload)) : 0;
    user.is_done = true;
}

static void log_read(void *argument) {
    (void)argument;
    broker_side_log_read(user.log, &user.read, on_read);
}

// Returns the first record at or after the position, or 0.
static unsigned read_from(struct proto_ml_position from) {
    user.read = (struct broker_side_read){.from = from, .count_max = 3};
    step(log_read);
    return user.first;
}

// WHAT THE METADATA HAVE

static void on_listed(struct meta_record_op *op, rt_err err) {
    cr_assert(!err || err == RT_ENOTFOUND);
    user.count = err ? 0 : op->name_count;
    rt_arena_fini(&user.arena);
    user.is_done = true;
}

static void records_list(void *path) {
    meta_record_list(cluster_service(0, 0)->topics->storage->context.records, &user.listing,
                     rt_bytes_of(path), &user.arena, NULL, on_listed);
}

static size_t children_of(const char *path) {
    char copy[64];
    snprintf(copy, sizeof(copy), "%s", path);
    user.is_done = false;
    cluster_run(cluster_service(0, 0)->loop, records_list, copy);
    cluster_await(&user.is_done);
    return user.count;
}

static void on_ledgers(struct ledger_store_op *op, rt_err err) {
    cr_assert_eq(err, RT_OK);
    user.count = op->count;
    user.is_done = true;
}

static void ledgers_list(void *ids) {
    ledger_store_list(cluster_service(0, 0)->topics->storage->access.store, &user.ledgers, -1, ids,
                      LEDGERS_MAX, on_ledgers);
}

static bool has_ledger(int64_t id) {
    int64_t ids[LEDGERS_MAX];
    user.is_done = false;
    cluster_run(cluster_service(0, 0)->loop, ledgers_list, ids);
    cluster_await(&user.is_done);
    for (size_t i = 0; i < user.count; i++) {
        if (ids[i] == id) return true;
    }
    return false;
}

// TESTS

Test(side_log, is_created_with_its_first_record_and_is_no_topic) {
    begin(1, NULL);
    step(log_open);
    cr_assert_eq(read_from((struct proto_ml_position){0, 0}), 0);
    cr_assert_eq(children_of("/side-logs"), 0);
    size_t topics = children_of("/managed-ledgers/t/n/persistent");
    append(5);
    cr_assert_eq(children_of("/side-logs/t/n"), 1);
    cr_assert_eq(children_of("/managed-ledgers/t/n/persistent"), topics);
    cr_assert_eq(read_from((struct proto_ml_position){0, 0}), 1);
    cr_assert_eq(read_from(user.positions[4]), 4);
    cr_assert_eq(read_from((struct proto_ml_position){user.positions[5].ledger, 5}), 0);
    step(log_close);
    cluster_close();
}

static void append_and_close(void *argument) {
    log_append(argument);
    log_close(argument);
}

Test(side_log, records_that_were_appended_before_an_unload_are_stored) {
    begin(2, "s.1");
    step(log_open);
    user.to_append = 3;
    step(append_and_close);
    admin("PUT", TOPIC_URL "/unload", NULL);
    topic_load();
    step(log_open);
    cr_assert(user.exists);
    cr_assert(user.first == 1 && user.last == 3);
    step(log_close);
    cluster_close();
}

Test(side_log, stored_records_survive_a_kill_at_any_time, .description = TEST_SEEDED) {
    struct test_seeds seeds = test_seeds_begin(4, NULL, 0);
    for (uint64_t seed = 0; test_seeds_next(&seeds, &seed);) {
        begin(seed, "s.1");
        for (unsigned round = 0; round < 3; round++) {
            struct rt_random *random = rt_sim_random(cluster.world.sim);
            unsigned owner = cluster_owner(TOPIC);
            step(log_open);
            cr_assert(user.last >= user.stored && user.last <= user.appended && user.first <= 1,
                      "seed %u: a stored record is missing", (unsigned)seed);
            user.stored = user.appended = user.last;
            user.to_append = 20;
            cluster_run(user.topic->loop, log_append, NULL);
            rt_sim_run_for(cluster.world.sim, rt_random_below(random, 40 * RT_NS_PER_MS));
            cluster_kill(owner);
            cluster_pass_ms(7000);
            cluster_start(owner);
            topic_load();
        }
        cluster_close();
    }
}

static void log_trim(void *argument) {
    (void)argument;
    broker_side_log_trim(user.log, user.positions[user.stored]);
    user.is_done = true;
}

static void reopen_by_unload(void) {
    step(log_close);
    admin("PUT", TOPIC_URL "/unload", NULL);
    topic_load();
    step(log_open);
}

Test(side_log, trimming_deletes_the_ledgers_before_a_position) {
    begin(3, NULL);
    step(log_open);
    append(4);
    reopen_by_unload();
    append(2);
    cr_assert(has_ledger(user.positions[1].ledger));
    step(log_trim);
    cluster_pass_ms(1000);
    cr_assert(!has_ledger(user.positions[1].ledger));
    cr_assert_eq(read_from(user.positions[2]), 5);
    reopen_by_unload();
    cr_assert(user.first == 5 && user.last == 6);
    step(log_close);
    cluster_close();
}

Test(side_log, old_records_are_deleted) {
    begin(4, NULL);
    user.keep_ms = 10000;
    step(log_open);
    append(4);
    reopen_by_unload();
    append(1);
    cluster_pass_ms(5000);
    cr_assert_eq(read_from((struct proto_ml_position){0, 0}), 1);
    cluster_pass_ms(8000);
    cr_assert_eq(read_from((struct proto_ml_position){0, 0}), 5);
    step(log_close);
    cluster_close();
}

static void delete_and_open(void *argument) {
    broker_side_log_close(user.log);
    broker_side_log_delete(user.topic, user.name);
    log_open(argument);
}

Test(side_log, a_deleted_log_can_be_opened_at_once_and_is_empty) {
    begin(5, "s.1");
    step(log_open);
    append(4);
    step(delete_and_open);
    cr_assert_eq(user.last, 0);
    cr_assert_eq(children_of("/side-logs/t/n"), 0);
    append(1);
    reopen_by_unload();
    cr_assert(user.first == 5 && user.last == 5);
    step(log_close);
    cluster_close();
}

static void expect_deletion(const char *subscription, const char *path, const char *parent) {
    begin(6, subscription);
    step(log_open);
    append(2);
    step(log_close);
    admin("PUT", TOPIC_URL "/unload", NULL);
    admin("DELETE", path, NULL);
    cr_assert_eq(children_of(parent), 0);
    cr_assert(!has_ledger(user.positions[1].ledger));
}

Test(side_log, is_deleted_with_its_subscription_though_it_is_not_open) {
    expect_deletion("s.1", TOPIC_URL "/subscription/s.1", "/side-logs/t/n");
    topic_load();
    step(log_open);
    cr_assert(!user.exists);
    step(log_close);
    cluster_close();
}

Test(side_log, is_deleted_with_its_topic) {
    expect_deletion("s.1", TOPIC_URL, "/side-logs/t/n");
    cluster_close();
}

Test(side_log, is_deleted_with_its_namespace) {
    expect_deletion(NULL, NAMESPACE "?force=true", "/side-logs/t");
    admin("DELETE", "/admin/v2/tenants/t", NULL);
    cr_assert_eq(children_of("/side-logs"), 0);
    cluster_close();
}

Test(side_log, of_the_topic_outlasts_a_subscription) {
    begin(7, NULL);
    step(log_open);
    append(2);
    admin("DELETE", TOPIC_URL "/subscription/s.1", NULL);
    cluster_pass_ms(3000);
    reopen_by_unload();
    cr_assert_eq(user.last, 2);
    step(log_close);
    cluster_close();
}
