#include "broker/listeners/amqp/management/call.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

#include "broker/listeners/amqp/core/names.h"
#include "broker/listeners/amqp/management/values.h"
#include "broker/types/admin_reply.h"
#include "runtime/json/size.h"
#include "runtime/text_file.h"

enum { ROLE_CALLS_MAX = 256, BODIES_BYTES_MAX = 2 * AMQP_CALL_BODY_BYTES_MAX };
enum { JSON_VALUE_BYTES = 100, SMALL_BODY_BYTES = 64 << 10 };

// ENDING

static void call_release(struct broker_steps *steps) {
    struct amqp_call *call = rt_container_of(steps, struct amqp_call, steps);
    struct amqp_calls *calls = call->calls;
    for (size_t i = 0; i < call->scope_count; i++) amqp_vhost_close(&call->scopes[i].hold);
    rt_list_remove(&call->link);
    broker_principal_fini(&call->principal);
    json_decref(call->answer);
    rt_buf_fini(&call->printed);
    rt_charge_end(&call->body_charge);
    if (calls->ended) amqp_calls_close(calls, calls->ended);
}

static void call_end(struct broker_steps *steps, rt_err err) {
    struct amqp_call *call = rt_container_of(steps, struct amqp_call, steps);
    (void)err;
    if (!call->status) call->status = call->answer || call->printed.size ? 200 : 204;
    if (call->reply) call->reply(call);
    broker_steps_end(steps);
}

// Runs on a worker, because printing and freeing long lists would stall the loop.
static void values_release(struct broker_steps *steps) {
    struct amqp_call *call = rt_container_of(steps, struct amqp_call, steps);
    if (call->is_of_port && call->answer) {
        rt_json_print(call->answer, &call->printed);
        json_decref(call->answer);
        call->answer = NULL;
    }
    json_decref(call->kept);
}

void amqp_calls_close(struct amqp_calls *calls, struct rt_task *ended) {
    calls->ended = ended;
    if (rt_list_is_empty(&calls->all)) rt_defer(calls->server->loop, ended);
}

// STEPS

static void call_run_next_step(struct broker_steps *steps, rt_err err) {
    struct amqp_call *call = rt_container_of(steps, struct amqp_call, steps);
    amqp_step *step = call->next;
    (void)err;
    call->next = NULL;
    if (!step && call->step < AMQP_CALL_STEPS_MAX) step = call->operation->steps[call->step++];
    if (step && call->server->is_stopping) amqp_call_refuse(call, 503, "the broker is stopping");
    if (!step || call->reason) return broker_steps_work(steps, values_release, call_end);
    amqp_call_await(call);
    step(call);
    amqp_call_arrive(call);
}

void amqp_call_await(struct amqp_call *call) {
    broker_steps_await(&call->steps, call_run_next_step);
}

void amqp_call_arrive(struct amqp_call *call) {
    broker_steps_arrive(&call->steps);
}

static void job_run(struct broker_steps *steps) {
    struct amqp_call *call = rt_container_of(steps, struct amqp_call, steps);
    call->job(call);
}

void amqp_call_work(struct amqp_call *call, amqp_step *job) {
    assert(call->steps.awaited == 1);
    struct rt_account *account = broker_principal_account(&call->principal);
    rt_charge_set(&call->body_charge, rt_flight_budget(call->server->loop, account),
                  call->body_charge.bytes ? call->body_charge.bytes
                                          : sizeof(*call) + call->text.size);
    call->job = job;
    broker_steps_work(&call->steps, job_run, call_run_next_step);
}

json_t *amqp_call_keep(struct amqp_call *call, json_t *value) {
    json_array_append_new(call->kept, value);
    return value;
}

// STARTING

struct amqp_call *amqp_call_new(struct amqp_calls *calls, const struct amqp_operation *operation) {
    struct amqp_call *call = RT_NEW(struct amqp_call);
    broker_steps_open(&call->steps, calls->server->service, &call->arena, call_release);
    call->calls = calls;
    call->server = calls->server;
    call->operation = operation;
    call->kept = json_array();
    call->arguments = amqp_call_keep(call, json_object());
    call->rows = amqp_call_keep(call, json_array());
    return call;
}

static bool is_over_limits(const struct amqp_call *call) {
    size_t bytes = 0, of_role = 0;
    const char *role = call->principal.role;
    rt_list_each (node, &call->calls->all) {
        const struct amqp_call *other = rt_container_of(node, struct amqp_call, link);
        bytes += other->text.size;
        of_role += role && other->principal.role && strcmp(role, other->principal.role) == 0;
    }
    return (call->text.size && bytes > BODIES_BYTES_MAX) || of_role > ROLE_CALLS_MAX;
}

