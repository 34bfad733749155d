// Compares the ledger directories with the index at start-up. Bytes that the index does not name
// are leftovers of an unfinished flush or compaction, but only if nothing is damaged. So they are
// collected first, and removed when everything else was checked.
#include "bookie/server/store/direct_tail.h"
#include "bookie/server/store/store_internal.h"
#include "runtime/mem.h"

// A file that is not in the index is removed if compaction has emptied it, or if an unfinished
// flush could have left it: it is at most this much larger than the write cache. Other files are
// set aside.
#define REST_SLACK_BYTES ((size_t)64 << 20)

struct leftover {
    enum { CUT, REMOVE, SET_ASIDE } action;
    unsigned dir;
    uint64_t id, size, kept_size;
};

struct comparison {
    struct bookie_store *store;
    struct rt_buf *leftovers;
    bool has_moved;  // a file is in another directory than in the index
    struct rt_why *why;
};

// COMPARING

static rt_err known_file_check(struct comparison *c, const char *path, struct bookie_file *file,
                               struct leftover found) {
    if (file->is_seen)
        return rt_why_set(c->why, RT_ECORRUPT, "%s: the same file is in another directory", path);
    file->is_seen = true;
    c->has_moved = c->has_moved || file->record.dir != found.dir;
    file->record.dir = found.dir;
    if (found.size < file->record.size) {
        return rt_why_set(c->why, RT_ECORRUPT, "%s has %llu bytes and should have %llu", path,
                          (unsigned long long)found.size, (unsigned long long)file->record.size);
    }
    if (found.size == file->record.size || bookie_state_lists(&c->store->state, found.id))
        return RT_OK;
    found.action = CUT;
    found.kept_size = file->record.size;
    rt_buf_append(c->leftovers, RT_BYTES(&found, sizeof(found)));
    return RT_OK;
}

static rt_err unknown_file_check(struct comparison *c, const char *path, struct leftover found) {
    const struct bookie_store *store = c->store;
    const struct bookie_direct_tail tail = {
        .machine = store->machine, .kv = store->kv, .owner = store->state.owner};
    uint64_t owner = 0, id = 0;
    bool is_newer = false;
    rt_err err = bookie_file_header_read_now(store->machine, path, &owner, &id);
    bool has_header = !err;
    if (has_header && owner != store->state.owner)
        return rt_why_set(c->why, RT_ECORRUPT,
                          "%s belongs to another store; was the index lost? 'geminga bookie "
                          "rebuild-index' makes it anew",
                          path);
    if (!err || err == RT_ECORRUPT)
        err = bookie_direct_tail_is_newer_now(&tail, path, found.id, store->state.generation,
                                              &is_newer);
    if (err) return rt_why_set(c->why, err, "reading %s: %s", path, rt_err_text(err));
    if (is_newer)
        return rt_why_set(c->why, RT_ECORRUPT,
                          "%s has acknowledged entries, but the index does not know the file",
                          path);
    bool is_old = has_header && found.id < store->state.next_file;
    bool is_small = found.size <= store->write_budget.limit_bytes + REST_SLACK_BYTES;
    bool may_be_returned = is_old && (store->flags & (unsigned)BOOKIE_STORE_LOST_FILES);
    found.action = (is_old || is_small) && !may_be_returned ? REMOVE : SET_ASIDE;
    rt_buf_append(c->leftovers, RT_BYTES(&found, sizeof(found)));
    return RT_OK;
}

