#include "bookie/server/node/cookie_check.h"

#include <stdio.h>
#include <string.h>

#include "bookie/server/node/epoch.h"
#include "bookie/server/upkeep/metadata.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

enum { PATH_SIZE = 1024 };

// Each step sends one request and chooses the next step from the reply. After a lost connection the
// check starts again from the first step; all steps can be repeated.
enum step {
    STEP_IDLE,
    STEP_MOVE,
    STEP_EPOCH,
    STEP_INSTANCE,
    STEP_OTHERS,
    STEP_AVAILABLE,
    STEP_COOKIE,
    STEP_STAMP,
    STEP_PARENT,
    STEP_CREATE,
    STEP_OVER
};

struct bookie_cookie_check {
    struct rt_machine *machine;
    struct rt_loop *loop;
    const struct bookie_config *config;
    struct bookie_cookies *cookies;
    struct bookie_cookie_check_events *events;
    struct meta_client *client;
    struct meta_client_owner owner;
    struct meta_client_op op;
    struct rt_work work;
    struct rt_task closed;
    struct rt_timer again;
    enum step step;
    struct rt_arena arena;  // data read from the metadata service
    struct rt_bytes instance;
    bool has_remote, is_closing, has_waited, has_missed_cluster, has_seen_available;
    int32_t version;     // of the cookie in the metadata
    int64_t epoch_zxid;  // of the last change of the epoch
    struct proto_cookie remote;
    struct bookie_cookie_verdict verdict;
    rt_err err;
    struct rt_why why;
};

static void check_step_start(struct bookie_cookie_check *cookie_check, enum step step);

static void on_meta_client_closed(struct rt_task *task) {
    struct bookie_cookie_check *cookie_check =
        rt_container_of(task, struct bookie_cookie_check, closed);
    struct bookie_cookie_check_events *events = cookie_check->events;
    struct rt_why why = cookie_check->why;
    rt_err err = cookie_check->err;
    rt_timer_cancel(&cookie_check->again);
    rt_arena_fini(&cookie_check->arena);
    rt_free(cookie_check);
    events->done(events, err, why.text);
}

static void check_finish(struct bookie_cookie_check *cookie_check, rt_err err) {
    if (cookie_check->is_closing) return;
    cookie_check->is_closing = true;
    cookie_check->step = STEP_OVER;
    cookie_check->err = err;
    rt_task_init(&cookie_check->closed, on_meta_client_closed, "bookie.cookie_checked");
    meta_client_close(cookie_check->client, &cookie_check->closed);
}

// Builds the path of `name` below the root. If it ends with a slash or a dash, the bookie's id is
// appended.
static const char *path_of(struct bookie_cookie_check *cookie_check, char path[PATH_SIZE],
                           const char *name) {
    struct rt_bytes id = cookie_check->cookies->own.bookie;
    snprintf(path, PATH_SIZE, "%.400s/%s", cookie_check->config->root, name);
    size_t size = strlen(path);
    if (path[size - 1] == '/' || path[size - 1] == '-')
        snprintf(path + size, PATH_SIZE - size, "%.*s", (int)id.size, (const char *)id.data);
    return path;
}

static void retry_fire(struct rt_timer *timer) {
    check_step_start(rt_container_of(timer, struct bookie_cookie_check, again), STEP_MOVE);
}

// Handles errors that are not a reply of the server: a lost connection or an ended session. Returns
// true if the caller has nothing more to do.
static bool connection_error_handle(struct bookie_cookie_check *cookie_check, rt_err err) {
    if (cookie_check->is_closing) return true;
    if (!err || err == RT_EREFUSED) return false;
    cookie_check->step = STEP_IDLE;
    if (err == RT_ERESET)
        rt_timer_retry(&cookie_check->again, RT_RETRY_SHORT);
    else
        check_finish(cookie_check, rt_why_set(&cookie_check->why, err, "metadata at %s: %s",
                                              cookie_check->config->servers, rt_err_text(err)));
    return true;
}

static void check_fail_with_zk_error(struct bookie_cookie_check *cookie_check, const char *what,
                                     int32_t zk_err) {
    check_finish(cookie_check,
                 rt_why_set(&cookie_check->why, RT_EIO, "metadata at %s: %s: %s",
                            cookie_check->config->servers, what, proto_zk_err_text(zk_err)));
}

// Waits for 'geminga init', so that the servers of a new cluster can be started in any order.
static void cluster_init_await(struct bookie_cookie_check *cookie_check) {
    cookie_check->step = STEP_IDLE;
    if (!cookie_check->has_missed_cluster)
        rt_log_warn(
            "bookie",
            "waiting until the cluster is initialised with 'geminga init' servers=%s root=%s",
            cookie_check->config->servers, cookie_check->config->root);
    cookie_check->has_missed_cluster = true;
    rt_timer_retry(&cookie_check->again, RT_RETRY_NORMAL);
}

