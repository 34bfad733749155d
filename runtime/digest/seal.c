#include "runtime/digest/seal.h"

#include <assert.h>
#include <limits.h>
#include <openssl/err.h>
#include <openssl/evp.h>

// Writes as many bytes as `in` has to `out`. Encrypting sets the tag; decrypting checks it.
static bool cipher_run(const struct rt_seal *seal, bool encrypts, struct rt_bytes in, uint8_t *out,
                       uint8_t tag[RT_SEAL_TAG_SIZE]) {
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    int size = 0;
    bool is_done =
        context &&
        EVP_CipherInit_ex(context, EVP_aes_256_gcm(), NULL, seal->key, seal->nonce, encrypts) &&
        (!in.size || EVP_CipherUpdate(context, out, &size, in.data, (int)in.size)) &&
        (encrypts || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, RT_SEAL_TAG_SIZE, tag)) &&
        EVP_CipherFinal_ex(context, out + size, &size) &&
        (!encrypts || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, RT_SEAL_TAG_SIZE, tag));
    EVP_CIPHER_CTX_free(context);
    ERR_clear_error();
    return is_done;
}

void rt_seal(const struct rt_seal *seal, struct rt_bytes plain, struct rt_buf *out) {
    assert(plain.size <= INT_MAX);
    rt_buf_reserve(out, plain.size + RT_SEAL_TAG_SIZE);
    uint8_t *at = out->data + out->size;
    if (!cipher_run(seal, true, plain, at, at + plain.size))
        rt_panic("OpenSSL does not encrypt with AES-256-GCM");
    out->size += plain.size + RT_SEAL_TAG_SIZE;
}

rt_err rt_unseal(const struct rt_seal *seal, struct rt_bytes sealed, struct rt_buf *out) {
    uint8_t tag[RT_SEAL_TAG_SIZE];
    if (sealed.size < sizeof(tag) || sealed.size > INT_MAX) return RT_ECORRUPT;
    size_t size = sealed.size - sizeof(tag);
    memcpy(tag, sealed.data + size, sizeof(tag));
    rt_buf_reserve(out, sealed.size);
    if (!cipher_run(seal, false, RT_BYTES(sealed.data, size), out->data + out->size, tag))
        return RT_ECORRUPT;
    out->size += size;
    return RT_OK;
}
