// The names of RocketMQ's topics and groups, and of the properties that carry its fields. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_CORE_NAMES_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_CORE_NAMES_H

#include "broker/names/mirrors.h"
#include "broker/names/topic.h"
#include "runtime/arena.h"

#define ROCKETMQ_RETRY_PREFIX BROKER_GROUP_RETRIES_PREFIX
#define ROCKETMQ_LETTERS_PREFIX BROKER_GROUP_LETTERS_PREFIX

// A stored message has RocketMQ's properties under their own names, its time of birth as the event
// time, and a body that is not compressed. These properties are absent if their value is 0.
#define ROCKETMQ_OWN_PREFIX "rocketmq."
#define ROCKETMQ_FLAG_PROPERTY "rocketmq.flag"
#define ROCKETMQ_RETRIES_PROPERTY "rocketmq.retries"
#define ROCKETMQ_BORN_HOST_PROPERTY "rocketmq.bornHost"  // "HOST:PORT"
// The prefix for a client's property whose name is one on which brokers act, such as queue.ttl.
#define ROCKETMQ_USER_PREFIX "rocketmq.user."

enum { ROCKETMQ_GROUP_BYTES_MAX = 120 };  // so that its retry topic has a legal name

// Letters, digits, "_", "-", "%" and "|".
bool rocketmq_topic_is_legal(struct rt_bytes topic);
bool rocketmq_group_is_legal(struct rt_bytes group);
// Resolves a client's topic name in "tenant/namespace". The result borrows only from the arena.
// Returns false if the name is illegal, or is that of a system topic.
bool rocketmq_topic_resolve(const char *space, struct rt_bytes topic, struct rt_arena *arena,
                            struct broker_name *name);
// Returns the group whose retries or dead letters this topic has, or an empty name for any other
// topic.
struct rt_bytes rocketmq_group_of_topic(struct rt_bytes topic);
static inline bool rocketmq_topic_holds_retries(struct rt_bytes topic) {
    return rt_bytes_starts_with(topic, RT_BYTES_LITERAL(ROCKETMQ_RETRY_PREFIX));
}
struct rt_bytes rocketmq_prefixed_name(const char *prefix, struct rt_bytes name,
                                       struct rt_arena *arena);

#endif
