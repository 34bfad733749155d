#include "broker/storage/offload/identities.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/names/topic.h"

static struct offload_identities *identities_of(struct meta_record_op *op) {
    struct offload_identities *self = rt_container_of(op, struct offload_identities, record);
    self->is_asking = false;
    return self;
}

static void on_lookup_ended(struct rt_task *task) {
    struct offload_identities *self = rt_container_of(task, struct offload_identities, task);
    struct offload_storage *storage = self->storage;
    rt_list_remove(&self->leftover.link);
    rt_arena_fini(&self->arena);
    self->done(self, self->err);
    offload_storage_drop(storage);
}

static void lookup_end(struct offload_identities *self, rt_err err) {
    self->err = err;
    rt_task_init(&self->task, on_lookup_ended, "offload.identities");
    rt_defer(self->storage->loop, &self->task);
}

static void metadata_failed(struct offload_identities *self, rt_err err) {
    lookup_end(self,
               rt_why_set(&self->why, err, "the identity of the cluster or folder is not known: %s",
                          rt_err_text(err)));
}

// Returns true unless the storage is closing, in which case it ends the search.
static bool query_begin(struct offload_identities *self) {
    self->is_asking = !self->storage->closed;
    if (!self->is_asking) metadata_failed(self, RT_ECANCELED);
    return self->is_asking;
}

// Copies the first word.
static void id_copy(char id[OFFLOAD_ID_SIZE], struct rt_bytes text) {
    size_t size = 0;
    while (size < text.size && size < OFFLOAD_ID_SIZE - 1 && text.data[size] > ' ' &&
           text.data[size] < 0x7f)
        size++;
    if (size) memcpy(id, text.data, size);
    id[size] = '\0';
}

// THE FOLDER

static void folder_read(struct offload_identities *self);

static struct rt_bytes record_text(struct offload_identities *self, const char *state) {
    return rt_bytes_of(rt_arena_print(&self->arena, "%s %s", self->folder, state));
}

// Rereads the record, which says what to do next, whether this broker or another has changed it.
static void on_folder_record_written(struct meta_record_op *op, rt_err err) {
    struct offload_identities *self = identities_of(op);
    if (err && err != RT_EEXIST && err != RT_EAGAIN) return metadata_failed(self, err);
    folder_read(self);
}

// RT_ENOTFOUND also proves the mark: a folder reports an object as missing only if its mark has the
// id.
static void on_folder_marked(struct object_get *get, rt_err err) {
    struct offload_identities *self = rt_container_of(get, struct offload_identities, get);
    self->why = get->why;
    if (err && err != RT_ENOTFOUND) return lookup_end(self, err);
    if (!query_begin(self)) return;
    meta_record_write(self->storage->records, &self->record, self->path,
                      record_text(self, "marked"), self->record.version, on_folder_record_written);
}

static void folder_mark(struct offload_identities *self, enum object_marking marking) {
    struct object_store *store;
    rt_err err = offload_store_for(self->storage, self->settings,
                                   (struct object_mark){self->folder, marking}, &store, &self->why);
    if (err) return lookup_end(self, err);
    self->get = (struct object_get){.key = "mark", .done = on_folder_marked};
    object_get(store, &self->get);
}

static void folder_register(struct offload_identities *self) {
    struct rt_random *random = rt_loop_random(self->storage->loop);
    uint64_t high = rt_random_u64(random), low = rt_random_u64(random);
    (void)snprintf(self->folder, sizeof(self->folder), "%016" PRIx64 "%016" PRIx64, high, low);
    if (!query_begin(self)) return;
    meta_record_create(self->storage->records, &self->record, self->path,
                       record_text(self, self->is_used ? "used" : "new"), on_folder_record_written);
}

static void on_folder_mark_probed(struct object_get *get, rt_err err) {
    struct offload_identities *self = rt_container_of(get, struct offload_identities, get);
    if (err && err != RT_ENOTFOUND) return lookup_end(self, err);
    self->is_used = true;
    folder_register(self);
}

