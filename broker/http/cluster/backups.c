// Takes a backup on request, and shows the running one and the last results. Any broker answers.
#include "broker/backup/records.h"
#include "broker/backup/service.h"
#include "broker/http/call/call.h"
#include "proto/bookkeeper/underreplication.h"

struct backup_call {
    struct admin_call call;
    struct backup_request request;
    struct rt_bytes running;  // the data of the pin
};

static struct backup_call *backup_call_of(struct admin_call *call) {
    return rt_container_of(call, struct backup_call, call);
}

// SHOWING. The running backup's pin is read before the results, since a backup stores its result
// and then unpins.

static void on_backup_status_read(struct admin_call *call, rt_err err) {
    json_t *running = NULL;
    json_t *status = admin_record_or_empty(call, err);
    if (!status) return;
    if (!rt_json_parse(backup_call_of(call)->running, &running, NULL) && running)
        json_object_set_new(status, "running", running);
    json_object_set_new(status, "url", rt_json_text(rt_bytes_of(call->site->config->backup.url)));
    admin_reply_json(call, json_incref(status));
}

static void on_running_backup_read(struct admin_call *call, rt_err err) {
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    if (!err) backup_call_of(call)->running = rt_arena_copy(call->arena, call->steps.record.data);
    if (admin_path_set(call, BACKUP_STATUS_PATH)) admin_read(call, on_backup_status_read);
}

static void get_backups(struct admin_call *call) {
    if (admin_path_set(call, "%s" PROTO_PIN_PATH, broker_config_ledgers(call->site->config)))
        admin_read(call, on_running_backup_read);
}

// TAKING ONE

static void on_backup_begun(struct backup_request *request, rt_err err) {
    struct admin_call *call = &rt_container_of(request, struct backup_call, request)->call;
    if (!err) return admin_reply_json(call, json_incref(request->run));
    int status = err == RT_EBUSY ? 409 : err == RT_EINVAL || err == RT_EUNSUPPORTED ? 412 : 503;
    admin_refuse(call, status, "%s", request->why.text);
}

static void take_backup(struct admin_call *call) {
    struct backup_request *request = &backup_call_of(call)->request;
    struct backup_key key;
    if (!admin_body_parse(call)) return;
    if (backup_request_read(request, call->body, &key))
        return admin_refuse(call, 400, "%s", request->why.text);
    request->begun = on_backup_begun;
    rt_err err = backup_service_begin(call->site->backups, request);
    if (err) return on_backup_begun(request, err);
    call->audit_detail = rt_arena_optional_text(call->arena, request->url);
}

static const struct admin_route routes[] = {
    {"GET", "/admin/v2/backups", ADMIN_SUPERUSER, get_backups, sizeof(struct backup_call),
     "The progress of the running backup, and the results of the last ones"},
    {"POST", "/admin/v2/backups", ADMIN_SUPERUSER, take_backup, sizeof(struct backup_call),
     "Begin a backup of the cluster"},
};
const struct admin_table admin_backups = ADMIN_TABLE(routes);
