// Two clusters whose operators act while the clusters are apart, or after one has lost messages.
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "broker/json.h"
#include "broker/parts/replication/markers.h"
#include "client/transaction.h"
#include "runtime/http/http_client.h"
#include "tests/sim/regions/founding.h"

enum { EAST, WEST, ADMIN_PORT = 8080, AMQP_PORT = 15672, PATIENCE_S = 120 };

#define SPACE "/admin/v2/namespaces/public/default"
#define TOPIC "/admin/v2/persistent/public/default/t"
#define QUEUE "/api/queues/%2F/q"

static void pass_s(uint64_t seconds) {
    rt_sim_run_for(regions.sim, seconds * RT_NS_PER_S);
    cr_assert(!rt_sim_failed(regions.sim), "%s", rt_sim_failure(regions.sim));
}

// THE OPERATOR reaches both clusters, also while they cannot reach each other.

static struct {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct rt_loop *loop;
    struct rt_task task;
    struct rt_http_client client;
    struct rt_http_client_request request;
    char answer[16384];
    int status;
    bool is_done;
} caller;

static void caller_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    (void)program;
    caller.loop = rt_machine_loop(machine, 0);
}

static bool is_done(struct rt_sim_condition *condition) {
    (void)condition;
    return caller.is_done;
}

static void caller_run(void (*run)(struct rt_task *task)) {
    struct rt_sim_condition done = {is_done};
    caller.is_done = false;
    rt_task_init(&caller.task, run, "test.call");
    rt_post(caller.loop, &caller.task);
    cr_assert(rt_sim_run_until(regions.sim, &done, PATIENCE_S * RT_NS_PER_S));
}

static void on_answer(struct rt_http_client *client, rt_err err) {
    const struct rt_buf *body = &client->response.body;
    caller.status = err ? 0 : client->response.status;
    snprintf(caller.answer, sizeof(caller.answer), "%.*s", (int)body->size,
             body->size ? (const char *)body->data : "");
    rt_http_response_fini(&client->response);
    caller.is_done = true;
}

static void request_send(struct rt_task *task) {
    (void)task;
    caller.client.done = on_answer;
    rt_http_client_start(&caller.client, caller.loop, &caller.request);
}

// Returns the body of the answer, which has to be a success.
static const char *ask(unsigned at, const char *method, const char *path, const char *body) {
    char url[256];
    const bool is_of_amqp = strncmp(path, "/api/", strlen("/api/")) == 0;
    snprintf(url, sizeof(url), "http://%s:%d%s",
             rt_sim_node_name(regions.items[at].broker.sim_node),
             is_of_amqp ? AMQP_PORT : ADMIN_PORT, path);
    caller.request = (struct rt_http_client_request){
        .method = method,
        .url = url,
        .headers = is_of_amqp ? "Content-Type: application/json\r\n"
                                "Authorization: Basic Z3Vlc3Q6Z3Vlc3Q=\r\n"  // guest:guest
                              : "Content-Type: application/json\r\n",
        .body = rt_bytes_of(body)};
    caller_run(request_send);
    cr_assert_eq(caller.status / 100, 2, "%s %s: %d %s", method, url, caller.status, caller.answer);
    return caller.answer;
}

static void link_cut(void) {
    struct rt_sim_node *east = regions.items[EAST].broker.sim_node;
    struct rt_sim_node *west = regions.items[WEST].broker.sim_node;
    rt_sim_cut(regions.sim, east, west);
    rt_sim_cut(regions.sim, west, east);
}

// No client runs afterwards.
static void pair_build(const char *flag, const char *other_flag) {
    regions_build_of(1, 0, 2);
    regions.flags[0] = flag;
    regions.flags[1] = other_flag;
    regions.messages = regions.held_step = 0;
    regions.no_batching = regions.traveller.stays = true;
    rt_sim_crash(regions.traveller.sim_node, RT_SIM_KILL);
    rt_sim_crash(regions.items[EAST].writer.sim_node, RT_SIM_KILL);
    rt_sim_crash(regions.items[WEST].writer.sim_node, RT_SIM_KILL);
    regions_links_steady();
    memset(&caller, 0, sizeof(caller));
    caller.program.boot = caller_boot;
    caller.node = rt_sim_node_add(regions.sim, "caller", 1, &caller.program);
    rt_sim_start(caller.node);
    pass_s(5);
}

