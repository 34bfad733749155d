#include "cli/backup/deleted_topics.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/names/topic.h"
#include "cli/shared/pulsar_run.h"
#include "cli/users/users.h"
#include "runtime/terminal.h"
#include "runtime/text/time_text.h"

struct run {
    struct admin_session *session;
    const struct deleted_request *request;
    struct rt_arena arena;
    json_t *chosen;  // rows of the admin API
    json_t *counts;  // of the chosen rows, by their ids and by their topics
    size_t reported;   // the first chosen rows, whose results are printed
    bool may_overlap;  // the remaining requests for the present namespace
    bool has_failed;
};

static void line_print(FILE *out, const char *text) {
    rt_terminal_print_inline(out, rt_bytes_of(text));
    fputc('\n', out);
}

// LISTING

static const char *time_text(struct run *self, const json_t *row, const char *key) {
    char text[RT_TIME_TEXT_SIZE];
    rt_time_print((uint64_t)json_integer_value(json_object_get(row, key)), text);
    return rt_arena_text(&self->arena, rt_bytes_of(text));
}

static int row_compare(const void *one, const void *other) {
    const json_t *a = *(const json_t *const *)one, *b = *(const json_t *const *)other;
    const json_int_t x = json_integer_value(json_object_get(a, "deletedMs"));
    const json_int_t y = json_integer_value(json_object_get(b, "deletedMs"));
    return (x > y) - (x < y);
}

static void rows_print(struct run *self, const json_t *rows) {
    const size_t count = json_array_size(rows);
    const json_t **sorted = (const json_t **)rt_arena_zero(&self->arena, count + 1, sizeof(void *));
    if (!count) return (void)puts("No deleted topic is kept.");
    for (size_t i = 0; i < count; i++) sorted[i] = json_array_get(rows, i);
    qsort((void *)sorted, count, sizeof(void *), row_compare);
    printf("%-16s  %-24s  %-24s  %12s  %10s  TOPIC\n", "ID", "DELETED", "KEPT UNTIL", "BYTES",
           "PARTITIONS");
    for (size_t i = 0; i < count; i++) {
        const json_t *row = sorted[i];
        line_print(stdout,
                   rt_arena_print(&self->arena, "%-16s  %-24s  %-24s  %12lld  %10lld  %s",
                                  rt_json_text_of(row, "id"), time_text(self, row, "deletedMs"),
                                  time_text(self, row, "keptUntilMs"),
                                  json_integer_value(json_object_get(row, "bytes")),
                                  json_integer_value(json_object_get(row, "partitions")),
                                  rt_json_text_of(row, "topic")));
    }
}

// CHOOSING

static const char *full_topic_name(struct run *self, const char *given) {
    struct rt_buf full = {0};
    broker_name_complete(rt_bytes_of(given), &full);
    const char *text = rt_arena_text(&self->arena, rt_buf_bytes(&full));
    rt_buf_fini(&full);
    return text;
}

// Returns the route of a topic's namespace; NULL: the name is invalid.
static const char *namespace_route_of(struct run *self, const char *full) {
    struct broker_name name;
    if (broker_name_parse(rt_bytes_of(full), &name)) return NULL;
    return rt_arena_print(&self->arena, "deletedTopics/%s/%s",
                          users_encode(&self->arena, rt_arena_text(&self->arena, name.tenant)),
                          users_encode(&self->arena, rt_arena_text(&self->arena, name.space)));
}

// Returns how many chosen rows share this row's value of `key`, which is "id" or "topic".
static size_t chosen_count_with_same(const struct run *self, const json_t *row, const char *key) {
    return (size_t)json_integer_value(json_object_get(self->counts, rt_json_text_of(row, key)));
}

