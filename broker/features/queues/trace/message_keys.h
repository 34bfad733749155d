// The keys by which a message is found: its own key, each word of its property KEYS, its half.id,
// and the values of the properties that `queue.index.properties` names. Pure.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_TRACE_MESSAGE_KEYS_H
#define GEMINGA_BROKER_FEATURES_QUEUES_TRACE_MESSAGE_KEYS_H

#include "broker/topic/messages.h"

// Yields the keys of one message. A key is never empty.
struct trace_keys {
    struct rt_bytes names;  // of further properties, separated by commas
    struct rt_bytes key;    // private from here
    struct rt_bytes words;
    struct broker_properties rest;
};

// Borrows the message and `names`.
struct trace_keys trace_keys_of(const struct broker_entry_message *message, struct rt_bytes names);
bool trace_property_is_indexed(struct rt_bytes names, struct rt_bytes name);
bool trace_keys_next(struct trace_keys *keys, struct rt_bytes *key);
bool trace_message_has_key(const struct broker_entry_message *message, struct rt_bytes names,
                           struct rt_bytes wanted);

// Must not change, since stored indexes depend on it.
uint64_t trace_key_hash(struct rt_bytes key);

// The check of `queue.index.properties`.
rt_err trace_property_names_check(struct rt_bytes text, struct rt_why *why);

#endif
