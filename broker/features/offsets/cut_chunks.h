// Finds the chunked messages that straddle a log start. A message counts as deleted only with its
// last chunk, and an earlier chunk does not say where that lies. So a SCAN reads ahead from the
// first chunk that it is asked about, notes the messages that are incomplete at the log start, and
// looks for their ends. A message without an end counts as deleted once it is given up
// (chunk_ranges.h).
//
// Nothing is stored. A scan holds its topic, and is freed some seconds after its last use.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_OFFSETS_CUT_CHUNKS_H
#define GEMINGA_BROKER_FEATURES_OFFSETS_CUT_CHUNKS_H

#include "broker/topic/feature.h"

struct broker_log_cut {
    int64_t offset;    // the log start
    uint64_t ordinal;  // entries without a stamp are deleted up to this one
};

// Decides about an entry below the log start. Returns BROKER_DISPATCH_SEND for a chunk of a message
// that ends, or may end, after the log start. Returns BROKER_DISPATCH_WAIT if that is not known
// yet; the topic will be woken.
enum broker_dispatch_decision broker_cut_chunks_decision(
    const struct broker_subscription *subscription, struct broker_log_cut cut,
    const struct managed_entry *entry, const struct broker_entry_facts *facts);
// Whether a scan is reading, and will wake the topic. If not, `*err` says why one has failed.
bool broker_cut_chunks_is_searching(const struct broker_topic *topic, rt_err *err);

#endif
