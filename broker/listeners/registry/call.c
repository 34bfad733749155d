#include "broker/listeners/registry/call.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/names/tenant.h"
#include "proto/decimal.h"
#include "runtime/http/http_route.h"

enum { CALL_MS_MAX = 30000, MESSAGE_SIZE = 2048 };

// WORKERS

static void job_run_on_worker(struct broker_steps *steps) {
    struct registry_call *call = rt_container_of(steps, struct registry_call, steps);
    call->job(call);
}

static void on_work_done(struct broker_steps *steps, rt_err err) {
    struct registry_call *call = rt_container_of(steps, struct registry_call, steps);
    (void)err;
    call->then(call);
}

static void work_submit(struct registry_call *call) {
    call->server->working = call;
    broker_steps_work(&call->steps, job_run_on_worker, on_work_done);
}

static void worker_release(struct registry_call *call) {
    struct registry_server *server = call->server;
    registry_schema_fini(&call->schema);
    if (server->working != call) return;
    server->working = NULL;
    if (server->idle) return rt_defer(server->service->loop, server->idle);
    if (!server->queued.groups) return;
    struct rt_fair_queue_member *next = rt_fair_queue_next(&server->queued);
    rt_fair_queue_remove(&server->queued, next);
    work_submit(rt_container_of(next, struct registry_call, queued));
}

void registry_work_submit(struct registry_call *call, registry_step *job, registry_step *then) {
    struct registry_server *server = call->server;
    call->job = job;
    call->then = then;
    if (!server->working || (server->working == call && !server->queued.groups))
        return work_submit(call);
    rt_fair_queue_add(&server->queued, &call->queued,
                      broker_tenant_of(rt_bytes_of(call->store->space)));
    worker_release(call);
}

static void state_clear(struct registry_call *call) {
    worker_release(call);
    json_decref(call->answer);
    json_decref(call->sources);
    json_decref(call->pending);
    json_decref(call->meaning);
    call->answer = call->sources = call->pending = call->meaning = NULL;
    call->err = RT_OK;
}

static void call_release(struct broker_steps *steps) {
    struct registry_call *call = rt_container_of(steps, struct registry_call, steps);
    state_clear(call);
    json_decref(call->body);
}

// ANSWERS

static void call_end(struct registry_call *call, int status, json_t *answer) {
    rt_list_remove(&call->link);
    rt_fair_queue_remove(&call->server->queued, &call->queued);
    registry_store_leave(&call->wait);
    registry_store_release(call->store);
    call->reply(call->caller, status, answer);
    json_decref(answer);
    broker_steps_end(&call->steps);
}

void registry_answer(struct registry_call *call, json_t *answer) {
    call_end(call, 200, answer);
}

json_t *registry_error_json(int code, const char *message) {
    return json_pack("{s:i, s:o}", "error_code", code, "message",
                     rt_json_text(rt_bytes_of(message)));
}

void registry_refuse(struct registry_call *call, enum registry_error code, const char *format,
                     ...) {
    char message[MESSAGE_SIZE];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(message, sizeof(message), format, arguments);
    va_end(arguments);
    call_end(call, registry_error_status((int)code), registry_error_json((int)code, message));
}

// WRITING

void registry_change_add(json_t *changes, json_t *record) {
    json_object_set_new(record, "format", json_integer(REGISTRY_RECORD_FORMAT));
    json_object_set_new(changes, registry_key_of(record).text, record);
}

static bool changes_fit(struct registry_call *call, json_t *changes) {
    const uint64_t bytes_max = call->server->settings->bytes_max;
    size_t added = 0, largest = 0;
    const char *key;
    json_t *record;
    json_object_foreach(changes, key, record) {
        if (json_object_get(call->model->records, key)) continue;
        const size_t size = json_dumpb(record, NULL, 0, JSON_COMPACT);
        added += size + REGISTRY_RECORD_OVERHEAD;
        if (size > largest) largest = size;
    }
    if (largest > REGISTRY_RECORD_BYTES_MAX)
        registry_refuse(call, REGISTRY_INVALID_SCHEMA,
                        "With its references and escapes the schema has more than %d bytes",
                        REGISTRY_RECORD_BYTES_MAX);
    else if (added && call->model->bytes + added > bytes_max)
        registry_refuse(call, REGISTRY_NOT_PERMITTED,
                        "The registry is full; see geminga.schemaRegistryMaxBytes");
    else
        return true;
    return false;
}

