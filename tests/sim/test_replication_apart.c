// Two clusters whose operators act while the clusters are apart, or after one has lost messages.
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "broker/features/replication/markers.h"
#include "tests/sim/regions/pair.h"

#define TOPIC "/admin/v2/persistent/public/default/t"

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

// West finds its metadata in another place than before, as after a start from copied disks.
Test(sim_replication, region_in_doubt_acknowledges_nothing_in_an_old_partner) {
    west_lose();
    cr_assert(region_record_write(&regions.items[WEST], "/admin/custody", "{\"home\":\"other\"}"));
    rt_sim_crash(regions.items[WEST].operator.sim_node, RT_SIM_KILL);
    pass_s(5);
    east_publish();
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
static void unanswered_trim(bool kills_east) {
    struct rt_sim_node *west;
    pair_build("--brokerReplicationInactiveThresholdSeconds=1000", NULL);
    west = regions.items[WEST].broker.sim_node;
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
    // West's cursor would store the loss beside its start (broker/features/replication/positions).
    cr_assert(strstr(ask(WEST, "GET", TOPIC "/internalStats", ""), "geminga.hasStart"), "%s",
              caller.answer);
    cr_expect_not(strstr(caller.answer, "geminga.lost"), "%s", caller.answer);
    rt_sim_free(regions.sim);
}

Test(sim_replication, region_notes_no_loss_of_trimmed_messages_whose_receipts_were_lost) {
    unanswered_trim(false);
    unanswered_trim(true);
}

// COPIES THAT ARE SENT AGAIN

// The skip leaves a gap in west. Its bookie answers only after east's producer has left.
Test(sim_replication, late_copy_is_stored_although_its_sender_has_disconnected) {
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
    cr_expect(strstr(ask(WEST, "GET", TOPIC "/stats", ""), "\"msgInCounter\":15,"), "%s",
              caller.answer);
    rt_sim_free(regions.sim);
}
