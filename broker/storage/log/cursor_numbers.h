// Gets and sets single named numbers that are stored with the position of a cursor.
#ifndef GEMINGA_BROKER_STORAGE_LOG_CURSOR_NUMBERS_H
#define GEMINGA_BROKER_STORAGE_LOG_CURSOR_NUMBERS_H

#include "broker/storage/log/cursor.h"

// Returns false, and leaves `value` alone, if the cursor has no such number.
bool managed_cursor_number(const struct managed_cursor *cursor, const char *name, int64_t *value);
// Sets one number, or removes it if `value` is NULL. The other numbers stay.
void managed_cursor_set_number(struct managed_cursor *cursor, const char *name,
                               const int64_t *value);
// Makes the next write store the whole state in the cursor's record, which then names no ledger.
// So the record and the ledger never disagree about the present numbers, even after a crash.
void managed_cursor_pin_numbers(struct managed_cursor *cursor);

#endif
