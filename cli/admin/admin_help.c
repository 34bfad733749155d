#include "cli/admin/admin_help.h"

#include <assert.h>
#include <string.h>

#include "cli/admin/admin_choice.h"
#include "cli/admin/admin_commands.h"
#include "runtime/escape.h"

enum {
    WIDTH = 96,
    HELP_COLUMN = 30,
    LIST_COLUMN = 36,
    OPTIONAL_SHOWN_MAX = 3  // a usage line with more optional flags says [FLAGS]
};

static const struct {
    const char *name, *summary;
} groups[] = {
    {"topics", "Topics and their subscriptions: create, inspect, move cursors, delete."},
    {"topicPolicies", "Retention, quotas, rates and other policies of one topic."},
    {"queues", "Filters, retries, times to live, priorities, half messages and trace."},
    {"kafka", "Consumer groups with their lag and offsets; offsets and configs of topics."},
    {"mqtt", "Sessions of devices, retained messages, mapping rules and permissions."},
    {"amqp", "Queues, exchanges, bindings, policies and connections of RabbitMQ's clients."},
    {"namespaces", "Namespaces, their permissions, and the policies of all their topics."},
    {"tenants", "Tenants, their administrators, clusters and limits."},
    {"schemas", "Schemas of topics."},
    {"transactions", "Transactions and their coordinators."},
    {"clusters", "Addresses of clusters, for replication and migration."},
    {"brokers", "Running brokers, their health and their configuration."},
    {"broker-stats", "Statistics of one broker."},
    {"bookies", "Bookies and their racks."},
    {"resourcegroups", "Rate limits that several namespaces share."},
    {"resource-quotas", "Expected load of bundles."},
    {"ns-isolation-policy", "Brokers that are reserved for namespaces."},
};

// LAYOUT

static size_t current_column(const struct rt_buf *out) {
    const uint8_t *end = out->size ? memrchr(out->data, '\n', out->size) : NULL;
    return end ? out->size - (size_t)(end - out->data) - 1 : out->size;
}

// Appends an unbreakable piece of text, after a space or on a new line that starts at `indent`.
static void wrapped_print(struct rt_bytes piece, size_t indent, struct rt_buf *out) {
    size_t column = current_column(out);
    if (column > indent && column + 1 + piece.size > WIDTH) {
        rt_buf_print(out, "\n");
        column = 0;
    }
    rt_buf_print(out, "%*s", column < indent ? (int)(indent - column) : 1, "");
    rt_buf_append(out, piece);
}

// Appends a text that starts at the column `indent`, on the next line if this one is too full.
static void paragraph_print(struct rt_bytes text, size_t indent, struct rt_buf *out) {
    if (current_column(out) + 2 > indent) rt_buf_print(out, "\n");
    while (text.size) {
        const uint8_t *space = memchr(text.data, ' ', text.size);
        size_t size = space ? (size_t)(space - text.data) : text.size;
        wrapped_print(RT_BYTES(text.data, size), indent, out);
        text = rt_bytes_skip(text, size + (space != NULL));
    }
    rt_buf_print(out, "\n");
}

// FORMS. A command has one row in the tables for each set of flags that it accepts.

static const struct admin_parameter_text *parameter_help_of(
    const struct admin_verb *verb, const struct admin_parameter *parameter) {
    const struct admin_parameter_text *text = admin_parameter_text(verb, parameter);
    assert(text);
    return text;
}

static size_t count_parameters(const struct admin_verb *verb, bool is_needed) {
    struct admin_parameter parameter;
    size_t count = 0;
    for (const char *at = verb->takes; admin_parameter_next(&at, &parameter);)
        count += parameter.is_needed == is_needed;
    return count;
}

// Sorts the forms by their number of required parameters, since help shows the simplest first.
static void forms_find_simplest_first(const char *group, const char *name,
                                      struct admin_forms *forms) {
    admin_forms_find(group, name, forms);
    assert(forms->count > 0);
    for (size_t i = 1; i < forms->count; i++) {
        const struct admin_verb *form = forms->items[i];
        size_t at = i, needed = count_parameters(form, true);
        for (; at && count_parameters(forms->items[at - 1], true) > needed; at--)
            forms->items[at] = forms->items[at - 1];
        forms->items[at] = form;
    }
}

// LISTS

void admin_help_print_groups(struct rt_buf *out) {
    rt_buf_print(out, "groups:\n");
    for (size_t i = 0; i < sizeof(groups) / sizeof(groups[0]); i++)
        rt_buf_print(out, "  %-19s  %s\n", groups[i].name, groups[i].summary);
}

// Returns the command of the group that follows `after` in the alphabet, or NULL.
static const char *next_command_name(const char *group, const char *after) {
    const struct admin_verb *verb;
    const char *next = NULL;
    for (size_t i = 0; (verb = admin_verb_at(i)) != NULL; i++) {
        if (strcmp(verb->group, group) != 0 || strcmp(verb->name, after) <= 0) continue;
        if (!next || strcmp(verb->name, next) < 0) next = verb->name;
    }
    return next;
}

void admin_help_print_group(const char *group, struct rt_buf *out) {
    rt_buf_print(out, "usage: geminga admin %s COMMAND [ARGUMENTS]\n\ncommands:\n", group);
    for (const char *name = next_command_name(group, ""); name;
         name = next_command_name(group, name)) {
        struct admin_forms forms;
        forms_find_simplest_first(group, name, &forms);
        const char *help = forms.items[0]->help, *stop = strstr(help, ". ");
        rt_buf_print(out, "  %-*s  %.*s\n", LIST_COLUMN - 4, name,
                     (int)(stop ? (size_t)(stop - help) + 1 : strlen(help)), help);
    }
    rt_buf_print(out, "\n'geminga admin %s COMMAND --help' shows arguments and an example.\n",
                 group);
}

