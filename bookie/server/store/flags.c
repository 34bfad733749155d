// Flags of the store: whether entries may be lost after a crash, and whether they were restored.
// They are independent of flushes, so they have an index record of their own.
#include <assert.h>

#include "bookie/server/store/store_internal.h"
#include "runtime/mem.h"

struct flags_write {
    struct bookie_store *store;
    struct bookie_index_waiter waiter;
    struct rt_kv_op kv_op;
    struct rt_kv_batch *batch;
};

static struct rt_kv_batch *batch_make(struct bookie_store *store, unsigned flags) {
    struct rt_kv_batch *batch = rt_kv_batch_new(store->kv);
    bookie_index_put_flags(batch, flags);
    return batch;
}

unsigned bookie_store_flags(const struct bookie_store *store) {
    return store->flags;
}

rt_err bookie_store_set_flags_now(struct bookie_store *store, unsigned flags) {
    struct rt_kv_batch *batch = batch_make(store, flags);
    rt_err err = bookie_index_commit_now(store, batch);
    rt_kv_batch_free(batch);
    if (!err) store->flags = flags;
    return err;
}

rt_err bookie_store_set_unsure_now(struct bookie_store *store, struct rt_why *why) {
    if (store->flags & (unsigned)BOOKIE_STORE_UNSURE) return RT_OK;
    rt_err err = bookie_store_set_flags_now(store, store->flags | BOOKIE_STORE_UNSURE);
    return err ? rt_why_set(why, err, "flags of the index: %s", rt_err_text(err)) : RT_OK;
}

static void written(struct rt_kv_op *kv_op, rt_err err) {
    struct flags_write *write = rt_container_of(kv_op, struct flags_write, kv_op);
    struct bookie_store *store = write->store;
    if (err)
        rt_log_warn("store",
                    "result of the loss check not stored, so the next start repeats it err=%s",
                    rt_err_name(err));
    rt_kv_batch_free(write->batch);
    rt_free(write);
    store->closings--;
    bookie_index_unlock(store);
    bookie_store_maybe_close(store);
}

static void on_locked(struct bookie_index_waiter *waiter) {
    struct flags_write *write = rt_container_of(waiter, struct flags_write, waiter);
    bookie_index_commit(write->store, &write->kv_op, write->batch, written);
}

void bookie_store_set_flags(struct bookie_store *store, unsigned flags) {
    if (store->flags == flags) return;
    struct flags_write *write = RT_NEW(struct flags_write);
    assert(!store->closed);
    store->flags = flags;
    store->closings++;
    write->store = store;
    write->batch = batch_make(store, flags);
    write->waiter.run = on_locked;
    bookie_index_lock(store, &write->waiter);
}

void bookie_store_end_cleanly_now(struct bookie_store *store) {
    if (!(store->flags & (unsigned)BOOKIE_STORE_AT_RISK)) return;
    if (store->flags & (unsigned)BOOKIE_STORE_UNCHECKED) return;
    rt_err err = bookie_store_set_flags_now(store, store->flags & ~(unsigned)BOOKIE_STORE_AT_RISK);
    if (err)
        rt_log_warn("store",
                    "clean shutdown not recorded, so the next start checks for lost entries err=%s",
                    rt_err_name(err));
}
