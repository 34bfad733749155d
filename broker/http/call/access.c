// Authentication and authorization of requests: identifies the role of the client and decides
// whether it may use the route. operations.h has the permission that each route needs.
#include <string.h>

#include "broker/auth/own_login.h"
#include "broker/auth/owners.h"
#include "broker/http/call/call_limits.h"
#include "broker/http/call/forward.h"
#include "broker/http/call/http_server.h"
#include "broker/http/call/known_rules.h"
#include "broker/names/kafka.h"
#include "broker/names/mirrors.h"
#include "broker/records/partitions.h"
#include "broker/service/identity/logins.h"
#include "runtime/http/http_inner.h"
#include "runtime/http/http_origin.h"
#include "runtime/text/comma_list.h"

static const char *role_for_messages(const struct admin_call *call) {
    const char *role = call->proxy ? call->proxy : call->role;
    return role ? role : "null";
}

// If a proxy forwards the request, it names the client's role in a header, and both roles need the
// permission.
static bool original_role_apply(struct admin_call *call) {
    const struct broker_auth *auth = call->site->auth;
    const char *header = rt_http_header(call->http, "x-original-principal");
    struct rt_bytes original = rt_bytes_of(header ? header : "");
    if (broker_auth_original_fault(auth, call->role, original, true)) return false;
    // Clears the peer's address, since it is a proxy's. A proxy sends this header even when it
    // forwards its client's own credentials.
    if (original.size) call->lists.host = (struct rt_ip){0};
    if (!broker_auth_is_proxy(auth, call->role) || broker_auth_is_websocket(original)) return true;
    call->proxy = call->role;
    call->role = header;
    call->lists = (struct broker_role_lists){.proxy = call->lists.client};
    return true;
}

