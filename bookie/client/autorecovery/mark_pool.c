#include "bookie/client/autorecovery/mark_pool.h"

#include <assert.h>

static void continuation_call(struct rt_task *task) {
    struct mark_pool *pool = rt_container_of(task, struct mark_pool, task);
    mark_pool_fn *next = pool->next;
    pool->next = NULL;
    pool->is_due = false;
    next(pool);
}

static void continuation_schedule_if_ready(struct mark_pool *pool) {
    if (!pool->next || pool->busy >= (pool->waits_for_all ? 1 : MARK_POOL_SIZE)) return;
    if (!pool->is_due) rt_defer(pool->loop, &pool->task);
    pool->is_due = true;
}

static void on_mark_done(struct mark_op *op, rt_err err) {
    struct mark_pool_slot *slot = rt_container_of(op, struct mark_pool_slot, op);
    slot->pool->failures += err != RT_OK;
    slot->pool->busy--;
    slot->is_busy = false;
    continuation_schedule_if_ready(slot->pool);
}

static void on_existing_mark_read(struct mark_op *op, rt_err err) {
    struct mark_pool_slot *slot = rt_container_of(op, struct mark_pool_slot, op);
    if (err != RT_ENOTFOUND) return on_mark_done(op, err);
    mark_add(op, slot->ledger, rt_buf_bytes(&slot->bookie), on_mark_done);
}

void mark_pool_add(struct mark_pool *pool, int64_t ledger, struct rt_bytes bookie,
                   mark_pool_fn *next) {
    struct mark_pool_slot *slot = pool->slots;
    assert(!pool->next && pool->busy < MARK_POOL_SIZE);
    while (slot->is_busy) slot++;
    slot->is_busy = true;
    slot->ledger = ledger;
    rt_buf_clear(&slot->bookie);
    rt_buf_append(&slot->bookie, bookie);
    pool->busy++;
    pool->next = next;
    pool->waits_for_all = false;
    if (bookie.size)
        mark_add(&slot->op, ledger, rt_buf_bytes(&slot->bookie), on_mark_done);
    else
        mark_read(&slot->op, ledger, on_existing_mark_read);
    continuation_schedule_if_ready(pool);
}

void mark_pool_flush(struct mark_pool *pool, mark_pool_fn *next) {
    assert(!pool->next);
    pool->next = next;
    pool->waits_for_all = true;
    continuation_schedule_if_ready(pool);
}

void mark_pool_open(struct mark_pool *pool, struct ledger_access *access) {
    *pool = (struct mark_pool){.loop = access->loop};
    rt_task_init(&pool->task, continuation_call, "autorecovery.marks");
    for (unsigned i = 0; i < MARK_POOL_SIZE; i++) {
        pool->slots[i].pool = pool;
        mark_op_init(&pool->slots[i].op, access->records, access->root);
    }
}

void mark_pool_fini(struct mark_pool *pool) {
    assert(!pool->busy && !pool->next);
    for (unsigned i = 0; i < MARK_POOL_SIZE; i++) {
        mark_op_fini(&pool->slots[i].op);
        rt_buf_fini(&pool->slots[i].bookie);
    }
}
