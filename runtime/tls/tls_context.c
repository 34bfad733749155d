// Loads certificates, keys and verification rules of a client or server, for use by any number of
// connections.
#include <openssl/err.h>
#include <string.h>
#include <time.h>

#include "runtime/log.h"
#include "runtime/mem.h"
#include "runtime/tls/tls_private.h"
#include "runtime/tls/tls_trust.h"

static rt_err own_cert_use(SSL_CTX *ssl, const struct rt_tls *tls, const struct rt_tls_store *own,
                           EVP_PKEY *key, struct rt_why *why) {
    const char *key_file = tls->key_file ? tls->key_file : tls->cert_file;
    if (!own->cert) return rt_why_set(why, RT_ETLS, "%s holds no certificate", tls->cert_file);
    if (!key) return rt_why_set(why, RT_ETLS, "%s holds no private key", key_file);
    STACK_OF(X509) *chain = own->issuers ? own->issuers : own->chain;
    if (SSL_CTX_use_cert_and_key(ssl, own->cert, key, chain, 1) == 1) return RT_OK;
    return rt_why_set(why, RT_ETLS, "%s is not the private key of the certificate in %s", key_file,
                      tls->cert_file);
}

static rt_err own_cert_set(SSL_CTX *ssl, const struct rt_tls *tls, struct rt_why *why) {
    struct rt_tls_store own = {0}, key = {0};
    char *password;
    rt_err err = rt_tls_password_read(tls->key_password, tls->key_password_file, &password, why);
    if (!err) err = rt_tls_store_read(tls->cert_file, password, &own, why);
    if (!err && tls->key_file) err = rt_tls_store_read(tls->key_file, password, &key, why);
    if (!err) err = own_cert_use(ssl, tls, &own, tls->key_file ? key.key : own.key, why);
    ERR_clear_error();
    rt_tls_password_free(password);
    rt_tls_store_fini(&own);
    rt_tls_store_fini(&key);
    return err;
}

static bool ca_add(SSL_CTX *ssl, X509 *cert) {
    return X509_STORE_add_cert(SSL_CTX_get_cert_store(ssl), cert) &&
           SSL_CTX_add_client_CA(ssl, cert);
}

static rt_err ca_set(SSL_CTX *ssl, const struct rt_tls *tls, struct rt_why *why) {
    struct rt_tls_store trusted = {0};
    char *password;
    rt_err err = rt_tls_password_read(tls->ca_password, tls->ca_password_file, &password, why);
    if (!err) err = rt_tls_store_read(tls->ca_file, password, &trusted, why);
    rt_tls_password_free(password);
    if (err) return err;
    int others = sk_X509_num(trusted.chain);  // -1 without a chain
    bool usable = !trusted.cert || ca_add(ssl, trusted.cert);
    for (int i = 0; i < others; i++) usable &= ca_add(ssl, sk_X509_value(trusted.chain, i));
    if (!usable)
        err = rt_why_set(why, RT_ETLS, "%s: a certificate cannot be used", tls->ca_file);
    else if (!trusted.cert && others <= 0)
        err = rt_why_set(why, RT_ETLS, "%s holds no certificate", tls->ca_file);
    ERR_clear_error();
    rt_tls_store_fini(&trusted);
    return err;
}

static rt_err tls_check(const struct rt_tls *tls, bool server, struct rt_why *why) {
    if (!tls->cert_file && tls->key_file)
        return rt_why_set(why, RT_EINVAL, "a certificate and its private key go together");
    if (server && !tls->cert_file)
        return rt_why_set(why, RT_EINVAL, "a TLS server needs a certificate and a private key");
    if (tls->verify_peer && !tls->ca_file)
        return rt_why_set(why, RT_EINVAL, "verifying peers needs a file of trusted certificates");
    return RT_OK;
}

static int verify_mode(const struct rt_tls *tls, bool server) {
    if (!tls->verify_peer) return SSL_VERIFY_NONE;
    if (!server || tls->cert_optional) return SSL_VERIFY_PEER;
    return SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
}

// Sessions are not resumed by default. A ticket that a client has not read when it closes turns its
// close into a reset, and our connections live long.
static void default_ssl_options_set(SSL_CTX *ssl) {
    SSL_CTX_set_options(ssl, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                                 SSL_OP_CIPHER_SERVER_PREFERENCE);
    SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_mode(ssl, SSL_MODE_RELEASE_BUFFERS);
    if (!SSL_CTX_set_num_tickets(ssl, 0)) rt_panic("TLS tickets cannot be switched off");
}

