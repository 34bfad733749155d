#include "cli/zk/zk_session.h"

#include <string.h>

#include "cli/shared/machine.h"

enum { OPEN_MS_MAX = 4000 };

struct call {
    struct rt_task start;
    struct meta_client_op op;
    struct zk_session *session;
    const struct proto_zk_request *request;
    struct meta_client_watch *watch;
    struct zk_answer *answer;
};

// OPENING

static void on_session_state_changed(struct meta_client *client, enum meta_client_state state) {
    struct zk_session *session =
        rt_container_of(meta_client_owner(client), struct zk_session, owner);
    if (state == META_CLIENT_EXPIRED) session->expired = true;
    if (state == META_CLIENT_AUTH_FAILED) session->auth_failed = true;
    if (!session->is_opening || state == META_CLIENT_CLOSED) return;
    session->is_opening = false;
    rt_timer_cancel(&session->limit);
    rt_latch_open(session->waiting);
}

static void on_client_closed(struct rt_task *task) {
    struct zk_session *session = rt_container_of(task, struct zk_session, closed);
    session->client = NULL;
    rt_latch_open(session->waiting);
}

// Closes the session, which also ends the call in progress.
static void on_timeout(struct rt_timer *timer) {
    struct zk_session *session = rt_container_of(timer, struct zk_session, limit);
    session->timed_out = true;
    if (session->is_opening) session->open_err = meta_client_last_err(session->client);
    rt_why_write(&session->open_reason, "%s", meta_client_last_reason(session->client));
    meta_client_close(session->client, &session->closed);
}

static uint64_t open_limit_ms(const struct zk_session_options *given) {
    return given->timeout_ms < OPEN_MS_MAX ? given->timeout_ms : OPEN_MS_MAX;
}

// Returns the time limit for connecting to one server: a share of the total time.
static uint64_t connect_limit_ms(const struct zk_session_options *given) {
    uint64_t servers = 1;
    for (const char *c = given->servers; *c; c++) servers += *c == ',';
    return open_limit_ms(given) / (servers + 1) + 1;
}

static void session_open_on_loop(struct rt_task *task) {
    struct zk_session *session = rt_container_of(task, struct zk_session, task);
    const struct zk_session_options *given = session->options;
    const char *colon = strchr(given->auth, ':');
    struct meta_client_auth auth = {0};
    char scheme[32] = "";
    if (colon && (size_t)(colon - given->auth) < sizeof(scheme)) {
        memcpy(scheme, given->auth, (size_t)(colon - given->auth));
        auth = (struct meta_client_auth){.scheme = scheme, .auth = rt_bytes_of(colon + 1)};
    }
    struct meta_client_options options = {.servers = given->servers,
                                          .session_timeout_ms = (int32_t)given->timeout_ms,
                                          .tls = given->tls,
                                          .security = given->security,
                                          .auths = &auth,
                                          .auth_count = auth.scheme ? 1 : 0,
                                          .reply_size_max = 64 << 20,
                                          .connect_timeout_ms = connect_limit_ms(given),
                                          .on_state = on_session_state_changed,
                                          .owner = &session->owner};
    session->open_err = meta_client_open(session->loop, &options, &session->client, session->why);
    rt_timer_init(&session->limit, session->loop, on_timeout, "zk limit");
    session->is_opening = !session->open_err;
    const uint64_t limit_ms = given->is_patient ? given->timeout_ms : open_limit_ms(given);
    if (session->is_opening)
        rt_timer_after(&session->limit, limit_ms * RT_NS_PER_MS);
    else
        rt_latch_open(session->waiting);
}

rt_err zk_session_open(struct zk_session *session, const struct zk_session_options *options,
                       struct rt_why *why) {
    *session = (struct zk_session){.options = options, .why = why, .owner = {.name = "zk"}};
    rt_err err = cli_machine_open(&session->machine, why);
    if (err) return err;
    session->loop = rt_machine_loop(session->machine, 0);
    rt_task_init(&session->closed, on_client_closed, "zk closed");
    cli_run_and_wait(session->loop, &session->task, session_open_on_loop, &session->waiting);
    if (!session->open_err) return RT_OK;
    rt_real_close(session->machine);
    if (!session->timed_out) return session->open_err;  // the list of servers is invalid
    return rt_why_set(why, RT_EUNREACHABLE, "metadata service at %s cannot be reached: %s%s",
                      options->servers, session->open_reason.text,
                      session->open_err == RT_EREFUSED ? ZK_STANDALONE_ADVICE : "");
}

