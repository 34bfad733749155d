// Shows, sets and removes the rules and the permission patterns of a namespace.
#include "broker/config/config.h"
#include "broker/listeners/mqtt/operating/job.h"
#include "broker/listeners/mqtt/rules/value.h"
#include "broker/names/user_input.h"
#include "broker/service/definitions/definitions.h"
#include "broker/service/identity/further.h"
#include "broker/service/manage/table_edits.h"
#include "runtime/machine.h"

// SHOWING

static void rules_answer(struct mqtt_job *job) {
    json_t *rules = json_object_get(job->watch.rules->snapshot.document, "rules");
    mqtt_job_answer(job, rules ? json_incref(rules) : json_array());
}

void mqtt_job_get_rules(struct mqtt_job *job) {
    mqtt_job_read_rules(job, rules_answer);
}

static void permissions_answer(struct mqtt_job *job) {
    const json_t *document = job->watch.rules->snapshot.document;
    mqtt_job_answer(job, json_incref(json_object_get(document, "permissions")));
}

void mqtt_job_get_permissions(struct mqtt_job *job) {
    mqtt_job_read_rules(job, permissions_answer);
}

// FORMER RULES. The end positions of their topics are read after the change is stored, so that they
// cover every earlier message. The change stands even if that read fails.

static void former_rules_trim(const struct mqtt_job *job, json_t *document) {
    size_t count = mqtt_former_rules_trim(document, job->space, BROKER_DOCUMENT_BYTES_MAX);
    if (count)
        rt_log_info("mqtt", "forgets the oldest former rules namespace=%s count=%zu",
                    job->call->space, count);
}

static rt_err former_rules_set_topic_ends(struct broker_document_edit *edit, json_t *document,
                                          struct rt_why *why) {
    const struct mqtt_job *job = rt_container_of(edit, struct mqtt_job, edit);
    (void)why;
    mqtt_former_rules_set_ends(document, job->replaced, job->search.ends);
    former_rules_trim(job, document);
    return RT_OK;
}

// Replies once all shards follow the new rules, since producers of other protocols may use them as
// soon as the operator has the reply.
static void change_finish(struct mqtt_job *job) {
    struct mqtt_document document;
    bool has_rules = json_is_array(json_object_get(job->result, "rules"));
    if (mqtt_document_parse(has_rules ? job->result : NULL, job->space, &job->arena, &document,
                            NULL))
        return mqtt_job_answer(job, NULL);
    mqtt_job_answer_when_shards_caught_up(job, mqtt_document_digest(&document));
}

static void on_topic_ends_stored(struct broker_document_edit *edit, enum broker_manage_error error,
                                 const char *why) {
    struct mqtt_job *job = rt_container_of(edit, struct mqtt_job, edit);
    if (error)
        rt_log_warn("mqtt", "former rules apply by publish time namespace=%s why=%s",
                    job->call->space, why);
    change_finish(job);
}

static void on_topic_ends_found(struct mqtt_ends_search *search) {
    struct mqtt_job *job = rt_container_of(search, struct mqtt_job, search);
    job->edit = (struct broker_document_edit){.change = former_rules_set_topic_ends,
                                              .done = on_topic_ends_stored};
    broker_document_edit_start(&job->edit, job->server->service, MQTT_DOCUMENT_NAME,
                               job->call->space);
}

static void topic_ends_find(struct mqtt_job *job) {
    struct mqtt_document *former = rt_arena_zero(&job->arena, 1, sizeof(*former));
    if (!job->replaced || mqtt_document_parse(job->replaced, job->space, &job->arena, former, NULL))
        return mqtt_job_answer(job, NULL);
    mqtt_ends_search_start(&job->search, job->server->service, former, on_topic_ends_found);
}

static void replaced_rules_save_as_former(struct mqtt_job *job, json_t *document) {
    const json_t *stored = json_object_get(document, "rules");
    const json_t *wanted = json_object_get(job->result, "rules");
    bool are_empty = !json_array_size(stored) && !json_array_size(wanted);
    if (!wanted || are_empty || json_equal(stored, wanted)) return;
    uint64_t now_ms = rt_machine_wall_ns(rt_loop_machine(job->server->loop)) / RT_NS_PER_MS;
    json_decref(job->replaced);
    job->replaced = mqtt_former_rules_add(document, now_ms);
}

// STORING. `result` has the members that change; null removes one.

static rt_err document_fields_change(struct broker_document_edit *edit, json_t *document,
                                     struct rt_why *why) {
    struct mqtt_job *job = rt_container_of(edit, struct mqtt_job, edit);
    const char *key;
    json_t *value;
    (void)why;
    replaced_rules_save_as_former(job, document);
    json_object_foreach(job->result, key, value) {
        if (json_is_null(value))
            json_object_del(document, key);
        else
            json_object_set(document, key, value);
    }
    former_rules_trim(job, document);
    return RT_OK;
}

static void on_document_stored(struct broker_document_edit *edit, enum broker_manage_error error,
                               const char *why) {
    struct mqtt_job *job = rt_container_of(edit, struct mqtt_job, edit);
    if (error) return mqtt_job_refuse(job, error, "%s", why);
    rt_log_info("mqtt", "changed a namespace namespace=%s operation=%s", job->call->space,
                job->call->operation);
    bool has_rules = json_object_get(job->result, "rules") != NULL;
    broker_definitions_notify(job->server->service, job->space,
                              has_rules ? MQTT_RULES_KIND : MQTT_PERMISSIONS_KIND,
                              has_rules ? "rules" : "permissions", true);
    topic_ends_find(job);
}

