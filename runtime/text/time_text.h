// Times in Pulsar's format (ISO 8601). Pure.
#ifndef GEMINGA_RUNTIME_TEXT_TIME_TEXT_H
#define GEMINGA_RUNTIME_TEXT_TIME_TEXT_H

#include "runtime/arena.h"

enum { RT_TIME_TEXT_SIZE = 80 };

// Writes "2026-12-18T17:11:10.123Z" and returns `text`.
char *rt_time_print(uint64_t ms, char text[RT_TIME_TEXT_SIZE]);
// Parses the format of rt_time_print. The fraction may be missing, and the offset may be +01:00.
// Fails with RT_EINVAL for another format, an invalid date, or a time before 1970.
rt_err rt_time_parse(struct rt_bytes text, uint64_t *ms);

#endif
