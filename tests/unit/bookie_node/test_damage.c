// A bookie starts with damaged files. It denies no acknowledged entry, keeps its fences, and serves
// the entries that the damage has not touched.
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bookie/server/node/epoch.h"
#include "proto/bookkeeper/ledger_metadata.h"
#include "runtime/file.h"
#include "tests/unit/bookie_node/cluster.h"

enum { SMALL = 1, LARGE, FENCED, CLOSED, LEDGERS = CLOSED };
enum { ENTRIES = 12, SMALL_SIZE = 300, LARGE_SIZE = 9000, BLOCK = 4096 };
enum harm { FLIP, ZERO_BLOCK, ZERO_END, CUT, REMOVE, HARMS };
enum end { KILL, POWER_LOSS, STOP, ENDS };

// THE DAMAGE, done before the next start

static struct {
    const char *directory, *ending;
    enum harm harm;
    struct rt_random *random;
    char what[160];
} plan;

static void content_read(struct rt_machine *machine, const char *path, struct rt_buf *content) {
    struct rt_file *file;
    uint64_t size = 0;
    cr_assert_not(rt_file_open_now(machine, path, RT_FILE_READ, &file, NULL));
    cr_assert_not(rt_file_size_now(file, &size));
    rt_buf_clear(content);
    rt_buf_reserve(content, size + 1);
    cr_assert_not(rt_file_read_now(file, 0, content->data, size, &content->size));
    rt_file_close_now(file);
}

static void content_write(struct rt_machine *machine, const char *path,
                          const struct rt_buf *content) {
    const unsigned flags = RT_FILE_WRITE | RT_FILE_CREATE | RT_FILE_EXISTING;
    struct rt_file *file;
    cr_assert_not(rt_file_open_now(machine, path, flags, &file, NULL));
    cr_assert_not(rt_file_truncate_now(file, 0));
    if (content->size) cr_assert_not(rt_file_write_now(file, 0, rt_buf_bytes(content)));
    cr_assert_not(rt_file_sync_now(file));
    rt_file_close_now(file);
}

// Each byte of the planned files that is not zero has the same chance.
static size_t place_choose(struct rt_machine *machine, char path[static 128]) {
    struct rt_dir_listing listing;
    struct rt_buf content = {0};
    size_t seen = 0, place = 0;
    cr_assert_not(rt_dir_list_now(machine, plan.directory, &listing, NULL));
    for (size_t i = 0; i < listing.count; i++) {
        char candidate[128];
        size_t count = 0;
        if (listing.entries[i].is_dir || !strstr(listing.entries[i].name, plan.ending)) continue;
        snprintf(candidate, sizeof(candidate), "%s/%s", plan.directory, listing.entries[i].name);
        content_read(machine, candidate, &content);
        for (size_t at = 0; at < content.size; at++) count += content.data[at] != 0;
        if (count == 0 || rt_random_below(plan.random, seen += count) >= count) continue;
        size_t skipped = rt_random_below(plan.random, count);
        for (place = 0; !content.data[place] || skipped--;) place++;
        memcpy(path, candidate, sizeof(candidate));
    }
    rt_buf_fini(&content);
    rt_dir_listing_fini(&listing);
    cr_assert(seen, "%s has no %s", plan.directory, plan.ending);
    return place;
}

static void harm_do(struct rt_machine *machine) {
    char path[128];
    struct rt_buf content = {0};
    size_t at = place_choose(machine, path), block = at / BLOCK * BLOCK;
    snprintf(plan.what, sizeof(plan.what), "harm %d at %zu of %s", (int)plan.harm, at, path);
    content_read(machine, path, &content);
    size_t rest = content.size - block;
    if (plan.harm == FLIP) content.data[at] ^= 4;
    if (plan.harm == ZERO_BLOCK) memset(content.data + block, 0, rest < BLOCK ? rest : BLOCK);
    if (plan.harm == ZERO_END) memset(content.data + block, 0, rest);
    if (plan.harm == CUT) content.size = at;
    content_write(machine, path, &content);
    if (plan.harm == REMOVE) cr_assert_not(rt_path_remove_now(machine, path));
    cr_assert_not(rt_dir_sync_now(machine, plan.directory));
    rt_buf_fini(&content);
}

// THE BOOKIE

