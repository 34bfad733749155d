// The history of a topic's entries (`queue.trace=true`). Events (broker/topic/events.h) are
// collected in memory and written to a side log once a second. Nothing waits for them: events that
// find no room are dropped, and a gap is recorded in their place. The next owner of the topic
// records a gap if the last record does not say that the topic was closed.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_TRACE_HISTORY_H
#define GEMINGA_BROKER_FEATURES_QUEUES_TRACE_HISTORY_H

#include "broker/features/queues/trace/chapter_log.h"
#include "broker/features/queues/trace/history_record.h"
#include "broker/topic/ordinal_set.h"

struct trace_history {
    struct broker_feature feature;
    struct trace_log *log;
    uint64_t sample;                    // one of this many keys is recorded
    struct trace_ranges chapter;        // the entries of the records behind the last chapter
    struct rt_buf writing;              // the events of the record that is being written
    struct trace_events_writer events;  // the events after these
    struct trace_event gap;             // not yet among `events`; TRACE_EVENT_NONE: there is none

    // Private from here. This gap is recorded instead of `writing` if that write fails.
    struct trace_event writing_gap;
    uint64_t events_began_ms;
    struct broker_ordinal_set unsampled;
    struct rt_timer timer;
    struct rt_timer closing;  // holds the topic
    unsigned closing_ms;      // it has waited so long
    uint64_t retention_ms;
    // The time and the topic's last entry when the history was opened.
    uint64_t opened_ms;
    struct proto_ml_position opened_at;
    uint64_t chapter_began_ms, chapter_bytes;
    uint64_t dropped_count;
    bool has_written;
};

// Returns NULL if the topic keeps no history, or closes. Valid during this turn.
struct trace_history *trace_history_of(const struct broker_topic *topic);
// Returns the setting in effect. 0: the topic is to keep no history.
uint64_t trace_history_retention_ms(const struct broker_topic *topic);

#endif
