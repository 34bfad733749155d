// Deletes the packages of a namespace that is being deleted.
//
// Loop: the call's.
#ifndef GEMINGA_BROKER_HTTP_FUNCTIONS_PACKAGE_REMOVAL_H
#define GEMINGA_BROKER_HTTP_FUNCTIONS_PACKAGE_REMOVAL_H

#include "broker/http/call/call.h"

// If the folder fails, refuses the call instead of calling `next`, which may run at once.
void admin_packages_remove(struct admin_call *call, const char *tenant, const char *space,
                           admin_step *next);

#endif
