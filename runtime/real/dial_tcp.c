// Connecting: looks up the host's addresses and tries them one after the other, until a connection
// is established. An address that does not answer must leave time for the others.
#include <assert.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "runtime/address.h"
#include "runtime/real/loop_thread.h"
#include "runtime/real/machine.h"
#include "runtime/real/poller.h"
#include "runtime/real/stream_tcp.h"

enum { ATTEMPT_MS_MAX = 5000 };

struct real_dial {
    struct rt_loop *loop;
    void (*done)(void *context, int fd, rt_err err);
    void *context;
    struct rt_task start;  // runs when the addresses are known
    struct real_lookup *lookup;
    struct real_addresses addresses;
    unsigned tried;
    uint64_t timeout_ms;
    struct rt_timer timer;  // ends an attempt while there are more addresses
    struct real_source source;
    int fd;      // being connected; -1: none
    rt_err err;  // of the first address
    bool started, canceled;
};

static void attempt_end(struct real_dial *dial) {
    rt_timer_cancel(&dial->timer);
    real_poller_forget(real_loop_poller(dial->loop), &dial->source);
}

static void attempt_abandon(struct real_dial *dial) {
    attempt_end(dial);
    close(dial->fd);
    dial->fd = -1;
}

static void dial_finish(struct real_dial *dial, int fd) {
    void (*done)(void *, int, rt_err) = dial->done;
    void *context = dial->context;
    rt_err err = fd < 0 ? dial->err : RT_OK;
    rt_free(dial);
    done(context, fd, err);
}

// Linux answers a connect() along a blackhole route with EINVAL.
static void error_record(struct real_dial *dial, int code) {
    if (!dial->err) dial->err = code == EINVAL ? RT_EUNREACHABLE : real_tcp_err(code);
}

// Detects a TCP self-connection: a socket that dials an unused local port may get that port as its
// own.
static bool is_connected_to_self(int fd, const union real_address *peer) {
    union real_address own;
    socklen_t size = sizeof(own);
    if (getsockname(fd, &own.any, &size) != 0 || own.any.sa_family != peer->any.sa_family)
        return false;
    if (own.any.sa_family == AF_INET)
        return own.in.sin_port == peer->in.sin_port &&
               own.in.sin_addr.s_addr == peer->in.sin_addr.s_addr;
    return own.in6.sin6_port == peer->in6.sin6_port &&
           memcmp(&own.in6.sin6_addr, &peer->in6.sin6_addr, sizeof(own.in6.sin6_addr)) == 0;
}

// Returns 0 if the socket is connected, or its errno.
static int connect_errno_of(const struct real_dial *dial, int fd) {
    int code = 0;
    socklen_t size = sizeof(code);
    if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &code, &size) != 0) return errno;
    if (code) return code;
    return is_connected_to_self(fd, &dial->addresses.at[dial->tried - 1]) ? ECONNREFUSED : 0;
}

static rt_err attempt_watch(struct real_dial *dial) {
    unsigned left = dial->addresses.count - dial->tried;
    rt_err err = real_poller_add(real_loop_poller(dial->loop), &dial->source, dial->fd, EPOLLOUT);
    if (err || left == 0) return err;
    uint64_t share_ms = dial->timeout_ms / (left + 1);
    if (share_ms > ATTEMPT_MS_MAX) share_ms = ATTEMPT_MS_MAX;
    rt_timer_after(&dial->timer, share_ms * RT_NS_PER_MS);
    return RT_OK;
}

// Returns 0 or an errno. The port is left to connect(), which can use it for several peers.
static int source_bind(struct rt_loop *loop, int fd) {
    const struct real_machine *real = real_machine_of(rt_loop_machine(loop));
    struct real_addresses own;
    int on = 1;
    if (!real->source_count) return 0;
    const char *host = real->sources[rt_random_below(rt_loop_random(loop), real->source_count)];
    if (!real_resolve_at_once(host, 0, &own)) return EADDRNOTAVAIL;
    if (setsockopt(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof(on)) != 0) return errno;
    return bind(fd, &own.at[0].any, real_address_size(&own.at[0])) != 0 ? errno : 0;
}

// Tries the remaining addresses, up to one whose answer has to be waited for.
static void dial_continue(struct real_dial *dial) {
    bool keepalive = real_machine_of(rt_loop_machine(dial->loop))->dial_keepalive;
    while (dial->tried < dial->addresses.count) {
        const union real_address *address = &dial->addresses.at[dial->tried++];
        int fd = real_tcp_socket(address->any.sa_family, keepalive);
        int code = fd < 0 ? errno : source_bind(dial->loop, fd);
        if (!code && connect(fd, &address->any, real_address_size(address)) != 0) code = errno;
        if (code == EINPROGRESS) {
            dial->fd = fd;
            rt_err err = attempt_watch(dial);
            if (!err) return;
            dial->fd = -1;
            if (!dial->err) dial->err = err;
        } else {
            if (!code) code = connect_errno_of(dial, fd);
            if (!code) return dial_finish(dial, fd);
            error_record(dial, code);
        }
        if (fd >= 0) close(fd);
    }
    dial_finish(dial, -1);
}

static void on_attempt_ready(struct real_source *source, uint32_t events) {
    struct real_dial *dial = rt_container_of(source, struct real_dial, source);
    (void)events;
    int fd = dial->fd, code = connect_errno_of(dial, fd);
    if (!code) {
        attempt_end(dial);
        dial_finish(dial, fd);
        return;
    }
    error_record(dial, code);
    attempt_abandon(dial);
    dial_continue(dial);
}

static void attempt_timeout_fire(struct rt_timer *timer) {
    struct real_dial *dial = rt_container_of(timer, struct real_dial, timer);
    error_record(dial, ETIMEDOUT);
    attempt_abandon(dial);
    dial_continue(dial);
}

static void on_start(struct rt_task *task) {
    struct real_dial *dial = rt_container_of(task, struct real_dial, start);
    dial->started = true;
    if (dial->lookup) dial->err = real_lookup_end(dial->lookup, &dial->addresses);
    if (dial->canceled)
        rt_free(dial);
    else if (dial->err)
        dial_finish(dial, -1);
    else
        dial_continue(dial);
}

struct real_dial *real_dial_start(struct rt_loop *loop, const char *text, uint64_t timeout_ms,
                                  void (*done)(void *context, int fd, rt_err err), void *context) {
    struct real_dial *dial = RT_NEW(struct real_dial);
    *dial = (struct real_dial){.loop = loop,
                               .done = done,
                               .context = context,
                               .timeout_ms = timeout_ms,
                               .source.ready = on_attempt_ready,
                               .fd = -1};
    rt_task_init(&dial->start, on_start, "dial");
    rt_timer_init(&dial->timer, loop, attempt_timeout_fire, "dial");
    struct rt_address address;
    dial->err = rt_address_parse(text, &address, NULL);
    bool has_host = !dial->err && address.host[0] && strcmp(address.host, "*") != 0;
    if (!has_host || address.port == 0) dial->err = RT_EADDRESS;
    if (dial->err || real_resolve_at_once(address.host, address.port, &dial->addresses))
        rt_defer(loop, &dial->start);
    else
        dial->lookup = real_lookup_start(address.host, address.port, loop, &dial->start);
    return dial;
}

void real_dial_cancel(struct real_dial *dial) {
    if (dial->fd >= 0) attempt_abandon(dial);
    dial->canceled = true;
    bool runs_later = !dial->started && !(dial->lookup && real_lookup_cancel(dial->lookup));
    if (!runs_later) rt_free(dial);
}
