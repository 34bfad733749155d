// Keys of ZooKeeper's administrator's guide and of Apache's zoo.cfg files that have no effect here.
#include "meta/server/node/zoo_config.h"
#include "runtime/config/config_foreign.h"

#define HARMLESS(key, text) \
    { .name = (key), .fate = RT_FOREIGN_HARMLESS, .silent = "", .help = (text) }

static const char no_kerberos[] = "SASL has only the mechanism DIGEST-MD5";
static const char no_server_sasl[] = "servers do not authenticate by SASL; use sslQuorum";
static const char no_revocation[] = "revoked certificates would be accepted";

// The provider of SASL has no effect in ZooKeeper either, unless the JVM is given a JAAS file.
#define PROVIDERS                                                      \
    "org.apache.zookeeper.server.auth.X509AuthenticationProvider"      \
    "|org.apache.zookeeper.server.auth.DigestAuthenticationProvider"   \
    "|org.apache.zookeeper.server.auth.IPAuthenticationProvider"       \
    "|org.apache.zookeeper.server.auth.EnsembleAuthenticationProvider" \
    "|org.apache.zookeeper.server.auth.SASLAuthenticationProvider"

// Keys that exist for clients and for the quorum.
#define TLS(prefix, whom)                                                                          \
    REFUSED(prefix "crl", "false", "Check certificates of " whom " against revocation lists.",     \
            no_revocation),                                                                        \
        REFUSED(prefix "ocsp", "false", "Check certificates of " whom " by OCSP.", no_revocation), \
        REFUSED(prefix "protocol", "TLSv1.2|TLSv1.3|TLS", "TLS version for " whom ".",             \
                "set " prefix "enabledProtocols"),                                                 \
        REFUSED(prefix "context.supplier.class", "", "Java class that makes TLS contexts.",        \
                "Java classes are not loaded"),                                                    \
        HARMLESS(prefix "keyStore.type",                                                           \
                 "Has no effect: the type of the key store is detected from its content."),        \
        HARMLESS(prefix "trustStore.type",                                                         \
                 "Has no effect: the type of the trust store is detected from its content."),      \
        HARMLESS(prefix "handshakeDetectionTimeoutMillis",                                         \
                 "Time in which a connection has to show whether it speaks TLS.")

