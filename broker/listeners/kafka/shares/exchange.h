// The state of a ShareFetch or ShareAcknowledge. The latter is handled as a ShareFetch that takes
// no records. Private to this folder.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_EXCHANGE_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_EXCHANGE_H

#include "broker/listeners/kafka/shares/terms.h"
#include "broker/listeners/kafka/topics/directory.h"
#include "broker/service/leases/leases.h"
#include "proto/kafka/shares.h"

struct kafka_share_part {
    struct kafka_share_exchange *exchange;
    struct kafka_partition_id id;
    size_t topic_index;  // in the lookup
    struct broker_name name;
    bool is_fetched;
    const struct proto_kafka_share_partition *asked;  // NULL: only the session has it
    struct broker_lease_call call;
    struct rt_list link;
    struct proto_kafka_share_fetch_response_partition out;
};

struct kafka_share_exchange {
    struct kafka_request *request;
    struct proto_kafka_share_fetch_request body;
    struct kafka_partition_set asked;
    struct kafka_share_step step;
    struct kafka_lookup lookup;
    struct kafka_share_terms_query query;
    const struct kafka_share_terms *terms;
    uint64_t terms_end_ns;  // from then on they may have changed
    struct broker_lease_order order;
    struct kafka_share_part *parts;  // ascending
    size_t part_count, settling;

    // acquisition.c
    void (*acquired)(struct kafka_share_exchange *exchange);
    struct rt_list ready;  // parts with free records
    struct rt_timer timer;
    uint64_t end_ns;
    bool is_taking, is_due;
};

#endif