// Each resumption gives a new ticket, so a client could otherwise outlast its certificate.
static SSL_TICKET_RETURN ticket_check(SSL *ssl, SSL_SESSION *session, const unsigned char *key_name,
                                      size_t key_name_size, SSL_TICKET_STATUS status,
                                      void *argument) {
    (void)ssl, (void)key_name, (void)key_name_size, (void)argument;
    if (status != SSL_TICKET_SUCCESS && status != SSL_TICKET_SUCCESS_RENEW)
        return SSL_TICKET_RETURN_IGNORE_RENEW;
    const X509 *cert = SSL_SESSION_get0_peer(session);
    bool has_expired = cert && X509_cmp_current_time(X509_get0_notAfter(cert)) <= 0;
    return has_expired ? SSL_TICKET_RETURN_IGNORE_RENEW : SSL_TICKET_RETURN_USE_RENEW;
}

static void tickets_allow(SSL_CTX *ssl) {
    static const unsigned char purpose[] = "geminga";
    SSL_CTX_clear_options(ssl, SSL_OP_NO_TICKET);
    if (!SSL_CTX_set_num_tickets(ssl, 1) ||
        !SSL_CTX_set_session_id_context(ssl, purpose, sizeof(purpose)) ||
        !SSL_CTX_set_session_ticket_cb(ssl, NULL, ticket_check, NULL))
        rt_panic("TLS tickets cannot be switched on");
}

static int64_t cert_expiry_s(const X509 *cert) {
    struct tm end;
    int64_t end_s = ASN1_TIME_to_tm(X509_get0_notAfter(cert), &end) ? timegm(&end) : 0;
    return end_s > 0 ? end_s : 0;
}

static X509 *issuer_find(STACK_OF(X509) * chain, const X509 *cert) {
    X509 *found = NULL;
    for (int i = 0; i < sk_X509_num(chain); i++) {
        X509 *other = sk_X509_value(chain, i);
        if (X509_NAME_cmp(X509_get_subject_name(other), X509_get_issuer_name(cert)) == 0 &&
            (!found || cert_expiry_s(other) > cert_expiry_s(found)))
            found = other;
    }
    return found;
}

// Returns the earliest expiry in our own chain. Skips unrelated certificates of a key store.
static int64_t own_chain_earliest_expiry(SSL_CTX *ssl) {
    STACK_OF(X509) *chain = NULL;
    const X509 *cert = SSL_CTX_get0_certificate(ssl);
    if (!cert) return 0;
    int64_t end_s = cert_expiry_s(cert);
    SSL_CTX_get0_chain_certs(ssl, (void *)&chain);
    for (int i = 0; i < sk_X509_num(chain) && (cert = issuer_find(chain, cert)); i++) {
        if (cert_expiry_s(cert) < end_s) end_s = cert_expiry_s(cert);
    }
    return end_s;
}

static int64_t trust_store_latest_expiry(const SSL_CTX *ssl) {
    STACK_OF(X509_OBJECT) *trusted = X509_STORE_get0_objects(SSL_CTX_get_cert_store(ssl));
    int64_t end_s = 0;
    for (int i = 0; i < sk_X509_OBJECT_num(trusted); i++) {
        const X509 *cert = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(trusted, i));
        if (cert && cert_expiry_s(cert) > end_s) end_s = cert_expiry_s(cert);
    }
    return end_s;
}

rt_err rt_tls_make(const struct rt_tls *tls, bool server, struct rt_tls_made **made,
                   struct rt_why *why) {
    SSL_CTX *ssl = SSL_CTX_new(server ? TLS_server_method() : TLS_client_method());
    if (!ssl) rt_panic("TLS: out of memory");
    default_ssl_options_set(ssl);
    if (server && tls->resumes_sessions) tickets_allow(ssl);
    SSL_CTX_set_verify(ssl, verify_mode(tls, server), NULL);
    rt_err err = rt_tls_rules_set(ssl, tls, why);
    if (!err && tls->cert_file) err = own_cert_set(ssl, tls, why);
    if (!err && tls->ca_file) err = ca_set(ssl, tls, why);
    if (err) {
        SSL_CTX_free(ssl);
        return err;
    }
    *made = RT_NEW(struct rt_tls_made);
    (*made)->ssl = ssl;
    (*made)->own_end_s = own_chain_earliest_expiry(ssl);
    (*made)->trust_end_s = trust_store_latest_expiry(ssl);
    return RT_OK;
}

