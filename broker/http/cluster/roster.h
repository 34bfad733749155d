// The brokers that should run. A registration vanishes with its broker, so each broker also has a
// lasting record /loadbalance/geminga-brokers/ID: {} while it runs, {"stoppedMs": …} after a
// shutdown. A broker that is not registered and has not shut down is missing.
//
// A broker with a new id takes the place of an absent one, since hosts of containers change their
// names. So there are no more records than brokers have run at once. A standalone has none.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_HTTP_CLUSTER_ROSTER_H
#define GEMINGA_BROKER_HTTP_CLUSTER_ROSTER_H

#include "broker/http/call/call.h"

extern const struct admin_table admin_absent_brokers;

// Enlists the attached broker each time it has registered. broker_admin_sign_off ends that, and is
// followed by admin_call_ended.
void admin_roster_open(struct broker_admin *admin);
// Closes the roster without signing off, so that a broker that closes because of a failure shows as
// missing.
void admin_roster_abandon(struct broker_admin *admin);

#endif
