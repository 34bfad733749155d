// Shows and changes the settings of queues, which are properties of namespaces, topics and
// subscriptions.
#include <stdio.h>
#include <string.h>

#include "broker/names/topic.h"
#include "broker/features/queues/shared/queue_settings.h"
#include "cli/admin/admin_special.h"
#include "cli/shared/pulsar_run.h"
#include "runtime/config/suggest.h"
#include "runtime/terminal.h"

enum { KEY_COLUMN = 30, SOURCE_COLUMN = 19 };

// PLACES

// From the most specific level to the most general.
enum level { SUBSCRIPTION, TOPIC, PARTITIONED_TOPIC, NAMESPACE, LEVELS };
static const char *const level_names[LEVELS] = {"subscription", "topic", "partitioned topic",
                                                "namespace"};

// The object that a command names, and the levels from which it inherits.
struct place {
    struct admin_session *session;
    enum level own;
    struct rt_buf paths[LEVELS];  // each ends with NUL; empty: there is no such level
};

// Derives the outer levels from the topic's path, which is DOMAIN/TENANT/NAMESPACE/NAME.
static void parent_level_paths_derive(struct place *place, struct rt_bytes given) {
    const char *path = (const char *)place->paths[TOPIC].data;
    const char *space = strchr(path, '/') + 1, *local = strrchr(path, '/');
    struct rt_buf full = {0};
    struct broker_name name;
    rt_buf_print(&place->paths[NAMESPACE], "namespaces/%.*s%c", (int)(local - space), space, 0);
    broker_name_complete(given, &full);
    if (!broker_name_parse(rt_buf_bytes(&full), &name) && name.partition >= 0) {
        size_t size = (size_t)(strrchr(path, '-') - path) - strlen("-partition");
        rt_buf_print(&place->paths[PARTITIONED_TOPIC], "%.*s%c", (int)size, path, 0);
    }
    rt_buf_fini(&full);
}

// Prints an error and returns false if a name is wrong. The place must be closed in any case.
static bool level_paths_init(struct place *place, struct admin_session *session,
                             struct admin_words *words) {
    const struct admin_word *topic = admin_words_find(words, "topic");
    const struct admin_word *subscription = admin_words_find(words, "subscription");
    *place = (struct place){.session = session, .own = topic ? TOPIC : NAMESPACE};
    if (!topic)
        return admin_text_fill(session, "namespaces/{namespace}", words, &place->paths[NAMESPACE]);
    if (!admin_text_fill(session, "{topic}", words, &place->paths[TOPIC])) return false;
    parent_level_paths_derive(place, topic->value);
    if (!subscription || !subscription->is_given) return true;
    place->own = SUBSCRIPTION;
    return admin_text_fill(session, "{topic}/subscription/{subscription}", words,
                           &place->paths[SUBSCRIPTION]);
}

static void level_paths_fini(struct place *place) {
    for (unsigned level = 0; level < LEVELS; level++) rt_buf_fini(&place->paths[level]);
}

static enum broker_queue_level queue_level_of(enum level level) {
    return level == SUBSCRIPTION ? BROKER_QUEUE_OF_SUBSCRIPTIONS : BROKER_QUEUE_OF_TOPICS;
}

// REQUESTS

// Returns NULL after printing an error. Only the administrators of a tenant may read the properties
// of its namespaces, so for other roles these are left out, with a warning.
static json_t *properties_get(const struct place *place, enum level level) {
    struct rt_buf path = {0};
    rt_buf_print(&path, "%s/properties%c", (const char *)place->paths[level].data, 0);
    struct admin_session *session = place->session;
    bool is_optional = level == NAMESPACE && place->own != NAMESPACE;
    json_t *properties = admin_get(session, (const char *)path.data, !is_optional);
    rt_buf_fini(&path);
    if (!properties && is_optional && (session->status == 401 || session->status == 403)) {
        pulsar_complain(
            session->command,
            "this role may not read the settings of the namespace, so they are not shown");
        return json_object();
    }
    if (!properties && is_optional && session->status) (void)admin_answer_show(session, "GET");
    if (!properties || json_is_object(properties)) return properties;
    json_decref(properties);
    return json_object();
}

