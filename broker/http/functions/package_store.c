#include "broker/http/functions/package_store.h"

#include <inttypes.h>
#include <stdlib.h>

#include "runtime/small_file.h"

#define SCRATCH ".scratch"
enum { SCRATCH_AGE_MAX_S = 24 * 3600, READ_SIZE = 512 << 10 };

const char *const package_types[PACKAGE_TYPES] = {"function", "sink", "source"};

// PATHS

static const char *path_join(struct package_access *a, const char *folder, const char *name) {
    return rt_arena_print(&a->arena, "%s/%s", folder, name);
}

static const char *folder_of(struct package_access *a) {
    return path_join(a, a->root, a->path);
}

static const char *parent_of(struct package_access *a) {
    const char *folder = folder_of(a);
    return rt_arena_text(&a->arena, RT_BYTES(folder, (size_t)(strrchr(folder, '/') - folder)));
}

// Returns RT_ENOTFOUND if the path does not exist.
static rt_err path_find(struct package_access *a, const char *path) {
    bool exists = false;
    rt_err err = rt_path_exists_now(a->machine, path, &exists);
    return err || exists ? err : RT_ENOTFOUND;
}

static rt_err version_find(struct package_access *a, const char *folder) {
    return path_find(a, path_join(a, folder, "meta"));
}

static uint64_t wall_s(const struct package_access *a) {
    return rt_machine_wall_ns(a->machine) / RT_NS_PER_S;
}

static rt_err scratch_folder_create(struct package_access *a) {
    uint64_t random = 0;
    rt_err err = path_find(a, a->root);
    if (err) return err;
    rt_machine_entropy(a->machine, &random, sizeof(random));
    a->scratch = rt_arena_print(&a->arena, "%s/" SCRATCH "/%" PRIu64 "-%016" PRIx64 "-%s", a->root,
                                wall_s(a), random, a->broker);
    return rt_dir_create_now(a->machine, a->scratch, &a->why);
}

// THE STORE

static bool is_scratch_folder_abandoned(const struct package_access *a, const char *name) {
    char *rest = NULL;
    uint64_t began_s = strtoull(name, &rest, 10);
    const char *broker = *rest == '-' ? strchr(rest + 1, '-') : NULL;
    if (!broker) return false;
    return strcmp(broker + 1, a->broker) == 0 || began_s + SCRATCH_AGE_MAX_S < wall_s(a);
}

// Ignores failures to remove old scratch files: they only take space, and the next start tries
// again.
rt_err package_store_open_now(struct package_access *a) {
    const char *scratch = path_join(a, a->root, SCRATCH);
    struct rt_dir_listing listing;
    rt_err err = rt_dir_create_now(a->machine, a->root, &a->why);
    if (err || rt_dir_list_now(a->machine, scratch, &listing, NULL)) return err;
    for (size_t i = 0; i < listing.count; i++) {
        const char *name = listing.entries[i].name;
        if (is_scratch_folder_abandoned(a, name))
            RT_IGNORE(rt_path_remove_tree_now(a->machine, path_join(a, scratch, name)));
    }
    rt_dir_listing_fini(&listing);
    return RT_OK;
}

rt_err package_job_run_now(struct package_access *a, package_job *job) {
    rt_err err = job(a);
    if (err != RT_ENOTFOUND || !path_find(a, a->root)) return err;
    return rt_why_set(&a->why, RT_EIO, "STORAGE_PATH is missing: %s", a->root);
}

static void file_close(struct package_access *a) {
    if (a->file) rt_file_close_now(a->file);
    a->file = NULL;
}

rt_err package_release_now(struct package_access *a) {
    file_close(a);
    if (a->scratch) RT_IGNORE(rt_path_remove_tree_now(a->machine, a->scratch));  // see the start
    if (a->anchor) RT_IGNORE(rt_path_remove_tree_now(a->machine, a->anchor));    // it is empty
    a->scratch = a->anchor = NULL;
    return RT_OK;
}

void package_access_fini(struct package_access *a) {
    rt_buf_fini(&a->data);
    rt_buf_fini(&a->metadata);
    rt_arena_fini(&a->arena);
}

// METADATA AND DELETION

static rt_err scratch_file_open(struct package_access *a, const char *name) {
    return rt_file_open_now(a->machine, path_join(a, a->scratch, name),
                            RT_FILE_WRITE | RT_FILE_CREATE, &a->file, &a->why);
}

static rt_err scratch_metadata_write(struct package_access *a) {
    rt_err err = scratch_file_open(a, "meta");
    if (!err) err = rt_file_write_now(a->file, 0, rt_buf_bytes(&a->metadata));
    if (!err) err = rt_file_sync_now(a->file);
    file_close(a);
    return err;
}

rt_err package_metadata_read_now(struct package_access *a) {
    return rt_small_file_read_now(a->machine, path_join(a, folder_of(a), "meta"), &a->metadata,
                                  &a->why);
}

rt_err package_metadata_replace_now(struct package_access *a) {
    const char *folder = folder_of(a);
    rt_err err = version_find(a, folder);
    if (!err) err = scratch_folder_create(a);
    if (!err) err = scratch_metadata_write(a);
    if (!err)
        err = rt_path_rename_now(a->machine, path_join(a, a->scratch, "meta"),
                                 path_join(a, folder, "meta"));
    if (!err) err = rt_dir_sync_now(a->machine, folder);
    RT_IGNORE(package_release_now(a));  // never fails
    return err;
}

