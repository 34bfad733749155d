// What a follower waits for between its steps, and how it ends.
#include "broker/standby/follower.h"

// ENDING

void standby_tree_forget(struct standby_follower *self) {
    if (self->has_tree) backup_tree_fini(&self->tree);
    self->has_tree = false;
}

bool standby_follower_continue_or_end(struct standby_follower *self, rt_err err) {
    struct standby_pair *pair = self->pair;
    const bool has_failed = !self->is_canceled;
    self->waits = STANDBY_AT_OTHER;
    if (!err && !self->is_canceled) return true;
    if (has_failed) standby_problem_set(pair, self->why.text);
    standby_tree_forget(self);
    standby_copies_fini(&self->copies);
    rt_buf_fini(&self->fetched);
    rt_buf_fini(&self->changes);
    rt_arena_fini(&self->acl_arena);
    rt_arena_fini(&self->ops_arena);
    rt_free(self);
    standby_worker_ended(pair, has_failed);
    return false;
}

static void tree_listing_end(struct standby_follower *self, rt_err err);

void standby_follower_cancel(struct standby_worker *worker) {
    struct standby_follower *self = rt_container_of(worker, struct standby_follower, worker);
    self->is_canceled = true;
    standby_call_cancel(&self->call);
    standby_copies_cancel(&self->copies);
    if (self->waits == STANDBY_AT_PAUSE) rt_timer_after(&self->pause, 0);
    if (self->waits == STANDBY_AT_SURVEY) tree_listing_end(self, RT_ECANCELED);
}

// WAITS

static void pause_fire(struct rt_timer *timer) {
    struct standby_follower *self = rt_container_of(timer, struct standby_follower, pause);
    if (standby_follower_continue_or_end(self, RT_OK)) self->next(self);
}

void standby_follower_pause(struct standby_follower *self, uint64_t pause_ns, standby_step *next) {
    rt_timer_init(&self->pause, self->pair->loop, pause_fire, "standby.pause");
    self->next = next;
    self->waits = STANDBY_AT_PAUSE;
    rt_timer_after(&self->pause, pause_ns);
}

static void on_role_stored(struct standby_store *store, rt_err err) {
    struct standby_follower *self = rt_container_of(store, struct standby_follower, store);
    if (err) rt_why_write(&self->why, "storing " STANDBY_ROLE_PATH ": %s", rt_err_text(err));
    if (standby_follower_continue_or_end(self, err)) self->next(self);
}

void standby_follower_store(struct standby_follower *self, standby_step *next) {
    self->next = next;
    self->store.done = on_role_stored;
    standby_role_store(self->pair, &self->store);
}

static void on_tree_closed(struct rt_task *task) {
    struct standby_follower *self = rt_container_of(task, struct standby_follower, task);
    rt_err err = self->survey_err;
    if (err) self->why = self->tree.why;
    if (!err) err = standby_local_ledgers_index(self);
    if (standby_follower_continue_or_end(self, err)) self->next(self);
}

static void tree_listing_end(struct standby_follower *self, rt_err err) {
    self->waits = STANDBY_AT_OTHER;
    self->survey_err = err;
    rt_task_init(&self->task, on_tree_closed, "standby.survey_closed");
    backup_tree_close(&self->tree, &self->task);
}

static void on_tree_changed(struct backup_tree *tree, rt_err err) {
    struct standby_follower *self = rt_container_of(tree, struct standby_follower, tree);
    if (self->waits == STANDBY_AT_SURVEY && (err || tree->is_listed)) tree_listing_end(self, err);
}

void standby_tree_list(struct standby_follower *self, standby_step *next) {
    struct ledger_access *access = &self->pair->access;
    standby_tree_forget(self);
    self->next = next;
    self->waits = STANDBY_AT_SURVEY;
    self->has_tree = true;
    self->tree = (struct backup_tree){.ledgers_root = access->root,
                                      .collects_changes = true,
                                      .syncs = true,
                                      .changed = on_tree_changed};
    backup_tree_open(&self->tree, self->pair->loop, &access->sessions.options);
}
