#include "meta/server/node/zoo_config.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "runtime/file.h"
#include "runtime/ip.h"
#include "runtime/small_file.h"
#include "runtime/text_file.h"

enum { FRAME_SIZE_MAX = 30 << 20 };  // largest request that fits a log entry

enum { MYID_SIZE = 32, PATH_SIZE = 512, SERVER_ID_MAX = 254 };

// SERVER LINES

// Returns the length up to one of `ends`. Skips IPv6 addresses in brackets.
static size_t part_size(struct rt_bytes text, const char *ends) {
    size_t at = 0;
    bool bracket = text.size && text.data[0] == '[';
    for (; at < text.size; at++) {
        if (bracket) {
            bracket = text.data[at] != ']';
            continue;
        }
        if (strchr(ends, text.data[at])) break;
    }
    return at;
}

static bool port_parse(struct rt_bytes text, uint16_t *port) {
    return rt_port_parse(text, port) && *port > 0;
}

static bool host_copy(struct rt_bytes text, char host[RAFT_ADDRESS_SIZE]) {
    if (!text.size || text.size >= RAFT_ADDRESS_SIZE) return false;
    memcpy(host, text.data, text.size);
    host[text.size] = '\0';
    return true;
}

// Removes a part and the separator behind it.
static struct rt_bytes part_take(struct rt_bytes *text, const char *ends) {
    size_t size = part_size(*text, ends);
    struct rt_bytes part = RT_BYTES(text->data, size);
    *text = rt_bytes_skip(*text, size < text->size ? size + 1 : size);
    return part;
}

// Parses the client address. Ignores a secure address behind another ";".
static rt_err client_part_parse(struct rt_bytes text, struct meta_server_line *line,
                                struct rt_why *why) {
    struct rt_bytes client = part_take(&text, ";");
    size_t host = part_size(client, ":");
    if (host < client.size) {
        if (!host_copy(RT_BYTES(client.data, host), line->client_host))
            return rt_why_set(why, RT_EINVAL, "the client address is not understood");
        client = rt_bytes_skip(client, host + 1);
    }
    if (port_parse(client, &line->client_port)) return RT_OK;
    return rt_why_set(why, RT_EINVAL, "the client port is not a port");
}

rt_err meta_server_line_parse(struct rt_bytes text, struct meta_server_line *line,
                              struct rt_why *why) {
    *line = (struct meta_server_line){0};
    struct rt_bytes server = part_take(&text, ";");
    if (part_size(server, "|") < server.size)
        return rt_why_set(why, RT_EINVAL, "several addresses of one server are not supported");
    struct rt_bytes host = part_take(&server, ":"), peer = part_take(&server, ":");
    struct rt_bytes election = part_take(&server, ":"), role = part_take(&server, ":");
    if (!host_copy(host, line->host)) return rt_why_set(why, RT_EINVAL, "there is no host");
    if (!port_parse(peer, &line->peer_port))
        return rt_why_set(why, RT_EINVAL, "the peer port is not a port");
    if (!port_parse(election, &line->election_port))
        return rt_why_set(why, RT_EINVAL, "the election port is not a port");
    line->is_observer = rt_bytes_equal(role, RT_BYTES_LITERAL("observer"));
    line->has_role = role.size > 0;
    bool known =
        !role.size || line->is_observer || rt_bytes_equal(role, RT_BYTES_LITERAL("participant"));
    if (!known || server.size)
        return rt_why_set(why, RT_EINVAL, "the role is participant or observer");
    return text.size ? client_part_parse(text, line, why) : RT_OK;
}

struct lines {
    struct rt_config_extra extra;
    struct meta_zoo_config *config;
    bool is_dynamic;
};

static bool has_member(const struct meta_zoo_config *config, uint64_t id) {
    for (unsigned i = 0; i < config->member_count; i++) {
        if (config->members[i].id == id) return true;
    }
    return false;
}

// Prints the address as in /zookeeper/config and `conf`, with a role. False: it is too long.
static bool address_print(const char *value, const struct meta_server_line *line,
                          char address[RAFT_ADDRESS_SIZE]) {
    int server = (int)part_size(rt_bytes_of(value), ";|");
    int size = snprintf(address, RAFT_ADDRESS_SIZE, "%.*s%s%s", server, value,
                        line->has_role ? "" : ":participant", value + server);
    return size > 0 && size < RAFT_ADDRESS_SIZE;
}

rt_err meta_server_address(const char *value, char address[RAFT_ADDRESS_SIZE], struct rt_why *why) {
    struct meta_server_line line;
    rt_err err = meta_server_line_parse(rt_bytes_of(value), &line, why);
    if (!err && !address_print(value, &line, address))
        err = rt_why_set(why, RT_ETOOBIG, "the address is too long");
    return err;
}

