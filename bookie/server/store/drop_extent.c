// Removes single extents from the index. Their location is looked up there, as a compaction may
// have moved them.
#include <assert.h>

#include "bookie/server/store/compaction.h"
#include "bookie/server/store/store_internal.h"
#include "runtime/mem.h"

struct dropping {
    struct bookie_store *store;
    struct bookie_drop_op *op;
    struct bookie_index_waiter waiter;
    struct bookie_location location;
    struct rt_work work;
    struct rt_kv_op kv_op;
    struct rt_kv_batch *batch;
    rt_err err;
};

static void extent_drop_end(struct dropping *dropping, rt_err err) {
    struct bookie_store *store = dropping->store;
    struct bookie_drop_op *op = dropping->op;
    bookie_index_unlock(store);
    if (dropping->batch) rt_kv_batch_free(dropping->batch);
    rt_free(dropping);
    store->closings--;
    op->done(op, err);
    bookie_store_maybe_close(store);
}

static struct bookie_file_record file_record_without_extent(
    const struct bookie_file *file, const struct bookie_location *location) {
    struct bookie_file_record record = file->record;
    uint64_t bytes = BOOKIE_EXTENT_HEADER + (uint64_t)location->stored_size;
    record.live_bytes -= record.live_bytes > bytes ? bytes : record.live_bytes;
    return record;
}

static void on_index_committed(struct rt_kv_op *kv_op, rt_err err) {
    struct dropping *dropping = rt_container_of(kv_op, struct dropping, kv_op);
    struct bookie_store *store = dropping->store;
    const struct bookie_location *location = &dropping->location;
    struct bookie_file *file = bookie_files_find(&store->files, location->file);
    struct bookie_ledger *ledger = bookie_ledgers_find(store, location->ledger);
    if (err && err != RT_ENOSPACE) bookie_store_fail(store, err, "dropping an extent");
    if (!err && file) file->record = file_record_without_extent(file, location);
    if (!err && ledger) bookie_reads_outdate(store, ledger);
    extent_drop_end(dropping, err);
}

static void on_extent_looked_up(struct rt_work *work) {
    struct dropping *dropping = rt_container_of(work, struct dropping, work);
    struct bookie_store *store = dropping->store;
    if (dropping->err || store->failure) {
        rt_err err = dropping->err == RT_ENOTFOUND ? RT_OK : dropping->err;
        return extent_drop_end(dropping, err ? err : store->failure);
    }
    struct bookie_file *file = bookie_files_find(&store->files, dropping->location.file);
    dropping->batch = rt_kv_batch_new(store->kv);
    bookie_index_delete_extent(dropping->batch, &dropping->location);
    if (file) {
        const struct bookie_file_record record =
            file_record_without_extent(file, &dropping->location);
        bookie_index_put_file(dropping->batch, &record);
    }
    bookie_index_commit(store, &dropping->kv_op, dropping->batch, on_index_committed);
}

static void extent_look_up(struct rt_work *work) {
    struct dropping *dropping = rt_container_of(work, struct dropping, work);
    const struct bookie_damage *damage = &dropping->op->damage;
    dropping->err = bookie_index_extent_now(dropping->store->kv, damage->ledger, damage->first,
                                            damage->generation, &dropping->location);
}

static void on_index_locked(struct bookie_index_waiter *waiter) {
    struct dropping *dropping = rt_container_of(waiter, struct dropping, waiter);
    rt_work_submit(&dropping->work, dropping->store->loop, extent_look_up, on_extent_looked_up,
                   "store.drop_extent");
}

void bookie_store_drop_extent(struct bookie_store *store, struct bookie_drop_op *op) {
    struct dropping *dropping = RT_NEW(struct dropping);
    assert(!store->closed && op->damage.ledger >= 0);
    dropping->store = store;
    dropping->op = op;
    dropping->waiter.run = on_index_locked;
    store->closings++;
    bookie_index_lock(store, &dropping->waiter);
}
