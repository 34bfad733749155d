// Java's key stores (JKS), the default format of Pulsar's and ZooKeeper's TLS settings.
//
// FILE (big-endian)  SIZE  FIELD
//                       4  magic feedfeed
//                       4  version, 1 or 2
//                       4  number of entries
//                       *  entries
//                      20  SHA-1 of the password, "Mighty Aphrodite" and all bytes before
// ENTRY                 4  1: private key, 2: certificate of a trusted authority
//                       *  alias (2 bytes length), 8 bytes time of creation
//    of a key           *  encrypted key (4 bytes length), 4 bytes number of certificates
//    CERTIFICATE        *  type (2 bytes length, since version 2), DER (4 bytes length)
// Passwords are hashed as UTF-16. The key is XORed with a chain of SHA-1 digests:
// digest[0] = salt, digest[n] = SHA-1(password, digest[n - 1]).
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/x509.h>
#include <string.h>

#include "runtime/bytes.h"
#include "runtime/digest/sha1.h"
#include "runtime/mem.h"
#include "runtime/tls/tls_private.h"
#include "runtime/utf8.h"

enum { PRIVATE_KEY = 1, TRUSTED_CERT = 2, ENTRIES_MAX = 10000 };
static const char key_protection[] = "1.3.6.1.4.1.42.2.17.1.1";

struct jks {
    struct rt_reader reader;
    struct rt_buf password;  // UTF-16
    uint32_t version;
    struct rt_tls_store *store;
};

static void password_append(struct rt_buf *to, const char *password) {
    struct rt_writer writer = rt_writer_into(to);
    struct rt_bytes left = rt_bytes_of(password);
    while (left.size > 0) {
        uint32_t code = left.data[0];  // of bytes that are not UTF-8
        size_t size = rt_utf8_decode(left, &code);
        if (code >= 0x10000) rt_write_be16(&writer, (uint16_t)(0xd7c0 + (code >> 10)));
        rt_write_be16(&writer, (uint16_t)(code >= 0x10000 ? 0xdc00 | (code & 0x3ff) : code));
        left = rt_bytes_skip(left, size ? size : 1);
    }
}

static void digest_compute(const struct jks *jks, struct rt_bytes first, struct rt_bytes second,
                           uint8_t digest[RT_SHA1_SIZE]) {
    struct rt_sha1 sha;
    rt_sha1_start(&sha);
    rt_sha1_add(&sha, rt_buf_bytes(&jks->password));
    rt_sha1_add(&sha, first);
    rt_sha1_add(&sha, second);
    rt_sha1_finish(&sha, digest);
}

// Returns NULL if the password is wrong or the key is damaged. `sealed` is salt, key and digest.
static EVP_PKEY *private_key_decrypt(const struct jks *jks, struct rt_bytes sealed) {
    if (sealed.size < 2 * RT_SHA1_SIZE) return NULL;
    uint8_t digest[RT_SHA1_SIZE];
    memcpy(digest, sealed.data, sizeof(digest));
    struct rt_bytes locked = RT_BYTES(sealed.data + RT_SHA1_SIZE, sealed.size - 2 * RT_SHA1_SIZE);
    uint8_t *plain = rt_alloc(locked.size + 1);
    for (size_t i = 0; i < locked.size; i++) {
        if (i % RT_SHA1_SIZE == 0)
            digest_compute(jks, RT_BYTES(digest, sizeof(digest)), (struct rt_bytes){0}, digest);
        plain[i] = locked.data[i] ^ digest[i % RT_SHA1_SIZE];
    }
    digest_compute(jks, RT_BYTES(plain, locked.size), (struct rt_bytes){0}, digest);
    const unsigned char *at = plain;
    bool sound = memcmp(digest, locked.data + locked.size, sizeof(digest)) == 0;
    EVP_PKEY *key = sound ? d2i_AutoPrivateKey(NULL, &at, (long)locked.size) : NULL;
    OPENSSL_cleanse(plain, locked.size);
    OPENSSL_cleanse(digest, sizeof(digest));
    rt_free(plain);
    return key;
}

static EVP_PKEY *key_read(struct jks *jks) {
    struct rt_bytes bytes = rt_read_bytes(&jks->reader, rt_read_be32(&jks->reader));
    const unsigned char *at = bytes.data;
    X509_SIG *sealed = d2i_X509_SIG(NULL, &at, (long)bytes.size);
    const X509_ALGOR *algorithm;
    const ASN1_OCTET_STRING *content;
    char name[sizeof(key_protection) + 1] = "";
    EVP_PKEY *key = NULL;
    if (!sealed) return NULL;
    X509_SIG_get0(sealed, &algorithm, &content);
    OBJ_obj2txt(name, sizeof(name), algorithm->algorithm, 1);
    if (strcmp(name, key_protection) == 0)
        key = private_key_decrypt(
            jks, RT_BYTES(ASN1_STRING_get0_data(content), (size_t)ASN1_STRING_length(content)));
    X509_SIG_free(sealed);
    return key;
}

