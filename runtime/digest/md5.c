// Uses OpenSSL's deprecated functions: they allocate nothing and cannot fail, whichever providers
// are configured.
#define OPENSSL_SUPPRESS_DEPRECATED

#include "runtime/digest/md5.h"

#include <openssl/md5.h>

void rt_md5_of(struct rt_bytes bytes, uint8_t digest[RT_MD5_SIZE]) {
    MD5(bytes.data, bytes.size, digest);
}
