// What is wrong with the shards, with a namespace, or with one device. A finding has a `kind` for
// programs and a `text` for people.
#include <stdarg.h>

#include "broker/listeners/mqtt/core/endpoints.h"
#include "broker/listeners/mqtt/operating/job.h"
#include "broker/listeners/mqtt/rules/permissions.h"
#include "broker/listeners/mqtt/rules/value.h"
#include "proto/mqtt/names.h"

enum { BEHIND_MS_MAX = 10000, FINDINGS_MAX = 50, FULL_SESSIONS_MAX = 10, NAMED_FILTERS_MAX = 5 };

RT_PRINTF(3, 4)
static void finding_add(json_t *findings, const char *kind, const char *format, ...) {
    va_list args;
    if (json_array_size(findings) == FINDINGS_MAX) return;
    va_start(args, format);
    json_array_append_new(
        findings, json_pack("{s:s,s:o}", "kind", kind, "text", json_vsprintf(format, args)));
    va_end(args);
}

static const char *text_of(const json_t *object, const char *key) {
    return (const char *)mqtt_json_text(object, key).data;
}

// SHARDS AND DATA TOPICS

static void shards_check(json_t *findings, const json_t *answers) {
    size_t failed = 0, first = 0;
    for (size_t i = 0; i < json_array_size(answers); i++) {
        if (json_object_get(json_array_get(answers, i), "failure") && !failed++) first = i;
    }
    if (!failed) return;
    finding_add(findings, "shardUnavailable",
                "%zu of %zu MQTT shards do not serve, so their devices wait and are not counted. "
                "Shard %zu: %s",
                failed, json_array_size(answers), first,
                text_of(json_array_get(answers, first), "failure"));
}

// Returns an object that has the worst state of each partition among the shards.
static json_t *sources_merge(const json_t *answers) {
    json_t *worst = json_object();
    for (size_t i = 0; i < json_array_size(answers); i++) {
        const json_t *sources = json_object_get(json_array_get(answers, i), "sources");
        for (size_t j = 0; j < json_array_size(sources); j++) {
            json_t *source = json_array_get(sources, j);
            const json_t *known = json_object_get(worst, text_of(source, "topic"));
            if (json_object_get(known, "failure")) continue;
            if (json_object_get(source, "failure") ||
                mqtt_json_number(source, "behindMs") >= mqtt_json_number(known, "behindMs"))
                json_object_set(worst, text_of(source, "topic"), source);
        }
    }
    return worst;
}

// Appends the merged states to `list`, unless that is NULL.
static void sources_check(json_t *findings, const json_t *answers, json_t *list) {
    json_t *worst = sources_merge(answers), *source;
    const char *topic;
    json_object_foreach(worst, topic, source) {
        json_int_t behind_ms = mqtt_json_number(source, "behindMs");
        if (list) json_array_append(list, source);
        if (json_object_get(source, "failure"))
            finding_add(findings, "topicUnreadable", "MQTT's data topic %s cannot be read: %s",
                        topic, text_of(source, "failure"));
        else if (behind_ms > BEHIND_MS_MAX)
            finding_add(findings, "topicBehind",
                        "An MQTT shard has not reached the end of %s for %" JSON_INTEGER_FORMAT
                        " seconds.",
                        topic, behind_ms / 1000);
    }
    json_decref(worst);
}

static void blocked_topics_check(json_t *findings, const json_t *answers) {
    json_t *blocked = json_object(), *why;
    const char *topic;
    for (size_t i = 0; i < json_array_size(answers); i++)
        json_object_update(blocked, json_object_get(json_array_get(answers, i), "blocked"));
    json_object_foreach(blocked, topic, why) {
        finding_add(findings, "topicBlocked", "Messages of MQTT's devices wait for %s: %s", topic,
                    text_of(blocked, topic));
    }
    json_decref(blocked);
}

static void full_session_add(json_t *findings, const json_t *session) {
    bool is_connected = json_is_true(json_object_get(session, "connected"));
    finding_add(findings, is_connected ? "sessionFull" : "offlineSessionFull",
                "MQTT session '%s' of %s is full at %" JSON_INTEGER_FORMAT
                " messages, and can lose them. %s",
                text_of(session, "clientId"), text_of(session, "namespace"),
                mqtt_json_number(session, "waiting"),
                is_connected ? "Its device is connected, but too slow."
                             : "Its device is offline. End the session if it is gone.");
}

