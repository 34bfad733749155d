// Checks the signatures of tokens, in the forms of RFC 7518. Callable from any thread.
#ifndef GEMINGA_RUNTIME_TLS_TLS_VERIFY_H
#define GEMINGA_RUNTIME_TLS_TLS_VERIFY_H

#include "runtime/bytes.h"

struct rt_public_key;

// Returns NULL if the text has no public key of RSA or of an elliptic curve in PEM.
struct rt_public_key *rt_public_key_parse(struct rt_bytes pem);
void rt_public_key_free(struct rt_public_key *key);  // NULL is allowed

enum rt_signature_scheme { RT_SIGNATURE_RSA, RT_SIGNATURE_RSA_PSS, RT_SIGNATURE_ECDSA };

// `hash_bits` is 256, 384 or 512. False also if scheme and hash do not fit the key.
bool rt_public_key_verify(const struct rt_public_key *key, enum rt_signature_scheme scheme,
                          unsigned hash_bits, struct rt_bytes message, struct rt_bytes signature);
// The time taken does not depend on where the signature is wrong.
bool rt_secret_key_verify(struct rt_bytes key, unsigned hash_bits, struct rt_bytes message,
                          struct rt_bytes signature);

#endif