static X509 *cert_read(struct jks *jks) {
    if (jks->version > 1) rt_read_bytes(&jks->reader, rt_read_be16(&jks->reader));
    struct rt_bytes bytes = rt_read_bytes(&jks->reader, rt_read_be32(&jks->reader));
    const unsigned char *at = bytes.data;
    X509 *cert = d2i_X509(NULL, &at, (long)bytes.size);
    if (!cert) rt_reader_fail(&jks->reader);
    return cert;
}

// Like Java, trusts the certificate of a key, but not those of its issuers.
static void chain_read(struct jks *jks, bool is_first_key) {
    uint32_t count = rt_read_be32(&jks->reader);
    for (uint32_t i = 0; i < count && !rt_reader_failed(&jks->reader); i++) {
        X509 *cert = cert_read(jks);
        if (!cert) return;
        if (i == 0)
            rt_tls_cert_add(jks->store, cert);
        else if (is_first_key)
            rt_tls_cert_push(&jks->store->issuers, cert);
        else
            X509_free(cert);
    }
}

// The first key's certificate becomes store->cert, even if a trusted certificate came earlier in
// the file.
static rt_err key_entry_read(struct jks *jks, const char *path, struct rt_why *why) {
    X509 *earlier = jks->store->cert;
    EVP_PKEY *key = key_read(jks);
    if (!key && !rt_reader_failed(&jks->reader))
        return rt_why_set(why, RT_ETLS, "%s: the private key cannot be read%s", path,
                          jks->password.size ? " with the password given" : " without a password");
    bool is_first = !jks->store->key;
    if (is_first) jks->store->key = key;
    if (is_first) jks->store->cert = NULL;
    if (!is_first) EVP_PKEY_free(key);
    chain_read(jks, is_first);
    if (is_first && earlier) rt_tls_cert_add(jks->store, earlier);
    return RT_OK;
}

static void trusted_entry_read(struct jks *jks) {
    X509 *cert = cert_read(jks);
    if (cert) rt_tls_cert_add(jks->store, cert);
}

static rt_err entries_read(struct jks *jks, const char *path, struct rt_why *why) {
    struct rt_reader *reader = &jks->reader;
    uint32_t count = rt_read_be32(reader);
    rt_err err = RT_OK;
    if (count > ENTRIES_MAX) rt_reader_fail(reader);
    while (!err && count-- > 0 && !rt_reader_failed(reader)) {
        uint32_t kind = rt_read_be32(reader);
        rt_read_bytes(reader, rt_read_be16(reader));
        rt_read_be64(reader);
        if (kind == PRIVATE_KEY)
            err = key_entry_read(jks, path, why);
        else if (kind == TRUSTED_CERT)
            trusted_entry_read(jks);
        else
            rt_reader_fail(reader);
    }
    return err;
}

rt_err rt_tls_jks_read(struct rt_bytes content, const char *path, const char *password,
                       struct rt_tls_store *store, struct rt_why *why) {
    struct jks jks = {.reader = rt_reader_over(content), .store = store};
    uint8_t digest[RT_SHA1_SIZE];
    rt_err err = RT_OK;
    if (password) password_append(&jks.password, password);
    rt_read_be32(&jks.reader);
    jks.version = rt_read_be32(&jks.reader);
    if (content.size > sizeof(digest)) {
        struct rt_bytes signed_part = RT_BYTES(content.data, content.size - sizeof(digest));
        digest_compute(&jks, RT_BYTES_LITERAL("Mighty Aphrodite"), signed_part, digest);
        // Like Java, reads certificates without a password, and then does not check the digest.
        if (password && memcmp(digest, signed_part.data + signed_part.size, sizeof(digest)) != 0)
            err =
                rt_why_set(why, RT_ETLS, "%s: the password is wrong, or the file is damaged", path);
    }
    if (!err) err = entries_read(&jks, path, why);
    if (!err && (rt_reader_failed(&jks.reader) || !store->cert))
        err = rt_why_set(why, RT_ETLS, "%s: the JKS store is damaged or empty", path);
    ERR_clear_error();
    if (jks.password.data) OPENSSL_cleanse(jks.password.data, jks.password.size);
    rt_buf_fini(&jks.password);
    return err;
}
