// Slabs into which a disk reads many records at once, and which are not changed afterwards.
#ifndef GEMINGA_RUNTIME_SPAN_SLAB_H
#define GEMINGA_RUNTIME_SPAN_SLAB_H

#include "runtime/slab.h"

// Like rt_slab_get_exact, but in huge pages if possible (rt_huge_alloc).
struct rt_slab *rt_slab_get_span(struct rt_slab_pool *pool, size_t size);

// Records that the checksum of each record in such a slab was verified in this very memory. Must be
// called before the first slice is passed on. A copy of a slice does not have the mark. The mark
// expires, because a cache may keep the slab for days, in which a bit of its memory may flip.
enum { RT_SLAB_VERIFIED_MS = 1000 };
void rt_slab_mark_verified(struct rt_slab *slab, uint64_t verified_ns);
bool rt_slice_is_verified(struct rt_slice slice, uint64_t now_ns);

#endif
