// The commands of `geminga admin mqtt` that print tables or sentences.
#include <stdio.h>
#include <stdlib.h>

#include "cli/admin/admin_special.h"
#include "cli/shared/pulsar_run.h"
#include "runtime/escape.h"
#include "runtime/text/form.h"
#include "runtime/text/time_text.h"

enum { PAGE_MAX = 1000, QUERY_CURSOR_MAX = 4096 };

// TABLES. Texts are escaped even if the output is a pipe, since devices choose their ids and
// topics.

struct column {
    const char *heading, *key;  // NULL ends a list
    int width;                  // 0 in the last column
    bool is_time;
};

static void cell_print(const json_t *value, const struct column *column) {
    struct rt_buf text = {0};
    char time[RT_TIME_TEXT_SIZE];
    if (json_string_length(value))
        rt_escape_text(&text, rt_bytes_of(json_string_value(value)), false);
    else if (!json_is_integer(value))
        rt_buf_print(&text, "-");
    else if (column->is_time)
        rt_buf_print(&text, "%s", rt_time_print((uint64_t)json_integer_value(value), time));
    else
        rt_buf_print(&text, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
    printf("%-*.*s%s", column->width, (int)text.size, (const char *)text.data,
           column->width ? "  " : "\n");
    rt_buf_fini(&text);
}

static void rows_print(const json_t *rows, const struct column *columns, bool has_headings) {
    for (const struct column *at = columns; has_headings && json_array_size(rows) && at->key; at++)
        printf("%-*s%s", at->width, at->heading, at->width ? "  " : "\n");
    for (size_t i = 0; i < json_array_size(rows); i++) {
        for (const struct column *at = columns; at->key; at++)
            cell_print(json_object_get(json_array_get(rows, i), at->key), at);
    }
}

static void json_lines_print(const json_t *rows) {
    struct rt_buf line = {0};
    for (size_t i = 0; i < json_array_size(rows); i++) {
        rt_buf_clear(&line);
        rt_json_print(json_array_get(rows, i), &line);
        printf("%.*s\n", (int)line.size, (const char *)line.data);
    }
    rt_buf_fini(&line);
}

// LISTS, which are printed page by page

struct listing {
    const char *member, *if_empty;
    const struct column *columns;
    size_t limit;
    bool as_json;
};

// Returns the page after `former`, which it releases, or NULL after printing an error.
static json_t *page_get(struct admin_session *session, const char *path, size_t limit,
                        json_t *former) {
    const char *after = former ? json_string_value(json_object_get(former, "next")) : "";
    struct rt_buf target = {0}, body = {0};
    bool is_long = strlen(after) > QUERY_CURSOR_MAX;
    rt_buf_print(&target, "%s&limit=%zu%s", path, limit < PAGE_MAX ? limit : PAGE_MAX,
                 is_long ? "" : "&after=");
    if (is_long)
        rt_buf_print(&body, "{\"after\":\"%s\"}", after);
    else
        rt_form_encode(rt_bytes_of(after), &target);
    rt_buf_append(&target, RT_BYTES("", 1));
    json_t *page = admin_fetch(session, "GET", (const char *)target.data, rt_buf_bytes(&body), 0);
    json_decref(former);
    rt_buf_fini(&target);
    rt_buf_fini(&body);
    return page;
}

static int pages_print(struct admin_session *session, const char *path,
                       const struct listing *listing) {
    json_t *page = NULL;
    size_t count = 0;
    bool has_more = true;
    while (has_more && count < listing->limit) {
        page = page_get(session, path, listing->limit - count, page);
        if (!page) return CLI_FAILED;
        const json_t *rows = json_object_get(page, listing->member);
        if (listing->as_json)
            json_lines_print(rows);
        else
            rows_print(rows, listing->columns, count == 0);
        count += json_array_size(rows);
        has_more = json_is_string(json_object_get(page, "next"));
    }
    json_decref(page);
    fflush(stdout);
    if (has_more) pulsar_complain(session->command, "there may be more; --limit 0 lists all");
    if (!count && !listing->as_json) printf("%s\n", listing->if_empty);
    return CLI_OK;
}

static int listing_print(struct admin_session *session, struct admin_words *words,
                         struct listing listing) {
    struct rt_buf path = {0}, limit = {0};
    int status = CLI_USAGE;
    if (admin_text_fill(session, "{limit|number}", words, &limit) &&
        admin_text_fill(session, words->verb->body, words, &path)) {
        long long given = strtoll((const char *)limit.data, NULL, 10);
        listing.limit = given > 0 ? (size_t)given : SIZE_MAX;
        listing.as_json = admin_words_has(words, "json");
        status = pages_print(session, (const char *)path.data, &listing);
    }
    rt_buf_fini(&limit);
    rt_buf_fini(&path);
    return status;
}

int admin_mqtt_sessions(struct admin_session *session, struct admin_words *words) {
    static const struct column columns[] = {{"CLIENT ID", "clientId", 24, false},
                                            {"STATE", "state", 17, false},
                                            {"FILTERS", "subscriptionCount", 7, false},
                                            {"WAITING", "waiting", 7, false},
                                            {"ADDRESS", "address", 21, false},
                                            {"ROLE", "role", 0, false},
                                            {0}};
    return listing_print(session, words,
                         (struct listing){"sessions", "No session was found.", .columns = columns});
}

int admin_mqtt_retained(struct admin_session *session, struct admin_words *words) {
    static const struct column columns[] = {{"PUBLISHED", "publishTimestamp", 24, true},
                                            {"QOS", "qos", 3, false},
                                            {"BYTES", "storedBytes", 8, false},
                                            {"TOPIC", "topic", 0, false},
                                            {0}};
    return listing_print(
        session, words,
        (struct listing){"retained", "No retained message was found.", .columns = columns});
}

// SINGLE ANSWERS

static int answer_print(struct admin_session *session, struct admin_words *words,
                        void (*print)(const json_t *answer)) {
    struct rt_buf path = {0};
    json_t *answer = NULL;
    bool is_valid = admin_text_fill(session, words->verb->body, words, &path);
    bool is_answered =
        is_valid && admin_ask(session, "GET", (const char *)path.data, RT_BYTES("", 0));
    rt_buf_fini(&path);
    if (!is_answered) return is_valid ? CLI_FAILED : CLI_USAGE;
    if (session->status != 200 || admin_words_has(words, "json") ||
        rt_json_parse(rt_bytes_of(session->body), &answer, NULL))
        return admin_answer_show(session, "GET");
    print(answer);
    json_decref(answer);
    return CLI_OK;
}

static void findings_print(const json_t *answer) {
    static const struct column sentences[] = {{.key = "text"}, {0}};
    rows_print(json_object_get(answer, "findings"), sentences, false);
}

static void shards_print(const json_t *answer) {
    static const struct column columns[] = {{"SHARD", "shard", 5, false},
                                            {"SESSIONS", "sessions", 8, false},
                                            {"CONNECTED", "connected", 9, false},
                                            {"MESSAGES", "inboxMessages", 8, false},
                                            {"LOG BYTES", "logBytes", 11, false},
                                            {"BROKER", "broker", 0, false},
                                            {0}};
    rows_print(json_object_get(answer, "shards"), columns, true);
    findings_print(answer);
}

static void explanation_print(const json_t *answer) {
    const char *topic = json_string_value(json_object_get(answer, "dataTopic"));
    findings_print(answer);
    if (json_array_size(json_object_get(answer, "findings"))) return;
    printf("Nothing holds messages back: the device was sent all that arrived for it.\n");
    if (topic)
        printf("Producers reach it through %s, with the MQTT topic as the key.\n", topic);
    else
        printf(
            "--topic checks one MQTT topic against its filters, the rules and the permissions.\n");
}

int admin_mqtt_shards(struct admin_session *session, struct admin_words *words) {
    return answer_print(session, words, shards_print);
}

int admin_mqtt_why(struct admin_session *session, struct admin_words *words) {
    return answer_print(session, words, explanation_print);
}

// Prints the list as one JSON value, which `set-rules` or `set-permissions` takes again.
int admin_mqtt_list(struct admin_session *session, struct admin_words *words) {
    return answer_print(session, words, admin_value_print);
}
