// `geminga perf mqtt`: a load for any MQTT server. This file has the flags and the start.
#include <string.h>

#include "cli/perf/mqtt_run.h"
#include "cli/shared/password.h"
#include "cli/shared/pulsar_run.h"
#include "proto/mqtt/names.h"
#include "runtime/config/option_rows.h"
#include "runtime/ip.h"

enum {
    CLIENTS_MAX = 1000000,
    SESSIONS_MAX = 1000000000,
    PAIRS_MAX = 4000000,  // of publishers and their subscribers, or of publishers and packet ids
    PAYLOAD_SIZE_MAX = 16 << 20
};

static const char *const protocols[] = {"3.1", "3.1.1", "5", NULL};
static const struct perf_mqtt_scenario *const scenarios[] = {
    &perf_mqtt_traffic, &perf_mqtt_idle, &perf_mqtt_sessions, &perf_mqtt_fill, &perf_mqtt_return};

#define AT(member) offsetof(struct perf_mqtt_config, member)
static const struct rt_option options[] = {
    TEXT_OPTION("mqttUrl", AT(servers), "mqtt://localhost:1883",
                "-u: mqtt://HOST:PORT, or mqtt+ssl://HOST:PORT for TLS. Clients are spread over "
                "several addresses with commas between them."),
    CHOICE_OPTION("protocol", AT(protocol), "3.1.1", protocols, "Version of MQTT."),
    INT_OPTION("publishers", AT(publishers), "1", 1, CLIENTS_MAX,
               "Number of clients that publish, each to a topic of its own."),
    INT_OPTION("subscribers", AT(subscribers), "0", 0, CLIENTS_MAX,
               "Number of clients that subscribe. With idle, this many of the devices do."),
    INT_OPTION("groups", AT(groups), "1", 1, CLIENTS_MAX,
               "Publishers and subscribers are dealt into this many groups. A subscriber gets the "
               "messages of its group."),
    BOOL_OPTION("shared", AT(shared), "false",
                "The subscribers of a group share one subscription."),
    BOOL_OPTION("persistent", AT(persistent), "false",
                "Subscribers and idle devices have persistent sessions, which stay on the server."),
    INT_OPTION("devices", AT(devices), "1000", 1, SESSIONS_MAX,
               "Number of devices in all scenarios but traffic."),
    INT_OPTION("wave", AT(wave), "500", 1, CLIENTS_MAX,
               "Number of clients that connect at the same time."),
    INT_OPTION("qos", AT(qos), "1", 0, PROTO_MQTT_QOS_MAX,
               "-q: QoS of messages and subscriptions."),
    BOOL_OPTION("retain", AT(retain), "false", "Publish retained messages."),
    SIZE_OPTION("size", AT(size), "100", sizeof(struct perf_mqtt_stamp), PAYLOAD_SIZE_MAX,
                "-s: size of a payload. It is random, except for its number and time."),
    INT_OPTION("rate", AT(rate), "100", 0, INT32_MAX,
               "-r: number of messages per second, over all publishers. 0 is no limit. Latencies "
               "count from the time at which a message is due."),
    INT_OPTION("maxOutstanding", AT(window), "10", 1, UINT16_MAX,
               "-o: maximum number of unacknowledged messages per publisher. An MQTT 5 server may "
               "allow fewer."),
    INT_OPTION("maxAhead", AT(ahead), "0", 0, INT32_MAX,
               "Maximum number of messages that a publisher is ahead of its average subscriber. It "
               "finds the rate that a server delivers without a backlog. 0 is no limit."),
    INT_OPTION("numMessages", AT(messages), "0", 0, INT32_MAX,
               "-m: number of messages after which traffic ends; 0 is no limit. With fill and "
               "return, the number for each session."),
    DURATION_OPTION(
        "testDuration", AT(duration_s), "0", RT_NS_PER_S, 0, UINT32_MAX,
        "-time: how long clients publish or idle after all have connected. 0 is no limit."),
    DURATION_OPTION(
        "timeout", AT(timeout_s), "30", RT_NS_PER_S, 1, UINT32_MAX,
        "Time without progress after which the test ends, and missing messages count as lost."),
    DURATION_OPTION("keepAlive", AT(keep_alive_s), "60", RT_NS_PER_S, 0, UINT16_MAX,
                    "Time between two pings of a client. 0 is no pings."),
    DURATION_OPTION("sessionExpiry", AT(expiry_s), "86400", RT_NS_PER_S, 1, UINT32_MAX,
                    "How long a persistent session of MQTT 5 outlives its connection."),
    TEXT_OPTION(
        "prefix", AT(prefix), "perf",
        "Start of all client ids and topics. Tests that run at the same time need different ones."),
    TEXT_OPTION("sourceAddresses", AT(sources), "",
                "IP addresses of this computer from which clients connect, with commas between "
                "them. One address has about 28,000 ports."),
    TEXT_OPTION("username", AT(user), "", "User name of all clients."),
    TEXT_OPTION("user", AT(login), "", PULSAR_USER_HELP),
    TEXT_OPTION("passwordFile", AT(password_file), "", PULSAR_PASSWORD_FILE_HELP),
    TEXT_OPTION(
        "password", AT(password), "",
        "Password or token of all clients. GEMINGA_PASSWORD keeps it off the command line."),
    TEXT_OPTION("tlsTrustCertsFilePath", AT(ca_file), "/etc/ssl/certs/ca-certificates.crt",
                "File with the CA certificates that the server's certificate is checked against.",
                .also = "trustCertFile"),
    TEXT_OPTION("tlsCertificateFilePath", AT(cert_file), "",
                "File with the client certificate, for servers that require one."),
    TEXT_OPTION("tlsKeyFilePath", AT(key_file), "",
                "File with the private key of the client certificate."),
    DURATION_OPTION("reportInterval", AT(report_s), "10", RT_NS_PER_S, 1, UINT32_MAX,
                    "Time between two reports. Each has the totals so far."),
    BOOL_OPTION("json", AT(json), "false", "Print each report as a JSON object."),
};
static const struct rt_option_table table = OPTION_TABLE("perf mqtt", options);

