#include "broker/service/definitions/followed.h"

#include "runtime/backoff.h"

struct followed {
    struct broker_service *service;
    followed_fn *changed;  // NULL: it has ended
    void *owner;
    char *path;
    struct meta_record_op op;
    struct meta_client_watch watch;
    struct rt_timer timer;
    struct rt_arena arena;
    bool lists, is_busy, is_stale;
};

static struct meta_records *records_of(const struct followed *self) {
    return broker_service_records(self->service);
}

static void on_read(struct meta_record_op *op, rt_err err) {
    struct followed *self = rt_container_of(op, struct followed, op);
    bool is_known = !err || err == RT_ENOTFOUND;
    self->is_busy = false;
    if (self->changed && is_known) self->changed(self->owner, err ? NULL : op);
    rt_arena_fini(&self->arena);
    if (!self->changed || self->is_stale) return rt_timer_after(&self->timer, 0);
    if (!is_known) rt_timer_retry(&self->timer, RT_RETRY_NORMAL);
}

// Lists a record only after a read has found it, since only a read leaves a watch on a record that
// does not exist.
static void on_probed(struct meta_record_op *op, rt_err err) {
    struct followed *self = rt_container_of(op, struct followed, op);
    if (err || !self->lists || !self->changed) return on_read(op, err);
    meta_record_list(records_of(self), op, rt_bytes_of(self->path), &self->arena, &self->watch,
                     on_read);
}

// While the metadata session is being replaced, the watch cannot be cancelled. It fires when the
// session ends, which runs this again.
static void followed_free(struct followed *self) {
    struct broker_service *service = self->service;
    const struct rt_list *registrations = &self->watch.registrations;
    meta_records_unwatch(records_of(self), &self->watch);
    if (registrations->next && !rt_list_is_empty(registrations)) return;
    rt_free(self->path);
    rt_free(self);
    broker_service_unref(service);
}

static void on_timer(struct rt_timer *timer) {
    struct followed *self = rt_container_of(timer, struct followed, timer);
    if (!self->changed) return followed_free(self);
    self->is_busy = true;
    self->is_stale = false;
    meta_record_follow(records_of(self), &self->op, rt_bytes_of(self->path), &self->arena,
                       &self->watch, on_probed);
}

void followed_refresh(struct followed *self) {
    self->is_stale = true;
    if (!self->is_busy) rt_timer_after(&self->timer, 0);
}

static void on_watch_fired(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    (void)event;
    followed_refresh(rt_container_of(watch, struct followed, watch));
}

struct followed *followed_start(struct broker_service *service, const char *path, bool lists,
                                followed_fn *changed, void *owner) {
    struct followed *self = RT_NEW(struct followed);
    *self = (struct followed){.service = service,
                              .changed = changed,
                              .owner = owner,
                              .path = rt_strdup(path),
                              .watch.fired = on_watch_fired,
                              .lists = lists};
    broker_service_ref(service);
    rt_timer_init(&self->timer, service->loop, on_timer, "definitions.followed");
    followed_refresh(self);
    return self;
}

void followed_end(struct followed *self) {
    if (!self) return;
    self->changed = NULL;
    if (self->is_busy) meta_record_cancel(&self->op);
    followed_refresh(self);
}
