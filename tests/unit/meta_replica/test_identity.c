// Data directories that belong to another node, are damaged or full: the error names the cause, and
// the files stay unchanged.
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "runtime/digest/crc32c.h"
#include "runtime/file.h"
#include "runtime/mem.h"
#include "tests/unit/meta_replica/stage.h"

enum { SEED = 5, PATH_SIZE = 512 };

// DIRECTORIES

// Returns a digest of the names and contents of all files except the lock.
static uint32_t tree_digest(struct rt_machine *machine, const char *path, uint32_t crc) {
    struct rt_dir_listing listing;
    struct rt_why why;
    cr_assert_eq(rt_dir_list_now(machine, path, &listing, &why), RT_OK, "%s", why.text);
    for (size_t i = 0; i < listing.count; i++) {
        char below[PATH_SIZE];
        const struct rt_dir_entry *entry = &listing.entries[i];
        if (strcmp(entry->name, "LOCK") == 0) continue;
        snprintf(below, sizeof(below), "%s/%s", path, entry->name);
        crc = rt_crc32c(crc, rt_bytes_of(below));
        if (entry->is_dir) {
            crc = tree_digest(machine, below, crc);
            continue;
        }
        struct rt_file *file;
        uint8_t *bytes = rt_alloc((size_t)entry->size + 1);
        size_t size = 0;
        cr_assert_eq(rt_file_open_now(machine, below, RT_FILE_READ, &file, &why), RT_OK);
        cr_assert_eq(rt_file_read_now(file, 0, bytes, (size_t)entry->size, &size), RT_OK);
        rt_file_close_now(file);
        crc = rt_crc32c(crc, RT_BYTES(bytes, size));
        rt_free(bytes);
    }
    rt_dir_listing_fini(&listing);
    return crc;
}

static void digest_piece(struct stage_node *node, void *argument) {
    *(uint32_t *)argument = tree_digest(node->machine, "data", 0);
}

static uint32_t digest_of(struct stage_node *node) {
    uint32_t crc = 0;
    stage_run(node, digest_piece, &crc);
    return crc;
}

struct writing {
    const char *path, *text;
};

static void write_piece(struct stage_node *node, void *argument) {
    const struct writing *writing = argument;
    unsigned flags = RT_FILE_WRITE | RT_FILE_CREATE | RT_FILE_EXISTING;
    struct rt_file *file;
    struct rt_why why;
    cr_assert_eq(rt_file_open_now(node->machine, writing->path, flags, &file, &why), RT_OK);
    cr_assert_eq(rt_file_truncate_now(file, 0), RT_OK);
    cr_assert_eq(rt_file_write_now(file, 0, rt_bytes_of(writing->text)), RT_OK);
    cr_assert_eq(rt_file_sync_now(file), RT_OK);
    rt_file_close_now(file);
}

static void file_write(struct stage_node *node, const char *path, const char *text) {
    struct writing writing = {path, text};
    stage_run(node, write_piece, &writing);
}

static void open_piece(struct stage_node *node, void *argument) {
    (void)argument;
    node->why = (struct rt_why){{0}};
    node->open_err = meta_replica_open_now(node->machine, rt_machine_loop(node->machine, 0),
                                           &node->options, &node->replica, &node->why);
}

// Opens the replica in the running process with the current options.
static rt_err open_again(struct stage_node *node) {
    stage_run(node, open_piece, NULL);
    return node->open_err;
}

// Checks that each attempt is refused with the same message and leaves nothing open or allocated.
static void check_refused(struct stage *stage, struct stage_node *node, rt_err err,
                          const char *text) {
    size_t bytes = 0;
    for (unsigned i = 0; i < 8; i++) {
        cr_assert_eq(open_again(node), err, "%s", node->why.text);
        cr_assert_null(node->replica);
        cr_assert_str_eq(node->why.text, text);
        stage_pass(stage, 3000);
        if (i == 2) bytes = stage_heap_bytes(node);
        if (i > 2) cr_assert_leq(stage_heap_bytes(node), bytes + 1024, "try %u", i);
    }
}