static void ledger_make(struct cluster *cluster, int64_t ledger) {
    const struct rt_bytes bookies[] = {RT_BYTES_LITERAL("b1:3181"), RT_BYTES_LITERAL("b9:3181")};
    const struct proto_ledger_segment segment = {0, bookies};
    const struct proto_ledger_metadata metadata = {.version = 3,
                                                   .ensemble_size = 2,
                                                   .write_quorum = 2,
                                                   .ack_quorum = 2,
                                                   .state = ledger == CLOSED ? PROTO_LEDGER_CLOSED
                                                                             : PROTO_LEDGER_OPEN,
                                                   .last_entry = -1,
                                                   .segments = &segment,
                                                   .segment_count = 1};
    char name[PROTO_LEDGER_PATH_SIZE], path[64];
    struct rt_buf text = {0};
    proto_ledger_metadata_encode(&metadata, &text);
    proto_ledger_path(ledger, name);
    snprintf(path, sizeof(path), "/ledgers%s", name);
    cr_assert_eq(cluster_put(cluster, path, rt_buf_bytes(&text)), 0);
    rt_buf_fini(&text);
}

static void entries_add(struct cluster_bookie *bookie, int64_t first, int64_t end) {
    for (int64_t entry = first; entry < end; entry++) {
        cr_assert_eq(bookie_add(bookie, SMALL, entry, 0, SMALL_SIZE), PROTO_BK_OK);
        cr_assert_eq(bookie_add(bookie, LARGE, entry, 0, LARGE_SIZE), PROTO_BK_OK);
    }
}

// Half of the entries are flushed. The fences are the last records of the journal.
static struct cluster *filled_and_ended(uint64_t seed, enum end end) {
    struct cluster *cluster = cluster_new(seed);
    struct cluster_bookie *bookie = &cluster->bookies[0];
    bookie_flag(bookie, "--ledgerDirectories=d0");
    bookie_flag(bookie, "--flushInterval=60000");
    bookie_flag(bookie, "--geminga.directWriteBytes=8000");
    bookie_flag(bookie, "--dataIntegrityChecking=false");
    bookie_start(bookie);
    cr_assert_eq(cluster_create(cluster, "/ledgers/00", 0), 0);
    cr_assert_eq(cluster_create(cluster, "/ledgers/00/0000", 0), 0);
    for (int64_t ledger = 1; ledger <= LEDGERS; ledger++) ledger_make(cluster, ledger);
    entries_add(bookie, 0, ENTRIES / 2);
    bookie_stop(bookie);
    bookie_start(bookie);
    entries_add(bookie, ENTRIES / 2, ENTRIES);
    for (int64_t ledger = FENCED; ledger <= CLOSED; ledger++)
        cr_assert_eq(bookie_read(bookie, ledger, 0, PROTO_BK_FENCE), PROTO_BK_NO_ENTRY);
    cluster_run(cluster, end == POWER_LOSS ? 1500 : 100);  // for the watermarks
    if (end == STOP)
        bookie_stop(bookie);
    else
        bookie_kill(bookie, end == KILL ? RT_SIM_KILL : RT_SIM_POWER_LOSS);
    return cluster;
}

// Returns how many entries cannot be read.
static unsigned promises_check(struct cluster_bookie *bookie) {
    unsigned unreadable = 0;
    for (int64_t ledger = SMALL; ledger <= LARGE; ledger++) {
        for (int64_t entry = 0; entry < ENTRIES; entry++) {
            enum proto_bk_code code = bookie_read(bookie, ledger, entry, 0);
            cr_assert(!code || code == PROTO_BK_IO || code == PROTO_BK_UNKNOWN_LEDGER_STATE,
                      "entry %d of ledger %d: %s after %s", (int)entry, (int)ledger,
                      proto_bk_code_name(code), plan.what);
            unreadable += code != PROTO_BK_OK;
        }
    }
    for (int64_t ledger = FENCED; ledger <= CLOSED; ledger++)
        cr_assert_eq(bookie_add(bookie, ledger, 0, 0, SMALL_SIZE), PROTO_BK_FENCED,
                     "ledger %d after %s", (int)ledger, plan.what);
    return unreadable;
}

static bool has_reported_damage(struct cluster *cluster) {
    cluster_run(cluster, 2000);
    return cluster_get(cluster, "/ledgers/underreplication/damage") == 0;
}

