// The table of kinds, and the kinds that are neither policies nor AMQP's.
#include <inttypes.h>
#include <string.h>

#include "broker/auth/rules/rules.h"
#include "broker/auth/user.h"
#include "broker/features/queues/shared/queue_settings.h"
#include "broker/http/call/call.h"
#include "broker/listeners/kafka/topics/config_table.h"
#include "broker/names/staging_topics.h"
#include "broker/names/user_input.h"
#include "broker/records/partitions.h"
#include "cli/apply/apply.h"
#include "cli/users/users.h"
#include "runtime/machine.h"
#include "runtime/text/comma_list.h"

const struct apply_kind *const apply_kinds[] = {
    &apply_user,         &apply_tenant,          &apply_limit,
    &apply_space,        &apply_space_policy,    &apply_space_property,
    &apply_space_grant,  &apply_rules,           &apply_topic,
    &apply_topic_policy, &apply_topic_property,  &apply_topic_grant,
    &apply_exchange,     &apply_queue,           &apply_binding,
    &apply_amqp_policy,  &apply_operator_policy, NULL};

#define OBJECT(rows) {.kind = BROKER_VALUE_OBJECT, .members = (rows)}

// Returns the path of the item's parent, `middle`, and the item's name.
static const char *path_below(struct apply *run, const struct apply_item *item,
                              const char *middle) {
    return rt_arena_print(&run->arena, "%s/%s%s", apply_item_path(run, item->parent), middle,
                          users_encode(&run->arena, item->name));
}

// Returns the body of the stage's request for this method and path. Adds the request if it is
// missing.
static json_t *stage_request_body_ensure(struct apply *run, enum apply_stage stage,
                                         const struct apply_item *item, const char *method,
                                         const char *path) {
    struct apply_requests *requests = &run->stages[stage];
    const struct apply_request *request = apply_request_find(run, requests, method, path);
    if (!request) request = apply_request_add(run, requests, item, method, path, json_object());
    return request->body;
}

// USERS

static const struct broker_value_member user_members[] = {
    {"superuser", &broker_value_bool, "false"},
    {"tags", &broker_value_texts, "[]"},
    {"passwordFile", &broker_value_text, NULL},
    {"passwordEnv", &broker_value_text, NULL},
    {0}};
static const struct broker_value_shape user_shape = OBJECT(user_members);

bool apply_is_superuser(const struct apply *run, const struct apply_item *user) {
    return json_is_true(json_object_get(user->value, "superuser")) ||
           rt_comma_list_has(run->superuser_roles, rt_bytes_of(user->name));
}

static rt_err user_check(struct apply *run, const struct apply_item *item, struct rt_why *why) {
    const char *fault = item->twin ? NULL : broker_user_name_fault(rt_bytes_of(item->name));
    (void)run;
    return fault ? rt_why_set(why, RT_EINVAL, "%s", fault) : RT_OK;
}

// Adds a user edit. Edits per request are limited, since the broker hashes a request's passwords
// serially. The last stage uses a single request, since the caller may lose its rights with it.
static void user_edit_add(struct apply *run, enum apply_stage stage, json_t *edit) {
    enum { EDITS_MAX = 100, LAST_EDITS_MAX = 10000 };
    struct apply_requests *requests = &run->stages[stage];
    struct apply_request *request = apply_request_find(run, requests, "POST", "users");
    const size_t most = stage == APPLY_USERS ? EDITS_MAX : LAST_EDITS_MAX;
    if (!request || json_array_size(request->body) == most)
        request = apply_request_add(run, requests, NULL, "POST", "users", json_array());
    json_array_append_new(request->body, edit);
}

json_t *apply_user_edit(const struct apply_item *item) {
    json_t *edit = json_pack("{s:s, s:s*}", "name", item->name, "password",
                             item->has_new_password ? item->password : NULL);
    json_object_update(edit, item->value);
    return edit;
}

static void user_set(struct apply *run, const struct apply_item *item) {
    const bool may_be_caller = item->twin && apply_is_superuser(run, item->twin);
    user_edit_add(run, may_be_caller ? APPLY_USER_REMOVALS : APPLY_USERS, apply_user_edit(item));
}

