// Reads the events of some entries from a topic's history, in the order in which they happened.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_TRACE_HISTORY_SEARCH_H
#define GEMINGA_BROKER_FEATURES_QUEUES_TRACE_HISTORY_SEARCH_H

#include "broker/features/queues/shared/side_log.h"
#include "broker/features/queues/trace/chapter_log.h"
#include "broker/features/queues/trace/history_record.h"

struct trace_history_search {
    struct broker_topic *topic;
    const struct proto_ml_position *positions;  // borrowed; they do not descend
    size_t count;
    uint64_t deadline_ns;
    // Called for each event of the entry at positions[index]. The event is valid during the call.
    void (*found)(struct trace_history_search *search, size_t index,
                  const struct trace_event *event);
    void (*done)(struct trace_history_search *search);  // in a later turn

    rt_err err;  // result: some events were not read; RT_ETIMEDOUT: because of the deadline

    struct rt_buf stretches;  // private from here; a struct trace_range of the side log for each
    size_t stretch_at;
    struct rt_buf unstored[2];  // copies of the events that were in memory
    struct trace_event gap;
    struct broker_side_read read;
    struct rt_timer timer;
    struct trace_log_wait load_wait;
};

// The caller has set the members above the result, and zeroed the others. It holds the topic until
// `done`.
void trace_history_search_start(struct trace_history_search *search);

#endif
