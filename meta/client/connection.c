// The connection of a session: choosing a server, the handshake, pings, reconnecting.
//
// Time limits, with T for the session timeout: connecting and the handshake may take T / servers. A
// ping is sent when nothing was sent or nothing was received for T/3. A connection without any data
// for 2/3 T is closed. Only a server can declare a session expired, so the client reconnects until
// one does.
#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "meta/client/client_internal.h"
#include "proto/zookeeper/zookeeper_limit.h"
#include "runtime/backoff.h"

enum {
    PING_MS_MAX = 10000,
    CLOSE_MS_MAX = 2000,  // to wait for the reply to closeSession
    GOOD_MS = 1000,       // a connection that lasted this long is replaced without a delay
    PREFIX_SIZE = 4,      // the length in front of each frame
    SKIP_PIECE_MAX = 64 << 10,
    SKIP_MAX = 1 << 30  // no ZooKeeper server sends a longer frame
};

static const char component[] = "meta-client";

static struct meta_client *client_of(struct rt_conn *conn) {
    return rt_container_of(conn, struct meta_client, conn);
}

static uint64_t ping_interval_ns(const struct meta_client *client) {
    uint64_t third = meta_client_timeout_ns(client) / 3;
    return third < PING_MS_MAX * RT_NS_PER_MS ? third : PING_MS_MAX * RT_NS_PER_MS;
}

static uint64_t silence_deadline_ns(const struct meta_client *client) {
    return client->heard_ns + meta_client_timeout_ns(client) / 3 * 2;
}

// FRAMES
// A frame is a length and a payload. If a reply is over the size limit, its header is delivered,
// which identifies the operation, and the rest is dropped in pieces. So only this operation fails;
// the connection and the other requests in flight survive.

static rt_err measure(struct rt_conn *conn, struct rt_bytes have, size_t *size) {
    struct meta_client *client = client_of(conn);
    struct rt_reader r = rt_reader_over(have);
    size_t piece_max = conn->options.frame_size_max;
    if (piece_max > SKIP_PIECE_MAX) piece_max = SKIP_PIECE_MAX;
    *size = client->skip_bytes < piece_max ? client->skip_bytes : piece_max;
    if (client->skip_bytes > 0 || have.size < PREFIX_SIZE) return RT_OK;
    size_t length = rt_read_be32(&r);
    bool is_over = length > client->options.reply_size_max;
    if (is_over && (length > SKIP_MAX || client->phase != META_CLIENT_READY)) return RT_ETOOBIG;
    *size = PREFIX_SIZE + (is_over ? (size_t)PROTO_ZK_REPLY_HEADER_SIZE : length);
    return RT_OK;
}

// DIALING

static void on_open(struct rt_conn *conn);
static void on_frame(struct rt_conn *conn, const struct rt_frame *frame);
static void on_closed(struct rt_conn *conn, rt_err why);
static void on_drained(struct rt_conn *conn);

static const struct rt_conn_events events = {.name = "meta client",
                                             .on_open = on_open,
                                             .on_frame = on_frame,
                                             .on_closed = on_closed,
                                             .on_drained = on_drained};

static uint64_t connect_limit_ns(const struct meta_client *client) {
    uint64_t limit = client->options.connect_timeout_ms * RT_NS_PER_MS;
    if (limit == 0) limit = meta_client_timeout_ns(client) / client->servers.count;
    return limit > RT_NS_PER_MS ? limit : RT_NS_PER_MS;
}

static void dial(struct meta_client *client) {
    assert(client->phase == META_CLIENT_WAITING && !client->conn_used);
    uint64_t limit_ns = connect_limit_ns(client);
    struct rt_stream_options options = {
        .framing = RT_FRAMES_MEASURED,
        .measure = measure,
        .frame_size_max = PREFIX_SIZE + client->options.reply_size_max,
        .open_timeout_ms = limit_ns / RT_NS_PER_MS,
        .tls = client->options.tls,
    };
    client->phase = META_CLIENT_DIALING;
    client->conn_used = true;
    client->skip_bytes = 0;
    client->sasl.is_running = false;
    client->attempts++;
    rt_timer_after(&client->timer, limit_ns);
    rt_conn_dial(&client->conn, client->loop, meta_client_servers_take(&client->servers), &events,
                 &options);
}