// THE STEPS, last one first

static void on_cookie_written(struct meta_client_op *op, rt_err err,
                              const struct proto_zk_reply *reply) {
    struct bookie_cookie_check *cookie_check = rt_container_of(op, struct bookie_cookie_check, op);
    (void)reply;
    if (connection_error_handle(cookie_check, err)) return;
    // An earlier attempt has written the cookie, but its reply was lost. Compare the cookies again.
    if (err && (op->zk_err == PROTO_ZK_ERR_NODEEXISTS || op->zk_err == PROTO_ZK_ERR_BADVERSION))
        return check_step_start(cookie_check, STEP_INSTANCE);
    if (err)
        return check_fail_with_zk_error(cookie_check, "the cookie cannot be written", op->zk_err);
    check_finish(cookie_check, RT_OK);
}

static void cookie_create(struct bookie_cookie_check *cookie_check) {
    char path[PATH_SIZE];
    struct rt_buf text = {0};
    proto_cookie_encode(&cookie_check->cookies->own, &text);
    struct rt_bytes name = rt_bytes_of(path_of(cookie_check, path, "cookies/"));
    if (cookie_check->has_remote)
        meta_client_set(cookie_check->client, &cookie_check->op, name, rt_buf_bytes(&text),
                        cookie_check->version, on_cookie_written);
    else
        meta_client_create(cookie_check->client, &cookie_check->op, name, rt_buf_bytes(&text), 0,
                           NULL, on_cookie_written);
    rt_buf_fini(&text);
}

static void on_parent_created(struct meta_client_op *op, rt_err err,
                              const struct proto_zk_reply *reply) {
    struct bookie_cookie_check *cookie_check = rt_container_of(op, struct bookie_cookie_check, op);
    (void)reply;
    if (connection_error_handle(cookie_check, err)) return;
    if (err && op->zk_err == PROTO_ZK_ERR_NONODE) return cluster_init_await(cookie_check);
    if (err && op->zk_err != PROTO_ZK_ERR_NODEEXISTS)
        return check_fail_with_zk_error(cookie_check, "cookies cannot be created", op->zk_err);
    check_step_start(cookie_check, STEP_CREATE);
}

static void parent_create(struct bookie_cookie_check *cookie_check) {
    char path[PATH_SIZE];
    meta_client_create(cookie_check->client, &cookie_check->op,
                       rt_bytes_of(path_of(cookie_check, path, "cookies")), (struct rt_bytes){0}, 0,
                       NULL, on_parent_created);
}

static void local_cookies_write_run(struct rt_work *work) {
    struct bookie_cookie_check *cookie_check =
        rt_container_of(work, struct bookie_cookie_check, work);
    cookie_check->err = bookie_cookies_stamp_now(cookie_check->machine, cookie_check->cookies,
                                                 &cookie_check->verdict, &cookie_check->why);
}

static void on_local_cookies_written(struct rt_work *work) {
    struct bookie_cookie_check *cookie_check =
        rt_container_of(work, struct bookie_cookie_check, work);
    if (cookie_check->err) return check_finish(cookie_check, cookie_check->err);
    if (!cookie_check->verdict.stamps_remote) return check_finish(cookie_check, RT_OK);
    check_step_start(cookie_check, STEP_PARENT);
}

static void cookies_verify(struct bookie_cookie_check *cookie_check) {
    const struct bookie_values *values = &cookie_check->config->values;
    unsigned allowed = (values->allow_storage_expansion ? BOOKIE_COOKIES_MAY_GROW : 0u) |
                       (values->stamp_missing_cookies ? BOOKIE_COOKIES_MAY_BE_LOST : 0u) |
                       (cookie_check->config->may_move ? BOOKIE_COOKIES_MAY_MOVE : 0u);
    rt_err err = bookie_cookies_judge(
        cookie_check->cookies, cookie_check->has_remote ? &cookie_check->remote : NULL,
        cookie_check->instance, allowed, &cookie_check->verdict, &cookie_check->why);
    if (err) return check_finish(cookie_check, err);
    if (!cookie_check->verdict.stamps_dirs && !cookie_check->verdict.stamps_remote)
        return check_finish(cookie_check, RT_OK);
    check_step_start(cookie_check, STEP_STAMP);
}