// A flipped bit or a zeroed block may cost `local_max` entries, and other damage `wide_max`.
static void table_run(const char *directory, const char *ending, unsigned local_max,
                      unsigned wide_max) {
    for (unsigned seed = 0; seed < 2 * HARMS * ENDS; seed++) {
        struct cluster *cluster = filled_and_ended(seed + 1, (enum end)(seed % ENDS));
        struct cluster_bookie *bookie = &cluster->bookies[0];
        plan.directory = directory;
        plan.ending = ending;
        plan.harm = (enum harm)(seed / ENDS % HARMS);
        plan.random = rt_sim_random(cluster->sim);
        bookie->prepare = harm_do;
        for (unsigned life = 0; life < 2; life++) {
            cr_assert(bookie_try_start(bookie), "%s after %s", bookie->failure, plan.what);
            cr_assert_leq(promises_check(bookie), plan.harm <= ZERO_BLOCK ? local_max : wide_max,
                          "after %s", plan.what);
            bookie_kill(bookie, RT_SIM_POWER_LOSS);
        }
        cluster_free(cluster);
    }
}

Test(bookie_node_damage, a_damaged_index_costs_no_entry) {
    table_run("d0/index", "", 0, 0);
}

Test(bookie_node_damage, a_damaged_journal_costs_only_its_damaged_batches) {
    table_run("j/current", ".journal", 1, ENTRIES);
}

Test(bookie_node_damage, a_damaged_ledger_file_costs_only_its_damaged_extents) {
    table_run("d0/current", ".gel", ENTRIES / 2 + 1, ENTRIES);
}

Test(bookie_node_damage, a_damaged_cookie_costs_nothing) {
    table_run("d0/current", "VERSION", 0, 0);
}

Test(bookie_node_damage, a_damaged_watermark_costs_nothing) {
    table_run("j", ".watermark", 0, 0);
    table_run("d0", ".watermark", 0, 0);
}

static void watermark_lose(struct rt_machine *machine) {
    struct rt_buf content = {0};
    content_read(machine, plan.ending, &content);
    if (plan.harm == FLIP) rt_random_fill(plan.random, content.data, content.size);
    if (plan.harm == ZERO_BLOCK || plan.harm == ZERO_END) memset(content.data, 0, content.size);
    if (plan.harm == ZERO_END || plan.harm == CUT) content.size = plan.harm == CUT ? 0 : 100;
    content_write(machine, plan.ending, &content);
    if (plan.harm == REMOVE) cr_assert_not(rt_path_remove_now(machine, plan.ending));
    rt_buf_fini(&content);
}

Test(bookie_node_damage, without_a_watermark_that_verifies_no_entry_is_denied) {
    for (unsigned seed = 0; seed < 2 * HARMS; seed++) {
        struct cluster *cluster = filled_and_ended(seed + 1, (enum end)(seed % ENDS));
        struct cluster_bookie *bookie = &cluster->bookies[0];
        plan.ending = seed < HARMS ? "d0/JOURNAL.watermark" : "j/STORE.watermark";
        plan.harm = (enum harm)(seed % HARMS);
        plan.random = rt_sim_random(cluster->sim);
        bookie->prepare = watermark_lose;
        bookie_start(bookie);
        cr_assert_eq(promises_check(bookie), 0);
        cr_assert_eq(bookie_read(bookie, SMALL, ENTRIES, 0), PROTO_BK_UNKNOWN_LEDGER_STATE);
        cluster_free(cluster);
    }
}

Test(bookie_node_damage, a_power_loss_that_tears_each_unsynced_sector_loses_no_watermark) {
    struct cluster *cluster = filled_and_ended(1, STOP);
    struct cluster_bookie *bookie = &cluster->bookies[0];
    struct rt_sim_disk disk = rt_sim_disk_get(bookie->sim_node);
    disk.lost_per_million = 1;
    disk.torn_per_million = 999999;
    rt_sim_disk_set(bookie->sim_node, &disk);
    for (int64_t life = 0; life < 24; life++) {
        bookie_start(bookie);
        entries_add(bookie, ENTRIES + life, ENTRIES + life + 1);
        cluster_run(cluster, 1 + (uint64_t)life * 100);
        bookie_kill(bookie, life % 3 ? RT_SIM_POWER_LOSS : RT_SIM_KILL);
    }
    bookie_start(bookie);
    cr_assert_not(has_reported_damage(cluster), "%s", cluster->client.data);
    cluster_free(cluster);
}

static void disk_replace(struct rt_machine *machine) {
    cr_assert_not(rt_path_remove_tree_now(machine, plan.directory));
    snprintf(plan.what, sizeof(plan.what), "the loss of %s", plan.directory);
}

