// Keeps the broker's copy of the tables current. Each metadata record behind the copy is a node. A
// node is due for a read when it is new or its watch has fired. A round reads the due nodes, level
// by level, and publishes the result. Each read sets a one-shot watch, so no change is missed, even
// across a reconnect. When a session ends, all nodes become due.
//
// A copy that contains a user must also contain any earlier removal of that name (removals.h).
// Watch events arrive before replies that reflect later changes. So once the user has been read,
// the removal's bucket, or the root that lists it, is due. A round therefore reads the root and the
// due buckets of BROKER_TABLE_ENDS last, and publishes nothing while one of them is out of date.
#include <assert.h>

#include "broker/auth/tables/edit.h"
#include "broker/auth/tables/follow_internal.h"

// ROUNDS

static void node_read(struct tables_follower *self, struct node *node) {
    struct reading *reading = self->readings;
    while (reading->node) reading++;
    *reading = (struct reading){.follower = self, .node = node};
    if (follower_read(reading)) {
        self->reading_count++;
    } else {
        follower_forget(self, node);
        reading->node = NULL;
    }
}

// Finishes the stop once no watch is registered. A watch of a session that is ending cannot be
// cancelled, and is still called.
static void stop_continue(struct tables_follower *self) {
    const struct rt_list *registrations = &self->watch.registrations;
    struct node *node, *next;
    if (self->is_running) return;
    meta_records_unwatch(self->records, &self->watch);
    if (registrations->next && !rt_list_is_empty(registrations)) return;
    HASH_ITER (hh, self->nodes, node, next) follower_forget(self, node);
    for (unsigned i = 0; i < BUCKETS_OF_USERS; i++) json_decref(self->formers[i]);
    rt_list_splice(&self->syncs, &self->served_syncs);
    while (rt_list_pop_front(&self->syncs)) continue;
    self->tables->follower = NULL;
    rt_defer(self->loop, self->stopped);
    rt_free(self);
}

static bool has_top_level_read_failed(const struct tables_follower *self) {
    return self->root->has_failed || self->formers_top->has_failed;
}

static void round_end(struct rt_task *task) {
    struct tables_follower *self = rt_container_of(task, struct tables_follower, published);
    while (!self->stopped && !has_top_level_read_failed(self) && !self->behind_count &&
           !rt_list_is_empty(&self->served_syncs)) {
        struct broker_tables_sync *sync = rt_container_of(rt_list_pop_front(&self->served_syncs),
                                                          struct broker_tables_sync, link);
        sync->done(sync);
    }
    self->is_running = false;
    if (self->stopped) return stop_continue(self);
    for (unsigned level = 0; level < LEVELS; level++) {
        if (!rt_list_is_empty(&self->due[level])) follower_schedule_round(self);
    }
}

static void queue_refill_from_next_level(struct tables_follower *self) {
    if (self->level + 1 != LEVEL_OF_ENDS || self->has_revisited_root)
        return rt_list_splice(&self->queue, &self->due[++self->level]);
    self->has_revisited_root = true;
    if (!rt_list_is_linked(&self->root->due)) return;
    rt_list_remove(&self->root->due);
    rt_list_push_back(&self->queue, &self->root->due);
}

static void round_continue(struct tables_follower *self) {
    while (!self->stopped && self->reading_count < READS_MAX) {
        struct rt_list *link = rt_list_pop_front(&self->queue);
        if (link)
            node_read(self, rt_container_of(link, struct node, due));
        else if (!self->reading_count && self->level + 1 < LEVELS)
            queue_refill_from_next_level(self);
        else
            break;
    }
    if (self->reading_count) return;
    rt_task_init(&self->published, round_end, "tables.published");
    if (self->stopped || self->behind_count ||
        (has_top_level_read_failed(self) && !self->tables->published))
        rt_defer(self->loop, &self->published);
    else
        tables_publish(self->tables, &self->published);
}

static void round_begin(struct rt_timer *timer) {
    struct tables_follower *self = rt_container_of(timer, struct tables_follower, next_round);
    self->is_running = true;
    self->has_revisited_root = false;
    self->level = 0;
    rt_list_splice(&self->queue, &self->due[0]);
    rt_list_splice(&self->served_syncs, &self->syncs);
    round_continue(self);
}

