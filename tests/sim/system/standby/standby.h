// The model with a standby namespace: operators switch it and promote regions, also during faults.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_STANDBY_STANDBY_H
#define GEMINGA_TESTS_SIM_SYSTEM_STANDBY_STANDBY_H

#include "tests/sim/system/oracle.h"

// acts.c
void standby_plan_draw(struct plan *plan, uint64_t seed);
const struct act *standby_act_find(const char *name);  // also those of act_find
void standby_prepare(void);
unsigned standby_active(void);  // as far as the operators know
// After the faults: the regions have to agree, and a switch has to succeed.
void standby_settle(void);
void standby_end(void);                    // checks the rules, and turns the mode off
bool standby_was_calm(uint64_t since_ns);  // in both regions, and between them

// devices.c: in each third seed. The other functions do nothing in the rest.
bool standby_has_devices(void);
void devices_prepare(void);
void devices_act(const struct step *step);
void devices_note_promotion(void);
void devices_settle(void);  // after standby_settle's switch

// rules.c
void standby_note_messages(void);          // after an act that may have queued some
void standby_note_attempt(unsigned to);    // the region may become active from now on
void standby_note_switch(unsigned to);     // it has, and the other one has no producers
void standby_note_promotion(unsigned to);  // before the request
void standby_note_promoted(unsigned to);   // all its brokers know it
bool standby_offsets_are_equal(const struct message *message);
void standby_rules_check(void);

// unsent.c: reads TOPIC-unsent of each topic in both regions.
void unsent_readers_start(void);
void unsent_readers_stop(void);
bool unsent_has(unsigned region, const struct message *message);

#endif
