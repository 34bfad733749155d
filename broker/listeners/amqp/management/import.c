// Imports definitions. The file and the caller's rights are checked before the first change. An
// import deletes nothing, so one that was interrupted can be repeated.
#include "broker/config/config.h"
#include "broker/listeners/amqp/core/names.h"
#include "broker/listeners/amqp/management/definitions.h"
#include "broker/listeners/amqp/management/operations.h"
#include "broker/listeners/amqp/management/scopes.h"
#include "broker/service/manage/table_edits.h"
#include "broker/service/resolve.h"
#include "runtime/text/comma_list.h"

enum { FAULT_BYTES_SHOWN = 3800, NOTES_LOGGED = 20, CLEAR_PASSWORDS_MAX = 200 };

struct slot {
    struct amqp_change change;
    struct amqp_call *call;
    struct amqp_definition *item;
    struct amqp_queue_definition *queue;  // a copy, during `topic_check`
    struct broker_partitions_query topic_check;
};

struct import {
    struct amqp_definitions file;
    size_t begun, changed;
    size_t space, edits_begun, edits_ended;  // the progress of the edits
    const json_t *edits;                     // the list that is under way
    json_t *items;                           // the report on users and permissions
    struct slot slots[AMQP_CALL_BATCH];
};

// CHECKING

enum { VALUES_MAX = 2000000 };  // a binding has eight

static void file_parse(struct amqp_call *call) {
    struct import *import = call->state;
    struct rt_why why;
    const struct rt_bytes text = amqp_call_admit_json(call, VALUES_MAX);
    if (call->reason) return;
    if (amqp_definitions_read(&import->file, text, &why))
        amqp_call_refuse(call, 400, "%s", why.text);
    amqp_call_keep(call, import->file.owner);
}

// Only an administrator may make the broker parse a large file.
static void file_read(struct amqp_call *call) {
    if (!amqp_scope_next(call, NULL) && !broker_principal_is_superuser(&call->principal))
        return amqp_call_refuse(call, 401, "user '%s' administers no vhost", call->user);
    struct import *import = call->state = rt_arena_zero(&call->arena, 1, sizeof(*import));
    import->file = (struct amqp_definitions){
        .settings = call->server->settings,
        .arena = &call->arena,
        .takes_users = broker_principal_is_superuser(&call->principal),
        .is_strict = amqp_call_flag(call, "strict-users"),
        .only_space = call->is_of_all_vhosts ? NULL : call->scopes->space};
    import->items = amqp_call_keep(call, json_array());
    amqp_call_work(call, file_parse);
}

static void file_vhosts_open(struct amqp_call *call) {
    const struct import *import = call->state;
    if (import->file.only_space) return;
    call->is_of_all_vhosts = false;
    call->accepts_missing_vhosts = true;
    amqp_scopes_open(call, import->file.spaces);
}

static bool endpoint_exists(const struct amqp_vhost *vhost, bool is_exchange,
                            struct rt_bytes name) {
    if (!vhost) return false;
    return is_exchange ? amqp_exchange_find(vhost, name) != NULL
                       : amqp_queue_find(vhost, name) != NULL;
}

// Checks a binding against its source and destination. If the vhost already has one of them, that
// definition counts, not the file's.
static enum proto_amqp_code binding_check(const struct amqp_vhost *vhost,
                                          const struct amqp_definition *item,
                                          struct proto_amqp_error *error) {
    const struct amqp_change_request *request = &item->request;
    const struct amqp_exchange *existing =
        vhost ? amqp_exchange_find(vhost, request->source) : NULL;
    const struct amqp_queue_definition *queue =
        vhost ? amqp_queue_find(vhost, request->name) : NULL;
    struct amqp_exchange source = {0};
    struct rt_bytes arguments = {0};
    if (item->source)
        source = (struct amqp_exchange){.type = item->source->type,
                                        .arguments = item->source->arguments};
    if (item->destination) arguments = item->destination->arguments;
    return amqp_change_check_binding(request, existing ? existing : &source,
                                     queue ? queue->arguments : arguments, error);
}

static const char *item_refusal_reason(struct amqp_call *call, const struct amqp_definition *item) {
    const struct amqp_scope *scope = &call->scopes[item->space];
    const struct amqp_change_request *request = &item->request;
    if (item->needs_source && !endpoint_exists(scope->vhost, true, request->source))
        return rt_arena_print(&call->arena,
                              "its source '%.*s' is neither imported nor in the vhost",
                              AMQP_TEXT(request->source));
    if (item->needs_destination &&
        !endpoint_exists(scope->vhost, request->is_to_exchange, request->name))
        return "this destination is neither imported nor in the vhost";
    struct amqp_guard guard = amqp_scope_guard(scope);
    if (amqp_change_is_permitted(&guard, request) &&
        (request->action != AMQP_BIND || !binding_check(scope->vhost, item, &guard.error)))
        return NULL;
    return rt_arena_optional_text(&call->arena, amqp_error_explanation(&guard.error));
}

