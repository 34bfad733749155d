// What is read ahead counts for its tenant, and is given back when that tenant's memory is short.
#include <stdio.h>

#include "broker/service/leases/leases.h"
#include "tests/sim/service/fetching.h"

enum { ENTRY_BYTES = 400000 };

static struct broker_topic *topic(void) {
    return cluster_topic(cluster_owner(TOPIC), TOPIC);
}

static struct rt_budget *flight(void) {
    return rt_flight_budget(topic()->loop, topic()->account);
}

// Stores entries that no cache has.
static void backlog_make(unsigned count) {
    for (unsigned i = 0; i < count; i++) publish_bytes(ENTRY_BYTES);
    cr_assert_eq(owner_admin("PUT", TOPIC_PATH "/unload", NULL), 204);
    publish("end");
}

// Charges this many sixteenths of the broker's memory for data in flight to a tenant.
static struct rt_charge hoard(const char *tenant, unsigned sixteenths) {
    struct rt_loop *loop = topic()->loop;
    struct rt_account *account = rt_account_get(rt_loop_machine(loop), rt_bytes_of(tenant));
    struct rt_charge charge = {0};
    rt_charge_set(&charge, rt_flight_budget(loop, account),
                  rt_flight_budget(loop, NULL)->limit_bytes / 16 * sixteenths);
    rt_account_drop(account);
    return charge;
}

// FETCHES

Test(sim_read_ahead, only_the_tenant_that_holds_the_memory_waits) {
    struct fetching waiting = {.fetch.range.wait_ms = 60000};
    BEGIN(KEEPS_ALL);
    backlog_make(4);
    struct rt_charge charge = hoard("public", 16);
    const struct fetching *got = fetch_here(EARLIEST());
    cr_assert(!got->is_refused && !got->fetched.count && !got->fetched.is_at_end);
    fetching_start(&waiting, cluster_service(cluster_owner(TOPIC), 0));
    cluster_pass_ms(1000);
    cr_assert(!waiting.is_done);
    rt_charge_end(&charge);
    charge = hoard("other", 14);
    cluster_pass_ms(500);
    cr_assert(waiting.is_done && waiting.fetched.count);
    cr_assert_eq(fetch_here(EARLIEST(.bytes_max = 4 << 20))->fetched.count, 5);
    rt_charge_end(&charge);
    cluster_close();
}

Test(sim_read_ahead, a_fetch_that_has_waited_in_vain_gets_one_entry_of_the_last_room) {
    struct fetching waiting = {.fetch.range.wait_ms = 60000};
    BEGIN(KEEPS_ALL);
    backlog_make(2);
    struct rt_charge charge = hoard("public", 14);
    fetching_start(&waiting, cluster_service(cluster_owner(TOPIC), 0));
    cluster_pass_ms(900);
    cr_assert(!waiting.is_done);
    cluster_pass_ms(500);
    cr_assert(waiting.is_done && waiting.fetched.count == 1);
    rt_charge_end(&charge);
    cluster_close();
}

Test(sim_read_ahead, a_read_is_charged_for_a_whole_entry_before_it_starts) {
    struct fetching reading = {.fetch.range.bytes_max = 1};
    BEGIN(KEEPS_ALL);
    backlog_make(1);
    size_t before = rt_budget_used(flight());
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++) rt_sim_pause(cluster.world.sim_nodes[i]);
    fetching_start(&reading, cluster_service(cluster_owner(TOPIC), 0));
    cluster_pass_ms(100);
    cr_assert(!reading.is_done && rt_budget_used(flight()) >= before + ENTRY_BYTES);
    for (unsigned i = 0; i < CLUSTER_BOOKIES; i++) rt_sim_resume(cluster.world.sim_nodes[i]);
    cluster_await(&reading.is_done);
    cr_assert_eq(reading.fetched.count, 1);
    cluster_close();
}

Test(sim_read_ahead, a_fetch_does_not_wait_with_entries_while_memory_is_scarce) {
    struct fetching waiting = {.fetch.range = {.wait_ms = 60000, .bytes_min = 10000}};
    BEGIN(KEEPS_ALL);
    publish("a");
    fetching_start(&waiting, cluster_service(cluster_owner(TOPIC), 0));
    cluster_pass_ms(1000);
    cr_assert(!waiting.is_done);
    struct rt_charge charge = hoard("public", 9);
    cluster_pass_ms(200);
    expect_words(&waiting, "a");
    rt_charge_end(&charge);
    cluster_close();
}