// PURGES

static void queue_publish(unsigned at, unsigned count) {
    while (count--)
        ask(at, "POST", "/api/exchanges/%2F/amq.default/publish",
            "{\"routing_key\":\"q\",\"payload\":\"m\",\"payload_encoding\":\"string\","
            "\"properties\":{}}");
    pass_s(5);
}

static size_t queue_take(unsigned at) {
    json_t *got =
        json_loads(ask(at, "POST", QUEUE "/get",
                       "{\"count\":20,\"ackmode\":\"ack_requeue_false\",\"encoding\":\"auto\"}"),
                   0, NULL);
    const size_t count = json_array_size(got);
    json_decref(got);
    pass_s(5);
    return count;
}

static void queue_build(void) {
    pair_build("--amqpListeners=amqp://0.0.0.0:5672", "--amqpAdminPort=15672");
    ask(EAST, "PUT", QUEUE, "{\"durable\":true}");
    pass_s(10);
    queue_publish(EAST, 3);
}

static void east_lists(const char *clusters) {
    ask(EAST, "POST", SPACE "/replication", clusters);
    pass_s(2);
}

// Returns how many of its three messages east has kept. Later ones are consumed in west.
static size_t queue_reunite(void) {
    rt_sim_heal_all(regions.sim);
    pass_s(30);
    for (unsigned round = 0; round < 3; round++) {
        queue_publish(EAST, 2);
        cr_expect_eq(queue_take(WEST), 2);
    }
    const size_t kept = queue_take(EAST);
    rt_sim_free(regions.sim);
    return kept;
}

Test(sim_replication, purge_of_a_region_that_did_not_know_that_it_was_off_the_list_stays_there) {
    // In the first run west has not yet noticed the cut.
    for (unsigned wait_s = 0; wait_s <= 30; wait_s += 30) {
        queue_build();
        ask(WEST, "DELETE", QUEUE "/contents", "");  // east has heard of this one
        pass_s(5);
        queue_publish(EAST, 3);
        link_cut();
        ask(EAST, "POST", SPACE "/replication", "[\"east\"]");
        pass_s(wait_s);
        ask(WEST, "DELETE", QUEUE "/contents", "");
        pass_s(30);
        east_lists("[\"east\",\"west\"]");
        cr_expect_eq(queue_reunite(), 3, "after %u s", wait_s);
    }
}

Test(sim_replication, purge_travels_that_follows_a_late_one) {
    queue_build();
    link_cut();
    ask(WEST, "DELETE", QUEUE "/contents", "");
    east_lists("[\"east\"]");
    east_lists("[\"east\",\"west\"]");
    rt_sim_heal_all(regions.sim);
    pass_s(200);
    queue_publish(EAST, 2);
    ask(WEST, "DELETE", QUEUE "/contents", "");
    cr_expect_eq(queue_reunite(), 3);
}

// East's word that the first purge was late is held up, and arrives behind the second purge.
Test(sim_replication, purge_travels_that_overtakes_the_refusal_of_a_late_one) {
    queue_build();
    link_cut();
    ask(WEST, "DELETE", QUEUE "/contents", "");
    east_lists("[\"east\"]");
    east_lists("[\"east\",\"west\"]");
    char record[400];
    snprintf(record, sizeof(record), "%s", ask(EAST, "GET", "/admin/v2/clusters/west", ""));
    ask(EAST, "POST", "/admin/v2/clusters/west", "{\"brokerServiceUrl\":\"pulsar://localhost:1\"}");
    rt_sim_heal_all(regions.sim);
    pass_s(200);
    queue_publish(WEST, 2);
    ask(WEST, "DELETE", QUEUE "/contents", "");
    pass_s(5);
    ask(EAST, "POST", "/admin/v2/clusters/west", record);
    cr_expect_eq(queue_reunite(), 3);
}

Test(sim_replication, purge_travels_after_a_cut_link_also_if_the_list_has_changed_before) {
    queue_build();
    ask(WEST, "DELETE", QUEUE "/contents", "");
    pass_s(5);
    east_lists("[\"east\"]");
    east_lists("[\"east\",\"west\"]");
    pass_s(10);
    queue_publish(EAST, 3);
    link_cut();
    pass_s(30);
    ask(WEST, "DELETE", QUEUE "/contents", "");
    cr_expect_eq(queue_reunite(), 0);
}

