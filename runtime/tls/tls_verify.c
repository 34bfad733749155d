#include "runtime/tls/tls_verify.h"

#include <assert.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

#include "runtime/mem.h"
#include "runtime/tls/tls_keys.h"

struct rt_public_key {
    EVP_PKEY *key;
};

struct rt_public_key *rt_public_key_parse(struct rt_bytes pem) {
    BIO *memory = BIO_new_mem_buf(pem.data, (int)pem.size);
    char no_password[] = "";  // or OpenSSL would ask at the terminal
    EVP_PKEY *parsed = memory ? PEM_read_bio_PUBKEY(memory, NULL, NULL, no_password) : NULL;
    int kind = parsed ? EVP_PKEY_get_base_id(parsed) : EVP_PKEY_NONE;
    BIO_free(memory);
    ERR_clear_error();
    if (kind != EVP_PKEY_RSA && kind != EVP_PKEY_RSA_PSS && kind != EVP_PKEY_EC) {
        EVP_PKEY_free(parsed);
        return NULL;
    }
    struct rt_public_key *key = RT_NEW(struct rt_public_key);
    key->key = parsed;
    return key;
}

void rt_public_key_free(struct rt_public_key *key) {
    if (key) EVP_PKEY_free(key->key);
    rt_free(key);
}

static bool digest_verify(EVP_PKEY *key, bool is_pss, unsigned hash_bits, struct rt_bytes message,
                          struct rt_bytes signature) {
    const char *hash = hash_bits == 256 ? "SHA256" : hash_bits == 384 ? "SHA384" : "SHA512";
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    EVP_PKEY_CTX *options = NULL;
    bool is_ready =
        context && EVP_DigestVerifyInit_ex(context, &options, hash, NULL, NULL, key, NULL) == 1;
    if (is_ready && is_pss) {
        is_ready = EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) == 1 &&
                   EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) == 1;
    }
    bool is_valid = is_ready && EVP_DigestVerify(context, signature.data, signature.size,
                                                 message.data, message.size) == 1;
    EVP_MD_CTX_free(context);
    return is_valid;
}

// A token's signature is r and s side by side, each of the curve's size; OpenSSL needs DER.
static bool ecdsa_verify(EVP_PKEY *key, unsigned hash_bits, struct rt_bytes message,
                         struct rt_bytes signature) {
    int bits = EVP_PKEY_get_bits(key), half = (bits + 7) / 8;
    if (bits != (hash_bits == 512 ? 521 : (int)hash_bits) || signature.size != 2 * (size_t)half)
        return false;
    ECDSA_SIG *pair = ECDSA_SIG_new();
    BIGNUM *r = BN_bin2bn(signature.data, half, NULL);
    BIGNUM *s = BN_bin2bn(signature.data + half, half, NULL);
    if (!pair || !ECDSA_SIG_set0(pair, r, s)) rt_panic("out of memory for a signature");
    unsigned char *der = NULL;
    int size = i2d_ECDSA_SIG(pair, &der);
    bool is_valid =
        size > 0 && digest_verify(key, false, hash_bits, message, RT_BYTES(der, (size_t)size));
    OPENSSL_free(der);
    ECDSA_SIG_free(pair);
    return is_valid;
}

bool rt_public_key_verify(const struct rt_public_key *key, enum rt_signature_scheme scheme,
                          unsigned hash_bits, struct rt_bytes message, struct rt_bytes signature) {
    assert(hash_bits == 256 || hash_bits == 384 || hash_bits == 512);
    int kind = EVP_PKEY_get_base_id(key->key);
    bool is_valid = false;
    if (scheme == RT_SIGNATURE_ECDSA) {
        is_valid = kind == EVP_PKEY_EC && ecdsa_verify(key->key, hash_bits, message, signature);
    } else if (kind == EVP_PKEY_RSA || (kind == EVP_PKEY_RSA_PSS && scheme != RT_SIGNATURE_RSA)) {
        is_valid =
            digest_verify(key->key, scheme == RT_SIGNATURE_RSA_PSS, hash_bits, message, signature);
    }
    ERR_clear_error();  // or TLS on this thread would take the errors for its own
    return is_valid;
}

bool rt_secret_key_verify(struct rt_bytes key, unsigned hash_bits, struct rt_bytes message,
                          struct rt_bytes signature) {
    struct rt_buf expected = {0};
    bool is_valid = key.size > 0 && !rt_key_sign(key, true, hash_bits, message, &expected) &&
                    expected.size == signature.size &&
                    CRYPTO_memcmp(expected.data, signature.data, signature.size) == 0;
    rt_buf_fini(&expected);
    return is_valid;
}
