#include "broker/listeners/pulsar/front/client.h"

#include "broker/listeners/pulsar/forwarded_client.h"
#include "broker/service/connection_limits.h"
#include "runtime/login/login_budget.h"
#include "runtime/stream_life.h"

enum {
    PREFIX_SIZE = 4,
    COMMAND_SIZE = 4,
    OUT_HIGH_BYTES = 2 << 20,
    NAME_SIZE = 256,
    PING_SIZE_MAX = 32
};

// The shortest interval at which a shard is told that the client is alive.
#define HEARD_NS (RT_NS_PER_S / 4)

static rt_err frame_measure(struct rt_conn *stream, struct rt_bytes have, size_t *size) {
    struct rt_reader r = rt_reader_over(have);
    (void)stream;
    uint32_t behind = rt_read_be32(&r);
    *size = rt_reader_failed(&r) ? 0 : PREFIX_SIZE + (size_t)behind;
    return RT_OK;
}

// Returns the command of a frame, without the entry that may follow. Valid during the callback.
static rt_err command_of(const struct rt_frame *frame, struct rt_bytes *command) {
    if (frame->size < PREFIX_SIZE + COMMAND_SIZE) return RT_EPROTO;
    struct rt_reader r = rt_reader_over(rt_frame_bytes(frame, PREFIX_SIZE, COMMAND_SIZE));
    uint32_t size = rt_read_be32(&r);
    if (size > frame->size - PREFIX_SIZE - COMMAND_SIZE) return RT_EPROTO;
    *command = rt_frame_bytes(frame, PREFIX_SIZE + COMMAND_SIZE, size);
    return RT_OK;
}

static void frame_forward(struct rt_conn *to, const struct rt_frame *frame) {
    for (unsigned i = 0; i < frame->piece_count; i++) rt_conn_pass_slice(to, frame->pieces[i]);
}

// BACKPRESSURE. The client is not read while it is being authenticated, or while the output to a
// shard is full.

static void front_client_pause_update(struct front_client *client) {
    bool waits = client->full || (client->has_connect && !client->is_authenticated) ||
                 broker_connection_is_pending(&client->admission);
    if (waits)
        rt_conn_pause(&client->stream);
    else
        rt_conn_resume(&client->stream);
}

static void client_refuse(struct front_client *client, const char *why) {
    const struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_ERROR,
        .error = {UINT64_MAX, PROTO_PULSAR_ERR_NOT_ALLOWED_ERROR, rt_bytes_of(why)}};
    struct rt_buf frame = {0};
    struct rt_writer w = rt_writer_into(&frame);
    proto_pulsar_command_encode(&command, 0, &w);
    rt_conn_send(&client->stream, rt_buf_bytes(&frame));
    rt_conn_finish(&client->stream);
    rt_buf_fini(&frame);
}

// KEEP-ALIVE. Shards send PINGs to check whether the client is alive, and count the PONGs. So once
// the client has answered the last PING, each shard gets one PONG per PING it sent. If the client
// instead sends other commands, or reads output queued before the PING, the shard gets an empty
// frame. While the client is not read it cannot answer, so the gateway answers for it.

static void empty_command_send(struct rt_conn *to, enum proto_pulsar_type type) {
    uint8_t frame[PING_SIZE_MAX];
    struct rt_writer w = rt_writer_over(frame, sizeof(frame));
    proto_pulsar_command_encode(&(struct proto_pulsar_command){.type = type}, 0, &w);
    rt_conn_send(to, RT_BYTES(frame, w.written));
}

static void pongs_send(struct front_link *link) {
    for (; link->pings; link->pings--) empty_command_send(&link->stream, PROTO_PULSAR_PONG);
}

static void pongs_send_all(struct front_client *client) {
    for (unsigned i = 0; i < client->worker->front->shard_count; i++) {
        if (client->links[i]) pongs_send(client->links[i]);
    }
}

static void on_client_pong(struct front_client *client) {
    if (client->pongs < client->pings) client->pongs++;
    for (unsigned i = 0; i < client->worker->front->shard_count; i++) {
        struct front_link *link = client->links[i];
        if (link && link->last_ping <= client->pongs) pongs_send(link);
    }
}

static void ping_send(struct front_link *link) {
    empty_command_send(&link->stream, PROTO_PULSAR_PING);
    link->unanswered++;
    link->client->unanswered++;
}

