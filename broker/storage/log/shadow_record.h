// What the records of a shadow topic say about its source (docs/pulsar.md). Pure.
#ifndef GEMINGA_BROKER_STORAGE_LOG_SHADOW_RECORD_H
#define GEMINGA_BROKER_STORAGE_LOG_SHADOW_RECORD_H

#include "broker/names/topic.h"
#include "runtime/arena.h"

// Property of a shadow topic whose source belongs to another tenant: the role that has created it,
// and with whose permission it reads. Absent: a superuser has created it.
#define BROKER_SHADOW_ROLE "geminga.shadow.role"

// Property of a queue's topic: the topic of x-pulsar-topic, of whose messages it has copies.
#define BROKER_QUEUE_SOURCE_PROPERTY "geminga.queueSource"

// Whether the value of BROKER_SHADOW_SOURCE, which may be a short name, names this topic.
bool shadow_source_is(struct rt_bytes source, struct rt_bytes full);
// Finds the source in the stored record of a managed ledger; empty: it has none. The result borrows
// from `stored` or from the arena. RT_ECORRUPT.
rt_err shadow_source_of_log(struct rt_bytes stored, struct rt_arena *arena,
                            struct rt_bytes *source);
// The same for the source of a shadow or of a queue.
rt_err shadow_origin_of_log(struct rt_bytes stored, struct rt_arena *arena,
                            struct rt_bytes *source);

#endif
