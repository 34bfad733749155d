// A topic's policies in a record below /admin/topic-policies, and how they combine with those in
// __change_events. migration.h has the rules.
#ifndef GEMINGA_BROKER_CATALOG_TOPIC_POLICIES_RECORD_H
#define GEMINGA_BROKER_CATALOG_TOPIC_POLICIES_RECORD_H

#include "runtime/json/json.h"

#define TOPIC_POLICIES_REMEDY \
    "Repair it, or run `geminga admin topicPolicies delete TOPIC` and set the policies again"

// Returns a new reference to the record's JSON object, or NULL if the record is damaged.
json_t *topic_policies_parse(struct rt_bytes record);
// Returns whether the policies in this version of a /admin/topic-policies record were moved.
bool topic_policies_were_moved(struct rt_bytes record, int32_t version);
// Marks a record that is about to be written over this version.
void topic_policies_mark_moved(json_t *record, int32_t version);

// Notes the names of `policies` in the record. Returns whether any was new.
bool topic_policies_note(json_t *record, const json_t *policies);
// Turns the policies of a topic's event into those in force with this record, which was not moved.
void topic_policies_overlay(json_t *policies, const json_t *record);
// Copies the event's policies that are in force into a record that was not moved, so that a change
// of the record alone can replace or remove them. `event` is not changed.
void topic_policies_absorb(json_t *record, const json_t *event);
// Removes all policies from a record that was not moved.
void topic_policies_clear(json_t *record);

#endif
