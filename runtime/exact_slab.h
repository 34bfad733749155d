// Slabs of an exact size, for small counted objects of which a process keeps very many.
#ifndef GEMINGA_RUNTIME_EXACT_SLAB_H
#define GEMINGA_RUNTIME_EXACT_SLAB_H

#include "runtime/slab.h"

// Like rt_slab_get without a budget, but the slab comes from the heap and returns there.
struct rt_slab *rt_slab_get_exact(struct rt_slab_pool *pool, size_t size);

#endif
