// The commands of `geminga admin amqp` that print tables, and the import.
#include <stdio.h>

#include "cli/admin/admin_special.h"
#include "cli/shared/pulsar_run.h"
#include "runtime/escape.h"

enum { COLUMNS_MAX = 7, WIDTH_MAX = 48 };

static const struct table {
    const char *command;
    const char *headings[COLUMNS_MAX + 1], *keys[COLUMNS_MAX + 1];
} tables[] = {
    {"list-vhosts", {"VHOST", "NAMESPACE", "MESSAGES"}, {"name", "namespace", "messages"}},
    {"list-queues",
     {"NAME", "TYPE", "READY", "UNACKED", "CONSUMERS", "POLICY"},
     {"name", "type", "messages_ready", "messages_unacknowledged", "consumers", "policy"}},
    {"list-exchanges",
     {"NAME", "TYPE", "POLICY", "ARGUMENTS"},
     {"name", "type", "policy", "arguments"}},
    {"list-bindings",
     {"SOURCE", "KEY", "KIND", "DESTINATION", "ARGUMENTS"},
     {"source", "routing_key", "destination_type", "destination", "arguments"}},
    {"list-policies",
     {"NAME", "PATTERN", "APPLIES TO", "PRIORITY", "DEFINITION"},
     {"name", "pattern", "apply-to", "priority", "definition"}},
    {"list-connections",
     {"NAME", "USER", "STATE", "CHANNELS", "CLIENT"},
     {"name", "user", "state", "channels", "user_provided_name"}},
};

// Escapes the text even if the output is a pipe, since clients choose the names.
static const char *cell_text(const json_t *value, struct rt_buf *text) {
    struct rt_buf raw = {0};
    if (!value || json_is_null(value)) return "-";
    if (json_string_length(value))
        rt_buf_append(&raw, RT_BYTES(json_string_value(value), json_string_length(value)));
    else
        rt_json_print(value, &raw);
    rt_buf_clear(text);
    rt_escape_text(text, rt_buf_bytes(&raw), false);
    rt_buf_append(text, RT_BYTES("", 1));
    rt_buf_fini(&raw);
    return (const char *)text->data;
}

void admin_table_print(const char *const *headings, const char *const *keys, const json_t *rows) {
    struct rt_buf text = {0};
    size_t widths[COLUMNS_MAX] = {0};
    for (size_t c = 0; keys[c + 1]; c++) {
        widths[c] = strlen(headings[c]);
        for (size_t i = 0; i < json_array_size(rows); i++) {
            size_t width =
                strlen(cell_text(json_object_get(json_array_get(rows, i), keys[c]), &text));
            if (width > widths[c] && width <= WIDTH_MAX) widths[c] = width;
        }
    }
    for (size_t line = 0; line <= json_array_size(rows); line++) {
        const json_t *row = line ? json_array_get(rows, line - 1) : NULL;
        for (size_t c = 0; keys[c]; c++)
            printf("%-*s%s", (int)widths[c],
                   row ? cell_text(json_object_get(row, keys[c]), &text) : headings[c],
                   widths[c] ? "  " : "\n");
    }
    rt_buf_fini(&text);
}

bool admin_amqp_vhost_resolve(struct admin_session *session, struct admin_words *words,
                              struct rt_buf *space) {
    struct admin_word *word = admin_words_find(words, "namespace");
    if (!word || !word->value.size) return true;
    const struct rt_bytes name = word->value;
    if (name.data[0] != '/' && memchr(name.data, '/', name.size)) return true;
    json_t *vhosts = admin_get(session, "/admin/v3/amqp/vhosts", true), *vhost;
    size_t i;
    json_array_foreach(vhosts, i, vhost) {
        const char *known = json_string_value(json_object_get(vhost, "name"));
        const char *found = json_string_value(json_object_get(vhost, "namespace"));
        if (known && found && !space->size && rt_bytes_equal(rt_bytes_of(known), name))
            rt_buf_print(space, "%s", found);
    }
    if (vhosts && !space->size)
        pulsar_complain(session->command, "there is no vhost '%.*s'; 'amqp list-vhosts' lists them",
                        (int)name.size, (const char *)name.data);
    if (session->status == 401 || session->status == 403)
        pulsar_complain(session->command,
                        "only superusers can look up a vhost; give its TENANT/NAMESPACE");
    json_decref(vhosts);
    word->value = rt_buf_bytes(space);
    return space->size > 0;
}

int admin_amqp_list(struct admin_session *session, struct admin_words *words) {
    const struct table *table = tables;
    json_t *rows = NULL;
    int status = admin_fetch_form(session, "GET", words->verb->body, words, RT_BYTES("", 0), &rows);
    if (status) return status;
    while (strcmp(table->command, words->verb->name) != 0) table++;
    if (admin_words_has(words, "json"))
        admin_value_print(rows);
    else
        admin_table_print(table->headings, table->keys, rows);
    json_decref(rows);
    return CLI_OK;
}

static void import_results_print(const json_t *items, struct rt_buf *text) {
    for (size_t i = 0; i < json_array_size(items); i++) {
        const json_t *item = json_array_get(items, i);
        const char *result = cell_text(json_object_get(item, "result"), text);
        printf("%-11s", strcmp(result, "created") == 0 ? "added" : result);
        printf(" %s", cell_text(json_object_get(item, "kind"), text));
        printf(" %s", cell_text(json_object_get(item, "user"), text));
        if (json_object_get(item, "namespace"))
            printf(" in %s", cell_text(json_object_get(item, "namespace"), text));
        if (json_object_get(item, "exchange"))
            printf(" on %s", cell_text(json_object_get(item, "exchange"), text));
        printf("\n");
    }
}

void admin_amqp_report_print(const json_t *report, bool is_dry) {
    static const char *const kinds[] = {"exchanges", "queues",      "bindings",          "policies",
                                        "users",     "permissions", "topic_permissions", NULL};
    enum { ALWAYS_SHOWN = 4 };
    const json_t *notes = json_object_get(report, "notes");
    struct rt_buf text = {0};
    import_results_print(json_object_get(report, "items"), &text);
    printf("%s: vhosts %zu", is_dry ? "Checked" : "Imported",
           json_array_size(json_object_get(report, "namespaces")));
    for (const char *const *kind = kinds; *kind; kind++) {
        const json_t *count = json_object_get(report, *kind);
        if (kind - kinds < ALWAYS_SHOWN || json_integer_value(count))
            printf(", %s %s", *kind, cell_text(count, &text));
    }
    printf(". Created or replaced: %s.\n", cell_text(json_object_get(report, "changed"), &text));
    if (json_array_size(notes)) printf("Not taken over:\n");
    for (size_t i = 0; i < json_array_size(notes); i++)
        printf("  %s\n", cell_text(json_array_get(notes, i), &text));
    rt_buf_fini(&text);
}

int admin_amqp_import(struct admin_session *session, struct admin_words *words) {
    struct rt_buf name = {0}, content = {0};
    json_t *report = NULL;
    int status = CLI_FAILED;
    if (admin_text_fill(session, "{filename|raw}", words, &name) &&
        pulsar_text_read(session->command, (const char *)name.data, &content))
        status = admin_fetch_form(session, "POST", words->verb->body, words, rt_buf_bytes(&content),
                                  &report);
    if (report) admin_amqp_report_print(report, admin_words_has(words, "dry-run"));
    if (session->status == 413)
        pulsar_complain(session->command,
                        "POST /api/definitions on amqpAdminPort takes files of up to 32 MiB");
    json_decref(report);
    rt_buf_fini(&name);
    rt_buf_fini(&content);
    return status;
}
