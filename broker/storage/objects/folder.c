// The driver "filesystem": objects are files in a folder, for example a mounted NFS share.
//
//   FOLDER/a/b              the object "a/b"
//   FOLDER/a/.b.metadata    "created MS" and its user metadata, a line "name: value" each
//   FOLDER/a/.b.unfinished  an upload that has not ended, or a file that is being written
//   FOLDER/.objects         marks the folder as a store
//
// The mark is how a missing file is told from a share that is not mounted: without it, no answer
// says that an object does not exist, and nothing is written, since that would go to the disk below
// the share. It has a line with an id for each cluster that uses the folder (struct object_mark). A
// store that was opened without an id takes any mark, and makes one with its first write.
#include <stdlib.h>
#include <string.h>

#include "broker/storage/objects/folder.h"
#include "runtime/dir_look.h"
#include "runtime/file.h"

#define MARK ".objects"
#define METADATA ".metadata"
#define UNFINISHED ".unfinished"

// PATHS

static const char *path_of(struct folder_job *job, const char *key) {
    return rt_arena_print(&job->arena, "%s/%s", job->folder, key);
}

// The hidden file beside an object.
static const char *path_beside(struct folder_job *job, const char *key, const char *suffix) {
    const char *slash = strrchr(key, '/');
    const char *name = slash ? slash + 1 : key;
    return rt_arena_print(&job->arena, "%s/%.*s.%s%s", job->folder, (int)(name - key), key, name,
                          suffix);
}

static const char *path_parent(struct folder_job *job, const char *key) {
    const char *slash = strrchr(key, '/');
    return rt_arena_print(&job->arena, "%s/%.*s", job->folder, slash ? (int)(slash - key) : 0, key);
}

// THE MARK

enum { MARK_MAX = 16 << 10 };

static rt_err mark_file_find_id(struct folder_job *job, struct rt_file *file, size_t *size,
                                bool *has_id) {
    char *text = rt_arena_zero(&job->arena, MARK_MAX + 1, 1);
    rt_err err = rt_file_read_now(file, 0, text, MARK_MAX, size);
    *has_id = !err && strstr(text, job->mark.id);
    return err;
}

static rt_err not_mounted_error(struct folder_job *job) {
    if (job->mark.id)
        return rt_why_set(&job->request->why, RT_EUNREACHABLE,
                          "the share is not mounted: no file " MARK " has the line %s",
                          job->mark.id);
    return rt_why_set(&job->request->why, RT_EUNREACHABLE,
                      "%s has no file " MARK
                      ": the share is not mounted, or nothing was ever stored",
                      job->folder);
}

static rt_err interrupted_error(struct folder_job *job) {
    return rt_why_set(&job->request->why, RT_EUNREACHABLE,
                      "the share was not mounted for a moment, or has changed meanwhile");
}

// Finds out whether the marked folder has the file at `path`. The share may be mounted or unmounted
// between two calls, so a single call checks both the file and the mark.
static rt_err file_and_mount_check(struct folder_job *job, const char *path, bool *exists) {
    char text[MARK_MAX + 1] = {0};
    struct rt_dir_look look = {.dir = job->folder,
                               .name = path + strlen(job->folder) + 1,
                               .witness = MARK,
                               .memory = text,
                               .size = MARK_MAX};
    rt_err err = rt_dir_look_now(job->machine, &look);
    *exists = look.exists;
    if (err && err != RT_ENOTFOUND)
        return rt_why_set(&job->request->why, err, "cannot look for %s and " MARK ": %s", path,
                          rt_err_text(err));
    if (err || (job->mark.id && !strstr(text, job->mark.id))) return not_mounted_error(job);
    job->is_marked = true;
    return RT_OK;
}

static rt_err mark_file_check(struct folder_job *job) {
    bool exists;
    return file_and_mount_check(job, path_of(job, MARK), &exists);
}

