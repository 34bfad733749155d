#include "bookie/server/store/direct_tail.h"

#include "bookie/server/store/direct.h"

static uint64_t page_up(uint64_t offset) {
    return (offset + RT_FILE_ALIGN - 1) / RT_FILE_ALIGN * RT_FILE_ALIGN;
}

// Reads the extent at `offset`, which has to belong to the batch at `batch`. Fails with
// RT_ENOTFOUND if no such extent begins there, and RT_ECORRUPT if one does but fails verification.
static rt_err extent_read(const struct bookie_direct_tail *tail, struct bookie_extent_scan *scan,
                          uint64_t batch, uint64_t offset) {
    scan->at = offset;
    rt_err err = bookie_extent_scan_next_now(scan);
    if (err && err != RT_ECORRUPT) return err;
    bool is_there = scan->offset == offset && scan->head.count > 0 &&
                    bookie_direct_generation_matches_batch(scan->head.generation, tail->owner,
                                                           scan->file_id, batch);
    return is_there ? err : RT_ENOTFOUND;
}

// Advances `*end` from the beginning of a batch to the first extent that does not verify.
static rt_err batches_read(struct bookie_direct_tail *tail, struct bookie_extent_scan *scan,
                           uint64_t *end, struct rt_why *why) {
    for (uint64_t batch = *end;;) {
        rt_err err = extent_read(tail, scan, batch, *end);
        if (err == RT_ENOTFOUND || err == RT_ECORRUPT) {
            tail->dropped_at = *end != batch || *end < scan->end ? *end : 0;
            return RT_OK;
        }
        if (err) return rt_why_set(why, err, "%s", rt_err_text(err));
        if (tail->each) err = tail->each(tail, &scan->extent, why);
        if (err) return err;
        *end = scan->at;
        if (bookie_direct_is_last(scan->head.generation)) *end = batch = page_up(*end);
    }
}

static rt_err damage_error_set(uint64_t end, uint64_t durable_end, struct rt_why *why) {
    return rt_why_set(why, RT_ECORRUPT,
                      "what follows byte %llu does not verify, but the file was durable up to byte "
                      "%llu: acknowledged entries are damaged",
                      (unsigned long long)end, (unsigned long long)durable_end);
}

// Fails if another batch begins after `end`. A batch is written only when all earlier ones are
// durable, so even a torn one proves damage at `end`.
static rt_err later_batches_check_absent(const struct bookie_direct_tail *tail,
                                         struct bookie_extent_scan *scan, uint64_t end,
                                         struct rt_why *why) {
    for (uint64_t page = page_up(end + 1); page < scan->end; page += RT_FILE_ALIGN) {
        rt_err err = extent_read(tail, scan, page, page);
        if (err == RT_ENOTFOUND) continue;
        if (err && err != RT_ECORRUPT) return rt_why_set(why, err, "%s", rt_err_text(err));
        return damage_error_set(end, page, why);
    }
    return RT_OK;
}

rt_err bookie_direct_tail_read_now(struct bookie_direct_tail *tail, const char *path,
                                   const struct bookie_file_record *record, uint64_t durable_end,
                                   struct rt_why *why) {
    struct bookie_extent_scan scan;
    uint64_t end = record->size;
    rt_err err = bookie_extent_scan_open_now(&scan, tail->machine, tail->kv, path, tail->owner,
                                             record->id, 0);
    if (!err) err = rt_file_size_now(scan.file, &scan.end);
    if (err) rt_why_write(why, "%s", rt_err_text(err));
    if (!err) err = batches_read(tail, &scan, &end, why);
    if (!err && end < durable_end) err = damage_error_set(end, durable_end, why);
    if (!err) err = later_batches_check_absent(tail, &scan, end, why);
    bookie_extent_scan_close_now(&scan);
    return err ? rt_why_prefix(why, err, "%s", path) : RT_OK;
}

rt_err bookie_direct_tail_is_newer_now(const struct bookie_direct_tail *tail, const char *path,
                                       uint64_t file, uint64_t generation, bool *is_newer) {
    struct bookie_extent_scan scan;
    rt_err err =
        bookie_extent_scan_open_now(&scan, tail->machine, tail->kv, path, tail->owner, file, 0);
    if (!err) err = rt_file_size_now(scan.file, &scan.end);
    if (!err) err = extent_read(tail, &scan, BOOKIE_FILE_HEADER, BOOKIE_FILE_HEADER);
    *is_newer = !err && scan.head.generation > generation;
    bookie_extent_scan_close_now(&scan);
    return err == RT_ENOTFOUND || err == RT_ECORRUPT ? RT_OK : err;
}
