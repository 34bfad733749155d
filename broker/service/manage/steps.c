#include "broker/service/manage/steps.h"
#include "broker/service/operator_call.h"
#include "broker/storage/shared_store.h"
#include "broker/storage/topic_creation.h"
#include "runtime/backoff.h"
#include "runtime/sort.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { STEP_TIMEOUT_MS = 30000, TRIES_MAX = 20, PATH_SIZE = 8192 };

// THE LIFE OF A REQUEST

static void release_if_idle(struct broker_steps *steps) {
    struct broker_service *service = steps->service;
    if (steps->is_running || steps->awaited || steps->is_due) return;
    if (steps->release) steps->release(steps);
    rt_arena_fini(steps->arena);
    rt_free(steps);
    broker_service_unref(service);
}

static void next_step_call(struct broker_steps *steps, rt_err err) {
    if (steps->has_ended) return release_if_idle(steps);
    steps->next(steps, err);
}

static void on_wait_timeout(struct rt_timer *timer) {
    next_step_call(rt_container_of(timer, struct broker_steps, timer), RT_ETIMEDOUT);
}

void broker_steps_open(struct broker_steps *steps, struct broker_service *service,
                       struct rt_arena *arena, broker_steps_fn *release) {
    *steps = (struct broker_steps){
        .service = service, .arena = arena, .is_stopping = &steps->has_ended, .release = release};
    rt_timer_init(&steps->timer, service->loop, on_wait_timeout, "steps.timer");
    broker_service_ref(service);
}

void broker_steps_end(struct broker_steps *steps) {
    assert(!steps->has_ended);
    steps->has_ended = true;
    rt_timer_cancel(&steps->timer);
    broker_deadline_stop(&steps->request_deadline);
    broker_steps_cancel(steps);
    release_if_idle(steps);
}

static void on_request_expired(struct broker_deadline *deadline, rt_err err) {
    struct broker_steps *steps = rt_container_of(deadline, struct broker_steps, request_deadline);
    steps->expired(steps, err);
}

void broker_steps_set_deadline(struct broker_steps *steps, uint64_t limit_ms,
                               broker_step_fn *expired) {
    steps->expired = expired;
    broker_deadline_start(&steps->request_deadline, steps->service, limit_ms, on_request_expired);
}

// `why` may live in the arena, and may have been cut within a character.
void broker_steps_reply(struct broker_steps *steps, enum broker_manage_error error, const char *why,
                        json_t *answer) {
    struct broker_operator_call *call = steps->call;
    json_t *text = rt_json_text(rt_bytes_of(why));
    broker_steps_end(steps);
    call->done(call, error, json_string_value(text), answer);
    json_decref(text);
}

static void call_refuse(struct broker_steps *steps, enum broker_manage_error error,
                        const char *why) {
    broker_steps_reply(steps, error, why, NULL);
}

static void call_abandon(struct broker_operator_call *call) {
    broker_steps_end(call->state);
}

void broker_steps_serve(struct broker_steps *steps, struct broker_operator_call *call) {
    steps->call = call;
    steps->refused = call_refuse;
    call->state = steps;
    call->abandon = call_abandon;
}

// STEPS THAT WAIT

void broker_steps_await(struct broker_steps *steps, broker_step_fn *next) {
    assert(!steps->is_due);
    steps->next = next;
    steps->awaited++;
}

static void on_all_awaited_arrived(struct rt_task *task) {
    struct broker_steps *steps = rt_container_of(task, struct broker_steps, task);
    steps->is_due = false;
    next_step_call(steps, RT_OK);
}

void broker_steps_arrive(struct broker_steps *steps) {
    assert(steps->awaited > 0);
    if (--steps->awaited) return;
    steps->is_due = true;
    rt_task_init(&steps->task, on_all_awaited_arrived, "steps.next");
    rt_defer(steps->service->loop, &steps->task);
}

static void job_run(struct rt_work *work) {
    struct broker_steps *steps = rt_container_of(work, struct broker_steps, work);
    steps->job(steps);
}

static void on_job_done(struct rt_work *work) {
    broker_steps_arrive(rt_container_of(work, struct broker_steps, work));
}

