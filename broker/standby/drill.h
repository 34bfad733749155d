// A drill is a backup of a standby cluster, from which `geminga restore` makes a cluster for a
// rehearsal. The leader runs it (broker/backup/run.h) beside the follower, which does not wait for
// it. It needs no primary.
//
// The backup is stored under the standby's own instance id, so it neither builds on nor prunes the
// primary's backups. It writes no claim to the store, since a claim would carry the primary's
// lineage. Its location and key come from the request or from broker.conf; the offload store comes
// from the cut.
//
// Loop: the pair's.
#ifndef GEMINGA_BROKER_STANDBY_DRILL_H
#define GEMINGA_BROKER_STANDBY_DRILL_H

#include "broker/backup/cut.h"
#include "broker/standby/pair_internal.h"

// A POST begins a backup, and a GET shows it and the last results. `body` may be NULL.
void standby_drill_answer(struct standby_pair *pair, struct rt_http_request *request, json_t *body);
// Cancels the backup once this broker no longer leads a standby.
void standby_drill_cancel_if_not_allowed(struct standby_pair *pair);

// drill_cut.c: `derive` of struct backup_cut. No I/O.
rt_err standby_drill_derive_cut(struct backup_cut *cut);

#endif