// LEASES

struct leasing {
    struct broker_lease_call call;
    struct broker_lease_order order;
    char group[16];
    struct broker_lease_run run;  // the first one that was taken
    bool is_done;
};

static void on_leased(struct broker_lease_call *call, const struct broker_refusal *refusal,
                      const struct broker_lease_result *result) {
    struct leasing *self = rt_container_of(call, struct leasing, call);
    cr_assert(result, "%s", refusal->why);
    if (result->run_count) self->run = result->runs[0];
    self->is_done = true;
}

static void leasing_start(void *argument) {
    struct leasing *self = argument;
    struct broker_name name;
    cr_assert(!broker_name_parse(RT_BYTES_LITERAL(TOPIC), &name));
    broker_lease_call_start(cluster_service(cluster_owner(TOPIC), 0), &name, &self->order,
                            &self->call);
}

// Waits for up to 100 messages, or takes one.
static struct broker_lease_run lease(unsigned group, enum broker_lease_act act) {
    struct leasing self = {.call.done = on_leased};
    snprintf(self.group, sizeof(self.group), "g%u", group);
    self.order = (struct broker_lease_order){
        .act = act,
        .subscription = rt_bytes_of(self.group),
        .holder = 1,
        .terms = {.duration_ms = 60000, .deliveries_max = 5, .leases_max = 100},
        .appetite = {.messages = act == BROKER_LEASE_AWAIT ? 100 : 1, .bytes = 1}};
    cluster_run(cluster_service(cluster_owner(TOPIC), 0)->loop, leasing_start, &self);
    cluster_await(&self.is_done);
    return self.run;
}

static void expect_lease(unsigned group, int64_t offset) {
    (void)lease(group, BROKER_LEASE_AWAIT);
    const struct broker_lease_run run = lease(group, BROKER_LEASE_TAKE);
    cr_assert(run.first == offset && run.last == offset && run.deliveries == 1,
              "%lld in delivery %u instead of %lld", (long long)run.first, run.deliveries,
              (long long)offset);
}

static uint64_t entries_held(unsigned group) {
    char name[16];
    snprintf(name, sizeof(name), "g%u", group);
    const struct broker_subscription *subscription =
        broker_topic_subscription(topic(), rt_bytes_of(name));
    cr_assert(subscription->consumer_count && !subscription->redeliveries);
    return subscription->unacked;
}

Test(sim_read_ahead, an_unused_queue_gives_back_what_it_has_not_lent) {
    BEGIN(KEEPS_ALL);
    backlog_make(6);
    expect_lease(0, 0);
    cluster_pass_ms(2000);
    cr_assert_gt(entries_held(0), 2);
    struct rt_charge charge = hoard("public", 9);
    cluster_pass_ms(1000);
    cr_assert_eq(entries_held(0), 1);
    for (int64_t offset = 1; offset < 7; offset++) expect_lease(0, offset);
    rt_charge_end(&charge);
    cluster_close();
}

// The tenant has room for 16 MiB, in which 20 queues could not read a megabyte ahead.
Test(sim_read_ahead, groups_share_a_small_part_of_the_memory_and_none_starves) {
    enum { GROUPS = 20 };
    BEGIN(KEEPS_ALL);
    backlog_make(4);
    struct rt_charge charge = hoard("other", 15);
    uint64_t began_ms = cluster_now_ms(), held = 0;
    for (unsigned group = 0; group < GROUPS; group++) expect_lease(group, 0);
    cr_assert_lt(cluster_now_ms() - began_ms, 8000);
    cluster_pass_ms(200);
    for (unsigned group = 0; group < GROUPS; group++) held += entries_held(group) - 1;
    // Groups that hold nothing read until memory is scarce, which four to six of them achieve.
    cr_assert_leq(held * ENTRY_BYTES, rt_budget_room(flight()) / 3);
    for (unsigned group = 0; group < GROUPS; group++) expect_lease(group, 1);
    rt_charge_end(&charge);
    cluster_close();
}
