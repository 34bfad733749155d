// Requests of the client to bookies, with a new connection for each, and to the metadata service.
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "tests/unit/bookie_node/cluster.h"

enum { HEAD_MAX = 256, LENGTH_SIZE = 4, TIMEOUT_MS = 30000 };

static const uint8_t master_key[PROTO_BK_KEY_SIZE] = "the key of the test";

// BOOKIES

struct query {
    struct rt_task task;
    struct cluster *cluster;
    struct cluster_bookie *bookie;
    struct proto_bk_request request;
    struct proto_bk_response response;
    bool is_done;
};

static struct query query;

static void data_keep(struct cluster_client *client, struct rt_bytes bytes) {
    cr_assert_leq(bytes.size, sizeof(client->data));
    if (bytes.size) memcpy(client->data, bytes.data, bytes.size);
    client->size = bytes.size;
}

static void on_open(struct rt_conn *conn) {
    uint8_t head[HEAD_MAX], length[LENGTH_SIZE];
    size_t behind = 0;
    struct rt_writer w = rt_writer_over(head, sizeof(head));
    cr_assert_not(proto_bk_request_encode(&query.request, &w, &behind));
    size_t size = (size_t)(w.at - head);
    struct rt_writer prefix = rt_writer_over(length, sizeof(length));
    rt_write_be32(&prefix, (uint32_t)(size + behind));
    rt_conn_send(conn, RT_BYTES(length, sizeof(length)));
    rt_conn_send(conn, RT_BYTES(head, size));
    if (behind) rt_conn_send(conn, query.request.body);
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct cluster_client *client = &query.cluster->client;
    rt_err err = proto_bk_response_decode(rt_frame_bytes(frame, 0, frame->size), &query.response);
    cr_assert_not(err);
    data_keep(client, query.response.body);
    rt_conn_close(conn, RT_OK);
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    (void)conn, (void)why;
    query.is_done = true;
}

static void request_run(struct rt_task *task) {
    static const struct rt_conn_events events = {
        .name = "test", .on_open = on_open, .on_frame = on_frame, .on_closed = on_closed};
    static const struct rt_stream_options options = {.framing = RT_FRAMES_BE32};
    struct cluster_client *client = &query.cluster->client;
    char address[64];
    (void)task;
    snprintf(address, sizeof(address), "tcp://%s", query.bookie->id);
    client->conn = (struct rt_conn){0};
    rt_conn_dial(&client->conn, client->loop, address, &events, &options);
}

static void give_up_run(struct rt_task *task) {
    (void)task;
    rt_conn_close(&query.cluster->client.conn, RT_ETIMEDOUT);
}

// Returns PROTO_BK_CODES if the connection ended, or if there was no response for half a minute.
static enum proto_bk_code ask(struct cluster_bookie *bookie,
                              const struct proto_bk_request *request) {
    query = (struct query){.cluster = bookie->cluster, .bookie = bookie, .request = *request};
    query.request.form = PROTO_BK_V3;
    query.request.version = PROTO_BK_V3;
    query.request.key = RT_BYTES(master_key, sizeof(master_key));
    query.request.flags |= PROTO_BK_HAS_KEY;
    query.response.code = PROTO_BK_CODES;
    rt_task_init(&query.task, request_run, "test.ask");
    rt_post(bookie->cluster->client.loop, &query.task);
    for (unsigned ms = 0; !query.is_done && ms < TIMEOUT_MS; ms++) cluster_run(bookie->cluster, 1);
    if (!query.is_done) {
        rt_task_init(&query.task, give_up_run, "test.give_up");
        rt_post(bookie->cluster->client.loop, &query.task);
        cluster_wait(bookie->cluster, &query.is_done);
    }
    return query.response.code;
}

static struct rt_bytes entry_make(int64_t ledger, int64_t entry, size_t size) {
    static uint8_t body[CLUSTER_DATA_MAX];
    struct rt_writer w = rt_writer_over(body, sizeof(body));
    cr_assert(size >= 24 && size <= sizeof(body));
    rt_write_be64(&w, (uint64_t)ledger);
    rt_write_be64(&w, (uint64_t)entry);
    rt_write_be64(&w, (uint64_t)(entry - 1));
    uint64_t seed = (uint64_t)(ledger * 7919 + entry + 1);
    for (size_t i = 24; i < size; i++) {
        seed = seed * UINT64_C(6364136223846793005) + 1442695040888963407;
        body[i] = (uint8_t)(seed >> 56);
    }
    return RT_BYTES(body, size);
}

