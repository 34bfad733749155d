// Commands that delete many things, one request for each.
#include <stdio.h>
#include <string.h>

#include "broker/names/topic.h"
#include "cli/admin/admin_special.h"
#include "cli/shared/pulsar_run.h"
#include "runtime/terminal.h"
#include "runtime/text/pattern.h"

// Deletes the topic, and prints the result or the error.
static bool topic_delete(struct admin_session *session, struct rt_bytes given,
                         struct admin_words *words) {
    const char *force = admin_words_has(words, "force") ? "true" : "false";
    const bool is_dry = admin_words_has(words, "dry-run");
    struct rt_buf full = {0}, path = {0};
    struct broker_name name;
    broker_name_complete(given, &full);
    bool is_deleted = !broker_name_parse(rt_buf_bytes(&full), &name);
    const char *method = is_dry ? "GET" : "DELETE";
    if (is_deleted) {
        rt_buf_print(&path, "%s/%.*s/%.*s/", name.is_persistent ? "persistent" : "non-persistent",
                     (int)name.tenant.size, (const char *)name.tenant.data, (int)name.space.size,
                     (const char *)name.space.data);
        broker_name_encode(name.local, &path);
        rt_buf_print(&path, "%s?force=%s&deleteSchema=true%c", is_dry ? "/deletable" : "", force,
                     0);
        is_deleted = admin_ask(session, method, (const char *)path.data, RT_BYTES("", 0)) &&
                     admin_answer_show(session, "DELETE") == CLI_OK;
    } else {
        pulsar_complain(session->command, "'%.*s' is not the name of a topic", (int)given.size,
                        (const char *)given.data);
    }
    if (is_deleted) {
        printf(is_dry ? "would delete " : "deleted ");
        rt_terminal_print_inline(stdout, rt_buf_bytes(&full));
        printf("\n");
    }
    rt_buf_fini(&full);
    rt_buf_fini(&path);
    return is_deleted;
}

int admin_delete_from_file(struct admin_session *session, struct admin_words *words) {
    struct rt_buf path = {0}, content = {0};
    struct rt_bytes file = admin_words_find(words, "topic")->value;
    if (rt_bytes_starts_with(file, RT_BYTES_LITERAL("path://"))) file = rt_bytes_skip(file, 7);
    rt_buf_print(&path, "%.*s%c", (int)file.size, (const char *)file.data, 0);
    bool is_done = pulsar_text_read(session->command, (const char *)path.data, &content);
    struct rt_bytes left = rt_buf_bytes(&content);
    while (is_done && left.size) {
        const uint8_t *end = memchr(left.data, '\n', left.size);
        size_t size = end ? (size_t)(end - left.data) : left.size, used = size;
        while (used && left.data[used - 1] <= ' ') used--;
        if (used) is_done &= topic_delete(session, RT_BYTES(left.data, used), words);
        left = rt_bytes_skip(left, size + 1);
    }
    rt_buf_fini(&path);
    rt_buf_fini(&content);
    return is_done ? CLI_OK : CLI_FAILED;
}

int admin_delete_matching(struct admin_session *session, struct admin_words *words) {
    struct rt_buf full = {0}, path = {0};
    struct broker_name name;
    struct rt_why why = {{0}};
    struct rt_pattern *pattern = NULL;
    const json_t *item;
    size_t i = 0;
    broker_name_complete(admin_words_find(words, "topic")->value, &full);
    rt_err err = broker_name_parse(rt_buf_bytes(&full), &name);
    rt_buf_append(&full, RT_BYTES("", 1));
    if (!err) err = rt_pattern_open((const char *)full.data, &pattern, &why);
    if (err) pulsar_complain(session->command, "a pattern is TENANT/NAMESPACE/REGEX %s", why.text);
    if (!err)
        rt_buf_print(&path, "namespaces/%.*s/%.*s/topics%c", (int)name.tenant.size,
                     (const char *)name.tenant.data, (int)name.space.size,
                     (const char *)name.space.data, 0);
    json_t *topics = err ? NULL : admin_get(session, (const char *)path.data, true);
    bool is_done = topics != NULL;
    json_array_foreach(topics, i, item) {
        struct rt_bytes topic = rt_bytes_of(json_string_value(item));
        if (rt_pattern_matches(pattern, topic)) is_done &= topic_delete(session, topic, words);
    }
    json_decref(topics);
    rt_pattern_free(pattern);
    rt_buf_fini(&full);
    rt_buf_fini(&path);
    return is_done ? CLI_OK : err ? CLI_USAGE : CLI_FAILED;
}

// CLUSTERS

int admin_current_cluster(struct admin_session *session, struct admin_words *words) {
    const json_t *item;
    size_t i = 0;
    (void)words;
    json_t *clusters = admin_get(session, "clusters", true);
    json_t *config = clusters ? admin_get(session, "brokers/configuration/runtime", true) : NULL;
    const char *own = json_string_value(json_object_get(config, "clusterName"));
    json_array_foreach(clusters, i, item) {
        const char *name = json_string_value(item);
        if (config) printf("%s%s\n", name, own && strcmp(name, own) == 0 ? "(*)" : "");
    }
    int status = config ? CLI_OK : CLI_FAILED;
    json_decref(clusters);
    json_decref(config);
    return status;
}

int admin_delete_cluster(struct admin_session *session, struct admin_words *words) {
    struct rt_buf path = {0};
    const json_t *item;
    size_t i = 0;
    json_t *tenants = admin_get(session, "tenants", true);
    bool is_done = tenants && admin_text_fill(session, "clusters/{cluster}", words, &path);
    json_array_foreach(tenants, i, item) {
        struct rt_buf tenant = {0};
        rt_buf_print(&tenant, "tenants/%s?force=true%c", json_string_value(item), 0);
        is_done = is_done &&
                  admin_ask(session, "DELETE", (const char *)tenant.data, RT_BYTES("", 0)) &&
                  admin_answer_show(session, "DELETE") == CLI_OK;
        rt_buf_fini(&tenant);
    }
    is_done = is_done && admin_ask(session, "DELETE", (const char *)path.data, RT_BYTES("", 0)) &&
              admin_answer_show(session, "DELETE") == CLI_OK;
    json_decref(tenants);
    rt_buf_fini(&path);
    return is_done ? CLI_OK : CLI_FAILED;
}
