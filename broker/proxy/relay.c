#include "broker/proxy/relay.h"

#include <assert.h>

#define RATE_NS (60 * RT_NS_PER_S)
// The time that a broker gets to take the last bytes of a client that has left.
#define LAST_BYTES_NS (30 * RT_NS_PER_S)
// The time that a broker gets for its last replies. A producer that misses a receipt resends the
// message, which may then be stored twice.
#define LAST_ANSWERS_NS (500 * RT_NS_PER_MS)

static struct proxy_shard *shard_of(const struct proxy_relay *relay) {
    return relay->link.client->shard;
}

// TIME

// Detects a silent broker; brokers send a PING every 30 s. Silence does not count while the proxy
// does not read from the broker.
static void on_relay_timer(struct rt_timer *timer) {
    struct proxy_relay *relay = rt_container_of(timer, struct proxy_relay, timer);
    uint64_t limit_ns = shard_of(relay)->site->config->read_ms * RT_NS_PER_MS;
    uint64_t now_ns = rt_loop_now(timer->loop);
    if (relay->is_ending) return rt_conn_close(&relay->link.conn, RT_OK);
    if (relay->is_broker_paused) relay->link.heard_ns = now_ns;
    if (now_ns - relay->link.heard_ns < limit_ns)
        return rt_timer_at(timer, relay->link.heard_ns + limit_ns);
    proxy_warn(shard_of(relay), "tunnel closed, the broker is silent peer=%s broker=%s",
               rt_conn_peer(&relay->link.client->conn), rt_conn_peer(&relay->link.conn));
    rt_conn_close(&relay->link.conn, RT_ETIMEDOUT);
}

static void relay_end_within(struct proxy_relay *relay, uint64_t delay_ns) {
    if (relay->is_ending) return;
    relay->is_ending = true;
    rt_timer_after(&relay->timer, delay_ns);
}

// BYTES

static void traffic_count(const struct proxy_relay *relay, size_t size) {
    proxy_count(shard_of(relay), PROXY_READS, 1);
    proxy_count(shard_of(relay), PROXY_BYTES, size);
}

static void on_moved_to_broker(struct rt_splice *splice, size_t size) {
    struct proxy_relay *relay = rt_container_of(splice, struct proxy_relay, to_broker);
    relay->total.at_ns = rt_loop_now(shard_of(relay)->loop);
    if (relay->total.at_ns - relay->recent.at_ns >= RATE_NS) {
        relay->earlier = relay->recent;
        relay->recent = relay->total;
    }
    relay->total.reads++;
    relay->total.bytes += size;
    traffic_count(relay, size);
    if (rt_conn_is_full(splice->to))
        proxy_client_pause(relay->link.client, PROXY_PAUSE_OUTPUT, true);
}

static void on_moved_to_client(struct rt_splice *splice, size_t size) {
    struct proxy_relay *relay = rt_container_of(splice, struct proxy_relay, to_client);
    relay->link.heard_ns = rt_loop_now(shard_of(relay)->loop);
    traffic_count(relay, size);
    if (!rt_conn_is_full(splice->to)) return;
    relay->is_broker_paused = true;
    rt_conn_pause(&relay->link.conn);
}

// Forwards a piece that was read into memory, with the same accounting as one that was spliced.
static void bytes_forward(struct rt_splice *way, const struct rt_frame *piece) {
    for (unsigned i = 0; i < piece->piece_count; i++) rt_conn_pass_slice(way->to, piece->pieces[i]);
    way->moved(way, piece->size);
}

void proxy_relay_from_client(struct proxy_relay *relay, const struct rt_frame *piece) {
    if (relay->is_running) bytes_forward(&relay->to_broker, piece);
}

void proxy_relay_from_broker(struct proxy_relay *relay, const struct rt_frame *piece) {
    bytes_forward(&relay->to_client, piece);
}

void proxy_relay_on_client_drained(struct proxy_relay *relay) {
    if (!relay->is_running || !relay->is_broker_paused) return;
    relay->is_broker_paused = false;
    relay->link.heard_ns = rt_loop_now(shard_of(relay)->loop);
    rt_conn_resume(&relay->link.conn);
}

void proxy_relay_on_broker_drained(struct proxy_relay *relay) {
    proxy_client_pause(relay->link.client, PROXY_PAUSE_OUTPUT, false);
}

// LIFE

void proxy_relay_start(struct proxy_relay *relay) {
    struct proxy_shard *shard = shard_of(relay);
    uint64_t limit_ms = shard->site->config->read_ms;
    assert(relay->link.is_connected && !relay->is_running);
    relay->is_running = true;
    relay->total = relay->recent = relay->earlier =
        (struct proxy_traffic){.at_ns = rt_loop_now(shard->loop)};
    relay->to_broker = (struct rt_splice){&relay->link.conn, &shard->pipe, on_moved_to_broker};
    relay->to_client =
        (struct rt_splice){&relay->link.client->conn, &shard->pipe, on_moved_to_client};
    if (shard->site->config->splices) {
        rt_splice_start(&relay->to_broker, relay->to_client.to);
        rt_splice_start(&relay->to_client, relay->to_broker.to);
    }
    rt_list_push_back(&shard->tunnels, &relay->node);
    rt_gauge_add(&shard->site->metrics.tunnels, 1);
    rt_timer_init(&relay->timer, shard->loop, on_relay_timer, "proxy.relay");
    if (limit_ms) rt_timer_after(&relay->timer, limit_ms * RT_NS_PER_MS);
}

void proxy_relay_on_client_closed(struct proxy_relay *relay) {
    if (!relay->is_running) return;
    rt_conn_finish(&relay->link.conn);
    relay_end_within(relay, LAST_BYTES_NS);
}

void proxy_relay_on_broker_closed(struct proxy_relay *relay) {
    relay->is_running = false;
    rt_timer_cancel(&relay->timer);
    rt_list_remove(&relay->node);
    rt_gauge_add(&shard_of(relay)->site->metrics.tunnels, -1);
    rt_conn_finish(&relay->link.client->conn);
}

void proxy_relay_stop(struct proxy_relay *relay) {
    if (!relay->is_running) return;
    proxy_client_pause(relay->link.client, PROXY_PAUSE_STOP, true);
    relay->is_ending = false;
    relay_end_within(relay, LAST_ANSWERS_NS);
}

// STATISTICS

json_t *proxy_relay_stats(const struct proxy_relay *relay) {
    uint64_t now_ns = rt_loop_now(shard_of(relay)->loop);
    bool is_recent_enough = now_ns - relay->recent.at_ns >= RATE_NS;
    const struct proxy_traffic *since = is_recent_enough ? &relay->recent : &relay->earlier;
    double seconds = (double)(now_ns - since->at_ns + 1) / (double)RT_NS_PER_S;
    return json_pack("{s:f, s:f, s:o, s:o}", "requestRate",
                     (double)(relay->total.reads - since->reads) / seconds, "byteRate",
                     (double)(relay->total.bytes - since->bytes) / seconds, "clientAddress",
                     rt_json_text(rt_bytes_of(rt_conn_peer(&relay->link.client->conn))),
                     "brokerAddress", rt_json_text(rt_bytes_of(rt_conn_peer(&relay->link.conn))));
}