void meta_client_dial_after(struct meta_client *client, uint64_t delay_ns) {
    client->phase = META_CLIENT_WAITING;
    rt_timer_after(&client->timer, delay_ns);
}

// Servers are tried one after the other without a delay. After each round over all servers the
// delay grows, with jitter so that clients do not reconnect in step.
static uint64_t dial_delay_ns(struct meta_client *client) {
    uint64_t rounds = client->attempts / client->servers.count;
    if (client->attempts % client->servers.count != 0 || rounds == 0) return 0;
    return rt_retry_ns(client->loop, RT_RETRY_CONNECT, (unsigned)rounds);
}

// THE HANDSHAKE

static void on_open(struct rt_conn *conn) {
    struct meta_client *client = client_of(conn);
    assert(client->phase == META_CLIENT_DIALING);
    client->phase = META_CLIENT_HANDSHAKE;
    struct proto_zk_connect connect = {.last_zxid_seen = client->last_zxid,
                                       .timeout_ms = client->options.session_timeout_ms,
                                       .session_id = client->session_id,
                                       .password =
                                           RT_BYTES(client->password, sizeof(client->password)),
                                       .has_read_only = true};
    uint8_t memory[64];
    struct rt_writer w =
        rt_writer_over(memory + sizeof(uint32_t), sizeof(memory) - sizeof(uint32_t));
    proto_zk_connect_encode(&connect, &w);
    proto_zk_limit_ask(&w);
    assert(!rt_writer_failed(&w));
    struct rt_writer prefix = rt_writer_over(memory, sizeof(uint32_t));
    rt_write_be32(&prefix, (uint32_t)w.written);
    rt_conn_send(conn, RT_BYTES(memory, sizeof(uint32_t) + w.written));
}

static void auth_send(struct meta_client *client, const char *scheme, struct rt_bytes auth) {
    struct proto_zk_request request = {
        .xid = PROTO_ZK_XID_AUTH,
        .op = {.opcode = PROTO_ZK_OP_AUTH, .auth = {.scheme = rt_bytes_of(scheme), .auth = auth}}};
    meta_client_request_now(client, &request);
}

static void auths_send(struct meta_client *client) {
    const struct meta_client_options *options = &client->options;
    if (options->security && options->security->login)
        auth_send(client, "digest", rt_bytes_of(options->security->login));
    for (unsigned i = 0; i < options->auth_count; i++)
        auth_send(client, options->auths[i].scheme, options->auths[i].auth);
}

// Sends the credentials first, then the watches, then the waiting operations. Since watches come
// before reads, no read result can overtake an event.
static void session_ready(struct meta_client *client, bool is_new) {
    client->phase = META_CLIENT_READY;
    client->state = META_CLIENT_CONNECTED;
    client->ready_ns = client->sent_ns = client->pinged_ns = client->heard_ns;
    meta_client_outage_end(client);
    rt_timer_after(&client->timer, ping_interval_ns(client));
    rt_log_info(component, "session %s owner=%s server=%s id=0x%" PRIx64 " timeout_ms=%" PRId32,
                is_new ? "opened" : "continued", client->options.owner->name,
                rt_conn_peer(&client->conn), (uint64_t)client->session_id, client->timeout_ms);
    auths_send(client);
    meta_client_watches_resync_start(&client->watches);
    meta_client_pump(client);
    if (client->options.on_state) client->options.on_state(client, META_CLIENT_CONNECTED);
}

static void token_send(struct meta_client *client, struct rt_bytes token) {
    struct proto_zk_request request = {.xid = meta_client_xid_next(client),
                                       .op = {.opcode = PROTO_ZK_OP_SASL, .token = token}};
    meta_client_request_now(client, &request);
}

