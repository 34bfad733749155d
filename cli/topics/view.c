#include "cli/topics/view.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/names/topic.h"
#include "cli/admin/admin_special.h"
#include "cli/shared/own_flags.h"
#include "cli/shared/pulsar_run.h"
#include "cli/status/status.h"
#include "cli/users/users.h"
#include "runtime/terminal.h"

#define DEFAULT_SPACE "public/default"

enum { REQUESTS_AT_ONCE = 32, TIMEOUT_S = 10 };

const struct cli_alias view_aliases[] = {
    {"-n", "--namespace"}, {"-p", "--partitions"}, {"-t", "--topic"}, {0}};

// RUNNING

static bool namespace_is_valid(const char *space) {
    const char *slash = strchr(space, '/');
    return slash && slash != space && slash[1] && !strchr(slash + 1, '/');
}

static int action_run(struct view *view, const char *name, int (*action)(struct view *view)) {
    int status = admin_session_open(&view->session, name, &view->flags.access);
    if (status) return status;
    view->session.root = "/admin";
    view->unknown = json_array();
    status = action(view);
    fflush(stdout);
    for (size_t i = 0; i < json_array_size(view->unknown); i++) {
        fprintf(stderr, "geminga %s: unknown: ", name);
        rt_terminal_print_inline(stderr,
                                 rt_bytes_of(json_string_value(json_array_get(view->unknown, i))));
        fputc('\n', stderr);
        if (!status) status = CLI_FAILED;
    }
    json_decref(view->unknown);
    admin_session_close(&view->session);
    return status;
}

int view_run(const struct cli_call *call, const char *noun, size_t words_min, size_t words_max,
             int (*action)(struct view *view)) {
    struct view view = {.word_count = 0};
    const char *name = rt_arena_print(&view.arena, "%s %s", noun, call->command->name);
    view.words =
        (const char **)rt_arena_zero(&view.arena, (size_t)call->argc + 1, sizeof(*view.words));
    const struct rt_option_table *table = call->command->options;
    const struct own_flags own = {table->options,
                                  (size_t)(rt_config_option(table, "adminUrl") - table->options)};
    int status = own_flags_load(call, name, own, &view.flags, view.words, &view.word_count);
    if (!status) {
        status = CLI_USAGE;
        if (view.word_count < words_min || view.word_count > words_max)
            pulsar_complain(name, "expected %s; --help says more", call->command->usage);
        else if (!namespace_is_valid(view_space(&view)))
            pulsar_complain(name, "a namespace is TENANT/NAMESPACE, not '%s'", view.flags.space);
        else
            status = action_run(&view, name, action);
        rt_config_fini(call->command->options, &view.flags);
    }
    rt_arena_fini(&view.arena);
    return status;
}

uint64_t view_now_ms(const struct view *view) {
    return rt_machine_wall_ns(view->session.machine) / RT_NS_PER_MS;
}

// NAMES

const char *view_space(const struct view *view) {
    return view_is_given(view->flags.space) ? view->flags.space : DEFAULT_SPACE;
}

const char *view_topic_full(struct view *view, const char *given) {
    struct broker_name name;
    const char *full = given;
    if (!strchr(given, '/'))
        full = rt_arena_print(&view->arena, "persistent://%s/%s", view_space(view), given);
    else if (!strstr(given, "://"))
        full = rt_arena_print(&view->arena, "persistent://%s", given);
    if (!broker_name_parse(rt_bytes_of(full), &name) && !broker_namespace_cluster(name.space).size)
        return full;
    pulsar_complain(view->session.command, "a topic is NAME or TENANT/NAMESPACE/NAME, not '%s'",
                    given);
    return NULL;
}

const char *view_topic_short(const char *full) {
    static const char domain[] = "persistent://", space[] = DEFAULT_SPACE "/";
    if (strncmp(full, domain, strlen(domain)) != 0) return full;
    full += strlen(domain);
    return strncmp(full, space, strlen(space)) == 0 ? full + strlen(space) : full;
}

static struct broker_name name_of(const char *full) {
    struct broker_name name;
    return broker_name_parse(rt_bytes_of(full), &name) ? (struct broker_name){.partition = -1}
                                                       : name;
}

const char *view_topic_space(struct view *view, const char *full) {
    const struct broker_name name = name_of(full);
    return name.tenant.size ? rt_arena_text(&view->arena, broker_name_namespace(&name)) : "";
}

static const char *name_encode(struct view *view, struct rt_bytes text) {
    struct rt_buf out = {0};
    broker_name_encode(text, &out);
    const char *kept = rt_arena_text(&view->arena, rt_buf_bytes(&out));
    rt_buf_fini(&out);
    return kept;
}

