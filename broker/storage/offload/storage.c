#include "broker/storage/offload/storage.h"

#include <inttypes.h>
#include <string.h>

#include "broker/storage/offload/custody_internal.h"
#include "broker/storage/offload/pin.h"
#include "runtime/hash.h"

enum { CACHE_BYTES = 64 << 20, UPLOADS = 2 };
// While the storage closes, requests to stores are canceled once GRACE_MS passes without a
// completed deletion.
enum { GRACE_MS = 1000 };
// Polled because a store does not report new requests that start after the earlier ones were
// canceled.
enum { GIVEN_UP_POLL_MS = 50 };
// How long a store retries a request.
enum { UPLOAD_TIMEOUT_MS = 30000, READ_TIMEOUT_MS = 5000 };

// SETTINGS. The JSON text of the merged members is the key.

struct offload_settings_item {
    struct offload_settings settings;
    struct rt_arena arena;
    UT_hash_handle hh;
    struct rt_bytes key;
};

static const struct offload_settings *settings_intern(struct offload_storage *storage,
                                                      json_t *merged) {
    struct rt_buf key = {0};
    struct offload_settings_item *item;
    rt_json_print(merged, &key);
    HASH_FIND(hh, storage->items, key.data, key.size, item);
    if (!item) {
        item = RT_NEW(struct offload_settings_item);
        item->key = rt_arena_copy(&item->arena, rt_buf_bytes(&key));
        offload_settings_read(merged, &item->arena, &item->settings);
        HASH_ADD_KEYPTR(hh, storage->items, item->key.data, item->key.size, item);
    }
    rt_buf_fini(&key);
    json_decref(merged);
    return &item->settings;
}

const struct offload_settings *offload_settings_of(struct offload_storage *storage,
                                                   const struct offload_layers *layers) {
    struct offload_layers all = *layers;
    all.broker = storage->broker;
    if (!storage->places.are_guarded) all.tenant = (struct rt_bytes){0};
    return settings_intern(storage, offload_layers_merge(&all));
}

// STORES. The key has all settings that tell one store from another.

struct offload_store {
    struct object_store *store;
    struct offload_storage *storage;
    struct rt_task closed;
    UT_hash_handle hh;
    char *key;
};

static const char *or_null(const char *text) {
    return *text ? text : NULL;
}

// Removes the AWS keys and role for stores with another protocol. The broker may have them for new
// ledgers while older ones are in another cloud.
static struct offload_settings settings_without_foreign_keys(
    const struct offload_settings *settings) {
    struct offload_settings own = *settings;
    if (strcasecmp(own.driver, "azureblob") == 0 ||
        strcasecmp(own.driver, "google-cloud-storage") == 0)
        own.key_id = own.key_secret = own.role = "";
    if (own.is_anonymous) {  // made-up keys, so that the store looks for no others
        own.key_id = "anonymous";
        own.key_secret = "YW5vbnltb3Vz";  // Azure wants Base64
        own.role = own.key_file = "";
    }
    return own;
}

struct object_store_settings offload_store_settings(const struct offload_settings *settings) {
    const struct offload_settings own = settings_without_foreign_keys(settings);
    return (struct object_store_settings){.driver = own.driver,
                                          .bucket = or_null(own.bucket),
                                          .region = or_null(own.region),
                                          .endpoint = or_null(own.endpoint),
                                          .key_id = or_null(own.key_id),
                                          .key_secret = or_null(own.key_secret),
                                          .role = or_null(own.role),
                                          .role_session = or_null(own.role_session),
                                          .key_file = or_null(own.key_file),
                                          .folder = or_null(own.folder),
                                          .bucket_in_host = own.bucket_in_host};
}

static rt_err store_open(struct offload_storage *storage, const struct offload_settings *settings,
                         struct object_mark mark, uint64_t wait_timeout_ms, const char *key,
                         struct object_store **store, struct rt_why *why) {
    struct object_store_settings wanted = offload_store_settings(settings);
    wanted.wait_timeout_ms = wait_timeout_ms;
    rt_err err = object_store_open(storage->loop, &wanted, store, why);
    if (err) return err;
    object_store_mark(*store, mark);
    struct offload_store *item = RT_NEW(struct offload_store);
    item->store = *store;
    item->storage = storage;
    item->key = rt_strdup(key);
    HASH_ADD_KEYPTR(hh, storage->stores, item->key, strlen(item->key), item);
    return RT_OK;
}

