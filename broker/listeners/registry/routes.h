// The paths of Confluent's REST API, with the right that each needs.
#ifndef GEMINGA_BROKER_LISTENERS_REGISTRY_ROUTES_H
#define GEMINGA_BROKER_LISTENERS_REGISTRY_ROUTES_H

#include "broker/listeners/registry/call.h"

struct registry_route {
    const char *method, *pattern;
    // The permission that a Kafka client would need: either BROKER_OP_DESCRIBE on any topic of the
    // namespace, or another operation on the subject's topic. Only the latter routes may write.
    enum broker_operation right;
    registry_step *run;
    enum registry_need need;
    bool is_raw;  // as in struct registry_call
};
extern const struct registry_route registry_routes[];
extern const size_t registry_route_count;

#endif
