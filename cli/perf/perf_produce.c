#include <stdio.h>
#include <string.h>

#include "cli/perf/perf_payloads.h"
#include "cli/perf/perf_stats.h"
#include "cli/perf/perf_topics.h"
#include "cli/perf/perf_transactions.h"
#include "cli/shared/pulsar_run.h"
#include "runtime/config/option_rows.h"

struct produce_config {
    struct pulsar_access access;
    int64_t rate, producers, topics, messages, delay_s, pending, batch_messages, txn_messages,
        key_count;
    uint64_t size, batch_bytes, batch_ms, duration_s, warmup_s, report_s, send_timeout_s;
    char *producer_name, *payload_file, *delimiter, *histogram;
    int compression, keys, access_mode, payload_kind;
    bool no_batching, chunking, has_event_time, exits_on_failure, json;
};

enum { KEYS_NONE, KEYS_COUNTED, KEYS_RANDOM, TICK_MS = 1 };

static const char *const compressions[] = {"NONE", "LZ4", "ZLIB", "ZSTD", "SNAPPY", NULL};
static const char *const payload_kinds[] = {"identical", "random", "json", NULL};
static const char *const key_modes[] = {"none", "autoIncrement", "random", NULL};
static const char *const access_modes[] = {"Shared", "Exclusive", "WaitForExclusive",
                                           "ExclusiveWithFencing", NULL};

#define AT(member) offsetof(struct produce_config, member)
static const struct rt_option options[] = {
    INT_OPTION("rate", AT(rate), "100", 0, INT64_MAX,
               "-r: number of messages per second, over all topics. 0 is no limit. Latencies count "
               "from the time at which a message is due, so a server that stalls cannot hide it."),
    SIZE_OPTION("size", AT(size), "1024", 0, 1 << 28, "-s: size of a message."),
    INT_OPTION("numMessages", AT(messages), "0", 0, INT64_MAX,
               "-m: number of messages after which the test ends. 0 is no limit."),
    DURATION_OPTION("testDuration", AT(duration_s), "0", RT_NS_PER_S, 0, PERF_DURATION_MAX,
                    "-time: duration of the test. 0 is no limit."),
    DURATION_OPTION("warmupTime", AT(warmup_s), "1", RT_NS_PER_S, 0, PERF_DURATION_MAX,
                    "Time at the start of the test in which latencies are not measured."),
    INT_OPTION(
        "numTopics", AT(topics), "1", 1, INT64_MAX,
        "-t: number of topics. If there are several, their names are TOPIC-0, TOPIC-1 and so on."),
    INT_OPTION("numProducers", AT(producers), "1", 1, INT64_MAX,
               "-n: number of producers per topic."),
    TEXT_OPTION("producerName", AT(producer_name), "",
                "-pn: name of the producer. If there are several, their names start with it."),
    CHOICE_OPTION("compression", AT(compression), "NONE", compressions,
                  "-z: compression of the messages."),
    INT_OPTION("maxOutstanding", AT(pending), "1000", 1, INT64_MAX,
               "-o: maximum number of unacknowledged messages per producer and partition."),
    DURATION_OPTION("batchTimeWindow", AT(batch_ms), "1", RT_NS_PER_MS, 0, PERF_DURATION_MAX,
                    "-b: longest time that a message waits for more messages of its batch."),
    INT_OPTION("batchMaxMessages", AT(batch_messages), "1000", 1, INT64_MAX,
               "-bm: maximum number of messages in a batch."),
    SIZE_OPTION("batchMaxBytes", AT(batch_bytes), "128K", 1, 1 << 28,
                "-bb: maximum size of a batch."),
    BOOL_OPTION("disableBatching", AT(no_batching), "false",
                "-db: send each message on its own instead of in batches."),
    BOOL_OPTION("chunking", AT(chunking), "false",
                "-ch: split messages that are larger than the broker allows. Disables batching."),
    CHOICE_OPTION(
        "payloadKind", AT(payload_kind), "identical", payload_kinds,
        "Content of the messages: the same letters in each, as pulsar-perf sends them; distinct "
        "random bytes, like compressed or encrypted data; or distinct JSON events. Servers "
        "compress identical messages away, so plan with one of the others."),
    TEXT_OPTION("payloadFile", AT(payload_file), "",
                "-f: file with messages. Each sent message is chosen from them at random."),
    TEXT_OPTION("payloadDelimiter", AT(delimiter), "\\n",
                "-e: text between the messages of --payload-file."),
    CHOICE_OPTION("messageKeyGenerationMode", AT(keys), "none", key_modes,
                  "-mk: keys of the messages: none, ascending numbers or random numbers."),
    INT_OPTION("numKeys", AT(key_count), "0", 0, INT64_MAX,
               "Number of different keys. The keys are numbers below it. 0 is no limit."),
    INT_OPTION("delay", AT(delay_s), "0", 0, INT64_MAX,
               "-d: seconds after which a sent message is delivered to consumers."),
    BOOL_OPTION("setEventTime", AT(has_event_time), "false",
                "-set: set the event time of each message to the current time."),
    CHOICE_OPTION("accessMode", AT(access_mode), "Shared", access_modes,
                  "-am: access mode of the producers."),
    DURATION_OPTION(
        "sendTimeout", AT(send_timeout_s), "0", RT_NS_PER_S, 0, PERF_DURATION_MAX,
        "Time after which a message that was not acknowledged counts as failed. 0 is no limit."),
    INT_OPTION("numMessagePerTransaction", AT(txn_messages), "0", 0, INT64_MAX,
               "-nmt: number of messages that are sent in one transaction. 0 sends them without "
               "transactions."),
    BOOL_OPTION("exitOnFailure", AT(exits_on_failure), "false",
                "-ef: end the test when a message fails."),
    DURATION_OPTION(
        "reportInterval", AT(report_s), "10", RT_NS_PER_S, 0, PERF_DURATION_MAX,
        "Time between two reports. On a terminal it is one second, except with --json."),
    TEXT_OPTION("histogramFile", AT(histogram), "",
                "File for the distribution of latencies, in the format of HdrHistogram's plotter."),
    BOOL_OPTION("json", AT(json), "false", "Print each report as a JSON object."),
    PULSAR_ACCESS_OPTIONS,
};
static const struct rt_option_table table = OPTION_TABLE("perf produce", options);

