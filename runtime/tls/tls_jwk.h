// Public keys from the numbers of a JSON web key (RFC 7518, 6). The numbers are big-endian.
// Callable from any thread.
#ifndef GEMINGA_RUNTIME_TLS_TLS_JWK_H
#define GEMINGA_RUNTIME_TLS_TLS_JWK_H

#include "runtime/tls/tls_verify.h"

// Returns NULL if the modulus has less than 2048 or more than 8192 bits, or the exponent is not
// valid.
struct rt_public_key *rt_public_key_of_rsa(struct rt_bytes modulus, struct rt_bytes exponent);
// Returns NULL if the curve is none of P-256, P-384 and P-521, or the point is not on it.
struct rt_public_key *rt_public_key_of_point(const char *curve, struct rt_bytes x,
                                             struct rt_bytes y);

#endif