void broker_steps_work(struct broker_steps *steps, broker_steps_fn *job, broker_step_fn *next) {
    steps->job = job;
    broker_steps_await(steps, next);
    rt_work_submit(&steps->work, steps->service->loop, job_run, on_job_done, "steps.job");
}

void broker_steps_wait(struct broker_steps *steps, uint64_t limit_ms, broker_step_fn *next) {
    steps->next = next;
    rt_timer_after(&steps->timer, limit_ms * RT_NS_PER_MS);
}

void broker_steps_resume(struct broker_steps *steps) {
    rt_timer_cancel(&steps->timer);
    next_step_call(steps, RT_OK);
}

static void on_repeat_pause_over(struct broker_steps *steps, rt_err err) {
    (void)err;
    steps->job(steps);
}

bool broker_steps_repeat(struct broker_steps *steps, uint64_t end_ns, broker_steps_fn *again) {
    struct rt_loop *loop = steps->service->loop;
    if (rt_loop_now(loop) >= end_ns) return false;
    steps->job = again;
    steps->next = on_repeat_pause_over;
    rt_timer_backoff(&steps->timer, RT_RETRY_FAST, ++steps->repeats);
    return true;
}

// REFUSING

void broker_steps_refuse(struct broker_steps *steps, enum broker_manage_error error,
                         const char *format, ...) {
    char why[BROKER_MANAGE_WHY_SIZE];
    va_list args;
    assert(error != BROKER_MANAGE_OK);
    va_start(args, format);
    vsnprintf(why, sizeof(why), format, args);
    va_end(args);
    steps->refused(steps, error, why);
}

static void timeout_refuse(struct broker_steps *steps) {
    const struct broker_config *config = steps->service->config;
    bool is_shared = config->locations.shared && steps->path &&
                     broker_shared_store_has(rt_bytes_of(steps->path));
    broker_steps_refuse(steps, BROKER_MANAGE_UNAVAILABLE,
                        "The %s %s does not answer: try again later",
                        is_shared ? "configuration store" : "metadata service",
                        is_shared ? config->locations.shared : config->metadata);
}

void broker_steps_refuse_err(struct broker_steps *steps, rt_err err, const char *not_found) {
    switch ((int)err) {
    case RT_ENOTFOUND:
        return steps->refused(steps, BROKER_MANAGE_NOT_FOUND, not_found ? not_found : "Not found");
    case RT_EEXIST: return steps->refused(steps, BROKER_MANAGE_EXISTS, "The record exists already");
    case RT_EAGAIN: return steps->refused(steps, BROKER_MANAGE_CONFLICT, "Concurrent modification");
    case RT_EBUSY:
        return steps->refused(steps, BROKER_MANAGE_CONFLICT,
                              "The record has children and cannot be deleted");
    case RT_ECANCELED:
        return steps->refused(steps, BROKER_MANAGE_UNAVAILABLE, "The broker is stopping");
    case RT_EUNREACHABLE:
        return steps->refused(steps, BROKER_MANAGE_UNAVAILABLE,
                              "No broker was available to own it: the isolation policy of "
                              "its namespace permits none that runs");
    case RT_ETIMEDOUT: return timeout_refuse(steps);
    case RT_EREADONLY:
        return steps->refused(steps, BROKER_MANAGE_FORBIDDEN,
                              "Broker is forbidden to do read-write operations");
    default:
        return broker_steps_refuse(steps, BROKER_MANAGE_FAILED,
                                   "The metadata service answered with an error: %s",
                                   rt_err_text(err));
    }
}

// PATHS

bool broker_steps_path_v(struct broker_steps *steps, const char *format, va_list args) {
    char text[PATH_SIZE];
    int size = vsnprintf(text, sizeof(text), format, args);
    bool is_valid = size > 1 && size < (int)sizeof(text) && text[size - 1] != '/' &&
                    !strstr(text, "//") && !strstr(text, "/./") && !strstr(text, "/../");
    const char *last = strrchr(text, '/');
    if (is_valid && last) is_valid = strcmp(last, "/.") != 0 && strcmp(last, "/..") != 0;
    for (int i = 0; is_valid && i < size; i++) is_valid = (unsigned char)text[i] > ' ';
    if (is_valid)
        steps->path = rt_arena_text(steps->arena, RT_BYTES(text, (size_t)size));
    else
        steps->refused(steps, BROKER_MANAGE_BAD_NAME, "The path contains an invalid name");
    return is_valid;
}

