#include "cli/users/mosquitto_conf.h"

#include <ctype.h>
#include <stdlib.h>

#include "cli/shared/pulsar_run.h"
#include "runtime/file.h"
#include "runtime/text/comma_list.h"

enum { SHOWN_MAX = 60 };

struct listener {
    struct listener *next;
    const char *place, *host;
    int64_t port;
    bool has_tls, has_websockets;
    bool names_anonymous;  // allow_anonymous is given
    struct mosquitto_security security;
};

struct conf {
    struct users_import *import;
    // `common` has the settings before the first `listener` line and, without
    // per_listener_settings, the security settings of all listeners. If it has a port, it is a
    // listener itself.
    struct listener common, *last;
    bool is_per_listener, has_global_plugin, is_in_bridge;
};

// Keys, and the advice to print for them; NULL: the key has no meaning in Geminga. A row with
// `restricts` stops the import, because clients would get more rights than in Mosquitto.
static const struct advice {
    const char *keys, *text;
    bool restricts;
} advices[] = {
    {"mount_point", "give this listener a namespace of its own in mqttListeners", true},
    {"clientid_prefixes", "limit client ids with `geminga admin mqtt set-permissions`", true},
    {"psk_file,psk_hint", "there are no pre-shared keys; use passwords or certificates", true},
    {"use_subject_as_username", "the role of a certificate is its common name", true},
    {"use_identity_as_username", "add AuthenticationProviderTls to authenticationProviders", false},
    {"require_certificate", "set tlsRequireTrustedClientCertOnConnect=true", false},
    {"certfile", "set tlsCertificateFilePath", false},
    {"keyfile", "set tlsKeyFilePath", false},
    {"cafile,capath", "set tlsTrustCertsFilePath", false},
    {"tls_version", "set tlsProtocols", false},
    {"ciphers,ciphers_tls1.3", "set tlsCiphers", false},
    {"bind_interface", "name the interface's address in mqttListeners", false},
    {"max_connections", "set brokerMaxConnections", false},
    {"max_queued_messages",
     "set geminga.mqttMaxInboxMessages, and geminga.mqttDropWhenFull=true to drop beyond it",
     false},
    {"max_queued_bytes",
     "set geminga.mqttMaxInboxBytes, and geminga.mqttDropWhenFull=true to drop beyond it", false},
    {"max_inflight_messages", "set geminga.mqttMaxInflight", false},
    {"max_packet_size,message_size_limit", "set mqttMessageMaxLength", false},
    {"max_keepalive", "set geminga.mqttMaxKeepAliveSeconds", false},
    {"persistent_client_expiration", "set geminga.mqttMaxSessionExpirySeconds", false},
    {"persistence", "all is stored; sessions and retained messages are not taken over", false},
    {"persistence_file,persistence_location,autosave_interval,autosave_on_changes,pid_file,user,"
     "log_dest,log_type,log_facility,log_timestamp,log_timestamp_format,connection_messages,"
     "websockets_log_level,set_tcp_nodelay,socket_domain",
     NULL, false},
};

static bool is_word(struct rt_bytes word, const char *text) {
    return rt_bytes_equal(word, rt_bytes_of(text));
}

static bool is_true(struct rt_bytes value) {
    return is_word(value, "true") || is_word(value, "1");
}

static bool has_prefix(struct rt_bytes word, const char *text) {
    return rt_bytes_starts_with(word, rt_bytes_of(text));
}

// FILES AND LINES

static struct rt_bytes trimmed(struct rt_bytes text) {
    while (text.size && isspace(text.data[0])) text = rt_bytes_skip(text, 1);
    while (text.size && isspace(text.data[text.size - 1])) text.size--;
    return text;
}

struct rt_bytes mosquitto_word_next(struct rt_bytes *rest, char separator) {
    const uint8_t *end = rest->size ? memchr(rest->data, separator, rest->size) : NULL;
    const struct rt_bytes word =
        RT_BYTES(rest->data, end ? (size_t)(end - rest->data) : rest->size);
    *rest = trimmed(rt_bytes_skip(*rest, word.size + 1));
    return trimmed(word);
}

