// Backs up, restores or erases the directories of a stopped server. The backup is on the same disk.
#include <string.h>

#include "runtime/file.h"
#include "tests/sim/system/system.h"

enum { PATH_SIZE = 256, PIECE_SIZE = 16384 };

static void must(rt_err err) {
    if (err) rule_broken("servers start", "a disk job has failed: %s", rt_err_name(err));
}

// Zeroes are left out, since most of a journal is unused.
static void file_copy(struct rt_machine *machine, const char *from, const char *to, uint64_t size) {
    static const uint8_t zeroes[PIECE_SIZE];
    static uint8_t piece[PIECE_SIZE];
    struct rt_file *in = NULL, *out = NULL;
    struct rt_why why = {{0}};
    must(rt_file_open_now(machine, from, RT_FILE_READ, &in, &why));
    must(rt_file_open_now(machine, to, RT_FILE_WRITE | RT_FILE_CREATE, &out, &why));
    must(rt_file_truncate_now(out, size));
    for (uint64_t at = 0; at < size; at += PIECE_SIZE) {
        size_t got = 0;
        must(rt_file_read_now(in, at, piece, PIECE_SIZE, &got));
        if (memcmp(piece, zeroes, got) != 0) must(rt_file_write_now(out, at, RT_BYTES(piece, got)));
    }
    must(rt_file_sync_now(out));
    rt_file_close_now(in);
    rt_file_close_now(out);
}

// NOLINTNEXTLINE(misc-no-recursion): as deep as the directories of a server
static void tree_copy(struct rt_machine *machine, const char *from, const char *to) {
    struct rt_dir_listing listing = {0};
    struct rt_why why = {{0}};
    char source[PATH_SIZE], target[PATH_SIZE];
    rt_err err = rt_dir_list_now(machine, from, &listing, &why);
    if (err == RT_ENOTFOUND) return;
    must(err);
    must(rt_dir_create_now(machine, to, &why));
    for (size_t i = 0; i < listing.count; i++) {
        const struct rt_dir_entry *entry = &listing.entries[i];
        snprintf(source, sizeof(source), "%.120s/%.120s", from, entry->name);
        snprintf(target, sizeof(target), "%.120s/%.120s", to, entry->name);
        if (entry->is_dir)
            tree_copy(machine, source, target);
        else
            file_copy(machine, source, target, entry->size);
    }
    must(rt_dir_sync_now(machine, to));
    rt_dir_listing_fini(&listing);
}

// `from` NULL: only removes.
void disk_directories_copy(struct rt_machine *machine, const char *from, const char *to) {
    static const char *const directories[] = {"data", "j", "d"};
    char source[PATH_SIZE], target[PATH_SIZE];
    for (unsigned i = 0; i < COUNT_OF(directories); i++) {
        snprintf(source, sizeof(source), "%s%s", from ? from : "", directories[i]);
        snprintf(target, sizeof(target), "%s%s", to, directories[i]);
        must(rt_path_remove_tree_now(machine, target));
        if (from) tree_copy(machine, source, target);
    }
    must(rt_dir_sync_now(machine, "/"));
}

void disk_job_run(struct rt_machine *machine, enum disk_job job) {
    if (job == DISKS_BACK_UP) return disk_directories_copy(machine, "", "backup-");
    if (job == DISKS_BACK_UP_2) return disk_directories_copy(machine, "", "second-");
    if (job == DISKS_RESTORE_2) return disk_directories_copy(machine, "second-", "");
    disk_directories_copy(machine, job == DISKS_RESTORE ? "backup-" : NULL, "");
}