// While the client's output is full, PINGs of the shards wait in their links.
static bool client_may_owe_pong(const struct front_client *client) {
    return client->pings != client->pongs || rt_conn_is_full(&client->stream);
}

static void on_client_active(struct front_client *client) {
    static const uint8_t empty_frame[PREFIX_SIZE];
    uint64_t now_ns = rt_loop_now(client->worker->loop);
    if (!client_may_owe_pong(client)) return;
    for (unsigned i = 0; i < client->worker->front->shard_count; i++) {
        struct front_link *link = client->links[i];
        if (!link || now_ns - link->heard_ns < HEARD_NS) continue;
        link->heard_ns = now_ns;
        rt_conn_send(&link->stream, RT_BYTES(empty_frame, sizeof(empty_frame)));
    }
}

static void liveness_check_schedule(struct front_client *client) {
    if (!rt_timer_is_armed(&client->reading)) rt_timer_after(&client->reading, HEARD_NS);
}

static void client_liveness_check(struct rt_timer *timer) {
    struct front_client *client = rt_container_of(timer, struct front_client, reading);
    if (!client_may_owe_pong(client)) return;
    uint64_t alive_ns = rt_conn_alive_ns(&client->stream);
    if (alive_ns > client->alive_ns) on_client_active(client);
    client->alive_ns = alive_ns;
    liveness_check_schedule(client);
}

// A PONG tells the client that all its earlier commands were handled. So the shards have to answer
// a PING first.
static void pongs_forward(struct front_client *client) {
    for (; client->pongs_owed && !client->unanswered; client->pongs_owed--)
        empty_command_send(&client->stream, PROTO_PULSAR_PONG);
}

static void on_client_ping(struct front_client *client) {
    client->pongs_owed++;
    for (unsigned i = 0; i < client->worker->front->shard_count; i++) {
        if (client->links[i]) ping_send(client->links[i]);
    }
    pongs_forward(client);
}

static void on_shard_pong(struct front_link *link) {
    if (!link->unanswered) return;
    link->unanswered--;
    link->client->unanswered--;
    pongs_forward(link->client);
}

// CLOSING

static void client_free_if_done(struct front_client *client) {
    struct front_worker *worker = client->worker;
    if (client->streams) return;
    front_route_forget_all(client);
    broker_connection_end(&client->admission);
    rt_buf_fini(&client->forwarded_client);
    rt_list_remove(&client->link);
    rt_free(client);
    front_worker_maybe_closed(worker);
}

static void on_link_closed(struct rt_conn *stream, rt_err why) {
    struct front_link *link = rt_container_of(stream, struct front_link, stream);
    struct front_client *client = link->client;
    (void)why;  // the shard has logged it
    client->links[link->shard] = NULL;
    client->streams--;
    rt_free(link);
    if (!client->is_closed) rt_conn_finish(&client->stream);
    client_free_if_done(client);
}

// Commands that have arrived are still forwarded to the shards, unless the broker is stopping.
static void on_client_closed(struct rt_conn *stream, rt_err why) {
    struct front_client *client = rt_container_of(stream, struct front_client, stream);
    const char *reason = client->is_authenticated ? broker_connection_end_reason(why) : NULL;
    if (reason && rt_log_allows(&client->worker->log_limit, "broker"))
        rt_log_warn("broker", "connection closed peer=%s reason=\"%s\"", rt_conn_peer(stream),
                    reason);
    rt_timer_cancel(&client->reading);
    client->is_closed = true;
    client->streams--;
    for (unsigned i = 0; i < client->worker->front->shard_count; i++) {
        if (!client->links[i]) continue;
        if (client->worker->is_closing)
            rt_conn_close(&client->links[i]->stream, RT_OK);
        else
            rt_conn_finish(&client->links[i]->stream);
    }
    client_free_if_done(client);
}

// FROM A SHARD

// After a refresh of the credentials, the other shards get the new roles.
static void forwarded_client_relay(struct front_link *from, const struct rt_frame *frame) {
    struct front_client *client = from->client;
    rt_buf_clear(&client->forwarded_client);
    rt_buf_append(&client->forwarded_client, rt_frame_bytes(frame, 0, frame->size));
    for (unsigned i = 0; client->is_authenticated && i < client->worker->front->shard_count; i++) {
        struct front_link *link = client->links[i];
        if (link && link != from)
            rt_conn_send(&link->stream, rt_buf_bytes(&client->forwarded_client));
    }
}