void rt_tls_made_free(struct rt_tls_made *made) {
    while (made) {
        struct rt_tls_made *older = made->older;
        SSL_CTX_free(made->ssl);
        rt_free(made);
        made = older;
    }
}

// Returns the text options one by one; a context owns copies of them.
static const char **string_option_at(struct rt_tls *tls, size_t index) {
    const char **const texts[] = {
        &tls->cert_file,   &tls->key_file,          &tls->key_password,     &tls->ca_file,
        &tls->ca_password, &tls->key_password_file, &tls->ca_password_file, &tls->server_name,
        &tls->versions,    &tls->ciphers,
    };
    return index < sizeof(texts) / sizeof(texts[0]) ? texts[index] : NULL;
}

rt_err rt_tls_context_open(const struct rt_tls *tls, bool server, struct rt_tls_context **context,
                           struct rt_why *why) {
    struct rt_tls_made *made;
    uint64_t seen[RT_TLS_FILES][3];
    rt_err err = tls_check(tls, server, why);
    if (err) return err;
    // Called before the files are read, so that a change during reading is noticed later.
    rt_tls_files_stat(tls, seen);
    err = rt_tls_make(tls, server, &made, why);
    if (err) return err;
    struct rt_tls_context *self = RT_NEW(struct rt_tls_context);
    atomic_init(&self->refs, 1);
    atomic_init(&self->made, made);
    atomic_init(&self->readers, 0);
    atomic_init(&self->looking, false);
    memcpy(self->seen, seen, sizeof(seen));
    self->options = *tls;
    for (size_t i = 0; string_option_at(&self->options, i); i++) {
        const char **text = string_option_at(&self->options, i);
        if (*text) *text = rt_strdup(*text);
    }
    self->server = server;
    self->verifies_name = !server && tls->verify_peer && !tls->any_server_name;
    self->bio = rt_tls_bio_method();
    if (!self->bio) rt_panic("TLS: out of memory");
    rt_tls_expiry_register(self);
    *context = self;
    return RT_OK;
}

struct rt_tls_context *rt_tls_context_hold(struct rt_tls_context *context) {
    atomic_fetch_add_explicit(&context->refs, 1, memory_order_relaxed);
    return context;
}

void rt_tls_context_free(struct rt_tls_context *context) {
    if (atomic_fetch_sub_explicit(&context->refs, 1, memory_order_acq_rel) != 1) return;
    rt_tls_made_free(atomic_load(&context->made));
    for (size_t i = 0; string_option_at(&context->options, i); i++)
        rt_free((void *)(uintptr_t)*string_option_at(&context->options, i));
    BIO_meth_free(context->bio);
    rt_free(context);
}

// Only warns, since a peer may not check the certificate, and a renewed file is used at once.
static void validity_log(const struct rt_tls_context *context, const char *key) {
    const X509 *cert = SSL_CTX_get0_certificate(atomic_load(&context->made)->ssl);
    if (!cert) return;
    bool has_expired = X509_cmp_current_time(X509_get0_notAfter(cert)) < 0;
    if (has_expired || X509_cmp_current_time(X509_get0_notBefore(cert)) > 0)
        rt_log_warn("tls", "the certificate %s, so peers will refuse it key=%s file=%s",
                    has_expired ? "has expired" : "is not valid yet", key,
                    context->options.cert_file);
}

static rt_err files_check(const struct rt_tls *tls, bool server, const char *key,
                          struct rt_why *why) {
    struct rt_tls_context *context = NULL;
    rt_err err = rt_tls_context_open(tls, server, &context, why);
    if (err) return rt_why_prefix(why, err, "%s", key);
    validity_log(context, key);
    rt_tls_context_free(context);
    return RT_OK;
}

rt_err rt_tls_server_check_now(const struct rt_tls *tls, const char *key, struct rt_why *why) {
    return files_check(tls, true, key, why);
}

rt_err rt_tls_client_check_now(const struct rt_tls *tls, const char *key, struct rt_why *why) {
    return files_check(tls, false, key, why);
}
