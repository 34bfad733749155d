// Opens an offloaded ledger: reads its index on all routes at once, and takes the first that has
// the ledger. So a store that has gone away does not delay reads from the one that replaces it.
#include <inttypes.h>
#include <string.h>

#include "broker/names/topic.h"
#include "broker/storage/log/managed.h"
#include "broker/storage/offload/tiered.h"
#include "broker/storage/offload/tiered_internal.h"
#include "runtime/log.h"

enum { INDEX_FIRST_READ = 64 << 10, INDEX_MAX = 64 << 20, UUID_SIZE = 36 };

// Lives until all routes have answered, which may be long after its caller got the result.
struct tiered_search {
    struct offload_storage *storage;
    struct managed_source_open *open;  // NULL: it has its result
    int64_t ledger;
    struct rt_arena arena;
    const char *hadoop_key;  // where Pulsar's driver "filesystem" has the ledger; NULL: not there
    unsigned pending;        // routes and tasks
    int weight;              // of `err`; 0: no route has failed
    rt_err err;
    struct rt_why why;
    struct rt_task cancel;
    bool is_canceled;
    bool is_unfinished;  // the attempt, so missing objects are no fault
};

static void tiered_free(struct tiered *tiered) {
    rt_arena_fini(&tiered->arena);
    rt_buf_fini(&tiered->index_bytes);
    rt_free(tiered->starts);
    rt_free(tiered);
}

// THE RESULT

static void open_complete(struct tiered_search *search, struct tiered *tiered, rt_err err) {
    struct managed_source_open *open = search->open;
    search->open = NULL;
    open->pending = NULL;
    open->source = tiered ? &tiered->source : NULL;
    open->done(open, err);
}

static void search_drop(struct tiered_search *search) {
    struct offload_storage *storage = search->storage;
    if (--search->pending) return;
    if (search->open && !(search->is_unfinished && search->err == RT_ENOTFOUND)) {
        storage->counts.read_errors++;
        if (rt_log_allows(&storage->log, "offload"))
            rt_log_warn("offload",
                        "an offloaded ledger cannot be read ledger=%" PRId64 " err=%s: %s",
                        search->ledger, rt_err_name(search->err), search->why.text);
    }
    if (search->open) open_complete(search, NULL, search->err);
    rt_arena_fini(&search->arena);
    rt_free(search);
    offload_storage_drop(storage);
}

static void on_open_canceled(struct rt_task *task) {
    struct tiered_search *search = rt_container_of(task, struct tiered_search, cancel);
    if (search->open) open_complete(search, NULL, RT_ECANCELED);
    search_drop(search);
}

void offload_tiered_cancel_open(struct managed_source_open *open) {
    struct tiered_search *search = open->pending;
    if (!search || search->is_canceled) return;
    search->is_canceled = true;
    search->pending++;
    rt_task_init(&search->cancel, on_open_canceled, "offload.cancel");
    rt_defer(search->storage->loop, &search->cancel);
}

// Ranks errors; the highest rank becomes the result. A ledger counts as missing only if the
// recorded place says so, and no other place that may have it has failed to answer.
static int error_priority(const struct offload_route *route, rt_err err) {
    if (err == RT_ENOTFOUND) return route->is_recorded ? 2 : 1;
    if (!route->is_recorded) return err == RT_EINVAL ? 1 : 4;
    return err == RT_EACCESS ? 3 : 5;
}

static void route_failure_handle(struct tiered *tiered, rt_err err) {
    struct tiered_search *search = tiered->search;
    const struct offload_route *route = &tiered->route;
    if (route->is_restricted && err == RT_ENOTFOUND) err = RT_EACCESS;
    if (route->is_restricted)
        rt_why_prepend(&tiered->get.why, err,
                       "its place, role or key file is not in managedLedgerOffloadOperatorPlaces");
    if (error_priority(route, err) > search->weight) {
        search->weight = error_priority(route, err);
        search->err = err;
        search->why = tiered->get.why;
    }
    tiered_free(tiered);
    search_drop(search);
}

