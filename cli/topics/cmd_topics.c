// `geminga topics`, and its commands that only show.
#include <stdio.h>
#include <string.h>

#include "cli/shared/pulsar_run.h"
#include "cli/topics/commands.h"
#include "cli/topics/groups.h"

enum { HOLDERS_SHOWN = 2 };

// THE ROW OF A TOPIC

static void backlog_holder_add(json_t *holders, const json_t *cursor) {
    const enum group_kind kind = group_kind_of_cursor(cursor);
    const char *key = rt_json_text_of(cursor, "subscription");
    if (!json_is_true(json_object_get(cursor, "holds")) ||
        !rt_json_integer_of(cursor, "backlogSize"))
        return;
    if (!json_object_get(holders, key))
        json_object_set_new(holders, key,
                            json_pack("{s:s, s:s}", "kind",
                                      kind == GROUP_ANY ? "broker" : group_kinds[kind], "name",
                                      rt_json_text_of(cursor, "name")));
    view_number_add(json_object_get(holders, key), "bytes",
                    rt_json_integer_of(cursor, "backlogSize"));
}

// Returns what keeps the topic's data: subscriptions, the largest first, and then retention rules.
static json_t *backlog_holders_of(const json_t *topic, json_t *groups) {
    json_t *holders = json_object();
    const json_t *row, *retaining = NULL;
    const char *part;
    bool keeps_unclaimed = false;
    json_object_foreach(json_object_get(topic, "parts"), part, row) {
        const json_t *details = json_object_get(row, "details");
        const json_t *cursors = json_object_get(details, "cursors");
        for (size_t i = 0; i < json_array_size(cursors); i++) {
            const json_t *cursor = json_array_get(cursors, i);
            backlog_holder_add(holders, cursor);
            if (group_kind_of_cursor(cursor) != GROUP_ANY)
                json_object_set(groups, rt_json_text_of(cursor, "subscription"), json_true());
        }
        if (json_object_get(details, "retentionMs")) retaining = details;
        keeps_unclaimed |= json_object_get(details, "keepsUnclaimed") != NULL;
    }
    json_t *sorted = admin_sorted(holders, "bytes", "name", "kind");
    if (retaining)
        json_array_append_new(sorted,
                              json_pack("{s:s, s:I, s:I}", "kind", "retention", "limitMs",
                                        rt_json_integer_of(retaining, "retentionMs"), "limitBytes",
                                        rt_json_integer_of(retaining, "retentionSize")));
    if (keeps_unclaimed) json_array_append_new(sorted, json_pack("{s:s}", "kind", "unread"));
    json_decref(holders);
    return sorted;
}

static json_t *row_of(const json_t *topic) {
    const json_t *parts = json_object_get(topic, "parts"), *row;
    json_t *groups = json_object();
    json_int_t all = 0, on_bookies = 0, in_bucket = 0;
    double rate = 0;
    const char *part;
    json_object_foreach((json_t *)parts, part, row) {
        all += rt_json_integer_of(row, "storageSize");
        on_bookies += rt_json_integer_of(json_object_get(row, "details"), "bookieSize");
        in_bucket += rt_json_integer_of(json_object_get(row, "details"), "offloadedSize");
        rate += json_number_value(json_object_get(row, "msgRateIn"));
    }
    json_t *out = json_pack(
        "{s:O, s:O*, s:I, s:I, s:I, s:f, s:o}", "topic", json_object_get(topic, "topic"),
        "partitions", json_object_get(topic, "partitions"), "bytes", all, "bookieBytes", on_bookies,
        "bucketBytes", in_bucket, "msgRateIn", rate, "heldBy", backlog_holders_of(topic, groups));
    view_number_add(out, "groupCount", (json_int_t)json_object_size(groups));
    json_decref(groups);
    if (survey_topic_is_known(topic)) return out;
    static const char *const stats[] = {"bytes",  "bookieBytes", "bucketBytes", "msgRateIn",
                                        "heldBy", "groupCount",  NULL};
    for (size_t i = 0; stats[i]; i++) json_object_set(out, stats[i], json_null());
    return out;
}

// TABLES

static void duration_print(json_int_t ms, struct rt_buf *out) {
    static const struct {
        json_int_t ms;
        const char *name;
    } units[] = {{86400000, "d"}, {3600000, "h"}, {60000, "m"}, {1000, "s"}, {1, "ms"}};
    size_t i = 0;
    while (ms % units[i].ms) i++;
    rt_buf_print(out, " %lld%s", (long long)(ms / units[i].ms), units[i].name);
}

