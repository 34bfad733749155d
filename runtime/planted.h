// Tests plant bugs in production code, to prove that they would find such bugs. Only the objects
// that gem_planted_bugs (cmake/Targets.cmake) builds for these tests have the bugs. In all others
// the condition is a constant, so the compiler drops the code behind it.
#ifndef GEMINGA_RUNTIME_PLANTED_H
#define GEMINGA_RUNTIME_PLANTED_H

#include <stdbool.h>

static inline bool rt_planted(bool is_chosen) {
#ifdef GEMINGA_PLANTED_BUGS
    return is_chosen;
#else
    (void)is_chosen;
    return false;
#endif
}

#endif
