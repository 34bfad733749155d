// Full disks: above the thresholds, and without any space. Adds are refused, reads are served,
// nothing is lost, and the bookie accepts adds again without a restart when there is space.
#include <criterion/criterion.h>
#include <string.h>

#include "bookie/server/node/disks.h"
#include "tests/unit/bookie_node/cluster.h"

static const char writable[] = "/ledgers/available/b1:3181";
static const char read_only[] = "/ledgers/available/readonly/b1:3181";

// THRESHOLDS

static struct bookie_disk disk_of(uint64_t total, uint64_t free) {
    return (struct bookie_disk){.space = {.total_bytes = total, .free_bytes = free}};
}

Test(bookie_node_disks, a_full_disk_stays_full_until_the_low_water_mark) {
    const struct bookie_disk_limits limits = {.full = 950, .warn = 900, .low = 920, .any = true};
    struct bookie_disk disk = disk_of(1000, 50);
    cr_expect_not(bookie_disks_judge(&disk, 1, &limits), "95.0 %% is not over 95 %%");
    cr_expect(disk.is_warned);
    disk.space.free_bytes = 49;
    cr_expect(bookie_disks_judge(&disk, 1, &limits));
    disk.space.free_bytes = 79;
    cr_expect(bookie_disks_judge(&disk, 1, &limits));
    disk.space.free_bytes = 80;
    cr_expect_not(bookie_disks_judge(&disk, 1, &limits));
    disk.space.free_bytes = 60;
    cr_expect_not(bookie_disks_judge(&disk, 1, &limits));
}

Test(bookie_node_disks, read_only_mode_needs_one_full_disk_or_all_depending_on_the_configuration) {
    struct bookie_disk_limits limits = {.full = 950, .warn = 900, .low = 950, .any = true};
    struct bookie_disk disks[] = {disk_of(1000, 10), disk_of(UINT64_MAX, UINT64_MAX / 2)};
    cr_expect(bookie_disks_judge(disks, 2, &limits));
    limits.any = false;
    cr_expect_not(bookie_disks_judge(disks, 2, &limits));
    cr_expect(disks[0].is_full && !disks[1].is_full);
    disks[1].space.free_bytes = 0;
    cr_expect(bookie_disks_judge(disks, 2, &limits));
}

// A WHOLE BOOKIE

static void wait_for(struct cluster *cluster, const char *there, const char *gone) {
    while (cluster_get(cluster, there) || !cluster_get(cluster, gone)) cluster_run(cluster, 200);
}

// The ledgers of these tests have no metadata, so a full bookie would delete them at once.
static struct cluster_bookie *bookie_of(struct cluster *cluster) {
    bookie_flag(&cluster->bookies[0], "--gcWaitTime=0");
    return &cluster->bookies[0];
}

Test(bookie_node_disks, a_bookie_over_the_disk_threshold_is_read_only_until_space_is_free) {
    struct cluster *cluster = cluster_new(1);
    struct cluster_bookie *bookie = bookie_of(cluster);
    bookie_start(bookie);
    cr_assert_eq(bookie_add(bookie, 1, 0, 0, 1000), PROTO_BK_OK);
    for (unsigned i = 0; i < 2; i++) {
        bookie_disk_fill(bookie, 960);
        wait_for(cluster, read_only, writable);
        cr_expect_eq(bookie_add(bookie, 1, 1, 0, 1000), PROTO_BK_READ_ONLY);
        cr_expect_eq(bookie_add(bookie, 1, 1, PROTO_BK_RECOVERY | PROTO_BK_HIGH_PRIORITY, 1000),
                     PROTO_BK_OK, "recovery may use what is left");
        cr_expect_eq(bookie_read(bookie, 1, 0, 0), PROTO_BK_OK);
        cr_expect_eq(bookie_read(bookie, 7 + i, -1, PROTO_BK_FENCE), PROTO_BK_NO_ENTRY);
        bookie_disk_fill(bookie, 500);
        wait_for(cluster, writable, read_only);
        cr_expect_eq(bookie_add(bookie, 1, 2, 0, 1000), PROTO_BK_OK);
        cr_expect_eq(bookie_add(bookie, 7 + i, 0, 0, 1000), PROTO_BK_FENCED);
    }
    cluster_free(cluster);
}

