// Authenticated encryption: AES-256 in GCM (NIST SP 800-38D), by OpenSSL.
#ifndef GEMINGA_RUNTIME_DIGEST_SEAL_H
#define GEMINGA_RUNTIME_DIGEST_SEAL_H

#include "runtime/bytes.h"

enum { RT_SEAL_KEY_SIZE = 32, RT_SEAL_NONCE_SIZE = 12, RT_SEAL_TAG_SIZE = 16 };

// A key must never seal two texts with the same nonce.
struct rt_seal {
    uint8_t key[RT_SEAL_KEY_SIZE], nonce[RT_SEAL_NONCE_SIZE];
};

// Appends the encrypted text, which is as long as `plain` (below 2 GiB), and the tag.
void rt_seal(const struct rt_seal *seal, struct rt_bytes plain, struct rt_buf *out);
// Appends the plain text. Fails with RT_ECORRUPT if key or nonce are wrong, or the bytes were
// changed.
rt_err rt_unseal(const struct rt_seal *seal, struct rt_bytes sealed, struct rt_buf *out);

#endif
