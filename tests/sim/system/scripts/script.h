// A script is a test that runs in the model's regions, and ends the
// run without the model's rules.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_SCRIPTS_SCRIPT_H
#define GEMINGA_TESTS_SIM_SYSTEM_SCRIPTS_SCRIPT_H

#include "tests/sim/system/oracle.h"

#define CHECK(condition) \
    ((condition) ? (void)0 : rule_broken("the script", "%s; %.400s", #condition, rest_text()))

enum { RECOVERY_S = 30 };

void script_check(void (*chosen)(void), uint64_t features);
// Expects that the printed plan breaks no rule.
void text_judge(char *text);
void plan_read(struct plan *plan, FILE *text);  // plan_text.c

// OPERATORS

void halt(unsigned region, enum disk_job job);
void start(unsigned region);
void adopt(unsigned region);
void snapshot_take(unsigned region);
void backup_start(unsigned region);  // as a copy

#endif
