// The producers and consumers of RocketMQ. These functions run on their loop (link.h).
#ifndef GEMINGA_TESTS_SIM_SYSTEM_ROCKETMQ_APPLICATIONS_H
#define GEMINGA_TESTS_SIM_SYSTEM_ROCKETMQ_APPLICATIONS_H

#include "tests/sim/system/rocketmq/orders.h"

// producers.c

void producers_open(void);
void producers_create_topic(struct lack *lack);
// Queues messages. A producer repeats each send until it has a receipt.
void producers_add(const struct step *step, enum order_kind kind);
void producers_reconnect(void);  // in the active region
void producers_stop(void);

// consumers.c

enum { ORDER_CONSUMERS = 6 };

void consumers_open(void);
void consumer_start(unsigned number);
// `is_clean`: it commits, unlocks and leaves. It keeps its id in any case.
void consumer_stop_order(unsigned number, bool is_clean);
// In the active region. Unless `keeps_offsets` is set, they ask for their offsets again.
void consumers_reconnect(void);
// No confirmed commit is known to last from now on, until the next.
void consumers_forget_commits(void);

#endif
