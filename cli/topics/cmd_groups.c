// `geminga groups`, and its commands that only show.
#include <stdio.h>
#include <string.h>

#include "broker/names/internal_clients.h"
#include "broker/names/kafka.h"
#include "broker/names/mirrors.h"
#include "cli/topics/commands.h"
#include "cli/topics/groups.h"

// LISTING

static const char *const sorts[] = {"name", "lag", NULL};

static int groups_list(struct view *view) {
    json_t *groups = groups_fetch(view, true);
    if (!groups) return CLI_FAILED;
    json_t *sorted =
        view->flags.sort ? admin_sorted(groups, "lag", "name", "namespace") : json_incref(groups);
    for (size_t i = 0; i < json_array_size(sorted); i++)
        json_object_del(json_array_get(sorted, i), "cursors");
    if (view->flags.is_json)
        view_json_print(view, json_pack("{s:O}", "groups", sorted));
    else
        groups_print(sorted);
    json_decref(sorted);
    json_decref(groups);
    return CLI_OK;
}

// DESCRIBING

// Adds the group's topics in other namespaces, since the fan-out query covers only its own
// namespace.
static void other_namespace_topics_add(struct view *view, json_t *group, const json_t *rows) {
    json_t *topics = json_object_get(group, "topics");
    const char *prefix = group_kind_of(group) == GROUP_KAFKA
                             ? broker_mirror_traits(BROKER_MIRRORS_OF_KAFKA)->prefix
                             : BROKER_SHARE_GROUP_PREFIX;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        const char *topic = rt_json_text_of(row, "topic");
        char *full = rt_arena_print(&view->arena, "persistent://%s", topic);
        broker_kafka_name_escape(full, strlen(full));
        if (!strchr(topic, '/') || !json_object_get(row, "offset") ||
            rt_json_has_text(topics, full))
            continue;
        json_array_append_new(topics, json_string(full));
        json_array_append_new(json_object_get(group, "cursors"),
                              json_pack("{s:s, s:s+++}", "topic", full, "subscription", prefix,
                                        rt_json_text_of(group, "namespace"), "/",
                                        rt_json_text_of(group, "name")));
    }
}

// Describes a Kafka group by asking its coordinator, which has the offsets and members, and never
// lags behind a commit.
static void kafka_describe(struct view *view, json_t *group) {
    json_t *answer =
        view_ask(view, "GET", group_listener_path(view, group, "group", "group"), NULL);
    json_t *rows = json_object_get(answer, "partitions"), *lag = json_object_get(answer, "lag"),
           *row;
    size_t i = 0, failed = 0;
    json_array_foreach(rows, i, row) {
        if (!json_object_get(row, "error")) continue;
        json_object_set(row, "endOffset", json_null());
        json_object_set(row, "lag", json_null());
        failed++;
    }
    other_namespace_topics_add(view, group, rows);
    if (!answer) view_note_unknown(view, "the offsets and members of the group");
    if (failed) view_note_unknown(view, "the ends of %zu partitions", failed);
    if (json_is_false(json_object_get(answer, "complete")))
        view_note_unknown(view, "some members, since the group is too large");
    json_object_set(group, "partitions", answer ? rows : json_null());
    json_object_set(group, "members", answer ? json_object_get(answer, "members") : json_null());
    if (!answer || failed)
        json_object_set(group, "lag", json_null());
    else if (json_is_integer(lag))
        json_object_update_new(group, json_pack("{s:O, s:s}", "lag", lag, "lagUnit", "messages"));
    json_decref(answer);
}

static void partition_lags_add(json_t *group) {
    json_t *rows = json_array();
    const json_t *cursor;
    size_t i = 0;
    json_array_foreach(json_object_get(group, "cursors"), i, cursor) {
        json_array_append_new(rows, json_pack("{s:s, s:I, s:s, s:I}", "topic",
                                              rt_json_text_of(cursor, "partition"), "lag",
                                              rt_json_integer_of(cursor, "lag"), "lagUnit",
                                              rt_json_text_of(cursor, "lagUnit"), "bytes",
                                              rt_json_integer_of(cursor, "backlogSize")));
    }
    // Uses the listener's count of a queue's messages, since its subscription may count fewer.
    if (group_kind_of(group) == GROUP_QUEUE && i == 1) {
        json_object_set(json_array_get(rows, 0), "lag", json_object_get(group, "lag"));
        json_object_set(json_array_get(rows, 0), "lagUnit", json_object_get(group, "lagUnit"));
    }
    json_object_set_new(group, "partitions", rows);
}

// One request for each topic gives the reasons of all its partitions.
static void blocked_reasons_fetch(struct view *view, json_t *group) {
    const json_t *cursors = json_object_get(group, "cursors"), *cursor;
    struct admin_request *whys =
        rt_arena_zero(&view->arena, json_array_size(cursors) + 1, sizeof(*whys));
    json_t *reasons = json_array(), *reason;
    size_t i = 0, j = 0, count = 0;
    json_array_foreach(cursors, i, cursor) {
        const char *full = rt_json_text_of(cursor, "topic");
        if (count && strcmp(whys[count - 1].name, full) == 0) continue;
        whys[count++] = (struct admin_request){
            .name = full,
            .path = rt_arena_print(
                &view->arena, "%s/why-blocked",
                view_subscription_path(view, full, rt_json_text_of(cursor, "subscription")))};
    }
    view_get_all(view, whys, count);
    for (i = 0; i < count; i++) {
        if (!whys[i].answer)
            view_note_unknown(view, "whether the group is blocked on %s: %s",
                              view_topic_short(whys[i].name), view_failure(view, &whys[i]));
        json_array_foreach(whys[i].answer, j, reason) {
            json_object_set_new(reason, "topic", json_string(whys[i].name));
            json_array_append(reasons, reason);
        }
        json_decref(whys[i].answer);
    }
    json_object_set_new(group, "reasons", reasons);
}