static const struct cli_alias aliases[] = {
    {"-r", "--rate"},
    {"-s", "--size"},
    {"-m", "--num-messages"},
    {"-time", "--test-duration"},
    {"-t", "--num-topics"},
    {"-n", "--num-producers"},
    {"-pn", "--producer-name"},
    {"-z", "--compression"},
    {"-o", "--max-outstanding"},
    {"-b", "--batch-time-window"},
    {"-bm", "--batch-max-messages"},
    {"-bb", "--batch-max-bytes"},
    {"-db", "--disable-batching"},
    {"-ch", "--chunking"},
    {"-f", "--payload-file"},
    {"-e", "--payload-delimiter"},
    {"-mk", "--message-key-generation-mode"},
    {"-d", "--delay"},
    {"-set", "--set-event-time"},
    {"-am", "--access-mode"},
    {"-ef", "--exit-on-failure"},
    {"-nmt", "--num-message-per-transaction"},
    {"-u", "--service-url"},
    {0},
};

struct load;
struct source {
    struct client_producer *producer;
    struct client_producer_owner owner;
    struct rt_task closed;
    struct load *load;
    bool is_full;
};

struct sending {
    struct client_send send;
    struct load *load;
    struct rt_list link;
    uint64_t sent_ns;
    size_t size;
};

struct load {
    struct pulsar_run run;
    const struct produce_config *config;
    struct rt_arena arena;
    const char **topics;
    struct perf_payloads payloads;
    struct rt_buf payload;    // the content of --payload-file
    struct rt_bytes *bodies;  // the messages in it
    size_t body_count;
    struct source *sources;
    size_t source_count, open_count, closed_count, next;
    struct perf_stats stats;
    struct rt_list idle;  // free `struct sending`, for reuse
    struct rt_timer tick, end;
    uint64_t sent, ended, started_ns;
    bool is_closing, is_sending;
    int status;
    struct perf_txns txns;  // used with --num-message-per-transaction
};

// STOPPING

static void producers_close(struct load *load) {
    for (size_t i = 0; i < load->source_count; i++)
        client_producer_close(load->sources[i].producer, &load->sources[i].closed);
}

static void load_finish(struct load *load) {
    if (load->is_closing) return;
    load->is_closing = true;
    rt_timer_cancel(&load->tick);
    rt_timer_cancel(&load->end);
    perf_end(&load->stats);
    if (load->txns.client)
        perf_txns_close(&load->txns);
    else
        producers_close(load);
}

static void on_txns_closed(struct perf_txns *txns) {
    struct load *load = rt_container_of(txns, struct load, txns);
    if (!load->config->json)
        printf("%llu transactions committed, %llu failed\n", (unsigned long long)txns->committed,
               (unsigned long long)txns->failed);
    if (txns->failed) load->status = CLI_FAILED;
    producers_close(load);
}

