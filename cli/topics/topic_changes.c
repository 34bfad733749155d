// `geminga topics create`, `set` and `delete`.
#include <stdlib.h>
#include <string.h>

#include "broker/listeners/kafka/topics/config_table.h"
#include "broker/names/topic.h"
#include "cli/shared/pulsar_run.h"
#include "cli/topics/commands.h"
#include "cli/topics/survey.h"

enum { NOT_GIVEN = -2, UNLIMITED = -1, MIB = 1 << 20, MINUTE_S = 60 };

struct request {
    const char *full, *path;
    int64_t partitions, retention_s, retention_bytes, ttl_s;  // or NOT_GIVEN
    json_t *properties;
};

// FLAGS. All are checked before the first change.

static bool invalid_flag_error(struct view *view, const char *flag, const char *text,
                               const char *expected) {
    pulsar_complain(view->session.command, "%s '%s' is not %s", flag, text, expected);
    return false;
}

static bool limit_read(struct view *view, const char *flag, const char *text, bool is_size,
                       int64_t *limit) {
    uint64_t value = 0;
    *limit = !text[0] ? NOT_GIVEN : UNLIMITED;
    if (!text[0] || strcmp(text, "unlimited") == 0) return true;
    rt_err err = is_size ? rt_parse_size(rt_bytes_of(text), &value)
                         : rt_parse_duration(rt_bytes_of(text), RT_NS_PER_S, &value);
    // A time needs a unit, since a bare number could mean seconds, minutes or milliseconds.
    const bool lacks_unit = !is_size && value && !text[strspn(text, "0123456789")];
    *limit = (int64_t)value;
    if (!err && !lacks_unit && value <= (is_size ? INT64_MAX / 2 : INT32_MAX)) return true;
    return invalid_flag_error(view, flag, text,
                              is_size ? "a size such as 500M or 10G, or unlimited"
                                      : "a time such as 30m, 2h or 7d, or unlimited");
}

// The route for properties checks no config, so Kafka's checks run here. A value may have commas,
// as in cleanup.policy=compact,delete.
static bool configs_read(struct view *view, json_t *properties) {
    const char *text = view->flags.configs;
    struct kafka_config_change *changes =
        rt_arena_zero(&view->arena, strlen(text) + 1, sizeof(*changes));
    struct rt_why why = {{0}};
    size_t count = 0;
    for (size_t size; *text; text += size + (text[size] == ',')) {
        size = strcspn(text, ",");
        const char *sign = memchr(text, '=', size);
        if (!sign && !count)
            return invalid_flag_error(view, "--config", view->flags.configs,
                                      "NAME=VALUE[,NAME=VALUE..]");
        if (sign)
            changes[count++] = (struct kafka_config_change){
                RT_BYTES(text, (size_t)(sign - text)), RT_BYTES(sign + 1, 0), KAFKA_CONFIG_SET};
        struct rt_bytes *value = &changes[count - 1].value;
        value->size = (size_t)(text + size - (const char *)value->data);
    }
    if (!kafka_configs_patch(NULL, NULL, changes, count, properties, &why)) return true;
    pulsar_complain(view->session.command, "--config: %s", why.text);
    return false;
}

static bool request_read(struct view *view, struct request *request) {
    const struct view_flags *flags = &view->flags;
    const char *count = flags->partitions;
    *request = (struct request){.full = view_topic_full(view, view->words[0]),
                                .partitions = count[0] ? strtoll(count, NULL, 10) : NOT_GIVEN,
                                .properties = json_object()};
    if (!request->full) return false;
    request->path = view_topic_path(view, request->full);
    if (count[strspn(count, "0123456789")] || request->partitions > INT32_MAX)
        return invalid_flag_error(view, "--partitions", count, "a number");
    if (!limit_read(view, "--retention", flags->retention, false, &request->retention_s) ||
        !limit_read(view, "--retention-size", flags->retention_size, true,
                    &request->retention_bytes) ||
        !limit_read(view, "--ttl", flags->ttl, false, &request->ttl_s))
        return false;
    if (!request->ttl_s)
        return invalid_flag_error(view, "--ttl", flags->ttl, "a second or more, or unlimited");
    if (request->retention_s != NOT_GIVEN && request->retention_bytes != NOT_GIVEN &&
        !request->retention_s != !request->retention_bytes)
        return invalid_flag_error(view, "the retention", "0",
                                  "possible for only one of its two limits");
    return configs_read(view, request->properties);
}

