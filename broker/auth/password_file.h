// Provides the users of basicAuthConf to all loops. The file is checked by its path every second,
// so it may be replaced in any way. It is read again if it may have changed. New content takes
// effect when two reads in a row agree.
//
// Loop: the first, except for broker_password_file_users and broker_password_file_watch.
#ifndef GEMINGA_BROKER_AUTH_PASSWORD_FILE_H
#define GEMINGA_BROKER_AUTH_PASSWORD_FILE_H

#include "broker/auth/passwords.h"
#include "runtime/loop.h"

struct broker_password_file;

// Blocks. `given` is borrowed, in any form that broker_key_read accepts; "" means no users.
rt_err broker_password_file_open(struct rt_machine *machine, const char *given,
                                 struct broker_password_file **file, struct rt_why *why);
void broker_password_file_start(struct broker_password_file *file);
// Returns a task that ends the reading, and then defers `stopped`.
struct rt_task *broker_password_file_stop_task(struct broker_password_file *file,
                                               struct rt_task *stopped);
void broker_password_file_close(struct broker_password_file *file);  // may be NULL

// The users are valid until the caller returns to its loop, and may be NULL.
const struct broker_passwords *broker_password_file_users(const struct broker_password_file *file);

struct broker_password_watch {
    void (*changed)(struct broker_password_watch *watch);
};
// Sets the one watch of the calling loop, which is told of each change of the users. NULL ends it.
void broker_password_file_watch(const struct broker_password_file *file,
                                struct broker_password_watch *watch);

#endif
