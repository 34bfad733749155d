// The messages of clients in the SASL mechanisms that have one step; scram.h has SCRAM. Each reader
// fills its members of a login, which borrow from the message, and returns false if the message is
// malformed. Pure.
#ifndef GEMINGA_BROKER_SERVICE_IDENTITY_SASL_H
#define GEMINGA_BROKER_SERVICE_IDENTITY_SASL_H

#include "broker/service/identity/logins.h"

// RFC 4616. User and password may be empty. A client cannot act as another user.
bool broker_sasl_plain_read(struct rt_bytes message, struct broker_login *login);
// RFC 4422, appendix A. The login has its `certificate`, which also becomes `user`. The message is
// ignored, as in RabbitMQ, whose clients send placeholders.
bool broker_sasl_external_read(struct rt_bytes message, struct broker_login *login);
// RFC 7628. The authorization id becomes `wanted_role`, in `arena`.
bool broker_sasl_bearer_read(struct rt_bytes message, struct rt_arena *arena,
                             struct broker_login *login);
// Returns the value of a key in an RFC 7628 message, or empty bytes. `prefix` is "KEY=".
struct rt_bytes broker_sasl_bearer_value(struct rt_bytes message, const char *prefix);

// PARTS OF MESSAGES

// Replaces "=2C" and "=3D" in a name (RFC 5801, 4). Returns false if it has another "=".
bool broker_sasl_name_unescape(struct rt_bytes *name, struct rt_arena *arena);

#endif
