#include "cli/servers/standalone_listeners.h"

#include <stdio.h>
#include <string.h>

#include "broker/node/listener_table.h"
#include "runtime/address.h"
#include "runtime/mem.h"

// The TLS ports of nng follow its plain ports.
enum { NNG_REQUEST_PORT = 5555, NNG_PUSH_PORT = 5556, NNG_SUB_PORT = 5557, NNG_TLS_OFFSET = 3 };

struct setup {
    const struct standalone_config *given;
    // Like `given`, but with --all-protocols each port that was not given has its usual number.
    const struct standalone_config *usual;
    bool adds_tls;     // --all-protocols opens TLS ports, since there is a certificate
    bool omits_plain;  // and no others, since the plain port for Pulsar is closed
    struct rt_option_table keys;
    struct broker_config *broker;
    struct rt_config_report *report;
    rt_err err;
};

// Loads the options again with other defaults, so that a port that was given as -1 stays closed.
static rt_err default_ports_load(const char *host, const struct rt_config_source *source,
                                 struct standalone_config *usual, struct rt_config_report *report) {
    char request[RT_ADDRESS_SIZE], push[RT_ADDRESS_SIZE], sub[RT_ADDRESS_SIZE];
    rt_address_print(request, sizeof(request), "tcp", host, NNG_REQUEST_PORT);
    rt_address_print(push, sizeof(push), "tcp", host, NNG_PUSH_PORT);
    rt_address_print(sub, sizeof(sub), "tcp", host, NNG_SUB_PORT);
    const struct {
        const char *name, *value;
    } defaults[] = {
        {"kafkaPort", "9092"},
        {"mqttPort", "1883"},
        {"mqttWebsocketPort", "8083"},
        {"amqpPort", "5672"},
        {"amqpManagementPort", "15672"},
        {"nngUrl", request},
        {"nngPushUrl", push},
        {"nngSubUrl", sub},
    };
    struct rt_option_table table = standalone_options;
    struct rt_option *options = rt_alloc(table.count * sizeof(*options));
    table.options = memcpy(options, table.options, table.count * sizeof(*options));
    for (size_t i = 0; i < sizeof(defaults) / sizeof(defaults[0]); i++)
        options[rt_config_option(&table, defaults[i].name) - options].fallback = defaults[i].value;
    struct rt_config_report repeated = {0};
    rt_err err = rt_config_load(&table, usual, source, &repeated, NULL, NULL);
    if (err) rt_buf_append(&report->text, rt_buf_bytes(&repeated.text));
    report->errors += repeated.errors;
    rt_config_report_fini(&repeated);
    rt_free(options);
    return err;
}

// Returns `usual` if the key has its default, else `given`: --all-protocols overrides no key that
// is set.
static const struct standalone_config *flags_for_key(const struct setup *setup, const char *key) {
    const struct rt_option *option = rt_config_option(&setup->keys, key);
    struct rt_buf value = {0};
    rt_config_get(option, setup->broker, &value);
    bool is_default = rt_bytes_equal(rt_buf_bytes(&value), rt_bytes_of(option->fallback));
    rt_buf_fini(&value);
    return is_default ? setup->usual : setup->given;
}

// Gives a key of broker.conf the value of a flag, unless that is empty.
static void key_override(struct setup *setup, const char *key, const char *flag,
                         const char *value) {
    if (!value[0] || setup->err) return;
    struct rt_why why = {{0}};
    setup->err = rt_config_set(rt_config_option(&setup->keys, key), setup->broker, value, &why);
    if (!setup->err) return;
    rt_buf_print(&setup->report->text, "%s: %s\n", flag, why.text);
    setup->report->errors++;
}

// Adds the URLs of a port. A port opened by --all-protocols (`is_usual`) also gets a TLS
// counterpart. `plain` is empty for a closed port.
static void plain_and_tls_urls_add(const struct setup *setup, bool is_usual, const char *plain,
                                   const char *secure, struct rt_buf *list) {
    if (!plain[0]) return;
    if (!is_usual || !setup->omits_plain) rt_buf_print(list, "%s%s", list->size ? "," : "", plain);
    if (is_usual && setup->adds_tls) rt_buf_print(list, "%s%s", list->size ? "," : "", secure);
}

static void port_add(const struct setup *setup, int64_t given, int64_t port, const char *scheme,
                     const char *secure, struct rt_buf *list) {
    char plain[sizeof("SASL_PLAINTEXT://:65535")] = "";
    if (port >= 0) snprintf(plain, sizeof(plain), "%s://:%hu", scheme, (uint16_t)port);
    plain_and_tls_urls_add(setup, given < 0, plain, secure, list);
}

static void list_override(struct setup *setup, const char *key, const char *flag,
                          struct rt_buf *list) {
    if (list->size) key_override(setup, key, flag, (const char *)list->data);
    rt_buf_fini(list);
}

static void nng_override(struct setup *setup, const char *key, const char *flag, const char *given,
                         const char *url, unsigned usual_port) {
    char secure[RT_ADDRESS_SIZE];
    struct rt_buf list = {0};
    rt_address_print(secure, sizeof(secure), "tls+tcp", setup->given->bind_address,
                     usual_port + NNG_TLS_OFFSET);
    plain_and_tls_urls_add(setup, !given[0], url, secure, &list);
    list_override(setup, key, flag, &list);
}