static void on_txn_begun(struct perf_txns *txns, struct client_txn *txn) {
    const struct load *load = rt_container_of(txns, const struct load, txns);
    for (size_t i = 0; i < load->source_count; i++)
        client_txn_prepare(txn, load->sources[i].producer);
}

static void on_txn_begin_failed(struct perf_txns *txns) {
    struct load *load = rt_container_of(txns, struct load, txns);
    load->status = CLI_FAILED;
    load_finish(load);
}

static void on_producer_closed(struct rt_task *task) {
    struct load *load = rt_container_of(task, struct source, closed)->load;
    const char *histogram = load->config->histogram;
    if (++load->closed_count < load->source_count) return;
    if (histogram[0] && load->stats.loop && !perf_histogram_write(&load->stats, histogram)) {
        pulsar_complain("perf produce", "%s cannot be written", histogram);
        load->status = CLI_FAILED;
    }
    while (!rt_list_is_empty(&load->idle))
        rt_free(rt_container_of(rt_list_pop_front(&load->idle), struct sending, link));
    pulsar_run_end(&load->run, load->status);
}

static void on_duration_elapsed(struct rt_timer *timer) {
    load_finish(rt_container_of(timer, struct load, end));
}

// SENDING

static void send_more(struct load *load);

static void on_message_sent(struct client_send *send, client_result result,
                            const struct client_id *id) {
    struct sending *sending = rt_container_of(send, struct sending, send);
    struct load *load = sending->load;
    uint64_t wanted = (uint64_t)load->config->messages;
    (void)id;
    rt_list_push_front(&load->idle, &sending->link);
    if (load->is_closing) return;
    load->ended++;
    if (!result) {
        perf_count(&load->stats, sending->size, rt_loop_clock(load->run.loop) - sending->sent_ns);
    } else {
        perf_failed(&load->stats);
        load->status = CLI_FAILED;
        if (load->config->exits_on_failure) {
            pulsar_complain("perf produce", "%s: %s", client_result_name(result),
                            client_result_text(result));
            return load_finish(load);
        }
    }
    if (wanted && load->ended == wanted) load_finish(load);
}

static struct sending *send_state_acquire(struct load *load) {
    struct rt_list *node = rt_list_pop_front(&load->idle);
    struct sending *sending =
        node ? rt_container_of(node, struct sending, link) : RT_NEW(struct sending);
    rt_list_init(&sending->link);
    sending->load = load;
    return sending;
}

// With --rate, message `number` is due at the first tick at which the rate allows it.
static uint64_t due_ns(const struct load *load, uint64_t number) {
    uint64_t rate = (uint64_t)load->config->rate;
    if (!rate) return rt_loop_clock(load->run.loop);
    return load->started_ns + (number * 1000 + rate - 1) / rate * RT_NS_PER_MS;
}

static bool send_one(struct load *load, struct source *source) {
    const struct produce_config *config = load->config;
    struct rt_random *random = rt_loop_random(load->run.loop);
    struct client_txn *txn = load->txns.client ? perf_txns_take(&load->txns) : NULL;
    if (load->txns.client && !txn) return false;
    struct sending *sending = send_state_acquire(load);
    char key[24];
    struct client_payload payload = {.txn = txn};
    payload.data = load->body_count ? load->bodies[rt_random_below(random, load->body_count)]
                                    : perf_payloads_next(&load->payloads);
    if (config->delay_s || config->has_event_time) {
        uint64_t now_ms = rt_machine_wall_ns(load->run.machine) / RT_NS_PER_MS;
        if (config->delay_s) payload.deliver_at_ms = now_ms + (uint64_t)config->delay_s * 1000;
        if (config->has_event_time) payload.event_time_ms = now_ms;
    }
    if (config->keys != KEYS_NONE) {
        uint64_t number = config->keys == KEYS_COUNTED ? load->sent : rt_random_u64(random) >> 32;
        if (config->key_count) number %= (uint64_t)config->key_count;
        snprintf(key, sizeof(key), "%llu", (unsigned long long)number);
        payload.key = rt_bytes_of(key);
        payload.has_key = true;
    }
    sending->sent_ns = due_ns(load, load->sent);
    sending->size = payload.data.size;
    client_result result =
        client_producer_send(source->producer, &payload, &sending->send, on_message_sent);
    if (!result) {
        load->sent++;
        if (txn) perf_txns_sent(&load->txns);
        return true;
    }
    rt_list_push_front(&load->idle, &sending->link);
    source->is_full = result == CLIENT_QUEUE_FULL;
    if (!source->is_full) {
        pulsar_complain("perf produce", "%s: %s", client_result_name(result),
                        client_result_text(result));
        load->status = CLI_FAILED;
        load_finish(load);
    }
    return false;
}

