#include "cli/topics/groups.h"

#include <string.h>

#include "broker/names/internal_clients.h"
#include "cli/shared/pulsar_run.h"
#include "cli/users/users.h"

enum { NO_LISTENER = 405, NO_VHOST = 404 };

const char *const group_kinds[GROUP_KINDS + 1] = {"any",         "subscription", "kafka",
                                                  "kafka-share", "rocketmq",     "rocketmq-pop",
                                                  "queue",       "mqtt",         NULL};
static const char *const cursor_kinds[GROUP_KINDS] = {
    "internal",      "subscription",     "kafkaGroup", "kafkaShareGroup",
    "rocketmqGroup", "rocketmqPopGroup", "amqpQueue",  "mqttSharedSubscription"};

static enum group_kind kind_find(const char *const *names, const json_t *object) {
    const char *name = rt_json_text_of(object, "kind");
    for (enum group_kind kind = GROUP_ANY; kind < GROUP_KINDS; kind++) {
        if (strcmp(names[kind], name) == 0) return kind;
    }
    return GROUP_ANY;
}

enum group_kind group_kind_of(const json_t *group) {
    return kind_find(group_kinds, group);
}

enum group_kind group_kind_of_cursor(const json_t *cursor) {
    return kind_find(cursor_kinds, cursor);
}

bool group_is_of_kafka(const json_t *group) {
    return group_kind_of(group) == GROUP_KAFKA || group_kind_of(group) == GROUP_KAFKA_SHARE;
}

static bool matches_kind_filter(const struct view *view, enum group_kind kind) {
    return kind != GROUP_ANY && (view->flags.kind == GROUP_ANY || view->flags.kind == (int)kind);
}

// COLLECTING. `groups` is an object keyed by kind, place and name. A subscription's place is its
// topic; any other group's is its namespace.

static const char *group_key_of(struct view *view, enum group_kind kind, const char *place,
                                const char *name) {
    return rt_arena_print(&view->arena, "%d %zu %s %s", (int)kind, strlen(place), place, name);
}

static json_t *group_add(struct view *view, json_t *groups, enum group_kind kind, const char *place,
                         const char *name) {
    const char *key = group_key_of(view, kind, place, name);
    json_t *group = json_object_get(groups, key);
    if (group) return group;
    group =
        json_pack("{s:s, s:s, s:s, s:[], s:[], s:s}", "name", name, "kind", group_kinds[kind],
                  "namespace", kind == GROUP_SUBSCRIPTION ? view_topic_space(view, place) : place,
                  "topics", "cursors", "key", key);
    json_object_set_new(groups, key, group);
    return group;
}

static void kafka_groups_add(struct view *view, json_t *groups, const struct admin_request *list) {
    const json_t *rows = json_object_get(list->answer, "groups");
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        const bool shares = strcmp(rt_json_text_of(row, "type"), "share") == 0;
        json_t *group = group_add(view, groups, shares ? GROUP_KAFKA_SHARE : GROUP_KAFKA,
                                  list->name, rt_json_text_of(row, "name"));
        const bool is_idle = strcmp(rt_json_text_of(row, "state"), "Empty") == 0;
        json_object_set_new(group, "state", json_string(is_idle ? "idle" : "active"));
    }
}

// Adds the queues with the AMQP listener's counts. The subscription's own would mislead: it counts
// batches, and its only consumer is the broker.
static void queues_add(struct view *view, json_t *groups, const struct admin_request *list) {
    for (size_t i = 0; i < json_array_size(list->answer); i++) {
        const json_t *row = json_array_get(list->answer, i);
        json_t *group =
            group_add(view, groups, GROUP_QUEUE, list->name, rt_json_text_of(row, "name"));
        json_t *messages = json_object_get(row, "messages");
        const json_t *consumers = json_object_get(row, "consumers");
        // A stream's message count is not its lag, since it keeps what its consumers have read.
        if (strcmp(rt_json_text_of(row, "type"), "stream") != 0) {
            json_object_set(group, "lag", json_is_integer(messages) ? messages : json_null());
            json_object_set_new(group, "lagUnit", json_string("messages"));
        }
        json_object_set_new(group, "state",
                            !json_is_integer(consumers)     ? json_null()
                            : json_integer_value(consumers) ? json_string("active")
                                                            : json_string("idle"));
        if (!json_is_integer(messages))
            view_note_unknown(view, "the messages of queue %s", rt_json_text_of(row, "name"));
    }
}

