// An unsent tail can begin within a chunked message. The FRONT of that message has reached the
// other cluster, and is useless there. TOPIC-unsent needs it, too, or no topic has the message.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_PARTS_STANDBY_FRONTS_H
#define GEMINGA_BROKER_PARTS_STANDBY_FRONTS_H

#include "broker/parts/standby/unsent_record.h"
#include "broker/topic/ordinal_set.h"
#include "broker/topic/topic.h"

struct unsent_fronts {
    // Set by the owner; the rest is zero at first. `ended` is not called once the topic closes.
    struct broker_topic *topic;
    const struct unsent_record *record;
    void (*ended)(struct unsent_fronts *self, rt_err err);

    struct proto_ml_position tail;       // its first entry
    struct broker_ordinal_set ordinals;  // of the chunks of its fronts
    bool is_searching, is_found;

    struct rt_buf messages;  // private from here
    uint64_t first, last;    // of the entries that are being searched
    bool is_in_tail;
    struct managed_read read;
};

// Reads the tail from the ordinal `first` to `last`, and then the log in front of it as far as
// necessary. It holds the topic. No search may be under way.
void unsent_fronts_search(struct unsent_fronts *self, const struct unsent_tail *tail,
                          uint64_t first, uint64_t last);
void unsent_fronts_clear(struct unsent_fronts *self);  // also frees its memory

#endif
