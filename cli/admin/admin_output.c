// Answers that pulsar-admin does not print as JSON. tests/interop/admin_answers.py compares them.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/names/topic.h"
#include "cli/admin/admin_special.h"
#include "cli/shared/pulsar_run.h"
#include "runtime/terminal.h"

// MAPS: one member a line, with Java's text of its value

static void java_style_print(const json_t *value) {
    const json_t *item;
    size_t i = 0;
    if (json_is_string(value)) {
        rt_terminal_print_inline(stdout, rt_bytes_of(json_string_value(value)));
    } else if (json_is_array(value)) {
        printf("[");
        json_array_foreach(value, i, item) {
            if (i) printf(", ");
            java_style_print(item);
        }
        printf("]");
    } else if (json_is_object(value)) {
        const char *key;
        printf("[");
        json_object_foreach((json_t *)value, key, item) {
            if (i++) printf(" ");
            rt_terminal_print_inline(stdout, rt_bytes_of(key));
            printf("=");
            java_style_print(item);
        }
        printf("]");
    } else {
        json_dumpf(value, stdout, JSON_ENCODE_ANY | JSON_COMPACT);
    }
}

static void map_show(const json_t *value) {
    const char *key;
    const json_t *item;
    json_object_foreach((json_t *)value, key, item) {
        rt_terminal_print_inline(stdout, rt_bytes_of(key));
        printf("    ");
        java_style_print(item);
        printf("\n");
    }
}

static void quotas_show(const json_t *value) {
    const char *key;
    const json_t *item;
    json_object_foreach((json_t *)value, key, item) {
        json_int_t size = json_integer_value(json_object_get(item, "limitSize"));
        json_int_t time = json_integer_value(json_object_get(item, "limitTime"));
        printf("%s    BacklogQuotaImpl(limit=%" JSON_INTEGER_FORMAT
               ", limitSize=%" JSON_INTEGER_FORMAT ", limitTime=%" JSON_INTEGER_FORMAT
               ", policy=%s)\n",
               key, size, size, time, json_string_value(json_object_get(item, "policy")));
    }
}

// SINGLE VALUES

static void json_show(const json_t *value) {
    if (!json_is_string(value)) return admin_value_print(value);
    json_dumpf(value, stdout, JSON_ENCODE_ANY);
    printf("\n");
}

static void nothing_show(const json_t *value) {
    (void)value;
}

static void lag_minutes_show(const json_t *value) {
    if (!json_is_integer(value)) return (void)puts("Unset");
    printf("%" JSON_INTEGER_FORMAT " minute(s)\n", json_integer_value(value) / 60000);
}

static void text_show(const json_t *value) {
    json_dumpf(value, stdout, JSON_ENCODE_ANY | JSON_COMPACT);
    printf("\n");
}

static void termination_id_show(const json_t *value) {
    printf("Topic successfully terminated at %" JSON_INTEGER_FORMAT ":%" JSON_INTEGER_FORMAT
           ":%" JSON_INTEGER_FORMAT "\n",
           json_integer_value(json_object_get(value, "ledgerId")),
           json_integer_value(json_object_get(value, "entryId")),
           json_integer_value(json_object_get(value, "partitionIndex")));
}

static void compatibility_strategy_show(const json_t *value) {
    const char *text = json_string_value(value);
    if (!text) return admin_value_print(value);
    if (strcmp(text, "AlwaysCompatible") == 0) text = "NONE";
    for (; *text; text++) putchar(*text >= 'a' && *text <= 'z' ? *text - 'a' + 'A' : *text);
    printf("\n");
}

static void broker_url_show(const json_t *value) {
    puts(json_string_value(json_object_get(value, "brokerUrl")));
}