bool mosquitto_lines_next(struct mosquitto_lines *lines, struct rt_bytes *line) {
    while (lines->rest.size) {
        const uint8_t *end = memchr(lines->rest.data, '\n', lines->rest.size);
        const size_t size = end ? (size_t)(end - lines->rest.data) : lines->rest.size;
        *line = trimmed(RT_BYTES(lines->rest.data, size));
        lines->rest = rt_bytes_skip(lines->rest, size + 1);
        lines->number++;
        if (line->size && line->data[0] != '#') return true;
    }
    return false;
}

const char *mosquitto_lines_location(struct users_import *import,
                                     const struct mosquitto_lines *lines) {
    return rt_arena_print(&import->arena, "%s:%u", lines->path, lines->number);
}

// A path that cannot be examined counts as present, so that its error is shown.
static bool is_missing(struct users_import *import, const char *path) {
    bool exists = false;
    return !rt_path_exists_now(import->session.machine, path, &exists) && !exists;
}

// Finds a missing file by trying ever shorter suffixes of its path in the folder of the
// mosquitto.conf.
static const char *path_find(struct users_import *import, const char *path) {
    const char *slash = strrchr(import->source, '/');
    const int folder_size = slash ? (int)(slash - import->source) + 1 : 0;
    if (!is_missing(import, path)) return path;
    for (const char *end = path; *(end += strspn(end, "/")); end += strcspn(end, "/")) {
        const char *near =
            rt_arena_print(&import->arena, "%.*s%s", folder_size, import->source, end);
        if (is_missing(import, near)) continue;
        users_import_note(import, "%s is read in place of %s", near, path);
        return near;
    }
    return path;
}

bool mosquitto_lines_open(struct users_import *import, const char *path,
                          struct mosquitto_lines *lines) {
    *lines = (struct mosquitto_lines){.path = path_find(import, path)};
    return users_import_read(import, lines->path, &lines->rest);
}

// KEYS. No value is reported, since some are secrets.

static void port_parse(struct conf *conf, struct listener *listener, const char *place,
                       struct rt_bytes value) {
    const char *port = rt_arena_text(&conf->import->arena, mosquitto_word_next(&value, ' '));
    listener->place = place;
    listener->port = strtol(port, NULL, 10);
    if (value.size) listener->host = rt_arena_text(&conf->import->arena, value);
}

// These three return false for a key that they do not handle, or that the report must still
// mention.

static bool listener_key_apply(struct conf *conf, const char *place, struct rt_bytes key,
                               struct rt_bytes value) {
    struct rt_arena *arena = &conf->import->arena;
    if (is_word(key, "listener")) {
        conf->last = conf->last->next = rt_arena_zero(arena, 1, sizeof(*conf->last));
        port_parse(conf, conf->last, place, value);
    } else if (is_word(key, "port")) {
        port_parse(conf, &conf->common, place, value);
    } else if (is_word(key, "bind_address")) {
        conf->common.host = rt_arena_text(arena, value);
    } else if (is_word(key, "protocol")) {
        conf->last->has_websockets = is_word(value, "websockets");
    } else if (is_word(key, "use_username_as_clientid")) {
        conf->last->security.names_clients_by_user = is_true(value);
    } else {
        conf->last->has_tls |= is_word(key, "certfile");
        return false;
    }
    return true;
}

static bool security_key_apply(struct conf *conf, const char *place, struct rt_bytes key,
                               struct rt_bytes value) {
    struct listener *listener = conf->is_per_listener ? conf->last : &conf->common;
    struct mosquitto_security *security = &listener->security;
    if (is_word(key, "per_listener_settings")) {
        conf->is_per_listener = is_true(value);
    } else if (is_word(key, "password_file")) {
        security->password_file = rt_arena_text(&conf->import->arena, value);
    } else if (is_word(key, "acl_file")) {
        security->acl_file = rt_arena_text(&conf->import->arena, value);
    } else if (is_word(key, "allow_anonymous") || is_word(key, "listener_allow_anonymous")) {
        if (has_prefix(key, "listener")) listener = conf->last;
        listener->security.allows_anonymous = is_true(value);
        listener->names_anonymous = true;
    } else if (rt_comma_list_has("plugin,auth_plugin,global_plugin,plugin_load", key)) {
        security->has_plugin = true;
        conf->has_global_plugin |= is_word(key, "global_plugin") || is_word(key, "plugin_load");
        users_import_leave_out(conf->import, place,
                               "plugins, such as dynamic security, are not loaded, and their users "
                               "and rights are not read: write these as a password_file and an "
                               "acl_file");
    } else {
        return has_prefix(key, "plugin_") || has_prefix(key, "auth_opt_") ||
               has_prefix(key, "auth_plugin_");
    }
    return true;
}