// Returns false if the frame names no account.
static bool account_frame_apply(struct front_client *client, const struct rt_frame *frame) {
    struct rt_bytes name;
    if (frame->size < PREFIX_SIZE + COMMAND_SIZE) return false;
    if (!broker_forwarded_account_decode(
            rt_frame_bytes(frame, PREFIX_SIZE, frame->size - PREFIX_SIZE), &name))
        return false;
    struct rt_account *account = rt_account_get(rt_loop_machine(client->worker->loop), name);
    rt_conn_set_account(&client->stream, account);
    rt_account_drop(account);
    return true;
}

static void on_link_frame(struct rt_conn *stream, const struct rt_frame *frame) {
    struct front_link *link = rt_container_of(stream, struct front_link, stream);
    struct front_client *client = link->client;
    enum proto_pulsar_type type = PROTO_PULSAR_CONNECT;
    struct rt_bytes command, body = {0};
    if (client->is_closed) return;
    if (frame->size >= PREFIX_SIZE + COMMAND_SIZE &&
        broker_forwarded_client_matches(rt_frame_bytes(frame, PREFIX_SIZE, COMMAND_SIZE)))
        return forwarded_client_relay(link, frame);
    rt_err err = command_of(frame, &command);
    if (err && account_frame_apply(client, frame)) return;
    if (!err) err = proto_pulsar_command_peek(command, &type, &body);
    if (err) return rt_conn_close(stream, err);
    if (type == PROTO_PULSAR_PONG) return on_shard_pong(link);
    front_route_track_shard_answer(client, type, body);
    frame_forward(&client->stream, frame);
    if (type == PROTO_PULSAR_CONNECTED) {
        client->is_authenticated = true;
        rt_conn_logged_in(&client->stream);
        front_client_pause_update(client);
    }
    if (type != PROTO_PULSAR_PING) return;
    link->pings++;
    link->last_ping = ++client->pings;
    liveness_check_schedule(client);
    if (client->full) pongs_send(link);
}

static void on_link_full(struct rt_conn *stream) {
    struct front_link *link = rt_container_of(stream, struct front_link, stream);
    link->client->full++;
    pongs_send_all(link->client);
    front_client_pause_update(link->client);
}

static void on_link_drained(struct rt_conn *stream) {
    struct front_link *link = rt_container_of(stream, struct front_link, stream);
    link->client->full--;
    front_client_pause_update(link->client);
}

static const struct rt_conn_events link_events = {.name = "broker.link",
                                                  .on_frame = on_link_frame,
                                                  .on_closed = on_link_closed,
                                                  .on_full = on_link_full,
                                                  .on_drained = on_link_drained};

// TO A SHARD

static void client_info_send(const struct front_client *client, struct front_link *link) {
    char certificate[NAME_SIZE];
    struct rt_buf frame = {0};
    size_t size = rt_conn_certified_name(&client->stream, certificate, sizeof(certificate));
    const struct broker_forwarded_client forwarded_client = {
        .peer = rt_bytes_of(rt_conn_peer(&client->stream)),
        .network = rt_bytes_of(client->network),
        .certificate = RT_BYTES(certificate, size)};
    if (client->is_authenticated)
        return rt_conn_send(&link->stream, rt_buf_bytes(&client->forwarded_client));
    broker_forwarded_client_encode(&forwarded_client, &frame);
    rt_conn_send(&link->stream, rt_buf_bytes(&frame));
    rt_buf_fini(&frame);
}

// A link has no time limits, because those of the client's own stream apply.
static struct front_link *link_ensure(struct front_client *client, unsigned shard) {
    static const struct rt_stream_options options = {.framing = RT_FRAMES_MEASURED,
                                                     .measure = frame_measure,
                                                     .frame_size_max = PROTO_PULSAR_FRAME_LIMIT,
                                                     .out_bytes_max = BROKER_CLIENT_OUTPUT_MAX,
                                                     .out_high_bytes = OUT_HIGH_BYTES,
                                                     .frame_timeout_ms = RT_NO_TIMEOUT,
                                                     .stall_timeout_ms = RT_NO_TIMEOUT};
    char address[BROKER_SHARD_ADDRESS_SIZE];
    struct front_link *link = client->links[shard];
    if (link) return link;
    link = client->links[shard] = RT_NEW(struct front_link);
    link->client = client;
    link->shard = shard;
    client->streams++;
    broker_shard_address(shard, address);
    rt_conn_dial(&link->stream, client->worker->loop, address, &link_events, &options);
    client_info_send(client, link);
    return link;
}

