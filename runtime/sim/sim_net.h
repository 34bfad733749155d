// Internals of the simulated network. Private to runtime/sim/.
//
// A connection has two ends and two pipes. A pipe contains what the process at one end has written:
// first segments in flight with their times of arrival, then bytes that the receiving kernel holds
// for its process. A segment that meets a cut link or a host without power is held and sent again
// when the link or host is back, like TCP's retransmissions. The sender gives up when it gets no
// acknowledgement for wait_timeout_ns.
//
// All of this belongs to the world: a crash detaches the process from its end of the connection,
// and the end then behaves like the kernel of a killed process or like a host without power.
#ifndef GEMINGA_RUNTIME_SIM_SIM_NET_H
#define GEMINGA_RUNTIME_SIM_SIM_NET_H

#include "runtime/sim/sim_internal.h"

enum {
    SIM_WINDOW = 256 << 10,  // bytes sent and not yet read, for each direction
    SIM_SEGMENT_MIN = 1460,
    SIM_SEGMENT_MAX = 64 << 10,
    SIM_PIECES_MAX = 16,          // pieces of one send
    SIM_ODD_PER_MILLION = 125000  // how often a read, write or segment is shortened at random
};

struct sim_link {  // one direction between two nodes
    struct rt_sim_link config;
    uint64_t free_ns;  // the link's bandwidth is used up until this time
    bool cut;
};

struct sim_net {
    struct rt_sim *sim;
    struct rt_sim_link default_link;
    uint64_t wait_timeout_ns;
    struct rt_list conns;  // struct sim_conn, oldest first
    uint64_t conn_count;   // number of connections created; also the next id
};

struct sim_net_node {
    struct sim_link *links;  // to each node, by its index
    unsigned link_count;
    struct rt_list listeners;
    uint32_t port_next;  // next port for listeners on port 0 and for peer names
    bool host_down;      // has lost power and not started again
};

enum sim_segment_kind { SIM_SEGMENT_DATA, SIM_SEGMENT_OPEN, SIM_SEGMENT_END, SIM_SEGMENT_RESET };

struct sim_segment {
    uint64_t arrives_ns;
    uint32_t size;
    enum sim_segment_kind kind;
};

struct sim_bytes {  // ring
    uint8_t *data;
    size_t head, size, capacity;
};

struct sim_segments {  // ring
    struct sim_segment *items;
    size_t head, count, capacity;
};

struct sim_pipe {
    struct sim_event deliver;  // arrival of the oldest segment
    // Acknowledgement: tells the sender what has arrived and what was read.
    struct sim_event answer;
    struct sim_event timeout;  // timeout of the sender
    struct sim_segments segments;
    struct sim_bytes bytes;              // sent and not yet read
    uint64_t sent, arrived, read;        // total bytes
    uint64_t known_arrived, known_read;  // as far as the sender knows
    // Later segments must not arrive earlier, so that order is kept.
    uint64_t last_arrival_ns;
    // Time of the last acknowledgement, or of the first unacknowledged send.
    uint64_t answered_ns;
    bool held, answer_held;
};

enum sim_end_state {
    SIM_END_DIALING,  // the dialing side, until the handshake is answered
    SIM_END_UNBORN,   // the accepting side, until the first segment has arrived
    SIM_END_WAITING,  // waits in the listener's queue
    SIM_END_OPEN,     // a process holds it
    SIM_END_GONE      // no process holds it, and none ever will
};

struct sim_end {
    struct sim_conn *owner;
    struct rt_sim_node *node;  // NULL: the address does not name a node
    enum sim_end_state state;
    struct sim_pipe out;
    rt_err failed;     // reset or timed out: returned by receive and send
    bool end_arrived;  // the peer has closed; unread data can still be read

    struct rt_conn *conn;  // connection of the process; NULL before accept and after the close
    struct rt_task report;
    bool report_posted, open_due, closing, receiving, unreceiving, sending;
    uint8_t *memory;  // buffer of the receive in flight
    size_t memory_size;
    struct rt_bytes pieces[SIM_PIECES_MAX];  // data of the send in flight
    unsigned piece_count;
    size_t taken;  // bytes of it that were accepted, to be reported