// MARKS

Test(sim_replication, copy_of_a_subscription_stays_replicated_after_a_kill_in_its_first_second) {
    pair_build(NULL, NULL);
    ask(EAST, "PUT", TOPIC, "");
    ask(EAST, "GET", TOPIC "/stats", "");
    pass_s(10);
    ask(EAST, "PUT", TOPIC "/subscription/new?replicated=true", "");
    for (unsigned i = 0; !strstr(ask(WEST, "GET", TOPIC "/subscriptions", ""), "new"); i++) {
        cr_assert_lt(i, 200);
        rt_sim_run_for(regions.sim, 50 * RT_NS_PER_MS);
    }
    rt_sim_run_for(regions.sim, 300 * RT_NS_PER_MS);
    rt_sim_crash(regions.items[WEST].broker.sim_node, RT_SIM_KILL);
    rt_sim_start(regions.items[WEST].broker.sim_node);
    pass_s(30);
    cr_expect(strstr(ask(WEST, "GET", TOPIC "/subscription/new/replicatedSubscriptionStatus", ""),
                     "true"));
    rt_sim_free(regions.sim);
}

// PARTNERS BEFORE 0.4 name no level of replication, and take positions from Pulsar's updates.

static bool has_old_partners;

uint32_t __real_client_producer_replication_level(const struct client_producer *producer);
uint32_t __wrap_client_producer_replication_level(const struct client_producer *producer);
uint32_t __wrap_client_producer_replication_level(const struct client_producer *producer) {
    return has_old_partners ? 0 : __real_client_producer_replication_level(producer);
}

rt_err __real_replication_marker_decode(uint32_t type, struct rt_bytes payload,
                                        struct replication_marker *marker);
rt_err __wrap_replication_marker_decode(uint32_t type, struct rt_bytes payload,
                                        struct replication_marker *marker);
rt_err __wrap_replication_marker_decode(uint32_t type, struct rt_bytes payload,
                                        struct replication_marker *marker) {
    const rt_err err = __real_replication_marker_decode(type, payload, marker);
    marker->is_reported &= !has_old_partners;
    return err;
}

// The consumer takes all that its cluster has, while east publishes ten more messages.
static void consume_in(unsigned at) {
    regions.traveller.at = at;
    rt_sim_start(regions.traveller.sim_node);
    pass_s(5);
    regions.messages += 10;
    pass_s(20);
    rt_sim_crash(regions.traveller.sim_node, RT_SIM_KILL);
    pass_s(10);
}

// West loses ten messages that only east has then.
static void west_lose(void) {
    has_old_partners = true;
    pair_build(NULL, NULL);
    ask(EAST, "PUT", TOPIC "/subscription/s?replicated=true", "");
    regions.messages = 10;
    rt_sim_start(regions.items[WEST].writer.sim_node);
    pass_s(20);
    rt_sim_crash(regions.items[WEST].writer.sim_node, RT_SIM_KILL);
    ask(WEST, "DELETE", TOPIC "?force=true", "");
}

static void west_adopt(void) {
    ask(WEST, "POST", "/admin/v2/restore/adopt?force=true", "");
}

static void east_publish(void) {
    rt_sim_start(regions.items[EAST].writer.sim_node);
    pass_s(20);
}

static void west_restore(void) {
    west_lose();
    west_adopt();
    east_publish();
}

static void lost_messages_consume(void) {
    consume_in(EAST);
    for (unsigned i = 0; i < 10; i++) cr_assert(regions.traveller.got[WEST][i], "%u is lost", i);
}

static unsigned repeats_in(unsigned at) {
    const unsigned before = regions.traveller.again;
    consume_in(at);
    return regions.traveller.again - before;
}

Test(sim_replication, restored_region_acknowledges_nothing_in_an_old_partner_until_that_consumes) {
    west_restore();
    consume_in(WEST);
    ask(WEST, "PUT", TOPIC "/unload", "");
    consume_in(WEST);
    lost_messages_consume();
    consume_in(WEST);
    cr_expect_eq(repeats_in(EAST), 0);
    rt_sim_free(regions.sim);
}

