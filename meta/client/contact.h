// For how long a client has heard from the service without a gap. The state "connected" does not
// tell that: after a pause of the process it may rest on an answer that has waited in the socket.
#ifndef GEMINGA_META_CLIENT_CONTACT_H
#define GEMINGA_META_CLIENT_CONTACT_H

#include "meta/client/client.h"

// Returns the loop time at which the present contact began, or UINT64_MAX without one.
uint64_t meta_client_contact_since_ns(const struct meta_client *client);

#endif
