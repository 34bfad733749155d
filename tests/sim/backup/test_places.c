// Backups in a bucket that lists badly, locks, damages or archives its objects, or is full.
#include <criterion/criterion.h>
#include <stdlib.h>

#include "broker/storage/backup/fields.h"
#include "broker/storage/backup/restore.h"
#include "tests/sim/backup/stage.h"

static struct host *const first = &stage.hosts[0];

// Replaces all ledgers, so that the next backup needs no pack of an earlier one.
static void ledgers_replace(unsigned steps) {
    for (unsigned i = 0; i < HOSTS; i++) host_restart(&stage.hosts[i]);
    first->wants_deletion = true;
    stage_pass_ms(500);
    stage_steps_take(steps);
}

static void backups_expect(unsigned count, unsigned steps) {
    while (count--) {
        ledgers_replace(steps);
        backup_expect(first);
    }
}

static void result_expect(rt_err err, const char *text) {
    cr_assert_eq(backup_take(first), err, "%s", first->why.text);
    cr_assert(strstr(first->why.text, text), "%s", first->why.text);
}

static struct object *newest(const char *kind) {
    return bucket_object(kind, bucket_count(kind) - 1);
}

// LISTINGS

Test(places, the_order_of_a_listing_does_not_matter) {
    stage_begin(1);
    stage.lists_backwards = true;
    stage.options.keeping.newest = 3;
    for (unsigned i = 1; i <= 6; i++) {
        stage_steps_take(20);
        backup_expect(first);
        cr_assert_eq(bucket_count("manifests"), i < 3 ? i : 3);
        cr_assert_eq(bucket_count("packs"), i);
    }
    stage_end();
}

Test(places, a_backup_that_the_listing_omits_keeps_its_objects) {
    for (unsigned round = 0; round < 4; round++) {
        stage_begin(1);
        stage.options.keeping.newest = 5;
        backups_expect(2, 20);
        bucket_object("manifests", round % 2)->is_unlisted = true;
        bucket_object("snapshots", round % 2)->is_unlisted = round >= 2;
        backups_expect(2, 20);
        cr_expect_eq(bucket_count("manifests"), 4);
        stage_end();
    }
}

// The second backup has no pack of its own, so nothing that is listed tells of it.
Test(places, a_backup_of_which_nothing_is_listed_keeps_the_packs_of_a_deleted_one) {
    stage_begin(1);
    stage.options.keeping.newest = 2;
    backups_expect(1, 20);
    backup_expect(first);
    struct object *snapshot = newest("snapshots");
    newest("manifests")->is_unlisted = snapshot->is_unlisted = true;
    backups_expect(1, 20);
    cr_expect_eq(bucket_count("manifests"), 2);
    snapshot->is_unlisted = false;
    stage.options.keeping.newest = 1;
    backups_expect(1, 20);
    cr_expect_eq(bucket_count("manifests"), 1);
    stage_end();
}

static void rosters_lock(bool are_locked) {
    for (unsigned i = 0; i < bucket_count("rosters"); i++)
        bucket_object("rosters", i)->is_locked = are_locked;
}

// The unlisted backup needs packs that no later one names.
Test(places, an_unlisted_backup_from_a_time_without_overwrites_keeps_its_packs) {
    stage_begin(1);
    stage.options.keeping.newest = 20;
    for (unsigned i = 0; i < 6; i++) {
        backups_expect(1, 20);
        rosters_lock(true);
    }
    cr_expect_eq(bucket_count("rosters"), 6);
    ledgers_replace(20);
    cr_assert_eq(backup_take(first), RT_OK, "%s", first->why.text);
    newest("manifests")->is_unlisted = newest("snapshots")->is_unlisted = true;
    rosters_lock(false);
    ledgers_replace(20);
    backup_expect(first);
    backup_expect(first);
    cr_expect_eq(bucket_count("manifests"), 9);
    cr_expect_eq(bucket_count("rosters"), 7);
    stage_end();
}

static void roster_lose(const char *method, const char *key) {
    if (strcmp(method, "PUT") == 0 && strstr(key, "rosters/"))
        bucket_delete(bucket_object("rosters", 0));
}