// Leaves out users with the name of a superuser or proxy. The file's password would lock the
// operator out, or give the whole cluster to another user.
static void superusers_leave_out(struct amqp_call *call, struct amqp_definitions *file) {
    json_t *others = amqp_call_keep(call, json_array()), *edit;
    const bool authorizes = broker_service_authorizes(call->server->service);
    const char *proxies = call->server->service->config->proxy_roles;
    size_t i;
    json_array_foreach(file->users, i, edit) {
        const char *name = json_string_value(json_object_get(edit, "name"));
        const bool is_proxy = proxies && rt_comma_list_has(proxies, rt_bytes_of(name));
        if (authorizes && (is_proxy || broker_role_is_superuser(call->server->service, name, NULL)))
            json_array_append_new(file->notes,
                                  json_sprintf("users '%s': not imported, since a %s has this name",
                                               name, is_proxy ? "proxy" : "superuser"));
        else
            json_array_append(others, edit);
    }
    file->users = others;
}

static rt_err edits_admit(const struct broker_config *config, const json_t *edits,
                          struct rt_why *why) {
    rt_err err = RT_OK;
    for (size_t i = 0; !err && i < json_array_size(edits); i++) {
        const json_t *edit = json_array_get(edits, i);
        struct rt_arena arena = {0};
        struct broker_rules *rules = NULL;
        err = broker_rules_parse(amqp_member_bytes(edit, "principal"), json_object_get(edit, "add"),
                                 &arena, &rules, why);
        if (!err) err = broker_rules_admit(config, rules, why);
        if (rules) broker_rules_release(rules);
        rt_arena_fini(&arena);
    }
    return err;
}

// If one permission is refused, omits them all, since a permission without its topic permissions
// would allow more. With authentication on, the imported users would then have all rights, so the
// caller has to agree.
static void permissions_leave_out(struct amqp_call *call, struct amqp_definitions *file) {
    const struct broker_config *config = call->server->service->config;
    struct rt_why why = {{0}};
    void *at = config->authorizes ? NULL : json_object_iter(file->rules);
    while (at && !edits_admit(config, json_object_iter_value(at), &why))
        at = json_object_iter_next(file->rules, at);
    if (!at) return;
    json_array_append_new(config->authenticates ? file->faults : file->notes,
                          json_sprintf("permissions: not imported. %s", why.text));
    json_object_clear(file->rules);
    file->permission_count = file->topic_permission_count = 0;
}

static void faults_refuse(struct amqp_call *call, const json_t *faults) {
    struct rt_buf text = {0};
    size_t count = json_array_size(faults), shown = 0;
    for (; shown < count; shown++) {
        const json_t *fault = json_array_get(faults, shown);
        if (text.size + json_string_length(fault) > FAULT_BYTES_SHOWN) break;
        rt_buf_print(&text, "\n%s", json_string_value(fault));
    }
    if (shown < count)
        rt_buf_print(&text, "\nand %zu more, which a dry run with skip-invalid names",
                     count - shown);
    amqp_call_refuse(
        call, 400,
        "nothing was imported. Correct these objects, or leave them out with skip-invalid:%.*s",
        AMQP_TEXT(text));
    rt_buf_fini(&text);
}

static void file_check(struct amqp_call *call) {
    struct amqp_definitions *file = &((struct import *)call->state)->file;
    for (size_t i = 0; i < file->count; i++) {
        const char *fault = item_refusal_reason(call, &file->items[i]);
        if (fault) amqp_definition_leave_out(&file->items[i], file->faults, fault);
    }
    superusers_leave_out(call, file);
    permissions_leave_out(call, file);
    if (json_array_size(file->faults) && !amqp_call_flag(call, "skip-invalid"))
        return faults_refuse(call, file->faults);
    json_array_extend(file->notes, file->faults);
    if (!amqp_call_flag(call, "dry-run")) amqp_step_create_vhosts(call);
}

// CHANGING

// As in RabbitMQ, an exchange or queue that exists with other values stays as it is.
static bool exists_with_other_values(const struct slot *slot) {
    const struct amqp_change_request *request = &slot->item->request;
    enum proto_amqp_code code = slot->change.error.code;
    bool is_exchange = request->action == AMQP_DECLARE_EXCHANGE;
    if (code == PROTO_AMQP_RESOURCE_LOCKED) return true;
    return code == PROTO_AMQP_PRECONDITION_FAILED &&
           (is_exchange || request->action == AMQP_DECLARE_QUEUE) &&
           endpoint_exists(slot->call->scopes[slot->item->space].vhost, is_exchange, request->name);
}

