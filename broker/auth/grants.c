#include "broker/auth/grants.h"

#include <string.h>

#include "broker/auth/owners.h"
#include "broker/names/internal_clients.h"
#include "broker/names/staging_topics.h"

const char *broker_action_name(enum broker_action action) {
    static const char *const names[] = {[BROKER_LOOKUP] = "lookup",
                                        [BROKER_PRODUCE] = "produce",
                                        [BROKER_CONSUME] = "consume",
                                        [BROKER_PACKAGES] = "packages",
                                        [BROKER_MANAGE] = "manage"};
    return names[action];
}

static json_t *set_of(const json_t *list) {
    json_t *set = json_object(), *item;
    size_t i;
    json_array_foreach(list, i, item) {
        if (json_is_string(item)) json_object_set_new(set, json_string_value(item), json_true());
    }
    return set;
}

void broker_grants_index(json_t *record) {
    json_t *admins = json_object_get(record, "adminRoles");
    json_t *subscriptions =
        json_object_get(json_object_get(record, "auth_policies"), "subscription_auth_roles");
    if (admins) json_object_set_new(record, "adminRoles", set_of(admins));
    for (void *at = json_object_iter(subscriptions); at;
         at = json_object_iter_next(subscriptions, at))
        json_object_iter_set_new(subscriptions, at, set_of(json_object_iter_value(at)));
}

// `list` is an array, or an object of broker_grants_index.
static bool is_listed(const json_t *list, const char *text) {
    if (json_is_object(list)) return json_is_true(json_object_get(list, text));
    return rt_json_has_text(list, text);
}

static const json_t *member(const json_t *object, struct rt_bytes name) {
    return json_object_getn(object, (const char *)name.data, name.size);
}

static bool has_action(const json_t *granted, enum broker_action action) {
    bool produces = is_listed(granted, "produce"), consumes = is_listed(granted, "consume");
    switch (action) {
    case BROKER_LOOKUP: return produces || consumes;
    case BROKER_PRODUCE: return produces;
    case BROKER_CONSUME: return consumes;
    case BROKER_PACKAGES: return is_listed(granted, "packages");
    case BROKER_MANAGE: break;
    }
    return false;
}

// Looks for "abc*" with each beginning of the role and "*abc" with each end of it, so that the cost
// does not depend on the number of grants.
static bool is_granted_by_wildcard(const json_t *actions, const char *role,
                                   enum broker_action action) {
    size_t length = strlen(role);
    struct rt_buf pattern = {0};
    bool is_found = false;
    for (size_t size = 0; size <= length && !is_found; size++) {
        rt_buf_clear(&pattern);
        rt_buf_print(&pattern, "%.*s**%s", (int)size, role, role + length - size);
        is_found = has_action(member(actions, RT_BYTES(pattern.data, size + 1)), action) ||
                   has_action(member(actions, RT_BYTES(pattern.data + size + 1, size + 1)), action);
    }
    rt_buf_fini(&pattern);
    return is_found;
}

// `actions` maps roles to lists of actions.
static bool is_granted(const json_t *actions, const char *role,
                       const struct broker_access_request *request) {
    if (has_action(json_object_get(actions, role), request->action)) return true;
    return actions && request->uses_wildcards &&
           is_granted_by_wildcard(actions, role, request->action);
}

bool broker_cursor_is_internal(struct rt_bytes subscription) {
    return rt_bytes_equal(subscription, RT_BYTES_LITERAL(BROKER_COMPACTION_CURSOR)) ||
           rt_bytes_equal(subscription, RT_BYTES_LITERAL("pulsar.dedup")) ||
           rt_bytes_starts_with(subscription, RT_BYTES_LITERAL("pulsar.repl"));
}

static bool is_closed_to(const json_t *roles, const char *role) {
    return (json_array_size(roles) || json_object_size(roles)) && !is_listed(roles, role);
}

static bool is_any_closed_to(json_t *subscriptions, const char *role) {
    for (void *at = json_object_iter(subscriptions); at;
         at = json_object_iter_next(subscriptions, at)) {
        if (is_closed_to(json_object_iter_value(at), role)) return true;
    }
    return false;
}

