// `geminga perf consume` and `geminga perf read`. Latency is the time from publishing to receiving,
// computed from the clocks of both computers.
#include <stdio.h>
#include <string.h>

#include "cli/messages/message_print.h"
#include "cli/perf/perf_check.h"
#include "cli/perf/perf_stats.h"
#include "cli/perf/perf_topics.h"
#include "cli/shared/pulsar_run.h"
#include "runtime/config/option_rows.h"

struct consume_config {
    struct pulsar_access access;
    char *subscriptions, *start, *histogram;
    int type, position;
    int64_t topics, consumers, subscription_count, rate, queue, queue_all, messages;
    uint64_t ack_delay_ms, duration_s, report_s;
    bool acks_within_batches, replicated, json, checks_sequence;
};

enum { TICK_MS = 10, SUBSCRIPTIONS_MAX = 10000 };

static const char *const types[] = {"Exclusive", "Shared", "Failover", "Key_Shared", NULL};
static const char *const positions[] = {"Latest", "Earliest", NULL};

#define AT(member) offsetof(struct consume_config, member)
#define SHARED_OPTIONS                                                                             \
    INT_OPTION("numTopics", AT(topics), "1", 1, INT64_MAX,                                         \
               "-t: number of topics. If there are several, their names are TOPIC-0, TOPIC-1 and " \
               "so on."),                                                                          \
        INT_OPTION("rate", AT(rate), "0", 0, INT64_MAX,                                            \
                   "-r: maximum number of messages per second, over all topics. 0 is no limit."),  \
        INT_OPTION("receiverQueueSize", AT(queue), "1000", 1, INT64_MAX,                           \
                   "-q: number of messages that are prefetched from each topic."),                 \
        DURATION_OPTION("testDuration", AT(duration_s), "0", RT_NS_PER_S, 0, PERF_DURATION_MAX,    \
                        "-time: duration of the test. 0 is no limit."),                            \
        DURATION_OPTION(                                                                           \
            "reportInterval", AT(report_s), "10", RT_NS_PER_S, 0, PERF_DURATION_MAX,               \
            "Time between two reports. On a terminal it is one second, except with --json."),      \
        TEXT_OPTION(                                                                               \
            "histogramFile", AT(histogram), "",                                                    \
            "File for the distribution of latencies, in the format of HdrHistogram's plotter."),   \
        BOOL_OPTION("json", AT(json), "false", "Print each report as a JSON object.")

static const struct rt_option consume_options[] = {
    TEXT_OPTION(
        "subscriptions", AT(subscriptions), "sub",
        "-ss: names of the subscriptions, with commas, or one name that all of them start with."),
    INT_OPTION("numSubscriptions", AT(subscription_count), "1", 1, INT64_MAX,
               "-ns: number of subscriptions per topic."),
    INT_OPTION("numConsumers", AT(consumers), "1", 1, INT64_MAX,
               "-n: number of consumers per subscription."),
    CHOICE_OPTION("subscriptionType", AT(type), "Exclusive", types,
                  "-st: type of the subscriptions. Exclusive allows only one consumer."),
    CHOICE_OPTION("subscriptionPosition", AT(position), "Latest", positions,
                  "-sp: position at which a new subscription starts."),
    INT_OPTION(
        "receiverQueueSizeAcrossPartitions", AT(queue_all), "50000", 1, INT64_MAX,
        "-p: number of messages that are prefetched from all partitions of a topic together."),
    DURATION_OPTION("acksDelayMillis", AT(ack_delay_ms), "100", RT_NS_PER_MS, 0, PERF_DURATION_MAX,
                    "Time for which acknowledgements are collected before they are sent."),
    BOOL_OPTION("batchIndexAck", AT(acks_within_batches), "false",
                "Acknowledge each message of a batch on its own instead of the whole batch."),
    BOOL_OPTION("replicated", AT(replicated), "false",
                "-rs: mark the subscriptions as replicated to other clusters."),
    INT_OPTION("numMessages", AT(messages), "0", 0, INT64_MAX,
               "-m: number of messages after which the test ends. 0 is no limit."),
    BOOL_OPTION(
        "checkSequence", AT(checks_sequence), "false",
        "Count a message as a failure if its subscription has got it before, or out of order. The "
        "messages of each topic must come from one producer that began with an empty topic. With "
        "Key_Shared the order of each key is checked, see 'perf produce --num-keys'."),
    SHARED_OPTIONS,
    PULSAR_ACCESS_OPTIONS,
};
static const struct rt_option_table consume_table = OPTION_TABLE("perf consume", consume_options);

