// The key index of a topic (`queue.index=true`). It follows the topic's log like a reader, from the
// oldest entry on, so it never delays a message. The newest run is in memory, and each older one is
// a chapter of a side log. A new owner of the topic goes on behind the last chapter.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_TRACE_KEY_INDEX_H
#define GEMINGA_BROKER_FEATURES_QUEUES_TRACE_KEY_INDEX_H

#include "broker/features/queues/trace/chapter_log.h"
#include "broker/features/queues/trace/key_run.h"
#include "broker/storage/log/readers/scan.h"

struct trace_key_index {
    struct broker_feature feature;
    // Each chapter has one range. The ranges ascend, and entries between them are not indexed.
    struct trace_log *log;
    struct trace_key_run run;
    struct rt_buf names;  // the value of `queue.index.properties`
    uint64_t keep_ms;     // how long runs outlive their entries, for the history; 0: they do not

    uint64_t next;  // private from here; the ordinal of the next entry to be indexed
    uint64_t run_began_ns;
    struct managed_scan scan;
    struct rt_timer retry;
    bool is_reading, is_read_failing;
    bool is_run_complete;  // it is written before another entry is added
};

// Returns NULL if the topic has no index, or closes. Valid during this turn.
const struct trace_key_index *trace_key_index_of(const struct broker_topic *topic);

#endif