// A subscription may be restricted to certain roles, or to the roles that its name begins with.
static bool may_subscribe(const json_t *space, const json_t *auth, const char *role,
                          const struct broker_access_request *request) {
    json_t *subscriptions = json_object_get(auth, "subscription_auth_roles");
    const char *mode = json_string_value(json_object_get(space, "subscription_auth_mode"));
    bool is_by_prefix = mode && strcmp(mode, "Prefix") == 0;
    struct rt_bytes name = request->subscription;
    if (!name.size)
        return !request->changes_all || !(is_by_prefix || is_any_closed_to(subscriptions, role));
    if (broker_cursor_is_internal(name) || is_closed_to(member(subscriptions, name), role))
        return false;
    return !is_by_prefix || rt_bytes_starts_with(name, rt_bytes_of(role));
}

bool broker_grants_name_administrator(const json_t *tenant, const char *role) {
    return is_listed(json_object_get(tenant, "adminRoles"), role);
}

bool broker_grants_admit(const json_t *space, const char *role,
                         const struct broker_access_request *request) {
    if (request->action != BROKER_CONSUME || request->query.resource != BROKER_ON_DEFAULT ||
        (request->topic && broker_half_role_of(request->topic, NULL) != BROKER_HALF_NONE))
        return true;
    return may_subscribe(space, json_object_get(space, "auth_policies"), role, request);
}

// Returns the name of the partitioned topic, because grants on it also apply to its partitions.
static struct rt_bytes partitioned_name(const struct broker_name *topic) {
    static const char mark[] = "-partition-";
    struct rt_bytes full = topic->full;
    if (topic->partition < 0) return full;
    while (full.size && full.data[full.size - 1] != '-') full.size--;
    full.size -= full.size < strlen(mark) ? full.size : strlen(mark);
    return full;
}

// Whether permissions on the namespace apply. System topics hold policies, with credentials of
// object storage, so only administrators and roles with a permission on the topic itself may read
// and write them. The same holds for reading the offsets of all groups.
static bool is_shared(const struct broker_access_request *request) {
    return request->action == BROKER_LOOKUP || !request->topic ||
           (!broker_name_is_system(request->topic) && !broker_access_shows_groups(request));
}

static bool is_granted_on_any(json_t *topics, const char *role,
                              const struct broker_access_request *request) {
    for (void *at = json_object_iter(topics); at; at = json_object_iter_next(topics, at)) {
        if (is_granted(json_object_iter_value(at), role, request)) return true;
    }
    return false;
}

static bool allows(const json_t *tenant, const json_t *space, const char *role,
                   const struct broker_access_request *request) {
    const json_t *auth = json_object_get(space, "auth_policies");
    json_t *topics = json_object_get(auth, "destination_auth");
    if (broker_grants_name_administrator(tenant, role)) return true;
    if (request->action == BROKER_CONSUME && !may_subscribe(space, auth, role, request))
        return false;
    if (is_shared(request) && is_granted(json_object_get(auth, "namespace_auth"), role, request))
        return true;
    if (!request->topic)
        return request->accepts_any_topic && is_granted_on_any(topics, role, request);
    return is_granted(member(topics, request->topic->full), role, request) ||
           is_granted(member(topics, partitioned_name(request->topic)), role, request);
}

// Half messages, their checks and their dead letters belong to the producers of the target: a
// verdict publishes there, and its consumers must not see what is not committed.
static bool allows_halves(const json_t *tenant, const json_t *space, const char *role,
                          const struct broker_access_request *request, struct rt_bytes target) {
    struct broker_name name;
    struct broker_access_request asked = {
        .action = request->action, .topic = &name, .uses_wildcards = request->uses_wildcards};
    if (request->action == BROKER_CONSUME) asked.action = BROKER_PRODUCE;
    if (broker_cursor_is_internal(request->subscription)) asked.action = BROKER_MANAGE;
    return !broker_name_parse(target, &name) && allows(tenant, space, role, &asked);
}

bool broker_grants_allow(const json_t *tenant, const json_t *space, const char *role,
                         const struct broker_access_request *request) {
    struct rt_buf target = {0};
    if (request->topic && broker_half_target(request->topic, &target)) {
        bool may = allows_halves(tenant, space, role, request, rt_buf_bytes(&target));
        rt_buf_fini(&target);
        return may;
    }
    struct broker_access_request consuming = *request;
    consuming.action = BROKER_CONSUME;
    if (!allows(tenant, space, role, request)) return false;
    bool creates = request->action == BROKER_PRODUCE && request->subscription.size;
    return !creates || allows(tenant, space, role, &consuming);
}
