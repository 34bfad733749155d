// The records that declare a queue, for code below the listener that knows their form. Pure.
#ifndef GEMINGA_BROKER_RECORDS_QUEUES_H
#define GEMINGA_BROKER_RECORDS_QUEUES_H

#include "broker/names/topic.h"
#include "runtime/arena.h"

enum { BROKER_QUEUE_RECORDS = 2 };

struct broker_queue_record {
    const char *path;
    struct rt_bytes data;
};

struct broker_queue_binding {
    struct broker_queue_record record;
    const char *exchange_path;  // a record that exists as long as its exchange; NULL: built in
    const char *text;           // names the exchange and the key
};
struct broker_queue_bindings {
    struct broker_queue_binding *items;
    size_t count;
    bool is_complete;  // the queue had no others
};

struct broker_queue_records {
    // Sets the paths at which the declaration may be: while the queue exists, then after its
    // deletion. Returns false if no queue can have this topic.
    bool (*locate)(const struct broker_name *topic, uint64_t id, struct rt_arena *arena,
                   const char *paths[BROKER_QUEUE_RECORDS]);
    // Whether the record declares the queue with this id, and whether that queue deletes itself.
    bool (*declares)(struct rt_bytes record, uint64_t id, bool *is_temporary);
    // Makes the records of a new queue on `topic` with this declaration. They share a folder.
    // Returns false if no queue can have this topic.
    bool (*renew)(struct rt_bytes record, const struct broker_name *topic, uint64_t id,
                  struct rt_arena *arena, struct broker_queue_record made[BROKER_QUEUE_RECORDS]);
    // Makes the records, in that folder, that bind the new queue as the deleted one was bound.
    struct broker_queue_bindings (*rebind)(struct rt_bytes record, const struct broker_name *topic,
                                           uint64_t id, struct rt_arena *arena);
};

#endif
