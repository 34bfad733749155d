// The code of nng's sockets that the real machine and the simulator share: URL lists and socket
// state.
#include "runtime/nng_socket.h"

#include <assert.h>
#include <stdio.h>

#include "runtime/address.h"
#include "runtime/backend.h"
#include "runtime/stream.h"

enum { IPC_PATH_MAX = 107 };  // sun_path without its NUL

static rt_err url_check(const char *url, struct rt_why *why) {
    struct rt_address address;
    if (rt_address_split(url, &address) == RT_OK) {
        if (rt_bytes_equal(address.scheme, RT_BYTES_LITERAL("ipc"))) {
            if (address.rest.size <= IPC_PATH_MAX) return RT_OK;
            return rt_why_set(why, RT_EADDRESS, "%s: the path is longer than %d bytes", url,
                              IPC_PATH_MAX);
        }
        if (rt_bytes_equal(address.scheme, RT_BYTES_LITERAL("tcp")) ||
            rt_bytes_equal(address.scheme, RT_BYTES_LITERAL("tls+tcp")))
            return rt_address_parse(url, &address, why);
    }
    return rt_why_set(why, RT_EADDRESS,
                      "\"%s\" is not ipc://PATH, tcp://HOST:PORT or tls+tcp://HOST:PORT", url);
}

static rt_err urls_split(struct rt_nng_socket *socket, const char *list, struct rt_why *why) {
    enum { PORT_ROOM = 4 };  // port 0 is replaced by up to five digits
    for (const char *at = list + strspn(list, ", "); *at; at += strspn(at, ", ")) {
        size_t size = strcspn(at, ",");
        if (socket->url_count == RT_NNG_URLS_MAX)
            return rt_why_set(why, RT_EINVAL, "a socket has at most %d URLs", RT_NNG_URLS_MAX);
        if (size + PORT_ROOM >= RT_NNG_URL_SIZE)
            return rt_why_set(why, RT_EADDRESS, "%.40s...: the URL is too long", at);
        char *url = socket->urls[socket->url_count++];
        memcpy(url, at, size);
        at += size;
        while (url[size - 1] == ' ') size--;
        url[size] = '\0';
        rt_err err = url_check(url, why);
        if (err) return err;
    }
    return RT_OK;
}

rt_err rt_nng_urls_check(const char *urls, struct rt_why *why) {
    struct rt_nng_socket unopened = {.url_count = 0};
    return urls_split(&unopened, urls, why);
}

static const struct rt_nng_backend *backend_of(const struct rt_nng_socket *socket) {
    return rt_loop_machine(socket->loop)->backend->nng;
}

rt_err rt_nng_open(struct rt_nng_socket *socket, struct rt_loop *loop,
                   const struct rt_nng_options *options, const struct rt_nng_events *events,
                   struct rt_why *why) {
    assert(options->message_size_max && options->peers_max && events->on_closed);
    assert(events->on_message || options->protocol == RT_NNG_PUB);
    *socket = (struct rt_nng_socket){.loop = loop, .events = events, .options = *options};
    socket->options.urls = NULL;
    rt_err err = urls_split(socket, options->urls, why);
    if (!err && !socket->url_count) err = rt_why_set(why, RT_EADDRESS, "no URL is given");
    if (!err && !backend_of(socket)) err = rt_why_set(why, RT_EUNSUPPORTED, "nng is not linked");
    if (!err) err = backend_of(socket)->open(socket, why);
    socket->is_closing = err != RT_OK;
    return err;
}

rt_err rt_nng_listen(struct rt_nng_socket *socket, unsigned index, struct rt_listener *listener,
                     const struct rt_listener_events *events, struct rt_why *why) {
    char *url = socket->urls[index];
    const struct rt_tls *tls = strncmp(url, "tls+", 4) == 0 ? socket->options.tls : NULL;
    rt_err err = rt_listener_open(listener, socket->loop, url, events, false, tls, why);
    if (!err) snprintf(url, RT_NNG_URL_SIZE, "%s", listener->address);
    return err;
}

void rt_nng_close(struct rt_nng_socket *socket) {
    if (socket->is_closing) return;
    socket->is_closing = true;
    backend_of(socket)->close(socket);
}

void rt_nng_pause(struct rt_nng_socket *socket) {
    if (socket->is_paused || socket->is_closing) return;
    socket->is_paused = true;
    backend_of(socket)->pause_changed(socket);
}

bool rt_nng_deliver(struct rt_nng_socket *socket, uint32_t sender, const struct rt_nng_route *route,
                    struct rt_bytes body) {
    socket->sender = sender;
    socket->is_holding = false;
    socket->sender_account = NULL;
    socket->events->on_message(socket, route, body);
    return !socket->is_holding;
}

void rt_nng_sender_logged_in(struct rt_nng_socket *socket, struct rt_account *account) {
    socket->sender_account = account;
}

uint32_t rt_nng_hold(struct rt_nng_socket *socket) {
    assert(socket->options.protocol == RT_NNG_PULL && !socket->is_holding);
    socket->is_holding = true;
    return socket->sender;
}

void rt_nng_release(struct rt_nng_socket *socket, uint32_t sender) {
    if (!socket->is_closing) backend_of(socket)->release(socket, sender);
}

void rt_nng_reply(struct rt_nng_socket *socket, const struct rt_nng_route *route,
                  struct rt_bytes head, struct rt_bytes payload) {
    assert(socket->options.protocol == RT_NNG_REP && route->size >= 2 * sizeof(uint32_t));
    if (!socket->is_closing) backend_of(socket)->send_message(socket, route, head, payload);
}

void rt_nng_broadcast(struct rt_nng_socket *socket, struct rt_bytes head, struct rt_bytes payload) {
    assert(socket->options.protocol == RT_NNG_PUB);
    if (!socket->is_closing) backend_of(socket)->send_message(socket, NULL, head, payload);
}

bool rt_nng_can_reply(struct rt_nng_socket *socket, const struct rt_nng_route *route) {
    struct rt_reader reader = rt_reader_over(RT_BYTES(route->bytes, route->size));
    return !socket->is_closing && backend_of(socket)->has_peer(socket, rt_read_be32(&reader));
}

unsigned rt_nng_peer_count(struct rt_nng_socket *socket) {
    return socket->is_closing ? 0 : backend_of(socket)->peer_count(socket);
}
