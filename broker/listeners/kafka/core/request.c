#include "broker/listeners/kafka/core/request.h"

#include <assert.h>

#include "broker/listeners/kafka/core/memory.h"
#include "proto/kafka/session.h"

enum { ENCODED_KEPT_BYTES_MAX = 1 << 20, TEXT_COPIES = 4 };

// One piece of a response's records field. The pieces form a ring, and the field points to the last
// one.
struct kafka_output {
    struct kafka_output *next, *next_of_request;
    struct rt_slice slice;  // without a slab, its bytes are in the request's arena
};

void kafka_records_append_slice(struct kafka_request *request, struct proto_kafka_records *records,
                                struct rt_slice slice) {
    if (!slice.size) return;
    struct kafka_output *last = records->outside;
    struct kafka_output *output = rt_arena_alloc(&request->arena, sizeof(*output));
    *output = (struct kafka_output){.next = last ? last->next : output,
                                    .next_of_request = request->outputs,
                                    .slice = rt_slice_hold(slice)};
    if (last) last->next = output;
    records->outside = request->outputs = output;
    records->outside_size += slice.size;
}

void kafka_records_append(struct kafka_request *request, struct proto_kafka_records *records,
                          struct rt_bytes bytes) {
    kafka_records_append_slice(request, records,
                               rt_slice_static(rt_arena_copy(&request->arena, bytes)));
}

// RESPONSES

static void output_slices_send(struct rt_conn *stream, const struct kafka_output *last) {
    const struct kafka_output *output = last;
    do {
        output = output->next;
        if (output->slice.slab)
            rt_conn_send_slice(stream, output->slice);
        else
            rt_conn_send(stream, rt_slice_bytes(output->slice));
    } while (output != last);
}

static void response_send(const struct kafka_request *request) {
    struct rt_conn *stream = &request->conn->net.stream;
    struct rt_reader gaps = rt_reader_over(request->gaps);
    size_t sent = 0;
    while (rt_reader_left(&gaps)) {
        struct proto_kafka_gap gap = {0};
        rt_read_into(&gaps, &gap, sizeof(gap));
        assert(gap.outside);
        rt_conn_send(stream, RT_BYTES(request->encoded.data + sent, gap.offset - sent));
        output_slices_send(stream, gap.outside);
        sent = gap.offset;
    }
    rt_conn_send(stream, rt_bytes_skip(request->encoded, sent));
}

// Sends the responses that no unanswered request precedes.
static void request_end(struct kafka_request *request) {
    struct kafka_conn *conn = request->conn;
    assert(!request->is_ended && rt_loop_is_current(request->server->loop));
    request->is_ended = true;
    broker_net_conn_touch(&conn->net);
    rt_list_each_safe (node, &conn->running) {
        const struct kafka_request *oldest = rt_container_of(node, struct kafka_request, link);
        if (!oldest->is_ended) break;
        if (oldest->encoded.size && !conn->is_closed && conn->endpoint) response_send(oldest);
        rt_list_remove(node);
        rt_list_push_back(&conn->answered, node);
    }
    kafka_conn_advance_later(conn);
}

void kafka_request_answer(struct kafka_request *request) {
    struct kafka_server *server = request->server;
    rt_buf_clear(&server->encoded);
    rt_buf_clear(&server->gaps);
    proto_kafka_response_encode(request->handler->api, &request->header, request->response,
                                &server->encoded, &server->gaps);
    request->encoded = rt_buf_bytes(&server->encoded);
    request->gaps = rt_buf_bytes(&server->gaps);
    if (request->conn->running.next != &request->link || !request->conn->endpoint) {
        request->encoded = rt_arena_copy(&request->arena, request->encoded);
        request->gaps = rt_arena_copy(&request->arena, request->gaps);
    }
    if (request->arena.used_bytes > request->memory.charge.bytes)
        kafka_request_charge_memory(request);
    request_end(request);
    if (server->encoded.capacity > ENCODED_KEPT_BYTES_MAX) rt_buf_fini(&server->encoded);
}

void kafka_request_end_silently(struct kafka_request *request) {
    request_end(request);
}

void kafka_request_disconnect(struct kafka_request *request, const char *why) {
    kafka_conn_close(request->conn, why);
    request_end(request);
}

// BEGINNING AND END

static bool has_version(const struct kafka_handler *handler, int16_t version) {
    return version >= handler->version_min && version <= handler->version_max;
}

