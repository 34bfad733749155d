// Two devices with lasting sessions that keep running across restores, and their rules.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_MQTT_SURVIVORS_H
#define GEMINGA_TESTS_SIM_SYSTEM_MQTT_SURVIVORS_H

#include "tests/sim/system/plan.h"

void survivors_publish(const struct step *step);
void survivors_hold_acks(const struct step *step);
void survivors_leave(const struct step *step);
void survivors_back_up(const struct step *step);
void survivors_restore(const struct step *step);  // or makes a backup, if there is none
void survivors_cut(uint64_t time_ns);             // the region goes back to a cut of this time
void survivors_end(const struct step *step);      // ends the run, once all that is owed has come

#endif
