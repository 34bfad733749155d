// Files of certificates and keys: PEM, PKCS#12 as Java's keytool and OpenSSL write it, or JKS.
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <stdio.h>
#include <string.h>

#include "runtime/bytes.h"
#include "runtime/mem.h"
#include "runtime/text_file.h"
#include "runtime/tls/tls_private.h"

enum { FILE_SIZE_MAX = 4 << 20, DER_SEQUENCE = 0x30 };

static const uint8_t jks_magic[] = {0xfe, 0xed, 0xfe, 0xed};
static const uint8_t jceks_magic[] = {0xce, 0xce, 0xce, 0xce};

static rt_err file_read(const char *path, struct rt_buf *content, struct rt_why *why) {
    FILE *file = fopen(path, "rbe");
    if (!file) return rt_why_set(why, RT_ETLS, "cannot open %s: %m", path);
    uint8_t part[4096];
    size_t size;
    while ((size = fread(part, 1, sizeof(part), file)) > 0 && content->size <= FILE_SIZE_MAX)
        rt_buf_append(content, RT_BYTES(part, size));
    bool failed = ferror(file) || content->size > FILE_SIZE_MAX;
    fclose(file);
    OPENSSL_cleanse(part, sizeof(part));
    if (failed) return rt_why_set(why, RT_ETLS, "cannot read %s", path);
    if (rt_text_is_marked(rt_buf_bytes(content)) && rt_text_decode(content, why))
        return rt_why_prefix(why, RT_ETLS, "%s", path);
    return content->size > 0 ? RT_OK : rt_why_set(why, RT_ETLS, "%s is empty", path);
}

// Passes the configured password to OpenSSL. Without this callback OpenSSL would ask at the
// terminal.
static int pem_password_callback(char *to, int capacity, int writing, void *argument) {
    (void)writing;
    const char *password = argument;
    size_t size = password ? strlen(password) : 0;
    if (size > (size_t)capacity) return -1;
    if (size > 0) memcpy(to, password, size);
    return (int)size;
}

void rt_tls_cert_push(STACK_OF(X509) * *certs, X509 *cert) {
    if (!*certs) *certs = sk_X509_new_null();
    if (!*certs || !sk_X509_push(*certs, cert)) rt_panic("TLS: out of memory");
}

void rt_tls_cert_add(struct rt_tls_store *store, X509 *cert) {
    if (store->cert)
        rt_tls_cert_push(&store->chain, cert);
    else
        store->cert = cert;
}

static rt_err pem_read(struct rt_bytes content, const char *path, const char *password,
                       struct rt_tls_store *store, struct rt_why *why) {
    BIO *bio = BIO_new_mem_buf(content.data, (int)content.size);
    if (!bio) rt_panic("TLS: out of memory");
    // OpenSSL's callback argument is not const; our callback only reads it.
    void *argument = (void *)(uintptr_t)password;
    for (X509 *cert; (cert = PEM_read_bio_X509_AUX(bio, NULL, pem_password_callback, argument));)
        rt_tls_cert_add(store, cert);
    ERR_clear_error();  // OpenSSL reports the end of the file as an error
    BIO_free(bio);
    if (memmem(content.data, content.size, "PRIVATE KEY-----", 16)) {
        bio = BIO_new_mem_buf(content.data, (int)content.size);
        if (!bio) rt_panic("TLS: out of memory");
        store->key = PEM_read_bio_PrivateKey(bio, NULL, pem_password_callback, argument);
        BIO_free(bio);
        ERR_clear_error();
        if (!store->key)
            return rt_why_set(why, RT_ETLS, "%s: the private key cannot be read%s", path,
                              password ? " with the password given"
                                       : "; if it is encrypted, it needs a password");
    }
    if (!store->cert && !store->key)
        return rt_why_set(why, RT_ETLS, "%s holds no PEM certificate and no private key", path);
    return RT_OK;
}

static rt_err pkcs12_read(struct rt_bytes content, const char *path, const char *password,
                          struct rt_tls_store *store, struct rt_why *why) {
    const unsigned char *at = content.data;
    PKCS12 *file = d2i_PKCS12(NULL, &at, (long)content.size);
    if (!file) {
        ERR_clear_error();
        return rt_why_set(why, RT_ETLS, "%s is neither a PEM file nor a PKCS#12 store", path);
    }
    bool parsed =
        PKCS12_parse(file, password ? password : "", &store->key, &store->cert, &store->chain) == 1;
    PKCS12_free(file);
    unsigned long code = ERR_peek_error();
    ERR_clear_error();
    if (parsed) return RT_OK;
    if (ERR_GET_REASON(code) == PKCS12_R_MAC_VERIFY_FAILURE)
        return rt_why_set(why, RT_ETLS, "%s: the password is wrong", path);
    const char *reason = ERR_reason_error_string(code);
    return rt_why_set(why, RT_ETLS, "%s: the PKCS#12 store cannot be read: %s", path,
                      reason ? reason : "unknown reason");
}

rt_err rt_tls_store_read(const char *path, const char *password, struct rt_tls_store *store,
                         struct rt_why *why) {
    struct rt_buf file = {0};
    *store = (struct rt_tls_store){0};
    rt_err err = file_read(path, &file, why);
    struct rt_bytes content = rt_buf_bytes(&file);
    if (!err && rt_bytes_starts_with(content, RT_BYTES(jks_magic, sizeof(jks_magic))))
        err = rt_tls_jks_read(content, path, password, store, why);
    else if (!err && rt_bytes_starts_with(content, RT_BYTES(jceks_magic, sizeof(jceks_magic))))
        err = rt_why_set(why, RT_EUNSUPPORTED,
                         "%s is a JCEKS store, which only Java reads; convert it with: keytool "
                         "-importkeystore -srckeystore %s -destkeystore store.p12 -deststoretype "
                         "PKCS12",
                         path, path);
    else if (!err && content.data[0] == DER_SEQUENCE)
        err = pkcs12_read(content, path, password, store, why);
    else if (!err)
        err = pem_read(content, path, password, store, why);
    if (file.data) OPENSSL_cleanse(file.data, file.size);
    rt_buf_fini(&file);
    if (err) rt_tls_store_fini(store);
    return err;
}

void rt_tls_store_fini(struct rt_tls_store *store) {
    EVP_PKEY_free(store->key);
    X509_free(store->cert);
    sk_X509_pop_free(store->chain, X509_free);
    sk_X509_pop_free(store->issuers, X509_free);
    *store = (struct rt_tls_store){0};
}

rt_err rt_tls_password_read(const char *password, const char *file, char **copy,
                            struct rt_why *why) {
    struct rt_buf content = {0};
    *copy = password ? rt_strdup(password) : NULL;
    if (password || !file) return RT_OK;
    rt_err err = file_read(file, &content, why);
    if (err) goto out;
    rt_buf_append(&content, RT_BYTES("", 1));
    char *text = (char *)content.data;
    text[strcspn(text, "\r\n")] = '\0';
    *copy = rt_strdup(text);
out:
    if (content.data) OPENSSL_cleanse(content.data, content.size);
    rt_buf_fini(&content);
    return err;
}

void rt_tls_password_free(char *copy) {
    if (copy) OPENSSL_cleanse(copy, strlen(copy));
    rt_free(copy);
}
