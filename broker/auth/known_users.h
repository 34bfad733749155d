// The users that log in by password: those in the file basicAuthConf and those in the cluster's
// table. The file takes precedence: a name in it is checked only against its line. SCRAM is the
// exception, since few lines have a hash that SCRAM can use.
//
// Loop: any of the machine's. A watch stays on the loop that started it.
#ifndef GEMINGA_BROKER_AUTH_KNOWN_USERS_H
#define GEMINGA_BROKER_AUTH_KNOWN_USERS_H

#include "broker/auth/hashes.h"
#include "runtime/arena.h"

struct broker_known_users;
struct broker_password_file;
struct broker_tables;
struct broker_user_watch;

// The file and the tables are borrowed.
struct broker_known_users *broker_known_users_new(unsigned loop_count,
                                                  const struct broker_password_file *file,
                                                  struct broker_tables *tables);
void broker_known_users_free(struct broker_known_users *users);  // No watch is left.

struct broker_known_password {
    bool has_user;
    struct rt_bytes hash;  // in the caller's arena; empty: no password of this user can be right
    uint64_t id;
};
// Looks up a user's password. `scram` is NULL for a password that is sent in cleartext. An unknown
// name is not an error. Fails with RT_EUNREACHABLE if the table cannot be read.
rt_err broker_known_password_find(const struct broker_known_users *users, struct rt_bytes name,
                                  const struct broker_scram_kind *scram, struct rt_arena *arena,
                                  struct broker_known_password *password);
// Whether the user is gone or has another password. False if that is not known.
bool broker_known_password_is_outdated(const struct broker_known_users *users, struct rt_bytes name,
                                       uint64_t id);
// Returns whether this password comes from the password file, which is local to each process.
bool broker_known_password_is_in_file(const struct broker_known_users *users, struct rt_bytes name,
                                      uint64_t id);
bool broker_known_user_is_in_file(const struct broker_known_users *users, struct rt_bytes name);
// Makes the salt that SCRAM shows for a name without a hash. It is the same on all brokers, and no
// client can tell it from a real one. Fails with RT_EUNREACHABLE if the cluster's secret is not
// known yet.
rt_err broker_known_users_decoy_salt(const struct broker_known_users *users, struct rt_bytes name,
                                     const struct broker_scram_kind *scram,
                                     uint8_t salt[BROKER_SCRAM_SALT_SIZE]);

// WATCHES of the users of open connections

// Starts a watch. `lost` is called once, in a later turn, when the password is outdated or the user
// stops being a superuser; it must not start or end a watch. `password_id` is 0 if no password was
// used. `name` is copied.
struct broker_user_watch *broker_user_watch_start(struct broker_known_users *users,
                                                  const char *name, uint64_t password_id,
                                                  void (*lost)(void *owner), void *owner);
// Called when the client has logged in again with a current password.
void broker_user_watch_renew(struct broker_user_watch *watch, uint64_t password_id);
// Returns whether the client logged in with a password and its user now has none. `lost` is then
// called later. `watch` may be NULL.
bool broker_user_watch_has_lost_password(const struct broker_user_watch *watch);
void broker_user_watch_end(struct broker_user_watch *watch);  // also after `lost`; may be NULL

#endif
