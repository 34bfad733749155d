// Damages the files of a server. That is planned while the server is down, and done when it boots.
#include <assert.h>
#include <string.h>

#include "runtime/file.h"
#include "tests/sim/system/system.h"

enum { PATH_SIZE = 256, FILES_MAX = 512, BLOCK_SIZE = 512, NEWEST_SIZE = 16384 };
enum { HARMS_MAX = STEPS_MAX * 2 };
#define KEPT "kept-"  // before the name of a directory: its copy of an earlier time

static struct victim {
    struct rt_sim_node *node;
    struct {
        enum disk_harm harm;
        unsigned number;
    } planned[HARMS_MAX];
    unsigned count, done;
    uint64_t failing_call;
} victims[REGIONS * 2];

static struct victim *victim_find(const struct rt_sim_node *node) {
    for (struct victim *victim = victims; victim < victims + COUNT_OF(victims); victim++) {
        if (victim->node == node) return victim;
    }
    return NULL;
}

static struct victim *victim_of(struct rt_sim_node *node) {
    struct victim *victim = victim_find(node) ? victim_find(node) : victim_find(NULL);
    assert(victim);
    victim->node = node;
    return victim;
}

static void must(rt_err err) {
    if (err) rule_broken("servers start", "the damage cannot be done: %s", rt_err_name(err));
}

// CHOOSING A FILE

static struct {
    char paths[FILES_MAX][PATH_SIZE];
    unsigned count;
} files;

// NOLINTNEXTLINE(misc-no-recursion): as deep as the directories of a server
static void files_list(struct rt_machine *machine, const char *directory, uint64_t size_min) {
    struct rt_dir_listing listing = {0};
    struct rt_why why = {{0}};
    char path[PATH_SIZE];
    if (rt_dir_list_now(machine, directory, &listing, &why)) return;
    for (size_t i = 0; i < listing.count && files.count < FILES_MAX; i++) {
        snprintf(path, sizeof(path), "%.120s/%.120s", directory, listing.entries[i].name);
        if (listing.entries[i].is_dir)
            files_list(machine, path, size_min);
        else if (listing.entries[i].size >= size_min)
            memcpy(files.paths[files.count++], path, sizeof(path));
    }
    rt_dir_listing_fini(&listing);
}

// Prefers journals and logs, although they are few among the files. NULL: there is no file.
static const char *file_choose(struct rt_machine *machine, struct rt_random *random) {
    uint64_t size_min = rt_random_below(random, 3) ? 2 * BLOCK_SIZE : 1;
    files.count = 0;
    files_list(machine, "data", size_min);
    files_list(machine, rt_random_below(random, 2) ? "j" : "d", size_min);
    return files.count ? files.paths[rt_random_below(random, files.count)] : NULL;
}

// Empty if the file does not exist.
static struct rt_buf content_read(struct rt_machine *machine, const char *path) {
    struct rt_buf content = {0};
    struct rt_why why = {{0}};
    struct rt_file *file = NULL;
    uint8_t piece[16384];
    rt_err err = rt_file_open_now(machine, path, RT_FILE_READ, &file, &why);
    if (err == RT_ENOTFOUND) return content;
    must(err);
    for (size_t got = 1; got; rt_buf_append(&content, RT_BYTES(piece, got)))
        must(rt_file_read_now(file, content.size, piece, sizeof(piece), &got));
    rt_file_close_now(file);
    return content;
}

// Journals and logs are allocated in advance, and their zeroed end is of no use to anybody.
static size_t used_size(const struct rt_buf *content) {
    size_t size = content->size;
    while (size > 1 && !content->data[size - 1]) size--;
    return size;
}

// DAMAGE

static void bytes_write(struct rt_machine *machine, const char *path, size_t at,
                        struct rt_bytes bytes, size_t file_size) {
    struct rt_file *file = NULL;
    struct rt_why why = {{0}};
    must(rt_file_open_now(machine, path, RT_FILE_WRITE, &file, &why));
    if (bytes.size) must(rt_file_write_now(file, at, bytes));
    must(rt_file_truncate_now(file, file_size));
    must(rt_file_sync_now(file));
    rt_file_close_now(file);
}

static void file_damage(struct rt_machine *machine, const char *path, struct rt_random *random) {
    enum { FLIP, ZERO_BLOCK, ZERO_END, CUT, REMOVE, KINDS };
    static const char *const names[KINDS] = {"a flipped bit", "a zeroed block", "a zeroed end",
                                             "a cut", "its removal"};
    struct rt_buf content = content_read(machine, path);
    size_t used = used_size(&content), at = rt_random_below(random, used), size = 0;
    uint64_t kind = rt_random_below(random, KINDS);
    // The newest bytes are those that a server most easily takes for a torn write.
    if (rt_random_below(random, 2)) at = used - 1 - (used - 1 - at) % NEWEST_SIZE;
    trace("DAMAGE to %s: %s, at %zu of %zu bytes", path, names[kind], at, used);
    if (kind == FLIP) {
        content.data[at] ^= (uint8_t)(1U << rt_random_below(random, 8));
        size = 1;
    } else if (kind == ZERO_BLOCK || kind == ZERO_END) {
        if (kind == ZERO_BLOCK) at -= at % BLOCK_SIZE;
        size = kind == ZERO_BLOCK && used - at > BLOCK_SIZE ? BLOCK_SIZE : used - at;
        memset(content.data + at, 0, size);
    }
    if (kind == REMOVE)
        must(rt_path_remove_now(machine, path));
    else
        bytes_write(machine, path, at, RT_BYTES(content.data + at, size),
                    kind == CUT ? at : content.size);
    rt_buf_fini(&content);
}