static rt_err folder_delete(struct package_access *a) {
    rt_err err = scratch_folder_create(a);
    if (!err)
        err = rt_path_rename_now(a->machine, folder_of(a), path_join(a, a->scratch, "deleted"));
    if (!err) err = rt_dir_sync_now(a->machine, parent_of(a));
    RT_IGNORE(package_release_now(a));  // never fails
    return err;
}

// Also removes an archive without metadata, which would block an upload of its version.
rt_err package_delete_now(struct package_access *a) {
    const char *folder = folder_of(a);
    rt_err err = version_find(a, folder);
    if (err == RT_ENOTFOUND) err = path_find(a, path_join(a, folder, "data"));
    return err ? err : folder_delete(a);
}

rt_err package_owner_delete_now(struct package_access *a) {
    const char *owner = a->path;
    rt_err err = RT_OK;
    for (size_t i = 0; i < PACKAGE_TYPES && !err; i++) {
        a->path = path_join(a, package_types[i], owner);
        err = path_find(a, folder_of(a));
        if (!err) err = folder_delete(a);
        if (err == RT_ENOTFOUND) err = path_find(a, a->root);
    }
    a->path = owner;
    return err;
}

// LISTS

// Appends the names of the subfolders that `find` accepts. Without `names` it stops at the first.
// Fails with RT_ENOTFOUND if there is none.
static rt_err children_find(struct package_access *a, const char *folder,
                            rt_err (*find)(struct package_access *, const char *),
                            struct rt_buf *names) {
    struct rt_dir_listing listing;
    bool has_any = false;
    rt_err err = rt_dir_list_now(a->machine, folder, &listing, &a->why);
    for (size_t i = 0; i < listing.count && !err && (names || !has_any); i++) {
        const char *name = listing.entries[i].name;
        err = find(a, path_join(a, folder, name));
        has_any |= !err;
        if (!err && names) rt_buf_append(names, RT_BYTES(name, strlen(name) + 1));
        if (err == RT_ENOTFOUND) err = RT_OK;
    }
    rt_dir_listing_fini(&listing);
    return err || has_any ? err : RT_ENOTFOUND;
}

static rt_err package_find(struct package_access *a, const char *folder) {
    return children_find(a, folder, version_find, NULL);
}

rt_err package_versions_list_now(struct package_access *a) {
    return children_find(a, folder_of(a), version_find, &a->data);
}

rt_err package_names_list_now(struct package_access *a) {
    return children_find(a, folder_of(a), package_find, &a->data);
}

// TRANSFERS

rt_err package_upload_begin_now(struct package_access *a) {
    rt_err err = version_find(a, folder_of(a));
    if (err != RT_ENOTFOUND) return err ? err : RT_EEXIST;
    err = scratch_folder_create(a);
    return err ? err : scratch_file_open(a, "data");
}

rt_err package_upload_write_now(struct package_access *a) {
    rt_err err =
        a->data.size ? rt_file_write_now(a->file, a->offset, rt_buf_bytes(&a->data)) : RT_OK;
    a->offset += a->data.size;
    rt_buf_clear(&a->data);
    return err;
}

// The anchor folder's name begins with "@", so it cannot collide with a version.
rt_err package_upload_prepare_now(struct package_access *a) {
    rt_err err = package_upload_write_now(a);
    if (!err) err = rt_file_sync_now(a->file);
    file_close(a);
    if (!err) err = scratch_metadata_write(a);
    if (!err) err = rt_dir_sync_now(a->machine, a->scratch);
    if (err) return err;
    uint64_t random = 0;
    rt_machine_entropy(a->machine, &random, sizeof(random));
    a->anchor = rt_arena_print(&a->arena, "%s/@%016" PRIx64, parent_of(a), random);
    return rt_dir_create_now(a->machine, a->anchor, &a->why);
}

// A rename replaces an empty folder and fails on any other. So if two uploads race for one version,
// even on two brokers, exactly one succeeds. The target's path leads through the anchor folder, so
// the rename also fails if the package's folder was deleted and created again.
rt_err package_upload_commit_now(struct package_access *a) {
    const char *target = rt_arena_print(&a->arena, "%s/..%s", a->anchor, strrchr(a->path, '/'));
    rt_err err = rt_path_rename_now(a->machine, a->scratch, target);
    if (err) return err;
    err = rt_dir_sync_now(a->machine, parent_of(a));
    // Undoes the rename if the version may not be durable; the client gets the first error.
    if (err) RT_IGNORE(rt_path_rename_now(a->machine, folder_of(a), a->scratch));
    return err;
}

rt_err package_download_begin_now(struct package_access *a) {
    rt_err err = rt_file_open_now(a->machine, path_join(a, folder_of(a), "data"), RT_FILE_READ,
                                  &a->file, &a->why);
    return err ? err : rt_file_size_now(a->file, &a->size);
}

rt_err package_download_read_now(struct package_access *a) {
    size_t size = a->size - a->offset < READ_SIZE ? (size_t)(a->size - a->offset) : READ_SIZE;
    rt_buf_clear(&a->data);
    rt_buf_reserve(&a->data, size);
    rt_err err = rt_file_read_now(a->file, a->offset, a->data.data, size, &a->data.size);
    a->offset += size;
    if (err || a->data.size == size) return err;
    return rt_why_set(&a->why, RT_EIO, "the archive has become shorter");
}
