// A record of a topic's history: the events of about one second. README.md has the format. Pure.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_TRACE_HISTORY_RECORD_H
#define GEMINGA_BROKER_FEATURES_QUEUES_TRACE_HISTORY_RECORD_H

#include "broker/features/queues/trace/chapter.h"

// X(name in C, name in JSON). The order is that of the stored numbers, which begin at 1.
#define TRACE_EVENTS(X)                  \
    X(STORED, "stored")                  \
    X(SENT, "sent")                      \
    X(ACKED, "acknowledged")             \
    X(REFUSED, "refused")                \
    X(RETURNED, "returned")              \
    X(ABORTED, "transactionAborted")     \
    X(ABANDONED, "consumerLeft")         \
    X(TIMED_OUT, "ackTimedOut")          \
    X(SKIPPED, "skipped")                \
    X(FILTERED, "filtered")              \
    X(EXPIRED, "expired")                \
    X(CLEARED, "cleared")                \
    X(RESET, "reset")                    \
    X(MOVED, "moved")                    \
    X(CHECKED, "checked")                \
    X(DECIDED, "decided")                \
    X(GAP_BY_FAILURE, "gapAfterFailure") \
    X(GAP_BY_LOAD, "gapUnderLoad")

enum trace_event_kind {
    TRACE_EVENT_NONE,
#define TRACE_EVENT_NAME(name, member) TRACE_EVENT_##name,
    TRACE_EVENTS(TRACE_EVENT_NAME)
#undef TRACE_EVENT_NAME
        TRACE_EVENT_END
};

// The texts of an event. Each may be empty, and is cut at TRACE_TEXT_SIZE_MAX.
enum trace_text {
    TRACE_SUBSCRIPTION,
    TRACE_CLIENT,  // name of the producer or consumer
    TRACE_ADDRESS,
    TRACE_ROLE,
    TRACE_DETAIL,  // MOVED: the other topic; DECIDED: the verdict; ACKED: how
    TRACE_TEXTS
};
enum { TRACE_TEXT_SIZE_MAX = 1024 };

struct trace_event {
    enum trace_event_kind kind;
    struct trace_range entries;
    uint64_t time_ms;
    // SENT: earlier deliveries; CHECKED: number of the check; a gap: its milliseconds up to
    // `time_ms`.
    uint64_t count;
    struct proto_ml_position copy;  // MOVED
    struct rt_bytes texts[TRACE_TEXTS];
};

static inline bool trace_event_is_gap(enum trace_event_kind kind) {
    return kind == TRACE_EVENT_GAP_BY_FAILURE || kind == TRACE_EVENT_GAP_BY_LOAD;
}

// What the next owner of the topic learns from the last record.
struct trace_history_head {
    bool is_last;      // the topic was closed after it, so no event up to `newest` is missing
    uint64_t time_ms;  // when it was written
    // All durable subscriptions had acknowledged the entries up to this one.
    struct proto_ml_position settled;
    // The topic's last entry. Publishes that are under way at a close may add more.
    struct proto_ml_position newest;
    struct trace_ranges chapter;  // the entries of all records of its chapter so far
};
void trace_history_head_write(const struct trace_history_head *head, struct rt_buf *out);
// Reads the head and removes it from `record`, which leaves the events. Fails with RT_ECORRUPT if
// it is malformed.
rt_err trace_history_head_read(struct rt_bytes *record, struct trace_history_head *head);

// WRITING. A zeroed struct is empty.

struct trace_party;
struct trace_events_writer {
    struct rt_buf bytes;          // complete after trace_events_flush
    struct trace_ranges entries;  // of the events in `bytes`
    struct trace_party *parties;  // private from here; uthash by the encoded texts
    struct rt_buf texts;
    // The latest event is held back, since the next one may extend its range.
    struct trace_event held;
    uint32_t held_party;
    struct proto_ml_position position;  // of the event before it
    uint64_t time_ms;
};
void trace_events_add(struct trace_events_writer *writer, const struct trace_event *event);
void trace_events_flush(struct trace_events_writer *writer);
bool trace_events_are_empty(const struct trace_events_writer *writer);
void trace_events_clear(struct trace_events_writer *writer);  // also frees its memory

// READING

struct trace_events_reader {
    struct rt_reader rest;  // private from here
    struct rt_buf parties;  // a struct rt_bytes for each
    struct proto_ml_position position;
    uint64_t time_ms;
};
// Borrows `events`, and so do the texts of the results.
struct trace_events_reader trace_events_reader_over(struct rt_bytes events);
// Fails with RT_ENOTFOUND if no event is left, and with RT_ECORRUPT if the event is malformed.
rt_err trace_events_next(struct trace_events_reader *reader, struct trace_event *event);
void trace_events_reader_fini(struct trace_events_reader *reader);

#endif
