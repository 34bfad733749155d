// The connection of `geminga admin` and `geminga status` to the admin API of a broker:
// authentication, TLS, redirects, output. All calls block; not for use on a loop.
#ifndef GEMINGA_CLI_ADMIN_ADMIN_SESSION_H
#define GEMINGA_CLI_ADMIN_ADMIN_SESSION_H

#include "cli/admin/admin_words.h"
#include "cli/shared/command.h"
#include "cli/shared/http_fetch.h"
#include "cli/shared/pulsar_auth.h"
#include "runtime/config/option_rows.h"
#include "runtime/json/json.h"

// First member of the configuration struct of each command that uses a session. The keys are those
// of Pulsar's client.conf.
struct admin_access {
    char *url, *auth_plugin, *auth_params, *user, *password_file;
    char *ca_file, *cert_file, *key_file;
    bool allow_insecure, verify_host;
    uint64_t timeout_s;
};

#define ADMIN_AT(member) offsetof(struct admin_access, member)
#define ADMIN_ACCESS_OPTIONS                                                                       \
    TEXT_OPTION("adminUrl", ADMIN_AT(url), "http://localhost:8080",                                \
                "HTTP addresses of brokers: http://host:port[,host:port..], or https:// for TLS. " \
                "--url is the same.",                                                              \
                .also = "webServiceUrl"),                                                          \
        TEXT_OPTION("user", ADMIN_AT(user), "", PULSAR_USER_HELP),                                 \
        TEXT_OPTION("passwordFile", ADMIN_AT(password_file), "", PULSAR_PASSWORD_FILE_HELP),       \
        TEXT_OPTION("authParams", ADMIN_AT(auth_params), "", PULSAR_AUTH_PARAMS_HELP,              \
                    .also = "token"),                                                              \
        TEXT_OPTION("authPlugin", ADMIN_AT(auth_plugin), "", PULSAR_AUTH_PLUGIN_HELP),             \
        TEXT_OPTION(                                                                               \
            "tlsTrustCertsFilePath", ADMIN_AT(ca_file), "",                                        \
            "File with the CA certificates that the broker's certificate is checked against.",     \
            .also = "tlsTrustCertPath"),                                                           \
        TEXT_OPTION("tlsCertificateFilePath", ADMIN_AT(cert_file), "",                             \
                    "File with the client certificate, for brokers that require one."),            \
        TEXT_OPTION("tlsKeyFilePath", ADMIN_AT(key_file), "",                                      \
                    "File with the private key of the client certificate."),                       \
        BOOL_OPTION("tlsAllowInsecureConnection", ADMIN_AT(allow_insecure), "false",               \
                    "Accept any certificate of a broker, without checking it.",                    \
                    .also = "tlsAllowInsecure"),                                                   \
        BOOL_OPTION("tlsEnableHostnameVerification", ADMIN_AT(verify_host), "true",                \
                    "Check that a broker's certificate is issued for its host name."),             \
        DURATION_OPTION("requestTimeout", ADMIN_AT(timeout_s), "300", RT_NS_PER_S, 1, 24 * 3600,   \
                        "Longest time without an answer, in seconds.")

struct admin_session {
    const char *command;  // for error messages
    const struct admin_access *access;
    struct rt_machine *machine;
    struct rt_buf url;  // that of `access`, as the HTTP client takes it
    unsigned host_count, first_host;
    struct rt_tls tls;
    struct pulsar_auth auth;
    struct http_credentials *credentials;
    struct rt_buf headers;
    const char *own_headers;  // lines that each request gets; may be NULL
    const char *root;    // prefix of all paths: "/admin/v2"
    bool has_own_flags;  // errors do not advise those of ADMIN_ACCESS_OPTIONS
    // The last response.
    struct http_answer answer;
    const char *body;
    size_t body_size;
    int status;
};

// Returns an exit status; unless it is CLI_OK, an error was printed and there is nothing to close.
int admin_session_open(struct admin_session *session, const char *command,
                       const struct admin_access *access);
void admin_session_close(struct admin_session *session);

// Fills a template of admin_words_fill() into a NUL-terminated text. Prints an error and returns
// false if a value is invalid.
bool admin_text_fill(struct admin_session *session, const char *form, struct admin_words *words,
                     struct rt_buf *text);

// Probes each host of a URL that has several, and returns those that do not answer, as objects with
// `host` and, if the certificate was refused, the reason in `certificate`. Requests then go to the
// first host that has answered.
json_t *admin_silent_hosts(struct admin_session *session);
// Sends a request and follows redirects. `path` is relative to the root, or begins with a slash.
// Returns false if there was no response, after printing an error.
bool admin_ask(struct admin_session *session, const char *method, const char *path,
               struct rt_bytes body);
// Like admin_ask, for independent requests without a body. Several are in flight at once, so that
// they share the broker's syncs. `take` is called for each request in order; during the call, the
// session holds that request's response.
typedef void admin_take_fn(void *owner, size_t index, bool is_answered);
void admin_ask_each(struct admin_session *session, const char *method, const char *const *paths,
                    size_t count, admin_take_fn *take, void *owner);
// Copies a header of the last response; "": it has none.
void admin_answer_header(const struct admin_session *session, const char *name, char *value,
                         size_t size);
// Prints the last response, or its error to stderr. Returns the exit status.
int admin_answer_show(const struct admin_session *session, const char *method);
// Answers that are errors unless the caller accepts them. An empty one would pass for an empty
// list, and a C string that ends at a NUL for another name.
enum { ADMIN_ANSWER_EMPTY = 1, ADMIN_ANSWER_WITH_NUL = 2 };
// These are admin_ask for the usual kinds of requests, and print every error. admin_fetch returns
// the answer's JSON, json_null() for an accepted empty one, or NULL after an error.
json_t *admin_fetch(struct admin_session *session, const char *method, const char *path,
                    struct rt_bytes body, unsigned accepted);
// Returns whether the broker has accepted the change. `body` is borrowed, and may be NULL.
bool admin_submit(struct admin_session *session, const char *method, const char *path,
                  const json_t *body);
// Like admin_fetch, for a path that is a template of admin_text_fill. Returns an exit status, and
// sets `answer` with CLI_OK. Its strings may contain NUL.
int admin_fetch_form(struct admin_session *session, const char *method, const char *form,
                     struct admin_words *words, struct rt_bytes body, json_t **answer);
// Sends a GET request and parses the answer. Returns NULL after an error, which is printed if
// `complains`.
json_t *admin_get(struct admin_session *session, const char *path, bool complains);

// One of several GET requests that are sent concurrently and print no errors. Redirects are relayed
// by the broker.
struct admin_request {
    const char *name;  // for the caller
    const char *url;   // NULL: that of the session
    const char *path;  // relative to the root
    int status;        // 0: there was no response
    json_t *answer;    // NULL unless the request has succeeded; the caller releases it
};
void admin_get_all(struct admin_session *session, struct admin_request *requests, size_t count,
                   uint64_t timeout_ms);
// Further requests go to this broker, "http://host:port".
void admin_session_set_url(struct admin_session *session, const char *url);

// Returns the values of an object or array in a new array: the largest `number` first unless that
// is NULL, then by the texts `first` and `second`.
json_t *admin_sorted(json_t *items, const char *number, const char *first, const char *second);
// Prints as pulsar-admin does: texts as they are, everything else as JSON in Jackson's layout.
void admin_value_print(const json_t *value);

#endif