static rt_err dir_compare_with_index(struct comparison *c, unsigned index) {
    struct bookie_store *store = c->store;
    struct bookie_dir *dir = &store->dirs[index];
    struct rt_dir_listing listing = {0};
    rt_err err = rt_dir_create_now(store->machine, dir->path, c->why);
    if (err) return err;
    RT_IGNORE(rt_dir_space_now(store->machine, dir->path, &dir->space));  // only for statistics
    err = rt_dir_list_now(store->machine, dir->path, &listing, c->why);
    for (size_t i = 0; !err && i < listing.count; i++) {
        const struct rt_dir_entry *entry = &listing.entries[i];
        struct leftover found = {.dir = index, .size = entry->size};
        if (entry->is_dir || !bookie_file_name_parse(entry->name, &found.id)) continue;
        struct bookie_file *file = bookie_files_find(&store->files, found.id);
        char *path = bookie_file_path(dir->path, found.id);
        err = file ? known_file_check(c, path, file, found) : unknown_file_check(c, path, found);
        rt_free(path);
    }
    rt_dir_listing_fini(&listing);
    return err;
}

static rt_err missing_files_check(const struct bookie_store *store, struct rt_why *why) {
    for (size_t i = 0; i < store->files.count; i++) {
        if (store->files.items[i]->is_seen) continue;
        const struct bookie_file_record *record = &store->files.items[i]->record;
        const char *dir = record->dir < store->dir_count ? store->dirs[record->dir].path
                                                         : "a directory that is not configured";
        char name[BOOKIE_FILE_NAME_SIZE];
        bookie_file_name(record->id, name);
        return rt_why_set(why, RT_ECORRUPT, "ledger file %s is missing; it was in %s", name, dir);
    }
    return RT_OK;
}

rt_err bookie_files_compare_now(struct bookie_store *store, struct rt_buf *leftovers,
                                bool *has_moved, struct rt_why *why) {
    struct comparison c = {.store = store, .leftovers = leftovers, .why = why};
    rt_err err = RT_OK;
    for (unsigned i = 0; !err && i < store->dir_count; i++) err = dir_compare_with_index(&c, i);
    *has_moved = c.has_moved;
    return err ? err : missing_files_check(store, why);
}

// REMOVING

static rt_err unknown_file_rename(struct rt_machine *machine, const char *path) {
    struct rt_buf aside = {0};
    rt_buf_print(&aside, "%s.unknown%c", path, 0);
    rt_log_warn("store", "renamed a ledger file that the index does not know path=%s",
                (char *)aside.data);
    rt_err err = rt_path_rename_now(machine, path, (char *)aside.data);
    rt_buf_fini(&aside);
    return err;
}

static rt_err leftover_remove(struct rt_machine *machine, const struct leftover *leftover,
                              const char *path) {
    unsigned long long bytes = leftover->size - leftover->kept_size;
    if (leftover->action == SET_ASIDE) return unknown_file_rename(machine, path);
    if (leftover->action == REMOVE) {
        rt_log_info("store", "removed a ledger file of an unfinished flush path=%s bytes=%llu",
                    path, bytes);
        return rt_path_remove_now(machine, path);
    }
    rt_log_info("store",
                "removed the data of an unfinished flush from a ledger file path=%s bytes=%llu",
                path, bytes);
    return bookie_file_resize_now(machine, path, leftover->kept_size);
}

rt_err bookie_leftovers_remove_now(struct bookie_store *store, const struct rt_buf *leftovers,
                                   struct rt_why *why) {
    const struct leftover *all = (const void *)leftovers->data;
    rt_err err = RT_OK;
    for (size_t i = 0; !err && i < leftovers->size / sizeof(*all); i++) {
        char *path = bookie_file_path(store->dirs[all[i].dir].path, all[i].id);
        err = leftover_remove(store->machine, &all[i], path);
        if (err) rt_why_write(why, "removing unfinished data of %s: %s", path, rt_err_text(err));
        rt_free(path);
    }
    // Removals must be durable. Else a removed file could reappear after a power loss when its id
    // is in use again. An earlier start may have been interrupted before this sync.
    for (unsigned i = 0; !err && i < store->dir_count; i++) {
        err = rt_dir_sync_now(store->machine, store->dirs[i].path);
        if (err) rt_why_write(why, "syncing %s", store->dirs[i].path);
    }
    return err;
}