// Sends a change request, and prints nothing unless it fails. `body` may be NULL.
static bool change_send(const struct place *place, const char *method, const char *suffix,
                        const char *key, const json_t *body) {
    struct admin_session *session = place->session;
    struct rt_buf path = {0};
    rt_buf_print(&path, "%s%s%s%c", (const char *)place->paths[place->own].data, suffix, key, 0);
    bool is_done = admin_submit(session, method, (const char *)path.data, body);
    rt_buf_fini(&path);
    return is_done;
}

// The API replaces all properties of a subscription, so the others are read and written back.
static bool subscription_change(const struct place *place, json_t *changes) {
    json_t *properties = properties_get(place, SUBSCRIPTION), *value = NULL;
    const char *key = NULL;
    if (!properties) return false;
    json_object_foreach(changes, key, value) {
        if (json_is_null(value))
            json_object_del(properties, key);
        else
            json_object_set(properties, key, value);
    }
    bool is_done = change_send(place, "PUT", "/properties", "", properties);
    json_decref(properties);
    return is_done;
}

// SETTINGS

// Prints an error and returns NULL if there is no such setting.
static const struct broker_queue_setting *setting_find(const struct admin_session *session,
                                                       const char *key) {
    const char *names[BROKER_QUEUE_KEY_COUNT];
    if (!key) key = "";
    for (size_t i = 0; i < BROKER_QUEUE_KEY_COUNT; i++) {
        names[i] = broker_queue_settings[i].property;
        if (strcmp(names[i], key) == 0) return &broker_queue_settings[i];
    }
    const char *nearest = rt_suggested_name(key, names, BROKER_QUEUE_KEY_COUNT);
    if (nearest)
        pulsar_complain(session->command, "there is no setting '%s'; did you mean '%s'?", key,
                        nearest);
    else
        pulsar_complain(session->command,
                        "there is no setting '%s'; 'queues list-settings' lists them", key);
    return NULL;
}

// Returns the filled body of the command's row, or NULL after printing an error.
static json_t *request_body_build(struct admin_session *session, struct admin_words *words) {
    struct rt_buf text = {0};
    struct rt_why why = {{0}};
    json_t *body = NULL;
    if (admin_text_fill(session, words->verb->body, words, &text) &&
        rt_json_parse(rt_bytes_of((const char *)text.data), &body, &why))
        pulsar_complain(session->command, "%s", why.text);
    rt_buf_fini(&text);
    return body;
}

// Rejects values that are empty or not UTF-8. They would become null in the body, like omitted
// flags.
static bool values_are_texts(const struct admin_session *session, const struct admin_words *words) {
    for (const struct admin_word *word = words->items; word < words->items + words->count; word++) {
        json_t *text = json_stringn((const char *)word->value.data, word->value.size);
        bool is_wrong = word->is_given && (!text || !word->value.size);
        json_decref(text);
        if (!is_wrong) continue;
        pulsar_complain(session->command, "%.*s is empty or not UTF-8", (int)word->name.size,
                        (const char *)word->name.data);
        return false;
    }
    return true;
}

// Returns the properties to set, or NULL after printing an error.
static json_t *changes_collect(struct admin_session *session, struct admin_words *words) {
    json_t *body = values_are_texts(session, words) ? request_body_build(session, words) : NULL;
    json_t *changes = body ? json_object() : NULL, *value = NULL;
    const char *key = json_string_value(json_object_get(body, "key"));
    if (key) {
        json_object_set(changes, key, json_object_get(body, "value"));
    } else {
        json_object_foreach(body, key, value) {
            if (json_is_boolean(value))
                json_object_set_new(changes, key,
                                    json_string(json_is_true(value) ? "true" : "false"));
            if (json_is_string(value)) json_object_set(changes, key, value);
        }
    }
    json_decref(body);
    if (!changes || json_object_size(changes)) return changes;
    pulsar_complain(session->command, "queues %s: no setting is given; --help lists the flags",
                    words->verb->name);
    json_decref(changes);
    return NULL;
}

