#include "broker/listeners/nng/calls.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/listeners/nng/reply.h"
#include "runtime/digest/crc32c.h"
#include "runtime/hash.h"

enum { ANSWERED_MAX = 8192, CROSSING_S = 10 };

// The key includes the content's checksum and size, because a program with a raw socket may use one
// id for all its requests. The struct has no padding.
struct call_key {
    uint32_t checksum, size;
    struct rt_nng_route route;
    uint8_t zeroes[3];
};

struct broker_nng_call {
    struct broker_nng_server *server;
    struct call_key key;
    UT_hash_handle hh;    // in server->calls, unless it is a push
    struct rt_list link;  // in server->answered_calls, once it is answered
    char *reply;          // NULL: the reply was not kept
    uint64_t answered_ns;
    bool is_answered;
};

static struct rt_nng_socket *socket_of(const struct broker_nng_call *call) {
    return &call->server->sockets[RT_NNG_REP];
}

const struct rt_nng_route *broker_nng_call_route(const struct broker_nng_call *call) {
    return &call->key.route;
}

bool broker_nng_call_is_push(const struct broker_nng_call *call) {
    return call->key.route.size == 0;
}

bool broker_nng_call_has_peer(const struct broker_nng_call *call) {
    return rt_nng_can_reply(socket_of(call), &call->key.route);
}

static void cached_reply_send(const struct broker_nng_call *call) {
    rt_nng_reply(socket_of(call), &call->key.route, rt_bytes_of(call->reply),
                 RT_BYTES_LITERAL("\n"));
}

// A repeated request soon after the reply has merely crossed the reply in transit. A later repeat
// means that nng has dropped the reply.
static bool is_reply_lost(const struct broker_nng_call *call) {
    return call->is_answered &&
           rt_loop_now(call->server->loop) - call->answered_ns > CROSSING_S * RT_NS_PER_S;
}

struct broker_nng_call *broker_nng_call_begin(struct broker_nng_server *server,
                                              const struct rt_nng_route *route,
                                              struct rt_bytes body) {
    struct broker_nng_call *call = NULL;
    const struct call_key key = {.checksum = route->size ? rt_crc32c(0, body) : 0,
                                 .size = (uint32_t)body.size,
                                 .route = *route};
    if (route->size) HASH_FIND(hh, server->calls, &key, sizeof(key), call);
    if (call && call->reply) cached_reply_send(call);
    if (call && (call->reply || !is_reply_lost(call))) return NULL;
    if (call) {
        rt_list_remove(&call->link);
        server->answered_count--;
        broker_nng_call_abandon(call);
    }
    call = RT_NEW(struct broker_nng_call);
    call->server = server;
    call->key = key;
    if (route->size) HASH_ADD(hh, server->calls, key, sizeof(key), call);
    return call;
}

void broker_nng_call_abandon(struct broker_nng_call *call) {
    if (!broker_nng_call_is_push(call)) HASH_DEL(call->server->calls, call);
    rt_free(call->reply);
    rt_free(call);
}

static struct broker_nng_call *oldest_answered_call(const struct broker_nng_server *server) {
    return rt_container_of(server->answered_calls.next, struct broker_nng_call, link);
}

static void oldest_answered_call_forget(struct broker_nng_server *server) {
    struct rt_list *node = rt_list_pop_front(&server->answered_calls);
    server->answered_count--;
    broker_nng_call_abandon(rt_container_of(node, struct broker_nng_call, link));
}

void broker_nng_calls_forget(struct broker_nng_server *server, uint64_t before_ns) {
    while (server->answered_count && oldest_answered_call(server)->answered_ns < before_ns)
        oldest_answered_call_forget(server);
}

static void answered_call_cache(struct broker_nng_call *call) {
    struct broker_nng_server *server = call->server;
    call->is_answered = true;
    call->answered_ns = rt_loop_now(server->loop);
    rt_list_push_back(&server->answered_calls, &call->link);
    if (++server->answered_count > ANSWERED_MAX) oldest_answered_call_forget(server);
}

void broker_nng_call_confirm(struct broker_nng_call *call, const char *line) {
    if (broker_nng_call_is_push(call)) return broker_nng_call_abandon(call);
    call->reply = rt_strdup(line);
    cached_reply_send(call);
    answered_call_cache(call);
}

void broker_nng_call_deliver(struct broker_nng_call *call, const struct broker_message *message) {
    struct rt_buf *head = &call->server->text;
    rt_buf_clear(head);
    broker_nng_message_print(head, RT_BYTES_LITERAL("message"), message);
    rt_nng_reply(socket_of(call), &call->key.route, rt_buf_bytes(head),
                 rt_slice_bytes(message->payload));
    broker_nng_count(call->server, BROKER_NNG_DELIVERED);
    answered_call_cache(call);
}

void broker_nng_call_refuse(struct broker_nng_call *call, const char *code, const char *format,
                            ...) {
    struct broker_nng_server *server = call->server;
    char text[RT_WHY_SIZE];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    if (broker_nng_call_is_push(call)) {
        broker_nng_count(server, BROKER_NNG_PUSHES_DROPPED);
        if (rt_log_allows(&server->push_log_limit, "nng"))
            rt_log_warn("nng", "dropped a pushed message error=%s why=\"%s\"", code, text);
    } else if (!server->is_stopping) {
        broker_nng_count(server, BROKER_NNG_ERRORS);
        rt_buf_clear(&server->text);
        broker_nng_error_print(&server->text, code, text);
        rt_nng_reply(socket_of(call), &call->key.route, rt_buf_bytes(&server->text),
                     RT_BYTES(NULL, 0));
        return answered_call_cache(call);
    }
    broker_nng_call_abandon(call);
}

void broker_nng_call_fail(struct broker_nng_call *call, const struct broker_handle_result *result) {
    if (result->status == BROKER_HANDLE_NOT_AUTHORIZED)
        return broker_nng_call_refuse(call, "forbidden", "the role lacks the permission for this");
    broker_nng_call_refuse(call, broker_nng_error_code(result->status), "%s",
                           result->why[0] ? result->why : result->text);
}
