// The schema registry's port, which only scripts open (scripts/test_schemas.c).
#ifndef GEMINGA_TESTS_SIM_SYSTEM_REGISTRY_H
#define GEMINGA_TESTS_SIM_SYSTEM_REGISTRY_H

#include <stdbool.h>

extern bool has_registry;  // servers.c; it is set before the run
// rest.c: as rest(), at that port.
int registry_rest(unsigned region, const char *method, const char *body, const char *path);

#endif
