#include "cli/region/status_view.h"

#include <string.h>

#include "cli/admin/admin_session.h"
#include "runtime/arena.h"
#include "runtime/escape.h"
#include "runtime/json/json.h"
#include "runtime/json/members.h"
#include "runtime/mem.h"

#define NUMBER "%" JSON_INTEGER_FORMAT

enum { COLUMNS = 5 };

void region_status_sort(json_t *status) {
    json_t *spaces = json_object_get(status, "namespaces");
    json_object_set_new(status, "namespaces", admin_sorted(spaces, NULL, "name", "name"));
}

static void list_print(const json_t *list, struct rt_buf *out) {
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *text = json_string_value(json_array_get(list, i));
        rt_buf_print(out, "%s", i ? ", " : "");
        rt_escape_text(out, rt_bytes_of(text ? text : ""), false);
    }
}

// THE TABLE

static const char *potential_loss_text(const json_t *loss, const char *key, const char *known_key,
                                       struct rt_arena *arena) {
    if (!json_is_object(loss)) return "all";
    if (json_is_integer(json_object_get(loss, key)))
        return rt_arena_print(arena, "%s" NUMBER,
                              json_is_true(json_object_get(loss, "isEstimate")) ? "~" : "",
                              rt_json_integer_of(loss, key));
    json_int_t known = rt_json_integer_of(loss, known_key);
    return known ? rt_arena_print(arena, "unknown, " NUMBER " or more", known) : "unknown";
}

static void namespace_row_fill(const json_t *space, const char *cells[COLUMNS],
                               struct rt_arena *arena) {
    const json_t *loss = json_object_get(space, "loss");
    struct rt_buf clusters = {0};
    list_print(json_object_get(space, "clusters"), &clusters);
    if (!clusters.size) rt_buf_print(&clusters, json_is_object(loss) ? "(single topics)" : "-");
    cells[0] = rt_json_text_of(space, "name");
    cells[1] = rt_arena_print(arena, NUMBER, rt_json_integer_of(space, "topics"));
    cells[2] = rt_arena_text(arena, rt_buf_bytes(&clusters));
    cells[3] = potential_loss_text(loss, "messages", "knownMessages", arena);
    cells[4] = potential_loss_text(loss, "seconds", "knownSeconds", arena);
    rt_buf_fini(&clusters);
}

static void table_print(const json_t *spaces, struct rt_buf *out) {
    static const char *const heads[COLUMNS] = {"NAMESPACE", "TOPICS", "REPLICATED TO",
                                               "MESSAGES LOST", "SECONDS LOST"};
    struct rt_arena arena = {0};
    size_t rows = json_array_size(spaces) + 1, widths[COLUMNS] = {0};
    const char **cells = rt_arena_zero(&arena, rows * COLUMNS, sizeof(*cells));
    memcpy(cells, heads, sizeof(heads));
    for (size_t row = 1; row < rows; row++)
        namespace_row_fill(json_array_get(spaces, row - 1), cells + row * COLUMNS, &arena);
    for (size_t i = 0; i < rows * COLUMNS; i++) {
        if (strlen(cells[i]) > widths[i % COLUMNS]) widths[i % COLUMNS] = strlen(cells[i]);
    }
    for (size_t i = 0; i < rows * COLUMNS; i++) {
        bool is_last = i % COLUMNS == COLUMNS - 1;
        rt_buf_print(out, "%-*s%s", is_last ? 0 : (int)widths[i % COLUMNS], cells[i],
                     is_last ? "\n" : "  ");
    }
    rt_arena_fini(&arena);
}

// THE LISTS

static void gaps_print(const char *place, const json_t *gaps, struct rt_buf *out) {
    for (size_t i = 0; i < json_array_size(gaps); i++) {
        const json_t *gap = json_array_get(gaps, i), *examples = json_object_get(gap, "examples");
        json_int_t count = rt_json_integer_of(gap, "count");
        rt_buf_print(out, "  %s: %s: ", place, rt_json_text_of(gap, "text"));
        if (!json_is_true(json_object_get(gap, "isUnknown")))
            rt_buf_print(out, NUMBER, count);
        else if (count)
            rt_buf_print(out, NUMBER " or more", count);
        else
            rt_buf_print(out, "unknown");
        rt_buf_print(out, "%s", json_array_size(examples) ? ", such as " : "");
        list_print(examples, out);
        rt_buf_print(out, "\n");
    }
}

static void replication_holdups_print(const json_t *space, struct rt_buf *out) {
    const json_t *troubles = json_object_get(space, "heldUp");
    for (size_t i = 0; i < json_array_size(troubles); i++) {
        const char *text = json_string_value(json_array_get(troubles, i));
        rt_buf_print(out, "  %s: ", rt_json_text_of(space, "name"));
        rt_escape_text(out, rt_bytes_of(text ? text : ""), false);
        rt_buf_print(out, "\n");
    }
}

static void section_print(const char *title, struct rt_buf *lines, struct rt_buf *out) {
    if (lines->size) rt_buf_print(out, "\n%s\n", title);
    rt_buf_append(out, rt_buf_bytes(lines));
    rt_buf_fini(lines);
}

void region_status_print(const json_t *status, bool has_standby, struct rt_buf *out) {
    const json_t *spaces = json_object_get(status, "namespaces");
    const json_t *silent = json_object_get(status, "silentBrokers");
    struct rt_buf troubles = {0}, gaps = {0};
    rt_buf_print(out, "If cluster %s%s were lost now:\n\n", rt_json_text_of(status, "cluster"),
                 has_standby ? " and its standby" : "");
    table_print(spaces, out);
    gaps_print("the cluster", json_object_get(status, "gaps"), &gaps);
    for (size_t i = 0; i < json_array_size(spaces); i++) {
        const json_t *space = json_array_get(spaces, i);
        replication_holdups_print(space, &troubles);
        gaps_print(rt_json_text_of(space, "name"), json_object_get(space, "gaps"), &gaps);
    }
    section_print("Replication is held up:", &troubles, out);
    section_print("Not protected:", &gaps, out);
    if (json_is_integer(json_object_get(status, "backupAgeSeconds")))
        rt_buf_print(out, "\nThe last backup is " NUMBER " s old.\n",
                     rt_json_integer_of(status, "backupAgeSeconds"));
    else
        rt_buf_print(out, "\nThere is no backup.\n");
    if (*rt_json_text_of(status, "copy"))
        rt_buf_print(out, "Note: %s.\n", rt_json_text_of(status, "copy"));
    if (!json_array_size(silent)) return;
    rt_buf_print(out, "More may be unprotected, since these brokers have not answered: ");
    list_print(silent, out);
    rt_buf_print(out, "\n");
}
