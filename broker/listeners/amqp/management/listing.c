#include "broker/listeners/amqp/management/listing.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "broker/listeners/amqp/management/values.h"
#include "proto/decimal.h"
#include "runtime/machine.h"
#include "runtime/text/comma_list.h"
#include "runtime/text/pattern.h"
#include "runtime/utf8.h"

enum { PAGE_ROWS = 100, PAGE_ROWS_MAX = 500, COLUMNS_MAX = 100, MATCH_SECONDS_MAX = 3 };

// FILTERING

// Returns the text in lower case. In a pattern the letter after a backslash keeps its case, since
// \D is not \d.
static const char *lowercase_copy(struct rt_bytes text, bool is_pattern, struct rt_arena *arena) {
    char *copy = rt_arena_text(arena, text);
    for (size_t i = 0; i < text.size; i++) {
        if (is_pattern && copy[i] == '\\')
            i++;
        else
            copy[i] = (char)tolower(text.data[i]);
    }
    return copy;
}

struct filter {
    struct amqp_call *call;
    const char *wanted;
    struct rt_pattern *pattern;  // NULL: `wanted` is a part of the name
    uint64_t end_ns;
};

static bool has_filter(const struct amqp_call *call) {
    return amqp_call_argument(call, "page") && amqp_call_name(call).size;
}

static uint64_t wall_ns(const struct amqp_call *call) {
    return rt_machine_wall_ns(rt_loop_machine(call->server->loop));
}

// May refuse the call. The caller frees `pattern`.
static struct filter filter_of(struct amqp_call *call) {
    const bool is_pattern = amqp_call_flag(call, "use_regex");
    struct filter filter = {.call = call,
                            .wanted =
                                lowercase_copy(amqp_call_name(call), is_pattern, &call->arena),
                            .end_ns = wall_ns(call) + MATCH_SECONDS_MAX * RT_NS_PER_S};
    struct rt_why why;
    if (is_pattern) filter.pattern = rt_search_new(rt_bytes_of(filter.wanted), &why);
    if (is_pattern && !filter.pattern)
        amqp_call_refuse(call, 400, "'name' is not a supported regular expression: %s", why.text);
    return filter;
}

static bool filter_passes(const struct filter *filter, struct rt_bytes text) {
    const char *name = lowercase_copy(text, false, &filter->call->arena);
    if (!filter->pattern) return strstr(name, filter->wanted) != NULL;
    if (wall_ns(filter->call) > filter->end_ns)
        amqp_call_refuse(filter->call, 400, "the regular expression takes too long");
    return rt_pattern_matches(filter->pattern, rt_bytes_of(name));
}

static void rows_filter(struct amqp_call *call) {
    const struct filter filter = filter_of(call);
    json_t *matching = amqp_call_keep(call, json_array());
    for (size_t i = 0; i < json_array_size(call->rows) && !call->reason; i++) {
        json_t *row = json_array_get(call->rows, i);
        const char *key = json_object_get(row, "destination") ? "destination" : "name";
        if (filter_passes(&filter, amqp_member_bytes(row, key))) json_array_append(matching, row);
    }
    rt_pattern_free(filter.pattern);
    call->rows = matching;
}

void amqp_step_filter_rows(struct amqp_call *call) {
    call->unfiltered_count = json_array_size(call->rows);
    if (has_filter(call)) amqp_call_work(call, rows_filter);
}

// PAGES

struct page {
    size_t number;  // from 1 on; 0: the whole list is wanted
    size_t size;
};

// May refuse the call.
static struct page page_of(struct amqp_call *call) {
    struct amqp_members query = {.object = call->arguments, .arena = &call->arena};
    const size_t number = (size_t)amqp_members_integer(&query, "page", 1, INT32_MAX);
    const size_t size = (size_t)amqp_members_integer(&query, "page_size", 1, PAGE_ROWS_MAX);
    if (query.fault) amqp_call_refuse(call, 400, "%s", query.fault);
    return (struct page){number, size ? size : PAGE_ROWS};
}

// SELECTING BY NAME, before any row exists

struct key {
    const struct amqp_scope *scope;
    struct rt_bytes name;
    const char *shown;  // the name as its row has it
};

struct amqp_selection {
    amqp_row_maker *make;
    struct key *keys;
    size_t count, capacity;
    bool is_page;
    size_t on_other_pages;
};

