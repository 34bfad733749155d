// Where a message is for each subscription of its topic. It is derived from the state that dispatch
// uses, so a topic pays nothing for it.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_HTTP_TRACE_TRACE_STATES_H
#define GEMINGA_BROKER_HTTP_TRACE_TRACE_STATES_H

#include "broker/topic/topic.h"
#include "runtime/json/json.h"

struct admin_call;

struct trace_subject {
    uint64_t ordinal;
    int32_t index;                           // of the message in its batch; -1: the whole entry
    struct rt_bytes entry;                   // empty: it cannot be read
    const struct broker_entry_facts *facts;  // NULL: it cannot be read or decoded
    size_t plain_size;                       // of the entry, with its batch expanded
    size_t *opened_bytes;                    // what filters have examined for this call
};

// Appends to `states` an object for each subscription and replicator that the client sees, up to a
// limit, or just for the one named `only` unless that is NULL. Returns how many exceed the limit.
size_t trace_states_add(const struct admin_call *call, const struct broker_topic *topic,
                        const struct trace_subject *subject, const char *only, json_t *states);

#endif
