// Keys that sign tokens: random secrets and RSA key pairs. Blocks; callable from any thread.
#ifndef GEMINGA_RUNTIME_TLS_TLS_KEYS_H
#define GEMINGA_RUNTIME_TLS_TLS_KEYS_H

#include "runtime/bytes.h"

// Appends unpredictable bytes.
rt_err rt_key_random(size_t size, struct rt_buf *out);
// Appends a new RSA key with 2048 bits: the private key as PKCS #8, the public one as X.509
// SubjectPublicKeyInfo, both DER.
rt_err rt_key_pair_generate(struct rt_buf *private_key, struct rt_buf *public_key);
// Appends the HMAC of the message (is_secret), or its RSA signature with a private key as above.
// `hash_bits` is 256, 384 or 512. Fails with RT_EINVAL if the key is not valid.
rt_err rt_key_sign(struct rt_bytes key, bool is_secret, unsigned hash_bits, struct rt_bytes message,
                   struct rt_buf *signature);

#endif