void amqp_selection_begin(struct amqp_call *call, amqp_row_maker *make) {
    call->selection = rt_arena_zero(&call->arena, 1, sizeof(*call->selection));
    call->selection->make = make;
}

void amqp_selection_add(const struct amqp_scope *scope, struct rt_bytes name) {
    struct amqp_call *call = scope->call;
    struct amqp_selection *selection = call->selection;
    if (selection->count == selection->capacity) {
        const struct key *old = selection->keys;
        selection->capacity = 2 * selection->capacity + PAGE_ROWS;
        selection->keys = rt_arena_alloc(&call->arena, selection->capacity * sizeof(*old));
        if (old) memcpy(selection->keys, old, selection->count * sizeof(*old));
    }
    const char *copy = rt_arena_text(&call->arena, name), *shown = copy;
    if (rt_utf8_valid_size(name) < name.size)
        shown = json_string_value(amqp_call_keep(call, rt_json_text(name)));
    selection->keys[selection->count++] = (struct key){scope, RT_BYTES(copy, name.size), shown};
}

static void keys_filter(struct amqp_call *call) {
    struct amqp_selection *selection = call->selection;
    const struct filter filter = filter_of(call);
    size_t kept = 0;
    for (size_t i = 0; i < selection->count && !call->reason; i++) {
        if (filter_passes(&filter, rt_bytes_of(selection->keys[i].shown)))
            selection->keys[kept++] = selection->keys[i];
    }
    rt_pattern_free(filter.pattern);
    selection->count = kept;
}

static int vhost_first_compare(const void *left, const void *right) {
    const struct key *a = left, *b = right;
    const int order = a->scope == b->scope ? 0 : strcmp(a->scope->name, b->scope->name);
    return order ? order : strcmp(a->shown, b->shown);
}

static int name_first_compare(const void *left, const void *right) {
    const struct key *a = left, *b = right;
    const int order = strcmp(a->shown, b->shown);
    return order ? order : strcmp(a->scope->name, b->scope->name);
}

static void keys_narrow_to_page(struct amqp_call *call, struct page page, bool is_name_first) {
    struct amqp_selection *selection = call->selection;
    const size_t all = selection->count, before = (page.number - 1) * page.size;
    selection->is_page = true;
    selection->count = before < all ? all - before : 0;
    if (selection->count > page.size) selection->count = page.size;
    selection->on_other_pages = all - selection->count;
    if (!selection->count) return;
    qsort(selection->keys, all, sizeof(*selection->keys),
          is_name_first ? name_first_compare : vhost_first_compare);
    selection->keys +=
        amqp_call_flag(call, "sort_reverse") ? all - before - selection->count : before;
}

static void keys_select(struct amqp_call *call) {
    if (has_filter(call)) keys_filter(call);
    const struct page page = page_of(call);
    const bool is_by_name = amqp_member_is(call->arguments, "sort", "name");
    const bool is_by_vhost = amqp_member_is(call->arguments, "sort", "vhost") ||
                             !amqp_member_bytes(call->arguments, "sort").size;
    if (!call->reason && page.number && (is_by_name || is_by_vhost))
        keys_narrow_to_page(call, page, is_by_name);
}

static void rows_make(struct amqp_call *call) {
    const struct amqp_selection *selection = call->selection;
    for (size_t i = 0; i < selection->count; i++) {
        const struct key *key = &selection->keys[i];
        if (key->scope->vhost) selection->make(key->scope, key->name);
    }
}

void amqp_step_select_rows(struct amqp_call *call) {
    call->unfiltered_count = call->selection->count;
    if (!amqp_call_argument(call, "page")) return rows_make(call);
    call->next = rows_make;
    amqp_call_work(call, keys_select);
}

// COLUMNS, which are named by paths such as message_stats.publish

static json_t *column_get(json_t *value, struct rt_bytes path) {
    while (value && path.size) {
        struct rt_bytes name = proto_text_take(&path, '.');
        value = json_object_getn(value, (const char *)name.data, name.size);
    }
    return value;
}

static void column_set(json_t *object, struct rt_bytes path, json_t *value) {
    while (path.size) {
        struct rt_bytes name = proto_text_take(&path, '.');
        const char *key = (const char *)name.data;
        if (!path.size)
            json_object_setn(object, key, name.size, value);
        else if (!json_object_getn(object, key, name.size))
            json_object_setn_new(object, key, name.size, json_object());
        object = json_object_getn(object, key, name.size);
    }
}

