// The commands of `geminga users` for the rules of a namespace (broker/auth/rules/rules.h).
#include <stdio.h>

#include "broker/auth/rules/rules.h"
#include "broker/http/call/fields.h"
#include "cli/shared/pulsar_run.h"
#include "cli/users/users.h"
#include "runtime/escape.h"

// How the rules of RabbitMQ and Mosquitto are written: a word, then the values of these members.
static const struct form {
    const char *word, *kind, *members[4];
} forms[] = {
    {"rabbitmq-topic", "rabbitmq", {"exchange", "write", "read"}},
    {"rabbitmq", "rabbitmq", {"configure", "write", "read"}},
    {"mosquitto", "mosquitto", {"access", "topic"}},
    {"mosquitto", "mosquitto", {"access"}},
};
enum { FORM_COUNT = sizeof(forms) / sizeof(forms[0]) };

static const char *principal_of(struct users_run *run) {
    const char *name = run->words[0], *prefix = BROKER_PRINCIPAL_PREFIX;
    if (strncmp(name, prefix, strlen(prefix)) == 0) return name;
    return rt_arena_print(&run->arena, "%s%s", prefix, name);
}

// ADDING AND REMOVING

// The words are allow|deny, an operation, and TYPE:NAME or cluster.
static json_t *acl_parse(const struct users_flags *flags, const char *const *words) {
    const char *colon = strchr(words[2], ':');
    bool denies = strcasecmp(words[0], "deny") == 0;
    if (!denies && strcasecmp(words[0], "allow") != 0) return NULL;
    if (!colon && strcasecmp(words[2], "cluster") != 0) return NULL;
    return json_pack(
        "{s:[{s:s,s:s,s:s%,s:s,s:s,s:s}]}", "kafka", "permission", denies ? "Deny" : "Allow",
        "operation", words[1], "resourceType", words[2], strcspn(words[2], ":"), "patternType",
        flags->is_prefix ? "PREFIXED" : "LITERAL", "name",
        colon ? colon + 1 : BROKER_ACL_CLUSTER_NAME, "host", flags->host[0] ? flags->host : "*");
}

// Returns NULL if the words after the name are not a rule.
static json_t *rule_parse(const struct users_run *run) {
    const char *const *values = run->words + 2;
    size_t count = run->word_count - 2;
    if (strcmp(run->words[1], "kafka") == 0)
        return count == 3 ? acl_parse(&run->flags, values) : NULL;
    if (run->flags.is_prefix || run->flags.host[0]) return NULL;
    for (const struct form *form = forms; form < forms + FORM_COUNT; form++) {
        if (strcmp(form->word, run->words[1]) != 0 || !form->members[count - 1] ||
            form->members[count])
            continue;
        json_t *rule = json_object();
        for (size_t i = 0; i < count; i++) {
            if (!json_object_set_new(rule, form->members[i], json_string(values[i]))) continue;
            json_decref(rule);
            return NULL;
        }
        return json_pack("{s:[o]}", form->kind, rule);
    }
    return NULL;
}

static int rule_edit(struct users_run *run, const char *member) {
    const char *path = users_space_path(&run->session, &run->arena, run->flags.space, "rules");
    if (!path) return CLI_USAGE;
    json_t *rule = rule_parse(run);
    if (!rule) {
        pulsar_complain(run->session.command, "this is not a rule; --help shows their forms");
        return CLI_USAGE;
    }
    json_t *answer =
        users_send(&run->session, "POST", path,
                   json_pack("[{s:s,s:o}]", "principal", principal_of(run), member, rule));
    const char *result = "", *reason = NULL;
    if (!answer) return CLI_FAILED;
    if (json_unpack(answer, "[{s:s,s?s}]", "result", &result, "reason", &reason))
        reason = "the broker's answer has no result";
    bool adds = strcmp(member, "add") == 0, is_unchanged = strcmp(result, "unchanged") == 0;
    if (!reason && !adds && is_unchanged)
        reason = "there is no such rule; 'users rules' lists them";
    if (reason)
        pulsar_complain(run->session.command, "%s", reason);
    else
        printf("The rule was %s.\n", !adds ? "removed" : is_unchanged ? "there already" : "added");
    json_decref(answer);
    return reason ? CLI_FAILED : CLI_OK;
}

static int rule_add(struct users_run *run) {
    return rule_edit(run, "add");
}

static int rule_remove(struct users_run *run) {
    return rule_edit(run, "remove");
}

// LISTING, in the words that remove-rule takes

static void word_print(struct rt_buf *line, const char *word) {
    if (line->size) rt_buf_print(line, " ");
    rt_escape_shell_word(line, rt_bytes_of(word));
}

