// The texts of the files that `geminga init` writes, and its advice.
#include <stdio.h>
#include <string.h>

#include "cli/init_plan.h"
#include "cli/servers/standalone_options.h"
#include "runtime/address.h"
#include "runtime/escape.h"

// In these texts @ stands for the folder of the files.
static const char client_security[] =
    "\n# Clients need TLS and a password. 'geminga users' manages the users.\n"
    "brokerServicePort=\nbrokerServicePortTls=6651\n"
    "webServicePort=\nwebServicePortTls=8443\n"
    "tlsCertificateFilePath=@/server.pem\ntlsKeyFilePath=@/server.key\n"
    "authenticationEnabled=true\nauthorizationEnabled=true\nauthenticateMetricsEndpoint=true\n"
    "authenticationProviders=org.apache.pulsar.broker.authentication.AuthenticationProviderBasic\n"
    "geminga.firstUsersFile=@/first-users.json\n"
    "\n# Connections to the brokers of this cluster\n"
    "geminga.brokerSecretFile=@/broker.secret\n"
    "brokerClientTlsEnabled=true\nbrokerClientTrustCertsFilePath=@/ca.pem\n"
    "tlsHostnameVerificationEnabled=true\n";
static const char metadata_client_security[] =
    "\n# Connections between the tiers need a certificate of inner-ca.pem.\n"
    "zookeeper.client.secure=true\nzookeeper.ssl.trustStore.location=@/inner-ca.pem\n"
    "zookeeper.ssl.keyStore.location=@/inner.pem\nzookeeper.ssl.key.location=@/inner.key\n";
static const char bookie_client_security[] =
    "bookkeeperTLSClientAuthentication=true\nbookkeeperTLSTrustCertsFilePath=@/inner-ca.pem\n"
    "bookkeeperTLSCertificateFilePath=@/inner.pem\nbookkeeperTLSKeyFilePath=@/inner.key\n"
    "bookkeeper_tlsHostnameVerificationEnabled=true\n";
static const char bookie_security[] =
    "tlsProviderFactoryClass=org.apache.bookkeeper.tls.TLSContextFactory\n"
    "tlsCertificatePath=@/inner.pem\ntlsKeyStore=@/inner.key\ntlsTrustStore=@/inner-ca.pem\n"
    "tlsClientAuthentication=true\ntlsHostnameVerificationEnabled=true\ngeminga.requireTls=true\n"
    "\n# The HTTP port has neither TLS nor a login.\n"
    "httpServerEnabled=false\nhttpServerPort=8082\nhttpServerHost=127.0.0.1\n";
static const char meta_security[] =
    "\n# Connections between the tiers need a certificate of inner-ca.pem.\n"
    "geminga.requireTls=true\nssl.trustStore.location=@/inner-ca.pem\n"
    "ssl.keyStore.location=@/inner.pem\nssl.key.location=@/inner.key\n"
    "sslQuorum=true\nssl.quorum.trustStore.location=@/inner-ca.pem\n"
    "ssl.quorum.keyStore.location=@/inner.pem\nssl.quorum.key.location=@/inner.key\n"
    "\n# The AdminServer has neither TLS nor a login.\n"
    "admin.enableServer=false\nadmin.serverPort=8081\nadmin.serverAddress=127.0.0.1\n";

static void text_print(const struct init_plan *plan, const char *text, struct rt_buf *out) {
    for (const char *at; (at = strchr(text, '@')); text = at + 1)
        rt_buf_print(out, "%.*s%s", (int)(at - text), text, plan->folder);
    rt_buf_print(out, "%s", text);
}

// SERVERS

static void metrics_port_print(const struct init_plan *plan, int port, struct rt_buf *out) {
    rt_buf_print(out,
                 "\n# Prometheus reads /metrics here, with metrics.pem and metrics.key.\n"
                 "geminga.metricsTlsPort=%d\ngeminga.metricsTlsAddress=%s\n",
                 port, plan->hosts[plan->own].name);
    text_print(plan,
               "geminga.metricsTlsCertificate=@/server.pem\ngeminga.metricsTlsKey=@/server.key\n"
               "geminga.metricsTlsTrustStore=@/ca.pem\n",
               out);
}

static struct rt_buf *file_add(struct init_plan *plan, const char *name) {
    struct init_file *file = &plan->files[plan->file_count++];
    file->name = name;
    if (plan->is_standalone)
        rt_buf_print(&file->text, "%s", STANDALONE_SECURE_HEADLINE);
    else
        rt_buf_print(&file->text, "# Written by 'geminga init' for %s.\n",
                     plan->hosts[plan->own].name);
    return &file->text;
}

static void meta_servers_print(const struct init_plan *plan, const char *separator,
                               struct rt_buf *out) {
    for (size_t i = 0; i < INIT_META_SERVERS; i++)
        rt_buf_print(out, "%s%s:%d", i ? separator : "", plan->hosts[i].in_url,
                     plan->config->is_secure ? 2281 : 2181);
}