Test(bookie_node_damage, one_replaced_disk_costs_only_its_own_entries) {
    for (unsigned seed = 0; seed < 2 * ENDS; seed++) {
        struct cluster *cluster = filled_and_ended(seed + 1, (enum end)(seed % ENDS));
        struct cluster_bookie *bookie = &cluster->bookies[0];
        plan.directory = seed < ENDS ? "j" : "d0";
        bookie->prepare = disk_replace;
        bookie_start_refused(bookie, "dataIntegrityStampMissingCookies", NULL);
        bookie_flag(bookie, "--dataIntegrityStampMissingCookies=true");
        bookie_start(bookie);
        cr_assert_leq(promises_check(bookie), seed < ENDS ? ENTRIES : 2 * ENTRIES);
        cluster_free(cluster);
    }
}

static size_t evidence_count;

static void journal_lose(struct rt_machine *machine) {
    struct rt_dir_listing listing;
    cr_assert_not(rt_dir_list_now(machine, "j/current", &listing, NULL));
    evidence_count = 0;
    for (size_t i = 0; i < listing.count; i++) {
        char path[128];
        struct rt_file *file;
        const char *suffix = strrchr(listing.entries[i].name, '.');
        evidence_count += suffix && strcmp(suffix, ".damaged") == 0;
        if (!suffix || strcmp(suffix, ".journal") != 0) continue;
        snprintf(path, sizeof(path), "j/current/%s", listing.entries[i].name);
        cr_assert_not(rt_path_remove_now(machine, path));
        cr_assert_not(rt_file_open_now(machine, path, RT_FILE_WRITE | RT_FILE_CREATE, &file, NULL));
        rt_file_close_now(file);
    }
    rt_dir_listing_fini(&listing);
}

Test(bookie_node_damage, damaged_journals_do_not_pile_up) {
    struct cluster *cluster = filled_and_ended(1, KILL);
    struct cluster_bookie *bookie = &cluster->bookies[0];
    for (unsigned life = 0; life < 8; life++) {
        bookie->prepare = journal_lose;
        bookie_start(bookie);
        bookie_kill(bookie, RT_SIM_KILL);
    }
    cr_assert(evidence_count >= 1 && evidence_count <= 3, "%zu files", evidence_count);
    cluster_free(cluster);
}

Test(bookie_node_damage, a_crash_alone_fences_nothing) {
    for (unsigned seed = 0; seed < 4 * ENDS; seed++) {
        struct cluster *cluster = filled_and_ended(seed + 1, (enum end)(seed % ENDS));
        struct cluster_bookie *bookie = &cluster->bookies[0];
        bookie_start(bookie);
        cr_assert_eq(promises_check(bookie), 0);
        cr_assert_eq(bookie_read(bookie, SMALL, ENTRIES, 0), PROTO_BK_NO_ENTRY);
        entries_add(bookie, ENTRIES, ENTRIES + 1);
        cluster_free(cluster);
    }
}

// A COPY OF ALL DIRECTORIES

static struct {
    char path[128];
    struct rt_buf content;  // from malloc(), because the heap of a node ends with its process
} copies[32];
static unsigned copy_count;

static void tree_copy(struct rt_machine *machine, const char *directory) {
    struct rt_dir_listing listing;
    cr_assert_not(rt_dir_list_now(machine, directory, &listing, NULL));
    for (size_t i = 0; i < listing.count; i++) {
        char path[128];
        snprintf(path, sizeof(path), "%.60s/%.60s", directory, listing.entries[i].name);
        if (listing.entries[i].is_dir) tree_copy(machine, path);
        if (listing.entries[i].is_dir || strstr(path, "LOCK") || strstr(path, "RESERVE")) continue;
        cr_assert_lt(copy_count, sizeof(copies) / sizeof(copies[0]));
        memcpy(copies[copy_count].path, path, sizeof(path));
        struct rt_buf content = {0};
        content_read(machine, path, &content);
        copies[copy_count].content = content;
        copies[copy_count++].content.data =
            memcpy(malloc(content.size + 1), content.data, content.size);
        rt_buf_fini(&content);
    }
    rt_dir_listing_fini(&listing);
}

static void copy_take(struct rt_machine *machine) {
    tree_copy(machine, "j");
    tree_copy(machine, "d0");
}

