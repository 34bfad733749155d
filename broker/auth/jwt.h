// The parts of a JSON web token (RFC 7519). Nothing here checks a signature. Pure; private to
// broker/auth.
#ifndef GEMINGA_BROKER_AUTH_JWT_H
#define GEMINGA_BROKER_AUTH_JWT_H

#include "broker/auth/tokens.h"
#include "runtime/json/json.h"

struct jwt {
    json_t *header;
    const char *algorithm;        // It is the member "alg" of the header.
    struct rt_bytes signed_part;  // It is borrowed from the token, as is the next member.
    struct rt_bytes claims_text;
    struct rt_buf signature;
};

// Fails with RT_EACCESS if the token is malformed or has no signature. The caller calls jwt_fini in
// any case.
rt_err jwt_parse(struct jwt *jwt, struct rt_bytes token, struct rt_why *why);
void jwt_fini(struct jwt *jwt);
// Returns a new reference, or NULL if the claims are no JSON.
json_t *jwt_claims_parse(const struct jwt *jwt);
// Returns 256, 384 or 512 for an algorithm such as "RS256", and 0 for any other name.
unsigned jwt_hash_bits(const char *algorithm);

// Returns the claim as seconds since 1970, or 0 if it is missing or not a positive number.
uint64_t jwt_seconds(const json_t *claims, const char *name);
// Returns why exp or nbf excludes this moment, or NULL.
const char *jwt_time_fault(const json_t *claims, uint64_t now_s, uint64_t leeway_s);
// Fills `identity` from verified claims; with `roles_claim` NULL it gets no list of roles. Returns
// NULL, or the reason for a failure.
const char *jwt_identity_read(const json_t *claims, const char *role_claim, const char *roles_claim,
                              struct rt_arena *arena, struct broker_identity *identity);

#endif
