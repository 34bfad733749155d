#include "broker/http/region/tally.h"

#include <stdlib.h>
#include <string.h>

#include "broker/http/call/fields.h"
#include "runtime/digest/siphash.h"
#include "runtime/mem.h"

enum { EXAMPLES_MAX = 5 };

static const struct {
    const char *name, *text;
} kinds[] = {
#define X(constant, name, text) [constant] = {name, text},
    BROKER_GAP_KINDS(X)
#undef X
};

static uint64_t number_of(const json_t *object, const char *key) {
    json_int_t value = json_integer_value(json_object_get(object, key));
    return value > 0 ? (uint64_t)value : 0;
}

static void number_add(json_t *object, const char *key, uint64_t value) {
    if (value) field_int(object, key, number_of(object, key) + value);
}

static json_t *member_ensure(json_t *object, struct rt_bytes key, json_t *(*make)(void)) {
    const char *text = key.size ? (const char *)key.data : "";
    json_t *member = json_object_getn(object, text, key.size);
    if (!member) json_object_setn_new_nocheck(object, text, key.size, member = make());
    return member;
}

static json_t *namespace_ensure(json_t *tally, struct rt_bytes space) {
    return member_ensure(tally, space, json_object);
}

// Takes the reference to `text`.
static void example_add(json_t *object, const char *key, json_t *text) {
    json_t *list = member_ensure(object, rt_bytes_of(key), json_array);
    if (json_string_length(text) && json_array_size(list) < EXAMPLES_MAX &&
        !rt_json_has_text(list, json_string_value(text)))
        json_array_append(list, text);
    json_decref(text);
}

// ADDING

static void max_age_update(json_t *own, uint64_t age_ms) {
    if (age_ms > number_of(own, "ageMs")) field_int(own, "ageMs", age_ms);
}

void region_tally_loss(json_t *tally, struct rt_bytes space, struct region_loss loss) {
    json_t *own = namespace_ensure(tally, space);
    number_add(own, "replicated", 1);
    number_add(own, "messages", loss.messages);
    number_add(own, "estimates", loss.is_estimate);
    number_add(own, "unknown", loss.is_unknown);
    max_age_update(own, loss.age_ms);
}

void region_tally_gap(json_t *tally, const struct broker_gap *gap) {
    if (!gap->count && !gap->is_unknown) return;
    json_t *own = member_ensure(namespace_ensure(tally, gap->space),
                                rt_bytes_of(kinds[gap->kind].name), json_object);
    number_add(own, "count", gap->count);
    number_add(own, "unknown", gap->is_unknown);
    example_add(own, "examples", rt_json_text(gap->subject));
}

void region_tally_trouble(json_t *tally, struct rt_bytes space, const char *topic,
                          const char *why) {
    struct rt_buf text = {0};
    rt_buf_print(&text, "%s: %s", topic, why);
    example_add(namespace_ensure(tally, space), "heldUp", rt_json_text(rt_buf_bytes(&text)));
    rt_buf_fini(&text);
}

static int64_t topic_name_hash(struct rt_bytes topic) {
    return (int64_t)(rt_siphash(0, 0, topic) >> 1);
}

void region_tally_loaded(json_t *tally, struct rt_bytes space, struct rt_bytes topic) {
    json_t *list =
        member_ensure(namespace_ensure(tally, space), RT_BYTES_LITERAL("loaded"), json_array);
    json_array_append_new(list, json_integer(topic_name_hash(topic)));
}

static void examples_merge(json_t *own, const json_t *other, const char *key) {
    const json_t *list = json_object_get(other, key);
    for (size_t i = 0; i < json_array_size(list); i++)
        example_add(own, key, json_incref(json_array_get(list, i)));
}

static void namespace_merge(json_t *own, const json_t *other) {
    static const char *const sums[] = {"replicated", "messages", "estimates", "unknown"};
    for (size_t i = 0; i < sizeof(sums) / sizeof(sums[0]); i++)
        number_add(own, sums[i], number_of(other, sums[i]));
    max_age_update(own, number_of(other, "ageMs"));
    examples_merge(own, other, "heldUp");
    json_array_extend(member_ensure(own, RT_BYTES_LITERAL("loaded"), json_array),
                      json_object_get(other, "loaded"));
    for (size_t i = 0; i < BROKER_GAP_KIND_COUNT; i++) {
        const json_t *gap = json_object_get(other, kinds[i].name);
        if (!gap) continue;
        json_t *sum = member_ensure(own, rt_bytes_of(kinds[i].name), json_object);
        number_add(sum, "count", number_of(gap, "count"));
        number_add(sum, "unknown", number_of(gap, "unknown"));
        examples_merge(sum, gap, "examples");
    }
}

