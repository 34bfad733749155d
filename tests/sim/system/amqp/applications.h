// Publishers, workers and operators' programs. None connects again by itself: the next step that
// needs it starts a successor, perhaps on another broker.
//
// Loop: that of the clients, which applications_run enters.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_AMQP_APPLICATIONS_H
#define GEMINGA_TESTS_SIM_SYSTEM_AMQP_APPLICATIONS_H

#include "tests/sim/system/amqp/rules.h"

void applications_open(void);
void applications_run(void (*function)(const struct step *step), const struct step *step);

struct application *application_find(const struct flow *flow, enum part part);  // NULL: none runs
// Starts the application unless it runs. `number` chooses its broker and its prefetch.
struct application *application_need(const struct flow *flow, enum part part, unsigned number);
// Consumes copies of the flow without acknowledgements, from a stored queue that deletes itself.
// Another call replaces the queue by one of the same name.
void application_tap(struct application *self, bool is_auto_delete);
void application_close(struct application *self);
void applications_find_lack(struct lack *lack);

void publisher_send(struct application *self, struct rt_random *random, unsigned count);

enum settlement { ACK, ACK_MULTIPLE, REQUEUE, REJECT };
// Settles the message that the worker holds at this index, modulo their number.
void worker_settle(struct application *self, unsigned index, enum settlement how);
void worker_finish_all(struct application *self);  // also those that come later
void worker_cancel(struct application *self);

#endif
