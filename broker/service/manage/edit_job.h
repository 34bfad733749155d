// The job of table_edits.h, as table_edits.c and user_removal.c share it. Private to
// broker/service/manage.
#ifndef GEMINGA_BROKER_SERVICE_MANAGE_EDIT_JOB_H
#define GEMINGA_BROKER_SERVICE_MANAGE_EDIT_JOB_H

#include "broker/auth/tables/edit.h"
#include "broker/service/manage/job.h"

struct edit_job {
    struct manage_job job;
    struct broker_table_edit edit;
    struct broker_table_item *items;  // for each edit of the request
    size_t count;
    json_t **passwords;  // for each edit, the hashes of its password in clear
    size_t *next_edits;  // for each edit of rules, the next of its principal, or `count`

    // The removal of users.
    const char **removed;  // their names
    size_t removal_count;
    const char **spaces;  // with rules, later with owners; not yet visited
    size_t space_count;
    struct removal_place *places;  // the tenants and namespaces that are not yet done
    struct rt_timer closing;
    manage_fn *closed;
    unsigned waited_ms;
    int64_t removal_ms;  // of a removal that another cluster has made; otherwise 0
    bool awaits_keeper;  // a shared right of the present place is not settled yet
    unsigned keeper_waits;
};

static inline struct edit_job *edit_job_of(struct manage_job *job) {
    return rt_container_of(job, struct edit_job, job);
}

static inline struct edit_job *edit_job_of_edit(struct broker_table_edit *edit) {
    return rt_container_of(edit, struct edit_job, edit);
}

// table_edits.c

// Starts the edit. If it has no items, those of the request are used.
void edit_job_start(struct edit_job *self, struct broker_table_edit edit);
bool edit_job_refuse(struct edit_job *self, rt_err err);  // Returns false if there is no error.
void edit_job_end(struct broker_table_edit *edit, rt_err err);  // the `done` of the last edit
void edit_drop_if_empty(json_t **value);

// user_removal.c

bool edit_job_is_marked(const struct edit_job *self, struct rt_bytes user);
// Removes the rights and then the entries of the users in `removed`, which are marked, and ends the
// job.
void edit_job_remove_users(struct edit_job *self);

#endif
