// Mirrors: durable subscriptions that show the committed offset of a consumer group, which the
// group's coordinator keeps. A mirror has no consumers. Its cursor is created with the number
// BROKER_MIRROR_OFFSET, so a name alone does not make one.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_MIRROR_H
#define GEMINGA_BROKER_TOPIC_MIRROR_H

#include "broker/names/mirrors.h"
#include "broker/topic/subscription.h"

#define BROKER_MIRROR_OFFSET "geminga.mirroredOffset"

struct broker_mirror_state {
    int64_t offset;  // -1: it was not moved yet
    bool is_idle;    // the group has no members
};

bool broker_mirror_is_of_log_start(const struct broker_subscription *subscription);
bool broker_mirror_is_of(const struct broker_subscription *subscription,
                         enum broker_mirror_family family);
// Sets `is_mirror` of a subscription whose cursor was just opened.
void broker_mirror_recognize(struct broker_subscription *subscription);
struct broker_mirror_state broker_mirror_state(const struct broker_subscription *mirror);
void broker_mirror_set_state(struct broker_subscription *mirror, struct broker_mirror_state state);
// Whether the subscription retains no entries and counts for no quota. True for a mirror, except
// for a group's mirror on a topic whose policy has turned retention off.
bool broker_subscription_is_display_only(const struct broker_subscription *subscription);

#endif
