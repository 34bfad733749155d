// The driver "filesystem", on a real folder and on the simulator's disk.
#include <criterion/criterion.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "runtime/backend.h"
#include "runtime/file.h"
#include "runtime/real/real.h"
#include "tests/unit/broker_objects/claims.h"

enum { MIB = 1 << 20, PART = 5 * MIB };

static struct user user;
static char folder[64];

static void open_folder(void) {
    const struct object_store_settings settings = {
        .driver = "filesystem", .folder = folder, .part_bytes = PART, .wait_timeout_ms = 1000};
    cr_assert_eq(user_open(&user, &settings), RT_OK, "%s", user.why.text);
}

static void begin_real(void) {
    snprintf(folder, sizeof(folder), "/tmp/geminga-objects-XXXXXX");
    cr_assert_not_null(mkdtemp(folder));
    user_start_real(&user);
    open_folder();
}

static void begin_sim(void) {
    snprintf(folder, sizeof(folder), "/mnt");
    user_start_sim(&user, 1);
    open_folder();
}

static void end_real(void) {
    cr_expect_eq(rt_path_remove_tree_now(user.machine, folder), RT_OK);
    user_stop(&user);
}

static void end(void) {
    user_stop(&user);
}

static void claims_hold(void) {
    for (size_t i = 0; i < claim_count; i++)
        cr_expect(claims[i].holds(&user), "%s: %s: %s", claims[i].name, user.failed, user.why.text);
}

Test(folder, a_real_folder_keeps_all_promises, .init = begin_real, .fini = end_real) {
    claims_hold();
}

Test(folder, a_simulated_disk_keeps_all_promises, .init = begin_sim, .fini = end) {
    claims_hold();
}

static void crash_and_open(void) {
    rt_sim_crash(user.node, RT_SIM_KILL);
    user.machine = NULL;
    rt_sim_start(user.node);
    while (!user.machine) cr_assert(rt_sim_step(user.sim));
    open_folder();
}

Test(folder, the_upload_of_a_dead_process_is_found_and_removed, .init = begin_sim, .fini = end) {
    cr_assert_eq(user_put(&user, "a/x", 2 * PART + 1, MIB, USER_LEAVES), RT_OK);
    cr_assert_eq(user_put(&user, "a/xy", 100, 100, USER_ENDS), RT_OK);
    crash_and_open();
    cr_assert_eq(user_list(&user, "a/", true), RT_OK, "%s", user.why.text);
    cr_assert_eq(user.key_count, 1);
    cr_expect_str_eq(user.keys[0], "a/x");
    cr_expect_gt(user.entries[0].modified_ms, 0);
    cr_expect_eq(user_delete(&user, "a/x", true), RT_OK, "%s", user.why.text);
    cr_assert_eq(user_list(&user, "a/", true), RT_OK);
    cr_expect_eq(user.key_count, 0);
    cr_expect(user_has(&user, "a/xy", 100));
}

Test(folder, a_share_that_is_not_mounted_says_nothing_about_objects, .init = begin_real,
     .fini = end_real) {
    cr_assert_eq(user_put(&user, "x", 10, 10, USER_ENDS), RT_OK);
    char from[128], to[128];
    snprintf(from, sizeof(from), "%s/.objects", folder);
    snprintf(to, sizeof(to), "%s/hidden", folder);
    cr_assert_eq(rt_path_rename_now(user.machine, from, to), RT_OK);
    cr_expect_eq(user_get(&user, "y", 0, 10), RT_EUNREACHABLE);
    cr_expect_eq(user_delete(&user, "y", false), RT_EUNREACHABLE);
    cr_expect_eq(user_list(&user, NULL, false), RT_EUNREACHABLE);
    cr_expect_not_null(strstr(user.why.text, "not mounted"), "%s", user.why.text);
    // Nothing is written to the disk below the share.
    cr_expect_eq(user_put(&user, "y", 10, 10, USER_ENDS), RT_EUNREACHABLE);
    cr_assert_eq(rt_path_rename_now(user.machine, to, from), RT_OK);
    cr_expect_eq(user_put(&user, "y", 10, 10, USER_ENDS), RT_OK, "%s", user.why.text);
}

