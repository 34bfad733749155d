// A connection over a TCP socket of its loop. Receives and sends are tried in the turn that starts
// them or that learns that the socket is ready.
//
// Copying from the socket is most of the work of a busy connection, and would limit it to the rest
// of one core. So while input piles up and the machine has several loops, a receiver
// thread makes the copy. The loop meanwhile passes on the previous piece and sends the answers.
#include "runtime/real/stream_tcp.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "runtime/account.h"
#include "runtime/ip.h"
#include "runtime/real/loop_thread.h"
#include "runtime/real/machine.h"
#include "runtime/real/poller.h"
#include "runtime/real/work_pool.h"
#include "runtime/splice.h"

// Smaller pieces are cheaper to copy, because a splice needs a third call to find the socket empty.
enum { SPLICE_MIN = 8 << 10 };
// The smallest buffer that a receiver thread fills. A smaller one is filled in about the time that
// the thread needs to wake up.
enum { ASIDE_MIN = 64 << 10 };
// Larger receives are charged to the account's time, and are capped at this size while it competes
// with others.
enum { TURN_BYTES = 128 << 10 };

// A receive on a receiver thread. The socket stays open and the link stays allocated until it ends.
struct aside {
    struct rt_work work;
    struct tcp_link *link;
    int fd;
    uint8_t *memory;
    size_t capacity;
    ssize_t size;
    int code;
};

struct tcp_link {
    struct rt_conn *conn;
    struct rt_loop *loop;
    struct real_source source;
    int fd;                  // -1: while dialing, and after closing
    struct real_dial *dial;  // NULL: not dialing
    uint8_t *memory;         // buffer of the receive in flight; NULL: there is none
    size_t capacity;
    struct rt_task step;  // runs in the next turn
    rt_err failed;
    bool step_queued, opened, closing;
    bool sending;       // a send waits for room in the socket's buffer
    bool watches_room;  // EPOLLOUT was requested, which only connections that were full need
    bool readable;      // the last receive did not find the end of the received data
    bool hung_up;       // the peer has finished or the connection is broken: stays readable
    bool unreceiving;
    bool awaits_input;  // a receive without memory is in flight
    bool had_backlog;   // output has waited for the peer since `taken` was noted
    uint64_t written;   // bytes given to the socket
    uint64_t taken;     // those that the peer had acknowledged at the last look
    uint64_t read_ns;
    struct rt_splice *splice;  // NULL: all input is received into memory.
    size_t last_size;          // The size of the last receive or splice.
    struct aside *aside;       // NULL: no receiver works for this link.
    struct rt_account_wait turn;
};

rt_err real_tcp_err(int code) {
    return code == EPIPE ? RT_ERESET : rt_err_from_errno(code);
}

// Limits a socket's unsent bytes, but not those in flight. Otherwise the kernel would queue up to 4
// MiB for a peer that does not read. That memory counts for the server's cgroup, but for no budget.
enum { UNSENT_BYTES_MAX = 256 << 10 };

int real_tcp_socket(int family, bool keepalive) {
    int on = 1, alive = keepalive, unsent_max = UNSENT_BYTES_MAX;
    int fd = socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, IPPROTO_TCP);
    if (fd < 0) return -1;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_max, sizeof(unsent_max));
    if (alive) setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &alive, sizeof(alive));
    return fd;
}

void real_tcp_peer_name(const union real_address *address, char *name, size_t size) {
    struct rt_endpoint peer;
    assert(size >= RT_ENDPOINT_TEXT_SIZE);
    if (address->any.sa_family == AF_INET6) {
        peer.ip = rt_ip_of_bytes(RT_BYTES(&address->in6.sin6_addr, RT_IP_SIZE));
        peer.port = ntohs(address->in6.sin6_port);
    } else {
        peer.ip = rt_ip_of_bytes(RT_BYTES(&address->in.sin_addr, RT_IPV4_SIZE));
        peer.port = ntohs(address->in.sin_port);
    }
    rt_endpoint_print(&peer, name);
}

static void advance_later(struct tcp_link *link) {
    if (link->step_queued) return;
    link->step_queued = true;
    rt_defer(link->loop, &link->step);
}

// RECEIVING

static void report_received(struct tcp_link *link, size_t size, rt_err err) {
    link->memory = NULL;
    link->unreceiving = link->awaits_input = false;
    rt_conn_received(link->conn, size, err);
}

