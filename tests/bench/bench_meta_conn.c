// A session of the ZooKeeper protocol. A message has a length (4 bytes), then a request (xid, type,
// record) or a response (xid, zxid, err, record). All numbers are big-endian.
#include <arpa/inet.h>
#include <string.h>
#include <sys/socket.h>

#include "tests/bench/bench_meta.h"

enum {
    HELLO_SIZE = 49,
    WELCOME_SIZE = 41,
    ANSWER_HEADER = 20,  // length, xid, zxid, err
    XID_NOTICE = -1,
    XID_PING = -2,
    OP_PING = 11,
    SESSION_TIMEOUT_MS = 60000,
};

static bool receive_exactly(int fd, uint8_t *at, size_t size) {
    while (size > 0) {
        ssize_t got = recv(fd, at, size, 0);
        if (got <= 0) return false;
        at += got;
        size -= (size_t)got;
    }
    return true;
}

static bool shake_hands(struct bench_conn *stream) {
    uint8_t zero[16] = {0}, welcome[WELCOME_SIZE];
    bench_put_u32(stream, HELLO_SIZE - 4);
    bench_put_bytes(stream, zero, 12);  // version, last zxid
    bench_put_u32(stream, SESSION_TIMEOUT_MS);
    bench_put_bytes(stream, zero, 8);  // session id 0: a new session
    bench_put_u32(stream, sizeof(zero));
    bench_put_bytes(stream, zero, sizeof(zero));
    bench_put_bytes(stream, zero, 1);
    return bench_conn_flush(stream) && receive_exactly(stream->fd, welcome, sizeof(welcome)) &&
           bench_get_u32(welcome + 8) != 0;
}

bool meta_conn_open(struct meta_conn *conn, uint16_t port, unsigned timeout_ms) {
    conn->xid = 0;
    if (!bench_conn_open(&conn->stream, port, timeout_ms)) return false;
    if (shake_hands(&conn->stream)) return true;
    bench_conn_close(&conn->stream);
    return false;
}

static void put_buffer(struct bench_conn *stream, const void *data, size_t size) {
    bench_put_u32(stream, (uint32_t)size);
    bench_put_bytes(stream, data, size);
}

void meta_conn_put(struct meta_conn *conn, int32_t op, const char *path, const void *data,
                   size_t size) {
    struct bench_conn *stream = &conn->stream;
    size_t start = stream->out_used;
    bench_put_u32(stream, 0);
    bench_put_u32(stream, (uint32_t)++conn->xid);
    bench_put_u32(stream, (uint32_t)op);
    put_buffer(stream, path, strlen(path));
    if (op == META_OP_CREATE) {
        put_buffer(stream, data, size);
        bench_put_u32(stream, 1);   // number of ACL entries
        bench_put_u32(stream, 31);  // all permissions
        put_buffer(stream, "world", 5);
        put_buffer(stream, "anyone", 6);
        bench_put_u32(stream, 0);  // flags: a persistent node
    } else if (op == META_OP_SET) {
        put_buffer(stream, data, size);
        bench_put_u32(stream, UINT32_MAX);  // any version
    } else {
        uint8_t watch = size != 0;
        bench_put_bytes(stream, &watch, 1);
    }
    bench_put_length(stream, start);
}

// Decodes the complete responses at the start of `in` and removes them.
static size_t take_whole(struct bench_conn *stream, struct meta_answer *answers, size_t max) {
    size_t count = 0, at = 0, size;
    while (count < max && (size = bench_conn_message(stream, at)) != 0) {
        const uint8_t *answer = stream->in + at;
        if (size < ANSWER_HEADER) bench_die("an answer is too short");
        int32_t xid = (int32_t)bench_get_u32(answer + 4);
        if (xid != XID_NOTICE) {
            answers[count++] =
                (struct meta_answer){.xid = xid, .err = (int32_t)bench_get_u32(answer + 16)};
        }
        at += size;
    }
    bench_conn_drop(stream, at);
    return count;
}

size_t meta_conn_take(struct meta_conn *conn, struct meta_answer *answers, size_t max) {
    for (;;) {
        size_t count = take_whole(&conn->stream, answers, max);
        if (count > 0) return count;
        if (!bench_conn_receive(&conn->stream)) return 0;
    }
}

bool meta_conn_call(struct meta_conn *conn, int32_t op, const char *path, const void *data,
                    size_t size, int32_t *err) {
    struct meta_answer answer;
    meta_conn_put(conn, op, path, data, size);
    if (!bench_conn_flush(&conn->stream) || meta_conn_take(conn, &answer, 1) == 0) return false;
    *err = answer.err;
    return true;
}

bool meta_conn_ping(int socket) {
    const uint32_t ping[] = {htonl(8), htonl((uint32_t)XID_PING), htonl(OP_PING)};
    uint8_t pong[ANSWER_HEADER];
    return send(socket, ping, sizeof(ping), MSG_NOSIGNAL) == (ssize_t)sizeof(ping) &&
           receive_exactly(socket, pong, sizeof(pong));
}