// MANY REQUESTS AT ONCE. Only some occupy a worker, since a share may hang.

enum { AT_ONCE = 7 };
static struct {
    struct rt_task task;
    struct object_get gets[AT_ONCE];
    atomic_uint ended, whole;
} many;

static void on_one(struct object_get *get, rt_err err) {
    if (!err && get->data.size == 10) atomic_fetch_add(&many.whole, 1);
    if (!err) rt_slice_drop(&get->data);
    atomic_fetch_add(&many.ended, 1);
}

static void many_begin(struct rt_task *task) {
    (void)task;
    for (unsigned i = 0; i < AT_ONCE; i++) {
        many.gets[i] = (struct object_get){.key = "x", .size = 10, .done = on_one};
        object_get(user.store, &many.gets[i]);
    }
}

Test(folder, requests_beyond_the_limit_wait_for_others, .init = begin_real, .fini = end_real) {
    const struct timespec pause = {.tv_nsec = 100000};
    cr_assert_eq(user_put(&user, "x", 10, 10, USER_ENDS), RT_OK);
    rt_task_init(&many.task, many_begin, "test");
    rt_post(rt_machine_loop(user.machine, 0), &many.task);
    while (atomic_load(&many.ended) < AT_ONCE) nanosleep(&pause, NULL);
    cr_expect_eq(atomic_load(&many.whole), AT_ONCE);
}

Test(folder, a_full_disk_is_reported_and_leaves_nothing, .init = begin_sim, .fini = end) {
    struct rt_sim_disk disk = rt_sim_disk_get(user.node);
    disk.capacity_bytes = PART;
    rt_sim_disk_set(user.node, &disk);
    cr_expect_eq(user_put(&user, "x", 3 * PART, MIB, USER_ENDS), RT_ENOSPACE, "%s", user.why.text);
    disk.capacity_bytes = 100 * (uint64_t)PART;
    rt_sim_disk_set(user.node, &disk);
    cr_assert_eq(user_list(&user, NULL, true), RT_OK, "%s", user.why.text);
    cr_expect_eq(user.key_count, 0);
    cr_expect_eq(user_put(&user, "x", 3 * PART, MIB, USER_ENDS), RT_OK, "%s", user.why.text);
    cr_expect(user_has(&user, "x", 3 * PART));
}

Test(folder, keys_that_leave_the_folder_are_refused, .init = begin_sim, .fini = end) {
    static const char *const keys[] = {"",     "/x",     "x/",       "../x",
                                       "a//b", "a/../b", ".objects", "a\nb"};
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        cr_expect_eq(user_get(&user, keys[i], 0, 10), RT_EINVAL, "%s", keys[i]);
        cr_expect_eq(user_put(&user, keys[i], 10, 10, USER_ENDS), RT_EINVAL, "%s", keys[i]);
        cr_expect_eq(user_delete(&user, keys[i], false), RT_EINVAL, "%s", keys[i]);
    }
}

Test(folder, settings_are_checked) {
    user_start_sim(&user, 1);
    struct object_store_settings settings = {.driver = "floppy"};
    cr_expect_eq(user_open(&user, &settings), RT_EUNSUPPORTED);
    cr_expect_str_eq(user.why.text, "'floppy' is not a driver for object storage");
    settings.driver = "FileSystem";
    cr_expect_eq(user_open(&user, &settings), RT_EINVAL);
    settings.folder = "mnt/x";
    cr_expect_eq(user_open(&user, &settings), RT_EINVAL);
    settings.folder = "file:///mnt/x/";
    settings.part_bytes = 1000;
    cr_expect_eq(user_open(&user, &settings), RT_EINVAL);
    settings.part_bytes = 0;
    cr_expect_eq(user_open(&user, &settings), RT_OK);
    user_stop(&user);
}

