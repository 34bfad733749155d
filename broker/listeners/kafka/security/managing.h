// What the APIs for users and ACLs share: requests to broker/service/manage, and their errors.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_SECURITY_MANAGING_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_SECURITY_MANAGING_H

#include "broker/listeners/kafka/core/request.h"
#include "broker/service/manage/manage.h"

// A request may name this many users, ACLs or filters.
enum { KAFKA_SECURITY_ITEMS_MAX = 1000 };

// The texts and the value are valid during the callback.
struct kafka_security_result {
    int16_t error;
    struct rt_bytes message;
    json_t *value;
};
typedef void kafka_security_done_fn(struct kafka_request *request,
                                    const struct kafka_security_result *result);

// Runs the action in the connection's namespace. Takes over the reference to `value`. For actions
// on rules and grants, the caller checks the permission first.
void kafka_security_manage_start(struct kafka_request *request, enum broker_manage_action action,
                                 json_t *value, kafka_security_done_fn *done);
// Whether this can be the name of a role or of a group.
bool kafka_security_name_is_valid(struct rt_bytes name);

#endif
