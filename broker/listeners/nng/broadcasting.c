// Live messages for SUB sockets, and the verb broadcast.
//
// nng sends every message to every SUB socket, which filters by its first bytes and tells the
// server nothing. So a topic needs a feed, which the configuration or a request opens. A feed reads
// as a client without credentials, also if a role has asked for it: SUB sockets get only what any
// client may read.
//
// A feed creates its topic only when it is first opened, or requested again. If it loses the topic
// or the permission later, it waits for them to return.
#include "broker/config/config.h"
#include "broker/listeners/nng/handles.h"
#include "broker/listeners/nng/reply.h"
#include "broker/listeners/nng/verbs.h"
#include "broker/service/handles/subscriber.h"
#include "runtime/text/comma_list.h"

enum { FEED_IDLE_MS = 60000, WAITING_MAX = 1000 };

struct feed {
    struct broker_nng_handle handle;
    struct broker_subscriber *subscriber;
    struct broker_subscriber_owner owner;
    char *name;              // as it was given, which is what subscribers filter by
    struct rt_list waiting;  // requests that came before the subscriber was open
    unsigned waiting_count;
    enum { FEED_OPENING, FEED_OPEN, FEED_LOST } state;  // of the subscriber
    bool was_open, is_configured;
};

struct waiting_request {
    struct rt_list link;
    struct broker_nng_call *call;
};

#define FEED_OF(pointer, member) rt_container_of(pointer, struct feed, member)

static void waiting_calls_answer(struct feed *feed, const struct broker_handle_result *result) {
    for (struct rt_list *node; (node = rt_list_pop_front(&feed->waiting));) {
        struct waiting_request *request = rt_container_of(node, struct waiting_request, link);
        if (result->status == BROKER_HANDLE_NOT_AUTHORIZED)
            broker_nng_call_refuse(
                request->call, "forbidden",
                "SUB sockets get only topics that anonymousUserRole may consume");
        else if (result->status)
            broker_nng_call_fail(request->call, result);
        else
            broker_nng_call_confirm(request->call, "ok");
        rt_free(request);
    }
    feed->waiting_count = 0;
}

static void on_messages_arrived(struct broker_subscriber_owner *owner) {
    struct feed *feed = FEED_OF(owner, owner);
    struct broker_nng_server *server = feed->handle.server;
    for (const struct broker_message *message;
         (message = broker_subscriber_pop(feed->subscriber));) {
        if (message->is_too_large || message->is_damaged) continue;
        rt_buf_clear(&server->text);
        broker_nng_message_print(&server->text, rt_bytes_of(feed->name), message);
        rt_nng_broadcast(&server->sockets[RT_NNG_PUB], rt_buf_bytes(&server->text),
                         rt_slice_bytes(message->payload));
        broker_nng_count(server, BROKER_NNG_BROADCASTS);
    }
}

static void on_subscriber_ended(struct broker_subscriber_owner *owner,
                                const struct broker_handle_result *result) {
    struct feed *feed = FEED_OF(owner, owner);
    struct broker_nng_server *server = feed->handle.server;
    const bool is_news = feed->was_open ? feed->state == FEED_OPEN : feed->is_configured;
    if (is_news && !server->is_stopping && rt_log_allows(&server->feed_log_limit, "nng"))
        rt_log_warn("nng", "cannot broadcast a topic topic=%s why=\"%s\"", feed->name, result->why);
    if (!feed->was_open) return broker_nng_handle_close(&feed->handle, result);
    feed->state = FEED_LOST;
    waiting_calls_answer(feed, result);
}

static void on_subscriber_opened(struct broker_subscriber_owner *owner,
                                 const struct broker_handle_result *result) {
    if (result->status) return on_subscriber_ended(owner, result);
    struct feed *feed = FEED_OF(owner, owner);
    feed->state = FEED_OPEN;
    feed->was_open = true;
    waiting_calls_answer(feed, result);
}

static bool feed_is_busy(struct broker_nng_handle *handle) {
    const struct feed *feed = FEED_OF(handle, handle);
    return feed->is_configured || feed->waiting_count ||
           rt_nng_peer_count(&handle->server->sockets[RT_NNG_PUB]) > 0;
}

static void feed_close(struct broker_nng_handle *handle,
                       const struct broker_handle_result *result) {
    struct feed *feed = FEED_OF(handle, handle);
    waiting_calls_answer(feed, result);
    broker_subscriber_close(feed->subscriber, &handle->closed);
    rt_free(feed->name);
}