Test(folder, a_missing_folder_is_named, .init = begin_sim, .fini = end) {
    user_close(&user);
    snprintf(folder, sizeof(folder), "/absent");
    open_folder();
    cr_expect_eq(user_put(&user, "x", 10, 10, USER_ENDS), RT_EINVAL);
    cr_expect_str_eq(user.why.text, "filesystem: writing /absent/x: there is no folder /absent");
}

// A SHARE THAT HANGS: each call on it waits until `hangs` is false again.

static atomic_bool hangs;
static const struct rt_file_backend *usual_files;

static rt_err hanging_open(struct rt_machine *machine, const char *path, unsigned flags,
                           struct rt_file *file, struct rt_why *why) {
    const struct timespec pause = {.tv_nsec = 1000000};
    while (atomic_load(&hangs) && strncmp(path, folder, strlen(folder)) == 0)
        nanosleep(&pause, NULL);
    return usual_files->open(machine, path, flags, file, why);
}

static atomic_uint lists;

static rt_err counting_list(struct rt_machine *machine, const char *path,
                            struct rt_dir_listing *listing, struct rt_why *why) {
    atomic_fetch_add(&lists, 1);
    return usual_files->dir_list(machine, path, listing, why);
}

static void open_with(struct user *of, const char *path, uint64_t wait_timeout_ms) {
    const struct object_store_settings settings = {.driver = "filesystem",
                                                   .folder = path,
                                                   .part_bytes = PART,
                                                   .wait_timeout_ms = wait_timeout_ms};
    cr_assert_eq(user_open(of, &settings), RT_OK, "%s", of->why.text);
}

static void begin_hanging(void) {
    static struct rt_file_backend files;
    static struct rt_backend backend;
    const struct rt_real_options options = {.loop_count = 2, .worker_count = 2};
    snprintf(folder, sizeof(folder), "/tmp/geminga-objects-XXXXXX");
    cr_assert_not_null(mkdtemp(folder));
    cr_assert_eq(rt_real_open(&options, &user.machine, &user.why), RT_OK);
    backend = *user.machine->backend;
    usual_files = backend.files;
    files = *usual_files;
    files.open = hanging_open;
    files.dir_list = counting_list;
    backend.files = &files;
    user.machine->backend = &backend;
    rt_real_start(user.machine);
}

Test(folder, a_share_that_hangs_stops_neither_its_store_nor_others, .init = begin_hanging,
     .fini = end_real) {
    char path[] = "/tmp/geminga-objects-other-XXXXXX";
    static struct user other;
    open_folder();
    cr_assert_eq(user_put(&user, "a", 100, 100, USER_ENDS), RT_OK, "%s", user.why.text);
    user_close(&user);
    open_with(&user, folder, 50);
    atomic_store(&hangs, true);
    for (unsigned i = 0; i < 4; i++) {
        cr_expect_eq(user_get(&user, "a", 0, 100), RT_EUNREACHABLE);
        cr_expect(strstr(user.why.text, "does not answer"), "%s", user.why.text);
    }
    cr_assert_not_null(mkdtemp(path));
    other.machine = user.machine;
    open_with(&other, path, 30000);
    for (unsigned i = 0; i < 4; i++)  // more than there are workers
        cr_expect_eq(user_put(&other, "b", 100, 100, USER_ENDS), RT_OK, "%s", other.why.text);
    user_close(&other);
    cr_expect_eq(rt_path_remove_tree_now(user.machine, path), RT_OK);
    user_close(&user);  // while its threads hang
    open_with(&user, folder, 50);
    atomic_store(&hangs, false);
    while (user_get(&user, "a", 0, 100)) continue;
    cr_expect(user_has(&user, "a", 100));
}

