#include "runtime/digest/password_hash.h"

#include <crypt.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <string.h>

#include "runtime/mem.h"

// Copies the bytes into a zeroed text. Returns false if they do not fit or contain NUL.
static bool text_fill(char *text, size_t size, struct rt_bytes bytes) {
    if (!bytes.size) return true;
    if (bytes.size >= size || memchr(bytes.data, '\0', bytes.size)) return false;
    memcpy(text, bytes.data, bytes.size);
    return true;
}

bool rt_password_hash_matches(struct rt_bytes hash, struct rt_bytes password) {
    struct crypt_data *data = rt_alloc(sizeof(*data));
    char phrase[CRYPT_MAX_PASSPHRASE_SIZE] = {0}, setting[CRYPT_OUTPUT_SIZE] = {0};
    const char *made = NULL;
    memset(data, 0, sizeof(*data));
    if (text_fill(phrase, sizeof(phrase), password) && text_fill(setting, sizeof(setting), hash))
        made = crypt_rn(phrase, setting, data, sizeof(*data));
    bool matches = made && strlen(made) == hash.size && !CRYPTO_memcmp(made, setting, hash.size);
    OPENSSL_cleanse(phrase, sizeof(phrase));
    rt_free(data);
    return matches;
}

size_t rt_pbkdf2_of(const char *algorithm, struct rt_bytes password, struct rt_bytes salt,
                    uint32_t iterations, uint8_t key[RT_DIGEST_SIZE_MAX]) {
    EVP_MD *digest = EVP_MD_fetch(NULL, algorithm, NULL);
    int size = digest ? EVP_MD_get_size(digest) : 0;
    if (size <= 0 || !PKCS5_PBKDF2_HMAC((const char *)password.data, (int)password.size, salt.data,
                                        (int)salt.size, (int)iterations, digest, size, key))
        size = 0;
    EVP_MD_free(digest);
    ERR_clear_error();
    return (size_t)size;
}

bool rt_secret_equal(struct rt_bytes a, struct rt_bytes b) {
    return a.size == b.size && (!a.size || CRYPTO_memcmp(a.data, b.data, a.size) == 0);
}