static void kafka_groups_and_queues_fetch(struct view *view, const struct survey *survey,
                                          json_t *groups) {
    struct admin_request *lists =
        rt_arena_zero(&view->arena, 2 * json_object_size(survey->spaces) + 1, sizeof(*lists));
    const char *space;
    const json_t *unused;
    size_t count = 0;
    json_object_foreach(survey->spaces, space, unused) {
        if (matches_kind_filter(view, GROUP_KAFKA) || matches_kind_filter(view, GROUP_KAFKA_SHARE))
            lists[count++] = (struct admin_request){
                .name = space, .path = view_listener_path(view, "kafka", space, "group-list")};
        if (matches_kind_filter(view, GROUP_QUEUE) &&
            (!survey->topic || strstr(survey->topic, "/" BROKER_QUEUE_NAME_PREFIX)))
            lists[count++] = (struct admin_request){
                .name = space, .path = view_listener_path(view, "amqp", space, "queues")};
    }
    view_get_all(view, lists, count);
    for (size_t i = 0; i < count; i++) {
        const bool is_kafka = strncmp(lists[i].path, "v3/kafka", strlen("v3/kafka")) == 0;
        if (lists[i].answer)
            (is_kafka ? kafka_groups_add : queues_add)(view, groups, &lists[i]);
        else if (lists[i].status != NO_LISTENER && (is_kafka || lists[i].status != NO_VHOST))
            view_note_unknown(view, "the %s of namespace %s: %s",
                              is_kafka ? "Kafka groups" : "queues", lists[i].name,
                              view_failure(view, &lists[i]));
        json_decref(lists[i].answer);
    }
}

// On a topic of another namespace, a Kafka group is called TENANT/NAMESPACE/GROUP.
static json_t *group_of_cursor(struct view *view, json_t *groups, const char *full,
                               const json_t *cursor) {
    const enum group_kind kind = group_kind_of_cursor(cursor);
    const char *name = rt_json_text_of(cursor, "name");
    const char *place = kind == GROUP_SUBSCRIPTION ? full : view_topic_space(view, full);
    const char *slash = strchr(name, '/');
    slash = slash ? strchr(slash + 1, '/') : NULL;
    if (slash && (kind == GROUP_KAFKA || kind == GROUP_KAFKA_SHARE) &&
        !json_object_get(groups, group_key_of(view, kind, place, name))) {
        const char *space = rt_arena_text(&view->arena, RT_BYTES(name, (size_t)(slash - name)));
        json_t *group = json_object_get(groups, group_key_of(view, kind, space, slash + 1));
        if (group) return group;
    }
    return group_add(view, groups, kind, place, name);
}

static void cursor_add(json_t *group, const json_t *topic, const char *part, json_t *cursor) {
    json_t *topics = json_object_get(group, "topics"), *full = json_object_get(topic, "topic");
    json_t *reason = json_object_get(cursor, "reason");
    if (!json_equal(json_array_get(topics, json_array_size(topics) - 1), full))
        json_array_append(topics, full);
    json_object_set(cursor, "topic", full);
    json_object_set_new(cursor, "partition", json_string(part));
    json_array_append(json_object_get(group, "cursors"), cursor);
    // "noConsumers" may be intended, so any other reason replaces it.
    const char *before = rt_json_text_of(group, "blocked");
    if (reason && (!before[0] || strcmp(before, "noConsumers") == 0))
        json_object_set(group, "blocked", reason);
}

