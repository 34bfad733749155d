// Common code of the commands that connect to brokers as a client: flags, connection, shutdown.
//
// The main thread sets everything up and waits; all other code runs on one loop.
#ifndef GEMINGA_CLI_SHARED_PULSAR_RUN_H
#define GEMINGA_CLI_SHARED_PULSAR_RUN_H

#include "cli/shared/command.h"
#include "cli/shared/pulsar_auth.h"
#include "client/consumer.h"
#include "client/producer.h"
#include "runtime/config/option_rows.h"
#include "runtime/real/real.h"

// First member of the configuration struct of each such command.
struct pulsar_access {
    char *service_url, *auth_plugin, *auth_params, *user, *password_file, *listener;
    char *ca_file, *cert_file, *key_file;
    bool allow_insecure, verify_host;
    uint64_t operation_timeout_ms;
};

#define PULSAR_AT(member) offsetof(struct pulsar_access, member)
#define PULSAR_ACCESS_OPTIONS                                                                     \
    TEXT_OPTION(                                                                                  \
        "serviceUrl", PULSAR_AT(service_url), "pulsar://localhost:6650",                          \
        "Addresses of the brokers: pulsar://host:port[,host:port..], or pulsar+ssl:// for TLS.",  \
        .also = "url"),                                                                           \
        TEXT_OPTION("user", PULSAR_AT(user), "", PULSAR_USER_HELP),                               \
        TEXT_OPTION("passwordFile", PULSAR_AT(password_file), "", PULSAR_PASSWORD_FILE_HELP),     \
        TEXT_OPTION("authParams", PULSAR_AT(auth_params), "", PULSAR_AUTH_PARAMS_HELP,            \
                    .also = "token"),                                                             \
        TEXT_OPTION("authPlugin", PULSAR_AT(auth_plugin), "", PULSAR_AUTH_PLUGIN_HELP),           \
        TEXT_OPTION("listenerName", PULSAR_AT(listener), "",                                      \
                    "Name of the brokers' advertised listener that the client connects to."),     \
        TEXT_OPTION(                                                                              \
            "tlsTrustCertsFilePath", PULSAR_AT(ca_file), "",                                      \
            "File with the CA certificates that brokers' certificates are checked against.",      \
            .also = "trustCertFile"),                                                             \
        TEXT_OPTION("tlsCertificateFilePath", PULSAR_AT(cert_file), "",                           \
                    "File with the client certificate, for brokers that require one."),           \
        TEXT_OPTION("tlsKeyFilePath", PULSAR_AT(key_file), "",                                    \
                    "File with the private key of the client certificate."),                      \
        BOOL_OPTION("tlsAllowInsecureConnection", PULSAR_AT(allow_insecure), "false",             \
                    "Accept any certificate of a broker, without checking it."),                  \
        BOOL_OPTION(                                                                              \
            "tlsEnableHostnameVerification", PULSAR_AT(verify_host), "true",                      \
            "Check that a broker's certificate is issued for the host name of its address."),     \
        DURATION_OPTION("operationTimeout", PULSAR_AT(operation_timeout_ms), "30s", RT_NS_PER_MS, \
                        1, 24 * 3600 * 1000, "Longest time to wait for a reply of a broker.")

struct pulsar_run {
    const char *command;  // for error messages
    struct rt_machine *machine;
    struct rt_loop *loop;
    struct client *client;
    const struct pulsar_access *access;
    struct pulsar_auth auth;
    struct rt_tls tls;
    // Called on the loop. `stop` is called when the command was interrupted or its time is over;
    // the command must close its producers or consumers and then call pulsar_run_end.
    void (*start)(struct pulsar_run *run);
    void (*stop)(struct pulsar_run *run);
    uint64_t backoff_max_ms;  // between attempts to connect; 0: the client's default
    bool is_stopping;
    int status;
    struct rt_signals signals;
    struct rt_latch *over;
    struct rt_task task, closed;
    struct rt_timer trouble;  // prints a message while no broker can be reached
    uint64_t complains_at_ns;
    bool has_given_up;  // the address can never work, so the command was stopped
};

// Fills the configuration from flags and environment. Arguments that are not flags are returned in
// `rest`, which needs room for call->argc entries. Returns CLI_USAGE after printing an error.
// Commands of the admin API also accept --url, which is what the others call their address.
int pulsar_config_load(const struct cli_call *call, const char *command, void *config,
                       const char **rest, size_t *rest_count);

// Runs the command until it ends. Returns the exit status.
int pulsar_run(struct pulsar_run *run, const char *command, const struct pulsar_access *access);
// Call once, when everything that was opened is closed.
void pulsar_run_end(struct pulsar_run *run, int status);
void pulsar_run_stop(struct pulsar_run *run);  // same effect as an interrupt

// Prints "geminga COMMAND: ..." to stderr.
void pulsar_complain(const char *command, const char *format, ...) RT_PRINTF(2, 3);
// Prints why a producer or consumer could not be opened, unless the run has said so already.
void pulsar_run_explain(const struct pulsar_run *run, client_result result, const char *why);

// Parses "k1=v1,k2=v2". Returns false when it is malformed.
bool pulsar_properties_parse(const char *text, struct rt_arena *arena,
                             struct proto_pulsar_property **properties, size_t *count);
// Reads a whole file, or stdin if the path is "-".
bool pulsar_file_read(const char *command, const char *path, struct rt_buf *content);
// Like pulsar_file_read, for text, through runtime/text_file.h.
bool pulsar_text_read(const char *command, const char *path, struct rt_buf *text);

#endif
