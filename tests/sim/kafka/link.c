#include "tests/sim/kafka/link.h"

#include <assert.h>
#include <stdio.h>

#include "proto/kafka/produce.h"
#include "runtime/mem.h"
#include "runtime/stream.h"

struct sim_kafka_socket {
    struct rt_conn conn;
    struct rt_timer timer;
    struct sim_kafka_link *link;  // NULL: it was dropped
    int32_t sent, received;       // correlation ids
    struct pending {
        const struct proto_kafka_api *api;
        struct proto_kafka_header header;
    } pending[SIM_KAFKA_PENDING_MAX];
};

static void timer_restart(struct sim_kafka_socket *self) {
    rt_timer_cancel(&self->timer);
    if (self->sent > self->received)
        rt_timer_after(&self->timer, self->link->timeout_ms * RT_NS_PER_MS);
}

static void on_timeout(struct rt_timer *timer) {
    rt_conn_close(&rt_container_of(timer, struct sim_kafka_socket, timer)->conn, RT_ETIMEDOUT);
}

static void on_frame(struct rt_conn *conn, const struct rt_frame *frame) {
    struct sim_kafka_socket *self = rt_container_of(conn, struct sim_kafka_socket, conn);
    struct sim_kafka_link *link = self->link;
    if (!link) return;
    if (self->received == self->sent) rt_panic("%s sends a response without a request", link->host);
    const struct pending *pending = &self->pending[self->received++ % SIM_KAFKA_PENDING_MAX];
    struct rt_bytes bytes = rt_arena_copy(link->arena, rt_frame_bytes(frame, 0, frame->size));
    void *response = NULL;
    if (proto_kafka_response_decode(pending->api, &pending->header, bytes, link->arena, &response))
        rt_panic("the response to %s is malformed or out of order", pending->api->name);
    timer_restart(self);
    link->answered(link, response);
}

static void on_closed(struct rt_conn *conn, rt_err why) {
    struct sim_kafka_socket *self = rt_container_of(conn, struct sim_kafka_socket, conn);
    struct sim_kafka_link *link = self->link;
    rt_timer_cancel(&self->timer);
    rt_free(self);
    if (!link) return;
    link->socket = NULL;
    link->lost(link, why);
}

void sim_kafka_link_drop(struct sim_kafka_link *link) {
    if (!link->socket) return;
    link->socket->link = NULL;
    rt_conn_close(&link->socket->conn, RT_OK);
    link->socket = NULL;
}

void sim_kafka_link_dial(struct sim_kafka_link *link, const char *host) {
    static const struct rt_conn_events events = {
        .name = "test.kafka", .on_frame = on_frame, .on_closed = on_closed};
    static const struct rt_stream_options options = {.frame_size_max = 64 << 20,
                                                     .open_timeout_ms = 2000};
    if (link->socket && strcmp(link->host, host) == 0) return;
    sim_kafka_link_drop(link);
    char url[2 * SIM_KAFKA_HOST_SIZE];
    snprintf(link->host, sizeof(link->host), "%s", host);
    snprintf(url, sizeof(url), "tcp://%s:9092", link->host);
    link->socket = RT_NEW(struct sim_kafka_socket);
    link->socket->link = link;
    rt_timer_init(&link->socket->timer, link->loop, on_timeout, "test.kafka");
    rt_conn_dial(&link->socket->conn, link->loop, url, &events, &options);
}

unsigned sim_kafka_link_pending(const struct sim_kafka_link *link) {
    return link->socket ? (unsigned)(link->socket->sent - link->socket->received) : 0;
}

static bool is_answered(const struct proto_kafka_api *api, const void *request) {
    return api != &proto_kafka_produce_api ||
           ((const struct proto_kafka_produce_request *)request)->acks != 0;
}

void sim_kafka_link_send(struct sim_kafka_link *link, const struct proto_kafka_api *api,
                         int version, const void *request) {
    struct sim_kafka_socket *self = link->socket;
    assert(self && sim_kafka_link_pending(link) < SIM_KAFKA_PENDING_MAX);
    const struct proto_kafka_header header = {.api_version = (int16_t)version,
                                              .correlation_id =
                                                  is_answered(api, request) ? self->sent : -1,
                                              .client_id = RT_BYTES_LITERAL("simulated")};
    struct rt_buf frame = {0};
    proto_kafka_request_encode(api, &header, request, &frame);
    rt_conn_send(&self->conn, rt_buf_bytes(&frame));
    rt_buf_fini(&frame);
    if (header.correlation_id < 0) return;
    self->pending[self->sent++ % SIM_KAFKA_PENDING_MAX] = (struct pending){api, header};
    if (sim_kafka_link_pending(link) == 1) timer_restart(self);
}