static void on_cookie_read(struct meta_client_op *op, rt_err err,
                           const struct proto_zk_reply *reply) {
    struct bookie_cookie_check *cookie_check = rt_container_of(op, struct bookie_cookie_check, op);
    if (connection_error_handle(cookie_check, err)) return;
    if (err && op->zk_err != PROTO_ZK_ERR_NONODE)
        return check_fail_with_zk_error(cookie_check, "the cookie cannot be read", op->zk_err);
    cookie_check->has_remote = !err;
    // Ignores an epoch from before the cookie was created: it belongs to an earlier bookie with
    // this id.
    if (err || reply->body.stat.czxid > cookie_check->epoch_zxid) cookie_check->events->epoch = 0;
    if (!err) {
        struct rt_bytes text = rt_arena_copy(&cookie_check->arena, reply->body.data);
        cookie_check->version = reply->body.stat.version;
        err = proto_cookie_decode(text, &cookie_check->arena, &cookie_check->remote,
                                  &cookie_check->why);
        if (err)
            return check_finish(cookie_check,
                                rt_why_prefix(&cookie_check->why, err, "cookie in the metadata"));
    }
    cookies_verify(cookie_check);
}

// Handles the check for the node `available`. Programs that embed BookKeeper, such as
// LocalBookKeeper, create it but no instance id. A cluster that is being initialised may get its id
// a moment later, so the id is read once more.
static void on_available_node_checked(struct meta_client_op *op, rt_err err,
                                      const struct proto_zk_reply *reply) {
    struct bookie_cookie_check *cookie_check = rt_container_of(op, struct bookie_cookie_check, op);
    (void)reply;
    if (connection_error_handle(cookie_check, err)) return;
    if (err && op->zk_err == PROTO_ZK_ERR_NONODE) return cluster_init_await(cookie_check);
    if (err) return check_fail_with_zk_error(cookie_check, "available cannot be read", op->zk_err);
    if (cookie_check->has_seen_available) return check_step_start(cookie_check, STEP_COOKIE);
    cookie_check->has_seen_available = true;
    cookie_check->step = STEP_IDLE;
    rt_timer_retry(&cookie_check->again, RT_RETRY_NORMAL);
}

// The cluster has no instance id. If it has cookies, it is an old cluster, whose cookies have no
// instance id either.
static void on_cookies_node_checked(struct meta_client_op *op, rt_err err,
                                    const struct proto_zk_reply *reply) {
    struct bookie_cookie_check *cookie_check = rt_container_of(op, struct bookie_cookie_check, op);
    (void)reply;
    if (connection_error_handle(cookie_check, err)) return;
    if (err && op->zk_err == PROTO_ZK_ERR_NONODE)
        return check_step_start(cookie_check, STEP_AVAILABLE);
    if (err) return check_fail_with_zk_error(cookie_check, "cookies cannot be read", op->zk_err);
    check_step_start(cookie_check, STEP_COOKIE);
}

static void on_instance_id_read(struct meta_client_op *op, rt_err err,
                                const struct proto_zk_reply *reply) {
    struct bookie_cookie_check *cookie_check = rt_container_of(op, struct bookie_cookie_check, op);
    if (connection_error_handle(cookie_check, err)) return;
    if (err && op->zk_err != PROTO_ZK_ERR_NONODE)
        return check_fail_with_zk_error(cookie_check, "INSTANCEID cannot be read", op->zk_err);
    cookie_check->instance =
        err ? (struct rt_bytes){0} : rt_arena_copy(&cookie_check->arena, reply->body.data);
    check_step_start(cookie_check, err && bookie_cookies_are_new(cookie_check->cookies)
                                       ? STEP_OTHERS
                                       : STEP_COOKIE);
}

static void on_epoch_read(struct meta_client_op *op, rt_err err,
                          const struct proto_zk_reply *reply) {
    struct bookie_cookie_check *cookie_check = rt_container_of(op, struct bookie_cookie_check, op);
    if (connection_error_handle(cookie_check, err)) return;
    if (err && op->zk_err != PROTO_ZK_ERR_NONODE)
        return check_fail_with_zk_error(cookie_check, "the epoch cannot be read", op->zk_err);
    cookie_check->epoch_zxid = err ? 0 : reply->body.stat.mzxid;
    cookie_check->events->epoch = err ? 0 : bookie_epoch_parse(reply->body.data);
    check_step_start(cookie_check, STEP_INSTANCE);
}

// Fails the check if the metadata are being or have been migrated to another store, because writes
// here would be lost.
static void on_move_record_read(struct meta_client_op *op, rt_err err,
                                const struct proto_zk_reply *reply) {
    struct bookie_cookie_check *cookie_check = rt_container_of(op, struct bookie_cookie_check, op);
    if (connection_error_handle(cookie_check, err)) return;
    if (err && op->zk_err != PROTO_ZK_ERR_NONODE)
        return check_fail_with_zk_error(cookie_check, BOOKIE_MOVE_PATH " cannot be read",
                                        op->zk_err);
    if (!err && bookie_metadata_are_moving(reply->body.data))
        return check_finish(cookie_check,
                            rt_why_set(&cookie_check->why, RT_EINVAL,
                                       "metadata at %s: Pulsar is moving it to another "
                                       "store, or has moved it (" BOOKIE_MOVE_PATH ")",
                                       cookie_check->config->servers));
    check_step_start(cookie_check, STEP_EPOCH);
}

