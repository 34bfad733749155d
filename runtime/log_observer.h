// Tells an observer of each warning and error that is written to a log. It gets the format
// and never the arguments, which may hold secrets and users' data. Private to runtime/.
#ifndef GEMINGA_RUNTIME_LOG_OBSERVER_H
#define GEMINGA_RUNTIME_LOG_OBSERVER_H

#include "runtime/log.h"

struct rt_log_observer {
    // Called on any thread, one call at a time. Must not log.
    void (*logged)(struct rt_log_observer *observer, enum rt_log_level level, const char *component,
                   const char *format, uint64_t wall_ns);
};

// Sets the log's observer. NULL removes it; no call of it is under way afterwards. Does nothing if
// the log has a sink, or is NULL.
void rt_log_observe(struct rt_log *log, struct rt_log_observer *observer);

#endif
