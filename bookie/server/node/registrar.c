#include "bookie/server/node/registrar.h"

#include <stdio.h>
#include <string.h>

#include "bookie/server/node/drain.h"
#include "bookie/server/node/migration.h"
#include "bookie/server/node/sessions.h"
#include "runtime/log.h"
#include "runtime/work.h"
#include "runtime/backoff.h"

enum { PATH_SIZE = 1024 };

// The steps of a registration. If the connection is lost, the registration starts again later.
enum step {
    STEP_IDLE,
    STEP_AVAILABLE,
    STEP_READONLY,
    STEP_NOTE,
    STEP_CREATE,
    STEP_OWNER,
    STEP_EVICT,
    STEP_REMOVE,
    STEP_UPDATE  // of the data of a complete registration
};

struct bookie_registrar {
    struct rt_machine *machine;
    struct rt_loop *loop;
    char *servers, *root, *id, *directory;
    uint64_t timeout_ms;
    const struct meta_security *security;
    struct rt_buf info;
    struct bookie_registrar_events *events;
    struct bookie_migration migration;
    struct bookie_drain drain;
    struct meta_client *client;
    struct meta_client_owner owner;
    struct meta_client_op op;
    enum step step;
    bool has_new_info;      // the node may still have older data
    bool wants_read_only;   // requested mode
    bool making_read_only;  // mode of the registration in progress
    bool is_registered, is_read_only, is_connected, is_failed;
    bool is_reopening;                          // the client of an expired session is being closed
    bool has_joined_migrations, follows_drain;  // in this session
    uint64_t taken_ns;  // since when another session's node exists; 0: there is none
    // Used by the worker while is_noting is set.
    struct bookie_sessions sessions;
    int64_t session;
    bool knows_sessions, is_noting;
    rt_err noted;
    struct rt_work note;
    struct rt_timer again;
    struct rt_task client_closed;
    struct rt_task *closed;
};

static void step_run(struct bookie_registrar *registrar, enum step step);
static rt_err client_open(struct bookie_registrar *registrar, struct rt_why *why);

static const char *path_of(const struct bookie_registrar *registrar, char path[PATH_SIZE],
                           bool read_only) {
    snprintf(path, PATH_SIZE, "%.400s/available/%s%.400s", registrar->root,
             read_only ? "readonly/" : "", registrar->id);
    return path;
}

static void fail(struct bookie_registrar *registrar, rt_err err, const char *what) {
    if (registrar->is_failed || registrar->closed) return;
    registrar->is_failed = true;
    registrar->events->failed(registrar->events, err, what);
}

static void begin(struct bookie_registrar *registrar) {
    if (registrar->step != STEP_IDLE || !registrar->is_connected || registrar->closed) return;
    if (!registrar->drain.is_known) return;  // drain_changed() continues
    if (registrar->is_registered && registrar->is_read_only == registrar->wants_read_only) {
        if (registrar->has_new_info) step_run(registrar, STEP_UPDATE);
        return;
    }
    registrar->making_read_only = registrar->wants_read_only;
    step_run(registrar, STEP_AVAILABLE);
}

static void drain_changed(struct bookie_drain *drain) {
    struct bookie_registrar *registrar = rt_container_of(drain, struct bookie_registrar, drain);
    if (registrar->closed) return;
    registrar->events->drained(registrar->events, drain->is_drained);
    begin(registrar);
}

static void again_fire(struct rt_timer *timer) {
    begin(rt_container_of(timer, struct bookie_registrar, again));
}

static void retry_later(struct bookie_registrar *registrar) {
    registrar->step = STEP_IDLE;
    if (!registrar->closed) rt_timer_retry(&registrar->again, RT_RETRY_NORMAL);
}

// Returns true if the server has replied.
static bool is_answer(struct bookie_registrar *registrar, rt_err err) {
    if (!err || err == RT_EREFUSED) return true;
    retry_later(registrar);
    return false;
}

static void refused(struct bookie_registrar *registrar, const char *what, int32_t zk_err) {
    char text[256];
    registrar->step = STEP_IDLE;
    snprintf(text, sizeof(text), "%s: %s", what, proto_zk_err_text(zk_err));
    fail(registrar, RT_EIO, text);
}

