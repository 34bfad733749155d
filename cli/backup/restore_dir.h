// Writes the data directory of a metadata server from a backup that has been fetched.
#ifndef GEMINGA_CLI_BACKUP_RESTORE_DIR_H
#define GEMINGA_CLI_BACKUP_RESTORE_DIR_H

#include "broker/storage/backup/restore.h"
#include "meta/server/move/import.h"

// `target` names the directory and the cluster's members. Blocks. After an error or a crash, no
// server starts from the directory until the call is repeated.
rt_err restore_dir_write_now(struct rt_machine *machine, struct backup_restore *restore,
                             struct meta_import_options target, struct rt_why *why);

#endif
