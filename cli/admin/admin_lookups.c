// Commands that send several requests: lookups of partitions, shadow topics, lists of topics in a
// file.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/cluster/owners/bundles.h"
#include "broker/names/topic.h"
#include "cli/admin/admin_special.h"
#include "cli/shared/pulsar_run.h"

// Returns the number of partitions, 0 if the topic has none, or -1 after printing an error.
static int64_t partition_count_fetch(struct admin_session *session, const char *path) {
    struct rt_buf whole = {0};
    rt_buf_print(&whole, "%s/partitions%c", path, 0);
    json_t *answer = admin_get(session, (const char *)whole.data, true);
    rt_buf_fini(&whole);
    int64_t count = answer ? json_integer_value(json_object_get(answer, "partitions")) : -1;
    json_decref(answer);
    return count;
}

// TOPICS OF A BUNDLE. The hash of a topic's name determines its bundle.

int admin_list_bundle(struct admin_session *session, struct admin_words *words) {
    struct rt_buf bundle = {0}, path = {0};
    struct broker_range range;
    json_t *topics = NULL, *topic;
    size_t i = 0;
    bool is_valid = admin_text_fill(session, "{bundle|raw}", words, &bundle) &&
                    broker_range_parse((const char *)bundle.data, &range);
    if (!is_valid)
        pulsar_complain(session->command, "--bundle is a range such as 0x00000000_0x40000000");
    if (is_valid && admin_text_fill(session, "{topic-domain}/{namespace}", words, &path))
        topics = admin_get(session, (const char *)path.data, true);
    json_array_foreach(topics, i, topic) {
        if (json_is_string(topic) &&
            broker_range_has(&range, rt_bytes_of(json_string_value(topic))))
            admin_value_print(topic);
    }
    int status = topics ? CLI_OK : CLI_FAILED;
    json_decref(topics);
    rt_buf_fini(&bundle);
    rt_buf_fini(&path);
    return status;
}

// LOOKUPS

struct place {
    char *topic, *broker;
};

static int broker_compare(const void *a, const void *b) {
    const struct place *left = a, *right = b;
    int order = strcmp(left->broker, right->broker);
    return order ? order : strcmp(left->topic, right->topic);
}

// `path` is DOMAIN/TENANT/NAMESPACE/TOPIC, encoded.
static bool partition_owner_lookup(struct admin_session *session, const char *path,
                                   int64_t partition, struct place *place) {
    struct rt_buf target = {0}, name = {0};
    rt_buf_print(&target, "/lookup/v2/topic/%s-partition-%" PRId64 "%c", path, partition, 0);
    json_t *answer = admin_get(session, (const char *)target.data, true);
    const char *url = json_string_value(json_object_get(answer, "brokerUrl"));
    const char *domain_end = strchr(path, '/');
    rt_buf_print(&name, "%.*s://%s-partition-%" PRId64 "%c", (int)(domain_end - path), path,
                 domain_end + 1, partition, 0);
    if (url) *place = (struct place){rt_strdup((const char *)name.data), rt_strdup(url)};
    json_decref(answer);
    rt_buf_fini(&target);
    rt_buf_fini(&name);
    return url != NULL;
}

static void partition_owners_print(struct place *places, size_t count, bool by_brokers) {
    json_t *map = json_object();
    if (by_brokers) qsort(places, count, sizeof(places[0]), broker_compare);
    for (size_t i = 0; i < count; i++) {
        const char *key = by_brokers ? places[i].broker : places[i].topic;
        json_t *list = json_object_get(map, key);
        if (!by_brokers) {
            json_object_set_new(map, key, json_string(places[i].broker));
            continue;
        }
        if (!list) json_object_set_new(map, key, list = json_array());
        json_array_append_new(list, json_string(places[i].topic));
    }
    const char *key;
    const json_t *value;
    json_object_foreach(map, key, value) {
        const json_t *item;
        size_t i = 0;
        printf("%s    %s", key, by_brokers ? "[" : json_string_value(value));
        json_array_foreach(value, i, item) printf("%s%s", i ? ", " : "", json_string_value(item));
        puts(by_brokers ? "]" : "");
    }
    json_decref(map);
}

