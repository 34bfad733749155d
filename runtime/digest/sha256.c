#include "runtime/digest/sha256.h"

#include <assert.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/sha.h>

void rt_sha256_of(struct rt_bytes bytes, uint8_t digest[RT_SHA256_SIZE]) {
    SHA256(bytes.data, bytes.size, digest);
}

size_t rt_digest_of(const char *algorithm, struct rt_bytes bytes,
                    uint8_t digest[RT_DIGEST_SIZE_MAX]) {
    size_t size = 0;
    static_assert(RT_DIGEST_SIZE_MAX == EVP_MAX_MD_SIZE, "every digest has room");
    if (!EVP_Q_digest(NULL, algorithm, NULL, bytes.data, bytes.size, digest, &size)) size = 0;
    ERR_clear_error();
    return size;
}

size_t rt_hmac_of(const char *algorithm, struct rt_bytes key, struct rt_bytes bytes,
                  uint8_t digest[RT_DIGEST_SIZE_MAX]) {
    size_t size = 0;
    if (!EVP_Q_mac(NULL, "HMAC", NULL, algorithm, NULL, key.data, key.size, bytes.data, bytes.size,
                   digest, RT_DIGEST_SIZE_MAX, &size))
        size = 0;
    ERR_clear_error();
    return size;
}

void rt_hmac_sha256_of(struct rt_bytes key, struct rt_bytes bytes, uint8_t digest[RT_SHA256_SIZE]) {
    static const uint8_t nothing;  // without a key OpenSSL would continue an earlier digest
    const uint8_t *key_data = key.size ? key.data : &nothing;
    if (!HMAC(EVP_sha256(), key_data, (int)key.size, bytes.data, bytes.size, digest, NULL))
        rt_panic("OpenSSL computes no HMAC-SHA-256");
}

static bool sign(EVP_MD_CTX *context, EVP_PKEY *key, struct rt_bytes bytes, struct rt_buf *out) {
    size_t size = 0;
    if (EVP_DigestSignInit(context, NULL, EVP_sha256(), NULL, key) != 1 ||
        EVP_DigestSign(context, NULL, &size, bytes.data, bytes.size) != 1)
        return false;
    rt_buf_reserve(out, size);
    if (EVP_DigestSign(context, out->data + out->size, &size, bytes.data, bytes.size) != 1)
        return false;
    out->size += size;
    return true;
}

rt_err rt_rsa_sha256_sign(struct rt_bytes key, struct rt_bytes bytes, struct rt_buf *out) {
    BIO *memory = BIO_new_mem_buf(key.data, (int)key.size);
    char no_password[] = "";  // or OpenSSL would ask at the terminal
    EVP_PKEY *parsed = memory ? PEM_read_bio_PrivateKey(memory, NULL, NULL, no_password) : NULL;
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool is_signed = parsed && context && EVP_PKEY_get_base_id(parsed) == EVP_PKEY_RSA &&
                     sign(context, parsed, bytes, out);
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(parsed);
    BIO_free(memory);
    return is_signed ? RT_OK : RT_EINVAL;
}
