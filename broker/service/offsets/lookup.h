// Asks a topic of this broker about its offsets (broker/features/offsets/request.h). It loads the
// topic and turns its offsets on, but never creates a topic. The caller has checked the permission.
//
// Loop: that of any service, whichever loop the topic has.
#ifndef GEMINGA_BROKER_SERVICE_OFFSETS_LOOKUP_H
#define GEMINGA_BROKER_SERVICE_OFFSETS_LOOKUP_H

#include "broker/features/offsets/request.h"
#include "broker/service/service.h"

enum broker_offset_outcome {
    BROKER_OFFSETS_OK,
    BROKER_OFFSETS_NO_TOPIC,      // it certainly does not exist
    BROKER_OFFSETS_NOT_HERE,      // another broker owns it, it closes, or it cannot be loaded now
    BROKER_OFFSETS_NOT_KNOWN,     // its entries are still being counted
    BROKER_OFFSETS_UNREADABLE,    // storage does not answer
    BROKER_OFFSETS_OUT_OF_RANGE,  // the offset is certainly outside of the log
    BROKER_OFFSETS_READ_ONLY,     // it is a shadow topic
    BROKER_OFFSETS_NONE           // it has none, and the lookup only looks
};

struct broker_offset_lookup {
    struct broker_offset_request query;
    bool only_looks;  // The topic gets no offsets, since they change its retention.
    // Runs once, in a later turn; it may free the struct.
    void (*done)(struct broker_offset_lookup *lookup, enum broker_offset_outcome outcome);
    struct broker_offset_answer answer;
};
// `name` is a persistent partition, or a topic that is not partitioned. It is copied.
void broker_offset_lookup_start(struct broker_service *service, const struct broker_name *name,
                                struct broker_offset_lookup *lookup);

#endif