static void copy_restore(struct rt_machine *machine) {
    cr_assert_not(rt_path_remove_tree_now(machine, "j"));
    cr_assert_not(rt_path_remove_tree_now(machine, "d0"));
    for (; copy_count > 0; copy_count--) {
        char *path = copies[copy_count - 1].path, *slash = strrchr(path, '/');
        *slash = '\0';
        cr_assert_not(rt_dir_create_now(machine, path, NULL));
        *slash = '/';
        content_write(machine, path, &copies[copy_count - 1].content);
        free(copies[copy_count - 1].content.data);
    }
}

Test(bookie_node_damage, a_bookie_that_was_put_back_to_an_older_copy_denies_no_entry) {
    for (enum end end = 0; end < ENDS; end++) {
        struct cluster *cluster = filled_and_ended(1, STOP);
        struct cluster_bookie *bookie = &cluster->bookies[0];
        bookie->prepare = copy_take;
        bookie_start(bookie);
        entries_add(bookie, ENTRIES, ENTRIES + 2);
        cr_assert_not(has_reported_damage(cluster));
        if (end == STOP)
            bookie_stop(bookie);
        else
            bookie_kill(bookie, end == KILL ? RT_SIM_KILL : RT_SIM_POWER_LOSS);
        bookie->prepare = copy_restore;
        for (unsigned life = 0; life < 2; life++) {
            bookie_start(bookie);
            cr_assert_eq(promises_check(bookie), 0);
            cr_assert_eq(bookie_read(bookie, SMALL, ENTRIES, 0), PROTO_BK_UNKNOWN_LEDGER_STATE);
            cr_assert(has_reported_damage(cluster));
            bookie_kill(bookie, RT_SIM_KILL);
        }
        cluster_free(cluster);
    }
}

static uint64_t epoch_after(struct cluster *cluster, uint64_t ms) {
    cluster_run(cluster, ms);
    cr_assert_eq(cluster_get(cluster, "/ledgers/" BOOKIE_EPOCH_PREFIX "b1:3181"), 0);
    return bookie_epoch_parse(RT_BYTES(cluster->client.data, cluster->client.size));
}

Test(bookie_node_damage, the_epoch_grows_after_writes_and_at_a_stop_but_not_while_idle) {
    struct cluster *cluster = filled_and_ended(1, STOP);
    struct cluster_bookie *bookie = &cluster->bookies[0];
    bookie_start(bookie);
    uint64_t epoch = epoch_after(cluster, 6000);
    cr_assert_eq(epoch_after(cluster, 20000), epoch);
    entries_add(bookie, ENTRIES, ENTRIES + 1);
    cr_assert_eq(epoch_after(cluster, 6000), epoch + 1);
    bookie_stop(bookie);
    cr_assert_eq(epoch_after(cluster, 100), epoch + 2);
    cluster_free(cluster);
}

// THE LAST WRITE

// The page of the last batch, which has only one in a journal. 0: the file has no batch.
static size_t last_batch_find(const char *name, const struct rt_buf *content) {
    uint64_t number = strtoull(name, NULL, 16);
    size_t last = 0;
    for (size_t at = BLOCK; at + BLOCK <= content->size; at += BLOCK) {
        struct rt_reader r = rt_reader_over(RT_BYTES(content->data + at + 24, 8));
        if (memcmp(content->data + at, "GmEx", 4) == 0 ||
            (memcmp(content->data + at, "GmJb", 4) == 0 && rt_read_be64(&r) == number))
            last = at;
    }
    return last;
}

static void last_write_harm(struct rt_machine *machine) {
    struct rt_dir_listing listing;
    struct rt_buf content = {0};
    char path[128];
    size_t block = 0;
    cr_assert_not(rt_dir_list_now(machine, plan.directory, &listing, NULL));
    for (size_t i = listing.count; !block && i-- > 0;) {
        if (!strstr(listing.entries[i].name, plan.ending)) continue;
        snprintf(path, sizeof(path), "%s/%s", plan.directory, listing.entries[i].name);
        content_read(machine, path, &content);
        block = last_batch_find(listing.entries[i].name, &content);
    }
    cr_assert(block);
    if (plan.harm == FLIP) content.data[block + rt_random_below(plan.random, 72)] ^= 4;
    if (plan.harm == ZERO_BLOCK) memset(content.data + block, 0, 100);
    if (plan.harm == ZERO_END) memset(content.data + block + 80, 0, BLOCK - 80);
    if (plan.harm == CUT) content.size = block + 100;
    content_write(machine, path, &content);
    rt_buf_fini(&content);
    rt_dir_listing_fini(&listing);
}

