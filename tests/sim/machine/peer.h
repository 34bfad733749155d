// A small program for the simulator's own tests: it listens, dials, sends frames and records
// events. The struct belongs to the test and survives crashes of the node.
#ifndef GEMINGA_TESTS_SIM_MACHINE_PEER_H
#define GEMINGA_TESTS_SIM_MACHINE_PEER_H

#include "runtime/sim/sim.h"
#include "runtime/stream.h"

struct peer {
    struct rt_sim_program program;
    struct rt_sim *sim;
    struct rt_sim_node *node;

    // Options. Set them before the node starts.
    const char *listen;      // address, or NULL
    const char *dial;        // address, or NULL
    bool echoes;             // sends each received frame back
    bool deaf;               // accepts connections, but never reads from them
    bool redials;            // dials again 10 ms after its connection was closed
    bool refuses;            // refuses incoming connections
    size_t frame_size;       // of the frames that it sends; 0: 64
    unsigned burst;          // number of frames to send when its connection opens
    uint64_t ping_every_ns;  // interval between frames while it is connected; 0: sends none
    bool pings_in_turn;      // sends the next frame when the previous one has come back

    // Recorded events.
    unsigned boots, crashes, opened, accepted, closed, frames;
    uint64_t bytes, opened_ns, first_frame_ns;
    rt_err why;  // reason of the last close
    unsigned why_count[RT_ERR_COUNT];
    bool damaged;  // a received frame had other bytes than the sent one
    uint64_t next_number;
    rt_err listen_err;
    uint16_t port;

    // State of its process, while the process runs.
    struct rt_machine *machine;
    struct rt_loop *loop;
    struct rt_listener listener;
    struct rt_conn conn;  // the connection that it dialed
    bool is_connected;
    struct rt_timer ping, redial;
    struct rt_task close_task;
};

// Adds a node that runs the peer and starts it.
void peer_start(struct peer *peer, struct rt_sim *sim, const char *name);
void peer_add(struct peer *peer, struct rt_sim *sim, const char *name, unsigned loop_count);
// Closes the connection that the peer has dialed.
void peer_close(struct peer *peer);

// A simulation with two nodes: "server", and "client", which dials the server.
struct pair {
    struct rt_sim *sim;
    struct peer server, client;
};
// Adds the nodes, but does not start them: options may be set.
void pair_open(struct pair *pair, uint64_t seed);
void pair_start(struct pair *pair);
void pair_connect(struct pair *pair);  // starts the nodes and waits until the client is connected
void pair_close(struct pair *pair);

#endif
