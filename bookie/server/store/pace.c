#include "bookie/server/store/pace.h"

#include "runtime/loop.h"

#define IDLE_NS RT_NS_PER_S
#define WAIT_MAX_NS RT_NS_PER_S
// The latency that the journal may add on purpose (bookie/server/journal/group_wait.h).
#define SLACK_NS (2 * RT_NS_PER_MS)

enum {
    RECENT_ADDS = 16,
    USUAL_MS = 30000,
    USUAL_SHARE = 4,
    SLOW_SHARE = 16,
    WRITE_BYTES = 256 << 10
};

bool bookie_pace_is_idle(const struct bookie_pace *pace, uint64_t now_ns) {
    return pace->added_ns == 0 || now_ns > pace->added_ns + IDLE_NS;
}

// Records the latency of an add. Adds that end at the same time shared one sync, and count once.
void bookie_pace_record_add(struct bookie_pace *pace, uint64_t now_ns, uint64_t took_ns) {
    if (now_ns <= pace->added_ns) return;
    if (pace->added_ns == 0) pace->recent_ns = pace->usual_ns = took_ns;
    uint64_t passed_ms = now_ns / RT_NS_PER_MS - pace->added_ns / RT_NS_PER_MS;
    pace->added_ns = now_ns;
    pace->recent_ns = (pace->recent_ns * (RECENT_ADDS - 1) + took_ns) / RECENT_ADDS;
    if (pace->recent_ns <= pace->usual_ns || passed_ms >= USUAL_MS)
        pace->usual_ns = pace->recent_ns;
    else
        pace->usual_ns += (pace->recent_ns - pace->usual_ns) * passed_ms / USUAL_MS;
}

bool bookie_pace_is_slow(const struct bookie_pace *pace, uint64_t now_ns) {
    return !bookie_pace_is_idle(pace, now_ns) && pace->recent_ns > 2 * pace->usual_ns &&
           pace->recent_ns > pace->usual_ns + SLACK_NS;
}

void bookie_pace_spend(struct bookie_pace *pace, uint64_t begun_ns, uint64_t now_ns) {
    if (bookie_pace_is_idle(pace, now_ns) || now_ns <= begun_ns) return;
    uint64_t share = bookie_pace_is_slow(pace, now_ns) ? SLOW_SHARE : USUAL_SHARE;
    uint64_t wait_ns =
        bookie_pace_wait_ns(pace, now_ns) + (now_ns - begun_ns) * (share * pace->sharers - 1);
    pace->free_ns = now_ns + (wait_ns < WAIT_MAX_NS ? wait_ns : WAIT_MAX_NS);
}

uint64_t bookie_pace_wait_ns(const struct bookie_pace *pace, uint64_t now_ns) {
    return pace->free_ns > now_ns ? pace->free_ns - now_ns : 0;
}

size_t bookie_pace_write_bytes(const struct bookie_pace *pace, uint64_t now_ns) {
    return bookie_pace_is_idle(pace, now_ns) ? SIZE_MAX : WRITE_BYTES;
}