Test(bookie_node_damage, damage_to_the_last_write_before_a_power_loss_denies_no_entry) {
    for (unsigned seed = 0; seed < 2 * REMOVE; seed++) {
        struct cluster *cluster = filled_and_ended(seed + 1, STOP);
        struct cluster_bookie *bookie = &cluster->bookies[0];
        struct rt_sim_disk disk = rt_sim_disk_get(bookie->sim_node);
        int64_t ledger = seed % 2 ? LARGE : SMALL;
        disk.lost_per_million = 1000000;
        disk.torn_per_million = 0;
        rt_sim_disk_set(bookie->sim_node, &disk);
        bookie_start(bookie);
        entries_add(bookie, ENTRIES, ENTRIES + 1);
        cluster_run(cluster, 100);  // for the direct file
        entries_add(bookie, ENTRIES + 1, ENTRIES + 2);
        bookie_kill(bookie, RT_SIM_POWER_LOSS);
        plan.directory = ledger == LARGE ? "d0/current" : "j/current";
        plan.ending = ledger == LARGE ? ".gel" : ".journal";
        plan.harm = (enum harm)(seed / 2);
        plan.random = rt_sim_random(cluster->sim);
        bookie->prepare = last_write_harm;
        for (unsigned life = 0; life < 2; life++) {
            bookie_start(bookie);
            cr_assert_eq(promises_check(bookie), 0);
            cr_assert_eq(bookie_read(bookie, ledger, ENTRIES + 1, 0), PROTO_BK_UNKNOWN_LEDGER_STATE,
                         "seed %u", seed);
            cr_assert_eq(bookie_add(bookie, ledger, ENTRIES + 2, 0, SMALL_SIZE), PROTO_BK_OK);
            cr_assert_not(has_reported_damage(cluster), "%s", cluster->client.data);
            bookie_stop(bookie);
        }
        cluster_free(cluster);
    }
}

static void writes_fail_set(struct cluster_bookie *bookie, uint32_t per_million) {
    struct rt_sim_disk disk = rt_sim_disk_get(bookie->sim_node);
    disk.write_fail_per_million = disk.sync_fail_per_million = per_million;
    rt_sim_disk_set(bookie->sim_node, &disk);
}

Test(bookie_node_damage, failed_writes_during_a_start_are_not_taken_for_damage) {
    for (unsigned seed = 0; seed < 12; seed++) {
        struct cluster *cluster = filled_and_ended(seed + 1, STOP);
        struct cluster_bookie *bookie = &cluster->bookies[0];
        writes_fail_set(bookie, 100000 + seed * 50000);
        for (unsigned life = 0; life < 20; life++) {
            (void)bookie_try_start(bookie);
            bookie_kill(bookie, RT_SIM_KILL);
        }
        writes_fail_set(bookie, 0);
        bookie_start(bookie);
        cr_assert_eq(promises_check(bookie), 0);
        entries_add(bookie, ENTRIES, ENTRIES + 1);
        cr_assert_not(has_reported_damage(cluster), "%s", cluster->client.data);
        cluster_free(cluster);
    }
}

Test(bookie_node_damage, a_salvage_can_be_interrupted_at_any_point, .timeout = 300) {
    static const char *const places[][2] = {
        {"d0/index", ""}, {"j/current", ".journal"}, {"d0/current", ".gel"}};
    for (unsigned seed = 0; seed < 90; seed++) {
        struct cluster *cluster = filled_and_ended(seed + 1, POWER_LOSS);
        struct cluster_bookie *bookie = &cluster->bookies[0];
        plan.directory = places[seed % 3][0];
        plan.ending = places[seed % 3][1];
        plan.harm = CUT;
        plan.random = rt_sim_random(cluster->sim);
        bookie->prepare = harm_do;
        bookie->is_serving = false;
        rt_sim_start(bookie->sim_node);
        while (bookie->prepare) cr_assert(rt_sim_step(cluster->sim));
        // One call of the disk fails, which ends the start there.
        rt_sim_disk_fail_call(
            bookie->sim_node,
            rt_sim_disk_calls(bookie->sim_node, RT_EIO) + 1 + rt_random_below(plan.random, 200),
            RT_EIO);
        while (!bookie->is_serving && !bookie->has_failed) cr_assert(rt_sim_step(cluster->sim));
        rt_sim_disk_fail_call(bookie->sim_node, 0, RT_EIO);
        bookie_kill(bookie, RT_SIM_POWER_LOSS);
        bookie_start(bookie);
        promises_check(bookie);
        cluster_free(cluster);
    }
}