Test(places, nothing_is_deleted_while_the_roster_lacks_the_newest_backup) {
    stage_begin(1);
    stage.options.keeping.newest = 1;
    backups_expect(1, 20);
    stage.on_request = roster_lose;
    ledgers_replace(20);
    cr_assert_eq(backup_take(first), RT_OK, "%s", first->why.text);
    cr_expect_eq(bucket_count("manifests"), 2);
    cr_expect(strstr(first->why.text, "lacks the newest backup"), "%s", first->why.text);
    stage.on_request = NULL;
    backup_expect(first);
    cr_expect_eq(bucket_count("manifests"), 1);
    stage_end();
}

static void list_after_checkpoint(const char *method, const char *key) {
    if (strcmp(method, "GET") == 0 && strstr(key, "checkpoints/"))
        newest("manifests")->is_unlisted = false;
}

// Stores a checkpoint of the newest backup from before its first pack, as a kill may leave it.
static void checkpoint_leave(void) {
    const struct object *stored = newest("manifests");
    const char *kind = strstr(stored->key, "manifests/");
    struct rt_arena arena = {0};
    struct rt_buf bytes = {0};
    struct backup_manifest whole;
    cr_assert(!backup_manifest_decode(rt_buf_bytes(&stored->data), &arena, &whole, NULL));
    cr_assert(backup_manifest_unlock(&whole, &stage.options.key, &arena));
    const struct backup_manifest part = {
        .id = whole.id, .instance = whole.instance, .key = whole.key};
    cr_assert(!backup_manifest_encode(&part, &bytes));
    bucket_put(rt_arena_print(&arena, "%.*scheckpoints%s", (int)(kind - stored->key), stored->key,
                              strchr(kind, '/')),
               rt_buf_bytes(&bytes));
    rt_buf_fini(&bytes);
    rt_arena_fini(&arena);
}

Test(places, a_checkpoint_does_not_stand_for_a_manifest_that_is_listed_late) {
    stage_begin(1);
    stage.options.keeping.newest = 5;
    backups_expect(2, 20);
    checkpoint_leave();
    newest("manifests")->is_unlisted = true;
    stage.on_request = list_after_checkpoint;
    backups_expect(1, 20);
    cr_expect_eq(bucket_count("manifests"), 3);
    stage_end();
}

// Leaves two complete backups, and ledgers that no later one can read.
static void bookies_lose(void) {
    stage_begin(1);
    stage.ledger_entries = 4;
    stage.options.keeping.newest = 3;
    for (unsigned i = 0; i < 2; i++) {
        stage_steps_take(20);
        backup_expect(first);
    }
    stage_steps_take(100);
    for (unsigned i = 0; i < 2; i++) rt_sim_crash(stage.world.sim_nodes[i], RT_SIM_KILL);
}

Test(places, incomplete_backups_displace_no_complete_one_that_was_listed_late) {
    bookies_lose();
    struct object *whole = newest("manifests");
    whole->is_unlisted = true;
    result_expect(RT_ENOTFOUND, "the backup is stored, but");
    whole->is_unlisted = false;
    stage.options.keeping.newest = 1;
    result_expect(RT_ENOTFOUND, "the backup is stored, but");
    cr_expect(bucket_count("manifests") == 3 && bucket_object("manifests", 1) == whole);
    cr_expect_eq(bucket_check(0), 0);
    stage_end();
}

// OBJECTS THAT CANNOT BE DELETED OR READ

Test(places, a_locked_backup_counts_as_kept_and_the_others_are_deleted) {
    stage_begin(1);
    stage.options.keeping.newest = 1;
    backups_expect(1, 20);
    bucket_object("manifests", 0)->is_locked = true;
    for (unsigned i = 0; i < 3; i++) {
        ledgers_replace(20);
        result_expect(RT_OK, "RetentionPolicyNotMet");
        cr_assert_eq(bucket_check(stage.step_count), 0);
        cr_assert(bucket_count("manifests") == 2 && bucket_count("packs") == 2);
    }
    bucket_object("manifests", 0)->is_locked = false;
    bucket_object("snapshots", 0)->is_locked = true;
    result_expect(RT_OK, "RetentionPolicyNotMet");
    cr_expect(bucket_count("snapshots") == 2 && bucket_count("packs") == 1);
    bucket_object("snapshots", 0)->is_locked = false;
    backup_expect(first);
    stage_end();
}

