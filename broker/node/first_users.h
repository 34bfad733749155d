// Adds the users of geminga.firstUsersFile, once in the life of a cluster: a record marks that it
// has been done, so a restart undoes no later change. The file is not read when that record exists.
// It maps names to values of broker/auth/user.h, in which a password may also be a text in clear.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_NODE_FIRST_USERS_H
#define GEMINGA_BROKER_NODE_FIRST_USERS_H

#include "broker/auth/tables/edit.h"
#include "meta/client/records.h"

struct broker_first_users {
    const char *file;
    struct broker_tables *tables;  // started
    struct meta_records *records;
    // Called once, later. `why` explains an error.
    void (*done)(struct broker_first_users *users, rt_err err);
    struct rt_why why;

    struct meta_record_op op;  // private from here
    struct broker_table_edit edit;
    struct rt_arena arena;
    json_t *users;
    bool is_busy, is_canceled;
    bool has_kept;  // a user of the file exists with another value
};

// The caller has set the first four members.
void broker_first_users_begin(struct broker_first_users *users);
// Returns false if nothing is under way. Otherwise `done` is called soon.
bool broker_first_users_cancel(struct broker_first_users *users);

#endif