static bool server_add(struct meta_zoo_config *config, const char *key, const char *value,
                       struct rt_why *why) {
    struct meta_server_line line;
    char *end;
    const char *digits = key + strlen("server.");
    unsigned long id = strtoul(digits, &end, 10);
    if (*digits < '0' || *digits > '9' || *end || id == 0 || id > SERVER_ID_MAX) {
        RT_IGNORE(rt_why_set(why, RT_EINVAL, "ids go from 1 to %d", SERVER_ID_MAX));
        return true;
    }
    if (has_member(config, id)) {
        RT_IGNORE(rt_why_set(why, RT_EINVAL, "this server has a line already"));
        return true;
    }
    if (meta_server_line_parse(rt_bytes_of(value), &line, why)) return true;
    struct meta_member member = {.id = id, .is_observer = line.is_observer};
    bool full = config->member_count == RAFT_MEMBERS_MAX;
    if (full || !address_print(value, &line, member.address)) {
        RT_IGNORE(rt_why_set(why, RT_ETOOBIG, "too many servers, or too long a line"));
        return true;
    }
    config->members[config->member_count++] = member;
    return true;
}

// Refuses group.N, and weight.N other than 1: every participant has one vote, so such a quorum
// would differ from the configured one.
static bool line_take(struct rt_config_extra *extra, const char *key, const char *value,
                      struct rt_why *why) {
    struct lines *lines = rt_container_of(extra, struct lines, extra);
    bool groups = strncmp(key, "group.", 6) == 0, weighs = strncmp(key, "weight.", 7) == 0;
    if (strncmp(key, "server.", 7) == 0) return server_add(lines->config, key, value, why);
    if (groups || (weighs && strcmp(value, "1") != 0))
        RT_IGNORE(rt_why_set(why, RT_EINVAL,
                             "groups and weights are not supported, every participant has one "
                             "vote"));
    return groups || weighs || (lines->is_dynamic && strcmp(key, "version") == 0);
}

// IDENTITY OF THE SERVER

static rt_err log_report(struct rt_config_report *report, const char *text) {
    rt_buf_print(&report->text, "zoo.cfg: error: %s\n", text);
    report->errors++;
    return RT_EINVAL;
}

static rt_err myid_read(struct rt_machine *machine, struct meta_zoo_config *config,
                        struct rt_config_report *report) {
    char path[PATH_SIZE], text[MYID_SIZE] = "", problem[3 * PATH_SIZE];
    struct rt_buf content = {0};
    struct rt_why why = {{0}};
    snprintf(path, sizeof(path), "%s/myid", config->values.data_dir);
    rt_err err = rt_text_file_read_now(machine, path, RT_SMALL_FILE_SIZE_MAX, &content, &why);
    if (!err) memcpy(text, content.data, content.size < MYID_SIZE ? content.size : MYID_SIZE - 1);
    rt_buf_fini(&content);
    char *end = text;
    config->node_id = strtoul(text, &end, 10);
    bool sound = end != text && end[strspn(end, " \t\r\n")] == '\0' && config->node_id >= 1 &&
                 config->node_id <= SERVER_ID_MAX;
    if (!err && sound) return RT_OK;
    snprintf(problem, sizeof(problem), "%s: %s; it holds the number N of this server's server.N",
             path, err ? why.text : "is no number from 1 to 254");
    return log_report(report, problem);
}

static rt_err identify(struct rt_machine *machine, struct meta_zoo_config *config,
                       struct rt_config_report *report) {
    config->node_id = 1;
    if (config->values.my_id) {
        config->node_id = (uint64_t)config->values.my_id;
    } else if (config->member_count > 1 || config->values.join) {
        rt_err err = myid_read(machine, config, report);
        if (err) return err;
    } else if (config->member_count == 1) {
        config->node_id = config->members[0].id;
    }
    if (!config->member_count || has_member(config, config->node_id)) return RT_OK;
    char problem[128];
    snprintf(problem, sizeof(problem), "there is no server.%" PRIu64 " line for this server",
             config->node_id);
    return log_report(report, problem);
}

static const struct meta_member *own_member(const struct meta_zoo_config *config) {
    for (unsigned i = 0; i < config->member_count; i++) {
        if (config->members[i].id == config->node_id) return &config->members[i];
    }
    return NULL;
}

