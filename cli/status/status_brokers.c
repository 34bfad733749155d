#include "cli/status/status_brokers.h"

#include <string.h>

#include "broker/names.h"
#include "runtime/arena.h"

#define VIEW_PATH "brokers/reachability"

enum { PATIENCE_MS = 6000 };  // a broker itself waits 3 s for other servers

// Never a plain address for a session with TLS. NULL: there is none.
static const char *url_choose(const struct admin_session *session, const char *plain,
                              const char *secure) {
    bool is_secure = strncmp(session->access->url, "https:", 6) == 0;
    if (!is_secure && plain && plain[0]) return plain;
    return secure && strncmp(secure, "https:", 6) == 0 ? secure : NULL;
}

// Returns the HTTP addresses of the other brokers by their ids; null for one without an address.
static json_t *urls_collect(const struct admin_session *session, const json_t *load,
                            const json_t *view) {
    const char *id;
    json_t *urls = json_object(), *item;
    size_t i = 0;
    json_array_foreach(json_object_get(view, "brokers"), i, item) {
        const char *url = json_string_value(json_object_get(item, "webUrl"));
        id = json_string_value(json_object_get(item, "id"));
        if (id && json_is_true(json_object_get(item, "steppedAside")))
            json_object_set_new(urls, id, json_pack("s?", url_choose(session, url, url)));
    }
    json_object_foreach(json_object_get(load, "brokers"), id, item) {
        const char *url =
            url_choose(session, json_string_value(json_object_get(item, "webServiceUrl")),
                       json_string_value(json_object_get(item, "webServiceUrlTls")));
        json_object_set_new(urls, id, json_pack("s?", url));
    }
    id = json_string_value(json_object_get(view, "brokerId"));
    if (id) json_object_del(urls, id);
    return urls;
}

// Returns null for a broker that has not answered, and {} for one that has no view: it is older, or
// it starts or stops.
static json_t *view_of(const struct admin_question *question) {
    const char *id = json_string_value(json_object_get(question->answer, "brokerId"));
    if (id) return strcmp(id, question->name) == 0 ? json_incref(question->answer) : json_null();
    // A relay that has failed answers with 5xx.
    bool has_answered = question->status > 0 && (question->url || question->status < 500);
    return has_answered ? json_object() : json_null();
}

// Asks the brokers that have no view yet, all at once. Their addresses may be valid only within the
// cluster, so the second attempt goes through the broker of the session.
static void views_ask(struct admin_session *session, json_t *urls, bool is_relayed, json_t *views) {
    struct rt_arena arena = {0};
    struct rt_buf path = {0};
    struct admin_question *questions =
        rt_arena_zero(&arena, json_object_size(urls) + 1, sizeof(*questions));
    size_t count = 0;
    const char *id;
    json_t *url;
    json_object_foreach(urls, id, url) {
        if (json_is_object(json_object_get(views, id))) continue;
        if (!is_relayed && !json_is_string(url)) continue;
        rt_buf_clear(&path);
        rt_buf_print(&path, VIEW_PATH "%s", is_relayed ? "?broker=" : "");
        if (is_relayed) broker_name_encode(rt_bytes_of(id), &path);
        questions[count++] =
            (struct admin_question){.name = id,
                                    .url = is_relayed ? NULL : json_string_value(url),
                                    .path = rt_arena_text(&arena, rt_buf_bytes(&path))};
    }
    admin_get_all(session, questions, count, PATIENCE_MS);
    for (size_t i = 0; i < count; i++) {
        json_object_set_new(views, questions[i].name, view_of(&questions[i]));
        json_decref(questions[i].answer);
    }
    rt_buf_fini(&path);
    rt_arena_fini(&arena);
}

// Returns the address of the broker with the best view, if that is better than `own`.
static const char *best_url(json_t *urls, json_t *views, const json_t *own) {
    size_t fewest = status_view_faults(own);
    const char *id, *best = NULL;
    json_t *view;
    json_object_foreach(views, id, view) {
        if (json_object_size(view) == 0 || status_view_faults(view) >= fewest) continue;
        fewest = status_view_faults(view);
        best = json_string_value(json_object_get(urls, id));
    }
    return best;
}

// A broker that has stepped aside is not registered, so no other broker relays to it.
static void unasked_aside_add(const json_t *own, json_t *views) {
    const json_t *peer;
    size_t i = 0;
    json_array_foreach(json_object_get(own, "brokers"), i, peer) {
        const char *id = json_string_value(json_object_get(peer, "id"));
        if (id && json_is_true(json_object_get(peer, "steppedAside")) &&
            json_object_size(json_object_get(views, id)) == 0)
            json_object_set_new(views, id,
                                json_pack("{s:s}", "steppedAside", "Its log has the reason."));
    }
}

bool status_brokers_ask(struct admin_session *session, struct status_facts *facts) {
    json_t *own = admin_get(session, VIEW_PATH, false);
    json_t *urls = urls_collect(session, facts->load, own);
    const char *own_id = json_string_value(json_object_get(own, "brokerId"));
    facts->views = json_object();
    views_ask(session, urls, false, facts->views);
    const char *best = own_id ? best_url(urls, facts->views, own) : NULL;
    if (best) admin_session_move(session, best);
    views_ask(session, urls, true, facts->views);
    unasked_aside_add(own, facts->views);
    if (own_id) json_object_set(facts->views, own_id, own);
    json_decref(urls);
    json_decref(own);
    return best != NULL;
}
