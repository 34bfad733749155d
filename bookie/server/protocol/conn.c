// A connection: turns packets into calls and sends their responses. Stops reading while too many
// requests are in progress or too much output is queued.
#include "bookie/server/protocol/conn.h"

#include <assert.h>

#include "proto/bookkeeper/bookkeeper_local.h"
#include "proto/bookkeeper/ledger_entry.h"

enum {
    READING_BYTES_MAX = 8 << 20,  // above it the connection is not read
    READING_BYTES_LOW = 4 << 20
};

// BACK-PRESSURE

void bookie_conn_pause(struct bookie_conn *conn, enum conn_pause why) {
    conn->pauses |= (unsigned)why;
    rt_conn_pause(&conn->stream);
}

void bookie_conn_unpause(struct bookie_conn *conn, enum conn_pause why) {
    if (!(conn->pauses & (unsigned)why)) return;
    conn->pauses &= ~(unsigned)why;
    if (!conn->pauses) rt_conn_resume(&conn->stream);
}

static void output_full(struct rt_conn *stream) {
    bookie_conn_pause(rt_container_of(stream, struct bookie_conn, stream), PAUSE_OUTPUT);
}

static void output_drained(struct rt_conn *stream) {
    bookie_conn_unpause(rt_container_of(stream, struct bookie_conn, stream), PAUSE_OUTPUT);
}

// Estimates the size of the response to a read.
static size_t read_size(const struct bookie_conn *conn, const struct proto_bk_request *request) {
    size_t max = conn->server->options.frame_size_max;
    if (max > PROTO_BK_FRAME_MAX) max = PROTO_BK_FRAME_MAX;
    if (request->kind == PROTO_BK_LIST_ENTRIES) return max;
    if (request->kind != PROTO_BK_BATCH_READ) return conn->entry_size;
    size_t size = max;
    if (request->size_max < (int64_t)max)
        size = request->size_max > 0 ? (size_t)request->size_max : 0;
    int32_t count = request->count_max;
    if (count > 0 && (size_t)count < size / conn->entry_size)
        size = (size_t)count * conn->entry_size;
    return size > conn->entry_size ? size : conn->entry_size;
}

static bool is_read(enum proto_bk_kind kind) {
    return kind == PROTO_BK_READ || kind == PROTO_BK_BATCH_READ || kind == PROTO_BK_READ_LAC ||
           kind == PROTO_BK_LIST_ENTRIES;
}

// The core parks large adds without a congestion, so their own connection has to wait for them.
static size_t reserved_size(const struct bookie_conn *conn, const struct bookie_call *call) {
    size_t size = call->frame.size + call->payload.size;
    if (is_read(call->request.kind)) return read_size(conn, &call->request);
    return size > BOOKIE_LARGE_BYTES ? size : 0;
}

// Runs after each packet and decides whether the next one has to wait.
static void limits_check(struct bookie_conn *conn) {
    struct bookie_server *server = conn->server;
    if (conn->is_over) return;
    if (conn->call_count >= server->options.calls_per_conn_max)
        bookie_conn_pause(conn, PAUSE_CALLS);
    if (conn->reading_bytes >= READING_BYTES_MAX) bookie_conn_pause(conn, PAUSE_READS);
    if (rt_conn_is_full(&conn->stream)) bookie_conn_pause(conn, PAUSE_OUTPUT);
}

// A connection is paused only when it sends a packet, so idle connections cost nothing.
static void congestion_check(struct bookie_conn *conn, struct server_link *link) {
    if (!bookie_link_is_blocked(&link->link) || conn->pauses & (unsigned)PAUSE_CONGESTED) return;
    bookie_conn_pause(conn, PAUSE_CONGESTED);
    rt_list_push_back(&link->congested, &conn->congested_link);
}

// CALLS

static void maybe_free(struct bookie_conn *conn) {
    struct bookie_server *server = conn->server;
    if (conn->call_count) return;
    if (!conn->is_over) {
        if (!server->is_closing) return;
        rt_conn_finish(&conn->stream);
        rt_conn_resume(&conn->stream);  // further packets are read and dropped
        return;
    }
    rt_free(conn);
    server->conn_count--;
    bookie_server_maybe_closed(server);
}

static void call_over(struct conn_call *own) {
    struct bookie_conn *conn = own->conn;
    struct bookie_server *server = conn->server;
    conn->call_count--;
    conn->reading_bytes -= own->reserved;
    bookie_call_fini(&own->call.call);
    bookie_server_call_give(server, own);
    if (!conn->is_over) {
        if (conn->call_count < server->options.calls_per_conn_max)
            bookie_conn_unpause(conn, PAUSE_CALLS);
        if (conn->reading_bytes <= READING_BYTES_LOW) bookie_conn_unpause(conn, PAUSE_READS);
    }
    maybe_free(conn);
}

static void call_done(struct bookie_link_call *call) {
    struct conn_call *own = rt_container_of(call, struct conn_call, call);
    if (!own->conn->is_over) bookie_conn_answer(own->conn, &call->call);
    call_over(own);
}

static bool is_long_poll(const struct proto_bk_request *request) {
    return request->kind == PROTO_BK_READ && (request->flags & (unsigned)PROTO_BK_HAS_TIMEOUT);
}

