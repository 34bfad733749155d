// The list of complete snapshots: adding, finding, and deleting old ones. Also the final steps that
// the other snapshot source files share: publishing a complete directory, and closing when no job
// runs.
#include "meta/server/log/snapshots_internal.h"

#include <stdio.h>
#include <string.h>

#include "runtime/log.h"
#include "runtime/text/hex.h"

enum { HEX_DIGITS = 16, NAME_SIZE = META_SNAPSHOT_NAME_SIZE };

// NAMES

void meta_snapshot_name_print(struct raft_position at, char name[META_SNAPSHOT_NAME_SIZE]) {
    snprintf(name, NAME_SIZE, "%016llx-%016llx", (unsigned long long)at.index,
             (unsigned long long)at.term);
}

bool meta_snapshot_name_parse(const char *name, struct raft_position *at) {
    if (strlen(name) != NAME_SIZE - 1 || name[HEX_DIGITS] != '-') return false;
    return rt_hex_read_lower(name, HEX_DIGITS, &at->index) &&
           rt_hex_read_lower(name + HEX_DIGITS + 1, HEX_DIGITS, &at->term);
}

char *meta_snapshot_path(const struct meta_snapshots *snapshots, struct raft_position at) {
    char name[NAME_SIZE];
    meta_snapshot_name_print(at, name);
    return meta_path(snapshots->directory, name);
}

// THE LIST OF SNAPSHOTS

static struct meta_snapshot *item_at(struct rt_list *link) {
    return rt_container_of(link, struct meta_snapshot, link);
}

struct meta_snapshot *meta_snapshot_find(struct meta_snapshots *snapshots,
                                         struct raft_position at) {
    rt_list_each (link, &snapshots->items) {
        if (raft_position_equal(item_at(link)->at, at)) return item_at(link);
    }
    return NULL;
}

void meta_snapshot_add(struct meta_snapshots *snapshots, struct raft_position at) {
    if (meta_snapshot_find(snapshots, at)) return;
    struct meta_snapshot *item = RT_NEW(struct meta_snapshot);
    item->at = at;
    struct rt_list *before = &snapshots->items;
    rt_list_each (link, &snapshots->items) {
        if (item_at(link)->at.index > at.index && before == &snapshots->items) before = link;
    }
    rt_list_insert_before(before, &item->link);
}

void meta_snapshots_advance(struct meta_snapshots *snapshots, struct raft_position at) {
    if (at.index > snapshots->current.index) snapshots->current = at;
    snapshots->stats.last = snapshots->current;
    meta_snapshots_remove_old(snapshots);
}

// DELETING: snapshots replaced by newer ones, and the store replaced by an installed snapshot.

static void removal_on_worker(struct rt_work *work) {
    struct meta_snapshot_removal *away = rt_container_of(work, struct meta_snapshot_removal, work);
    struct meta_snapshots *snapshots = rt_container_of(away, struct meta_snapshots, away);
    rt_err err = RT_OK;
    if (away->ends_exchange)
        err = meta_exchange_finish_now(snapshots->machine, snapshots->store_path);
    rt_list_each (link, &away->removed) {
        const char *path = rt_container_of(link, struct meta_removed, link)->path;
        if (!err) err = rt_path_remove_tree_now(snapshots->machine, path);
    }
    // The next start removes what is left.
    if (err) rt_log_warn("snapshots", "old files could not be removed err=%s", rt_err_name(err));
}

static void removed_snapshots_free(struct rt_list *list) {
    while (!rt_list_is_empty(list)) {
        struct rt_list *link = rt_list_pop_front(list);
        struct meta_removed *removed = rt_container_of(link, struct meta_removed, link);
        rt_free(removed->path);
        rt_free(removed);
    }
}

static void on_removal_done(struct rt_work *work) {
    struct meta_snapshot_removal *away = rt_container_of(work, struct meta_snapshot_removal, work);
    struct meta_snapshots *snapshots = rt_container_of(away, struct meta_snapshots, away);
    removed_snapshots_free(&away->removed);
    away->is_busy = false;
    meta_snapshots_remove_old(snapshots);
    meta_install_start(snapshots);
    meta_snapshots_close_if_idle(snapshots);
}