static const struct rt_option read_options[] = {
    TEXT_OPTION("startMessageId", AT(start), "earliest",
                "-m: start position: earliest, latest or the message LEDGER:ENTRY."),
    INT_OPTION("numMessages", AT(messages), "0", 0, INT64_MAX,
               "-n: number of messages after which the test ends. 0 is no limit."),
    BOOL_OPTION("checkSequence", AT(checks_sequence), "false",
                "Count a message as a failure unless it follows the one before. The messages of "
                "each topic must come from one producer that began with an empty topic."),
    SHARED_OPTIONS,
    PULSAR_ACCESS_OPTIONS,
};
static const struct rt_option_table read_table = OPTION_TABLE("perf read", read_options);

static const struct cli_alias consume_aliases[] = {
    {"-t", "--num-topics"},
    {"-n", "--num-consumers"},
    {"-ns", "--num-subscriptions"},
    {"-s", "--subscriptions"},
    {"-ss", "--subscriptions"},
    {"-st", "--subscription-type"},
    {"-sp", "--subscription-position"},
    {"-r", "--rate"},
    {"-q", "--receiver-queue-size"},
    {"-p", "--receiver-queue-size-across-partitions"},
    {"-rs", "--replicated"},
    {"-m", "--num-messages"},
    {"-time", "--test-duration"},
    {"-u", "--service-url"},
    {0},
};
static const struct cli_alias read_aliases[] = {
    {"-t", "--num-topics"},          {"-r", "--rate"},
    {"-m", "--start-message-id"},    {"-n", "--num-messages"},
    {"-q", "--receiver-queue-size"}, {"-time", "--test-duration"},
    {"-u", "--service-url"},         {0},
};

struct load;
struct sink {
    struct client_consumer *consumer;
    struct client_consumer_owner owner;
    struct rt_task closed;
    struct load *load;
    struct perf_check *check;  // of its topic and subscription
};

struct load {
    struct pulsar_run run;
    const struct consume_config *config;
    const char *name;
    bool is_reader, is_closing;
    struct client_id start;
    struct rt_arena arena;
    const char **topics, **subscriptions;
    struct sink *sinks;
    struct perf_check *checks;
    size_t sink_count, open_count, closed_count;
    struct perf_stats stats;
    struct rt_timer tick, end;
    uint64_t taken, started_ns;
    int status;
};

static void load_finish(struct load *load) {
    if (load->is_closing) return;
    load->is_closing = true;
    rt_timer_cancel(&load->tick);
    rt_timer_cancel(&load->end);
    perf_end(&load->stats);
    for (size_t i = 0; i < load->sink_count; i++)
        client_consumer_close(load->sinks[i].consumer, &load->sinks[i].closed);
}

static void on_consumer_closed(struct rt_task *task) {
    struct load *load = rt_container_of(task, struct sink, closed)->load;
    const char *histogram = load->config->histogram;
    if (++load->closed_count < load->sink_count) return;
    if (histogram[0] && load->stats.loop && !perf_histogram_write(&load->stats, histogram)) {
        pulsar_complain(load->name, "%s cannot be written", histogram);
        load->status = CLI_FAILED;
    }
    pulsar_run_end(&load->run, load->status);
}

static void on_duration_elapsed(struct rt_timer *timer) {
    load_finish(rt_container_of(timer, struct load, end));
}

// RECEIVING

static uint64_t messages_allowed_so_far(const struct load *load) {
    const struct consume_config *config = load->config;
    uint64_t allowed = config->messages ? (uint64_t)config->messages : UINT64_MAX;
    if (!config->rate) return allowed;
    uint64_t passed_ms = (rt_loop_clock(load->run.loop) - load->started_ns) / RT_NS_PER_MS;
    uint64_t due = 1 + passed_ms * (uint64_t)config->rate / 1000;
    return due < allowed ? due : allowed;
}

static void check_sequence(struct sink *sink, const struct client_message *message) {
    struct load *load = sink->load;
    enum proto_pulsar_subscription_type type =
        load->is_reader ? PROTO_PULSAR_SUB_EXCLUSIVE
                        : (enum proto_pulsar_subscription_type)load->config->type;
    if (perf_check(sink->check, type, message)) return;
    perf_failed(&load->stats);
    load->status = CLI_FAILED;
}

