// Registration: where clients find a bookie, over restarts, crashes and lost sessions.
#include <criterion/criterion.h>
#include <string.h>

#include "proto/bookkeeper/ledger_metadata.h"
#include "tests/unit/bookie_node/cluster.h"

static const char writable[] = "/ledgers/available/b1:3181";
static const char read_only[] = "/ledgers/available/readonly/b1:3181";

static bool is_there(struct cluster *cluster, const char *path) {
    return cluster_get(cluster, path) == 0;
}

Test(bookie_node_registration, the_registration_contains_the_address_of_the_bookie) {
    struct cluster *cluster = cluster_new(1);
    struct rt_arena arena = {0};
    struct proto_bookie_info info;
    bookie_start(&cluster->bookies[0]);
    cr_assert(is_there(cluster, writable));
    cr_assert_neq(cluster->client.stat.ephemeral_owner, 0);
    struct rt_bytes data = RT_BYTES(cluster->client.data, cluster->client.size);
    cr_assert_not(proto_bookie_info_decode(data, &arena, &info));
    cr_assert_eq(info.endpoint_count, 1);
    cr_expect(rt_bytes_equal(info.endpoints[0].id, rt_bytes_of("bookie")));
    cr_expect(rt_bytes_equal(info.endpoints[0].host, rt_bytes_of("b1")));
    cr_expect(rt_bytes_equal(info.endpoints[0].protocol, rt_bytes_of("bookie-rpc")));
    cr_expect_eq(info.endpoints[0].port, 3181);
    rt_arena_fini(&arena);
    cr_expect_not(is_there(cluster, read_only));
    bookie_stop(&cluster->bookies[0]);
    cr_expect_not(is_there(cluster, writable), "a clean stop leaves nothing behind");
    cluster_free(cluster);
}

Test(bookie_node_registration, a_bookie_registers_again_after_its_session_expired) {
    struct cluster *cluster = cluster_new(2);
    struct cluster_bookie *bookie = &cluster->bookies[0];
    bookie_start(bookie);
    cr_assert_eq(bookie_add(bookie, 1, 0, 0, 100), PROTO_BK_OK);
    cr_assert(is_there(cluster, writable));
    int64_t session = cluster->client.stat.ephemeral_owner;
    rt_sim_cut(cluster->sim, bookie->sim_node, cluster->service.sim_node);
    rt_sim_cut(cluster->sim, cluster->service.sim_node, bookie->sim_node);
    while (is_there(cluster, writable)) cluster_run(cluster, 500);
    cr_expect_eq(bookie_read(bookie, 1, 0, 0), PROTO_BK_OK, "readers need no registration");
    cr_expect_eq(bookie_add(bookie, 1, 1, 0, 100), PROTO_BK_OK);
    rt_sim_heal_all(cluster->sim);
    while (!is_there(cluster, writable)) cluster_run(cluster, 500);
    cr_expect_neq(cluster->client.stat.ephemeral_owner, session);
    cr_expect_not(bookie->has_failed, "%s", bookie->failure);
    cluster_free(cluster);
}

Test(bookie_node_registration, a_bookie_drained_while_it_has_no_session_comes_back_read_only) {
    static const char record[] = "b1:3181\n";
    struct cluster *cluster = cluster_new(6);
    struct cluster_bookie *bookie = &cluster->bookies[0];
    bookie_start(bookie);
    rt_sim_cut(cluster->sim, bookie->sim_node, cluster->service.sim_node);
    rt_sim_cut(cluster->sim, cluster->service.sim_node, bookie->sim_node);
    while (is_there(cluster, writable)) cluster_run(cluster, 500);
    (void)cluster_create(cluster, "/ledgers/underreplication", 0);  // the bookie creates it too
    cr_assert_not(cluster_put(cluster, "/ledgers/underreplication/drains", rt_bytes_of(record)));
    rt_sim_heal_all(cluster->sim);
    while (!is_there(cluster, read_only)) {
        cr_assert_not(is_there(cluster, writable), "clients could place ledgers on it");
        cluster_run(cluster, 1);
    }
    cr_expect_not(is_there(cluster, writable));
    cluster_free(cluster);
}

// The registration of the killed process exists until its session expires. The bookie recognises it
// by the session id that is stored on its disk.
static void check_restart(enum rt_sim_crash_kind kind, bool was_read_only) {
    struct cluster *cluster = cluster_new(3);
    struct cluster_bookie *bookie = &cluster->bookies[0];
    bookie_start(bookie);
    cr_assert_eq(bookie_add(bookie, 1, 0, 0, 100), PROTO_BK_OK);
    if (was_read_only) {
        bookie_flag(bookie, "--forceReadOnlyBookie=true");
        bookie_stop(bookie);
        bookie_start(bookie);
        bookie->flag_count--;
    }
    const char *path = was_read_only ? read_only : writable;
    for (unsigned i = 0; i < 3; i++) {
        cr_assert(is_there(cluster, path));
        int64_t session = cluster->client.stat.ephemeral_owner;
        bookie_kill(bookie, kind);
        uint64_t since = rt_sim_now(cluster->sim);
        bookie_start(bookie);
        cr_expect_lt((rt_sim_now(cluster->sim) - since) / RT_NS_PER_MS, 2000);
        path = writable;
        cr_assert(is_there(cluster, path));
        cr_expect_neq(cluster->client.stat.ephemeral_owner, session);
        cr_expect_not(is_there(cluster, read_only));
        cr_expect_eq(bookie_read(bookie, 1, 0, 0), PROTO_BK_OK);
    }
    cluster_run(cluster, 20000);  // the old sessions expire, and the new registration stays
    cr_expect(is_there(cluster, writable));
    cluster_free(cluster);
}

Test(bookie_node_registration, a_restart_does_not_wait_for_the_session_of_the_killed_process) {
    check_restart(RT_SIM_KILL, false);
}

Test(bookie_node_registration,
     a_restart_replaces_the_read_only_registration_of_the_killed_process) {
    check_restart(RT_SIM_KILL, true);
}

Test(bookie_node_registration, a_bookie_never_removes_the_registration_of_another_one) {
    struct cluster *cluster = cluster_new(4);
    cr_assert_not(cluster_create(cluster, writable, PROTO_ZK_MODE_EPHEMERAL));
    bookie_start_refused(&cluster->bookies[0], "another bookie is registered with this id", NULL);
    cr_expect(is_there(cluster, writable));
    cluster_free(cluster);
}

Test(bookie_node_registration, forceReadOnlyBookie_registers_the_bookie_as_read_only) {
    struct cluster *cluster = cluster_new(5);
    struct cluster_bookie *bookie = &cluster->bookies[0];
    bookie_flag(bookie, "--forceReadOnlyBookie=true");
    bookie_start(bookie);
    cr_expect(is_there(cluster, read_only));
    cr_expect_not(is_there(cluster, writable));
    cr_expect_eq(bookie_add(bookie, 1, 0, 0, 100), PROTO_BK_READ_ONLY);
    cluster_free(cluster);
}
