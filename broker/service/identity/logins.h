// Checks credentials for a protocol whose clients are very many. It keeps nothing for a client that
// has logged in, and needs no service. Passwords are hashed on another thread, one at a time, so a
// storm of logins does not stall the loop. The listener watches the expiry itself.
//
// Loop: that of the open.
#ifndef GEMINGA_BROKER_SERVICE_IDENTITY_LOGINS_H
#define GEMINGA_BROKER_SERVICE_IDENTITY_LOGINS_H

#include "broker/auth/tokens.h"
#include "broker/service/identity.h"

struct broker_logins;
struct broker_login_check;

// RT_EACCESS: the credentials prove no role. RT_EUNREACHABLE: the keys of the token's issuer cannot
// be had. RT_EBUSY: the password has waited 5 s for its turn. `why` is for the client. The
// arguments are borrowed, and the check has ended.
typedef void broker_login_checked_fn(void *owner, rt_err err,
                                     const struct broker_identity *identity, const char *why);

struct broker_logins *broker_logins_open(struct rt_loop *loop, const struct broker_auth *auth);
// All checks have ended or were abandoned.
void broker_logins_close(struct broker_logins *logins, struct rt_task *closed);

// Copies `method`, `data`, `user`, `password` and `certificate`; the rest of `login` does not
// count. `checked` is called once in a later turn.
struct broker_login_check *broker_login_check_start(struct broker_logins *logins,
                                                    const struct broker_login *login, void *owner,
                                                    broker_login_checked_fn *checked);
void broker_login_check_abandon(struct broker_login_check *check);  // `checked` is not called

#endif