const struct rt_foreign_key meta_zoo_foreign[META_ZOO_FOREIGN_COUNT] = {
    // AUTHENTICATION
    REFUSED("requireClientAuthScheme", "", "Authentication that clients must use.",
            "set sessionRequireClientSASLAuth or enforce.auth.enabled"),
    REFUSED("authProvider.*", PROVIDERS, "Java class that authenticates clients.",
            "only the schemes digest, ip, sasl and x509 exist"),
    REFUSED("ssl.authProvider", "x509", "Scheme that authenticates clients by certificate.",
            "certificates are authenticated as x509"),
    REFUSED("quorum.auth.enableSasl", "false", "Authenticate servers to each other by SASL.",
            no_server_sasl),
    REFUSED("quorum.auth.learnerRequireSasl", "false", "Join only servers that use SASL.",
            no_server_sasl),
    REFUSED("quorum.auth.serverRequireSasl", "false", "Accept only servers that use SASL.",
            no_server_sasl),
    REFUSED("quorum.auth.learner.saslLoginContext", "QuorumLearner",
            "Login context of a server that joins others.", no_server_sasl),
    REFUSED("quorum.auth.server.saslLoginContext", "QuorumServer",
            "Login context of a server that others join.", no_server_sasl),
    REFUSED("quorum.auth.kerberos.servicePrincipal", "zkquorum/localhost",
            "Kerberos principal of the servers.", no_server_sasl),
    REFUSED("quorum.auth.*", "", "Authentication between servers.", no_server_sasl),
    HARMLESS("sasl.client*", "Used by ZooKeeper's clients only."),
    REFUSED("requireKerberosConfig", "false", "Refuse to start without a Kerberos configuration.",
            no_kerberos),
    WARNED("letAnySaslUserDoX", "", "Let every SASL user do everything.",
           "SASL users have the rights that ACLs give them"),
    WARNED("kerberos.*", "false", "Rules that map Kerberos principals to user names.", no_kerberos),
    WARNED("security.auth_to_local", "", "Rules that map Kerberos principals to user names.",
           no_kerberos),
    HARMLESS("jaasLoginRenew", "Time between renewals of a Kerberos login."),
    WARNED("audit.*", "false|org.apache.zookeeper.audit.Slf4jAuditLogger",
           "Write an audit log of all changes.", "no audit log is written"),
    // TLS
    TLS("ssl.", "clients"),
    TLS("ssl.quorum.", "other servers"),
    REFUSED("ssl.clientHostnameVerification", "false",
            "Compare the certificate of a client with its host name.",
            "certificates of clients are not compared with host names"),
    HARMLESS("ssl.hostnameVerification", "Used by ZooKeeper's clients only."),
    HARMLESS("ssl.quorum.clientAuth", "Servers always need certificates of each other."),
    HARMLESS("fips-mode", "Which trust manager Java uses."),
    HARMLESS("sslQuorumReloadCertFiles",
             "Certificate files are always read again when they change."),
    HARMLESS("client.certReload", "Certificate files are always read again when they change."),
    WARNED("client.portUnification", "false", "Accept clients without TLS on secureClientPort.",
           "clients without TLS are refused there"),
    // THE ADMINSERVER
    REFUSED("admin.forceHttps", "false", "Answer the AdminServer's commands over HTTPS only.",
            "the AdminServer speaks plain HTTP; set admin.serverAddress=127.0.0.1"),
    REFUSED("admin.needClientAuth", "false",
            "Ask HTTPS clients of the AdminServer for certificates.",
            "the AdminServer speaks plain HTTP"),
    WARNED("admin.portUnification", "false", "Accept HTTPS on the AdminServer's port, too.",
           "the AdminServer speaks plain HTTP"),
    WARNED("admin.commandURL", "/commands", "Path of the AdminServer's commands.",
           "the path is /commands"),
    WARNED("admin.snapshot.enabled", "false", "Offer the AdminServer's command snapshot.",
           "'geminga meta snapshot' takes one on the server's disk"),
    WARNED("admin.restore.enabled", "false", "Offer the AdminServer's command restore.",
           "snapshots are not restored over HTTP"),
    HARMLESS("admin.rateLimiterIntervalInMS", "Minimum time between two snapshots over HTTP."),
    HARMLESS("admin.idleTimeout", "Time after which idle HTTP connections are closed."),
    HARMLESS("admin.httpVersion", "HTTP version of the AdminServer."),
    HARMLESS("metricsProvider.exportJvmInfo", "Show metrics of the Java virtual machine."),
    HARMLESS("metricsProvider.*", "Internal settings of the metrics provider."),
    WARNED("IPAuthenticationProvider.usexforwardedfor", "false",
           "Take the address of an HTTP client from X-Forwarded-For.",
           "requests through a proxy need an Authorization header"),
    // THE CLUSTER
    WARNED("observerMasterPort", "0|-1", "Port on which followers serve observers.",
           "observers get their data from the leader"),
    WARNED("oraclePath", "", "File that decides which of two servers continues without the other.",
           "a cluster of two servers needs both"),
    WARNED("multiAddress.enabled", "false", "Allow several addresses of one server.",
           "each server has one address"),
    HARMLESS("multiAddress.*", "How several addresses of one server are tried."),
    WARNED("leaderServes", "yes|true", "Let the leader serve clients.",
           "the leader serves clients"),
    WARNED("electionAlg", "3", "Algorithm of the leader election.", "leaders are elected by Raft"),
    HARMLESS("peerType", "Has no effect: the role in the server line is used."),
    HARMLESS("localSessionsEnabled", "Has no effect: sessions are always known to all servers."),
    HARMLESS("localSessionsUpgradingEnabled",
             "Turn local sessions into global sessions when needed."),
    HARMLESS("syncEnabled", "Let observers write their log."),
    HARMLESS("observer.*", "Timeouts and log of observers."),
    HARMLESS("quorum.cnxn.threads.size", "Threads for connections of other servers."),
    HARMLESS("quorumCnxnTimeoutMs", "Timeout of connections for the leader election."),
    HARMLESS("cnxTimeout", "Timeout of connections for the leader election."),
    HARMLESS("electionPortBindRetry", "Number of attempts to open the election port."),
    HARMLESS("connectToLearnerMasterLimit", "Time that a server has to connect to the leader."),
    HARMLESS("fastleader.*", "Timeouts of the leader election."),
    HARMLESS("leader.*", "Internal limits of the leader."),
    HARMLESS("learner.*", "Connections between followers and the leader."),
    HARMLESS("follower.*", "Request handling of followers."),
    HARMLESS("leaderConnectDelayDuringRetryMs", "Pause between attempts to reach the leader."),
    HARMLESS("forward_learner_requests_to_commit_processor_disabled",
             "Internal order of request processing."),
    // LIMITS
    WARNED("request_throttle_max_requests", "0",
           "Number of unfinished requests above which further requests wait.",
           "globalOutstandingLimit limits unfinished requests"),
    WARNED("connection_throttle_tokens", "0", "Limit on the rate of new connections.",
           "maxCnxns and maxClientCnxns limit connections"),
    WARNED("largeRequestMaxBytes", "-1",
           "Maximum total size of large requests that are unfinished.",
           "jute.maxbuffer limits each request"),
    WARNED("throttled_op_wait_time", "0", "Waiting time after which a request is refused.",
           "requests are not refused because of their waiting time"),
    HARMLESS("largeRequestThreshold", "Size from which a request is large."),
    HARMLESS("connection_throttle_*", "Settings of the limit on the rate of new connections."),
    HARMLESS("request_*", "Settings of request throttling."),
    HARMLESS("request.timeout", "Used by ZooKeeper's clients only."),
    // STORAGE AND THREADS
    WARNED("emulate353TTLNodes", "false", "Read TTL nodes of ZooKeeper 3.5.3.",
           "data directories of ZooKeeper are not read"),
    WARNED("datadir.autocreate", "true", "Create missing data directories.",
           "missing data directories are created"),
    HARMLESS("autopurge.*", "Old snapshots and logs are always removed."),
    HARMLESS("fsync.warningthresholdms", "Duration above which a slow sync is logged."),
    HARMLESS("preAllocSize", "Size by which log files grow."),
    HARMLESS("snapSizeLimitInKb", "Log size that leads to a snapshot."),
    HARMLESS("txnLogSizeLimitInKb", "Size of one log file."),
    HARMLESS("commitLogCount", "Writes kept in memory for other servers."),
    HARMLESS("snapshotSizeFactor",
             "Size of the log above which other servers are sent a snapshot instead."),
    HARMLESS("snapshot.*", "Format and check of ZooKeeper's snapshots."),
    HARMLESS("forceSnapshotSync", "Always send snapshots to other servers instead of the log."),
    HARMLESS("serializeLastProcessedZxid.enabled", "Format of ZooKeeper's snapshots."),
    HARMLESS("digest.enabled", "Has no effect: digests of the data are always compared."),
    HARMLESS("closeSessionTxn.enabled", "Format of ZooKeeper's log."),
    HARMLESS("enableEagerACLCheck", "Also check ACLs of writes before they are proposed."),
    HARMLESS("maxBatchSize", "Maximum number of writes that are synced together."),
    HARMLESS("flushDelay", "Time for which writes wait to be synced together."),
    HARMLESS("maxWriteQueuePollTime", "Time for which writes wait to be synced together."),
    HARMLESS("maxResponseCacheSize", "Size of the cache of encoded replies."),
    HARMLESS("maxGetChildrenResponseCacheSize", "Size of the cache of encoded replies."),
    HARMLESS("bitHashCacheSize", "Cache of the watch manager."),
    HARMLESS("watch*", "Internal settings of the watch manager."),
    HARMLESS("maxInProcessingDeadWatchers", "Internal setting of the watch manager."),
    HARMLESS("commitProcessor.*", "Threads of ZooKeeper."),
    HARMLESS("nio.*", "Threads of ZooKeeper's network layer."),
    HARMLESS("netty.*", "Settings of ZooKeeper's network layer."),
    HARMLESS("serverCnxnFactory", "Java class of the network layer."),
    HARMLESS("clientPortListenBacklog", "Number of connections that wait to be accepted."),
    HARMLESS("tcpKeepAlive", "Has no effect: TCP keepalive is always used between servers."),
    HARMLESS("clientTcpKeepAlive",
             "Has no effect: TCP keepalive is always used on client connections."),
    HARMLESS("intBufferStartingSizeBytes", "Size of a buffer."),
    HARMLESS("pathStats.*", "Statistics of paths in the log."),
    HARMLESS("messageTracker.*", "Log of the messages between servers."),
    HARMLESS("jvm.pause.*", "Log pauses of the Java virtual machine."),
    HARMLESS("jmx.*", "Java's management interface."),
    HARMLESS("log.*", "Files of ZooKeeper's log."),
    HARMLESS("root.logger", "Level of ZooKeeper's log."),
    HARMLESS("console.threshold", "Level of ZooKeeper's log."),
    // Aliases of options. They are listed so that the two wildcard rows below do not match them.
    HARMLESS("zookeeper.4lw.commands.whitelist", "The same as 4lw.commands.whitelist."),
    HARMLESS("zookeeper.DigestAuthenticationProvider.superDigest",
             "The same as DigestAuthenticationProvider.superDigest."),
    HARMLESS("zookeeper.X509AuthenticationProvider.superUser",
             "The same as X509AuthenticationProvider.superUser."),
    HARMLESS("zookeeper.forceSync", "The same as forceSync."),
    HARMLESS("zookeeper.skipACL", "The same as skipACL."),
    HARMLESS("zookeeper.extendedTypesEnabled", "The same as extendedTypesEnabled."),
    HARMLESS("zookeeper.enforceQuota", "The same as enforceQuota."),
    HARMLESS("zookeeper.db.autocreate", "The same as db.autocreate."),
    HARMLESS("zookeeper.enforce.auth.enabled", "The same as enforce.auth.enabled."),
    HARMLESS("zookeeper.admin.enableServer", "The same as admin.enableServer."),
    HARMLESS("zookeeper.enforce.auth.schemes", "The same as enforce.auth.schemes."),
    REFUSED("zookeeper.enforce.auth.*", "",
            "Other keys with this prefix have no effect, as in ZooKeeper.",
            "clients without authentication would be served: write the key without \"zookeeper.\""),
    WARNED("zookeeper.*", "", "Other keys with this prefix have no effect, as in ZooKeeper.",
           "write the key without \"zookeeper.\""),
};
