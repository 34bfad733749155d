// The connection of a client, with its producers and consumers. Private to broker/listeners/pulsar.
//
// The memory of a connection stays valid until all operations that it started have ended, such as
// loading topics and appending entries. If the connection has closed by then, their results are
// dropped.
#ifndef GEMINGA_BROKER_LISTENERS_PULSAR_CONN_H
#define GEMINGA_BROKER_LISTENERS_PULSAR_CONN_H

#include "broker/config/config.h"
#include "broker/listeners/pulsar/access.h"
#include "broker/listeners/pulsar/send_latency.h"
#include "broker/listeners/pulsar/server.h"
#include "broker/service/attach/attach.h"
#include "broker/service/tenants/connections.h"
#include "broker/types/pulsar_codes.h"
#include "runtime/accounts/fair_queue.h"
#include "runtime/hash.h"
#include "runtime/stream.h"

struct broker_port {
    struct rt_listener listener;
    struct broker_server *server;
    const char *network;  // the advertised listener of its clients; "": none
};

// The messages that are being appended for the connections of one account.
struct conn_load {
    UT_hash_handle hh;
    struct rt_account *account;  // held
    size_t pending_bytes;
    unsigned pending, conns;
};

struct broker_server {
    struct rt_loop *loop;
    const struct broker_listener *listener;
    struct broker_service *service;
    const struct broker_config *config;
    uint64_t keep_alive_ms;
    struct broker_port ports[BROKER_PORTS_MAX];
    size_t port_count;
    unsigned listening;  // number of open ports
    struct rt_stream_options streams;
    struct rt_list conns;
    unsigned conn_count;
    struct conn_load *loads;   // uthash by account
    struct rt_fair_queue jobs;  // by namespace (topic_jobs.h)
    struct rt_timer jobs_timer;
    uint64_t accepted;  // number of connections so far
    struct rt_log_limit log_limit;
    struct send_latency latency;
    // is_shard: connections come from a gateway (broker/listeners/pulsar/front).
    bool is_shard, exposes_entry_metadata;
    struct rt_task *closed;
};

enum conn_state { CONN_NEW, CONN_READY, CONN_OVER };

struct broker_conn {
    struct rt_conn stream;
    struct broker_server *server;
    struct rt_list link;
    enum conn_state state;
    int32_t version;                     // protocol version: the lower one of client and broker
    uint64_t serial;                     // the number of this connection, from 1 on
    bool uses_coordinator;               // the client has connected to a transaction coordinator
    struct broker_connection admission;  // unless a front has counted it
    // The client asked for broker entry metadata, and the broker exposes it.
    bool takes_entry_metadata;
    // The client is a replicator that expects receipts with the entries' positions in the source
    // topic (supports_repl_dedup_by_lid_and_eid).
    bool expects_sources;
    char client[64];                  // name and version of the client library
    struct conn_producer *producers;  // uthash by id
    struct conn_consumer *consumers;
    unsigned attached;     // number of entries in these two tables
    uint64_t last_served;  // id of the consumer that got the last message
    uint64_t waits_first;  // id of the first one whose entries had to wait for the full output
    bool has_waiting;      // there is one
    struct service_window *window;  // of its consumers; NULL: it never had one
    struct conn_watch *watches;
    struct conn_layout *layouts;  // uthash by the id of the session
    struct conn_fetch *fetches;   // uthash by id
    struct rt_list requests;      // struct conn_request
    unsigned holds;               // operations under way; at 0 the connection is freed
    size_t pending_bytes;         // size of the messages being appended, and their number:
    unsigned pending;
    struct conn_load *load;  // of its account; NULL: it has not logged in
    unsigned loads;          // topics being loaded for its producers and consumers
    bool is_paused;          // it is not read
    struct rt_arena arena;   // of the current command
    struct broker_principal principal;
    struct broker_tenant_uses tenants;
    void (*logged_in)(struct broker_conn *conn);
    // The common name of the client's certificate if a gateway has forwarded it, otherwise NULL.
    char *certificate;
    char *network;  // the advertised listener of the port that the client came in on; NULL: none
    uint64_t turn_began_ns;  // when its first command of this turn began
    unsigned untimed;        // commands since the clock was read
    struct rt_buf out;
    struct rt_timer keep_alive, paused_ping;
    bool awaits_data;    // a PING was sent, and nothing was received since
    bool is_silent;      // closed because it did not answer a PING
    bool is_introduced;  // forwarded by a front: the client's identity has arrived
    struct rt_timer probe, throttle;
    unsigned pings, probes;  // PINGs without a PONG; rounds of the current probe
    bool has_received;       // something was received in this round of the probe
    void (*client_lives)(struct broker_conn *conn);  // called if the probe finds that
};

// A request that is given up when its connection closes.
struct conn_request {
    struct rt_list link;
    void (*end)(struct conn_request *request);  // removes `link`, and drops the connection
};

// conn.c. Adds the request, and keeps the connection in memory for it.
void broker_conn_request_add(struct broker_conn *conn, struct conn_request *request,
                             void (*end)(struct conn_request *request));
// Returns the code for an error of broker_resolve_name. A name that is only too long gets
// NotAllowedError, because C++ clients repeat the request after InvalidTopicName until it times
// out.
static inline enum proto_pulsar_server_error conn_name_error(rt_err err) {
    return err == RT_ETOOBIG ? PROTO_PULSAR_ERR_NOT_ALLOWED_ERROR
                             : PROTO_PULSAR_ERR_INVALID_TOPIC_NAME;
}
struct broker_conn *broker_conn_new(struct broker_server *server);
void broker_conn_send(struct broker_conn *conn, const struct proto_pulsar_command *command);
// Frees the memory of a large command that was handled.
void broker_conn_arena_shrink(struct broker_conn *conn);
void broker_conn_success(struct broker_conn *conn, uint64_t request);
void broker_conn_error(struct broker_conn *conn, uint64_t request,
                       enum proto_pulsar_server_error error, const char *message);
// Returns the connection's data for a request to attach a producer or consumer.
struct service_attachment broker_conn_attachment(struct broker_conn *conn, uint64_t id,
                                                 void *context);
void broker_conn_hold(struct broker_conn *conn);
void broker_conn_drop(struct broker_conn *conn);  // may free it
void broker_conn_refuse(struct broker_conn *conn, uint64_t request,
                        const struct broker_refusal *refusal);
// The client has logged in: charges the connection to the account of its principal.
// `is_first`: no server of another loop has this client yet.
void broker_conn_logged_in(struct broker_conn *conn, bool is_first);
// Counts a message that is being appended. A connection with too many of them is not read.
void broker_conn_charge(struct broker_conn *conn, size_t bytes);
void broker_conn_release(struct broker_conn *conn, size_t bytes);
// Changes the number of topics that are being loaded for the connection. With too many it is not
// read.
void broker_conn_count_loads(struct broker_conn *conn, int more);
// Reads the client again, or stops reading it, depending on its limits.
void broker_conn_pause_update(struct broker_conn *conn);
// Stops reading the client for `wait_ns`.
void broker_conn_throttle(struct broker_conn *conn, uint64_t wait_ns);
// Frees a server that is closing once nothing uses it any more.
void broker_server_free_if_closed(struct broker_server *server);

// keep_alive.c
enum { CONN_PAUSED_PING_MS = 2000 };  // interval of PINGs while the connection is not read
void broker_conn_keep_alive(struct broker_conn *conn);
void broker_conn_keep_alive_end(struct broker_conn *conn);
// Checks whether the client is alive. Then calls `client_lives`, or closes the connection.
void broker_conn_probe(struct broker_conn *conn);

#endif