Test(sim_replication, operator_lets_the_position_of_a_restored_region_travel) {
    west_restore();
    consume_in(WEST);
    ask(WEST, "POST", TOPIC "/subscription/s/replicatedSubscriptionStatus", "true");
    consume_in(WEST);
    cr_expect_eq(repeats_in(EAST), 0);
    rt_sim_free(regions.sim);
}

// West has made snapshots with east before it is adopted.
Test(sim_replication, restored_region_holds_its_positions_also_while_the_old_partner_is_away) {
    west_lose();
    east_publish();
    ask(WEST, "PUT", TOPIC "/subscription/s?replicated=true", "{\"ledgerId\":-1,\"entryId\":-1}");
    pass_s(10);
    rt_sim_crash(regions.items[EAST].broker.sim_node, RT_SIM_KILL);
    pass_s(10);
    west_adopt();
    consume_in(WEST);
    rt_sim_start(regions.items[EAST].broker.sim_node);
    pass_s(60);
    lost_messages_consume();
    rt_sim_free(regions.sim);
}

// West gets the topic and the subscription again only after this time.
static void west_restore_late(uint64_t hours, bool is_finished) {
    west_lose();
    west_adopt();
    if (is_finished) ask(WEST, "POST", "/admin/v2/restore/finish", "");
    rt_sim_clock_jump(regions.items[WEST].broker.sim_node, (int64_t)(hours * 3600 * RT_NS_PER_S));
    pass_s(10);
    east_publish();
    consume_in(WEST);
}

Test(sim_replication, restored_region_holds_new_subscriptions_until_the_operator_finishes) {
    west_restore_late(25, false);
    lost_messages_consume();
    rt_sim_free(regions.sim);
    west_restore_late(0, true);
    cr_expect_eq(repeats_in(EAST), 0);
    rt_sim_free(regions.sim);
}

Test(sim_replication, cluster_that_was_adopted_without_partners_holds_nothing_from_a_later_one) {
    has_old_partners = true;
    pair_build(NULL, NULL);
    char east[400];
    snprintf(east, sizeof(east), "%.390s", ask(WEST, "GET", "/admin/v2/clusters/east", ""));
    ask(WEST, "POST", SPACE "/replication", "[\"west\"]");
    ask(WEST, "POST", "/admin/v2/tenants/public", "{\"allowedClusters\":[\"west\"]}");
    ask(WEST, "DELETE", "/admin/v2/clusters/east", "");
    west_adopt();
    pass_s(5);
    ask(WEST, "PUT", "/admin/v2/clusters/east", east);
    ask(WEST, "POST", "/admin/v2/tenants/public", "{\"allowedClusters\":[\"east\",\"west\"]}");
    ask(WEST, "POST", SPACE "/replication", "[\"east\",\"west\"]");
    ask(EAST, "PUT", TOPIC "/subscription/s?replicated=true", "");
    east_publish();
    consume_in(WEST);
    cr_expect_eq(repeats_in(EAST), 0);
    rt_sim_free(regions.sim);
}

// West stores messages whose receipts are lost. East skips and trims them while west is away.
static void unanswered_trim(bool has_standby, bool kills_east) {
    struct rt_sim_node *west;
    pair_build("--brokerReplicationInactiveThresholdSeconds=1000", NULL);
    west = regions.items[WEST].broker.sim_node;
    if (has_standby) ask(EAST, "POST", SPACE "/standby/enable?to=east", "");
    ask(WEST, "PUT", TOPIC "/subscription/keeps", "");
    ask(EAST, "POST", SPACE "/retention", "{\"retentionTimeInMinutes\":0,\"retentionSizeInMB\":0}");
    regions.messages = 5;
    east_publish();
    rt_sim_crash(regions.items[EAST].writer.sim_node, RT_SIM_KILL);
    pass_s(5);
    rt_sim_cut(regions.sim, west, regions.items[EAST].broker.sim_node);
    regions.messages = 6;
    rt_sim_start(regions.items[EAST].writer.sim_node);
    for (unsigned i = 0; !strstr(ask(WEST, "GET", TOPIC "/stats", ""), "\"msgInCounter\":6"); i++) {
        cr_assert_lt(i, 5, "%s", caller.answer);
        pass_s(1);
    }
    if (kills_east) rt_sim_crash(regions.items[EAST].broker.sim_node, RT_SIM_KILL);
    rt_sim_crash(west, RT_SIM_KILL);
    if (kills_east) rt_sim_start(regions.items[EAST].broker.sim_node);
    pass_s(kills_east ? 60 : 20);
    ask(EAST, "POST", TOPIC "/subscription/pulsar.repl.west/skip_all", "");
    ask(EAST, "PUT", TOPIC "/unload", "");
    pass_s(10);
    ask(EAST, "POST", TOPIC "/trim", "");
    pass_s(5);
    rt_sim_heal_all(regions.sim);
    rt_sim_start(west);
    pass_s(60);
    cr_expect_not(strstr(ask(WEST, "GET", "/admin/v2/persistent/public/default", ""), "unsent"));
    cr_expect_not(strstr(ask(WEST, "GET", "/admin/v2/region/status", ""), "lostMessages"), "%s",
                  caller.answer);
    rt_sim_free(regions.sim);
}

