// The default name of the topic in which an AMQP queue parks messages
// (broker/features/queues/shared). The topic is protected by its name alone, so the protection also
// holds in a cluster that only has a replica of it.
#ifndef GEMINGA_BROKER_NAMES_PARKED_TOPICS_H
#define GEMINGA_BROKER_NAMES_PARKED_TOPICS_H

#include "broker/names/internal_clients.h"
#include "broker/names/topic.h"
#include "runtime/text/suffix.h"

#define BROKER_PARKED_SUFFIX "-" BROKER_QUEUE_SUBSCRIPTION "-DLQ"

static inline bool broker_name_holds_parked(const struct broker_name *name) {
    return rt_bytes_starts_with(name->local, RT_BYTES_LITERAL(BROKER_QUEUE_NAME_PREFIX)) &&
           rt_bytes_ends_with(broker_name_base_local(name), BROKER_PARKED_SUFFIX);
}

#endif
