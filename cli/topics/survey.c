#include "cli/topics/survey.h"

#include <string.h>

#include "broker/names/topic.h"
#include "cli/shared/pulsar_run.h"
#include "cli/users/users.h"

enum { PAGE_ROWS = 5000, LOADS_AT_ONCE = 32, LOADING_MS = 10000, LISTS = 3 };

// NAMES

static json_t *topic_add(struct survey *survey, struct rt_bytes full, bool is_partitioned) {
    json_t *topic = json_object_getn(survey->topics, (const char *)full.data, full.size);
    if (topic || (survey->topic && !rt_bytes_equal(full, rt_bytes_of(survey->topic)))) return topic;
    topic = json_pack("{s:o, s:b, s:{}}", "topic", rt_json_text(full), "isPartitioned",
                      is_partitioned, "parts");
    json_object_setn_new_nocheck(survey->topics, (const char *)full.data, full.size, topic);
    return topic;
}

// Stores the row of a partition. A name like X-partition-N is a topic of its own if the partitioned
// topic X does not exist.
static void partition_set(struct survey *survey, const char *full, json_t *row) {
    struct broker_name name;
    if (broker_name_parse(rt_bytes_of(full), &name)) return;
    json_t *topic = NULL;
    if (name.partition >= 0) {
        const size_t size = (size_t)(strrchr(full, '-') - full) - strlen("-partition");
        topic = json_object_getn(survey->topics, full, size);
    }
    if (!json_is_true(json_object_get(topic, "isPartitioned")))
        topic = topic_add(survey, name.full, false);
    if (topic) json_object_set(json_object_get(topic, "parts"), full, row);
}

// Returns the names of all namespaces, or NULL after printing an error.
static json_t *namespaces_fetch(struct view *view) {
    json_t *tenants = view_ask(view, "GET", "v2/tenants", NULL);
    if (!tenants && (view->session.status == 401 || view->session.status == 403))
        pulsar_complain(view->session.command,
                        "only a superuser may see all namespaces; name one with --namespace");
    if (!tenants) return NULL;
    const size_t count = json_array_size(tenants);
    struct admin_request *requests = rt_arena_zero(&view->arena, count + 1, sizeof(*requests));
    json_t *spaces = json_array();
    for (size_t i = 0; i < count; i++) {
        const char *tenant = json_string_value(json_array_get(tenants, i));
        requests[i].name = tenant ? tenant : "";
        requests[i].path = rt_arena_print(&view->arena, "v2/namespaces/%s",
                                          users_encode(&view->arena, requests[i].name));
    }
    view_get_all(view, requests, count);
    for (size_t i = 0; i < count; i++) {
        if (json_array_extend(spaces, requests[i].answer))
            view_note_unknown(view, "the namespaces of tenant %s: %s", requests[i].name,
                              view_failure(view, &requests[i]));
        json_decref(requests[i].answer);
    }
    json_decref(tenants);
    return spaces;
}

// The lists of partitioned topics come first, so that each partition can be assigned to its topic.
static void topic_list_requests_build(struct view *view, const char *space,
                                      struct admin_request *lists) {
    for (size_t i = 0; i < LISTS; i++)
        lists[i] = (struct admin_request){
            .name = space,
            .path = rt_arena_print(&view->arena, "v2/%spersistent/%s%s?includeSystemTopic=%s",
                                   i == 1 ? "non-" : "", view_space_path(view, space),
                                   i < 2 ? "/partitioned" : "",
                                   view->flags.has_internal ? "true" : "false")};
}

static void topic_lists_merge(struct view *view, struct survey *survey,
                              const struct admin_request *lists) {
    for (size_t i = 0; i < LISTS; i++) {
        if (json_is_array(lists[i].answer)) continue;
        view_note_unknown(view, "the topics of namespace %s: %s", lists[i].name,
                          view_failure(view, &lists[i]));
        return;
    }
    json_object_set_new(survey->spaces, lists->name, json_true());
    for (size_t i = 0; i < LISTS; i++) {
        for (size_t j = 0; j < json_array_size(lists[i].answer); j++) {
            const char *full = json_string_value(json_array_get(lists[i].answer, j));
            if (full && i < 2) topic_add(survey, rt_bytes_of(full), true);
            if (full && i == 2) partition_set(survey, full, json_null());
        }
    }
}

