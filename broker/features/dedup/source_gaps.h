// Gaps: ranges of positions in a source topic that a replicator has passed but this topic has not
// stored. A gap arises when this cluster is restored from a backup, or this topic is recreated, and
// the replicator continues. If the replicator's cursor is reset, the entries in a gap are not
// duplicates, although later ones are stored. Pure.
#ifndef GEMINGA_BROKER_FEATURES_DEDUP_SOURCE_GAPS_H
#define GEMINGA_BROKER_FEATURES_DEDUP_SOURCE_GAPS_H

#include "proto/pulsar/managed_ledger.h"

enum { BROKER_SOURCE_GAPS_MAX = 6 };

// These values are stored, so they must not change.
enum broker_gap_kind {
    BROKER_GAP_UNKNOWN,  // the source does not tell its history
    BROKER_GAP_UNSENT,   // nothing in it was ever sent: as a rule it has no messages at all
    BROKER_GAP_LOST      // this topic had confirmed messages in it
};

// What a replicator of Geminga says with its markers, and with its first message after connecting.
struct broker_source_history {
    bool is_known;
    struct proto_ml_position confirmed;  // the last message that this topic has confirmed to it
    struct proto_ml_position gone;       // up to here it has nothing to send any more
};

struct broker_source_gap {
    struct proto_ml_position after, before;  // both are outside of it
    enum broker_gap_kind kind;
};

struct broker_source_gaps {
    struct broker_source_gap items[BROKER_SOURCE_GAPS_MAX + 1];  // sorted; one is spare
    unsigned count;
    bool has_overflowed;  // one that may have messages was forgotten or joined; reset by the caller
};

bool broker_source_is_before(struct proto_ml_position a, struct proto_ml_position b);
// Returns false if the gap is empty. Beyond the limit the oldest unsent gap is forgotten, or else
// the oldest unknown one. Lost ones are merged, which causes duplicates at worst.
bool broker_source_gaps_add(struct broker_source_gaps *gaps, struct broker_source_gap gap);
bool broker_source_gaps_have(const struct broker_source_gaps *gaps,
                             struct proto_ml_position position);
// Called when an entry in a gap was stored. `keeps_front` means that the part of the gap before it
// is still missing.
void broker_source_gaps_fill(struct broker_source_gaps *gaps, struct proto_ml_position position,
                             bool keeps_front);
// Removes the positions after `after`, up to and including `last`, where the source has nothing to
// send.
void broker_source_gaps_clear(struct broker_source_gaps *gaps, struct proto_ml_position after,
                              struct proto_ml_position last);
bool broker_source_gaps_have_lost(const struct broker_source_gaps *gaps);

#endif
