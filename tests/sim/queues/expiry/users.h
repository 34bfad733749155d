// A producer and consumers of numbered messages on the cluster of tests/sim/service/cluster.h. The
// functions run the simulator until their step is over.
#ifndef GEMINGA_TESTS_SIM_QUEUES_EXPIRY_USERS_H
#define GEMINGA_TESTS_SIM_QUEUES_EXPIRY_USERS_H

#include "client/consumer.h"
#include "client/producer.h"
#include "tests/sim/service/cluster.h"

#define TOPIC(local) "persistent://public/default/" local
#define TOPIC_PATH(local) "/admin/v2/persistent/public/default/" local

enum { NUMBERS_MAX = 400, DELIVERIES_MAX = 20 * NUMBERS_MAX };

// Runs the simulator until the condition holds, for at most five minutes.
#define AWAIT(condition)                                                                      \
    for (uint64_t end_ms = cluster_now_ms() + 300000; !(condition); cluster_pass_ms(50))      \
    cr_assert(cluster_now_ms() < end_ms, "seed %u: %s", (unsigned)cluster.world.options.seed, \
              #condition)

void users_open(uint64_t seed);  // with the cluster
void users_close(void);          // the consumers are closed
// Asks the brokers until one has done it.
void users_admin(const char *method, const char *path, const char *body);
// Returns the topic on the broker that has it ready, or NULL.
struct broker_topic *users_topic(const char *name);
// Returns UINT64_MAX while the topic is not loaded.
uint64_t users_backlog(const char *topic, const char *subscription);

struct numbered {
    unsigned number;  // its key is the number modulo 7
    unsigned ttl_ms, delay_ms;
    size_t size;  // at least 8
};
// Sends a message to TOPIC("t"), and waits for its receipt. Messages above 1,000 bytes are chunked.
void users_send(struct numbered message);
// Sends one of three chunks of a message, with a deadline so far from now. Does not mix with
// users_send.
struct lone_chunk {
    unsigned number, index;
    int expires_in_ms;
    unsigned delay_ms;
};
void users_send_chunk(struct lone_chunk chunk);

// Between these two, messages are sent and acknowledged within a transaction.
void users_transaction_begin(void);
void users_transaction_end(bool commits);

struct receiver {
    const char *topic, *subscription;
    enum proto_pulsar_subscription_type type;
    bool is_stalled;        // takes no message
    unsigned refuse_every;  // asks for the redelivery of each n-th message; 0: of none
    bool acks_up_to;

    unsigned count, distinct;  // results from here
    struct delivery {
        unsigned number;
        size_t size;
        uint64_t at_ms, expires_ms;  // wall clock; expires_ms 0: it names no deadline
        bool is_dead_letter;
    } deliveries[DELIVERIES_MAX];
    unsigned acked[NUMBERS_MAX];

    struct client_consumer *consumer;
    struct client_consumer_owner owner;
    struct rt_task closed;
    bool is_open, is_closed;
};
void receiver_open(struct receiver *receiver);
void receiver_close(struct receiver *receiver);

#endif