// Decodes the fine index. Without one the ledger is read like one that Pulsar has offloaded: just
// as correctly, but at a higher cost.
static void fine_index_load(struct tiered *tiered) {
    const struct offload_object *object = &tiered->object;
    rt_err err = offload_fine_decode(&tiered->index, &tiered->arena, &tiered->fine);
    if (err == RT_ECORRUPT && rt_log_allows(&tiered->storage->log, "offload"))
        rt_log_warn("offload", "a damaged fine index is ignored key=%s", tiered->keys.index);
    if (!tiered->fine.row_count)
        tiered->starts =
            rt_alloc_zero((size_t)(object->size / object->chunk_size + 1), sizeof(*tiered->starts));
}

static void route_success_handle(struct tiered *tiered) {
    struct tiered_search *search = tiered->search;
    struct offload_object *object = &tiered->object;
    tiered->search = NULL;
    if (search->open) {
        object->cache = &tiered->storage->cache;
        object->store = tiered->route.store;
        object->key = tiered->keys.data;
        object->size = tiered->index.data_size;
        offload_object_open(object);
        offload_streams_init(&tiered->streams, object);
        fine_index_load(tiered);
        open_complete(search, tiered, RT_OK);
    } else {
        tiered_free(tiered);
    }
    search_drop(search);
}

// ONE ROUTE

static void object_stat(struct tiered *tiered, const char *key,
                        void (*done)(struct object_get *get, rt_err err)) {
    tiered->get = (struct object_get){.key = key, .done = done};
    object_get(tiered->route.store, &tiered->get);
}

// Checks the size of the data object, since another place may have a copy that is still incomplete.
static void on_data_object_size_read(struct object_get *get, rt_err err) {
    struct tiered *tiered = rt_container_of(get, struct tiered, get);
    if (!err && get->object_size != tiered->index.data_size)
        err =
            rt_why_set(&get->why, RT_ECORRUPT, "%s has another size than its index says", get->key);
    if (err) return route_failure_handle(tiered, err);
    route_success_handle(tiered);
}

static void on_hadoop_file_probed(struct object_get *get, rt_err err) {
    struct tiered *tiered = rt_container_of(get, struct tiered, get);
    if (!err)
        err = rt_why_set(&get->why, RT_EUNSUPPORTED,
                         "%s is in the format of Hadoop, as Pulsar writes it: not supported",
                         get->key);
    else if (err == RT_ENOTFOUND && tiered->is_index_unknown)
        err = rt_why_set(&get->why, RT_EUNREACHABLE, "the folder was not available for %s",
                         tiered->keys.index);
    else if (err == RT_ENOTFOUND)
        rt_why_write(&get->why, "the folder has no object %s", tiered->keys.index);
    route_failure_handle(tiered, err);
}

static rt_err index_check(struct object_get *get) {
    const char *version = object_get_field(get, "s3managedledgeroffloaderformatversion");
    if (!version || strcmp(version, "1") != 0)
        return rt_why_set(&get->why, RT_EUNSUPPORTED, "%s has no format version that is known here",
                          get->key);
    if (get->object_size <= INDEX_MAX && get->data.size) return RT_OK;
    return rt_why_set(&get->why, RT_ECORRUPT, "%s has an impossible size", get->key);
}

static void on_index_object_read(struct object_get *get, rt_err err) {
    struct tiered *tiered = rt_container_of(get, struct tiered, get);
    const struct tiered_search *search = tiered->search;
    tiered->is_index_unknown = err == RT_EUNREACHABLE;
    // A folder written by Pulsar has no mark file, and so looks like an unmounted one.
    bool may_be_pulsars = tiered->is_index_unknown && !tiered->route.has_folder_id;
    if (search->open && search->hadoop_key && (err == RT_ENOTFOUND || may_be_pulsars))
        return object_stat(tiered, search->hadoop_key, on_hadoop_file_probed);
    if (!err) err = index_check(get);
    if (!err) rt_buf_append(&tiered->index_bytes, rt_slice_bytes(get->data));
    rt_slice_drop(&get->data);
    if (err) return route_failure_handle(tiered, err);
    if (tiered->index_bytes.size < get->object_size) {
        get->offset = tiered->index_bytes.size;
        get->size = (size_t)(get->object_size - get->offset);
        return object_get(tiered->route.store, get);
    }
    err = offload_index_decode(rt_buf_bytes(&tiered->index_bytes), &tiered->arena, &tiered->index,
                               &get->why);
    if (err)
        return route_failure_handle(tiered,
                                    rt_why_prefix(&get->why, err, "%s", tiered->keys.index));
    if (!tiered->route.is_recorded || (search->open && search->open->checks_size))
        return object_stat(tiered, tiered->keys.data, on_data_object_size_read);
    route_success_handle(tiered);
}

