// Shared by the parts of TLS: tls_store.c (reads files), tls_jks.c (Java's key stores),
// tls_context.c (certificates and rules for all connections), tls_rules.c (versions and cipher
// suites), tls_renew.c (changed files), tls_stream.c (one connection), tls_subject.c (names in
// certificates).
#ifndef GEMINGA_RUNTIME_TLS_TLS_PRIVATE_H
#define GEMINGA_RUNTIME_TLS_TLS_PRIVATE_H

#include <openssl/ssl.h>
#include <stdatomic.h>

#include "runtime/bytes.h"
#include "runtime/tls.h"
#include "runtime/tls/tls_failure.h"

// The OpenSSL context created from one version of the files.
struct rt_tls_made {
    SSL_CTX *ssl;
    // In seconds since 1970: the earliest expiry in the own chain, and the latest expiry of a
    // trusted certificate, since a file often keeps an old authority beside the new one.
    int64_t own_end_s, trust_end_s;
    struct rt_tls_made *older;
};

enum { RT_TLS_FILES = 5 };

struct rt_tls_context {
    atomic_uint refs;
    _Atomic(struct rt_tls_made *) made;
    // Loops that are reading `made` at this moment; older versions are freed only when it is 0.
    atomic_uint readers;
    struct rt_tls options;  // owned copies
    // A loop is checking the files; only that loop may access the two fields below.
    atomic_bool looking;
    uint64_t looked_ns;              // time of the last check; 0: none yet
    uint64_t seen[RT_TLS_FILES][3];  // inode, size, time of each file
    BIO_METHOD *bio;
    bool server, verifies_name;
};

struct rt_tls_context *rt_tls_context_hold(struct rt_tls_context *context);
void rt_tls_expiry_register(struct rt_tls_context *context);  // real/tls/expiry.c
// tls_renew.c
void rt_tls_files_reload_if_due(struct rt_tls_context *context,
                                uint64_t now_ns);  // renews, if it is time
void rt_tls_files_stat(const struct rt_tls *tls, uint64_t seen[RT_TLS_FILES][3]);
void rt_tls_made_free(struct rt_tls_made *made);  // also frees the older versions; NULL is allowed
SSL *rt_tls_session_new(struct rt_tls_context *context, uint64_t now_ns);  // NULL: out of memory
rt_err rt_tls_make(const struct rt_tls *tls, bool server, struct rt_tls_made **made,
                   struct rt_why *why);
// Applies the TLS versions and cipher suites of the options (tls_rules.c).
rt_err rt_tls_rules_set(SSL_CTX *ssl, const struct rt_tls *tls, struct rt_why *why);
// OpenSSL accesses the stream below through these functions (tls_stream.c).
BIO_METHOD *rt_tls_bio_method(void);
struct rt_conn;
X509 *rt_tls_peer_certificate(const struct rt_conn *conn);  // NULL: no verified one

// Copies the common name, zero-terminated, and returns its length. Returns 0 if there is none, if
// it does not fit, or if it contains a zero byte.
size_t rt_tls_common_name(const X509_NAME *subject, char *name, size_t size);
void rt_tls_name_print(const X509_NAME *name, struct rt_buf *out);  // RFC 2253
// Describes a handshake that has failed because the server's certificate names other hosts.
// `setting` turns the check off; it may be NULL.
void rt_tls_mismatch_print(SSL *ssl, const char *setting, char text[RT_TLS_REASON_SIZE]);

// Content of a certificate file; missing parts are NULL.
struct rt_tls_store {
    EVP_PKEY *key;
    X509 *cert;              // the certificate of the key, or the first one
    STACK_OF(X509) * chain;  // all others
    // The issuers of a key in a JKS file. They are sent with its certificate in place of `chain`,
    // and are not trusted.
    STACK_OF(X509) * issuers;
};
rt_err rt_tls_store_read(const char *path, const char *password, struct rt_tls_store *store,
                         struct rt_why *why);
void rt_tls_store_fini(struct rt_tls_store *store);
void rt_tls_cert_add(struct rt_tls_store *store, X509 *cert);  // takes the certificate
void rt_tls_cert_push(STACK_OF(X509) * *certs, X509 *cert);    // so does this
// Reads a file that begins with the magic of JKS. `store` is released by the caller on errors, too.
rt_err rt_tls_jks_read(struct rt_bytes content, const char *path, const char *password,
                       struct rt_tls_store *store, struct rt_why *why);
// Copies the password or, if it is NULL, the first line of the file. *copy is NULL if neither is
// given; otherwise release it with rt_tls_password_free.
rt_err rt_tls_password_read(const char *password, const char *file, char **copy,
                            struct rt_why *why);
void rt_tls_password_free(char *copy);

#endif
