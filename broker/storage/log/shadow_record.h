// What the records of a shadow topic say about its source (docs/pulsar.md). Pure.
#ifndef GEMINGA_BROKER_STORAGE_LOG_SHADOW_RECORD_H
#define GEMINGA_BROKER_STORAGE_LOG_SHADOW_RECORD_H

#include "broker/names/topic.h"
#include "runtime/arena.h"

// Property of a shadow topic whose source belongs to another tenant: the role that has created it,
// and with whose permission it reads. Absent: a superuser has created it.
#define BROKER_SHADOW_ROLE "geminga.shadow.role"

// Property of a queue's topic: the topic given in x-pulsar-topic, whose messages the queue has
// copies of.
#define BROKER_QUEUE_SOURCE_PROPERTY "geminga.queueSource"

// Whether the value of BROKER_SHADOW_SOURCE, which may be a short name, names this topic.
bool shadow_source_is(struct rt_bytes source, struct rt_bytes full);
// Finds the source in the stored record of a managed ledger; empty if it has none. The result
// borrows from `stored` or from the arena. Fails with RT_ECORRUPT.
rt_err shadow_source_of_log(struct rt_bytes stored, struct rt_arena *arena,
                            struct rt_bytes *source);
// Like shadow_source_of_log, but finds the source of either a shadow topic or a queue.
rt_err shadow_origin_of_log(struct rt_bytes stored, struct rt_arena *arena,
                            struct rt_bytes *source);

#endif