static void on_topic_checked(struct broker_partitions_query *query, rt_err err) {
    const struct slot *slot = rt_container_of(query, struct slot, topic_check);
    if (err != RT_ENOTFOUND || slot->queue->terms.pulsar_topic.size)
        amqp_call_ask_queue(slot->call, slot->queue,
                            (struct amqp_queue_request){.kind = AMQP_REQUEST_DECLARE,
                                                        .declare.needs_no_count = true});
    rt_free(slot->queue);
    amqp_call_arrive(slot->call);
}

// Opens the queue if its topic exists. A queue subscribes when it first opens, and would miss the
// topic's messages until then. Without a topic it stays closed until the first producer.
static void queue_open_if_needed(struct slot *slot, const struct amqp_queue_definition *queue) {
    struct broker_name topic;
    if (!queue->topic.size || broker_name_parse(queue->topic, &topic)) return;
    slot->queue = amqp_queue_definition_copy(queue);
    slot->topic_check.done = on_topic_checked;
    amqp_call_await(slot->call);
    broker_resolve_partitions(slot->call->server->service, &topic, &slot->topic_check);
}

static void on_item_imported(struct amqp_change *change) {
    struct slot *slot = rt_container_of(change, struct slot, change);
    struct amqp_call *call = slot->call;
    struct import *import = call->state;
    import->changed += change->has_changed;
    if (exists_with_other_values(slot))
        amqp_definition_leave_out(slot->item, import->file.notes,
                                  rt_arena_print(&call->arena, "it exists and was not changed: %s",
                                                 amqp_error_explanation(&change->error)));
    else if (change->error.code)
        amqp_call_refuse(call, change->error.code == PROTO_AMQP_INTERNAL_ERROR ? 503 : 400,
                         "the import is incomplete, and may be repeated. %s[%zu]: %s",
                         slot->item->section, slot->item->position,
                         amqp_error_explanation(&change->error));
    else if (change->queue)
        queue_open_if_needed(slot, change->queue);
    amqp_call_arrive(call);
}

// A batch has changes of one kind, so no binding is made before its source and destination.
static void next_batch_import(struct amqp_call *call) {
    struct import *import = call->state;
    const struct amqp_definitions *file = &import->file;
    if (import->begun == file->count || amqp_call_flag(call, "dry-run")) return;
    enum amqp_action action = file->items[import->begun].request.action;
    for (size_t i = 0; i < AMQP_CALL_BATCH && import->begun < file->count; i++, import->begun++) {
        struct amqp_definition *item = &file->items[import->begun];
        struct slot *slot = &import->slots[i];
        if (item->request.action != action) break;
        if (item->is_left_out) continue;
        *slot = (struct slot){.change.done = on_item_imported, .call = call, .item = item};
        amqp_call_await(call);
        if (amqp_change_start(&slot->change, call->scopes[item->space].vhost, &item->request))
            on_item_imported(&slot->change);
    }
    call->next = next_batch_import;
}

// USERS AND PERMISSIONS

// Reports the result of the next edit. The report has no password and no hash.
static void item_report(const struct amqp_scope *scope, const char *result) {
    struct import *import = scope->call->state;
    const json_t *edit = json_array_get(import->edits, import->edits_ended++);
    const json_t *rule =
        json_array_get(json_object_get(json_object_get(edit, "add"), "rabbitmq"), 0);
    const char *principal = json_string_value(json_object_get(edit, "principal"));
    json_t *exchange = json_object_get(rule, "exchange");
    json_t *item =
        principal ? json_pack("{s:s, s:s, s:s, s:O*}", "kind",
                              exchange ? "topic permission" : "permission", "user",
                              principal + strlen(BROKER_PRINCIPAL_PREFIX), "namespace",
                              scope->space, "exchange", exchange)
                  : json_pack("{s:s, s:O}", "kind", "user", "user", json_object_get(edit, "name"));
    json_object_set_new(item, "result", json_string(result));
    json_array_append_new(import->items, item);
}

