#include "runtime/damage/damage.h"

#include <inttypes.h>

#include "runtime/utf8.h"

static const char *const kind_names[RT_DAMAGE_KINDS] = {
    [RT_DAMAGE_REPAIRED] = "repaired", [RT_DAMAGE_FOUND] = "found", [RT_DAMAGE_LOST] = "lost"};

const char *rt_damage_kind_name(enum rt_damage_kind kind) {
    return kind_names[kind];
}

void rt_damage_text_set(char *field, size_t capacity, struct rt_bytes text) {
    size_t size = 0;
    while (text.size) {
        uint32_t code = 0;
        size_t length = rt_utf8_decode(text, &code);
        struct rt_bytes shown = code < ' ' ? RT_BYTES_LITERAL("?") : RT_BYTES(text.data, length);
        if (size + shown.size >= capacity) break;
        memcpy(field + size, shown.data, shown.size);
        size += shown.size;
        text = rt_bytes_skip(text, shown.size);
    }
    field[size] = 0;
}

bool rt_damage_repeats(const struct rt_damage *a, const struct rt_damage *b) {
    return a->kind == b->kind && a->entries.ledger == b->entries.ledger &&
           a->entries.first == b->entries.first && a->entries.last == b->entries.last &&
           strcmp(a->server, b->server) == 0 && strcmp(a->text, b->text) == 0;
}

// PARSING

// Removes and returns the bytes up to the separator, or all of them.
static struct rt_bytes field_next(struct rt_bytes *rest, uint8_t separator) {
    struct rt_bytes field = RT_BYTES(rest->data, 0);
    while (field.size < rest->size && rest->data[field.size] != separator) field.size++;
    *rest = rt_bytes_skip(*rest, field.size + 1);
    return field;
}

// Reads RT_DAMAGE_UNKNOWN, or a number from 0 on.
static bool number_next(struct rt_bytes *rest, int64_t *number) {
    struct rt_bytes digits = field_next(rest, ' ');
    *number = RT_DAMAGE_UNKNOWN;
    if (rt_bytes_equal(digits, RT_BYTES_LITERAL("-1"))) return true;
    *number = 0;
    for (size_t i = 0; i < digits.size; i++) {
        int digit = digits.data[i] - '0';
        if (digit < 0 || digit > 9 || *number > (INT64_MAX - digit) / 10) return false;
        *number = *number * 10 + digit;
    }
    return digits.size > 0;
}

static bool kind_next(struct rt_bytes *rest, enum rt_damage_kind *kind) {
    struct rt_bytes name = field_next(rest, ' ');
    for (*kind = 0; *kind < RT_DAMAGE_KINDS; ++*kind) {
        if (rt_bytes_equal(name, rt_bytes_of(kind_names[*kind]))) return true;
    }
    return false;
}

static bool line_begins(struct rt_bytes *line, const char *word) {
    return rt_bytes_equal(field_next(line, ' '), rt_bytes_of(word));
}

static bool report_parse(struct rt_bytes line, struct rt_damage *report) {
    struct rt_bytes head = field_next(&line, '\t');
    rt_damage_text_set(report->server, sizeof(report->server), field_next(&line, '\t'));
    rt_damage_text_set(report->text, sizeof(report->text), field_next(&line, '\t'));
    rt_damage_text_set(report->topic, sizeof(report->topic), field_next(&line, '\t'));
    return line_begins(&head, "report") && number_next(&head, &report->run) &&
           number_next(&head, &report->number) && number_next(&head, &report->time_ms) &&
           kind_next(&head, &report->kind) && number_next(&head, &report->entries.ledger) &&
           number_next(&head, &report->entries.first) &&
           number_next(&head, &report->entries.last) && report->run > 0 && report->number > 0;
}

static bool seen_parse(struct rt_bytes line, struct rt_damage_seen *seen) {
    return line_begins(&line, "seen") && number_next(&line, &seen->run) &&
           number_next(&line, &seen->number) && seen->run > 0 && seen->number > 0;
}

static bool omitted_parse(struct rt_bytes line, int64_t *count) {
    return line_begins(&line, "omitted") && number_next(&line, count) && *count > 0;
}

