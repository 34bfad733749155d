// PINGs: regular ones that keep the connection alive, and probes that find out whether the client
// is alive now.
#include "broker/listeners/pulsar/commands.h"
#include "broker/listeners/pulsar/role_share.h"
#include "runtime/stream_life.h"

// PROBE_MS: connectionLivenessCheckTimeoutMillis. PROBES_MAX: rounds in which a client may send
// other commands instead of a PONG.
enum { PROBE_MS = 5000, PROBES_MAX = 3 };

static void ping(struct broker_conn *conn) {
    conn->pings++;
    broker_conn_send(conn, &(struct proto_pulsar_command){.type = PROTO_PULSAR_PING});
}

// Whether the client has read some of the output in front of a PING within this time.
static bool has_read_within(struct broker_conn *conn, uint64_t ms) {
    uint64_t alive_ns = rt_conn_alive_ns(&conn->stream);
    return alive_ns && alive_ns + ms * RT_NS_PER_MS > rt_loop_now(conn->server->loop);
}

static void silent_conn_close(struct broker_conn *conn) {
    conn->is_silent = true;
    rt_conn_close(&conn->stream, RT_ETIMEDOUT);
}

// Client and broker send PINGs regularly. If the client neither sends nor reads for a whole
// interval after a PING, the connection is closed.
static void on_keep_alive_timer(struct rt_timer *timer) {
    struct broker_conn *conn = rt_container_of(timer, struct broker_conn, keep_alive);
    if (conn->awaits_data && !conn->is_paused &&
        !has_read_within(conn, conn->server->keep_alive_ms))
        return silent_conn_close(conn);
    conn->awaits_data = true;
    if (conn->state == CONN_READY) ping(conn);
    // Resumes blocked consumers, since nothing wakes them when other consumers of the role free
    // memory.
    if (broker_principal_was_blocked(&conn->principal)) conn_consumers_resume(conn);
    rt_timer_after(timer, conn->server->keep_alive_ms * RT_NS_PER_MS);
}

// PINGs Geminga's own client while its connection is not read. Its PINGs get no answer then, and
// without another sign of life it would reconnect and send all its pending messages again. Other
// client libraries get only the PINGs that Pulsar would send.
static void on_paused_conn_ping_timer(struct rt_timer *timer) {
    struct broker_conn *conn = rt_container_of(timer, struct broker_conn, paused_ping);
    if (!conn->is_paused) return;
    rt_timer_after(timer, CONN_PAUSED_PING_MS * RT_NS_PER_MS);
    bool is_own = rt_bytes_starts_with(rt_bytes_of(conn->client), RT_BYTES_LITERAL("Geminga"));
    if (is_own && conn->state == CONN_READY && !rt_conn_is_full(&conn->stream)) ping(conn);
}

// Ends a round of the probe. Only a PONG to the last PING proves that the client is alive, because
// other data may have been sent before it died. Such data extends the probe, and so does reading. A
// connection that is not read cannot deliver a PONG, and counts as alive.
static void on_liveness_probe_timer(struct rt_timer *timer) {
    struct broker_conn *conn = rt_container_of(timer, struct broker_conn, probe);
    bool has_received = conn->has_received || has_read_within(conn, PROBE_MS);
    conn->has_received = false;
    if (conn->is_paused || (has_received && ++conn->probes == PROBES_MAX))
        conn->client_lives(conn);
    else if (has_received)
        rt_timer_after(timer, PROBE_MS * RT_NS_PER_MS);
    else
        silent_conn_close(conn);
}

void broker_conn_probe(struct broker_conn *conn) {
    if (rt_timer_is_armed(&conn->probe)) return;
    ping(conn);
    conn->has_received = false;
    conn->probes = 0;
    rt_timer_after(&conn->probe, PROBE_MS * RT_NS_PER_MS);
}

rt_err on_pong(struct broker_conn *conn, struct proto_pulsar_command *command) {
    (void)command;
    if (conn->pings) conn->pings--;
    if (conn->pings || !rt_timer_is_armed(&conn->probe)) return RT_OK;
    rt_timer_cancel(&conn->probe);
    conn->client_lives(conn);
    return RT_OK;
}

void broker_conn_keep_alive(struct broker_conn *conn) {
    struct broker_server *server = conn->server;
    rt_timer_init(&conn->keep_alive, server->loop, on_keep_alive_timer, "broker.keep_alive");
    rt_timer_after(&conn->keep_alive, server->keep_alive_ms * RT_NS_PER_MS);
    rt_timer_init(&conn->paused_ping, server->loop, on_paused_conn_ping_timer,
                  "broker.paused_ping");
    rt_timer_init(&conn->probe, server->loop, on_liveness_probe_timer, "broker.probe");
}

void broker_conn_keep_alive_end(struct broker_conn *conn) {
    rt_timer_cancel(&conn->keep_alive);
    rt_timer_cancel(&conn->paused_ping);
    rt_timer_cancel(&conn->probe);
}