static void schema_show(const json_t *value) {
    json_t *properties = json_object_get(value, "properties");
    json_t *all = json_pack(
        "{s:O, s:{s:O, s:O, s:O, s:O}}", "version", json_object_get(value, "version"), "schemaInfo",
        "schema", json_object_get(value, "data"), "type", json_object_get(value, "type"),
        "timestamp", json_object_get(value, "timestamp"), "properties", properties);
    json_dumpf(all ? all : value, stdout, JSON_INDENT(2));
    printf("\n");
    json_decref(all);
}

static const struct {
    const char *group, *name;
    void (*show)(const json_t *value);
} forms[] = {
    {"clusters", "list-failure-domains", map_show},
    {"topics", "permissions", map_show},
    {"namespaces", "permissions", map_show},
    {"namespaces", "subscription-permission", map_show},
    {"topics", "get-replicated-subscription-status", map_show},
    {"topics", "get-replication-clusters", json_show},
    {"topics", "terminate", termination_id_show},
    {"namespaces", "get-schema-autoupdate-strategy", compatibility_strategy_show},
    {"schemas", "delete", nothing_show},
    {"topics", "get-properties", map_show},
    {"brokers", "get-all-dynamic-config", map_show},
    {"brokers", "get-runtime-config", map_show},
    {"brokers", "namespaces", map_show},
    {"namespaces", "get-backlog-quotas", quotas_show},
    {"topicPolicies", "get-backlog-quota", quotas_show},
    {"namespaces", "get-subscription-auth-mode", json_show},
    {"topicPolicies", "get-subscription-types-enabled", json_show},
    {"namespaces", "get-subscription-types-enabled", json_show},
    {"namespaces", "get-offload-deletion-lag", lag_minutes_show},
    {"topics", "get-subscription-properties", text_show},
    {"topics", "lookup", broker_url_show},
    {"schemas", "get", schema_show},
    {"schemas", "upload", nothing_show},
};

// ANSWERS THAT NAME THE TOPIC

static void topic_print(const char *before, struct rt_bytes topic, const char *after) {
    struct rt_buf full = {0};
    broker_name_complete(topic, &full);
    fputs(before, stdout);
    rt_terminal_print_inline(stdout, rt_buf_bytes(&full));
    fputs(after, stdout);
    rt_buf_fini(&full);
}

static void partition_terminations_print(const json_t *ids, struct rt_bytes topic) {
    const char *partition;
    const json_t *id;
    json_object_foreach((json_t *)ids, partition, id) {
        topic_print("Topic ", topic, "-partition-");
        printf("%s successfully terminated at %" JSON_INTEGER_FORMAT ":%" JSON_INTEGER_FORMAT
               ":%" JSON_INTEGER_FORMAT "\n",
               partition, json_integer_value(json_object_get(id, "ledgerId")),
               json_integer_value(json_object_get(id, "entryId")),
               json_integer_value(json_object_get(id, "partitionIndex")));
    }
}

// The status of the last compaction or offload.

static void not_run_notice_print(const char *what, struct rt_bytes topic) {
    printf("%s has not been run for ", what);
    topic_print("", topic, " since broker startup\n");
}

static bool job_status_show(const struct admin_session *session, const char *what,
                            struct admin_words *words, int *status) {
    struct rt_why why;
    json_t *value = NULL;
    if (session->status >= 300 || rt_json_parse(rt_bytes_of(session->body), &value, &why))
        return false;
    const char *state = json_string_value(json_object_get(value, "status"));
    const char *error = json_string_value(json_object_get(value, "lastError"));
    bool is_known = state != NULL, has_failed = is_known && strcmp(state, "ERROR") == 0;
    if (is_known && strcmp(state, "NOT_RUN") == 0)
        not_run_notice_print(what, admin_words_find(words, "topic")->value);
    else if (is_known && strcmp(state, "RUNNING") == 0)
        printf("%s is currently running\n", what);
    else if (is_known && !has_failed)
        printf("%s was a success\n", what);
    else if (has_failed)
        pulsar_complain("admin", "%s has failed: %s", what, error ? error : "");
    *status = has_failed ? CLI_FAILED : CLI_OK;
    json_decref(value);
    return is_known;
}

