// Error responses of the admin API, for the code that writes them and the code that reads them.
#ifndef GEMINGA_BROKER_TYPES_ADMIN_REPLY_H
#define GEMINGA_BROKER_TYPES_ADMIN_REPLY_H

#include "runtime/bytes.h"

enum { BROKER_REFUSAL_SIZE = 4096 };  // limits the reason with which a REST call is refused
// The reason text in the HTTP server's 404 for an unknown route.
#define BROKER_NO_ROUTE "there is no such path"
// Whether an answer of the admin API says that the topic or subscription does not exist. An older
// broker, or Apache's, also answers 404 if it lacks the route.
bool broker_reply_says_missing(int status, struct rt_bytes body);

#endif
