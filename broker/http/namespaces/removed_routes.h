// Routes of earlier releases whose feature is gone. Private to broker/http.
#ifndef GEMINGA_BROKER_HTTP_NAMESPACES_REMOVED_ROUTES_H
#define GEMINGA_BROKER_HTTP_NAMESPACES_REMOVED_ROUTES_H

#include "broker/http/call/call.h"

extern const struct admin_table admin_removed_routes;

#endif