static void sasl_start(struct meta_client *client) {
    client->sasl.is_running = true;
    rt_buf_clear(&client->sasl.expected);
    token_send(client, RT_BYTES_LITERAL(""));
}

// A server that returns another session id does not know the session: it has expired.
static void handshake_answered(struct meta_client *client, struct rt_bytes payload) {
    struct proto_zk_connected connected;
    rt_err err = proto_zk_connected_decode(payload, &connected);
    if (err) {
        rt_conn_close(&client->conn, err);
        return;
    }
    bool is_other = client->session_id != 0 && connected.session_id != client->session_id;
    if (connected.timeout_ms <= 0 || connected.session_id == 0 || is_other) {
        rt_log_warn(component, "session expired owner=%s server=%s id=0x%" PRIx64,
                    client->options.owner->name, rt_conn_peer(&client->conn),
                    (uint64_t)client->session_id);
        meta_client_session_end(client, META_CLIENT_EXPIRED, RT_EACCESS);
        return;
    }
    bool is_new = client->session_id == 0;
    client->session_id = connected.session_id;
    client->timeout_ms = connected.timeout_ms;
    meta_size_limit_connected(client, proto_zk_limit_announced(payload));
    memcpy(client->password, connected.password, sizeof(client->password));
    if (client->options.security && client->options.security->sasl_user)
        sasl_start(client);
    else
        session_ready(client, is_new);
}

static void handshake_continue(struct meta_client *client, struct rt_bytes payload) {
    struct rt_buf answer = {0};
    if (!client->sasl.is_running) return handshake_answered(client, payload);
    if (meta_client_sasl_answered(client, payload, &answer))
        session_ready(client, client->ready_ns == 0);
    else if (answer.size)
        token_send(client, rt_buf_bytes(&answer));
    rt_buf_fini(&answer);
}

// Only called in phase READY.
static void oversize_starts(struct meta_client *client, struct rt_bytes header, size_t size) {
    client->skip_bytes = size - header.size;
    meta_client_on_oversize(client, header, size);
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct meta_client *client = client_of(conn);
    client->heard_ns = rt_loop_now(client->loop);
    if (client->skip_bytes > 0) {
        client->skip_bytes -= frame->size;
        return;
    }
    struct rt_bytes payload = rt_frame_bytes(frame, 0, frame->size);
    struct rt_reader r = rt_reader_over(payload);
    size_t size = rt_read_be32(&r);
    payload = rt_bytes_skip(payload, PREFIX_SIZE);
    if (size > payload.size) {
        oversize_starts(client, payload, size);
        return;
    }
    switch (client->phase) {
    case META_CLIENT_HANDSHAKE: handshake_continue(client, payload); break;
    case META_CLIENT_READY:
    case META_CLIENT_CLOSING: meta_client_on_reply(client, payload); break;
    case META_CLIENT_WAITING:
    case META_CLIENT_DIALING:
    case META_CLIENT_OVER: break;
    }
}

static void on_drained(struct rt_conn *conn) {
    struct meta_client *client = client_of(conn);
    if (client->phase == META_CLIENT_READY) meta_client_pump(client);
}

// RECONNECTING

