// The HTTP ports: the subject and the permission of a request, and its answer.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_LISTENERS_REGISTRY_PORT_H
#define GEMINGA_BROKER_LISTENERS_REGISTRY_PORT_H

#include "broker/listeners/registry/server.h"

// Opens the server's `port`. It must be closed also after an error, when the calls have stopped.
rt_err registry_port_open(struct registry_server *server, struct broker_address *address,
                          struct rt_why *why);

#endif