static void user_remove(struct apply *run, const struct apply_item *item) {
    user_edit_add(run, APPLY_USER_REMOVALS,
                  json_pack("{s:s, s:s}", "name", item->name, "action", "remove"));
}

const struct apply_kind apply_user = {"user",
                                      "users",
                                      .shape = &user_shape,
                                      .keeps_members = true,
                                      .check = user_check,
                                      .set = user_set,
                                      .remove = user_remove};

// TENANTS AND THEIR LIMITS

static const struct broker_value_member tenant_members[] = {
    {"adminRoles", &broker_value_texts, "[]"}, {"allowedClusters", &broker_value_texts, NULL}, {0}};
static const struct broker_value_shape tenant_shape = OBJECT(tenant_members);

static void tenant_normalize(struct apply *run, struct apply_item *item) {
    if (!json_object_get(item->value, "allowedClusters"))
        json_object_set_new(item->value, "allowedClusters", json_pack("[s]", run->cluster_name));
}

rt_err apply_clusters_check(const struct apply *run, const json_t *names, struct rt_why *why) {
    if (!json_array_size(names)) return rt_why_set(why, RT_EINVAL, "it needs at least one cluster");
    for (size_t i = 0; run->clusters && i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        if (!rt_json_has_text(run->clusters, name))
            return rt_why_set(why, RT_EINVAL, "the cluster '%s' does not exist", name);
    }
    return RT_OK;
}

static rt_err name_check(const char *name, struct rt_why *why) {
    if (admin_name_is_valid(name) && strcmp(name, ".") != 0 && strcmp(name, "..") != 0)
        return RT_OK;
    return rt_why_set(why, RT_EINVAL, "its name may only have letters, digits and -=:._");
}

rt_err apply_path_name_check(struct apply *run, const struct apply_item *item, struct rt_why *why) {
    const char *slash = strchr(item->name, '/');
    const char *tenant = item->kind == &apply_space ? apply_tenant_of(run, item) : item->name;
    if (strcmp(tenant, APPLY_OWN_TENANT) == 0)
        return rt_why_set(why, RT_EINVAL, "the tenant " APPLY_OWN_TENANT " belongs to the brokers");
    if (item->kind == &apply_space && !slash)
        return rt_why_set(why, RT_EINVAL, "its name must be TENANT/NAMESPACE");
    const rt_err err = name_check(tenant, why);
    return err || item->kind != &apply_space ? err : name_check(slash + 1, why);
}

static rt_err tenant_check(struct apply *run, const struct apply_item *item, struct rt_why *why) {
    const json_t *roles = json_object_get(item->value, "adminRoles");
    for (size_t i = 0; i < json_array_size(roles); i++) {
        const struct rt_bytes role = rt_bytes_of(json_string_value(json_array_get(roles, i)));
        if (!role.size) return rt_why_set(why, RT_EINVAL, "a role cannot be empty");
        if (broker_typed_name_check("A role of adminRoles", role, why)) return RT_EINVAL;
    }
    return apply_clusters_check(run, json_object_get(item->value, "allowedClusters"), why);
}

static void tenant_set(struct apply *run, const struct apply_item *item) {
    apply_request_add(run, &run->stages[APPLY_TENANTS], item, item->twin ? "POST" : "PUT",
                      apply_item_path(run, item), json_incref(item->value));
}

static void tenant_remove(struct apply *run, const struct apply_item *item) {
    apply_request_add(run, &run->stages[APPLY_TENANT_REMOVALS], item, "DELETE",
                      apply_item_path(run, item), NULL);
}

const struct apply_kind apply_tenant = {"tenant",
                                        "tenants",
                                        .shape = &tenant_shape,
                                        .keeps_members = true,
                                        .normalize = tenant_normalize,
                                        .check = tenant_check,
                                        .set = tenant_set,
                                        .remove = tenant_remove};

