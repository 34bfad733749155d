// The delays before the retries of a message, and the checks of the settings of retries. Pure.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_RETRIES_RETRY_SCHEDULE_H
#define GEMINGA_BROKER_FEATURES_QUEUES_RETRIES_RETRY_SCHEDULE_H

#include "broker/features/queues/shared/queue_values.h"

enum { RETRY_DELAYS_MAX = 32, RETRY_LIMIT_MAX = 65000, RETRY_DELAY_MAX_DAYS = 30 };
#define RETRY_UNLIMITED UINT32_MAX

struct retry_schedule {
    uint32_t delays_ms[RETRY_DELAYS_MAX];  // the last one repeats
    uint32_t count;                        // 0: no delay
    uint32_t limit;                        // the number of retries that goes with the list
};

// Reads times with commas between them, or the name `rocketmq`. Returns false and leaves the
// schedule alone if the text is wrong.
bool retry_schedule_parse(struct rt_bytes text, struct retry_schedule *schedule);
// Returns the delay after a message has failed `failures` times. `random` lengthens it by up to
// `jitter_percent`.
uint64_t retry_schedule_delay_ms(const struct retry_schedule *schedule, uint32_t failures,
                                 uint32_t jitter_percent, uint64_t random);

rt_err retry_delays_check(struct rt_bytes text, struct rt_why *why);
rt_err retry_jitter_check(struct rt_bytes text, struct rt_why *why);
rt_err retry_limit_check(struct rt_bytes text, struct rt_why *why);
rt_err retry_timeout_check(struct rt_bytes text, struct rt_why *why);

#endif
