// This broker's ephemeral records, the election of the leader, and the reading of the role. One
// operation runs at a time, and standby_membership_advance chooses the next.
#include <stdio.h>
#include <string.h>

#include "broker/standby/pair_internal.h"
#include "broker/storage/log/origin.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

static struct standby_pair *pair_of(struct meta_record_op *op) {
    return rt_container_of(op, struct standby_pair, membership.op);
}

static void step_end(struct standby_pair *pair, rt_err err, const char *path) {
    struct standby_membership *self = &pair->membership;
    if (err && err != RT_ECANCELED) {
        rt_log_warn("standby", "the record %s: %s", path, rt_err_text(err));
        self->paused_until_ns =
            rt_loop_now(pair->loop) + rt_retry_ns(pair->loop, RT_RETRY_NORMAL, 1);
    }
    self->is_busy = false;
    rt_arena_clear(&self->arena);
    standby_drop(pair);
}

// The result of an operation may be that of a session that has ended since.
static rt_err result_of(const struct standby_pair *pair, rt_err err) {
    return pair->membership.claimed ? err : RT_ECANCELED;
}

// CLAIMING an ephemeral record. A record with this broker's id but another session was left by an
// earlier process or session.

static bool is_claiming_leadership(const struct standby_membership *self) {
    return self->claimed != self->marker_path;
}

static void leader_url_set(struct standby_pair *pair, struct rt_bytes text) {
    const char *space = strchr(rt_arena_text(&pair->membership.arena, text), ' ');
    snprintf(pair->leader_url, sizeof(pair->leader_url), "%s", space ? space + 1 : "");
}

static void on_claim_changed(struct meta_record_op *op, rt_err err) {
    struct standby_pair *pair = pair_of(op);
    struct standby_membership *self = &pair->membership;
    self->needs_leader |= is_claiming_leadership(self);
    const bool has_lost_race = err == RT_EEXIST || err == RT_ENOTFOUND || err == RT_EAGAIN;
    step_end(pair, has_lost_race ? RT_OK : err, STANDBY_RECORDS);
}

static void on_claim_read(struct meta_record_op *op, rt_err err) {
    struct standby_pair *pair = pair_of(op);
    struct standby_membership *self = &pair->membership;
    struct meta_records *records = pair->access.records;
    const struct rt_bytes id = RT_BYTES(self->text, strcspn(self->text, " ") + 1);
    err = result_of(pair, err);
    if (err == RT_ENOTFOUND)
        return meta_record_create_ephemeral(records, op, rt_bytes_of(self->claimed),
                                            rt_bytes_of(self->text), on_claim_changed);
    if (err) return on_claim_changed(op, err);
    if (!op->is_own && rt_bytes_starts_with(op->data, id))
        return meta_record_delete_read(records, op, rt_bytes_of(self->claimed), on_claim_changed);
    if (is_claiming_leadership(self)) {
        self->has_leader_record = op->is_own;
        leader_url_set(pair, op->is_own ? (struct rt_bytes){0} : op->data);
        if (!op->is_own) standby_resign(pair);
    } else {
        self->has_marker = true;
    }
    self->needs_role = true;
    step_end(pair, RT_OK, NULL);
}

static void claim_start(struct standby_pair *pair, const char *path,
                        struct meta_client_watch *watch) {
    struct standby_membership *self = &pair->membership;
    self->claimed = path;
    meta_record_follow(pair->access.records, &self->op, rt_bytes_of(path), &self->arena, watch,
                       on_claim_read);
}

static void on_marker_deleted(struct meta_record_op *op, rt_err err) {
    struct standby_pair *pair = pair_of(op);
    if (!err || err == RT_ENOTFOUND)
        pair->membership.has_marker = pair->membership.may_have_marker = false;
    step_end(pair, err == RT_ENOTFOUND ? RT_OK : err, STANDBY_SERVING_PATH);
}

// READING THE ROLE

static bool awaits_role(const struct standby_pair *pair) {
    return pair->options.config->standby.starts_as_standby && !pair->membership.is_founded;
}

static void standby_pair_create(struct standby_pair *pair) {
    uint64_t id;
    rt_machine_entropy(rt_loop_machine(pair->loop), &id, sizeof(id));
    pair->role = (struct standby_role){.state = STANDBY_FOLLOWING, .pair = (int64_t)(id >> 12) + 1};
    standby_role_store(pair, NULL);
}