// Checks only the names of the settings. Brokers check the values, but would take a mistyped name
// for some other property.
int admin_queue_set(struct admin_session *session, struct admin_words *words) {
    struct place place;
    json_t *changes =
        level_paths_init(&place, session, words) ? changes_collect(session, words) : NULL;
    const json_t *value = NULL;
    const char *key = NULL;
    bool is_done = changes != NULL;
    json_object_foreach(changes, key, value) is_done = is_done && setting_find(session, key);
    if (is_done)
        is_done = place.own == SUBSCRIPTION
                      ? subscription_change(&place, changes)
                      : change_send(&place, "PUT", "/properties", "", changes);
    json_decref(changes);
    level_paths_fini(&place);
    return is_done ? CLI_OK : CLI_FAILED;
}

int admin_queue_remove(struct admin_session *session, struct admin_words *words) {
    struct place place;
    json_t *keys =
        level_paths_init(&place, session, words) ? request_body_build(session, words) : NULL;
    json_t *changes = json_object();
    const json_t *item = NULL;
    size_t i = 0;
    bool is_done = keys != NULL;
    json_array_foreach(keys, i, item) {
        const char *key = json_string_value(item);
        is_done = is_done && setting_find(session, key);
        if (is_done && place.own == SUBSCRIPTION)
            json_object_set_new(changes, key, json_null());
        else if (is_done)
            is_done =
                change_send(&place, "DELETE",
                            place.own == TOPIC ? "/properties?key=" : "/property/", key, NULL);
    }
    if (is_done && place.own == SUBSCRIPTION) is_done = subscription_change(&place, changes);
    json_decref(keys);
    json_decref(changes);
    level_paths_fini(&place);
    return is_done ? CLI_OK : CLI_FAILED;
}

// SHOWING

static struct rt_bytes setting_value_at_level(json_t *const found[LEVELS], enum level level,
                                              const struct broker_queue_setting *setting) {
    const json_t *value = json_object_get(found[level], setting->property);
    if (!(setting->level & queue_level_of(level))) value = NULL;
    return RT_BYTES(json_string_value(value), json_string_length(value));
}

// Prints the value of the most specific level, as brokers look it up. Returns whether there is one.
static bool setting_show(json_t *const found[LEVELS], const struct broker_queue_setting *setting,
                         bool needs_heading) {
    for (unsigned level = 0; level < LEVELS; level++) {
        struct rt_bytes value = setting_value_at_level(found, (enum level)level, setting);
        struct rt_why why = {{0}};
        if (!value.size) continue;
        if (needs_heading) printf("%-*s%-*sVALUE\n", KEY_COLUMN, "SETTING", SOURCE_COLUMN, "FROM");
        printf("%-*s%-*s", KEY_COLUMN, setting->property, SOURCE_COLUMN, level_names[level]);
        rt_terminal_print_inline(stdout, value);
        if (setting->check(value, &why)) printf("  (wrong: %s)", why.text);
        printf("\n");
        return true;
    }
    return false;
}

int admin_queue_show(struct admin_session *session, struct admin_words *words) {
    struct place place;
    json_t *found[LEVELS] = {NULL};
    bool is_read = level_paths_init(&place, session, words), has_any = false;
    for (unsigned level = 0; is_read && level < LEVELS; level++) {
        if (!place.paths[level].size) continue;
        found[level] = properties_get(&place, (enum level)level);
        is_read = found[level] != NULL;
    }
    for (size_t i = 0; is_read && i < BROKER_QUEUE_KEY_COUNT; i++)
        has_any |= setting_show(found, &broker_queue_settings[i], !has_any);
    if (is_read && !has_any) printf("No setting of queues is in effect.\n");
    for (unsigned level = 0; level < LEVELS; level++) json_decref(found[level]);
    level_paths_fini(&place);
    return is_read ? CLI_OK : CLI_FAILED;
}

int admin_queue_list(struct admin_session *session, struct admin_words *words) {
    static const char *const places[] = {[BROKER_QUEUE_OF_TOPICS] = "namespace or topic",
                                         [BROKER_QUEUE_OF_SUBSCRIPTIONS] = "subscription",
                                         [BROKER_QUEUE_OF_BOTH] =
                                             "namespace, topic or subscription"};
    (void)session;
    (void)words;
    for (size_t i = 0; i < BROKER_QUEUE_KEY_COUNT; i++) {
        const struct broker_queue_setting *setting = &broker_queue_settings[i];
        printf("%s (%s)\n    %s.\n", setting->property, places[setting->level], setting->help);
    }
    return CLI_OK;
}
