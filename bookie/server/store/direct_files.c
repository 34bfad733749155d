// Direct files (direct.h): their creation, the choice of a file for a batch, and their end.
//
// A file is created when an entry could have been written directly and no file has room, and when
// the current file is half full. No entry waits for that: it goes to the journal meanwhile.
#include <assert.h>

#include "bookie/server/store/store_internal.h"
#include "runtime/mem.h"
#include "runtime/backoff.h"

struct bookie_direct_creation {
    struct bookie_store *store;
    struct bookie_file_record record;
    struct rt_file *handle;
    struct rt_work work;
    rt_err err;
    struct bookie_index_waiter waiter;
    struct rt_kv_batch *batch;
    struct rt_kv_op kv_op;
};

static struct bookie_direct_file *file_of_link(struct rt_list *link) {
    return rt_container_of(link, struct bookie_direct_file, link);
}

struct bookie_direct_file *bookie_direct_file_add(struct bookie_store *store,
                                                  const struct bookie_file_record *record) {
    struct bookie_direct_file *file = RT_NEW(struct bookie_direct_file);
    *file = (struct bookie_direct_file){.id = record->id, .dir = record->dir, .end = record->size};
    rt_list_push_back(&store->direct.files, &file->link);
    return file;
}

// CREATION

static rt_err header_write_now(struct bookie_direct_creation *creation, const char *directory) {
    uint8_t *page = rt_alloc_aligned(RT_FILE_ALIGN, BOOKIE_FILE_HEADER);
    bookie_file_header_encode(creation->store->state.owner, creation->record.id, page);
    rt_err err = rt_file_write_now(creation->handle, 0, RT_BYTES(page, BOOKIE_FILE_HEADER));
    rt_free(page);
    if (!err) err = rt_file_sync_now(creation->handle);
    return err ? err : rt_dir_sync_now(creation->store->machine, directory);
}

static void create_run(struct rt_work *work) {
    struct bookie_direct_creation *creation =
        rt_container_of(work, struct bookie_direct_creation, work);
    struct bookie_store *store = creation->store;
    const unsigned flags = RT_FILE_WRITE | RT_FILE_CREATE | RT_FILE_DIRECT | RT_FILE_OWN_THREAD;
    const char *directory = store->dirs[creation->record.dir].path;
    char *path = bookie_file_path(directory, creation->record.id);
    creation->err = rt_file_open_now(store->machine, path, flags, &creation->handle, NULL);
    if (creation->err) creation->handle = NULL;
    if (!creation->err) creation->err = header_write_now(creation, directory);
    // An error is harmless: the next start removes a file that the index does not know.
    if (creation->err && creation->handle) RT_IGNORE(rt_path_remove_now(store->machine, path));
    rt_free(path);
}

static void file_creation_end(struct bookie_direct_creation *creation, rt_err err) {
    struct bookie_store *store = creation->store;
    if (err) {
        rt_log_warn("store", "no file for direct writes, entries go to the journal dir=%s err=%s",
                    store->dirs[creation->record.dir].given, rt_err_name(err));
        store->direct.retry_ns =
            rt_loop_now(store->loop) + rt_retry_ns(store->loop, RT_RETRY_LONG, 1);
    }
    if (creation->handle) bookie_handle_close_later(store, creation->handle);
    if (creation->batch) rt_kv_batch_free(creation->batch);
    rt_free(creation);
    store->direct.creation = NULL;
    bookie_store_maybe_close(store);
}

static void direct_file_add_to_state(struct bookie_state *state, uint64_t id) {
    assert(state->direct_count < BOOKIE_DIRECT_FILES_MAX);
    state->direct_files[state->direct_count++] = id;
}

// Called when the index write that lists the new file ends. After an error the write may have taken
// effect anyway, so the file stays on the disk.
static void on_file_indexed(struct rt_kv_op *kv_op, rt_err err) {
    struct bookie_direct_creation *creation =
        rt_container_of(kv_op, struct bookie_direct_creation, kv_op);
    struct bookie_store *store = creation->store;
    if (!err) {
        direct_file_add_to_state(&store->state, creation->record.id);
        bookie_files_add(&store->files, &creation->record);
        bookie_direct_file_add(store, &creation->record)->handle = creation->handle;
        creation->handle = NULL;
    }
    bookie_index_unlock(store);
    if (err && err != RT_ENOSPACE) bookie_store_fail(store, err, "adding a file to the index");
    file_creation_end(creation, err);
}

static void on_index_locked(struct bookie_index_waiter *waiter) {
    struct bookie_direct_creation *creation =
        rt_container_of(waiter, struct bookie_direct_creation, waiter);
    struct bookie_store *store = creation->store;
    struct bookie_state state = store->state;
    direct_file_add_to_state(&state, creation->record.id);
    creation->batch = rt_kv_batch_new(store->kv);
    bookie_index_put_state(creation->batch, &state);
    bookie_index_put_file(creation->batch, &creation->record);
    bookie_index_commit(store, &creation->kv_op, creation->batch, on_file_indexed);
}

static void on_file_created(struct rt_work *work) {
    struct bookie_direct_creation *creation =
        rt_container_of(work, struct bookie_direct_creation, work);
    rt_err err = creation->err ? creation->err : creation->store->failure;
    if (err) return file_creation_end(creation, err);
    creation->waiter.run = on_index_locked;
    bookie_index_lock(creation->store, &creation->waiter);
}