// Takes the client port from the server's own line if it is not set otherwise.
static void client_port_find(struct meta_zoo_config *config) {
    struct meta_server_line line;
    const struct meta_member *own = own_member(config);
    if (config->values.client_port >= 0 || !own) return;
    if (meta_server_line_parse(rt_bytes_of(own->address), &line, NULL) || !line.client_port) return;
    config->values.client_port = line.client_port;
    if (!line.client_host[0] || config->values.client_address[0]) return;
    rt_free(config->values.client_address);
    config->values.client_address = rt_strdup(line.client_host);
}

// TLS AND OTHER SETTINGS

static const char *given(const char *text) {
    return text[0] ? text : NULL;
}

static struct rt_tls tls_of(const struct meta_ssl_values *values) {
    return (struct rt_tls){.cert_file = values->cert,
                           .key_file = given(values->key),
                           .key_password = given(values->key_password),
                           .key_password_file = given(values->key_password_file),
                           .ca_file = given(values->ca),
                           .ca_password = given(values->ca_password),
                           .ca_password_file = given(values->ca_password_file),
                           .versions = values->versions,
                           .ciphers = values->ciphers,
                           .verify_peer = values->ca[0] != '\0'};
}

static rt_err tls_fill(struct meta_zoo_config *config, struct rt_config_report *report) {
    const struct meta_zoo_values *values = &config->values;
    const char *clients = values->ssl_client_auth;
    config->has_client_tls = values->secure_client_port >= 0;
    if (config->has_client_tls && !values->client_ssl.cert[0])
        return log_report(report, "secureClientPort needs ssl.keyStore.location");
    if (values->ssl_quorum && !values->quorum_ssl.cert[0])
        return log_report(report, "sslQuorum needs ssl.quorum.keyStore.location");
    // ZooKeeper starts with portUnification alone, and then serves plain connections.
    config->has_peer_tls =
        values->ssl_quorum || (values->unifies_peer_port && values->quorum_ssl.cert[0]);
    bool need = strcmp(clients, "need") == 0, want = strcmp(clients, "want") == 0;
    if (!need && !want && strcmp(clients, "none") != 0)
        return log_report(report, "ssl.clientAuth is need, want or none");
    config->client_tls = tls_of(&values->client_ssl);
    config->client_tls.verify_peer &= need || want;
    config->client_tls.cert_optional = want;
    config->peer_tls = tls_of(&values->quorum_ssl);
    config->peer_tls.any_server_name = !values->ssl_quorum_names;
    config->peer_tls.any_name_setting = "ssl.quorum.hostnameVerification=false";
    return RT_OK;
}

static rt_err plain_ports_close(struct meta_zoo_config *config, struct rt_config_report *report) {
    struct meta_zoo_values *values = &config->values;
    if (!values->requires_tls) return RT_OK;
    if (!config->has_client_tls)
        return log_report(report, "geminga.requireTls needs secureClientPort");
    bool are_peers_secure =
        values->ssl_quorum && config->peer_tls.verify_peer && !values->unifies_peer_port;
    if (config->member_count && !are_peers_secure)
        return log_report(report,
                          "geminga.requireTls with server lines needs sslQuorum=true and "
                          "ssl.quorum.trustStore.location, without portUnification");
    values->client_port = -1;
    return RT_OK;
}

// SASL

static rt_err sasl_fill(struct rt_machine *machine, struct meta_zoo_config *config,
                        struct rt_config_report *report) {
    struct meta_zoo_values *values = &config->values;
    struct rt_why why = {{0}};
    rt_err err = RT_OK;
    if (values->jaas_file[0])
        err = meta_jaas_load(machine, values->jaas_file, values->sasl_section, &config->sasl_users,
                             &why);
    if (err) return log_report(report, why.text);
    if (!values->require_sasl) return RT_OK;
    if (!config->sasl_users.count) {
        rt_buf_print(&report->text,
                     "zoo.cfg: warning: sessionRequireClientSASLAuth=true refuses all clients: "
                     "java.security.auth.login.config names no JAAS file with users\n");
        report->warnings++;
    }
    rt_free(values->enforce_auth_schemes);
    values->enforce_auth_schemes = rt_strdup("sasl");
    values->enforce_auth = true;
    return RT_OK;
}

static void own_ports_print(const struct meta_zoo_config *config, struct rt_buf *text) {
    struct meta_server_line line;
    const struct meta_member *own = own_member(config);
    if (!own || meta_server_line_parse(rt_bytes_of(own->address), &line, NULL)) return;
    rt_buf_print(text, "electionPort=%u\nquorumPort=%u\npeerType=%d\n",
                 (unsigned)line.election_port, (unsigned)line.peer_port, line.is_observer);
}