Test(bookie_node_disks, recovery_adds_have_their_own_disk_limit) {
    struct cluster *cluster = cluster_new(2);
    struct cluster_bookie *bookie = bookie_of(cluster);
    bookie_flag(bookie, "--minUsableSizeForHighPriorityWrites=1G");
    bookie_start(bookie);
    bookie_disk_fill(bookie, 960);
    wait_for(cluster, read_only, writable);
    cr_expect_eq(bookie_add(bookie, 1, 1, PROTO_BK_RECOVERY | PROTO_BK_HIGH_PRIORITY, 1000),
                 PROTO_BK_READ_ONLY);
    cluster_free(cluster);
}

Test(bookie_node_disks, an_index_disk_with_little_space_makes_the_bookie_read_only) {
    struct cluster *cluster = cluster_new(3);
    struct cluster_bookie *bookie = bookie_of(cluster);
    bookie_start(bookie);
    bookie_disk_fill(bookie, 920);
    wait_for(cluster, read_only, writable);
    struct cluster_bookie *other = &cluster->bookies[1];
    bookie_flag(other, "--minUsableSizeForIndexFileCreation=0");
    bookie_start(other);
    bookie_disk_fill(other, 920);
    cluster_run(cluster, 10000);
    cr_expect_not(cluster_get(cluster, "/ledgers/available/b2:3181"));
    cluster_free(cluster);
}

Test(bookie_node_disks, a_bookie_without_read_only_mode_stops_on_a_full_disk) {
    struct cluster *cluster = cluster_new(4);
    struct cluster_bookie *bookie = bookie_of(cluster);
    bookie_flag(bookie, "--readOnlyModeEnabled=false");
    bookie_start(bookie);
    bookie_disk_fill(bookie, 960);
    cluster_wait(cluster, &bookie->has_failed);
    cr_expect(strstr(bookie->failure, "the disks are full"), "%s", bookie->failure);
    cluster_free(cluster);
}

// Disks are checked only once an hour, so no threshold takes effect. The next journal segment finds
// no space, or the flush finds none for ledger files and index, whichever happens first.
static void check_full(uint64_t seed, size_t size, const char *cache) {
    struct cluster *cluster = cluster_new(seed);
    struct cluster_bookie *bookie = bookie_of(cluster);
    enum proto_bk_code code;
    int64_t entry = 0;
    bookie_flag(bookie, "--diskCheckInterval=3600000");
    bookie_flag(bookie, cache);
    bookie_start(bookie);
    cr_assert_eq(bookie_add(bookie, 1, entry++, 0, size), PROTO_BK_OK);
    bookie_disk_fill(bookie, 1000);
    while ((code = bookie_add(bookie, 1, entry, 0, size)) == PROTO_BK_OK) entry++;
    if (code == PROTO_BK_CODES)
        code = bookie_add(bookie, 1, entry, 0, size);  // the first add waits
    cr_expect_eq(code, PROTO_BK_READ_ONLY, "%s", proto_bk_code_name(code));
    wait_for(cluster, read_only, writable);
    for (int64_t i = 0; i < entry; i++) cr_assert_eq(bookie_read(bookie, 1, i, 0), PROTO_BK_OK);
    cr_expect_not(bookie->has_failed, "%s", bookie->failure);
    bookie_disk_fill(bookie, 10);
    wait_for(cluster, writable, read_only);
    cr_expect_eq(bookie_add(bookie, 1, entry, 0, size), PROTO_BK_OK);
    bookie_kill(bookie, RT_SIM_POWER_LOSS);
    bookie_start(bookie);
    for (int64_t i = 0; i <= entry; i++) cr_assert_eq(bookie_read(bookie, 1, i, 0), PROTO_BK_OK);
    cluster_free(cluster);
}