static void meta_file_add(struct init_plan *plan) {
    const char *own = plan->hosts[plan->own].name;
    struct rt_buf *out = file_add(plan, "zoo.cfg");
    rt_buf_print(out, "geminga.myid=%zu\n", plan->own + 1);
    rt_buf_print(out, "dataDir=%s/meta\n", plan->data_dir);
    if (plan->config->is_secure) {
        rt_buf_print(out, "secureClientPort=2281\nsecureClientPortAddress=%s\n", own);
    } else {
        rt_buf_print(out, "clientPort=2181\nclientPortAddress=%s\n", own);
        rt_buf_print(out, "admin.serverPort=8081\nadmin.serverAddress=%s\n", own);
    }
    rt_buf_print(out, "tickTime=2000\ninitLimit=10\n");
    for (size_t i = 0; i < INIT_META_SERVERS; i++)
        rt_buf_print(out, "server.%zu=%s:2888:3888\n", i + 1, plan->hosts[i].in_url);
    if (!plan->config->is_secure) return;
    text_print(plan, meta_security, out);
    metrics_port_print(plan, 8441, out);
}

static void bookie_file_add(struct init_plan *plan) {
    const char *own = plan->hosts[plan->own].name, *data = plan->data_dir;
    struct rt_buf *out = file_add(plan, "bookkeeper.conf");
    rt_buf_print(out, "metadataServiceUri=zk+hierarchical://");
    meta_servers_print(plan, ";", out);
    rt_buf_print(out, "/ledgers\nlisteningInterface=%s\nadvertisedAddress=%s\n", own, own);
    rt_buf_print(out, "journalDirectories=%s/bookie/journal\n", data);
    rt_buf_print(out, "ledgerDirectories=%s/bookie/ledgers\n", data);
    rt_buf_print(out, "autoRecoveryDaemonEnabled=true\n");
    if (plan->config->is_secure) {
        text_print(plan, metadata_client_security, out);
        text_print(plan, bookie_security, out);
        metrics_port_print(plan, 8442, out);
    } else {
        rt_buf_print(out, "httpServerEnabled=true\nhttpServerPort=8082\nhttpServerHost=%s\n", own);
    }
}

static bool serves_all_protocols(const struct init_plan *plan) {
    return plan->is_standalone || plan->config->serves_all_protocols;
}

static void listeners_print(const struct init_plan *plan, struct rt_buf *out) {
    static const char *const plain[] = {"kafkaListeners=PLAINTEXT://:9092",
                                        "mqttListeners=mqtt://:1883", "amqpListeners=amqp://:5672",
                                        NULL};
    static const char *const secure[] = {
        "kafkaListeners=SASL_SSL://:9093", "mqttListeners=mqtt+ssl://:8883,ws+ssl://:8084",
        "amqpListeners=amqps://:5671", "geminga.amqpAdminPortTls=15671", NULL};
    rt_buf_print(out, "\n# Further protocols.%s\n",
                 plan->is_standalone ? "" : " All brokers need the same listeners.");
    for (const char *const *line = plan->config->is_secure ? secure : plain; *line; line++)
        rt_buf_print(out, "%s%s\n", serves_all_protocols(plan) ? "" : "#", *line);
}

static void broker_file_add(struct init_plan *plan) {
    const char *own = plan->hosts[plan->own].name, *cluster = plan->config->cluster;
    struct rt_buf *out = file_add(plan, "broker.conf");
    rt_buf_print(out, "clusterName=%s\nmetadataStoreUrl=zk:", cluster[0] ? cluster : "cluster-1");
    meta_servers_print(plan, ",", out);
    rt_buf_print(out, "\nbindAddress=%s\nadvertisedAddress=%s\n", own, own);
    rt_buf_print(out,
                 "metadataStoreSessionTimeoutMillis=10000\n"
                 "managedLedgerDefaultEnsembleSize=2\n"
                 "managedLedgerDefaultWriteQuorum=2\n"
                 "managedLedgerDefaultAckQuorum=2\n");
    listeners_print(plan, out);
    if (!plan->config->is_secure) return;
    text_print(plan, client_security, out);
    text_print(plan, metadata_client_security, out);
    text_print(plan, bookie_client_security, out);
}

static void standalone_file_add(struct init_plan *plan) {
    const char *own = plan->hosts[0].name;
    const char *loopback = strcmp(own, "localhost") == 0 ? "127.0.0.1" : own;
    struct rt_buf *out = file_add(plan, "standalone.conf");
    if (plan->config->cluster[0]) rt_buf_print(out, "clusterName=%s\n", plan->config->cluster);
    rt_buf_print(out, "dataDir=%s\nbindAddress=%s\nadvertisedAddress=%s\n", plan->data_dir,
                 rt_host_is_loopback(loopback) ? loopback : "0.0.0.0", own);
    rt_buf_print(out,
                 "\n# The metadata server and the bookie have no ports.\n"
                 "metaPort=-1\nbookiePort=-1\n");
    listeners_print(plan, out);
    text_print(plan, client_security, out);
}