// CLOSING

static void session_close_on_loop(struct rt_task *task) {
    struct zk_session *session = rt_container_of(task, struct zk_session, task);
    meta_client_close(session->client, &session->closed);
}

// If a call timed out, the client is already closed.
void zk_session_close(struct zk_session *session) {
    if (!session->timed_out) {
        cli_run_and_wait(session->loop, &session->task, session_close_on_loop, &session->waiting);
    }
    rt_real_close(session->machine);
}

// CALLS

static struct rt_bytes bytes_copy(struct rt_arena *arena, struct rt_bytes bytes) {
    return bytes.data ? rt_arena_copy(arena, bytes) : bytes;
}

static void copy_names(struct rt_arena *arena, struct proto_zk_strings *names) {
    struct rt_bytes *items = rt_arena_zero(arena, names->count + 1, sizeof(items[0]));
    for (size_t i = 0; i < names->count; i++) items[i] = bytes_copy(arena, names->items[i]);
    names->items = items;
}

static void copy_acl(struct rt_arena *arena, struct proto_zk_acls *acl) {
    struct proto_zk_acl *items = rt_arena_zero(arena, acl->count + 1, sizeof(items[0]));
    for (size_t i = 0; i < acl->count; i++) {
        items[i] = acl->items[i];
        items[i].id.scheme = bytes_copy(arena, acl->items[i].id.scheme);
        items[i].id.id = bytes_copy(arena, acl->items[i].id.id);
    }
    acl->items = items;
}

static void copy_ids(struct rt_arena *arena, struct proto_zk_ids *ids) {
    struct proto_zk_id *items = rt_arena_zero(arena, ids->count + 1, sizeof(items[0]));
    for (size_t i = 0; i < ids->count; i++) {
        items[i].scheme = bytes_copy(arena, ids->items[i].scheme);
        items[i].id = bytes_copy(arena, ids->items[i].id);
    }
    ids->items = items;
}

static void answer_copy(struct zk_answer *answer, const struct proto_zk_body *body) {
    answer->body = *body;
    answer->body.path = bytes_copy(&answer->arena, body->path);
    answer->body.data = bytes_copy(&answer->arena, body->data);
    copy_names(&answer->arena, &answer->body.names);
    copy_acl(&answer->arena, &answer->body.acl);
    copy_ids(&answer->arena, &answer->body.ids);
}

static void on_call_answered(struct meta_client_op *op, rt_err err,
                             const struct proto_zk_reply *reply) {
    struct call *call = rt_container_of(op, struct call, op);
    struct zk_session *session = call->session;
    call->answer->err = session->timed_out ? RT_ETIMEDOUT : err;
    call->answer->zk_err = op->zk_err;
    if (reply) answer_copy(call->answer, &reply->body);
    if (session->timed_out) return;  // on_client_closed opens the latch
    rt_timer_cancel(&session->limit);
    rt_latch_open(session->waiting);
}

static void call_send_on_loop(struct rt_task *task) {
    struct call *call = rt_container_of(task, struct call, start);
    struct zk_session *session = call->session;
    rt_timer_after(&session->limit, session->options->timeout_ms * RT_NS_PER_MS);
    meta_client_send(session->client, &call->op, call->request, call->watch, on_call_answered);
}

void zk_session_call(struct zk_session *session, const struct proto_zk_request *request,
                     struct meta_client_watch *watch, struct zk_answer *answer) {
    rt_arena_clear(&answer->arena);
    answer->body = (struct proto_zk_body){.number = 0};
    answer->err = RT_ETIMEDOUT;
    answer->zk_err = 0;
    if (session->timed_out) return;
    struct call call = {.session = session, .request = request, .watch = watch, .answer = answer};
    cli_run_and_wait(session->loop, &call.start, call_send_on_loop, &session->waiting);
}

void zk_answer_fini(struct zk_answer *answer) {
    rt_arena_fini(&answer->arena);
}

const char *zk_session_error(const struct zk_session *session, const struct zk_answer *answer) {
    if (session->timed_out) return "no server answered in time";
    if (session->auth_failed) return "authentication failed";
    if (session->expired) return "session expired";
    if (answer->zk_err) return proto_zk_err_text(answer->zk_err);
    if (answer->err == RT_ERESET) return "connection lost, outcome unknown";
    return rt_err_text(answer->err);
}