void registry_commit(struct registry_call *call, json_t *changes, json_t *answer) {
    state_clear(call);
    call->answer = answer;
    if (changes_fit(call, changes)) return registry_store_write(&call->wait, changes);
    json_decref(changes);
}

static void on_changes_written(struct registry_wait *wait, rt_err err) {
    struct registry_call *call = rt_container_of(wait, struct registry_call, wait);
    if (err)
        return registry_refuse(call, REGISTRY_STORE_FAILED,
                               "The metadata service has refused the change: %s", rt_err_text(err));
    registry_answer(call, json_incref(call->answer));
}

// THE LIFE OF A CALL

// Refuses the call if any record is damaged: its content is unknown, so nothing can be decided or
// reported as absent.
static void on_store_ready(struct registry_wait *wait, rt_err err) {
    struct registry_call *call = rt_container_of(wait, struct registry_call, wait);
    void *damaged = json_object_iter(call->model->damaged);
    state_clear(call);
    if (err == RT_ENOTFOUND)
        registry_refuse(call, REGISTRY_NOT_FOUND, "The namespace %s does not exist",
                        call->store->space);
    else if (err)
        registry_refuse(call, REGISTRY_UNAVAILABLE, "The namespace cannot be read now: %s",
                        rt_err_text(err));
    else if (damaged)
        registry_refuse(call, REGISTRY_STORE_FAILED,
                        "The record " BROKER_FOLDERS_PATH "/%s/%s cannot be read",
                        call->store->space, json_object_iter_key(damaged));
    else
        call->run(call);
}

static void on_call_deadline(struct broker_steps *steps, rt_err err) {
    registry_refuse(rt_container_of(steps, struct registry_call, steps), REGISTRY_TIMED_OUT,
                    "%s; a change may have been made",
                    err == RT_ETIMEDOUT ? "The operation has timed out" : broker_no_metadata);
}

static void on_retry_pause_end(struct broker_steps *steps) {
    struct registry_call *call = rt_container_of(steps, struct registry_call, steps);
    registry_store_sync(call->store, &call->wait);
}

bool registry_retry(struct registry_call *call, uint64_t limit_ms) {
    if (!call->repeat_end_ns)
        call->repeat_end_ns = rt_loop_now(call->server->service->loop) + limit_ms * RT_NS_PER_MS;
    return broker_steps_repeat(&call->steps, call->repeat_end_ns, on_retry_pause_end);
}

struct registry_call *registry_call_new(struct registry_server *server, const char *space) {
    struct registry_call *call = RT_NEW(struct registry_call);
    call->subject = call->item = call->query = "";
    call->server = server;
    call->store = registry_store_hold(&server->stores, space);
    call->model = &call->store->model;
    call->wait = (struct registry_wait){.ready = on_store_ready, .written = on_changes_written};
    rt_list_push_back(&server->calls, &call->link);
    broker_steps_open(&call->steps, server->service, &call->arena, call_release);
    broker_steps_set_deadline(&call->steps, CALL_MS_MAX, on_call_deadline);
    return call;
}

static void operator_reply(void *caller, int status, json_t *answer) {
    struct broker_operator_call *passed = caller;
    if (!passed) return;
    if (status == 200) return passed->done(passed, BROKER_MANAGE_OK, NULL, json_incref(answer));
    passed->done(passed, broker_manage_error_of_status(status), rt_json_text_of(answer, "message"),
                 NULL);
}

static void operator_abandon(struct broker_operator_call *passed) {
    ((struct registry_call *)passed->state)->caller = NULL;
}

struct registry_call *registry_call_for_operator(struct registry_server *server,
                                                 struct broker_operator_call *passed) {
    struct registry_call *call = passed->state = registry_call_new(server, passed->space);
    call->reply = operator_reply;
    call->caller = passed;
    passed->abandon = operator_abandon;
    return call;
}

