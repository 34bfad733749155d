#include "broker/standby/objects.h"

#include "broker/standby/role.h"
#include "broker/storage/offload/pin.h"
#include "meta/client/records.h"
#include "runtime/hash.h"

// A full table accepts no new marks. If it evicted the oldest, a sweep over more objects than it
// holds would lose each mark before asking again. Marks expire after MARK_STALE_S, since another
// loop may have deleted their objects.
enum { MARKS_MAX = 100000, MARK_STALE_S = 24 * 3600, TIMEOUT_MS = 2000 };

// The last SPENT_MAX deleted objects stay permitted. A deletion intent ends only when one pass
// deletes all its objects, and each pass asks for all of them again.
enum { SPENT_MAX = 10000 };

struct mark {
    uint64_t id, noted_ns;
    int64_t pair, epoch, last_cut;  // of the role at the first request
    UT_hash_handle hh;
};

struct guard {
    struct offload_guard face;
    struct offload_storage *storage;
    struct mark *marks;          // the oldest first
    struct mark *spent;          // likewise; their objects are deleted
    struct rt_list asks, later;  // struct offload_permit: for this read, and for the next
    bool is_reading;
    struct rt_task begin;
    struct meta_record_op op;
    struct rt_timer timeout;  // for `op`
    struct rt_arena arena;
};

// MARKS

static struct mark *deletion_mark_find(const struct guard *self, uint64_t id) {
    struct mark *mark;
    HASH_FIND(hh, self->marks, &id, sizeof(id), mark);
    return mark;
}

static void deletion_mark_remove(struct guard *self, struct mark *mark) {
    HASH_DEL(self->marks, mark);
    rt_free(mark);
}

static void spent_deletion_marks_trim(struct guard *self, unsigned count) {
    while (self->spent && HASH_COUNT(self->spent) > count) {
        struct mark *oldest = self->spent;
        HASH_DEL(self->spent, oldest);
        rt_free(oldest);
    }
}

static void deletion_marks_clear(struct guard *self) {
    spent_deletion_marks_trim(self, 0);
    struct mark *mark, *next;
    HASH_ITER (hh, self->marks, mark, next) deletion_mark_remove(self, mark);
}

static void deletion_mark_add(struct guard *self, uint64_t id, const struct standby_role *role) {
    const uint64_t now_ns = rt_loop_now(self->storage->loop);
    if (HASH_COUNT(self->marks) == MARKS_MAX) {
        if (now_ns - self->marks->noted_ns < MARK_STALE_S * RT_NS_PER_S) return;
        deletion_mark_remove(self, self->marks);
    }
    struct mark *mark = RT_NEW(struct mark);
    *mark = (struct mark){.id = id,
                          .noted_ns = now_ns,
                          .pair = role->pair,
                          .epoch = role->epoch,
                          .last_cut = role->last_cut};
    HASH_ADD(hh, self->marks, id, sizeof(mark->id), mark);
}

static rt_err deletion_decide(struct guard *self, uint64_t id, const struct standby_role *role) {
    if (role->state == STANDBY_UNPAIRED) return RT_OK;
    if (role->state != STANDBY_PRIMARY) return RT_EBUSY;
    struct mark *mark;
    HASH_FIND(hh, self->spent, &id, sizeof(id), mark);
    if (mark) return RT_OK;
    mark = deletion_mark_find(self, id);
    if (mark && mark->pair == role->pair && mark->epoch == role->epoch)
        return role->complete.number >= mark->last_cut + 2 ? RT_OK : RT_EBUSY;
    if (mark) deletion_mark_remove(self, mark);
    deletion_mark_add(self, id, role);
    return RT_EBUSY;
}

// READING THE ROLE. One read answers all requests that were made before it began. A pairing that
// begins after the read has no cut from before those requests.

static void on_role_read(struct meta_record_op *op, rt_err err) {
    struct guard *self = rt_container_of(op, struct guard, op);
    struct standby_role role = {.state = STANDBY_UNPAIRED};
    struct rt_list *link;
    rt_err refusal = err && err != RT_ENOTFOUND ? RT_EUNREACHABLE : RT_OK;
    rt_timer_cancel(&self->timeout);
    if (!refusal) self->face.has_standby = !err;
    if (!err && standby_role_decode(op->data, &role)) refusal = RT_EBUSY;
    if (err == RT_ENOTFOUND) deletion_marks_clear(self);
    while ((link = rt_list_pop_front(&self->asks))) {
        struct offload_permit *permit = rt_container_of(link, struct offload_permit, link);
        permit->done(permit, refusal ? refusal : deletion_decide(self, permit->id, &role));
    }
    rt_arena_clear(&self->arena);
    if (!rt_list_is_empty(&self->later)) return rt_defer(self->storage->loop, &self->begin);
    self->is_reading = false;
    offload_storage_drop(self->storage);
}

static void timeout_fire(struct rt_timer *timer) {
    meta_record_cancel(&rt_container_of(timer, struct guard, timeout)->op);
}

static void role_read(struct rt_task *task) {
    struct guard *self = rt_container_of(task, struct guard, begin);
    rt_list_splice(&self->asks, &self->later);
    rt_timer_after(&self->timeout, TIMEOUT_MS * RT_NS_PER_MS);
    meta_record_follow(self->storage->records, &self->op, RT_BYTES_LITERAL(STANDBY_ROLE_PATH),
                       &self->arena, NULL, on_role_read);
}

// THE GUARD

static void deletion_permit_request(struct offload_guard *guard, struct offload_permit *permit) {
    struct guard *self = rt_container_of(guard, struct guard, face);
    rt_list_push_back(&self->later, &permit->link);
    if (self->is_reading) return;
    self->is_reading = true;
    offload_storage_hold(self->storage);
    rt_defer(self->storage->loop, &self->begin);
}

static void deletion_mark_retire(struct offload_guard *guard, uint64_t id) {
    struct guard *self = rt_container_of(guard, struct guard, face);
    struct mark *mark = deletion_mark_find(self, id);
    if (!mark) return;
    spent_deletion_marks_trim(self, SPENT_MAX - 1);
    HASH_DEL(self->marks, mark);
    HASH_ADD(hh, self->spent, id, sizeof(mark->id), mark);
}

static void guard_destroy(struct offload_guard *guard) {
    struct guard *self = rt_container_of(guard, struct guard, face);
    deletion_marks_clear(self);
    rt_arena_fini(&self->arena);
    rt_free(self);
}

void standby_objects_guard(struct offload_storage *storage) {
    struct guard *self = RT_NEW(struct guard);
    *self = (struct guard){.face = {.ask = deletion_permit_request,
                                    .forget = deletion_mark_retire,
                                    .destroy = guard_destroy},
                           .storage = storage};
    rt_list_init(&self->asks);
    rt_list_init(&self->later);
    rt_task_init(&self->begin, role_read, "standby.objects");
    rt_timer_init(&self->timeout, storage->loop, timeout_fire, "standby.objects_timeout");
    storage->guard = &self->face;
}
