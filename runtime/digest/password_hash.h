// Password hashes of crypt(3), by libcrypt, and PBKDF2, by OpenSSL. Pure, but slow on purpose: see
// the hash's cost.
#ifndef GEMINGA_RUNTIME_DIGEST_PASSWORD_HASH_H
#define GEMINGA_RUNTIME_DIGEST_PASSWORD_HASH_H

#include "runtime/digest/sha256.h"

// Whether the password, with the method and salt that `hash` begins with, gives that hash. An
// invalid hash matches no password, and a password that contains NUL matches no hash.
bool rt_password_hash_matches(struct rt_bytes hash, struct rt_bytes password);
// PBKDF2 (RFC 8018) with the HMAC of an algorithm of rt_digest_of. The key has the size of a
// digest, which is returned; 0: the algorithm is unknown.
size_t rt_pbkdf2_of(const char *algorithm, struct rt_bytes password, struct rt_bytes salt,
                    uint32_t iterations, uint8_t key[RT_DIGEST_SIZE_MAX]);
// Compares in a time that depends only on the sizes.
bool rt_secret_equal(struct rt_bytes a, struct rt_bytes b);

#endif
