// Listening. A connection is accepted when the socket reports one, up to ACCEPTS_MAX in a turn.
//
// Without free file descriptors each accept fails immediately. So after a failure the listener
// waits before it tries again. Open connections are not affected, and new ones wait in the kernel's
// queue.
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "runtime/address.h"
#include "runtime/real/loop_thread.h"
#include "runtime/real/machine.h"
#include "runtime/real/poller.h"
#include "runtime/real/socket_file.h"
#include "runtime/real/stream_tcp.h"
#include "runtime/backoff.h"

enum { ACCEPTS_MAX = 16 };

struct tcp_door {
    struct rt_listener *listener;
    struct rt_loop *loop;
    struct real_source source;
    int fd;
    const char *path;     // of the socket file; NULL for TCP
    struct rt_task more;  // continues accepting in the next turn; after closing: the last step
    bool more_queued, closing;
};

// PEERS

static bool is_loopback(const union real_address *address) {
    enum { LOOPBACK = 127 };
    if (address->any.sa_family == AF_INET)
        return ntohl(address->in.sin_addr.s_addr) >> 24 == LOOPBACK;
    const struct in6_addr *in6 = &address->in6.sin6_addr;
    return IN6_IS_ADDR_LOOPBACK(in6) || (IN6_IS_ADDR_V4MAPPED(in6) && in6->s6_addr[12] == LOOPBACK);
}

// True for loopback, and when both ends have the same address: a host that connects to one of its
// own addresses uses that address as the source.
static bool is_local(int fd, const union real_address *peer) {
    if (is_loopback(peer)) return true;
    union real_address own;
    socklen_t size = sizeof(own);
    if (getsockname(fd, &own.any, &size) != 0 || own.any.sa_family != peer->any.sa_family)
        return false;
    if (own.any.sa_family == AF_INET) return own.in.sin_addr.s_addr == peer->in.sin_addr.s_addr;
    return memcmp(&own.in6.sin6_addr, &peer->in6.sin6_addr, sizeof(own.in6.sin6_addr)) == 0;
}

struct rt_incoming *real_ipc_incoming(struct rt_loop *loop, int fd) {
    struct rt_incoming *incoming = RT_NEW(struct rt_incoming);
    *incoming = (struct rt_incoming){.transport = &real_ipc,
                                     .loop = loop,
                                     .transport_state = (void *)(intptr_t)fd,
                                     .is_local = true,
                                     .peer = "ipc"};
    return incoming;
}

static struct rt_incoming *incoming_new(const struct tcp_door *door, int fd,
                                        const union real_address *peer) {
    if (door->path) return real_ipc_incoming(door->loop, fd);
    struct rt_incoming *incoming = RT_NEW(struct rt_incoming);
    incoming->transport = door->listener->transport;
    incoming->listener = door->listener;
    incoming->transport_state = (void *)(intptr_t)fd;
    incoming->is_local = is_local(fd, peer);
    real_tcp_peer_name(peer, incoming->peer, sizeof(incoming->peer));
    return incoming;
}

void real_tcp_refuse(struct rt_incoming *incoming) {
    close((int)(intptr_t)incoming->transport_state);
    rt_free(incoming);
}

// ACCEPTING

static void accept_later(struct tcp_door *door) {
    if (door->more_queued) return;
    door->more_queued = true;
    rt_defer(door->loop, &door->more);
}

// These concern one connection that has failed already, or a signal.
static bool is_transient(int code) {
    return code == ECONNABORTED || code == EINTR || code == EPROTO || code == EPERM;
}

static void accept_failed(struct tcp_door *door, int code) {
    if (code == EAGAIN) return;
    if (is_transient(code)) return accept_later(door);
    rt_listener_failed(door->listener, real_tcp_err(code));
    rt_timer_retry(&door->listener->retry, RT_RETRY_SHORT);
}

static void accept_all(struct tcp_door *door) {
    for (unsigned i = 0; i < ACCEPTS_MAX && !door->closing; i++) {
        union real_address peer;
        socklen_t size = sizeof(peer);
        int fd = accept4(door->fd, &peer.any, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0) return accept_failed(door, errno);
        rt_listener_incoming(door->listener, incoming_new(door, fd, &peer));
    }
    if (!door->closing) accept_later(door);
}