// Checks that the node has all its data after a restart with its own options.
static void check_goes_on(struct stage *stage, struct stage_node *node) {
    stage_crash(stage, 1, RT_SIM_POWER_LOSS);
    stage_start(stage, 1);
    cr_assert_eq(node->open_err, RT_OK, "%s", node->why.text);
    cr_assert_eq(stage_leader(stage), 1);
    cr_assert_not_null(stage_find(node, "/a19"));
}

// Opens a node that runs alone, and writes some data.
static struct stage_node *open_alone(struct stage *stage) {
    stage_open(stage, 1, 1, SEED);
    stage->nodes[0].options.member_count = 0;
    stage_start_all(stage);
    stage_session(stage, stage_leader(stage), 77, 30000);
    stage_fill(&stage->nodes[0], "a", 20);
    return &stage->nodes[0];
}

// IDENTITY

Test(meta_replica_identity, data_of_another_node_is_refused) {
    struct stage stage;
    struct stage_node *node = open_alone(&stage);
    stage_shut(&stage, 1);
    node->options.node_id = 2;
    uint32_t before = digest_of(node);
    check_refused(&stage, node, RT_ECORRUPT,
                  "data belongs to node 1, but this is node 2; correct dataDir or myid");
    cr_assert_eq(digest_of(node), before);
    node->options.node_id = 1;
    check_goes_on(&stage, node);
    stage_close(&stage);
}

Test(meta_replica_identity, damaged_identity_file_is_restored_from_the_hard_state_or_refused) {
    struct stage stage;
    struct stage_node *node = open_alone(&stage);
    stage_shut(&stage, 1);
    file_write(node, "data/IDENTITY", "geminga-meta 1");
    check_goes_on(&stage, node);
    stage_shut(&stage, 1);
    file_write(node, "data/log/hard_state", "");
    file_write(node, "data/IDENTITY",
               "geminga-meta 1 cluster=0000000000000001 node=1 crc=00000000");
    const char *refusal =
        "data: IDENTITY and the hard state are damaged. Restore a backup, or empty "
        "the directory to begin without topics and ledgers";
    check_refused(&stage, node, RT_ECORRUPT, refusal);
    file_write(node, "data/IDENTITY", "");
    check_refused(&stage, node, RT_ECORRUPT, refusal);
    stage_close(&stage);
}

Test(meta_replica_identity, log_of_another_cluster_is_refused) {
    struct stage stage;
    struct stage_node *node = open_alone(&stage);
    stage_shut(&stage, 1);
    char line[128];
    int size = snprintf(line, sizeof(line), "geminga-meta 1 cluster=0000000000000001 node=1 ");
    uint32_t crc = rt_crc32c(0, RT_BYTES(line, (size_t)size));
    snprintf(line + size, sizeof(line) - (size_t)size, "crc=%08x\n", crc);
    file_write(node, "data/IDENTITY", line);
    uint32_t before = digest_of(node);
    cr_assert_eq(open_again(node), RT_ECORRUPT);
    cr_assert_not_null(strstr(node->why.text, "belongs to node 1 of cluster "), "%s",
                       node->why.text);
    stage_pass(&stage, 1000);
    cr_assert_eq(digest_of(node), before);
    stage_close(&stage);
}

// FAILURES DURING THE START

Test(meta_replica_identity, unusable_peer_port_is_named_in_the_error_and_everything_is_closed) {
    struct stage stage;
    struct stage_node *node = open_alone(&stage);
    stage_shut(&stage, 1);
    node->options.peer_listen = "tcp://nowhere:2888";
    uint32_t before = digest_of(node);
    cr_assert_neq(open_again(node), RT_OK);
    cr_assert_not_null(strstr(node->why.text, "peer port"), "%s", node->why.text);
    cr_assert_not_null(strstr(node->why.text, "nowhere:2888"), "%s", node->why.text);
    char text[sizeof(node->why.text)];
    snprintf(text, sizeof(text), "%s", node->why.text);
    check_refused(&stage, node, node->open_err, text);
    cr_assert_eq(digest_of(node), before);
    node->options.peer_listen = NULL;
    check_goes_on(&stage, node);
    stage_close(&stage);
}

static void replace_piece(struct stage_node *node, void *argument) {
    cr_assert_eq(rt_path_remove_tree_now(node->machine, argument), RT_OK);
}

