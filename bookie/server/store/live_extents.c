#include "bookie/server/store/live_extents.h"

#include <stdlib.h>

enum { STEP_RECORDS = 10000 };

void bookie_live_extents_begin(struct bookie_live_extents *live, struct rt_kv *kv, uint64_t file) {
    *live = (struct bookie_live_extents){
        .iter = rt_kv_iter_new(kv, NULL, BOOKIE_COLUMN_EXTENTS), .file = file, .has_begun = true};
    rt_kv_iter_first(live->iter);
}

static int location_compare(const void *a, const void *b) {
    uint64_t left = ((const struct bookie_location *)a)->offset;
    uint64_t right = ((const struct bookie_location *)b)->offset;
    return left < right ? -1 : left > right;
}

static size_t location_count(const struct bookie_live_extents *live) {
    return live->locations.size / sizeof(struct bookie_location);
}

static void search_end(struct bookie_live_extents *live) {
    rt_kv_iter_free(live->iter);
    live->iter = NULL;
    if (location_count(live) == 0) return;
    qsort(live->locations.data, location_count(live), sizeof(struct bookie_location),
          location_compare);
}

static rt_err search_step(struct bookie_live_extents *live) {
    for (unsigned i = 0; i < STEP_RECORDS; i++) {
        struct bookie_location location;
        if (!rt_kv_iter_valid(live->iter)) {
            rt_err err = rt_kv_iter_err(live->iter);
            if (!err) search_end(live);
            return err;
        }
        rt_err err = bookie_location_read(rt_kv_iter_key(live->iter), rt_kv_iter_value(live->iter),
                                          &location);
        if (err) return err;
        if (location.file == live->file)
            rt_buf_append(&live->locations, RT_BYTES(&location, sizeof(location)));
        rt_kv_iter_next(live->iter);
    }
    return RT_OK;
}

rt_err bookie_live_extents_next_now(struct bookie_live_extents *live,
                                    const struct bookie_location **location) {
    if (live->iter) {
        rt_err err = search_step(live);
        return err ? err : RT_EAGAIN;
    }
    if (live->next == location_count(live)) return RT_ENOTFOUND;
    const struct bookie_location *all = (const void *)live->locations.data;
    *location = &all[live->next++];
    return RT_OK;
}

void bookie_live_extents_fini(struct bookie_live_extents *live) {
    if (live->iter) rt_kv_iter_free(live->iter);
    rt_buf_fini(&live->locations);
    *live = (struct bookie_live_extents){0};
}