static void conn_refuse_frame(struct kafka_conn *conn, const struct proto_kafka_header *header,
                              const char *fault) {
    struct rt_why why;
    rt_why_write(&why, "a request with API key %d and version %d %s", header->api_key,
                 header->api_version, fault);
    broker_listener_count(conn->server->listener, KAFKA_STATISTIC_INVALID_REQUESTS, 1);
    kafka_conn_close(conn, why.text);
}

// ApiVersions is answered in any version, so that the client learns which one to use.
static const struct kafka_handler *handler_find(const struct kafka_server *server,
                                                const struct proto_kafka_header *header) {
    if (header->api_key < 0 || header->api_key >= KAFKA_API_KEYS) return NULL;
    const struct kafka_handler *handler = server->handlers[header->api_key];
    if (!handler || handler->api == &proto_kafka_api_versions_api) return handler;
    return has_version(handler, header->api_version) ? handler : NULL;
}

struct kafka_request *kafka_request_new(struct kafka_conn *conn, struct rt_slice frame) {
    struct proto_kafka_header header = {0};
    rt_err err = proto_kafka_header_decode(rt_slice_bytes(frame), &header);
    const struct kafka_handler *handler = err ? NULL : handler_find(conn->server, &header);
    if (!handler) {
        conn_refuse_frame(conn, &header, err ? "is malformed" : "is not supported");
        rt_slice_drop(&frame);
        return NULL;
    }
    struct kafka_request *request = rt_alloc(sizeof(*request));
    *request = (struct kafka_request){.conn = conn,
                                      .server = conn->server,
                                      .header = header,
                                      .frame = frame,
                                      .handler = handler,
                                      .frame_size = frame.size};
    rt_list_init(&request->memory.link);
    conn->request_count++;
    conn->request_bytes += frame.size;
    return request;
}

static bool conn_is_logged_in(const struct kafka_conn *conn) {
    return conn->principal.is_known &&
           (!conn->login_end_ns || rt_loop_now(conn->server->loop) < conn->login_end_ns);
}

// Decodes the request's body. On failure, ends the request and returns false.
static bool body_decode(struct kafka_request *request, struct proto_kafka_counts *counts) {
    const struct kafka_handler *handler = request->handler;
    void *body = NULL;
    if (!has_version(handler, request->header.api_version)) return true;
    rt_err err = proto_kafka_request_decode(handler->api, rt_slice_bytes(request->frame),
                                            &request->arena, &body, counts);
    request->body = body;
    if (!err) return true;
    conn_refuse_frame(request->conn, &request->header,
                      err == RT_ETOOBIG ? "has too many items" : "is malformed");
    request_end(request);
    return false;
}

static void request_handle(struct kafka_request *request) {
    request->is_handled = true;
    request->response = proto_kafka_new(&request->arena, request->handler->api->response, 1);
    request->handler->handle(request);
}

static void on_memory_granted(struct kafka_request *request) {
    if (request->conn->is_closed || request->server->is_stopping)
        return kafka_request_disconnect(request, NULL);
    kafka_conn_advance_later(request->conn);
    if (body_decode(request, NULL)) request_handle(request);
}

// A request that waits for memory keeps only its frame.
void kafka_request_start(struct kafka_request *request) {
    struct proto_kafka_counts counts = {0};
    rt_list_push_back(&request->conn->running, &request->link);
    broker_listener_count(request->server->listener, KAFKA_STATISTIC_REQUESTS, 1);
    if (!request->handler->precedes_login && !conn_is_logged_in(request->conn))
        return kafka_request_disconnect(request, "the client has to log in with SASL first");
    if (!body_decode(request, &counts)) return;
    size_t bytes = kafka_request_estimate(request, counts.names, counts.items) +
                   TEXT_COPIES * counts.text_bytes;
    if (kafka_request_reserve(request, bytes, on_memory_granted)) return request_handle(request);
    rt_arena_fini(&request->arena);
    if (!request->is_ended) kafka_request_charge_memory(request);
}

void kafka_request_release_frame(struct kafka_request *request) {
    rt_slice_drop(&request->frame);
    kafka_request_charge_memory(request);
}

void kafka_request_free(struct kafka_request *request) {
    for (struct kafka_output *output = request->outputs; output; output = output->next_of_request)
        rt_slice_drop(&output->slice);
    request->conn->request_count--;
    request->conn->request_bytes -= request->frame_size;
    kafka_request_release_memory(request);
    rt_slice_drop(&request->frame);
    rt_arena_fini(&request->arena);
    rt_free(request);
}
