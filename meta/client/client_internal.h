// What the files of meta/client share: the client's state, and the functions that the files call in
// each other.
//
//   client.c      opening, the end of a session, freeing
//   connection.c  connecting, the handshake, pings, reconnecting
//   sasl.c        the login by SASL, which is a part of the handshake
//   operations.c  requests and replies, events
//   outage.c      whether the service answers, reported by log lines and metrics
//
// PHASES
//   WAITING --timer--> DIALING --opened--> HANDSHAKE --accepted--> READY
//      ^                  |                    |                     |
//      +---- broken ------+--------------------+---------------------+   READY --close--> CLOSING
//
// Every phase but WAITING has a connection. OVER: the session has ended or was abandoned; its
// connection may still be closing.
#ifndef GEMINGA_META_CLIENT_CLIENT_INTERNAL_H
#define GEMINGA_META_CLIENT_CLIENT_INTERNAL_H

#include "meta/client/client.h"
#include "meta/client/outage.h"
#include "meta/client/security.h"
#include "meta/client/servers.h"
#include "meta/client/size_limit.h"
#include "meta/client/watches.h"

enum meta_client_phase {
    META_CLIENT_WAITING,
    META_CLIENT_DIALING,
    META_CLIENT_HANDSHAKE,
    META_CLIENT_READY,
    META_CLIENT_CLOSING,  // closeSession was sent, its reply is awaited
    META_CLIENT_OVER
};

struct meta_client {
    struct rt_loop *loop;
    struct meta_client_options options;  // servers is NULL, auths is a copy
    struct rt_tls tls;
    struct meta_client_servers servers;
    enum meta_client_phase phase;
    enum meta_client_state state;
    rt_err over_err;  // result of all operations from now on
    bool is_read_only;

    int64_t session_id, last_zxid;
    uint8_t password[PROTO_ZK_PASSWORD_SIZE];
    int32_t timeout_ms;  // negotiated; 0 before the handshake

    struct rt_conn conn;
    bool conn_used;         // from connecting until on_closed
    size_t skip_bytes;      // of an oversized reply, still to be dropped
    struct rt_timer timer;  // depends on the phase: next attempt, time limit, next ping
    uint64_t attempts;      // failed connections since the last stable one
    uint64_t ready_ns, sent_ns, heard_ns, pinged_ns;

    int32_t last_xid, close_xid;
    struct rt_list waiting;  // not sent yet: no connection, buffer full, or handshake
    struct rt_list sent;     // operations awaiting replies, in the order of the requests
    struct rt_list ended;    // operations that ended without a reply; `deliver` completes them
    size_t waiting_bytes;
    struct rt_task deliver;
    bool deliver_queued;

    struct {
        bool is_running;         // the server has accepted the session on this connection
        struct rt_buf expected;  // the server's last token; empty until its challenge has come
    } sasl;
    struct meta_client_watches watches;
    struct rt_arena request_arena, reply_arena;
    struct rt_buf scratch;  // holds a request while it is encoded

    struct meta_client_outage outage;
    struct meta_size_limit size_limit;

    struct rt_task *closed;  // set: being closed
    bool end_told;
};

// client.c
uint64_t meta_client_timeout_ns(const struct meta_client *client);  // negotiated, or requested
// Ends the session (not by close) and notifies the owner of the client, operations and watches.
void meta_client_session_end(struct meta_client *client, enum meta_client_state state, rt_err err);
void meta_client_deliver_later(struct meta_client *client);

// connection.c
void meta_client_connection_init(struct meta_client *client);
void meta_client_dial_after(struct meta_client *client, uint64_t delay_ns);
void meta_client_session_close(struct meta_client *client);  // sends closeSession; phase READY only

// sasl.c
// Returns true when the login is complete. Otherwise it appends the next token to `answer`, or
// closes the connection.
bool meta_client_sasl_answered(struct meta_client *client, struct rt_bytes payload,
                               struct rt_buf *answer);

// operations.c
void meta_client_op_finish(struct meta_client_op *op, rt_err err,
                           const struct proto_zk_reply *reply);
void meta_client_ops_end(struct meta_client *client, struct rt_list *ops, rt_err err);
// Sends a request of the client itself, without an operation. `xid` is a reserved one, or 0 for the
// next.
void meta_client_request_now(struct meta_client *client, struct proto_zk_request *request);
int32_t meta_client_xid_next(struct meta_client *client);
// Sends waiting operations while the send buffer has room.
void meta_client_pump(struct meta_client *client);
void meta_client_on_reply(struct meta_client *client, struct rt_bytes payload);
// A reply is over the size limit. `payload` is its start; the rest is dropped.
void meta_client_on_oversize(struct meta_client *client, struct rt_bytes payload, size_t size);

#endif
