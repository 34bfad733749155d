#include "bookie/server/journal/areas.h"

#include <assert.h>

#include "bookie/server/journal/format.h"
#include "runtime/huge_memory.h"
#include "runtime/mem.h"

static const uint64_t surplus_ns = RT_NS_PER_S;
// Under load, areas are free after each flush and needed again before the next one. So under load,
// an area is released only after this many periods of surplus_ns.
enum { BUSY_PERIODS = 10 };

static uint8_t *aligned_start_of(struct rt_slab *area) {
    return area->data + (0 - (uintptr_t)area->data) % RT_FILE_ALIGN;
}

static size_t unused_area_count(const struct journal_areas *areas) {
    size_t count = 0;
    for (size_t i = 0; i < areas->count; i++) count += !rt_slab_is_shared(areas->slabs[i]);
    return count;
}

static void min_unused_count_update(struct journal_areas *areas) {
    size_t unused = unused_area_count(areas);
    if (!rt_timer_is_armed(&areas->timer)) {
        areas->unused_min = unused;
        rt_timer_after(&areas->timer, surplus_ns);
    } else if (unused < areas->unused_min) {
        areas->unused_min = unused;
    }
}

static void surplus_areas_free(struct rt_timer *timer) {
    struct journal_areas *areas = rt_container_of(timer, struct journal_areas, timer);
    bool is_busy = areas->has_opened && ++areas->periods < BUSY_PERIODS;
    areas->has_opened = false;
    if (is_busy) return rt_timer_after(timer, surplus_ns);
    areas->periods = 0;
    for (size_t i = areas->count; i-- > 0 && areas->unused_min > 0;) {
        if (rt_slab_is_shared(areas->slabs[i])) continue;
        rt_slab_drop(areas->slabs[i]);
        areas->slabs[i] = areas->slabs[--areas->count];
        areas->unused_min--;
        if (i == 0) areas->used = areas->area_bytes;  // the area that is first now may be full
    }
    if (areas->count) min_unused_count_update(areas);
}

// Moves a free area, or a new one, to the front. Returns false if there is neither.
static bool area_open(struct journal_areas *areas) {
    size_t at = 0;
    while (at < areas->count && rt_slab_is_shared(areas->slabs[at])) at++;
    if (at == areas->count_max) return false;
    if (at == areas->count) {
        areas->slabs = rt_realloc(areas->slabs, ++areas->count * sizeof(struct rt_slab *));
        struct rt_slab_pool *pool = rt_loop_slabs(areas->loop);
        size_t size = areas->area_bytes + RT_FILE_ALIGN;
        // The first area avoids huge pages: a light load leaves most of it untouched.
        areas->slabs[at] = at ? rt_slab_get_huge(pool, size, NULL) : rt_slab_get(pool, size, NULL);
    }
    struct rt_slab *area = areas->slabs[at];
    areas->slabs[at] = areas->slabs[0];
    areas->slabs[0] = area;
    areas->used = 0;
    areas->has_opened = true;
    return true;
}

struct journal_place bookie_journal_areas_find_place(struct journal_areas *areas, size_t size) {
    if (size > areas->area_bytes) return (struct journal_place){0};
    bool goes_on = areas->count && rt_slab_is_shared(areas->slabs[0]) &&
                   size <= areas->area_bytes - areas->used;
    if (!goes_on && !area_open(areas)) return (struct journal_place){0};
    struct rt_slab *area = rt_slab_hold(areas->slabs[0]);
    if (!goes_on) min_unused_count_update(areas);
    return (struct journal_place){area, aligned_start_of(area) + areas->used,
                                  areas->area_bytes - areas->used};
}

void bookie_journal_areas_mark_used(struct journal_areas *areas, const struct journal_place *place,
                                    size_t size) {
    assert(place->area == areas->slabs[0] && size <= place->room);
    areas->used = areas->area_bytes - place->room + (size_t)bookie_journal_page_up(size);
}

void bookie_journal_areas_init(struct journal_areas *areas, struct rt_loop *loop, size_t area_bytes,
                               size_t bytes_max) {
    assert(area_bytes % JOURNAL_PAGE == 0);
    *areas = (struct journal_areas){.loop = loop,
                                    .area_bytes = area_bytes,
                                    .count_max = bytes_max ? bytes_max / area_bytes + 2 : 0};
    rt_timer_init(&areas->timer, loop, surplus_areas_free, "journal.areas");
}

void bookie_journal_areas_fini(struct journal_areas *areas) {
    if (areas->count) rt_timer_cancel(&areas->timer);
    for (size_t i = 0; i < areas->count; i++) rt_slab_drop(areas->slabs[i]);
    rt_free(areas->slabs);
}