static void route_fail(struct rt_task *task) {
    struct tiered *tiered = rt_container_of(task, struct tiered, task);
    tiered->get.why = tiered->route.why;
    route_failure_handle(tiered, tiered->route.err);
}

static void route_begin(struct tiered *tiered) {
    rt_list_init(&tiered->readings);
    if (!tiered->route.store) {
        rt_task_init(&tiered->task, route_fail, "offload.open");
        return rt_defer(tiered->storage->loop, &tiered->task);
    }
    tiered->get = (struct object_get){
        .key = tiered->keys.index, .size = INDEX_FIRST_READ, .done = on_index_object_read};
    object_get(tiered->route.store, &tiered->get);
}

static bool is_non_transaction_topic(const char *managed) {
    struct rt_buf full = {0};
    struct broker_name name;
    bool is_of_transactions = !broker_name_from_managed_ledger(rt_bytes_of(managed), &full) &&
                              !broker_name_parse(rt_buf_bytes(&full), &name) &&
                              broker_name_is_of_transactions(&name);
    rt_buf_fini(&full);
    return !is_of_transactions;
}

void offload_tiered_open(struct managed_source_open *open) {
    const struct proto_ml_offload *offload = &open->ledger->offload;
    const struct managed_source_kind *kind = managed_source_tiered(open->context, open->ledger);
    struct offload_storage *storage = open->context->offload;
    const struct offload_layers none = {0};
    const struct offload_settings *settings =
        open->offload ? open->offload : offload_settings_of(storage, &none);
    struct tiered_search *search = open->pending = RT_NEW(struct tiered_search);
    struct offload_routes routes;
    struct offload_keys keys;
    offload_routes_find(storage, settings, &offload->driver, &routes);
    offload_keys_build(&keys, offload->uid_msb, offload->uid_lsb, offload_ledger_id(open->ledger));
    *search = (struct tiered_search){
        .storage = storage, .open = open, .ledger = open->ledger->ledger, .pending = routes.count};
    search->is_unfinished = !offload->complete;
    // docs/protocols/pulsar-offload.md, 9
    if (strcmp(kind->driver, "filesystem") == 0)
        search->hadoop_key = rt_arena_print(&search->arena, "%s/%" PRId64 "-%.*s/data", open->name,
                                            search->ledger, (int)UUID_SIZE, keys.data);
    const bool is_of_messages = is_non_transaction_topic(open->name);
    offload_storage_hold(storage);
    for (unsigned i = 0; i < routes.count; i++) {
        struct tiered *tiered = RT_NEW(struct tiered);
        *tiered = (struct tiered){.source.kind = kind,
                                  .storage = storage,
                                  .route = routes.items[i],
                                  .ledger = search->ledger,
                                  .keys = keys,
                                  .object.chunk_size = (size_t)settings->read_bytes,
                                  .has_messages = is_of_messages,
                                  .search = search};
        route_begin(tiered);
    }
}

const struct proto_ledger_metadata *offload_source_metadata(const struct managed_source *source) {
    return &rt_container_of(source, struct tiered, source)->index.ledger;
}

// CLOSING

static void on_object_closed(struct rt_task *task) {
    tiered_free(rt_container_of(task, struct tiered, task));
}

static void on_source_released(struct rt_task *task) {
    struct tiered *tiered = rt_container_of(task, struct tiered, task);
    rt_task_init(&tiered->task, on_object_closed, "offload.closed");
    offload_streams_fini(&tiered->streams);
    offload_object_close(&tiered->object, &tiered->task);
}

// May be called while a read completes, so the object is closed in a later turn.
void offload_tiered_release(struct managed_source *source) {
    struct tiered *tiered = rt_container_of(source, struct tiered, source);
    rt_task_init(&tiered->task, on_source_released, "offload.release");
    rt_defer(tiered->storage->loop, &tiered->task);
}
