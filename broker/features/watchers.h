// Watchers: code above the topics that follows a topic without being one of its consumers, such as
// a fetch that waits for the next entry. A topic with a watcher counts as used.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_WATCHERS_H
#define GEMINGA_BROKER_FEATURES_WATCHERS_H

#include "broker/features/features.h"

// Embedded in the caller's state. The callback must not add or remove a watcher.
struct broker_watcher {
    // Called when more entries may be readable, a limit has changed, or the topic has begun to
    // close.
    void (*changed)(struct broker_watcher *watcher);
    struct rt_list link;  // private
};

// The topic must be ready. The caller holds it until it has removed the watcher.
void broker_watcher_add(struct broker_topic *topic, struct broker_watcher *watcher);
void broker_watcher_remove(struct broker_watcher *watcher);
bool broker_watcher_is_alone(const struct broker_watcher *watcher);  // on its topic
// Returns the first watcher of the topic, or the one after `previous`, or NULL if there is none.
struct broker_watcher *broker_watcher_next(const struct broker_topic *topic,
                                           const struct broker_watcher *previous);

// An observer of all topics of a loop. Embedded in the caller's state.
struct broker_load_observer {
    // Called when the topic was loaded, or its settings have changed.
    void (*configured)(struct broker_load_observer *observer, struct broker_topic *topic);
    struct rt_list link;  // private
};
// Returns the list of the loop's observers, to which the caller adds its own, and from which it
// removes it. NULL: the loop's topics are being closed.
struct rt_list *broker_load_observers(const struct broker_topics *topics);

#endif
