// Copies one topic with all its partitions from a backup into a running cluster, by the routes of
// broker/http/region/restored_topics.c. All calls block.
#ifndef GEMINGA_CLI_BACKUP_TOPIC_COPY_H
#define GEMINGA_CLI_BACKUP_TOPIC_COPY_H

#include "cli/admin/admin_session.h"
#include "cli/backup/opened_backup.h"

enum topic_copy_result { TOPIC_COPY_RESTORED, TOPIC_COPY_PRESENT, TOPIC_COPY_FAILED };

struct topic_copy {
    struct admin_session *session;
    struct opened_backup *backup;
    const char *source, *target;  // full names
    const json_t *policies;       // of the topic; may be NULL
    bool is_dry_run;
    bool lacks_namespace;  // only in a dry run, which then asks no broker
    // ----
    uint64_t entries, bytes;
    bool is_queue;
    bool is_unfinished;  // it has failed, and left the name claimed
    bool lacks_commits;  // it is restored, but a coordinator of its groups has not answered
    struct rt_why why;   // of a failure
};
enum topic_copy_result topic_copy_run(struct topic_copy *copy);

#endif
