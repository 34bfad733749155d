// Stands in for the brokers between a front's end and the end of the only shard, on one loop.
#ifndef GEMINGA_TESTS_SIM_MQTT_LINK_CALLS_H
#define GEMINGA_TESTS_SIM_MQTT_LINK_CALLS_H

#include "broker/listeners/mqtt/link/caller.h"
#include "broker/listeners/mqtt/link/shard_end.h"

struct test_calls {
    struct mqtt_caller caller;
    struct mqtt_shard_end *shard;  // NULL: calls are refused
    uint32_t faults_per_million;   // a call is lost, loses its answer, or runs twice
    size_t answer_bytes;
    struct rt_list served;  // and not answered
};

void test_calls_init(struct test_calls *calls, struct rt_loop *loop);
void test_calls_stop_shard(struct test_calls *calls);

#endif