static void effective_print(struct meta_zoo_config *config) {
    struct rt_buf text = {0};
    const struct meta_zoo_values *values = &config->values;
    int64_t min = values->session_timeout_min_ms, max = values->session_timeout_max_ms;
    rt_buf_print(&text, "clientPort=%" PRId64 "\nsecureClientPort=%" PRId64 "\ndataDir=%s\n",
                 values->client_port, values->secure_client_port, values->data_dir);
    rt_buf_print(&text, "dataLogDir=%s\ntickTime=%" PRId64 "\n", values->data_dir, values->tick_ms);
    rt_buf_print(&text,
                 "maxClientCnxns=%" PRId64 "\nminSessionTimeout=%" PRId64
                 "\nmaxSessionTimeout=%" PRId64 "\nclientPortListenBacklog=-1\nserverId=%" PRIu64
                 "\n",
                 values->connections_per_host_max, min > 0 ? min : 2 * values->tick_ms,
                 max > 0 ? max : 20 * values->tick_ms, config->member_count ? config->node_id : 0);
    if (config->member_count > 1) {
        rt_buf_print(&text, "initLimit=%" PRId64 "\nsyncLimit=%" PRId64 "\nelectionAlg=3\n",
                     values->init_limit, values->sync_limit);
        own_ports_print(config, &text);
    }
    rt_free(config->effective);
    config->effective = rt_alloc(text.size + 1);
    memcpy(config->effective, text.data, text.size);
    config->effective[text.size] = '\0';
    rt_buf_fini(&text);
}

// Server lines may be in a separate file, but then all of them must be.
static rt_err dynamic_load(struct meta_zoo_config *config, struct rt_config_report *report) {
    static const struct rt_option_table nothing_else = {.name = "dynamicConfigFile"};
    const char *path = config->values.dynamic_config_file;
    struct lines lines = {{line_take}, config, true};
    const struct rt_config_source source = {.file = path, .extra = &lines.extra};
    char unused;
    if (!path[0]) return RT_OK;
    if (config->member_count)
        return log_report(report, "server lines have to be in the dynamicConfigFile");
    return rt_config_load(&nothing_else, &unused, &source, report, NULL, NULL);
}

static rt_err voters_check(const struct meta_zoo_config *config, struct rt_config_report *report) {
    unsigned voters = 0;
    for (unsigned i = 0; i < config->member_count; i++) voters += !config->members[i].is_observer;
    if (voters || !config->member_count) return RT_OK;
    return log_report(report, "all servers are observers; there has to be a participant");
}

// Lowers jute.maxbuffer to the largest possible request. Many configurations set it far higher than
// needed.
static void frame_size_limit(struct meta_zoo_config *config, struct rt_config_report *report) {
    uint64_t *size = &config->values.frame_size_max;
    if (*size <= FRAME_SIZE_MAX) return;
    rt_buf_print(&report->text,
                 "zoo.cfg: warning: jute.maxbuffer=%" PRIu64
                 " is limited to %d, the largest "
                 "request that the log takes\n",
                 *size, FRAME_SIZE_MAX);
    report->warnings++;
    *size = FRAME_SIZE_MAX;
}

rt_err meta_zoo_config_load(struct rt_machine *machine, const struct rt_config_source *source,
                            struct meta_zoo_config *config, struct rt_config_report *report) {
    struct lines lines = {{line_take}, config, false};
    struct rt_config_source with_lines = *source;
    struct rt_arena arena = {0};
    *config = (struct meta_zoo_config){0};
    with_lines.extra = &lines.extra;
    with_lines.environment = meta_zoo_environment(source->environment, &arena);
    rt_err err =
        rt_config_load(&meta_zoo_options, &config->values, &with_lines, report, NULL, NULL);
    rt_arena_fini(&arena);
    if (!err) err = dynamic_load(config, report);
    if (!err) err = voters_check(config, report);
    if (!err) err = identify(machine, config, report);
    if (!err) client_port_find(config);
    if (!err) err = tls_fill(config, report);
    if (!err) err = plain_ports_close(config, report);
    if (!err) err = sasl_fill(machine, config, report);
    if (err) return RT_EINVAL;
    frame_size_limit(config, report);
    if (config->values.client_port < 0 && config->values.secure_client_port < 0)
        return log_report(report, "neither clientPort nor secureClientPort is set");
    effective_print(config);
    return RT_OK;
}

void meta_zoo_config_fini(struct meta_zoo_config *config) {
    rt_config_fini(&meta_zoo_options, &config->values);
    meta_jaas_users_fini(&config->sasl_users);
    rt_free(config->effective);
    *config = (struct meta_zoo_config){0};
}