static void registered(struct bookie_registrar *registrar) {
    registrar->step = STEP_IDLE;
    registrar->taken_ns = 0;
    registrar->is_registered = true;
    registrar->is_read_only = registrar->making_read_only;
    rt_log_info("bookie", "registered id=%s mode=%s", registrar->id,
                registrar->is_read_only ? "read-only" : "writable");
    if (!registrar->has_joined_migrations)
        bookie_migration_join(&registrar->migration, registrar->client, registrar->id);
    registrar->has_joined_migrations = true;
    registrar->events->registered(registrar->events, registrar->is_read_only);
    begin(registrar);  // the requested mode may have changed meanwhile
}

static void update_done(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    struct bookie_registrar *registrar = rt_container_of(op, struct bookie_registrar, op);
    (void)reply;
    registrar->has_new_info |= err != RT_OK;
    if (err) return retry_later(registrar);
    registrar->step = STEP_IDLE;
    begin(registrar);
}

static void remove_done(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    struct bookie_registrar *registrar = rt_container_of(op, struct bookie_registrar, op);
    (void)reply;
    if (!is_answer(registrar, err)) return;
    if (err && op->zk_err != PROTO_ZK_ERR_NONODE)
        return refused(
            registrar,
            "the registration for the previous mode (writable or read-only) cannot be removed",
            op->zk_err);
    registered(registrar);
}

static void evict_done(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    struct bookie_registrar *registrar = rt_container_of(op, struct bookie_registrar, op);
    (void)reply;
    if (!is_answer(registrar, err)) return;
    if (err && op->zk_err != PROTO_ZK_ERR_NONODE)
        return refused(registrar, "the registration of the previous process cannot be removed",
                       op->zk_err);
    step_run(registrar, STEP_CREATE);
}

// The existing node belongs to this session (the reply to its creation was lost), to a dead process
// of this bookie, or to another session that has not expired yet.
static void owner_done(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    struct bookie_registrar *registrar = rt_container_of(op, struct bookie_registrar, op);
    if (!is_answer(registrar, err)) return;
    if (err) return retry_later(registrar);
    if (reply->body.stat.ephemeral_owner == meta_client_session_id(registrar->client))
        return step_run(registrar, STEP_REMOVE);
    if (bookie_sessions_have(&registrar->sessions, reply->body.stat.ephemeral_owner))
        return step_run(registrar, STEP_EVICT);
    uint64_t now = rt_loop_now(registrar->loop);
    if (!registrar->taken_ns) registrar->taken_ns = now;
    uint64_t limit_ms = 2 * registrar->timeout_ms + 10 * RT_RETRY_NORMAL.first_ms;
    if (now - registrar->taken_ns > limit_ms * RT_NS_PER_MS) {
        registrar->step = STEP_IDLE;
        return fail(registrar, RT_EEXIST, "another bookie is registered with this id");
    }
    retry_later(registrar);
}

static void create_done(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    struct bookie_registrar *registrar = rt_container_of(op, struct bookie_registrar, op);
    (void)reply;
    if (!is_answer(registrar, err)) return;
    if (err && op->zk_err == PROTO_ZK_ERR_NODEEXISTS) return step_run(registrar, STEP_OWNER);
    if (err) return refused(registrar, "the bookie cannot be registered", op->zk_err);
    step_run(registrar, STEP_REMOVE);
}

static void parent_done(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    struct bookie_registrar *registrar = rt_container_of(op, struct bookie_registrar, op);
    (void)reply;
    if (!is_answer(registrar, err)) return;
    if (err && op->zk_err == PROTO_ZK_ERR_NONODE)
        return refused(registrar, "the metadata is not initialised (run 'geminga init')",
                       op->zk_err);
    if (err && op->zk_err != PROTO_ZK_ERR_NODEEXISTS)
        return refused(registrar, "available cannot be created", op->zk_err);
    step_run(registrar, registrar->step == STEP_AVAILABLE ? STEP_READONLY : STEP_NOTE);
}

// WRITING THE SESSIONS FILE before a node is created. If this fails, the only consequence is that
// the next start after a crash has to wait for the old session to expire.