bool survey_list(struct view *view, struct survey *survey) {
    survey->spaces = json_object();
    survey->topics = json_object();
    if (survey->topic) survey->space = view_topic_space(view, survey->topic);
    json_t *spaces = survey->space ? json_pack("[o]", rt_json_text(rt_bytes_of(survey->space)))
                                   : namespaces_fetch(view);
    const size_t count = LISTS * json_array_size(spaces);
    struct admin_request *lists = rt_arena_zero(&view->arena, count + 1, sizeof(*lists));
    for (size_t i = 0; i < count; i += LISTS) {
        const char *space = json_string_value(json_array_get(spaces, i / LISTS));
        topic_list_requests_build(view, space ? space : "", &lists[i]);
    }
    // Sends one request alone first, so that a cluster or namespace that cannot be queried gets its
    // error printed.
    const bool is_reached =
        spaces && (!survey->space || view_change(view, "GET", lists->path, NULL));
    if (is_reached) view_get_all(view, lists, count);
    for (size_t i = 0; is_reached && i < count; i += LISTS)
        topic_lists_merge(view, survey, &lists[i]);
    for (size_t i = 0; i < count; i++) json_decref(lists[i].answer);
    json_decref(spaces);
    return is_reached;
}

// STATISTICS

static const char *page_path(struct view *view, const struct survey *survey, const char *broker,
                             const char *after) {
    struct rt_arena *arena = &view->arena;
    return rt_arena_print(
        arena, "v2/%s?details=true&includeSystemTopic=true&limit=%d&search=%s&after=%s%s%s",
        survey->space ? rt_arena_print(arena, "namespaces/%s/topicSummaries",
                                       view_space_path(view, survey->space))
                      : "broker-stats/topic-summaries",
        PAGE_ROWS, users_encode(arena, survey->topic ? survey->topic : ""),
        users_encode(arena, after), broker ? "&broker=" : "",
        users_encode(arena, broker ? broker : ""));
}

// Takes a page of rows. Returns the name after which the broker has more rows, or NULL.
static const char *page_merge(struct view *view, struct survey *survey, const json_t *page) {
    const json_t *rows = json_object_get(page, "topics");
    const char *full = NULL;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        full = rt_json_text_of(row, "topic");
        if (!view->flags.has_internal &&
            json_object_get(json_object_get(row, "details"), "isInternal"))
            json_object_del(survey->topics, full);
        else if (json_object_get(survey->spaces, view_topic_space(view, full)))
            partition_set(survey, full, row);
    }
    return rt_json_integer_of(page, "matchedCount") > (json_int_t)json_array_size(rows) ? full
                                                                                        : NULL;
}

// Asks all brokers at once, page by page. Adds a text to `failures` for each one that fails.
static void brokers_query(struct view *view, struct survey *survey, const json_t *brokers,
                          json_t *failures) {
    size_t count = json_array_size(brokers);
    struct admin_request *pages = rt_arena_zero(&view->arena, count + 1, sizeof(*pages));
    for (size_t i = 0; i < count; i++) {
        const char *id = json_string_value(json_array_get(brokers, i));
        pages[i] =
            (struct admin_request){.name = id ? id : "", .path = page_path(view, survey, id, "")};
    }
    while (count) {
        size_t left = 0;
        view_get_all(view, pages, count);
        for (size_t i = 0; i < count; i++) {
            const struct admin_request page = pages[i];
            const bool is_usable = json_is_true(json_object_get(page.answer, "hasDetails"));
            const char *after = is_usable ? page_merge(view, survey, page.answer) : NULL;
            if (!is_usable)
                json_array_append_new(failures,
                                      json_sprintf("the topics of broker %s: %s", page.name,
                                                   page.answer ? "it is older than this program"
                                                               : view_failure(view, &page)));
            if (after)
                pages[left++] = (struct admin_request){
                    .name = page.name, .path = page_path(view, survey, page.name, after)};
            json_decref(page.answer);
        }
        count = left;
    }
}

// Returns the full names of the partitions that have no statistics.
static json_t *missing_partitions(const struct survey *survey) {
    json_t *missing = json_array(), *topic, *row;
    const char *full, *part;
    json_object_foreach(survey->topics, full, topic) {
        json_object_foreach(json_object_get(topic, "parts"), part, row) {
            if (json_is_null(row)) json_array_append_new(missing, json_string(part));
        }
    }
    return missing;
}

static const char *text_at(const json_t *texts, size_t index) {
    return json_string_value(json_array_get(texts, index));
}

