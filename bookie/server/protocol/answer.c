// Responses: the head is encoded into the output, entries are sent by reference. Also answers the
// requests that do not need the core: authentication, START_TLS, disk space, and unknown
// operations.
#include <assert.h>

#include "bookie/server/protocol/conn.h"

enum {
    LENGTH_SIZE = 4,
    ADD_V2_SIZE = 24,  // header, code, ledger, entry
    ENTRY_LENGTH_SIZE = 4,
    SCRATCH_KEPT_MAX = 256 << 10
};

static const struct rt_bytes no_auth_plugin = RT_BYTES_LITERAL("AuthDisabledPlugin");

// Fast path for the most frequent response.
static void add_v2_send(struct bookie_conn *conn, const struct proto_bk_response *response) {
    uint8_t *room = rt_conn_reserve(&conn->stream, LENGTH_SIZE + ADD_V2_SIZE);
    struct rt_writer w = rt_writer_over(room, LENGTH_SIZE + ADD_V2_SIZE);
    rt_write_be32(&w, ADD_V2_SIZE);
    proto_bk_response_encode(response, 0, &w);
    assert(!rt_writer_failed(&w) && w.written == LENGTH_SIZE + ADD_V2_SIZE);
}

// Encodes the length word and the response without its entries into server->scratch.
static void head_encode(struct bookie_server *server, const struct proto_bk_response *response,
                        size_t body_size) {
    struct rt_buf *scratch = &server->scratch;
    if (scratch->capacity > SCRATCH_KEPT_MAX) rt_buf_fini(scratch);
    rt_buf_clear(scratch);
    struct rt_writer w = rt_writer_into(scratch);
    rt_write_be32(&w, 0);
    proto_bk_response_encode(response, body_size, &w);
    size_t size = scratch->size + body_size;
    struct rt_writer length = rt_writer_over(scratch->data, LENGTH_SIZE);
    rt_write_be32(&length, (uint32_t)(size - LENGTH_SIZE));
}

static void head_send(struct bookie_conn *conn, const struct proto_bk_response *response,
                      size_t body_size) {
    head_encode(conn->server, response, body_size);
    rt_conn_send(&conn->stream, rt_buf_bytes(&conn->server->scratch));
}

static void error_send(struct bookie_conn *conn, const struct proto_bk_response *response,
                       enum proto_bk_code code) {
    const struct proto_bk_response error = {.form = response->form,
                                            .kind = response->kind,
                                            .code = code,
                                            .operation = response->operation,
                                            .request_id = response->request_id,
                                            .ledger = response->ledger,
                                            .entry = response->entry};
    head_send(conn, &error, 0);
}

// ENTRIES IN RESPONSES

static bool is_batch(const struct bookie_call *call) {
    return call->response.kind == PROTO_BK_BATCH_READ;
}

static size_t bodies_size(const struct bookie_call *call) {
    size_t size = is_batch(call) ? call->body_count * (size_t)ENTRY_LENGTH_SIZE : 0;
    for (unsigned i = 0; i < call->body_count; i++) size += call->bodies[i].size;
    return size;
}

static void bodies_send(struct bookie_conn *conn, const struct bookie_call *call) {
    for (unsigned i = 0; i < call->body_count; i++) {
        const struct rt_slice *body = &call->bodies[i];
        if (body->size > conn->entry_size) conn->entry_size = body->size;
        size_t copied = is_batch(call) && body->size <= BOOKIE_SMALL_BYTES ? body->size : 0;
        if (is_batch(call)) {
            uint8_t *room = rt_conn_reserve(&conn->stream, ENTRY_LENGTH_SIZE + copied);
            struct rt_writer w = rt_writer_over(room, ENTRY_LENGTH_SIZE + copied);
            rt_write_be32(&w, (uint32_t)body->size);
            rt_write_bytes(&w, RT_BYTES(body->data, copied));
        }
        if (!copied) rt_conn_send_slice(&conn->stream, *body);
    }
}

