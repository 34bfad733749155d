// At start-up: puts the entries in the tails of direct files (direct.h) into the write cache.
//
// The next flush writes them again and then cuts the tails off. They are not indexed where they
// are, because the sync of the last batch may have failed, which a later sync would not report.
//
// The key record of a ledger is replayed later, from the journal, so an unknown ledger is created
// here. If it had been deleted, garbage collection deletes it again.
#include "bookie/server/store/direct_tail.h"
#include "bookie/server/store/store_internal.h"
#include "proto/bookkeeper/ledger_entry.h"
#include "runtime/mem.h"

struct replay {
    struct bookie_direct_tail tail;
    struct bookie_store *store;
};

static rt_err entry_put(struct bookie_store *store, struct bookie_ledger *ledger, int64_t entry,
                        struct rt_bytes body, struct rt_why *why) {
    struct proto_entry_ids ids;
    int64_t lac = proto_entry_ids_read(body, &ids) ? -1 : ids.lac;
    store->stats.replayed_direct_entries++;
    rt_err err = bookie_store_put(store, ledger, entry, lac, &body, 1);
    if (err == RT_EBUSY) {
        err = bookie_store_flush_now(store, why);
        if (err) return bookie_opening_write_err(err);
        err = bookie_store_put(store, ledger, entry, lac, &body, 1);
    }
    return err ? rt_why_set(why, err, "%s", rt_err_text(err)) : RT_OK;
}

static rt_err extent_replay(struct bookie_direct_tail *tail, const struct bookie_extent *extent,
                            struct rt_why *why) {
    struct bookie_store *store = rt_container_of(tail, struct replay, tail)->store;
    struct bookie_ledger *ledger;
    // Raises the store's generation above this extent's. If the index is rebuilt before the tail is
    // cut off, it then prefers the rewritten extents.
    if (store->state.generation < extent->head.generation)
        store->state.generation = bookie_direct_generation_after(extent->head.generation);
    rt_err err = bookie_ledger_acquire_now(store, extent->head.ledger, &ledger, why);
    if (err) return err;
    for (size_t i = 0; !err && i < extent->head.count; i++)
        err = entry_put(store, ledger, bookie_extent_entry(extent, i),
                        bookie_extent_body(extent, i), why);
    bookie_ledger_release(store, ledger);
    return err;
}

static rt_err torn_tail_drop(struct bookie_store *store, const char *path,
                             const struct bookie_direct_tail *tail, struct rt_why *why) {
    rt_log_warn("store",
                "the last write before a crash does not verify, and is dropped path=%s offset=%llu",
                path, (unsigned long long)tail->dropped_at);
    return bookie_opening_write_err(bookie_store_set_unsure_now(store, why));
}

static rt_err tails_read(struct bookie_store *store, struct bookie_direct_tail *tail,
                         struct rt_why *why) {
    rt_list_each (link, &store->direct.files) {
        const struct bookie_direct_file *file =
            rt_container_of(link, struct bookie_direct_file, link);
        const struct bookie_file_record record = {.id = file->id, .size = file->end};
        char *path = bookie_file_path(store->dirs[file->dir].path, file->id);
        rt_err err = bookie_direct_tail_read_now(tail, path, &record, file->synced_end, why);
        if (!err && tail->each && tail->dropped_at) err = torn_tail_drop(store, path, tail, why);
        rt_free(path);
        if (err) return err;
    }
    return RT_OK;
}

rt_err bookie_direct_check_now(struct bookie_store *store, struct rt_why *why) {
    struct bookie_direct_tail tail = {
        .machine = store->machine, .kv = store->kv, .owner = store->state.owner};
    return tails_read(store, &tail, why);
}

// Replays the tails of the direct files. The files are marked as ended only after all have been
// read, so an earlier flush leaves them all listed in the index.
rt_err bookie_direct_replay_now(struct bookie_store *store, struct rt_why *why) {
    struct replay replay = {{.machine = store->machine,
                             .kv = store->kv,
                             .owner = store->state.owner,
                             .each = extent_replay},
                            store};
    rt_err err = tails_read(store, &replay.tail, why);
    if (err) return err;
    if (store->stats.replayed_direct_entries > 0)
        rt_log_info("store", "replayed direct writes entries=%llu",
                    (unsigned long long)store->stats.replayed_direct_entries);
    bookie_direct_files_end(store);
    return RT_OK;
}