const char *view_space_path(struct view *view, const char *space) {
    const size_t size = strcspn(space, "/");
    return rt_arena_print(&view->arena, "%s/%s", name_encode(view, RT_BYTES(space, size)),
                          name_encode(view, rt_bytes_of(space + size + (space[size] != '\0'))));
}

const char *view_topic_path(struct view *view, const char *full) {
    const struct broker_name name = name_of(full);
    return rt_arena_print(&view->arena, "v2/%spersistent/%s/%s", name.is_persistent ? "" : "non-",
                          view_space_path(view, view_topic_space(view, full)),
                          name_encode(view, name.local));
}

// Brokers decode the name of a subscription twice.
const char *view_subscription_path(struct view *view, const char *full, const char *subscription) {
    return rt_arena_print(
        &view->arena, "%s/subscription/%s", view_topic_path(view, full),
        name_encode(view, rt_bytes_of(name_encode(view, rt_bytes_of(subscription)))));
}

const char *view_listener_path(struct view *view, const char *protocol, const char *space,
                               const char *last) {
    return rt_arena_print(&view->arena, "v3/%s/%s/%s", protocol, view_space_path(view, space),
                          last);
}

bool view_pattern_open(struct view *view, struct rt_pattern **pattern) {
    struct rt_why why = {{0}};
    if (view->word_count != 1)
        rt_why_write(&why, "give one pattern, in quotes");
    else if (!rt_pattern_open(view->words[0], pattern, &why))
        return true;
    pulsar_complain(view->session.command, "--regex: %s", why.text);
    return false;
}

// REQUESTS

void view_get_all(struct view *view, struct admin_request *requests, size_t count) {
    const uint64_t limit_s = view->flags.access.timeout_s;
    for (size_t at = 0; at < count; at += REQUESTS_AT_ONCE)
        admin_get_all(&view->session, requests + at,
                      count - at < REQUESTS_AT_ONCE ? count - at : REQUESTS_AT_ONCE,
                      1000 * (limit_s < TIMEOUT_S ? limit_s : TIMEOUT_S));
}

const char *view_failure(struct view *view, const struct admin_request *request) {
    if (!request->status) return "no answer";
    if (request->status == 401 || request->status == 403) return "no permission";
    return rt_arena_print(&view->arena, "HTTP status %d", request->status);
}

json_t *view_ask(struct view *view, const char *method, const char *path, json_t *body) {
    if (body) return users_send(&view->session, method, path, body);
    return admin_fetch(&view->session, method, path, RT_BYTES("", 0),
                       ADMIN_ANSWER_EMPTY | ADMIN_ANSWER_WITH_NUL);
}

bool view_change(struct view *view, const char *method, const char *path, json_t *body) {
    json_t *answer = view_ask(view, method, path, body);
    const bool is_done = answer != NULL;
    json_decref(answer);
    return is_done;
}

// OUTPUT

void view_number_add(json_t *object, const char *key, json_int_t number) {
    if (!json_is_null(json_object_get(object, key)))
        json_object_set_new(object, key, json_integer(rt_json_integer_of(object, key) + number));
}

const char *view_size_text(struct view *view, json_int_t bytes) {
    struct rt_buf text = {0};
    status_size_print((double)bytes, &text);
    const char *kept = rt_arena_text(&view->arena, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    return kept;
}

json_t *view_cell(const json_t *object, const char *key) {
    json_t *value = json_object_get(object, key);
    if (json_is_integer(value)) return json_sprintf("%lld", (long long)json_integer_value(value));
    return json_is_null(value) ? json_string("unknown") : json_incref(value);
}

json_t *view_size_cell(struct view *view, const json_t *object, const char *key) {
    if (!json_is_integer(json_object_get(object, key))) return view_cell(object, key);
    return json_string(view_size_text(view, rt_json_integer_of(object, key)));
}

static const char *const cell_keys[VIEW_COLUMNS_MAX] = {"0", "1", "2", "3", "4", "5", "6"};

json_t *view_row(json_t *const *cells, size_t count) {
    json_t *row = json_object();
    for (size_t i = 0; i < count; i++) {
        if (cells[i]) json_object_set_new(row, cell_keys[i], cells[i]);
    }
    return row;
}

void view_table_print(const char *const *headings, json_t *rows) {
    const char *keys[VIEW_COLUMNS_MAX + 1] = {NULL};
    for (size_t i = 0; headings[i]; i++) keys[i] = cell_keys[i];
    admin_table_print(headings, keys, rows);
    json_decref(rows);
}

void view_json_print(struct view *view, json_t *object) {
    json_object_set(object, "unknown", view->unknown);
    json_dumpf(object, stdout, JSON_INDENT(2) | JSON_REAL_PRECISION(6));
    putchar('\n');
    json_decref(object);
}

void view_report(const char *done, const char *name) {
    printf("%s ", done);
    rt_terminal_print_inline(stdout, rt_bytes_of(name));
    putchar('\n');
}
