// Two whole brokers with two loops each, on simulated bookies, for tests that call broker/service
// as a listener does. The test runs outside of all nodes, and each function here runs the simulator
// until its step is over.
#ifndef GEMINGA_TESTS_SIM_SERVICE_CLUSTER_H
#define GEMINGA_TESTS_SIM_SERVICE_CLUSTER_H

#include <criterion/criterion.h>

#include "broker/node/node.h"
#include "broker/service/service.h"
#include "broker/topic/topic.h"
#include "tests/sim/ledger/world.h"

enum { CLUSTER_BROKERS = 2, CLUSTER_LOOPS = 2, CLUSTER_BOOKIES = 3, CLUSTER_TEXT_SIZE = 4096 };
// Includes the brokers that a test starts itself, which get no HTTP requests.
enum { CLUSTER_BROKERS_MAX = 6 };

struct cluster_broker {
    struct rt_sim_program program;
    struct rt_sim_node *sim_node;
    struct broker_config config;
    struct broker_node *node;
    struct broker_admin *admin;
    struct broker_node_owner owner;
    struct rt_task task;
    bool is_serving, is_stopped;
    char host[8];
};

struct cluster {
    struct world world;
    struct cluster_broker brokers[CLUSTER_BROKERS_MAX];
    const char *const *flags;
    const char *token;  // of HTTP requests; NULL: none
    struct rt_sim_program user;
    struct rt_sim_node *user_node;  // for clients
    struct rt_loop *user_loop;
    const char *sought;  // log lines with this text are counted; NULL: none
    unsigned sought_count;
};
extern struct cluster cluster;

// `flags` are added to the configuration of both brokers; they end with NULL, and may be NULL.
void cluster_open(uint64_t seed, const char *const *flags);
// Stops the brokers that run, which have to end, and frees the simulator.
void cluster_close(void);
void cluster_start(unsigned broker);
void cluster_kill(unsigned broker);
void cluster_stop(unsigned broker);
void cluster_close_broker(unsigned broker);  // the first half of a stop: its process still runs

void cluster_pass_ms(uint64_t ms);
uint64_t cluster_now_ms(void);
void cluster_await(const bool *is_done);  // fails the test after two minutes
// Calls `body` in a turn of the loop.
void cluster_run(struct rt_loop *loop, void (*body)(void *argument), void *argument);

struct broker_service *cluster_service(unsigned broker, unsigned loop);
// Returns the topic with this full name if the broker has it ready, or NULL.
struct broker_topic *cluster_topic(unsigned broker, const char *name);
unsigned cluster_owner(const char *name);  // one of the brokers must have the topic ready

// A connection to the HTTP port of a broker.
struct cluster_http {
    struct rt_conn conn;
    unsigned broker;
    char request[CLUSTER_TEXT_SIZE], received[CLUSTER_TEXT_SIZE];
    size_t received_size;  // what does not fit is dropped
    bool is_answered, is_closed;
};
// Sends `request`, and returns the status of the answer. The connection may stay open.
int cluster_http_send(struct cluster_http *http);
// Returns the status of an admin request. `body` may be NULL.
int cluster_admin(unsigned broker, const char *method, const char *path, const char *body);

#endif
