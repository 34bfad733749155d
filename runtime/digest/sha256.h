// SHA-256 (FIPS 180-4), and HMAC (RFC 2104) and RSA signatures (PKCS #1) with it, by OpenSSL.
#ifndef GEMINGA_RUNTIME_DIGEST_SHA256_H
#define GEMINGA_RUNTIME_DIGEST_SHA256_H

#include "runtime/bytes.h"

enum { RT_SHA256_SIZE = 32, RT_DIGEST_SIZE_MAX = 64 };

void rt_sha256_of(struct rt_bytes bytes, uint8_t digest[RT_SHA256_SIZE]);
// Hashes with the algorithm of this name: SHA1, SHA-256, SHA-512, SHA3-256 ... Returns the size of
// the digest; 0: the algorithm is unknown.
size_t rt_digest_of(const char *algorithm, struct rt_bytes bytes,
                    uint8_t digest[RT_DIGEST_SIZE_MAX]);
// Like rt_digest_of, for HMAC.
size_t rt_hmac_of(const char *algorithm, struct rt_bytes key, struct rt_bytes bytes,
                  uint8_t digest[RT_DIGEST_SIZE_MAX]);
void rt_hmac_sha256_of(struct rt_bytes key, struct rt_bytes bytes, uint8_t digest[RT_SHA256_SIZE]);
// Appends the signature made with a private key in PEM. Fails with RT_EINVAL if it is not an RSA
// key.
rt_err rt_rsa_sha256_sign(struct rt_bytes key, struct rt_bytes bytes, struct rt_buf *out);

#endif