static json_t *columns_select(struct amqp_call *call, json_t *row) {
    const char *columns = amqp_call_argument(call, "columns");
    if (!columns || !*columns) return json_incref(row);
    json_t *selected = json_object();
    for (size_t i = 0; i <= COLUMNS_MAX; i++) {
        struct rt_bytes path = rt_comma_list_next(&columns);
        if (!path.size) return selected;
        json_t *value = column_get(row, path);
        if (value) column_set(selected, path, value);
    }
    amqp_call_refuse(call, 400, "'columns' has more than %d names", COLUMNS_MAX);
    return selected;
}

// SORTING

static const char *const usual_order[] = {"vhost", "name", "source", "destination",
                                          "properties_key"};
enum { SORT_KEYS = 1 + sizeof(usual_order) / sizeof(usual_order[0]) };

struct sorted_row {
    json_t *row;
    const json_t *keys[SORT_KEYS];
};

static int value_compare(const json_t *a, const json_t *b) {
    if (json_is_string(a) && json_is_string(b))
        return strcmp(json_string_value(a), json_string_value(b));
    if (json_is_string(a) || json_is_string(b)) return json_is_string(a) ? 1 : -1;
    double x = json_is_true(a) ? 1 : json_number_value(a);
    double y = json_is_true(b) ? 1 : json_number_value(b);
    return (x > y) - (x < y);
}

static int row_compare(const void *left, const void *right) {
    const struct sorted_row *a = left, *b = right;
    int order = 0;
    for (size_t i = 0; i < SORT_KEYS && !order; i++) order = value_compare(a->keys[i], b->keys[i]);
    return order;
}

static const struct sorted_row *rows_sort(struct amqp_call *call) {
    size_t count = json_array_size(call->rows);
    struct sorted_row *sorted = rt_arena_zero(&call->arena, count + 1, sizeof(*sorted));
    for (size_t i = 0; i < count; i++) {
        json_t *row = sorted[i].row = json_array_get(call->rows, i);
        sorted[i].keys[0] = column_get(row, amqp_member_bytes(call->arguments, "sort"));
        for (size_t k = 1; k < SORT_KEYS; k++)
            sorted[i].keys[k] = json_object_get(row, usual_order[k - 1]);
    }
    qsort(sorted, count, sizeof(*sorted), row_compare);
    return sorted;
}

// ANSWERS

static json_t *items_select(struct amqp_call *call, size_t first, size_t limit) {
    const struct sorted_row *sorted = rows_sort(call);
    size_t count = json_array_size(call->rows);
    bool is_reversed = amqp_call_flag(call, "sort_reverse");
    json_t *items = json_array();
    for (size_t i = first; i < count && i - first < limit && !call->reason; i++)
        json_array_append_new(items,
                              columns_select(call, sorted[is_reversed ? count - 1 - i : i].row));
    return items;
}

static void rows_answer(struct amqp_call *call) {
    const struct page page = page_of(call);
    const bool is_cut = call->selection && call->selection->is_page;
    const size_t count =
        json_array_size(call->rows) + (is_cut ? call->selection->on_other_pages : 0);
    if (call->reason) return;
    if (!page.number) {
        call->answer = items_select(call, 0, count);
        return;
    }
    const size_t before = (page.number - 1) * page.size;
    if (before > count)
        return amqp_call_refuse(call, 400, "page %zu is out of range: there are %zu items",
                                page.number, count);
    json_t *items = items_select(call, is_cut ? 0 : before, page.size);
    call->answer = json_pack("{s:o}", "items", items);
    amqp_member_set_count(call->answer, "item_count", json_array_size(items));
    amqp_member_set_count(call->answer, "filtered_count", count);
    amqp_member_set_count(call->answer, "total_count", call->unfiltered_count);
    amqp_member_set_count(call->answer, "page", page.number);
    amqp_member_set_count(call->answer, "page_count", (count + page.size - 1) / page.size);
    amqp_member_set_count(call->answer, "page_size", page.size);
}

void amqp_step_answer_rows(struct amqp_call *call) {
    amqp_call_work(call, rows_answer);
}

void amqp_step_answer_row(struct amqp_call *call) {
    if (!json_array_size(call->rows)) return amqp_call_refuse(call, 404, "Not Found");
    call->answer = columns_select(call, json_array_get(call->rows, 0));
}
