#include "broker/auth/admission.h"

#include <string.h>

#include "broker/config/config.h"
#include "broker/names/user_input.h"

rt_err broker_rules_check_enabled(const struct broker_config *config, struct rt_why *why) {
    if (config->authorizes) return RT_OK;
    return rt_why_set(why, RT_EUNSUPPORTED,
                      "Authorization is not enabled, so this would have no effect: every client "
                      "may do everything. To enable authorization, %s",
                      config->authenticates ? "remove authorizationEnabled=false"
                                            : "set authenticationEnabled=true");
}

rt_err broker_grants_check_enabled(const struct broker_config *config, struct rt_why *why) {
    return config->authenticates ? broker_rules_check_enabled(config, why) : RT_OK;
}

// RULES

static bool is_text(struct rt_bytes bytes, const char *text) {
    return rt_bytes_equal(bytes, rt_bytes_of(text));
}

// Returns whether the broker ever checks the ACL's operation for its kind of resource.
static bool is_operation_checked(const struct broker_acl *acl) {
#define OP(name) (1U << BROKER_OP_##name)
    static const unsigned asked[BROKER_ON_USER + 1] = {
        [BROKER_ON_TOPIC] = OP(READ) | OP(WRITE) | OP(CREATE) | OP(DELETE) | OP(ALTER) |
                            OP(DESCRIBE) | OP(DESCRIBE_CONFIGS) | OP(ALTER_CONFIGS),
        [BROKER_ON_GROUP] =
            OP(READ) | OP(DELETE) | OP(DESCRIBE) | OP(DESCRIBE_CONFIGS) | OP(ALTER_CONFIGS),
        [BROKER_ON_CLUSTER] = OP(CREATE) | OP(DELETE) | OP(ALTER) | OP(DESCRIBE) |
                              OP(CLUSTER_ACTION) | OP(DESCRIBE_CONFIGS) | OP(ALTER_CONFIGS) |
                              OP(IDEMPOTENT_WRITE),
        [BROKER_ON_TRANSACTIONAL_ID] = OP(WRITE) | OP(DESCRIBE) | OP(TWO_PHASE_COMMIT),
        [BROKER_ON_DELEGATION_TOKEN] = OP(DESCRIBE),
        [BROKER_ON_USER] = OP(CREATE_TOKENS) | OP(DESCRIBE_TOKENS)};
    return (asked[acl->resource] | OP(ALL)) & 1U << acl->operation;
#undef OP
}

static rt_err acl_check_matchable(const struct broker_acl *acl, struct rt_why *why) {
    struct rt_ip address;
    rt_err err = broker_typed_name_check("The name of the resource", acl->name, why);
    if (err) return err;
    if (memchr(acl->name.data, '*', acl->name.size) && (acl->is_prefixed || acl->name.size > 1))
        return rt_why_set(why, RT_EINVAL,
                          "* stands for all names only as a whole literal name; for the names "
                          "with one beginning, give that prefix without *");
    if (acl->resource == BROKER_ON_TOPIC && memchr(acl->name.data, '/', acl->name.size))
        return rt_why_set(why, RT_EINVAL,
                          "An ACL belongs to a namespace, and names a topic without "
                          "persistent://TENANT/NAMESPACE/");
    if (!is_text(acl->host, "*") &&
        !(rt_ip_parse(acl->host, &address) && broker_host_is_known(&address)))
        return rt_why_set(why, RT_EINVAL,
                          "The host of an ACL is * or one IP address; a host name or a network "
                          "matches no client");
    if (is_operation_checked(acl)) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "No request needs the operation %s on a %s",
                      broker_operation_name(acl->operation), broker_resource_name(acl->resource));
}

static rt_err optional_name_check(const char *what, struct rt_bytes text, struct rt_why *why) {
    return text.size ? broker_typed_name_check(what, text, why) : RT_OK;
}