static void full_sessions_check(json_t *findings, const json_t *answers) {
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(answers); i++) {
        const json_t *full = json_object_get(json_array_get(answers, i), "full");
        for (size_t j = 0; j < json_array_size(full) && count < FULL_SESSIONS_MAX; j++, count++)
            full_session_add(findings, json_array_get(full, j));
    }
}

static void total_set_from_shard_answers(json_t *result, const char *key, const json_t *answers) {
    json_int_t sum = 0;
    for (size_t i = 0; i < json_array_size(answers); i++)
        sum += mqtt_json_number(json_array_get(answers, i), key);
    json_object_set_new(result, key, json_integer(sum));
}

static json_t *totals_of(const json_t *answers) {
    json_t *result = json_object();
    total_set_from_shard_answers(result, "sessions", answers);
    total_set_from_shard_answers(result, "connected", answers);
    total_set_from_shard_answers(result, "subscriptions", answers);
    total_set_from_shard_answers(result, "inboxMessages", answers);
    return result;
}

static json_t *namespaces_json(const struct mqtt_endpoints *endpoints) {
    json_t *spaces = json_array();
    for (size_t i = 0; i < endpoints->count; i++) {
        const char *space = endpoints->items[i].space;
        if (!rt_json_has_text(spaces, space)) json_array_append_new(spaces, json_string(space));
    }
    return spaces;
}

static void shards_report(struct mqtt_job *job) {
    json_t *result = totals_of(job->answers), *findings = json_array(), *shard;
    size_t i;
    shards_check(findings, job->answers);
    sources_check(findings, job->answers, NULL);
    blocked_topics_check(findings, job->answers);
    full_sessions_check(findings, job->answers);
    json_array_foreach(job->answers, i, shard) {
        json_object_del(shard, "sources");
        json_object_del(shard, "blocked");
        json_object_del(shard, "full");
        json_object_set_new(shard, "shard", json_integer((json_int_t)i));
    }
    json_object_set_new(result, "namespaces", namespaces_json(job->server->endpoints));
    json_object_set_new(result, "findings", findings);
    json_object_set(result, "shards", job->answers);
    mqtt_job_answer(job, result);
}

void mqtt_job_list_shards(struct mqtt_job *job) {
    mqtt_job_ask_all_shards(job, "shard", shards_report);
}

// A NAMESPACE

static void rule_suspension_check(json_t *findings, const struct mqtt_rules *rules,
                                  const struct mqtt_rule *rule) {
    if (!rule->is_suspended || !rule->is_foreign) return;
    finding_add(findings, "ruleSuspended",
                "Rule %td is suspended: the role that set the rules has no permission on %s any "
                "more. Grant it, or set the rules again.",
                rule - rules->document.rules + 1, (const char *)rule->topic.full.data);
}

static void stats_report(struct mqtt_job *job) {
    const struct mqtt_rules *rules = job->watch.rules;
    json_t *result = totals_of(job->answers), *findings = json_array(), *sources = json_array();
    total_set_from_shard_answers(result, "retained", job->answers);
    shards_check(findings, job->answers);
    if (rules->document.has_patterns && !rules->snapshot.authorizes)
        finding_add(
            findings, "permissionsIgnored",
            "The permission patterns have no effect, because authorizationEnabled is false.");
    for (size_t i = 0; i < rules->document.rule_count; i++)
        rule_suspension_check(findings, rules, &rules->document.rules[i]);
    sources_check(findings, job->answers, sources);
    blocked_topics_check(findings, job->answers);
    full_sessions_check(findings, job->answers);
    json_object_set_new(result, "dataTopics", sources);
    json_object_set_new(result, "findings", findings);
    mqtt_job_answer(job, result);
}

static void stats_gather(struct mqtt_job *job) {
    mqtt_job_ask_all_shards(job, "totals", stats_report);
}

void mqtt_job_get_stats(struct mqtt_job *job) {
    mqtt_job_read_rules(job, stats_gather);
}

// A DEVICE

