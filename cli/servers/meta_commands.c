#include "cli/servers/meta_commands.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/shared/http_fetch.h"
#include "cli/shared/machine.h"
#include "cli/shared/unknown_word.h"

static const struct verb {
    const char *name, *method, *target;
    const char *segment;       // the first argument is a part of the path
    const char *arguments[2];  // query parameters, in the order of the other arguments
    bool repeats;              // takes several requests: meta_members.c
} verbs[] = {
    {"status", "GET", "/meta/status", NULL, {NULL, NULL}, false},
    {"members", "GET", "/meta/members", NULL, {NULL, NULL}, false},
    {"dump", "GET", "/commands/dump", NULL, {NULL, NULL}, false},
    {"add", "PUT", "/meta/members/", "ID", {"address", NULL}, true},
    {"remove", "DELETE", "/meta/members/", "ID", {NULL, NULL}, true},
    {"transfer", "POST", "/meta/transfer", NULL, {"to", NULL}, false},
    {"snapshot", "POST", "/meta/snapshot", NULL, {NULL, NULL}, false},
};
enum { VERB_COUNT = sizeof(verbs) / sizeof(verbs[0]), TIMEOUT_S = 300 };

static const struct verb *verb_find(const char *name) {
    for (size_t i = 0; i < VERB_COUNT; i++) {
        if (strcmp(verbs[i].name, name) == 0) return &verbs[i];
    }
    return NULL;
}

// Percent-encodes everything but letters, digits, '.' and '-'.
static void value_append(struct rt_buf *target, const char *value) {
    for (; *value; value++) {
        bool plain = (*value >= '0' && *value <= '9') || (*value >= 'a' && *value <= 'z') ||
                     (*value >= 'A' && *value <= 'Z') || *value == '.' || *value == '-';
        rt_buf_print(target, plain ? "%c" : "%%%02X", (unsigned char)*value);
    }
}

static void query_append(struct rt_buf *target, const char *name, const char *value) {
    rt_buf_print(target, "%c%s=", memchr(target->data, '?', target->size) ? '&' : '?', name);
    value_append(target, value);
}

static int answer_print(const struct rt_http_response *response) {
    bool good = response->status == 200;
    fprintf(good ? stdout : stderr, "%s%s",
            good ? "" : "geminga meta: ", rt_http_response_text(response));
    if (!good) fprintf(stderr, "\n");
    return good ? CLI_OK : CLI_FAILED;
}

// Converts "digest:USER:PASSWORD", the form that 'geminga zk' uses, to "digest USER:PASSWORD".
static bool auth_header_build(struct rt_buf *header, const char *auth) {
    const char *colon = strchr(auth, ':');
    if (!colon || strpbrk(auth, "\r\n")) return false;
    rt_buf_clear(header);
    rt_buf_print(header, "Authorization: %.*s %s\r\n", (int)(colon - auth), auth, colon + 1);
    rt_buf_append(header, RT_BYTES("", 1));
    return true;
}

static int admin_request_run(const struct meta_request *query) {
    const char *admin = query->admin;
    char url[RT_HTTP_ADDRESS_SIZE];
    struct rt_machine *machine;
    struct rt_why why = {{0}};
    struct http_answer answer;
    snprintf(url, sizeof(url), "http://%s", admin);
    if (cli_machine_open(&machine, &why)) {
        fprintf(stderr, "geminga meta: %s\n", why.text);
        return CLI_FAILED;
    }
    const struct rt_http_client_request request = {.method = query->method,
                                                   .url = url,
                                                   .target = (const char *)query->target.data,
                                                   .headers = (const char *)query->header.data,
                                                   .silence_ms = META_SILENCE_MS};
    rt_err err = http_ask(machine, &request, &answer);
    int status = CLI_FAILED;
    if (!err)
        status = answer_print(&answer.response);
    else
        fprintf(stderr, "geminga meta: %s: %s\n", admin, http_err_text(err));
    rt_real_close(machine);
    rt_http_response_fini(&answer.response);
    return status;
}

// ARGUMENTS

const char *meta_flag_value(const struct cli_call *call, int *at, const char *name) {
    const char *argument = call->argv[*at];
    size_t size = strlen(name);
    if (strncmp(argument, name, size) != 0) return NULL;
    if (argument[size] == '=') return argument + size + 1;
    if (argument[size] || *at + 1 >= call->argc) return NULL;
    return call->argv[++*at];
}