static void acl_print(struct rt_buf *line, const json_t *acl, struct rt_arena *arena) {
    const char *host = rt_json_text_of(acl, "host");
    word_print(line, "kafka");
    word_print(line, rt_json_text_of(acl, "permission"));
    word_print(line, rt_json_text_of(acl, "operation"));
    word_print(line, rt_arena_print(arena, "%s:%s", rt_json_text_of(acl, "resourceType"),
                                    rt_json_text_of(acl, "name")));
    if (strcasecmp(rt_json_text_of(acl, "patternType"), "PREFIXED") == 0)
        word_print(line, "--prefix");
    if (!host[0] || strcmp(host, "*") == 0) return;
    word_print(line, "--from");
    word_print(line, host);
}

static void rule_words_print(struct rt_buf *line, const char *kind, const json_t *rule) {
    for (const struct form *form = forms; form < forms + FORM_COUNT; form++) {
        bool fits = strcmp(form->kind, kind) == 0;
        for (size_t i = 0; form->members[i]; i++)
            fits &= json_object_get(rule, form->members[i]) != NULL;
        if (!fits) continue;
        word_print(line, form->word);
        for (size_t i = 0; form->members[i]; i++)
            word_print(line, rt_json_text_of(rule, form->members[i]));
        return;
    }
}

static void rules_print(json_t *rules, struct rt_arena *arena) {
    struct rt_buf line = {0};
    const char *kind;
    json_t *list, *rule;
    size_t i;
    json_object_foreach(rules, kind, list) {
        json_array_foreach(list, i, rule) {
            rt_buf_clear(&line);
            word_print(&line, rt_json_text_of(rules, "principal"));
            if (strcmp(kind, "kafka") == 0)
                acl_print(&line, rule, arena);
            else
                rule_words_print(&line, kind, rule);
            printf("%.*s\n", (int)line.size, (const char *)line.data);
        }
    }
    rt_buf_fini(&line);
}

static int rules_show(struct users_run *run) {
    const char *query = "rules?";
    if (run->word_count)
        query = rt_arena_print(&run->arena, "rules?principal=%s&",
                               users_encode(&run->arena, principal_of(run)));
    const char *path = users_space_path(&run->session, &run->arena, run->flags.space, query);
    if (!path) return CLI_USAGE;
    json_t *all = users_list(&run->session, &run->arena, path, "rules", "principal");
    if (!all) return CLI_FAILED;
    if (run->flags.is_json) admin_value_print(all);
    for (size_t i = 0; !run->flags.is_json && i < json_array_size(all); i++)
        rules_print(json_array_get(all, i), &run->arena);
    json_decref(all);
    return CLI_OK;
}

// ASKING

static bool is_non_persistent(const char *resource) {
    return rt_bytes_starts_with(rt_bytes_of(resource), RT_BYTES_LITERAL("non-persistent://"));
}

// Splits KIND:NAME. A topic's full name also gives the namespace.
static void resource_parse(struct users_run *run, const char **space, const char **kind,
                           const char **name) {
    const char *given = run->words[2], *colon = strchr(given, ':');
    bool is_whole = strcmp(given, "cluster") == 0 || strcmp(given, "namespace") == 0 ||
                    strcmp(given, "vhost") == 0;
    *space = run->flags.space;
    *kind = is_whole ? given : "topic";
    *name = is_whole ? "" : given;
    if (strncmp(given, "persistent://", 13) == 0) {
        *name = given + 13;
    } else if (is_non_persistent(given)) {
        *name = strstr(given, "://") + 3;
    } else if (colon) {
        *kind = rt_arena_text(&run->arena, RT_BYTES(given, (size_t)(colon - given)));
        *name = colon + 1;
    }
    const char *first = strchr(*name, '/'), *second = first ? strchr(first + 1, '/') : NULL;
    if (!second || strcmp(*kind, "topic") != 0) return;
    *space = rt_arena_text(&run->arena, RT_BYTES(*name, (size_t)(second - *name)));
    *name = second + 1;
}

static int permission_check_show(struct users_run *run) {
    const struct users_flags *flags = &run->flags;
    const char *space, *kind, *name, *query = "can?";
    resource_parse(run, &space, &kind, &name);
    const char *domain = is_non_persistent(run->words[2]) ? "non-persistent" : "";
    const char *const pairs[][2] = {{"role", run->words[0]},
                                    {"action", run->words[1]},
                                    {"resource", kind},
                                    {"name", name},
                                    {"host", flags->host},
                                    {"key", flags->routing_key},
                                    {"client", flags->client_id},
                                    {"subscription", flags->subscription},
                                    {"domain", domain}};
    for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++) {
        if (i && !pairs[i][1][0]) continue;
        query = rt_arena_print(&run->arena, "%s%s%s=%s", query, i ? "&" : "", pairs[i][0],
                               users_encode(&run->arena, pairs[i][1]));
    }
    const char *path = users_space_path(&run->session, &run->arena, space, query);
    json_t *verdict = path ? admin_get(&run->session, path, true) : NULL;
    if (!verdict) return CLI_USAGE;  // 1 is the answer "no"
    bool is_allowed = json_is_true(json_object_get(verdict, "allowed"));
    if (flags->is_json)
        admin_value_print(verdict);
    else
        printf("%s: %s\n", is_allowed ? "yes" : "no", rt_json_text_of(verdict, "reason"));
    json_decref(verdict);
    return is_allowed ? CLI_OK : CLI_FAILED;
}

