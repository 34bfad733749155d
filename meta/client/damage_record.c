#include "meta/client/damage_record.h"

#include <stdio.h>

#include "runtime/log.h"
#include "runtime/backoff.h"

enum { PATH_SIZE = 512, NO_RECORD = -1 };

static struct rt_bytes path_under_root(const struct meta_damage_sender *sender, const char *below,
                                       char path[PATH_SIZE]) {
    snprintf(path, PATH_SIZE, "%.400s%s", sender->root, below);
    return rt_bytes_of(path);
}

// Sends again after a pause if the log has changed. The pause also limits the writes of a server
// that finds much damage.
static void attempt_end(struct meta_damage_sender *sender) {
    sender->is_busy = false;
    if (sender->log && sender->sent_version < rt_damage_log_version(sender->log))
        rt_timer_retry(&sender->again, RT_RETRY_NORMAL);
}

static void attempt_fail(struct meta_damage_sender *sender, rt_err err) {
    int32_t zk_err = sender->op.zk_err;
    bool is_race = zk_err == PROTO_ZK_ERR_BADVERSION || zk_err == PROTO_ZK_ERR_NODEEXISTS;
    if (err == RT_EREFUSED && !is_race)
        rt_log_warn("damage", "the metadata service refuses the damage reports reason=\"%s\"",
                    proto_zk_err_text(zk_err));
    attempt_end(sender);
}

static void on_parent_created(struct meta_client_op *op, rt_err err,
                              const struct proto_zk_reply *reply) {
    (void)reply;
    attempt_fail(rt_container_of(op, struct meta_damage_sender, op), err);
}

static void on_record_written(struct meta_client_op *op, rt_err err,
                              const struct proto_zk_reply *reply) {
    struct meta_damage_sender *sender = rt_container_of(op, struct meta_damage_sender, op);
    char path[PATH_SIZE];
    (void)reply;
    if (sender->log && op->zk_err == PROTO_ZK_ERR_NONODE)
        return meta_client_create(op->client, op, path_under_root(sender, META_DAMAGE_PARENT, path),
                                  (struct rt_bytes){0}, 0, NULL, on_parent_created);
    if (err) return attempt_fail(sender, err);
    sender->sent_version = sender->sending_version;
    attempt_end(sender);
}

static void record_update(struct meta_damage_sender *sender, struct rt_bytes record,
                          int32_t version) {
    struct meta_client_op *op = &sender->op;
    struct rt_damage_list *list = RT_NEW(struct rt_damage_list);
    struct rt_buf lines = {0};
    char memory[PATH_SIZE];
    struct rt_bytes path = path_under_root(sender, META_DAMAGE_PATH, memory);
    rt_damage_list_parse(list, record);
    sender->sending_version = rt_damage_log_print(sender->log, &lines);
    bool has_changed = rt_damage_list_merge(list, rt_buf_bytes(&lines));
    rt_buf_clear(&lines);
    rt_damage_list_print(list, &lines);
    if (!has_changed) {
        sender->sent_version = sender->sending_version;
        attempt_end(sender);
    } else if (version == NO_RECORD) {
        meta_client_create(op->client, op, path, rt_buf_bytes(&lines), 0, NULL, on_record_written);
    } else {
        meta_client_set(op->client, op, path, rt_buf_bytes(&lines), version, on_record_written);
    }
    rt_buf_fini(&lines);
    rt_free(list);
}

static void on_record_read(struct meta_client_op *op, rt_err err,
                           const struct proto_zk_reply *reply) {
    struct meta_damage_sender *sender = rt_container_of(op, struct meta_damage_sender, op);
    if (!sender->log) return attempt_end(sender);
    if (!err) return record_update(sender, reply->body.data, reply->body.stat.version);
    if (op->zk_err != PROTO_ZK_ERR_NONODE) return attempt_fail(sender, err);
    record_update(sender, (struct rt_bytes){0}, NO_RECORD);
}

static void attempt_start(struct rt_timer *timer) {
    struct meta_damage_sender *sender = rt_container_of(timer, struct meta_damage_sender, again);
    struct meta_client *client = sender->client(sender);
    char path[PATH_SIZE];
    if (!client) return attempt_end(sender);
    sender->is_busy = true;
    meta_client_get(client, &sender->op, path_under_root(sender, META_DAMAGE_PATH, path), NULL,
                    on_record_read);
}

static void on_damage_reported(struct rt_damage_follower *follower) {
    struct meta_damage_sender *sender =
        rt_container_of(follower, struct meta_damage_sender, follower);
    if (!sender->is_busy && !rt_timer_is_armed(&sender->again)) rt_timer_after(&sender->again, 0);
}

void meta_damage_sender_start(struct meta_damage_sender *sender, struct rt_loop *loop,
                              struct rt_damage_log *log, const char *root) {
    *sender = (struct meta_damage_sender){.client = sender->client,
                                          .log = log,
                                          .root = root,
                                          .follower.reported = on_damage_reported};
    rt_timer_init(&sender->again, loop, attempt_start, "damage.send");
    rt_damage_log_follow(log, &sender->follower);
    if (rt_damage_log_version(log)) on_damage_reported(&sender->follower);
}

void meta_damage_sender_stop(struct meta_damage_sender *sender) {
    if (!sender->log) return;
    rt_damage_log_follow(sender->log, NULL);
    rt_timer_cancel(&sender->again);
    sender->log = NULL;
}
