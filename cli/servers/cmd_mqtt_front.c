// `geminga mqtt-front`: holds the connections of MQTT devices for the brokers.
#include "broker/mqtt_front/host.h"
#include "cli/servers/sizing.h"
#include "cli/servers/stateless.h"
#include "runtime/address.h"

static const char command_name[] = "mqtt-front";

struct state {
    struct mqtt_host_config config;
    struct mqtt_host *host;
};

static rt_err config_load(void *state, const struct rt_config_source *source,
                          struct rt_config_report *report) {
    struct mqtt_host_config *config = &((struct state *)state)->config;
    rt_err err = mqtt_host_config_load(config, source, report);
    if (!err) cli_size_broker(&config->shared, source, report);
    return err;
}

static rt_err config_resolve(void *state, const struct broker_config **shared, struct rt_why *why) {
    struct state *self = state;
    *shared = &self->config.shared;
    return mqtt_host_config_resolve(&self->config, why);
}

static rt_err server_open(void *state, struct rt_machine *machine, struct rt_why *why) {
    struct state *self = state;
    return mqtt_host_open(machine, &self->config, &self->host, why);
}

static void open_ports_list(const void *state, struct cli_open_ports *ports) {
    const struct mqtt_host_config *config = &((const struct state *)state)->config;
    struct rt_option_table keys = {0};
    const struct rt_option *listeners =
        rt_config_option(cli_keys_open(&mqtt_host_options, &keys), "mqttListeners");
    cli_listener_ports_add(ports, &config->shared,
                           &(struct rt_option_table){.options = listeners, .count = 1}, config);
    cli_keys_close(&keys);
    cli_client_port_add(ports, &config->shared,
                        (struct cli_client_port){"webServicePort", config->shared.web_port, true});
}

static rt_err server_listen(void *state, const char *host, struct rt_buf *addresses,
                            struct rt_why *why) {
    const struct state *self = state;
    struct broker_address mqtt = {0};
    char web[RT_ADDRESS_SIZE];
    rt_err err = mqtt_host_listen(self->host, host, &mqtt, why);
    if (err) return err;
    rt_buf_print(addresses, " mqtt=%s", mqtt.url);
    if (!mqtt_host_web_port(self->host)) return RT_OK;
    rt_address_print(web, sizeof(web), "http", host, mqtt_host_web_port(self->host));
    rt_buf_print(addresses, " http=%s", web);
    return RT_OK;
}

static void server_close(void *state, struct rt_task *closed) {
    mqtt_host_close(((struct state *)state)->host, closed);
}

static void config_fini(void *state) {
    mqtt_host_config_fini(&((struct state *)state)->config);
}

static int front_process_run(const struct rt_config_source *source) {
    static const struct cli_stateless_server server = {.name = command_name,
                                                       .options = &mqtt_host_options,
                                                       .state_size = sizeof(struct state),
                                                       .load = config_load,
                                                       .settle = config_resolve,
                                                       .open = server_open,
                                                       .list_open_ports = open_ports_list,
                                                       .listen = server_listen,
                                                       .close = server_close,
                                                       .fini = config_fini};
    return cli_serve_stateless(&server, source);
}

static int run_front(const struct cli_call *call) {
    return cli_serve_from_file(call, front_process_run);
}

const struct cli_command cli_command_mqtt_front = {
    .name = command_name,
    .summary = "Run a front that holds the connections of MQTT devices.",
    .usage = "[--config] BROKER.CONF [FLAGS]",
    .about =
        "Serves mqttListeners for the brokers that brokerServiceURL names. It stores nothing, and\n"
        "its devices stay connected while brokers restart. It uses the keys of broker.conf for\n"
        "MQTT, TLS, authentication and brokerClient..., and each of them is a flag, too.\n"
        "webServicePort serves /status.html, /ready and /metrics. Prints one line when it listens.",
    .options = &mqtt_host_options,
    .has_log_flags = true,
    .run = run_front,
};
