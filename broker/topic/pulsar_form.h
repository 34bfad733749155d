// Converts entries (broker/forms) for the readers that know only Pulsar's form. A loop keeps its
// latest conversions for a moment, so that subscriptions that read the same entries share them.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_TOPIC_PULSAR_FORM_H
#define GEMINGA_BROKER_TOPIC_PULSAR_FORM_H

#include "broker/topic/entry.h"

struct broker_topic;
struct managed_entry;

enum broker_form_use {
    BROKER_FOR_CONSUMER,
    BROKER_FOR_STORAGE,  // in another topic, where it can be converted back without loss
    BROKER_FOR_OWN_LOG   // the same in this topic, with the mark of its first form
};

// Returns a reference to the entry in Pulsar's form, and updates `facts` to describe the result. An
// entry with damaged records is returned unchanged; its reader treats it like any damaged batch.
struct rt_slice broker_pulsar_form_hold(const struct broker_topic *topic,
                                        const struct managed_entry *entry, enum broker_form_use use,
                                        struct broker_entry_facts *facts);
// Returns how many nanoseconds to wait before the next conversion, so that the loop can serve its
// other clients. A reader that converts many entries calls this before each, since small entries
// can expand to many megabytes.
uint64_t broker_pulsar_form_pause_ns(const struct broker_topic *topic);

#endif