static bool bridge_key_handle(struct conf *conf, const char *place, struct rt_bytes key) {
    if (is_word(key, "connection")) {
        conf->is_in_bridge = true;
        users_import_note(conf->import, "%s: Geminga opens no bridge; let the other broker open it",
                          place);
        return true;
    }
    return conf->is_in_bridge &&
           (has_prefix(key, "bridge_") || has_prefix(key, "remote_") || has_prefix(key, "local_") ||
            rt_comma_list_has("address,addresses,topic,cleansession,clientid,username,password,"
                              "keepalive_interval,idle_timeout,notifications,notification_topic,"
                              "notifications_local_only,restart_timeout,round_robin,start_type,"
                              "threshold,try_private",
                              key));
}

static void key_report(struct conf *conf, const char *place, struct rt_bytes key,
                       struct rt_bytes value) {
    const struct advice *advice = advices, *end = advices + sizeof(advices) / sizeof(advices[0]);
    while (advice < end && !rt_comma_list_has(advice->keys, key)) advice++;
    if (advice < end && (!advice->text || is_word(value, "false"))) return;
    const char *what = rt_arena_print(&conf->import->arena, "%s: %.*s", place,
                                      (int)(key.size < SHOWN_MAX ? key.size : SHOWN_MAX), key.data);
    if (advice == end)
        users_import_note(conf->import, "%s has no equivalent", what);
    else if (advice->restricts)
        users_import_leave_out(conf->import, what, "%s", advice->text);
    else
        users_import_note(conf->import, "%s: %s", what, advice->text);
}

// Reads keys up to an include_dir and returns its value, or empty bytes at the end of the file.
static struct rt_bytes keys_apply(struct conf *conf, struct mosquitto_lines *lines) {
    for (struct rt_bytes value; mosquitto_lines_next(lines, &value);) {
        const char *place = mosquitto_lines_location(conf->import, lines);
        const struct rt_bytes key = mosquitto_word_next(&value, ' ');
        if (!value.size || memchr(key.data, '\t', key.size) || memchr(key.data, '=', key.size))
            users_import_leave_out(conf->import, place, "expected a key, a space and a value");
        else if (is_word(key, "include_dir"))
            return value;
        else if (!listener_key_apply(conf, place, key, value) &&
                 !security_key_apply(conf, place, key, value) &&
                 !bridge_key_handle(conf, place, key))
            key_report(conf, place, key, value);
    }
    return RT_BYTES(NULL, 0);
}

// Sorts as Mosquitto does: ignoring case, with capitals first in a tie.
static int entry_compare(const void *a, const void *b) {
    const char *first = ((const struct rt_dir_entry *)a)->name;
    const char *second = ((const struct rt_dir_entry *)b)->name;
    size_t i = 0;
    while (first[i] && first[i] == second[i]) i++;
    const int order = toupper((uint8_t)first[i]) - toupper((uint8_t)second[i]);
    return order ? order : first[i] - second[i];
}

// As in Mosquitto, include_dir has no effect in an included file.
static bool folder_include(struct conf *conf, const char *given) {
    struct users_import *import = conf->import;
    const char *folder = path_find(import, given);
    struct rt_dir_listing listing = {0};
    struct rt_why why = {{0}};
    bool is_read = !rt_dir_list_now(import->session.machine, folder, &listing, &why);
    if (!is_read) pulsar_complain(import->session.command, "include_dir: %s", why.text);
    if (listing.count)
        qsort(listing.entries, listing.count, sizeof(*listing.entries), entry_compare);
    for (size_t i = 0; is_read && i < listing.count; i++) {
        const char *name = listing.entries[i].name, *dot = strrchr(name, '.');
        struct mosquitto_lines lines;
        if (!dot || dot == name || strcmp(dot, ".conf") != 0) continue;
        is_read = mosquitto_lines_open(
            import, rt_arena_print(&import->arena, "%s/%s", folder, name), &lines);
        while (is_read && keys_apply(conf, &lines).size) {
        }
    }
    rt_dir_listing_fini(&listing);
    return is_read;
}

// LISTENERS

