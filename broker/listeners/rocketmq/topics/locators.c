#include "broker/listeners/rocketmq/topics/locators.h"

#include "runtime/digest/crc32c.h"

enum { HASH_BITS = 63 - ROCKETMQ_LOCATOR_OFFSET_BITS };
#define OFFSET_MASK ((UINT64_C(1) << ROCKETMQ_LOCATOR_OFFSET_BITS) - 1)

// The queue number is added to the hash, so the queues of one topic never collide.
int64_t rocketmq_locator(struct rt_bytes topic, uint32_t queue, int64_t offset) {
    const uint64_t hash = (rt_crc32c(0, topic) + queue) & ((1U << HASH_BITS) - 1);
    return (int64_t)(hash << ROCKETMQ_LOCATOR_OFFSET_BITS | ((uint64_t)offset & OFFSET_MASK));
}

bool rocketmq_locator_fits(int64_t locator, struct rt_bytes topic, uint32_t queue) {
    return locator == rocketmq_locator(topic, queue, locator);
}

int64_t rocketmq_locator_offset(int64_t locator, int64_t least) {
    return (int64_t)((uint64_t)least + (((uint64_t)locator - (uint64_t)least) & OFFSET_MASK));
}
