// Which versions of TLS and which cipher suites a context offers. Lists are separated by commas, as
// in the settings of Pulsar, BookKeeper and ZooKeeper.
#include <openssl/err.h>
#include <string.h>

#include "runtime/log.h"
#include "runtime/tls/tls_private.h"

enum { NAME_SIZE = 80, LIST_SIZE = 4096 };

static bool list_has_items(const char *list) {
    return list && list[strspn(list, " ,")] != '\0';
}

// Copies the next name of the list without spaces. Returns false at the end.
static bool name_next(const char **list, char name[NAME_SIZE]) {
    const char *at = *list + strspn(*list, " ,");
    size_t size = strcspn(at, " ,");
    *list = at + size;
    if (size >= NAME_SIZE) size = NAME_SIZE - 1;  // no name is that long: it is unknown
    memcpy(name, at, size);
    name[size] = '\0';
    return size > 0;
}

// VERSIONS

static const struct {
    const char *name;
    int version;
} versions[] = {{"TLSv1.2", TLS1_2_VERSION}, {"TLSv1.3", TLS1_3_VERSION}};

enum { VERSIONS = sizeof(versions) / sizeof(versions[0]) };

static int version_of(const char *name) {
    for (unsigned i = 0; i < VERSIONS; i++) {
        if (strcmp(versions[i].name, name) == 0) return versions[i].version;
    }
    return 0;
}

static rt_err versions_set(SSL_CTX *ssl, const char *list, struct rt_why *why) {
    int oldest = TLS1_2_VERSION, newest = 0;
    if (list_has_items(list)) oldest = TLS1_3_VERSION;
    char name[NAME_SIZE];
    for (const char *rest = list; list_has_items(rest) && name_next(&rest, name);) {
        int version = version_of(name);
        if (!version)
            return rt_why_set(why, RT_EINVAL, "%s: the TLS versions are TLSv1.2 and TLSv1.3", name);
        if (version < oldest) oldest = version;
        if (version > newest) newest = version;
    }
    if (!SSL_CTX_set_min_proto_version(ssl, oldest) || !SSL_CTX_set_max_proto_version(ssl, newest))
        rt_panic("TLS 1.2 is not available");
    return RT_OK;
}

// CIPHER SUITES: OpenSSL has one list for TLS 1.3 and another for older versions.

struct suites {
    char old[LIST_SIZE], new[LIST_SIZE];
};

static bool list_add(char *list, const char *name) {
    size_t used = strlen(list), size = strlen(name);
    if (used + size + 2 > LIST_SIZE) return false;
    if (used) list[used++] = ':';
    memcpy(list + used, name, size + 1);
    return true;
}

// Adds a suite by its registered name (TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256) or OpenSSL's.
static bool suite_add(const SSL_CTX *ssl, struct suites *suites, const char *name) {
    const char *registered = OPENSSL_cipher_name(name);
    if (strcmp(registered, "(NONE)") != 0) name = registered;
    const STACK_OF(SSL_CIPHER) *known = SSL_CTX_get_ciphers(ssl);
    for (int i = 0; i < sk_SSL_CIPHER_num(known); i++) {
        const SSL_CIPHER *cipher = sk_SSL_CIPHER_value(known, i);
        if (strcmp(SSL_CIPHER_get_name(cipher), name) != 0) continue;
        bool is_new = strcmp(SSL_CIPHER_get_version(cipher), "TLSv1.3") == 0;
        return list_add(is_new ? suites->new : suites->old, name);
    }
    return false;
}

static void suites_split_by_tls_version(const SSL_CTX *ssl, const char *list,
                                        struct suites *suites) {
    char name[NAME_SIZE];
    while (name_next(&list, name)) {
        if (!suite_add(ssl, suites, name))
            rt_log_warn("tls", "cipher suite is unknown or no longer secure, not offered name=%s",
                        name);
    }
}

// OpenSSL prefers AES-256, which takes a sixth more time than AES-128. Only the order changes, so a
// suite that the system's openssl.cnf forbids is not offered.
static void suites_prefer_aes_128(SSL_CTX *ssl) {
    static const char first[] = "TLS_AES_128_GCM_SHA256";
    struct suites suites = {"", ""};
    if (!suite_add(ssl, &suites, first)) return;
    const STACK_OF(SSL_CIPHER) *known = SSL_CTX_get_ciphers(ssl);
    for (int i = 0; i < sk_SSL_CIPHER_num(known); i++) {
        const char *name = SSL_CIPHER_get_name(sk_SSL_CIPHER_value(known, i));
        if (strcmp(name, first) != 0) (void)suite_add(ssl, &suites, name);
    }
    if (!SSL_CTX_set_ciphersuites(ssl, suites.new)) rt_panic("TLS: out of memory");
}

// A version without a suite in the list is not offered.
static rt_err suites_set(SSL_CTX *ssl, const char *list, struct rt_why *why) {
    struct suites suites = {"", ""};
    suites_split_by_tls_version(ssl, list, &suites);
    bool offers_old = suites.old[0] && SSL_CTX_get_min_proto_version(ssl) <= TLS1_2_VERSION;
    bool offers_new = suites.new[0] && SSL_CTX_get_max_proto_version(ssl) != TLS1_2_VERSION;
    if (!offers_old && !offers_new)
        return rt_why_set(why, RT_EINVAL, "no cipher suite in \"%s\" can be used", list);
    bool is_set = (!suites.old[0] || SSL_CTX_set_cipher_list(ssl, suites.old)) &&
                  (!suites.new[0] || SSL_CTX_set_ciphersuites(ssl, suites.new)) &&
                  (offers_old || SSL_CTX_set_min_proto_version(ssl, TLS1_3_VERSION)) &&
                  (offers_new || SSL_CTX_set_max_proto_version(ssl, TLS1_2_VERSION));
    ERR_clear_error();
    return is_set ? RT_OK : rt_why_set(why, RT_EINVAL, "\"%s\" was refused by OpenSSL", list);
}

rt_err rt_tls_rules_set(SSL_CTX *ssl, const struct rt_tls *tls, struct rt_why *why) {
    rt_err err = versions_set(ssl, tls->versions, why);
    if (err) return err;
    if (list_has_items(tls->ciphers)) return suites_set(ssl, tls->ciphers, why);
    suites_prefer_aes_128(ssl);
    return RT_OK;
}
