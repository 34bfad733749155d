// A token bucket: limits messages and bytes per period. It holds the tokens of one period at most.
// Pure.
//
// An entry is sent as a whole. It may use more tokens than there are, and then the next one waits
// longer.
#ifndef GEMINGA_BROKER_TOPIC_RATE_H
#define GEMINGA_BROKER_TOPIC_RATE_H

#include "broker/types/topic_settings.h"

// The time at which the rate limit would have permitted everything that was sent so far.
struct broker_rate {
    uint64_t messages_ns, bytes_ns;
};

// Returns 0 if an entry may be sent now, otherwise the nanoseconds to wait.
uint64_t broker_rate_wait(const struct broker_rate *rate, const struct broker_rate_limit *limit,
                          uint64_t now_ns);
void broker_rate_take(struct broker_rate *rate, const struct broker_rate_limit *limit,
                      uint64_t now_ns, uint64_t messages, uint64_t bytes);
// Call it when the limit changes. Under a higher limit the wait for what was sent is shorter; under
// a lower one it stays.
void broker_rate_adapt(struct broker_rate *rate, const struct broker_rate_limit *from,
                       const struct broker_rate_limit *to, uint64_t now_ns);
// The wait of a loop that may use a share of a limit, which is divided again every second: at most
// one second, or what the wait would be under the whole limit.
uint64_t broker_rate_share_wait(const struct broker_rate *rate,
                                const struct broker_rate_limit *share,
                                const struct broker_rate_limit *whole, uint64_t now_ns);

#endif
