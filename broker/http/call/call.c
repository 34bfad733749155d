#include "broker/http/call/call.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "broker/catalog/policies/values.h"
#include "broker/cluster/owners/owners.h"
#include "broker/http/call/http_server.h"
#include "broker/http/call/peer_urls.h"
#include "broker/service/identity/role_account.h"
#include "broker/types/admin_reply.h"
#include "broker/types/topic_loop.h"
#include "proto/decimal.h"
#include "runtime/http/http_route.h"

// READING THE REQUEST

// Returns NULL if the route has no such parameter.
static const char *param_find(struct admin_call *call, const char *name) {
    return rt_http_route_param(rt_http_matched(call->http), rt_http_path(call->http), name,
                               call->arena);
}

const char *admin_param(struct admin_call *call, const char *name) {
    const char *value = param_find(call, name);
    if (!value && strcmp(name, "domain") == 0) {
        bool is_non_persistent = strstr(rt_http_matched(call->http)->pattern, "/non-persistent/");
        return is_non_persistent ? "non-persistent" : "persistent";
    }
    assert(value);
    if (strcmp(name, "namespace") != 0 || !admin_path_is_old(call)) return value;
    return rt_arena_print(call->arena, "%s/%s", admin_param(call, "cluster"), value);
}

const char *admin_namespace(struct admin_call *call) {
    return rt_arena_print(call->arena, "%s/%s", admin_param(call, "tenant"),
                          admin_param(call, "namespace"));
}

const char *admin_query(struct admin_call *call, const char *name) {
    return rt_http_query_value(rt_http_query_text(call->http), name, call->arena);
}

bool admin_query_is_true(struct admin_call *call, const char *name, bool fallback) {
    const char *value = admin_query(call, name);
    return value ? strcasecmp(value, "true") == 0 : fallback;
}

bool admin_is_number(struct admin_call *call, const char *name) {
    const char *text = param_find(call, name);
    if (!text) text = admin_query(call, name);
    if (!text || !*text) return true;
    const char *digits = text + (*text == '-');
    if (*digits && !digits[strspn(digits, "0123456789")]) return true;
    admin_refuse(call, 400, "Give a whole number as `%s`", name);
    return false;
}

bool admin_query_number(struct admin_call *call, const char *name, uint64_t min, uint64_t max,
                        uint64_t *number) {
    const char *text = admin_query(call, name);
    int64_t given;
    if (!text) return true;
    if (*text != '-' && proto_decimal_read(rt_bytes_of(text), &given)) {
        *number = (uint64_t)given;
        if (*number >= min && *number <= max) return true;
    }
    admin_refuse(call, 400, "%s must be a number from %" PRIu64 " to %" PRIu64, name, min, max);
    return false;
}

bool admin_body_parse(struct admin_call *call) {
    struct rt_why why = {{0}};
    if (!rt_json_parse(rt_http_body(call->http), &call->body, &why)) return true;
    admin_refuse(call, 400, "%s", why.text);
    return false;
}

bool admin_body_shape_check(struct admin_call *call, const struct broker_value_shape *shape) {
    struct rt_why why = {{0}};
    json_t *value = broker_value_shape_parse(shape, call->body, &why);
    if (!value)
        admin_refuse(call, broker_value_shape_http_status(shape, call->body), "%s", why.text);
    if (!value) return false;
    json_decref(call->body);
    call->body = value;
    return true;
}

bool admin_name_is_valid(const char *name) {
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-=:._";
    return *name && name[strspn(name, allowed)] == '\0' && strlen(name) <= BROKER_NAME_MAX;
}

struct rt_bytes admin_raw_param(struct admin_call *call, const char *name) {
    const char *pattern = rt_http_matched(call->http)->pattern, *path = rt_http_path(call->http);
    while (*pattern) {
        size_t part = strcspn(++pattern, "/"), size = strcspn(++path, "/");
        if (*pattern == ':' && part == strlen(name) + 1 && !strncmp(pattern + 1, name, part - 1))
            return RT_BYTES(path, size);
        pattern += part;
        path += size;
    }
    return RT_BYTES("", 0);
}

