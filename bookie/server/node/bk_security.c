// The keys of bookkeeper.conf for TLS, for the roles of clients and for the metadata service.
#include <string.h>

#include "bookie/server/node/bk_config.h"
#include "runtime/tls/tls_trust.h"

static const char tls_factory[] = "org.apache.bookkeeper.tls.TLSContextFactory";
static const char roles_factory[] = "org.apache.bookkeeper.tls.BookieAuthZFactory";

// Returns NULL for an unset key: empty, or "null" as in BookKeeper's own bk_server.conf.
static const char *value_if_set(const char *text) {
    return text[0] && strcmp(text, "null") != 0 ? text : NULL;
}

// TLS

// Configuration files for Java bookies often name unsafe TLS versions beside safe ones. The unsafe
// ones are left out, unless the list has no other.
static void old_tls_versions_remove(char *list) {
    char *to = list;
    if (!strstr(list, "TLSv1.2") && !strstr(list, "TLSv1.3")) return;
    for (char *at = list, *end; *at; at = end) {
        at += strspn(at, " ");
        size_t size = strcspn(at, ", ");
        end = at + size + strspn(at + size, ", ");
        bool is_old = (size == 5 && memcmp(at, "TLSv1", 5) == 0) ||
                      (size == 7 && memcmp(at, "TLSv1.1", 7) == 0) ||
                      (size >= 3 && memcmp(at, "SSL", 3) == 0);
        if (is_old) continue;
        if (to != list) *to++ = ',';
        memmove(to, at, size);
        to += size;
    }
    *to = '\0';
}

static struct rt_tls server_tls(const struct bookie_values *values) {
    const char *cert = value_if_set(values->tls_cert), *store = value_if_set(values->tls_key_store);
    return (struct rt_tls){.cert_file = cert ? cert : store,
                           .key_file = cert ? store : NULL,
                           .key_password_file = value_if_set(values->tls_key_password_file),
                           .ca_file = value_if_set(values->tls_trust_store),
                           .ca_password_file = value_if_set(values->tls_trust_password_file),
                           .versions = value_if_set(values->tls_versions),
                           .ciphers = value_if_set(values->tls_ciphers),
                           .verify_peer = values->tls_client_auth};
}

static const char *client_key_store_type(const struct bookie_values *values) {
    return value_if_set(values->client_key_type) ? values->client_key_type : values->tls_key_type;
}

// Returns the client's TLS settings. As in BookKeeper, each client key overrides the matching
// server key. clientKeyStore contains its own certificate unless it is PEM.
static struct rt_tls client_tls(const struct bookie_values *values) {
    struct rt_tls tls = server_tls(values);
    if (value_if_set(values->client_key_store)) {
        bool is_apart =
            value_if_set(values->tls_cert) && strcmp(client_key_store_type(values), "PEM") == 0;
        tls.cert_file = is_apart ? values->tls_cert : values->client_key_store;
        tls.key_file = is_apart ? values->client_key_store : NULL;
    }
    if (!values->tls_client_auth) tls.cert_file = tls.key_file = NULL;
    if (value_if_set(values->client_key_password_file))
        tls.key_password_file = values->client_key_password_file;
    if (value_if_set(values->client_trust_store)) tls.ca_file = values->client_trust_store;
    if (value_if_set(values->client_trust_password_file))
        tls.ca_password_file = values->client_trust_password_file;
    tls.verify_peer = tls.ca_file || values->tls_verifies_host;
    tls.any_server_name = !values->tls_verifies_host;
    tls.any_name_setting = "tlsHostnameVerificationEnabled=false";
    return tls;
}

static rt_err tls_configure(struct bookie_config *config, struct rt_why *why) {
    const struct bookie_values *values = &config->values;
    config->has_tls = value_if_set(values->tls_factory) != NULL;
    if (!config->has_tls && values->requires_tls)
        return rt_why_set(why, RT_EINVAL, "geminga.requireTls needs tlsProviderFactoryClass");
    if (!config->has_tls) return RT_OK;
    if (strcmp(values->tls_factory, tls_factory) != 0)
        return rt_why_set(why, RT_EINVAL, "tlsProviderFactoryClass: only %s is supported",
                          tls_factory);
    old_tls_versions_remove(values->tls_versions);
    config->tls = server_tls(values);
    config->client_tls = client_tls(values);
    return RT_OK;
}

const struct rt_tls *bookie_config_client_tls(const struct bookie_config *config) {
    return config->has_tls ? &config->client_tls : NULL;
}

// ROLES

static rt_err roles_configure(struct bookie_config *config, struct rt_why *why) {
    const struct bookie_values *values = &config->values;
    const char *factory = value_if_set(values->auth_factory),
               *roles = value_if_set(values->authorized_roles);
    if (factory && strstr(factory, "$AuthenticationDisabledAuthProviderFactory")) factory = NULL;
    if (factory && strcmp(factory, roles_factory) != 0)
        return rt_why_set(why, RT_EINVAL,
                          "bookieAuthProviderFactoryClass: only %s is supported; clients of this "
                          "bookie would not be authenticated",
                          roles_factory);
    if (!factory && roles)
        return rt_why_set(why, RT_EINVAL,
                          "authorizedRoles needs bookieAuthProviderFactoryClass=%s; without it "
                          "every client could use this bookie",
                          roles_factory);
    if (!factory) return RT_OK;
    if (!roles || !roles[strspn(roles, ", ")])
        return rt_why_set(why, RT_EINVAL, "BookieAuthZFactory needs authorizedRoles");
    if (!config->has_tls || !values->tls_client_auth)
        return rt_why_set(why, RT_EINVAL,
                          "BookieAuthZFactory takes roles from certificates: it needs "
                          "tlsProviderFactoryClass and tlsClientAuthentication=true");
    config->authorized_roles = roles;
    return RT_OK;
}

rt_err bookie_config_security_finish(struct bookie_config *config, struct rt_why *why) {
    const struct meta_security_source source = {.values = &config->values.zookeeper,
                                                .ledgers_root = config->root};
    rt_err err = tls_configure(config, why);
    if (!err) err = roles_configure(config, why);
    return err ? err : meta_security_open_now(&source, &config->security, why);
}

// CHECKS

rt_err bookie_config_client_check_now(const struct bookie_config *config, struct rt_why *why) {
    if (!config->has_tls) return RT_OK;
    if (config->client_tls.verify_peer && !config->client_tls.ca_file)
        return rt_why_set(why, RT_EINVAL,
                          "the host names of other bookies cannot be checked without trusted "
                          "certificates: set tlsTrustStore, or "
                          "tlsHostnameVerificationEnabled=false");
    if (!config->client_tls.verify_peer)
        rt_log_warn("bookie",
                    "certificates of other bookies are not verified, since neither tlsTrustStore "
                    "nor clientTrustStore is set");
    return rt_tls_client_check_now(&config->client_tls, "TLS towards bookies", why);
}

rt_err bookie_config_server_check_now(const struct bookie_config *config, struct rt_why *why) {
    rt_err err = rt_metrics_port_check_now(&config->values.metrics_tls, why);
    if (err || !config->has_tls) return err;
    if (!value_if_set(config->values.tls_key_store))
        return rt_why_set(why, RT_EINVAL, "tlsProviderFactoryClass needs a tlsKeyStore");
    if (config->tls.verify_peer && !config->tls.ca_file)
        return rt_why_set(why, RT_EINVAL, "tlsClientAuthentication needs a tlsTrustStore");
    err = rt_tls_server_check_now(&config->tls, "tlsKeyStore", why);
    return err ? err : bookie_config_client_check_now(config, why);
}