void registry_call_start(struct registry_call *call, enum registry_need need, registry_step *run) {
    call->run = run;
    if (need == REGISTRY_AT_ONCE)
        run(call);
    else if (need == REGISTRY_SYNCED)
        registry_store_sync(call->store, &call->wait);
    else
        registry_store_await_write_turn(call->store, &call->wait);
}

void registry_calls_stop(struct registry_server *server, struct rt_task *idle) {
    server->idle = idle;
    if (!server->working) rt_defer(server->service->loop, idle);
    while (!rt_list_is_empty(&server->calls))
        registry_refuse(rt_container_of(server->calls.next, struct registry_call, link),
                        REGISTRY_UNAVAILABLE, "The broker is stopping");
}

// HELP FOR STEPS

const char *registry_query(struct registry_call *call, const char *name) {
    return rt_http_query_value(call->query, name, &call->arena);
}

// Returns whether a flag of the query is true. Confluent's client for Python sends "True".
bool registry_has_flag(struct registry_call *call, const char *flag) {
    const char *value = registry_query(call, flag);
    return value &&
           (strcmp(value, "true") == 0 || strcmp(value, "True") == 0 || strcmp(value, "TRUE") == 0);
}

bool registry_is_writable(struct registry_call *call) {
    const char *mode = registry_mode_in_force(call->model, call->subject);
    if (!rt_bytes_starts_with(rt_bytes_of(mode), RT_BYTES_LITERAL("READONLY"))) return true;
    registry_refuse(call, REGISTRY_NOT_PERMITTED, "%s%s is in read-only mode",
                    *call->subject ? "Subject " : "The registry", call->subject);
    return false;
}

bool registry_subject_exists(struct registry_call *call, bool counts_deleted) {
    if (registry_version_find(call->model, call->subject, -1, counts_deleted)) return true;
    registry_refuse(call, REGISTRY_NO_SUBJECT, "Subject '%s' not found.", call->subject);
    return false;
}

bool registry_number_read(struct registry_call *call, json_int_t *number) {
    int64_t value = -1;
    const bool is_read =
        strcmp(call->item, "latest") == 0 || proto_decimal_read(rt_bytes_of(call->item), &value);
    *number = value;
    if (is_read && value && value >= -1 && value <= INT32_MAX) return true;
    registry_refuse(call, REGISTRY_INVALID_VERSION,
                    "A version is a number from 1 to 2147483647, or \"latest\", not '%.100s'",
                    call->item);
    return false;
}

json_t *registry_version_get(struct registry_call *call, bool counts_deleted) {
    json_int_t number = 0;
    if (!registry_number_read(call, &number) || !registry_subject_exists(call, counts_deleted))
        return NULL;
    json_t *version = registry_version_find(call->model, call->subject, number, counts_deleted);
    if (!version) registry_refuse(call, REGISTRY_NO_VERSION, "Version %s not found.", call->item);
    return version;
}

json_t *registry_sources_get(struct registry_call *call, const json_t *version) {
    struct rt_why why = {"it is missing"};
    json_t *schema = registry_schema_of(call->model, version);
    json_t *sources = schema ? registry_sources_of(call->model, schema, &why) : NULL;
    if (!sources)
        registry_refuse(call, REGISTRY_STORE_FAILED, "Schema %d cannot be read: %s",
                        (int)registry_int(version, "id"), why.text);
    return sources;
}

rt_err registry_sources_load(const json_t *sources, struct registry_schema *schema,
                             struct rt_why *why) {
    struct registry_source items[REGISTRY_SOURCES_MAX];
    const json_t *record = NULL;
    for (size_t i = 0; i < json_array_size(sources); i++) {
        const json_t *source = json_array_get(sources, i);
        record = json_array_get(source, 1);
        items[i] = (struct registry_source){json_string_value(json_array_get(source, 0)),
                                            rt_bytes_of(rt_json_text_of(record, "schema")), record};
    }
    return registry_schema_load(schema, registry_format_named(rt_json_text_of(record, "type")),
                                items, json_array_size(sources), why);
}