void rt_splice_start(struct rt_splice *splice, struct rt_conn *from) {
    if (from->transport != &real_tcp || splice->to->transport != &real_tcp) return;
    if (rt_conn_is_open(from)) ((struct tcp_link *)from->transport_state)->splice = splice;
}

// Tries a splice. Returns false if the socket must be read normally, which also detects its end.
// The receive stays in flight. A short splice does not prove that the socket is empty.
static bool splice_now(struct tcp_link *link) {
    struct rt_splice *splice = link->splice;
    if (!splice || link->last_size < SPLICE_MIN || !real_splice_is_possible(splice, link->conn))
        return false;
    struct tcp_link *to = splice->to->transport_state;
    ssize_t size = real_splice_move(splice, link->fd, to->fd, &to->written);
    if (size < 0 && errno == EAGAIN) link->readable = false;
    if (size <= 0) return !link->readable;
    link->last_size = (size_t)size;
    advance_later(link);
    splice->moved(splice, (size_t)size);
    return true;
}

// A receive that does not fill its buffer has emptied the socket; more data will trigger an event.
static void receive_end(struct tcp_link *link, ssize_t size, int code) {
    if (size < 0 && code == EINTR) {
        link->readable = true;
        advance_later(link);
    } else if (size < 0 && code != EAGAIN) {
        link->readable = true;
        report_received(link, 0, real_tcp_err(code));
    } else if (size >= 0) {
        link->readable |= (size_t)size == link->capacity || link->hung_up;
        link->last_size = (size_t)size;
        report_received(link, (size_t)size, RT_OK);
    }
}

static void worker_receive(struct rt_work *work) {
    struct aside *aside = rt_container_of(work, struct aside, work);
    aside->size = recv(aside->fd, aside->memory, aside->capacity, 0);
    aside->code = errno;
}

// Events, a close or a cancellation may have come meanwhile, and the next step handles them.
static void on_worker_received(struct rt_work *work) {
    struct aside aside = *rt_container_of(work, struct aside, work);
    struct tcp_link *link = aside.link;
    rt_free(link->aside);
    link->aside = NULL;
    if (!link->closing) receive_end(link, aside.size, aside.code);
    if (link->closing || (link->memory && !link->aside)) advance_later(link);
}

// Whether the next receive goes to a receiver thread. Called when a receive has just ended, so a
// socket that is still readable has a backlog.
static bool receives_on_worker(const struct tcp_link *link) {
    return link->readable && link->capacity >= ASIDE_MIN && !link->splice &&
           rt_loop_machine(link->loop)->loop_count > 1;
}

static void worker_receive_begin(struct tcp_link *link) {
    struct rt_machine *machine = rt_loop_machine(link->loop);
    struct aside *aside = link->aside = RT_NEW(struct aside);
    *aside = (struct aside){
        .link = link, .fd = link->fd, .memory = link->memory, .capacity = link->capacity};
    link->readable = false;
    rt_work_init(&aside->work, link->loop, worker_receive, on_worker_received, link->step.name);
    real_work_pool_submit(real_machine_of(machine)->receivers, &aside->work);
}

static void receive_now(struct tcp_link *link);

static void on_account_turn(struct rt_account_wait *turn) {
    struct tcp_link *link = rt_container_of(turn, struct tcp_link, turn);
    if (link->memory && link->readable) receive_now(link);
}

static void receive_now(struct tcp_link *link) {
    if (link->aside || splice_now(link)) return;
    struct rt_account *account = link->capacity > TURN_BYTES ? link->conn->account : NULL;
    if (!rt_account_contends(account, link->loop, RT_RESOURCE_LOOPS)) account = NULL;
    if (!rt_account_work_begin(account, link->loop))
        return rt_account_await_turn(account, link->loop, &link->turn, on_account_turn);
    if (account) link->capacity = TURN_BYTES;
    link->readable = false;
    ssize_t size = recv(link->fd, link->memory, link->capacity, 0);
    int code = errno;
    rt_account_work_end(account, link->loop);
    receive_end(link, size, code);
}

static void link_receive(struct rt_conn *conn, uint8_t *memory, size_t capacity) {
    struct tcp_link *link = conn->transport_state;
    link->memory = memory;
    link->capacity = capacity;
    if (receives_on_worker(link))
        worker_receive_begin(link);
    else if (link->readable)
        advance_later(link);
}

