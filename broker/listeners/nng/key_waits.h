// Messages whose token cannot be checked before the keys of its issuer are fetched. They keep their
// order. Requests wait here, and the connection of a pushed message is held for as long as the
// issuer is away, since such a message cannot be refused.
#ifndef GEMINGA_BROKER_LISTENERS_NNG_KEY_WAITS_H
#define GEMINGA_BROKER_LISTENERS_NNG_KEY_WAITS_H

#include "broker/listeners/nng/calls.h"
#include "broker/listeners/nng/users.h"

typedef void broker_nng_retry_fn(struct broker_nng_server *server, struct broker_nng_call *call,
                                 struct rt_bytes body);
// Returns the login for the token of server->request, or NULL if the call was refused or has to
// wait. A request that has waited is given to `retry`.
const struct broker_nng_login *broker_nng_call_log_in(struct broker_nng_server *server,
                                                      struct broker_nng_call *call,
                                                      struct rt_bytes body,
                                                      broker_nng_retry_fn *retry);
// Called every second, and when the listener stops. A token whose wait has ended may then wait
// again. While the listener stops, all waits end without a reply.
void broker_nng_key_waits_sweep(struct broker_nng_server *server);

#endif
