// Consumers that are attached directly to the subscription "s" of the driver's topic, and whose
// answers a test gives one by one. Each function runs the simulator until its step is over.
#ifndef GEMINGA_TESTS_SIM_QUEUES_RETRIES_WORKERS_H
#define GEMINGA_TESTS_SIM_QUEUES_RETRIES_WORKERS_H

#include "tests/sim/queues/split/driver.h"

#define LETTERS_TOPIC DRIVER_TOPIC "-s-DLQ"
#define LETTERS_PATH DRIVER_PATH "-s-DLQ"

enum { WORKERS = 3, INBOX_MAX = 1024, KEYS = 5 };

// Runs the simulator until the condition holds, for at most two minutes.
#define UNTIL(condition)                                                                 \
    for (uint64_t end_ms = cluster_now_ms() + 120000; !(condition); cluster_pass_ms(10)) \
    cr_assert(cluster_now_ms() < end_ms, "seed %llu: %s", driver.seed, #condition)

struct job {
    unsigned number;  // the payload; the key is this modulo KEYS
    uint32_t count;   // of redeliveries
    uint64_t at_ms;
    struct proto_ml_position position;
    char reason[16];  // of a dead letter
};

struct worker {
    struct broker_consumer core;
    struct job inbox[INBOX_MAX];  // since it has joined
    unsigned received, taken;
};

extern struct workers {
    struct worker all[WORKERS];
    bool is_loose;  // Key_Shared: they allow deliveries out of order
    void (*check)(const struct worker *worker, const struct job *job);  // at each delivery; or NULL
} workers;

// Opens the driver, and publishes the numbers from 0 to `count` - 1.
void workers_open(uint64_t seed, const char *properties, unsigned count);
void workers_publish(unsigned number);
void workers_kill_broker(void);
struct broker_subscription *workers_subscription(void);
uint64_t workers_stat(unsigned statistic);
const char *workers_blocked_by(void);  // the name of the first reason

void worker_join(struct worker *worker, enum broker_subscription_type type, uint32_t permits);
void worker_leave(struct worker *worker, bool is_lost);
// Waits for the next job.
struct job worker_take(struct worker *worker);
// Each gives a new permit, too.
void worker_ack(struct worker *worker, const struct job *job);
void worker_nack(struct worker *worker, const struct job *job);
// As a transaction does that has acknowledged the job and is aborted.
void worker_abort(struct worker *worker, const struct job *job);

// Reads the dead letters into the inbox of `reader`, without acknowledging them.
void workers_read_letters(struct worker *reader);

#endif
