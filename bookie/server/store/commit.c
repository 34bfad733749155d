// Commits numbered batches to the index, and reports the watermark that tracks these commits and
// the direct writes.
#include <assert.h>

#include "bookie/server/store/store_internal.h"

void bookie_watermark_report(struct bookie_store *store) {
    if (!store->events->advanced) return;
    struct bookie_store_watermark watermark = {
        .owner = store->state.owner,
        .commit = store->is_index_damaged ? UINT64_MAX : store->commit.last,
        .ends = {store->flushed_end}};
    unsigned count = 1;
    rt_list_each (link, &store->direct.files) {
        const struct bookie_direct_file *file =
            rt_container_of(link, struct bookie_direct_file, link);
        assert(count <= BOOKIE_DIRECT_FILES_MAX);
        watermark.ends[count++] = (struct bookie_file_end){file->id, file->synced_end};
    }
    store->events->advanced(store->events, &watermark);
}

void bookie_index_read_failed(struct bookie_store *store, rt_err err) {
    if (err != RT_ECORRUPT || store->is_index_damaged) return;
    store->is_index_damaged = true;
    bookie_watermark_report(store);
    bookie_store_fail(store, err, "the index is damaged; the next start rebuilds it");
}

static void on_index_committed(struct rt_kv_op *kv_op, rt_err err) {
    struct bookie_store *store = rt_container_of(kv_op, struct bookie_store, commit.kv_op);
    struct rt_kv_op *caller = store->commit.caller;
    store->commit.caller = NULL;
    // After its own compaction has read a damaged block, the key-value store refuses all writes.
    if (err == RT_ECORRUPT) store->is_index_damaged = true;
    if (!err) store->commit.last++;
    bookie_watermark_report(store);
    store->commit.done(caller, err);
}

void bookie_index_commit(struct bookie_store *store, struct rt_kv_op *op, struct rt_kv_batch *batch,
                         rt_kv_done_fn *done) {
    assert(store->index_locked && !store->commit.caller);
    store->commit.caller = op;
    store->commit.done = done;
    bookie_index_put_commit(batch, store->commit.last + 1);
    rt_kv_write(&store->commit.kv_op, store->loop, store->kv, batch, RT_KV_DURABLE,
                on_index_committed);
}

rt_err bookie_index_commit_now(struct bookie_store *store, struct rt_kv_batch *batch) {
    assert(!store->commit.caller);
    bookie_index_put_commit(batch, store->commit.last + 1);
    rt_err err = rt_kv_write_now(store->kv, batch, RT_KV_DURABLE);
    if (!err) store->commit.last++;
    return err;
}
