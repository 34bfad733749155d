// A locator is the number by which a client names a message: 21 bits of a hash of topic and queue,
// and the low 42 bits of the offset. Nothing is stored for it, so it means the same on every broker
// and after a restore. It may fit several queues, and several offsets of a log whose offsets have
// jumped. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_TOPICS_LOCATORS_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_TOPICS_LOCATORS_H

#include "runtime/bytes.h"

enum { ROCKETMQ_LOCATOR_OFFSET_BITS = 42 };

// `topic` is the name for clients. The result is not negative.
int64_t rocketmq_locator(struct rt_bytes topic, uint32_t queue, int64_t offset);
bool rocketmq_locator_fits(int64_t locator, struct rt_bytes topic, uint32_t queue);
// The lowest offset from `least` on that the locator may mean.
int64_t rocketmq_locator_offset(int64_t locator, int64_t least);

#endif
