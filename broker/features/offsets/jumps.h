// The latest jumps of a topic's offsets, such as after a restore, so that a lag leaves them out.
// Their text in the topic's record has "FROM,TO;" for each. Private to this folder.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_OFFSETS_JUMPS_H
#define GEMINGA_BROKER_FEATURES_OFFSETS_JUMPS_H

#include "broker/features/offsets/state.h"

#define BROKER_OFFSET_JUMPS_KEY "geminga.offsetJumps"

// Notes that the entry after the last segment begins at this offset. Returns true if that is a new
// jump.
bool broker_jumps_record(struct broker_offsets *self, int64_t offset);
void broker_jumps_write(const struct broker_offsets *self, struct rt_buf *text);
// Stops at the first invalid jump.
void broker_jumps_read(struct broker_offsets *self, struct rt_bytes text);

#endif
