// A chain of sessions with the metadata service: one that has expired is replaced by a new one.
//
// Loop: the one given.
#ifndef GEMINGA_META_CLIENT_SESSION_H
#define GEMINGA_META_CLIENT_SESSION_H

#include "meta/client/client.h"

struct meta_session_chain {
    // The owner sets both callbacks before meta_session_chain_open. Neither is called after
    // meta_session_chain_close.
    //
    // `replaced` is called when `client` changes: first to NULL while `old` is closed, then to the
    // client of a new session.
    void (*replaced)(struct meta_session_chain *session, struct meta_client *old);
    void (*on_state)(struct meta_session_chain *session,
                     enum meta_client_state state);  // may be NULL
    struct meta_client *client;
    struct meta_client_options options;  // of each session; read only

    struct rt_loop *loop;  // private from here
    char *servers;
    struct meta_client_owner owner;
    struct rt_task step, *closed;
    bool is_replacing;
};

// Copies `options` and its list of servers, and borrows its TLS settings and logins. The session
// sets `on_state` and `owner` itself. `name` is a static text for log lines and metrics. Fails with
// RT_EINVAL if the list of servers is malformed.
rt_err meta_session_chain_open(struct meta_session_chain *session, struct rt_loop *loop,
                               const char *name, const struct meta_client_options *options,
                               struct rt_why *why);
// Ends the session on purpose, in a later turn, and opens another.
void meta_session_chain_replace(struct meta_session_chain *session);
void meta_session_chain_close(struct meta_session_chain *session, struct rt_task *closed);

#endif