Test(sim_replication, standby_sets_nothing_aside_that_the_active_cluster_has_sent_and_trimmed) {
    unanswered_trim(true, false);
}

Test(sim_replication, standby_sets_nothing_aside_that_a_killed_broker_has_sent) {
    unanswered_trim(true, true);
}

Test(sim_replication, region_reports_no_loss_of_trimmed_messages_whose_receipts_were_lost) {
    unanswered_trim(false, false);
}

// COPIES THAT ARE SENT AGAIN

// The skip leaves a gap in west. Its bookie answers only after east's producer has left.
Test(sim_replication, late_copy_is_noted_although_its_sender_has_disconnected) {
    pair_build(NULL, NULL);
    ask(EAST, "PUT", TOPIC "/subscription/keeps", "");
    regions.messages = 5;
    east_publish();
    link_cut();
    pass_s(120);
    regions.messages = 10;
    pass_s(20);
    ask(EAST, "POST", TOPIC "/subscription/pulsar.repl.west/skip_all", "");
    rt_sim_heal_all(regions.sim);
    regions.messages = 15;
    pass_s(30);
    cr_assert(strstr(ask(WEST, "GET", TOPIC "/stats", ""), "\"msgInCounter\":10,"));
    rt_sim_cut(regions.sim, regions.items[WEST].base.bookies[0].sim_node,
               regions.items[WEST].broker.sim_node);
    ask(EAST, "POST", TOPIC "/subscription/pulsar.repl.west/resetcursor/0", "");
    pass_s(1);
    rt_sim_crash(regions.items[EAST].broker.sim_node, RT_SIM_KILL);
    pass_s(1);
    rt_sim_heal_all(regions.sim);
    pass_s(10);
    cr_expect(strstr(ask(WEST, "GET", TOPIC "/internalStats", ""), "geminga.copies.late"));
    rt_sim_free(regions.sim);
}

// SUBSCRIPTIONS OF ONE NAME

static void switch_to(unsigned at) {
    ask(!at, "POST", at ? SPACE "/standby/switch?to=west" : SPACE "/standby/switch?to=east", "");
    pass_s(10);
}

// Returns how many messages the consumer gets.
static unsigned taken_in(unsigned at) {
    unsigned count = 0;
    memset(regions.traveller.got, 0, sizeof(regions.traveller.got));
    regions.traveller.at = at;
    rt_sim_start(regions.traveller.sim_node);
    pass_s(10);
    rt_sim_crash(regions.traveller.sim_node, RT_SIM_KILL);
    pass_s(5);
    for (unsigned i = 0; i < regions.messages; i++) count += regions.traveller.got[EAST][i] > 0;
    return count;
}

// Active east has the copy of a subscription that west has lost with its topic. West makes another.
static void namesakes_build(bool is_named) {
    pair_build(NULL, NULL);
    regions.traveller.is_plain = true;
    ask(EAST, "POST", SPACE "/standby/enable?to=east", "");
    ask(EAST, "PUT", TOPIC "/subscription/keeps", "");
    pass_s(10);
    switch_to(WEST);
    ask(WEST, "PUT", TOPIC "/subscription/s", "{\"ledgerId\":-1,\"entryId\":-1}");
    switch_to(EAST);
    link_cut();
    ask(WEST, "DELETE", TOPIC "?force=true", "");
    ask(WEST, "PUT", TOPIC "/subscription/s", "{\"ledgerId\":-1,\"entryId\":-1}");
    if (!is_named) return;
    rt_sim_heal_all(regions.sim);
    regions.messages = 10;
    east_publish();
}

