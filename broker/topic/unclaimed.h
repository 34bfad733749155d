// An entry is UNCLAIMED if it was stored while the topic had no subscription, and no subscription
// has since begun before it or been reset to before it. Unless a retention is set, such entries are
// kept for seven days, or for the topic's time to live if that is shorter.
//
// The topic's property `geminga.unclaimed` is "LEDGER:ENTRY,LEDGER:ENTRY,LEDGER:ENTRY". The first
// two positions enclose the entries that were unclaimed when a first subscription began. The third
// is the last entry of the most recently deleted subscription. Without the property, all three lie
// before the log. Only a write that widens the range is awaited: losing any other write just keeps
// more entries.
//
// Loop: the topic's. Its log must be open.
#ifndef GEMINGA_BROKER_TOPIC_UNCLAIMED_H
#define GEMINGA_BROKER_TOPIC_UNCLAIMED_H

#include <stdint.h>

struct broker_cursor_change;
struct broker_topic;

// Whether the topic keeps unclaimed entries. False if a retention is set, and for topics whose
// feature or protocol has its own rule.
bool broker_topic_keeps_unclaimed(const struct broker_topic *topic);
// Returns the first ordinal after `after` that is kept as unclaimed; UINT64_MAX: there is none.
uint64_t broker_topic_next_unclaimed(const struct broker_topic *topic, uint64_t after);

// INTERNAL. Returns the ordinal up to which the new cursor counts entries as acknowledged.
uint64_t broker_cursor_creation_start_ordinal(const struct broker_cursor_change *change);
// Lowers the result of broker_cursor_creation_start_ordinal to `start`, while the creation is
// delayed.
void broker_cursor_creation_lower_start(struct broker_cursor_change *change, uint64_t start);

#endif
