// A survey finds the segments of entries that the record does not describe, for one ledger. If the
// first and the last of them have stamps, all have. Otherwise it reads and counts them all. Private
// to this folder.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_OFFSETS_SURVEY_H
#define GEMINGA_BROKER_FEATURES_OFFSETS_SURVEY_H

#include "broker/features/offsets/state.h"

// After an error the caller starts another scan later. RT_EAGAIN means that entries have to be
// counted, for which the topic's load must not wait. The topic is held during the call.
typedef void broker_survey_done_fn(struct broker_offsets *self, rt_err err);

// The log must have an entry after the last segment (newer), or before the first one (older).
void broker_offsets_count_newer(struct broker_offsets *self, broker_survey_done_fn *done);
void broker_offsets_count_older(struct broker_offsets *self, broker_survey_done_fn *done);
// The scan under way, if there is one, changes nothing more and does not call `done`.
void broker_offsets_count_abandon(struct broker_offsets *self);

// Returns the latest timestamp of the entry's records, or -1.
int64_t broker_entry_latest_timestamp(const struct broker_entry_facts *facts);

#endif