static void backlog_holder_print(struct view *view, const json_t *holder, struct rt_buf *out) {
    const char *kind = rt_json_text_of(holder, "kind");
    const json_int_t ms = rt_json_integer_of(holder, "limitMs"),
                     bytes = rt_json_integer_of(holder, "limitBytes");
    rt_buf_print(out, "%s%s", out->size ? ", " : "", kind);
    if (json_object_get(holder, "name"))
        rt_buf_print(out, " %s (%s)", rt_json_text_of(holder, "name"),
                     view_size_text(view, rt_json_integer_of(holder, "bytes")));
    if (ms > 0) duration_print(ms, out);
    if (bytes > 0) rt_buf_print(out, " up to %s", view_size_text(view, bytes));
    if (ms < 0 && bytes < 0) rt_buf_print(out, " for ever");
}

static json_t *backlog_holders_cell(struct view *view, const json_t *row, size_t shown) {
    const json_t *holders = json_object_get(row, "heldBy"), *holder;
    struct rt_buf text = {0};
    size_t i = 0;
    if (json_is_null(holders)) return view_cell(row, "heldBy");
    json_array_foreach(holders, i, holder) {
        if (i < shown || !json_object_get(holder, "name"))
            backlog_holder_print(view, holder, &text);
        else if (i == shown)
            rt_buf_print(&text, ", further groups");
    }
    json_t *cell = text.size ? rt_json_text(rt_buf_bytes(&text)) : NULL;
    rt_buf_fini(&text);
    return cell;
}

static json_t *rate_cell(const json_t *row) {
    const json_t *rate = json_object_get(row, "msgRateIn");
    return json_is_number(rate) ? json_sprintf("%.0f", json_number_value(rate))
                                : view_cell(row, "msgRateIn");
}

static void topics_print(struct view *view, const char *first, const json_t *topics,
                         size_t holders) {
    const char *const headings[] = {first,  "PARTITIONS", "BOOKIES", "BUCKET",
                                    "IN/S", "GROUPS",     "HELD BY", NULL};
    json_t *rows = json_array();
    const json_t *row;
    size_t i = 0;
    json_array_foreach(topics, i, row) {
        const bool is_plain = json_is_integer(json_object_get(row, "partitions")) &&
                              !rt_json_integer_of(row, "partitions");
        json_array_append_new(
            rows, VIEW_ROW(json_string(view_topic_short(rt_json_text_of(row, "topic"))),
                           is_plain ? NULL : view_cell(row, "partitions"),
                           view_size_cell(view, row, "bookieBytes"),
                           view_size_cell(view, row, "bucketBytes"), rate_cell(row),
                           view_cell(row, "groupCount"), backlog_holders_cell(view, row, holders)));
    }
    view_table_print(headings, rows);
}

// COMMANDS

static const char *const sorts[] = {"name", "size", "rate", NULL};

static int topics_list(struct view *view) {
    static const char *const sorted_by[] = {NULL, "bytes", "msgRateIn"};
    struct survey survey = {.space = view_is_given(view->flags.space) ? view->flags.space : NULL};
    const bool is_taken = survey_collect(view, &survey);
    json_t *rows = json_array();
    const json_t *topic;
    const char *full;
    json_object_foreach(survey.topics, full, topic) json_array_append_new(rows, row_of(topic));
    json_t *sorted = admin_sorted(rows, sorted_by[view->flags.sort], "topic", "topic");
    if (is_taken && view->flags.is_json)
        view_json_print(view, json_pack("{s:O}", "topics", sorted));
    else if (is_taken)
        topics_print(view, "TOPIC", sorted, HOLDERS_SHOWN);
    json_decref(sorted);
    json_decref(rows);
    survey_fini(&survey);
    return is_taken ? CLI_OK : CLI_FAILED;
}

// Each partition has a row like that of a topic, in the order of their numbers.
static json_t *partitions_of(const json_t *topic) {
    json_t *rows = json_array(), *stats;
    const char *part;
    if (!json_is_true(json_object_get(topic, "isPartitioned"))) return rows;
    json_object_foreach(json_object_get(topic, "parts"), part, stats) {
        json_t *alone = json_pack("{s:s, s:{s:O}}", "topic", part, "parts", part, stats);
        json_t *row = row_of(alone);
        view_number_add(row, "order", -(json_int_t)strlen(part));
        json_array_append_new(rows, row);
        json_decref(alone);
    }
    json_t *sorted = admin_sorted(rows, "order", "topic", "topic");
    for (size_t i = 0; i < json_array_size(sorted); i++)
        json_object_del(json_array_get(sorted, i), "order");
    json_decref(rows);
    return sorted;
}

// Returns the time to live and the properties, among which are Kafka's configs.
static json_t *settings_of(struct view *view, const char *full) {
    const char *path = view_topic_path(view, full);
    struct admin_request requests[] = {
        {.name = "ttlSeconds",
         .path = rt_arena_print(&view->arena, "%s/messageTTL?applied=true", path)},
        {.name = "properties", .path = rt_arena_print(&view->arena, "%s/properties", path)}};
    json_t *settings = json_object();
    if (full[0] != 'p') return settings;  // a non-persistent topic has neither
    view_get_all(view, requests, 2);
    for (size_t i = 0; i < 2; i++) {
        const struct admin_request *request = &requests[i];
        if (request->answer) json_object_set_new(settings, request->name, request->answer);
        if (request->status / 100 == 2) continue;
        json_object_set(settings, request->name, json_null());
        view_note_unknown(view, "%s: %s", request->name, view_failure(view, request));
    }
    return settings;
}