// WHAT MAKES NODES DUE

static void on_watch_event(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    struct tables_follower *self = rt_container_of(watch, struct tables_follower, watch);
    const struct rt_bytes policies = RT_BYTES_LITERAL(POLICIES_PATH);
    struct rt_buf folder = {0};
    if (self->stopped) return stop_continue(self);
    if (event->type == PROTO_ZK_EVENT_NONE) {
        for (struct node *node = self->nodes; node; node = node->hh.next)
            follower_mark_due(self, node);
        return;
    }
    if (rt_bytes_starts_with(event->path, policies))
        bucket_folder_path(rt_bytes_skip(event->path, policies.size), &folder);
    follower_mark_due(self, follower_find(self, folder.size ? rt_buf_bytes(&folder) : event->path));
    rt_buf_fini(&folder);
}

static void on_retry(struct rt_timer *timer) {
    struct tables_follower *self = rt_container_of(timer, struct tables_follower, retry);
    for (struct node *node = self->nodes; node; node = node->hh.next) {
        if (node->has_failed) follower_mark_due(self, node);
    }
}

static void on_stale_sweep_timer(struct rt_timer *timer) {
    struct tables_follower *self = rt_container_of(timer, struct tables_follower, sweep);
    for (struct node *node = self->nodes; node; node = node->hh.next) {
        if (node->stale_ns) follower_mark_due(self, node);
    }
}

// Rereads the root and the parent of the legacy users. These reads sync with the leader, so the
// events of earlier changes arrive before their replies.
void broker_tables_sync(struct broker_tables *tables, struct broker_tables_sync *sync) {
    rt_list_push_back(&tables->follower->syncs, &sync->link);
    follower_mark_due(tables->follower, tables->follower->root);
    follower_mark_due(tables->follower, tables->follower->formers_top);
}

bool broker_tables_sync_cancel(struct broker_tables_sync *sync) {
    if (!sync->link.next || !rt_list_is_linked(&sync->link)) return false;
    rt_list_remove(&sync->link);
    return true;
}

// STARTING AND STOPPING

void broker_tables_start(struct broker_tables *tables, struct meta_records *records,
                         bool needs_secret) {
    assert(!tables->follower && !tables->published);
    struct tables_follower *self = tables->follower = RT_NEW(struct tables_follower);
    self->tables = tables;
    self->records = tables->records = records;
    self->loop = tables->loops[0].loop;
    self->needs_secret = needs_secret;
    self->reading_ended = round_continue;
    self->watch.fired = on_watch_event;
    for (unsigned level = 0; level < LEVELS; level++) rt_list_init(&self->due[level]);
    rt_list_init(&self->queue);
    rt_list_init(&self->syncs);
    rt_list_init(&self->served_syncs);
    rt_timer_init(&self->next_round, self->loop, round_begin, "tables.round");
    rt_timer_init(&self->retry, self->loop, on_retry, "tables.retry");
    rt_timer_init(&self->sweep, self->loop, on_stale_sweep_timer, "tables.sweep");
    self->root = follower_add(self, NODE_ROOT, RT_BYTES_LITERAL(TABLES_PATH), false);
    self->formers_top =
        follower_add(self, NODE_FORMERS, RT_BYTES_LITERAL(TABLES_FORMER_USERS_PATH), false);
}

void broker_tables_stop(struct broker_tables *tables, struct rt_task *stopped) {
    struct tables_follower *self = tables->follower;
    assert(rt_list_is_empty(&tables->editors));
    if (!self) return rt_defer(rt_loop_current(), stopped);
    self->stopped = stopped;
    rt_timer_cancel(&self->next_round);
    rt_timer_cancel(&self->retry);
    rt_timer_cancel(&self->sweep);
    for (unsigned i = 0; i < READS_MAX; i++) {
        if (self->readings[i].node) meta_record_cancel(&self->readings[i].op);
    }
    stop_continue(self);
}
