// `geminga groups reset` and `delete`.
#include <stdio.h>
#include <string.h>

#include "broker/names/kafka.h"
#include "cli/messages/message_choice.h"
#include "cli/shared/pulsar_run.h"
#include "cli/topics/commands.h"
#include "cli/topics/groups.h"
#include "cli/users/users.h"

// Returns the groups, or NULL after printing an error. Refuses if some are partly unknown, since
// such a group could be mistaken for another one, or changed only in part.
static json_t *known_groups_fetch(struct view *view) {
    json_t *groups = groups_fetch(view, false);
    if (!groups || !json_array_size(view->unknown)) return groups;
    pulsar_complain(view->session.command,
                    "nothing was changed, since some groups are unknown; --topic and --kind "
                    "narrow what has to be asked");
    json_decref(groups);
    return NULL;
}

// Sends a request for each topic of the group. `last` follows the path of its subscription.
static bool subscriptions_change(struct view *view, const json_t *group, const char *method,
                                 const char *last) {
    const char *previous = "";
    const json_t *cursor;
    size_t i = 0;
    json_array_foreach(json_object_get(group, "cursors"), i, cursor) {
        const char *full = rt_json_text_of(cursor, "topic");
        if (strcmp(full, previous) == 0) continue;
        const char *path =
            view_subscription_path(view, full, rt_json_text_of(cursor, "subscription"));
        if (!view_change(view, method, rt_arena_print(&view->arena, "%s%s", path, last), NULL)) {
            if (i) pulsar_complain(view->session.command, "the group was changed on other topics");
            return false;
        }
        previous = full;
    }
    return true;
}

// RESETTING

struct target {
    const char *to;     // as Kafka's route calls it
    const char *value;  // "": none
};

static bool reset_target_parse(struct view *view, struct target *target) {
    const struct view_flags *flags = &view->flags;
    uint64_t ms = 0;
    if (view_is_given(flags->to) + view_is_given(flags->to_offset) +
            view_is_given(flags->shift_by) !=
        1) {
        pulsar_complain(view->session.command, "give one of --to, --to-offset and --shift-by");
        return false;
    }
    if (flags->to_offset[0])
        *target = (struct target){"offset", flags->to_offset};
    else if (flags->shift_by[0])
        *target = (struct target){"shift", flags->shift_by};
    else if (strcmp(flags->to, "earliest") == 0 || strcmp(flags->to, "latest") == 0)
        *target = (struct target){flags->to, ""};
    else if (message_time_parse(flags->to, view_now_ms(view), &ms))
        *target =
            (struct target){"time", rt_arena_print(&view->arena, "%llu", (unsigned long long)ms)};
    else
        pulsar_complain(view->session.command,
                        "--to '%s' is not earliest, latest, a time as 2026-12-24T11:00:00Z or an "
                        "age as 2h",
                        flags->to);
    return target->to != NULL;
}

// Kafka's clients call a topic of the group's namespace by its local name.
static const char *kafka_topic_of(struct view *view, const json_t *group) {
    if (!view->flags.topic[0]) return "";
    const char *full = view_topic_full(view, view->flags.topic);
    const bool is_own =
        strcmp(view_topic_space(view, full), rt_json_text_of(group, "namespace")) == 0;
    const char *name = is_own ? strrchr(full, '/') + 1 : strstr(full, "://") + strlen("://");
    return rt_arena_text(&view->arena, broker_kafka_name_of(rt_bytes_of(name), &view->arena));
}

// These two return the rows of the partitions, or NULL after printing an error.
static json_t *kafka_reset(struct view *view, const json_t *group, const struct target *target) {
    struct rt_arena *arena = &view->arena;
    json_t *answer = view_ask(
        view, "POST",
        rt_arena_print(arena, "%s&topic=%s&partitions=%s&to=%s&value=%s&dry-run=%s",
                       group_listener_path(view, group, "group-offsets", "group"),
                       users_encode(arena, kafka_topic_of(view, group)),
                       users_encode(arena, view->flags.partitions), target->to,
                       users_encode(arena, target->value), view->flags.executes ? "false" : "true"),
        NULL);
    json_t *rows = json_incref(json_object_get(answer, "partitions"));
    json_decref(answer);
    return rows;
}