Test(sim_replication, own_subscription_of_a_promoted_standby_spares_an_old_copy) {
    for (unsigned is_forced = 0; is_forced < 2; is_forced++) {
        namesakes_build(true);
        if (is_forced) link_cut();
        if (is_forced) ask(WEST, "POST", SPACE "/standby/promote?force=true", "");
        if (!is_forced) switch_to(WEST);
        cr_expect_eq(taken_in(WEST), 10);
        ask(WEST, "POST", TOPIC "/subscription/s/resetcursor/0", "");
        cr_expect_eq(taken_in(WEST), 10);
        rt_sim_heal_all(regions.sim);
        pass_s(60);
        switch_to(EAST);
        cr_expect_eq(taken_in(EAST), 10, "forced: %u", is_forced);
        rt_sim_free(regions.sim);
    }
}

// In the second run east's consumer stays connected, so its reports cross the switch.
Test(sim_replication, old_copy_spares_the_own_subscription_of_a_promoted_standby) {
    for (unsigned stays = 0; stays < 2; stays++) {
        namesakes_build(true);
        regions.traveller.at = EAST;
        if (stays) regions.messages = MESSAGES_MAX;
        if (stays) rt_sim_start(regions.traveller.sim_node);
        pass_s(3);
        switch_to(WEST);
        switch_to(EAST);
        pass_s(60);
        if (stays) rt_sim_crash(regions.traveller.sim_node, RT_SIM_KILL);
        if (!stays) cr_expect_eq(taken_in(EAST), 10);
        cr_expect_eq(taken_in(WEST), regions.items[EAST].writer.confirmed, "stays: %u", stays);
        rt_sim_free(regions.sim);
    }
}

Test(sim_replication, old_copy_stays_separate_before_both_clusters_have_named_the_conflict) {
    enum { UNNAMED, PROMOTED_AGAIN, RESET, WAYS };
    for (unsigned i = 0; i < 2 * WAYS; i++) {
        const unsigned way = i / 2, first = i % 2;
        namesakes_build(way != UNNAMED);
        if (way != UNNAMED) ask(EAST, "POST", SPACE "/standby/switch?to=west", "");
        link_cut();
        if (way == UNNAMED) ask(WEST, "POST", SPACE "/standby/promote?force=true", "");
        pass_s(5);
        if (way == PROMOTED_AGAIN) ask(EAST, "POST", SPACE "/standby/promote?force=true", "");
        if (way == RESET) ask(WEST, "POST", TOPIC "/subscription/s/resetcursor/0", "");
        rt_sim_heal_all(regions.sim);
        pass_s(60);
        if (way != PROMOTED_AGAIN) switch_to(EAST);
        regions.messages = 10;
        if (way == UNNAMED) east_publish();
        if (first == WEST) switch_to(WEST);
        cr_expect_eq(taken_in(first), 10, "run: %u", i);
        switch_to(!first);
        cr_expect_eq(taken_in(!first), 10, "run: %u", i);
        rt_sim_free(regions.sim);
    }
}

Test(sim_replication, deletion_in_the_standby_ends_the_conflict_with_an_old_copy) {
    for (unsigned active = EAST; active <= WEST; active++) {
        namesakes_build(true);
        switch_to(WEST);
        if (active == EAST) switch_to(EAST);
        ask(!active, "DELETE", TOPIC "/subscription/s", "");
        switch_to(!active);
        cr_expect_eq(taken_in(!active), 10);
        switch_to(active);
        cr_expect_eq(taken_in(active), 0);
        for (unsigned at = EAST; at <= WEST; at++)
            cr_expect(strstr(
                ask(at, "GET", TOPIC "/subscription/s/replicatedSubscriptionStatus", ""), "true"));
        rt_sim_free(regions.sim);
    }
}

// TORN TRANSACTIONS

static struct {
    struct client *client;
    struct client_producer *producer;
    struct client_producer_owner owner;
    struct client_txn_beginning beginning;
    struct client_send sends[2];
    struct client_call commit;
    size_t last_size;
    char id[48];
} writer;

static void on_sent(struct client_send *send, client_result result, const struct client_id *id) {
    (void)send;
    (void)result;  // the commit reports it
    (void)id;
}

