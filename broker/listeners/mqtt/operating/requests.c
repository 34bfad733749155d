#include "broker/listeners/mqtt/operating/requests.h"

#include "broker/listeners/mqtt/feed/feed.h"
#include "broker/listeners/mqtt/publishing/publishing.h"
#include "broker/listeners/mqtt/retained/retained.h"
#include "broker/listeners/mqtt/shard/inspection.h"
#include "proto/mqtt/names.h"
#include "runtime/text/base64.h"

// JSON makes a text up to six times as long, and an answer has to fit BROKER_REMOTE_BYTES_MAX.
enum { LIST_TEXT_BYTES_MAX = 64 << 10, LIST_ITEMS_MAX = 250, SOURCES_MAX = 2000, BLOCKED_MAX = 50 };
enum { SHOWN_PAYLOAD_BYTES_MAX = 256 << 10 };
enum { CLIENT_BYTES_MAX = 256 };  // of a full session

struct inquiry {
    struct mqtt_shard *shard;
    const json_t *members;
    struct rt_bytes space;
};

static void number_set(json_t *object, const char *key, uint64_t number) {
    json_object_set_new(object, key, json_integer((json_int_t)number));
}

// An empty text is left out.
static void text_set(json_t *object, const char *key, struct rt_bytes text) {
    if (text.size) json_object_set_new(object, key, rt_json_text(text));
}

// PAGES. Items are taken one by one, because their texts may be long.

struct page {
    json_t *items;
    size_t text_bytes;
    struct rt_buf cursor;
};
// Appends the next item, if it finds one within a bounded search.
typedef void page_step_fn(const struct inquiry *inquiry, struct page *page);

static json_t *page_fill(const struct inquiry *inquiry, page_step_fn *step) {
    json_int_t limit = mqtt_json_number(inquiry->members, "limit");
    struct page page = {0};
    struct rt_buf cursor = {0};
    if (rt_base64_decode(mqtt_json_text(inquiry->members, "cursor"), &page.cursor)) {
        rt_buf_fini(&page.cursor);
        return NULL;
    }
    page.items = json_array();
    for (size_t i = 0; i < LIST_ITEMS_MAX && (json_int_t)i < limit; i++) {
        step(inquiry, &page);
        bool has_found = json_array_size(page.items) > i;
        if (!has_found || !page.cursor.size || page.text_bytes > LIST_TEXT_BYTES_MAX) break;
    }
    json_t *answer = json_pack("{s:o}", "items", page.items);
    rt_base64_encode_url(rt_buf_bytes(&page.cursor), &cursor);
    text_set(answer, "cursor", rt_buf_bytes(&cursor));
    rt_buf_fini(&cursor);
    rt_buf_fini(&page.cursor);
    return answer;
}

// SESSIONS

static const char *hindrance_state_name(enum mqtt_hindrance hindrance) {
    switch (hindrance) {
    case MQTT_HINDRANCE_NONE: break;
    case MQTT_HINDRANCE_OFFLINE: return "offline";
    case MQTT_HINDRANCE_UNCLAIMED: return "unclaimed";
    case MQTT_HINDRANCE_UNACKNOWLEDGED:
    case MQTT_HINDRANCE_WINDOW_FULL: return "notAcknowledging";
    case MQTT_HINDRANCE_SOCKET_FULL: return "notReading";
    case MQTT_HINDRANCE_SUBSCRIBING: return "subscribing";
    case MQTT_HINDRANCE_STORAGE: return "waitingForStorage";
    case MQTT_HINDRANCE_NO_SUBSCRIPTION: return "noSubscription";
    }
    return "upToDate";
}