static rt_err store_get(struct offload_storage *storage, const struct offload_settings *wanted,
                        struct object_mark mark, uint64_t wait_timeout_ms,
                        struct object_store **store, struct rt_why *why) {
    const struct offload_settings own = settings_without_foreign_keys(wanted), *settings = &own;
    const char *const parts[] = {settings->driver,   settings->bucket, settings->region,
                                 settings->endpoint, settings->key_id, settings->key_secret,
                                 settings->role,     settings->folder, settings->key_file};
    struct rt_buf key = {0};
    struct offload_store *found;
    rt_err err = RT_OK;
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++)
        rt_buf_print(&key, "%zu:%s", strlen(parts[i]), parts[i]);
    rt_buf_print(&key, "%d ", settings->bucket_in_host);
    rt_buf_print(&key, "%" PRIu64 " %d %s", wait_timeout_ms, (int)mark.marking,
                 mark.id ? mark.id : "");
    rt_buf_append(&key, RT_BYTES("", 1));
    HASH_FIND_STR(storage->stores, (const char *)key.data, found);
    if (found)
        *store = found->store;
    else
        err = store_open(storage, settings, mark, wait_timeout_ms, (const char *)key.data, store,
                         why);
    rt_buf_fini(&key);
    return err;
}

rt_err offload_storage_permits(const struct offload_storage *storage,
                               const struct offload_settings *settings, struct rt_why *why) {
    return offload_places_check(&storage->places, storage->broker, settings, why);
}

rt_err offload_store_for(struct offload_storage *storage, const struct offload_settings *settings,
                         struct object_mark mark, struct object_store **store, struct rt_why *why) {
    rt_err err = offload_storage_permits(storage, settings, why);
    return err ? err : store_get(storage, settings, mark, UPLOAD_TIMEOUT_MS, store, why);
}

rt_err offload_store_at(struct offload_storage *storage, const struct offload_settings *settings,
                        struct object_mark mark, struct object_store **store, struct rt_why *why) {
    return store_get(storage, settings, mark, READ_TIMEOUT_MS, store, why);
}

// UPLOADS AT A TIME

static void on_turn_granted(struct rt_task *task) {
    struct offload_turn *turn = rt_container_of(task, struct offload_turn, task);
    turn->begin(turn);
}

static void turns_grant(struct offload_storage *storage) {
    while (storage->uploading < storage->uploads_max && !rt_list_is_empty(&storage->waiting)) {
        struct offload_turn *turn =
            rt_container_of(rt_list_pop_front(&storage->waiting), struct offload_turn, link);
        storage->uploading++;
        turn->has_place = true;
        rt_task_init(&turn->task, on_turn_granted, "offload.turn");
        rt_defer(storage->loop, &turn->task);
    }
}

void offload_turn_wait(struct offload_storage *storage, struct offload_turn *turn) {
    turn->has_place = false;
    rt_list_push_back(&storage->waiting, &turn->link);
    turns_grant(storage);
}

void offload_turn_end(struct offload_storage *storage, struct offload_turn *turn) {
    if (turn->has_place)
        storage->uploading--;
    else
        rt_list_remove(&turn->link);
    turn->has_place = false;
    turns_grant(storage);
}

// OPENING AND CLOSING

struct offload_storage *offload_storage_open(struct rt_loop *loop) {
    struct offload_storage *storage = RT_NEW(struct offload_storage);
    const struct offload_limits limits = {
        .cluster = "", .version = "", .uploads_max = UPLOADS, .cache_bytes = CACHE_BYTES};
    storage->loop = loop;
    storage->log.burst = 2;
    rt_list_init(&storage->waiting);
    rt_list_init(&storage->leftovers);
    offload_cache_init(&storage->cache, CACHE_BYTES);
    offload_storage_configure(storage, &limits, json_object());
    return storage;
}