int admin_partitioned_lookup(struct admin_session *session, struct admin_words *words) {
    struct rt_buf path = {0};
    if (!admin_text_fill(session, "{topic}", words, &path)) return CLI_USAGE;
    int64_t count = partition_count_fetch(session, (const char *)path.data), found = 0;
    struct place *places = rt_alloc_zero(count > 0 ? (size_t)count : 1, sizeof(*places));
    while (found < count &&
           partition_owner_lookup(session, (const char *)path.data, found, &places[found]))
        found++;
    if (count == 0) pulsar_complain(session->command, "the topic has no partitions");
    if (count > 0 && found == count)
        partition_owners_print(places, (size_t)count, admin_words_has(words, "sort-by-broker"));
    for (int64_t i = 0; i < found; i++) {
        rt_free(places[i].topic);
        rt_free(places[i].broker);
    }
    rt_free(places);
    rt_buf_fini(&path);
    return count > 0 && found == count ? CLI_OK : CLI_FAILED;
}

// SHADOW TOPICS

int admin_shadow_source(struct admin_session *session, struct admin_words *words) {
    struct rt_buf path = {0};
    if (!admin_text_fill(session, "{topic}/properties", words, &path)) return CLI_USAGE;
    json_t *properties = admin_get(session, (const char *)path.data, true);
    const char *source = json_string_value(json_object_get(properties, BROKER_SHADOW_SOURCE));
    if (properties) puts(source ? source : "null");
    int status = properties ? CLI_OK : CLI_FAILED;
    json_decref(properties);
    rt_buf_fini(&path);
    return status;
}

static json_t *shadow_properties(struct admin_session *session, struct admin_words *words) {
    struct rt_buf text = {0}, source = {0};
    json_t *properties = NULL;
    if (admin_text_fill(session, "{properties|map}", words, &text))
        RT_IGNORE(rt_json_parse(rt_bytes_of((const char *)text.data), &properties, NULL));
    broker_name_complete(admin_words_find(words, "source")->value, &source);
    if (properties)
        json_object_set_new(properties, BROKER_SHADOW_SOURCE,
                            json_stringn((const char *)source.data, source.size));
    rt_buf_fini(&text);
    rt_buf_fini(&source);
    return properties;
}

// The shadow topic has as many partitions as its source.
int admin_create_shadow_topic(struct admin_session *session, struct admin_words *words) {
    struct rt_buf source = {0}, path = {0}, body = {0};
    int status = CLI_FAILED;
    bool is_valid = admin_text_fill(session, "{source|topic}", words, &source);
    int64_t count = is_valid ? partition_count_fetch(session, (const char *)source.data) : -1;
    json_t *given = count >= 0 ? shadow_properties(session, words) : NULL;
    if (given && count)
        given = json_pack("{s:I, s:o}", "partitions", (json_int_t)count, "properties", given);
    if (given && admin_text_fill(session, count ? "{topic}/partitions" : "{topic}", words, &path)) {
        rt_json_print(given, &body);
        if (admin_ask(session, "PUT", (const char *)path.data, rt_buf_bytes(&body)))
            status = admin_answer_show(session, "PUT");
    }
    json_decref(given);
    rt_buf_fini(&source);
    rt_buf_fini(&path);
    rt_buf_fini(&body);
    return status;
}

int admin_extract_schema(struct admin_session *session, struct admin_words *words) {
    (void)words;
    pulsar_complain(session->command,
                    "schemas can be extracted from Java classes only by Apache's pulsar-admin, "
                    "which runs Java; 'schemas upload' takes the result");
    return CLI_FAILED;
}
