// Requests that a call sends to the admin API of other brokers. Most forward the part of the
// client's request that another broker owns, such as a partition or a bundle. They use
// broker/service/manage/peer_request.h, with the call's body and credentials.
//
// Loop: the first.
#ifndef GEMINGA_BROKER_HTTP_CALL_FORWARD_H
#define GEMINGA_BROKER_HTTP_CALL_FORWARD_H

#include "broker/http/call/call.h"
#include "broker/service/manage/peer_request.h"

struct admin_forward {
    void (*done)(struct admin_forward *forward);
    bool prefers_client;  // set by the caller: use the credentials of the client, if any
    // Set by the caller when forwarding all or part of the client's request. The other broker then
    // applies the client's rights, although this broker's credentials are sent.
    bool is_for_client;

    struct admin_call *call;
    struct broker_peer_request peer;  // has the answer, in the arena of the call
};

// Returns the HTTP address of a broker; https if this broker prefers TLS or there is no other
// address.
const char *admin_forward_url(const struct admin_call *call, const struct broker_urls *urls);
// `path` includes the query. A call can have one request under way.
void admin_forward(struct admin_call *call, struct admin_forward *forward, const char *web_url,
                   const char *method, const char *path);
// Refuses the call with the status and reason of the other broker.
void admin_forward_refuse(struct admin_forward *forward);
static inline bool admin_forward_is_ok(const struct admin_forward *forward) {
    return broker_peer_is_ok(&forward->peer);
}

#endif
