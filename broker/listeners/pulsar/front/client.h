// The connection of a client, and its links to the shards of its topics
// (broker/types/topic_loop.h). Private to broker/listeners/pulsar/front.
//
// A link is an in-process stream to the server of a shard, which handles it like the connection of
// any client. If the server closes a link, the client's connection is closed, too, and the client
// reconnects. The memory stays valid until all streams have closed.
#ifndef GEMINGA_BROKER_LISTENERS_PULSAR_FRONT_CLIENT_H
#define GEMINGA_BROKER_LISTENERS_PULSAR_FRONT_CLIENT_H

#include "broker/listeners/pulsar/front/front.h"
#include "proto/pulsar/pulsar.h"
#include "runtime/hash.h"

struct front_port {
    struct rt_listener listener;
    struct broker_front *front;
    const char *network;  // the advertised listener of its clients; "": none
};

// The client connections of one loop.
struct front_worker {
    struct broker_front *front;
    struct rt_loop *loop;
    struct rt_list clients;
    struct rt_log_limit log_limit;
    struct rt_task close, empty;  // posted to this loop, and back to the front's loop
    bool is_closing, is_empty;
};

struct broker_front {
    struct rt_loop *loop;
    struct front_port ports[BROKER_PORTS_MAX];
    size_t port_count;
    unsigned shard_count;
    unsigned open;  // number of open ports and workers
    struct rt_task *closed;
    const struct broker_listener *listener;
    unsigned worker_count;
    struct front_worker workers[];
};

// A producer or consumer of a client, with the shard of its topic.
struct front_endpoint {
    uint64_t id, request;
    unsigned shard;
    // has_request: a request that creates or ends it has no answer yet. is_unsubscribing: that
    // request is an UNSUBSCRIBE.
    bool is_consumer, has_request, is_unsubscribing;
    UT_hash_handle hh;     // by id
    UT_hash_handle asked;  // by the id of that request
};

struct front_link {
    struct rt_conn stream;
    struct front_client *client;
    unsigned shard;
    unsigned pings;       // PINGs of this shard that the client has not answered
    uint64_t last_ping;   // number of the latest one, counted over all shards
    uint64_t heard_ns;    // when the shard was last told that the client lives
    unsigned unanswered;  // PINGs to the shard without a PONG
};

struct front_client {
    struct rt_conn stream;
    struct front_worker *worker;
    struct rt_list link;
    // The shard that authenticates the client, and gets commands without a topic.
    unsigned main;
    unsigned streams;  // number of open streams, including the client's own
    unsigned full;     // number of links with full output; if any, the client is not read
    bool has_connect, is_closed;  // it has sent CONNECT; its connection has closed
    bool is_authenticated;        // it has got CONNECTED
    uint64_t pings, pongs;        // number of PINGs from all shards, and of the client's PONGs
    // The number of PINGs to the shards that have no PONG yet, and of PONGs that the client waits
    // for.
    unsigned unanswered, pongs_owed;
    struct rt_timer reading;         // while a PING has no answer: checks whether the client reads
    uint64_t alive_ns;               // what the last check found
    struct rt_buf forwarded_client;  // identity of the authenticated client
                                     // (broker/listeners/pulsar/forwarded_client.h)
    struct broker_connection admission;
    const char *network;  // that of its port
    struct front_endpoint *producers, *consumers, *requests;
    struct front_link *links[];  // by shard; NULL: not connected
};

void front_client_accept(struct front_worker *worker, struct rt_incoming *incoming,
                         const char *network);
void front_worker_maybe_closed(struct front_worker *worker);  // a client has gone

// route.c: front_route returns the shard for a command of the client.
// front_route_track_shard_answer reads the answers of the shards, to learn whether producers and
// consumers were created or have ended.
unsigned front_route(struct front_client *client, enum proto_pulsar_type type,
                     struct rt_bytes body);
void front_route_track_shard_answer(struct front_client *client, enum proto_pulsar_type type,
                                    struct rt_bytes body);
void front_route_forget_all(struct front_client *client);

#endif