// THE COMMANDS

static int run_rules(const struct cli_call *call) {
    return users_run(call, 0, 1, rules_show);
}

static int run_add_rule(const struct cli_call *call) {
    return users_run(call, 3, 5, rule_add);
}

static int run_remove_rule(const struct cli_call *call) {
    return users_run(call, 3, 5, rule_remove);
}

static int run_can(const struct cli_call *call) {
    return users_run(call, 3, 3, permission_check_show);
}

#define SPACE_OPTION \
    TEXT_OPTION("namespace", USERS_AT(space), "public/default", "-n: namespace of the rules.")
#define JSON_OPTION BOOL_OPTION("json", USERS_AT(is_json), "false", "Print JSON.")

static const struct rt_option list_options[] = {SPACE_OPTION, JSON_OPTION, ADMIN_ACCESS_OPTIONS};
static const struct rt_option edit_options[] = {
    SPACE_OPTION,
    BOOL_OPTION("prefix", USERS_AT(is_prefix), "false",
                "Kafka's ACL holds for all names that begin with this one."),
    TEXT_OPTION("from", USERS_AT(host), "",
                "Kafka's ACL holds only for clients with this IP address."),
    ADMIN_ACCESS_OPTIONS};
static const struct rt_option can_options[] = {
    SPACE_OPTION,
    TEXT_OPTION("from", USERS_AT(host), "", "IP address of the client."),
    TEXT_OPTION("clientId", USERS_AT(client_id), "", "MQTT's id of the client."),
    TEXT_OPTION("routingKey", USERS_AT(routing_key), "", "Routing key, for routing-key:EXCHANGE."),
    TEXT_OPTION("subscription", USERS_AT(subscription), "", "Subscription of a consumer."),
    JSON_OPTION,
    ADMIN_ACCESS_OPTIONS};
static const struct rt_option_table list_table = OPTION_TABLE("users", list_options),
                                    edit_table = OPTION_TABLE("users", edit_options),
                                    can_table = OPTION_TABLE("users", can_options);

static const char rule_forms[] =
    "NAME is a user or a role, '*' for all, or ANONYMOUS. A RULE is one of:\n"
    "  kafka allow|deny OPERATION TYPE:NAME   as kafka-acls.sh; TYPE is topic, group or\n"
    "                                         transactional-id; or write cluster alone\n"
    "  rabbitmq CONFIGURE WRITE READ          as rabbitmqctl set_permissions\n"
    "  rabbitmq-topic EXCHANGE WRITE READ     as rabbitmqctl set_topic_permissions\n"
    "  mosquitto read|write|readwrite|deny FILTER    as a line of acl_file\n"
    "Example:\n"
    "  geminga users add-rule ann kafka allow read topic:orders. --prefix -n shop/eu";

const struct cli_command users_command_rules = {
    .name = "rules",
    .summary = "List the rules of a namespace, or those of one user.",
    .usage = "[NAME] [FLAGS]",
    .about = "Each line has the arguments of add-rule and remove-rule.",
    .options = &list_table,
    .run = run_rules,
};

const struct cli_command users_command_add_rule = {
    .name = "add-rule",
    .summary = "Add a rule of Kafka, RabbitMQ or Mosquitto to a namespace.",
    .usage = "NAME RULE [FLAGS]",
    .about = rule_forms,
    .options = &edit_table,
    .run = run_add_rule,
};

const struct cli_command users_command_remove_rule = {
    .name = "remove-rule",
    .summary = "Remove a rule from a namespace.",
    .usage = "NAME RULE [FLAGS]",
    .about = rule_forms,
    .options = &edit_table,
    .run = run_remove_rule,
};

const struct cli_command users_command_can = {
    .name = "can",
    .summary = "Say whether a user may do something, and which rule decides.",
    .usage = "NAME ACTION RESOURCE [FLAGS]",
    .about =
        "ACTION is produce, consume, lookup or manage; an operation of Kafka, such as describe;\n"
        "or configure, write, read, connect, publish or subscribe.\n"
        "RESOURCE is a topic; cluster, namespace or vhost; or KIND:NAME with the kinds topic, "
        "group,\n"
        "transactional-id, queue, exchange, routing-key and mqtt.\n"
        "The exit status is 0 for yes, 1 for no, and 2 without an answer. Example:\n"
        "  geminga users can ann read group:billing -n shop/eu",
    .options = &can_table,
    .run = run_can,
};