struct rt_bytes admin_param_text(struct admin_call *call, const char *name) {
    struct rt_buf text = {0};
    if (broker_name_decode(admin_raw_param(call, name), &text)) rt_buf_clear(&text);
    struct rt_bytes kept = rt_arena_copy(call->arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    return kept;
}

struct rt_bytes admin_subscription(struct admin_call *call) {
    struct rt_bytes once = rt_bytes_of(admin_param(call, "subscription"));
    struct rt_buf text = {0};
    bool is_encoded_once =
        !param_find(call, "topic") || strncmp(call->route->pattern, "/ws/", 4) == 0;
    if (is_encoded_once) return admin_param_text(call, "subscription");
    struct rt_bytes kept = broker_name_decode(once, &text) ? once : rt_buf_bytes(&text);
    kept = rt_arena_copy(call->arena, kept);
    rt_buf_fini(&text);
    return kept;
}

bool admin_topic_parse(struct admin_call *call, struct broker_name *name) {
    const char *space = admin_param(call, "namespace");
    struct rt_buf full = {0};
    rt_buf_print(&full, "%s://%s/%s/", admin_param(call, "domain"), admin_param(call, "tenant"),
                 space);
    rt_err err = broker_name_decode(admin_raw_param(call, "topic"), &full);
    struct rt_bytes kept = rt_arena_copy(call->arena, rt_buf_bytes(&full));
    rt_buf_fini(&full);
    // Checks the namespace too, because a slash in the topic's name could make it parse into
    // another namespace.
    return !err && !broker_name_parse(kept, name) &&
           rt_bytes_equal(name->space, rt_bytes_of(space));
}

bool admin_topic_require(struct admin_call *call, struct broker_name *name) {
    if (admin_topic_parse(call, name)) return true;
    admin_refuse(call, 412, "Topic name is not valid");
    return false;
}

// METADATA

static struct admin_call *call_of(struct broker_steps *steps) {
    return rt_container_of(steps, struct admin_call, steps);
}

static void on_step_refused(struct broker_steps *steps, enum broker_manage_error error,
                            const char *why) {
    admin_refuse(call_of(steps), broker_manage_status(error), "%s", why);
}

void admin_steps_init(struct admin_call *call) {
    call->steps = (struct broker_steps){.service = call->site ? call->site->service : NULL,
                                        .arena = call->arena,
                                        .is_stopping = &call->admin->is_closing,
                                        .refused = on_step_refused};
}

bool admin_path_set(struct admin_call *call, const char *format, ...) {
    va_list args;
    va_start(args, format);
    bool is_valid = broker_steps_path_v(&call->steps, format, args);
    va_end(args);
    return is_valid;
}

bool admin_namespace_path_set(struct admin_call *call) {
    return admin_path_set(call, "/admin/policies/%s", admin_namespace(call));
}

bool admin_tenant_path_set(struct admin_call *call) {
    return admin_path_set(call, "/admin/policies/%s", admin_param(call, "tenant"));
}

bool admin_cluster_path_set(struct admin_call *call) {
    return admin_path_set(call, "/admin/clusters/%s", admin_param(call, "cluster"));
}

static void on_step_done(struct broker_steps *steps, rt_err err) {
    call_of(steps)->next(call_of(steps), err);
}

static struct broker_steps *step_begin(struct admin_call *call, admin_step *next) {
    assert(call->shard == 0);
    call->next = next;
    return &call->steps;
}

void admin_read(struct admin_call *call, admin_step *next) {
    broker_steps_read(step_begin(call, next), on_step_done);
}

void admin_list(struct admin_call *call, admin_step *next) {
    broker_steps_list(step_begin(call, next), on_step_done);
}

void admin_permit(struct admin_call *call, struct rt_bytes tenant, struct rt_bytes space,
                  const struct broker_access_request *request, admin_step *next) {
    const struct broker_permit permit = {.auth = call->site->auth,
                                         .roles = {call->role, call->proxy},
                                         .lists = call->lists,
                                         .tenant = tenant,
                                         .space = space,
                                         .access_request = *request};
    admin_permit_ask(call, &permit, next);
}

void admin_permit_ask(struct admin_call *call, const struct broker_permit *permit,
                      admin_step *next) {
    broker_steps_permit(step_begin(call, next), permit, on_step_done);
}

void admin_create(struct admin_call *call, const json_t *value, admin_step *next) {
    broker_steps_create_json(step_begin(call, next), value, on_step_done);
}

void admin_delete(struct admin_call *call, admin_step *next) {
    broker_steps_delete(step_begin(call, next), on_step_done);
}

// UPDATES

static bool record_change_apply(struct broker_steps *steps, json_t *record) {
    return call_of(steps)->change(call_of(steps), record);
}

void admin_update(struct admin_call *call, admin_change *change, admin_step *next) {
    call->change = change;
    broker_steps_update(step_begin(call, next), record_change_apply, false, on_step_done);
}

void admin_update_or_create(struct admin_call *call, admin_change *change, admin_step *next) {
    call->change = change;
    broker_steps_update(step_begin(call, next), record_change_apply, true, on_step_done);
}

// Replaces the whole record by the body.
static bool record_replace(struct admin_call *call, json_t *value) {
    json_object_clear(value);
    json_object_update(value, call->put);
    return true;
}

void admin_put(struct admin_call *call, json_t *value, admin_step *next) {
    json_decref(call->put);
    call->put = value;
    admin_update_or_create(call, record_replace, next);
}

static bool default_record_replace(struct admin_call *call, json_t *value) {
    if (call->steps.record.version == 0) return json_object_update(value, call->body) == 0;
    admin_refuse(call, 409, "%s", call->exists);
    return false;
}

void admin_replace_default(struct admin_call *call, const char *exists) {
    const char *space = param_find(call, "namespace");
    bool is_own = admin_guest(call->admin) && strcmp(admin_param(call, "tenant"), "public") == 0 &&
                  (!space || strcmp(space, "default") == 0);
    call->exists = exists;
    if (!is_own) return admin_refuse(call, 409, "%s", exists);
    admin_update(call, default_record_replace, admin_finish);
}

static void next_path_delete(struct admin_call *call, rt_err err) {
    if (err && err != RT_ENOTFOUND) return call->updated(call, err);
    if (call->deletes_left == 0) return call->updated(call, RT_OK);
    call->steps.path = *call->deletes++;
    call->deletes_left--;
    admin_delete(call, next_path_delete);
}

void admin_delete_all(struct admin_call *call, char *const *paths, size_t count, admin_step *next) {
    assert(count > 0);
    call->deletes = paths;
    call->deletes_left = count;
    call->updated = next;
    next_path_delete(call, RT_OK);
}

// OTHER LOOPS. Only the first loop uses `is_on_other_loop`. While it is set, everything else in the
// call belongs to the loop that the call is visiting.

static void on_arrived_at_shard(struct rt_task *task) {
    struct admin_call *call = rt_container_of(task, struct admin_call, travel);
    if (call->shard == 0) call->is_on_other_loop = false;
    call->arrived(call);
}

void admin_visit(struct admin_call *call, unsigned shard, admin_handler *arrived) {
    if (shard == call->shard) return arrived(call);
    if (call->shard == 0) call->is_on_other_loop = true;
    call->arrived = arrived;
    call->shard = shard;
    call->site = &call->site->shards[shard];
    rt_task_init(&call->travel, on_arrived_at_shard, "admin.visit");
    rt_post(call->site->topics->loop, &call->travel);
}

static void shard_visit_next(struct admin_call *call) {
    call->each(call);
    if (call->shard + 1 == call->site->shard_count) return admin_visit(call, 0, call->then);
    admin_visit(call, call->shard + 1, shard_visit_next);
}

void admin_visit_all(struct admin_call *call, admin_handler *each, admin_handler *then) {
    call->each = each;
    call->then = then;
    admin_visit(call, 0, shard_visit_next);
}

unsigned admin_shard_of_namespace(const struct admin_call *call, const char *tenant,
                                  const char *space) {
    const char *name = rt_arena_print(call->arena, "%s/%s", tenant, space);
    return broker_namespace_shard(rt_bytes_of(name), call->site->shard_count);
}

// BRANCHES. They are in the list of calls, too, so that a stopping broker cancels their steps and
// requests.

void admin_branch_begin(struct admin_call *branch, const struct admin_call *call,
                        struct rt_arena *arena, admin_handler *answered) {
    assert(call->shard == 0);
    *branch = (struct admin_call){.admin = call->admin,
                                  .site = call->site,
                                  .http = call->http,
                                  .route = call->route,
                                  .role = call->role,
                                  .proxy = call->proxy,
                                  .lists = call->lists,
                                  .identity = call->identity,
                                  .arena = arena,
                                  .body = call->body,
                                  .tenant_record = call->tenant_record,
                                  .space_record = call->space_record,
                                  .is_identified = call->is_identified,
                                  .branch_answered = answered};
    admin_steps_init(branch);
    rt_list_push_back(&call->admin->calls, &branch->link);
}

static void branch_answer_return(struct admin_call *branch) {
    branch->answer.body = rt_arena_copy(branch->arena, branch->answer.body);
    if (branch->shard) return admin_visit(branch, 0, branch->branch_answered);
    branch->arrived = branch->branch_answered;
    rt_task_init(&branch->travel, on_arrived_at_shard, "admin.branch");
    rt_defer(branch->site->topics->loop, &branch->travel);
}

void admin_branch_end(struct admin_call *branch) {
    assert(!branch->steps.is_running && branch->shard == 0);
    rt_list_remove(&branch->link);
    json_decref(branch->result);
    json_decref(branch->put);
    json_decref(branch->record);
}

// ANSWERING

// Sets the Location header. A client that came through a port in bindAddresses gets an address of
// that port's listener, since it can reach no other.
static void location_header_set(struct admin_call *call) {
    const char *network = rt_http_label(call->http), *url = call->location;
    if (network[0] && call->site)
        url = admin_url_for_network(broker_owners_peers(call->site->owners), url, network,
                                    rt_http_is_secure(call->http), call->arena);
    rt_http_reply_header(call->http, "Location", url);
}

static void answer_write(struct admin_call *call) {
    const struct admin_answer answer = call->answer;
    if (call->location) location_header_set(call);
    admin_audit(call, answer.status);
    if (answer.status == 401 || answer.status == 403)
        rt_log_warn("admin", "request refused peer=%s status=%d route=\"%s %s\"",
                    rt_http_peer(call->http), answer.status, call->route->method,
                    call->route->pattern);
    if (answer.refuses)
        rt_http_reply_reason(admin_take_request(call), answer.status,
                             (const char *)answer.body.data);
    else
        rt_http_reply(admin_take_request(call), answer.status, answer.type, answer.body);
}

static void answer_budget_apply(const struct admin_call *call,
                                void (*count)(struct rt_budget *, size_t)) {
    struct rt_account *account = broker_role_account_get(call->site->topics->loop, call->role);
    count(rt_flight_budget(call->site->topics->loop, account), call->answer.body.size);
    rt_account_drop(account);
}

static void on_answer_arrived(struct admin_call *call) {
    answer_budget_apply(call, rt_budget_release);
    answer_write(call);
}

// The body is copied if the answer is not sent at once, because the caller releases it.
static void answer_send(struct admin_call *call, struct admin_answer answer) {
    call->answer = answer;
    if (call->branch_answered) return branch_answer_return(call);
    if (!call->shard) return answer_write(call);
    call->answer.body.data = (const uint8_t *)rt_arena_text(call->arena, answer.body);
    answer_budget_apply(call, rt_budget_charge);
    admin_visit(call, 0, on_answer_arrived);
}

void admin_reply(struct admin_call *call, int status, const char *type, struct rt_bytes body) {
    answer_send(call, (struct admin_answer){status, type, body, false});
}

struct rt_http_request *admin_take_request(struct admin_call *call) {
    struct rt_http_request *request = call->http;
    assert(!call->steps.is_running && call->shard == 0);
    rt_list_remove(&call->link);
    json_decref(call->body);
    json_decref(call->result);
    json_decref(call->put);
    json_decref(call->record);
    json_decref(call->tenant_record);
    json_decref(call->space_record);
    admin_call_ended(call->admin);
    return request;
}

void admin_reply_json(struct admin_call *call, json_t *value) {
    struct rt_buf text = {0};
    rt_json_print(value, &text);
    json_decref(value);
    admin_reply(call, 200, "application/json", rt_buf_bytes(&text));
    rt_buf_fini(&text);
}

// An empty text has no content type, because Pulsar's Java client waits forever for a body that it
// cannot parse.
void admin_reply_text(struct admin_call *call, int status, const char *text) {
    const char *type = text[0] ? "text/plain; charset=utf-8" : NULL;
    admin_reply(call, status, type, rt_bytes_of(text));
}

void admin_reply_empty(struct admin_call *call) {
    admin_reply(call, 204, NULL, RT_BYTES("", 0));
}

void admin_refuse(struct admin_call *call, int status, const char *format, ...) {
    char reason[BROKER_REFUSAL_SIZE];
    va_list args;
    va_start(args, format);
    vsnprintf(reason, sizeof(reason), format, args);
    va_end(args);
    answer_send(call, (struct admin_answer){status, NULL, rt_bytes_of(reason), true});
}

void admin_refuse_err(struct admin_call *call, rt_err err, const char *not_found) {
    broker_steps_refuse_err(&call->steps, err, not_found);
}

void admin_finish(struct admin_call *call, rt_err err) {
    if (err)
        admin_refuse_err(call, err, NULL);
    else
        admin_reply_empty(call);
}

static void on_tenant_read(struct admin_call *call, rt_err err) {
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    admin_refuse(call, 404, "%s does not exist", err ? "Tenant" : "Namespace");
}

void admin_finish_namespace(struct admin_call *call, rt_err err) {
    if (err != RT_ENOTFOUND) return admin_finish(call, err);
    if (admin_tenant_path_set(call)) admin_read(call, on_tenant_read);
}
