#include "broker/listeners/pulsar/role_share.h"

// Only some small commands are timed, since reading the clock for each would slow publishing down.
enum { TURN_MS = 5, SMALL_SIZE = 16 << 10, SMALL_UNTIMED = 4 };

// MEMORY

bool conn_role_memory_admit(struct broker_conn *conn, size_t bytes, uint64_t request,
                            enum proto_pulsar_server_error error) {
    if (broker_principal_admits(&conn->principal, bytes, rt_conn_peer(&conn->stream))) return true;
    broker_conn_error(conn, request, error, broker_role_memory_used_up);
    return false;
}

// TIME

void conn_command_begin(struct broker_conn *conn) {
    struct rt_loop *loop = conn->server->loop;
    if (conn->turn_began_ns >= rt_loop_now(loop)) return;
    conn->turn_began_ns = rt_loop_clock(loop);
    conn->untimed = 0;
}

void conn_command_end(struct broker_conn *conn, size_t size) {
    if (size <= SMALL_SIZE && ++conn->untimed < SMALL_UNTIMED) return;
    conn->untimed = 0;
    uint64_t now_ns = rt_loop_clock(conn->server->loop), spent_ns = now_ns - conn->turn_began_ns;
    if (spent_ns < TURN_MS * RT_NS_PER_MS || conn->is_paused) return;
    broker_conn_throttle(
        conn, broker_principal_charge_time(&conn->principal, conn->turn_began_ns, spent_ns));
}
