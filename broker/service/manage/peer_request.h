// A request to the admin API of another broker of this cluster. It has the credentials of this
// broker or, if it has none or cannot get its token, those of the client for which it is made.
//
// Loop: the first.
#ifndef GEMINGA_BROKER_SERVICE_MANAGE_PEER_REQUEST_H
#define GEMINGA_BROKER_SERVICE_MANAGE_PEER_REQUEST_H

#include "broker/auth/auth.h"
#include "broker/cluster/owners/registration.h"
#include "broker/service/manage/peer_credentials.h"
#include "client/credentials.h"
#include "runtime/http/http_client.h"

// Names the role on whose behalf a broker asks another broker. It narrows only a superuser's
// request to that role's rights. Apache's brokers ignore the header.
#define BROKER_CLIENT_ROLE_HEADER "X-Geminga-Client-Role"
#define BROKER_CLIENT_ROLE_LIST_HEADER "X-Geminga-Client-Role-List"  // as in broker/types/roles.h
#define BROKER_CLIENT_HOST_HEADER "X-Geminga-Client-Host"            // absent: the host is unknown

// What all such requests of a broker share.
struct broker_peer_client {
    struct broker_peer_credentials credentials;
    struct client_credentials *source;  // of the token or password of this broker; NULL: none
    bool is_stopping;                   // private from here
    uint64_t stopping_ns;               // when the broker began to stop
};
// Shortens the timeouts for the broker's stop: instead of a minute each, requests that begin after
// this call have a few seconds together.
void broker_peer_client_stop(struct broker_peer_client *client, struct rt_loop *loop);
// Returns the HTTP address of a broker; https if this broker prefers TLS or there is no other
// address.
const char *broker_peer_url(const struct broker_peer_client *client,
                            const struct broker_urls *urls);

// Owned by the caller, which sets the members up to the results and zeroes the others. What they
// point to is borrowed until `done`.
struct broker_peer_request {
    void (*done)(struct broker_peer_request *request);  // called once, in a later turn
    const char *method, *url;
    const char *path;  // with the query
    struct rt_bytes request_body;
    // The other broker grants the request only the rights of this role; NULL: all that the
    // credentials have.
    const char *client_role, *client_role_list;
    struct rt_ip client_host;
    // The client's headers Authorization and X-Original-Principal; NULL: none.
    const char *client_authorization, *client_principal;
    bool prefers_client;  // sends the client's credentials, if any, although the broker has some

    int status;        // results, in the arena; 0: no answer was received
    const char *head;  // a line for each header
    struct rt_bytes body;

    const struct broker_peer_client *client;  // private from here
    struct rt_loop *loop;
    struct rt_arena *arena;
    struct rt_http_client http;
    struct client_credentials_request own_credentials;
    struct rt_task canceled;
    bool is_sent;
};
void broker_peer_request_send(struct broker_peer_request *request,
                              const struct broker_peer_client *client, struct rt_loop *loop,
                              struct rt_arena *arena);
void broker_peer_request_cancel(struct broker_peer_request *request);  // ends soon, with no answer

static inline bool broker_peer_is_ok(const struct broker_peer_request *request) {
    return request->status >= 200 && request->status < 300;
}
// Whether the other broker says that the topic or subscription does not exist.
bool broker_peer_lacks_subject(const struct broker_peer_request *request);
// Returns the status with which to pass a failed request on, and its reason in the arena.
int broker_peer_refusal(const struct broker_peer_request *request, const char **why);
// Sets `client_role` and its list unless both the client and its proxy are superusers. Both were
// permitted the whole request; its parts run with the rights of the one that is not a superuser.
void broker_peer_request_narrow(struct broker_peer_request *request, const struct broker_auth *auth,
                                const char *role, const char *proxy,
                                struct broker_role_lists lists);

#endif