static const struct broker_value_shape *limit_shape(const struct apply_node *node,
                                                    struct apply_mistake *mistake) {
    static const char *const names[] = {"topics", "connections", "storedBytes"};
    enum { COUNT = sizeof(names) / sizeof(names[0]) };
    for (size_t i = 0; i < COUNT; i++) {
        if (strcmp(names[i], node->key) == 0) return &broker_value_limit;
    }
    apply_key_refuse(node, names, COUNT, mistake);
    return NULL;
}

static void limit_normalize(struct apply *run, struct apply_item *item) {
    (void)run;
    item->is_hidden = json_integer_value(item->value) < 0;
}

static void limit_put(struct apply *run, const struct apply_item *item) {
    const char *path = rt_arena_print(&run->arena, "%s/limits", apply_item_path(run, item->parent));
    json_object_set_new(stage_request_body_ensure(run, APPLY_SPACES, item, "POST", path),
                        item->name, item->line ? json_incref(item->value) : json_integer(-1));
}

const struct apply_kind apply_limit = {"limit",
                                       "limits",
                                       &apply_tenant,
                                       &broker_value_limit,
                                       .shape_of = limit_shape,
                                       .normalize = limit_normalize,
                                       .set = limit_put,
                                       .remove = limit_put};

// NAMESPACES

static const struct broker_value_member no_members[] = {{0}};
static const struct broker_value_shape space_shape = OBJECT(no_members);

static rt_err namespace_check(struct apply *run, const struct apply_item *item,
                              struct rt_why *why) {
    const char *name = apply_tenant_of(run, item);
    if (json_is_true(json_object_get(run->tenants, name)) ||
        apply_item_find(run, &run->file, &apply_tenant, NULL, name))
        return RT_OK;
    return rt_why_set(why, RT_EINVAL, "its tenant is neither in the file nor in the cluster");
}

static void namespace_set(struct apply *run, const struct apply_item *item) {
    apply_request_add(run, &run->stages[APPLY_SPACES], item, "PUT", apply_item_path(run, item),
                      NULL);
}

static void space_remove(struct apply *run, const struct apply_item *item) {
    apply_request_add(run, &run->stages[APPLY_SPACE_REMOVALS], item, "DELETE",
                      apply_item_path(run, item), NULL);
}

const struct apply_kind apply_space = {"namespace",
                                       "namespaces",
                                       .shape = &space_shape,
                                       .keeps_members = true,
                                       .check = namespace_check,
                                       .set = namespace_set,
                                       .remove = space_remove};

// TOPICS

static const char *const protocols[] = {"kafka", "rocketmq", NULL};
static const struct broker_value_shape protocol_shape = {BROKER_VALUE_TEXT, .choices = protocols};
static const struct broker_value_member topic_members[] = {
    {"partitions", &broker_value_count, "0"}, {"protocol", &protocol_shape, NULL}, {0}};
static const struct broker_value_shape topic_shape = OBJECT(topic_members);

static rt_err topic_name(struct apply *run, const struct apply_item *topic,
                         struct broker_name *name) {
    const char *full =
        rt_arena_print(&run->arena, "persistent://%s/%s", topic->parent->name, topic->name);
    return broker_name_parse(rt_bytes_of(full), name);
}

static json_int_t partitions_of(const struct apply_item *topic) {
    return json_integer_value(json_object_get(topic->value, "partitions"));
}

static rt_err topic_check(struct apply *run, const struct apply_item *item, struct rt_why *why) {
    const long long count = partitions_of(item), old = item->twin ? partitions_of(item->twin) : 0;
    const char *protocol = rt_json_text_of(item->value, "protocol");
    struct broker_name name;
    if (topic_name(run, item, &name) || strchr(item->name, '/') || name.partition >= 0 ||
        strcmp(item->name, ".") == 0 || strcmp(item->name, "..") == 0)
        return rt_why_set(why, RT_EINVAL,
                          "the name is invalid, has a slash, or is that of a partition");
    if (broker_name_is_system(&name) || broker_half_role_of(&name, NULL) != BROKER_HALF_NONE)
        return rt_why_set(why, RT_EINVAL, "the brokers make topics of this name themselves");
    if (count > BROKER_PARTITIONS_MAX)
        return rt_why_set(why, RT_EINVAL, "a topic has at most %d partitions",
                          BROKER_PARTITIONS_MAX);
    if (item->twin && !old && count)
        return rt_why_set(why, RT_EINVAL, "it exists without partitions, and cannot get any");
    if (count < old)
        return rt_why_set(why, RT_EINVAL, "it has %lld partitions, and cannot lose any", old);
    if (item->twin && strcmp(protocol, rt_json_text_of(item->twin->value, "protocol")) != 0)
        return rt_why_set(why, RT_EINVAL, "it exists, and its protocol cannot change");
    return RT_OK;
}

