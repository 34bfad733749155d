// Topic names of `geminga perf`.
#ifndef GEMINGA_CLI_PERF_PERF_TOPICS_H
#define GEMINGA_CLI_PERF_PERF_TOPICS_H

#include "runtime/arena.h"

// Sets `topics` to the given names, or to NAME-0 to NAME-(count-1) if one name is given. Returns
// false if the number of names is neither 1 nor `count`.
bool perf_topics(const char *const *given, size_t given_count, size_t count, struct rt_arena *arena,
                 const char ***topics);

#endif
