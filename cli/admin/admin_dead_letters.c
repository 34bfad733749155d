// `geminga admin queues dead-letters` and `send-back`. Both ask the source topic for the
// subscription's dead-letter topic, and then send their requests there.
#include <stdio.h>
#include <string.h>

#include "broker/types/admin_reply.h"
#include "cli/admin/admin_special.h"
#include "cli/shared/pulsar_run.h"
#include "runtime/terminal.h"
#include "runtime/text/form.h"

enum { PREVIEW_BYTES = 60 };

static struct rt_bytes text_of(const json_t *object, const char *key) {
    const json_t *value = json_object_get(object, key);
    return RT_BYTES(json_string_value(value), json_string_length(value));
}

// REQUESTS

// Appends the path of `route` on the dead-letter topic. The query names the source topic and
// subscription.
static bool dead_letter_path_append(struct admin_session *session, struct admin_words *words,
                                    const json_t *location, const char *route,
                                    struct rt_buf *path) {
    struct admin_word *topic = admin_words_find(words, "topic");
    struct admin_word *subscription = admin_words_find(words, "subscription");
    const struct rt_bytes origin = topic->value, origin_subscription = subscription->value;
    topic->value = text_of(location, "topic");
    subscription->value = text_of(location, "subscription");
    bool is_valid = admin_text_fill(session, "{topic}/subscription/{subscription}", words, path);
    topic->value = origin;
    subscription->value = origin_subscription;
    if (!is_valid) return false;
    path->size--;  // its NUL
    rt_buf_print(path, "/%s?origin=", route);
    rt_form_encode(origin, path);
    rt_buf_print(path, "&originSubscription=");
    rt_form_encode(origin_subscription, path);
    return true;
}

// Returns false after printing an error.
static bool dead_letter_path_resolve(struct admin_session *session, struct admin_words *words,
                                     const char *route, struct rt_buf *path,
                                     bool *is_subscription_missing) {
    struct rt_buf own = {0};
    json_t *location = NULL;
    if (admin_text_fill(session, "{topic}/subscription/{subscription}/deadLetterTopic", words,
                        &own))
        location = admin_get(session, (const char *)own.data, true);
    bool is_found = location && dead_letter_path_append(session, words, location, route, path);
    *is_subscription_missing = json_is_true(json_object_get(location, "subscriptionMissing"));
    json_decref(location);
    rt_buf_fini(&own);
    return is_found;
}

// Reports a subscription that is missing and has no dead letters, as happens with a mistyped name.
// A deleted one may still have dead letters.
static int missing_subscription_report(const struct admin_session *session) {
    pulsar_complain(session->command, "the subscription was not found, and has no dead letters");
    return CLI_FAILED;
}

static void flag_append_to_query(struct admin_words *words, const char *name, struct rt_buf *path) {
    const struct admin_word *word = admin_words_find(words, name);
    if (!word->is_given) return;
    rt_buf_print(path, "&%s=", name);
    rt_form_encode(word->value, path);
}

// Returns the response, or NULL after printing an error. The dead-letter topic is created with the
// first dead letter, so a missing topic or subscription yields an empty list of dead letters.
static json_t *json_request_send(struct admin_session *session, const char *method,
                                 struct rt_buf *path) {
    struct rt_why why = {{0}};
    json_t *answer = NULL;
    rt_buf_append(path, RT_BYTES("", 1));
    bool is_answered = admin_ask(session, method, (const char *)path->data, RT_BYTES("", 0));
    path->size--;
    if (!is_answered) return NULL;
    if (broker_reply_says_missing(session->status, rt_bytes_of(session->body)))
        return json_pack("{s:[], s:b}", "letters", "complete", true);
    if (session->status != 200)
        admin_answer_show(session, method);
    else if (rt_json_parse(rt_bytes_of(session->body), &answer, &why))
        pulsar_complain(session->command, "the answer cannot be read: %s", why.text);
    return answer;
}

// LISTING

