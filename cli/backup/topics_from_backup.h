// `geminga restore topics NAME… --from BACKUP --key-file FILE`. All calls block.
#ifndef GEMINGA_CLI_BACKUP_TOPICS_FROM_BACKUP_H
#define GEMINGA_CLI_BACKUP_TOPICS_FROM_BACKUP_H

#include "cli/admin/admin_session.h"

// The flags; "": not given.
struct backup_topics_options {
    const char *from, *key_file, *instance, *at, *as;
    const char *const *names;  // of topics and namespaces; NULL follows
    bool is_dry_run;
};
// Returns the exit status.
int restore_topics_from_backup(struct admin_session *session,
                               const struct backup_topics_options *options);

#endif
