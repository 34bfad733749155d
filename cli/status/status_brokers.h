// Asks every broker for its view of the cluster. Blocks.
#ifndef GEMINGA_CLI_STATUS_STATUS_BROKERS_H
#define GEMINGA_CLI_STATUS_STATUS_BROKERS_H

#include "cli/admin/admin_session.h"
#include "cli/status/status.h"

// Sets facts->views for the brokers of facts->load and for brokers that have stepped aside. If
// another broker reaches more of the cluster than the session's broker, the session moves to it,
// and the result is true.
bool status_brokers_ask(struct admin_session *session, struct status_facts *facts);

#endif
