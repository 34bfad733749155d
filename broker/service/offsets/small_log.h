// Whether a new group may begin at the start of a log, although it has asked for the end. Pure.
#ifndef GEMINGA_BROKER_SERVICE_OFFSETS_SMALL_LOG_H
#define GEMINGA_BROKER_SERVICE_OFFSETS_SMALL_LOG_H

#include "broker/features/offsets/request.h"

// Whether the log was never trimmed and has at most this many messages. `start` is the answer to
// BROKER_OFFSET_START. Offsets that have jumped, as after a restore, do not tell the size, so
// entries are counted then.
static inline bool broker_log_is_small(const struct broker_offset_answer *start,
                                       int64_t messages_max) {
    const struct broker_offset_bounds *bounds = &start->bounds;
    const int64_t size = bounds->end > INT32_MAX ? (int64_t)start->ordinal : bounds->end;
    return !bounds->start && size <= messages_max;
}

#endif