static bool link_await_input(struct rt_conn *conn) {
    struct tcp_link *link = conn->transport_state;
    link->awaits_input = !link->readable;
    return link->awaits_input;
}

// Asks for the receive buffer before setting `readable`, so that link_receive defers no extra step.
static void input_arrived(struct tcp_link *link) {
    if (link->awaits_input) rt_conn_readable(link->conn);
    link->awaits_input = false;
    link->readable = true;
}

static void link_unreceive(struct rt_conn *conn) {
    struct tcp_link *link = conn->transport_state;
    link->unreceiving = true;
    advance_later(link);
}

// SENDING

static void wait_for_writable(struct tcp_link *link) {
    link->sending = link->had_backlog = true;
    if (link->watches_room) return;
    link->watches_room = true;
    real_poller_change(real_loop_poller(link->loop), &link->source, link->fd,
                       EPOLLIN | EPOLLRDHUP | EPOLLOUT);
}

static void link_send(struct rt_conn *conn, const struct rt_slice *pieces, unsigned count) {
    struct tcp_link *link = conn->transport_state;
    struct iovec parts[RT_SEND_PIECES_MAX];
    for (unsigned i = 0; i < count; i++) {
        // The cast drops const, since struct iovec serves both directions; a send only reads.
        parts[i] = (struct iovec){(void *)(uintptr_t)pieces[i].data, pieces[i].size};
    }
    const struct msghdr message = {.msg_iov = parts, .msg_iovlen = count};
    ssize_t size;
    do {
        size = sendmsg(link->fd, &message, MSG_NOSIGNAL);
    } while (size < 0 && errno == EINTR);
    if (size > 0) link->written += (uint64_t)size;
    if (size >= 0)
        rt_conn_sent(conn, (size_t)size, RT_OK);
    else if (errno == EAGAIN)
        wait_for_writable(link);
    else
        rt_conn_sent(conn, 0, real_tcp_err(errno));
}

// The last time at which data was both sent and acknowledged. Either alone proves nothing: data is
// retransmitted to a dead peer, and a peer that does not read still acknowledges window probes.
static uint64_t last_acked_send_ns(const struct tcp_link *link) {
    struct tcp_info info = {0};
    socklen_t size = sizeof(info);
    uint64_t now_ns = rt_loop_now(link->loop);
    if (getsockopt(link->fd, IPPROTO_TCP, TCP_INFO, &info, &size)) return now_ns;
    uint32_t sent_ms = info.tcpi_last_data_sent, acked_ms = info.tcpi_last_ack_recv;
    uint64_t ago_ns = (sent_ms > acked_ms ? sent_ms : acked_ms) * RT_NS_PER_MS;
    return ago_ns < now_ns ? now_ns - ago_ns : 0;
}

// Returns when the peer last took output. Asks the kernel, since a socket holds megabytes, and
// becomes writable only when a third of them has gone.
static uint64_t link_read_ns(struct rt_conn *conn) {
    struct tcp_link *link = conn->transport_state;
    int unacknowledged = 0, unsent = 0;
    if (link->fd < 0) return link->read_ns;
    if (ioctl(link->fd, SIOCOUTQ, &unacknowledged) || ioctl(link->fd, SIOCOUTQNSD, &unsent))
        return link->read_ns;
    uint64_t taken = link->written - (uint64_t)unacknowledged;
    if (taken > link->taken && (link->had_backlog || unsent))
        link->read_ns = last_acked_send_ns(link);
    link->taken = taken;
    link->had_backlog = unsent > 0;
    return link->read_ns;
}

// EVENTS

static void on_socket_ready(struct real_source *source, uint32_t events) {
    struct tcp_link *link = rt_container_of(source, struct tcp_link, source);
    if (link->closing) return;
    if (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) link->hung_up = true;
    if (events & EPOLLIN || link->hung_up) input_arrived(link);
    if (link->sending && events & (EPOLLOUT | EPOLLHUP | EPOLLERR)) {
        link->sending = false;
        rt_conn_sent(link->conn, 0, RT_OK);  // the connection sends again
    }
    if (link->readable && link->memory && !link->closing && link->opened) receive_now(link);
}

// LIFE