static void deleted_topic_choose(struct run *self, json_t *row) {
    if (chosen_count_with_same(self, row, "id")) return;
    json_array_append(self->chosen, row);
    json_object_set_new(self->counts, rt_json_text_of(row, "id"), json_integer(1));
    json_object_set_new(self->counts, rt_json_text_of(row, "topic"),
                        json_integer((json_int_t)chosen_count_with_same(self, row, "topic") + 1));
}

static bool is_namespace(const char *given) {
    const char *slash = strchr(given, '/');
    return slash && !strchr(slash + 1, '/');
}

// Returns false after printing an error.
static bool deleted_topics_choose_by_name(struct run *self, const char *given) {
    const char *id = self->request->id;
    const bool is_space = is_namespace(given);
    const char *full =
        full_topic_name(self, is_space ? rt_arena_print(&self->arena, "%s/t", given) : given);
    const char *route = namespace_route_of(self, full);
    json_t *rows = route ? admin_get(self->session, route, true) : NULL;
    bool is_found = false;
    if (route && !rows) return false;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        if ((!is_space && strcmp(rt_json_text_of(row, "topic"), full) != 0) ||
            (*id && strcmp(rt_json_text_of(row, "id"), id) != 0))
            continue;
        is_found = true;
        deleted_topic_choose(self, row);
    }
    json_decref(rows);
    if (!is_found)
        line_print(
            stderr,
            rt_arena_print(
                &self->arena,
                "%s: no such deleted topic is kept. It may have been restored or purged before",
                given));
    return is_found;
}

// RESTORING AND PURGING

// Returns the query of the request that restores the topic.
static const char *restore_query_of(struct run *self, const char *topic) {
    const char *as = self->request->as;
    struct broker_name name;
    if (is_namespace(as) && !broker_name_parse(rt_bytes_of(topic), &name))
        as = rt_arena_print(&self->arena, "persistent://%s/%s", as,
                            rt_arena_text(&self->arena, name.local));
    return rt_arena_print(&self->arena, "?dryRun=%s%s%s",
                          self->request->is_dry_run ? "true" : "false", *as ? "&as=" : "",
                          users_encode(&self->arena, as));
}

// Returns why no request is sent for the row, or NULL.
static const char *obstacle_of(struct run *self, const json_t *row) {
    if (!namespace_route_of(self, rt_json_text_of(row, "topic"))) return "its name is invalid";
    if (self->request->purges || chosen_count_with_same(self, row, "topic") == 1) return NULL;
    return rt_arena_print(&self->arena,
                          "the name was deleted several times. For that of %s, add --id %s",
                          time_text(self, row, "deletedMs"), rt_json_text_of(row, "id"));
}

// `why` is NULL after a success. `answer` may be NULL.
static void result_print(struct run *self, const json_t *row, const char *why,
                         const json_t *answer) {
    const struct deleted_request *request = self->request;
    struct rt_arena *arena = &self->arena;
    const char *topic = rt_json_text_of(row, "topic");
    const char *verb = request->purges ? "purged" : "restored";
    if (why)
        line_print(stderr, rt_arena_print(arena, "%s: %s %s: %s", topic,
                                          request->is_dry_run ? "would NOT be" : "NOT", verb, why));
    else
        line_print(stdout, rt_arena_print(arena, "%s: %s%s%s%s", topic,
                                          request->is_dry_run ? "would be " : "", verb,
                                          *request->as ? " as " : "",
                                          *request->as ? rt_json_text_of(answer, "topic") : ""));
    const json_t *notes = json_object_get(answer, "notes");
    for (size_t i = 0; i < json_array_size(notes); i++)
        line_print(stdout,
                   rt_arena_print(arena, "  %s.", json_string_value(json_array_get(notes, i))));
    self->has_failed |= why != NULL;
}

