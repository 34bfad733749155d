// A bookie with disks of another bookie, or with missing disks, does not start, and its error names
// the difference.
#include <criterion/criterion.h>

#include "bookie/server/node/cookie_paths.h"
#include "proto/bookkeeper/ledger_metadata.h"
#include "runtime/file.h"
#include "tests/unit/bookie_node/cluster.h"

static const char cookie[] = "/ledgers/cookies/b1:3181";

// Returns a stopped bookie that has stored an entry.
static struct cluster *begin(uint64_t seed, struct cluster_bookie **bookie) {
    struct cluster *cluster = cluster_new(seed);
    *bookie = &cluster->bookies[0];
    bookie_start(*bookie);
    cr_assert_eq(bookie_add(*bookie, 1, 0, 0, 100), PROTO_BK_OK);
    bookie_stop(*bookie);
    return cluster;
}

static void end(struct cluster *cluster, struct cluster_bookie *bookie) {
    bookie_start(bookie);
    cr_expect_eq(bookie_read(bookie, 1, 0, 0), PROTO_BK_OK);
    cluster_free(cluster);
}

static void lose_disk(struct rt_machine *machine) {
    cr_assert_not(rt_path_rename_now(machine, "d1", "unplugged"));
}

static void return_disk(struct rt_machine *machine) {
    cr_assert_not(rt_path_remove_tree_now(machine, "d1"));
    cr_assert_not(rt_path_rename_now(machine, "unplugged", "d1"));
}

Test(bookie_node_cookies, a_missing_disk_is_named_in_the_error) {
    struct cluster_bookie *bookie;
    struct cluster *cluster = begin(1, &bookie);
    bookie->prepare = lose_disk;
    bookie_start_refused(bookie, "d1: its cookie (current/VERSION) is missing", "mounted?", NULL);
    bookie_start_refused(bookie, "d1: its cookie (current/VERSION) is missing", NULL);
    bookie->prepare = return_disk;
    end(cluster, bookie);
}

Test(bookie_node_cookies, allowStorageExpansion_does_not_excuse_a_missing_disk) {
    struct cluster_bookie *bookie;
    struct cluster *cluster = begin(1, &bookie);
    bookie_flag(bookie, "--allowStorageExpansion=true");
    bookie->prepare = lose_disk;
    bookie_start_refused(bookie, "d1: its cookie (current/VERSION) is missing", "mounted?", NULL);
    bookie->prepare = return_disk;
    end(cluster, bookie);
}

static void swap_disk(struct rt_machine *machine) {
    cr_assert_not(rt_path_rename_now(machine, "d0/current/VERSION", "kept"));
    struct rt_file *file;
    struct rt_buf text = {0};
    const struct proto_cookie other = {.bookie = rt_bytes_of("b7:3181"),
                                       .journal_dirs = rt_bytes_of("j"),
                                       .ledger_dirs = rt_bytes_of("2\td0\td1")};
    proto_cookie_encode(&other, &text);
    cr_assert_not(rt_file_open_now(machine, "d0/current/VERSION", RT_FILE_WRITE | RT_FILE_CREATE,
                                   &file, NULL));
    cr_assert_not(rt_file_write_now(file, 0, rt_buf_bytes(&text)));
    rt_file_close_now(file);
    rt_buf_fini(&text);
}

static void swap_back(struct rt_machine *machine) {
    cr_assert_not(rt_path_rename_now(machine, "kept", "d0/current/VERSION"));
}

Test(bookie_node_cookies, a_disk_of_another_bookie_is_refused) {
    struct cluster_bookie *bookie;
    struct cluster *cluster = begin(2, &bookie);
    bookie->prepare = swap_disk;
    bookie_start_refused(
        bookie, "d0: the cookie belongs to bookie 'b7:3181', but this bookie is 'b1:3181'", NULL);
    bookie->prepare = swap_back;
    end(cluster, bookie);
}

static void break_cookie(struct rt_machine *machine) {
    struct rt_file *file;
    cr_assert_not(rt_path_rename_now(machine, "d0/current/VERSION", "kept"));
    cr_assert_not(rt_file_open_now(machine, "d0/current/VERSION", RT_FILE_WRITE | RT_FILE_CREATE,
                                   &file, NULL));
    cr_assert_not(rt_file_write_now(file, 0, rt_bytes_of("5\nbookieHost: \"b1")));
    rt_file_close_now(file);
}

static void break_cookie_and_copy(struct rt_machine *machine) {
    cr_assert_not(rt_path_remove_now(machine, "d0/current/VERSION.copy"));
    break_cookie(machine);
}