// The log is already open and locked when the server finds that data/snapshots is no directory.
Test(meta_replica_identity, log_is_closed_if_the_snapshots_cannot_be_read) {
    struct stage stage;
    struct stage_node *node = open_alone(&stage);
    stage_shut(&stage, 1);
    stage_run(node, replace_piece, (void *)(uintptr_t) "data/snapshots");
    file_write(node, "data/snapshots", "no directory");
    cr_assert_neq(open_again(node), RT_OK);
    char text[sizeof(node->why.text)];
    snprintf(text, sizeof(text), "%s", node->why.text);
    cr_assert_not_null(strstr(text, "snapshots"), "%s", text);
    stage_pass(&stage, 1000);
    check_refused(&stage, node, node->open_err, text);
    stage_run(node, replace_piece, (void *)(uintptr_t) "data/snapshots");
    check_goes_on(&stage, node);
    stage_close(&stage);
}

// DAMAGE

static void damage_piece(struct stage_node *node, void *argument) {
    struct rt_dir_listing listing;
    struct rt_why why;
    struct rt_file *file;
    char path[PATH_SIZE] = "";
    uint8_t page[4096];
    (void)argument;
    cr_assert_eq(rt_dir_list_now(node->machine, "data/log", &listing, &why), RT_OK);
    for (size_t i = 0; i < listing.count && !path[0]; i++) {
        if (strstr(listing.entries[i].name, ".log"))
            snprintf(path, sizeof(path), "data/log/%s", listing.entries[i].name);
    }
    rt_dir_listing_fini(&listing);
    cr_assert_eq(rt_file_open_now(node->machine, path, RT_FILE_READ | RT_FILE_WRITE, &file, &why),
                 RT_OK);
    size_t size = 0;
    const uint64_t offset = 10 * sizeof(page);  // a page of a batch in the middle of the log
    cr_assert_eq(rt_file_read_now(file, offset, page, sizeof(page), &size), RT_OK);
    cr_assert_eq(size, sizeof(page));
    page[60] ^= 0x10;
    cr_assert_eq(rt_file_write_now(file, offset, RT_BYTES(page, size)), RT_OK);
    cr_assert_eq(rt_file_sync_now(file), RT_OK);
    rt_file_close_now(file);
}

Test(meta_replica_identity, single_server_refuses_a_log_that_is_damaged_in_the_middle) {
    struct stage stage;
    struct stage_node *node = open_alone(&stage);
    stage_fill(node, "b", 20);
    stage_shut(&stage, 1);
    stage_run(node, damage_piece, NULL);
    stage_run(node, replace_piece, (void *)(uintptr_t) "data/store");  // it has all entries
    cr_assert_eq(open_again(node), RT_ECORRUPT);                       // makes an empty store
    stage_pass(&stage, 1000);
    uint32_t before = digest_of(node);
    for (unsigned i = 0; i < 3; i++) {
        cr_assert_eq(open_again(node), RT_ECORRUPT);
        cr_assert_not_null(strstr(node->why.text, "log: opening the log in data/log: entry "), "%s",
                           node->why.text);
        cr_assert_not_null(strstr(node->why.text, "does not verify in data/log/"), "%s",
                           node->why.text);
        cr_assert_not_null(strstr(node->why.text, "acknowledged entries are lost"), "%s",
                           node->why.text);
        stage_pass(&stage, 1000);
    }
    cr_assert_eq(digest_of(node), before);
    stage_close(&stage);
}

Test(meta_replica_identity, log_damaged_in_the_middle_is_repaired_from_peers) {
    struct stage stage;
    stage_open(&stage, 3, 3, SEED);
    stage_start_all(&stage);
    stage_session(&stage, stage_leader(&stage), 77, 30000);
    struct stage_node *node = stage_node(&stage, 2);
    stage_fill(node, "a", 40);
    stage_agree(&stage);
    stage_shut(&stage, 2);
    stage_run(node, damage_piece, NULL);
    cr_assert_eq(open_again(node), RT_OK, "%s", node->why.text);
    stage_crash(&stage, 2, RT_SIM_KILL);
    stage_start(&stage, 2);
    stage_fill(stage_node(&stage, 1), "b", 10);
    stage_agree(&stage);
    cr_assert_not_null(stage_find(node, "/a39"));
    cr_assert_not_null(stage_find(node, "/b9"));
    stage_close(&stage);
}