Test(places, a_kept_manifest_that_cannot_be_read_keeps_only_the_packs_of_its_time) {
    for (unsigned round = 0; round < 2; round++) {
        stage_begin(1);
        stage.options.keeping = (struct backup_keeping){.newest = 1, .days = 1};
        backups_expect(2, 20);
        struct object *manifest = bucket_object("manifests", 0);
        manifest->data.data[9] ^= round == 0;
        manifest->is_unreadable = round == 1;
        for (unsigned i = 0; i < 2; i++) {
            ledgers_replace(20);
            result_expect(RT_OK, manifest->key);
            cr_assert_eq(bucket_count("packs"), 2);
        }
        manifest->data.data[9] ^= round == 0;
        cr_expect_eq(bucket_check(stage.step_count), 0);
        stage_end();
    }
}

// A FULL BUCKET

// Three backups fill the bucket, and the fourth fails.
static void bucket_fill(void) {
    stage_begin(1);
    stage.entry_size = 2000;
    stage.options.keeping.newest = 3;
    backups_expect(3, 40);
    stage.capacity = bucket_size() + 100;
    ledgers_replace(40);
    result_expect(RT_ENOSPACE, "quota");
    cr_assert_eq(bucket_count("manifests"), 3);
    stage.options.keeping.newest = 1;
}

Test(places, a_full_bucket_loses_the_backups_that_are_no_longer_kept) {
    bucket_fill();
    result_expect(RT_ENOSPACE, "2 old backups");
    backup_expect(first);
    stage_end();
}

Test(places, the_last_good_backup_is_not_deleted_to_make_room) {
    static const char *const kinds[] = {"manifests", "snapshots", "packs"};
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        bucket_fill();
        const struct object *good = bucket_object("manifests", 1);
        struct object *damaged = newest(kinds[i]);
        damaged->data.data[60] ^= 1;
        result_expect(RT_ENOSPACE, "1 old backups");
        cr_expect_eq(bucket_object("manifests", 0), good);
        damaged->data.data[60] ^= 1;
        bucket_check(0);
        stage_end();
    }
}

Test(places, no_backup_is_deleted_to_make_room_if_none_can_be_verified) {
    bucket_fill();
    for (unsigned i = 0; i < 3; i++) bucket_object("packs", i)->is_archived = true;
    result_expect(RT_ENOSPACE, "quota");
    cr_expect_eq(bucket_count("manifests"), 3);
    bucket_check(0);
    stage_end();
}

Test(places, the_last_complete_backup_is_not_deleted_to_make_room_even_if_it_is_archived) {
    bookies_lose();
    newest("snapshots")->is_archived = true;
    result_expect(RT_ENOTFOUND, "the backup is stored, but");
    stage.options.keeping.newest = 1;
    stage.capacity = bucket_size();
    result_expect(RT_ENOSPACE, "quota");
    cr_expect_eq(bucket_count("manifests"), 3);
    bucket_check(0);
    stage_end();
}

static void fill_after_pack(const char *method, const char *key) {
    if (strcmp(method, "PUT") == 0 && strstr(key, "packs/")) stage.capacity = bucket_size();
}

Test(places, packs_of_a_failed_backup_do_not_keep_the_bucket_full) {
    stage_begin(1);
    stage.entry_size = 2000;
    backups_expect(1, 20);
    ledgers_replace(100);
    stage.on_request = fill_after_pack;
    result_expect(RT_ENOSPACE, "quota");
    stage.on_request = NULL;
    cr_assert_eq(bucket_count("packs"), 2);
    ledgers_replace(20);
    result_expect(RT_ENOSPACE, "quota");
    backup_expect(first);
    stage_end();
}

// PACKS THAT A NEW BACKUP CANNOT USE