// LISTS

static void omitted_add(struct rt_damage_list *list, int64_t count) {
    list->omitted = count > INT64_MAX - list->omitted ? INT64_MAX : list->omitted + count;
}

void rt_damage_list_remove(struct rt_damage_list *list, unsigned index) {
    list->count--;
    memmove(&list->reports[index], &list->reports[index + 1],
            (list->count - index) * sizeof(list->reports[0]));
}

void rt_damage_list_add(struct rt_damage_list *list, const struct rt_damage *report) {
    if (list->count == RT_DAMAGE_REPORTS_MAX) {
        unsigned mildest = 0;
        for (unsigned i = 1; i < list->count; i++) {
            if (list->reports[i].kind < list->reports[mildest].kind) mildest = i;
        }
        omitted_add(list, 1);
        if (report->kind < list->reports[mildest].kind) return;
        rt_damage_list_remove(list, mildest);
    }
    list->reports[list->count++] = *report;
}

// Finds or adds the entry of a run (one process lifetime). A full table forgets its oldest run.
static struct rt_damage_seen *seen_run_find_or_add(struct rt_damage_list *list, int64_t run) {
    for (unsigned i = 0; i < list->seen_count; i++) {
        if (list->seen[i].run == run) return &list->seen[i];
    }
    if (list->seen_count == RT_DAMAGE_RUNS_MAX)
        memmove(list->seen, list->seen + 1, --list->seen_count * sizeof(list->seen[0]));
    list->seen[list->seen_count] = (struct rt_damage_seen){.run = run};
    return &list->seen[list->seen_count++];
}

static bool report_merge(struct rt_damage_list *list, const struct rt_damage *report) {
    struct rt_damage_seen *seen = seen_run_find_or_add(list, report->run);
    if (report->number <= seen->number) return false;
    omitted_add(list, report->number - seen->number - 1);
    seen->number = report->number;
    for (unsigned i = list->count; i-- > 0;) {
        if (rt_damage_repeats(&list->reports[i], report)) rt_damage_list_remove(list, i);
    }
    rt_damage_list_add(list, report);
    return true;
}

bool rt_damage_list_merge(struct rt_damage_list *list, struct rt_bytes lines) {
    bool has_changed = false;
    struct rt_damage report;
    while (lines.size) {
        if (report_parse(field_next(&lines, '\n'), &report) && report_merge(list, &report))
            has_changed = true;
    }
    return has_changed;
}

void rt_damage_list_parse(struct rt_damage_list *list, struct rt_bytes lines) {
    list->count = list->seen_count = 0;
    list->omitted = 0;
    while (lines.size) {
        struct rt_bytes line = field_next(&lines, '\n');
        struct rt_damage report;
        struct rt_damage_seen seen;
        int64_t omitted = 0;
        if (report_parse(line, &report)) rt_damage_list_add(list, &report);
        if (seen_parse(line, &seen)) seen_run_find_or_add(list, seen.run)->number = seen.number;
        if (omitted_parse(line, &omitted)) omitted_add(list, omitted);
    }
}

void rt_damage_list_print(const struct rt_damage_list *list, struct rt_buf *out) {
    for (unsigned i = 0; i < list->count; i++) {
        const struct rt_damage *report = &list->reports[i];
        rt_buf_print(out, "report %" PRId64 " %" PRId64 " %" PRId64 " %s ", report->run,
                     report->number, report->time_ms, kind_names[report->kind]);
        rt_buf_print(out, "%" PRId64 " %" PRId64 " %" PRId64 "\t%s\t%s", report->entries.ledger,
                     report->entries.first, report->entries.last, report->server, report->text);
        rt_buf_print(out, "%s%s\n", report->topic[0] ? "\t" : "", report->topic);
    }
    for (unsigned i = 0; i < list->seen_count; i++)
        rt_buf_print(out, "seen %" PRId64 " %" PRId64 "\n", list->seen[i].run,
                     list->seen[i].number);
    if (list->omitted) rt_buf_print(out, "omitted %" PRId64 "\n", list->omitted);
}
