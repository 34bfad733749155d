#include "broker/listeners/nng/key_waits.h"

#include "broker/service/identity.h"

enum { PENDING_BYTES_PARTS = 4 };  // Waiting requests may have this part of nngMaxPendingBytes.
enum { CHECK_BYTES = 2048 };

struct broker_nng_key_wait {
    UT_hash_handle hh;
    struct broker_nng_server *server;
    struct broker_login_check *check;  // NULL: it has ended
    broker_nng_retry_fn *retry;
    struct rt_list requests;
    struct rt_buf held;  // It has the results of rt_nng_hold.
    char token[];
};

struct waiting_request {
    struct rt_list link;
    struct broker_nng_call *call;
    size_t size;
    uint8_t body[];
};

static bool has_capacity(const struct broker_nng_server *server) {
    return server->key_wait_bytes <=
           (size_t)server->settings->pending_bytes_max / PENDING_BYTES_PARTS;
}

// Counts the token twice, since the wait's check has a copy of it.
static size_t wait_size(const struct broker_nng_key_wait *wait) {
    return CHECK_BYTES + sizeof(*wait) + 2 * (size_t)wait->hh.keylen;
}

static void call_add(struct broker_nng_key_wait *wait, struct broker_nng_call *call,
                     struct rt_bytes body) {
    struct broker_nng_server *server = wait->server;
    if (broker_nng_call_is_push(call)) {
        uint32_t sender = rt_nng_hold(&server->sockets[RT_NNG_PULL]);
        rt_buf_append(&wait->held, RT_BYTES(&sender, sizeof(sender)));
        return broker_nng_call_abandon(call);
    }
    if (!has_capacity(server))
        return broker_nng_call_refuse(call, "busy",
                                      "too many requests wait for the keys of an issuer");
    struct waiting_request *request = rt_alloc(sizeof(*request) + body.size);
    *request = (struct waiting_request){.call = call, .size = body.size};
    memcpy(request->body, body.data, body.size);
    server->key_wait_bytes += sizeof(*request) + body.size;
    rt_list_push_back(&wait->requests, &request->link);
}

static void calls_resume(struct broker_nng_key_wait *wait) {
    struct broker_nng_server *server = wait->server;
    wait->check = NULL;
    while (!rt_list_is_empty(&wait->requests)) {
        struct waiting_request *request =
            rt_container_of(rt_list_pop_front(&wait->requests), struct waiting_request, link);
        server->key_wait_bytes -= sizeof(*request) + request->size;
        if (server->is_stopping)
            broker_nng_call_abandon(request->call);
        else
            wait->retry(server, request->call, RT_BYTES(request->body, request->size));
        rt_free(request);
    }
    for (size_t at = 0; at < wait->held.size; at += sizeof(uint32_t)) {
        uint32_t sender;
        memcpy(&sender, wait->held.data + at, sizeof(sender));
        rt_nng_release(&server->sockets[RT_NNG_PULL], sender);
    }
    rt_buf_fini(&wait->held);
}

// Each request is checked again, now with the keys that have arrived.
static void on_token_keys_arrived(void *wait, rt_err err, const struct broker_identity *identity,
                                  const char *why) {
    (void)err, (void)identity, (void)why;
    calls_resume(wait);
}

// Returns NULL if the token can be checked at once.
static struct broker_nng_key_wait *wait_begin(struct broker_nng_server *server,
                                              struct rt_bytes token, broker_nng_retry_fn *retry) {
    const struct broker_login login = {.method = RT_BYTES_LITERAL("token"), .data = token};
    struct broker_logins *logins = server->service->logins;
    struct broker_identity identity;
    struct rt_arena arena = {0};
    rt_err err = broker_login_try(logins, &login, &arena, &identity, NULL);
    rt_arena_fini(&arena);
    if (err != RT_EAGAIN) return NULL;
    struct broker_nng_key_wait *wait = rt_alloc_zero(1, sizeof(*wait) + token.size + 1);
    wait->server = server;
    wait->retry = retry;
    rt_list_init(&wait->requests);
    memcpy(wait->token, token.data, token.size);
    wait->check = broker_login_check_start(logins, &login, wait, on_token_keys_arrived);
    HASH_ADD_KEYPTR(hh, server->key_waits, wait->token, token.size, wait);
    server->key_wait_bytes += wait_size(wait);
    return wait;
}

const struct broker_nng_login *broker_nng_call_log_in(struct broker_nng_server *server,
                                                      struct broker_nng_call *call,
                                                      struct rt_bytes body,
                                                      broker_nng_retry_fn *retry) {
    const struct rt_bytes token = server->request.token;
    const struct broker_nng_login *login = NULL;
    struct broker_nng_key_wait *wait = NULL;
    struct rt_why why = {{0}};
    if (token.size) HASH_FIND(hh, server->key_waits, token.data, token.size, wait);
    rt_err err = wait && wait->check ? RT_EAGAIN : broker_nng_log_in(server, token, &login, &why);
    if (!err) return login;
    // A pushed message cannot be refused, so it waits and pauses its connection instead.
    bool may_wait = has_capacity(server) || broker_nng_call_is_push(call);
    if (!wait && token.size && may_wait && !server->is_stopping)
        wait = wait_begin(server, token, retry);
    if (wait && (wait->check || (err == RT_EUNREACHABLE && broker_nng_call_is_push(call))))
        call_add(wait, call, body);
    else
        broker_nng_call_refuse(
            call, err == RT_EUNREACHABLE || !may_wait ? "unavailable" : "unauthenticated", "%s",
            why.text);
    return NULL;
}

void broker_nng_key_waits_sweep(struct broker_nng_server *server) {
    struct broker_nng_key_wait *wait, *next;
    HASH_ITER (hh, server->key_waits, wait, next) {
        if (wait->check && !server->is_stopping) continue;
        server->key_wait_bytes -= wait_size(wait);
        HASH_DEL(server->key_waits, wait);
        if (wait->check) broker_login_check_abandon(wait->check);
        calls_resume(wait);
        rt_free(wait);
    }
}
