// The route by which a role finds its namespaces.
#ifndef GEMINGA_BROKER_HTTP_NAMESPACES_OWN_SPACES_H
#define GEMINGA_BROKER_HTTP_NAMESPACES_OWN_SPACES_H

#include "broker/http/call/call.h"

extern const struct admin_table admin_own_spaces;

#endif