Test(places, the_entries_of_a_damaged_archived_or_unreadable_pack_are_uploaded_again) {
    for (unsigned round = 0; round < 4; round++) {
        stage_begin(1);
        stage.options.keeping.newest = 1;
        stage_steps_take(50);
        backup_expect(first);
        struct object *pack = bucket_object("packs", 0);
        char key[KEY_SIZE];
        memcpy(key, pack->key, KEY_SIZE);
        pack->data.data[pack->data.size / 2] ^= round == 0;
        pack->is_archived = round == 1 || round == 2;
        pack->hides_class = round == 2;
        pack->is_unreadable = round == 3;
        stage_steps_take(10);
        result_expect(RT_OK, key);
        cr_expect_eq(bucket_check(stage.step_count), 0);
        cr_expect(bucket_count("packs") == 1 && strcmp(newest("packs")->key, key) != 0);
        backup_expect(first);
        stage_end();
    }
}

static unsigned pack_reads[OBJECTS_MAX];  // in the order of names

static void reads_count(const char *method, const char *key) {
    if (strcmp(method, "GET") != 0 || !strstr(key, "packs/")) return;
    unsigned index = 0;
    while (strcmp(bucket_object("packs", index)->key, key) != 0) index++;
    pack_reads[index]++;
}

Test(places, each_backup_verifies_another_share_of_the_packs_and_knows_of_all_archived_ones) {
    enum { PACKS = 40 };
    stage_begin(1);
    stage.options.keeping.newest = 1;
    stage.ledger_entries = 1;
    for (unsigned i = 0; i < PACKS; i++) {
        stage_steps_take(2);
        backup_expect(first);
    }
    cr_assert_eq(bucket_count("packs"), PACKS);
    stage.on_request = reads_count;
    for (unsigned round = 0; round < 2; round++) {
        unsigned unread = 0;
        stage_steps_take(2);
        backup_expect(first);
        for (unsigned i = 0; i < PACKS; i++) unread += !pack_reads[i];
        cr_expect(round ? !unread : unread > 0, "%u packs are unread", unread);
    }
    for (unsigned i = 0; i < PACKS + 2; i++) bucket_object("packs", i)->is_archived = true;
    result_expect(RT_OK, "42 packs");
    cr_expect(bucket_check(stage.step_count) == 0 && bucket_count("packs") == 1);
    stage_end();
}

Test(places, a_backup_that_cannot_be_read_back_fails) {
    stage_begin(1);
    stage.archives_at_once = true;
    stage_steps_take(10);
    result_expect(RT_EUNSUPPORTED, "in an archive");
    cr_expect_eq(bucket_count("manifests"), 0);
    stage_end();
}

// KEYS

Test(places, a_backup_with_another_key_warns_and_needs_no_earlier_pack) {
    stage_begin(1);
    stage.options.keeping.newest = 1;
    backups_expect(1, 50);
    stage.options.key.bytes[0] ^= 1;
    result_expect(RT_OK, "another key");
    cr_expect_eq(bucket_check(stage.step_count), 0);
    backup_expect(first);
    stage_end();
}

// Rewrites a manifest in version 2, whose pieces count as clear.
static void manifest_downgrade(struct object *manifest) {
    enum { HEAD_SIZE = 4 + 1 + RT_SHA256_SIZE };
    struct rt_bytes bytes = rt_buf_bytes(&manifest->data);
    struct rt_buf body = {0};
    cr_assert(backup_checksum_strip(&bytes));
    cr_assert(!backup_decompress(rt_bytes_skip(bytes, HEAD_SIZE), 1 << 20, &body));
    body.size--;  // verified_pack, which is 0
    rt_buf_clear(&manifest->data);
    rt_buf_append(&manifest->data, RT_BYTES_LITERAL("GBKM\2"));
    backup_compress(rt_buf_bytes(&body), &manifest->data);
    backup_checksum_append(&manifest->data, 0);
    rt_buf_fini(&body);
}

Test(places, a_backup_needs_no_clear_pack_of_an_earlier_one_and_keeps_it_for_that_one) {
    stage_begin(1);
    backups_expect(1, 50);
    const uint64_t first_bytes = first->uploaded_bytes;
    manifest_downgrade(newest("manifests"));
    cr_assert(!backup_take(first) && !first->why.text[0], "%s", first->why.text);
    cr_expect(first->uploaded_bytes > first_bytes * 9 / 10 && bucket_count("packs") == 2);
    backup_expect(first);
    cr_expect_eq(bucket_count("packs"), 1);
    stage_end();
}

