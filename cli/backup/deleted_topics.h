// `geminga restore topics --deleted`: lists, restores and purges the deleted topics that the
// cluster still keeps.
#ifndef GEMINGA_CLI_BACKUP_DELETED_TOPICS_H
#define GEMINGA_CLI_BACKUP_DELETED_TOPICS_H

#include "cli/admin/admin_session.h"

struct deleted_request {
    const char *const *names;  // of topics and namespaces; none: lists all
    size_t name_count;
    const char *as, *id;  // "": not given
    bool purges, is_dry_run;
};

// Returns the exit status.
int deleted_topics_run(struct admin_session *session, const struct deleted_request *request);

#endif
