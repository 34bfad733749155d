// Compares a definition's record with the local value, and decides what follows. Pure.
#ifndef GEMINGA_BROKER_SERVICE_DEFINITIONS_SETTLE_H
#define GEMINGA_BROKER_SERVICE_DEFINITIONS_SETTLE_H

#include "broker/records/definition.h"

// The result of a kind's `read`, and the circumstances.
struct definition_view {
    json_t *value;
    int64_t made_ms;  // 0: the kind has no subjects
    bool lacks_subject, is_copy;
    bool is_explicit;    // a user has set the value since the last read
    bool overwrites;     // the kind is optional
    bool is_translated;  // as the kind says of the key
    bool is_applied;     // the record has just been applied
    bool publishes;      // the namespace lists other clusters
    bool is_late;     // the record is from before the clusters shared it, and must remove nothing
    bool is_recent;   // the record's change was made while the clusters shared it
    bool may_be_old;  // a change of the local value may be from that time
    const char *cluster;
    int64_t now_ms;
};

enum definition_step {
    DEFINITION_REST,
    DEFINITION_APPLY,  // after the record has been stored
    DEFINITION_WAIT    // for the subject
};

// Changes `record`, which has only its kind and key if none is stored. Unless its version stays 0,
// the caller stores it.
enum definition_step definition_reconcile(struct broker_definition *record,
                                          const struct definition_view *view);
// Whether the local value differs from the record's, and will continue to.
bool definition_is_in_conflict(const struct broker_definition *record);

#endif
