// The results of admin_read and admin_list.
#include "broker/http/call/call.h"

rt_err admin_namespace_err(struct admin_call *call, rt_err err) {
    return broker_steps_namespace_err(&call->steps, admin_param(call, "namespace"), err);
}

json_t *admin_record(struct admin_call *call) {
    return broker_steps_record(&call->steps);
}

json_t *admin_found_record(struct admin_call *call, rt_err err, const char *not_found) {
    if (err) admin_refuse_err(call, err, not_found);
    json_t *record = err ? NULL : admin_record(call);
    if (!record) return NULL;  // the call has ended
    json_decref(call->record);
    return call->record = record;
}

json_t *admin_namespace_record(struct admin_call *call, rt_err err) {
    if (!err) return admin_found_record(call, RT_OK, NULL);
    admin_finish_namespace(call, err);
    return NULL;
}

json_t *admin_record_or_empty(struct admin_call *call, rt_err err) {
    if (err != RT_ENOTFOUND) return admin_found_record(call, err, NULL);
    json_decref(call->record);
    return call->record = json_object();
}

json_t *admin_names(struct admin_call *call) {
    return broker_steps_names(&call->steps);
}

char **admin_stored_names(struct admin_call *call) {
    const struct meta_record_op *listed = &call->steps.record;
    char **names = (char **)rt_arena_zero(call->arena, listed->name_count + 1, sizeof(*names));
    for (size_t i = 0; i < listed->name_count; i++)
        names[i] = rt_arena_text(call->arena, listed->names[i]);
    return names;
}

bool admin_has_name(const struct admin_call *call, const char *name) {
    for (size_t i = 0; i < call->steps.record.name_count; i++) {
        if (rt_bytes_equal(call->steps.record.names[i], rt_bytes_of(name))) return true;
    }
    return false;
}

void admin_reply_names(struct admin_call *call, rt_err err) {
    if (err && err != RT_ENOTFOUND) return admin_refuse_err(call, err, NULL);
    admin_reply_json(call, err ? json_array() : admin_names(call));
}