static json_t *cell_of(const json_t *row, const char *key) {
    if (strcmp(key, "topic") == 0) return json_string(view_topic_short(rt_json_text_of(row, key)));
    return strcmp(key, "lag") == 0 ? group_lag_cell(row) : view_cell(row, key);
}

static void table_show(const json_t *rows, const char *const *headings, const char *const *keys) {
    json_t *lines = json_array();
    const json_t *row;
    size_t i = 0;
    if (!json_array_size(rows)) return json_decref(lines);
    json_array_foreach(rows, i, row) {
        json_t *cells[VIEW_COLUMNS_MAX] = {NULL};
        for (size_t c = 0; keys[c]; c++) cells[c] = cell_of(row, keys[c]);
        json_array_append_new(lines, view_row(cells, VIEW_COLUMNS_MAX));
    }
    putchar('\n');
    view_table_print(headings, lines);
}

#define TEXTS(...) ((const char *const[]){__VA_ARGS__, NULL})

static void group_print(json_t *group) {
    const json_t *partitions = json_object_get(group, "partitions");
    json_t *alone = json_pack("[O]", group);
    groups_print(alone);
    json_decref(alone);
    if (group_is_of_kafka(group))
        table_show(partitions, TEXTS("TOPIC", "PARTITION", "OFFSET", "END", "LAG", "CLIENT"),
                   TEXTS("topic", "partition", "offset", "endOffset", "lag", "clientId"));
    else
        table_show(partitions, TEXTS("TOPIC", "LAG", "BYTES"), TEXTS("topic", "lag", "bytes"));
    table_show(json_object_get(group, "members"), TEXTS("CLIENT", "HOST", "PARTITIONS", "MEMBER"),
               TEXTS("clientId", "host", "partitions", "memberId"));
    table_show(json_object_get(group, "reasons"), TEXTS("TOPIC", "PARTITION", "WHY"),
               TEXTS("topic", "partition", "text"));
}

static int group_describe(struct view *view) {
    json_t *groups = groups_fetch(view, false);
    json_t *group = groups ? json_incref(group_choose(view, groups, view->words[0])) : NULL;
    json_decref(groups);
    if (!group) return CLI_FAILED;
    if (group_is_of_kafka(group))
        kafka_describe(view, group);
    else
        partition_lags_add(group);
    blocked_reasons_fetch(view, group);
    json_object_del(group, "cursors");
    if (view->flags.is_json)
        view_json_print(view, json_incref(group));
    else
        group_print(group);
    json_decref(group);
    return CLI_OK;
}

// THE COMMANDS

static int run_list(const struct cli_call *call) {
    return view_run(call, "groups", 0, 0, groups_list);
}

static int run_describe(const struct cli_call *call) {
    return view_run(call, "groups", 1, 1, group_describe);
}

static const struct rt_option list_options[] = {
    TEXT_OPTION("namespace", VIEW_AT(space), "",
                "-n: only the groups and topics of this TENANT/NAMESPACE."),
    TEXT_OPTION("topic", VIEW_AT(topic), "",
                "-t: only the groups of this topic, with their lag on it."),
    GROUP_KIND_OPTION,
    CHOICE_OPTION("sort", VIEW_AT(sort), "name", sorts, "The order; the largest lag first."),
    VIEW_JSON,
    ADMIN_ACCESS_OPTIONS};
static const struct rt_option describe_options[] = {GROUP_CHOICE_OPTIONS, VIEW_JSON,
                                                    ADMIN_ACCESS_OPTIONS};
static const struct rt_option_table list_table = OPTION_TABLE("topics", list_options),
                                    describe_table = OPTION_TABLE("topics", describe_options);

static const struct cli_command own[] = {
    {"list", "List the groups with their lag.", "[FLAGS]",
     "A group is idle while it has no consumer. A Kafka group has no lag before its first commit.\n"
     "A lag counts messages, unless it says entries: an entry is a message or a whole batch.",
     &list_table, .run = run_list},
    {"describe", "Show the lag of a group by partition, and why it is blocked.", "GROUP [FLAGS]",
     "Example:\n  geminga groups describe billing", &describe_table, .run = run_describe},
};
static const struct cli_command *const parts[] = {&own[0], &own[1], &groups_command_reset,
                                                  &groups_command_delete};
static const size_t part_count = sizeof(parts) / sizeof(parts[0]);

const struct cli_command cli_command_groups = {
    .name = "groups",
    .summary = "List, describe, reset and delete subscriptions, consumer groups and queues.",
    .usage = "COMMAND [ARGUMENTS] [FLAGS]",
    .about =
        "A group is a subscription, a group of Kafka or RocketMQ, a queue of AMQP, or a shared\n"
        "subscription of MQTT.",
    .parts = parts,
    .part_count = &part_count,
    .aliases = view_aliases,
};