static void on_acceptable(struct real_source *source, uint32_t events) {
    struct tcp_door *door = rt_container_of(source, struct tcp_door, source);
    (void)events;
    if (!rt_timer_is_armed(&door->listener->retry)) accept_all(door);
}

static void retry_fire(struct rt_timer *timer) {
    const struct rt_listener *listener = rt_container_of(timer, struct rt_listener, retry);
    accept_all(listener->transport_state);
}

static void accept_or_detach(struct rt_task *task) {
    struct tcp_door *door = rt_container_of(task, struct tcp_door, more);
    door->more_queued = false;
    if (!door->closing) {
        accept_all(door);
        return;
    }
    struct rt_listener *listener = door->listener;
    rt_free(door);
    rt_listener_detached(listener);
}

// OPENING AND CLOSING

static rt_err socket_open(struct tcp_door *door, const union real_address *address) {
    bool keepalive = real_machine_of(rt_loop_machine(door->loop))->accept_keepalive;
    int on = 1, off = 0;
    // Accepted sockets inherit the options of the listening one.
    door->fd = real_tcp_socket(address->any.sa_family, keepalive);
    if (door->fd < 0) return real_tcp_err(errno);
    setsockopt(door->fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    if (address->any.sa_family == AF_INET6)
        setsockopt(door->fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off));
    if (bind(door->fd, &address->any, real_address_size(address)) || listen(door->fd, SOMAXCONN)) {
        rt_err err = real_tcp_err(errno);
        close(door->fd);
        return err;
    }
    return RT_OK;
}

// One IPv6 socket serves both families, as in Java. A kernel without IPv6 gets an IPv4 socket.
static rt_err wildcard_open(struct tcp_door *door, uint16_t port) {
    const union real_address both = {.in6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)}};
    const union real_address ipv4 = {.in = {.sin_family = AF_INET, .sin_port = htons(port)}};
    rt_err err = socket_open(door, &both);
    return err && err != RT_EADDRINUSE ? socket_open(door, &ipv4) : err;
}

static rt_err host_open(struct tcp_door *door, const struct rt_address *address) {
    struct real_addresses found;
    if (real_resolve_now(address->host, address->port, &found)) return RT_EADDRESS;
    return socket_open(door, &found.at[0]);
}

static rt_err listen_socket_bind(struct tcp_door *door, const char *text, struct rt_why *why) {
    struct rt_address address;
    rt_err err = rt_address_parse(text, &address, why);
    if (err) return err;
    err = rt_host_is_wildcard(address.host) ? wildcard_open(door, address.port)
                                            : host_open(door, &address);
    if (err) return err;
    union real_address own;
    socklen_t size = sizeof(own);
    if (getsockname(door->fd, &own.any, &size) == 0)
        door->listener->port =
            ntohs(own.any.sa_family == AF_INET ? own.in.sin_port : own.in6.sin6_port);
    return RT_OK;
}

rt_err real_tcp_listen(struct rt_listener *listener, const char *address, struct rt_why *why) {
    if (listener->tls && strcmp(listener->transport->scheme, "tcp") == 0)
        return rt_why_set(why, RT_EINVAL, "TLS needs a tls+tcp:// address");
    struct tcp_door *door = RT_NEW(struct tcp_door);
    *door = (struct tcp_door){
        .listener = listener, .loop = listener->loop, .source.ready = on_acceptable};
    if (listener->transport == &real_ipc) door->path = listener->address + strlen("ipc://");
    rt_err err = door->path ? real_socket_file_listen(door->path, &door->fd, why)
                            : listen_socket_bind(door, address, why);
    if (!err) {
        err = real_poller_add(real_loop_poller(door->loop), &door->source, door->fd, EPOLLIN);
        if (err) close(door->fd);
    }
    if (err) {
        rt_free(door);
        return err;
    }
    rt_task_init(&door->more, accept_or_detach, "accept");
    rt_timer_init(&listener->retry, listener->loop, retry_fire, listener->events->name);
    listener->transport_state = door;
    return RT_OK;
}

void real_tcp_unlisten(struct rt_listener *listener) {
    struct tcp_door *door = listener->transport_state;
    door->closing = true;
    rt_timer_cancel(&listener->retry);
    real_poller_forget(real_loop_poller(door->loop), &door->source);
    if (door->path) unlink(door->path);
    close(door->fd);
    accept_later(door);
}