static rt_err permission_check_matchable(const struct broker_rabbitmq_permission *permission,
                                         struct rt_why *why) {
    rt_err err = optional_name_check("The exchange", permission->exchange, why);
    if (!err) err = optional_name_check("The pattern 'configure'", permission->configure, why);
    if (!err) err = optional_name_check("The pattern 'write'", permission->write, why);
    return err ? err : optional_name_check("The pattern 'read'", permission->read, why);
}

rt_err broker_rule_check_matchable(struct rt_bytes principal, const struct broker_rule *rule,
                                   struct rt_why *why) {
    if (!rt_bytes_starts_with(principal, RT_BYTES_LITERAL(BROKER_PRINCIPAL_PREFIX)))
        return rt_why_set(why, RT_EINVAL,
                          "A principal has the form User:NAME; another type matches no client");
    rt_err err = broker_typed_name_check(
        "The user's name", rt_bytes_skip(principal, strlen(BROKER_PRINCIPAL_PREFIX)), why);
    if (err) return err;
    if (rule->kind == BROKER_RULE_KAFKA) return acl_check_matchable(&rule->acl, why);
    if (rule->kind == BROKER_RULE_RABBITMQ)
        return permission_check_matchable(&rule->permission, why);
    return optional_name_check("The topic", rule->line.topic, why);
}

static bool permits_everything(const struct broker_rule *rule) {
    const struct broker_rabbitmq_permission *permission = &rule->permission;
    return rule->kind == BROKER_RULE_RABBITMQ && is_text(permission->configure, ".*") &&
           is_text(permission->write, ".*") && is_text(permission->read, ".*");
}

rt_err broker_rules_admit(const struct broker_config *config, const struct broker_rules *rules,
                          struct rt_why *why) {
    rt_err err = RT_OK;
    for (size_t kind = 0; kind < BROKER_RULE_KINDS; kind++) {
        for (size_t i = 0; !err && i < rules->of[kind].count; i++) {
            const struct broker_rule *rule = &rules->of[kind].items[i];
            err = permits_everything(rule) ? broker_grants_check_enabled(config, why)
                                           : broker_rules_check_enabled(config, why);
            if (!err) err = broker_rule_check_matchable(rt_bytes_of(rules->principal), rule, why);
        }
    }
    return err;
}

// GRANTS

static rt_err grant_validate(const struct broker_config *config, const char *what, const char *name,
                             struct rt_why *why) {
    rt_err err = broker_grants_check_enabled(config, why);
    return err ? err : broker_typed_name_check(what, rt_bytes_of(name ? name : ""), why);
}

// Validates `roles`, which maps roles to their actions. Only a trailing * is treated as a wildcard,
// because a certificate's name may begin with *.
static rt_err granted_roles_validate(const struct broker_config *config, json_t *roles,
                                     struct rt_why *why) {
    for (void *at = json_object_iter(roles); at; at = json_object_iter_next(roles, at)) {
        const char *role = json_object_iter_key(at);
        rt_err err = grant_validate(config, "The role", role, why);
        if (err) return err;
        if (config->authorizes && !config->authorizes_wildcards && role[strlen(role) - 1] == '*')
            return rt_why_set(why, RT_EINVAL,
                              "A role with * needs authorizationAllowWildcardsMatching=true");
    }
    return RT_OK;
}

rt_err broker_grants_admit_new(const struct broker_config *config, const json_t *grants,
                               struct rt_why *why) {
    const char *name;
    json_t *roles;
    rt_err err = granted_roles_validate(config, json_object_get(grants, "namespace_auth"), why);
    json_object_foreach(json_object_get(grants, "destination_auth"), name, roles) {
        if (!err) err = broker_typed_name_check("The topic", rt_bytes_of(name), why);
        if (!err) err = granted_roles_validate(config, roles, why);
    }
    json_object_foreach(json_object_get(grants, "subscription_auth_roles"), name, roles) {
        for (size_t i = 0; !err && i < json_array_size(roles); i++) {
            err = grant_validate(config, "The role", json_string_value(json_array_get(roles, i)),
                                 why);
            if (!err) err = broker_typed_name_check("The subscription", rt_bytes_of(name), why);
        }
    }
    return err;
}