static const struct cli_alias aliases[] = {
    {"-u", "--mqtt-url"},
    {"--url", "--mqtt-url"},
    {"-q", "--qos"},
    {"-s", "--size"},
    {"-r", "--rate"},
    {"-o", "--max-outstanding"},
    {"-m", "--num-messages"},
    {"-time", "--test-duration"},
    {0},
};

struct command {
    struct perf_mqtt_config config;
    struct perf_mqtt_run run;
    struct perf_load load;
    struct rt_arena arena;
};

// FLAGS

static const char **list_split(const char *text, struct rt_arena *arena, size_t *count) {
    const char **items = rt_arena_zero(arena, strlen(text) + 1, sizeof(*items));
    for (*count = 0; *text; text += *text == ',') {
        size_t size = strcspn(text, ",");
        items[(*count)++] = rt_arena_print(arena, "%.*s", (int)size, text);
        text += size;
    }
    return items;
}

static rt_err server_parse(const char *url, struct perf_mqtt_server *server, struct rt_why *why) {
    struct rt_address address;
    struct rt_bytes text = rt_bytes_of(url);
    server->has_tls = rt_bytes_starts_with(text, RT_BYTES_LITERAL("mqtt+ssl://")) ||
                      rt_bytes_starts_with(text, RT_BYTES_LITERAL("mqtts://"));
    bool is_mqtt = server->has_tls || rt_bytes_starts_with(text, RT_BYTES_LITERAL("mqtt://"));
    if (!is_mqtt || rt_address_parse(url, &address, NULL))
        return rt_why_set(why, RT_EINVAL,
                          "expected mqtt://HOST:PORT or mqtt+ssl://HOST:PORT, not '%s'", url);
    rt_address_print(server->address, sizeof(server->address), "tcp", address.host, address.port);
    memcpy(server->host, address.host, sizeof(server->host));
    return RT_OK;
}

static rt_err servers_read(struct command *command, struct rt_why *why) {
    const struct perf_mqtt_config *config = &command->config;
    struct perf_mqtt_run *run = &command->run;
    const char **urls = list_split(config->servers, &command->arena, &run->server_count);
    struct rt_tls tls = {.ca_file = config->ca_file,
                         .cert_file = config->cert_file[0] ? config->cert_file : NULL,
                         .key_file = config->key_file[0] ? config->key_file : NULL,
                         .verify_peer = true};
    if (!run->server_count) return rt_why_set(why, RT_EINVAL, "--mqtt-url is empty");
    run->servers = rt_arena_zero(&command->arena, run->server_count, sizeof(*run->servers));
    for (size_t i = 0; i < run->server_count; i++) {
        rt_err err = server_parse(urls[i], &run->servers[i], why);
        if (!err && run->servers[i].has_tls && !run->tls)
            err = rt_tls_context_open(&tls, false, &run->tls, why);
        if (err) return err;
    }
    return RT_OK;
}

