// The options of authentication, authorization and TLS, a part of the table in options.c.
    BOOL("authenticationEnabled", authenticates, "false", FIXED,
         "Refuse clients that do not authenticate."),
    TEXT("authenticationProviders", auth_providers, "",
         "Classes that authenticate clients, with commas: AuthenticationProviderToken, "
         "AuthenticationProviderTls, AuthenticationProviderBasic and "
         "oidc.AuthenticationProviderOpenID of org.apache.pulsar.broker.authentication."),
    TIME("authenticationRefreshCheckSeconds", auth_refresh_s, "60", S, FIXED,
         "Interval at which connections are checked for expired credentials."),
    BOOL("authenticateMetricsEndpoint", guards_metrics, "false", FIXED,
         "Refuse /metrics to clients without a login. If it is not set, they get totals without "
         "names; if it is set to false, everybody gets everything."),
    ROLES("metricsRoles", metrics_roles, "",
         "Roles beside superusers that see geminga status, and the metrics of tenants, topics and "
         "subscriptions, with commas. Others get totals without names."),
    ROLES("anonymousUserRole", anonymous_role, "",
         "Role of clients that do not authenticate. Without it they are refused."),
    TEXT(
        "tokenSecretKey", token_secret, "",
        "Secret key of tokens signed with HS256, HS384 or HS512: file:///path or data:;base64,..."),
    TEXT("basicAuthConf", passwords, "",
         "Users beside those of the cluster, as lines of htpasswd or mosquitto_passwd: a path, "
         "file:///path or data:;base64,..."),
    TEXT("tokenPublicKey", token_public_key, "",
         "Public key of tokens signed with RS256, ES256 and the like: file:///path or "
         "data:;base64,..."),
    TEXT("tokenAuthClaim", token_role_claim, "sub",
         "Claim of a token that has the role, or all roles for MultiRolesTokenAuthorizationProvider."),
    TEXT("tokenAudienceClaim", token_audience_claim, "", "Claim of a token that has its audience."),
    TEXT("tokenAudience", token_audience, "",
         "Audience that a token needs. Without it tokens for every audience are accepted."),
    TIME("tokenAllowedClockSkewSeconds", token_skew_s, "0", S, FIXED,
         "Clock difference that is allowed when the times of a token are checked."),
    BOOL("authorizationEnabled", authorizes, "authenticationEnabled", FIXED,
         "Let roles do only what they have permission for. With false, new rules are refused."),
    ROLES("superUserRoles", superusers, "", "Roles that may do everything, with commas."),
    ROLES("geminga.replicatorRoles", replicator_roles, "",
         "Roles of the brokers of other clusters, with commas. Only they and superusers may "
         "publish messages of other clusters."),
    TEXT("geminga.httpAllowedOrigins", http_allowed_origins, "",
         "Web pages of other sites that may use the HTTP port without a token or password, and "
         "further names of a port on a loopback address, with commas: origins such as "
         "https://app.example:8443, host names, or *."),
    TEXT("geminga.auditLog", audit_log, "",
         "Where failed logins, denials and administrative changes are written: the path of a file, "
         "log for the server's log, or off. Empty: log if authentication is enabled."),
    INT("geminga.auditLogLinesPerSecond", audit_rate, "100", 1, 100000, FIXED,
        "Budget of each loop for failed logins in the audit log. Denials have the same, and "
        "changes ten times as much. Further events are counted."),
    ROLES("proxyRoles", proxy_roles, "",
         "Roles of Pulsar proxies, with commas. A proxy acts with the permissions of its client."),
    INT("brokerServicePortTls", port_tls, "-1", -1, 65535, FIXED,
        "Port for Pulsar clients over TLS. 0 takes a free port, -1 is none."),
    INT("webServicePortTls", web_port_tls, "-1", -1, 65535, FIXED,
        "Port for HTTPS. 0 takes a free port, -1 is none."),
    TEXT("tlsCertificateFilePath", tls_cert, "",
         "PEM file with the certificate of the broker. A changed file takes effect without a "
         "restart."),
    TEXT("tlsKeyFilePath", tls_key, "", "PEM file with the private key of the broker."),
    TEXT("tlsTrustCertsFilePath", tls_ca, "",
         "PEM file with the certificate authorities that sign client certificates."),
    TEXT("tlsProtocols", tls_versions, "",
         "TLS versions for Pulsar clients, with commas: TLSv1.3, TLSv1.2. Empty: both."),
    TEXT("tlsCiphers", tls_ciphers, "",
         "Cipher suites for Pulsar clients, with commas. Empty: those of the OpenSSL library."),
    TEXT("webServiceTlsProtocols", web_tls_versions, "", "TLS versions for HTTPS."),
    TEXT("webServiceTlsCiphers", web_tls_ciphers, "", "Cipher suites for HTTPS."),
    BOOL("tlsRequireTrustedClientCertOnConnect", tls_demands_certificates, "false", FIXED,
         "Refuse TLS clients without a trusted certificate."),
    BOOL("tlsAllowInsecureConnection", tls_believes_anybody, "false", FIXED,
         "Accept client certificates without verifying them. Clients get no role from such a "
         "certificate."),

    TEXT("authorizationProvider", authorization_provider,
         "org.apache.pulsar.broker.authorization.PulsarAuthorizationProvider",
         "Class that decides what a role may do: PulsarAuthorizationProvider, or "
         "MultiRolesTokenAuthorizationProvider for tokens with several roles."),
    BOOL("authenticateOriginalAuthData", authenticates_original, "false", FIXED,
         "Verify the credentials of the client that a proxy forwards."),
    BOOL("authorizationAllowWildcardsMatching", authorizes_wildcards, "false", FIXED,
         "Let roles in permissions begin or end with *, which stands for any text."),
    TEXT("geminga.brokerSecretFile", broker_secret_file, "",
         "File with a secret of 32 or more letters and digits, by which the brokers of a cluster "
         "log in to each other. The first line is shown, and every line is accepted."),
    TEXT("geminga.firstUsersFile", first_users_file, "",
         "File of 'geminga init --secure' with the first users. They are added once "
         "in the life of a cluster."),
    TEXT("brokerClientAuthenticationPlugin", client_auth_plugin, "",
         "Authentication plugin with which this broker connects to other clusters, and to the "
         "brokers of its own in place of geminga.brokerSecretFile."),
    TEXT("brokerClientAuthenticationParameters", client_auth_params, "",
         "Parameters of brokerClientAuthenticationPlugin, such as token:..., file:///path, or "
         "JSON with issuerUrl and privateKey for AuthenticationOAuth2."),
    BOOL("brokerClientTlsEnabled", client_tls, "false", FIXED,
         "Connect to other brokers over TLS."),
    BOOL("tlsHostnameVerificationEnabled", client_tls_verifies_host, "true", FIXED,
         "Compare the host name of another broker with its certificate."),
    TEXT("brokerClientTlsProtocols", client_tls_versions, "",
         "TLS versions for connections to other brokers."),
    TEXT("brokerClientTlsCiphers", client_tls_ciphers, "",
         "Cipher suites for connections to other brokers."),
    TEXT("brokerClientTrustCertsFilePath", client_tls_ca, "",
         "PEM file with the certificate authorities that sign certificates of other brokers."),
    TEXT("brokerClientCertificateFilePath", client_tls_cert, "",
         "PEM file with the certificate that this broker shows to other brokers."),
    TEXT("brokerClientKeyFilePath", client_tls_key, "",
         "PEM file with the private key of that certificate."),
