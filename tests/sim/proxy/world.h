// Two proxies between clients and two simple brokers, and a decoy that no proxy may dial.
//
// The brokers answer lookups, and send back every SEND frame and the body of every HTTP request.
// Clients choose a proxy for each connection, as a load balancer would. All ends stop reading now
// and then. The structs belong to the test and survive crashes.
#ifndef GEMINGA_TESTS_SIM_PROXY_WORLD_H
#define GEMINGA_TESTS_SIM_PROXY_WORLD_H

#include "broker/proxy/frames.h"
#include "broker/proxy/proxy.h"
#include "runtime/http/http.h"
#include "runtime/http/http_client.h"
#include "runtime/sim/sim.h"

enum { BROKERS = 2, PROXIES = 2, STREAMS = 4, PULSAR_PORT = 6650 };

struct world;

struct world_broker {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct world *world;
    unsigned index;  // The decoy has the index BROKERS.
    struct rt_listener listener;
    struct rt_http_owner owner;
};

struct world_proxy {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct rt_machine *machine;  // NULL while the proxy is down.
    struct proxy_config config;
    struct proxy *proxy;
    struct rt_task stop, closed;
    bool is_closed;
};

struct world {
    struct rt_sim *sim;
    bool allows_discovery;
    bool brokers_read;  // False: brokers take nothing from tunnels.
    bool clients_read;
    unsigned owner;   // The broker that owns the topic.
    uint64_t window;  // The number of frames that a client sends without an echo.
    struct world_broker brokers[BROKERS + 1];
    struct world_proxy proxies[PROXIES];
    struct rt_sim_program clients;
    // What the clients have achieved.
    uint64_t echoes[STREAMS], uploads, refusals;
};

void world_brokers_add(struct world *world);
void world_clients_add(struct world *world);

// Stops reading a connection for a while, now and then or while `*reads` is false.
struct nap {
    struct rt_timer timer;
    struct rt_conn *conn;
    const bool *reads;
};
void nap_init(struct nap *nap, struct rt_loop *loop, struct rt_conn *conn, const bool *reads);
void nap_consider(struct nap *nap);
// The options of a connection that carries whole frames of Pulsar.
struct rt_stream_options frame_options(void);

#endif
