// Moves the policies of single topics from records below /admin/topic-policies into
// __change_events. Release 0.1 has stored such records, and brokers without a shared login still
// do.
//
// Once its policies are in __change_events, a record gets the member "movedAtVersion": its version
// from then on. That tells a broker to read the events to their end. The next change of the
// policies empties the record. A record with another version was changed by a broker without a
// shared login: it counts again, and is moved again.
//
//   record                     policies in force, before and after the next move
//   absent, or moved           those of __change_events
//   not moved                  those of the record, then those of __change_events that it does not
//                              note: without a shared login, 0.4 wrote records and ignored events
//   changed since its move     those of the record
//
// A record notes the names of policies ("movingPolicies") before they are copied to or from
// __change_events: a policy that is then removed from the record does not come back from there.
// An item of a map is noted as MAP/ITEM.
//
// So a crash at any point loses nothing, and no policy is ever out of force. One broker at a time
// moves records; the ephemeral record /admin/topic-policies/moving says which.
#ifndef GEMINGA_BROKER_CATALOG_TOPIC_POLICIES_MIGRATION_H
#define GEMINGA_BROKER_CATALOG_TOPIC_POLICIES_MIGRATION_H

#include "broker/catalog/topic_policies/record.h"
#include "broker/catalog/topic_policies/topic_policies.h"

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