static void settings_print(const json_t *topic) {
    static const char *const headings[] = {"SETTING", "VALUE", NULL};
    json_t *rows = json_array(), *value;
    const char *name;
    if (rt_json_integer_of(topic, "ttlSeconds") > 0)
        json_array_append_new(
            rows, VIEW_ROW(json_string("ttl"), json_sprintf("%llds", (long long)rt_json_integer_of(
                                                                         topic, "ttlSeconds"))));
    json_object_foreach(json_object_get(topic, "properties"), name, value) {
        if (strncmp(name, "geminga.", strlen("geminga.")) != 0)
            json_array_append_new(rows, VIEW_ROW(json_string(name), json_incref(value)));
    }
    if (!json_array_size(rows)) return json_decref(rows);
    putchar('\n');
    view_table_print(headings, rows);
}

static void topic_show(struct view *view, const struct survey *survey, const json_t *topic) {
    json_t *row = row_of(topic), *parts = partitions_of(topic);
    json_t *groups = groups_of(view, survey), *alone = json_pack("[o]", row);
    json_object_update_new(row, settings_of(view, survey->topic));
    json_object_set_new(row, "byPartition", parts);
    json_object_set_new(row, "groups", groups);
    for (size_t i = 0; i < json_array_size(groups); i++)
        json_object_del(json_array_get(groups, i), "cursors");
    if (view->flags.is_json) {
        view_json_print(view, json_incref(row));
    } else {
        topics_print(view, "TOPIC", alone, SIZE_MAX);
        if (json_array_size(parts)) putchar('\n');
        if (json_array_size(parts)) topics_print(view, "PARTITION", parts, HOLDERS_SHOWN);
        if (json_array_size(groups)) putchar('\n');
        if (json_array_size(groups)) groups_print(groups);
        settings_print(row);
    }
    json_decref(alone);
}

static int topic_describe(struct view *view) {
    struct survey survey = {.topic = view_topic_full(view, view->words[0])};
    if (!survey.topic) return CLI_USAGE;
    view->flags.has_internal = true;
    const bool is_taken = survey_collect(view, &survey);
    const json_t *topic = is_taken ? json_object_get(survey.topics, survey.topic) : NULL;
    if (topic)
        topic_show(view, &survey, topic);
    else if (is_taken && !json_array_size(view->unknown))
        pulsar_complain(view->session.command, "there is no topic '%s'", view->words[0]);
    const int status = topic ? CLI_OK : CLI_FAILED;
    survey_fini(&survey);
    return status;
}

static int run_list(const struct cli_call *call) {
    return view_run(call, "topics", 0, 0, topics_list);
}

static int run_describe(const struct cli_call *call) {
    return view_run(call, "topics", 1, 1, topic_describe);
}

static const struct rt_option list_options[] = {
    TEXT_OPTION("namespace", VIEW_AT(space), "", "-n: only the topics of this TENANT/NAMESPACE."),
    CHOICE_OPTION("sort", VIEW_AT(sort), "name", sorts, "The order; the largest or busiest first."),
    BOOL_OPTION("internal", VIEW_AT(has_internal), "false", "Also list the brokers' own topics."),
    VIEW_JSON, ADMIN_ACCESS_OPTIONS};
static const struct rt_option describe_options[] = {VIEW_SPACE_OF_NAMES, VIEW_JSON,
                                                    ADMIN_ACCESS_OPTIONS};
static const struct rt_option_table list_table = OPTION_TABLE("topics", list_options),
                                    describe_table = OPTION_TABLE("topics", describe_options);

static const struct cli_command own[] = {
    {"list", "List the topics with their sizes, and what keeps their messages.", "[FLAGS]",
     "Sizes count one replica. HELD BY names the groups whose backlog is kept, the retention, and\n"
     "'unread' for messages that are kept because no subscription has had them.",
     &list_table, .run = run_list},
    {"describe", "Show a topic with its partitions, groups and settings.", "TOPIC [FLAGS]",
     "TOPIC is NAME or TENANT/NAMESPACE/NAME.", &describe_table, .run = run_describe},
};
static const struct cli_command *const parts[] = {&own[0], &own[1], &topics_command_create,
                                                  &topics_command_set, &topics_command_delete};
static const size_t part_count = sizeof(parts) / sizeof(parts[0]);

const struct cli_command cli_command_topics = {
    .name = "topics",
    .summary = "List, describe, create, change and delete the topics of all protocols.",
    .usage = "COMMAND [ARGUMENTS] [FLAGS]",
    .about = "'geminga admin topics' has the further commands of pulsar-admin.",
    .parts = parts,
    .part_count = &part_count,
    .aliases = view_aliases,
};
