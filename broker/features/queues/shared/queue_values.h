// The syntax of the values of `queue.*` properties, in settings and in messages. Pure.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SHARED_QUEUE_VALUES_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SHARED_QUEUE_VALUES_H

#include "runtime/bytes.h"

// Each returns false and leaves its result alone if the text is wrong.
bool broker_queue_flag_parse(struct rt_bytes text, bool *flag);          // true, false
bool broker_queue_number_parse(struct rt_bytes text, uint64_t *number);  // at most 18 digits
// Milliseconds, or a number with one of the units ms, s, m, h, d. At most 100 years.
bool broker_queue_time_parse(struct rt_bytes text, uint64_t *ms);

// Checks for the table of settings. They fail with RT_EINVAL; then `why` says what is expected,
// without the value.
typedef rt_err broker_queue_check_fn(struct rt_bytes text, struct rt_why *why);
rt_err broker_queue_flag_check(struct rt_bytes text, struct rt_why *why);
rt_err broker_queue_number_check(struct rt_bytes text, struct rt_why *why);
rt_err broker_queue_time_check(struct rt_bytes text, struct rt_why *why);

#endif