    struct rt_list link;  // of a listener's waiting ends
    struct rt_incoming incoming;
};

enum sim_handshake { SIM_ASKING, SIM_ACCEPTED, SIM_REFUSED, SIM_NOT_TLS };

struct sim_conn {
    struct rt_sim *sim;
    struct rt_list link;  // of net->conns
    uint64_t id;
    struct sim_end ends[2];  // 0 is the dialing side
    struct sim_event handshake;
    enum sim_handshake stage;
    bool handshake_held;
    bool dead_air;  // half-open: no segment arrives any more
    bool tls;       // whether the dialing side uses TLS
    uint16_t port;
};

struct sim_listener {
    struct rt_list link;  // of its node's listeners
    struct rt_sim_node *node;
    struct rt_listener *listener;
    uint16_t port;
    bool tls, closing, report_posted;
    // List of struct sim_end: connections that were not given to the process yet.
    struct rt_list waiting;
    struct rt_task report;
};

static inline struct sim_end *sim_end_peer(struct sim_end *end) {
    return &end->owner->ends[end == &end->owner->ends[0] ? 1 : 0];
}
static inline struct sim_link *sim_link_between(const struct rt_sim_node *from,
                                                const struct rt_sim_node *to) {
    return &from->net->links[to->index];
}
// Identifies an end in traces.
static inline uint64_t sim_end_id(const struct sim_end *end) {
    return end->owner->id << 1 | (end == &end->owner->ends[1]);
}

// PIPES (net_pipe.c), identified by the end that writes into them.
void sim_pipe_init(struct sim_end *end);
void sim_pipe_fini(struct sim_end *end);
uint64_t sim_latency(struct rt_sim *sim, struct sim_link *link);  // a random latency
void sim_pipe_push(struct sim_end *end, enum sim_segment_kind kind, uint32_t size);
// Accepts as much of the pending send as the window allows. Returns false when it allows nothing.
bool sim_pipe_send(struct sim_end *end);
void sim_pipe_arrived(struct sim_end *end, uint32_t size);
// Bytes that its peer can read.
size_t sim_pipe_readable(const struct sim_end *end);
size_t sim_pipe_read(struct sim_end *end, uint8_t *memory, size_t size);  // by its peer
void sim_pipe_drop_in_flight(struct sim_end *end);
void sim_pipe_drop_readable(struct sim_end *end);
void sim_pipe_retry(struct sim_end *end);   // sends held segments again
void sim_pipe_expect(struct sim_end *end);  // starts the timeout, if it is not running

// CONNECTIONS (net_conn.c)
struct sim_conn *sim_conn_new(struct rt_sim *sim, struct rt_sim_node *from, struct rt_sim_node *to,
                              uint16_t port);
void sim_conn_dial(struct sim_conn *conn);
void sim_conn_free(struct sim_conn *conn);
bool sim_conn_free_if_done(struct sim_conn *conn);  // returns true when it was freed
void sim_conn_retry(struct sim_conn *conn);
void sim_conn_reset(struct sim_conn *conn);  // like a middlebox: both ends see a reset
void sim_end_wake(struct sim_end *end);      // posts a task that reports to the process
void sim_end_fail(struct sim_end *end, rt_err err);
void sim_end_leave(struct sim_end *end,
                   bool hard);  // the process closes its end; the peer sees an end or a reset
void sim_end_arrive(struct sim_end *end, struct sim_segment segment);

// LISTENERS AND THE TRANSPORT (net.c)
struct sim_listener *sim_listener_find(const struct rt_sim_node *node, uint16_t port);
void sim_listener_give(struct sim_listener *listener, struct sim_end *end);
void sim_listener_free(struct sim_listener *listener);

// Replaces zero fields by their defaults (net_faults.c).
struct rt_sim_link sim_link_defaults(struct rt_sim_link link);

#endif
