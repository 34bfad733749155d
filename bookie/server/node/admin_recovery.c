// Endpoints of auto-recovery: its settings and its auditor, which all auto-recovery processes of
// the cluster share in the metadata service (docs/protocols/bookkeeper.md, 4.7). Replies have
// BookKeeper's texts.
#include <inttypes.h>
#include <string.h>

#include "bookie/server/node/admin.h"

#define DELAY_PATH "/underreplication/lostBookieRecoveryDelay"
#define AUDITOR_PATH "/underreplication/auditorelection"
#define DISABLE_PATH "/underreplication/disable"

// In the arena of the request.
struct recovery_call {
    struct rt_http_request *request;
    struct meta_client_op op;
    const char *below;     // path of the node that the request is about
    struct rt_bytes data;  // new value of the node
    bool is_making_parent, has_parent;
    // Called after a successful write.
    void (*written)(struct recovery_call *call);
};

static void text_reply(struct recovery_call *call, int status, const char *text) {
    rt_http_reply(call->request, status, "text/plain; charset=utf-8", rt_bytes_of(text));
}

static struct recovery_call *call_new(struct rt_http_request *request, const char *below) {
    struct recovery_call *call = rt_arena_zero(rt_http_arena(request), 1, sizeof(*call));
    call->request = request;
    call->below = below;
    return call;
}

static void node_read(struct recovery_call *call, meta_client_done_fn *done) {
    struct meta_client *client = bookie_admin_metadata(call->request);
    if (client)
        meta_client_get(client, &call->op, bookie_admin_path(call->request, call->below), NULL,
                        done);
}

// WRITING A NODE, which may not exist yet, and neither may its parent

static void node_write(struct recovery_call *call);

static void on_node_created(struct meta_client_op *op, rt_err err,
                            const struct proto_zk_reply *reply) {
    struct recovery_call *call = rt_container_of(op, struct recovery_call, op);
    (void)reply;
    bool exists = err == RT_EREFUSED && op->zk_err == PROTO_ZK_ERR_NODEEXISTS;
    if (!err && !call->is_making_parent) return call->written(call);
    if (!err || exists) return node_write(call);
    if (!bookie_admin_is_refused(call->request, op, err))
        rt_http_reply_reason(call->request, 500, "the metadata of the cluster do not exist");
}

static void on_node_set(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply) {
    struct recovery_call *call = rt_container_of(op, struct recovery_call, op);
    (void)reply;
    if (bookie_admin_is_refused(call->request, op, err)) return;
    if (!err) return call->written(call);
    struct meta_client *client = bookie_admin_metadata(call->request);
    if (!client) return;
    call->is_making_parent = !call->has_parent;
    call->has_parent = true;
    const char *below = call->is_making_parent ? "/underreplication" : call->below;
    struct rt_bytes data = call->is_making_parent ? (struct rt_bytes){0} : call->data;
    meta_client_create(client, &call->op, bookie_admin_path(call->request, below), data, 0, NULL,
                       on_node_created);
}

static void node_write(struct recovery_call *call) {
    struct meta_client *client = bookie_admin_metadata(call->request);
    if (client)
        meta_client_set(client, &call->op, bookie_admin_path(call->request, call->below),
                        call->data, -1, on_node_set);
}

// STATUS: auto-recovery is enabled unless the node `disable` exists

static void status_reply(struct recovery_call *call, bool is_enabled) {
    json_t *json = json_object();
    rt_json_set_bool(json, "enabled", is_enabled);
    bookie_admin_reply(call->request, json);
}

static void on_status_read(struct meta_client_op *op, rt_err err,
                           const struct proto_zk_reply *reply) {
    struct recovery_call *call = rt_container_of(op, struct recovery_call, op);
    (void)reply;
    if (!bookie_admin_is_refused(call->request, op, err)) status_reply(call, err != RT_OK);
}

void bookie_admin_recovery_status(struct rt_http_request *request) {
    node_read(call_new(request, DISABLE_PATH), on_status_read);
}

static void on_recovery_disabled(struct recovery_call *call) {
    status_reply(call, false);
}

static void on_recovery_enabled(struct meta_client_op *op, rt_err err,
                                const struct proto_zk_reply *reply) {
    struct recovery_call *call = rt_container_of(op, struct recovery_call, op);
    (void)reply;
    if (!bookie_admin_is_refused(call->request, op, err)) status_reply(call, true);
}

// BookKeeper takes ?enabled=true|false, case-insensitive. Its documentation also shows a JSON body.
void bookie_admin_recovery_enable(struct rt_http_request *request) {
    struct bookie_json_flag wanted = {.name = "enabled"};
    const char *text = rt_http_query(request, "enabled");
    if (!bookie_admin_may_change(request)) return;
    if (text) {
        wanted.value = strcasecmp(text, "true") == 0;
        wanted.is_given = wanted.value || strcasecmp(text, "false") == 0;
    } else if (!bookie_json_flags(rt_http_body(request), &wanted, 1)) {
        wanted.is_given = false;
    }
    if (!wanted.is_given)
        return rt_http_reply_reason(request, 400, "the parameter enabled=true|false is missing");
    struct recovery_call *call = call_new(request, DISABLE_PATH);
    struct meta_client *client = bookie_admin_metadata(request);
    call->written = on_recovery_disabled;
    if (!client) return;
    if (wanted.value)
        meta_client_delete(client, &call->op, bookie_admin_path(request, DISABLE_PATH), -1,
                           on_recovery_enabled);
    else
        node_write(call);
}

