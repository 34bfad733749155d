#include "runtime/tls/tls_keys.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>

enum { RSA_BITS = 2048 };

rt_err rt_key_random(size_t size, struct rt_buf *out) {
    rt_buf_reserve(out, size);
    if (RAND_bytes(out->data + out->size, (int)size) != 1) return RT_EIO;
    out->size += size;
    return RT_OK;
}

// Appends what an encoder of OpenSSL writes; `size` is its result without a buffer.
static bool der_append(int size, int (*encode)(const EVP_PKEY *key, unsigned char **at),
                       const EVP_PKEY *key, struct rt_buf *out) {
    if (size <= 0) return false;
    rt_buf_reserve(out, (size_t)size);
    unsigned char *at = out->data + out->size;
    out->size += (size_t)encode(key, &at);
    return true;
}

static int private_encode(const EVP_PKEY *key, unsigned char **at) {
    PKCS8_PRIV_KEY_INFO *info = EVP_PKEY2PKCS8(key);
    int size = info ? i2d_PKCS8_PRIV_KEY_INFO(info, at) : -1;
    PKCS8_PRIV_KEY_INFO_free(info);
    return size;
}

static int public_encode(const EVP_PKEY *key, unsigned char **at) {
    return i2d_PUBKEY(key, at);
}

rt_err rt_key_pair_generate(struct rt_buf *private_key, struct rt_buf *public_key) {
    EVP_PKEY *key = EVP_RSA_gen(RSA_BITS);
    bool is_made = key && der_append(private_encode(key, NULL), private_encode, key, private_key) &&
                   der_append(public_encode(key, NULL), public_encode, key, public_key);
    EVP_PKEY_free(key);
    return is_made ? RT_OK : RT_EIO;
}

// SIGNATURES

static rt_err hmac_add(struct rt_bytes key, const EVP_MD *hash, struct rt_bytes message,
                       struct rt_buf *signature) {
    unsigned size = 0;
    rt_buf_reserve(signature, EVP_MAX_MD_SIZE);
    if (!HMAC(hash, key.data, (int)key.size, message.data, message.size,
              signature->data + signature->size, &size))
        return RT_EINVAL;
    signature->size += size;
    return RT_OK;
}

rt_err rt_key_sign(struct rt_bytes key, bool is_secret, unsigned hash_bits, struct rt_bytes message,
                   struct rt_buf *signature) {
    const EVP_MD *hash = hash_bits == 256   ? EVP_sha256()
                         : hash_bits == 384 ? EVP_sha384()
                                            : EVP_sha512();
    const unsigned char *at = key.data;
    if (is_secret) return hmac_add(key, hash, message, signature);
    EVP_PKEY *rsa = d2i_AutoPrivateKey(NULL, &at, (long)key.size);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    size_t size = 0;
    bool is_signed = rsa && EVP_PKEY_get_base_id(rsa) == EVP_PKEY_RSA &&
                     EVP_DigestSignInit(context, NULL, hash, NULL, rsa) == 1 &&
                     EVP_DigestSign(context, NULL, &size, message.data, message.size) == 1;
    if (is_signed) {
        rt_buf_reserve(signature, size);
        is_signed = EVP_DigestSign(context, signature->data + signature->size, &size, message.data,
                                   message.size) == 1;
        if (is_signed) signature->size += size;
    }
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(rsa);
    return is_signed ? RT_OK : RT_EINVAL;
}