// Adds the id to the mark. Brokers that do this at the same time write the same line.
static rt_err mark_file_add_id(struct folder_job *job, struct rt_file *file) {
    size_t size;
    bool has_id;
    rt_err err = mark_file_find_id(job, file, &size, &has_id);
    if (err || has_id) return err;
    err = rt_file_write_now(file, size,
                            rt_bytes_of(rt_arena_print(&job->arena, "%s\n", job->mark.id)));
    return err ? err : rt_file_sync_now(file);
}

static rt_err mark_file_write(struct folder_job *job, bool creates) {
    struct rt_file *file;
    unsigned flags =
        RT_FILE_READ | RT_FILE_WRITE | (creates ? RT_FILE_CREATE | RT_FILE_EXISTING : 0);
    rt_err err =
        rt_file_open_now(job->machine, path_of(job, MARK), flags, &file, &job->request->why);
    if (err == RT_ENOTFOUND && !creates) return not_mounted_error(job);
    if (err == RT_ENOTFOUND)
        return rt_why_set(&job->request->why, RT_EINVAL, "there is no folder %s", job->folder);
    if (err) return err;
    if (job->mark.id) err = mark_file_add_id(job, file);
    rt_file_close_now(file);
    if (!err) err = rt_dir_sync_now(job->machine, job->folder);
    if (err == RT_ENOTFOUND) return interrupted_error(job);
    job->is_marked = !err;
    return err;
}

static rt_err mark_file_ensure(struct folder_job *job) {
    return job->is_marked || job->mark.id ? mark_file_check(job) : mark_file_write(job, true);
}

// Checks the result of a file operation on `path`. RT_ENOTFOUND is passed on only if the marked
// folder lacks the file, since the operation may have seen the bare mount point.
static rt_err not_found_confirm(struct folder_job *job, const char *path, rt_err err) {
    bool exists;
    if (err != RT_ENOTFOUND) return err;
    err = file_and_mount_check(job, path, &exists);
    if (err) return err;
    if (exists) return interrupted_error(job);
    return rt_why_set(&job->request->why, RT_ENOTFOUND, "there is no such object");
}

// Checks that a written file is in the marked folder: it may have gone to the bare mount point
// under the share.
static rt_err written_file_check(struct folder_job *job, const char *path) {
    bool exists;
    rt_err err = file_and_mount_check(job, path, &exists);
    return err || exists ? err : interrupted_error(job);
}

// WRITING

static rt_err file_fill(struct folder_job *job, const char *path, unsigned flags, uint64_t offset,
                        struct rt_bytes bytes) {
    struct rt_file *file;
    struct rt_why *why = &job->request->why;
    rt_err err = rt_file_open_now(job->machine, path, RT_FILE_WRITE | flags, &file, why);
    if (err == RT_ENOTFOUND && flags & RT_FILE_CREATE) return interrupted_error(job);
    if (err) return not_found_confirm(job, path, err);
    if (flags & RT_FILE_CREATE) err = rt_file_truncate_now(file, 0);
    if (!err && bytes.size > 0) err = rt_file_write_now(file, offset, bytes);
    if (!err) err = rt_file_sync_now(file);
    rt_file_close_now(file);
    return err ? rt_why_set(why, err, "cannot write to %s: %s", path, rt_err_text(err)) : RT_OK;
}

static rt_err metadata_write(struct folder_job *job) {
    const struct object_request *request = job->request;
    struct rt_buf text = {0};
    rt_buf_print(&text, "created %llu\n",
                 (unsigned long long)(rt_machine_wall_ns(job->machine) / RT_NS_PER_MS));
    for (size_t i = 0; i < request->metadata_count; i++) {
        const struct object_field *field = &request->metadata[i];
        rt_buf_print(&text, "%s: %s\n", field->name, field->value);
    }
    rt_err err = file_fill(job, path_beside(job, request->key, METADATA),
                           RT_FILE_CREATE | RT_FILE_EXISTING, 0, rt_buf_bytes(&text));
    rt_buf_fini(&text);
    return err;
}

