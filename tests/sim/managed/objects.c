#include "tests/sim/managed/objects.h"

#include <stdio.h>
#include <string.h>

#include "broker/storage/objects/control.h"

static struct objects *the;

struct object_store {
    struct rt_loop *loop;
};
struct object_upload {
    struct stored_object *item;
};

// CALLS complete in their order, each in a separate turn of the loop.

struct call {
    struct rt_task task;
    struct rt_list link;
    void (*answer)(struct call *call, rt_err err, bool happens);
    void *op;
    struct rt_buf data;
};

static void call_end(struct call *call, rt_err err, bool happens) {
    call->answer(call, err, happens);
    rt_buf_fini(&call->data);
    rt_free(call);
}

static void call_run(struct rt_task *task) {
    struct call *call = rt_container_of(task, struct call, task);
    if (the->is_away) return rt_list_push_back(&the->waiting, &call->link);
    call_end(call, the->refusal, !the->refusal);
}

static struct call *call_new(void (*answer)(struct call *call, rt_err err, bool happens),
                             void *op) {
    struct call *call = RT_NEW(struct call);
    call->answer = answer;
    call->op = op;
    the->is_away |= ++the->calls == the->away_at;
    rt_task_init(&call->task, call_run, "objects");
    rt_defer(the->loop, &call->task);
    return call;
}

void objects_answer(struct objects *objects, rt_err err, bool happens) {
    struct rt_list waiting;
    rt_list_init(&waiting);
    rt_list_splice(&waiting, &objects->waiting);
    while (!rt_list_is_empty(&waiting))
        call_end(rt_container_of(rt_list_pop_front(&waiting), struct call, link), err, happens);
}

// THE STORE

void objects_init(struct objects *objects, struct rt_loop *loop) {
    *objects = (struct objects){.loop = loop};
    rt_list_init(&objects->waiting);
    the = objects;
}

void objects_fini(struct objects *objects) {
    for (unsigned i = 0; i < OBJECTS_MAX; i++) rt_buf_fini(&objects->items[i].data);
}

unsigned objects_count(const struct objects *objects) {
    unsigned count = 0;
    for (unsigned i = 0; i < OBJECTS_MAX; i++) count += objects->items[i].is_there;
    return count;
}

struct stored_object *objects_find(struct objects *objects, const char *part) {
    for (unsigned i = 0; i < OBJECTS_MAX; i++) {
        struct stored_object *item = &objects->items[i];
        if (item->is_there && !item->is_upload && strstr(item->key, part)) return item;
    }
    return NULL;
}

static struct stored_object *item_new(const char *key) {
    for (unsigned i = 0; i < OBJECTS_MAX; i++) {
        struct stored_object *item = &the->items[i];
        if (item->is_there || item->is_held) continue;
        rt_buf_fini(&item->data);
        *item = (struct stored_object){.is_there = true, .is_upload = true, .is_held = true};
        snprintf(item->key, sizeof(item->key), "%s", key);
        return item;
    }
    rt_panic("there is no room for another object");
}

rt_err object_store_open(struct rt_loop *loop, const struct object_store_settings *settings,
                         struct object_store **store, struct rt_why *why) {
    if (!settings->folder) return rt_why_set(why, RT_EINVAL, "no folder is given");
    *store = RT_NEW(struct object_store);
    (*store)->loop = loop;
    the->opened++;
    the->has_keys = settings->key_id || settings->key_secret || settings->role;
    return RT_OK;
}

void object_store_cancel_all(struct object_store *store) {
    (void)store;
    objects_answer(the, RT_ECANCELED, false);
}

void object_store_mark(struct object_store *store, struct object_mark mark) {
    (void)store;
    (void)mark;
}

void object_store_close(struct object_store *store, struct rt_task *closed) {
    rt_defer(store->loop, closed);
    rt_free(store);
}

// PUT

static void written(struct call *call, rt_err err, bool happens) {
    struct object_put *put = call->op;
    if (happens) rt_buf_append(&put->upload->item->data, rt_buf_bytes(&call->data));
    if (err) rt_why_write(&put->why, "writing %s", put->key);
    put->done(put, err);
}

static void upload_free(struct object_put *put) {
    put->upload->item->is_held = false;
    rt_free(put->upload);
    put->upload = NULL;
}

static void ended(struct call *call, rt_err err, bool happens) {
    struct object_put *put = call->op;
    struct stored_object *item = put->upload->item;
    if (!err && !item->is_there) err = RT_ENOTFOUND;  // another broker has removed the upload
    if (happens) item->is_upload = false;
    upload_free(put);
    if (err) rt_why_write(&put->why, "ending %s", put->key);
    put->done(put, err);
}

