// The permissions of a namespace as one list, for protocols that have access control lists.

#include "broker/service/manage/operations.h"
#include "runtime/json/members.h"

// READING

// `roles` maps each role to its actions on `topic`, or on the namespace if that is NULL.
static void actions_list(json_t *roles, const char *topic, json_t *list) {
    const char *role;
    json_t *actions;
    json_object_foreach(roles, role, actions) {
        for (size_t i = 0; i < json_array_size(actions); i++)
            json_array_append_new(list, json_pack("{ss sO ss*}", "role", role, "action",
                                                  json_array_get(actions, i), "topic", topic));
    }
}

static json_t *grants_list(const json_t *record) {
    const json_t *auth = json_object_get(record, "auth_policies");
    json_t *list = json_array(), *roles;
    const char *name;
    actions_list(json_object_get(auth, "namespace_auth"), NULL, list);
    json_object_foreach(json_object_get(auth, "destination_auth"), name, roles) {
        actions_list(roles, name, list);
    }
    json_object_foreach(json_object_get(auth, "subscription_auth_roles"), name, roles) {
        for (size_t i = 0; i < json_array_size(roles); i++)
            json_array_append_new(
                list, json_pack("{sO ss}", "role", json_array_get(roles, i), "subscription", name));
    }
    return list;
}

static void on_last_step_done(struct broker_steps *steps, rt_err err) {
    if (err) return broker_steps_refuse_err(steps, err, "Namespace does not exist");
    manage_finish(manage_job_of(steps));
}

static void on_namespace_read(struct broker_steps *steps, rt_err err) {
    if (err) return on_last_step_done(steps, err);
    json_t *record = broker_steps_record(steps);
    if (!record) return;
    manage_job_of(steps)->result->value = grants_list(record);
    json_decref(record);
    on_last_step_done(steps, RT_OK);
}

static void grants_list_run(struct manage_job *job) {
    if (manage_namespace_path(job)) broker_steps_read(&job->steps, on_namespace_read);
}

const struct manage_operation manage_list_grants = {.run = grants_list_run};

// CHANGING

// Removes `item` from the list `name` of `lists`. An empty list is not kept.
static void list_remove(json_t *lists, const char *name, const json_t *item) {
    json_t *list = json_object_get(lists, name);
    for (size_t i = json_array_size(list); i-- > 0;) {
        if (json_equal(json_array_get(list, i), item)) json_array_remove(list, i);
    }
    if (!json_array_size(list)) json_object_del(lists, name);
}

static void grant_remove(json_t *auth, const json_t *grant) {
    const json_t *role = json_object_get(grant, "role");
    const char *topic = json_string_value(json_object_get(grant, "topic"));
    const char *subscription = json_string_value(json_object_get(grant, "subscription"));
    if (subscription)
        return list_remove(rt_json_object_ensure(auth, "subscription_auth_roles"), subscription,
                           role);
    json_t *topics = rt_json_object_ensure(auth, "destination_auth");
    json_t *roles = topic ? rt_json_object_ensure(topics, topic)
                          : rt_json_object_ensure(auth, "namespace_auth");
    list_remove(roles, json_string_value(role), json_object_get(grant, "action"));
    if (topic && !json_object_size(roles)) json_object_del(topics, topic);
}

static bool record_change(struct broker_steps *steps, json_t *record) {
    struct manage_job *job = manage_job_of(steps);
    const json_t *grants = job->request->value;
    for (size_t i = 0; i < json_array_size(grants); i++)
        grant_remove(rt_json_object_ensure(record, "auth_policies"), json_array_get(grants, i));
    json_decref(job->result->value);
    job->result->value = grants_list(record);
    return true;
}

static void grants_change_run(struct manage_job *job) {
    if (manage_namespace_path(job))
        broker_steps_update(&job->steps, record_change, false, on_last_step_done);
}

const struct manage_operation manage_change_grants = {.run = grants_change_run};