// A FULL DISK

static void disk_size(struct stage_node *node, uint64_t bytes) {
    struct rt_sim_disk disk = rt_sim_disk_get(node->sim_node);
    disk.capacity_bytes = bytes;
    rt_sim_disk_set(node->sim_node, &disk);
}

// Creates znodes of 1 MiB through `asked` until the disk of `victim` is full.
static void fill_disk(struct stage *stage, struct stage_node *asked, struct stage_node *victim) {
    const size_t size = 1 << 20;
    uint8_t *data = rt_alloc_zero(1, size);
    for (unsigned i = 0; i < 100 && !victim->has_failed; i++) {
        char path[16];
        struct rt_buf payload = {0};
        rt_err err;
        snprintf(path, sizeof(path), "/full%u", i);
        struct meta_command command = stage_create(stage, path, RT_BYTES(data, size), 0, &payload);
        stage_submit(asked, &command, &err);
        rt_buf_fini(&payload);
        stage_pass(stage, 200);
    }
    rt_free(data);
    stage_pass(stage, 1000);
}

static void space_piece(struct stage_node *node, void *argument) {
    cr_assert_eq(rt_dir_space_now(node->machine, "data", argument), RT_OK);
}

static void disk_fill_up(struct stage_node *node) {
    struct rt_disk_space space;
    stage_run(node, space_piece, &space);
    disk_size(node, space.total_bytes - space.free_bytes);
}

// The writes take more space than the log has allocated and the reserve holds.
Test(meta_replica_identity, server_starts_on_a_full_disk_and_goes_on_writing) {
    struct stage stage;
    struct stage_node *node = open_alone(&stage);
    stage_pass(&stage, 2000);
    disk_fill_up(node);
    stage_crash(&stage, 1, RT_SIM_KILL);
    stage_start(&stage, 1);
    cr_assert_eq(node->open_err, RT_OK, "%s", node->why.text);
    stage_session(&stage, stage_leader(&stage), 78, 600000);
    for (unsigned i = 0; i < 10000; i++) {
        cr_assert_eq(stage_created(node, "/a0", 0), PROTO_ZK_ERR_NODEEXISTS);
        stage_pass(&stage, 2);
    }
    stage_close(&stage);
}

Test(meta_replica_identity, single_server_without_any_space_waits_for_it_and_loses_no_data) {
    struct stage stage;
    struct stage_node *node = open_alone(&stage);
    const uint64_t size = rt_sim_disk_get(node->sim_node).capacity_bytes;
    disk_size(node, 1);
    fill_disk(&stage, node, node);
    cr_assert_not(node->has_failed, "%s", node->failure);
    cr_assert_not_null(stage_status(node).problem);
    cr_assert_not_null(stage_find(node, "/a19"));
    cr_assert_null(stage_find(node, "/full20"));
    disk_size(node, size);
    stage_pass(&stage, 5000);
    cr_assert_null(stage_status(node).problem);
    stage_fill(node, "d", 1);
    check_goes_on(&stage, node);
    cr_assert_not_null(stage_find(node, "/full20"));
    stage_close(&stage);
}

Test(meta_replica_identity, follower_with_a_full_disk_does_not_stop_the_cluster) {
    struct stage stage;
    stage_open(&stage, 3, 3, SEED);
    stage_start_all(&stage);
    uint64_t leader = stage_leader(&stage), other = leader == 1 ? 2 : 1;
    struct stage_node *node = stage_node(&stage, other);
    stage_session(&stage, leader, 77, 30000);
    disk_size(node, 1);
    fill_disk(&stage, stage_node(&stage, leader), node);
    cr_assert(node->has_failed);
    stage_crash(&stage, other, RT_SIM_KILL);
    stage_fill(stage_node(&stage, leader), "z", 5);
    disk_size(node, UINT64_C(1) << 40);
    stage_start(&stage, other);
    stage_agree(&stage);
    cr_assert_not_null(stage_find(node, "/z4"));
    stage_close(&stage);
}