static uint64_t messages_allowed_so_far(const struct load *load) {
    const struct produce_config *config = load->config;
    uint64_t allowed = config->messages ? (uint64_t)config->messages : UINT64_MAX;
    if (!config->rate) return allowed;
    uint64_t passed_ms = (rt_loop_clock(load->run.loop) - load->started_ns) / RT_NS_PER_MS;
    uint64_t due = 1 + passed_ms * (uint64_t)config->rate / 1000;
    return due < allowed ? due : allowed;
}

// Sends with each producer in turn, skipping those whose queue is full.
static void send_more(struct load *load) {
    uint64_t allowed = messages_allowed_so_far(load);
    size_t full = 0;
    if (load->is_sending) return;
    load->is_sending = true;
    while (!load->is_closing && load->sent < allowed && full < load->source_count) {
        struct source *source = &load->sources[load->next++ % load->source_count];
        bool is_sent = !source->is_full && send_one(load, source);
        full = is_sent ? 0 : full + 1;
    }
    load->is_sending = false;
}

static void on_txns_ready(struct perf_txns *txns) {
    struct load *load = rt_container_of(txns, struct load, txns);
    if (!load->is_closing) send_more(load);
}

static void on_pacing_timer(struct rt_timer *timer) {
    struct load *load = rt_container_of(timer, struct load, tick);
    uint64_t tick_ns = TICK_MS * RT_NS_PER_MS;
    uint64_t ticks = (rt_loop_now(load->run.loop) - load->started_ns) / tick_ns;
    send_more(load);
    if (!load->is_closing) rt_timer_at(timer, load->started_ns + (ticks + 1) * tick_ns);
}

static void on_producer_has_room(struct client_producer_owner *owner) {
    struct source *source = rt_container_of(owner, struct source, owner);
    source->is_full = false;
    if (!source->load->is_closing) send_more(source->load);
}

// STARTING

static void on_producer_opened(struct client_producer_owner *owner, client_result result,
                               const char *why) {
    struct load *load = rt_container_of(owner, struct source, owner)->load;
    const struct produce_config *config = load->config;
    if (result) {
        pulsar_run_explain(&load->run, result, why);
        load->status = CLI_FAILED;
        return load_finish(load);
    }
    if (++load->open_count < load->source_count) return;
    load->started_ns = rt_loop_clock(load->run.loop);
    perf_begin(&load->stats, load->run.loop, config->report_s, config->warmup_s);
    load->txns = (struct perf_txns){.ready = on_txns_ready,
                                    .prepare = on_txn_begun,
                                    .broken = on_txn_begin_failed,
                                    .closed = on_txns_closed};
    if (config->txn_messages)
        perf_txns_open(&load->txns, load->run.client, (uint64_t)config->txn_messages);
    if (config->duration_s) rt_timer_after(&load->end, config->duration_s * RT_NS_PER_S);
    if (config->rate) rt_timer_after(&load->tick, TICK_MS * RT_NS_PER_MS);
    send_more(load);
}

static void source_open(struct load *load, size_t index) {
    const struct produce_config *config = load->config;
    struct source *source = &load->sources[index];
    struct client_producer_options producing = {
        .topic = load->topics[index / (size_t)config->producers],
        .access = (enum proto_pulsar_access_mode)config->access_mode,
        .compression = (enum proto_pulsar_compression)config->compression,
        .no_batching = config->no_batching || config->chunking,
        .batch_messages_max =
            config->batch_messages < UINT32_MAX ? (uint32_t)config->batch_messages : UINT32_MAX,
        .batch_bytes_max = config->batch_bytes,
        .batch_delay_us = config->batch_ms * 1000,
        .chunking = config->chunking,
        .pending_max = config->pending < UINT32_MAX ? (uint32_t)config->pending : UINT32_MAX,
        .send_timeout_ms = config->send_timeout_s ? config->send_timeout_s * 1000 : RT_NO_TIMEOUT};
    if (config->producer_name[0])
        producing.name = load->source_count == 1
                             ? config->producer_name
                             : rt_arena_print(&load->arena, "%s-%zu", config->producer_name, index);
    source->load = load;
    source->owner = (struct client_producer_owner){.opened = on_producer_opened,
                                                   .has_room = on_producer_has_room};
    rt_task_init(&source->closed, on_producer_closed, "perf closed");
    source->producer = client_producer_open(load->run.client, &producing, &source->owner);
}

