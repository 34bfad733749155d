// The record that Geminga 0.4 keeps for a standby namespace. README.md lists its members. Pure.
#ifndef GEMINGA_BROKER_FEATURES_FORMER_STANDBY_RECORD_H
#define GEMINGA_BROKER_FEATURES_FORMER_STANDBY_RECORD_H

#include "runtime/json/json.h"

// What an ended record means for the offsets of the namespace's topics.
struct former_standby_rule {
    int64_t leap_epoch;     // of the last promotion; 0: there was none
    int64_t ignored_floor;  // 0.4 ignored a restore's floor from this offset on; 0: none
    bool was_promoted;      // no planned switch followed that promotion
};

bool former_standby_is_valid(const json_t *record);
// Turns standby mode off in a valid record. Returns false, and changes nothing, if it is off.
// `is_recovered`: the cluster has a recovery record.
bool former_standby_end(json_t *record, int64_t now_ms, bool is_recovered);
struct former_standby_rule former_standby_rule_of(const json_t *record);

// The offsets of one topic. Zero stands for a missing property.
struct former_standby_offsets {
    int64_t end;    // of the stored frontier, which lags by one ledger at most
    int64_t floor;  // of a restore
    int64_t epoch;  // the last leap epoch that they take into account
    bool has_epoch;
    bool has_ledger_floors;  // so the floor is not from release 0.4
    bool is_new;             // the topic was created after the last promotion
};
// Returns the floor that the topic needs from now on; 0: none.
int64_t former_standby_floor(const struct former_standby_rule *rule,
                             const struct former_standby_offsets *offsets);

#endif