// CREATING AND CHANGING

static const char *topic_subpath(struct view *view, const struct request *request,
                                 const char *last) {
    return rt_arena_print(&view->arena, "%s/%s", request->path, last);
}

// Returns the retention limit to set. If it is not given, it is 0 if the `other` limit is 0. Else
// it keeps its value `now`, or becomes unlimited if that is 0.
static json_int_t retention_limit_choose(int64_t wanted, int64_t unit, int64_t other,
                                         json_int_t now) {
    if (wanted == NOT_GIVEN) return !other ? 0 : now ? now : UNLIMITED;
    return wanted == UNLIMITED ? UNLIMITED : (wanted + unit - 1) / unit;
}

static bool retention_set(struct view *view, const struct request *request) {
    if (request->retention_s == NOT_GIVEN && request->retention_bytes == NOT_GIVEN) return true;
    json_t *now =
        view_ask(view, "GET", topic_subpath(view, request, "retention?applied=true"), NULL);
    if (!now) return false;
    json_t *policy =
        json_pack("{s:I, s:I}", "retentionTimeInMinutes",
                  retention_limit_choose(request->retention_s, MINUTE_S, request->retention_bytes,
                                         rt_json_integer_of(now, "retentionTimeInMinutes")),
                  "retentionSizeInMB",
                  retention_limit_choose(request->retention_bytes, MIB, request->retention_s,
                                         rt_json_integer_of(now, "retentionSizeInMB")));
    json_decref(now);
    return view_change(view, "POST", topic_subpath(view, request, "retention"), policy);
}

static bool policies_set(struct view *view, const struct request *request) {
    const char *ttl = rt_arena_print(&view->arena, "messageTTL?messageTTL=%lld",
                                     (long long)(request->ttl_s > 0 ? request->ttl_s : 0));
    return retention_set(view, request) &&
           (request->ttl_s == NOT_GIVEN ||
            view_change(view, "POST", topic_subpath(view, request, ttl), NULL));
}

static int success_report(struct view *view, const char *word, const char *full) {
    if (view->flags.is_json)
        view_json_print(view, json_pack("{s:[s]}", word, full));
    else
        view_report(word, view_topic_short(full));
    return CLI_OK;
}

static int topic_create_from_request(struct view *view, const struct request *request) {
    const bool is_created =
        request->partitions > 0
            ? view_change(view, "PUT", topic_subpath(view, request, "partitions"),
                          json_pack("{s:I, s:O}", "partitions", (json_int_t)request->partitions,
                                    "properties", request->properties))
            : view_change(view, "PUT", request->path, json_incref(request->properties));
    if (!is_created) return CLI_FAILED;
    if (policies_set(view, request)) return success_report(view, "created", request->full);
    pulsar_complain(view->session.command,
                    "the topic was created, but lacks a setting; 'geminga topics set' adds it");
    return CLI_FAILED;
}

// Returns the number of partitions, or -1 after printing an error. The name of a partition is
// refused: a partition has no settings of its own, and deleting it would leave a gap in its topic.
static json_int_t partitions_fetch(struct view *view, const char *full) {
    struct broker_name name;
    const char *whole = full;
    if (!broker_name_parse(rt_bytes_of(full), &name) && name.partition >= 0)
        whole = rt_arena_text(&view->arena, RT_BYTES(full, (size_t)(strrchr(full, '-') - full) -
                                                               strlen("-partition")));
    json_t *answer =
        view_ask(view, "GET",
                 rt_arena_print(&view->arena, "%s/partitions", view_topic_path(view, whole)), NULL);
    const json_int_t count = answer ? rt_json_integer_of(answer, "partitions") : -1;
    json_decref(answer);
    if (whole == full || count <= 0) return count;
    pulsar_complain(view->session.command, "'%s' is a partition; name its topic, '%s'",
                    view_topic_short(full), view_topic_short(whole));
    return -1;
}

