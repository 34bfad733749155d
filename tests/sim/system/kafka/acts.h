// What the applications and operators of Kafka's listener do.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_KAFKA_ACTS_H
#define GEMINGA_TESTS_SIM_SYSTEM_KAFKA_ACTS_H

#include "tests/sim/system/plan.h"

bool kafka_is_on(void);
void kafka_switch_on(void);  // restarts the brokers if the listener is still to be switched on

void publish_by_kafka(const struct step *step);
void transact_by_kafka(const struct step *step);
void consume_by_kafka(const struct step *step);
void consume_by_share_group(const struct step *step);
void kafka_requests_interrupt(const struct step *step);
void kafka_client_kill(const struct step *step);
void kafka_coordinators_unload(const struct step *step);
void kafka_coordinators_compact(const struct step *step);
void kafka_compaction_prepare_topic(unsigned region, unsigned topic);
void kafka_check_end(unsigned region);

#endif