bool broker_steps_path(struct broker_steps *steps, const char *format, ...) {
    va_list args;
    va_start(args, format);
    bool is_valid = broker_steps_path_v(steps, format, args);
    va_end(args);
    return is_valid;
}

// STEPS ON THE METADATA

void broker_steps_cancel(struct broker_steps *steps) {
    if (steps->permit) return broker_permit_cancel(steps->permit);
    if (steps->is_running) meta_record_cancel(&steps->record);
}

static void on_step_deadline_expired(struct broker_deadline *deadline, rt_err err) {
    struct broker_steps *steps = rt_container_of(deadline, struct broker_steps, deadline);
    (void)err;
    steps->has_timed_out = true;
    broker_steps_cancel(steps);
}

static void step_end(struct broker_steps *steps, rt_err err) {
    broker_deadline_stop(&steps->deadline);
    steps->is_running = false;
    steps->permit = NULL;
    if (err == RT_ECANCELED && steps->has_timed_out) err = RT_ETIMEDOUT;
    next_step_call(steps, err);
}

static void on_record_operation_done(struct meta_record_op *op, rt_err err) {
    step_end(rt_container_of(op, struct broker_steps, record), err);
}

static void on_step_canceled(struct rt_task *task) {
    struct broker_steps *steps = rt_container_of(task, struct broker_steps, task);
    steps->next(steps, RT_ECANCELED);
}

// Returns NULL if the broker is stopping; `next` then gets RT_ECANCELED.
static struct meta_records *step_begin(struct broker_steps *steps, broker_step_fn *next) {
    assert(!steps->is_running);
    steps->next = next;
    if (*steps->is_stopping) {
        rt_task_init(&steps->task, on_step_canceled, "manage.canceled");
        rt_defer(steps->service->loop, &steps->task);
        return NULL;
    }
    steps->is_running = true;
    steps->has_timed_out = false;
    broker_deadline_start(&steps->deadline, steps->service, STEP_TIMEOUT_MS,
                          on_step_deadline_expired);
    return broker_service_records(steps->service);
}

// Operators create a cluster, a tenant and a namespace in quick succession, and a load balancer may
// send each call to a different broker, whose metadata server may lag. So listing these records
// syncs first, and so does a read that finds no record.
static bool is_cluster_or_policies_path(const char *path) {
    return meta_path_is_within(rt_bytes_of(path), RT_BYTES_LITERAL("/admin/policies")) ||
           meta_path_is_within(rt_bytes_of(path), RT_BYTES_LITERAL("/admin/clusters"));
}

// A read that finds no topic syncs, too, since this broker's metadata server may lag.
static bool is_topic_record_path(const char *path) {
    return meta_path_is_within(rt_bytes_of(path), RT_BYTES_LITERAL("/admin/partitioned-topics")) ||
           meta_path_is_within(rt_bytes_of(path), RT_BYTES_LITERAL("/managed-ledgers"));
}

static bool is_timed_out_or_stopping(const struct broker_steps *steps) {
    return steps->has_timed_out || *steps->is_stopping;
}

static void on_first_read_done(struct meta_record_op *op, rt_err err) {
    struct broker_steps *steps = rt_container_of(op, struct broker_steps, record);
    if (err != RT_ENOTFOUND ||
        !(is_cluster_or_policies_path(steps->path) || is_topic_record_path(steps->path)))
        return step_end(steps, err);
    if (is_timed_out_or_stopping(steps)) return step_end(steps, RT_ECANCELED);
    meta_record_follow(broker_service_records(steps->service), op, rt_bytes_of(steps->path),
                       steps->arena, NULL, on_record_operation_done);
}

void broker_steps_read(struct broker_steps *steps, broker_step_fn *next) {
    struct meta_records *records = step_begin(steps, next);
    if (!records) return;
    meta_record_read(records, &steps->record, rt_bytes_of(steps->path), steps->arena, NULL,
                     on_first_read_done);
}

void broker_steps_read_current(struct broker_steps *steps, broker_step_fn *next) {
    struct meta_records *records = step_begin(steps, next);
    if (!records) return;
    meta_record_follow(records, &steps->record, rt_bytes_of(steps->path), steps->arena, NULL,
                       on_record_operation_done);
}

