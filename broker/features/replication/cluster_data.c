#include "broker/features/replication/cluster_data.h"

#include <string.h>

#include "broker/auth/own_login.h"
#include "client/auth_params.h"
#include "client/credentials.h"
#include "runtime/json/json.h"
#include "runtime/tls/tls_trust.h"

// Returns a text of the record in the arena; NULL: absent or empty.
static const char *text_of(const json_t *record, const char *member, struct rt_arena *arena) {
    const char *text = json_string_value(json_object_get(record, member));
    return text && *text ? rt_arena_text(arena, rt_bytes_of(text)) : NULL;
}

static const char *text_copy(struct rt_arena *arena, const char *text) {
    return text && *text ? rt_arena_text(arena, rt_bytes_of(text)) : NULL;
}

// Returns the record's value, or else the configured one.
static const char *text_or_default(const json_t *record, const char *member, const char *configured,
                                   struct rt_arena *arena) {
    const char *text = text_of(record, member, arena);
    return text ? text : text_copy(arena, configured);
}

// ADDRESSES

static rt_err addresses_read(const json_t *record, bool prefers_tls, struct rt_arena *arena,
                             struct replication_cluster_data *data, struct rt_why *why) {
    const char *plain = text_of(record, "brokerServiceUrl", arena);
    const char *secure = text_of(record, "brokerServiceUrlTls", arena);
    const char *web = text_of(record, "serviceUrl", arena);
    const char *web_secure = text_of(record, "serviceUrlTls", arena);
    data->service_url = secure && (prefers_tls || !plain) ? secure : plain;
    data->web_url = web_secure && (prefers_tls || !web) ? web_secure : web;
    data->listener = text_of(record, "listenerName", arena);
    const char *proxy_protocol = text_of(record, "proxyProtocol", arena);
    if (proxy_protocol && strcmp(proxy_protocol, "SNI") == 0)
        data->sni_proxy_url = text_of(record, "proxyServiceUrl", arena);
    if (!data->service_url) return rt_why_set(why, RT_EINVAL, "its record has no brokerServiceUrl");
    if (prefers_tls && !secure)
        return rt_why_set(why, RT_EINVAL,
                          "TLS is to be used, but its record has no brokerServiceUrlTls");
    return RT_OK;
}

// CREDENTIALS

static void key_stores_read(const json_t *record, struct rt_arena *arena, struct rt_tls *tls) {
    const char *keys = text_of(record, "brokerClientTlsKeyStore", arena);
    const char *trust = text_of(record, "brokerClientTlsTrustStore", arena);
    if (keys) {
        tls->cert_file = keys;
        tls->key_file = NULL;
        tls->key_password = text_of(record, "brokerClientTlsKeyStorePassword", arena);
    }
    if (trust) {
        tls->ca_file = trust;
        tls->ca_password = text_of(record, "brokerClientTlsTrustStorePassword", arena);
    }
}

static void tls_read(const json_t *record, const struct broker_config *config,
                     struct rt_arena *arena, struct rt_tls *tls) {
    bool may_believe = json_is_true(json_object_get(record, "tlsAllowInsecureConnection"));
    struct rt_tls own = {.ca_file = may_believe ? NULL : RT_TLS_SYSTEM_TRUST};
    if (config) own = broker_config_client_tls(config, may_believe);
    *tls = (struct rt_tls){
        .cert_file =
            text_or_default(record, "brokerClientCertificateFilePath", own.cert_file, arena),
        .key_file = text_or_default(record, "brokerClientKeyFilePath", own.key_file, arena),
        .key_password = text_copy(arena, own.key_password),
        .ca_file = text_or_default(record, "brokerClientTrustCertsFilePath", own.ca_file, arena),
        .ca_password = text_copy(arena, own.ca_password),
        .any_server_name = own.any_server_name,
        .any_name_setting = own.any_name_setting,
        .versions = text_copy(arena, own.versions),
        .ciphers = text_copy(arena, own.ciphers)};
    if (json_is_true(json_object_get(record, "brokerClientTlsEnabledWithKeyStore")))
        key_stores_read(record, arena, tls);
    tls->verify_peer = tls->ca_file != NULL;
}

static rt_err auth_read(const json_t *record, const struct broker_config *config,
                        struct rt_arena *arena, struct replication_cluster_data *data,
                        struct rt_why *why) {
    const char *plugin = text_of(record, "authenticationPlugin", arena);
    const char *params = text_of(record, "authenticationParameters", arena);
    if (!plugin && config) {
        plugin = text_copy(arena, config->client_auth_plugin);
        params = text_copy(arena, config->client_auth_params);
    }
    rt_err err = client_credentials_check(plugin, params, why);
    if (err) return rt_why_prefix(why, RT_EINVAL, "its authentication plugin");
    data->auth_plugin = plugin;
    data->auth_params = params;
    client_auth_set_certificate(arena, plugin, params, &data->tls);
    return RT_OK;
}

rt_err replication_cluster_data_read(struct rt_bytes record, const struct broker_config *config,
                                     struct rt_arena *arena, struct replication_cluster_data *data,
                                     struct rt_why *why) {
    json_t *parsed = NULL;
    *data = (struct replication_cluster_data){0};
    rt_err err = rt_json_parse(record, &parsed, why);
    if (err) return rt_why_prefix(why, err, "its record is damaged");
    bool prefers_tls = json_is_true(json_object_get(parsed, "brokerClientTlsEnabled")) ||
                       (config && config->client_tls);
    err = addresses_read(parsed, prefers_tls, arena, data, why);
    tls_read(parsed, config, arena, &data->tls);
    if (!err) err = auth_read(parsed, config, arena, data, why);
    json_decref(parsed);
    return err;
}

// THE BROKER'S OWN CLUSTER

// A client gives up a silent connection after at most two keep-alive intervals. That leaves time to
// resend within the 30 s that a publish or a request may take.
enum { OWN_KEEP_ALIVE_MS = 10000 };

void replication_cluster_data_set_own_auth(struct replication_cluster_data *data,
                                           const struct broker_config *config,
                                           struct rt_arena *arena) {
    const struct rt_bytes secret = config ? broker_own_secret(config) : RT_BYTES("", 0);
    data->only_address = config ? config->process.own_address : NULL;
    if (!secret.size) return;
    data->secret = rt_arena_text(arena, secret);
    data->auth_plugin = data->auth_params = NULL;
}

rt_err replication_cluster_data_own(const char *url, const char *url_tls,
                                    const struct broker_config *config, struct rt_arena *arena,
                                    struct replication_cluster_data *data, struct rt_why *why) {
    struct rt_buf record = {0};
    json_t *urls =
        json_pack("{s:s*, s:s*}", "brokerServiceUrl", url, "brokerServiceUrlTls", url_tls);
    rt_json_print(urls, &record);
    json_decref(urls);
    rt_err err = replication_cluster_data_read(rt_buf_bytes(&record), config, arena, data, why);
    replication_cluster_data_set_own_auth(data, config, arena);
    rt_buf_fini(&record);
    return err;
}

// Sends the secret with the authentication method "none". A broker that does not know the secret
// then still accepts the certificate or gives the anonymous role.
struct client_options replication_own_client_options(const struct replication_cluster_data *data) {
    return (struct client_options){.service_url = data->service_url,
                                   .only_address = data->only_address,
                                   .token = data->secret,
                                   .auth_method = "none",
                                   .auth_plugin = data->auth_plugin,
                                   .auth_params = data->auth_params,
                                   .tls = &data->tls,
                                   .keep_alive_ms = OWN_KEEP_ALIVE_MS};
}