static const struct advice {
    const char *kind, *text;
} state_advice[] =
    {
        {"unclaimed", "The server that has the device's connection has not reached its shard yet."},
        {"notAcknowledging",
         "The device has not acknowledged its messages in flight. While they fill its window, it "
         "is sent no more."},
        {"notReading", "The device does not read from its connection."},
        {"subscribing", "A SUBSCRIBE of the device waits for the data topics."},
        {"waitingForStorage",
         "The next message is being stored or read. If this lasts, look at the bookies."},
        {0},
},
  drop_advice[] = {
      {"inboxFull", "its inbox was full"},
      {"slow", "they had QoS 0 and it read or acknowledged too slowly"},
      {"expired", "they had expired"},
      {"tooLarge", "they were above its maximum packet size"},
      {"denied", "it was not permitted to receive them"},
      {0},
};

static void offline_finding_add(json_t *findings, const json_t *subscriptions) {
    const size_t count = json_array_size(subscriptions);
    size_t keeping = 0;
    for (size_t i = 0; i < count; i++)
        keeping += mqtt_json_number(json_array_get(subscriptions, i), "qos") > 0;
    finding_add(findings, "offline", "The device is not connected.%s",
                !count     ? ""
                : !keeping ? " It has subscribed with QoS 0, so no message waits for it."
                : keeping < count
                    ? " Messages with QoS 1 and 2 wait for it, except for its subscriptions with "
                      "QoS 0."
                    : " Messages with QoS 1 and 2 wait for it; messages with QoS 0 do not.");
}

static void filter_mismatch_finding_add(json_t *findings, const json_t *others) {
    struct rt_buf filters = {0};
    for (size_t i = 0; i < json_array_size(others) && i < NAMED_FILTERS_MAX; i++)
        rt_buf_print(&filters, "%s '%s'", i ? "," : " It has",
                     text_of(json_array_get(others, i), "filter"));
    if (filters.size)
        rt_buf_print(&filters, json_array_size(others) > NAMED_FILTERS_MAX ? " and more." : ".");
    finding_add(findings, "noMatch", "No subscription of the session matches the topic.%.*s",
                (int)filters.size, filters.size ? (const char *)filters.data : "");
    rt_buf_fini(&filters);
}

static void session_check(json_t *findings, const json_t *session) {
    if (strcmp(text_of(session, "state"), "offline") == 0)
        offline_finding_add(findings, json_object_get(session, "subscriptions"));
    for (const struct advice *advice = state_advice; advice->kind; advice++) {
        if (strcmp(text_of(session, "state"), advice->kind) == 0)
            finding_add(findings, advice->kind, "%s", advice->text);
    }
    if (!mqtt_json_number(session, "subscriptionCount"))
        finding_add(findings, "noSubscription", "The session has no subscription.");
    else if (!json_array_size(json_object_get(session, "subscriptions")))
        filter_mismatch_finding_add(findings, json_object_get(session, "otherSubscriptions"));
    for (const struct advice *advice = drop_advice; advice->kind; advice++) {
        json_int_t count = mqtt_json_number(json_object_get(session, "dropped"), advice->kind);
        if (count)
            finding_add(findings, advice->kind,
                        "Messages that the device did not get because %s: %" JSON_INTEGER_FORMAT
                        ".",
                        advice->text, count);
    }
}

// Checks the rule that covers all names of a filter or name, if there is one.
static void filter_mapping_rule_check(json_t *findings, const struct mqtt_rules *rules,
                                      const char *filter) {
    const struct mqtt_rule *rule = rules->document.rules;
    struct rt_bytes group, inner;
    if (!proto_mqtt_filter_split(rt_bytes_of(filter), &group, &inner)) return;
    while (rule->filter.size && !proto_mqtt_filters_overlap(rule->filter, inner)) rule++;
    if (!rule->filter.size || !proto_mqtt_filter_covers(rule->filter, inner)) return;
    rule_suspension_check(findings, rules, rule);
    if (!rule->is_read)
        finding_add(findings, "toPulsarOnly",
                    "Rule %td has the direction to-pulsar, so no device gets the messages of '%s'.",
                    rule - rules->document.rules + 1, filter);
}

// Checks a filter without wildcards as a delivery, since subscribing may be allowed even though
// receiving that name is denied.
static rt_err filter_permission(const struct mqtt_rules *rules, const struct mqtt_actor *actor,
                                struct rt_bytes filter) {
    const struct mqtt_message message = {.topic = filter, .published_ms = UINT64_MAX};
    if (proto_mqtt_has_wildcard(filter) || mqtt_name_is_reserved(filter))
        return mqtt_check_subscribe(rules, actor, filter);
    return mqtt_check_delivery(rules, actor, &message);
}