void region_tally_merge(json_t *tally, const json_t *other) {
    const char *space;
    json_t *value;
    json_object_foreach((json_t *)other, space, value)
        namespace_merge(namespace_ensure(tally, rt_bytes_of(space)), value);
}

// READING

static int key_compare(const void *one, const void *other) {
    int64_t a = *(const int64_t *)one, b = *(const int64_t *)other;
    return (a > b) - (a < b);
}

struct region_loaded region_tally_list_loaded(const json_t *tally, const char *space) {
    const json_t *list = json_object_get(json_object_get(tally, space), "loaded");
    struct region_loaded loaded = {.count = json_array_size(list)};
    loaded.keys = rt_alloc_zero(loaded.count + 1, sizeof(*loaded.keys));
    for (size_t i = 0; i < loaded.count; i++)
        loaded.keys[i] = json_integer_value(json_array_get(list, i));
    qsort(loaded.keys, loaded.count, sizeof(*loaded.keys), key_compare);
    return loaded;
}

bool region_loaded_has(const struct region_loaded *loaded, struct rt_bytes topic) {
    int64_t key = topic_name_hash(topic);
    return bsearch(&key, loaded->keys, loaded->count, sizeof(key), key_compare) != NULL;
}

static json_t *examples_of(const json_t *object, const char *key) {
    json_t *list = json_object_get(object, key);
    return list ? json_incref(list) : json_array();
}

// Counts the distinct clusters in `examples`. Many topics report the same cluster, some with a
// colon and a reason after its name.
static uint64_t clusters_count(const json_t *examples) {
    json_t *names = json_object();
    for (size_t i = 0; i < json_array_size(examples); i++) {
        const char *text = json_string_value(json_array_get(examples, i));
        json_object_setn_new_nocheck(names, text, strcspn(text, ":"), json_true());
    }
    uint64_t count = json_object_size(names);
    json_decref(names);
    return count;
}

json_t *region_tally_gaps(const json_t *tally, const char *space) {
    json_t *list = json_array();
    for (size_t i = 0; i < BROKER_GAP_KIND_COUNT; i++) {
        const json_t *gap = json_object_get(json_object_get(tally, space), kinds[i].name);
        if (!gap) continue;
        json_t *examples = examples_of(gap, "examples");
        bool is_partner = i == BROKER_GAP_PARTNER;
        uint64_t count = is_partner ? clusters_count(examples) : number_of(gap, "count");
        bool is_unknown =
            number_of(gap, "unknown") || (is_partner && json_array_size(examples) == EXAMPLES_MAX);
        json_array_append_new(list, json_pack("{s:s, s:s, s:I, s:b, s:o}", "kind", kinds[i].name,
                                              "text", kinds[i].text, "count", (json_int_t)count,
                                              "isUnknown", is_unknown, "examples", examples));
    }
    return list;
}

static json_t *loss_describe(const json_t *own) {
    json_int_t messages = (json_int_t)number_of(own, "messages");
    json_int_t seconds = (json_int_t)((number_of(own, "ageMs") + 999) / 1000);
    json_int_t unknown = (json_int_t)number_of(own, "unknown");
    return json_pack("{s:o, s:o, s:b, s:I, s:I, s:I}", "messages",
                     unknown ? json_null() : json_integer(messages), "seconds",
                     unknown ? json_null() : json_integer(seconds), "isEstimate",
                     number_of(own, "estimates") > 0, "unknownTopics", unknown, "knownMessages",
                     messages, "knownSeconds", seconds);
}

// Single topics may be replicated although their namespace is not.
void region_tally_describe(json_t *tally, const char *space, json_t *description) {
    const json_t *own = json_object_get(tally, space);
    uint64_t topics = number_of(description, "topics"), replicated = number_of(own, "replicated");
    bool is_whole = json_array_size(json_object_get(description, "clusters")) > 0;
    bool is_replicated = is_whole || replicated;
    if (!is_whole && replicated && topics > replicated)
        region_tally_gap(tally, &(struct broker_gap){.kind = BROKER_GAP_TOPIC,
                                                     .space = rt_bytes_of(space),
                                                     .count = topics - replicated});
    json_object_set_new(description, "isReplicated", json_boolean(is_replicated));
    json_object_set_new(description, "loss", is_replicated ? loss_describe(own) : json_null());
    json_object_set_new(description, "heldUp", examples_of(own, "heldUp"));
    json_object_set_new(description, "gaps",
                        is_replicated ? region_tally_gaps(tally, space) : json_array());
}