static rt_err unfinished_file_create(struct folder_job *job, struct rt_bytes bytes) {
    struct object_request *request = job->request;
    rt_err err = mark_file_ensure(job);
    if (!err && strchr(request->key, '/'))
        err = rt_dir_create_now(job->machine, path_parent(job, request->key), &request->why);
    if (!err) err = metadata_write(job);
    if (err) return err;
    return file_fill(job, path_beside(job, request->key, UNFINISHED),
                     RT_FILE_CREATE | RT_FILE_EXISTING, 0, bytes);
}

static rt_err unfinished_file_publish(struct folder_job *job) {
    const char *key = job->request->key, *unfinished = path_beside(job, key, UNFINISHED);
    rt_err err = written_file_check(job, path_beside(job, key, METADATA));
    if (err) return err;
    err = rt_path_rename_now(job->machine, unfinished, path_of(job, key));
    if (err) return not_found_confirm(job, unfinished, err);
    err = rt_dir_sync_now(job->machine, path_parent(job, key));
    if (err) return err == RT_ENOTFOUND ? interrupted_error(job) : err;
    return written_file_check(job, path_of(job, key));
}

// Writers of one key share the unfinished file. If another one has renamed it, the request is
// repeated.
static rt_err write_run(struct folder_job *job) {
    rt_err err = unfinished_file_create(job, job->request->body);
    if (!err) err = unfinished_file_publish(job);
    return err == RT_ENOTFOUND ? interrupted_error(job) : err;
}

static rt_err upload_start_run(struct folder_job *job) {
    job->request->answer.upload = "file";
    return unfinished_file_create(job, (struct rt_bytes){0});
}

static rt_err upload_part_run(struct folder_job *job) {
    job->request->answer.tag = "";
    const char *path = path_beside(job, job->request->key, UNFINISHED);
    return file_fill(job, path, 0, job->request->offset, job->request->body);
}

// REMOVING

static rt_err file_remove(struct folder_job *job, const char *path) {
    return not_found_confirm(job, path, rt_path_remove_now(job->machine, path));
}

static rt_err metadata_remove(struct folder_job *job) {
    rt_err err = file_remove(job, path_beside(job, job->request->key, METADATA));
    return err == RT_ENOTFOUND ? RT_OK : err;
}

static rt_err upload_cancel_run(struct folder_job *job) {
    const char *key = job->request->key;
    rt_err err = file_remove(job, path_beside(job, key, UNFINISHED));
    if (err && err != RT_ENOTFOUND) return err;
    bool exists;
    rt_err rest = file_and_mount_check(job, path_of(job, key), &exists);
    if (!rest && !exists) rest = metadata_remove(job);
    return rest ? rest : err;
}

// Removes an object, then its metadata. If the object cannot be removed, its metadata stays too.
static rt_err remove_run(struct folder_job *job) {
    rt_err err = file_remove(job, path_of(job, job->request->key));
    if (err && err != RT_ENOTFOUND) return err;
    rt_err rest = metadata_remove(job);
    return rest ? rest : err;
}

// READING

static rt_err metadata_text(struct folder_job *job, const char *key, char **text) {
    struct rt_file *file;
    *text = NULL;
    const char *path = path_beside(job, key, METADATA);
    rt_err err = rt_file_open_now(job->machine, path, RT_FILE_READ, &file, NULL);
    if (err) return not_found_confirm(job, path, err);
    job->is_marked = true;  // only a marked folder gets such files
    char memory[2 * OBJECT_METADATA_MAX];
    size_t size;
    err = rt_file_read_now(file, 0, memory, sizeof(memory), &size);
    rt_file_close_now(file);
    if (!err) *text = rt_arena_text(&job->request->answer.arena, RT_BYTES(memory, size));
    return err;
}

static uint64_t created_ms(const char *text) {
    static const char word[] = "created ";
    if (!text || strncmp(text, word, sizeof(word) - 1) != 0) return 0;
    return strtoull(text + sizeof(word) - 1, NULL, 10);
}