static void topic_groups_add(struct view *view, json_t *groups, const json_t *topic) {
    const char *part, *full = rt_json_text_of(topic, "topic");
    const json_t *row;
    json_object_foreach(json_object_get(topic, "parts"), part, row) {
        const json_t *cursors = json_object_get(json_object_get(row, "details"), "cursors");
        for (size_t i = 0; i < json_array_size(cursors); i++) {
            json_t *cursor = json_array_get(cursors, i);
            if (matches_kind_filter(view, group_kind_of_cursor(cursor)))
                cursor_add(group_of_cursor(view, groups, full, cursor), topic, part, cursor);
        }
    }
}

// Adds a cursor's lag to the group's. Mixed units make the sum an estimate; a lag of 0 fits any
// unit.
static void lag_add(json_t *group, const json_t *cursor) {
    const char *unit = rt_json_text_of(cursor, "lagUnit");
    if (!rt_json_integer_of(group, "lag"))
        json_object_set_new(group, "lagUnit", json_string(unit));
    else if (rt_json_integer_of(cursor, "lag") &&
             strcmp(unit, rt_json_text_of(group, "lagUnit")) != 0)
        json_object_set_new(group, "lagUnit", json_string("estimatedMessages"));
    view_number_add(group, "lag", rt_json_integer_of(cursor, "lag"));
}

// Sums up the group's cursors. `doubts` has the topics without statistics, and their namespaces.
static void group_lag_and_state_compute(json_t *group, const json_t *doubts) {
    const json_t *cursors = json_object_get(group, "cursors");
    const enum group_kind kind = group_kind_of(group);
    const bool is_listed = json_object_get(group, "state") != NULL;
    const char *place = kind == GROUP_SUBSCRIPTION
                            ? rt_json_text_of(json_array_get(cursors, 0), "topic")
                            : rt_json_text_of(group, "namespace");
    bool is_active = false, is_doubtful = json_object_get(doubts, place) != NULL;
    if (kind == GROUP_QUEUE && is_listed) return;
    for (size_t i = 0; i < json_array_size(cursors); i++) {
        const json_t *cursor = json_array_get(cursors, i);
        lag_add(group, cursor);
        is_active |= json_is_true(json_object_get(cursor, "isActive"));
        is_doubtful |= json_object_get(doubts, rt_json_text_of(cursor, "topic")) != NULL;
    }
    // The coordinator reports a group as idle before its mirror subscriptions do.
    if (strcmp(rt_json_text_of(group, "state"), "idle") == 0 && rt_json_integer_of(group, "lag") &&
        !json_object_get(group, "blocked"))
        json_object_set_new(group, "blocked", json_string("noConsumers"));
    if (is_doubtful) json_object_set_new(group, "lag", json_null());
    if (is_doubtful && !json_object_get(group, "blocked"))
        json_object_set_new(group, "blocked", json_null());
    if (!is_listed)
        json_object_set_new(group, "state",
                            is_active     ? json_string("active")
                            : is_doubtful ? json_null()
                                          : json_string("idle"));
}

json_t *groups_of(struct view *view, const struct survey *survey) {
    json_t *groups = json_object(), *doubts = json_object(), *group, *topic;
    json_t *topics = admin_sorted(survey->topics, NULL, "topic", "topic");
    const char *key;
    void *next;
    size_t i = 0;
    kafka_groups_and_queues_fetch(view, survey, groups);
    json_array_foreach(topics, i, topic) {
        const char *full = rt_json_text_of(topic, "topic");
        topic_groups_add(view, groups, topic);
        if (survey_topic_is_known(topic)) continue;
        json_object_set_new(doubts, full, json_true());
        json_object_set_new(doubts, view_topic_space(view, full), json_true());
    }
    json_object_foreach_safe(groups, next, key, group) {
        group_lag_and_state_compute(group, doubts);
        if (!matches_kind_filter(view, group_kind_of(group)) ||
            (survey->topic && !json_array_size(json_object_get(group, "topics"))))
            json_object_del(groups, key);
    }
    json_t *sorted = admin_sorted(groups, NULL, "name", "key");
    json_array_foreach(sorted, i, group) json_object_del(group, "key");
    json_decref(groups);
    json_decref(doubts);
    json_decref(topics);
    return sorted;
}