static void consumer_messages_take(struct sink *sink) {
    struct load *load = sink->load;
    uint64_t now_ms = rt_machine_wall_ns(load->run.machine) / RT_NS_PER_MS;
    uint64_t allowed = messages_allowed_so_far(load);
    while (!load->is_closing && load->taken < allowed) {
        const struct client_message *message = client_consumer_take(sink->consumer);
        if (!message) break;
        uint64_t sent_ms = message->publish_time_ms;
        load->taken++;
        if (load->config->checks_sequence) check_sequence(sink, message);
        perf_count(&load->stats, message->data.size,
                   now_ms > sent_ms ? (now_ms - sent_ms) * RT_NS_PER_MS : 0);
        if (!load->is_reader) client_consumer_ack(sink->consumer, &message->id);
    }
    if (load->config->messages && load->taken >= (uint64_t)load->config->messages)
        load_finish(load);
}

static void on_messages_arrived(struct client_consumer_owner *owner) {
    struct sink *sink = rt_container_of(owner, struct sink, owner);
    if (sink->load->stats.loop) consumer_messages_take(sink);
}

static void on_pacing_timer(struct rt_timer *timer) {
    struct load *load = rt_container_of(timer, struct load, tick);
    for (size_t i = 0; i < load->sink_count && !load->is_closing; i++)
        consumer_messages_take(&load->sinks[i]);
    if (!load->is_closing) rt_timer_after(timer, TICK_MS * RT_NS_PER_MS);
}

// STARTING

static void on_consumer_opened(struct client_consumer_owner *owner, client_result result,
                               const char *why) {
    struct load *load = rt_container_of(owner, struct sink, owner)->load;
    const struct consume_config *config = load->config;
    if (result) {
        pulsar_run_explain(&load->run, result, why);
        load->status = CLI_FAILED;
        return load_finish(load);
    }
    if (++load->open_count < load->sink_count) return;
    load->started_ns = rt_loop_clock(load->run.loop);
    perf_begin(&load->stats, load->run.loop, config->report_s, 0);
    if (config->duration_s) rt_timer_after(&load->end, config->duration_s * RT_NS_PER_S);
    rt_timer_after(&load->tick, TICK_MS * RT_NS_PER_MS);
}

static void on_consumer_ended(struct client_consumer_owner *owner, client_result result,
                              const char *why) {
    struct load *load = rt_container_of(owner, struct sink, owner)->load;
    pulsar_complain(load->name, "%s: %s", client_result_name(result), why);
    load->status = CLI_FAILED;
    load_finish(load);
}

static uint32_t clamp_to_u32(int64_t value) {
    return value < UINT32_MAX ? (uint32_t)value : UINT32_MAX;
}

static void consumer_open(struct load *load, size_t index) {
    const struct consume_config *config = load->config;
    struct sink *sink = &load->sinks[index];
    size_t for_topic = load->sink_count / (size_t)config->topics;
    struct client_consumer_options options = {.topics = &load->topics[index / for_topic],
                                              .topic_count = 1,
                                              .queue_size = clamp_to_u32(config->queue)};
    if (load->is_reader) {
        options.start = load->start;
    } else {
        options.subscription = load->subscriptions[index % for_topic / (size_t)config->consumers];
        options.type = (enum proto_pulsar_subscription_type)config->type;
        options.initial = (enum proto_pulsar_initial_position)config->position;
        options.queue_size_all = clamp_to_u32(config->queue_all);
        options.ack_delay_ms = config->ack_delay_ms;
        options.acks_within_batches = config->acks_within_batches;
        options.replicates_subscription = config->replicated;
    }
    sink->load = load;
    sink->check = &load->checks[load->is_reader ? index : index / (size_t)config->consumers];
    sink->owner = (struct client_consumer_owner){
        .opened = on_consumer_opened, .arrived = on_messages_arrived, .ended = on_consumer_ended};
    rt_task_init(&sink->closed, on_consumer_closed, "perf closed");
    sink->consumer = client_consumer_open(load->run.client, &options, &sink->owner);
}

static void on_start(struct pulsar_run *run) {
    struct load *load = rt_container_of(run, struct load, run);
    rt_timer_init(&load->tick, run->loop, on_pacing_timer, "perf tick");
    rt_timer_init(&load->end, run->loop, on_duration_elapsed, "perf end");
    for (size_t i = 0; i < load->sink_count; i++) consumer_open(load, i);
}