// Cuts the text into the fields of the answer.
static void fields_parse(struct object_answer *answer, char *text) {
    answer->fields =
        rt_arena_zero(&answer->arena, OBJECT_METADATA_MAX / 4, sizeof(struct object_field));
    char *rest = NULL;
    for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
        char *colon = strstr(line, ": ");
        if (!colon || answer->field_count == OBJECT_METADATA_MAX / 4) continue;
        *colon = '\0';
        answer->fields[answer->field_count++] = (struct object_field){line, colon + 2};
    }
}

static rt_err content_read(struct folder_job *job) {
    struct object_request *request = job->request;
    struct rt_file *file;
    const char *path = path_of(job, request->key);
    rt_err err = rt_file_open_now(job->machine, path, RT_FILE_READ, &file, &request->why);
    if (err) return not_found_confirm(job, path, err);
    struct object_answer *answer = &request->answer;
    err = rt_file_size_now(file, &answer->object_size);
    if (!err && request->verb == OBJECT_READ && request->offset < answer->object_size) {
        err = rt_file_read_now(file, request->offset, request->memory, request->size,
                               &answer->read_size);
    }
    rt_file_close_now(file);
    return err ? rt_why_set(&request->why, err, "cannot read %s: %s", path, rt_err_text(err))
               : RT_OK;
}

static rt_err read_run(struct folder_job *job) {
    rt_err err = content_read(job);
    if (err) return err;
    char *text;
    err = metadata_text(job, job->request->key, &text);
    // An object without a metadata file was not written by this store. A folder of Pulsar has only
    // such objects, and no mark.
    bool is_foreign = !job->mark.id && !job->is_marked && job->request->verb == OBJECT_LOOK;
    if (err == RT_ENOTFOUND || (err == RT_EUNREACHABLE && is_foreign)) return RT_OK;
    if (!err) fields_parse(&job->request->answer, text);
    return err;
}

// LISTING: walks the folders that can have keys with the prefix, and keeps the first page of the
// keys behind `after`.

struct page {
    struct folder_job *job;
    struct object_entry *entries;  // sorted by key
    size_t count;
    bool more;
};