// Without any listener Mosquitto serves anonymous clients on the loopback address.
static struct listener *listener_defaults_apply(struct conf *conf) {
    struct listener *common = &conf->common;
    const bool is_local = !common->next && !common->place && !common->host;
    struct listener *first = is_local || common->place || common->host ? common : common->next;
    if (is_local) common->host = "127.0.0.1";
    if (is_local && !common->names_anonymous) common->security.allows_anonymous = true;
    if (!common->place) common->port = 1883;
    if (!common->place) common->place = conf->import->source;
    for (struct listener *at = first; at; at = at->next) {
        struct mosquitto_security *security = &at->security;
        security->has_plugin |= conf->has_global_plugin;
        if (conf->is_per_listener) continue;
        security->password_file = common->security.password_file;
        security->acl_file = common->security.acl_file;
        security->has_plugin |= common->security.has_plugin;
        if (!at->names_anonymous) security->allows_anonymous = common->security.allows_anonymous;
    }
    return first;
}

static bool paths_equal(const char *a, const char *b) {
    return a && b ? strcmp(a, b) == 0 : a == b;
}

static bool securities_equal(const struct mosquitto_security *a,
                             const struct mosquitto_security *b) {
    return paths_equal(a->password_file, b->password_file) &&
           paths_equal(a->acl_file, b->acl_file) && a->allows_anonymous == b->allows_anonymous &&
           a->has_plugin == b->has_plugin && a->names_clients_by_user == b->names_clients_by_user;
}

static int strictness_score(const struct mosquitto_security *security) {
    return 4 * (security->acl_file != NULL) + 2 * (security->password_file != NULL) +
           !security->allows_anonymous;
}

static const struct listener *listener_choose(const struct listener *first, int64_t port) {
    const struct listener *chosen = NULL;
    for (const struct listener *at = first; at; at = at->next) {
        if (port && at->port != port) continue;
        if (!chosen || strictness_score(&at->security) > strictness_score(&chosen->security))
            chosen = at;
    }
    return chosen;
}

static void address_append(struct rt_buf *out, const struct listener *listener, const char *space) {
    const char *host = listener->host ? listener->host : "";
    const bool is_v6 = strchr(host, ':');
    rt_buf_print(out, "%s%s%s://%s%s%s:%lld/%s", out->size ? "," : "",
                 listener->has_websockets ? "ws" : "mqtt", listener->has_tls ? "+ssl" : "",
                 is_v6 ? "[" : "", host, is_v6 ? "]" : "", (long long)listener->port, space);
}

static void listeners_report(struct users_import *import, const struct listener *first,
                             const struct listener *chosen) {
    struct rt_buf addresses = {0};
    for (const struct listener *at = first; at; at = at->next) {
        if (!at->port)
            users_import_note(import, "%s: MQTT is not served on Unix sockets", at->place);
        else if (securities_equal(&at->security, &chosen->security))
            address_append(&addresses, at, import->flags->space);
        else if (import->flags->listener)
            users_import_note(import, "%s: this listener has other settings", at->place);
        else
            users_import_leave_out(import, at->place,
                                   "this listener has other logins or rights than the one on port "
                                   "%lld, and all ports of a namespace share its rules: choose one "
                                   "with --listener PORT",
                                   (long long)chosen->port);
    }
    if (addresses.size)
        users_import_note(import, "set mqttListeners=%.*s", (int)addresses.size, addresses.data);
    rt_buf_fini(&addresses);
}

bool mosquitto_conf_read(struct users_import *import, struct mosquitto_security *security) {
    struct conf conf = {.import = import, .last = &conf.common};
    struct mosquitto_lines lines = {.path = import->source};
    if (!users_import_read(import, lines.path, &lines.rest)) return false;
    for (struct rt_bytes folder; (folder = keys_apply(&conf, &lines)).size;) {
        if (!folder_include(&conf, rt_arena_text(&import->arena, folder))) return false;
    }
    const struct listener *first = listener_defaults_apply(&conf);
    const struct listener *chosen = listener_choose(first, import->flags->listener);
    if (!chosen) {
        pulsar_complain(import->session.command, "--listener: no listener has this port");
        return false;
    }
    if (conf.is_per_listener && first != &conf.common &&
        (conf.common.security.acl_file || conf.common.security.password_file))
        users_import_leave_out(import, import->source,
                               "with per_listener_settings, the files in front of the first "
                               "listener belong to no listener");
    listeners_report(import, first, chosen);
    *security = chosen->security;
    return true;
}