static void note_run(struct rt_work *work) {
    struct bookie_registrar *registrar = rt_container_of(work, struct bookie_registrar, note);
    struct bookie_sessions *sessions = &registrar->sessions;
    if (!registrar->knows_sessions)
        bookie_sessions_load_now(registrar->machine, registrar->directory, sessions);
    registrar->knows_sessions = true;
    registrar->noted = RT_OK;
    if (sessions->ids[0] == registrar->session) return;
    *sessions = (struct bookie_sessions){{registrar->session, sessions->ids[0]}};
    registrar->noted =
        bookie_sessions_store_now(registrar->machine, registrar->directory, sessions);
}

static void client_closed(struct rt_task *task);

static void note_done(struct rt_work *work) {
    struct bookie_registrar *registrar = rt_container_of(work, struct bookie_registrar, note);
    registrar->is_noting = false;
    if (registrar->noted)
        rt_log_warn("bookie",
                    "session id not stored, so a start after a crash may wait for the old session "
                    "to expire dir=%s err=%s",
                    registrar->directory, rt_err_name(registrar->noted));
    // client_closed() has waited for this job.
    if (!registrar->client) return client_closed(&registrar->client_closed);
    if (registrar->is_reopening) return;
    step_run(registrar, STEP_CREATE);
}

static void parent_create(struct bookie_registrar *registrar, const char *name) {
    char path[PATH_SIZE];
    snprintf(path, sizeof(path), "%.400s/%s", registrar->root, name);
    meta_client_create(registrar->client, &registrar->op, rt_bytes_of(path), (struct rt_bytes){0},
                       0, NULL, parent_done);
}

static void step_run(struct bookie_registrar *registrar, enum step step) {
    char path[PATH_SIZE];
    registrar->step = step;
    if (registrar->closed) return;
    struct rt_bytes own = rt_bytes_of(path_of(registrar, path, registrar->making_read_only));
    switch (step) {
    case STEP_AVAILABLE: parent_create(registrar, "available"); break;
    case STEP_READONLY: parent_create(registrar, "available/readonly"); break;
    case STEP_NOTE:
        registrar->is_noting = true;
        registrar->session = meta_client_session_id(registrar->client);
        rt_work_submit(&registrar->note, registrar->loop, note_run, note_done, "bookie.note");
        break;
    case STEP_CREATE:
        meta_client_create(registrar->client, &registrar->op, own, rt_buf_bytes(&registrar->info),
                           PROTO_ZK_MODE_EPHEMERAL, NULL, create_done);
        break;
    case STEP_OWNER:
        meta_client_exists(registrar->client, &registrar->op, own, NULL, owner_done);
        break;
    case STEP_EVICT:
        rt_log_info("bookie", "removed the registration of the previous process id=%s",
                    registrar->id);
        meta_client_delete(registrar->client, &registrar->op, own, -1, evict_done);
        break;
    case STEP_REMOVE:
        meta_client_delete(registrar->client, &registrar->op,
                           rt_bytes_of(path_of(registrar, path, !registrar->making_read_only)), -1,
                           remove_done);
        break;
    case STEP_UPDATE:
        registrar->has_new_info = false;
        meta_client_set(registrar->client, &registrar->op, own, rt_buf_bytes(&registrar->info), -1,
                        update_done);
        break;
    case STEP_IDLE: break;
    }
}

// SESSIONS

static void registration_drop(struct bookie_registrar *registrar) {
    bool was = registrar->is_registered;
    registrar->is_registered = registrar->is_connected = false;
    if (was && !registrar->closed) registrar->events->lost(registrar->events);
}

static void all_closed(struct bookie_registrar *registrar) {
    rt_defer(registrar->loop, registrar->closed);
    rt_timer_cancel(&registrar->again);
    rt_buf_fini(&registrar->info);
    rt_free(registrar->servers);
    rt_free(registrar->root);
    rt_free(registrar->id);
    rt_free(registrar->directory);
    rt_free(registrar);
}

static void client_closed(struct rt_task *task) {
    struct bookie_registrar *registrar =
        rt_container_of(task, struct bookie_registrar, client_closed);
    struct rt_why why = {{0}};
    registrar->client = NULL;
    if (registrar->is_noting) return;  // note_done() calls this function again
    registrar->is_reopening = false;
    if (registrar->closed) return all_closed(registrar);
    registrar->step = STEP_IDLE;
    rt_err err = client_open(registrar, &why);
    if (err) fail(registrar, err, why.text);
}