// Reading the folder takes longer than a request may if it has many files.
Test(folder, an_unfinished_upload_is_deleted_without_reading_the_folder, .init = begin_hanging,
     .fini = end_real) {
    char path[128];
    open_folder();
    cr_assert_eq(user_put(&user, "a", 100, 100, USER_ENDS), RT_OK, "%s", user.why.text);
    snprintf(path, sizeof(path), "%s/.a.unfinished", folder);
    FILE *unfinished = fopen(path, "w");
    cr_assert_not_null(unfinished);
    cr_assert_eq(fclose(unfinished), 0);
    cr_assert_eq(user_list(&user, "", true), RT_OK);
    cr_assert_eq(user.key_count, 1);
    atomic_store(&lists, 0);
    cr_expect_eq(user_delete(&user, "a", true), RT_OK, "%s", user.why.text);
    cr_expect_eq(atomic_load(&lists), 0);
    cr_assert_eq(user_list(&user, "", true), RT_OK);
    cr_expect_eq(user.key_count, 0);
}

// A SHARE THAT COMES AND GOES between any two calls of one request.

enum { SCRIPT_CALLS = 7 };
static struct {
    unsigned script;  // a bit for each of the next calls; 1: the share is not mounted
    bool is_away, leaves_mount_point;
    void (*before_rename)(struct rt_machine *machine);  // called once
} share;

static void share_step(struct rt_machine *machine) {
    bool is_away = share.script & 1;
    share.script >>= 1;
    if (is_away == share.is_away) return;
    share.is_away = is_away;
    if (is_away) cr_assert_eq(usual_files->rename(machine, "/mnt", "/away"), RT_OK);
    if (is_away && share.leaves_mount_point)
        cr_assert_eq(usual_files->dir_create(machine, "/mnt", NULL), RT_OK);
    if (is_away) return;
    static unsigned count;
    char below[32];
    snprintf(below, sizeof(below), "/below%u", count++);
    cr_assert_eq(usual_files->rename(machine, "/mnt", below),
                 share.leaves_mount_point ? RT_OK : RT_ENOTFOUND);
    cr_assert_eq(usual_files->rename(machine, "/away", "/mnt"), RT_OK);
}

static rt_err shaky_open(struct rt_machine *machine, const char *path, unsigned flags,
                         struct rt_file *file, struct rt_why *why) {
    share_step(machine);
    return usual_files->open(machine, path, flags, file, why);
}

static rt_err shaky_list(struct rt_machine *machine, const char *path,
                         struct rt_dir_listing *listing, struct rt_why *why) {
    share_step(machine);
    return usual_files->dir_list(machine, path, listing, why);
}

static rt_err shaky_remove(struct rt_machine *machine, const char *path) {
    share_step(machine);
    return usual_files->remove(machine, path);
}

static rt_err shaky_exists(struct rt_machine *machine, const char *path, bool *exists) {
    share_step(machine);
    return usual_files->exists(machine, path, exists);
}

static rt_err shaky_look(struct rt_machine *machine, struct rt_dir_look *look) {
    share_step(machine);
    return usual_files->look(machine, look);
}

static rt_err shaky_rename(struct rt_machine *machine, const char *from, const char *to) {
    void (*before)(struct rt_machine * machine) = share.before_rename;
    share.before_rename = NULL;
    if (before) before(machine);
    share_step(machine);
    return usual_files->rename(machine, from, to);
}

static void begin_shaky(void) {
    static struct rt_file_backend files;
    static struct rt_backend backend;
    snprintf(folder, sizeof(folder), "/mnt");
    user_start_sim(&user, 1);
    backend = *user.machine->backend;
    usual_files = backend.files;
    files = *usual_files;
    files.open = shaky_open;
    files.dir_list = shaky_list;
    files.remove = shaky_remove;
    files.exists = shaky_exists;
    files.look = shaky_look;
    files.rename = shaky_rename;
    backend.files = &files;
    user.machine->backend = &backend;
    open_with(&user, folder, 60000);
    cr_assert_eq(user_put(&user, "x", 10, 10, USER_ENDS), RT_OK);
}

// The share is back before the store's timeout expires, so each operation has to succeed.
static void with_each_script(void (*check)(unsigned script)) {
    for (unsigned i = 0; i < 2u << SCRIPT_CALLS; i++) {
        share.leaves_mount_point = i & 1;
        check(i >> 1);
        share.script = 0;
        cr_assert_eq(user_get(&user, "absent", 0, 10), RT_ENOTFOUND);
    }
}

