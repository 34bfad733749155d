// Completion of arguments from the running cluster:
//     geminga admin complete GROUP COMMAND WORD
// prints what WORD can become, one on each line. The shells' completions call it. It prints nothing
// when the cluster does not answer soon.
#include <stdio.h>
#include <string.h>

#include "cli/admin/admin_commands.h"
#include "cli/admin/admin_special.h"
#include "runtime/escape.h"

struct completion {
    struct admin_session *session;
    const char *word;        // without its domain
    struct rt_bytes domain;  // as it was typed: "persistent://", or empty
};

// Whether the name has characters to escape. A shell would print them raw on the terminal, or take
// the name's lines for several names.
static bool needs_escapes(const char *name) {
    struct rt_buf shown = {0};
    rt_escape_text(&shown, rt_bytes_of(name), false);
    bool differs = !rt_bytes_equal(rt_buf_bytes(&shown), rt_bytes_of(name));
    rt_buf_fini(&shown);
    return differs;
}

// Prints the names listed at `path` that begin with the word. Prints "persistent://" only if the
// word has it.
static void matching_names_print(const struct completion *self, const char *path, const char *end) {
    const json_t *item;
    size_t i = 0, size = strlen(self->word);
    struct rt_bytes domain = self->domain.size ? self->domain : RT_BYTES_LITERAL("persistent://");
    json_t *list = admin_get(self->session, path, false);
    json_array_foreach(list, i, item) {
        const char *name = json_string_value(item);
        if (!name || needs_escapes(name)) continue;
        if (rt_bytes_starts_with(rt_bytes_of(name), domain)) name += domain.size;
        if (strncmp(name, self->word, size) != 0) continue;
        printf("%.*s%s%s\n", (int)self->domain.size, (const char *)self->domain.data, name, end);
    }
    json_decref(list);
}

// Completes TENANT/NAMESPACE, or with `has_topic` TENANT/NAMESPACE/TOPIC, part by part.
static void path_complete(const struct completion *self, bool has_topic) {
    const char *start = self->word;
    const char *first = strchr(start, '/'), *second = first ? strchr(first + 1, '/') : NULL;
    bool is_volatile = rt_bytes_equal(self->domain, RT_BYTES_LITERAL("non-persistent://"));
    struct rt_buf path = {0};
    if (second && has_topic) {
        rt_buf_print(&path, "namespaces/%.*s/topics%s%c", (int)(second - start), start,
                     is_volatile ? "?mode=NON_PERSISTENT" : "", 0);
        matching_names_print(self, (const char *)path.data, "");
    } else if (first && !second) {
        rt_buf_print(&path, "namespaces/%.*s%c", (int)(first - start), start, 0);
        matching_names_print(self, (const char *)path.data, has_topic ? "/" : "");
    } else if (!first) {
        matching_names_print(self, "tenants", "/");
    }
    rt_buf_fini(&path);
}

static void flags_complete(const struct admin_verb *verb, const char *word) {
    for (const char *at = verb->takes; *at; at += strcspn(at, " "), at += *at == ' ') {
        size_t size = strcspn(at, "/=!?* ");
        if (strncmp(at, "--", 2) == 0 && strncmp(at, word, strlen(word)) == 0)
            printf("%.*s\n", (int)size, at);
    }
}

void admin_complete(struct admin_session *session, const char *group, const char *name,
                    const char *word) {
    const char *domain_end = strstr(word, "://"), *rest = domain_end ? domain_end + 3 : word;
    struct completion self = {session, rest, RT_BYTES(word, (size_t)(rest - word))};
    const struct admin_verb *verb;
    const char *argument = "";
    for (size_t i = 0; (verb = admin_verb_at(i)) != NULL; i++) {
        if (strcmp(verb->group, group) != 0 || strcmp(verb->name, name) != 0) continue;
        if (word[0] == '-') flags_complete(verb, word);
        if (verb->takes[0] != '-') argument = verb->takes;
    }
    size_t size = strcspn(argument, " =");
    if (word[0] == '-') return;
    if (size == 5 && strncmp(argument, "topic", size) == 0) path_complete(&self, true);
    if (size == 9 && strncmp(argument, "namespace", size) == 0) path_complete(&self, false);
    if (size == 6 && strncmp(argument, "tenant", size) == 0)
        matching_names_print(&self, "tenants", "");
    if (size == 7 && strncmp(argument, "cluster", size) == 0)
        matching_names_print(&self, "clusters", "");
}
