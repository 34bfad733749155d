// The scrubber: reads and verifies every ledger file, one after the other. A pass begins at a
// random file, so that all files are verified in time even if the bookie restarts often.
//
// Private to bookie/server/upkeep. Loop: the bookie's.
#ifndef GEMINGA_BOOKIE_SERVER_UPKEEP_SCRUB_H
#define GEMINGA_BOOKIE_SERVER_UPKEEP_SCRUB_H

#include "bookie/server/upkeep/upkeep.h"

enum { BOOKIE_DAMAGES_MAX = 1000 };

// Embedded in its owner; zero-initialised except for `options`, `done` and `found`.
struct bookie_scrubber {
    const struct bookie_upkeep_options *options;
    void (*done)(struct bookie_scrubber *scrubber);
    void (*found)(struct bookie_scrubber *scrubber, const struct bookie_damage *damage);
    bool is_running;
    bool stops;  // stop after the current file
    bool has_wrapped;
    bool has_more;  // a pass has found so much damage that some may not be reported
    // File ids. A pass goes from the file after `first` to `newest`, then from the start to
    // `first`. `last` was verified last.
    uint64_t first, newest, last;
    struct bookie_verify_op op;
    uint64_t bytes;    // verified since the start of the bookie
    uint64_t damaged;  // damaged extents found in this pass
    // Of struct bookie_damage: the known damage, and the damage found in this pass, which replaces
    // the known one at the end of the pass.
    struct rt_buf damages, fresh;
};

void bookie_scrubber_start(struct bookie_scrubber *scrubber, struct rt_random *random);
const struct bookie_damage *bookie_scrubber_damages(const struct bookie_scrubber *scrubber,
                                                    size_t *count);
void bookie_scrubber_on_mended(struct bookie_scrubber *scrubber,
                               const struct bookie_damage *damage);
void bookie_scrubber_fini(struct bookie_scrubber *scrubber);

#endif
