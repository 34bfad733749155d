// Applications in all regions write and delete the same few keys of a compacted topic. In the end
// all regions have the same table, with the newest value of each key.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_LAST_VALUES_H
#define GEMINGA_TESTS_SIM_SYSTEM_LAST_VALUES_H

#include "tests/sim/system/system.h"

#define LAST_VALUES_PATH "/admin/v2/persistent/" SPACE "/prices"
enum { LAST_VALUE_KEYS = 4, LAST_VALUE_DELETES = 900 };

void last_values_prepare(unsigned region);
// `number` chooses the key. From LAST_VALUE_DELETES on, and in each fourth hundred, it is deleted.
void last_value_write(const struct step *step);
void last_values_compact(const struct step *step);
void last_values_back_up(unsigned region);
void last_values_restore(unsigned region);
void last_values_erase(unsigned region);
void last_values_settle(void);  // waits for the receipts, and ends the writers
void last_values_check_end(unsigned region);

#endif
