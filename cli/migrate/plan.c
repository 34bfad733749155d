#include "cli/migrate/plan.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "runtime/json/members.h"
#include "runtime/terminal.h"

enum { TEXT_SIZE = 2048 };

static const struct {
    const char *member, *heading;
} levels[PLAN_LEVELS] = {
    {"obstacles", "IN THE WAY"}, {"unchecked", "NOT CHECKED"}, {"notes", "WILL BE DIFFERENT"}};

void plan_init(struct plan *plan) {
    *plan = (struct plan){.version = "?",
                          .brokers = json_array(),
                          .own_brokers = json_array(),
                          .bookies = json_array(),
                          .workers = json_array(),
                          .steps = json_array()};
    for (unsigned level = 0; level < PLAN_LEVELS; level++) plan->findings[level] = json_array();
}

void plan_fini(struct plan *plan) {
    json_t *const all[] = {plan->settings, plan->addresses, plan->brokers, plan->own_brokers,
                           plan->bookies,  plan->workers,   plan->steps};
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) json_decref(all[i]);
    for (unsigned level = 0; level < PLAN_LEVELS; level++) json_decref(plan->findings[level]);
    rt_arena_fini(&plan->arena);
}

// FINDINGS

void plan_add_finding(struct plan *plan, enum plan_level level, const char *subject,
                      const char *remedy, const char *format, ...) {
    char text[TEXT_SIZE];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    json_array_append_new(plan->findings[level],
                          json_pack("{s:o, s:o, s:s*}", "subject",
                                    rt_json_text(rt_bytes_of(subject)), "text",
                                    rt_json_text(rt_bytes_of(text)), "remedy", remedy));
}

// Strips a leading "geminga COMMAND: " from each line, since the finding has its own subject.
void plan_add_messages(struct plan *plan, const char *subject, struct rt_bytes messages,
                       bool are_fatal) {
    char *rest = rt_arena_text(&plan->arena, messages);
    while (*rest) {
        char *line = rest;
        rest += strcspn(rest, "\n");
        if (*rest) *rest++ = '\0';
        const char *colon = strstr(line, ": ");
        const char *text = strncmp(line, "geminga ", 8) == 0 && colon ? colon + 2 : line;
        bool is_obstacle = are_fatal && !strstr(text, "warning: ");
        if (*text)
            plan_add_finding(plan, is_obstacle ? PLAN_OBSTACLE : PLAN_NOTE, subject, NULL, "%s",
                             text);
    }
}

bool plan_mentions(const struct plan *plan, const char *word) {
    size_t i;
    const json_t *finding;
    for (unsigned level = 0; level < PLAN_LEVELS; level++) {
        json_array_foreach(plan->findings[level], i, finding) {
            if (strstr(rt_json_string_of(finding, "text"), word)) return true;
        }
    }
    return false;
}

// Java prints a set as [a, b], and a value that may be missing as Optional[a] or Optional.empty.
const char *plan_setting(struct plan *plan, const char *key) {
    const char *text = rt_json_string_of(plan->settings, key);
    if (!text || strcmp(text, "null") == 0 || strcmp(text, "Optional.empty") == 0 ||
        strcmp(text, "{}") == 0)
        return "";
    if (strncmp(text, "Optional[", 9) == 0) text += 8;
    size_t size = strlen(text);
    if (size < 2 || text[0] != '[' || text[size - 1] != ']') return text;
    return rt_arena_text(&plan->arena, RT_BYTES(text + 1, size - 2));
}

bool plan_is_clear(const struct plan *plan) {
    return !json_array_size(plan->findings[PLAN_OBSTACLE]) &&
           !json_array_size(plan->findings[PLAN_UNCHECKED]);
}

// OUTPUT

static void line_print(const char *before, const char *text) {
    fputs(before, stdout);
    rt_terminal_print_inline(stdout, rt_bytes_of(text));
    fputc('\n', stdout);
}

static void findings_print(const struct plan *plan, enum plan_level level) {
    size_t i;
    const json_t *finding;
    if (level != PLAN_OBSTACLE && !json_array_size(plan->findings[level])) return;
    printf("\n%s\n", levels[level].heading);
    if (!json_array_size(plan->findings[level])) printf("  nothing was found\n");
    json_array_foreach(plan->findings[level], i, finding) {
        fputs("  - ", stdout);
        rt_terminal_print_inline(stdout, rt_bytes_of(rt_json_string_of(finding, "subject")));
        line_print(": ", rt_json_string_of(finding, "text"));
        if (rt_json_string_of(finding, "remedy"))
            line_print("    ", rt_json_string_of(finding, "remedy"));
    }
}

void plan_print(const struct plan *plan) {
    size_t i, j;
    const json_t *step, *command;
    line_print("version ", plan->version);
    printf(
        "brokers: %zu of Apache Pulsar, %zu of Geminga; bookies: %zu; namespaces: %zu; topics: "
        "%zu\n",
        json_array_size(plan->brokers), json_array_size(plan->own_brokers),
        json_array_size(plan->bookies), plan->namespace_count, plan->topic_count);
    for (unsigned level = 0; level < PLAN_LEVELS; level++) findings_print(plan, level);
    printf("\nSTEPS (docs/from-pulsar.md has the reasons, and the way back)\n");
    json_array_foreach(plan->steps, i, step) {
        printf("%3zu", i + 1);
        line_print(". ", rt_json_string_of(step, "text"));
        json_array_foreach(json_object_get(step, "commands"), j, command)
            line_print("       ", json_string_value(command));
    }
}

json_t *plan_json(const struct plan *plan) {
    json_t *all = json_pack(
        "{s:o, s:O, s:O, s:O, s:O, s:I, s:I}", "version", rt_json_text(rt_bytes_of(plan->version)),
        "apacheBrokers", plan->brokers, "gemingaBrokers", plan->own_brokers, "bookies",
        plan->bookies, "workers", plan->workers, "namespaces", (json_int_t)plan->namespace_count,
        "topics", (json_int_t)plan->topic_count);
    for (unsigned level = 0; level < PLAN_LEVELS; level++)
        json_object_set(all, levels[level].member, plan->findings[level]);
    json_object_set(all, "steps", plan->steps);
    return all;
}
