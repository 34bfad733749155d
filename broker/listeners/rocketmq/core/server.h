// RocketMQ's listener on one loop, and the modules that answer its requests.
//
// Loop: `loop`. The servers of all loops stay in memory until the listener is destroyed.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_CORE_SERVER_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_CORE_SERVER_H

#include "broker/service/identity.h"
#include "broker/service/listener.h"
#include "runtime/log.h"
#include "runtime/machine.h"

#define ROCKETMQ_LISTENER "rocketmq"
// The whole cluster is one broker of RocketMQ. Clients keep their offsets by its name.
#define ROCKETMQ_BROKER_NAME "geminga"

enum { ROCKETMQ_PORTS_MAX = 32 };

struct rocketmq_conn;
struct rocketmq_request;
struct rocketmq_server;
struct rocketmq_visit;

struct rocketmq_settings {  // the keys are in ../listener.c
    const char *listeners, *advertised;
    const char *cluster;
};

// The folders that have a state, in the order in which they open. They close in the reverse order.
enum rocketmq_module_id {
    ROCKETMQ_TOPICS,
    ROCKETMQ_CLIENTS,
    ROCKETMQ_WRITE,
    ROCKETMQ_GROUPS,
    ROCKETMQ_HALVES,
    ROCKETMQ_PULL,
    ROCKETMQ_POP,
    ROCKETMQ_MODULES
};

enum rocketmq_statistic {
    ROCKETMQ_STATISTIC_REQUESTS,
    ROCKETMQ_STATISTIC_INVALID_REQUESTS,
    ROCKETMQ_STATISTIC_FAILED_LOGINS,
    ROCKETMQ_STATISTICS
};

struct rocketmq_handler {
    int32_t code;
    void (*handle)(struct rocketmq_request *request);  // ends the request now or later (request.h)
    // Set if clients mistake an error for a valid result. After a failure they then get no
    // response, and retry. Only clients of version 5 are told of a refused login or permission.
    bool is_silent_in_doubt;
    // Go's client 2.1.2 treats every answer as a success. Only Java's client is known to read the
    // code, so all others get no answer after a failure.
    bool answers_only_success;
    // If not 0, this permission is checked first: for the group in the field `group`, or else for
    // the cluster.
    enum broker_operation needs;
    const char *group;
};

// Each function may be NULL.
struct rocketmq_module {
    void (*open)(struct rocketmq_server *server);  // allocates its item of `states`
    // Called when the topics and this loop's connections have closed. Ends timers and other work.
    // Work that takes longer, or runs on another loop, holds a reference to the service.
    void (*close)(struct rocketmq_server *server);
    // Frees what the module's item of `states` owns, on the first loop, after the services of all
    // loops have closed.
    void (*destroy)(struct rocketmq_server *server);
    // Called when the connection has closed and all its requests have ended. Releases the module's
    // item of the connection's `states`.
    void (*forget_conn)(struct rocketmq_conn *conn);
};

struct rocketmq_server {
    struct rt_loop *loop;
    struct broker_service *service;
    const struct broker_listener *listener;
    const struct rocketmq_settings *settings;
    struct rocketmq_server *all;  // by the index of their service
    void *states[ROCKETMQ_MODULES];
    struct rt_buf pulled, pulled_properties;  // for the answer to a pull that is being made
    struct rt_log_limit log_limit;
    bool is_stopping;

    const struct rocketmq_module *modules;    // private from here; NULL: they are not open
    const struct rocketmq_handler *handlers;  // ends with a zeroed one
    const struct broker_endpoint *endpoints;  // each has an advertised host, in front of a NUL
    void (*const *visitors)(struct rocketmq_visit *visit);  // by subject (fanout.h)
    struct rt_list conns;
    struct rt_buf encoded;
    // The bytes by which requests have grown although memory was tight. They are counted per port,
    // since a port has one tenant, which must not wait for another.
    size_t overdrawn_bytes[ROCKETMQ_PORTS_MAX];
};

static inline uint64_t rocketmq_wall_ms(const struct rocketmq_server *server) {
    return rt_machine_wall_ns(rt_loop_machine(server->loop)) / RT_NS_PER_MS;
}

#endif
