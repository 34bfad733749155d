// jemalloc's statistics, and its settings that can only be made at run time. cli/memory.c has the
// others. Also the blocks with huge pages (huge_memory.h).
#include "runtime/real/allocator.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "runtime/backend.h"
#include "runtime/huge_memory.h"
#include "runtime/mem.h"
#include "runtime/real/real.h"

// jemalloc's; NULL with another allocator.
extern int mallctl(const char *name, void *old_value, size_t *old_size, void *new_value,
                   size_t new_size) __attribute__((weak));
extern void *mallocx(size_t size, int flags) __attribute__((weak));

void real_arena_separate(void) {
    unsigned shared = 0, arena = 0;
    size_t size = sizeof(unsigned);
    if (!mallctl || mallctl("opt.narenas", &shared, &size, NULL, 0) || shared > 1) return;
    if (mallctl("arenas.create", &arena, &size, NULL, 0)) return;
    mallctl("thread.arena", NULL, NULL, &arena, sizeof(arena));  // or it stays in the shared one
}

void real_thread_cache_flush(void) {
    if (mallctl) mallctl("thread.tcache.flush", NULL, NULL, NULL, 0);
}

uint64_t real_allocated_bytes(void) {
    uint64_t epoch = 1;  // writing it refreshes the statistics
    size_t allocated = 0, size = sizeof(allocated);
    if (!mallctl || mallctl("epoch", NULL, NULL, &epoch, sizeof(epoch))) return 0;
    if (mallctl("stats.allocated", &allocated, &size, NULL, 0)) return 0;
    return allocated + rt_huge_mapped_bytes();
}

// Applies oversize_threshold to the first arena, which in jemalloc 5.3 keeps the default of 8 MiB.
void rt_real_allocator_configure(void) {
    size_t threshold = 0, size = sizeof(threshold);
    if (!mallctl || mallctl("opt.oversize_threshold", &threshold, &size, NULL, 0) || !threshold)
        return;
    mallctl("arena.0.oversize_threshold", NULL, NULL, &threshold, size);
}

// HUGE PAGES

// Each block is a mapping of its own, and a process may have only about 65,000 of them.
static const size_t huge_bytes_max = (size_t)1024 * RT_HUGE_PAGE;
static atomic_size_t huge_bytes;
static bool huge_needs_advice;

static void huge_mode_read(void) {
    char mode[64] = {0};
    int fd = open("/sys/kernel/mm/transparent_hugepage/enabled", O_RDONLY | O_CLOEXEC);
    if (fd < 0) return;
    huge_needs_advice = read(fd, mode, sizeof(mode) - 1) > 0 && strstr(mode, "[madvise]");
    close(fd);
}

static size_t pages_size(size_t size) {
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    return (size + page - 1) / page * page;
}

// Simulated nodes must allocate from their heap, since a crash frees only its blocks.
static bool is_simulated(void) {
    struct rt_heap *heap = rt_heap_enter(NULL);
    rt_heap_enter(heap);
    return heap != NULL;
}

static bool may_advise(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    if (is_simulated()) return false;
    pthread_once(&once, huge_mode_read);
    return huge_needs_advice;
}

void *rt_huge_map(size_t size) {
    if (size < RT_HUGE_PAGE || size > huge_bytes_max) return NULL;
    if (!may_advise() || atomic_load(&huge_bytes) > huge_bytes_max - size) return NULL;
    size = pages_size(size);
    char *base =
        mmap(NULL, size + RT_HUGE_PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (base == MAP_FAILED) return NULL;
    size_t before = -(uintptr_t)base % RT_HUGE_PAGE;
    if (before) munmap(base, before);
    munmap(base + before + size, RT_HUGE_PAGE - before);
    madvise(base + before, size, MADV_HUGEPAGE);  // after an error the block has small pages
    atomic_fetch_add(&huge_bytes, size);
    return base + before;
}

void rt_huge_unmap(void *memory, size_t size) {
    munmap(memory, pages_size(size));
    atomic_fetch_sub(&huge_bytes, pages_size(size));
}

size_t rt_huge_mapped_bytes(void) {
    return atomic_load(&huge_bytes);
}

// An arena of their own keeps the huge pages from the rest of the heap, which they would bloat.
static unsigned huge_arena;  // 0: there is none

// With another allocator in LD_PRELOAD, jemalloc is still linked, but free() cannot take its
// blocks. The calling thread must have allocated before.
static bool jemalloc_serves_malloc(void) {
    uint64_t allocated = 0;
    size_t size = sizeof(allocated);
    return mallctl && !mallctl("thread.allocated", &allocated, &size, NULL, 0) && allocated > 0;
}

static void huge_arena_create(void) {
    size_t size = sizeof(huge_arena);
    if (!jemalloc_serves_malloc() || mallctl("arenas.create", &huge_arena, &size, NULL, 0)) return;
    // Giving back a free block splits its huge page, so that waits longer than in other arenas.
    ssize_t decay_ms = 30000;
    char name[64];
    snprintf(name, sizeof(name), "arena.%u.dirty_decay_ms", huge_arena);
    mallctl(name, NULL, NULL, &decay_ms, sizeof(decay_ms));
}

void *rt_huge_alloc(size_t size) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    // A larger block would stay resident for the arena's long decay, outside of any budget.
    if (size > RT_HUGE_PAGE || !may_advise()) return rt_alloc(size);
    pthread_once(&once, huge_arena_create);
    // The flags are jemalloc's MALLOCX_ARENA(huge_arena).
    char *memory = huge_arena ? mallocx(size, (int)(huge_arena + 1) << 20) : NULL;
    if (!memory) return rt_alloc(size);
    // The advice must cover whole huge pages. After an error the block has small pages.
    size_t before = (uintptr_t)memory % RT_HUGE_PAGE;
    size_t behind = -(uintptr_t)(memory + size) % RT_HUGE_PAGE;
    madvise(memory - before, before + size + behind, MADV_HUGEPAGE);
    return memory;
}
