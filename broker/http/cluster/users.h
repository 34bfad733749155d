// The routes of users and rules.
#ifndef GEMINGA_BROKER_HTTP_CLUSTER_USERS_H
#define GEMINGA_BROKER_HTTP_CLUSTER_USERS_H

#include "broker/http/call/call.h"

extern const struct admin_table admin_users;

#endif
