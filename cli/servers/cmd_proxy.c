// `geminga proxy`: a proxy that is configured by a proxy.conf.
#include "broker/proxy/proxy.h"
#include "cli/servers/stateless.h"

static const char command_name[] = "proxy";

struct state {
    struct proxy_config config;
    struct proxy *proxy;
};

static rt_err config_load(void *state, const struct rt_config_source *source,
                          struct rt_config_report *report) {
    return proxy_config_load(&((struct state *)state)->config, source, report);
}

static rt_err config_resolve(void *state, const struct broker_config **shared, struct rt_why *why) {
    struct state *self = state;
    *shared = &self->config.shared;
    return proxy_config_finalize(&self->config, why);
}

static rt_err server_open(void *state, struct rt_machine *machine, struct rt_why *why) {
    struct state *self = state;
    return proxy_open(machine, &self->config, cli_version(), &self->proxy, why);
}

static void open_ports_list(const void *state, struct cli_open_ports *ports) {
    const struct proxy_config *config = &((const struct state *)state)->config;
    for (enum proxy_port port = 0; port < PROXY_PORTS; port++)
        cli_client_port_add(ports, &config->shared,
                            (struct cli_client_port){proxy_port_key(port),
                                                     proxy_config_port(config, port),
                                                     port >= PROXY_WEB});
}

static rt_err server_listen(void *state, const char *host, struct rt_buf *addresses,
                            struct rt_why *why) {
    static const char *const labels[PROXY_PORTS] = {"proxy", "proxy_tls", "http", "https"};
    const struct state *self = state;
    char address[RT_ADDRESS_SIZE];
    rt_err err = proxy_listen(self->proxy, why);
    if (err) return err;
    for (enum proxy_port port = 0; port < PROXY_PORTS; port++) {
        if (!proxy_port(self->proxy, port)) continue;
        rt_address_print(address, sizeof(address), port >= PROXY_WEB ? labels[port] : NULL, host,
                         proxy_port(self->proxy, port));
        rt_buf_print(addresses, " %s=%s", labels[port], address);
    }
    return RT_OK;
}

static void server_close(void *state, struct rt_task *closed) {
    proxy_close(((struct state *)state)->proxy, closed);
}

static void config_fini(void *state) {
    proxy_config_fini(&((struct state *)state)->config);
}

static int proxy_process_run(const struct rt_config_source *source) {
    static const struct cli_stateless_server server = {.name = command_name,
                                                       .options = &proxy_options,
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

static int run_proxy(const struct cli_call *call) {
    return cli_serve_from_file(call, proxy_process_run);
}

const struct cli_command cli_command_proxy = {
    .name = command_name,
    .summary = "Run a proxy, for clients that cannot reach the brokers.",
    .usage = "[--config] PROXY.CONF [FLAGS]",
    .about =
        "Forwards Pulsar's protocol, the admin API and WebSockets to the brokers that\n"
        "brokerServiceURL and brokerWebServiceURL name. Every key of proxy.conf is a flag, too.\n"
        "Prints one line when clients can connect.",
    .options = &proxy_options,
    .has_log_flags = true,
    .run = run_proxy,
};