static void on_committed(struct client_call *call, client_result result, const char *why) {
    (void)call;
    if (result) rt_sim_fail(regions.sim, "no commit: %s", why);
    caller.is_done = true;
}

static void on_begun(struct client_txn_beginning *beginning, client_result result,
                     const char *why) {
    static const char bytes[1000];
    if (result) return rt_sim_fail(regions.sim, "no transaction: %s", why);
    snprintf(writer.id, sizeof(writer.id), "%llu/%llu",
             (unsigned long long)client_txn_most(beginning->txn),
             (unsigned long long)client_txn_least(beginning->txn));
    for (unsigned i = 0; i < 2; i++) {
        const struct client_payload payload = {.data = RT_BYTES(bytes, i ? writer.last_size : 1),
                                               .txn = beginning->txn};
        if (client_producer_send(writer.producer, &payload, &writer.sends[i], on_sent))
            rt_sim_fail(regions.sim, "a message is refused");
    }
    writer.commit = (struct client_call){.done = on_committed};
    client_txn_commit(beginning->txn, &writer.commit);
}

static void txn_run(struct rt_task *task) {
    (void)task;
    writer.beginning = (struct client_txn_beginning){.done = on_begun};
    client_txn_begin(writer.client, &writer.beginning);
}

static void on_producer(struct client_producer_owner *owner, client_result result,
                        const char *why) {
    (void)owner;
    if (result) rt_sim_fail(regions.sim, "no producer: %s", why);
    caller.is_done = true;
}

static void producer_open(struct rt_task *task) {
    const struct client_producer_options options = {
        .topic = "t", .no_batching = true, .send_timeout_ms = RT_NO_TIMEOUT};
    (void)task;
    writer.client = region_client(&regions, &regions.items[EAST], caller.loop);
    writer.owner = (struct client_producer_owner){.opened = on_producer};
    writer.producer = client_producer_open(writer.client, &options, &writer.owner);
}

static void transaction_tear(void) {
    pair_build("--transactionCoordinatorEnabled=true", "--brokerDeduplicationEntriesInterval=1000");
    ask(EAST, "POST", SPACE "/standby/enable?to=east", "");
    ask(EAST, "PUT", TOPIC "/subscription/s", "");
    caller_run(producer_open);
    writer.last_size = 1;
    caller_run(txn_run);
    pass_s(5);
    // The replicator stops in front of a message that is too large for the standby.
    ask(WEST, "POST", TOPIC "/maxMessageSize", "500");
    pass_s(2);
    writer.last_size = 1000;
    caller_run(txn_run);
    pass_s(2);
    link_cut();
}

Test(sim_replication, promotion_names_a_torn_transaction_after_an_unload_and_after_a_kill) {
    for (unsigned kills = 0; kills < 2; kills++) {
        char torn[128];
        transaction_tear();
        if (kills) rt_sim_crash(regions.items[WEST].broker.sim_node, RT_SIM_KILL);
        if (kills) rt_sim_start(regions.items[WEST].broker.sim_node);
        if (!kills) ask(WEST, "PUT", TOPIC "/unload", "");
        pass_s(20);
        snprintf(torn, sizeof(torn), "\"torn\":{\"persistent://public/default/t\":\"%s\"}",
                 writer.id);
        cr_expect(strstr(ask(WEST, "POST", SPACE "/standby/promote", ""), torn), "%s",
                  caller.answer);
        rt_sim_free(regions.sim);
    }
}

Test(sim_replication, promotion_names_no_transaction_of_an_earlier_one_after_a_kill) {
    transaction_tear();
    cr_assert(strstr(ask(WEST, "POST", SPACE "/standby/promote", ""), writer.id));
    rt_sim_heal_all(regions.sim);
    pass_s(6);
    ask(WEST, "DELETE", TOPIC "/maxMessageSize", "");
    pass_s(6);
    ask(WEST, "POST", SPACE "/standby/switch?to=east", "");
    rt_sim_crash(regions.items[WEST].broker.sim_node, RT_SIM_KILL);
    rt_sim_start(regions.items[WEST].broker.sim_node);
    pass_s(20);
    cr_expect(strstr(ask(WEST, "POST", SPACE "/standby/promote?force=true", ""), "\"torn\":{}"),
              "%s", caller.answer);
    rt_sim_free(regions.sim);
}
