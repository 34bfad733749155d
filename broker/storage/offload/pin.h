// Defers the deletion of objects that the metadata no longer name, while a copy of the metadata
// still names them.
#ifndef GEMINGA_BROKER_STORAGE_OFFLOAD_PIN_H
#define GEMINGA_BROKER_STORAGE_OFFLOAD_PIN_H

#include "broker/storage/offload/storage.h"

// The pin of a backup that has to read offloaded ledgers. While this ephemeral record exists, the
// deletion of their objects is deferred.
#define OFFLOAD_PIN_PATH "/admin/backup/objects"

// Asks whether a standby cluster no longer needs some objects. The metadata must have dropped them
// before the first request. RT_OK: it does not need them, or there is no standby. RT_EBUSY: it
// still may; a later request with the same `id` continues the wait. RT_EUNREACHABLE: unknown.
struct offload_permit {
    uint64_t id;  // a hash of the objects' name
    void (*done)(struct offload_permit *permit, rt_err err);
    struct rt_list link;  // private
};

// Answers the offload_permit requests of one storage, which owns it. broker/standby/objects.h
// implements it.
struct offload_guard {
    void (*ask)(struct offload_guard *guard, struct offload_permit *permit);  // holds the storage
    void (*forget)(struct offload_guard *guard, uint64_t id);  // the objects are deleted
    void (*destroy)(struct offload_guard *guard);
    bool has_standby;  // as last read
};

#endif
