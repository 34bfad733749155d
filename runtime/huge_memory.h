// Huge pages for the large buffers of a busy server. They save most page faults and misses of the
// TLB, and a direct write needs fewer segments. Callable from any thread.
#ifndef GEMINGA_RUNTIME_HUGE_MEMORY_H
#define GEMINGA_RUNTIME_HUGE_MEMORY_H

#include <stddef.h>

struct rt_budget;
struct rt_slab;
struct rt_slab_pool;

enum { RT_HUGE_PAGE = 2 << 20 };

// Like rt_slab_get, for a slab that will be filled soon: touching one byte makes a whole huge page
// resident. The slab's header is part of that page.
struct rt_slab *rt_slab_get_huge(struct rt_slab_pool *pool, size_t size, struct rt_budget *budget);

// Returns NULL if the heap has to be used instead: the block is small, the kernel gives huge pages
// to all memory or to none, many blocks are mapped already, or a simulated node asks.
void *rt_huge_map(size_t size);
void rt_huge_unmap(void *memory, size_t size);
size_t rt_huge_mapped_bytes(void);

// Like rt_alloc, for blocks of a few hundred KiB that come and go all the time. They share huge
// pages, which the allocator reuses. A direct read then has far fewer pages to pin.
void *rt_huge_alloc(size_t size);

#endif
