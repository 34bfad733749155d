// A Kafka client for tests on the two brokers of tests/sim/service/cluster.h. The test runs outside
// of all nodes, and each function runs the simulator until its step is over.
//
//     cluster_open(seed, (const char *const[]){SIM_KAFKA_FLAGS, NULL});
//     struct sim_kafka_client client = {0};
//     sim_kafka_find_leader(&client, partition);
//     response = SIM_KAFKA_CALL(&client, fetch, 11, sim_kafka_fetch(&client.arena, partition, 0));
//     sim_kafka_close(&client);
#ifndef GEMINGA_TESTS_SIM_KAFKA_CLIENT_H
#define GEMINGA_TESTS_SIM_KAFKA_CLIENT_H

#include "tests/sim/kafka/link.h"
#include "tests/sim/kafka/requests.h"
#include "tests/sim/service/cluster.h"

#define SIM_KAFKA_FLAGS                                                           \
    "--kafkaListeners=PLAINTEXT://0.0.0.0:9092", "--offsetsTopicNumPartitions=2", \
        "--kafkaTxnLogTopicNumPartitions=2"

// Starts zeroed, and connects when it sends.
struct sim_kafka_client {
    unsigned broker;        // gets the next request; a change drops the connection
    struct rt_arena arena;  // for the test's requests
    rt_err why;             // the last connection has ended; RT_ETIMEDOUT: silent for 100 s

    struct sim_kafka_link link;
    struct rt_arena responses;
    void *unread[SIM_KAFKA_PENDING_MAX];
    unsigned received_count, read_count;
    bool has_news;
};

void sim_kafka_send(struct sim_kafka_client *client, const struct proto_kafka_api *api, int version,
                    const void *request);
bool sim_kafka_has_response(const struct sim_kafka_client *client);
// Waits for the next response, which is valid until sim_kafka_close. NULL: the connection has
// ended, or no request is unanswered.
void *sim_kafka_receive(struct sim_kafka_client *client);
#define SIM_KAFKA_CALL(client, name, version, request)                    \
    (sim_kafka_send(client, &proto_kafka_##name##_api, version, request), \
     (struct proto_kafka_##name##_response *)sim_kafka_receive(client))
void sim_kafka_close(struct sim_kafka_client *client);  // it may be used again

// Both ask until a running broker is named, and set `client->broker`. A missing topic is created.
void sim_kafka_find_leader(struct sim_kafka_client *client, struct sim_kafka_partition partition);
void sim_kafka_find_coordinator(struct sim_kafka_client *client, enum sim_kafka_coordinator type,
                                const char *key);

#endif