enum proto_bk_code bookie_add(struct cluster_bookie *bookie, int64_t ledger, int64_t entry,
                              unsigned flags, size_t size) {
    return ask(bookie, &(struct proto_bk_request){.kind = PROTO_BK_ADD,
                                                  .ledger = ledger,
                                                  .entry = entry,
                                                  .flags = flags,
                                                  .body = entry_make(ledger, entry, size)});
}

enum proto_bk_code bookie_read(struct cluster_bookie *bookie, int64_t ledger, int64_t entry,
                               unsigned flags) {
    const struct cluster_client *client = &bookie->cluster->client;
    enum proto_bk_code code =
        ask(bookie, &(struct proto_bk_request){
                        .kind = PROTO_BK_READ, .ledger = ledger, .entry = entry, .flags = flags});
    if (code || entry < 0) return code;
    struct rt_bytes expected = entry_make(ledger, entry, client->size);
    cr_assert(rt_bytes_equal(expected, RT_BYTES(client->data, client->size)),
              "entry %lld of ledger %lld has changed", (long long)entry, (long long)ledger);
    return code;
}

// THE METADATA SERVICE

struct inquiry {
    struct rt_task task;
    struct meta_client_op op;
    struct cluster *cluster;
    int32_t opcode;
    const char *path;
    struct rt_bytes data;
    int32_t mode;
    rt_err err;
    bool is_done;
};

static struct inquiry inquiry;

static void inquiry_done(struct meta_client_op *op, rt_err err,
                         const struct proto_zk_reply *reply) {
    struct cluster_client *client = &inquiry.cluster->client;
    inquiry.err = err;
    inquiry.is_done = true;
    if (err || op->opcode != PROTO_ZK_OP_GET_DATA) return;
    data_keep(client, reply->body.data);
    client->stat = reply->body.stat;
}

static void inquiry_run(struct rt_task *task) {
    struct meta_client *client = inquiry.cluster->client.meta;
    struct rt_bytes path = rt_bytes_of(inquiry.path);
    (void)task;
    if (inquiry.opcode == PROTO_ZK_OP_GET_DATA)
        meta_client_get(client, &inquiry.op, path, NULL, inquiry_done);
    else if (inquiry.opcode == PROTO_ZK_OP_DELETE)
        meta_client_delete(client, &inquiry.op, path, -1, inquiry_done);
    else
        meta_client_create(client, &inquiry.op, path, inquiry.data, inquiry.mode, NULL,
                           inquiry_done);
}

static int32_t inquire_with(struct cluster *cluster, int32_t opcode, const char *path, int32_t mode,
                            struct rt_bytes data) {
    do {
        inquiry = (struct inquiry){
            .cluster = cluster, .opcode = opcode, .path = path, .mode = mode, .data = data};
        rt_task_init(&inquiry.task, inquiry_run, "test.inquire");
        rt_post(cluster->client.loop, &inquiry.task);
        cluster_wait(cluster, &inquiry.is_done);
    } while (inquiry.err == RT_ERESET);
    cr_assert(!inquiry.err || inquiry.err == RT_EREFUSED, "%s", rt_err_name(inquiry.err));
    return inquiry.op.zk_err;
}

static int32_t inquire(struct cluster *cluster, int32_t opcode, const char *path, int32_t mode) {
    return inquire_with(cluster, opcode, path, mode, (struct rt_bytes){0});
}

int32_t cluster_put(struct cluster *cluster, const char *path, struct rt_bytes data) {
    return inquire_with(cluster, PROTO_ZK_OP_CREATE, path, 0, data);
}

int32_t cluster_get(struct cluster *cluster, const char *path) {
    return inquire(cluster, PROTO_ZK_OP_GET_DATA, path, 0);
}

int32_t cluster_create(struct cluster *cluster, const char *path, int32_t mode) {
    return inquire(cluster, PROTO_ZK_OP_CREATE, path, mode);
}

int32_t cluster_delete(struct cluster *cluster, const char *path) {
    return inquire(cluster, PROTO_ZK_OP_DELETE, path, 0);
}
