// Recognizes the configuration of other message brokers. Each of their formats also parses as Java
// properties, whose unknown keys only cause warnings: the server would start without the logins and
// permissions that the file asks for.
#include <stdio.h>
#include <string.h>

#include "runtime/config/config_internal.h"

enum { WHERE_SIZE = 512 };

// The lists are separated by blanks. A word that ends in * is a prefix. No word is a key of
// Geminga, of Apache's servers, or of Pulsar's protocol handlers.
static const struct server {
    const char *name, *files, *advice;
    const char *protecting;  // keys that ask for logins, permissions or TLS
    const char *typical;     // other keys
} servers[] = {
    {"Mosquitto", "mosquitto.conf",
     "take its users and ACLs over with `geminga users import mosquitto FILE`, or set "
     "authenticationEnabled and basicAuthConf and use `geminga admin mqtt set-permissions`",
     "allow_anonymous password_file acl_file psk_file psk_hint plugin global_plugin auth_plugin "
     "plugin_load plugin_use plugin_opt_* auth_opt_* cafile capath certfile keyfile crlfile "
     "require_certificate use_identity_as_username use_subject_as_username "
     "use_username_as_clientid clientid_prefixes mount_point listener_allow_anonymous "
     "include_dir bind_address bind_interface",
     "listener per_listener_settings persistence persistence_* persistent_client_expiration "
     "log_dest log_type log_timestamp* pid_file autosave_* max_queued_* max_inflight_* "
     "max_keepalive max_packet_size message_size_limit connection connection_messages bridge_* "
     "remote_* set_tcp_nodelay socket_domain sys_interval"},
    {"RabbitMQ", "rabbitmq.conf rabbitmq.config advanced.config rabbitmq-env.conf",
     "export its definitions and take them over with `geminga admin amqp import`",
     "default_user default_pass default_permissions.* default_user_tags.* default_users.* "
     "loopback_users* auth_backends.* auth_mechanisms.* auth_ldap.* auth_http.* auth_oauth2.* "
     "ssl_options.* ssl_cert_login_from management.ssl.* load_definitions definitions.* "
     "management.load_definitions mqtt.allow_anonymous rabbit",
     "listeners.tcp.default listeners.tcp.1 listeners.tcp.local default_vhost management.* "
     "vm_memory_high_watermark* disk_free_limit* cluster_formation.* cluster_partition_handling "
     "channel_max frame_max heartbeat consumer_timeout log.console* log.file* rabbitmq_*"},
    {"Kafka", "server.properties broker.properties controller.properties",
     "docs/from-kafka.md has the keys, and `geminga users import kafka` takes its ACLs over",
     "authorizer.class.name super.users allow.everyone.if.no.acl.found principal.builder.class "
     "sasl.enabled.mechanisms sasl.mechanism* sasl.jaas.config sasl.server.* sasl.oauthbearer.* "
     "sasl.kerberos.* listener.name.* security.protocol security.inter.broker.protocol "
     "ssl.keystore.* ssl.truststore.* ssl.key.password ssl.client.auth",
     "broker.id node.id process.roles controller.* advertised.listeners zookeeper.connect* "
     "listener.security.protocol.map inter.broker.* log.dir* log.retention.* log.segment.* "
     "num.* socket.* offsets.topic.* transaction.state.* auto.create.topics.enable "
     "default.replication.factor min.insync.replicas"},
    {"EMQX", "emqx.conf base.hocon cluster.hocon acl.conf",
     "docs/from-mqtt.md has the keys; write its users and rules as Mosquitto's files for `geminga "
     "users import mosquitto FILE`",
     "authentication authentication.* authorization.* acl_nomatch acl_deny_action auth.* "
     "listener.ssl.* listener.wss.* listeners.wss.* psk_authentication*",
     "node node.* dashboard dashboard.* listeners.* listener.* mqtt mqtt.* cluster.* zone.*"},
    {"NATS", "nats-server.conf nats.conf",
     "Geminga does not speak NATS; `geminga init --secure` writes a configuration with logins",
     "accounts operator resolver resolver_preload no_auth_user system_account trusted_keys",
     "listen http_port https_port monitor_port server_name jetstream store_dir leafnodes gateway "
     "cluster routes max_payload write_deadline"},
    {"NATS, EMQX or RabbitMQ", "",
     "`geminga init --secure` writes a configuration with logins and TLS, and `geminga users "
     "import` takes users over",
     "authorization tls listeners.ssl*", ""},
};
enum { SERVER_COUNT = sizeof(servers) / sizeof(servers[0]) };

