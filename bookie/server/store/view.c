#include "bookie/server/store/view.h"

#include <stdio.h>

#include "bookie/server/store/direct_tail.h"
#include "runtime/mem.h"

#define CACHE_BYTES ((size_t)8 << 20)

enum { PATH_SIZE = 1024 };

// OPENING

static rt_err index_open(struct bookie_view *view, const char *index_dir, struct rt_why *why) {
    char path[PATH_SIZE];
    bool is_there = false;
    snprintf(path, sizeof(path), "%.1000s/index", index_dir);
    rt_err err = rt_path_exists_now(view->machine, path, &is_there);
    if (!err && !is_there)
        return rt_why_set(why, RT_ENOTFOUND,
                          "%s: there is no index; if it was lost, 'geminga bookie rebuild-index' "
                          "makes it anew",
                          path);
    if (err) return rt_why_set(why, err, "%s: %s", path, rt_err_text(err));
    err = bookie_index_open_now(view->machine, path, CACHE_BYTES, &view->kv, why);
    if (err) {
        view->kv = NULL;
        return err;
    }
    err = bookie_index_state_now(view->kv, &view->state);
    return err ? rt_why_set(why, err, "%s: its state: %s", path, rt_err_text(err)) : RT_OK;
}

static rt_err records_read(struct bookie_view *view, struct rt_why *why) {
    struct rt_kv_iter *iter = rt_kv_iter_new(view->kv, NULL, BOOKIE_COLUMN_FILES);
    rt_err err = RT_OK;
    for (rt_kv_iter_first(iter); !err && rt_kv_iter_valid(iter); rt_kv_iter_next(iter)) {
        size_t size = (view->file_count + 1) * sizeof(*view->files);
        view->files = rt_realloc(view->files, size);
        struct bookie_view_file *file = &view->files[view->file_count++];
        *file = (struct bookie_view_file){.path = NULL};
        err = bookie_file_record_read(rt_kv_iter_key(iter), rt_kv_iter_value(iter), &file->record);
    }
    if (!err) err = rt_kv_iter_err(iter);
    rt_kv_iter_free(iter);
    return err ? rt_why_set(why, err, "ledger files in the index: %s", rt_err_text(err)) : RT_OK;
}

static void unknown_look(struct bookie_view *view, const char *directory, uint64_t id) {
    const struct bookie_direct_tail tail = {
        .machine = view->machine, .kv = view->kv, .owner = view->state.owner};
    char *path = bookie_file_path(directory, id);
    bool is_newer = false;
    // A file that cannot be read proves nothing about the index.
    RT_IGNORE(bookie_direct_tail_is_newer_now(&tail, path, id, view->state.generation, &is_newer));
    if (is_newer)
        view->unlisted = path;
    else
        rt_free(path);
}

// The directories may be given in a different order than the bookie has them.
static rt_err dir_find(struct bookie_view *view, const char *directory, struct rt_why *why) {
    char current[PATH_SIZE];
    struct rt_dir_listing listing;
    snprintf(current, sizeof(current), "%.1000s/current", directory);
    rt_err err = rt_dir_list_now(view->machine, current, &listing, why);
    if (err) return err;
    for (size_t i = 0; i < listing.count; i++) {
        uint64_t id;
        if (!bookie_file_name_parse(listing.entries[i].name, &id)) continue;
        struct bookie_view_file *file = bookie_view_file(view, id);
        if (file && !file->path) file->path = bookie_file_path(current, id);
        if (!file && !view->unlisted) unknown_look(view, current, id);
    }
    rt_dir_listing_fini(&listing);
    return RT_OK;
}

rt_err bookie_view_open_now(struct rt_machine *machine, const char *const *ledger_dirs,
                            unsigned ledger_dir_count, const char *index_dir,
                            struct bookie_view *view, struct rt_why *why) {
    *view = (struct bookie_view){.machine = machine};
    rt_err err = index_open(view, index_dir, why);
    if (!err) err = records_read(view, why);
    for (unsigned i = 0; i < ledger_dir_count && !err; i++)
        err = dir_find(view, ledger_dirs[i], why);
    if (err) bookie_view_close_now(view);
    return err;
}

