// Policies of namespaces and topics, from the brokers' own table. A policy has the name of its
// route in the admin API.
#include <string.h>

#include "broker/catalog/policies/policies.h"
#include "broker/service/manage/policy_rules.h"
#include "cli/apply/apply.h"
#include "cli/shared/pulsar_run.h"

enum { POST = BROKER_POLICY_POST, PUT = BROKER_POLICY_PUT, DELETE = BROKER_POLICY_DELETE };
enum { ROWS_MAX = 64 };
static const char pause_policy[] = "dispatcherPauseOnAckStatePersistent";

struct row {
    const char *name, *path;
    const char *quota_kind;  // NULL: it is no backlog quota
    const char *member;      // of the record
    unsigned methods;
    const struct broker_policy *policy;
    const char *refusal;  // why a file cannot have it; NULL: it can
};

// THE ROWS

static const char *unsupported_policy_reason(const struct broker_policy *policy, const char *path) {
    if (policy->concerns == BROKER_POLICY_OFFLOAD_PLACE) return "it may hold credentials";
    if (policy->concerns == BROKER_POLICY_GROUP) return "files have no resource groups";
    return strcmp(path, "shadowTopics") == 0 ? "files have no shadow topics" : NULL;
}

static size_t policy_table_build(const struct apply_kind *kind, struct row rows[ROWS_MAX]) {
    const struct broker_policy *policy;
    size_t count = 0;
    for (size_t i = 0; (policy = broker_policy_at(i)) && count + 2 <= ROWS_MAX; i++) {
        const struct broker_policy_form *form =
            kind == &apply_space_policy ? &policy->namespace : &policy->topic;
        // A namespace's quotas and replication have separate routes, named like those of a topic.
        const bool is_apart = !form->path && form->member;
        const struct broker_policy_form *route = is_apart ? &policy->topic : form;
        const char *refusal = route->path ? unsupported_policy_reason(policy, route->path) : NULL;
        if (!route->path || (!(route->methods & (POST | PUT)) && !refusal) ||
            policy->value == &broker_value_text_map)
            continue;
        rows[count] = (struct row){route->path,    route->path, NULL,   form->member,
                                   route->methods, policy,      refusal};
        if (is_apart && policy->concerns == BROKER_POLICY_CLUSTERS) rows[count].methods = POST;
        if (policy->value == &broker_value_quota) {
            rows[count + 1] = rows[count];
            rows[count++].quota_kind = "destination_storage";
            rows[count].name = "backlogAgeQuota";
            rows[count].quota_kind = "message_age";
        }
        count++;
    }
    return count;
}

// Returns a zeroed row if there is none.
static struct row policy_find(const struct apply_kind *kind, const char *name) {
    struct row rows[ROWS_MAX];
    const size_t count = policy_table_build(kind, rows);
    for (size_t i = 0; i < count; i++) {
        if (strcmp(rows[i].name, name) == 0) return rows[i];
    }
    return (struct row){0};
}

static const struct broker_value_shape *shape_find(const struct apply_kind *kind,
                                                   const struct apply_node *node,
                                                   struct apply_mistake *mistake) {
    const struct row found = policy_find(kind, node->key);
    if (found.policy && !found.refusal) return found.policy->value;
    if (found.refusal) {
        apply_mistake_record(mistake, node->line, "set '%s' with 'geminga admin', since %s",
                             node->key, found.refusal);
        return NULL;
    }
    struct row rows[ROWS_MAX];
    const char *names[ROWS_MAX];
    const size_t count = policy_table_build(kind, rows);
    for (size_t i = 0; i < count; i++) names[i] = rows[i].name;
    apply_key_refuse(node, names, count, mistake);
    return NULL;
}

static const struct broker_value_shape *namespace_shape(const struct apply_node *node,
                                                        struct apply_mistake *mistake) {
    return shape_find(&apply_space_policy, node, mistake);
}

static const struct broker_value_shape *topic_shape(const struct apply_node *node,
                                                    struct apply_mistake *mistake) {
    return shape_find(&apply_topic_policy, node, mistake);
}

// VALUES

// Returns the value that means "policy not set", or NULL.
static json_t *unset_policy_value(struct apply *run, const struct apply_item *item) {
    const struct row row = policy_find(item->kind, item->name);
    const char *text = row.policy->unset;
    if (item->kind == &apply_space_policy && row.policy->concerns == BROKER_POLICY_CLUSTERS)
        return apply_json_keep(run, json_pack("[s]", run->cluster_name));
    // On a topic, `false` is an override and not "unset", unless the route can only switch the
    // policy on.
    if (item->kind == &apply_topic_policy && strcmp(row.name, pause_policy) != 0 &&
        row.policy->value->kind != BROKER_VALUE_LIST)
        text = NULL;
    return text ? apply_json_keep(run, json_loads(text, JSON_DECODE_ANY, NULL)) : NULL;
}

// `limit` is the old name of `limitSize`.
static void policy_normalize(struct apply *run, struct apply_item *item) {
    if (policy_find(item->kind, item->name).quota_kind) {
        json_t *size = json_object_get(item->value, "limitSize");
        if (!size) size = json_object_get(item->value, "limit");
        if (size) json_object_set(item->value, "limitSize", size);
        if (json_integer_value(size) == -1) json_object_del(item->value, "limitSize");
        json_object_del(item->value, "limit");
    }
    item->is_hidden = json_equal(item->value, unset_policy_value(run, item));
}

