// The routes by which definitions travel between clusters (broker/service/definitions).
#ifndef GEMINGA_BROKER_HTTP_NAMESPACES_DEFINITIONS_H
#define GEMINGA_BROKER_HTTP_NAMESPACES_DEFINITIONS_H

#include "broker/http/call/call.h"

extern const struct admin_table admin_definitions;

#endif
