// An application with a database, on the cluster of tests/sim/service/cluster.h: it prepares
// orders, writes their rows, sends verdicts, answers checks, and consumes the target.
#ifndef GEMINGA_TESTS_SIM_QUEUES_HALVES_SHOP_H
#define GEMINGA_TESTS_SIM_QUEUES_HALVES_SHOP_H

#include "client/consumer.h"
#include "client/producer.h"
#include "tests/sim/service/cluster.h"

#define TARGET "persistent://public/default/t"
#define STAGING "persistent://public/default/__half.g.t"
#define SPACE_PATH "/admin/v2/namespaces/public/default"
#define TARGET_PATH "/admin/v2/persistent/public/default/t"
#define STAGING_PATH "/admin/v2/persistent/public/default/__half.g.t"

#define SHOP_ASSERT(condition, ...)                                                        \
    cr_assert(condition, "seed %u: %s " __VA_ARGS__, (unsigned)cluster.world.options.seed, \
              #condition)
// Runs the simulator until the condition holds, for at most five minutes.
#define AWAIT(condition)                                                                      \
    for (uint64_t end_ms = cluster_now_ms() + 300000; !(condition); cluster_pass_ms(50))      \
    cr_assert(cluster_now_ms() < end_ms, "seed %u: %s", (unsigned)cluster.world.options.seed, \
              #condition)

enum { ORDERS_MAX = 200 };

enum plan {
    PLAN_COMMIT,
    PLAN_ROLLBACK,
    PLAN_DIES_AFTER_ROW,   // a check has to commit it
    PLAN_DIES_BEFORE_ROW,  // a check has to roll it back
    PLAN_SLOW,             // its transaction races with the check
    PLAN_EARLY,            // the commit is stored before the message is sent
    PLAN_PIPELINED,        // the commit is sent right behind the message
    PLAN_NEVER_KNOWN,      // checks get no answer
    PLANS
};
enum row { ROW_NONE, ROW_ORDER, ROW_CANCELLED };

struct order {
    enum plan plan;
    enum row row;
    bool repeats;  // after its verdict it sends the message again, and the opposite verdict
    bool has_repeated;
    bool is_prepared, is_decided;
    struct client_id commit;  // the first position of a commit that has a receipt; ledger -1: none
    unsigned checks, last_check, deliveries, turn;  // turn: of its first delivery, from 1 on
    struct rt_timer transaction;
};

extern struct shop {
    struct order orders[ORDERS_MAX];
    unsigned count, sending, turns, losses;
} shop;

void shop_open(bool batches);  // on a cluster that is open
void shop_close(void);
void shop_order(enum plan plan, bool repeats);
void shop_checker_open(void);
void shop_consumer_open(void);
// Asks the brokers until one does not redirect the request or fail. Returns the status.
int shop_admin(const char *method, const char *path, const char *body);
struct broker_topic *shop_topic(const char *name);  // on the broker that has it ready, or NULL

#endif
