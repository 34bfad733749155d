// Converts options to the settings of TLS: for the broker's ports, and for its connections to other
// brokers, to bookies and to metadata services.
#include "broker/config/config.h"

#include "runtime/tls/tls_trust.h"

static const char *value_if_set(const char *text) {
    return text && text[0] ? text : NULL;
}

// THE BROKER'S PORTS

static struct rt_tls key_store_files(const struct broker_config_stores *stores) {
    return (struct rt_tls){.cert_file = value_if_set(stores->keys),
                           .key_password = value_if_set(stores->keys_password),
                           .ca_file = value_if_set(stores->trust),
                           .ca_password = value_if_set(stores->trust_password)};
}

static struct rt_tls server_files(const struct broker_config *config) {
    if (config->stores.is_used) return key_store_files(&config->stores);
    return (struct rt_tls){.cert_file = value_if_set(config->tls_cert),
                           .key_file = value_if_set(config->tls_key),
                           .ca_file = value_if_set(config->tls_ca)};
}

bool broker_config_has_certificate(const struct broker_config *config) {
    return server_files(config).cert_file != NULL;
}

void broker_config_tls(const struct broker_config *config, struct rt_tls *tls) {
    *tls = server_files(config);
    if (config->tls_believes_anybody) tls->ca_file = NULL;
    tls->verify_peer = tls->ca_file != NULL;
    tls->cert_optional = !config->tls_demands_certificates;
    tls->versions = config->tls_versions;
    tls->ciphers = config->tls_ciphers;
}

void broker_config_web_tls(const struct broker_config *config, struct rt_tls *tls) {
    broker_config_tls(config, tls);
    tls->versions = config->web_tls_versions;
    tls->ciphers = config->web_tls_ciphers;
}

// OTHER BROKERS

static struct rt_tls client_files(const struct broker_config *config) {
    if (config->client_stores.is_used) return key_store_files(&config->client_stores);
    return (struct rt_tls){.cert_file = value_if_set(config->client_tls_cert),
                           .key_file = value_if_set(config->client_tls_key),
                           .ca_file = value_if_set(config->client_tls_ca)};
}

struct rt_tls broker_config_client_tls(const struct broker_config *config, bool may_believe) {
    struct rt_tls tls = client_files(config);
    const struct rt_tls server = server_files(config);
    tls.verify_peer = tls.ca_file || !may_believe;
    if (tls.verify_peer && !tls.ca_file) {
        tls.ca_file = server.ca_file ? server.ca_file : RT_TLS_SYSTEM_TRUST;
        tls.ca_password = server.ca_password;
    }
    tls.any_server_name = !config->client_tls_verifies_host;
    tls.any_name_setting = "tlsHostnameVerificationEnabled=false";
    tls.versions = config->client_tls_versions;
    tls.ciphers = config->client_tls_ciphers;
    return tls;
}

// BOOKIES AND METADATA

const struct rt_tls *broker_config_bookie_tls(const struct broker_config *config,
                                              struct rt_tls *tls) {
    const struct broker_config_bookie_tls *values = &config->bookie_tls;
    const char *cert = value_if_set(values->cert), *key = value_if_set(values->key);
    if (!values->is_used) return NULL;
    *tls = (struct rt_tls){.cert_file = cert ? cert : key,
                           .key_file = cert ? key : NULL,
                           .key_password_file = value_if_set(values->key_password_file),
                           .ca_file = value_if_set(values->ca),
                           .ca_password_file = value_if_set(values->ca_password_file),
                           .verify_peer = true,
                           .any_server_name = !values->verifies_host,
                           .any_name_setting = "bookkeeper_tlsHostnameVerificationEnabled=false",
                           .versions = values->versions,
                           .ciphers = values->ciphers};
    return tls;
}

rt_err broker_config_metadata_security_now(const struct broker_config *config,
                                           enum broker_store store, struct meta_security **security,
                                           struct rt_why *why) {
    struct meta_security_source source = {.values = &config->zookeeper};
    const char *key = "metadataStoreConfigPath";
    if (store != BROKER_STORE_CONFIGURATION) source.ledgers_root = broker_config_ledgers(config);
    if (store != BROKER_STORE_LEDGERS) source.file = value_if_set(config->metadata_file);
    if (store == BROKER_STORE_CONFIGURATION && value_if_set(config->configuration_store_file)) {
        source.file = config->configuration_store_file;
        key = "configurationStoreConfigPath";
    }
    rt_err err = meta_security_open_now(&source, security, why);
    return err && source.file ? rt_why_prefix(why, err, "%s", key) : err;
}

// CHECKS

static rt_err stores_check(const struct broker_config *config, struct rt_why *why) {
    for (enum broker_store store = BROKER_STORE_LOCAL; store <= BROKER_STORE_CONFIGURATION;
         store++) {
        struct meta_security *security = NULL;
        rt_err err = broker_config_metadata_security_now(config, store, &security, why);
        if (err) return err;
        meta_security_free(security);
    }
    return RT_OK;
}

rt_err broker_config_clients_check_now(const struct broker_config *config, struct rt_why *why) {
    struct rt_tls bookies;
    const struct rt_tls brokers = broker_config_client_tls(config, config->tls_believes_anybody);
    rt_err err = stores_check(config, why);
    if (!err && config->client_stores.is_used)
        err = rt_tls_client_check_now(&brokers, "brokerClientTlsEnabledWithKeyStore", why);
    if (err || !broker_config_bookie_tls(config, &bookies)) return err;
    if (!bookies.ca_file)
        return rt_why_set(
            why, RT_EINVAL,
            "bookkeeperTLSClientAuthentication needs bookkeeperTLSTrustCertsFilePath");
    return rt_tls_client_check_now(&bookies, "bookkeeperTLSClientAuthentication", why);
}
