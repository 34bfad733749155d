// The clock, for all files of the real machine.
#include <time.h>

#include "runtime/real/machine.h"

// The kernel's clock is 0 at boot. Ours is a day ahead, so that "one period ago" is never negative.
// Otherwise a token bucket would not be full until one period after boot.
#define START_NS (UINT64_C(86400) * RT_NS_PER_S)

uint64_t real_mono_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return START_NS + (uint64_t)now.tv_sec * RT_NS_PER_S + (uint64_t)now.tv_nsec;
}