Test(bookie_node_disks, a_bookie_without_disk_space_refuses_adds_and_serves_reads) {
    check_full(5, 50000, "--dbStorage_writeCacheMaxSizeMb=1");
    check_full(6, 1000, "--dbStorage_writeCacheMaxSizeMb=1");
    check_full(8, 50000, "--dbStorage_writeCacheMaxSizeMb=64");  // the journal needs a new segment
                                                                 // before the store flushes
}

// There is enough space to open journal and index, but not enough to flush the replayed entries.
Test(bookie_node_disks, a_bookie_starts_with_a_full_disk_and_serves_reads) {
    struct cluster *cluster = cluster_new(7);
    struct cluster_bookie *bookie = bookie_of(cluster);
    bookie_flag(bookie, "--flushInterval=3600000");
    bookie_start(bookie);
    for (int64_t i = 0; i < 20; i++) cr_assert_eq(bookie_add(bookie, 1, i, 0, 20000), PROTO_BK_OK);
    bookie_disk_fill(bookie, 999);
    uint64_t room = 0;
    do {
        bookie_kill(bookie, RT_SIM_KILL);
        bookie_disk_leave(bookie, room += 64 << 10);
    } while (!bookie_try_start(bookie));
    cr_expect_not(cluster_get(cluster, read_only));
    for (int64_t i = 0; i < 20; i++) cr_assert_eq(bookie_read(bookie, 1, i, 0), PROTO_BK_OK);
    bookie_disk_fill(bookie, 500);
    wait_for(cluster, writable, read_only);
    cluster_free(cluster);
}

// No byte is free. The reserved space is used to open index and journals, at every start.
Test(bookie_node_disks, a_bookie_starts_without_any_disk_space) {
    struct cluster *cluster =
        cluster_new(3);  // its power losses keep all files, so the disk stays full
    struct cluster_bookie *bookie = bookie_of(cluster);
    bookie_flag(bookie, "--geminga.reserve=8M");
    bookie_start(bookie);
    for (int64_t i = 0; i < 20; i++) cr_assert_eq(bookie_add(bookie, 1, i, 0, 20000), PROTO_BK_OK);
    cluster_run(cluster, 5000);
    bookie_disk_fill(bookie, 1000);
    for (int64_t life = 0; life < 5; life++) {
        bookie_kill(bookie, life % 2 ? RT_SIM_KILL : RT_SIM_POWER_LOSS);
        bookie_start(bookie);
        cr_expect_not(cluster_get(cluster, read_only));
        for (int64_t i = 0; i < 20; i++) cr_assert_eq(bookie_read(bookie, 1, i, 0), PROTO_BK_OK);
        cr_expect_eq(bookie_add(bookie, 1, 20, 0, 1000), PROTO_BK_READ_ONLY);
        cr_expect_eq(bookie_read(bookie, 7 + life, -1, PROTO_BK_FENCE), PROTO_BK_NO_ENTRY);
    }
    // With free space, adds are accepted again and the reserve is created again.
    bookie_disk_fill(bookie, 10);
    wait_for(cluster, writable, read_only);
    cr_expect_eq(bookie_add(bookie, 1, 20, 0, 1000), PROTO_BK_OK);
    cr_expect_eq(bookie_add(bookie, 8, 0, 0, 1000), PROTO_BK_FENCED);
    cluster_run(cluster, 5000);
    bookie_disk_fill(bookie, 1000);
    bookie_kill(bookie, RT_SIM_POWER_LOSS);
    bookie_start(bookie);
    for (int64_t i = 0; i <= 20; i++) cr_assert_eq(bookie_read(bookie, 1, i, 0), PROTO_BK_OK);
    cluster_free(cluster);
}
