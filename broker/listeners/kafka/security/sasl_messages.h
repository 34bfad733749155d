// The first messages of clients in PLAIN (RFC 4616) and OAUTHBEARER (RFC 7628), and the namespace
// in a user's name. Results borrow from the message. Pure.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_SECURITY_SASL_MESSAGES_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_SECURITY_SASL_MESSAGES_H

#include "runtime/bytes.h"

struct kafka_sasl_claim {
    struct rt_bytes space;  // "tenant/namespace"; empty: the listener's
    struct rt_bytes user;   // empty: `secret` is a token
    struct rt_bytes secret;
    struct rt_bytes wanted_role;  // the role that the token must have; empty: any
};

// Returns the text in front of the first `separator`, and leaves what follows it in `text`.
struct rt_bytes kafka_sasl_cut(struct rt_bytes *text, char separator);
// Sets `space` and `user` from "user", "tenant/namespace" or "tenant/namespace/user".
void kafka_sasl_user_split(struct rt_bytes name, struct kafka_sasl_claim *claim);
// Both return false for a malformed message.
bool kafka_sasl_plain_parse(struct rt_bytes message, struct kafka_sasl_claim *claim);
bool kafka_sasl_bearer_parse(struct rt_bytes message, struct kafka_sasl_claim *claim);
// Removes `prefix` from `text`. Returns false if the text does not begin with it.
bool kafka_sasl_strip(struct rt_bytes *text, const char *prefix);

#endif
