// `geminga admin`: the commands of pulsar-admin, for the admin API of any Pulsar broker.
#include <stdio.h>
#include <string.h>

#include "cli/admin/admin_choice.h"
#include "cli/admin/admin_help.h"
#include "cli/admin/admin_special.h"
#include "cli/shared/pulsar_run.h"

static const struct rt_option options[] = {ADMIN_ACCESS_OPTIONS};
static const struct rt_option_table table = {
    .name = "admin", .options = options, .count = sizeof(options) / sizeof(options[0])};

static const char command_name[] = "admin";

// ONE COMMAND

static void names_join(const json_t *list, struct rt_buf *names) {
    const json_t *item;
    size_t i = 0;
    rt_buf_clear(names);
    json_array_foreach(list, i, item) {
        if (json_is_string(item))
            rt_buf_print(names, "%s%s", i ? "," : "", json_string_value(item));
    }
}

// Fills in a list that the user did not give, from a GET of `path`. For a new tenant, the answer is
// the list of all clusters. For an update, the answer is the tenant, and its list `member` keeps
// the current values.
static bool omitted_list_fetch(struct admin_session *session, const char *path, const char *member,
                               struct admin_word *word, struct rt_buf *names) {
    if (!word || word->is_given) return true;
    json_t *answer = admin_fetch(session, "GET", path, RT_BYTES("", 0), 0);
    if (!answer) return false;
    names_join(json_is_array(answer) ? answer : json_object_get(answer, member), names);
    json_decref(answer);
    word->value = rt_buf_bytes(names);
    return true;
}

// Replaces the name of a file by its content.
static bool file_argument_load(struct admin_session *session, struct admin_words *words,
                               struct rt_buf *content) {
    struct admin_word *word = admin_words_find(words, "filename");
    if (!word) word = admin_words_find(words, "cluster-config-file");
    struct rt_buf path = {0};
    if (!word) return true;
    rt_buf_print(&path, "%.*s%c", (int)word->value.size, (const char *)word->value.data, 0);
    bool is_read = pulsar_text_read(session->command, (const char *)path.data, content);
    word->value = rt_buf_bytes(content);
    rt_buf_fini(&path);
    return is_read;
}

// A quota for the size of a backlog has no age, whatever --limitTime says.
static void size_quota_clear_limit_time(struct admin_words *words) {
    const struct admin_word *type = admin_words_find(words, "type");
    struct admin_word *time = admin_words_find(words, "limitTime");
    if (type && time && rt_bytes_equal(type->value, RT_BYTES_LITERAL("destination_storage")))
        time->value = RT_BYTES_LITERAL("-1");
}

// Pairs of commands: for a topic without partitions, and for one with partitions.
static const char *const counterparts[][2] = {{"stats", "partitioned-stats"},
                                              {"stats-internal", "partitioned-stats-internal"},
                                              {"delete", "delete-partitioned-topic"},
                                              {"terminate", "partitioned-terminate"}};

// After a refusal, says which command to use if the topic is of the other kind.
static void counterpart_command_suggest(struct admin_session *session,
                                        const struct admin_verb *verb, struct admin_words *words) {
    const char *other = NULL;
    bool needs_partitions = false;
    struct rt_buf path = {0};
    for (size_t i = 0; i < 2 * sizeof(counterparts) / sizeof(counterparts[0]); i++) {
        if (strcmp(verb->name, counterparts[i / 2][i % 2]) != 0) continue;
        other = counterparts[i / 2][1 - i % 2];
        needs_partitions = i % 2;
    }
    if (!other || strcmp(verb->group, "topics") != 0 || session->status < 404 ||
        session->status >= 500)
        return;
    json_t *answer = admin_text_fill(session, "{topic}/partitions", words, &path)
                         ? admin_get(session, (const char *)path.data, false)
                         : NULL;
    json_int_t partitions = json_integer_value(json_object_get(answer, "partitions"));
    if (partitions > 0 && !needs_partitions)
        pulsar_complain(command_name, "the topic has %lld partitions: use 'topics %s'",
                        (long long)partitions, other);
    if (answer && partitions == 0 && needs_partitions)
        pulsar_complain(command_name, "for a topic without partitions use 'topics %s'", other);
    json_decref(answer);
    rt_buf_fini(&path);
}

