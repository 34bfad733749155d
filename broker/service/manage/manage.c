// Starts a request: copies its texts, takes it to the first loop, and admits the caller.
#include "broker/service/manage/manage.h"

#include <assert.h>
#include <string.h>

#include "broker/service/manage/operations.h"
#include "runtime/text/base64.h"

static const struct action {
    const struct manage_operation *operation;
    enum broker_action permission;
    bool is_of_namespace;
    const char *verb;  // for the text of a denial
} actions[BROKER_MANAGE_ACTIONS] = {
    [BROKER_MANAGE_LIST] = {&manage_list, BROKER_LOOKUP, true, "list the topics of"},
    [BROKER_MANAGE_LIST_PARTITIONED] = {&manage_list, BROKER_LOOKUP, true, "list the topics of"},
    [BROKER_MANAGE_DESCRIBE] = {&manage_describe, BROKER_LOOKUP, false, "look up"},
    [BROKER_MANAGE_GET_PROPERTIES] = {&manage_get_properties, BROKER_LOOKUP, false, "look up"},
    [BROKER_MANAGE_CREATE] = {&manage_create, BROKER_MANAGE, false, "create"},
    [BROKER_MANAGE_CREATE_PARTITIONED] = {&manage_create_partitioned, BROKER_MANAGE, false,
                                          "create"},
    [BROKER_MANAGE_CREATE_AS_ELSEWHERE] = {&manage_create_as_elsewhere, BROKER_MANAGE, false,
                                           "create"},
    [BROKER_MANAGE_CREATE_MISSING] = {&manage_create_missing, BROKER_MANAGE, false, "create"},
    [BROKER_MANAGE_GROW] = {&manage_grow, BROKER_MANAGE, false, "add partitions to"},
    [BROKER_MANAGE_DELETE] = {&manage_delete, BROKER_MANAGE, false, "delete"},
    [BROKER_MANAGE_DELETE_PLAIN] = {&manage_delete, BROKER_MANAGE, false, "delete"},
    [BROKER_MANAGE_DELETE_PARTITIONED] = {&manage_delete, BROKER_MANAGE, false, "delete"},
    [BROKER_MANAGE_DELETE_RECORDS] = {&manage_delete_records, BROKER_MANAGE, false, "delete"},
    [BROKER_MANAGE_SET_PROPERTIES] = {&manage_change_properties, BROKER_MANAGE, false, "change"},
    [BROKER_MANAGE_REMOVE_PROPERTY] = {&manage_change_properties, BROKER_MANAGE, false, "change"},
    [BROKER_MANAGE_GET_POLICY] = {&manage_get_policy, BROKER_MANAGE, false, "read the policies of"},
    [BROKER_MANAGE_SET_POLICY] = {&manage_change_policy, BROKER_MANAGE, false, "change"},
    [BROKER_MANAGE_REMOVE_POLICY] = {&manage_change_policy, BROKER_MANAGE, false, "change"},
    [BROKER_MANAGE_READ_POLICIES] = {&manage_read_policies, BROKER_MANAGE, false,
                                     "read the policies of"},
    [BROKER_MANAGE_LIST_GRANTS] = {&manage_list_grants, BROKER_MANAGE, true,
                                   "read the permissions of"},
    [BROKER_MANAGE_REVOKE] = {&manage_change_grants, BROKER_MANAGE, true, "change"},
    [BROKER_MANAGE_EDIT_USERS] = {&manage_edit_users, BROKER_MANAGE, true, "change users from"},
    [BROKER_MANAGE_EDIT_RULES] = {&manage_edit_rules, BROKER_MANAGE, true, "change the rules of"},
    [BROKER_MANAGE_EDIT_QUOTAS] = {&manage_edit_quotas, BROKER_MANAGE, true,
                                   "change the quotas of"},
    [BROKER_MANAGE_LIST_NAMESPACES] = {&manage_list_namespaces, BROKER_MANAGE, true, "list"},
    [BROKER_MANAGE_CREATE_NAMESPACE] = {&manage_change_namespace, BROKER_MANAGE, true, "create"},
    [BROKER_MANAGE_DELETE_NAMESPACE] = {&manage_change_namespace, BROKER_MANAGE, true, "delete"},
    [BROKER_MANAGE_SET_NAMESPACE_PROPERTIES] = {&manage_set_namespace_properties, BROKER_MANAGE,
                                                true, "change"},
    [BROKER_MANAGE_CHECK_QUEUE_TOPICS] = {&manage_check_queue_topics, BROKER_MANAGE, true,
                                          "delete"},
    [BROKER_MANAGE_CHECK_NAMESPACE_POLICY] = {&manage_check_namespace_policy, BROKER_MANAGE, true,
                                              "change"},
    [BROKER_MANAGE_CHECK_NAMESPACE] = {&manage_check_namespace, BROKER_MANAGE, true, "change"}};