// Gives one of the blocks that have changed its former content.
static void write_lose(struct rt_machine *machine, const char *path, struct rt_buf *former,
                       struct rt_random *random) {
    struct rt_buf content = content_read(machine, path);
    size_t chosen = SIZE_MAX, chosen_size = 0, changed = 0;
    while (former->size < content.size) rt_buf_append(former, RT_BYTES("", 1));
    for (size_t at = 0; at < content.size; at += BLOCK_SIZE) {
        size_t size = content.size - at < BLOCK_SIZE ? content.size - at : BLOCK_SIZE;
        if (memcmp(content.data + at, former->data + at, size) == 0) continue;
        if (rt_random_below(random, ++changed)) continue;
        chosen = at;
        chosen_size = size;
    }
    if (changed) {
        trace("DAMAGE to %s: a lost write at %zu", path, chosen);
        bytes_write(machine, path, chosen, RT_BYTES(former->data + chosen, chosen_size),
                    content.size);
    }
    rt_buf_fini(&content);
}

static void file_fall_back(struct rt_machine *machine, const char *path, enum disk_harm harm,
                           struct rt_random *random) {
    char kept[PATH_SIZE + sizeof(KEPT)];
    snprintf(kept, sizeof(kept), KEPT "%s", path);
    struct rt_buf former = content_read(machine, kept);
    if (harm == HARM_LOST_WRITE) {
        write_lose(machine, path, &former, random);
    } else {
        trace("DAMAGE to %s: an older version of %zu bytes", path, former.size);
        bytes_write(machine, path, 0, rt_buf_bytes(&former), former.size);
    }
    rt_buf_fini(&former);
}

// A bookie that has lost both copies of a cookie rightly refuses to start, as BookKeeper's does
// with its only one. So each run spares one of the two, and a cookie that has no copy, as during a
// first start.
static bool is_spared(struct rt_machine *machine, const char *path) {
    const char *name = strrchr(path, '/');
    if (strcmp(name, run.plan->seed % 2 ? "/VERSION" : "/VERSION.copy") == 0) return true;
    if (strcmp(name, "/VERSION") != 0) return false;
    char copy[PATH_SIZE + sizeof(".copy")];
    snprintf(copy, sizeof(copy), "%s.copy", path);
    struct rt_buf content = content_read(machine, copy);
    const bool is_alone = content.size == 0;
    rt_buf_fini(&content);
    if (is_alone) trace("%s has no copy yet, and is not damaged", path);
    return is_alone;
}

static void harm_do(struct rt_machine *machine, enum disk_harm harm, unsigned number) {
    struct rt_random random;
    rt_random_split(&random, run.plan->seed * 1000 + number, "damage");
    if (harm == HARM_KEEP_FILES) return disk_directories_copy(machine, "", KEPT);
    if (harm == HARM_WIPE) return disk_job_run(machine, DISKS_ERASE);
    const char *path = file_choose(machine, &random);
    if (!path || is_spared(machine, path)) return;
    if (harm == HARM_FILE)
        file_damage(machine, path, &random);
    else
        file_fall_back(machine, path, harm, &random);
}

void disk_harm_plan(struct rt_sim_node *node, enum disk_harm harm, unsigned number) {
    struct victim *victim = victim_of(node);
    assert(victim->count < HARMS_MAX);
    victim->planned[victim->count].harm = harm;
    victim->planned[victim->count++].number = number;
}

void disk_boot(struct rt_machine *machine, struct rt_sim_node *node) {
    struct victim *victim = victim_find(node);
    if (!victim || victim->done == victim->count) return;
    disk_call_fail(node, 0);
    for (; victim->done < victim->count; victim->done++) {
        harm_do(machine, victim->planned[victim->done].harm, victim->planned[victim->done].number);
        run.verdict->damages += victim->planned[victim->done].harm != HARM_KEEP_FILES;
    }
}

// FAILED CALLS

void disk_call_fail(struct rt_sim_node *node, unsigned number) {
    struct victim *victim = victim_of(node);
    victim->failing_call = number ? rt_sim_disk_calls(node, RT_EIO) + number : 0;
    rt_sim_disk_fail_call(node, victim->failing_call, RT_EIO);
}

bool disk_has_failed_call(const struct rt_sim_node *node) {
    const struct victim *victim = victim_find(node);
    return victim && victim->failing_call && rt_sim_disk_failed_call(node);
}

bool disk_had_fault(const struct rt_sim_node *node) {
    return victim_find(node) != NULL;
}