static const struct broker_nng_handle_kind feed_kind = {"feed", sizeof(struct feed), FEED_IDLE_MS,
                                                        feed_is_busy, feed_close};

// Replaces the subscriber, if there is one. A non-persistent topic exists only while it has
// clients, so it is always created.
static void subscriber_open(struct feed *feed, const struct broker_nng_login *anonymous,
                            bool creates_topic) {
    struct broker_service *service = feed->handle.server->service;
    const bool is_persistent =
        !rt_bytes_starts_with(rt_bytes_of(feed->name), RT_BYTES_LITERAL("non-persistent:"));
    const char *const topics[] = {feed->name};
    const struct broker_subscriber_options options = {
        .topics = topics,
        .topic_count = 1,
        .start = BROKER_START_LATEST,
        .name = "nng-broadcast",
        .expects_topic = is_persistent && !creates_topic,
        .ends_with_topic = is_persistent,
        .message_bytes_max = (size_t)service->config->expanded_max};
    if (feed->subscriber) broker_subscriber_close(feed->subscriber, NULL);
    feed->state = FEED_OPENING;
    feed->subscriber = broker_subscriber_open(service, &anonymous->user, &options, &feed->owner);
}

// Returns NULL if there are too many handles.
static struct feed *feed_find_or_open(struct broker_nng_server *server,
                                      const struct broker_nng_login *anonymous,
                                      struct rt_bytes name) {
    bool is_new = false;
    struct broker_nng_handle *handle = broker_nng_handle_find_or_add(
        server, &feed_kind, anonymous, name, RT_BYTES(NULL, 0), &is_new);
    if (!handle) return NULL;
    struct feed *feed = FEED_OF(handle, handle);
    if (!is_new) return feed;
    feed->name = memcpy(rt_alloc_zero(name.size + 1, 1), name.data, name.size);
    rt_list_init(&feed->waiting);
    feed->owner = (struct broker_subscriber_owner){.opened = on_subscriber_opened,
                                                   .arrived = on_messages_arrived,
                                                   .ended = on_subscriber_ended};
    subscriber_open(feed, anonymous, true);
    return feed;
}

void broker_nng_feeds_renew(struct broker_nng_server *server) {
    const char *list = server->settings->sub_topics;
    if (!server->is_open[RT_NNG_PUB] || !list[0]) return;
    struct rt_why why = {{0}};
    const struct broker_nng_login *anonymous = NULL;
    if (broker_nng_log_in(server, RT_BYTES(NULL, 0), &anonymous, &why)) return;
    for (struct rt_bytes name; (name = rt_comma_list_next(&list)).size;) {
        struct feed *feed = feed_find_or_open(server, anonymous, name);
        if (feed) feed->is_configured = true;
    }
}

// Polled because nothing tells a listener that a topic was created.
void broker_nng_feeds_resume(struct broker_nng_server *server) {
    struct rt_why why = {{0}};
    const struct broker_nng_login *anonymous = NULL;
    for (struct broker_nng_handle *handle = server->handles; handle; handle = handle->hh.next) {
        if (handle->kind != &feed_kind || FEED_OF(handle, handle)->state != FEED_LOST) continue;
        if (!anonymous && broker_nng_log_in(server, RT_BYTES(NULL, 0), &anonymous, &why)) return;
        subscriber_open(FEED_OF(handle, handle), anonymous, false);
    }
}

void broker_nng_broadcast(struct broker_nng_server *server, struct broker_nng_call *call) {
    struct rt_why why = {{0}};
    const struct broker_nng_login *anonymous = NULL;
    if (broker_nng_log_in(server, RT_BYTES(NULL, 0), &anonymous, &why))
        return broker_nng_call_refuse(call, "not-allowed",
                                      "a SUB socket cannot present a token: use receive");
    if (!server->is_open[RT_NNG_PUB])
        return broker_nng_call_refuse(call, "not-allowed",
                                      "this broker serves no SUB sockets: set geminga.nngSubUrl");
    struct feed *feed = feed_find_or_open(server, anonymous, server->request.topic_as_given);
    if (!feed) return broker_nng_call_refuse_handle(call);
    if (feed->state == FEED_OPEN) return broker_nng_call_confirm(call, "ok");
    if (feed->was_open && !feed->waiting_count) subscriber_open(feed, anonymous, true);
    if (feed->waiting_count == WAITING_MAX)
        return broker_nng_call_refuse(call, "busy", "the topic is being opened");
    struct waiting_request *request = RT_NEW(struct waiting_request);
    request->call = call;
    rt_list_push_back(&feed->waiting, &request->link);
    feed->waiting_count++;
}