static void list_send(struct meta_record_op *op, rt_err err) {
    struct broker_steps *steps = rt_container_of(op, struct broker_steps, record);
    if (err || is_timed_out_or_stopping(steps)) return step_end(steps, err ? err : RT_ECANCELED);
    meta_record_list(broker_service_records(steps->service), op, rt_bytes_of(steps->path),
                     steps->arena, NULL, on_record_operation_done);
}

void broker_steps_list(struct broker_steps *steps, broker_step_fn *next) {
    struct meta_records *records = step_begin(steps, next);
    if (!records) return;
    if (!is_cluster_or_policies_path(steps->path)) return list_send(&steps->record, RT_OK);
    meta_record_follow(records, &steps->record, rt_bytes_of(steps->path), steps->arena, NULL,
                       list_send);
}

// CHANGES. The record /admin/flags/policies-readonly freezes tenants, namespaces, clusters and
// resource groups.

static bool obeys_readonly_flag(const char *path) {
    const struct rt_bytes bytes = rt_bytes_of(path);
    return broker_shared_store_has(bytes) &&
           !meta_path_is_within(bytes, RT_BYTES_LITERAL("/admin/partitioned-topics"));
}

// Turns RT_EEXIST into RT_ETIMEDOUT. While a shared store is unreachable, RT_EEXIST comes from the
// local copy, and another broker may have deleted the record since.
static void on_change_done_during_outage(struct meta_record_op *op, rt_err err) {
    on_record_operation_done(op, err == RT_EEXIST ? RT_ETIMEDOUT : err);
}

static void change_send(struct broker_steps *steps, const struct meta_record_arguments *change) {
    struct meta_records *records = broker_service_records(steps->service);
    const bool is_current = meta_records_are_current(records, change->path);
    meta_record_change(records, &steps->record, change,
                       is_current ? on_record_operation_done : on_change_done_during_outage);
}

static void on_readonly_flag_read(struct meta_record_op *op, rt_err err) {
    struct broker_steps *steps = rt_container_of(op, struct broker_steps, record);
    if (is_timed_out_or_stopping(steps)) err = RT_ECANCELED;
    if (err != RT_ENOTFOUND) return step_end(steps, err ? err : RT_EREADONLY);
    change_send(steps, steps->pending);
}

static void change_start(struct broker_steps *steps, struct meta_record_arguments change,
                         broker_step_fn *next) {
    struct meta_records *records = step_begin(steps, next);
    if (!records) return;
    change.path = rt_bytes_of(steps->path);
    if (!obeys_readonly_flag(steps->path)) return change_send(steps, &change);
    change.data = rt_arena_copy(steps->arena, change.data);
    steps->pending = rt_arena_zero(steps->arena, 1, sizeof(change));
    *steps->pending = change;
    meta_record_stat(records, &steps->record, RT_BYTES_LITERAL("/admin/flags/policies-readonly"),
                     on_readonly_flag_read);
}

void broker_steps_create(struct broker_steps *steps, struct rt_bytes record, broker_step_fn *next) {
    change_start(steps, (struct meta_record_arguments){META_RECORD_CREATE, .data = record}, next);
}

void broker_steps_create_topic(struct broker_steps *steps, struct rt_bytes record,
                               broker_step_fn *next) {
    struct meta_records *records = step_begin(steps, next);
    if (!records) return;
    const struct rt_bytes path = rt_bytes_of(steps->path);
    broker_topic_record_create(records, &steps->record, path, record,
                               meta_records_are_current(records, path)
                                   ? on_record_operation_done
                                   : on_change_done_during_outage);
}

void broker_steps_create_ephemeral(struct broker_steps *steps, broker_step_fn *next) {
    struct meta_records *records = step_begin(steps, next);
    if (!records) return;
    meta_record_create_ephemeral(records, &steps->record, rt_bytes_of(steps->path),
                                 RT_BYTES(NULL, 0), on_record_operation_done);
}

void broker_steps_create_json(struct broker_steps *steps, const json_t *value,
                              broker_step_fn *next) {
    struct rt_buf text = {0};
    if (value) rt_json_print(value, &text);
    broker_steps_create(steps, rt_buf_bytes(&text), next);
    rt_buf_fini(&text);
}

