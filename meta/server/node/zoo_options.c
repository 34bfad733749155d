// The keys of zoo.cfg, with names and defaults of ZooKeeper's administrator's guide.
#include <string.h>

#include "meta/server/node/zoo_config.h"
#include "runtime/config/option_rows.h"
#include "runtime/digest/sha256.h"

#define AT(member) offsetof(struct meta_zoo_values, member)
#define MIB (INT64_C(1) << 20)

// These keys also have the name of their Java property, with "zookeeper." in front.
#define PROPERTY(kind, key, field, value, text) \
    OPTION_ROW(RT_OPTION_##kind, key, AT(field), value, text, .also = "zookeeper." key)

// Files may be PEM or PKCS#12.
#define SSL(prefix, field, whom)                                                                \
    TEXT_OPTION(prefix "keyStore.location", AT(field.cert), "",                                 \
                "File with the certificate and private key for connections with " whom "."),    \
        TEXT_OPTION(prefix "key.location", AT(field.key), "",                                   \
                    "File with the private key, if it is not in " prefix "keyStore.location."), \
        TEXT_OPTION(prefix "keyStore.password", AT(field.key_password), "",                     \
                    "Password of the private key."),                                            \
        TEXT_OPTION(prefix "keyStore.passwordPath", AT(field.key_password_file), "",            \
                    "File with the password of the private key."),                              \
        TEXT_OPTION(prefix "trustStore.location", AT(field.ca), "",                             \
                    "File with the CA certificates that " whom " are checked against."),        \
        TEXT_OPTION(prefix "trustStore.password", AT(field.ca_password), "",                    \
                    "Password of " prefix "trustStore.location."),                              \
        TEXT_OPTION(prefix "trustStore.passwordPath", AT(field.ca_password_file), "",           \
                    "File with the password of " prefix "trustStore.location."),                \
        TEXT_OPTION(prefix "enabledProtocols", AT(field.versions), "",                          \
                    "TLS versions for " whom ", with commas: TLSv1.3, TLSv1.2. Empty: both."),  \
        TEXT_OPTION(prefix "ciphersuites", AT(field.ciphers), "",                               \
                    "Cipher suites for " whom                                                   \
                    ", with commas. Empty: those of the OpenSSL library.")

static rt_err algorithm_check(const struct rt_option *option, const char *value,
                              struct rt_why *why) {
    uint8_t digest[RT_DIGEST_SIZE_MAX];
    (void)option;
    if (rt_digest_of(value, (struct rt_bytes){0}, digest)) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "is unknown; known are SHA1, SHA-256, SHA-512 and SHA3-256");
}

// An unknown scheme would lock out all clients, or would never be asked for.
static rt_err schemes_check(const struct rt_option *option, const char *value, struct rt_why *why) {
    static const char *const known[] = {"digest", "x509", "ip", "sasl"};
    (void)option;
    for (const char *at = value; *at;) {
        at += strspn(at, ", ");
        size_t size = strcspn(at, ", ");
        bool is_known = size == 0;
        for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
            is_known |= strlen(known[i]) == size && memcmp(at, known[i], size) == 0;
        if (!is_known)
            return rt_why_set(why, RT_EINVAL,
                              "has '%.*s'; the schemes are digest, x509, sasl and ip", (int)size,
                              at);
        at += size;
    }
    return RT_OK;
}