// Returns the bytes that are published from a time on, or NULL after printing an error.
static json_t *bytes_published_since(struct view *view, const char *full, const char *time_ms) {
    const char *path = view_topic_path(view, full);
    json_t *id =
        view_ask(view, "GET", rt_arena_print(&view->arena, "%s/messageid/%s", path, time_ms), NULL);
    if (!id) return NULL;
    view_number_add(id, "entryId", -1);  // the route counts the messages behind an id
    return view_ask(view, "PUT", rt_arena_print(&view->arena, "%s/backlogSize", path), id);
}

static json_t *cursors_reset(struct view *view, const json_t *group, const struct target *target) {
    const bool skips_all = strcmp(target->to, "latest") == 0;
    const char *time_ms = target->value[0] ? target->value : "0";
    json_t *rows = json_array();
    const json_t *cursor;
    size_t i = 0;
    json_array_foreach(json_object_get(group, "cursors"), i, cursor) {
        const char *part = rt_json_text_of(cursor, "partition");
        json_t *after = skips_all ? json_integer(0) : bytes_published_since(view, part, time_ms);
        if (!after) break;
        json_array_append_new(rows, json_pack("{s:s, s:I, s:o}", "topic", part, "bytes",
                                              rt_json_integer_of(cursor, "backlogSize"), "newBytes",
                                              after));
    }
    const char *last =
        skips_all ? "/skip_all" : rt_arena_print(&view->arena, "/resetcursor/%s", time_ms);
    if (i == json_array_size(json_object_get(group, "cursors")) &&
        (!view->flags.executes || subscriptions_change(view, group, "POST", last)))
        return rows;
    json_decref(rows);
    return NULL;
}

static void reset_print(struct view *view, const json_t *partitions, bool has_offsets) {
    static const char *const of_offsets[] = {"TOPIC",      "PARTITION", "OFFSET",
                                             "NEW OFFSET", "END",       NULL};
    static const char *const of_bytes[] = {"TOPIC", "BACKLOG", "NEW BACKLOG", NULL};
    json_int_t moved[2] = {0, 0};  // back, forward
    json_t *rows = json_array();
    const json_t *row;
    size_t i = 0, uncounted = 0;
    json_array_foreach(partitions, i, row) {
        json_t *topic = json_string(view_topic_short(rt_json_text_of(row, "topic")));
        json_int_t forward = rt_json_integer_of(row, "bytes") - rt_json_integer_of(row, "newBytes");
        if (json_object_get(row, "offset"))
            forward = rt_json_integer_of(row, "newOffset") - rt_json_integer_of(row, "offset");
        else
            uncounted += has_offsets;
        moved[forward > 0] += forward > 0 ? forward : -forward;
        json_array_append_new(
            rows, has_offsets
                      ? VIEW_ROW(topic, view_cell(row, "partition"), view_cell(row, "offset"),
                                 view_cell(row, "newOffset"), view_cell(row, "endOffset"))
                      : VIEW_ROW(topic, view_size_cell(view, row, "bytes"),
                                 view_size_cell(view, row, "newBytes")));
    }
    view_table_print(has_offsets ? of_offsets : of_bytes, rows);
    for (i = 0; i < 2; i++) {
        if (!moved[i]) continue;
        printf("%s: ", i ? "Skipped" : "Delivered again");
        if (has_offsets)
            printf("up to %lld records\n", (long long)moved[i]);
        else
            printf("about %s\n", view_size_text(view, moved[i]));
    }
    if (uncounted)
        printf("Not counted: partitions for which the group had no offset (%zu)\n", uncounted);
    puts(view->flags.executes ? "The group was reset."
                              : "Nothing was changed; --execute resets the group.");
}