void broker_steps_delete(struct broker_steps *steps, broker_step_fn *next) {
    change_start(steps, (struct meta_record_arguments){META_RECORD_DELETE, .version = -1}, next);
}

// PERMISSIONS

struct step_permit {
    struct broker_permit permit;
    struct broker_steps *steps;
};

static void on_permission_checked(struct broker_permit *permit, rt_err err) {
    struct broker_steps *steps = rt_container_of(permit, struct step_permit, permit)->steps;
    steps->decision = permit->decision;
    step_end(steps, err);
}

void broker_steps_permit(struct broker_steps *steps, const struct broker_permit *permit,
                         broker_step_fn *next) {
    struct meta_records *records = step_begin(steps, next);
    if (!records) return;
    struct step_permit *asked = rt_arena_zero(steps->arena, 1, sizeof(*asked));
    asked->steps = steps;
    asked->permit = *permit;
    steps->permit = &asked->permit;
    broker_permit_ask(steps->permit, records, on_permission_checked);
}

// RESULTS

json_t *broker_steps_names(struct broker_steps *steps) {
    size_t count = steps->record.name_count;
    struct rt_bytes *names = rt_arena_zero(steps->arena, count, sizeof(*names));
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++) {
        struct rt_buf text = {0};
        if (!broker_name_decode(steps->record.names[i], &text))
            names[i] = rt_arena_copy(steps->arena, rt_buf_bytes(&text));
        rt_buf_fini(&text);
    }
    if (count) qsort(names, count, sizeof(*names), rt_order_bytes);
    for (size_t i = 0; i < count; i++)
        json_array_append_new(list, json_stringn((const char *)names[i].data, names[i].size));
    return list;
}

rt_err broker_steps_namespace_err(struct broker_steps *steps, const char *space, rt_err err) {
    if (err != RT_ENOTFOUND || !broker_namespace_needs_no_record(rt_bytes_of(space))) return err;
    steps->record.data = RT_BYTES(NULL, 0);
    return RT_OK;
}

json_t *broker_steps_record(struct broker_steps *steps) {
    struct rt_why why = {{0}};
    json_t *value = NULL;
    rt_err err = rt_json_parse(steps->record.data, &value, &why);
    if (!err && !value) value = json_object();  // an empty record
    if (json_is_object(value)) return value;
    json_decref(value);
    broker_steps_refuse(steps, BROKER_MANAGE_FAILED, "The record %s is no JSON object: %s",
                        steps->path, why.text);
    return NULL;
}

// UPDATES

static void on_update_read(struct broker_steps *steps, rt_err err);

static void on_update_written(struct broker_steps *steps, rt_err err) {
    bool was_overtaken = err == RT_EAGAIN || (steps->creates && err == RT_EEXIST);
    if (!was_overtaken || ++steps->tries == TRIES_MAX) return steps->updated(steps, err);
    broker_steps_read(steps, on_update_read);
}

static void update_write(struct broker_steps *steps, const json_t *value) {
    struct rt_buf text = {0};
    rt_json_print(value, &text);
    const struct meta_record_arguments write = {META_RECORD_WRITE, .data = rt_buf_bytes(&text),
                                                .version = steps->record.version,
                                                .made_zxid = steps->record.made_zxid};
    change_start(steps, write, on_update_written);
    rt_buf_fini(&text);
}

static void on_update_read(struct broker_steps *steps, rt_err err) {
    bool is_new = err == RT_ENOTFOUND && steps->creates;
    if (err && !is_new) return steps->updated(steps, err);
    json_t *value = is_new ? json_object() : broker_steps_record(steps);
    if (!value) return;
    bool is_changed = steps->change(steps, value);
    if (is_changed && is_new)
        broker_steps_create_json(steps, value, on_update_written);
    else if (is_changed)
        update_write(steps, value);
    json_decref(value);
}

void broker_steps_update(struct broker_steps *steps, broker_change_fn *change, bool creates,
                         broker_step_fn *next) {
    steps->change = change;
    steps->creates = creates;
    steps->updated = next;
    steps->tries = 0;
    broker_steps_read(steps, on_update_read);
}
