// The budget of the disk for background work: flushes, compaction, scrubbing and the removal of
// files. Each works in short steps, and spends the time that a step took. The next step of any of
// them then has to wait for a multiple of that time, which depends on the adds of clients:
//
//   no add for a second              no pause
//   adds are as fast as usual        a quarter of the time is for background work
//   adds take twice as long or more  a sixteenth, if they are also a millisecond slower
//
// Time is measured instead of bytes, so the budget suits any disk. Stores on the same disk share no
// state: each divides its budget by their number, and all see the adds slow down. Work that adds
// are waiting for, or that frees a full disk, does not ask. Private to bookie/server/store.
#ifndef GEMINGA_BOOKIE_SERVER_STORE_PACE_H
#define GEMINGA_BOOKIE_SERVER_STORE_PACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

// Zero-initialised except for `sharers`.
struct bookie_pace {
    unsigned sharers;    // stores on the disk, at least 1
    uint64_t added_ns;   // time of the last add; 0: none yet
    uint64_t recent_ns;  // average duration of the last adds
    uint64_t usual_ns;   // follows recent_ns down at once, and up within half a minute
    uint64_t free_ns;    // time from which the next step may begin
};

void bookie_pace_record_add(struct bookie_pace *pace, uint64_t now_ns, uint64_t took_ns);
bool bookie_pace_is_idle(const struct bookie_pace *pace, uint64_t now_ns);
bool bookie_pace_is_slow(const struct bookie_pace *pace, uint64_t now_ns);
// Records that a step that began at `begun_ns` has ended.
void bookie_pace_spend(struct bookie_pace *pace, uint64_t begun_ns, uint64_t now_ns);
uint64_t bookie_pace_wait_ns(const struct bookie_pace *pace, uint64_t now_ns);  // a second at most
// How much a step should write at once, because a sync may have to wait for all of it.
size_t bookie_pace_write_bytes(const struct bookie_pace *pace, uint64_t now_ns);

#endif
