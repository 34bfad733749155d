// The client side of the metadata service's benchmark.
#ifndef GEMINGA_TESTS_BENCH_BENCH_META_H
#define GEMINGA_TESTS_BENCH_BENCH_META_H

#include "tests/bench/bench_client.h"

enum {
    META_OP_CREATE = 1,
    META_OP_EXISTS = 3,
    META_OP_GET = 4,
    META_OP_SET = 5,
    META_NODE_EXISTS = -110,
};

struct meta_bench {
    struct bench_servers servers;
    const char *op;  // operation of the load command: "set" or "get"
    uint64_t depth, size, count, ms, watches;
    uint64_t nodes;  // number of nodes that the prepare command created
    // Number of nodes that the fill command created; if not 0, get reads these at random.
    uint64_t filled;
};

// A connection with one session.
struct meta_conn {
    struct bench_conn stream;
    int32_t xid;
};

struct meta_answer {
    int32_t xid, err;
};

int meta_bench_load(const struct meta_bench *bench);
int meta_bench_prepare(const struct meta_bench *bench);
int meta_bench_fill(const struct meta_bench *bench);
int meta_bench_sessions(const struct meta_bench *bench);
int meta_bench_failover(const struct meta_bench *bench);

// Returns false if nothing listens on the port or the server closes the connection. `timeout_ms`
// limits every wait for received bytes; 0 means no limit.
bool meta_conn_open(struct meta_conn *conn, uint16_t port, unsigned timeout_ms);
// Adds a request to the output. `data` may be NULL. For exists, a `size` other than 0 sets a watch.
void meta_conn_put(struct meta_conn *conn, int32_t op, const char *path, const void *data,
                   size_t size);
// Waits for at least one response and returns all complete ones. Returns 0 if the connection was
// closed.
size_t meta_conn_take(struct meta_conn *conn, struct meta_answer *answers, size_t max);
// Sends one request and waits for its response. Returns false if the connection was closed.
bool meta_conn_call(struct meta_conn *conn, int32_t op, const char *path, const void *data,
                    size_t size, int32_t *err);

bool meta_conn_ping(int socket);  // for sessions without other requests in flight

#endif
