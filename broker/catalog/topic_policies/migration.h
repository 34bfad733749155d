// Moves the policies of single topics from records below /admin/topic-policies into
// __change_events. Release 0.1 has stored such records, and brokers without a shared login still
// do.
//
// Once its policies are in __change_events, a record gets the member "movedAtVersion": its version
// from then on. That tells a broker to read the events to their end. The next change of the
// policies empties the record. A record with another version was changed by a broker without a
// shared login: it counts again, and is moved again.
//
//   record                          policies in force
//   absent, or moved                those of __change_events
//   not moved, or changed since     those of the record
//
// The names of policies are noted in the record ("movingPolicies") before they are written to
// __change_events: a policy that is removed after a crash does not come back from there.
//
// So a crash at any point loses nothing, and no policy is ever out of force. One broker at a time
// moves records; the ephemeral record /admin/topic-policies/moving says which.
#ifndef GEMINGA_BROKER_CATALOG_TOPIC_POLICIES_MIGRATION_H
#define GEMINGA_BROKER_CATALOG_TOPIC_POLICIES_MIGRATION_H

#include "broker/catalog/topic_policies/topic_policies.h"

// Returns whether the policies in this version of a /admin/topic-policies record were moved.
bool topic_policies_were_moved(struct rt_bytes record, int32_t version);
// Marks a record that is about to be written over this version.
void topic_policies_mark_moved(json_t *record, int32_t version);

// Removes all policies from a record that was not moved.
void topic_policies_clear(json_t *record);

// Call this on a broker without a shared login, which does not migrate records. A topic without
// policies in __change_events then gets a record. Policies already in __change_events apply, and
// are changed there.
void topic_policies_keep_records(struct topic_policies *policies);
bool topic_policies_keeps_records(const struct topic_policies *policies);  // any loop

struct topic_policies_migration;
// Starts the migration now, and repeats it every hour. Loop: that of the policies, which must have
// been started.
struct topic_policies_migration *topic_policies_migrate(struct topic_policies *policies);
// Frees the migration, then runs `closed`. Close the policies too, or this may take long.
void topic_policies_migration_close(struct topic_policies_migration *self, struct rt_task *closed);

#endif