Test(bookie_node_cookies, a_damaged_cookie_is_restored_from_its_copy) {
    struct cluster_bookie *bookie;
    struct cluster *cluster = begin(3, &bookie);
    bookie->prepare = break_cookie;
    end(cluster, bookie);
}

Test(bookie_node_cookies, a_damaged_cookie_without_a_copy_is_named_in_the_error) {
    struct cluster_bookie *bookie;
    struct cluster *cluster = begin(3, &bookie);
    bookie->prepare = break_cookie_and_copy;
    bookie_start_refused(bookie, "d0/current/VERSION", NULL);
    bookie->prepare = swap_back;
    end(cluster, bookie);
}

Test(bookie_node_cookies, reordered_or_renamed_directories_are_refused) {
    struct cluster_bookie *bookie;
    struct cluster *cluster = begin(4, &bookie);
    bookie_flag(bookie, "--ledgerDirectories=d0");
    bookie_start_refused(bookie, "ledgerDirectories '2\td0\td1', but this bookie has '1\td0'",
                         NULL);
    bookie->flags[bookie->flag_count - 1] = "--journalDirectories=elsewhere";
    bookie_start_refused(bookie, "journalDirectories 'j', but this bookie has 'elsewhere'", NULL);
    bookie->flags[bookie->flag_count - 1] = "--indexDirectories=index";
    bookie_start_refused(bookie, "indexDirectories '', but this bookie has '1\tindex'", NULL);
    bookie->flag_count--;
    end(cluster, bookie);
}

static bool paths_match(const char *id, const char *old_journals, const char *old_ledgers,
                        const char *journals, const char *ledgers) {
    const struct proto_cookie old = {.bookie = rt_bytes_of(id),
                                     .journal_dirs = rt_bytes_of(old_journals),
                                     .ledger_dirs = rt_bytes_of(old_ledgers)};
    const struct proto_cookie own = {.bookie = rt_bytes_of(id),
                                     .journal_dirs = rt_bytes_of(journals),
                                     .ledger_dirs = rt_bytes_of(ledgers)};
    return bookie_cookie_paths_match(&old, &own);
}

Test(bookie_node_cookies, relative_paths_match_the_absolute_ones_that_end_with_them) {
    cr_expect(paths_match("b", "./x/j", "2\tx/a\t../b", "/srv/x/j", "2\t/srv/x/a\t/b"));
    cr_expect(paths_match("b", "/srv/j", "1\t/srv/a", "j", "1\t./a"));
    cr_expect_not(paths_match("b", "j", "2\ta\tb", "/srv/j", "2\t/srv/b\t/srv/a"));
    cr_expect_not(paths_match("b", "j", "2\ta\tb", "/srv/j", "1\t/srv/a"));
    cr_expect_not(paths_match("b", "j", "1\ta", "/srv/jj", "1\t/srv/a"));
    cr_expect_not(paths_match("b", "/j", "1\t/a", "/srv/j", "1\t/srv/a"));
    cr_expect_not(paths_match("b", ".", "1\ta", "/srv", "1\t/srv/a"));
}

Test(bookie_node_cookies, the_directories_of_a_standalone_match_wherever_they_are_now) {
    static const char journal[] = "/old/bookie/journal", ledgers[] = "1\t/old/bookie/ledgers";
    cr_expect(paths_match("standalone", journal, ledgers, "/a/journal", "1\t/b/ledgers"));
    cr_expect(paths_match("standalone-2", journal, ledgers, "/a/journal", "1\t/b/ledgers"));
    cr_expect_not(paths_match("standalone", journal, ledgers, "/b/ledgers", "1\t/a/journal"));
    cr_expect_not(paths_match("standalone-x:3181", journal, ledgers, "/a/journal", "1\t/ledgers"));
}

Test(bookie_node_cookies, an_additional_directory_needs_allowStorageExpansion) {
    struct cluster_bookie *bookie;
    struct cluster *cluster = begin(5, &bookie);
    bookie_flag(bookie, "--ledgerDirectories=d0,d1,d2");
    bookie_start_refused(
        bookie, "ledgerDirectories '2\td0\td1', but this bookie has '3\td0\td1\td2'", NULL);
    bookie_flag(bookie, "--allowStorageExpansion=true");
    bookie_start(bookie);
    cr_expect_eq(bookie_read(bookie, 1, 0, 0), PROTO_BK_OK);
    bookie_stop(bookie);
    bookie->flag_count--;
    end(cluster, bookie);  // without the permission: all cookies have the new set
}

