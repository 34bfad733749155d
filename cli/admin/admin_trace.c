// `geminga admin topics trace`: where messages are for each subscription, and what happened to
// them. The broker searches for a few seconds at a time; this command asks until the search is
// complete or a limit is reached.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/http/call/fields.h"
#include "broker/names/topic.h"
#include "cli/admin/admin_special.h"
#include "cli/shared/pulsar_run.h"
#include "runtime/json/members.h"
#include "runtime/machine.h"
#include "runtime/terminal.h"
#include "runtime/text/time_text.h"

// MOVES_MAX: a message is followed through this many topics, such as dead-letter topics.
enum { MOVES_MAX = 4, PAGE_MAX = 100 };

struct trace {
    struct admin_session *session;
    bool prints_json;
    struct rt_buf path;  // of the request, without `from` and `limit`; ends with NUL
    struct rt_buf from;  // ends with NUL; "": the beginning
    uint64_t limit, time_max_s;
    uint64_t found, trimmed, scanned, indexed, unread;
};

// Returns the broker's answer, or NULL after printing an error.
static json_t *json_fetch(struct admin_session *session, const struct rt_buf *path) {
    return admin_get(session, (const char *)path->data, true);
}

// PRINTING

static void line_print(const char *label, const char *subject, const char *text) {
    struct rt_buf line = {0};
    rt_buf_print(&line, "%s%s%s%s", label, subject, *subject ? ": " : "", text);
    rt_terminal_print_inline(stdout, rt_buf_bytes(&line));
    printf("\n");
    rt_buf_fini(&line);
}

static void notes_print(const json_t *object) {
    const json_t *note;
    size_t i;
    json_array_foreach(json_object_get(object, "notes"), i, note) {
        if (json_is_string(note)) line_print("  note: ", "", json_string_value(note));
    }
}

static void history_print(const json_t *history) {
    const json_t *event;
    size_t i;
    json_array_foreach(json_object_get(history, "events"), i, event) {
        char time[RT_TIME_TEXT_SIZE], label[2 * RT_TIME_TEXT_SIZE];
        rt_time_print(rt_json_count_of(event, "time"), time);
        snprintf(label, sizeof(label), "  %s  ", time);
        line_print(label, rt_json_text_of(event, "subscription"), rt_json_text_of(event, "text"));
    }
    notes_print(history);
}

static void message_print(const json_t *message) {
    const json_t *subscription;
    char time[RT_TIME_TEXT_SIZE];
    size_t i;
    line_print("Message ", rt_json_text_of(message, "id"), rt_json_text_of(message, "topic"));
    if (json_object_get(message, "key")) line_print("  key ", "", rt_json_text_of(message, "key"));
    if (json_object_get(message, "publishTime")) {
        char label[2 * RT_TIME_TEXT_SIZE];
        rt_time_print(rt_json_count_of(message, "publishTime"), time);
        snprintf(label, sizeof(label), "  published %s by ", time);
        line_print(label, "", rt_json_text_of(message, "producer"));
    }
    notes_print(message);
    json_array_foreach(json_object_get(message, "subscriptions"), i, subscription)
        line_print("  subscription ", rt_json_text_of(subscription, "name"),
                   rt_json_text_of(subscription, "text"));
    history_print(json_object_get(message, "history"));
    printf("\n");
}

// FOLLOWING

// Returns the answer about the copy that an event names, or NULL.
static json_t *message_copy_trace_fetch(struct admin_session *session, const json_t *copy) {
    struct admin_words words = {
        .items = {{RT_BYTES_LITERAL("topic"), rt_bytes_of(rt_json_text_of(copy, "topic")), true},
                  {RT_BYTES_LITERAL("id"), rt_bytes_of(rt_json_text_of(copy, "id")), true}},
        .count = 2};
    struct rt_buf path = {0};
    bool is_valid = admin_text_fill(session, "{topic}/trace?id={id|path}", &words, &path);
    json_t *answer = is_valid ? json_fetch(session, &path) : NULL;
    rt_buf_fini(&path);
    return answer;
}

// Prints the messages of an answer, each followed by its copies in other topics.
static void messages_print(struct admin_session *session, const json_t *answer, unsigned moves) {
    const json_t *message, *event;
    size_t i, j;
    json_array_foreach(json_object_get(answer, "messages"), i, message) {
        message_print(message);
        if (moves == MOVES_MAX) continue;
        json_array_foreach(json_object_get(json_object_get(message, "history"), "events"), j,
                           event) {
            const json_t *copy = json_object_get(event, "movedTo");
            json_t *other = copy ? message_copy_trace_fetch(session, copy) : NULL;
            messages_print(session, other, moves + 1);
            json_decref(other);
        }
    }
}

// SEARCHING