// THE PAGE OF A COMMAND

static void usage_print(const struct admin_verb *verb, const char *lead, struct rt_buf *out) {
    enum { INDENT = 11 };
    struct admin_parameter parameter;
    struct rt_buf piece = {0};
    bool shows_optional = count_parameters(verb, false) <= OPTIONAL_SHOWN_MAX;
    rt_buf_print(out, "%s geminga admin %s %s", lead, verb->group, verb->name);
    for (const char *at = verb->takes; admin_parameter_next(&at, &parameter);) {
        const struct admin_parameter_text *text = parameter_help_of(verb, &parameter);
        if (!parameter.is_needed && !shows_optional) continue;
        rt_buf_clear(&piece);
        if (!parameter.is_needed) rt_buf_print(&piece, "[");
        if (parameter.names.size)
            rt_buf_print(&piece, parameter.is_bare ? "%s" : "%s ", text->name);
        if (!parameter.is_bare) rt_buf_print(&piece, "%s", text->placeholder);
        if (!parameter.is_needed) rt_buf_print(&piece, "]");
        wrapped_print(rt_buf_bytes(&piece), INDENT, out);
    }
    if (!shows_optional) wrapped_print(RT_BYTES_LITERAL("[FLAGS]"), INDENT, out);
    rt_buf_print(out, "\n");
    paragraph_print(rt_bytes_of(verb->help), strlen("usage: "), out);
    rt_buf_fini(&piece);
}

static void parameter_print(const struct admin_parameter *parameter,
                            const struct admin_parameter_text *text, struct rt_buf *out) {
    struct rt_buf help = {0};
    rt_buf_print(out, "  ");
    for (size_t i = 0; i < parameter->names.size; i++) {
        char c = (char)parameter->names.data[i];
        rt_buf_append(out, c == '/' ? RT_BYTES_LITERAL(", ") : RT_BYTES(&c, 1));
    }
    if (!parameter->is_bare)
        rt_buf_print(out, parameter->names.size ? " %s" : "%s", text->placeholder);
    rt_buf_print(&help, "%s", text->help);
    if (parameter->is_repeated) rt_buf_print(&help, " May be repeated.");
    if (parameter->preset.size)
        rt_buf_print(&help, " [default %.*s]", (int)parameter->preset.size,
                     (const char *)parameter->preset.data);
    paragraph_print(rt_buf_bytes(&help), HELP_COLUMN, out);
    rt_buf_fini(&help);
}

// Whether one of the first `count` forms has a parameter that reads the same.
static bool is_in_earlier_form(const struct admin_forms *forms, size_t count,
                               const struct admin_parameter_text *text) {
    struct admin_parameter parameter;
    for (size_t i = 0; i < count; i++) {
        for (const char *at = forms->items[i]->takes; admin_parameter_next(&at, &parameter);) {
            const struct admin_parameter_text *other =
                parameter_help_of(forms->items[i], &parameter);
            if (other == text || (text->name[0] == '-' && strcmp(other->name, text->name) == 0))
                return true;
        }
    }
    return false;
}

static void parameters_print(const struct admin_forms *forms, bool are_flags, struct rt_buf *out) {
    struct admin_parameter parameter;
    size_t shown = 0;
    for (size_t i = 0; i < forms->count; i++) {
        for (const char *at = forms->items[i]->takes; admin_parameter_next(&at, &parameter);) {
            const struct admin_parameter_text *text =
                parameter_help_of(forms->items[i], &parameter);
            if ((parameter.names.size > 0) != are_flags || is_in_earlier_form(forms, i, text))
                continue;
            if (!shown++) rt_buf_print(out, are_flags ? "\nflags:\n" : "\narguments:\n");
            parameter_print(&parameter, text, out);
        }
    }
}

// An example is there to be pasted, so it stays on one line.
static void example_print(const struct admin_verb *verb, struct rt_buf *out) {
    struct admin_parameter parameter;
    rt_buf_print(out, "  geminga admin %s %s", verb->group, verb->name);
    for (const char *at = verb->takes; admin_parameter_next(&at, &parameter);) {
        const struct admin_parameter_text *text = parameter_help_of(verb, &parameter);
        if (!parameter.is_needed && !text->sample) continue;
        if (parameter.names.size) rt_buf_print(out, " %s", text->name);
        if (parameter.is_bare) continue;
        assert(text->sample);
        rt_buf_print(out, " ");
        rt_escape_shell_word(out, rt_bytes_of(text->sample));
    }
    rt_buf_print(out, "\n");
}

void admin_help_print_command(const char *group, const char *name, struct rt_buf *out) {
    struct admin_forms forms;
    forms_find_simplest_first(group, name, &forms);
    for (size_t i = 0; i < forms.count; i++)
        usage_print(forms.items[i], i ? "\n   or:" : "usage:", out);
    parameters_print(&forms, false, out);
    parameters_print(&forms, true, out);
    rt_buf_print(out, forms.count > 1 ? "\nexamples:\n" : "\nexample:\n");
    for (size_t i = 0; i < forms.count; i++) example_print(forms.items[i], out);
    rt_buf_print(out, "\n'geminga admin --help' shows the flags for address and credentials.\n");
}