static const struct rt_option options[] = {
    TEXT_OPTION("dataDir", AT(data_dir), "data/meta",
                "Directory of the log, the data, the snapshots and the file myid."),
    TEXT_OPTION("dataLogDir", AT(data_log_dir), "", "Has no effect: the log is kept in dataDir."),
    INT_OPTION("clientPort", AT(client_port), "-1", -1, 65535,
               "Port for ZooKeeper clients. 0 takes a free port. -1 uses the client port of the "
               "server's own server line, if it has one."),
    TEXT_OPTION("clientPortAddress", AT(client_address), "",
                "Address that the port for clients listens on; 0.0.0.0 is all. It is required "
                "unless clients need a login."),
    INT_OPTION("secureClientPort", AT(secure_client_port), "-1", -1, 65535,
               "Port for ZooKeeper clients that use TLS. 0 takes a free port. -1 opens none."),
    TEXT_OPTION("secureClientPortAddress", AT(secure_client_address), "",
                "Address that the port for TLS clients listens on; 0.0.0.0 is all. It is required "
                "unless clients need a login or a certificate."),
    BOOL_OPTION(
        "quorumListenOnAllIPs", AT(listen_on_all), "false",
        "Listen for other servers on all addresses, not only on that of the own server line."),
    INT_OPTION("tickTime", AT(tick_ms), "3000", 1, 3600000,
               "Length of a tick in milliseconds. Session timeouts and initLimit are based on it."),
    INT_OPTION("initLimit", AT(init_limit), "10", 1, 100000,
               "Number of ticks that a server with the file dataDir/initialize waits for the other "
               "servers before it creates the cluster with a majority."),
    INT_OPTION("syncLimit", AT(sync_limit), "5", 1, 100000,
               "Has no effect: Raft needs no such limit."),
    INT_OPTION("minSessionTimeout", AT(session_timeout_min_ms), "-1", -1, INT32_MAX,
               "Minimum session timeout in milliseconds. -1 is two ticks."),
    INT_OPTION("maxSessionTimeout", AT(session_timeout_max_ms), "-1", -1, INT32_MAX,
               "Maximum session timeout in milliseconds. -1 is twenty ticks."),
    INT_OPTION("maxClientCnxns", AT(connections_per_host_max), "60", 0, INT32_MAX,
               "Maximum number of client connections from one IP address. 0 is no limit."),
    INT_OPTION("maxCnxns", AT(connections_max), "0", 0, INT32_MAX,
               "Maximum number of client connections. 0 is no limit."),
    INT_OPTION(
        "globalOutstandingLimit", AT(outstanding_max), "1000", 1, INT32_MAX,
        "Number of unfinished requests above which the server stops reading further requests."),
    SIZE_OPTION("jute.maxbuffer", AT(frame_size_max), "10485760", 1024, 2048 * MIB,
                "Maximum size of a request, at most 30 MiB. The default is the value that Pulsar "
                "sets for ZooKeeper.",
                .also = "juteMaxbuffer"),
    PROPERTY(TEXT, "4lw.commands.whitelist", words, "*",
             "Four-letter commands that are answered, with commas. * allows all, but where clients "
             "need a login, dump, wchc and wchp have to be named."),
    PROPERTY(TEXT, "DigestAuthenticationProvider.superDigest", super_digest, "",
             "Super user as super:HASH. ACLs do not restrict this user."),
    TEXT_OPTION("DigestAuthenticationProvider.digestAlg", AT(digest_algorithm), "SHA1",
                "Hash of passwords in ACLs of the scheme digest: SHA1, SHA-256, SHA-512 or "
                "SHA3-256. All servers need the same.",
                .check = algorithm_check),
    BOOL_OPTION("DigestAuthenticationProvider.enabled", AT(digest_enabled), "true",
                "Let clients authenticate with the scheme digest."),
    TEXT_OPTION("ensembleAuthName", AT(ensemble_names), "",
                "Names of this cluster, with commas. Clients that expect another cluster are "
                "disconnected."),
    PROPERTY(
        TEXT, "X509AuthenticationProvider.superUser", x509_super_user, "",
        "Subject of the client certificate of the super user. ACLs do not restrict this user."),
    PROPERTY(BOOL, "forceSync", force_sync, "yes",
             "Acknowledge a write only after it is synced to disk."),
    PROPERTY(BOOL, "skipACL", skip_acl, "no",
             "Ignore ACLs, so that every client may read and change all znodes."),
    PROPERTY(BOOL, "extendedTypesEnabled", extended_types, "false",
             "Allow clients to create TTL nodes."),
    PROPERTY(BOOL, "enforceQuota", enforce_quota, "false",
             "Refuse writes that exceed a hard quota."),
    BOOL_OPTION("reconfigEnabled", AT(reconfig_enabled), "false",
                "Allow clients to change the members of the cluster. 'geminga meta add' and "
                "'remove' need it from other computers, or if there is a super user."),
    BOOL_OPTION("readonlymode.enabled", AT(read_only_mode), "false",
                "Serve clients that accept read-only servers while there is no leader. They read "
                "the state that this server knew last."),
    PROPERTY(BOOL, "db.autocreate", autocreate, "true",
             "Allow servers without data to create a cluster when all of them run. Otherwise this "
             "needs a file dataDir/initialize."),
    BOOL_OPTION("standaloneEnabled", AT(standalone_enabled), "true",
                "Has no effect: a single server is a cluster of one member."),
    PROPERTY(BOOL, "enforce.auth.enabled", enforce_auth, "false",
             "Refuse requests of clients that have not authenticated."),
    TEXT_OPTION("enforce.auth.schemes", AT(enforce_auth_schemes), "",
                "Authentication schemes that enforce.auth.enabled accepts, with commas: digest, "
                "x509, sasl or ip.",
                .also = "zookeeper.enforce.auth.schemes", .check = schemes_check),
    TEXT_OPTION("java.security.auth.login.config", AT(jaas_file), "",
                "JAAS file with the users and passwords that clients authenticate with by SASL "
                "(DIGEST-MD5). ZooKeeper gets it as a flag of its JVM."),
    TEXT_OPTION("sasl.serverconfig", AT(sasl_section), "Server", "Section of the JAAS file."),
    TEXT_OPTION("superUser", AT(sasl_super_user), "",
                "SASL name of the super user. ACLs do not restrict this user."),
    BOOL_OPTION("sessionRequireClientSASLAuth", AT(require_sasl), "false",
                "Refuse requests of clients that have not authenticated by SASL."),
    BOOL_OPTION("allowSaslFailedClients", AT(allow_failed_sasl), "false",
                "Serve clients whose SASL authentication failed, without its rights."),
    PROPERTY(BOOL, "admin.enableServer", admin_enabled, "true",
             "Open the HTTP port of the AdminServer."),
    INT_OPTION("admin.serverPort", AT(admin_port), "8080", 0, 65535,
               "Port for HTTP. 0 takes a free port."),
    TEXT_OPTION("admin.serverAddress", AT(admin_address), "0.0.0.0",
                "Address that the HTTP port listens on."),
    TEXT_OPTION("metricsProvider.className", AT(metrics_class), "",
                "PrometheusMetricsProvider also serves /metrics on metricsProvider.httpPort."),
    INT_OPTION("metricsProvider.httpPort", AT(metrics_port), "7000", 0, 65535,
               "Port for /metrics. 0 takes a free port."),
    TEXT_OPTION("metricsProvider.httpHost", AT(metrics_address), "0.0.0.0",
                "Address that the port for /metrics listens on."),
    RT_METRICS_PORT_OPTIONS(offsetof(struct meta_zoo_values, metrics_tls)),
    TEXT_OPTION("dynamicConfigFile", AT(dynamic_config_file), "", "File with the server lines."),
    INT_OPTION("snapCount", AT(snap_count), "100000", 2, INT32_MAX,
               "Number of writes between two snapshots."),
    INT_OPTION("znode.container.checkIntervalMs", AT(container_check_ms), "60000", 0, INT32_MAX,
               "Milliseconds between two searches for empty container nodes and expired TTL nodes. "
               "0 disables them."),
    INT_OPTION("znode.container.maxPerMinute", AT(container_reap_max), "10000", 1, INT32_MAX,
               "Maximum number of container and TTL nodes that are removed per minute."),
    INT_OPTION("znode.container.maxNeverUsedIntervalMs", AT(container_never_used_ms), "300000", 0,
               INT32_MAX,
               "Age in milliseconds at which container nodes that never had children are removed. "
               "0 keeps them."),
    SSL("ssl.", client_ssl, "clients"),
    TEXT_OPTION("ssl.clientAuth", AT(ssl_client_auth), "need",
                "Certificates of TLS clients: need requires one, want checks one if the client "
                "sends it, none checks nothing."),
    BOOL_OPTION("sslQuorum", AT(ssl_quorum), "false", "Use TLS for connections between servers."),
    BOOL_OPTION("portUnification", AT(unifies_peer_port), "false",
                "Accept other servers with and without TLS, while sslQuorum is turned on or off by "
                "a rolling restart."),
    BOOL_OPTION("geminga.requireTls", AT(requires_tls), "false",
                "Open no clientPort, and do not start unless other servers need TLS, too."),
    SSL("ssl.quorum.", quorum_ssl, "other servers"),
    BOOL_OPTION("ssl.quorum.hostnameVerification", AT(ssl_quorum_names), "true",
                "Check that another server's certificate is issued for its host name."),
    SIZE_OPTION("geminga.cacheBytes", AT(cache_bytes), "64M", MIB, MIB << 20,
                "Memory for blocks of the data store."),
    SIZE_OPTION("geminga.nodeBytes", AT(node_bytes), "16M", MIB, MIB << 20,
                "Memory for recently used znodes."),
    INT_OPTION("geminga.myid", AT(my_id), "0", 0, 254,
               "Id of this server. 0 reads it from the file dataDir/myid."),
    BOOL_OPTION("geminga.join", AT(join), "false",
                "Start without data and wait until the server is added to a cluster."),
    BOOL_OPTION("geminga.alone", AT(left_alone), "false",
                "Let a former member of a cluster continue alone, with a configuration without "
                "server lines. Use it only if the other servers are lost for good."),
    BOOL_OPTION("geminga.zooKeeperPasswords", AT(zookeeper_passwords), "false",
                "Derive the password of a new session from its id, as ZooKeeper does, so that the "
                "session survives 'geminga meta export'. Any client can compute such a password."),
    TEXT_OPTION("geminga.adminTokenFile", AT(admin_token_file), "",
                "File with a token. Requests from other computers to the HTTP port may change the "
                "cluster if they send it as 'Authorization: Bearer TOKEN'. The file may be created "
                "or replaced while the server runs."),
    TEXT_OPTION("geminga.httpAllowedOrigins", AT(http_allowed_origins), "",
                "Web pages of other sites that may use the HTTP ports, and further names of a port "
                "on a loopback address, with commas: origins such as https://app.example:8443, "
                "host names, or *."),
    INT_OPTION(
        "geminga.electionMs", AT(election_ms), "500", 100, 60000,
        "Milliseconds without contact to the leader after which a follower starts an election."),
};

static const char *const protecting[] = {"clientPortAddress",
                                         "secureClientPort",
                                         "secureClientPortAddress",
                                         "admin.serverAddress",
                                         "enforce.auth.enabled",
                                         "enforce.auth.schemes",
                                         "sessionRequireClientSASLAuth",
                                         "DigestAuthenticationProvider.superDigest",
                                         "sslQuorum",
                                         "geminga.requireTls",
                                         "ssl.clientAuth",
                                         "ssl.enabledProtocols",
                                         "ssl.ciphersuites",
                                         NULL};

const struct rt_option_table meta_zoo_options = {.name = "zoo.cfg",
                                                 .options = options,
                                                 .count = sizeof(options) / sizeof(options[0]),
                                                 .env_bare = true,
                                                 .foreign = meta_zoo_foreign,
                                                 .foreign_count = META_ZOO_FOREIGN_COUNT,
                                                 .protecting = protecting};