// Asks for one part of the result and prints it. Returns false after printing an error.
static bool next_page_show(struct trace *trace) {
    struct rt_buf path = {0};
    uint64_t left = trace->limit - trace->found;
    rt_buf_print(&path, "%s&limit=%" PRIu64 "%s", (const char *)trace->path.data,
                 left < PAGE_MAX ? left : (uint64_t)PAGE_MAX, trace->from.data[0] ? "&from=" : "");
    broker_name_encode(rt_bytes_of((const char *)trace->from.data), &path);
    rt_buf_append(&path, RT_BYTES("", 1));
    json_t *answer = json_fetch(trace->session, &path);
    rt_buf_fini(&path);
    if (!answer) return false;
    if (trace->prints_json)
        printf("%s\n", trace->session->body);
    else
        messages_print(trace->session, answer, 0);
    const json_t *messages = json_object_get(answer, "messages");
    trace->found += json_array_size(messages);
    for (size_t i = 0; i < json_array_size(messages); i++)
        trace->trimmed += json_is_true(json_object_get(json_array_get(messages, i), "isTrimmed"));
    trace->scanned += rt_json_count_of(answer, "scannedEntries");
    trace->indexed += rt_json_count_of(answer, "indexedEntries");
    trace->unread +=
        rt_json_count_of(answer, "opaqueEntries") + rt_json_count_of(answer, "lostEntries");
    rt_buf_clear(&trace->from);
    rt_buf_print(&trace->from, "%s%c", rt_json_text_of(answer, "next"), 0);
    bool has_failed = *rt_json_text_of(answer, "error");
    if (has_failed)
        pulsar_complain(trace->session->command, "%s", rt_json_text_of(answer, "error"));
    json_decref(answer);
    return !has_failed;
}

static void summary_print(const struct trace *trace, bool has_failed) {
    uint64_t stored = trace->found - trace->trimmed;
    printf("%" PRIu64 " message%s found", stored, stored == 1 ? "" : "s");
    if (trace->trimmed) printf(", and %" PRIu64 " older than all stored entries", trace->trimmed);
    if (trace->scanned || trace->indexed)
        printf("; %" PRIu64 " entries scanned, %" PRIu64 " looked up in the index", trace->scanned,
               trace->indexed);
    printf(". The search is %scomplete.\n",
           has_failed || trace->unread || trace->from.data[0] ? "not " : "");
    if (trace->unread)
        printf("Entries that could not be examined (encrypted, damaged or lost): %" PRIu64 "\n",
               trace->unread);
    if (trace->from.data[0]) line_print("To go on, add --from ", "", (char *)trace->from.data);
}

static uint64_t wall_clock_s(const struct trace *trace) {
    return rt_machine_wall_ns(trace->session->machine) / RT_NS_PER_S;
}

static int trace_search(struct trace *trace) {
    uint64_t end_s = wall_clock_s(trace) + trace->time_max_s;
    bool is_answered = next_page_show(trace);
    while (is_answered && trace->from.data[0] && trace->found < trace->limit &&
           wall_clock_s(trace) < end_s)
        is_answered = next_page_show(trace);
    if (!trace->prints_json && (is_answered || trace->found || trace->from.data[0]))
        summary_print(trace, !is_answered);
    return is_answered ? CLI_OK : CLI_FAILED;
}

// THE COMMAND

static bool is_given(struct admin_words *words, const char *name) {
    const struct admin_word *word = admin_words_find(words, name);
    return word && word->is_given;
}

// Reads a flag that has to be a number above 0. Returns false after printing an error.
static bool positive_flag_read(struct admin_session *session, struct admin_words *words,
                               const char *form, uint64_t *number) {
    struct rt_buf text = {0};
    bool is_filled = admin_text_fill(session, form, words, &text);
    int64_t value = is_filled ? strtoll((const char *)text.data, NULL, 10) : 0;
    rt_buf_fini(&text);
    if (is_filled && value <= 0)
        pulsar_complain(session->command, "--limit and --max-time have to be above 0");
    *number = (uint64_t)value;
    return value > 0;
}

static bool request_build(struct trace *trace, struct admin_words *words) {
    struct admin_session *session = trace->session;
    bool has_key = is_given(words, "key");
    char form[160];
    snprintf(form, sizeof(form), "{topic}/trace?%s%s%s",
             has_key ? "key={key|path}" : "id={id|path}",
             is_given(words, "since") ? "&since={since|ago}" : "",
             is_given(words, "subscription") ? "&subscription={subscription|path}" : "");
    if (is_given(words, "from"))
        rt_buf_append(&trace->from, admin_words_find(words, "from")->value);
    rt_buf_append(&trace->from, RT_BYTES("", 1));
    if (!admin_text_fill(session, form, words, &trace->path)) return false;
    return !has_key ||
           (positive_flag_read(session, words, "{limit|number}", &trace->limit) &&
            positive_flag_read(session, words, "{max-time|seconds}", &trace->time_max_s));
}

int admin_trace(struct admin_session *session, struct admin_words *words) {
    struct trace trace = {.session = session,
                          .prints_json = admin_words_has(words, "json"),
                          .limit = PAGE_MAX,
                          .time_max_s = session->access->timeout_s};
    int status = request_build(&trace, words) ? trace_search(&trace) : CLI_USAGE;
    rt_buf_fini(&trace.path);
    rt_buf_fini(&trace.from);
    return status;
}
