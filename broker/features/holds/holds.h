// What the holders of a hold (broker/service/holds) have reported since its topic was loaded.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_HOLDS_HOLDS_H
#define GEMINGA_BROKER_FEATURES_HOLDS_HOLDS_H

#include "broker/features/features.h"

struct broker_holder {
    uint64_t ordinal;  // it needs no entry up to this one
    bool has_reported, is_leaving;
};

struct broker_hold {
    struct broker_note note;
    uint64_t end;  // the last entry when the last holder began to leave
    bool has_end;
    bool is_over;  // its dependents are being deleted, and then the hold itself
    uint32_t count;
    struct broker_holder holders[];
};

// The result lives as long as the subscription. A different number of holders resets it.
struct broker_hold *broker_hold_ensure(struct broker_subscription *subscription, uint32_t holders);

// Returns a non-zero random number that stays the same until broker_holds_end_ticket or the topic's
// close.
uint64_t broker_holds_ticket(struct broker_topic *topic);
void broker_holds_end_ticket(struct broker_topic *topic);

#endif