static void folder_mark_probe(struct offload_identities *self) {
    struct object_store *store;
    rt_err err = offload_store_at(self->storage, self->settings, (struct object_mark){0}, &store,
                                  &self->why);
    if (err) return lookup_end(self, err);
    self->get = (struct object_get){.key = "mark", .done = on_folder_mark_probed};
    object_get(store, &self->get);
}

static void on_folder_record_read(struct meta_record_op *op, rt_err err) {
    struct offload_identities *self = identities_of(op);
    if (err == RT_ENOTFOUND)
        return self->needs_mark ? folder_mark_probe(self) : folder_register(self);
    if (err) return metadata_failed(self, err);
    id_copy(self->folder, op->data);
    if (!*self->folder) return metadata_failed(self, RT_ECORRUPT);
    if (rt_bytes_equal(op->data, record_text(self, "marked"))) return lookup_end(self, RT_OK);
    bool is_new =
        !self->is_used && !self->needs_mark && rt_bytes_equal(op->data, record_text(self, "new"));
    folder_mark(self, is_new ? OBJECT_MARK_CREATED : OBJECT_MARK_EXTENDED);
}

static void folder_read(struct offload_identities *self) {
    if (!query_begin(self)) return;
    meta_record_follow(self->storage->records, &self->record, self->path, &self->arena, NULL,
                       on_folder_record_read);
}

const char *offload_folder_record_path(const char *uri, struct rt_arena *arena) {
    const char *folder = offload_folder_path(uri, arena);
    if (!folder) return NULL;
    struct rt_buf path = {0};
    rt_buf_print(&path, "/admin/offload-folders/");
    broker_name_encode(rt_bytes_of(folder), &path);
    const char *text = rt_arena_text(arena, rt_buf_bytes(&path));
    rt_buf_fini(&path);
    return text;
}

bool offload_folder_is_used(struct rt_bytes record) {
    char id[OFFLOAD_ID_SIZE];
    id_copy(id, record);
    return !rt_bytes_equal(rt_bytes_skip(record, strlen(id)), RT_BYTES_LITERAL(" new"));
}

static void folder_find(struct offload_identities *self) {
    const struct offload_settings *settings = self->settings;
    bool is_folder = settings && strcmp(settings->driver, "filesystem") == 0;
    const char *path =
        is_folder ? offload_folder_record_path(settings->folder, &self->arena) : NULL;
    if (!path) return lookup_end(self, RT_OK);
    self->path = rt_bytes_of(path);
    folder_read(self);
}

// THE CLUSTER

static void on_cluster_id_read(struct meta_record_op *op, rt_err err) {
    struct offload_identities *self = identities_of(op);
    if (err && err != RT_ENOTFOUND) return metadata_failed(self, err);
    if (!err) id_copy(self->cluster, op->data);
    folder_find(self);
}

static void on_storage_closing(struct offload_leftover *leftover) {
    struct offload_identities *self =
        rt_container_of(leftover, struct offload_identities, leftover);
    if (self->is_asking) meta_record_cancel(&self->record);
}

void offload_identities_find(struct offload_identities *self) {
    struct offload_storage *storage = self->storage;
    offload_storage_hold(storage);
    self->leftover.stop = on_storage_closing;
    rt_list_push_back(&storage->leftovers, &self->leftover.link);
    rt_err err =
        self->settings ? offload_storage_permits(storage, self->settings, &self->why) : RT_OK;
    if (err || !storage->records) return lookup_end(self, err);
    if (!query_begin(self)) return;
    meta_record_read(storage->records, &self->record, rt_bytes_of(storage->instance_path),
                     &self->arena, NULL, on_cluster_id_read);
}

static void on_folder_adopted(struct offload_identities *self, rt_err err) {
    (void)err;  // the next offload tries again, and reports it
    rt_free(self);
}

void offload_folder_adopt(struct offload_storage *storage, const struct offload_settings *settings,
                          bool is_used) {
    if (strcmp(settings->driver, "filesystem") != 0) return;
    struct offload_identities *self = RT_NEW(struct offload_identities);
    *self = (struct offload_identities){.storage = storage,
                                        .settings = settings,
                                        .is_used = is_used,
                                        .needs_mark = !is_used,
                                        .done = on_folder_adopted};
    offload_identities_find(self);
}