Test(bookie_node_cookies, used_disks_are_refused_if_the_metadata_has_no_cookie) {
    struct cluster_bookie *bookie;
    struct cluster *cluster = begin(6, &bookie);
    cr_assert_not(cluster_delete(cluster, cookie));
    bookie_start_refused(bookie, "the metadata has none for bookie 'b1:3181'", NULL);
    cluster_free(cluster);
}

Test(bookie_node_cookies, disks_of_another_cluster_are_refused) {
    struct cluster_bookie *bookie;
    struct cluster *cluster = begin(7, &bookie);
    cr_assert_not(cluster_delete(cluster, "/ledgers/INSTANCEID"));
    cr_assert_not(cluster_create(cluster, "/ledgers/INSTANCEID", 0));
    bookie_start_refused(bookie, "the cluster (instanceId)", NULL);
    cluster_free(cluster);
}

static void leave_files(struct rt_machine *machine) {
    struct rt_file *file;
    cr_assert_not(rt_dir_create_now(machine, "d1/current", NULL));
    cr_assert_not(
        rt_file_open_now(machine, "d1/current/0.log", RT_FILE_WRITE | RT_FILE_CREATE, &file, NULL));
    rt_file_close_now(file);
}

Test(bookie_node_cookies, a_new_bookie_needs_empty_disks) {
    struct cluster *cluster = cluster_new(8);
    cluster->bookies[0].prepare = leave_files;
    bookie_start_refused(&cluster->bookies[0], "d1: has files but no cookie", NULL);
    cr_expect_neq(cluster_get(cluster, cookie), 0, "nothing was stamped");
    cluster_free(cluster);
}

// This includes the moment between writing the cookies of the directories and that of the metadata.
Test(bookie_node_cookies, a_first_start_can_be_interrupted_at_any_point) {
    bool has_served = false;
    for (unsigned ms = 1; !has_served; ms++) {
        struct cluster *cluster = cluster_new(9);
        struct cluster_bookie *bookie = &cluster->bookies[0];
        rt_sim_start(bookie->sim_node);
        cluster_run(cluster, ms);
        has_served = bookie->is_serving;
        bookie_kill(bookie, ms % 2 ? RT_SIM_POWER_LOSS : RT_SIM_KILL);
        bookie_start(bookie);
        cluster_free(cluster);
    }
}

static void lose_disks(struct rt_machine *machine) {
    static const char *const dirs[] = {"j", "d0", "d1"};
    for (unsigned i = 0; i < 3; i++) cr_assert_not(rt_path_remove_tree_now(machine, dirs[i]));
}

// The entries are lost, but readers do not get "no such entry".
Test(bookie_node_cookies, a_bookie_starts_on_replaced_disks_if_the_configuration_allows_it) {
    struct cluster_bookie *bookie;
    struct cluster *cluster = begin(7, &bookie);
    bookie->prepare = lose_disks;
    bookie_start_refused(bookie, "j: its cookie", "dataIntegrityStampMissingCookies", NULL);
    bookie_flag(bookie, "--dataIntegrityStampMissingCookies=true");
    bookie_start(bookie);
    cr_expect_eq(bookie_add(bookie, 2, 0, 0, 100), PROTO_BK_OK);
    bookie_kill(bookie, RT_SIM_POWER_LOSS);
    bookie->flag_count--;
    bookie_start(bookie);  // its cookies were written again
    cr_expect_eq(bookie_read(bookie, 2, 0, 0), PROTO_BK_OK);
    cluster_free(cluster);
}

// The start after the error must not rely on names that the failed one has left unsynced.
Test(bookie_node_cookies, a_first_start_can_be_repeated_after_any_disk_error, .timeout = 300) {
    enum { CALLS = 60, MILLION = 1000000 };
    for (uint64_t call = 1; call <= CALLS; call++) {
        struct cluster *cluster = cluster_new(call);
        struct cluster_bookie *bookie = &cluster->bookies[0];
        struct rt_sim_disk disk = rt_sim_disk_get(bookie->sim_node);
        disk.lost_per_million = MILLION;
        disk.torn_per_million = 0;
        rt_sim_disk_set(bookie->sim_node, &disk);
        rt_sim_disk_fail_call(bookie->sim_node, call, RT_EIO);
        if (!bookie_try_start(bookie)) {
            bookie_kill(bookie, RT_SIM_KILL);
            bookie_start(bookie);
        }
        bookie_kill(bookie, RT_SIM_POWER_LOSS);
        cr_assert(bookie_try_start(bookie), "call %d (%s) failed once: %s", (int)call,
                  rt_sim_disk_failed_call(bookie->sim_node), bookie->failure);
        cluster_free(cluster);
    }
}