void offload_storage_configure(struct offload_storage *storage, const struct offload_limits *limits,
                               json_t *broker) {
    rt_free(storage->cluster);
    rt_free(storage->version);
    storage->cluster = rt_strdup(limits->cluster);
    storage->version = rt_strdup(limits->version);
    storage->uploads_max = limits->uploads_max ? limits->uploads_max : 1;
    storage->cache.bytes_max = limits->cache_bytes;
    json_decref(storage->broker);
    storage->broker = broker;
}

void offload_storage_move(struct offload_storage *storage, json_t *broker, json_t *formers) {
    json_decref(storage->broker);
    json_decref(storage->formers);
    storage->broker = broker;
    storage->formers = formers;
}

void offload_storage_identify(struct offload_storage *storage, struct meta_records *records,
                              const char *ledgers) {
    struct rt_arena arena = {0};
    storage->records = records;
    storage->instance_path = rt_strdup(rt_arena_print(&arena, "%s/INSTANCEID", ledgers));
    rt_arena_fini(&arena);
}

void offload_storage_set_places(struct offload_storage *storage,
                                const struct offload_places *places) {
    struct rt_arena *lists = &storage->lists;
    rt_arena_clear(lists);
    storage->places = (struct offload_places){
        .are_guarded = places->are_guarded,
        .operators = rt_arena_text(lists, rt_bytes_of(places->operators ? places->operators : "")),
        .tenants = rt_arena_text(lists, rt_bytes_of(places->tenants ? places->tenants : ""))};
}

static void storage_free(struct offload_storage *storage) {
    struct offload_settings_item *item, *next;
    if (storage->closing) return;
    rt_defer(storage->loop, storage->closed);
    HASH_ITER (hh, storage->items, item, next) {
        HASH_DEL(storage->items, item);
        rt_arena_fini(&item->arena);
        rt_free(item);
    }
    if (storage->custody) offload_custody_free(storage->custody);
    if (storage->guard) storage->guard->destroy(storage->guard);
    json_decref(storage->broker);
    json_decref(storage->formers);
    rt_free(storage->cluster);
    rt_free(storage->version);
    rt_free(storage->instance_path);
    rt_arena_fini(&storage->lists);
    rt_free(storage);
}

static void on_store_closed(struct rt_task *task) {
    struct offload_store *item = rt_container_of(task, struct offload_store, closed);
    struct offload_storage *storage = item->storage;
    rt_free(item->key);
    rt_free(item);
    storage->closing--;
    storage_free(storage);
}

static void stores_close(struct offload_storage *storage) {
    struct offload_store *item, *next;
    rt_timer_cancel(&storage->grace);
    storage->closing = 1;
    HASH_ITER (hh, storage->stores, item, next) {
        HASH_DEL(storage->stores, item);
        storage->closing++;
        rt_task_init(&item->closed, on_store_closed, "offload.store_closed");
        object_store_close(item->store, &item->closed);
    }
    storage->closing--;
    storage_free(storage);
}

static void grace_fire(struct rt_timer *timer) {
    struct offload_storage *storage = rt_container_of(timer, struct offload_storage, grace);
    storage->is_given_up |= storage->deleted_before == storage->counts.deleted;
    storage->deleted_before = storage->counts.deleted;
    if (!storage->is_given_up) return rt_timer_after(timer, GRACE_MS * RT_NS_PER_MS);
    rt_timer_after(timer, GIVEN_UP_POLL_MS * RT_NS_PER_MS);  // for the requests that follow
    for (struct offload_store *item = storage->stores; item; item = item->hh.next)
        object_store_cancel_all(item->store);
}

void offload_storage_close(struct offload_storage *storage, struct rt_task *closed) {
    offload_storage_hold(storage);
    storage->deleted_before = storage->counts.deleted;
    rt_timer_init(&storage->grace, storage->loop, grace_fire, "offload.grace");
    rt_timer_after(&storage->grace, GRACE_MS * RT_NS_PER_MS);
    storage->closed = closed;
    rt_list_each_safe (node, &storage->leftovers) {
        struct offload_leftover *leftover = rt_container_of(node, struct offload_leftover, link);
        leftover->stop(leftover);
    }
    offload_storage_drop(storage);
}

void offload_storage_hold(struct offload_storage *storage) {
    storage->holds++;
}

void offload_storage_drop(struct offload_storage *storage) {
    storage->holds--;
    if (storage->closed && !storage->holds) stores_close(storage);
}