static void on_state(struct meta_client *client, enum meta_client_state state) {
    struct bookie_registrar *registrar =
        rt_container_of(meta_client_owner(client), struct bookie_registrar, owner);
    switch (state) {
    case META_CLIENT_CONNECTED:
        registrar->is_connected = true;
        if (!registrar->follows_drain)
            bookie_drain_follow(&registrar->drain, client, registrar->root, registrar->id);
        registrar->follows_drain = true;
        begin(registrar);
        break;
    case META_CLIENT_DISCONNECTED: registrar->is_connected = false; break;
    case META_CLIENT_EXPIRED:
        rt_log_warn("bookie", "the metadata session expired, the bookie registers again id=%s",
                    registrar->id);
        registration_drop(registrar);
        if (registrar->closed) break;
        registrar->is_reopening = true;
        rt_task_init(&registrar->client_closed, client_closed, "bookie.session_closed");
        meta_client_close(client, &registrar->client_closed);
        break;
    case META_CLIENT_AUTH_FAILED:
        fail(registrar, RT_EACCESS, "the metadata service refuses the authentication");
        break;
    default: break;
    }
}

static rt_err client_open(struct bookie_registrar *registrar, struct rt_why *why) {
    const struct meta_client_options options = {.servers = registrar->servers,
                                                .security = registrar->security,
                                                .session_timeout_ms =
                                                    (int32_t)registrar->timeout_ms,
                                                .on_state = on_state,
                                                .owner = &registrar->owner};
    registrar->has_joined_migrations = registrar->follows_drain = false;
    return meta_client_open(registrar->loop, &options, &registrar->client, why);
}

rt_err bookie_registrar_open(struct rt_machine *machine, struct rt_loop *loop,
                             const struct bookie_registrar_options *options,
                             struct bookie_registrar **registrar, struct rt_why *why) {
    struct bookie_registrar *self = RT_NEW(struct bookie_registrar);
    self->machine = machine;
    self->loop = loop;
    self->servers = rt_strdup(options->servers);
    self->root = rt_strdup(options->root);
    self->id = rt_strdup(options->bookie_id);
    self->directory = rt_strdup(options->directory);
    self->timeout_ms = options->session_timeout_ms;
    self->security = options->security;
    self->events = options->events;
    self->wants_read_only = options->read_only;
    self->owner.name = "bookie";
    self->drain.changed = drain_changed;
    rt_buf_append(&self->info, options->info);
    rt_timer_init(&self->again, loop, again_fire, "bookie.register_again");
    *registrar = self;
    return client_open(self, why);
}

void bookie_registrar_set_read_only(struct bookie_registrar *registrar, bool read_only) {
    registrar->wants_read_only = read_only;
    begin(registrar);
}

void bookie_registrar_set_info(struct bookie_registrar *registrar, struct rt_bytes info) {
    rt_buf_clear(&registrar->info);
    rt_buf_append(&registrar->info, info);
    registrar->has_new_info = true;
    begin(registrar);
}

bool bookie_registrar_is_registered(const struct bookie_registrar *registrar) {
    return registrar->is_registered;
}

bool bookie_registrar_is_changing(const struct bookie_registrar *registrar) {
    bool is_done = registrar->is_registered &&
                   (registrar->step == STEP_IDLE || registrar->step == STEP_UPDATE) &&
                   registrar->is_read_only == registrar->wants_read_only;
    return registrar->is_connected && !is_done;
}

struct meta_client *bookie_registrar_client(struct bookie_registrar *registrar) {
    return registrar->closed || registrar->is_reopening ? NULL : registrar->client;
}

void bookie_registrar_close(struct bookie_registrar *registrar, struct rt_task *closed) {
    registrar->closed = closed;
    if (registrar->is_reopening) return;  // the session has expired; client_closed() continues
    if (!registrar->client) return all_closed(registrar);
    rt_task_init(&registrar->client_closed, client_closed, "bookie.session_closed");
    meta_client_close(registrar->client, &registrar->client_closed);
}