// Returns a new topic's first properties. The nonce's prefix selects the protocol's defaults, such
// as Kafka's retention.
static json_t *topic_initial_properties(struct apply *run, const struct apply_item *topic) {
    const char *protocol = rt_json_text_of(topic->value, "protocol");
    const bool is_of_kafka = strcmp(protocol, "kafka") == 0;
    uint64_t nonce = 0;
    if (!protocol[0]) return json_object();
    rt_machine_entropy(run->session.machine, &nonce, sizeof(nonce));
    return json_pack(
        "{s:o}", BROKER_LOG_NONCE,
        json_sprintf("%s%016" PRIx64,
                     is_of_kafka ? BROKER_LOG_NONCE_OF_TIMESTAMPS : BROKER_LOG_NONCE_OF_ROCKETMQ,
                     nonce));
}

static const char *topic_path(struct apply *run, const struct apply_item *topic) {
    return rt_arena_print(&run->arena, "%s%s", apply_item_path(run, topic),
                          partitions_of(topic) ? "/partitions" : "");
}

static void topic_set(struct apply *run, const struct apply_item *item) {
    const json_int_t count = partitions_of(item);
    json_t *body = item->twin ? json_integer(count) : topic_initial_properties(run, item);
    if (count && !item->twin)
        body = json_pack("{s:I, s:o}", "partitions", count, "properties", body);
    apply_request_add(run, &run->stages[APPLY_TOPICS], item, item->twin ? "POST" : "PUT",
                      topic_path(run, item), body);
}

static void topic_remove(struct apply *run, const struct apply_item *item) {
    const char *path = run->flags.deletes_messages
                           ? topic_path(run, item)
                           : rt_arena_print(&run->arena, "%s/ifEmpty", apply_item_path(run, item));
    apply_request_add(run, &run->stages[APPLY_TOPIC_REMOVALS], item, "DELETE", path, NULL);
}

const struct apply_kind apply_topic = {"topic",
                                       "topics",
                                       &apply_space,
                                       &topic_shape,
                                       .keeps_members = true,
                                       .holds_data = true,
                                       .is_topic = true,
                                       .check = topic_check,
                                       .set = topic_set,
                                       .remove = topic_remove};

// PROPERTIES

// The admin API stores Kafka's configs unchecked, and an invalid one has no effect.
static rt_err config_check(const struct apply_item *item, struct rt_why *why) {
    const char *prefix =
        item->kind == &apply_topic_property ? BROKER_LOG_CONFIG_PREFIX : BROKER_LOG_DEFAULT_PREFIX;
    if (strncmp(item->name, prefix, strlen(prefix)) != 0 ||
        strcmp(item->name, BROKER_LOG_SOURCE_RETENTION) == 0 ||
        strcmp(item->name + strlen(prefix), "replication.factor") == 0)
        return RT_OK;
    const struct kafka_config_change change = {rt_bytes_of(item->name + strlen(prefix)),
                                               rt_bytes_of(json_string_value(item->value)),
                                               KAFKA_CONFIG_SET};
    json_t *patch = json_object();
    const rt_err err = kafka_configs_patch(NULL, NULL, &change, 1, patch, why);
    json_decref(patch);
    return err;
}