static const struct action *action_of(const struct broker_manage_request *request) {
    assert(request->action < BROKER_MANAGE_ACTIONS);
    return &actions[request->action];
}

// ON THE FIRST LOOP: limits and the permission

static bool has_same_role(const struct manage_job *a, const struct manage_job *b) {
    return a->role && b->role ? strcmp(a->role, b->role) == 0 : a->role == b->role;
}

// Reads only members that do not change, since the other jobs may be on other loops.
static bool has_too_many_requests(const struct manage_job *job) {
    size_t all = 0, own = 0;
    rt_list_each (node, &job->management->jobs) {
        const struct manage_job *other = rt_container_of(node, struct manage_job, link);
        if (other->is_superuser || other->branch) continue;
        all++;
        own += has_same_role(job, other);
    }
    return all > BROKER_MANAGE_REQUESTS_MAX || own > BROKER_MANAGE_ROLE_REQUESTS_MAX;
}

static void on_permission_checked(struct broker_steps *steps, rt_err err) {
    struct manage_job *job = manage_job_of(steps);
    const struct action *action = action_of(job->request);
    if (err == RT_EACCESS)
        return manage_refuse(job, BROKER_MANAGE_DENIED, "The role %s may not %s %s",
                             job->role ? job->role : "null", action->verb, job->full);
    if (err) return broker_steps_refuse_err(steps, err, "Tenant does not exist");
    action->operation->run(job);
}

static void permission_check(struct manage_job *job) {
    const struct action *action = action_of(job->request);
    if (has_too_many_requests(job))
        return manage_refuse(job, BROKER_MANAGE_BUSY,
                             "Too many requests are under way; retry later");
    if (job->request->is_vouched) return action->operation->run(job);
    // With a slash in the tenant, the record of a namespace would be read as that of a tenant.
    if (strchr(job->tenant, '/'))
        return manage_refuse(job, BROKER_MANAGE_BAD_NAME, "The path contains an invalid name");
    if (manage_namespace_path(job))
        manage_permit(job, action->permission, action->is_of_namespace ? NULL : &job->name,
                      on_permission_checked);
}

static void on_job_arrived_on_first_loop(struct rt_task *task) {
    struct manage_job *job = rt_container_of(task, struct manage_job, travel);
    struct broker_management *management = job->management;
    rt_list_push_back(&management->jobs, &job->link);
    if (job->result->error) return manage_finish(job);
    if (management->is_stopping) return broker_steps_refuse_err(&job->steps, RT_ECANCELED, NULL);
    if (!management->service)
        return manage_refuse(job, BROKER_MANAGE_UNAVAILABLE, "The broker is starting");
    bool has_tenant = job->request->action != BROKER_MANAGE_EDIT_USERS;  // else it checks itself
    if (has_tenant && !job->is_superuser && !job->request->is_permitted)
        return permission_check(job);
    action_of(job->request)->operation->run(job);
}

// ON THE CALLER'S LOOP

static bool names_check(struct broker_manage_request *request, struct broker_name *name) {
    const struct action *action = action_of(request);
    struct rt_buf full = {0};
    if (request->action == BROKER_MANAGE_EDIT_USERS) request->tenant = request->space = "";
    if (action->is_of_namespace) {
        assert(request->tenant && request->space);
        name->is_persistent = !request->lists_non_persistent;
        return true;
    }
    broker_name_complete(request->topic, &full);
    rt_err err = broker_name_parse(rt_arena_copy(&request->arena, rt_buf_bytes(&full)), name);
    rt_buf_fini(&full);
    if (err)
        return manage_request_refuse(request, BROKER_MANAGE_BAD_NAME, "Topic name is not valid");
    return !action->operation->check_names || action->operation->check_names(request, name);
}