static void refusal_finding_add(json_t *findings, const char *kind,
                                const struct broker_ruling *ruling, const char *action,
                                const char *name) {
    struct rt_buf text = {0};
    rt_buf_print(&text, "The device is not permitted to %s '%s'.", action, name);
    if (ruling->verdict == BROKER_RULES_DENY && ruling->rule) {
        rt_buf_print(&text, " This rule denies it: ");
        broker_rule_print(ruling->of->principal, ruling->rule, &text);
    }
    finding_add(findings, kind, "%.*s", (int)text.size, (const char *)text.data);
    rt_buf_fini(&text);
}

// `actor` is NULL if the device's role is not known.
static void filter_check(json_t *findings, const struct mqtt_rules *rules,
                         const struct mqtt_actor *actor, const char *filter) {
    filter_mapping_rule_check(findings, rules, filter);
    if (!actor) return;
    actor->access_cache->ruling = (struct broker_ruling){.verdict = BROKER_RULES_SILENT};
    if (filter_permission(rules, actor, rt_bytes_of(filter)) == RT_EACCESS)
        refusal_finding_add(findings, "notPermitted", &actor->access_cache->ruling, "receive",
                            filter);
}

// Logins are checked before a shard hears of the device, so only the log knows of a refused one.
static void no_session_finding_add(json_t *findings, const struct mqtt_actor *actor,
                                   rt_err refusal) {
    finding_add(
        findings, "noSession", "The namespace has no session with this client id.%s%s",
        !actor    ? " Give the device's role to check its permissions."
        : refusal ? ""
                  : " Its role may connect.",
        refusal == RT_EACCESS
            ? ""
            : " If its login has failed, the server's log has 'refused a connection' with "
              "the reason and the client id. Otherwise it has not connected, or its session "
              "has ended.");
}

static void explanation_report(struct mqtt_job *job) {
    const struct mqtt_rules *rules = job->watch.rules;
    const json_t *answer = json_array_get(job->answers, 0);
    json_t *session = json_object_get(answer, "session"), *findings = json_array();
    const json_t *subscriptions = json_object_get(session, "subscriptions");
    const char *topic = text_of(job->query, "topic");
    const struct rt_bytes given_role = mqtt_json_text(job->query, "role");
    struct broker_access_cache access_cache = {.is_absent = true};
    const struct mqtt_actor device = {.client = mqtt_json_text(job->query, "clientId"),
                                      .role =
                                          session ? mqtt_json_text(session, "role") : given_role,
                                      .role_list = mqtt_json_text(answer, "roleList"),
                                      .access_cache = &access_cache};
    const struct mqtt_actor *actor = session || given_role.size ? &device : NULL;
    const rt_err refusal = actor ? mqtt_check_connect(rules, actor) : RT_OK;
    if (session)
        session_check(findings, session);
    else
        no_session_finding_add(findings, actor, refusal);
    if (given_role.size && !rt_bytes_equal(given_role, device.role))
        finding_add(findings, "otherRole",
                    "The session belongs to another role. End it, or the device is refused.");
    if (refusal == RT_EACCESS)
        refusal_finding_add(findings, "mayNotConnect", &access_cache.ruling,
                            "connect with the client id", text_of(job->query, "clientId"));
    if (*topic) filter_check(findings, rules, actor, topic);
    for (size_t i = 0; !*topic && i < json_array_size(subscriptions); i++)
        filter_check(findings, rules, actor, text_of(json_array_get(subscriptions, i), "filter"));
    sources_check(findings, job->answers, NULL);
    const uint8_t *data_topic =
        *topic ? mqtt_document_rule(&rules->document, rt_bytes_of(topic))->topic.full.data : NULL;
    mqtt_job_answer(job, json_pack("{s:o,s:s*,s:O*}", "findings", findings, "dataTopic",
                                   (const char *)data_topic, "session", session));
}

static void explanation_gather(struct mqtt_job *job) {
    mqtt_job_ask_session(job, "session", explanation_report);
}

void mqtt_job_explain(struct mqtt_job *job) {
    const struct rt_bytes topic = mqtt_json_text(job->query, "topic");
    if (topic.size && !proto_mqtt_name_is_valid(topic))
        return mqtt_job_refuse(job, BROKER_MANAGE_MALFORMED,
                               "topic must be an MQTT topic without wildcards");
    mqtt_job_read_rules(job, explanation_gather);
}