void bookie_view_close_now(struct bookie_view *view) {
    for (size_t i = 0; i < view->file_count; i++) rt_free(view->files[i].path);
    rt_free(view->files);
    rt_free(view->unlisted);
    if (view->kv) rt_kv_close_now(view->kv);
    *view = (struct bookie_view){0};
}

struct bookie_view_file *bookie_view_file(const struct bookie_view *view, uint64_t id) {
    size_t low = 0, high = view->file_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (view->files[middle].record.id == id) return &view->files[middle];
        if (view->files[middle].record.id < id)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

// ENTRIES

static rt_err stored_read(const struct bookie_view *view, const struct bookie_location *location,
                          uint8_t *stored, size_t size, struct rt_why *why) {
    const struct bookie_view_file *file = bookie_view_file(view, location->file);
    struct rt_file *handle;
    size_t got = 0;
    if (!file || !file->path)
        return rt_why_set(why, RT_ECORRUPT, "ledger file %016llx is missing",
                          (unsigned long long)location->file);
    rt_err err = bookie_file_open_read_now(view->machine, file->path, view->state.owner,
                                           location->file, &handle);
    if (err) return rt_why_set(why, err, "%s: %s", file->path, rt_err_text(err));
    err = rt_file_read_now(handle, location->offset, stored, size, &got);
    rt_file_close_now(handle);
    if (!err && got < size) err = RT_ECORRUPT;
    return err ? rt_why_set(why, err, "%s at byte %llu: %s", file->path,
                            (unsigned long long)location->offset, rt_err_text(err))
               : RT_OK;
}

// RT_ENOTFOUND: the entry is in a gap of the extent.
static rt_err entry_take(const struct bookie_view *view, const struct bookie_location *location,
                         int64_t entry, struct rt_buf *body, struct rt_why *why) {
    size_t size = BOOKIE_EXTENT_HEADER + (size_t)location->stored_size;
    uint8_t *stored = rt_alloc(size), *plain = rt_alloc((size_t)location->plain_size + 1);
    struct bookie_extent extent;
    struct rt_bytes found = {0};
    rt_err err = stored_read(view, location, stored, size, why);
    if (!err) {
        err = bookie_extent_head_decode(RT_BYTES(stored, size), &extent.head);
        if (!err && extent.head.plain_size != location->plain_size) err = RT_ECORRUPT;
        if (!err) err = bookie_extent_open(RT_BYTES(stored, size), plain, &extent);
        if (err)
            err = rt_why_set(why, err, "the extent at byte %llu of ledger file %016llx is damaged",
                             (unsigned long long)location->offset,
                             (unsigned long long)location->file);
    }
    if (!err && !bookie_extent_find(&extent, entry, &found)) err = RT_ENOTFOUND;
    if (!err) rt_buf_append(body, found);
    rt_free(stored);
    rt_free(plain);
    return err;
}

struct tail_search {
    struct bookie_direct_tail tail;
    int64_t ledger, entry;
    struct rt_buf *body;
    bool has_found;
};

static rt_err tail_extent_search(struct bookie_direct_tail *tail,
                                 const struct bookie_extent *extent, struct rt_why *why) {
    struct tail_search *search = rt_container_of(tail, struct tail_search, tail);
    struct rt_bytes body;
    (void)why;
    if (search->has_found || extent->head.ledger != search->ledger) return RT_OK;
    search->has_found = bookie_extent_find(extent, search->entry, &body);
    if (search->has_found) rt_buf_append(search->body, body);
    return RT_OK;
}

// Searches the direct writes that the index does not contain yet.
static rt_err tails_search(const struct bookie_view *view, int64_t ledger, int64_t entry,
                           struct rt_buf *body, struct rt_why *why) {
    struct tail_search search = {{.machine = view->machine,
                                  .kv = view->kv,
                                  .owner = view->state.owner,
                                  .each = tail_extent_search},
                                 ledger,
                                 entry,
                                 body,
                                 false};
    for (unsigned i = 0; i < view->state.direct_count; i++) {
        const struct bookie_view_file *file = bookie_view_file(view, view->state.direct_files[i]);
        if (!file || !file->path)
            return rt_why_set(why, RT_ECORRUPT, "ledger file %016llx is missing",
                              (unsigned long long)view->state.direct_files[i]);
        rt_err err = bookie_direct_tail_read_now(&search.tail, file->path, &file->record, 0, why);
        if (search.has_found || err) return search.has_found ? RT_OK : err;
    }
    return RT_ENOTFOUND;
}

rt_err bookie_view_entry_now(const struct bookie_view *view, int64_t ledger, int64_t entry,
                             struct rt_buf *body, struct rt_why *why) {
    struct bookie_finder finder;
    struct bookie_location location;
    uint64_t before = UINT64_MAX;
    bookie_finder_init(&finder, view->kv, NULL, ledger, BOOKIE_EXTENT_SPAN_MAX);
    rt_err err;
    while ((err = bookie_finder_find(&finder, entry, before, &location)) == RT_OK) {
        err = entry_take(view, &location, entry, body, why);
        if (err != RT_ENOTFOUND) break;
        before = location.generation;
    }
    bookie_finder_fini(&finder);
    if (err == RT_ENOTFOUND) err = tails_search(view, ledger, entry, body, why);
    if (err == RT_ENOTFOUND)
        return rt_why_set(why, err, "this bookie has no entry %lld of ledger %lld",
                          (long long)entry, (long long)ledger);
    return err;
}

// FILES

rt_err bookie_view_tally_now(struct bookie_view *view, struct rt_why *why) {
    struct rt_kv_iter *iter = rt_kv_iter_new(view->kv, NULL, BOOKIE_COLUMN_EXTENTS);
    rt_err err = RT_OK;
    for (rt_kv_iter_first(iter); !err && rt_kv_iter_valid(iter); rt_kv_iter_next(iter)) {
        struct bookie_location location;
        err = bookie_location_read(rt_kv_iter_key(iter), rt_kv_iter_value(iter), &location);
        if (err) break;
        struct bookie_view_file *file = bookie_view_file(view, location.file);
        if (!file) {
            err = rt_why_set(why, RT_ECORRUPT,
                             "entries %lld to %lld of ledger %lld are in a ledger file that the "
                             "index does not know: %016llx",
                             (long long)location.first, (long long)location.last,
                             (long long)location.ledger, (unsigned long long)location.file);
            rt_kv_iter_free(iter);
            return err;
        }
        file->extents++;
        file->entries += location.count;
    }
    if (!err) err = rt_kv_iter_err(iter);
    rt_kv_iter_free(iter);
    return err ? rt_why_set(why, err, "extents in the index: %s", rt_err_text(err)) : RT_OK;
}

rt_err bookie_view_index_check_now(const struct bookie_view *view,
                                   const struct bookie_store_watermark *watermark,
                                   struct rt_why *why) {
    struct bookie_state state;
    uint64_t commit = 0;
    rt_err err = bookie_index_check_now(view->kv, watermark, UINT64_MAX, &state, &commit, why);
    if (err || !view->unlisted) return err;
    return rt_why_set(why, RT_ECORRUPT,
                      "%s has acknowledged entries, but the index does not know the file",
                      view->unlisted);
}

rt_err bookie_view_tail_check_now(const struct bookie_view *view,
                                  const struct bookie_view_file *file,
                                  const struct bookie_store_watermark *watermark,
                                  struct rt_why *why) {
    struct bookie_direct_tail tail = {
        .machine = view->machine, .kv = view->kv, .owner = view->state.owner};
    if (!file->path || !bookie_state_lists(&view->state, file->record.id)) return RT_OK;
    uint64_t durable_end = bookie_watermark_end(watermark, view->state.owner, file->record.id);
    return bookie_direct_tail_read_now(&tail, file->path, &file->record, durable_end, why);
}

rt_err bookie_view_walk_now(const struct bookie_view *view, const struct bookie_view_file *file,
                            struct bookie_extent_scan *walk, struct rt_why *why) {
    if (!file->path)
        return rt_why_set(why, RT_ENOTFOUND, "ledger file %016llx is missing",
                          (unsigned long long)file->record.id);
    rt_err err = bookie_extent_scan_open_now(walk, view->machine, view->kv, file->path,
                                             view->state.owner, file->record.id, file->record.size);
    return err ? rt_why_set(why, err, "%s: its header: %s", file->path, rt_err_text(err)) : RT_OK;
}