static void nng_configure(struct setup *setup) {
    const struct standalone_config *given = setup->given;
    const char *url = flags_for_key(setup, "geminga.nngUrl")->nng_url;
    // A URL given by the user may be a socket file or use TLS, so no plain TCP ports are added
    // then.
    bool is_usual = url[0] && !given->nng_url[0];
    const struct standalone_config *push =
        is_usual ? flags_for_key(setup, "geminga.nngPushUrl") : given;
    // SUB sockets cannot authenticate.
    const struct standalone_config *sub = is_usual && !setup->broker->authenticates
                                              ? flags_for_key(setup, "geminga.nngSubUrl")
                                              : given;
    nng_override(setup, "geminga.nngUrl", "--nng-url", given->nng_url, url, NNG_REQUEST_PORT);
    nng_override(setup, "geminga.nngPushUrl", "--nng-push-url", given->nng_push_url,
                 push->nng_push_url, NNG_PUSH_PORT);
    nng_override(setup, "geminga.nngSubUrl", "--nng-sub-url", given->nng_sub_url, sub->nng_sub_url,
                 NNG_SUB_PORT);
}

static void kafka_configure(struct setup *setup) {
    const bool has_sasl = setup->broker->authenticates;
    struct rt_buf list = {0};
    port_add(setup, setup->given->kafka_port, flags_for_key(setup, "kafkaListeners")->kafka_port,
             has_sasl ? "SASL_PLAINTEXT" : "PLAINTEXT",
             has_sasl ? "SASL_SSL://:9093" : "SSL://:9093", &list);
    list_override(setup, "kafkaListeners", "--kafka-port", &list);
}

static void mqtt_configure(struct setup *setup) {
    const struct standalone_config *flags = flags_for_key(setup, "mqttListeners");
    struct rt_buf list = {0};
    port_add(setup, setup->given->mqtt_port, flags->mqtt_port, "mqtt", "mqtt+ssl://:8883", &list);
    port_add(setup, setup->given->mqtt_websocket_port, flags->mqtt_websocket_port, "ws",
             "ws+ssl://:8084", &list);
    list_override(setup, "mqttListeners", "--mqtt-port", &list);
}

static void amqp_configure(struct setup *setup) {
    static const char key_tls[] = "geminga.amqpAdminPortTls", flag[] = "--amqp-management-port";
    const int64_t port = flags_for_key(setup, "amqpListeners")->amqp_port;
    const int64_t management_port =
        (port >= 0 ? flags_for_key(setup, "amqpAdminPort") : setup->given)->amqp_management_port;
    const bool is_usual = setup->given->amqp_management_port < 0;
    char management[sizeof("65535")];
    struct rt_buf list = {0};
    port_add(setup, setup->given->amqp_port, port, "amqp", "amqps://:5671", &list);
    list_override(setup, "amqpListeners", "--amqp-port", &list);
    if (management_port < 0) return;
    snprintf(management, sizeof(management), "%hu", (uint16_t)management_port);
    if (!is_usual || !setup->omits_plain) key_override(setup, "amqpAdminPort", flag, management);
    if (is_usual && setup->adds_tls && flags_for_key(setup, key_tls) == setup->usual)
        key_override(setup, key_tls, flag, "15671");
}

// --all-protocols does not open this port: an existing name server at 9876 would prevent the start.
static void rocketmq_configure(struct setup *setup) {
    const int64_t port = setup->given->rocketmq_port;
    struct rt_buf list = {0};
    port_add(setup, port, port, "rocketmq", "", &list);
    list_override(setup, "rocketmqListeners", "--rocketmq-port", &list);
}

// --all-protocols does not open this port: many who use Kafka have a registry at 8081 already.
static void registry_configure(struct setup *setup) {
    char port[sizeof("65535")];
    if (setup->given->schema_registry_port < 0) return;
    snprintf(port, sizeof(port), "%hu", (uint16_t)setup->given->schema_registry_port);
    key_override(setup, "geminga.schemaRegistryPort", "--schema-registry-port", port);
}

rt_err standalone_listeners_configure(const struct standalone_config *config,
                                      const struct rt_config_source *source,
                                      struct broker_config *broker,
                                      struct rt_config_report *report) {
    struct standalone_config usual = {0};
    struct setup setup = {.given = config, .usual = config, .broker = broker, .report = report};
    if (config->serves_all_protocols) {
        setup.err = default_ports_load(config->bind_address, source, &usual, report);
        if (!setup.err) setup.usual = &usual;
        setup.adds_tls = broker_config_has_certificate(broker);
        setup.omits_plain = setup.adds_tls && config->broker_port < 0 && broker->port_tls >= 0;
    }
    broker_node_keys_open(&setup.keys);
    nng_configure(&setup);
    kafka_configure(&setup);
    mqtt_configure(&setup);
    amqp_configure(&setup);
    rocketmq_configure(&setup);
    registry_configure(&setup);
    broker_node_keys_close(&setup.keys);
    rt_config_fini(&standalone_options, &usual);
    return setup.err;
}

const char *standalone_listeners_flag_of_error(const char *error) {
    static const struct {
        const char *prefix, *flag;
    } flags[] = {
        {"kafkaListeners:", "--kafka-port"},
        {"mqttListeners:", "--mqtt-port or --mqtt-websocket-port"},
        {"amqpListeners:", "--amqp-port"},
        {"amqpAdminPort:", "--amqp-management-port"},
        {"rocketmqListeners:", "--rocketmq-port"},
        {"geminga.schemaRegistryPort:", "--schema-registry-port"},
        {"geminga.nngUrl:", "--nng-url"},
        {"geminga.nngPushUrl:", "--nng-push-url"},
        {"geminga.nngSubUrl:", "--nng-sub-url"},
    };
    for (size_t i = 0; i < sizeof(flags) / sizeof(flags[0]); i++) {
        if (strncmp(error, flags[i].prefix, strlen(flags[i].prefix)) == 0) return flags[i].flag;
    }
    return NULL;
}
