// What the leader of a partition needs to know of a share group: its configs and its topics. It
// asks the coordinator, and a connection keeps the answer for a second.
//
// Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_TERMS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_TERMS_H

#include "broker/listeners/kafka/assigned/requests.h"
#include "broker/listeners/kafka/shares/sessions.h"

// clang-format off
PROTO_KAFKA_RECORD(kafka_share_terms,
    (int32, lock_ms),
    (int32, deliveries_max),
    (int32, locks_max),
    (boolean, renews),
    (boolean, reads_committed),
    (int64, start),
    // Only these topics get subscriptions, so that the deletion of the group finds all of them.
    (one_of(kafka_name_set), topics),
    (int64, born_ms, .tagged = true, .tag = 0));
// clang-format on

struct rt_bytes kafka_share_subscription(struct rt_bytes group, struct rt_arena *arena);

struct kafka_share_terms_query {
    struct kafka_request *request;
    struct rt_bytes group;
    struct kafka_name_set topics;  // kept terms that lack one of them are asked for again
    bool is_fresh;                 // so are any
    // Runs now or later. `terms` lives as long as the request, and is NULL if they are not known.
    void (*done)(struct kafka_request *request, const struct kafka_share_terms *terms);

    struct kafka_query query;  // private
};
void kafka_share_terms_find(struct kafka_share_terms_query *query);

void kafka_share_terms_handler_register(struct kafka_server *server);  // on every loop

#endif
