// The roster: the brokers that should run. A registration vanishes with its broker, so each broker
// also has a persistent record /loadbalance/geminga-brokers/ID: {} while it runs, {"stoppedMs": …}
// after a shutdown. A broker that is not registered and has not shut down is missing.
//
// A broker with a new id replaces the record of an absent one, since containers change their host
// names. So the number of records is at most the peak number of brokers. A standalone has none.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_HTTP_CLUSTER_ROSTER_H
#define GEMINGA_BROKER_HTTP_CLUSTER_ROSTER_H

#include "broker/http/call/call.h"

extern const struct admin_table admin_absent_brokers;

// Writes the attached broker's roster entry after each registration, until broker_admin_sign_off.
// admin_call_ended follows the sign-off.
void admin_roster_open(struct broker_admin *admin);
// Closes the roster without signing off, so that a broker that closes because of a failure shows as
// missing.
void admin_roster_abandon(struct broker_admin *admin);

#endif
