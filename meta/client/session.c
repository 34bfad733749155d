#include "meta/client/session.h"

#include <assert.h>

#include "runtime/log.h"

static void on_client_state_changed(struct meta_client *client, enum meta_client_state state) {
    struct meta_session_chain *session =
        rt_container_of(meta_client_owner(client), struct meta_session_chain, owner);
    if (session->closed) return;
    if (state == META_CLIENT_AUTH_FAILED)
        rt_log_error(session->owner.name, "the metadata service refuses the authentication");
    if (state == META_CLIENT_EXPIRED) {
        rt_log_warn(session->owner.name, "the metadata session expired; another is opened");
        meta_session_chain_replace(session);
    }
    if (session->on_state) session->on_state(session, state);
}

rt_err meta_session_chain_open(struct meta_session_chain *session, struct rt_loop *loop,
                               const char *name, const struct meta_client_options *options,
                               struct rt_why *why) {
    *session = (struct meta_session_chain){.replaced = session->replaced,
                                           .on_state = session->on_state,
                                           .loop = loop,
                                           .options = *options,
                                           .servers = rt_strdup(options->servers),
                                           .owner.name = name};
    session->options.servers = session->servers;
    session->options.on_state = on_client_state_changed;
    session->options.owner = &session->owner;
    rt_err err = meta_client_open(loop, &session->options, &session->client, why);
    if (err) rt_free(session->servers);
    return err;
}

static void on_client_closed(struct rt_task *task) {
    struct meta_session_chain *session = rt_container_of(task, struct meta_session_chain, step);
    struct rt_why why = {{0}};
    session->is_replacing = false;
    if (session->closed) {
        rt_free(session->servers);
        return rt_defer(session->loop, session->closed);
    }
    rt_err err = meta_client_open(session->loop, &session->options, &session->client, &why);
    assert(!err);  // the list of servers was parsed before
    session->replaced(session, NULL);
}

static void client_close(struct rt_task *task) {
    struct meta_session_chain *session = rt_container_of(task, struct meta_session_chain, step);
    struct meta_client *old = session->client;
    session->client = NULL;
    if (!session->closed) session->replaced(session, old);
    rt_task_init(&session->step, on_client_closed, "meta.session_closed");
    meta_client_close(old, &session->step);
}

void meta_session_chain_replace(struct meta_session_chain *session) {
    if (session->is_replacing || session->closed) return;
    session->is_replacing = true;
    rt_task_init(&session->step, client_close, "meta.session_replace");
    rt_defer(session->loop, &session->step);
}

void meta_session_chain_close(struct meta_session_chain *session, struct rt_task *closed) {
    assert(!session->closed && closed);
    session->closed = closed;
    if (!session->is_replacing) client_close(&session->step);
}