static json_t *session_json(const struct mqtt_session_view *view) {
    json_t *session =
        json_pack("{s:o,s:b,s:s}", "clientId", rt_json_text(view->client), "connected",
                  view->is_connected, "state", hindrance_state_name(view->hindrance));
    json_t *dropped = json_object();
    text_set(session, "role", view->role);
    text_set(session, "address", view->address);
    text_set(session, "willTopic", view->will_topic);
    if (view->version) number_set(session, "protocolLevel", view->version);
    if (view->expiry_s != UINT32_MAX) number_set(session, "expirySeconds", view->expiry_s);
    number_set(session, "sinceTimestamp", view->changed_ms);
    number_set(session, "subscriptionCount", view->subscriptions);
    number_set(session, "waiting", view->waiting);
    number_set(session, "inFlight", view->in_flight);
    number_set(session, "window", view->window);
    number_set(session, "inboxBytes", view->inbox_bytes);
    number_set(session, "unreleased", view->unreleased);
    number_set(dropped, "inboxFull", view->dropped_full);
    number_set(dropped, "slow", view->dropped_slow);
    number_set(dropped, "expired", view->dropped_expired);
    number_set(dropped, "tooLarge", view->dropped_too_large);
    number_set(dropped, "denied", view->dropped_denied);
    json_object_set_new(session, "dropped", dropped);
    return session;
}

static void session_append(const struct inquiry *inquiry, struct page *page) {
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&page->cursor));
    struct rt_writer w = rt_writer_into(&page->cursor);
    struct mqtt_session_view view;
    struct mqtt_session_query query = {
        .space = inquiry->space,
        .prefix = mqtt_json_text(inquiry->members, "prefix"),
        .only_connected =
            rt_bytes_equal(mqtt_json_text(inquiry->members, "connected"), RT_BYTES_LITERAL("true")),
        .cursor = rt_read_be32(&r)};
    if (mqtt_shard_list_sessions(inquiry->shard, &query, &view, 1)) {
        json_array_append_new(page->items, session_json(&view));
        page->text_bytes += view.client.size + view.role.size + view.will_topic.size;
    }
    rt_buf_clear(&page->cursor);
    if (query.cursor) rt_write_be32(&w, query.cursor);
}

static json_t *sessions_list(const struct inquiry *inquiry) {
    return page_fill(inquiry, session_append);
}

static bool subscription_matches(const struct mqtt_subscription_view *view, struct rt_bytes name) {
    struct rt_bytes group, filter;
    return proto_mqtt_filter_split(view->filter, &group, &filter) &&
           proto_mqtt_filter_matches(filter, name);
}

// With a name, only the subscriptions that match it.
static json_t *subscriptions_json(const struct mqtt_session_details *details,
                                  struct rt_bytes name) {
    json_t *list = json_array();
    size_t text_bytes = 0;
    for (size_t i = 0; i < details->view.subscriptions && text_bytes < LIST_TEXT_BYTES_MAX; i++) {
        const struct mqtt_subscription_view *view = &details->subscriptions[i];
        if (name.size && !subscription_matches(view, name)) continue;
        json_t *row = json_pack("{s:o,s:i,s:b,s:b,s:b}", "filter", rt_json_text(view->filter),
                                "qos", view->qos, "noLocal", view->no_local, "retainAsPublished",
                                view->retain_as_published, "sendingRetained", view->is_scanning);
        if (view->identifier) number_set(row, "identifier", view->identifier);
        json_array_append_new(list, row);
        text_bytes += view->filter.size;
    }
    return list;
}

static void source_topic_append(void *list, const struct mqtt_feed_state *state) {
    if (json_array_size(list) == SOURCES_MAX) return;
    json_t *source =
        json_pack("{s:o,s:b}", "topic", rt_json_text(state->topic), "retired", state->is_retired);
    number_set(source, "behindMs", state->behind_ms);
    if (state->failure) text_set(source, "failure", rt_bytes_of(state->failure));
    json_array_append_new(list, source);
}

static json_t *answer_with_sources(const struct inquiry *inquiry) {
    json_t *sources = json_array();
    mqtt_feed_inspect(inquiry->shard, inquiry->space, source_topic_append, sources);
    return json_pack("{s:o}", "sources", sources);
}

