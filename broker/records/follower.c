#include "broker/records/follower.h"

#include <stdio.h>

struct broker_follower {
    struct broker_follower_options options;
    struct meta_record_op op;
    struct meta_client_watch watch;
    struct rt_timer timer;  // starts the next read
    struct rt_arena arena;
    bool is_reading;  // until the callback has returned
    bool reads_again, is_stopped;
    char path[];
};

// A stopped follower outlives its read and its watch. While the session is being replaced the watch
// cannot be canceled; it fires when the old session ends.
static void free_if_idle(struct broker_follower *self) {
    const struct rt_list *registrations = &self->watch.registrations;
    if (!self->is_reading && (!registrations->next || rt_list_is_empty(registrations)))
        rt_free(self);
}

static void on_read(struct meta_record_op *op, rt_err err) {
    struct broker_follower *self = rt_container_of(op, struct broker_follower, op);
    const struct broker_follower_options *options = &self->options;
    const bool has_failed = err && err != RT_ENOTFOUND;
    if (!self->is_stopped && !has_failed) options->changed(options->owner, err ? NULL : op);
    if (!self->is_stopped && has_failed && options->failed) options->failed(options->owner, err);
    self->is_reading = false;
    rt_arena_fini(&self->arena);
    if (self->is_stopped) return free_if_idle(self);
    if (self->reads_again) return rt_timer_after(&self->timer, 0);
    if (has_failed) rt_timer_retry(&self->timer, options->retry);
}

// Children are listed only after a read has found their parent, since only a read can watch a
// record that does not exist.
static void on_record_read(struct meta_record_op *op, rt_err err) {
    struct broker_follower *self = rt_container_of(op, struct broker_follower, op);
    if (err || !self->options.lists_children || self->is_stopped) return on_read(op, err);
    meta_record_list(self->options.records, op, rt_bytes_of(self->path), &self->arena, &self->watch,
                     on_read);
}

static void read_start(struct rt_timer *timer) {
    struct broker_follower *self = rt_container_of(timer, struct broker_follower, timer);
    self->is_reading = true;
    self->reads_again = false;
    meta_record_follow(self->options.records, &self->op, rt_bytes_of(self->path), &self->arena,
                       &self->watch, on_record_read);
}

void broker_follower_refresh(struct broker_follower *self) {
    self->reads_again = true;
    if (!self->is_reading) rt_timer_after(&self->timer, 0);
}

static void on_watch_fired(struct meta_client_watch *watch, const struct proto_zk_event *) {
    struct broker_follower *self = rt_container_of(watch, struct broker_follower, watch);
    if (self->is_stopped) return free_if_idle(self);
    broker_follower_refresh(self);
}

struct broker_follower *broker_follower_start(const struct broker_follower_options *options,
                                              const char *folder, const char *name) {
    const size_t size = strlen(folder) + strlen(name) + 1;
    struct broker_follower *self = rt_alloc(sizeof(*self) + size);
    *self = (struct broker_follower){.options = *options, .watch.fired = on_watch_fired};
    snprintf(self->path, size, "%s%s", folder, name);
    rt_timer_init(&self->timer, options->loop, read_start, "broker.follower");
    read_start(&self->timer);
    return self;
}

void broker_follower_stop(struct broker_follower *self) {
    if (!self) return;
    self->is_stopped = true;
    rt_timer_cancel(&self->timer);
    meta_record_cancel(&self->op);
    meta_records_unwatch(self->options.records, &self->watch);
    free_if_idle(self);
}