static void aborted(struct call *call, rt_err err, bool happens) {
    struct object_put *put = call->op;
    if (happens) put->upload->item->is_there = false;
    upload_free(put);
    put->done(put, err);
}

void object_put_begin(struct object_store *store, struct object_put *put) {
    (void)store;
    put->upload = RT_NEW(struct object_upload);
    struct stored_object *item = put->upload->item = item_new(put->key);
    item->modified_ms = rt_machine_wall_ns(rt_loop_machine(the->loop)) / RT_NS_PER_MS;
    for (size_t i = 0; i < put->metadata_count; i++) {
        const struct object_field *field = &put->metadata[i];
        if (strcmp(field->name, "pulsarclustername") == 0)
            snprintf(item->cluster, sizeof(item->cluster), "%s", field->value);
        if (strcmp(field->name, "managedledgername") == 0)
            snprintf(item->topic, sizeof(item->topic), "%s", field->value);
    }
}

void object_put_write(struct object_put *put, const struct rt_bytes *pieces, size_t count) {
    struct call *call = call_new(written, put);
    for (size_t i = 0; i < count; i++) rt_buf_append(&call->data, pieces[i]);
}

void object_put_end(struct object_put *put) {
    call_new(ended, put);
}

void object_put_abort(struct object_put *put) {
    call_new(aborted, put);
}

// GET

static struct stored_object *item_find(const char *key) {
    for (unsigned i = 0; i < OBJECTS_MAX; i++) {
        struct stored_object *item = &the->items[i];
        if (item->is_there && !item->is_upload && strcmp(item->key, key) == 0) return item;
    }
    return NULL;
}

static void gotten(struct call *call, rt_err err, bool happens) {
    struct object_get *get = call->op;
    const struct stored_object *item = item_find(get->key);
    (void)happens;
    if (!err && the->unreachable && strstr(get->key, the->unreachable)) err = RT_EUNREACHABLE;
    if (!err && !item) err = RT_ENOTFOUND;
    if (err) {
        rt_why_write(&get->why, "reading %s", get->key);
    } else {
        struct rt_bytes rest = rt_bytes_skip(rt_buf_bytes(&item->data), (size_t)get->offset);
        if (rest.size > get->size) rest.size = get->size;
        the->read_bytes += rest.size;
        get->object_size = item->data.size;
        get->data = rt_slice_copy(rt_loop_slabs(the->loop), NULL, rest);
    }
    get->done(get, err);
}

void object_get(struct object_store *store, struct object_get *get) {
    (void)store;
    get->data = (struct rt_slice){0};
    call_new(gotten, get);
}

const char *object_get_field(const struct object_get *get, const char *name) {
    const struct stored_object *item = item_find(get->key);
    if (!item || item->is_plain) return NULL;
    if (strcmp(name, "pulsarclustername") == 0) return item->cluster;
    if (strcmp(name, "managedledgername") == 0) return item->topic;
    return strcmp(name, "s3managedledgeroffloaderformatversion") == 0 ? "1" : NULL;
}

// DELETE

static void removed(struct call *call, rt_err err, bool happens) {
    struct object_delete *delete = call->op;
    for (size_t i = 0; i < delete->key_count && happens; i++) {
        for (unsigned j = 0; j < OBJECTS_MAX; j++) {
            struct stored_object *item = &the->items[j];
            if ((delete->uploads || !item->is_upload) && strcmp(item->key, delete->keys[i]) == 0)
                item->is_there = false;
        }
    }
    if (err) rt_why_write(&delete->why, "deleting %s", delete->keys[0]);
    delete->done(delete, err);
}

void object_delete(struct object_store *store, struct object_delete *delete) {
    (void)store;
    call_new(removed, delete);
}

// LIST: two objects a page

static void listed(struct call *call, rt_err err, bool happens) {
    struct object_list *list = call->op;
    struct object_entry entries[2];
    unsigned i = list->after ? (unsigned)(list->after[0] - 'A') : 0;
    char next[2] = "A";
    (void)happens;
    list->entries = entries;
    list->entry_count = 0;
    for (; i < OBJECTS_MAX && list->entry_count < 2; i++) {
        const struct stored_object *item = &the->items[i];
        if (!item->is_there || item->is_upload) continue;
        entries[list->entry_count++] =
            (struct object_entry){item->key, item->data.size, item->modified_ms, false};
    }
    next[0] = (char)('A' + i);
    list->next = list->entry_count == 2 ? next : NULL;
    if (err) rt_why_write(&list->why, "listing");
    list->done(list, err);
}

void object_list(struct object_store *store, struct object_list *list) {
    (void)store;
    call_new(listed, list);
}
