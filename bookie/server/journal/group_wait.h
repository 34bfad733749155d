// Decides whether a batch of few records waits for more. A sync costs as much processor time as
// several messages, and a fast disk would get one for each message of a moderate stream.
//
// A small batch is held until about `interval_ns` after the previous write began. So a rare
// message never waits, and neither does any on a disk whose sync takes that long. Waiting is
// useless if the producers wait for their answers: after a few waits during which nothing more
// arrived, many batches are written at once. No I/O here. Private to bookie/server/journal.
#ifndef GEMINGA_BOOKIE_SERVER_JOURNAL_GROUP_WAIT_H
#define GEMINGA_BOOKIE_SERVER_JOURNAL_GROUP_WAIT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

// Zero-initialised except for `interval_ns`; 0 turns waiting off.
struct bookie_group_wait {
    uint64_t interval_ns;
    uint64_t written_ns;  // when the previous write began
    uint64_t arrived_ns;  // when the latest record was added
    uint64_t held_ns;     // since when the next batch waits; 0: it does not
    unsigned misses;      // useless waits in a row
    unsigned skips;       // batches that will not wait
};

// Returns the time until which the next batch waits, or 0 if it is to be written now.
uint64_t bookie_group_wait_deadline(struct bookie_group_wait *wait, uint64_t now_ns,
                                    unsigned records, size_t bytes);
void bookie_group_wait_record_write(struct bookie_group_wait *wait, uint64_t now_ns);

#endif