// Returns NULL if the header is missing, and "" if it is malformed.
static const char *header_decode(struct admin_call *call, const char *name) {
    const char *header = rt_http_header(call->http, name);
    struct rt_buf text = {0};
    if (!header) return NULL;
    if (broker_name_decode(rt_bytes_of(header), &text)) rt_buf_clear(&text);
    const char *decoded = rt_arena_text(call->arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    return decoded;
}

// Switches to the client's role if another broker makes the request for that client. Such a broker
// logs in with its own credentials.
static void client_role_assume(struct admin_call *call) {
    const char *role = header_decode(call, BROKER_CLIENT_ROLE_HEADER);
    if (!role || !admin_is_superuser(call)) return;
    call->role = role;
    call->lists.client = header_decode(call, BROKER_CLIENT_ROLE_LIST_HEADER);
    call->lists.host = broker_host_of(rt_http_header(call->http, BROKER_CLIENT_HOST_HEADER));
}

// REFUSALS with Pulsar's status and text

static const char *policy_name_of(struct admin_call *call) {
    const char *name = rt_http_param(call->http, "policy");
    if (name) return name;
    name = strrchr(call->route->pattern, '/') + 1;
    return *name == ':' ? "ALL" : name;
}

static const char *topic_of(struct admin_call *call) {
    struct broker_name name;
    if (!admin_topic_parse(call, &name)) return admin_namespace(call);
    return rt_arena_text(call->arena, name.full);
}

void admin_deny(struct admin_call *call, enum admin_need need) {
    const struct admin_operation *operation = admin_operation(need);
    const char *does = strcmp(call->route->method, "GET") == 0 ? "READ" : "WRITE";
    switch (operation->subject) {
    case ADMIN_ABOUT_CLUSTER:
        return admin_refuse(call, 401, "This operation requires super-user access");
    case ADMIN_ABOUT_TENANT:
        if (!operation->name)
            return admin_refuse(call, 401,
                                "Don't have permission to administrate resources on this tenant");
        return admin_refuse(call, 401,
                            "Unauthorized to validateTenantOperation for originalPrincipal [%s] "
                            "and clientAppId [%s] about operation [%s] on tenant [%s]",
                            call->proxy ? call->role : "null", role_for_messages(call),
                            operation->name, admin_param(call, "tenant"));
    case ADMIN_ABOUT_NAMESPACE:
        return admin_refuse(call, 403,
                            "Unauthorized to validateNamespaceOperation for operation [%s] on "
                            "namespace [%s]",
                            operation->name, admin_namespace(call));
    case ADMIN_ABOUT_NAMESPACE_POLICY:
        return admin_refuse(call, 403,
                            "Unauthorized to validateNamespacePolicyOperation for operation [%s] "
                            "on namespace [%s] on policy [%s]",
                            does, admin_namespace(call), policy_name_of(call));
    case ADMIN_ABOUT_PACKAGES:
        return admin_refuse(call, 401,
                            "Role %s has not the 'package' permission to do the packages "
                            "operations.",
                            call->role ? call->role : "null");
    case ADMIN_ABOUT_TOPIC:
        return admin_refuse(call, 401,
                            "Unauthorized to validateTopicOperation for operation [%s] on topic "
                            "[%s]",
                            operation->name, topic_of(call));
    case ADMIN_ABOUT_TOPIC_POLICY:
        return admin_refuse(call, 403,
                            "Unauthorized to validateTopicPolicyOperation for operation [%s] on "
                            "topic [%s] on policy [%s]",
                            does, topic_of(call), policy_name_of(call));
    case ADMIN_ABOUT_WEBSOCKET: return admin_refuse(call, 403, "Not authorized");
    }
}

// DECISION

bool admin_is_superuser(const struct admin_call *call) {
    const struct broker_auth *auth = call->site->auth;
    return broker_auth_is_superuser(auth, call->role, call->lists.client) &&
           (!call->proxy || broker_auth_is_superuser(auth, call->proxy, call->lists.proxy));
}

static bool is_listed(const char *roles, const char *role, const char *list) {
    if (rt_comma_list_has(roles, rt_bytes_of(role))) return true;
    for (struct rt_bytes item; broker_role_list_next(&list, &item);) {
        if (rt_comma_list_has(roles, item)) return true;
    }
    return false;
}

bool admin_is_metrics_role(const struct admin_call *call) {
    return call->role &&
           is_listed(call->site->config->metrics_roles, call->role, call->lists.client);
}

// Returns whether the client has a metrics role. A proxy in between needs one, too.
static bool may_monitor(const struct admin_call *call) {
    return admin_is_metrics_role(call) &&
           (!call->proxy ||
            is_listed(call->site->config->metrics_roles, call->proxy, call->lists.proxy) ||
            broker_auth_is_superuser(call->site->auth, call->proxy, call->lists.proxy));
}

// Returns whether the topic's name reveals a group that the client may not see. A RocketMQ group's
// retry and dead letter topics have its name.
static bool topic_reveals_hidden_group(const struct admin_call *call, struct rt_bytes topic) {
    struct broker_name name;
    if (broker_name_parse(topic, &name)) return false;
    struct rt_bytes group = broker_name_base_local(&name);
    if (!rt_bytes_strip(&group, BROKER_GROUP_RETRIES_PREFIX) &&
        !rt_bytes_strip(&group, BROKER_GROUP_LETTERS_PREFIX))
        return false;
    struct rt_arena arena = {0};
    struct rt_buf mirror = {0};
    rt_buf_append(&mirror, rt_bytes_of(broker_mirror_traits(BROKER_MIRRORS_OF_ROCKETMQ)->prefix));
    rt_buf_append(&mirror, broker_kafka_name_of(group, &arena));
    const bool is_hidden = !admin_sees_subscription(call, &name, rt_buf_bytes(&mirror));
    rt_buf_fini(&mirror);
    rt_arena_fini(&arena);
    return is_hidden;
}

bool admin_is_denied(const struct admin_call *call, enum broker_action action,
                     struct rt_bytes topic) {
    const struct broker_authority by = broker_auth_authority(call->site->auth);
    const struct broker_asking client = {.roles = {call->role, call->proxy}, .lists = call->lists};
    return broker_topic_is_denied(&by, client, action, topic) ||
           (action == BROKER_LOOKUP && topic_reveals_hidden_group(call, topic));
}

// Returns false if the access rules cannot be read.
bool admin_sees_subscription(const struct admin_call *call, const struct broker_name *topic,
                             struct rt_bytes subscription) {
    struct broker_access_request access_request;
    if (!broker_group_description_access(topic, subscription, &access_request)) return true;
    const struct broker_authority by = broker_auth_authority(call->site->auth);
    const struct broker_asking asking = {{call->role, call->proxy},
                                         call->lists,
                                         call->tenant_record,
                                         call->space_record,
                                         &access_request};
    return admin_is_superuser(call) || !broker_decide(&by, &asking).err;
}

void admin_subscriptions_filter(const struct admin_call *call, const struct broker_name *topic,
                                json_t *subscriptions) {
    const char *name;
    json_t *value;
    void *next;
    json_object_foreach_safe(subscriptions, next, name, value) {
        if (!admin_sees_subscription(call, topic, rt_bytes_of(name)))
            json_object_del(subscriptions, name);
    }
}

bool admin_rules_are_known(struct admin_call *call, struct rt_bytes topic) {
    const struct broker_authority by = broker_auth_authority(call->site->auth);
    struct broker_name name;
    const struct broker_access_request access_request = {.action = BROKER_LOOKUP, .topic = &name};
    const struct broker_asking client = {.roles = {call->role, call->proxy},
                                         .lists = call->lists,
                                         .access_request = &access_request};
    if (broker_name_parse(topic, &name) ||
        broker_decide_by_rules(&by, &client).verdict != BROKER_RULES_UNKNOWN)
        return true;
    admin_refuse(call, 503, "The rules cannot be read now");
    return false;
}

// Returns the Kafka ACL operation that corresponds to a topic route.
static enum broker_operation operation_of(const struct admin_route *route) {
    if (route->need == ADMIN_CREATE_TOPIC) return BROKER_OP_CREATE;
    if (route->need == ADMIN_DELETE_TOPIC) return BROKER_OP_DELETE;
    const char *last = strrchr(route->pattern, '/');
    bool grows = route->need == ADMIN_TOPIC_POLICY &&
                 (strcmp(last, "/partitions") == 0 || strcmp(last, "/sharedPartitions") == 0);
    return grows ? BROKER_OP_ALTER : BROKER_OP_DEFAULT;
}

static bool changes_all_subscriptions(struct admin_call *call) {
    const enum admin_need need = call->route->need;
    return (need == ADMIN_CLEAR_BACKLOG || need == ADMIN_EXPIRE_MESSAGES) &&
           !(rt_http_param(call->http, "subscription") && admin_subscription(call).size);
}

// Returns whether a lookup names a subscription whose group the client may not see. The right to
// consume includes the right to see the group; the right to look up does not.
static bool looks_up_hidden_subscription(const struct admin_call *call) {
    const struct broker_access_request *access_request = &call->permit->access_request;
    return access_request->action == BROKER_LOOKUP && access_request->topic &&
           !admin_sees_subscription(call, access_request->topic, access_request->subscription);
}

static void on_permission_decided(struct admin_call *call, rt_err err) {
    const struct broker_ruling *ruling = &call->steps.decision.ruling;
    if (err == RT_EACCESS && ruling->rule) {
        struct rt_buf rule = {0};
        broker_rule_print(ruling->of->principal, ruling->rule, &rule);
        call->audit_detail = rt_arena_text(call->arena, rt_buf_bytes(&rule));
        rt_buf_fini(&rule);
    }
    if (err == RT_EACCESS && call->steps.decision.ground == BROKER_BY_CLAIM &&
        changes_all_subscriptions(call))
        return admin_refuse(call, 403,
                            "A group of the namespace belongs to another role. Name one "
                            "subscription, or ask an administrator of the tenant");
    if (err == RT_EACCESS) return admin_deny(call, call->route->need);
    if (err) return admin_refuse_err(call, err, "Tenant does not exist");
    call->tenant_record = json_incref(call->permit->tenant_record);
    call->space_record = json_incref(call->permit->space_record);
    if (looks_up_hidden_subscription(call)) return admin_deny(call, call->route->need);
    call->route->run(call);
}

static void permit_request(struct admin_call *call) {
    struct broker_access_request request = {.action = admin_operation(call->route->need)->action};
    struct broker_name *topic = rt_arena_zero(call->arena, 1, sizeof(*topic));
    const char *tenant = admin_param(call, "tenant");
    const char *space =
        rt_http_param(call->http, "namespace") ? admin_param(call, "namespace") : "";
    if (!admin_path_set(call, "/admin/policies/%s%s%s", tenant, *space ? "/" : "", space)) return;
    // Refuses a slash in the tenant, with which a namespace's record would be read as a tenant's.
    if (strchr(tenant, '/')) return admin_refuse(call, 412, "The path contains an invalid name");
    if (rt_http_param(call->http, "topic") && admin_topic_parse(call, topic)) request.topic = topic;
    if (request.topic) request.query.operation = operation_of(call->route);
    if (rt_http_param(call->http, "subscription")) request.subscription = admin_subscription(call);
    request.changes_all = changes_all_subscriptions(call);
    admin_permit(call, rt_bytes_of(tenant), rt_bytes_of(space), &request, on_permission_decided);
    call->permit = call->steps.permit;
}

// Returns whether a web page could make this request without knowing a token or password: the
// broker requires no login, gives a role to anonymous clients, or accepts the certificate that the
// browser presents by itself.
static bool is_open_to_web_pages(struct admin_call *call) {
    const struct broker_config *config = call->site->config;
    if (!config->authenticates) return true;
    if (!call->role) return false;
    return strcmp(call->role, config->anonymous_role) == 0 || !call->identity.method.size;
}

static bool is_scrape(const struct admin_route *route) {
    return strncmp(route->pattern, "/metrics", 8) == 0;
}

// Returns whether the route is a probe. Probes reveal nothing about tenants, and load balancers
// send them with any Host.
static bool is_probe(const struct admin_route *route) {
    return route->need == ADMIN_ANYBODY && !is_scrape(route) &&
           strncmp(route->pattern, "/console", 8) != 0;
}

// Checks the site that a web page's request comes from. Returns false after refusing the call.
static bool web_page_origin_check(struct admin_call *call) {
    if (!call->site || is_probe(call->route) || !is_open_to_web_pages(call)) return true;
    const struct rt_http_sites sites = {.is_loopback = call->admin->is_loopback,
                                        .own_name = call->admin->host,
                                        .allowed = call->site->config->http_allowed_origins};
    const char *reason = rt_http_site_refusal(call->http, &sites);
    if (reason) admin_refuse(call, 403, "%s; geminga.httpAllowedOrigins lists exceptions", reason);
    return !reason;
}

static void public_route_run(struct admin_call *call) {
    if (web_page_origin_check(call)) call->route->run(call);
}

static void on_client_authenticated(void *owner, rt_err err, const struct broker_identity *identity,
                                    const char *why) {
    struct admin_call *call = owner;
    call->login = NULL;
    if (err && is_scrape(call->route) && !broker_auth_guards_metrics(call->site->auth))
        return public_route_run(call);
    if (err) return admin_refuse(call, err == RT_EACCESS ? 401 : 503, "%s", why);
    call->identity = broker_identity_copy(identity, call->arena);
    call->is_identified = true;
    call->role = call->identity.role;
    call->lists.client = call->identity.role_list;
    call->lists.host = broker_host_of(rt_http_peer(call->http));
    if (!web_page_origin_check(call)) return;
    if (!original_role_apply(call))
        return admin_refuse(call, 401,
                            "Invalid combination of Original principal cannot be empty if the "
                            "request is via proxy.");
    client_role_assume(call);
    if (!admin_call_is_within_limits(call)) return;
    bool is_free = call->route->need == ADMIN_KNOWN || call->route->need == ADMIN_ANYBODY;
    if (is_free || admin_is_superuser(call)) return call->route->run(call);
    if (call->route->need == ADMIN_MONITOR && may_monitor(call)) return call->route->run(call);
    bool has_tenant = rt_http_param(call->http, "tenant") != NULL;
    if (call->route->need == ADMIN_SUPERUSER || !has_tenant)
        return admin_deny(call, ADMIN_SUPERUSER);
    permit_request(call);
}

static void client_authenticate(struct admin_call *call) {
    struct broker_logins *logins = call->site->service->logins;
    struct broker_login login =
        broker_login_of_http(call->http, strncmp(call->route->pattern, "/ws/", 4) == 0);
    struct broker_identity identity;
    struct rt_why why = {{0}};
    login.allows_proxy = true;
    rt_err err = broker_login_try(logins, &login, call->arena, &identity, &why);
    if (err != RT_EAGAIN) return on_client_authenticated(call, err, &identity, why.text);
    if (admin_is_closing(call->admin)) return admin_refuse(call, 503, "The broker is stopping");
    call->login = broker_login_check_start(logins, &login, call, on_client_authenticated);
}

// Returns whether a scrape's credentials are checked. Even if no login is required, its role
// decides whether it sees the names of tenants.
static bool scrape_needs_authentication(struct admin_call *call) {
    const struct broker_config *config = call->site->config;
    const char *certified = rt_http_certified_name(call->http);
    if (!config->authenticates || config->opens_metrics) return false;
    return config->guards_metrics || config->anonymous_role[0] || (certified && certified[0]) ||
           rt_http_header(call->http, "authorization");
}

void admin_access(struct admin_call *call) {
    if (rt_http_is_inner(call->http)) {
        call->role = BROKER_OWN_ROLE;
        return call->route->run(call);
    }
    bool identifies = call->route->need != ADMIN_ANYBODY ||
                      (call->site && is_scrape(call->route) && scrape_needs_authentication(call));
    if (identifies) return client_authenticate(call);
    public_route_run(call);
}
