// Finds the entries of a topic that have a message with a key, the oldest first. The key index
// answers for the entries that it covers, and all others are read.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_TRACE_KEY_SEARCH_H
#define GEMINGA_BROKER_FEATURES_QUEUES_TRACE_KEY_SEARCH_H

#include "broker/storage/log/readers/scan.h"
#include "broker/features/queues/trace/chapter_log.h"
#include "broker/topic/messages.h"
#include "broker/topic/search.h"

// Valid during the callback.
struct trace_hit {
    struct proto_ml_position position;
    // NULL if the entry was trimmed, and only the index has the key's hash for it.
    const struct managed_entry *entry;
    const struct broker_entry_messages *messages;
    uint32_t index;  // of the message in `messages`
};

struct trace_lookup;

struct trace_key_search {
    struct broker_topic *topic;
    struct rt_bytes key;            // borrowed
    struct rt_bytes property;       // its value counts as a key; if it is not indexed, all is read
    struct proto_ml_position from;  // {0, 0}: the beginning; result: where to go on
    uint64_t since_ms;              // with `from` at the beginning: earliest publish time; 0: none
    uint64_t scan_max;              // entries that may be read without the index
    uint64_t deadline_ns;           // the search makes some progress even after it
    // Returns false to end the search after this entry. Its other messages may still be reported.
    bool (*found)(struct trace_key_search *search, const struct trace_hit *hit);
    void (*done)(struct trace_key_search *search);  // in a later turn

    // Results. The counts are of entries, and the keys of opaque and lost ones are unknown.
    bool has_reached_end;
    rt_err err;  // it has stopped at `from`, where it may be tried again
    uint64_t scanned, indexed, opaque, lost;

    uint64_t hash;  // private from here
    uint64_t last;  // the ordinal of the topic's last entry when the search began
    struct rt_buf names;
    struct broker_search time_search;
    struct managed_scan scan;
    struct rt_timer timer;
    struct trace_log_wait load_wait;
    struct trace_lookup *lookups;
    unsigned lookup_count, lookup_at, lookups_pending;
    struct proto_ml_position unindexed;  // entries up to here are read, since their run is not
    bool has_advanced, has_enough, has_seen_newest_run;
};

// The caller has set the members above the results, and zeroed the others. It holds the topic until
// `done`.
void trace_key_search_start(struct trace_key_search *search);

#endif
