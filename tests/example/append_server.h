// The example service: a small replicated log, which uses all ports of the runtime and runs
// unchanged on the real machine and in the simulator.
//
// There is one fixed primary with two followers. An append is acknowledged when it is durable on
// the primary and on one follower. The primary's log is authoritative: when the primary connects, a
// follower removes records that the primary does not have. By the rule above, they were never
// acknowledged.
//
// Everything runs on loop 0 of the machine.
#ifndef GEMINGA_TESTS_EXAMPLE_APPEND_SERVER_H
#define GEMINGA_TESTS_EXAMPLE_APPEND_SERVER_H

#include "tests/example/append_log.h"
#include "tests/example/append_wire.h"

enum { APPEND_FOLLOWERS = 2 };

struct append_options {
    const char *directory;
    const char *listen_address;
    const char *followers[APPEND_FOLLOWERS];  // NULL on a follower
    bool ack_before_sync;                     // deliberate bug: acknowledges before the sync
};

struct append_server;

// The primary's connection to one follower.
struct append_replica {
    struct rt_conn conn;
    struct append_server *server;
    const char *address;
    struct rt_timer redial;  // while not connected
    // While connected: closes the connection to a follower that owes an answer and is silent.
    struct rt_timer timeout;
    uint64_t heard_ns;
    bool connected, welcomed, copying;
    uint64_t next_id;     // next id to copy
    uint64_t durable_id;  // reported by the follower on this connection
    struct rt_work copy;
    struct rt_buf copied;
    uint64_t copied_to;
    rt_err copy_err;
};

struct append_server {
    struct rt_machine *machine;
    struct rt_loop *loop;
    struct rt_listener listener;
    struct append_log log;
    struct append_replica replicas[APPEND_FOLLOWERS];
    bool is_primary, closing, listening;
    struct rt_list sessions;  // of struct session
    struct rt_list waiting;   // struct pending: appends that are not acknowledged yet, by id
    struct session *primary;  // on a follower: the connection that sent the last HELLO
    void (*on_closed)(struct append_server *server);
};

rt_err append_server_open_now(struct append_server *server, struct rt_machine *machine,
                              const struct append_options *options, struct rt_why *why);
uint16_t append_server_port(const struct append_server *server);
// Called on the loop. Closes connections, waits for operations in flight, then calls on_closed.
void append_server_close(struct append_server *server,
                         void (*on_closed)(struct append_server *server));

#endif