static void check_step_start(struct bookie_cookie_check *cookie_check, enum step step) {
    char path[PATH_SIZE];
    if (cookie_check->is_closing) return;
    cookie_check->step = step;
    switch (step) {
    case STEP_MOVE:
        meta_client_get(cookie_check->client, &cookie_check->op, RT_BYTES_LITERAL(BOOKIE_MOVE_PATH),
                        NULL, on_move_record_read);
        break;
    case STEP_EPOCH:
        meta_client_get(cookie_check->client, &cookie_check->op,
                        rt_bytes_of(path_of(cookie_check, path, BOOKIE_EPOCH_PREFIX)), NULL,
                        on_epoch_read);
        break;
    case STEP_INSTANCE:
        meta_client_get(cookie_check->client, &cookie_check->op,
                        rt_bytes_of(path_of(cookie_check, path, "INSTANCEID")), NULL,
                        on_instance_id_read);
        break;
    case STEP_OTHERS:
        meta_client_exists(cookie_check->client, &cookie_check->op,
                           rt_bytes_of(path_of(cookie_check, path, "cookies")), NULL,
                           on_cookies_node_checked);
        break;
    case STEP_AVAILABLE:
        meta_client_exists(cookie_check->client, &cookie_check->op,
                           rt_bytes_of(path_of(cookie_check, path, "available")), NULL,
                           on_available_node_checked);
        break;
    case STEP_COOKIE:
        meta_client_get(cookie_check->client, &cookie_check->op,
                        rt_bytes_of(path_of(cookie_check, path, "cookies/")), NULL, on_cookie_read);
        break;
    case STEP_STAMP:
        rt_work_submit(&cookie_check->work, cookie_check->loop, local_cookies_write_run,
                       on_local_cookies_written, "bookie.stamp");
        break;
    case STEP_PARENT: parent_create(cookie_check); break;
    case STEP_CREATE: cookie_create(cookie_check); break;
    default: break;
    }
}

static void on_session_state(struct meta_client *client, enum meta_client_state state) {
    struct bookie_cookie_check *cookie_check =
        rt_container_of(meta_client_owner(client), struct bookie_cookie_check, owner);
    if (state == META_CLIENT_CONNECTED && cookie_check->step == STEP_IDLE &&
        !rt_timer_is_armed(&cookie_check->again))
        check_step_start(cookie_check, STEP_MOVE);
    if (state == META_CLIENT_DISCONNECTED && !cookie_check->has_waited &&
        !cookie_check->is_closing) {
        cookie_check->has_waited = true;
        rt_log_warn("bookie", "waiting for the metadata service servers=%s",
                    cookie_check->config->servers);
    }
    if (state == META_CLIENT_EXPIRED || state == META_CLIENT_AUTH_FAILED)
        check_finish(cookie_check, rt_why_set(&cookie_check->why, RT_EACCESS,
                                              "metadata at %s: the session has ended",
                                              cookie_check->config->servers));
}

rt_err bookie_cookie_check_start(struct rt_machine *machine, struct rt_loop *loop,
                                 const struct bookie_config *config, struct bookie_cookies *cookies,
                                 struct bookie_cookie_check_events *events,
                                 struct bookie_cookie_check **cookie_check, struct rt_why *why) {
    struct bookie_cookie_check *self = RT_NEW(struct bookie_cookie_check);
    *self = (struct bookie_cookie_check){.machine = machine,
                                         .loop = loop,
                                         .config = config,
                                         .cookies = cookies,
                                         .events = events,
                                         .owner.name = "bookie.cookie_check"};
    rt_timer_init(&self->again, loop, retry_fire, "bookie.cookie_check_again");
    const struct meta_client_options options = {.servers = config->servers,
                                                .security = config->security,
                                                .session_timeout_ms =
                                                    (int32_t)config->values.zk_timeout_ms,
                                                .on_state = on_session_state,
                                                .owner = &self->owner};
    rt_err err = meta_client_open(loop, &options, &self->client, why);
    if (err)
        rt_free(self);
    else
        *cookie_check = self;
    return err;
}

void bookie_cookie_check_stop(struct bookie_cookie_check *cookie_check) {
    check_finish(cookie_check, RT_ECLOSED);
}
