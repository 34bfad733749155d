#include "cli/region/pair_view.h"

#include <stdarg.h>
#include <stdio.h>

#include "cli/status/status.h"
#include "runtime/escape.h"
#include "runtime/text/time_text.h"

enum { LINE_SIZE = 2048 };

const char *pair_name(const json_t *status) {
    const char *region = rt_json_text_of(status, "region");
    return *region ? region : "this cluster";
}

const char *pair_time_text(json_int_t time_ms, struct rt_arena *arena) {
    char text[RT_TIME_TEXT_SIZE];
    return rt_arena_print(arena, "%s (UTC)", rt_time_print((uint64_t)time_ms, text));
}

static void line_append(struct rt_buf *out, const char *format, va_list arguments) RT_PRINTF(2, 0);
static void line_append(struct rt_buf *out, const char *format, va_list arguments) {
    char line[LINE_SIZE];
    vsnprintf(line, sizeof(line), format, arguments);
    rt_escape_text(out, rt_bytes_of(line), false);
    rt_buf_print(out, "\n");
}

static void line_print(struct rt_buf *out, const char *format, ...) RT_PRINTF(2, 3);
static void line_print(struct rt_buf *out, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    line_append(out, format, arguments);
    va_end(arguments);
}

void pair_progress_print(const struct region_run *run, const char *format, ...) {
    FILE *file = run->flags.is_json ? stderr : stdout;
    struct rt_buf out = {0};
    va_list arguments;
    va_start(arguments, format);
    line_append(&out, format, arguments);
    va_end(arguments);
    fwrite(out.data, 1, out.size, file);
    fflush(file);
    rt_buf_fini(&out);
}

int pair_success_report(const struct region_run *run, json_t *status) {
    struct rt_buf out = {0};
    if (!run->flags.is_json) return CLI_OK;
    standby_verdict_add(status);
    rt_json_print(status, &out);
    rt_buf_print(&out, "\n");
    fwrite(out.data, 1, out.size, stdout);
    rt_buf_fini(&out);
    return CLI_OK;
}

// THE SCREEN

static const char *region_of(const json_t *side) {
    const char *region = rt_json_text_of(side, "region");
    return *region ? region : "(no geminga.regionName)";
}

void pair_roles_print(const json_t *status, struct rt_buf *out) {
    const json_t *partner = json_object_get(status, "partner");
    const char *url = rt_json_text_of(status, "partnerUrl");
    if (standby_status_has_role(status, "unpaired"))
        return line_print(out, "Cluster %s has no standby.", rt_json_text_of(status, "cluster"));
    line_print(out, "This cluster:  %s, %s, %s", region_of(status), rt_json_text_of(status, "role"),
               pair_is(status, "serves") ? "serves clients" : "serves no clients");
    if (json_is_object(partner))
        line_print(out, "Its partner:   %s, %s, at %s, heard %.1f s ago", region_of(partner),
                   rt_json_text_of(partner, "role"), url,
                   (double)rt_json_integer_of(partner, "silentMs") / 1000);
    else
        line_print(out, "Its partner:   %s%s", *url ? url : "none", *url ? ", not heard" : "");
}

static void progress_print(const json_t *status, struct rt_buf *out) {
    const json_t *cut = json_object_get(status, "cut");
    struct rt_arena arena = {0};
    if (json_is_object(cut))
        line_print(out,
                   "Last cut:      %.1f s old; the standby has all that was confirmed before %s",
                   (double)rt_json_integer_of(cut, "ageMs") / 1000,
                   pair_time_text(rt_json_integer_of(cut, "timeMs"), &arena));
    else
        line_print(out, "Last cut:      none");
    rt_buf_print(out, "Behind:        ");
    const json_t *behind = json_object_get(status, "bytesBehind");
    if (json_is_integer(behind)) status_size_print(json_number_value(behind), out);
    rt_buf_print(out, json_is_integer(behind) ? " of the cut that is being copied\n" : "unknown\n");
    rt_arena_fini(&arena);
}

static void gaps_print(const json_t *status, struct rt_buf *out) {
    const json_int_t foreign = rt_json_integer_of(status, "foreignLedgers");
    rt_buf_print(out, "\nNot protected by the standby:\n");
    if (foreign || !standby_status_has_role(status, "primary"))
        rt_buf_print(out, "  open ledgers of other programs, until they are closed");
    if (foreign) rt_buf_print(out, ": %" JSON_INTEGER_FORMAT "\n", foreign);
    if (!foreign && !standby_status_has_role(status, "primary"))
        rt_buf_print(out, "; the primary counts them\n");
    rt_buf_print(out,
                 "  non-persistent topics, in-memory queues, packages, configuration files\n"
                 "  offloaded objects, which are named and not copied: their bucket must "
                 "outlive the region\n");
}

void pair_status_print(const json_t *status, struct rt_buf *out) {
    const char *problem = rt_json_text_of(status, "problem");
    const bool is_fenced = standby_status_has_role(status, "fenced");
    pair_roles_print(status, out);
    if (standby_status_has_role(status, "unpaired")) return;
    if (!is_fenced) progress_print(status, out);
    if (*problem) line_print(out, "Problem:       %s", problem);
    if (!is_fenced) return gaps_print(status, out);
    rt_buf_print(out,
                 "\nIt may have messages that the promoted cluster lacks. Save them with "
                 "`geminga region export`,\nthen make it the standby with `geminga region "
                 "standby --active URL --url URL --discard`.\n");
}
