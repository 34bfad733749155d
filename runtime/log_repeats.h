// Summarizes repeated warnings and errors, so that one failure does not fill the log. In each
// window of a minute, the same line is written at most RT_LOG_SAME_MAX times, and one log statement
// writes at most RT_LOG_SIMILAR_MAX different warnings. Further lines are only counted. Distinct
// errors are always written. Pure; the caller locks. Private to runtime/.
#ifndef GEMINGA_RUNTIME_LOG_REPEATS_H
#define GEMINGA_RUNTIME_LOG_REPEATS_H

#include "runtime/log_format.h"

enum { RT_LOG_WINDOW_S = 60, RT_LOG_SAME_MAX = 3, RT_LOG_SIMILAR_MAX = 100 };

struct rt_log_repeats;
struct rt_log_repeats *rt_log_repeats_new(void);
void rt_log_repeats_free(struct rt_log_repeats *repeats);

// Returns whether the line is to be written. `statement` identifies the code that logs it.
bool rt_log_repeats_admit(struct rt_log_repeats *repeats, const struct rt_log_line *line,
                          const void *statement);
// Ends the window: calls `write_line` with a line for each count, and forgets all lines.
void rt_log_repeats_sum_up(struct rt_log_repeats *repeats, uint64_t wall_ns,
                           void (*write_line)(struct rt_log *log, const struct rt_log_line *line),
                           struct rt_log *log);

#endif