// Returns why the group cannot be reset like this, or NULL.
static const char *reset_refusal_reason(const struct view *view, const json_t *group) {
    const struct view_flags *flags = &view->flags;
    if (group_is_of_kafka(group)) return NULL;
    if (group_kind_of(group) == GROUP_ROCKETMQ)
        return "RocketMQ's own protocol resets its groups: use mqadmin resetOffsetByTime";
    if (flags->to_offset[0] || flags->shift_by[0] || flags->partitions[0])
        return "--to-offset, --shift-by and --partitions are for Kafka's groups; use --to";
    if (!json_array_size(json_object_get(group, "cursors")))
        return "the queue has no stored position: it is unused, temporary or a stream";
    return NULL;
}

static int group_reset(struct view *view) {
    struct target target = {.to = NULL};
    if (!reset_target_parse(view, &target)) return CLI_USAGE;
    json_t *groups = known_groups_fetch(view), *rows = NULL;
    const json_t *group = groups ? group_choose(view, groups, view->words[0]) : NULL;
    const char *obstacle = group ? reset_refusal_reason(view, group) : NULL;
    if (obstacle)
        pulsar_complain(view->session.command, "%s", obstacle);
    else if (group)
        rows = (group_is_of_kafka(group) ? kafka_reset : cursors_reset)(view, group, &target);
    const int status = rows ? CLI_OK : CLI_FAILED;
    if (rows && view->flags.is_json)
        view_json_print(
            view, json_pack("{s:b, s:O}", "executed", view->flags.executes, "partitions", rows));
    else if (rows)
        reset_print(view, rows, group_is_of_kafka(group));
    json_decref(rows);
    json_decref(groups);
    return status;
}

// DELETING

static const char *deletion_refusal_reason(const struct view *view, const json_t *group) {
    const enum group_kind kind = group_kind_of(group);
    const bool is_active = strcmp(rt_json_text_of(group, "state"), "active") == 0;
    if (kind == GROUP_ROCKETMQ || kind == GROUP_ROCKETMQ_POP)
        return "RocketMQ's own protocol deletes its groups: use mqadmin deleteSubGroup -r true";
    if (kind == GROUP_MQTT) return "it ends with the subscription of its last session";
    if (group_is_of_kafka(group) && is_active) return "it has members; stop them first";
    if (group_is_of_kafka(group) && view->flags.topic[0])
        return "a Kafka group is deleted on all its topics; choose it with --kind, not --topic";
    if (kind == GROUP_KAFKA || view->flags.is_forced) return NULL;
    if (is_active) return "it has consumers; --force disconnects them";
    if (kind == GROUP_QUEUE && !json_object_get(group, "lag"))
        return "it is a stream; --force discards its messages";
    return rt_json_integer_of(group, "lag") ? "it has a backlog; --force discards that" : NULL;
}

static bool group_delete(struct view *view, const json_t *group) {
    const bool is_forced = view->flags.is_forced;
    if (group_is_of_kafka(group))
        return view_change(view, "DELETE", group_listener_path(view, group, "group", "group"),
                           NULL);
    if (group_kind_of(group) != GROUP_QUEUE)
        return subscriptions_change(view, group, "DELETE", is_forced ? "?force=true" : "");
    return view_change(view, "DELETE",
                       rt_arena_print(&view->arena, "%s%s",
                                      group_listener_path(view, group, "queue", "name"),
                                      is_forced ? "" : "&if-empty=true&if-unused=true"),
                       NULL);
}

static int chosen_groups_delete(struct view *view, const json_t *chosen) {
    const struct view_flags *flags = &view->flags;
    json_t *deleted = json_array(), *group;
    size_t i = 0;
    json_array_foreach(chosen, i, group) {
        const json_t *cursor = json_array_get(json_object_get(group, "cursors"), 0);
        const bool has_topic = group_kind_of(group) == GROUP_SUBSCRIPTION;
        const char *title =
            rt_arena_print(&view->arena, "%s %s%s%s", rt_json_text_of(group, "kind"),
                           rt_json_text_of(group, "name"), has_topic ? " of " : "",
                           has_topic ? view_topic_short(rt_json_text_of(cursor, "topic")) : "");
        const char *obstacle = deletion_refusal_reason(view, group);
        if (!obstacle && !flags->is_dry && !group_delete(view, group))
            obstacle = "the request has failed";
        if (obstacle) {
            pulsar_complain(view->session.command, "%s: %s", title, obstacle);
            continue;
        }
        if (!flags->is_json) view_report(flags->is_dry ? "would delete" : "deleted", title);
        json_object_del(group, "cursors");
        json_array_append(deleted, group);
    }
    const int status = json_array_size(deleted) == json_array_size(chosen) ? CLI_OK : CLI_FAILED;
    if (flags->is_json)
        view_json_print(view,
                        json_pack("{s:O}", flags->is_dry ? "wouldDelete" : "deleted", deleted));
    json_decref(deleted);
    return status;
}

