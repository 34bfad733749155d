// Two clusters, and an operator who reaches both, also while they cannot reach each other.
#ifndef GEMINGA_TESTS_SIM_REGIONS_PAIR_H
#define GEMINGA_TESTS_SIM_REGIONS_PAIR_H

#include "runtime/http/http_client.h"
#include "tests/sim/regions/founding.h"

enum { EAST, WEST, ADMIN_PORT = 8080, AMQP_PORT = 15672, TIMEOUT_S = 120 };

#define SPACE "/admin/v2/namespaces/public/default"

extern struct caller {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct rt_loop *loop;
    struct rt_task task;
    struct rt_http_client client;
    struct rt_http_client_request request;
    char answer[16384];
    int status;
    bool is_done;
} caller;

void pair_build(const char *flag, const char *other_flag);  // no client runs afterwards
void pass_s(uint64_t seconds);
void link_cut(void);
// Runs the task on the operator's loop, and waits for `caller.is_done`.
void caller_run(void (*run)(struct rt_task *task));
// Returns the body of the answer, which has to be a success.
const char *ask(unsigned at, const char *method, const char *path, const char *body);

#endif
