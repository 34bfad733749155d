// Applications with half messages. Each message has a row in a database that never fails. The
// oracle takes the row for a transaction, so the message must arrive if and only if its row is
// committed.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_HALVES_H
#define GEMINGA_TESTS_SIM_SYSTEM_HALVES_H

// These start the process unless it runs, and return at once.
void halves_prepare(unsigned region, unsigned topic, unsigned number);
void halves_answer_checks(unsigned region, unsigned topic);

void halves_stop(unsigned region, unsigned topic);
void halves_unload(unsigned region, unsigned topic);
// Waits until brokers have confirmed a verdict for each committed row.
void halves_settle(void);

#endif
