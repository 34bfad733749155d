// An unreadable entry without a recorded chunk range (chunk_ranges.h) may be the last chunk of any
// earlier message. This reads the entries before it to find the incomplete messages, and keeps only
// those.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_OFFSETS_CHUNK_LOOKBACK_H
#define GEMINGA_BROKER_FEATURES_OFFSETS_CHUNK_LOOKBACK_H

#include <stdint.h>

struct broker_offsets;

// No message that ends after `passed` has a chunk at or before `clear`. Both are ordinals.
struct broker_lookback {
    uint64_t passed, clear;
    bool is_reading;
};

// Reads the entries after `reach` up to `passed`, and trims the topic if that frees any.
void broker_lookback_start(struct broker_offsets *offsets, uint64_t reach, uint64_t passed);
// Returns the ordinal up to which the messages that end after `passed` need no entry, or 0 if that
// is unknown.
uint64_t broker_lookback_trim_limit(const struct broker_offsets *offsets, uint64_t passed);

#endif
