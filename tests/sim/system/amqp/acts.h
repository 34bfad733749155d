// The plans, the steps and the end of a run with AMQP.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_AMQP_ACTS_H
#define GEMINGA_TESTS_SIM_SYSTEM_AMQP_ACTS_H

#include "tests/sim/system/system.h"

// setup.c
void amqp_plan_draw(struct plan *plan, uint64_t seed);
int amqp_flags_add(const char **flags);  // returns their number
void amqp_prepare(void);
void amqp_records_count(void);
void amqp_records_find_lack(struct lack *lack);  // there are more than were counted

// acts.c
extern const struct act amqp_act_rows[];
extern const unsigned amqp_act_row_count;

// bindings.c
void amqp_bindings_check(void);

// ending.c
void amqp_ending_run(void);
// Its parts before and after the deletion of the namespace.
void amqp_queues_empty(void);
void amqp_memory_check(void);
void amqp_loss_note(unsigned region);  // it was restored or installed anew

#endif