void init_texts_build(struct init_plan *plan) {
    if (plan->is_standalone) return standalone_file_add(plan);
    if (plan->own < INIT_META_SERVERS) meta_file_add(plan);
    bookie_file_add(plan);
    broker_file_add(plan);
}

// CLIENTS

static void url_print(const struct init_plan *plan, const char *start, int port,
                      struct rt_buf *out) {
    for (size_t i = 0; i < plan->host_count; i++)
        rt_buf_print(out, "%s%s:%d", i ? "," : start,
                     plan->hosts[(plan->own + i) % plan->host_count].in_url, port);
    rt_buf_print(out, "\n");
}

void init_client_conf_print(const struct init_plan *plan, struct rt_buf *out) {
    rt_buf_print(out, "# Written by 'geminga init --secure', for the commands of geminga.\n");
    url_print(plan, "brokerServiceUrl=pulsar+ssl://", 6651, out);
    url_print(plan, "webServiceUrl=https://", 8443, out);
    text_print(plan, "tlsTrustCertsFilePath=@/ca.pem\ntlsEnableHostnameVerification=true\n", out);
    rt_buf_print(out, "user=%s\n", plan->user);
    if (plan->password_file) rt_buf_print(out, "passwordFile=%s\n", plan->password_file);
}

// ADVICE

// Prints a line with a path that can be pasted into a shell.
static void command_print(const char *before, const char *folder, const char *after) {
    struct rt_buf word = {0};
    rt_escape_shell_word(&word, rt_bytes_of(folder));
    printf("%s%.*s%s\n", before, (int)word.size, (const char *)word.data, after);
    rt_buf_fini(&word);
}

static void client_instructions_print(const struct init_plan *plan) {
    const char *host = plan->hosts[plan->own].in_url;
    printf("\nClients trust %s/ca.pem and log in as %s", plan->folder, plan->user);
    if (plan->password_file) printf(", with the password in %s", plan->password_file);
    printf(":\n  Pulsar   pulsar+ssl://%s:6651, with AuthenticationBasic\n", host);
    if (serves_all_protocols(plan))
        printf(
            "  Kafka    %s:9093, with SASL_SSL and SCRAM-SHA-256, SCRAM-SHA-512 or PLAIN\n"
            "  MQTT     mqtts://%s:8883, or wss://%s:8084\n"
            "  AMQP     amqps://%s:5671; the management API is https://%s:15671\n",
            host, host, host, host, host);
    printf("  console  https://%s:8443/console; the admin API and /metrics have this port too\n",
           host);
    if (!plan->is_standalone)
        printf(
            "  metrics  of metadata servers and bookies: ports 8441 and 8442, with metrics.pem\n");
    command_print("  geminga  export PULSAR_CLIENT_CONF=", plan->folder, "/client.conf");
    printf("           geminga status; geminga users add NAME\n");
}

static void start_instructions_print(const struct init_plan *plan) {
    const bool is_service = strcmp(plan->folder, INIT_SERVICE_DIR) == 0;
    if (plan->is_standalone && is_service) {
        printf("Start the server:\n  systemctl enable --now geminga-standalone\n");
    } else if (plan->is_standalone) {
        command_print("Start the server:\n  geminga standalone --config ", plan->folder,
                      "/standalone.conf");
    } else {
        if (!is_service) printf("The services read these files from /etc/geminga.\n");
        printf("Start them:\n  systemctl enable --now%s geminga-bookie geminga-broker\n",
               plan->own < INIT_META_SERVERS ? " geminga-meta" : "");
    }
}

void init_next_steps_print(const struct init_plan *plan) {
    const struct init_host *own = &plan->hosts[plan->own];
    if (!plan->config->is_secure) {
        printf("\nThe servers accept every client that reaches %s; see docs/security.md.\n",
               own->in_url);
        start_instructions_print(plan);
        printf(
            "When all machines run, check the cluster:\n"
            "  geminga status --admin-url http://%s:8080\n",
            own->in_url);
        return;
    }
    printf("\n");
    if (!plan->is_standalone && plan->own == 0) {
        printf("Copy the authority to each other machine, and run the same command there:\n");
        command_print("  scp -rp ", plan->authority, " HOST:" INIT_SERVICE_DIR "/");
    }
    printf(
        "No server reads %s. It can sign certificates, so move it to a safe place; --renew "
        "needs it.\n",
        plan->authority);
    if (plan->is_standalone && rt_host_is_loopback(own->name))
        printf("Only this computer can connect; with --host NAME others can.\n");
    start_instructions_print(plan);
    client_instructions_print(plan);
}