static rt_err property_check(struct apply *run, const struct apply_item *item, struct rt_why *why) {
    const bool is_of_topic = item->kind == &apply_topic_property;
    const struct apply_item *space = is_of_topic ? item->parent->parent : item->parent;
    struct broker_name owner = {.tenant = rt_bytes_of(apply_tenant_of(run, space)),
                                .space = rt_bytes_of(strchr(space->name, '/') + 1)};
    if (is_of_topic &&
        (strncmp(item->name, "geminga.", 8) == 0 || strcmp(item->name, "pulsar.topic.epoch") == 0 ||
         strcmp(item->name, BROKER_SHADOW_SOURCE) == 0))
        return rt_why_set(why, RT_EINVAL, "only the broker sets it");
    json_t *pair = apply_json_keep(run, json_pack("{s:O}", item->name, item->value));
    rt_err err = is_of_topic ? topic_name(run, item->parent, &owner) : RT_OK;
    if (!err) err = broker_queue_properties_check(&owner, pair, BROKER_QUEUE_OF_TOPICS, why);
    return err ? err : config_check(item, why);
}

static const char *properties_path(struct apply *run, const struct apply_item *item) {
    return rt_arena_print(&run->arena, "%s/properties", apply_item_path(run, item->parent));
}

static void namespace_property_set(struct apply *run, const struct apply_item *item) {
    json_object_set(stage_request_body_ensure(run, APPLY_SPACE_SETTINGS, item, "PUT",
                                              properties_path(run, item)),
                    item->name, item->value);
}

// Runs after the namespace gets its new settings, and before settings of topics are removed.
static void namespace_property_remove(struct apply *run, const struct apply_item *item) {
    apply_request_add(run, &run->stages[APPLY_TOPICS], item, "DELETE",
                      path_below(run, item, "property/"), NULL);
}

const struct apply_kind apply_space_property = {"property",
                                                "properties",
                                                &apply_space,
                                                &broker_value_text,
                                                .check = property_check,
                                                .set = namespace_property_set,
                                                .remove = namespace_property_remove};

// For a new topic, the property goes into the request that creates the topic.
static void topic_property_set(struct apply *run, const struct apply_item *item) {
    const struct apply_item *topic = item->parent;
    json_t *body = topic->twin ? stage_request_body_ensure(run, APPLY_OLD_TOPIC_SETTINGS, item,
                                                           "PUT", properties_path(run, item))
                               : stage_request_body_ensure(run, APPLY_TOPICS, topic, "PUT",
                                                           topic_path(run, topic));
    if (!topic->twin && partitions_of(topic)) body = json_object_get(body, "properties");
    json_object_set(body, item->name, item->value);
}

// The configs of a topic change in one request, since a mix of old and new ones could delete
// messages.
static void topic_property_remove(struct apply *run, const struct apply_item *item) {
    const char *path = properties_path(run, item);
    const bool has_sets =
        apply_request_find(run, &run->stages[APPLY_OLD_TOPIC_SETTINGS], "PUT", path) != NULL;
    const enum apply_stage stage = has_sets ? APPLY_OLD_TOPIC_SETTINGS : APPLY_TOPIC_SETTINGS;
    if (rt_bytes_starts_with(rt_bytes_of(item->name), RT_BYTES_LITERAL(BROKER_LOG_CONFIG_PREFIX)) ||
        rt_bytes_starts_with(rt_bytes_of(item->name), RT_BYTES_LITERAL("queue.")))
        json_object_set_new(stage_request_body_ensure(run, stage, item, "PUT", path), item->name,
                            json_null());
    else
        apply_request_add(run, &run->stages[APPLY_TOPIC_SETTINGS], item, "DELETE",
                          path_below(run, item, "properties?key="), NULL);
}

const struct apply_kind apply_topic_property = {"property",
                                                "properties",
                                                &apply_topic,
                                                &broker_value_text,
                                                .check = property_check,
                                                .set = topic_property_set,
                                                .remove = topic_property_remove};

// GRANTS

static rt_err grant_check(struct apply *run, const struct apply_item *item, struct rt_why *why) {
    (void)run;
    return broker_typed_name_check("The role", rt_bytes_of(item->name), why);
}

