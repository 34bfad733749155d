// A side log that is too large to be replayed. It consists of chapters: some body records, then an
// end record that says which entries of the topic they are about. Only these descriptions are kept
// in memory, and searches read the bodies that they need.
//
// Loop: the topic's. Callbacks run in a later turn than the call that causes them.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_TRACE_CHAPTER_LOG_H
#define GEMINGA_BROKER_FEATURES_QUEUES_TRACE_CHAPTER_LOG_H

#include "broker/features/queues/shared/side_log.h"
#include "broker/features/queues/trace/chapter.h"
#include "broker/topic/feature.h"

struct trace_log_events {
    // Called when the chapters are known, and records may be written. `tail` is the content of the
    // last record if that is a body, otherwise empty.
    void (*loaded)(struct broker_feature *owner, struct rt_bytes tail);
    // Called when a write has ended. After an error its records may be stored or not.
    void (*written)(struct broker_feature *owner, rt_err err);
};

struct trace_log {
    struct broker_side_log *side;
    struct trace_chapter *chapters;  // the oldest first
    size_t count;
    bool is_loaded, is_writing;
    bool ends_chapter;    // the latest write
    bool is_failing;      // the latest read or write has failed
    bool ends_with_loss;  // when it was loaded: see trace_log_write_loss
    // In the side log: the latest end record, and the latest record that is known to be stored.
    struct proto_ml_position link, last;

    struct broker_feature *owner;  // private from here
    const struct trace_log_events *events;
    const char *kind;
    struct broker_side_read read;
    struct rt_timer retry;
    struct rt_list load_waits;  // struct trace_log_wait
    struct rt_buf tail;
    bool is_reading, is_closed, has_found_tail;
    // The state of the write in progress.
    struct trace_chapter ending;
    unsigned pending;
    rt_err err;
    struct rt_task refused;
    bool is_refusing;
};

// `kind` is the literal that names the side log.
struct trace_log *trace_log_open(struct broker_feature *owner, const char *kind,
                                 const struct trace_log_events *events);
// No callback follows. Reads of `side` that are under way complete. Accepts NULL.
void trace_log_close(struct trace_log *log);
// Deletes the topic's log of this kind, if there is one. The log must not be open.
void trace_log_delete(struct broker_topic *topic, const char *kind);

// Fires `timer` when the log is loaded, fails or closes, or at the deadline. The timer's callback
// begins with trace_log_wait_end, which is harmless for a wait that is zeroed or has ended.
struct trace_log_wait {  // private
    struct rt_list link;
    struct rt_timer *timer;
};
void trace_log_await_load(struct trace_log *log, struct trace_log_wait *wait,
                          struct rt_timer *timer, uint64_t deadline_ns);
void trace_log_wait_end(struct trace_log_wait *wait);

// Tells the topic's next owner that records are missing. For a log that is about to be closed
// before it has loaded.
void trace_log_write_loss(struct trace_log *log);

// WRITING. The log is loaded, and no other write is under way.

void trace_log_write_body(struct trace_log *log, struct rt_bytes content);
// Ends a chapter that consists of all records since the last chapter. The caller has set the
// members of `chapter` from `signature` on.
void trace_log_end_chapter(struct trace_log *log, const struct trace_chapter *chapter);
// Writes a chapter that consists of exactly these bodies.
void trace_log_write_chapter(struct trace_log *log, const struct trace_chapter *chapter,
                             const struct rt_buf *bodies, uint32_t count);
// Appends a body without a callback, also during another write. The log is about to be closed.
void trace_log_write_last_body(struct trace_log *log, struct rt_bytes content);

// Forgets the oldest chapters, and lets their records be deleted.
void trace_log_drop(struct trace_log *log, size_t count);

// READING

// Sets `body` and `body_count` to the records behind the last chapter; there may be none.
void trace_log_find_open_records(const struct trace_log *log, struct trace_chapter *chapter);
// Returns the position of a chapter's body record in the side log, or TRACE_NO_POSITION if it was
// deleted.
struct proto_ml_position trace_log_body_position(const struct trace_log *log,
                                                 const struct trace_chapter *chapter,
                                                 uint32_t index);

#endif