void meta_snapshots_remove_old(struct meta_snapshots *snapshots) {
    struct meta_snapshot_removal *away = &snapshots->away;
    rt_list_each_safe (link, &snapshots->items) {
        struct meta_snapshot *item = item_at(link);
        if (item->at.index >= snapshots->current.index || item->readers) continue;
        struct meta_removed *removed = RT_NEW(struct meta_removed);
        removed->path = meta_snapshot_path(snapshots, item->at);
        rt_list_push_back(&away->waiting, &removed->link);
        rt_list_remove(link);
        rt_free(item);
    }
    if (away->is_busy || snapshots->is_ended) return;
    if (rt_list_is_empty(&away->waiting) && !away->exchange_waits) return;
    rt_list_splice(&away->removed, &away->waiting);
    away->ends_exchange = away->exchange_waits;
    away->exchange_waits = false;
    away->is_busy = true;
    rt_work_submit(&away->work, snapshots->loop, removal_on_worker, on_removal_done,
                   "snapshots.remove");
}

// PUBLISHING

rt_err meta_snapshot_publish_now(struct meta_snapshots *snapshots, const char *from,
                                 const struct meta_manifest *manifest, struct rt_why *why) {
    struct rt_machine *machine = snapshots->machine;
    struct rt_buf bytes = {0};
    char *path = meta_snapshot_path(snapshots, manifest->at);
    char *name = meta_path(from, META_MANIFEST_NAME);
    bool exists = false;
    meta_manifest_encode(manifest, &bytes);
    rt_err err = meta_file_write_now(machine, name, rt_buf_bytes(&bytes));
    if (!err) err = rt_dir_sync_now(machine, from);
    if (!err) err = rt_path_exists_now(machine, path, &exists);
    if (!err)
        err = exists ? rt_path_remove_tree_now(machine, from)
                     : rt_path_rename_now(machine, from, path);
    if (!err) err = rt_dir_sync_now(machine, snapshots->directory);
    if (err) rt_why_write(why, "cannot make %s: %s", path, rt_err_text(err));
    rt_buf_fini(&bytes);
    rt_free(path);
    rt_free(name);
    return err;
}

// CLOSING

void meta_snapshots_free(struct meta_snapshots *snapshots) {
    while (!rt_list_is_empty(&snapshots->items))
        rt_free(item_at(rt_list_pop_front(&snapshots->items)));
    removed_snapshots_free(&snapshots->away.removed);
    removed_snapshots_free(&snapshots->away.waiting);
    rt_free(snapshots->installing.path);
    rt_free(snapshots->directory);
    rt_free(snapshots->store_path);
    rt_free(snapshots->building);
    rt_free(snapshots->incoming);
    rt_free(snapshots);
}

static void close_on_worker(struct rt_work *work) {
    meta_receiving_end_now(rt_container_of(work, struct meta_snapshots, close_work));
}

static void on_close_done(struct rt_work *work) {
    struct meta_snapshots *snapshots = rt_container_of(work, struct meta_snapshots, close_work);
    struct rt_loop *loop = snapshots->loop;
    struct rt_task *closed = snapshots->closed;
    meta_snapshots_free(snapshots);
    rt_post(loop, closed);
}

void meta_snapshots_close_if_idle(struct meta_snapshots *snapshots) {
    if (!snapshots->is_closing || snapshots->is_ended) return;
    bool is_busy = snapshots->taking.is_busy || snapshots->installing.is_busy ||
                   snapshots->receiving.is_busy || snapshots->away.is_busy || snapshots->reads;
    if (is_busy) return;
    snapshots->is_ended = true;
    rt_work_submit(&snapshots->close_work, snapshots->loop, close_on_worker, on_close_done,
                   "snapshots.close");
}
