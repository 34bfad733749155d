// Kafka's listener on one loop, and the modules that answer its requests.
//
// Loop: `loop`. The servers of all loops stay in memory until the listener is destroyed.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_CORE_SERVER_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_CORE_SERVER_H

#include "broker/listeners/kafka/core/offsets_topic.h"
#include "broker/listeners/kafka/core/settings.h"
#include "broker/service/listener.h"
#include "proto/kafka/codec.h"

struct kafka_conn;
struct kafka_request;
struct kafka_server;

// The modules in the order in which they open. They close in the reverse order.
enum kafka_module_id {
    KAFKA_ACCESS,
    KAFKA_VERSIONS,
    KAFKA_SECURITY,
    KAFKA_QUOTAS,
    KAFKA_TOPICS,
    KAFKA_FETCH,
    KAFKA_GROUPS,
    KAFKA_ASSIGNED,
    KAFKA_SHARES,
    KAFKA_TRANSACTIONS,
    KAFKA_PRODUCE,
    KAFKA_OPERATING,
    KAFKA_MODULES
};

enum kafka_statistic {
    KAFKA_STATISTIC_REQUESTS,
    KAFKA_STATISTIC_INVALID_REQUESTS,
    KAFKA_STATISTIC_FAILED_LOGINS,
    KAFKA_STATISTICS
};

// One API that ApiVersions offers.
struct kafka_handler {
    const struct proto_kafka_api *api;
    int16_t version_min, version_max;
    void (*handle)(struct kafka_request *request);  // ends the request now or later (request.h)
    // If set, the request starts while earlier ones of the same API are under way. Otherwise it
    // starts when all earlier requests of its connection have ended.
    bool overlaps;
    bool precedes_login;
    bool (*is_offered)(const struct kafka_server *server);  // asked once; NULL: always
};

// Each function may be NULL.
struct kafka_module {
    const struct kafka_handler *handlers;
    size_t handler_count;
    void (*open)(struct kafka_server *server);  // sets its item of `states`
    // Called when the connection has closed and all its requests have ended. Releases the module's
    // item of the connection's `states`.
    void (*forget_conn)(struct kafka_conn *conn);
    // Called when the topics and this loop's connections have closed. Ends timers and other work.
    // Work that takes longer, or runs on another loop, holds a reference to the service.
    void (*close)(struct kafka_server *server);
    // Frees its item of `states`, on the first loop, after the services of all loops have closed.
    void (*destroy)(struct kafka_server *server);
};

enum { KAFKA_API_KEYS = 128, KAFKA_HUGE_PAUSES = 64 };

struct kafka_server {
    struct rt_loop *loop;
    struct broker_service *service;
    const struct broker_listener *listener;
    const struct kafka_settings *settings;
    struct kafka_server *all;  // by the index of their service
    void *states[KAFKA_MODULES];
    struct broker_machines *transaction_machines;  // NULL: transactions are off
    struct kafka_offsets_topic offsets_topic;
    struct rt_log_limit log_limit;
    bool is_stopping;

    const struct kafka_module *const *modules;  // private from here
    const struct kafka_handler *handlers[KAFKA_API_KEYS];
    struct rt_list conns;
    struct rt_buf encoded, gaps;
    struct rt_list reservations, overdrafts;  // requests (memory.h); the first ones wait
    struct rt_timer reservation_timer;
    uint64_t huge_pauses_ns[KAFKA_HUGE_PAUSES];  // their ends, by the hash of an account
    struct rt_list batch_checks;                 // that need a thread; the first one has it
};

#endif
