// Reading, deleting and listing.
#include <assert.h>
#include <string.h>

#include "broker/storage/objects/store.h"
#include "broker/storage/objects/text.h"

static struct object_request *request_new(struct object_store *store, enum object_verb verb,
                                          const char *key, void *owner) {
    struct object_request *request = RT_NEW(struct object_request);
    request->store = store;
    request->verb = verb;
    request->key = key;
    request->owner = owner;
    return request;
}

static void request_free(struct object_request *request) {
    object_request_fini(request);
    rt_free(request);
}

// GET

static void on_get_done(struct object_request *request, rt_err err) {
    struct object_get *get = request->owner;
    if (err) {
        rt_slice_drop(&get->data);
        get->why = request->why;
    } else {
        get->data.size = request->answer.read_size;
        get->object_size = request->answer.object_size;
    }
    get->done(get, err);
    request_free(request);
}

void object_get(struct object_store *store, struct object_get *get) {
    struct object_request *request =
        request_new(store, get->size ? OBJECT_READ : OBJECT_LOOK, get->key, get);
    get->request = request;
    get->data = (struct rt_slice){0};
    get->object_size = 0;
    if (get->size > 0) {
        struct rt_budget *budget = get->budget ? get->budget : &store->machine->budget;
        struct rt_slab *slab = rt_slab_get(rt_loop_slabs(store->loop), get->size, budget);
        get->data = rt_slice_of_slab(slab, 0, get->size);
        rt_slab_drop(slab);  // the slice has a reference of its own
        request->memory = slab->data;
        request->offset = get->offset;
        request->size = get->size;
    }
    request->done = on_get_done;
    object_request_start(request);
}

const char *object_get_field(const struct object_get *get, const char *name) {
    const struct object_answer *answer = &get->request->answer;
    for (size_t i = 0; i < answer->field_count; i++) {
        if (text_equal(answer->fields[i].name, name)) return answer->fields[i].value;
    }
    return NULL;
}

// DELETE: key by key, since stores differ in what their request for several keys does. With
// `uploads`, the unfinished uploads of a key are listed and removed first.

struct object_removal {
    struct object_delete *delete;
    struct object_request request;  // the current one
    struct object_request listing;  // the uploads of the current key
    size_t upload;                  // index in the listing
    char *after;                    // where the listing began; NULL: at the first page
};

static void delete_next(struct object_removal *removal);

static void delete_end(struct object_removal *removal, rt_err err, const struct rt_why *why) {
    struct object_delete *delete = removal->delete;
    if (err) delete->why = *why;
    delete->done(delete, err);
    object_request_fini(&removal->request);
    object_request_fini(&removal->listing);
    rt_free(removal->after);
    rt_free(removal);
}

static void request_reinit_for_next_key(struct object_removal *removal,
                                        struct object_request *request, enum object_verb verb,
                                        void (*done)(struct object_request *request, rt_err err)) {
    const struct object_delete *delete = removal->delete;
    struct object_store *store = request->store;
    object_request_fini(request);
    *request = (struct object_request){.store = store,
                                       .verb = verb,
                                       .done = done,
                                       .owner = removal,
                                       .key = delete->keys[delete->deleted]};
}

static void on_object_deleted(struct object_request *request, rt_err err) {
    struct object_removal *removal = request->owner;
    if (err && err != RT_ENOTFOUND) {
        delete_end(removal, err, &request->why);
        return;
    }
    removal->delete->deleted++;
    delete_next(removal);
}

static void next_upload_cancel(struct object_removal *removal);
static void uploads_list(struct object_removal *removal, const char *after);

static void on_upload_removed(struct object_request *request, rt_err err) {
    struct object_removal *removal = request->owner;
    if (err && err != RT_ENOTFOUND) {
        delete_end(removal, err, &request->why);
    } else {
        next_upload_cancel(removal);
    }
}

// The listing has the uploads of all keys that start with this one.
static void next_upload_cancel(struct object_removal *removal) {
    const struct object_answer *answer = &removal->listing.answer;
    while (removal->upload < answer->entry_count) {
        size_t i = removal->upload++;
        if (strcmp(answer->entries[i].key, removal->listing.key) != 0) continue;
        request_reinit_for_next_key(removal, &removal->request, OBJECT_UPLOAD_CANCEL,
                                    on_upload_removed);
        removal->request.upload = answer->upload_ids[i];
        object_request_start(&removal->request);
        return;
    }
    if (answer->next) {
        uploads_list(removal, answer->next);
        return;
    }
    request_reinit_for_next_key(removal, &removal->request, OBJECT_REMOVE, on_object_deleted);
    object_request_start(&removal->request);
}

static void on_uploads_listed(struct object_request *request, rt_err err) {
    struct object_removal *removal = request->owner;
    removal->upload = 0;
    if (err) {
        delete_end(removal, err, &request->why);
    } else {
        next_upload_cancel(removal);
    }
}

static void uploads_list(struct object_removal *removal, const char *after) {
    char *copy = after ? rt_strdup(after) : NULL;  // `after` belongs to the listing before
    rt_free(removal->after);
    removal->after = copy;
    request_reinit_for_next_key(removal, &removal->listing, OBJECT_LIST_UPLOADS, on_uploads_listed);
    removal->listing.after = copy;
    removal->listing.is_one = true;
    object_request_start(&removal->listing);
}

static void delete_next(struct object_removal *removal) {
    if (removal->delete->deleted == removal->delete->key_count) {
        delete_end(removal, RT_OK, NULL);
    } else if (removal->delete->uploads) {
        uploads_list(removal, NULL);
    } else {
        request_reinit_for_next_key(removal, &removal->request, OBJECT_REMOVE, on_object_deleted);
        object_request_start(&removal->request);
    }
}

void object_delete(struct object_store *store, struct object_delete *delete) {
    assert(delete->key_count > 0);
    struct object_removal *removal = RT_NEW(struct object_removal);
    removal->delete = delete;
    removal->request.store = removal->listing.store = store;
    delete->deleted = 0;
    delete->state = removal;
    delete_next(removal);
}

// LIST

static void on_objects_listed(struct object_request *request, rt_err err) {
    struct object_list *list = request->owner;
    list->why = request->why;
    list->entries = request->answer.entries;
    list->entry_count = err ? 0 : request->answer.entry_count;
    list->next = err ? NULL : request->answer.next;
    list->done(list, err);
    request_free(request);
}

void object_list(struct object_store *store, struct object_list *list) {
    enum object_verb verb = list->uploads ? OBJECT_LIST_UPLOADS : OBJECT_LIST;
    struct object_request *request =
        request_new(store, verb, list->prefix ? list->prefix : "", list);
    request->after = list->after;
    request->done = on_objects_listed;
    list->request = request;
    object_request_start(request);
}