static void on_start(struct pulsar_run *run) {
    struct load *load = rt_container_of(run, struct load, run);
    if (!load->body_count)
        perf_payloads_init(&load->payloads, (enum perf_payload_kind)load->config->payload_kind,
                           load->config->size, rt_random_u64(rt_loop_random(run->loop)));
    rt_timer_init(&load->tick, run->loop, on_pacing_timer, "perf tick");
    rt_timer_init(&load->end, run->loop, on_duration_elapsed, "perf end");
    for (size_t i = 0; i < load->source_count; i++) source_open(load, i);
}

static void on_stop(struct pulsar_run *run) {
    load_finish(rt_container_of(run, struct load, run));
}

static void body_add(struct load *load, struct rt_bytes body) {
    load->bodies = rt_realloc(load->bodies, (load->body_count + 1) * sizeof(load->bodies[0]));
    load->bodies[load->body_count++] = body;
}

static bool bodies_load(struct load *load) {
    const struct produce_config *config = load->config;
    const char *delimiter = strcmp(config->delimiter, "\\n") == 0 ? "\n" : config->delimiter;
    if (!config->payload_file[0]) return true;
    if (!pulsar_file_read("perf produce", config->payload_file, &load->payload)) return false;
    struct rt_bytes text = rt_buf_bytes(&load->payload);
    size_t size = strlen(delimiter);
    while (text.size) {
        const uint8_t *at = size ? memmem(text.data, text.size, delimiter, size) : NULL;
        size_t length = at ? (size_t)(at - text.data) : text.size;
        if (length) body_add(load, RT_BYTES(text.data, length));
        text = rt_bytes_skip(text, at ? length + size : length);
    }
    if (!load->body_count) pulsar_complain("perf produce", "%s is empty", config->payload_file);
    return load->body_count > 0;
}

static bool payload_flags_check(const struct produce_config *config) {
    if (config->payload_kind != PERF_PAYLOAD_IDENTICAL && config->payload_file[0])
        pulsar_complain("perf produce", "give either --payload-kind or --payload-file");
    else if (config->payload_kind == PERF_PAYLOAD_JSON && config->size < PERF_JSON_SIZE_MIN)
        pulsar_complain("perf produce", "JSON needs a --size of at least %d", PERF_JSON_SIZE_MIN);
    else
        return true;
    return false;
}

static int load_run(struct load *load, const char *const *topics, size_t topic_count) {
    const struct produce_config *config = load->config;
    if (!topic_count ||
        !perf_topics(topics, topic_count, (size_t)config->topics, &load->arena, &load->topics)) {
        pulsar_complain("perf produce", "expected one topic, or as many as --num-topics");
        return CLI_USAGE;
    }
    if (!payload_flags_check(config)) return CLI_USAGE;
    if (!bodies_load(load)) return CLI_FAILED;
    load->source_count = (size_t)config->topics * (size_t)config->producers;
    load->sources = rt_alloc_zero(load->source_count, sizeof(load->sources[0]));
    rt_list_init(&load->idle);
    load->stats.verb = "produced";
    load->stats.records = "sent";
    load->stats.json = config->json;
    load->stats.counts_failures = true;
    load->run.start = on_start;
    load->run.stop = on_stop;
    return pulsar_run(&load->run, "perf produce", &config->access);
}

static int run_produce(const struct cli_call *call) {
    struct produce_config config;
    struct load *load = RT_NEW(struct load);
    const char **rest = rt_alloc_zero((size_t)call->argc + 1, sizeof(*rest));
    size_t count = 0;
    int status = pulsar_config_load(call, "perf produce", &config, rest, &count);
    load->config = &config;
    if (!status) {
        status = load_run(load, rest, count);
        rt_config_fini(&table, &config);
    }
    perf_payloads_fini(&load->payloads);
    rt_buf_fini(&load->payload);
    rt_free(load->bodies);
    rt_free(load->sources);
    rt_arena_fini(&load->arena);
    rt_free(load);
    rt_free(rest);
    return status;
}

const struct cli_command cli_command_perf_produce = {
    .name = "produce",
    .summary = "Send messages, and measure the throughput and the time until they are stored.",
    .usage = "TOPIC [FLAGS]",
    .about =
        "Takes the flags of 'pulsar-perf produce'. Example:\n"
        "  geminga perf produce my-topic -r 0 -s 1K --payload-kind random -time 10s",
    .options = &table,
    .aliases = aliases,
    .run = run_produce,
};