static void grant_put(struct apply *run, const struct apply_item *item) {
    apply_request_add(run, &run->stages[APPLY_TOPIC_SETTINGS], item, item->line ? "POST" : "DELETE",
                      path_below(run, item, "permissions/"),
                      item->line ? json_incref(item->value) : NULL);
}

const struct apply_kind apply_space_grant = {
    "grant",          "grants",           &apply_space, &broker_value_actions, .check = grant_check,
    .set = grant_put, .remove = grant_put};
const struct apply_kind apply_topic_grant = {
    "grant",          "grants",           &apply_topic, &broker_value_actions, .check = grant_check,
    .set = grant_put, .remove = grant_put};

// RULES. An item has all rules of one principal.

#define TEXT(name) {(name), &broker_value_text, NULL}
static const struct broker_value_member acl_members[] = {TEXT("permission"),
                                                         TEXT("operation"),
                                                         TEXT("resourceType"),
                                                         TEXT("patternType"),
                                                         TEXT("name"),
                                                         TEXT("host"),
                                                         {0}},
                                        permission_members[] = {TEXT("exchange"),
                                                                TEXT("configure"),
                                                                TEXT("write"),
                                                                TEXT("read"),
                                                                {0}},
                                        line_members[] = {TEXT("access"), TEXT("topic"), {0}};
static const struct broker_value_shape acls = {BROKER_VALUE_LIST, .members = acl_members},
                                       permissions = {BROKER_VALUE_LIST,
                                                      .members = permission_members},
                                       lines = {BROKER_VALUE_LIST, .members = line_members};
static const struct broker_value_member rules_members[] = {
    {"kafka", &acls, NULL}, {"rabbitmq", &permissions, NULL}, {"mosquitto", &lines, NULL}, {0}};
static const struct broker_value_shape rules_shape = OBJECT(rules_members);

// Parses the item's rules. Adds them to `stored`, if given, in the form that the broker stores.
static rt_err rules_parse(struct apply *run, const struct apply_item *item, json_t *stored,
                          struct rt_why *why) {
    struct broker_rules *rules = NULL;
    const rt_err err =
        broker_rules_parse(rt_bytes_of(item->name), item->value, &run->arena, &rules, why);
    if (err) return err;
    for (size_t kind = 0; stored && kind < BROKER_RULE_KINDS; kind++) {
        for (size_t i = 0; i < rules->of[kind].count; i++)
            broker_rules_add(stored, &rules->of[kind].items[i]);
    }
    broker_rules_release(rules);
    return RT_OK;
}

static void rules_normalize(struct apply *run, struct apply_item *item) {
    json_t *stored = apply_json_keep(run, json_object());
    struct rt_why why = {{0}};
    if (rules_parse(run, item, stored, &why)) return;  // The check reports it.
    item->value = stored;
    item->is_hidden = !json_object_size(stored);
    apply_list_sort(run, json_object_get(stored, "kafka"));
    apply_list_sort(run, json_object_get(stored, "rabbitmq"));
}

static rt_err rules_check(struct apply *run, const struct apply_item *item, struct rt_why *why) {
    return rules_parse(run, item, NULL, why);
}

json_t *apply_rules_edit(const struct apply_item *item) {
    return json_pack("{s:s, s:[sss], s:O*}", "principal", item->name, "clear", "kafka", "rabbitmq",
                     "mosquitto", "add", item->line ? item->value : NULL);
}

// The stages are chosen so that denials are added before the grants that they limit, and removed
// after them.
static void rules_put(struct apply *run, const struct apply_item *item) {
    const char *path = rt_arena_print(&run->arena, "%s/rules", apply_item_path(run, item->parent));
    apply_request_add(run, &run->stages[item->line ? APPLY_SPACE_SETTINGS : APPLY_UNBINDING], item,
                      "POST", path, json_pack("[o]", apply_rules_edit(item)));
}

const struct apply_kind apply_rules = {"rules",
                                       "rules",
                                       &apply_space,
                                       &rules_shape,
                                       .keeps_members = true,
                                       .has_own_parser = true,
                                       .normalize = rules_normalize,
                                       .check = rules_check,
                                       .set = rules_put,
                                       .remove = rules_put};