static size_t page_lower_bound(const struct page *page, const char *key) {
    size_t low = 0, high = page->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (strcmp(page->entries[middle].key, key) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static void page_add(struct page *page, const char *key, uint64_t size) {
    const struct object_request *request = page->job->request;
    if (strncmp(key, request->key, strlen(request->key)) != 0) return;
    if (request->after && strcmp(key, request->after) <= 0) return;
    size_t at = page_lower_bound(page, key);
    if (page->count == OBJECT_LIST_PAGE) {
        page->more = true;
        if (at == page->count) return;
        page->count--;
    }
    memmove(&page->entries[at + 1], &page->entries[at],
            (page->count - at) * sizeof(page->entries[0]));
    page->entries[at] = (struct object_entry){.key = key, .size = size};
    page->count++;
}

// Returns the name of the object that the file belongs to, or NULL if the file is not listed.
static const char *name_of(struct folder_job *job, const char *file) {
    if (job->request->verb == OBJECT_LIST) return file[0] == '.' ? NULL : file;
    size_t size = strlen(file), suffix = sizeof(UNFINISHED) - 1;
    if (file[0] != '.' || size <= suffix + 1 || strcmp(file + size - suffix, UNFINISHED) != 0)
        return NULL;
    return rt_arena_text(&job->arena, RT_BYTES(file + 1, size - suffix - 1));
}

static bool may_contain(const struct object_request *request, const char *folder_key) {
    size_t size = strlen(folder_key), prefix = strlen(request->key);
    return strncmp(folder_key, request->key, size < prefix ? size : prefix) == 0;
}

static bool has_mark_file(const struct rt_dir_listing *listing) {
    for (size_t i = 0; i < listing->count; i++) {
        if (strcmp(listing->entries[i].name, MARK) == 0) return true;
    }
    return false;
}

// `key` is the folder's part of the keys, with a slash at its end.
static rt_err folder_walk(struct page *page, const char *key, unsigned depth) {
    struct folder_job *job = page->job;
    struct rt_dir_listing listing;
    rt_err err = rt_dir_list_now(job->machine, path_of(job, key), &listing, &job->request->why);
    if (depth > 0) err = not_found_confirm(job, path_of(job, key), err);
    if (err == RT_ENOTFOUND)
        return depth > 0 ? RT_OK : interrupted_error(job);  // removed meanwhile
    if (err) return err;
    if (depth == 0 && !has_mark_file(&listing)) err = interrupted_error(job);
    for (size_t i = 0; i < listing.count && !err; i++) {
        const struct rt_dir_entry *entry = &listing.entries[i];
        if (entry->is_dir) {
            const char *inner = rt_arena_print(&job->arena, "%s%s/", key, entry->name);
            if (entry->name[0] != '.' && depth < 32 && may_contain(job->request, inner))
                err = folder_walk(page, inner, depth + 1);
            continue;
        }
        const char *name = name_of(job, entry->name);
        struct rt_arena *arena = &job->request->answer.arena;
        if (name) page_add(page, rt_arena_print(arena, "%s%s", key, name), entry->size);
    }
    rt_dir_listing_fini(&listing);
    return err;
}

// Finds the upload of one object without reading its folder, which may have a million files.
static rt_err upload_find(struct page *page) {
    struct folder_job *job = page->job;
    const char *key = job->request->key;
    bool exists;
    rt_err err = file_and_mount_check(job, path_beside(job, key, UNFINISHED), &exists);
    if (!err && exists)
        page_add(page, rt_arena_text(&job->request->answer.arena, rt_bytes_of(key)), 0);
    return err;
}

static rt_err list_run(struct folder_job *job) {
    struct object_answer *answer = &job->request->answer;
    struct page page = {.job = job};
    page.entries = rt_arena_zero(&answer->arena, OBJECT_LIST_PAGE + 1, sizeof(page.entries[0]));
    answer->upload_ids = rt_arena_zero(&answer->arena, OBJECT_LIST_PAGE, sizeof(char *));
    rt_err err = mark_file_check(job);
    if (!err) err = job->request->is_one ? upload_find(&page) : folder_walk(&page, "", 0);
    if (err) return err;
    for (size_t i = 0; i < page.count; i++) {
        char *text;
        err = metadata_text(job, page.entries[i].key, &text);
        if (err && err != RT_ENOTFOUND) return err;
        page.entries[i].modified_ms = created_ms(text);
        answer->upload_ids[i] = "file";
        if (job->request->verb == OBJECT_LIST_UPLOADS) page.entries[i].size = 0;
    }
    answer->entries = page.entries;
    answer->entry_count = page.count;
    answer->next = page.more ? page.entries[page.count - 1].key : NULL;
    return RT_OK;
}

rt_err folder_perform(struct folder_job *job) {
    if (job->mark.marking != OBJECT_MARK_REQUIRED && !job->is_marked) {
        rt_err err = mark_file_write(job, job->mark.marking == OBJECT_MARK_CREATED);
        if (err) return err;
    }
    switch (job->request->verb) {
    case OBJECT_WRITE: return write_run(job);
    case OBJECT_UPLOAD_START: return upload_start_run(job);
    case OBJECT_UPLOAD_PART: return upload_part_run(job);
    case OBJECT_UPLOAD_FINISH: return unfinished_file_publish(job);
    case OBJECT_UPLOAD_CANCEL: return upload_cancel_run(job);
    case OBJECT_READ:
    case OBJECT_LOOK: return read_run(job);
    case OBJECT_REMOVE: return remove_run(job);
    case OBJECT_LIST:
    case OBJECT_LIST_UPLOADS: return list_run(job);
    }
    return RT_EUNSUPPORTED;
}
