// The handlers of requests. Each one handles server->request and ends the call, now or later.
#ifndef GEMINGA_BROKER_LISTENERS_NNG_VERBS_H
#define GEMINGA_BROKER_LISTENERS_NNG_VERBS_H

#include "broker/listeners/nng/calls.h"
#include "broker/listeners/nng/users.h"

// publishing.c. `body` is the whole request.
void broker_nng_publish(struct broker_nng_server *server, struct broker_nng_call *call,
                        const struct broker_nng_login *login, struct rt_bytes body);

// receiving.c
void broker_nng_receive(struct broker_nng_server *server, struct broker_nng_call *call,
                        const struct broker_nng_login *login);
void broker_nng_ack_or_nack(struct broker_nng_server *server, struct broker_nng_call *call,
                            const struct broker_nng_login *login);  // ack and nack

// broadcasting.c
void broker_nng_broadcast(struct broker_nng_server *server, struct broker_nng_call *call);
// Opens the feeds of geminga.nngSubTopics that are not open, and keeps the others from closing.
void broker_nng_feeds_renew(struct broker_nng_server *server);
// Called every second. Lets the feeds that have lost their topic look for it again.
void broker_nng_feeds_resume(struct broker_nng_server *server);

#endif