static int topic_update_from_request(struct view *view, const struct request *request) {
    const bool has_configs = json_object_size(request->properties) > 0;
    if (!has_configs && request->partitions == NOT_GIVEN && request->retention_s == NOT_GIVEN &&
        request->retention_bytes == NOT_GIVEN && request->ttl_s == NOT_GIVEN) {
        pulsar_complain(view->session.command,
                        "give --partitions, --retention, --retention-size, --ttl or --config");
        return CLI_USAGE;
    }
    const json_int_t now = partitions_fetch(view, request->full);
    const bool grows = request->partitions != NOT_GIVEN && request->partitions != now;
    if (now < 0) return CLI_FAILED;
    if (grows && (!now || request->partitions < now)) {
        pulsar_complain(view->session.command, "%s",
                        now ? "the number of partitions can only rise"
                            : "a topic without partitions cannot get any");
        return CLI_FAILED;
    }
    // Partitions are added last, because that cannot be undone.
    const bool is_set =
        (!has_configs || view_change(view, "PUT", topic_subpath(view, request, "properties"),
                                     json_incref(request->properties))) &&
        policies_set(view, request) &&
        (!grows || view_change(view, "POST", topic_subpath(view, request, "partitions"),
                               json_integer(request->partitions)));
    return is_set ? success_report(view, "changed", request->full) : CLI_FAILED;
}

static int request_run(struct view *view,
                       int (*act)(struct view *view, const struct request *request)) {
    struct request request;
    const int status = request_read(view, &request) ? act(view, &request) : CLI_USAGE;
    json_decref(request.properties);
    return status;
}

static int topic_create(struct view *view) {
    return request_run(view, topic_create_from_request);
}

static int topic_set(struct view *view) {
    return request_run(view, topic_update_from_request);
}

// DELETING. `chosen` gets objects with `topic` and `isPartitioned`.

static int topics_choose_by_pattern(struct view *view, json_t *chosen) {
    struct survey survey = {.space = view_space(view)};
    struct rt_pattern *pattern = NULL;
    json_t *topic;
    const char *full;
    if (!view_pattern_open(view, &pattern)) return CLI_USAGE;
    const bool is_listed = survey_list(view, &survey) && !json_array_size(view->unknown);
    json_object_foreach(survey.topics, full, topic) {
        if (rt_pattern_matches(pattern, rt_bytes_of(strrchr(full, '/') + 1)))
            json_object_set(chosen, full, topic);
    }
    if (is_listed && !json_object_size(chosen))
        pulsar_complain(view->session.command, "no topic of %s matches", survey.space);
    survey_fini(&survey);
    rt_pattern_free(pattern);
    return is_listed ? CLI_OK : CLI_FAILED;
}

static int topics_choose_by_name(struct view *view, json_t *chosen) {
    for (size_t i = 0; i < view->word_count; i++) {
        const char *full = view_topic_full(view, view->words[i]);
        if (!full) return CLI_USAGE;
        const json_int_t partitions = partitions_fetch(view, full);
        if (partitions < 0) return CLI_FAILED;
        json_object_set_new(
            chosen, full, json_pack("{s:s, s:b}", "topic", full, "isPartitioned", partitions > 0));
    }
    return CLI_OK;
}

struct deletions {
    struct view *view;
    const json_t *topics;
    json_t *names;  // of the topics that were deleted
};

static void deletion_report(void *owner, size_t index, bool is_answered) {
    struct deletions *self = owner;
    const struct admin_session *session = &self->view->session;
    const struct view_flags *flags = &self->view->flags;
    const char *full = rt_json_text_of(json_array_get(self->topics, index), "topic");
    if (is_answered && session->status < 300) {
        json_array_append_new(self->names, json_string(full));
        if (!flags->is_json)
            view_report(flags->is_dry ? "would delete" : "deleted", view_topic_short(full));
        return;
    }
    if (is_answered) admin_answer_show(session, flags->is_dry ? "GET" : "DELETE");
    pulsar_complain(session->command, "the deletion of '%s' %s", view_topic_short(full),
                    flags->is_dry ? "would fail" : "has failed");
}