static int verb_run(struct admin_session *session, const struct admin_verb *verb,
                    struct admin_words *words) {
    struct rt_buf path = {0}, body = {0}, clusters = {0}, roles = {0}, before = {0}, file = {0};
    struct rt_why why = {{0}};
    int status = CLI_FAILED;
    size_quota_clear_limit_time(words);
    uint64_t now_ms = rt_machine_wall_ns(session->machine) / RT_NS_PER_MS;
    rt_err err = admin_words_fill(verb->path, words, now_ms, &path, &why);
    rt_buf_append(&path, RT_BYTES("", 1));
    session->root = words->has_cluster ? "/admin" : "/admin/v2";
    const char *known = strcmp(verb->name, "create") == 0 ? "clusters" : (const char *)path.data;
    struct admin_word *allowed = admin_words_find(words, "allowed-clusters");
    struct admin_word *admins = admin_words_find(words, "admin-roles");
    if (!err && (!omitted_list_fetch(session, known, "allowedClusters", allowed, &clusters) ||
                 !omitted_list_fetch(session, known, "adminRoles", admins, &roles) ||
                 !file_argument_load(session, words, &file) ||
                 !admin_offload_boundary_resolve(session, words, &before, &status)))
        goto end;
    status = CLI_FAILED;
    if (!err && verb->body) err = admin_words_fill(verb->body, words, now_ms, &body, &why);
    if (err) {
        pulsar_complain(command_name, "%s", why.text);
        status = CLI_USAGE;
    } else if (admin_ask(session, verb->method, (const char *)path.data, rt_buf_bytes(&body)) &&
               admin_completion_await(session, words, (const char *)path.data)) {
        if (admin_job_answer_show(session, verb->name, words, &status)) goto end;
        bool is_shown = admin_answer_show_as(session, verb->group, verb->name);
        status = is_shown ? CLI_OK : admin_answer_show(session, verb->method);
        if (status) counterpart_command_suggest(session, verb, words);
    }

end:
    rt_buf_fini(&path);
    rt_buf_fini(&body);
    rt_buf_fini(&clusters);
    rt_buf_fini(&roles);
    rt_buf_fini(&before);
    rt_buf_fini(&file);
    return status;
}

// Commands that are more than one request.
static const struct {
    const char *name;
    int (*run)(struct admin_session *session, struct admin_words *words);
} specials[] = {
    {"peek-messages", admin_peek_messages},
    {"examine-messages", admin_examine_message},
    {"get-message-by-id", admin_message_by_id},
    {"list-bundle", admin_list_bundle},
    {"partitioned-lookup", admin_partitioned_lookup},
    {"create-shadow-topic", admin_create_shadow_topic},
    {"get-shadow-source", admin_shadow_source},
    {"extract-schema", admin_extract_schema},
    {"current-cluster", admin_current_cluster},
    {"delete-cluster", admin_delete_cluster},
    {"delete-from-file", admin_delete_from_file},
    {"delete-matching", admin_delete_matching},
    {"scan-offloaded", admin_scan_offloaded},
    {"queue-dead-letters", admin_dead_letters_list},
    {"queue-send-back", admin_dead_letters_send_back},
    {"queue-list", admin_queue_list},
    {"queue-show", admin_queue_show},
    {"queue-set", admin_queue_set},
    {"queue-remove", admin_queue_remove},
    {"trace", admin_trace},
    {"kafka-show", admin_kafka_show},
    {"kafka-reset", admin_kafka_reset},
    {"mqtt-sessions", admin_mqtt_sessions},
    {"mqtt-retained", admin_mqtt_retained},
    {"mqtt-shards", admin_mqtt_shards},
    {"mqtt-why", admin_mqtt_why},
    {"mqtt-list", admin_mqtt_list},
    {"amqp-list", admin_amqp_list},
    {"amqp-import", admin_amqp_import},
};

static int special_command_run(struct admin_session *session, const char *name,
                               struct admin_words *words) {
    size_t i = 0;
    while (strcmp(specials[i].name, name) != 0) i++;
    return specials[i].run(session, words);
}

static int session_run(const struct admin_access *access, const struct admin_verb *verb,
                       struct admin_words *words) {
    struct admin_session session;
    int status = admin_session_open(&session, command_name, access);
    if (status) return status;
    struct rt_buf space = {0};
    if (strcmp(verb->group, "amqp") == 0 && !admin_amqp_vhost_resolve(&session, words, &space))
        status = CLI_FAILED;
    else if (verb->method)
        status = verb_run(&session, verb, words);
    else
        status = special_command_run(&session, verb->path, words);
    rt_buf_fini(&space);
    admin_session_close(&session);
    return status;
}

// THE COMMAND LINE

// The arguments, sorted into the flags of the option table and the words of the command.
struct line {
    const char **flags, **words;
    int flag_count, word_count;
    struct admin_forms forms;  // of the command that the first two words name
};

// Returns how many arguments a flag of the option table takes up, or 0 if it is none.
static int global_flag_word_count(const char *argument, const char *next) {
    char name[64];
    if (strncmp(argument, "--url", 5) == 0 && strchr("=", argument[5]))
        return argument[5] || !next ? 1 : 2;
    // Tests whether the option table has this flag: exactly its flags accept a following "true" as
    // their value.
    snprintf(name, sizeof(name), "%.*s", (int)strcspn(argument, "="), argument);
    if (strncmp(name, "--", 2) != 0 || rt_config_flag_width(&table, name, "true") != 2) return 0;
    return rt_config_flag_width(&table, argument, next);
}