void bookie_conn_answer(struct bookie_conn *conn, struct bookie_call *call) {
    const struct proto_bk_response *response = &call->response;
    struct bookie_server *server = conn->server;
    server->stats.responses++;
    if (response->kind == PROTO_BK_ADD && response->form == PROTO_BK_V2) {
        add_v2_send(conn, response);
        return;
    }
    head_send(conn, response, bodies_size(call));
    bodies_send(conn, call);
}

// REQUESTS THAT DO NOT NEED THE CORE

static void space_answer(struct bookie_conn *conn, const struct proto_bk_request *request,
                         struct proto_bk_response *response) {
    struct bookie_server_events *events = conn->server->options.events;
    uint64_t total_bytes = 0, free_bytes = 0;
    if (events) events->space(events, &total_bytes, &free_bytes);
    response->has_total = request->info_mask & 1;
    response->has_free = request->info_mask & 2;
    response->total_bytes = (int64_t)total_bytes;
    response->free_bytes = (int64_t)free_bytes;
}

// This response is the last one in clear text. Responses to requests that are still in progress are
// sent after the handshake.
static void tls_start(struct bookie_conn *conn, const struct proto_bk_response *response) {
    struct rt_tls_context *tls = conn->server->options.tls;
    if (!tls || conn->is_secure) {
        error_send(conn, response, PROTO_BK_BAD_REQUEST);
        return;
    }
    conn->is_secure = true;
    head_send(conn, response, 0);
    rt_conn_start_tls(&conn->stream, tls, NULL);
}

static bool version_fits(const struct proto_bk_request *request) {
    if (request->form == PROTO_BK_V3) return request->version == PROTO_BK_V3;
    return request->version >= 0 && request->version <= PROTO_BK_V2;
}

static bool is_for_core(enum proto_bk_kind kind) {
    switch (kind) {
    case PROTO_BK_ADD:
    case PROTO_BK_READ:
    case PROTO_BK_BATCH_READ:
    case PROTO_BK_WRITE_LAC:
    case PROTO_BK_READ_LAC:
    case PROTO_BK_FORCE_LEDGER:
    case PROTO_BK_LIST_ENTRIES: return true;
    case PROTO_BK_UNKNOWN:
    case PROTO_BK_AUTH:
    case PROTO_BK_BOOKIE_INFO:
    case PROTO_BK_START_TLS:
    case PROTO_BK_KINDS: break;
    }
    return false;
}

// Inlined, it would make each add wait for a load of the request's fields that were just stored.
[[gnu::noinline]] static void answer_here(struct bookie_conn *conn,
                                          const struct proto_bk_request *request, bool fits) {
    struct proto_bk_response response = {.form = request->form,
                                         .kind = request->kind,
                                         .operation = request->operation,
                                         .request_id = request->request_id,
                                         .ledger = request->ledger,
                                         .entry = request->entry};
    bool is_refused = fits && !conn->is_authorized && request->kind != PROTO_BK_START_TLS;
    if (is_refused) bookie_conn_refusal_log(conn);
    if (!fits)
        response.code = PROTO_BK_BAD_VERSION;
    else if (is_refused)
        response.code = PROTO_BK_UNAUTHORIZED;
    else if (request->kind == PROTO_BK_AUTH)
        response.plugin = no_auth_plugin;
    else if (request->kind == PROTO_BK_BOOKIE_INFO)
        space_answer(conn, request, &response);
    else if (request->kind != PROTO_BK_START_TLS)
        response.code = PROTO_BK_BAD_REQUEST;
    conn->server->stats.responses++;
    if (fits && request->kind == PROTO_BK_START_TLS)
        tls_start(conn, &response);
    else
        head_send(conn, &response, 0);
}

bool bookie_conn_answer_alone(struct bookie_conn *conn, const struct proto_bk_request *request) {
    bool fits = version_fits(request);
    if (fits && conn->is_authorized && is_for_core(request->kind)) return false;
    answer_here(conn, request, fits);
    return true;
}
