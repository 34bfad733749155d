// Routes that list and acknowledge reports of damaged and lost data. Reports are acknowledged by
// id, so one that has arrived meanwhile stays.
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/http/call/fields.h"
#include "broker/http/call/http_server.h"
#include "broker/http/cluster/damage_watch.h"
#include "runtime/log.h"

enum { ID_SIZE = 48 };

struct damage_call {
    struct admin_call call;
    struct admin_damage_request request;
};

static struct admin_call *call_of(struct admin_damage_request *request) {
    return &rt_container_of(request, struct damage_call, request)->call;
}

static const char *id_print(const struct rt_damage *report, char id[ID_SIZE]) {
    snprintf(id, ID_SIZE, "%" PRIx64 "-%" PRId64, (uint64_t)report->run, report->number);
    return id;
}

static void number_put_if_known(json_t *out, const char *key, int64_t number) {
    if (number != RT_DAMAGE_UNKNOWN) field_int(out, key, (uint64_t)number);
}

static json_t *report_json(struct admin_call *call, const struct rt_damage *report) {
    char id[ID_SIZE];
    json_t *out = json_pack("{s:s, s:s}", "id", id_print(report, id), "kind",
                            rt_damage_kind_name(report->kind));
    if (report->time_ms != RT_DAMAGE_UNKNOWN)
        field_text(out, "time", rt_bytes_of(field_time(call->arena, (uint64_t)report->time_ms)));
    field_text(out, "server", rt_bytes_of(report->server));
    field_text(out, "text", rt_bytes_of(report->text));
    if (report->topic[0] && strcmp(report->topic, ADMIN_DAMAGE_NO_TOPIC) != 0)
        field_text(out, "topic", rt_bytes_of(report->topic));
    number_put_if_known(out, "ledger", report->entries.ledger);
    number_put_if_known(out, "firstEntry", report->entries.first);
    number_put_if_known(out, "lastEntry", report->entries.last);
    return out;
}

static void reports_reply(struct admin_damage_request *request, rt_err err,
                          const struct rt_damage_list *list) {
    struct admin_call *call = call_of(request);
    if (err) return admin_refuse_err(call, err, NULL);
    if (request->acknowledge)
        rt_log_info("damage", "an operator has acknowledged damage reports count=%zu left=%u",
                    json_array_size(json_object_get(call->body, "ids")), list->count);
    json_t *reports = json_array();
    for (unsigned i = 0; i < list->count; i++)
        json_array_append_new(reports, report_json(call, &list->reports[i]));
    admin_reply_json(
        call, json_pack("{s:o, s:I}", "reports", reports, "omitted", (json_int_t)list->omitted));
}

static void get_damage(struct admin_call *call) {
    struct admin_damage_request *request =
        &rt_container_of(call, struct damage_call, call)->request;
    if (admin_is_closing(call->admin)) return admin_refuse_err(call, RT_ECANCELED, NULL);
    request->done = reports_reply;
    admin_damage_watch_request(call->admin->damage, request);
}

// ACKNOWLEDGING: {"ids": ["7f-1"], "omitted": 0}

static bool has_id(const json_t *ids, const char *id) {
    for (size_t i = 0; i < json_array_size(ids); i++) {
        if (strcmp(json_string_value(json_array_get(ids, i)), id) == 0) return true;
    }
    return false;
}

static bool reports_remove(struct admin_damage_request *request, struct rt_damage_list *list) {
    const json_t *body = call_of(request)->body;
    bool has_changed =
        list->omitted > 0 && list->omitted == json_integer_value(json_object_get(body, "omitted"));
    if (has_changed) list->omitted = 0;
    for (unsigned i = list->count; i-- > 0;) {
        char id[ID_SIZE];
        if (!has_id(json_object_get(body, "ids"), id_print(&list->reports[i], id))) continue;
        rt_damage_list_remove(list, i);
        has_changed = true;
    }
    return has_changed;
}

static void post_acknowledge(struct admin_call *call) {
    if (!admin_body_parse(call)) return;
    const json_t *ids = json_object_get(call->body, "ids");
    bool is_valid = json_is_array(ids) && json_array_size(ids) <= RT_DAMAGE_REPORTS_MAX;
    for (size_t i = 0; is_valid && i < json_array_size(ids); i++)
        is_valid = json_is_string(json_array_get(ids, i));
    if (!is_valid)
        return admin_refuse(call, 400,
                            "The body needs \"ids\": a list of at most %d ids of reports",
                            RT_DAMAGE_REPORTS_MAX);
    rt_container_of(call, struct damage_call, call)->request.acknowledge = reports_remove;
    get_damage(call);
}

static const struct admin_route routes[] = {
    {"GET", "/admin/v2/bookies/damage", ADMIN_SUPERUSER, get_damage,
     .call_size = sizeof(struct damage_call),
     .help = "Get the reports of damaged and lost data that no operator has acknowledged"},
    {"POST", "/admin/v2/bookies/damage/acknowledge", ADMIN_SUPERUSER, post_acknowledge,
     .call_size = sizeof(struct damage_call),
     .help = "Acknowledge reports of damaged and lost data, and get the remaining ones"},
};
const struct admin_table admin_damage = ADMIN_TABLE(routes);
