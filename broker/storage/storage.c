#include "broker/storage/storage.h"

#include "broker/storage/backup/source.h"
#include "broker/storage/offload/tiered.h"
#include "meta/client/mirror.h"

enum { TAILS_BYTES_MAX = 64 << 20, CLOSING_AT_ONCE = 1000 };

// Returns the limit of the tail caches. Cached entries stay in the receive memory. If they could
// fill it, producers would no longer be read, and no newer entry would ever evict them.
static size_t tails_bytes_max(struct rt_loop *loop) {
    size_t quarter = rt_loop_machine(loop)->budget.limit_bytes / 4;
    return quarter < TAILS_BYTES_MAX ? quarter : TAILS_BYTES_MAX;
}

rt_err broker_storage_open(struct broker_storage *storage, struct rt_loop *loop,
                           const struct ledger_access_options *options, struct rt_why *why) {
    struct ledger_access_options access = *options;
    access.racks_path = "/bookies";  // as in Pulsar
    access.reporter = "broker";
    *storage = (struct broker_storage){.tails.bytes_max = tails_bytes_max(loop)};
    rt_err err = ledger_access_open(&storage->access, loop, &access, why);
    if (err) return err;
    backup_source_open(loop, storage->access.records, storage->access.ledgers);
    managed_close_queue_init(&storage->close_queue, CLOSING_AT_ONCE);
    storage->offload = offload_storage_open(loop);
    offload_storage_identify(storage->offload, storage->access.records, options->root);
    storage->context = (struct managed_context){.loop = loop,
                                                .records = storage->access.records,
                                                .ledgers = storage->access.ledgers,
                                                .tails = &storage->tails,
                                                .close_queue = &storage->close_queue,
                                                .store = storage->access.store,
                                                .registry = storage->access.registry,
                                                .sources = offload_sources,
                                                .offload = storage->offload};
    return RT_OK;
}

static void on_access_closed(struct rt_task *task) {
    struct broker_storage *storage = rt_container_of(task, struct broker_storage, access_closed);
    meta_mirror_close(storage->shared, storage->closed);
}

static void on_source_closed(struct rt_task *task) {
    struct broker_storage *storage = rt_container_of(task, struct broker_storage, offload_closed);
    rt_task_init(&storage->access_closed, on_access_closed, "broker.access_closed");
    ledger_access_close(&storage->access,
                        storage->shared ? &storage->access_closed : storage->closed);
}

// Access to the bookies is closed only now, since canceled uploads still read from them.
static void on_offload_closed(struct rt_task *task) {
    struct broker_storage *storage = rt_container_of(task, struct broker_storage, offload_closed);
    rt_task_init(task, on_source_closed, "broker.backup_source_closed");
    backup_source_close(storage->access.ledgers, task);
}

void broker_storage_close(struct broker_storage *storage, struct rt_task *closed) {
    storage->closed = closed;
    rt_task_init(&storage->offload_closed, on_offload_closed, "broker.offload_closed");
    offload_storage_close(storage->offload, &storage->offload_closed);
}