static json_t *session_describe(const struct inquiry *inquiry) {
    const struct rt_bytes name = mqtt_json_text(inquiry->members, "topic");
    struct mqtt_session_details details;
    struct rt_arena arena = {0};
    if (name.size && !proto_mqtt_name_is_valid(name)) return NULL;
    json_t *answer = answer_with_sources(inquiry);
    if (mqtt_shard_describe_session(inquiry->shard, inquiry->space,
                                    mqtt_json_text(inquiry->members, "clientId"), &arena,
                                    &details)) {
        json_t *session = session_json(&details.view);
        number_set(session, "shard", inquiry->shard->index);
        json_t *matching = subscriptions_json(&details, name);
        if (!json_array_size(matching) && details.view.subscriptions)
            json_object_set_new(session, "otherSubscriptions",
                                subscriptions_json(&details, RT_BYTES(NULL, 0)));
        json_object_set_new(session, "subscriptions", matching);
        json_object_set_new(answer, "session", session);
        text_set(answer, "roleList", details.view.role_list);
    }
    rt_arena_fini(&arena);
    return answer;
}

static json_t *session_end(const struct inquiry *inquiry) {
    const struct rt_bytes client = mqtt_json_text(inquiry->members, "clientId");
    return json_pack("{s:b}", "found",
                     mqtt_shard_end_session(inquiry->shard, inquiry->space, client));
}

// RETAINED MESSAGES

static void retained_append(const struct inquiry *inquiry, struct page *page) {
    const struct rt_bytes filter = json_object_get(inquiry->members, "all")
                                       ? RT_BYTES(NULL, 0)
                                       : mqtt_json_text(inquiry->members, "filter");
    struct mqtt_retained_view view;
    if (!mqtt_retained_list(inquiry->shard, inquiry->space, filter, &page->cursor, &view, 1))
        return;
    json_t *row = json_pack("{s:o,s:i}", "topic", rt_json_text(view.topic), "qos", view.qos);
    number_set(row, "storedBytes", view.size);
    number_set(row, "publishTimestamp", view.published_ms);
    json_array_append_new(page->items, row);
    page->text_bytes += view.topic.size;
}

static json_t *retained_list(const struct inquiry *inquiry) {
    if (!proto_mqtt_filter_is_valid(mqtt_json_text(inquiry->members, "filter"))) return NULL;
    return page_fill(inquiry, retained_append);
}

