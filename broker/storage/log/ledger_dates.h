// The time at which a ledger of a topic was created, as a property of the ledger in the topic's
// record. A cluster that is restored from a backup or installed anew uses ledger ids again, but at
// a later time. So id and date together name a ledger towards other clusters.
//
// Another property has the range of the publish times in an offloaded ledger, for searches.
//
// Loop: the managed ledger's.
#ifndef GEMINGA_BROKER_STORAGE_LOG_LEDGER_DATES_H
#define GEMINGA_BROKER_STORAGE_LOG_LEDGER_DATES_H

#include "broker/storage/log/managed.h"

struct managed_cursor;

// Gives a date to the ledgers that are created from now on. Other topics omit dates, to keep their
// records small.
void managed_ledger_date_new_ledgers(struct managed_ledger *ledger);
// Returns a ledger's date in wall-clock milliseconds, or 0 if the topic has no such ledger or it
// has no date.
uint64_t managed_ledger_date_of(const struct managed_ledger *ledger, int64_t id);
uint64_t managed_ledger_date(const struct proto_ml_ledger *item);  // the same for its record; pure

// Notes the earliest and the latest publish time of a closed ledger in its row. Pure.
void managed_ledger_times_record(struct rt_arena *arena, struct proto_ml_ledger *item,
                                 uint64_t earliest_ms, uint64_t latest_ms);
// Reads the publish times that managed_ledger_times_record has stored. Returns false if the row
// lacks them. Pure.
bool managed_ledger_times(const struct proto_ml_ledger *item, uint64_t *earliest_ms,
                          uint64_t *latest_ms);

int64_t managed_cursor_made_ms(const struct managed_cursor *cursor);  // its record, likewise
// Returns the first ledger that was certainly created after the record of the cursor, or -1.
int64_t managed_ledger_first_after(const struct managed_cursor *cursor);

// INTERNAL: gives the last ledger of the draft, which is new, its date.
void managed_draft_date_last(struct managed_draft *draft);

#endif