static void document_fields_store(struct mqtt_job *job) {
    job->edit =
        (struct broker_document_edit){.change = document_fields_change, .done = on_document_stored};
    broker_document_edit_start(&job->edit, job->server->service, MQTT_DOCUMENT_NAME,
                               job->call->space);
}

void mqtt_job_store_document_fields(struct mqtt_job *job, json_t *members) {
    struct mqtt_document document;
    struct rt_why why = {{0}};
    job->result = members;
    bool removes = json_is_null(json_object_get(members, "rules")) ||
                   json_is_null(json_object_get(members, "permissions"));
    if (!removes && mqtt_document_parse(members, job->space, &job->arena, &document, &why))
        return mqtt_job_refuse(job, BROKER_MANAGE_MALFORMED, "%s", why.text);
    document_fields_store(job);
}

// Makes the body the new value of a member. Returns false after refusing the job.
static bool body_parse(struct mqtt_job *job, const char *key, struct mqtt_document *document) {
    struct rt_why why = {{0}};
    job->result = json_pack("{s:O?}", key, job->call->body);
    if (!mqtt_document_parse(job->result, job->space, &job->arena, document, &why)) return true;
    mqtt_job_refuse(job, BROKER_MANAGE_MALFORMED, "%s", why.text);
    return false;
}

static rt_err filters_check(const struct mqtt_filter_list *list, struct rt_why *why) {
    rt_err err = RT_OK;
    for (size_t i = 0; !err && i < list->count; i++)
        err = broker_typed_name_check("a filter", list->filters[i].text, why);
    return err;
}

static rt_err permission_patterns_check(const struct broker_config *config,
                                        const struct mqtt_document *document, struct rt_why *why) {
    for (size_t i = 0; i < document->pattern_count; i++) {
        const struct mqtt_pattern *pattern = &document->patterns[i];
        rt_err err = broker_typed_name_check("'role'", pattern->role.text, why);
        if (!err) err = broker_typed_name_check("'clientId'", pattern->client.text, why);
        if (!err) err = filters_check(&pattern->publish, why);
        if (!err) err = filters_check(&pattern->subscribe, why);
        if (!err) err = filters_check(&pattern->deny, why);
        if (err) return rt_why_prefix(why, err, "pattern %zu", i + 1);
    }
    return document->has_patterns ? broker_rules_check_enabled(config, why) : RT_OK;
}

void mqtt_job_set_permissions(struct mqtt_job *job) {
    struct mqtt_document document;
    struct rt_why why = {{0}};
    if (!body_parse(job, "permissions", &document)) return;
    if (permission_patterns_check(job->server->config, &document, &why))
        return mqtt_job_refuse(job, BROKER_MANAGE_INVALID, "%s", why.text);
    document_fields_store(job);
}

void mqtt_job_remove_permissions(struct mqtt_job *job) {
    job->result = json_pack("{s:n}", "permissions");
    document_fields_store(job);
}

void mqtt_job_remove_rules(struct mqtt_job *job) {
    job->result = json_pack("{s:n,s:n}", "rules", "rulesSetBy");
    document_fields_store(job);
}

// SETTING RULES. Shards use the topics with the broker's rights, so the caller's rights on topics
// of other tenants are checked first.

struct rules_check {
    struct mqtt_document document;
    size_t index;  // of the rule that is being checked
};

static void rules_check_continue(struct mqtt_job *job);

static void on_rule_permission_checked(struct broker_permission *permission, rt_err err) {
    struct mqtt_job *job = rt_container_of(permission, struct mqtt_job, permission);
    struct rules_check *check = job->state;
    const struct mqtt_rule *rule = &check->document.rules[check->index++];
    const struct broker_access consuming = mqtt_rule_access(rule, BROKER_CONSUME);
    const bool lacks_produce = err && rule->is_written;
    if (!err && rule->is_read)
        err = broker_permission_decide_further(permission, job->call->principal, &consuming);
    if (err && err != RT_EACCESS && err != RT_ENOTFOUND)
        return mqtt_job_refuse(job, BROKER_MANAGE_UNAVAILABLE, "%s", broker_no_metadata);
    if (!err) return rules_check_continue(job);
    mqtt_job_refuse(job, BROKER_MANAGE_FORBIDDEN,
                    "rule %zu: your role needs the permission to %s on %s", check->index,
                    lacks_produce ? "produce" : "consume", (const char *)rule->topic.full.data);
}

static void rules_check_continue(struct mqtt_job *job) {
    struct rules_check *check = job->state;
    for (; check->index < check->document.rule_count; check->index++) {
        const struct mqtt_rule *rule = &check->document.rules[check->index];
        const struct broker_access access =
            mqtt_rule_access(rule, rule->is_written ? BROKER_PRODUCE : BROKER_CONSUME);
        if (rule->is_foreign)
            return broker_permission_check(&job->permission, job->call->principal, &access,
                                           on_rule_permission_checked);
    }
    document_fields_store(job);
}

void mqtt_job_set_rules(struct mqtt_job *job) {
    const struct broker_principal *principal = job->call->principal;
    struct rules_check *check = job->state = rt_arena_zero(&job->arena, 1, sizeof(*check));
    if (!body_parse(job, "rules", &check->document)) return;
    json_t *setter = json_pack("{s:o*,s:o}", "role", json_string(principal->role), "roleList",
                               rt_json_text(broker_role_list_bytes(principal->lists.client)));
    json_object_set_new(job->result, "rulesSetBy", setter);
    rules_check_continue(job);
}