static int chosen_topics_delete(struct view *view, const json_t *topics) {
    const struct view_flags *flags = &view->flags;
    const size_t count = json_array_size(topics);
    const char **paths = (const char **)rt_arena_zero(&view->arena, count + 1, sizeof(*paths));
    struct deletions self = {view, topics, json_array()};
    for (size_t i = 0; i < count; i++) {
        const json_t *topic = json_array_get(topics, i);
        paths[i] = rt_arena_print(
            &view->arena, "%s%s?force=%s", view_topic_path(view, rt_json_text_of(topic, "topic")),
            flags->is_dry                                           ? "/deletable"
            : json_is_true(json_object_get(topic, "isPartitioned")) ? "/partitions"
                                                                    : "",
            flags->is_forced ? "true" : "false");
    }
    admin_ask_each(&view->session, flags->is_dry ? "GET" : "DELETE", paths, count, deletion_report,
                   &self);
    const int status = json_array_size(self.names) == count ? CLI_OK : CLI_FAILED;
    if (flags->is_json)
        view_json_print(view,
                        json_pack("{s:O}", flags->is_dry ? "wouldDelete" : "deleted", self.names));
    json_decref(self.names);
    return status;
}

static int topics_delete(struct view *view) {
    json_t *chosen = json_object();
    int status = view->flags.is_pattern ? topics_choose_by_pattern(view, chosen)
                                        : topics_choose_by_name(view, chosen);
    json_t *sorted = admin_sorted(chosen, NULL, "topic", "topic");
    if (!status) status = chosen_topics_delete(view, sorted);
    json_decref(sorted);
    json_decref(chosen);
    return status;
}

// THE COMMANDS

static int run_create(const struct cli_call *call) {
    return view_run(call, "topics", 1, 1, topic_create);
}

static int run_set(const struct cli_call *call) {
    return view_run(call, "topics", 1, 1, topic_set);
}

static int run_delete(const struct cli_call *call) {
    return view_run(call, "topics", 1, SIZE_MAX, topics_delete);
}

static const struct rt_option request_options[] = {
    TEXT_OPTION(
        "partitions", VIEW_AT(partitions), "",
        "-p: number of partitions, which can only rise. A topic without any cannot get some."),
    TEXT_OPTION("retention", VIEW_AT(retention), "",
                "How long consumed messages are kept: a time such as 7d, 0 or unlimited."),
    TEXT_OPTION("retentionSize", VIEW_AT(retention_size), "",
                "How much of them each partition keeps: a size such as 10G, 0 or unlimited."),
    TEXT_OPTION("ttl", VIEW_AT(ttl), "",
                "Age at which unacknowledged messages are dropped: a time or unlimited."),
    TEXT_OPTION("config", VIEW_AT(configs), "",
                "Kafka's topic configs, as NAME=VALUE[,NAME=VALUE..]."),
    VIEW_SPACE_OF_NAMES,
    VIEW_JSON,
    ADMIN_ACCESS_OPTIONS};
static const struct rt_option delete_options[] = {
    BOOL_OPTION("regex", VIEW_AT(is_pattern), "false",
                "TOPIC is a pattern for whole names within the namespace."),
    BOOL_OPTION("dryRun", VIEW_AT(is_dry), "false", "Print the topics and delete nothing."),
    BOOL_OPTION("force", VIEW_AT(is_forced), "false",
                "Also delete topics that are in use, and disconnect their clients."),
    VIEW_SPACE_OF_NAMES,
    VIEW_JSON,
    ADMIN_ACCESS_OPTIONS};
static const struct rt_option_table request_table = OPTION_TABLE("topics", request_options),
                                    delete_table = OPTION_TABLE("topics", delete_options);

const struct cli_command topics_command_create = {
    "create",        "Create a topic.",
    "TOPIC [FLAGS]", "Example:\n  geminga topics create orders -p 6 --retention 30d",
    &request_table,  .run = run_create};
const struct cli_command topics_command_set = {
    "set",
    "Change the partitions, retention, time to live or configs of a topic.",
    "TOPIC FLAGS",
    "Settings without a flag stay as they are. Example:\n"
    "  geminga topics set prices --config cleanup.policy=compact",
    &request_table,
    .run = run_set};
const struct cli_command topics_command_delete = {
    "delete",          "Delete topics with all their partitions, messages and subscriptions.",
    "TOPIC.. [FLAGS]", "Example:\n  geminga topics delete --regex 'test-.*' --dry-run",
    &delete_table,     .run = run_delete};
