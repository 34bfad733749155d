// A ZooKeeper session for command-line tools: calls block until the server has answered.
//
// The main thread makes the calls, and the machine's loop executes them. A call posts a task and
// waits on a latch, so the two threads never access the same data at the same time.
#ifndef GEMINGA_CLI_ZK_ZK_SESSION_H
#define GEMINGA_CLI_ZK_ZK_SESSION_H

#include "meta/client/client.h"

struct rt_latch;
struct rt_log;

// Advice that is appended to the message that a metadata server refuses connections.
#define ZK_STANDALONE_ADVICE \
    "; a standalone has this port only if it is started with --meta-port 2181 --bookie-port 3181"

struct zk_session_options {
    const char *servers;
    uint64_t timeout_ms;  // session timeout, and longest wait for one answer
    const char *auth;     // "scheme:credential", or ""
    const struct rt_tls *tls;
    const struct meta_security *security;  // may be NULL
    bool is_patient;                       // tries to connect for all of `timeout_ms`
};

struct zk_session {
    struct rt_machine *machine;
    struct rt_loop *loop;
    struct meta_client *client;
    struct meta_client_owner owner;
    struct rt_latch *waiting;  // latch of the call in progress
    struct rt_task task, closed;
    struct rt_timer limit;
    bool is_opening, timed_out, expired, auth_failed;
    const struct zk_session_options *options;
    rt_err open_err;
    struct rt_why open_reason;
    struct rt_why *why;
};

// Blocks until a server has accepted the session. Fails with RT_EUNREACHABLE if none did within 4
// s, or with `is_patient` within the timeout.
rt_err zk_session_open(struct zk_session *session, const struct zk_session_options *options,
                       struct rt_why *why);
void zk_session_close(struct zk_session *session);  // also ends the session on the server

// A copied answer. Zero-initialise it; zk_answer_fini frees it. It can be reused for further calls.
struct zk_answer {
    rt_err err;
    int32_t zk_err;
    struct proto_zk_body body;
    struct rt_arena arena;
};
void zk_answer_fini(struct zk_answer *answer);

// Errors are stored in the answer. `watch` may be NULL; it is called on the loop.
void zk_session_call(struct zk_session *session, const struct proto_zk_request *request,
                     struct meta_client_watch *watch, struct zk_answer *answer);
// Returns the error of an answer as text.
const char *zk_session_error(const struct zk_session *session, const struct zk_answer *answer);

#endif
