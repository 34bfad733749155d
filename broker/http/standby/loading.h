// Loads topics in the active cluster, beside the rounds of the leading broker. Only the replicator
// of a loaded topic creates that topic in the standby, or finds out what the standby has lost.
//
// - A standby that has resumed (the record's `resumed_beat`) may lack messages of any topic. All
//   are loaded, and asked in each round until they are refilled. The active cluster's record then
//   names that beat, and the standby takes positions again. Messages move between the namespaces of
//   a tenant, so no record names it before all of them are refilled.
// - After a silence, and when a broker begins to lead, only the topics that the standby does not
//   list are loaded.
//
// A partitioned topic is not loaded before a client uses it, and has no partition left after these
// were deleted as inactive.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_HTTP_STANDBY_LOADING_H
#define GEMINGA_BROKER_HTTP_STANDBY_LOADING_H

#include "broker/http/standby/job.h"

struct standby_loading;

struct standby_loading *standby_loading_open(const struct broker_admin_site *site);
// After each exchange of a round, which may have failed. `leads`: this broker leads its cluster.
void standby_loading_note(struct standby_loading *self, const struct standby_job *round,
                          bool leads);
void standby_loading_close(struct standby_loading *self, struct rt_task *closed);

#endif