static void on_role_read(struct meta_record_op *op, rt_err err) {
    struct standby_pair *pair = pair_of(op);
    struct standby_membership *self = &pair->membership;
    struct standby_role role = {.state = STANDBY_UNPAIRED};
    err = result_of(pair, err);
    if (!err) err = standby_role_decode(op->data, &role);
    if (err && err != RT_ENOTFOUND) {
        self->needs_role = true;
        return step_end(pair, err, STANDBY_ROLE_PATH);
    }
    standby_role_adopt(pair, &role);
    self->is_read_since_marker = self->has_marker;
    pair->leads = self->has_leader_record;
    if (pair->leads) pair->heard_ns = rt_loop_now(pair->loop);
    if (pair->leads && awaits_role(pair)) standby_pair_create(pair);
    if (!pair->leads && awaits_role(pair)) {  // the leader may found an ordinary cluster instead
        self->needs_role = true;
        self->paused_until_ns =
            rt_loop_now(pair->loop) + rt_retry_ns(pair->loop, RT_RETRY_NORMAL, 1);
    }
    step_end(pair, RT_OK, NULL);
}

static void role_read(struct standby_pair *pair) {
    struct standby_membership *self = &pair->membership;
    meta_record_follow(pair->access.records, &self->op, RT_BYTES_LITERAL(STANDBY_ROLE_PATH),
                       &self->arena, &self->role_watch, on_role_read);
}

// Reads the topics' root before the role, since the seed (first copy) writes that root after the
// role is stored.
static void on_topics_root_read(struct meta_record_op *op, rt_err err) {
    struct standby_pair *pair = pair_of(op);
    err = result_of(pair, err);
    pair->membership.is_founded |= !err;
    if (!err || err == RT_ENOTFOUND) return role_read(pair);
    pair->membership.needs_role = true;
    step_end(pair, err, BROKER_TOPICS_ROOT);
}

static void topics_root_read(struct standby_pair *pair) {
    struct standby_membership *self = &pair->membership;
    meta_record_follow(pair->access.records, &self->op, RT_BYTES_LITERAL(BROKER_TOPICS_ROOT),
                       &self->arena, NULL, on_topics_root_read);
}

// CHOOSING THE STEP

static bool step_begin(struct standby_pair *pair) {
    struct standby_membership *self = &pair->membership;
    self->claimed = STANDBY_ROLE_PATH;
    if (self->needs_leader) {
        self->needs_leader = false;
        claim_start(pair, STANDBY_LEADER_PATH, &self->leader_watch);
    } else if (standby_wants_marker(pair) && !self->has_marker) {
        self->may_have_marker = true;
        claim_start(pair, self->marker_path, NULL);
    } else if (!standby_wants_marker(pair) && self->may_have_marker) {
        self->is_read_since_marker = false;
        meta_record_delete(pair->access.records, &self->op, rt_bytes_of(self->marker_path), -1,
                           on_marker_deleted);
    } else if (self->needs_role && !pair->leads && !pair->is_storing && !pair->worker) {
        self->needs_role = false;
        awaits_role(pair) ? topics_root_read(pair) : role_read(pair);
    } else {
        return false;
    }
    return true;
}

void standby_membership_advance(struct standby_pair *pair) {
    struct standby_membership *self = &pair->membership;
    if (self->is_busy || rt_loop_now(pair->loop) < self->paused_until_ns) return;
    if (self->has_marker && standby_wants_marker(pair) && !self->is_read_since_marker) {
        self->is_read_since_marker = pair->leads;  // the leader knows each change at once
        self->needs_role = true;
    }
    self->is_busy = step_begin(pair);
    pair->holds += self->is_busy;
}

static void on_role_changed(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    struct standby_pair *pair = rt_container_of(watch, struct standby_pair, membership.role_watch);
    (void)event;
    pair->membership.needs_role = true;
    standby_review_soon(pair);
}

static void on_leader_changed(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    struct standby_pair *pair =
        rt_container_of(watch, struct standby_pair, membership.leader_watch);
    (void)event;
    pair->membership.needs_leader = true;
    standby_review_soon(pair);
}

void standby_membership_reset(struct standby_pair *pair) {
    struct standby_membership *self = &pair->membership;
    self->has_leader_record = self->has_marker = self->is_read_since_marker = false;
    self->may_have_marker = false;
    self->needs_leader = self->needs_role = true;
    self->claimed = NULL;
    if (self->is_busy) meta_record_cancel(&self->op);
}

static char *text_new(const char *first, char separator, const char *second) {
    struct rt_buf text = {0};
    rt_buf_print(&text, "%s%c%s%c", first, separator, second, 0);
    return (char *)text.data;
}

// The port of a standalone, and so its id, may change with each start.
void standby_membership_open(struct standby_pair *pair) {
    struct standby_membership *self = &pair->membership;
    const char *id = pair->options.is_alone ? "standalone" : pair->options.broker;
    self->text = text_new(id, ' ', pair->options.url);
    self->marker_path = text_new(STANDBY_SERVING_PATH, '/', id);
    self->role_watch.fired = on_role_changed;
    self->leader_watch.fired = on_leader_changed;
    standby_membership_reset(pair);
}

void standby_membership_fini(struct standby_pair *pair) {
    rt_arena_fini(&pair->membership.arena);
    rt_free(pair->membership.text);
    rt_free(pair->membership.marker_path);
}