// Prints the result of `compact` or `partitioned-terminate`. Returns false for any other response.
static bool compact_or_terminate_show(const struct admin_session *session, const char *name,
                                      struct admin_words *words, int *status) {
    struct rt_why why;
    json_t *value = NULL;
    bool is_end = strcmp(name, "partitioned-terminate") == 0;
    if (session->status >= 300 || (!is_end && strcmp(name, "compact") != 0)) return false;
    struct rt_bytes topic = admin_words_find(words, "topic")->value;
    if (!is_end) topic_print("Topic compaction requested for ", topic, "\n");
    if (is_end && !rt_json_parse(rt_bytes_of(session->body), &value, &why))
        partition_terminations_print(value, topic);
    json_decref(value);
    *status = CLI_OK;
    return true;
}

bool admin_job_answer_show(const struct admin_session *session, const char *name,
                           struct admin_words *words, int *status) {
    if (compact_or_terminate_show(session, name, words, status)) return true;
    if (strcmp(name, "compaction-status") == 0)
        return job_status_show(session, "Compaction", words, status);
    return strcmp(name, "offload-status") == 0 &&
           job_status_show(session, "Offload", words, status);
}

// Commands whose answer has no body.
static const struct {
    const char *group, *name, *text;
} empty_forms[] = {{"brokers", "backlog-quota-check", "ok"},
                   {"namespaces", "get-resource-group", ""}};

static bool empty_answer_show(const struct admin_session *session, const char *group,
                              const char *name) {
    for (size_t i = 0; i < sizeof(empty_forms) / sizeof(empty_forms[0]); i++) {
        if (session->status >= 300 || *session->body || strcmp(empty_forms[i].group, group) != 0 ||
            strcmp(empty_forms[i].name, name) != 0)
            continue;
        puts(empty_forms[i].text);
        return true;
    }
    return false;
}

bool admin_answer_show_as(const struct admin_session *session, const char *group,
                          const char *name) {
    if (empty_answer_show(session, group, name)) return true;
    struct rt_why why;
    json_t *value = NULL;
    size_t i = 0, count = sizeof(forms) / sizeof(forms[0]);
    while (i < count && (strcmp(forms[i].group, group) != 0 || strcmp(forms[i].name, name) != 0))
        i++;
    if (i == count || session->status >= 300 ||
        rt_json_parse(rt_bytes_of(session->body), &value, &why) || !value)
        return false;
    // `schemas get --all-version` answers with a list instead of one schema.
    bool is_list = json_object_get(value, "getSchemaResponses") != NULL;
    if (!is_list) forms[i].show(value);
    json_decref(value);
    return !is_list;
}

// SORTING

struct sorted {
    double number;
    const char *first, *second;
    json_t *item;
};

static int sorted_compare(const void *a, const void *b) {
    const struct sorted *x = a, *y = b;
    if (x->number != y->number) return x->number < y->number ? 1 : -1;
    const int order = strcmp(x->first, y->first);
    return order ? order : strcmp(x->second, y->second);
}

json_t *admin_sorted(json_t *items, const char *number, const char *first, const char *second) {
    const size_t count = json_array_size(items) + json_object_size(items);
    struct sorted *rows = rt_alloc_zero(count + 1, sizeof(*rows));
    void *at = json_object_iter(items);
    json_t *sorted = json_array();
    for (size_t i = 0; i < count; i++) {
        json_t *item = at ? json_object_iter_value(at) : json_array_get(items, i);
        rows[i] =
            (struct sorted){number ? json_number_value(json_object_get(item, number)) : 0,
                            rt_json_text_of(item, first), rt_json_text_of(item, second), item};
        at = json_object_iter_next(items, at);
    }
    qsort(rows, count, sizeof(*rows), sorted_compare);
    for (size_t i = 0; i < count; i++) json_array_append(sorted, rows[i].item);
    rt_free(rows);
    return sorted;
}