static bool list_has(const char *list, struct rt_bytes key) {
    while (*list) {
        const size_t size = strcspn(list, " ");
        if (list[size - 1] == '*' ? rt_bytes_starts_with(key, RT_BYTES(list, size - 1))
                                  : rt_bytes_equal(key, RT_BYTES(list, size)))
            return true;
        list += size + (list[size] != '\0');
    }
    return false;
}

// Leaves out the brackets of blocks and of Erlang's terms: `tls{` and `[{rabbit,`.
static struct rt_bytes key_without_brackets(const char *key) {
    key += strspn(key, "[{\"");
    return RT_BYTES(key, strcspn(key, "[{\","));
}

static bool asks_for_protection(const char *key, const char *value) {
    if (strstr(key, "allow_anonymous")) return strcmp(value, "true") != 0;
    if (strpbrk(key, "[{")) return true;
    return *value && strcmp(value, "false") != 0 && strcmp(value, "none") != 0;
}

// Whether the key has an inner capital or the prefix "geminga.", as no key of the other servers
// has.
static bool has_our_spelling(const char *key) {
    const char *capital = strpbrk(key, "ABCDEFGHIJKLMNOPQRSTUVWXYZ");
    return (capital && capital != key) || strncmp(key, "geminga.", strlen("geminga.")) == 0;
}

// Returns the index of the server that has this key, or SERVER_COUNT.
static size_t server_index_of_key(const char *key, bool *is_protecting) {
    const struct rt_bytes word = key_without_brackets(key);
    size_t i = 0;
    while (i < SERVER_COUNT && !list_has(servers[i].protecting, word)) i++;
    *is_protecting = i < SERVER_COUNT;
    if (*is_protecting) return i;
    for (i = 0; i < SERVER_COUNT && !list_has(servers[i].typical, word);) i++;
    return i;
}

bool rt_config_refuse_other_server(struct rt_config_report *report, const char *path,
                                   struct rt_bytes text) {
    const char *slash = strrchr(path, '/');
    const unsigned errors = report->errors;
    size_t counts[SERVER_COUNT + 1] = {0}, ours = 0, theirs = 0, likeliest = 0;
    struct rt_properties p;
    rt_properties_init(&p, text);
    for (rt_err err; (err = rt_properties_next(&p)) != RT_ENOTFOUND;) {
        if (err) continue;
        const char *key = (const char *)p.key.data;
        bool is_protecting;
        const size_t index = server_index_of_key(key, &is_protecting);
        counts[index]++;
        ours += index == SERVER_COUNT && has_our_spelling(key);
        if (!is_protecting || !asks_for_protection(key, (const char *)p.value.data)) continue;
        char where[WHERE_SIZE];
        snprintf(where, sizeof(where), "%s:%u", path, p.entry_line);
        rt_config_report_add(report, CONFIG_ERROR, where,
                             "%.80s is a key of %s, and would not protect this server: %s", key,
                             servers[index].name, servers[index].advice);
    }
    rt_properties_fini(&p);
    for (size_t i = 0; i < SERVER_COUNT; i++) {
        counts[i] += list_has(servers[i].files, rt_bytes_of(slash ? slash + 1 : path));
        theirs += counts[i];
        if (counts[i] > counts[likeliest]) likeliest = i;
    }
    if (theirs > ours)
        rt_config_report_add(report, CONFIG_ERROR, path, "this is a configuration of %s: %s",
                             servers[likeliest].name, servers[likeliest].advice);
    return report->errors > errors;
}