// THE DELAY AFTER LOSING A BOOKIE, in seconds. Writing the delay again requests an audit.

static void delay_missing_reply(struct recovery_call *call) {
    text_reply(call, 404, "lostBookieRecoveryDelay is not set: no auditor has run yet");
}

static void on_delay_read(struct meta_client_op *op, rt_err err,
                          const struct proto_zk_reply *reply) {
    struct recovery_call *call = rt_container_of(op, struct recovery_call, op);
    if (bookie_admin_is_refused(call->request, op, err)) return;
    if (err) return delay_missing_reply(call);
    text_reply(call, 200,
               rt_arena_print(rt_http_arena(call->request), "lostBookieRecoveryDelay value: %.*s",
                              (int)reply->body.data.size, (const char *)reply->body.data.data));
}

void bookie_admin_lost_delay(struct rt_http_request *request) {
    node_read(call_new(request, DELAY_PATH), on_delay_read);
}

static void on_delay_written(struct recovery_call *call) {
    text_reply(call, 200,
               rt_arena_print(rt_http_arena(call->request),
                              "Success set lostBookieRecoveryDelay to %.*s", (int)call->data.size,
                              (const char *)call->data.data));
}

void bookie_admin_lost_delay_set(struct rt_http_request *request) {
    struct recovery_call *call = call_new(request, DELAY_PATH);
    int32_t seconds;
    if (!bookie_admin_may_change(request)) return;
    if (!bookie_json_only_number(rt_http_body(request), "delay_seconds", &seconds))
        return rt_http_reply_reason(request, 400,
                                    "the request body must be {\"delay_seconds\": SECONDS}");
    call->data = rt_bytes_of(rt_arena_print(rt_http_arena(request), "%" PRId32, seconds));
    call->written = on_delay_written;
    node_write(call);
}

// THE AUDITOR

static void on_auditor_read(struct meta_client_op *op, rt_err err,
                            const struct proto_zk_reply *reply) {
    struct recovery_call *call = rt_container_of(op, struct recovery_call, op);
    if (bookie_admin_is_refused(call->request, op, err)) return;
    struct rt_bytes id = err ? (struct rt_bytes){0}
                             : bookie_admin_auditor(reply->body.data, reply->body.stat.children);
    if (!id.size) return text_reply(call, 404, "No auditor elected");
    text_reply(call, 200,
               rt_arena_print(rt_http_arena(call->request), "Auditor: %.*s", (int)id.size,
                              (const char *)id.data));
}

void bookie_admin_who_is_auditor(struct rt_http_request *request) {
    node_read(call_new(request, AUDITOR_PATH), on_auditor_read);
}

// An audit is requested by writing the delay again. The steps: check that auto-recovery is enabled,
// check that there is an auditor, read the delay, write it. If no delay is set, the auditor has
// just started: it is about to write its configured delay, and audits anyway.

static void on_audit_triggered(struct recovery_call *call) {
    text_reply(call, 200, "Success trigger audit.");
}

static void on_delay_read_for_audit(struct meta_client_op *op, rt_err err,
                                    const struct proto_zk_reply *reply) {
    struct recovery_call *call = rt_container_of(op, struct recovery_call, op);
    if (bookie_admin_is_refused(call->request, op, err)) return;
    if (err) return delay_missing_reply(call);
    call->data = rt_arena_copy(rt_http_arena(call->request), reply->body.data);
    call->written = on_audit_triggered;
    node_write(call);
}

static void on_auditor_read_for_audit(struct meta_client_op *op, rt_err err,
                                      const struct proto_zk_reply *reply) {
    struct recovery_call *call = rt_container_of(op, struct recovery_call, op);
    if (bookie_admin_is_refused(call->request, op, err)) return;
    if (err || !bookie_admin_auditor(reply->body.data, reply->body.stat.children).size)
        return text_reply(call, 404,
                          "No auditor elected, though Autorecovery is enabled. So giving up.");
    call->below = DELAY_PATH;
    node_read(call, on_delay_read_for_audit);
}

static void on_status_read_for_audit(struct meta_client_op *op, rt_err err,
                                     const struct proto_zk_reply *reply) {
    struct recovery_call *call = rt_container_of(op, struct recovery_call, op);
    (void)reply;
    if (bookie_admin_is_refused(call->request, op, err)) return;
    if (!err) return text_reply(call, 404, "Autorecovery is disabled. So giving up!");
    call->below = AUDITOR_PATH;
    node_read(call, on_auditor_read_for_audit);
}

void bookie_admin_trigger_audit(struct rt_http_request *request) {
    if (bookie_admin_may_change(request))
        node_read(call_new(request, DISABLE_PATH), on_status_read_for_audit);
}
