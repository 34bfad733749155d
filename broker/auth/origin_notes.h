// Stores the origins of topics (origins.h). Requests of all loops are gathered on the first, which
// edits one namespace at a time.
#ifndef GEMINGA_BROKER_AUTH_ORIGIN_NOTES_H
#define GEMINGA_BROKER_AUTH_ORIGIN_NOTES_H

#include "broker/auth/auth.h"

// Loop: any. Returns whether `source` and its own origins are recorded as origins of `target`, so
// that a later Deny of Read on them applies to it. If not, starts storing them; the caller retries
// a moment later. Both are full names; returns true if one is empty. Origins are stored even with
// authorization off, since it may be turned on later.
bool broker_origin_record(const struct broker_auth *auth, struct rt_bytes source,
                          struct rt_bytes target, bool is_in_letters);
// Loop: any. Like broker_origin_record, for dead letters that may come from any topic of the
// target's tenant.
bool broker_unknown_origin_record(const struct broker_auth *auth, const struct broker_name *target,
                                  bool is_in_letters);
// Loop: any. Like broker_origin_record, for a source that a client may have made up. Only a few
// such sources are stored for a topic; further ones count as unknown origins.
bool broker_claimed_origin_record(const struct broker_auth *auth, struct rt_bytes source,
                                  const struct broker_name *target);
// Loop: any. Removes the origins of a topic that was deleted with its messages.
void broker_origins_forget(const struct broker_auth *auth, const struct broker_name *topic);

// FOR auth.c. Stop the notes on the first loop before the tables stop, then rt_free them.

struct origin_notes *origin_notes_new(struct rt_machine *machine, struct broker_tables *tables);
void origin_notes_stop(struct origin_notes *notes, struct rt_task *stopped);
struct origin_notes *broker_auth_origin_notes(const struct broker_auth *auth);

#endif
