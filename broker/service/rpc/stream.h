// An ordered stream of bytes in both directions, carried in fragments by calls (remote.h). The
// client has at most one SEND and one POLL in flight. A SEND brings a fragment to the server, which
// answers at once. A POLL waits at the server for a fragment, or gets an empty answer after 2 s.
//
// The calls of each verb are numbered from 0. A call that fails, comes twice or is left out ends
// the stream, as does a client that has not polled for 5 s. The protocol then opens a new stream
// and repeats what was not confirmed. It also defines the header of a call, and opens the stream.
//
// Loop: that of the calls.
#ifndef GEMINGA_BROKER_SERVICE_RPC_STREAM_H
#define GEMINGA_BROKER_SERVICE_RPC_STREAM_H

#include "broker/service/rpc/remote.h"
#include "runtime/hash.h"

enum broker_stream_verb { BROKER_STREAM_SEND, BROKER_STREAM_POLL, BROKER_STREAM_VERBS };

struct broker_stream_call {
    enum broker_stream_verb verb;
    uint64_t sequence;
    struct rt_bytes fragment;
};

enum {
    BROKER_STREAM_FRAGMENT_MAX = 1 << 20,
    BROKER_STREAM_SERVERS_MAX = 16384,  // in one table
};

// A fragment has to fit into a frame of Pulsar's protocol, which maxMessageSize limits.
static inline uint32_t broker_stream_fragment_max(const struct broker_service *service) {
    size_t size = broker_service_message_size_max(service);
    return size < BROKER_STREAM_FRAGMENT_MAX ? (uint32_t)size : BROKER_STREAM_FRAGMENT_MAX;
}

// THE CLIENT

struct broker_stream_client;

struct broker_stream_client_ops {
    // Sets the handler, the destination and the bytes of `call`, and starts it. The bytes of a SEND
    // end with the next fragment.
    void (*start)(struct broker_stream_client *client, enum broker_stream_verb verb,
                  uint64_t sequence, struct broker_remote_call *call);
    void (*abandon)(struct broker_stream_client *client, struct broker_remote_call *call);
    bool (*has_output)(struct broker_stream_client *client);
    // The fragment may be empty. Returns false after stopping the client.
    bool (*receive)(struct broker_stream_client *client, struct rt_bytes fragment);
    void (*fail)(struct broker_stream_client *client, const char *why);  // has to stop the client
};

struct broker_stream_client {
    bool is_sending;  // a SEND is in flight

    const struct broker_stream_client_ops *ops;  // private from here
    struct rt_loop *loop;
    struct broker_remote_call calls[BROKER_STREAM_VERBS];
    uint64_t sequences[BROKER_STREAM_VERBS];
    struct rt_flush flush;
};

// Polling begins when the first SEND, which opens the stream, is answered.
void broker_stream_client_init(struct broker_stream_client *client, struct rt_loop *loop,
                               const struct broker_stream_client_ops *ops);
// For a stream that another call has opened: polls at once. `place` is that call's `found`.
void broker_stream_client_on_opened(struct broker_stream_client *client,
                                    enum broker_machine_place place);
// No callback follows. The struct may be freed, or carry a new stream.
void broker_stream_client_stop(struct broker_stream_client *client);

// Called when there is new output. It is sent at the end of the turn, or after the SEND in flight.
static inline void broker_stream_client_wake(struct broker_stream_client *client) {
    if (!client->is_sending) rt_flush_later(client->loop, &client->flush);
}

// THE SERVER

struct broker_stream_server;

struct broker_stream_server_ops {
    // Returns false if the fragment is invalid.
    bool (*receive)(struct broker_stream_server *server, struct rt_bytes fragment);
    // Runs at the end of each turn with a wake or a POLL. Returns whether there is output.
    bool (*flush)(struct broker_stream_server *server);
    // Answers the POLL with the next fragment, which may be empty.
    void (*answer)(struct broker_stream_server *server, struct broker_remote_request *poll);
    // Called when the client has fallen silent or broken the protocol. Has to close the server.
    void (*fail)(struct broker_stream_server *server, bool is_silent);
};

struct broker_stream_server {  // private but for `id`
    uint64_t id;
    UT_hash_handle hh;
    const struct broker_stream_server_ops *ops;
    uint64_t sequences[BROKER_STREAM_VERBS];
    struct broker_remote_request *poll;  // NULL: none waits
    bool is_poll_due;                    // it is answered even without output
    struct rt_flush flush;
    struct rt_timer timer;
};

// A table is a pointer that is NULL at first, and then points to one of its servers.
struct broker_stream_server *broker_stream_server_find(struct broker_stream_server *table,
                                                       uint64_t id);
bool broker_stream_servers_are_full(const struct broker_stream_server *table);
void broker_stream_server_open(struct broker_stream_server **table,
                               struct broker_stream_server *server, uint64_t id,
                               struct rt_loop *loop, const struct broker_stream_server_ops *ops);
// Answers the request, at once or later.
void broker_stream_server_serve(struct broker_stream_server *server,
                                struct broker_remote_request *request,
                                const struct broker_stream_call *call);
// Closes the server, and refuses the waiting POLL with `why`. Pass NULL if the machine is stopping;
// the machine then refuses the POLL.
void broker_stream_server_close(struct broker_stream_server **table,
                                struct broker_stream_server *server, const char *why);
// Refuses a call that belongs to no stream.
void broker_stream_refuse(struct broker_remote_request *request, const char *why);

// Called when there is new output. It is sent at the end of the turn, or with the next POLL.
static inline void broker_stream_server_wake(struct broker_stream_server *server) {
    rt_flush_later(server->timer.loop, &server->flush);
}

#endif