static void call_start(struct bookie_conn *conn, struct conn_call *own) {
    const struct bookie_server *server = conn->server;
    struct bookie_call *call = &own->call.call;
    struct server_link *link = &server->links[bookie_shard_of(server->rule, call->request.ledger)];
    own->call.done = call_done;
    own->is_long_poll = is_long_poll(&call->request);
    call->since_ns = rt_loop_now(server->loop);
    conn->call_count++;
    own->reserved = reserved_size(conn, call);
    conn->reading_bytes += own->reserved;
    bool is_answered = bookie_link_call(&link->link, &own->call);
    congestion_check(conn, link);
    if (!is_answered) return;
    bookie_conn_answer(conn, call);
    call_over(own);
}

// PACKETS

rt_err bookie_conn_oversized_measure(struct rt_conn *stream, struct rt_bytes have, size_t *size) {
    enum { V2_ADD = 0x0201, V2_FLAG_RECOVERY = 2 };  // version and opcode; a bit of the flags
    const struct bookie_conn *conn = rt_container_of(stream, struct bookie_conn, stream);
    struct rt_reader r = rt_reader_over(have);
    size_t whole = sizeof(uint32_t) + (size_t)rt_read_be32(&r);
    if (whole > PROTO_BK_FRAME_LIMIT || !conn->is_authorized) return RT_ETOOBIG;
    uint32_t header = rt_read_be32(&r);
    if (rt_reader_failed(&r)) return RT_OK;
    *size = whole;
    return header >> 16 == V2_ADD && header & V2_FLAG_RECOVERY ? RT_OK : RT_ETOOBIG;
}

static void undecodable(struct bookie_conn *conn, rt_err err) {
    struct bookie_server *server = conn->server;
    server->stats.protocol_errors++;
    if (rt_log_allows(&server->log_limit, "bookie"))
        rt_log_warn("bookie", "connection closed after a malformed request peer=%s err=%s",
                    rt_conn_peer(&conn->stream), rt_err_name(err));
    rt_conn_close(&conn->stream, err);
}

static void packet_arrived(struct bookie_conn *conn, struct rt_slice packet,
                           struct rt_slice payload) {
    struct bookie_server *server = conn->server;
    struct conn_call *own = bookie_server_call_take(server, conn);
    struct bookie_call *call = &own->call.call;
    rt_err err = proto_bk_request_decode(rt_slice_bytes(packet), &call->request);
    if (err || bookie_conn_answer_alone(conn, &call->request)) {
        bookie_server_call_give(server, own);
        if (err) undecodable(conn, err);
        return;
    }
    call->frame = packet;
    call->payload = payload;
    call_start(conn, own);
}

// An add from a client in this process has two pieces: one that ends with the head of the entry,
// and the payload, which is only referenced.
static bool is_split_add(const struct rt_frame *frame) {
    const struct rt_slice *head = &frame->pieces[0];
    if (frame->piece_count != 2 || head->size < PROTO_BK_V2_ADD_HEAD + PROTO_ENTRY_HEAD)
        return false;
    return head->data[0] == 2 && head->data[1] == 1;  // version, ADDENTRY
}

static void frame_arrived(struct rt_conn *stream, const struct rt_frame *frame) {
    struct bookie_conn *conn = rt_container_of(stream, struct bookie_conn, stream);
    struct bookie_server *server = conn->server;
    assert(!conn->is_over && !conn->pauses);
    server->stats.requests++;
    if (frame->piece_count == 1) {
        struct rt_bytes bytes = rt_frame_bytes(frame, 0, frame->size);
        packet_arrived(conn, (struct rt_slice){frame->pieces[0].slab, bytes.data, bytes.size},
                       (struct rt_slice){0});
    } else if (is_split_add(frame)) {
        packet_arrived(conn, frame->pieces[0], frame->pieces[1]);
    } else {
        struct rt_slice packet = rt_frame_slice(frame, 0, frame->size);
        packet_arrived(conn, packet, (struct rt_slice){0});
        rt_slice_drop(&packet);
    }
    limits_check(conn);
}

// CLOSING

void bookie_conn_wind_down(struct bookie_conn *conn) {
    bookie_conn_pause(conn, PAUSE_CLOSING);
    rt_list_each (node, &conn->calls) {
        struct conn_call *own = rt_container_of(node, struct conn_call, link);
        if (own->is_long_poll) bookie_link_abandon(&own->call);
    }
    maybe_free(conn);
}

static void stream_closed(struct rt_conn *stream, rt_err why) {
    struct bookie_conn *conn = rt_container_of(stream, struct bookie_conn, stream);
    struct bookie_server *server = conn->server;
    if (why == RT_ETOOBIG) {
        server->stats.protocol_errors++;
        if (rt_log_allows(&server->log_limit, "bookie"))
            rt_log_warn(
                "bookie",
                "connection closed after a packet over nettyMaxFrameSizeBytes peer=%s max=%zu",
                rt_conn_peer(stream), server->options.frame_size_max);
    }
    conn->is_over = true;
    server->stats.connections--;
    rt_list_remove(&conn->link);
    rt_list_remove(&conn->congested_link);
    rt_list_each (node, &conn->calls)
        bookie_link_abandon(&rt_container_of(node, struct conn_call, link)->call);
    maybe_free(conn);
}

const struct rt_conn_events bookie_conn_events = {
    .name = "bookkeeper",
    .on_frame = frame_arrived,
    .on_closed = stream_closed,
    .on_secure = bookie_conn_on_secured,
    .on_full = output_full,
    .on_drained = output_drained,
};
