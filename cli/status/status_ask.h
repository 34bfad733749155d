// Gets the health report of a broker, and adds what only the command can know: which of its
// addresses do not answer.
#ifndef GEMINGA_CLI_STATUS_STATUS_ASK_H
#define GEMINGA_CLI_STATUS_STATUS_ASK_H

#include "broker/health/health.h"
#include "cli/admin/admin_session.h"

// Fills `facts` and `findings`, even if no broker answers. The session may move to a broker that
// sees more.
void status_ask(struct admin_session *session, struct health_facts *facts,
                struct health_findings *findings);

#endif