static void retained_answer(struct broker_remote_request *request,
                            const struct mqtt_message *message) {
    json_t *answer = json_object();
    struct rt_buf text = {0};
    if (message) {
        struct rt_bytes payload = message->payload;
        number_set(answer, "size", payload.size);
        if (payload.size > SHOWN_PAYLOAD_BYTES_MAX) payload.size = SHOWN_PAYLOAD_BYTES_MAX;
        rt_base64_encode(payload, false, &text);
        text_set(answer, "payload", rt_buf_bytes(&text));
        text_set(answer, "origin", message->origin);
        rt_buf_clear(&text);
    }
    rt_json_print(answer, &text);
    broker_remote_answer(request, NULL, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    json_decref(answer);
}

static json_t *retained_delete(const struct inquiry *inquiry) {
    const struct rt_bytes name = mqtt_json_text(inquiry->members, "topic");
    if (!proto_mqtt_name_is_valid(name)) return NULL;
    return json_pack("{s:b}", "found", mqtt_retained_delete(inquiry->shard, inquiry->space, name));
}

// TOTALS

static void blocked_partition_add(void *blocked, const char *partition, struct rt_bytes why) {
    if (json_object_size(blocked) < BLOCKED_MAX) text_set(blocked, partition, why);
}

static json_t *full_sessions_json(const struct inquiry *inquiry) {
    struct mqtt_full_session found[MQTT_OVERFLOWS_MAX];
    json_t *list = json_array();
    size_t count = mqtt_shard_full_sessions(inquiry->shard, inquiry->space, found);
    for (size_t i = 0; i < count; i++) {
        const struct mqtt_session_view *view = &found[i].view;
        json_t *row = json_pack("{s:b}", "connected", view->is_connected);
        text_set(row, "namespace", found[i].space);
        text_set(row, "clientId",
                 RT_BYTES(view->client.data, view->client.size < CLIENT_BYTES_MAX
                                                 ? view->client.size
                                                 : CLIENT_BYTES_MAX));
        number_set(row, "waiting", view->waiting);
        json_array_append_new(list, row);
    }
    return list;
}

static json_t *totals_get(const struct inquiry *inquiry) {
    struct mqtt_shard *shard = inquiry->shard;
    const struct mqtt_session_totals totals = mqtt_shard_session_totals(shard, inquiry->space);
    json_t *answer = answer_with_sources(inquiry);
    json_t *blocked = json_object();
    mqtt_publishing_visit_blocked(shard, inquiry->space, blocked_partition_add, blocked);
    json_object_set_new(answer, "blocked", blocked);
    json_object_set_new(answer, "full", full_sessions_json(inquiry));
    number_set(answer, "sessions", totals.sessions);
    number_set(answer, "connected", totals.connected);
    number_set(answer, "subscriptions", totals.subscriptions);
    number_set(answer, "inboxMessages", totals.inbox_messages);
    if (inquiry->space.size)
        number_set(answer, "retained", mqtt_retained_count(shard, inquiry->space));
    return answer;
}

static json_t *shard_describe(const struct inquiry *inquiry) {
    const struct mqtt_log_stats stats = mqtt_shard_stats(inquiry->shard);
    const struct broker_address *address = inquiry->shard->shards->service->addresses;
    json_t *answer = totals_get(inquiry);
    json_object_set_new(answer, "broker",
                        json_string(address->url ? address->url : address->url_tls));
    number_set(answer, "logBytes", stats.log_bytes);
    number_set(answer, "pendingBytes", stats.pending_bytes);
    return answer;
}

static const struct kind {
    const char *name;
    json_t *(*answer)(const struct inquiry *inquiry);  // NULL: the request is invalid
    bool waits_for_log;
} kinds[] = {
    {"sessions", sessions_list, false},        {"session", session_describe, false},
    {"endSession", session_end, true},         {"retained", retained_list, false},
    {"deleteRetained", retained_delete, true}, {"totals", totals_get, false},
    {"shard", shard_describe, true},  // A shard that cannot store must not look healthy.
};

static const struct kind *kind_find(struct rt_bytes name) {
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        if (rt_bytes_equal(rt_bytes_of(kinds[i].name), name)) return &kinds[i];
    }
    return NULL;
}

void mqtt_query_answer(struct broker_remote_request *request) {
    static const struct broker_refusal invalid = {BROKER_REASON_NOT_ALLOWED,
                                                  "The shard does not understand the request"};
    json_t *members = NULL;
    struct rt_buf text = {0};
    RT_IGNORE(rt_json_parse(request->bytes, &members, NULL));  // It then has no kind.
    const struct inquiry inquiry = {request->state, members, mqtt_json_text(members, "namespace")};
    const struct rt_bytes topic = mqtt_json_text(members, "topic");
    if (rt_bytes_equal(mqtt_json_text(members, "ask"), RT_BYTES_LITERAL("retainedMessage")) &&
        proto_mqtt_name_is_valid(topic)) {
        mqtt_retained_read(inquiry.shard, inquiry.space, topic, request, retained_answer);
        return json_decref(members);
    }
    const struct kind *kind = kind_find(mqtt_json_text(members, "ask"));
    json_t *answer = kind ? kind->answer(&inquiry) : NULL;
    if (answer) rt_json_print(answer, &text);
    if (answer && kind->waits_for_log)
        mqtt_shard_answer(inquiry.shard, request, rt_buf_bytes(&text));
    else
        broker_remote_answer(request, answer ? NULL : &invalid, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    json_decref(answer);
    json_decref(members);
}