// RESTORES

static struct {
    struct backup_restore restore;
    rt_err err;
    bool is_over;
} restoring;

static void on_fetched(struct backup_restore *restore, rt_err err) {
    restoring.err = err;
    restoring.is_over = true;
    backup_restore_fini(restore);
}

static void restore_boot(struct rt_sim_program *program, struct rt_machine *machine) {
    (void)program;
    restoring.restore = (struct backup_restore){.from = stage.options.url,
                                                .key = stage.options.key,
                                                .login = {stage.options.url, "id", "secret", NULL},
                                                .done = on_fetched};
    backup_restore_fetch(&restoring.restore, rt_machine_loop(machine, 0));
}

static rt_err restore_fetch(struct rt_sim_node *node) {
    restoring.is_over = false;
    rt_sim_start(node);
    while (!restoring.is_over) stage_pass_ms(10);
    rt_sim_crash(node, RT_SIM_KILL);
    return restoring.err;
}

Test(places, a_restore_takes_the_newest_backup_and_probes_unlisted_and_archived_packs) {
    static struct rt_sim_program program = {.boot = restore_boot};
    const char *why = restoring.restore.why.text;
    stage_begin(1);
    backups_expect(2, 20);
    struct rt_sim_node *node = rt_sim_node_add(stage.world.sim, "restore", 1, &program);
    struct object *pack = newest("packs");
    stage.lists_backwards = pack->is_unlisted = true;
    cr_expect_eq(restore_fetch(node), RT_OK, "%s", why);
    cr_expect_eq(restoring.restore.restored.backup,
                 strtoull(strrchr(newest("manifests")->key, '/') + 1, NULL, 10));
    pack->is_unlisted = false;
    pack->is_archived = true;
    cr_expect_eq(restore_fetch(node), RT_ENOTFOUND);
    cr_expect(strstr(why, pack->key) && strstr(why, "in an archive"), "%s", why);
    pack->is_thawed = true;
    cr_expect_eq(restore_fetch(node), RT_OK, "%s", why);
    stage_end();
}

Test(places, a_hold_that_the_listing_omits_keeps_its_backup) {
    static struct rt_sim_program program = {.boot = restore_boot};
    stage_begin(1);
    stage.options.keeping.newest = 1;
    backups_expect(1, 20);
    struct rt_sim_node *node = rt_sim_node_add(stage.world.sim, "restore", 1, &program);
    for (unsigned i = 0; i < 2; i++) {
        cr_assert_eq(restore_fetch(node), RT_OK, "%s", restoring.restore.why.text);
        for (unsigned k = 0; k <= i; k++) bucket_object("holds", k)->is_unlisted = true;
    }
    for (unsigned holds = 2; holds > 0; holds--) {
        backups_expect(1, 20);
        cr_expect_eq(bucket_count("manifests"), 2);
        bucket_delete(bucket_object("holds", 0));
    }
    backup_expect(first);
    cr_expect_eq(bucket_count("manifests"), 1);
    stage_end();
}

Test(places, a_restore_enrols_its_hold_in_a_store_without_overwrites) {
    static struct rt_sim_program program = {.boot = restore_boot};
    stage_begin(1);
    backups_expect(1, 20);
    struct rt_sim_node *node = rt_sim_node_add(stage.world.sim, "restore", 1, &program);
    cr_assert_eq(restore_fetch(node), RT_OK, "%s", restoring.restore.why.text);
    cr_expect_str_empty(restoring.restore.unheld.text);
    rosters_lock(true);
    cr_assert_eq(restore_fetch(node), RT_OK, "%s", restoring.restore.why.text);
    cr_expect_str_empty(restoring.restore.unheld.text);
    cr_expect_eq(bucket_count("rosters"), 3);
    cr_expect_eq(bucket_count("holds"), 2);
    bucket_object("packs", 0)->is_archived = true;
    cr_assert_eq(restore_fetch(node), RT_ENOTFOUND);
    cr_expect_eq(bucket_count("holds"), 2);
    stage_end();
}