static void disconnected(struct meta_client *client, rt_err why) {
    rt_log_warn(component, "connection lost owner=%s server=%s id=0x%" PRIx64 " err=%s",
                client->options.owner->name, rt_conn_peer(&client->conn),
                (uint64_t)client->session_id, rt_err_name(why ? why : RT_ECLOSED));
    uint64_t lasted_ns = rt_loop_now(client->loop) - client->ready_ns;
    if (lasted_ns >= GOOD_MS * RT_NS_PER_MS) client->attempts = 0;
    client->state = META_CLIENT_DISCONNECTED;
    meta_client_outage_begin(client, why);
    meta_size_limit_disconnected(client, why);
    meta_client_ops_end(client, &client->sent, RT_ERESET);
    meta_client_dial_after(client, dial_delay_ns(client));
    if (client->options.on_state) client->options.on_state(client, META_CLIENT_DISCONNECTED);
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    struct meta_client *client = client_of(conn);
    client->conn_used = false;
    rt_timer_cancel(&client->timer);
    switch (client->phase) {
    case META_CLIENT_READY: disconnected(client, why); break;
    case META_CLIENT_DIALING:
    case META_CLIENT_HANDSHAKE:
        rt_log_debug(component, "connect failed owner=%s server=%s err=%s",
                     client->options.owner->name, rt_conn_peer(conn), rt_err_name(why));
        meta_client_outage_begin(client, why);
        meta_client_dial_after(client, dial_delay_ns(client));
        break;
    case META_CLIENT_CLOSING: client->phase = META_CLIENT_OVER; break;
    case META_CLIENT_WAITING:
    case META_CLIENT_OVER: break;
    }
    if (client->closed) meta_client_deliver_later(client);
}

// PINGS AND TIMEOUTS

static void ping(struct meta_client *client, uint64_t now_ns) {
    struct proto_zk_request request = {.xid = PROTO_ZK_XID_PING,
                                       .op = {.opcode = PROTO_ZK_OP_PING}};
    client->pinged_ns = now_ns;
    meta_client_request_now(client, &request);
}

// Pings are also sent while requests are in flight: a server that is slow on those still answers
// pings.
static void watch_over(struct meta_client *client) {
    uint64_t now_ns = rt_loop_now(client->loop), interval_ns = ping_interval_ns(client);
    uint64_t dead_ns = silence_deadline_ns(client);
    if (now_ns >= dead_ns) {
        rt_conn_close(&client->conn, RT_ETIMEDOUT);
        return;
    }
    bool is_silent = now_ns >= client->heard_ns + interval_ns;
    if (now_ns >= client->sent_ns + interval_ns ||
        (is_silent && now_ns >= client->pinged_ns + interval_ns)) {
        ping(client, now_ns);
    }
    uint64_t next_ns = client->sent_ns + interval_ns;
    uint64_t silent_ns =
        client->heard_ns > client->pinged_ns ? client->heard_ns : client->pinged_ns;
    if (silent_ns + interval_ns < next_ns) next_ns = silent_ns + interval_ns;
    rt_timer_at(&client->timer, next_ns < dead_ns ? next_ns : dead_ns);
}

static void timer_fired(struct rt_timer *timer) {
    struct meta_client *client = rt_container_of(timer, struct meta_client, timer);
    switch (client->phase) {
    case META_CLIENT_WAITING: dial(client); break;
    case META_CLIENT_DIALING:
    case META_CLIENT_HANDSHAKE: rt_conn_close(&client->conn, RT_ETIMEDOUT); break;
    case META_CLIENT_READY: watch_over(client); break;
    case META_CLIENT_CLOSING: rt_conn_close(&client->conn, RT_ETIMEDOUT); break;
    case META_CLIENT_OVER: break;
    }
}

void meta_client_connection_init(struct meta_client *client) {
    rt_timer_init(&client->timer, client->loop, timer_fired, "meta client");
}

void meta_client_session_close(struct meta_client *client) {
    assert(client->phase == META_CLIENT_READY);
    client->phase = META_CLIENT_CLOSING;
    struct proto_zk_request request = {.op = {.opcode = PROTO_ZK_OP_CLOSE_SESSION}};
    request.xid = client->close_xid = meta_client_xid_next(client);
    meta_client_request_now(client, &request);
    uint64_t limit_ns = meta_client_timeout_ns(client) / 3;
    if (limit_ns > CLOSE_MS_MAX * RT_NS_PER_MS) limit_ns = CLOSE_MS_MAX * RT_NS_PER_MS;
    rt_timer_after(&client->timer, limit_ns);
}