json_t *groups_fetch(struct view *view, bool is_wide) {
    const struct view_flags *flags = &view->flags;
    struct survey survey = {.space =
                                is_wide && !view_is_given(flags->space) ? NULL : view_space(view)};
    json_t *groups = NULL;
    if (view_is_given(flags->topic) && !(survey.topic = view_topic_full(view, flags->topic)))
        return NULL;
    if (survey_collect(view, &survey)) {
        if (survey.topic && !json_object_size(survey.topics) && !json_array_size(view->unknown))
            pulsar_complain(view->session.command, "there is no topic '%s'", flags->topic);
        else
            groups = groups_of(view, &survey);
    }
    survey_fini(&survey);
    return groups;
}

// CHOOSING AND PRINTING

json_t *group_choose(struct view *view, const json_t *groups, const char *name) {
    json_t *chosen = NULL, *group;
    size_t i = 0, count = 0;
    json_array_foreach(groups, i, group) {
        if (strcmp(rt_json_text_of(group, "name"), name) != 0) continue;
        chosen = group;
        count++;
    }
    if (count > 1)
        pulsar_complain(view->session.command,
                        "%zu groups are called '%s'; 'geminga groups list' shows them, and --topic "
                        "or --kind chooses one",
                        count, name);
    else if (!count && json_array_size(view->unknown))
        pulsar_complain(view->session.command, "whether there is a group '%s' is unknown", name);
    else if (!count)
        pulsar_complain(view->session.command, "there is no group '%s' %s %s", name,
                        view_is_given(view->flags.topic) ? "on topic" : "in namespace",
                        view_is_given(view->flags.topic) ? view->flags.topic : view_space(view));
    return count == 1 ? chosen : NULL;
}

const char *group_listener_path(struct view *view, const json_t *group, const char *last,
                                const char *key) {
    const char *name = users_encode(&view->arena, rt_json_text_of(group, "name"));
    return view_listener_path(view, group_is_of_kafka(group) ? "kafka" : "amqp",
                              rt_json_text_of(group, "namespace"),
                              rt_arena_print(&view->arena, "%s?%s=%s", last, key, name));
}

static json_t *topics_cell(const json_t *group) {
    const json_t *topics = json_object_get(group, "topics");
    if (!json_array_size(topics)) return NULL;
    const char *first = view_topic_short(json_string_value(json_array_get(topics, 0)));
    if (json_array_size(topics) == 1) return json_string(first);
    return json_sprintf("%s and %zu more", first, json_array_size(topics) - 1);
}

json_t *group_lag_cell(const json_t *row) {
    const char *unit = rt_json_text_of(row, "lagUnit");
    const long long lag = rt_json_integer_of(row, "lag");
    if (lag && strcmp(unit, "entries") == 0)
        return json_sprintf("%lld %s", lag, lag == 1 ? "entry" : "entries");
    if (lag && strcmp(unit, "estimatedMessages") == 0) return json_sprintf("about %lld", lag);
    return view_cell(row, "lag");
}

void groups_print(const json_t *groups) {
    static const char *const headings[] = {"GROUP", "KIND",    "NAMESPACE", "STATE",
                                           "LAG",   "BLOCKED", "TOPICS",    NULL};
    json_t *rows = json_array();
    const json_t *group;
    size_t i = 0;
    json_array_foreach(groups, i, group) {
        json_array_append_new(rows, VIEW_ROW(view_cell(group, "name"), view_cell(group, "kind"),
                                             view_cell(group, "namespace"),
                                             view_cell(group, "state"), group_lag_cell(group),
                                             view_cell(group, "blocked"), topics_cell(group)));
    }
    view_table_print(headings, rows);
}
