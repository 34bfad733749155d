// Redirects clients to the broker that owns a topic or bundle.
#ifndef GEMINGA_BROKER_HTTP_CALL_REDIRECT_H
#define GEMINGA_BROKER_HTTP_CALL_REDIRECT_H

#include "broker/http/call/call.h"

// Answers 307 with the same path on the other broker, or 503 if its HTTP address is not known.
// `without`: name of a query parameter that is left out; NULL: none.
void admin_redirect(struct admin_call *call, const struct broker_urls *urls, bool is_authoritative,
                    const char *without);

// Finds the owner of a topic, or of the bundle with a given hash, as `ask` specifies. Then calls
// `here` if this broker is the owner, else `elsewhere`, on the same loop. If `elsewhere` is NULL,
// the call is redirected.
struct admin_search {
    struct broker_ask ask;
    admin_handler *here, *elsewhere;
    struct admin_call *call;  // private
};
void admin_search(struct admin_call *call, struct admin_search *search);
// Redirects the call to the broker that was found.
void admin_search_redirect(struct admin_call *call, const struct admin_search *search);

// For routes on which each broker returns only its own data. If ?broker= names another broker,
// passes the call to it or refuses it, and returns false.
bool admin_is_for_this_broker(struct admin_call *call);
// Sets the members `broker` and `brokers`, by which the client finds the other brokers' data.
void admin_brokers_describe(struct admin_call *call, json_t *answer);

#endif
