#include "broker/listeners/registry/store.h"

#include <assert.h>

#include "broker/names/topic.h"

#define HEAD_KEY REGISTRY_PREFIX "head"

enum { FUTILE_WRITES_MAX = 5 };

// TURNS

// Records arrive in any order. But a sync that starts after a version of the head was seen brings
// every record written up to that version.
static void write_turn_sync(struct registry_store *self) {
    self->base_version = self->head_version;
    self->turn_ticket = broker_folder_sync(self->folder);
}

static void next_write_turn_begin(struct registry_store *self) {
    if (self->turn || self->is_writing || rt_list_is_empty(&self->turns)) return;
    self->turn = rt_container_of(rt_list_pop_front(&self->turns), struct registry_wait, link);
    self->token = 0;
    self->futile_writes = 0;
    broker_place_query_start(&self->query, self->all->service, self->space);
}

static void on_cluster_place_known(struct broker_place_query *query, rt_err err) {
    struct registry_store *self = rt_container_of(query, struct registry_store, query);
    if (err) return self->turn->ready(self->turn, err);
    self->place = query->place;
    write_turn_sync(self);
}

static void write_turn_continue(struct registry_store *self) {
    self->turn_ticket = 0;
    if (self->has_imported) self->place.is_alone = false;
    if (self->token && self->token == self->head_token)
        self->turn->written(self->turn, RT_OK);
    else if (self->head_version != self->base_version)
        write_turn_sync(self);
    else if (self->token && self->head_version == self->tried_version &&
             ++self->futile_writes == FUTILE_WRITES_MAX)
        self->turn->written(self->turn, RT_EFAILED);
    else
        self->turn->ready(self->turn, RT_OK);
}

void registry_store_sync(struct registry_store *store, struct registry_wait *wait) {
    wait->store = store;
    wait->ticket = broker_folder_sync(store->folder);
    rt_list_push_back(&store->syncs, &wait->link);
}

void registry_store_await_write_turn(struct registry_store *store, struct registry_wait *wait) {
    wait->store = store;
    rt_list_push_back(&store->turns, &wait->link);
    next_write_turn_begin(store);
}

void registry_store_leave(struct registry_wait *wait) {
    struct registry_store *self = wait->store;
    if (!self) return;
    wait->store = NULL;
    rt_list_remove(&wait->link);
    if (self->turn != wait) return;
    self->turn = NULL;
    self->turn_ticket = 0;
    broker_place_query_abandon(&self->query);
    next_write_turn_begin(self);
}

// WRITING

static void on_changes_written(struct broker_folder_write *write, rt_err err) {
    struct registry_store *self = rt_container_of(write, struct registry_store, write);
    self->is_writing = false;
    rt_arena_fini(&self->arena);
    if (!self->turn)
        next_write_turn_begin(self);
    else if (err == RT_EAGAIN)
        write_turn_sync(self);
    else
        self->turn->written(self->turn, err);
}

static struct broker_folder_edit edit_of(struct registry_store *self, const char *key,
                                         const json_t *record, bool exists, int32_t version) {
    struct rt_buf text = {0};
    rt_json_print(record, &text);
    const struct broker_folder_edit edit = {.verb = json_is_null(record) ? BROKER_FOLDER_DELETE
                                                    : exists             ? BROKER_FOLDER_REPLACE
                                                                         : BROKER_FOLDER_CREATE,
                                            .key = rt_arena_copy(&self->arena, rt_bytes_of(key)),
                                            .data =
                                                rt_arena_copy(&self->arena, rt_buf_bytes(&text)),
                                            .version = version};
    rt_buf_fini(&text);
    return edit;
}

