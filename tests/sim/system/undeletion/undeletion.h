// An operator deletes a topic by mistake, and brings it back.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_UNDELETION_UNDELETION_H
#define GEMINGA_TESTS_SIM_SYSTEM_UNDELETION_UNDELETION_H

#include "tests/sim/system/system.h"

void topic_undelete(const struct step *step);

#endif
