// Memory for batches that the write cache may keep, so that an entry is copied only once.
//
// An area is a slab in which batches follow each other, each aligned to a page. It is used again
// when all references to it are dropped, which is after the flush of its entries. Areas are kept
// for that, because the kernel has to zero each page of new memory. Surplus ones are freed a few
// seconds after the load has ended.
#ifndef GEMINGA_BOOKIE_SERVER_JOURNAL_AREAS_H
#define GEMINGA_BOOKIE_SERVER_JOURNAL_AREAS_H

#include "runtime/loop.h"
#include "runtime/slab.h"

struct journal_areas {
    struct rt_loop *loop;
    size_t area_bytes;
    struct rt_slab **slabs;  // the first one is being filled
    size_t count, count_max;
    size_t used;        // bytes of the first area, a multiple of the page size
    size_t unused_min;  // least number of unreferenced areas during the last `periods`
    unsigned periods;   // of the timer
    bool has_opened;    // an area was begun in the current period
    struct rt_timer timer;
};

struct journal_place {
    struct rt_slab *area;  // held; NULL: no place
    uint8_t *memory;
    size_t room;
};

// The total size may exceed `bytes_max` by two partly filled areas. If it is 0, there are no areas.
void bookie_journal_areas_init(struct journal_areas *areas, struct rt_loop *loop, size_t area_bytes,
                               size_t bytes_max);
void bookie_journal_areas_fini(struct journal_areas *areas);
// Returns a place with room for `size` bytes, or none if all areas are in use.
struct journal_place bookie_journal_areas_find_place(struct journal_areas *areas, size_t size);
// Records that `size` bytes were written to the place that was returned last.
void bookie_journal_areas_mark_used(struct journal_areas *areas, const struct journal_place *place,
                                    size_t size);

#endif