static void on_users_or_permissions_edited(struct amqp_scope *scope,
                                           const struct broker_manage_result *result) {
    struct import *import = scope->call->state;
    const char *reason = result->error ? result->why : NULL;
    for (size_t i = 0; !reason && i < json_array_size(result->value); i++) {
        const json_t *one = json_array_get(result->value, i);
        if (broker_edit_error(one, &reason)) break;
        import->changed += !scope->is_dry_run && !amqp_member_is(one, "result", "unchanged");
        item_report(scope, json_string_value(json_object_get(one, "result")));
    }
    if (!reason) return;
    const json_t *edit = result->error ? NULL : json_array_get(import->edits, import->edits_ended);
    const struct rt_bytes name =
        amqp_member_bytes(edit, json_object_get(edit, "name") ? "name" : "principal");
    amqp_call_refuse(scope->call, result->error ? broker_manage_status(result->error) : 400,
                     "%s. Users and permissions: %.*s%s%s",
                     scope->is_dry_run ? "the import would fail"
                                       : "the import is incomplete, and may be repeated",
                     AMQP_TEXT(name), name.size ? ": " : "", reason);
}

// Starts the next edits; returns false if none is left. Hashing a cleartext password takes long.
static bool edits_start(struct amqp_scope *scope, enum broker_manage_action action,
                        const json_t *edits) {
    struct import *import = scope->call->state;
    import->edits = edits;
    scope->is_dry_run = amqp_call_flag(scope->call, "dry-run");
    // A dry run has not created the missing namespaces.
    if (scope->is_dry_run && action == BROKER_MANAGE_EDIT_RULES && !scope->vhost) {
        for (; import->edits_begun < json_array_size(edits); import->edits_begun++)
            item_report(scope, "created");
    }
    if (import->edits_begun == json_array_size(edits)) {
        import->edits_begun = import->edits_ended = 0;
        return false;
    }
    json_t *batch = json_array();
    for (size_t clear = 0; import->edits_begun < json_array_size(edits) &&
                           json_array_size(batch) < BROKER_EDITS_MAX &&
                           clear < CLEAR_PASSWORDS_MAX;) {
        const json_t *edit = json_array_get(edits, import->edits_begun++);
        clear += json_is_string(json_object_get(edit, "password"));
        json_array_append_new(batch, json_deep_copy(edit));
    }
    amqp_scope_manage_value(scope, action, batch, on_users_or_permissions_edited);
    return true;
}

static void permissions_add(struct amqp_call *call) {
    struct import *import = call->state;
    for (; import->space < call->scope_count; import->space++) {
        struct amqp_scope *scope = &call->scopes[import->space];
        if (!edits_start(scope, BROKER_MANAGE_EDIT_RULES,
                         json_object_get(import->file.rules, scope->space)))
            continue;
        call->next = permissions_add;
        return;
    }
}

static void users_add(struct amqp_call *call) {
    const struct import *import = call->state;
    if (edits_start(amqp_cluster_scope(call), BROKER_MANAGE_EDIT_USERS, import->file.users))
        call->next = users_add;
}

// REPORTING

// rabbitmqadmin does not show the answer, so the notes also go to the log.
static void report_log(const struct import *import) {
    const json_t *notes = import->file.notes;
    rt_log_info(AMQP_LISTENER, "definitions imported changed=%zu notes=%zu", import->changed,
                json_array_size(notes));
    for (size_t i = 0; i < json_array_size(notes) && i < NOTES_LOGGED; i++)
        rt_log_info(AMQP_LISTENER, "definition not taken over note=\"%.400s\"",
                    json_string_value(json_array_get(notes, i)));
}

static void report_answer(struct amqp_call *call) {
    const struct import *import = call->state;
    const struct amqp_definitions *file = &import->file;
    bool is_dry = amqp_call_flag(call, "dry-run");
    size_t counts[AMQP_ACTION_COUNT] = {0};
    if (!is_dry) report_log(import);
    if (call->is_of_port && !is_dry && !json_array_size(file->notes)) return;
    for (size_t i = 0; i < file->count; i++)
        counts[file->items[i].request.action] += !file->items[i].is_left_out;
    call->answer = json_pack("{s:O, s:O, s:O}", "namespaces", file->spaces, "notes", file->notes,
                             "items", import->items);
    amqp_member_set_count(call->answer, "policies", counts[AMQP_PUT_POLICY]);
    amqp_member_set_count(call->answer, "exchanges", counts[AMQP_DECLARE_EXCHANGE]);
    amqp_member_set_count(call->answer, "queues", counts[AMQP_DECLARE_QUEUE]);
    amqp_member_set_count(call->answer, "bindings", counts[AMQP_BIND]);
    amqp_member_set_count(call->answer, "users", json_array_size(file->users));
    amqp_member_set_count(call->answer, "permissions", file->permission_count);
    amqp_member_set_count(call->answer, "topic_permissions", file->topic_permission_count);
    amqp_member_set_count(call->answer, "changed", import->changed);
}

const struct amqp_operation amqp_import = {AMQP_RIGHT_ADMINISTER,
                                           {amqp_step_open_vhosts, file_read, file_vhosts_open,
                                            file_check, next_batch_import, permissions_add,
                                            users_add, report_answer}};