// Refuses invalid values of flags that guard against a change, so that "True" or "1" is not read as
// false.
static void safety_flags_check(struct amqp_call *call) {
    static const char *const guards[] = {"if-empty", "if-unused", "dry-run", NULL};
    struct amqp_members query = {.object = call->arguments, .arena = &call->arena};
    for (const char *const *name = guards; *name; name++) amqp_members_flag(&query, *name);
    if (query.fault) amqp_call_refuse(call, 400, "%s", query.fault);
}

void amqp_call_start(struct amqp_call *call) {
    assert(!call->calls->ended);
    rt_list_push_back(&call->calls->all, &call->link);
    safety_flags_check(call);
    if (is_over_limits(call))
        amqp_call_refuse(call, 429, "too many requests are under way; retry later");
    amqp_call_await(call);  // the first step has a turn of its own, too
    amqp_call_arrive(call);
}

// REFUSALS

void amqp_call_refuse(struct amqp_call *call, int status, const char *format, ...) {
    char reason[BROKER_REFUSAL_SIZE];
    va_list args;
    if (call->reason) return;
    va_start(args, format);
    vsnprintf(reason, sizeof(reason), format, args);
    va_end(args);
    call->status = status;
    call->reason = rt_arena_optional_text(&call->arena, reason);
}

void amqp_call_refuse_error(struct amqp_call *call, const struct proto_amqp_error *error) {
    int status = 400;
    if (error->code == PROTO_AMQP_ACCESS_REFUSED) status = 401;
    if (error->code == PROTO_AMQP_NOT_FOUND) status = 404;
    if (error->code == PROTO_AMQP_INTERNAL_ERROR) status = 503;
    amqp_call_refuse(call, status, "%s", amqp_error_explanation(error));
}

void amqp_call_refuse_missing(struct amqp_call *call, const char *kind) {
    struct rt_bytes name = amqp_call_name(call);
    if (call->is_of_all_vhosts)
        return amqp_call_refuse(call, 404, "no %s '%.*s'", kind, AMQP_TEXT(name));
    amqp_call_refuse(call, 404, "no %s '%.*s' in vhost '%s'", kind, AMQP_TEXT(name),
                     call->scopes->name);
}

// THE REQUEST

const char *amqp_call_argument(const struct amqp_call *call, const char *name) {
    return json_string_value(json_object_get(call->arguments, name));
}

bool amqp_call_flag(const struct amqp_call *call, const char *name) {
    return amqp_member_is(call->arguments, name, "true");
}

struct rt_bytes amqp_call_name(const struct amqp_call *call) {
    return amqp_member_bytes(call->arguments, "name");
}

struct rt_bytes amqp_call_exchange(const struct amqp_call *call, const char *argument) {
    if (amqp_member_is(call->arguments, argument, "amq.default")) return RT_BYTES_LITERAL("");
    return amqp_member_bytes(call->arguments, argument);
}

// The charge allows for the parser holding each string twice while it reads it.
struct rt_bytes amqp_call_admit_json(struct amqp_call *call, size_t values_max) {
    struct rt_charge *charge = &call->body_charge;
    struct rt_bytes text = call->text;
    struct rt_why why = {{0}};
    if (rt_text_is_marked(text)) {  // the body is a file, as PowerShell saves it
        struct rt_buf copy = {0};
        rt_buf_append(&copy, text);
        if (!rt_text_decode(&copy, &why)) text = rt_arena_copy(&call->arena, rt_buf_bytes(&copy));
        rt_buf_fini(&copy);
    }
    size_t values = rt_json_count_values(text);
    size_t bytes = call->arena.used_bytes + 2 * text.size + values * JSON_VALUE_BYTES;
    if (why.text[0])
        amqp_call_refuse(call, 400, "%s", why.text);
    else if (values > values_max)
        amqp_call_refuse(call, 400, "the body has more than %zu JSON values", values_max);
    else if (bytes > SMALL_BODY_BYTES && !rt_charge_try_set(charge, charge->budget, bytes))
        amqp_call_refuse(
            call, 429,
            "the broker has no memory for a body of this size now; split it, or retry later");
    return call->reason ? RT_BYTES(NULL, 0) : text;
}

static void body_parse(struct amqp_call *call) {
    struct rt_why why;
    const struct rt_bytes text = amqp_call_admit_json(call, RT_JSON_VALUES_MAX);
    if (call->reason) return;
    call->body = amqp_call_keep(call, text.size ? amqp_object_parse(text, &why) : json_object());
    if (!call->body) amqp_call_refuse(call, 400, "%s", why.text);
}

void amqp_step_parse_body(struct amqp_call *call) {
    amqp_call_work(call, body_parse);
}
