// Users and passwords in the format of htpasswd. Each line is NAME:$apr1$SALT$SUM (htpasswd -m), or
// NAME:SUM with a hash of crypt(3): bcrypt (htpasswd -B) or DES (htpasswd -d).
//
// Pure, except for opening, which reads a file. A check takes from some tenths of a millisecond to
// a quarter of a second, so that passwords cannot be guessed quickly.
#ifndef GEMINGA_BROKER_AUTH_PASSWORDS_H
#define GEMINGA_BROKER_AUTH_PASSWORDS_H

#include "broker/auth/tokens.h"

struct broker_passwords {
    struct broker_password_user *users;  // a hash table by name
    struct rt_arena arena;
};

// `given` has the same forms as a key (broker_key_read). RT_EINVAL: a line is invalid, or its
// password is hashed in another way.
RT_CHECK
rt_err broker_passwords_open(struct broker_passwords *passwords, struct rt_machine *machine,
                             const char *given, struct rt_why *why);
// The same for the content of a file. The users in front of an invalid line are known afterwards.
RT_CHECK
rt_err broker_passwords_parse(struct broker_passwords *passwords, struct rt_bytes lines,
                              struct rt_why *why);
void broker_passwords_close(struct broker_passwords *passwords);

// Returns false if the check below fails without hashing.
bool broker_password_may_match(const struct broker_passwords *passwords,
                               struct rt_bytes credentials);
// credentials: NAME:PASSWORD; the name is the role. RT_EACCESS: name or password is wrong.
RT_CHECK
rt_err broker_password_check(const struct broker_passwords *passwords, struct rt_bytes credentials,
                             struct rt_arena *arena, struct broker_identity *identity,
                             struct rt_why *why);
struct broker_auth;
bool broker_auth_may_know_password(const struct broker_auth *auth, struct rt_bytes credentials);

#endif
