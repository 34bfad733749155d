// One broker loop's side of a cut: it watches the call record and answers it (records.h). It never
// pauses for longer than BACKUP_PAUSE_MAX_MS, whatever else happens.
//
// Loop: that of the access.
#ifndef GEMINGA_BROKER_BACKUP_MEMBER_H
#define GEMINGA_BROKER_BACKUP_MEMBER_H

#include "bookie/client/access.h"

struct backup_member;

// `broker` is the id under which the broker registers; `index` counts its `count` loops.
struct backup_member *backup_member_open(struct ledger_access *access, const char *broker,
                                         unsigned index, unsigned count);
// Called after the loop's last add, and before the access is closed. Defers `closed`.
void backup_member_close(struct backup_member *self, struct rt_task *closed);

#endif
