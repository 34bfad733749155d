// What the files about consumers share. Private to broker/listeners/pulsar.
#ifndef GEMINGA_BROKER_LISTENERS_PULSAR_CONSUMER_H
#define GEMINGA_BROKER_LISTENERS_PULSAR_CONSUMER_H

#include "broker/listeners/pulsar/conn.h"
#include "broker/service/attach/consumer.h"

struct conn_consumer {
    uint64_t id;
    UT_hash_handle hh;
    struct broker_conn *conn;
    struct service_consumer *attached;
    uint64_t request;  // request id of SUBSCRIBE
    uint64_t epoch;
    int32_t partition;
    bool has_epoch, takes_entry_metadata;
    bool is_loading;  // it counts in conn->loads
};

// Returns NULL if the consumer does not exist or is not ready.
struct conn_consumer *conn_consumer_find(struct broker_conn *conn, uint64_t id);

#endif
