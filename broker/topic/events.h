// Events in the life of entries. The core and the features report them, and features that keep a
// history listen (`on_entry_event` in feature.h). A topic without such a feature pays one test for
// each.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_EVENTS_H
#define GEMINGA_BROKER_TOPIC_EVENTS_H

#include "broker/topic/topic.h"

enum broker_event_kind {
    BROKER_EVENT_STORED,
    BROKER_EVENT_SENT,
    BROKER_EVENT_ACKED,
    BROKER_EVENT_RETURNED,
    BROKER_EVENT_SKIPPED,  // dispatch has acknowledged the entry without sending it
    BROKER_EVENT_FILTERED,
    BROKER_EVENT_EXPIRED,
    BROKER_EVENT_CLEARED,  // an operator has skipped the entries
    BROKER_EVENT_RESET,    // a seek: the entries from `first` on are delivered again
    BROKER_EVENT_MOVED,    // a copy was stored in another topic
    BROKER_EVENT_CHECKED,
    BROKER_EVENT_DECIDED
};

// All pointers are borrowed during the call, and each may be NULL.
struct broker_event {
    enum broker_event_kind kind;
    uint64_t first, last;  // ordinals; a range may include entries that were acknowledged before
    const struct broker_subscription *subscription;
    const struct broker_consumer *consumer;
    const struct broker_producer *producer;
    uint32_t count;                     // SENT: earlier deliveries; CHECKED: number of the check
    enum broker_return cause;           // RETURNED
    const char *text;                   // MOVED: the other topic; DECIDED: the verdict
    struct proto_ml_position position;  // MOVED: of the copy
};

void broker_topic_report_entry_event(struct broker_topic *topic, const struct broker_event *event);

// Reports an event of the entries `from` to `to`. The other arguments are members of the event.
#define BROKER_HAPPENED(topic, what, from, to, ...)                                      \
    do {                                                                                 \
        if ((topic)->has_listener)                                                       \
            broker_topic_report_entry_event(                                             \
                topic, &(struct broker_event){                                           \
                           .kind = (what), .first = (from), .last = (to), __VA_ARGS__}); \
    } while (0)

#endif
