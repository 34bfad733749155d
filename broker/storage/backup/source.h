// Serves the archived ledgers of a restored cluster (bookie/client/archive.h). It reads pieces from
// the backup that BACKUP_RESTORED_PATH names, and caches the latest ones. The backup is opened only
// when an archived ledger is first used. A missing or damaged piece is logged, and its entries
// count as unavailable, never as lost.
//
// Loop: the one given.
#ifndef GEMINGA_BROKER_STORAGE_BACKUP_SOURCE_H
#define GEMINGA_BROKER_STORAGE_BACKUP_SOURCE_H

#include "broker/storage/backup/restored.h"
#include "meta/client/records.h"

void backup_source_open(struct rt_loop *loop, struct meta_records *records,
                        struct ledger_client *client);
void backup_source_set_login(struct ledger_client *client, struct backup_login login);
// Closes the source, which fails pending reads. Call it before the records and the client are
// closed.
void backup_source_close(struct ledger_client *client, struct rt_task *closed);
// Returns the reason for the last failed read, or "" if none has failed.
const char *backup_source_problem(const struct ledger_client *client);

#endif