static void read_check(unsigned script) {
    share.script = script;
    cr_assert_eq(user_get(&user, "x", 0, 10), RT_OK, "%x: %s", script, user.why.text);
    cr_assert_str_eq(user.field, "data", "%x: no metadata", script);
}

Test(shaky_share, hides_neither_an_object_nor_its_metadata, .init = begin_shaky, .fini = end) {
    with_each_script(read_check);
}

static void list_check(unsigned script) {
    share.script = script;
    cr_assert_eq(user_list(&user, NULL, false), RT_OK, "%x: %s", script, user.why.text);
    cr_assert_eq(user.key_count, 2, "%x", script);
    cr_assert(user.entries[0].modified_ms && user.entries[1].modified_ms, "%x", script);
}

Test(shaky_share, is_listed_whole, .init = begin_shaky, .fini = end) {
    cr_assert_eq(user_put(&user, "a/y", 10, 10, USER_ENDS), RT_OK);
    with_each_script(list_check);
}

static void delete_check(unsigned script) {
    static const char *const paths[] = {"/mnt/y", "/mnt/.y.metadata", "/mnt/.y.unfinished"};
    struct rt_file *file;
    cr_assert_eq(user_put(&user, "y", 10, 10, USER_ENDS), RT_OK);
    cr_assert_eq(
        rt_file_open_now(user.machine, paths[2], RT_FILE_WRITE | RT_FILE_CREATE, &file, NULL),
        RT_OK);
    rt_file_close_now(file);
    share.script = script;
    cr_assert_eq(user_delete(&user, "y", true), RT_OK, "%x: %s", script, user.why.text);
    share.script = 0;
    for (size_t i = 0; i < 3; i++) {
        bool exists;
        cr_assert_eq(rt_path_exists_now(user.machine, paths[i], &exists), RT_OK);
        cr_assert_not(exists, "%x: %s", script, paths[i]);
    }
}

Test(shaky_share, keeps_no_file_of_a_deleted_object, .init = begin_shaky, .fini = end) {
    with_each_script(delete_check);
}

static void write_check(unsigned script) {
    share.script = script;
    cr_assert_eq(user_put(&user, "y", 10, 10, USER_ENDS), RT_OK, "%x: %s", script, user.why.text);
    share.script = 0;
    cr_assert_eq(user_get(&user, "y", 0, 10), RT_OK, "%x", script);
    cr_assert_str_eq(user.field, "data", "%x: no metadata", script);
    cr_assert_eq(user_delete(&user, "y", true), RT_OK);
}

Test(shaky_share, gets_each_written_object_with_its_metadata, .init = begin_shaky, .fini = end) {
    with_each_script(write_check);
}

// A claim is read and then written, also by a store that takes any mark.
Test(shaky_share, gets_no_mark_on_its_mount_point_after_a_read, .init = begin_shaky, .fini = end) {
    static const char *const keys[] = {"x", "absent"};
    share.leaves_mount_point = true;
    for (size_t i = 0; i < 2; i++) {
        user_close(&user);
        open_with(&user, folder, 1);
        share.script = 0;
        cr_assert_eq(user_get(&user, keys[i], 0, 10), i ? RT_ENOTFOUND : RT_OK);
        share.script = ~0u;
        cr_expect_eq(user_put(&user, "y", 10, 10, USER_ENDS), RT_EUNREACHABLE);
        cr_expect_eq(user_get(&user, "x", 0, 10), RT_EUNREACHABLE);
    }
}

static void other_writer_ends(struct rt_machine *machine) {
    cr_assert_eq(usual_files->rename(machine, "/mnt/.x.unfinished", "/mnt/x"), RT_OK);
}

// All loops and brokers renew the one claim of their cluster.
Test(folder, two_writers_of_one_object_both_succeed, .init = begin_shaky, .fini = end) {
    share.before_rename = other_writer_ends;
    cr_expect_eq(user_put(&user, "x", 20, 20, USER_ENDS), RT_OK, "%s", user.why.text);
    cr_expect(user_has(&user, "x", 20));
}