static bool timeout_parse(struct meta_request *query, const char *value) {
    char *end;
    query->timeout_s = strtoull(value, &end, 10);
    return *value >= '0' && *value <= '9' && !*end && query->timeout_s <= UINT32_MAX;
}

static bool argument_apply(struct meta_request *query, const struct verb *verb,
                           const char *argument, unsigned given) {
    unsigned first = verb->segment ? 1 : 0;
    if (given >= first + 2) return false;
    if (given < first) {
        value_append(&query->target, argument);
        return true;
    }
    const char *name = verb->arguments[given - first];
    if (name) query_append(&query->target, name, argument);
    return name != NULL;
}

static bool misuse_report(const struct verb *verb, const char *what, const char *argument) {
    fprintf(stderr, "geminga meta %s: %s%s\n", verb->name, argument, what);
    return false;
}

static bool flag_refuse(const struct verb *verb, const char *argument) {
    static const char *const flags[] = {"--admin", "--auth", "--timeout"};
    char command[32], flag[64];
    size_t count = verb->repeats ? 3 : 2;
    snprintf(command, sizeof(command), "meta %s", verb->name);
    snprintf(flag, sizeof(flag), "%.*s", (int)strcspn(argument, "="), argument);
    for (size_t i = 0; i < count; i++) {
        if (strcmp(flag, flags[i]) == 0) return misuse_report(verb, " needs a value", flag);
    }
    cli_refuse_word(command, "flag", flag, flags, count);
    return false;
}

static bool request_build_from_arguments(struct meta_request *query, const struct verb *verb,
                                         const struct cli_call *call) {
    unsigned given = 0;
    rt_buf_print(&query->target, "%s", verb->target);
    for (int i = 1; i < call->argc; i++) {
        const char *argument = call->argv[i], *value;
        if ((value = meta_flag_value(call, &i, "--admin")) != NULL) {
            query->admin = value;
        } else if ((value = meta_flag_value(call, &i, "--auth")) != NULL) {
            if (!auth_header_build(&query->header, value))
                return misuse_report(verb, "--auth is digest:USER:PASSWORD", "");
        } else if (verb->repeats && (value = meta_flag_value(call, &i, "--timeout")) != NULL) {
            if (!timeout_parse(query, value))
                return misuse_report(verb, "--timeout is a number of seconds", "");
        } else if (argument[0] == '-') {
            return flag_refuse(verb, argument);
        } else if (!argument_apply(query, verb, argument, given++)) {
            return misuse_report(verb, " is not expected", argument);
        }
    }
    unsigned needed = verb->repeats ? (verb->arguments[0] ? 2 : 1) : 0;
    if (given < needed)
        return misuse_report(verb, needed == 2 ? "give ID and ADDRESS" : "give the ID of a member",
                             "");
    rt_buf_append(&query->target, RT_BYTES("", 1));
    return true;
}

// Refuses a word only if it looks like a mistyped verb, since the first argument may also be the
// configuration file of a server.
static bool mistyped_verb_refuse(const char *word, int *status) {
    const char *names[VERB_COUNT];
    for (size_t i = 0; i < VERB_COUNT; i++) names[i] = verbs[i].name;
    if (!cli_is_mistyped_command(word, names, VERB_COUNT)) return false;
    *status = cli_refuse_word("meta", "command", word, names, VERB_COUNT);
    return true;
}

bool meta_command_run(const struct cli_call *call, int *status) {
    const struct verb *verb = call->argc ? verb_find(call->argv[0]) : NULL;
    if (!verb) return call->argc && mistyped_verb_refuse(call->argv[0], status);
    struct meta_request query = {.verb = verb->name,
                                 .method = verb->method,
                                 .admin = "127.0.0.1:8080",
                                 .timeout_s = TIMEOUT_S};
    if (!request_build_from_arguments(&query, verb, call))
        *status = CLI_USAGE;
    else
        *status = verb->repeats ? meta_members_change(&query) : admin_request_run(&query);
    rt_buf_fini(&query.target);
    rt_buf_fini(&query.header);
    return true;
}
