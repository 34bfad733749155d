// Records of the side log with the labels of entries. README.md has the format. Pure.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_PRIORITIES_LEVEL_RECORD_H
#define GEMINGA_BROKER_FEATURES_QUEUES_PRIORITIES_LEVEL_RECORD_H

#include "broker/features/queues/priorities/levels.h"
#include "broker/storage/log/ledger_list.h"

// Replaces `record` by one with unsaved blocks, of about 256 KiB at most, and marks them as saved.
// Returns false if all blocks were saved before.
bool priority_record_encode(struct priority_levels *levels, const struct broker_ledger_list *spans,
                            struct rt_buf *record);
// Labels the record's entries after the ordinal `floor`. Returns the ordinal of its last entry that
// the topic has, or 0. Stops at bytes that cannot be decoded; the other entries stay unknown.
uint64_t priority_record_apply(struct priority_levels *levels,
                               const struct broker_ledger_list *spans, uint64_t floor,
                               struct rt_bytes record);

#endif