static void column_print(struct rt_bytes text, size_t width) {
    if (!text.size) text = RT_BYTES_LITERAL("-");
    rt_terminal_print_inline(stdout, text);
    printf("%*s", (int)(text.size < width ? width - text.size : 1), "");
}

static void dead_letters_print(const json_t *answer) {
    static const struct {
        const char *heading, *key;
        size_t width;
    } columns[] = {{"ID", "id", 14},           {"TIME", "time", 26},
                   {"REASON", "reason", 10},   {"ATTEMPTS", "attempts", 10},
                   {"ORIGIN", "originId", 16}, {"KEY", "key", 16}};
    enum { COLUMNS = sizeof(columns) / sizeof(columns[0]) };
    const json_t *letters = json_object_get(answer, "letters");
    size_t count = json_array_size(letters);
    for (size_t c = 0; count && c < COLUMNS; c++)
        column_print(rt_bytes_of(columns[c].heading), columns[c].width);
    if (count) printf("VALUE\n");
    for (size_t i = 0; i < count; i++) {
        const json_t *letter = json_array_get(letters, i);
        struct rt_bytes preview = text_of(letter, "preview");
        for (size_t c = 0; c < COLUMNS; c++)
            column_print(text_of(letter, columns[c].key), columns[c].width);
        if (preview.size > PREVIEW_BYTES) preview.size = PREVIEW_BYTES;
        rt_terminal_print_inline(stdout, preview);
        printf("\n");
    }
    if (!json_is_true(json_object_get(answer, "complete")))
        printf("The list is not complete. --count shows up to 1000.\n");
    else if (!count)
        printf("There are no dead letters.\n");
}

int admin_dead_letters_list(struct admin_session *session, struct admin_words *words) {
    struct rt_buf path = {0};
    json_t *answer = NULL;
    bool is_missing = false;
    if (dead_letter_path_resolve(session, words, "deadLetters", &path, &is_missing)) {
        flag_append_to_query(words, "count", &path);
        answer = json_request_send(session, "GET", &path);
    }
    int status = answer ? CLI_OK : CLI_FAILED;
    if (answer && is_missing && !json_array_size(json_object_get(answer, "letters")))
        status = missing_subscription_report(session);
    else if (answer && admin_words_has(words, "json"))
        admin_value_print(answer);
    else if (answer)
        dead_letters_print(answer);
    json_decref(answer);
    rt_buf_fini(&path);
    return status;
}

// SENDING BACK

// Repeats the request until the broker reports completion, since each request has a time limit.
// Returns false after printing an error.
static bool dead_letters_send_back_all(struct admin_session *session, struct rt_buf *path,
                                       json_int_t *sent) {
    size_t size = path->size;
    for (bool is_complete = false; !is_complete;) {
        json_t *answer = json_request_send(session, "POST", path);
        if (!answer) return false;
        *sent += json_integer_value(json_object_get(answer, "sent"));
        is_complete = !json_is_false(json_object_get(answer, "complete"));
        path->size = size;
        rt_buf_print(path, "&before=%" JSON_INTEGER_FORMAT,
                     json_integer_value(json_object_get(answer, "before")));
        json_decref(answer);
    }
    return true;
}

int admin_dead_letters_send_back(struct admin_session *session, struct admin_words *words) {
    struct rt_buf path = {0};
    json_int_t sent = 0;
    bool is_missing = false;
    bool is_done = dead_letter_path_resolve(session, words, "sendBack", &path, &is_missing);
    flag_append_to_query(words, "id", &path);
    is_done = is_done && dead_letters_send_back_all(session, &path, &sent);
    rt_buf_fini(&path);
    if (!is_done) return CLI_FAILED;
    if (!sent && is_missing) return missing_subscription_report(session);
    if (!sent && admin_words_find(words, "id")->is_given) {
        pulsar_complain(session->command, "the subscription has no dead letter with this id");
        return CLI_FAILED;
    }
    printf("Sent %" JSON_INTEGER_FORMAT " dead letter%s back.\n", sent, sent == 1 ? "" : "s");
    return CLI_OK;
}