static int groups_delete(struct view *view) {
    struct rt_pattern *pattern = NULL;
    if (view->flags.is_pattern && !view_pattern_open(view, &pattern)) return CLI_USAGE;
    json_t *groups = known_groups_fetch(view), *chosen = json_array(), *group;
    bool is_chosen = groups != NULL;
    size_t i = 0;
    if (!pattern && is_chosen)
        is_chosen = !json_array_append(chosen, group_choose(view, groups, view->words[0]));
    json_array_foreach(groups, i, group) {
        if (pattern && rt_pattern_matches(pattern, rt_bytes_of(rt_json_text_of(group, "name"))))
            json_array_append(chosen, group);
    }
    if (is_chosen && !json_array_size(chosen))
        pulsar_complain(view->session.command, "no group matches");
    const int status = is_chosen ? chosen_groups_delete(view, chosen) : CLI_FAILED;
    json_decref(chosen);
    json_decref(groups);
    rt_pattern_free(pattern);
    return status;
}

// THE COMMANDS

static int run_reset(const struct cli_call *call) {
    return view_run(call, "groups", 1, 1, group_reset);
}

static int run_delete(const struct cli_call *call) {
    return view_run(call, "groups", 1, 1, groups_delete);
}

static const struct rt_option reset_options[] = {
    TEXT_OPTION("to", VIEW_AT(to), "",
                "earliest, latest, a time as 2026-12-24T11:00:00Z, or 2h for two hours ago."),
    TEXT_OPTION("toOffset", VIEW_AT(to_offset), "", "Kafka: the new offset."),
    TEXT_OPTION("shiftBy", VIEW_AT(shift_by), "",
                "Kafka: the number that is added to each offset."),
    TEXT_OPTION("partitions", VIEW_AT(partitions), "",
                "-p: Kafka: only these partitions of --topic, such as 0,2."),
    BOOL_OPTION("execute", VIEW_AT(executes), "false",
                "Reset the group. Without it, only the outcome is shown."),
    GROUP_CHOICE_OPTIONS,
    VIEW_JSON,
    ADMIN_ACCESS_OPTIONS};
static const struct rt_option delete_options[] = {
    BOOL_OPTION("regex", VIEW_AT(is_pattern), "false",
                "GROUP is a pattern for whole names within the namespace."),
    BOOL_OPTION("dryRun", VIEW_AT(is_dry), "false", "Print the groups and delete nothing."),
    BOOL_OPTION("force", VIEW_AT(is_forced), "false",
                "Also delete a subscription or queue with consumers or a backlog."),
    GROUP_CHOICE_OPTIONS,
    VIEW_JSON,
    ADMIN_ACCESS_OPTIONS};
static const struct rt_option_table reset_table = OPTION_TABLE("topics", reset_options),
                                    delete_table = OPTION_TABLE("topics", delete_options);

const struct cli_command groups_command_reset = {
    "reset",
    "Move a group back or forward, after a preview.",
    "GROUP --to WHERE [--execute] [FLAGS]",
    "A Kafka group must have no members. With --topic it moves only on that topic. Example:\n"
    "  geminga groups reset billing --to 2h",
    &reset_table,
    .run = run_reset};
const struct cli_command groups_command_delete = {
    "delete",        "Delete a group with its position, or a queue with its messages.",
    "GROUP [FLAGS]", "Example:\n  geminga groups delete --regex 'test-.*' --dry-run",
    &delete_table,   .run = run_delete};