static void on_frame(struct rt_conn *stream, const struct rt_frame *frame) {
    struct front_client *client = rt_container_of(stream, struct front_client, stream);
    enum proto_pulsar_type type = PROTO_PULSAR_CONNECT;
    struct rt_bytes command, body = {0};
    rt_err err = command_of(frame, &command);
    if (!err) err = proto_pulsar_command_peek(command, &type, &body);
    if (!err && (type == PROTO_PULSAR_CONNECT) == client->has_connect) err = RT_EPROTO;
    if (err) {
        if (rt_log_allows(&client->worker->log_limit, "broker"))
            rt_log_warn("broker", "connection closed for a command peer=%s err=%s",
                        rt_conn_peer(stream), rt_err_name(err));
        return rt_conn_close(stream, err);
    }
    if (type == PROTO_PULSAR_PONG) return on_client_pong(client);
    on_client_active(client);
    if (type == PROTO_PULSAR_PING) return on_client_ping(client);
    frame_forward(&link_ensure(client, front_route(client, type, body))->stream, frame);
    if (client->has_connect) return;
    client->has_connect = true;
    front_client_pause_update(client);
}

static void on_full(struct rt_conn *stream) {
    struct front_client *client = rt_container_of(stream, struct front_client, stream);
    for (unsigned i = 0; i < client->worker->front->shard_count; i++) {
        if (client->links[i]) rt_conn_pause(&client->links[i]->stream);
    }
    liveness_check_schedule(client);
}

static void on_drained(struct rt_conn *stream) {
    struct front_client *client = rt_container_of(stream, struct front_client, stream);
    for (unsigned i = 0; i < client->worker->front->shard_count; i++) {
        if (client->links[i]) rt_conn_resume(&client->links[i]->stream);
    }
}

static void on_admission_decided(struct broker_connection *admission) {
    struct front_client *client = rt_container_of(admission, struct front_client, admission);
    if (admission->refusal) return client_refuse(client, admission->refusal);
    front_client_pause_update(client);
}

static void on_client_dismissed(struct broker_connection *admission) {
    rt_conn_finish(&rt_container_of(admission, struct front_client, admission)->stream);
}

// Called when the client's address is known. Counts the connection against the limits.
static void on_peer_address_known(struct rt_conn *stream) {
    struct front_client *client = rt_container_of(stream, struct front_client, stream);
    const struct front_worker *worker = client->worker;
    client->admission.decided = on_admission_decided;
    client->admission.dismissed = on_client_dismissed;
    (void)broker_connection_admit(&client->admission, worker->front->listener, worker->loop,
                                  rt_conn_peer(stream));
    on_admission_decided(&client->admission);  // pauses the client if the verdict is pending
}

static const struct rt_conn_events client_events = {.name = "pulsar",
                                                    .on_frame = on_frame,
                                                    .on_closed = on_client_closed,
                                                    .on_full = on_full,
                                                    .on_drained = on_drained,
                                                    .on_peer = on_peer_address_known};

void front_client_accept(struct front_worker *worker, struct rt_incoming *incoming,
                         const char *network) {
    const struct rt_stream_options options = {
        .framing = RT_FRAMES_MEASURED,
        .measure = frame_measure,
        .frame_size_max =
            PREFIX_SIZE + broker_client_frame_size_max(worker->front->listener->service->config),
        .out_bytes_max = BROKER_CLIENT_OUTPUT_MAX,
        .out_high_bytes = OUT_HIGH_BYTES};
    unsigned shard_count = worker->front->shard_count;
    struct front_client *client =
        rt_alloc_zero(1, sizeof(*client) + shard_count * sizeof(client->links[0]));
    client->worker = worker;
    client->main = rt_loop_index(worker->loop) % shard_count;
    client->network = network;
    client->streams = 1;
    rt_list_push_back(&worker->clients, &client->link);
    rt_timer_init(&client->reading, worker->loop, client_liveness_check, "broker.front_reading");
    rt_conn_accept(&client->stream, worker->loop, incoming, &client_events, &options);
    rt_conn_await_login(&client->stream);
    if (!rt_conn_awaits_peer(&client->stream)) on_peer_address_known(&client->stream);
}
