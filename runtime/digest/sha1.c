// Uses OpenSSL's deprecated functions: they allocate nothing and cannot fail, whichever providers
// are configured.
#define OPENSSL_SUPPRESS_DEPRECATED

#include "runtime/digest/sha1.h"

#include <assert.h>
#include <openssl/sha.h>

static SHA_CTX *context_of(struct rt_sha1 *sha) {
    static_assert(sizeof(SHA_CTX) <= sizeof(*sha) && _Alignof(SHA_CTX) <= _Alignof(struct rt_sha1),
                  "OpenSSL's state fits");
    return (SHA_CTX *)(void *)sha;
}

void rt_sha1_start(struct rt_sha1 *sha) {
    SHA1_Init(context_of(sha));
}

void rt_sha1_add(struct rt_sha1 *sha, struct rt_bytes bytes) {
    SHA1_Update(context_of(sha), bytes.data, bytes.size);
}

void rt_sha1_finish(struct rt_sha1 *sha, uint8_t digest[RT_SHA1_SIZE]) {
    SHA1_Final(digest, context_of(sha));
}

void rt_sha1_of(struct rt_bytes bytes, uint8_t digest[RT_SHA1_SIZE]) {
    struct rt_sha1 sha;
    rt_sha1_start(&sha);
    rt_sha1_add(&sha, bytes);
    rt_sha1_finish(&sha, digest);
}