void registry_store_write(struct registry_wait *wait, json_t *changes) {
    struct registry_store *self = wait->store;
    assert(self->turn == wait && !self->is_writing);
    struct broker_folder_edit *edits =
        rt_arena_zero(&self->arena, json_object_size(changes) + 1, sizeof(*edits));
    size_t count = 0;
    const char *key;
    json_t *record;
    json_object_foreach(changes, key, record) {
        const bool exists = json_object_get(self->model.records, key);
        edits[count++] = edit_of(self, key, record, exists, BROKER_FOLDER_ANY_VERSION);
    }
    json_decref(changes);
    // The token shows whether a write whose reply got lost was made.
    self->token = (json_int_t)(rt_random_u64(rt_loop_random(self->all->service->loop)) >> 12) + 1;
    json_t *head = json_pack("{s:i, s:I}", "format", REGISTRY_RECORD_FORMAT, "token", self->token);
    // Marks the registry as imported, permanently: the source registry may have given out ids that
    // it no longer lists, or may give out more.
    if (self->has_imported || strcmp(registry_mode_in_force(&self->model, ""), "IMPORT") == 0)
        json_object_set_new(head, "imported", json_true());
    edits[count++] = edit_of(self, HEAD_KEY, head, self->base_version >= 0, self->base_version);
    json_decref(head);
    self->tried_version = self->base_version;
    self->write = (struct broker_folder_write){edits, count, on_changes_written};
    self->is_writing = broker_folder_write_start(self->folder, &self->write);
    if (self->is_writing) return;
    rt_arena_fini(&self->arena);
    write_turn_sync(self);
}

// FOLLOWING

// A head that cannot be read counts as imported, since it may have recorded an import.
static void head_record_read(struct registry_store *self,
                             const struct broker_folder_record *record) {
    json_t *head = NULL;
    self->head_version = record->exists ? record->version : -1;
    self->head_token = rt_json_parse(record->data, &head, NULL) ? 0 : registry_int(head, "token");
    self->has_imported = record->exists && (!self->head_token || json_object_get(head, "imported"));
    json_decref(head);
}

static void on_record_changed(void *context, const struct broker_folder_record *record) {
    struct registry_store *self = context;
    struct rt_arena arena = {0};
    if (rt_bytes_equal(record->key, RT_BYTES_LITERAL(HEAD_KEY)))
        return head_record_read(self, record);
    const char *key = rt_arena_text(&arena, record->key);
    registry_model_update(&self->model, key, record->data, record->exists);
    if (json_object_get(self->model.damaged, key))
        rt_log_error("registry", "a record cannot be read path=" BROKER_FOLDERS_PATH "/%s/%s",
                     self->space, key);
    if (self->is_loaded && self->changed) self->changed(self->observer, key);
    rt_arena_fini(&arena);
}

static void on_folder_synced(void *context, uint64_t ticket) {
    struct registry_store *self = context;
    self->is_loaded = true;
    self->refs++;
    while (!rt_list_is_empty(&self->syncs)) {
        struct registry_wait *wait = rt_container_of(self->syncs.next, struct registry_wait, link);
        if (wait->ticket > ticket) break;
        registry_store_leave(wait);
        wait->ready(wait, RT_OK);
    }
    if (self->turn_ticket && self->turn_ticket <= ticket) write_turn_continue(self);
    registry_store_release(self);
}

// OPENING AND CLOSING

bool registry_space_is_valid(const char *space) {
    struct rt_buf topic = {0};
    struct broker_name name;
    rt_buf_print(&topic, "persistent://%s/t", space);
    const bool is_valid = !broker_name_parse(rt_buf_bytes(&topic), &name) && name.local.size == 1 &&
                          !broker_namespace_cluster(name.space).size;
    rt_buf_fini(&topic);
    return is_valid;
}

struct registry_store *registry_store_hold(struct registry_stores *all, const char *space) {
    static const struct broker_folder_events events = {on_record_changed, on_folder_synced};
    struct registry_store *self = NULL;
    const size_t size = strlen(space);
    HASH_FIND(hh, all->items, space, size, self);
    if (!self) {
        self = rt_alloc_zero(1, sizeof(*self) + size + 1);
        memcpy(self->space, space, size);
        self->all = all;
        self->head_version = -1;
        self->query.done = on_cluster_place_known;
        registry_model_init(&self->model);
        rt_list_init(&self->syncs);
        rt_list_init(&self->turns);
        self->folder =
            broker_folder_open(all->service, rt_bytes_of(space), REGISTRY_PREFIX, &events, self);
        HASH_ADD_KEYPTR(hh, all->items, self->space, size, self);
    }
    self->refs++;
    return self;
}

static void store_close(struct registry_store *self) {
    assert(!self->refs);
    HASH_DEL(self->all->items, self);
    broker_folder_close(self->folder);
    registry_model_fini(&self->model);
    rt_arena_fini(&self->arena);
    rt_free(self);
}

void registry_store_release(struct registry_store *store) {
    if (!--store->refs && !store->model.bytes) store_close(store);
}

void registry_stores_close(struct registry_stores *all) {
    for (struct registry_store *at = all->items, *next; at; at = next) {
        next = at->hh.next;
        store_close(at);
    }
}