bool broker_manage_check_names(struct broker_manage_request *request) {
    struct broker_name name;
    return names_check(request, &name);
}

static void texts_copy(struct broker_manage_request *request) {
    const char **texts[] = {&request->tenant,        &request->space,
                            &request->key,           &request->policy,
                            &request->subscription,  &request->quota_kind,
                            &request->authorization, &request->original_principal};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
        *texts[i] = rt_arena_optional_text(&request->arena, *texts[i]);
}

static void name_parts_set(struct manage_job *job) {
    const struct broker_manage_request *request = job->request;
    job->domain = job->name.is_persistent ? "persistent" : "non-persistent";
    if (action_of(request)->is_of_namespace) {
        job->tenant = request->tenant;
        job->space = request->space;
        job->full = rt_arena_print(job->arena, "%s/%s", job->tenant, job->space);
        return;
    }
    job->tenant = rt_arena_text(job->arena, job->name.tenant);
    job->space = rt_arena_text(job->arena, job->name.space);
    job->full = rt_arena_text(job->arena, job->name.full);
}

// Returns the principal's credentials as the value of an Authorization header. NULL: it has none
// that fit there.
static const char *authorization_of(const struct broker_principal *principal,
                                    struct rt_arena *arena) {
    struct rt_bytes method = rt_buf_bytes(&principal->method),
                    data = rt_buf_bytes(&principal->data);
    struct rt_buf header = {0};
    bool is_fit = data.size > 0;
    if (rt_bytes_equal(method, RT_BYTES_LITERAL("basic"))) {
        rt_buf_print(&header, "Basic ");
        rt_base64_encode(data, false, &header);
    } else {
        is_fit = is_fit && rt_bytes_equal(method, RT_BYTES_LITERAL("token"));
        for (size_t i = 0; i < data.size; i++) is_fit &= data.data[i] >= ' ' && data.data[i] < 0x7f;
        rt_buf_print(&header, "Bearer ");
        rt_buf_append(&header, data);
    }
    const char *text = is_fit ? rt_arena_text(arena, rt_buf_bytes(&header)) : NULL;
    rt_buf_fini(&header);
    return text;
}

static bool caller_copy(struct manage_job *job, const struct broker_principal *principal) {
    if (principal->has_expired ||
        (!principal->is_known && broker_service_authenticates(principal->service)))
        return manage_request_refuse(job->request, BROKER_MANAGE_DENIED,
                                     "The client has no valid credentials");
    job->role = rt_arena_optional_text(job->arena, principal->role);
    job->proxy = rt_arena_optional_text(job->arena, principal->proxy);
    job->lists = broker_role_lists_copy(job->arena, principal->lists);
    job->is_superuser = broker_principal_is_superuser(principal);
    if (!job->request->authorization)
        job->request->authorization = authorization_of(principal, job->arena);
    return true;
}

void broker_manage_start(struct broker_manage_request *request,
                         const struct broker_principal *principal) {
    struct broker_service *caller = principal->service;
    size_t size = action_of(request)->operation->job_size;
    if (!size) size = sizeof(struct manage_job);
    struct manage_job *job = rt_arena_zero(&request->arena, 1, size);
    assert(request->done && !request->result.error);
    job->size = size;
    job->request = request;
    job->result = &request->result;
    job->arena = &request->arena;
    job->caller = caller;
    job->service = caller->all[0];
    job->management = caller->management;
    job->steps = (struct broker_steps){.service = job->service,
                                       .arena = job->arena,
                                       .is_stopping = &job->management->is_stopping,
                                       .refused = manage_on_refused};
    texts_copy(request);
    if (caller_copy(job, principal) && names_check(request, &job->name)) name_parts_set(job);
    broker_service_ref(caller);
    rt_task_init(&job->travel, on_job_arrived_on_first_loop, "manage.start");
    rt_post(job->service->loop, &job->travel);
}

void broker_manage_fini(struct broker_manage_request *request) {
    json_decref(request->value);
    json_decref(request->result.value);
    rt_arena_fini(&request->arena);
    request->value = NULL;
    request->result = (struct broker_manage_result){0};
}
