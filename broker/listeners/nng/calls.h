// A call is a request from its arrival to its reply, or a pushed message until its result.
//
// A REQ socket repeats a request if the reply is late. On the same connection the repeat is
// recognized by its route and content, so nothing is done twice. It is ignored while the original
// is under way, and just after a message or an error was sent in reply. Other replies are kept and
// sent again.
#ifndef GEMINGA_BROKER_LISTENERS_NNG_CALLS_H
#define GEMINGA_BROKER_LISTENERS_NNG_CALLS_H

#include "broker/listeners/nng/server.h"
#include "broker/service/handles/handle.h"

struct broker_nng_call;

// Returns NULL for a copy of an earlier request, which has been dealt with. Every other call must
// be ended by exactly one of the functions below.
struct broker_nng_call *broker_nng_call_begin(struct broker_nng_server *server,
                                              const struct rt_nng_route *route,
                                              struct rt_bytes body);
// Replies with a short line, which is kept for copies of the request. It must not be server->text.
void broker_nng_call_confirm(struct broker_nng_call *call, const char *line);
void broker_nng_call_deliver(struct broker_nng_call *call, const struct broker_message *message);
// Replies with an error. For a pushed message, that is counted and logged instead. While the
// listener stops there is no reply, so that the client asks again when it has connected anew.
void broker_nng_call_refuse(struct broker_nng_call *call, const char *code, const char *format, ...)
    RT_PRINTF(3, 4);
void broker_nng_call_fail(struct broker_nng_call *call, const struct broker_handle_result *result);
void broker_nng_call_abandon(struct broker_nng_call *call);  // sends no reply

const struct rt_nng_route *broker_nng_call_route(const struct broker_nng_call *call);
bool broker_nng_call_is_push(const struct broker_nng_call *call);
bool broker_nng_call_has_peer(const struct broker_nng_call *call);  // its connection is still open

// Forgets replies that were kept since before this time.
void broker_nng_calls_forget(struct broker_nng_server *server, uint64_t before_ns);

#endif
