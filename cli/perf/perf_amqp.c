// `geminga perf amqp`: a load for any server of AMQP 0-9-1. This file has the flags and the start.
#include <string.h>

#include "cli/perf/amqp_run.h"
#include "cli/shared/password.h"
#include "runtime/config/option_rows.h"

enum { CLIENTS_MAX = 10000, OUTSTANDING_MAX = 10000000, BODY_SIZE_MAX = 16 << 20 };

#define AT(member) offsetof(struct perf_amqp_config, member)
static const struct rt_option options[] = {
    TEXT_OPTION("amqpUrl", AT(url), "amqp://localhost:5672",
                "-u: amqp://HOST:PORT, or amqps://HOST:PORT for TLS."),
    TEXT_OPTION("vhost", AT(vhost), "/", "Virtual host of all clients."),
    INT_OPTION("publishers", AT(publishers), "1", 0, CLIENTS_MAX,
               "Number of connections that publish persistent messages with confirms."),
    INT_OPTION("consumers", AT(consumers), "1", 0, CLIENTS_MAX,
               "Number of connections that consume. With publishers they take as many messages as "
               "are published, so a backlog keeps its length."),
    INT_OPTION("queues", AT(queues), "1", 1, CLIENTS_MAX,
               "Publishers and consumers are dealt to this many queues, which stay on the server."),
    TEXT_OPTION("prefix", AT(prefix), "perf", "Start of the queues' names."),
    TEXT_OPTION("queueType", AT(queue_type), "quorum", "Value of x-queue-type."),
    SIZE_OPTION("size", AT(size), "1024", sizeof(struct perf_amqp_stamp), BODY_SIZE_MAX,
                "-s: size of a body. It is random, except for its number and time."),
    INT_OPTION("rate", AT(rate), "100", 0, INT32_MAX,
               "-r: number of messages per second in traffic, over all publishers. 0 is no limit. "
               "Latencies count from the time at which a message is due."),
    INT_OPTION("maxOutstanding", AT(window), "1000", 1, OUTSTANDING_MAX,
               "-o: maximum number of unconfirmed messages per publisher."),
    INT_OPTION("prefetch", AT(prefetch), "1000", 0, UINT16_MAX,
               "Maximum number of unacknowledged messages per consumer. 0 is no limit."),
    BOOL_OPTION("multiAck", AT(multi_ack), "false",
                "Send one acknowledgement for all messages that arrive together."),
    INT_OPTION("maxAhead", AT(ahead), "0", 0, INT32_MAX,
               "Maximum number of messages that a queue's publishers are ahead of its consumers. 0 "
               "is no limit."),
    INT_OPTION("numMessages", AT(messages), "0", 0, INT32_MAX,
               "-m: number of messages after which the test ends. 0 is no limit."),
    DURATION_OPTION(
        "testDuration", AT(duration_s), "0", RT_NS_PER_S, 0, UINT32_MAX,
        "-time: how long the test runs after all clients have connected. 0 is no limit."),
    DURATION_OPTION(
        "timeout", AT(timeout_s), "30", RT_NS_PER_S, 1, UINT32_MAX,
        "Time without progress after which the test ends, and missing messages count as lost."),
    TEXT_OPTION("username", AT(user), "guest", "User name of all clients."),
    TEXT_OPTION("user", AT(login), "", PULSAR_USER_HELP),
    TEXT_OPTION("passwordFile", AT(password_file), "", PULSAR_PASSWORD_FILE_HELP),
    TEXT_OPTION(
        "password", AT(password), "guest",
        "Password or token of all clients. GEMINGA_PASSWORD keeps it off the command line."),
    TEXT_OPTION("tlsTrustCertsFilePath", AT(ca_file), "/etc/ssl/certs/ca-certificates.crt",
                "File with the CA certificates that the server's certificate is checked against.",
                .also = "trustCertFile"),
    DURATION_OPTION("reportInterval", AT(report_s), "10", RT_NS_PER_S, 1, UINT32_MAX,
                    "Time between two reports. Each has the totals so far."),
    BOOL_OPTION("json", AT(json), "false", "Print each report as a JSON object."),
};
static const struct rt_option_table table = OPTION_TABLE("perf amqp", options);

static const struct cli_alias aliases[] = {
    {"-u", "--amqp-url"},
    {"--url", "--amqp-url"},
    {"-s", "--size"},
    {"-r", "--rate"},
    {"-o", "--max-outstanding"},
    {"-m", "--num-messages"},
    {"-time", "--test-duration"},
    {0},
};

