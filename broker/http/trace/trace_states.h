// The state of a message in each subscription of its topic. It is derived from the state that
// dispatch already has, so it costs a topic nothing.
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

// Appends to `states` one object per subscription and replicator that the client may see, up to a
// limit. If `only` is not NULL, just that one is added. Returns how many were omitted.
size_t trace_states_add(const struct admin_call *call, const struct broker_topic *topic,
                        const struct trace_subject *subject, const char *only, json_t *states);

#endif