// Loads the topics that lack statistics, by requesting their stats. No client has used such a topic
// since it was created, or since its broker started.
static void partitions_load(struct view *view, const json_t *missing) {
    const uint64_t until_ms = view_now_ms(view) + LOADING_MS;
    for (size_t at = 0; at < json_array_size(missing) && view_now_ms(view) < until_ms;) {
        struct admin_request loads[LOADS_AT_ONCE];
        size_t count = 0;
        for (; count < LOADS_AT_ONCE && at < json_array_size(missing); at++)
            loads[count++] = (struct admin_request){
                .path = rt_arena_print(&view->arena, "%s/stats",
                                       view_topic_path(view, text_at(missing, at)))};
        view_get_all(view, loads, count);
        for (size_t i = 0; i < count; i++) json_decref(loads[i].answer);
    }
}

// Sets the partition counts. Loaded partitions report their topic's count. For a topic without any
// used partition, the broker is asked.
static void partition_counts_set(struct view *view, struct survey *survey) {
    struct admin_request *unused =
        rt_arena_zero(&view->arena, json_object_size(survey->topics) + 1, sizeof(*unused));
    size_t count = 0;
    const char *full, *part;
    json_t *topic, *row;
    json_object_foreach(survey->topics, full, topic) {
        json_t *parts = json_object_get(topic, "parts"), *stated = json_null();
        if (!json_is_true(json_object_get(topic, "isPartitioned"))) {
            view_number_add(topic, "partitions", 0);
            continue;
        }
        json_object_foreach(parts, part, row) {
            json_t *own = json_object_get(json_object_get(row, "details"), "partitionCount");
            if (json_integer_value(own) > json_integer_value(stated)) stated = own;
        }
        json_object_set(topic, "partitions", stated);
        if (json_is_null(stated) && survey_topic_is_known(topic))
            unused[count++] = (struct admin_request){
                .name = full,
                .path = rt_arena_print(&view->arena, "%s/partitions", view_topic_path(view, full))};
    }
    view_get_all(view, unused, count);
    for (size_t i = 0; i < count; i++) {
        if (json_object_set(json_object_get(survey->topics, unused[i].name), "partitions",
                            json_object_get(unused[i].answer, "partitions")))
            view_note_unknown(view, "the partitions of %s: %s", view_topic_short(unused[i].name),
                              view_failure(view, &unused[i]));
        json_decref(unused[i].answer);
    }
}

// Returns the ids of all brokers, or NULL after printing an error.
static json_t *brokers_list(struct view *view, const struct survey *survey) {
    const struct survey no_topic = {.space = survey->space, .topic = "persistent:///"};
    json_t *page = view_ask(view, "GET", page_path(view, &no_topic, NULL, ""), NULL);
    json_t *brokers = page ? json_array() : NULL;
    json_array_extend(brokers, json_object_get(page, "brokers"));
    if (page && !rt_json_has_text(brokers, rt_json_text_of(page, "broker")))
        json_array_append(brokers, json_object_get(page, "broker"));
    json_decref(page);
    return brokers;
}

bool survey_collect(struct view *view, struct survey *survey) {
    json_t *brokers = survey_list(view, survey) ? brokers_list(view, survey) : NULL;
    if (!brokers) return false;
    json_t *failures = json_array();
    brokers_query(view, survey, brokers, failures);
    json_t *missing = missing_partitions(survey);
    if (json_array_size(missing) && !json_array_size(failures)) {
        partitions_load(view, missing);
        brokers_query(view, survey, brokers, failures);
        json_decref(missing);
        missing = missing_partitions(survey);
    }
    partition_counts_set(view, survey);
    // Only the brokers know non-persistent topics.
    const bool is_listed = survey->topic && survey->topic[0] == 'p';
    if (json_array_size(missing) || !is_listed) json_array_extend(view->unknown, failures);
    if (json_array_size(missing))
        view_note_unknown(view, "the figures of %zu topics or partitions, such as %s",
                          json_array_size(missing), view_topic_short(text_at(missing, 0)));
    json_decref(missing);
    json_decref(failures);
    json_decref(brokers);
    return true;
}

void survey_fini(struct survey *survey) {
    json_decref(survey->spaces);
    json_decref(survey->topics);
}

bool survey_topic_is_known(const json_t *topic) {
    const char *part;
    const json_t *row;
    json_object_foreach(json_object_get(topic, "parts"), part, row) {
        if (json_is_null(row)) return false;
    }
    return true;
}