static rt_err server_read(struct perf_amqp_run *run, struct rt_why *why) {
    const char *url = run->config.url;
    struct rt_tls tls = {.ca_file = run->config.ca_file, .verify_peer = true};
    bool has_tls = rt_bytes_starts_with(rt_bytes_of(url), RT_BYTES_LITERAL("amqps://"));
    bool is_amqp = has_tls || rt_bytes_starts_with(rt_bytes_of(url), RT_BYTES_LITERAL("amqp://"));
    if (!is_amqp || strchr(url, '@') || rt_address_parse(url, &run->server, NULL))
        return rt_why_set(why, RT_EINVAL,
                          "expected amqp://HOST:PORT or amqps://HOST:PORT; --username, --password "
                          "and --vhost take the rest");
    return has_tls ? rt_tls_context_open(&tls, false, &run->tls, why) : RT_OK;
}

static rt_err flags_check(const struct perf_amqp_run *run, struct rt_why *why) {
    const struct perf_amqp_config *config = &run->config;
    if (!run->scenario) return rt_why_set(why, RT_EINVAL, "expected traffic or replies");
    if (strlen(config->prefix) > PERF_AMQP_PREFIX_MAX ||
        strlen(config->vhost) > PROTO_AMQP_SHORT_STRING_MAX)
        return rt_why_set(why, RT_EINVAL, "--prefix has at most %d bytes, and --vhost %d",
                          PERF_AMQP_PREFIX_MAX, PROTO_AMQP_SHORT_STRING_MAX);
    if (!config->consumers && (!config->publishers || run->scenario == &perf_amqp_replies))
        return rt_why_set(why, RT_EINVAL, "there is no client: raise --consumers");
    if ((config->consumers && config->consumers < config->queues) ||
        (config->publishers && config->publishers < config->queues))
        return rt_why_set(why, RT_EINVAL,
                          "--publishers and --consumers are 0 or at least --queues");
    if (config->publishers * config->window > OUTSTANDING_MAX)
        return rt_why_set(why, RT_EINVAL,
                          "too much to track: lower --publishers or --max-outstanding");
    return RT_OK;
}

static const struct perf_amqp_scenario *scenario_find(const char *const *words, size_t count) {
    if (count > 1) return NULL;
    if (!count || strcmp(words[0], perf_amqp_traffic.name) == 0) return &perf_amqp_traffic;
    return strcmp(words[0], perf_amqp_replies.name) == 0 ? &perf_amqp_replies : NULL;
}

static int run_to_end(struct perf_amqp_run *run, struct rt_why *why) {
    if (flags_check(run, why) || server_read(run, why)) return CLI_USAGE;
    run->load.start = perf_amqp_start;
    run->load.stop = perf_amqp_stop;
    return perf_load_run(&run->load, why) || run->has_failed ? CLI_FAILED : CLI_OK;
}

static int run_amqp(const struct cli_call *call) {
    struct perf_amqp_run *run = RT_NEW(struct perf_amqp_run);
    const char **words = rt_alloc_zero((size_t)call->argc + 1, sizeof(*words));
    struct rt_why why = {{0}};
    size_t count = 0;
    int status = pulsar_config_load(call, "perf amqp", &run->config, words, &count);
    if (!status) {
        run->scenario = scenario_find(words, count);
        struct perf_amqp_config *config = &run->config;
        status = cli_login_replace(config->login, config->password_file, &config->user,
                                   &config->password, &why)
                     ? run_to_end(run, &why)
                     : CLI_USAGE;
        rt_config_fini(&table, &run->config);
    }
    if (why.text[0]) pulsar_complain("perf amqp", "%s", why.text);
    if (run->tls) rt_tls_context_free(run->tls);
    rt_free(words);
    rt_free(run);
    return status;
}

const struct cli_command cli_command_perf_amqp = {
    .name = "amqp",
    .summary = "Put a load on Geminga's AMQP listener or on RabbitMQ.",
    .usage = "[traffic|replies] [FLAGS]",
    .about =
        "  traffic    Publishers send to durable queues, and consumers read. This is the default.\n"
        "  replies    Consumers declare, bind, use and delete one exclusive queue after another.\n"
        "The exit status is 1 if a connection fails, or a message is refused or lost.\n"
        "A loss shows only if the queues were empty at the start.\n"
        "Example:\n"
        "  geminga perf amqp --publishers 4 --consumers 4 -r 0 -time 10s",
    .options = &table,
    .aliases = aliases,
    .run = run_amqp,
};