static void socket_close(struct tcp_link *link) {
    if (link->fd < 0) return;
    real_poller_forget(real_loop_poller(link->loop), &link->source);
    close(link->fd);
    link->fd = -1;
}

static void link_free_and_notify(struct tcp_link *link) {
    struct rt_conn *conn = link->conn;
    rt_err failed = link->failed;
    rt_free(link);
    rt_conn_detached(conn, failed);
}

static void pending_io_report_canceled(struct tcp_link *link) {
    if (link->memory || link->awaits_input) report_received(link, 0, RT_ECANCELED);
    if (!link->sending) return;
    link->sending = false;
    rt_conn_sent(link->conn, 0, RT_ECANCELED);
}

static void link_advance(struct rt_task *task) {
    struct tcp_link *link = rt_container_of(task, struct tcp_link, step);
    link->step_queued = false;
    if (link->aside) return;
    if (link->closing || link->failed) {
        socket_close(link);
        pending_io_report_canceled(link);
        link_free_and_notify(link);
    } else if (!link->opened) {
        link->opened = true;
        rt_conn_opened(link->conn);
    } else {
        if (link->memory && link->readable) receive_now(link);
        if (link->memory && link->unreceiving && !link->aside)
            report_received(link, 0, RT_ECANCELED);
    }
}

static struct tcp_link *link_new(struct rt_conn *conn) {
    struct tcp_link *link = RT_NEW(struct tcp_link);
    link->conn = conn;
    link->loop = conn->loop;
    link->fd = -1;
    link->source.ready = on_socket_ready;
    rt_task_init(&link->step, link_advance, conn->events->name);
    conn->transport_state = link;
    return link;
}

static void link_watch(struct tcp_link *link, int fd) {
    struct real_poller *poller = real_loop_poller(link->loop);
    link->failed = real_poller_add(poller, &link->source, fd, EPOLLIN | EPOLLRDHUP);
    if (link->failed)
        close(fd);
    else
        link->fd = fd;
}

static void on_dial_done(void *context, int fd, rt_err err) {
    struct tcp_link *link = context;
    link->dial = NULL;
    link->failed = err;
    if (!err) link_watch(link, fd);
    link_advance(&link->step);
}

static void link_dial(struct rt_conn *conn, const char *address) {
    struct tcp_link *link = link_new(conn);
    link->dial =
        real_dial_start(conn->loop, address, conn->options.open_timeout_ms, on_dial_done, link);
}

static void link_dial_unsupported(struct rt_conn *conn, const char *address) {
    struct tcp_link *link = link_new(conn);
    (void)address;
    link->failed = RT_EADDRESS;
    advance_later(link);
}

static void link_accept(struct rt_conn *conn, struct rt_incoming *incoming) {
    struct tcp_link *link = link_new(conn);
    link->source.is_new = true;
    link_watch(link, (int)(intptr_t)incoming->transport_state);
    rt_free(incoming);
    advance_later(link);
}

static void link_move(struct rt_conn *from, struct rt_conn *to) {
    struct tcp_link *link = from->transport_state;
    link->conn = to;
    to->transport_state = link;
}

static void link_close(struct rt_conn *conn) {
    struct tcp_link *link = conn->transport_state;
    link->closing = true;
    rt_account_wait_cancel(&link->turn);
    if (link->dial) real_dial_cancel(link->dial);
    link->dial = NULL;
    if (!link->aside) socket_close(link);
    advance_later(link);
}

const struct rt_transport real_tcp = {
    .scheme = "tcp",
    .dial = link_dial,
    .accept = link_accept,
    .refuse = real_tcp_refuse,
    .receive = link_receive,
    .await_input = link_await_input,
    .unreceive = link_unreceive,
    .send = link_send,
    .read_ns = link_read_ns,
    .move = link_move,
    .close = link_close,
    .listen = real_tcp_listen,
    .unlisten = real_tcp_unlisten,
    .send_pieces_max = RT_SEND_PIECES_MAX,
};

const struct rt_transport real_ipc = {
    .scheme = "ipc",
    .dial = link_dial_unsupported,
    .accept = link_accept,
    .refuse = real_tcp_refuse,
    .receive = link_receive,
    .unreceive = link_unreceive,
    .send = link_send,
    .close = link_close,
    .listen = real_tcp_listen,
    .unlisten = real_tcp_unlisten,
    .send_pieces_max = RT_SEND_PIECES_MAX,
};