static void answer_take(void *owner, size_t, bool is_answered) {
    struct run *self = owner;
    const struct admin_session *session = self->session;
    const json_t *row = json_array_get(self->chosen, self->reported++);
    const char *why = NULL;
    json_t *answer = NULL;
    self->has_failed |= !is_answered;
    if (!is_answered) return;
    if (rt_json_parse(RT_BYTES(session->body, session->body_size), &answer, NULL)) answer = NULL;
    if (session->status / 100 != 2)
        why = rt_arena_print(&self->arena, "%s (HTTP %d)", rt_json_text_of(answer, "reason"),
                             session->status);
    self->may_overlap |= json_is_false(json_object_get(answer, "hasTopicLimit"));
    result_print(self, row, why, answer);
    json_decref(answer);
}

// Writes the paths of the next rows, as far as they are of one namespace, and returns their number.
static size_t paths_collect(struct run *self, const char **paths) {
    const char *first = NULL;
    size_t count = 0;
    for (const json_t *row; (row = json_array_get(self->chosen, self->reported + count));) {
        const char *topic = rt_json_text_of(row, "topic"), *route = namespace_route_of(self, topic);
        if (obstacle_of(self, row) || (first && strcmp(route, first) != 0)) break;
        first = route;
        paths[count++] = rt_arena_print(&self->arena, "%s/%s%s", route, rt_json_text_of(row, "id"),
                                        self->request->purges ? "" : restore_query_of(self, topic));
    }
    return count;
}

// Restores go one by one until an answer shows that their namespace exists and has no limit of
// topics. Concurrent ones would each create the namespace, or each count the same room as free.
static void namespace_process(struct run *self, const char **paths) {
    const char *method = self->request->purges ? "DELETE" : "POST";
    const size_t count = paths_collect(self, paths);
    self->may_overlap = self->request->purges;
    for (size_t sent = 0, size; sent < count; sent += size) {
        size = self->may_overlap ? count - sent : 1;
        admin_ask_each(self->session, method, paths + sent, size, answer_take, self);
    }
}

static void rows_process(struct run *self) {
    const size_t count = json_array_size(self->chosen);
    const char **paths = (const char **)rt_arena_zero(&self->arena, count + 1, sizeof(*paths));
    while (self->reported < count) {
        const char *obstacle = obstacle_of(self, json_array_get(self->chosen, self->reported));
        if (obstacle || (self->request->purges && self->request->is_dry_run))
            result_print(self, json_array_get(self->chosen, self->reported++), obstacle, NULL);
        else
            namespace_process(self, paths);
    }
}

static int topics_choose_and_process(struct run *self) {
    const struct deleted_request *request = self->request;
    for (size_t i = 0; i < request->name_count; i++)
        self->has_failed |= !deleted_topics_choose_by_name(self, request->names[i]);
    const size_t count = json_array_size(self->chosen);
    if (*request->as && !is_namespace(request->as) && count > 1 &&
        chosen_count_with_same(self, json_array_get(self->chosen, 0), "topic") < count) {
        pulsar_complain(self->session->command, "for several topics, --as needs a namespace");
        return CLI_USAGE;
    }
    if (request->is_dry_run && count) rows_print(self, self->chosen);
    rows_process(self);
    return self->has_failed ? CLI_FAILED : CLI_OK;
}

int deleted_topics_run(struct admin_session *session, const struct deleted_request *request) {
    struct run self = {.session = session, .request = request};
    int status = CLI_OK;
    if (request->purges && *request->as) {
        pulsar_complain(session->command, "--purge and --as exclude each other");
        return CLI_USAGE;
    }
    if (!request->name_count && (request->purges || *request->as || *request->id)) {
        pulsar_complain(session->command, "name a topic or a namespace");
        return CLI_USAGE;
    }
    self.counts = json_object();
    self.chosen = request->name_count ? json_array() : admin_get(session, "deletedTopics", true);
    if (request->name_count)
        status = topics_choose_and_process(&self);
    else if (self.chosen)
        rows_print(&self, self.chosen);
    else
        status = CLI_FAILED;
    json_decref(self.chosen);
    json_decref(self.counts);
    rt_arena_fini(&self.arena);
    return status;
}