// Splits the arguments into flags of the option table and words of the command. The table's flags
// may stand anywhere. After a command with a flag of the same name, the command's flag wins.
static void arguments_split(const struct cli_call *call, struct line *line) {
    *line = (struct line){.flags = rt_alloc_zero((size_t)call->argc + 1, sizeof(char *)),
                          .words = rt_alloc_zero((size_t)call->argc + 1, sizeof(char *))};
    for (int at = 0; at < call->argc;) {
        const char *argument = call->argv[at];
        const char *next = at + 1 < call->argc ? call->argv[at + 1] : NULL;
        bool completes = line->word_count && strcmp(line->words[0], "complete") == 0;
        int of_command = admin_forms_flag_width(&line->forms, argument);
        int own = of_command || completes ? 0 : global_flag_word_count(argument, next);
        // An unknown flag before the command is passed to the option table, which reports the
        // error.
        if (!own && !completes && line->word_count < 2 && argument[0] == '-') own = 1;
        int width = own ? own : of_command == 2 && next ? 2 : 1;
        for (; width; width--) {
            if (own)
                line->flags[line->flag_count++] = call->argv[at++];
            else
                line->words[line->word_count++] = call->argv[at++];
        }
        if (line->word_count == 2) admin_forms_find(line->words[0], line->words[1], &line->forms);
    }
}

static void command_line_fini(struct line *line) {
    rt_free(line->flags);
    rt_free(line->words);
}

// Prints the groups, the commands of a group or the page of a command, depending on how much the
// line names.
static int command_line_help_print(const struct line *line) {
    const char *group = line->words[0], *name = line->word_count > 1 ? line->words[1] : NULL;
    struct rt_buf out = {0};
    struct rt_why why = {{0}};
    if (group && admin_command_check(group, name, &why)) {
        pulsar_complain(command_name, "%s", why.text);
        return CLI_FAILED;
    }
    if (name) {
        admin_help_print_command(group, name, &out);
    } else if (group) {
        admin_help_print_group(group, &out);
    } else {
        rt_buf_print(&out, "usage: geminga admin %s\n\n", cli_command_admin.usage);
        admin_help_print_groups(&out);
        rt_buf_print(&out,
                     "\n'geminga admin GROUP' lists the commands of a group.\n"
                     "'geminga admin --help' shows the flags for address and credentials.\n");
    }
    fwrite(out.data, 1, out.size, stdout);
    rt_buf_fini(&out);
    return CLI_OK;
}

static bool help_print_if_words_given(const struct cli_call *call, int *status) {
    struct line line;
    arguments_split(call, &line);
    bool has_words = line.word_count > 0;
    if (has_words) *status = command_line_help_print(&line);
    command_line_fini(&line);
    return has_words;
}

static int command_run(const struct admin_access *access, const struct line *line) {
    const struct admin_verb *verb = NULL;
    struct admin_words words;
    struct rt_why why = {{0}};
    if (!line->forms.count) return command_line_help_print(line);
    if (admin_forms_choose(&line->forms, line->words + 2, line->word_count - 2, &verb, &words,
                           &why)) {
        pulsar_complain(command_name, "%s %s: %s%s", line->words[0], line->words[1], why.text,
                        strstr(why.text, "did you mean") ? "" : "; --help shows an example");
        return CLI_USAGE;
    }
    int status = session_run(access, verb, &words);
    admin_words_fini(&words);
    return status;
}

static int completion_run(const struct admin_access *access, const char *const *words, int count) {
    enum { TIMEOUT_S = 2 };
    struct admin_access impatient = *access;
    struct admin_session session;
    impatient.timeout_s = TIMEOUT_S;
    if (access->user[0] && !access->password_file[0]) return CLI_FAILED;  // it must not prompt
    if (count != 4 || admin_session_open(&session, command_name, &impatient)) return CLI_FAILED;
    admin_complete(&session, words[1], words[2], words[3]);
    admin_session_close(&session);
    return CLI_OK;
}

static int run_admin(const struct cli_call *call) {
    struct admin_access access;
    struct line line;
    struct cli_call flags = *call;
    arguments_split(call, &line);
    flags.argc = line.flag_count;
    flags.argv = line.flags;
    int status = pulsar_config_load(&flags, command_name, &access, NULL, NULL);
    if (!status) {
        bool completes = line.word_count && strcmp(line.words[0], "complete") == 0;
        status = completes ? completion_run(&access, line.words, line.word_count)
                           : command_run(&access, &line);
        rt_config_fini(&table, &access);
        if (status) status = CLI_FAILED;  // as pulsar-admin, also for wrong usage
    }
    command_line_fini(&line);
    return status;
}

const struct cli_command cli_command_admin = {
    .name = command_name,
    .summary = "Manage tenants, namespaces and topics, as pulsar-admin does.",
    .usage = "[FLAGS] GROUP COMMAND [ARGUMENTS]",
    .about =
        "Takes the commands and flags of pulsar-admin. 'geminga admin' lists the groups,\n"
        "'geminga admin GROUP' their commands, and 'geminga admin GROUP COMMAND --help' shows the\n"
        "arguments of one with an example. The flags below may stand before or behind the command.",
    .explain = help_print_if_words_given,
    .options = &table,
    .run = run_admin,
};