static const json_t *stored_value(struct apply *run, const struct row *row, bool is_of_space,
                                  const json_t *record) {
    if (row->member) {
        const json_t *value = json_object_get(record, row->member);
        if (row->quota_kind) return json_object_get(value, row->quota_kind);
        return is_of_space && row->policy->is_by_cluster ? json_object_get(value, run->cluster_name)
                                                         : value;
    }
    json_t *all = apply_json_keep(run, json_object());
    for (const struct broker_policy_part *part = broker_delay_parts; part->name; part++) {
        json_t *value = json_object_get(record, part->member);
        if (value && !json_is_null(value)) json_object_set(all, part->name, value);
    }
    return json_object_size(all) ? all : NULL;
}

void apply_policies_parse(struct apply *run, const struct apply_item *owner, const json_t *record) {
    const bool is_of_space = owner->kind == &apply_space;
    const struct apply_kind *kind = is_of_space ? &apply_space_policy : &apply_topic_policy;
    struct row rows[ROWS_MAX];
    const size_t count = record ? policy_table_build(kind, rows) : 0;
    for (const struct row *row = rows; row < rows + count; row++) {
        const json_t *value = stored_value(run, row, is_of_space, record);
        if (!value || json_is_null(value)) continue;
        if (!row->refusal)
            apply_cluster_item_add(run, kind, owner, row->name, value);
        else if (run->flags.exports && (json_object_size(value) || json_string_length(value)))
            pulsar_complain("apply", "note: %s of %s is left out, since %s", row->name,
                            apply_item_title(run, owner), row->refusal);
    }
}

// CHECKS AND REQUESTS

// Returns the value that policy `name` of the item's namespace or topic has after the run, or NULL.
static const json_t *policy_value_after_run(struct apply *run, const struct apply_item *item,
                                            const char *name) {
    const struct apply_item *found =
        apply_item_find(run, &run->file, item->kind, item->parent, name);
    if (!found && !run->flags.prunes)
        found = apply_item_find(run, &run->cluster, item->kind, item->parent, name);
    return found ? found->value : NULL;
}

static rt_err policy_check(struct apply *run, const struct apply_item *item, struct rt_why *why) {
    const struct broker_policy *policy = policy_find(item->kind, item->name).policy;
    if (policy->number == BROKER_POLICY_32_BITS && json_integer_value(item->value) > INT32_MAX)
        return rt_why_set(why, RT_EINVAL, "it may be at most %d", INT32_MAX);
    if (policy->concerns == BROKER_POLICY_CLUSTERS ||
        policy->concerns == BROKER_POLICY_ALLOWED_CLUSTERS)
        return apply_clusters_check(run, item->value, why);
    if (policy->value != &broker_value_retention && policy->value != &broker_value_quota)
        return RT_OK;
    json_t *quotas =
        apply_json_keep(run, json_pack("{s:O*}", "destination_storage",
                                       policy_value_after_run(run, item, "backlogQuota")));
    if (broker_retention_fits(policy_value_after_run(run, item, "retention"), quotas)) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "the size of retention must exceed that of backlogQuota");
}

static void policy_request_add(struct apply *run, const struct apply_item *item, json_t *value) {
    const struct row row = policy_find(item->kind, item->name);
    const bool is_of_space = item->kind == &apply_space_policy;
    const char *path =
        rt_arena_print(&run->arena, "%s/%s", apply_item_path(run, item->parent), row.path);
    enum apply_stage stage = is_of_space ? APPLY_SPACE_SETTINGS : APPLY_TOPIC_SETTINGS;
    if (!is_of_space && value && item->parent->twin) stage = APPLY_OLD_TOPIC_SETTINGS;
    if (row.quota_kind)
        path = rt_arena_print(&run->arena, "%s?backlogQuotaType=%s", path, row.quota_kind);
    if (value && !is_of_space && strcmp(row.name, "messageTTL") == 0)
        path = rt_arena_print(&run->arena, "%s?messageTTL=%s", path, apply_value_text(run, value));
    const char *method = row.methods & POST ? "POST" : "PUT";
    apply_request_add(run, &run->stages[stage], item, value ? method : "DELETE", path,
                      json_incref(value));
}

static void policy_remove(struct apply *run, const struct apply_item *item) {
    const bool has_route = policy_find(item->kind, item->name).methods & DELETE;
    policy_request_add(run, item, has_route ? NULL : unset_policy_value(run, item));
}

static void policy_set(struct apply *run, const struct apply_item *item) {
    if (item->is_hidden) return policy_remove(run, item);
    policy_request_add(run, item, item->value);
}

const struct apply_kind apply_space_policy = {"policy",
                                              "policies",
                                              &apply_space,
                                              .shape_of = namespace_shape,
                                              .normalize = policy_normalize,
                                              .check = policy_check,
                                              .set = policy_set,
                                              .remove = policy_remove};
const struct apply_kind apply_topic_policy = {"policy",
                                              "policies",
                                              &apply_topic,
                                              .shape_of = topic_shape,
                                              .normalize = policy_normalize,
                                              .check = policy_check,
                                              .set = policy_set,
                                              .remove = policy_remove};