static void creation_start(struct bookie_store *store) {
    struct bookie_direct *direct = &store->direct;
    if (direct->creation || rt_loop_now(store->loop) < direct->retry_ns) return;
    if (store->state.direct_count == BOOKIE_DIRECT_FILES_MAX) return bookie_flush_soon(store);
    int dir = bookie_dirs_pick(store);
    if (dir < 0) return;
    struct bookie_direct_creation *creation = RT_NEW(struct bookie_direct_creation);
    creation->store = store;
    creation->record = (struct bookie_file_record){
        .id = store->state.next_file++, .size = BOOKIE_FILE_HEADER, .dir = (uint32_t)dir};
    direct->creation = creation;
    rt_work_submit(&creation->work, store->loop, create_run, on_file_created, "store.direct");
}

// CHOOSING A FILE

// Returns the first file after `link` that has not ended, or NULL.
static struct bookie_direct_file *next_unended_file(struct bookie_store *store,
                                                    struct rt_list *link) {
    for (link = link->next; link != &store->direct.files; link = link->next) {
        if (!file_of_link(link)->is_ended) return file_of_link(link);
    }
    return NULL;
}

// Returns whether the file accepts a batch of `size` bytes. A file without batches accepts any
// size.
static bool file_accepts(const struct bookie_store *store, const struct bookie_direct_file *file,
                         size_t size) {
    const struct bookie_dir *dir = &store->dirs[file->dir];
    if (file->is_retired || dir->is_full || dir->has_failed) return false;
    return file->end == BOOKIE_FILE_HEADER || file->end + size <= store->file_bytes_max;
}

// If no file accepts the batch, the last one takes it anyway, as its entries were already accepted.
struct bookie_direct_file *bookie_direct_file_choose(struct bookie_store *store, size_t size) {
    struct bookie_direct_file *file = next_unended_file(store, &store->direct.files), *next;
    while (file && !file_accepts(store, file, size) &&
           (next = next_unended_file(store, &file->link))) {
        file->is_ended = true;
        file = next;
    }
    return file;
}

void bookie_direct_files_end_unusable(struct bookie_store *store) {
    if (!rt_list_is_empty(&store->direct.queue)) return;
    rt_list_each (link, &store->direct.files) {
        if (!file_accepts(store, file_of_link(link), 0)) file_of_link(link)->is_ended = true;
    }
}

bool bookie_direct_has_capacity(struct bookie_store *store, size_t size) {
    struct bookie_direct_file *file = next_unended_file(store, &store->direct.files);
    struct bookie_direct_file *next = file ? next_unended_file(store, &file->link) : NULL;
    size += store->direct.queue_bytes;
    if (next && file_accepts(store, next, 0)) return true;
    bool has_room = file && file_accepts(store, file, size);
    if (!has_room) bookie_direct_files_end_unusable(store);
    if (!has_room || (!next && file->end + size > store->file_bytes_max / 2)) creation_start(store);
    return has_room;
}

// THE END OF A FILE

void bookie_direct_file_fail(struct bookie_store *store, const struct bookie_direct_batch *batch,
                             rt_err err) {
    struct bookie_direct_file *file = batch->file;
    rt_log_warn("store", "direct write failed, its entries wait for a flush dir=%s err=%s",
                store->dirs[file->dir].given, rt_err_name(err));
    file->is_ended = file->has_rest = true;
    file->failed_half = batch->half;
    store->direct.retry_ns = rt_loop_now(store->loop) + rt_retry_ns(store->loop, RT_RETRY_LONG, 1);
}

void bookie_direct_files_end(struct bookie_store *store) {
    assert(rt_list_is_empty(&store->direct.queue));
    rt_list_each (link, &store->direct.files) file_of_link(link)->is_ended = true;
}

bool bookie_direct_needs_flush(const struct bookie_store *store) {
    rt_list_each (link, &store->direct.files) {
        if (file_of_link(link)->is_ended) return true;
    }
    return store->direct.has_entries[store->active];
}

// Relies on the batches of the half being flushed preceding those of the active half.
struct bookie_flush_file bookie_direct_file_commit(const struct bookie_store *store,
                                                   const struct bookie_direct_file *file) {
    uint64_t size = bookie_files_find(&store->files, file->id)->record.size;
    uint64_t end = file->durable_end[store->active ^ 1];
    assert(store->index_locked && (end == 0 || end > size));
    return (struct bookie_flush_file){.id = file->id,
                                      .dir = file->dir,
                                      .size_before = size,
                                      .size = end ? end : size,
                                      .is_direct = true,
                                      .is_unlisted =
                                          file->is_ended && !file->has_batch[store->active],
                                      .has_rest = file->has_rest};
}

void bookie_direct_on_flush_committed(struct bookie_store *store) {
    unsigned frozen = store->active ^ 1;
    store->direct.has_entries[frozen] = false;
    rt_list_each_safe (link, &store->direct.files) {
        struct bookie_direct_file *file = file_of_link(link);
        file->has_batch[frozen] = false;
        file->durable_end[frozen] = 0;
        if (bookie_state_lists(&store->state, file->id)) continue;
        rt_list_remove(&file->link);
        if (file->handle) bookie_handle_close_later(store, file->handle);
        rt_free(file);
    }
}
