// Checks of a complete copy. They read a few nodes, however large the tree is. BookKeeper takes its
// ledger ids from counters of sequential nodes (docs/protocols/bookkeeper.md, 4).
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "meta/server/move/copy.h"
#include "meta/server/tree/walk.h"
#include "proto/bookkeeper/ledger_metadata.h"
#include "proto/zookeeper/zookeeper_path.h"

struct ledger_root {
    struct meta_scan scan;
    struct meta_copy *copy;
    struct meta_view view;
    const char *path;
    int64_t highest;     // ledger id; -1: none
    bool has_long_form;  // a ledger's path has 19 digits
    int64_t high_bits;   // the number of the newest node HOB-; -1: none
};

static struct rt_bytes path_below(struct ledger_root *root, const char *rest) {
    return rt_bytes_of(rt_arena_print(&root->copy->arena, "%s%s", root->path, rest));
}

static const struct meta_znode *node_under_ledger_root(struct ledger_root *root, const char *rest) {
    return meta_store_find_now(root->copy->store, path_below(root, rest));
}

static bool on_ledger_path_found(struct meta_scan *scan, struct rt_bytes path) {
    struct ledger_root *root = rt_container_of(scan, struct ledger_root, scan);
    int64_t ledger;
    if (!proto_ledger_path_parse(rt_bytes_skip(path, strlen(root->path)), &ledger)) return true;
    if (ledger > root->highest) root->highest = ledger;
    return false;
}

static bool on_high_bits_node_found(struct meta_scan *scan, struct rt_bytes path) {
    struct ledger_root *root = rt_container_of(scan, struct ledger_root, scan);
    const char *name = rt_arena_text(&root->copy->arena, proto_zk_path_name(path));
    char *end;
    long long number = strtoll(name + strlen("HOB-"), &end, 10);
    if (*end || number < 0 || number > INT32_MAX) return true;
    root->high_bits = number;
    return false;
}

static rt_err paths_scan_backwards(struct ledger_root *root, const char *prefix, const char *last,
                                   bool (*each)(struct meta_scan *scan, struct rt_bytes path)) {
    root->scan.each = each;
    return meta_view_level_backwards_now(&root->view, path_below(root, prefix),
                                         path_below(root, last), &root->scan);
}

static rt_err highest_ledger_ids_read(struct ledger_root *root) {
    rt_err err = meta_store_view_now(root->copy->store, &root->view);
    if (!err)
        err = paths_scan_backwards(root, "/", "/999/9999/9999/9999/L9999", on_ledger_path_found);
    root->has_long_form = root->highest >= 0;
    if (!err) err = paths_scan_backwards(root, "/", "/99/9999/L9999", on_ledger_path_found);
    if (!err)
        err = paths_scan_backwards(root, "/idgen-long/HOB-", "/idgen-long/HOB-9999999999",
                                   on_high_bits_node_found);
    return err;
}

static int64_t counter_of(struct ledger_root *root, const char *rest) {
    const struct meta_znode *node = node_under_ledger_root(root, rest);
    return node ? (uint32_t)node->creates : 0;
}

// Without a node HOB-, BookKeeper's hierarchical layout continues with HOB-0000000001, and its long
// hierarchical layout counts in idgen-long itself.
static int64_t next_ledger(struct ledger_root *root, const char **counter) {
    *counter = node_under_ledger_root(root, "/idgen-long") ? "/idgen-long" : "/idgen";
    if (root->high_bits >= 0) {
        *counter =
            rt_arena_print(&root->copy->arena, "/idgen-long/HOB-%010" PRId64, root->high_bits);
        return root->high_bits << 32 | counter_of(root, *counter);
    }
    bool is_switching = strcmp(*counter, "/idgen-long") == 0 && !root->has_long_form;
    return is_switching ? INT64_C(1) << 32 : counter_of(root, *counter);
}

static rt_err ledger_root_check(struct ledger_root *root, struct rt_why *why) {
    const char *counter;
    rt_err err = highest_ledger_ids_read(root);
    int64_t next = next_ledger(root, &counter);
    const struct meta_znode *instance = node_under_ledger_root(root, "/INSTANCEID");
    if (!err) err = meta_store_failure(root->copy->store);
    if (err) return rt_why_set(why, err, "reading %s: %s", root->copy->directory, rt_err_text(err));
    if (root->highest < 0) return RT_OK;
    if (!instance || !instance->data.size)
        return rt_why_set(why, RT_EINVAL,
                          "the tree has ledgers, but %s/INSTANCEID is missing or empty: bookies "
                          "could not tell whether these are the metadata of their cluster",
                          root->path);
    if (next > root->highest) return RT_OK;
    return rt_why_set(why, RT_EINVAL,
                      "the counter of %s%s gives the next ledger the id %" PRId64
                      ", but ledger %" PRId64
                      " exists: topics would get their ledgers out of "
                      "order; these files may be of a tree that was copied node by node",
                      root->path, counter, next, root->highest);
}

struct acl_search {
    struct meta_walk walk;
    struct rt_why *why;
};

static rt_err unknown_acl_report(struct meta_walk *walk, struct rt_bytes path,
                                 const struct meta_znode *node) {
    if (!rt_bytes_equal(node->acl, META_COPY_UNKNOWN_ACL)) return RT_OK;
    return rt_why_set(rt_container_of(walk, struct acl_search, walk)->why, RT_EINVAL,
                      "neither snapshot nor logs have the ACL of %.*s: set it in ZooKeeper",
                      (int)path.size, (const char *)path.data);
}

static rt_err acls_check(struct meta_copy *copy, struct rt_why *why) {
    struct acl_search search = {{unknown_acl_report}, why};
    struct meta_view view;
    if (!copy->state.unknown_acls) return RT_OK;
    rt_err err = meta_store_view_now(copy->store, &view);
    if (!err) err = meta_view_walk_now(&view, &search.walk);
    if (!err || err == RT_EINVAL) return err;
    return rt_why_set(why, err, "reading %s: %s", copy->directory, rt_err_text(err));
}

rt_err meta_copy_check_now(struct meta_copy *copy, int64_t *highest_ledger, struct rt_why *why) {
    rt_err err = acls_check(copy, why);
    char *line = rt_arena_text(&copy->arena, rt_buf_bytes(&copy->ledger_roots));
    *highest_ledger = -1;
    while (!err && *line) {
        struct ledger_root root = {.copy = copy, .path = line, .highest = -1, .high_bits = -1};
        line += strcspn(line, "\n");
        *line++ = '\0';
        err = ledger_root_check(&root, why);
        if (root.highest > *highest_ledger) *highest_ledger = root.highest;
    }
    return err;
}
