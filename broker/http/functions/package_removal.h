// Deletes the packages of a namespace that is being deleted.
//
// Loop: the call's.
#ifndef GEMINGA_BROKER_HTTP_FUNCTIONS_PACKAGE_REMOVAL_H
#define GEMINGA_BROKER_HTTP_FUNCTIONS_PACKAGE_REMOVAL_H

#include "broker/http/call/call.h"

// Deletes a namespace's packages, then calls `next`, perhaps at once. If an operation on the folder
// fails, refuses the call instead.
void admin_packages_remove(struct admin_call *call, const char *tenant, const char *space,
                           admin_step *next);

#endif
