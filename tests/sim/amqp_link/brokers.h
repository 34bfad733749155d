// Two brokers, "near" and "far", that have only AMQP's links and share one loop. brokers.c replaces
// the functions of broker/service that links use.
#ifndef GEMINGA_TESTS_SIM_AMQP_LINK_BROKERS_H
#define GEMINGA_TESTS_SIM_AMQP_LINK_BROKERS_H

#include "broker/listeners/amqp/link/links.h"
#include "broker/service/rpc/remote.h"

struct test_broker {
    const char *name;
    struct broker_service service;
    struct amqp_server server;
    struct broker_remote_handler handler;
};

struct test_brokers {
    struct test_broker near, far;
    const struct test_broker *owner;  // of every topic
    size_t registered;                // 0: not known; 1: near; 2: both
    uint32_t faults_per_million;      // of calls, and of their answers
    uint64_t calls;
    int64_t statistics[AMQP_STATISTICS];
};
extern struct test_brokers test_brokers;

void test_brokers_open(struct rt_loop *loop, const struct amqp_queue_host *host);

#endif