static void on_stop(struct pulsar_run *run) {
    load_finish(rt_container_of(run, struct load, run));
}

// Accepts a list with as many names as subscriptions, or a single name that becomes their prefix.
static bool subscriptions_find(struct load *load) {
    const char *at = load->config->subscriptions;
    size_t wanted = (size_t)load->config->subscription_count, count = 0;
    const char **names;
    if (wanted > SUBSCRIPTIONS_MAX || !at[0]) return false;
    names = rt_arena_zero(&load->arena, strlen(at) + 1, sizeof(*names));
    while (*at) {
        size_t size = strcspn(at, ",");
        if (size) names[count++] = rt_arena_text(&load->arena, RT_BYTES(at, size));
        at += size;
        at += *at == ',';
    }
    return count && perf_topics(names, count, wanted, &load->arena, &load->subscriptions);
}

static int load_run(struct load *load, const char *const *topics, size_t topic_count) {
    const struct consume_config *config = load->config;
    const char *fault = NULL;
    if (!topic_count ||
        !perf_topics(topics, topic_count, (size_t)config->topics, &load->arena, &load->topics))
        fault = "expected one topic, or as many as --num-topics";
    else if (load->is_reader && !message_id_parse(config->start, &load->start))
        fault = "--start-message-id is neither earliest, latest nor ledger:entry";
    else if (!load->is_reader && !subscriptions_find(load))
        fault = "--subscriptions: expected one name, or as many as --num-subscriptions";
    else if (!load->is_reader && config->type == 0 && config->consumers > 1)
        fault = "an Exclusive subscription has one consumer; see --subscription-type";
    if (fault) {
        pulsar_complain(load->name, "%s", fault);
        return CLI_USAGE;
    }
    size_t for_topic =
        load->is_reader ? 1 : (size_t)config->subscription_count * (size_t)config->consumers;
    load->sink_count = (size_t)config->topics * for_topic;
    load->sinks = rt_alloc_zero(load->sink_count, sizeof(load->sinks[0]));
    load->checks = rt_alloc_zero(load->sink_count, sizeof(load->checks[0]));
    load->stats.verb = load->is_reader ? "read" : "received";
    load->stats.records = load->stats.verb;
    load->stats.json = config->json;
    load->run.start = on_start;
    load->run.stop = on_stop;
    return pulsar_run(&load->run, load->name, &config->access);
}

static int run_consume_or_read(const struct cli_call *call, bool is_reader) {
    struct consume_config config = {.topics = 0};
    struct load *load = RT_NEW(struct load);
    const char **rest = rt_alloc_zero((size_t)call->argc + 1, sizeof(*rest));
    size_t count = 0;
    load->name = is_reader ? "perf read" : "perf consume";
    load->is_reader = is_reader;
    load->config = &config;
    int status = pulsar_config_load(call, load->name, &config, rest, &count);
    if (!status) {
        status = load_run(load, rest, count);
        rt_config_fini(call->command->options, &config);
    }
    for (size_t i = 0; i < load->sink_count; i++) perf_check_fini(&load->checks[i]);
    rt_free(load->checks);
    rt_free(load->sinks);
    rt_arena_fini(&load->arena);
    rt_free(load);
    rt_free(rest);
    return status;
}

static int run_consume(const struct cli_call *call) {
    return run_consume_or_read(call, false);
}

static int run_read(const struct cli_call *call) {
    return run_consume_or_read(call, true);
}

const struct cli_command cli_command_perf_consume = {
    .name = "consume",
    .summary =
        "Consume messages, and measure the throughput and the time since they were published.",
    .usage = "TOPIC [FLAGS]",
    .about =
        "Takes the flags of 'pulsar-perf consume'. Example:\n"
        "  geminga perf consume my-topic -ss sub -time 10",
    .options = &consume_table,
    .aliases = consume_aliases,
    .run = run_consume,
};

const struct cli_command cli_command_perf_read = {
    .name = "read",
    .summary = "Read topics without a subscription, and measure the same as consume.",
    .usage = "TOPIC [FLAGS]",
    .about =
        "Takes the flags of 'pulsar-perf read'. Example:\n"
        "  geminga perf read my-topic -m earliest -n 100000",
    .options = &read_table,
    .aliases = read_aliases,
    .run = run_read,
};
