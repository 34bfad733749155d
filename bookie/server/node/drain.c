#include "bookie/server/node/drain.h"

#include <stdio.h>

#include "proto/bookkeeper/underreplication.h"
#include "runtime/log.h"

enum { PATH_SIZE = 512 };

// STEPS: look for the record and set a watch on it, then read it.

static void record_check_and_watch(struct bookie_drain *drain);

// Returns true if the server has replied and the record has not changed meanwhile. After a lost
// connection the steps begin anew; any other error means that the session is over.
static bool reply_accept_or_restart(struct bookie_drain *drain, rt_err err) {
    bool has_reply = !err || err == RT_EREFUSED;
    drain->is_busy = false;
    if (has_reply && !drain->starts_again) return true;
    if (has_reply || err == RT_ERESET) record_check_and_watch(drain);
    return false;
}

static void drain_state_set(struct bookie_drain *drain, bool is_drained) {
    bool is_new = !drain->is_known || drain->is_drained != is_drained;
    if (is_new && (is_drained || drain->is_drained))
        rt_log_info("bookie",
                    is_drained ? "being drained: the bookie is read-only, and auto-recovery moves "
                                 "its replicas to other bookies id=%s"
                               : "the drain was cancelled id=%s",
                    drain->bookie_id);
    drain->is_known = true;
    drain->is_drained = is_drained;
    if (is_new) drain->changed(drain);
}

static struct rt_bytes path_print(const struct bookie_drain *drain, char path[PATH_SIZE]) {
    snprintf(path, PATH_SIZE, "%.400s" PROTO_DRAINS_PATH, drain->root);
    return rt_bytes_of(path);
}

static void on_record_read(struct meta_client_op *op, rt_err err,
                           const struct proto_zk_reply *reply) {
    struct bookie_drain *drain = rt_container_of(op, struct bookie_drain, op);
    if (!reply_accept_or_restart(drain, err)) return;
    if (err && op->zk_err == PROTO_ZK_ERR_NONODE) return record_check_and_watch(drain);
    drain_state_set(drain,
                    !err && proto_drains_have(reply->body.data, rt_bytes_of(drain->bookie_id)));
}

static void on_record_existence_checked(struct meta_client_op *op, rt_err err,
                                        const struct proto_zk_reply *reply) {
    struct bookie_drain *drain = rt_container_of(op, struct bookie_drain, op);
    char path[PATH_SIZE];
    (void)reply;
    if (!reply_accept_or_restart(drain, err)) return;
    if (err) return drain_state_set(drain, false);
    drain->is_busy = true;
    meta_client_get(drain->client, op, path_print(drain, path), NULL, on_record_read);
}

static void record_check_and_watch(struct bookie_drain *drain) {
    char path[PATH_SIZE];
    drain->is_busy = true;
    drain->starts_again = false;
    meta_client_exists(drain->client, &drain->op, path_print(drain, path), &drain->watch,
                       on_record_existence_checked);
}

static void on_record_changed(struct meta_client_watch *watch, const struct proto_zk_event *event) {
    struct bookie_drain *drain = rt_container_of(watch, struct bookie_drain, watch);
    if (event->type == PROTO_ZK_EVENT_NONE) return;  // the session is over
    if (drain->is_busy)
        drain->starts_again = true;
    else
        record_check_and_watch(drain);
}

void bookie_drain_follow(struct bookie_drain *drain, struct meta_client *client, const char *root,
                         const char *bookie_id) {
    drain->client = client;
    drain->root = root;
    drain->bookie_id = bookie_id;
    drain->is_known = false;  // the record may have changed while there was no session
    drain->watch = (struct meta_client_watch){.fired = on_record_changed};
    record_check_and_watch(drain);
}