static rt_err source_addresses_parse(struct command *command, struct rt_why *why) {
    struct rt_real_options *machine = &command->load.machine;
    machine->sources = list_split(command->config.sources, &command->arena, &machine->source_count);
    for (size_t i = 0; i < machine->source_count; i++) {
        struct rt_ip ip;
        if (!rt_ip_parse(rt_bytes_of(machine->sources[i]), &ip))
            return rt_why_set(why, RT_EINVAL, "--source-addresses: '%s' is no IP address",
                              machine->sources[i]);
    }
    return RT_OK;
}

static rt_err flags_check(const struct perf_mqtt_run *run, struct rt_why *why) {
    const struct perf_mqtt_config *config = run->config;
    struct rt_bytes prefix = rt_bytes_of(config->prefix);
    int64_t copies = config->shared ? 1 : config->subscribers / config->groups;
    if (!run->scenario)
        return rt_why_set(why, RT_EINVAL,
                          "expected one of traffic, idle, sessions, fill and return");
    if (prefix.size > PERF_MQTT_PREFIX_MAX || !proto_mqtt_name_is_valid(prefix))
        return rt_why_set(why, RT_EINVAL, "--prefix needs 1 to %d bytes without + and #",
                          PERF_MQTT_PREFIX_MAX);
    if (strlen(config->user) > UINT16_MAX || strlen(config->password) > UINT16_MAX)
        return rt_why_set(why, RT_EINVAL, "user name and password have at most 65,535 bytes");
    if (config->publishers * (copies + config->window) > PAIRS_MAX)
        return rt_why_set(
            why, RT_EINVAL,
            "too much to track: raise --groups, or lower --publishers or --max-outstanding");
    if (run->scenario == &perf_mqtt_fill && (!config->messages || config->subscribers))
        return rt_why_set(why, RT_EINVAL, "fill needs --num-messages, and takes no --subscribers");
    return RT_OK;
}

static const struct perf_mqtt_scenario *scenario_find(const char *const *words, size_t count) {
    for (size_t i = 0; count == 1 && i < sizeof(scenarios) / sizeof(scenarios[0]); i++) {
        if (strcmp(words[0], scenarios[i]->name) == 0) return scenarios[i];
    }
    return count ? NULL : &perf_mqtt_traffic;
}

// RUNNING

static void on_start(struct perf_load *load) {
    struct perf_mqtt_run *run = &rt_container_of(load, struct command, load)->run;
    run->loop = load->loop;
    run->over = load->over;
    perf_mqtt_start(run);
}

static void on_stop(struct perf_load *load) {
    perf_mqtt_stop(&rt_container_of(load, struct command, load)->run);
}

static int command_run(struct command *command, struct rt_why *why) {
    if (flags_check(&command->run, why) || source_addresses_parse(command, why) ||
        servers_read(command, why))
        return CLI_USAGE;
    command->load.start = on_start;
    command->load.stop = on_stop;
    return perf_load_run(&command->load, why) || command->run.has_failed ? CLI_FAILED : CLI_OK;
}

static int run_mqtt(const struct cli_call *call) {
    struct command *command = RT_NEW(struct command);
    const char **words = rt_arena_zero(&command->arena, (size_t)call->argc + 1, sizeof(*words));
    struct rt_why why = {{0}};
    size_t count = 0;
    int status = pulsar_config_load(call, "perf mqtt", &command->config, words, &count);
    if (!status) {
        command->run.config = &command->config;
        command->run.scenario = scenario_find(words, count);
        struct perf_mqtt_config *config = &command->config;
        status = cli_login_replace(config->login, config->password_file, &config->user,
                                   &config->password, &why)
                     ? command_run(command, &why)
                     : CLI_USAGE;
        rt_config_fini(&table, &command->config);
    }
    if (why.text[0]) pulsar_complain("perf mqtt", "%s", why.text);
    if (command->run.tls) rt_tls_context_free(command->run.tls);
    rt_arena_fini(&command->arena);
    rt_free(command);
    return status;
}

const struct cli_command cli_command_perf_mqtt = {
    .name = "mqtt",
    .summary = "Put a load on any MQTT server, and count lost and repeated messages.",
    .usage = "[traffic|idle|sessions|fill|return] [FLAGS]",
    .about =
        "  traffic    Publishers send to subscribers. This is the default.\n"
        "  idle       Devices connect and stay.\n"
        "  sessions   Devices connect in waves, subscribe, and leave a session behind.\n"
        "  fill       Publishers send messages to each of these sessions.\n"
        "  return     The devices resume their sessions in waves and take the messages.\n"
        "The exit status is 1 if a connection fails or the server breaks the promise of the QoS.\n"
        "Example:\n"
        "  geminga perf mqtt --publishers 1000 --subscribers 10 --groups 10 -r 0 -time 10s",
    .options = &table,
    .aliases = aliases,
    .run = run_mqtt,
};
