// `geminga produce`: sends messages from the command line, from files or from stdin, like
// pulsar-client.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/messages/message_files.h"
#include "cli/messages/transaction_run.h"
#include "cli/shared/pulsar_run.h"
#include "proto/pulsar/pulsar_commands.h"
#include "runtime/array.h"
#include "runtime/host.h"
#include "runtime/text_file.h"

struct produce_config {
    struct pulsar_access access;
    char *messages, *files, *separator, *properties, *key, *value_schema, *subscription;
    int64_t times;
    uint64_t transaction_ms;
    char *rate;
    bool no_batching, chunking, lines, json;
    int compression, partitioning;
};

static const char *const compressions[] = {"NONE", "LZ4", "ZLIB", "ZSTD", "SNAPPY", NULL};
static const char *const partitionings[] = {"auto", "keep", "hash", NULL};
enum { PARTITIONING_AUTO, PARTITIONING_KEEP, PARTITIONING_HASH };

#define AT(member) .offset = offsetof(struct produce_config, member)
static const struct rt_option options[] = {
    {.name = "messages",
     .type = RT_OPTION_TEXT,
     AT(messages),
     .fallback = "",
     .help = "-m: message to send. Repeat the flag for several."},
    {.name = "separator",
     .type = RT_OPTION_TEXT,
     AT(separator),
     .fallback = "",
     .help = "-s: text at which a value of --messages is split into several messages."},
    {.name = "files",
     .type = RT_OPTION_TEXT,
     AT(files),
     .fallback = "",
     .help = "-f: files to send, with commas. Each file is one message. - is stdin. Without -m "
             "and -f, each line of stdin is sent, unless that is a terminal."},
    {.name = "lines",
     .type = RT_OPTION_BOOL,
     AT(lines),
     .fallback = "false",
     .help = "-l: send each line of a file as a message."},
    {.name = "json",
     .type = RT_OPTION_BOOL,
     AT(json),
     .fallback = "false",
     .help = "Each line of a file is a message as 'read --json' prints it, with its key, "
             "properties and event time. A batch has messages of one key."},
    {.name = "partitioning",
     .type = RT_OPTION_CHOICE,
     AT(partitioning),
     .fallback = "auto",
     .choices = partitionings,
     .help = "With --json: keep sends each message to the partition that it was read from, hash to "
             "the one that Pulsar's clients choose for its key. auto is keep if the highest "
             "partition in the files is the topic's last one."},
    {.name = "numProduce",
     .type = RT_OPTION_INT,
     AT(times),
     .fallback = "1",
     .min = 1,
     .max = INT64_MAX,
     .help = "-n: number of times that all messages are sent."},
    {.name = "rate",
     .type = RT_OPTION_TEXT,
     AT(rate),
     .fallback = "0",
     .help = "-r: maximum number of messages per second. 0 is no limit."},
    {.name = "properties",
     .type = RT_OPTION_TEXT,
     AT(properties),
     .fallback = "",
     .help = "-p: properties of each message, as k1=v1,k2=v2."},
    {.name = "key",
     .type = RT_OPTION_TEXT,
     AT(key),
     .fallback = "",
     .help = "-k: key of each message."},
    {.name = "initialSubscription",
     .type = RT_OPTION_TEXT,
     AT(subscription),
     .fallback = "",
     .help = "Create this subscription first, unless it exists. It keeps the messages until they "
             "are consumed."},
    {.name = "valueSchema",
     .type = RT_OPTION_TEXT,
     AT(value_schema),
     .fallback = "bytes",
     .help = "-vs: schema of the messages: bytes, string, avro:DEFINITION or json:DEFINITION."},
    {.name = "compression",
     .type = RT_OPTION_CHOICE,
     AT(compression),
     .fallback = "NONE",
     .choices = compressions,
     .help = "-z: compression of the messages."},
    {.name = "disableBatching",
     .type = RT_OPTION_BOOL,
     AT(no_batching),
     .fallback = "false",
     .help = "-db: send each message on its own instead of in batches."},
    {.name = "chunking",
     .type = RT_OPTION_BOOL,
     AT(chunking),
     .fallback = "false",
     .help = "-c: split messages that are larger than the broker allows. Disables batching."},
    {.name = "transactionTimeout",
     .type = RT_OPTION_DURATION,
     AT(transaction_ms),
     .fallback = "0",
     .unit_ns = 1000000,
     .max = INT32_MAX,
     .help = "Send all messages in one transaction, which is aborted if it takes longer than "
             "this. Consumers get all messages or none. 0 is no transaction."},
    PULSAR_ACCESS_OPTIONS,
};
static const struct rt_option_table table = {
    .name = "produce", .options = options, .count = sizeof(options) / sizeof(options[0])};

static const struct cli_alias aliases[] = {
    {"-m", "--messages"},      {"-s", "--separator"},
    {"-f", "--files"},         {"-l", "--lines"},
    {"-n", "--num-produce"},   {"-r", "--rate"},
    {"-p", "--properties"},    {"-k", "--key"},
    {"-z", "--compression"},   {"-c", "--chunking"},
    {"-u", "--service-url"},   {"-db", "--disable-batching"},
    {"-vs", "--value-schema"}, {0},
};

struct produce_send {
    struct client_send send;
    struct produce *produce;
};

struct produce {
    struct pulsar_run run;
    const struct produce_config *config;
    const char *topic;
    bool defaults_to_stdin;
    struct rt_arena arena;
    const char **texts;  // of --messages
    struct rt_bytes *bodies;
    size_t text_count, body_count;
    struct message_files json_files;
    const struct client_payload *next_json;  // read from the files and not yet accepted; or NULL
    struct proto_pulsar_property *properties;
    size_t properties_count;
    double rate;
    struct proto_pulsar_schema schema;
    bool has_schema;
    struct client_producer *producer;
    struct client_producer_owner owner;
    struct rt_timer pace;
    struct rt_task closed;
    uint64_t total, sent, ended, stored, started_ns;
    bool is_closing, keeps_partitions;
    bool is_stopped;  // a message cannot be sent, so only those under way are awaited
    client_result failure;
    struct pulsar_txn txn;
    bool is_lost;  // the transaction was not committed, so no message counts
};

// READING THE MESSAGES

static void body_add(struct produce *produce, struct rt_bytes body, size_t *room) {
    produce->bodies =
        rt_array_grow(produce->bodies, produce->body_count, room, sizeof(*produce->bodies));
    produce->bodies[produce->body_count++] = rt_arena_copy(&produce->arena, body);
}

static void text_split_into_bodies(struct produce *produce, struct rt_bytes text,
                                   const char *separator, size_t *room) {
    size_t size = strlen(separator);
    for (;;) {
        const uint8_t *at =
            size && text.size ? memmem(text.data, text.size, separator, size) : NULL;
        size_t length = at ? (size_t)(at - text.data) : text.size;
        body_add(produce, RT_BYTES(text.data, length), room);
        if (!at) return;
        text = rt_bytes_skip(text, length + size);
    }
}

static bool file_add(struct produce *produce, const char *path, size_t *room) {
    struct rt_buf content = {0};
    struct rt_why why = {{0}};
    bool is_read = pulsar_file_read("produce", path, &content);
    if (is_read && produce->config->lines && rt_text_decode_payloads(&content, &why)) {
        pulsar_complain("produce", "%s: %s", path, why.text);
        is_read = false;
    }
    struct rt_bytes text = rt_buf_bytes(&content);
    if (is_read && produce->config->lines) {
        if (text.size && text.data[text.size - 1] == '\n') text.size--;
        if (content.size) text_split_into_bodies(produce, text, "\n", room);
    } else if (is_read) {
        body_add(produce, text, room);
    }
    rt_buf_fini(&content);
    return is_read;
}

static bool bodies_load(struct produce *produce) {
    const struct produce_config *config = produce->config;
    size_t room = 0;
    for (size_t i = 0; i < produce->text_count; i++)
        text_split_into_bodies(produce, rt_bytes_of(produce->texts[i]), config->separator, &room);
    char *rest = config->files;
    while (rest && *rest) {
        char *path = rest;
        rest = strchr(rest, ',');
        if (rest) *rest++ = '\0';
        if (config->json ? !message_files_add(&produce->json_files, path)
                         : !file_add(produce, path, &room))
            return false;
    }
    return true;
}

// SENDING

static void produce_close(struct produce *produce) {
    if (produce->is_closing) return;
    produce->is_closing = true;
    rt_timer_cancel(&produce->pace);
    if (produce->txn.txn || produce->txn.is_beginning)
        pulsar_txn_end(&produce->txn, produce->stored == produce->total);
    else
        client_producer_close(produce->producer, &produce->closed);
}

static void on_txn_ended(struct pulsar_txn *txn, bool has_ended) {
    struct produce *produce = rt_container_of(txn, struct produce, txn);
    produce->is_lost = !has_ended || !txn->commits;
    client_producer_close(produce->producer, &produce->closed);
}

static void send_more(struct produce *produce);

static void on_sent(struct client_send *send, client_result result, const struct client_id *id) {
    struct produce_send *self = rt_container_of(send, struct produce_send, send);
    struct produce *produce = self->produce;
    (void)id;
    rt_free(self);
    produce->ended++;
    if (!result) produce->stored++;
    if (result && !produce->failure && !produce->is_closing) {
        produce->failure = result;
        pulsar_complain("produce", "%s: %s", client_result_name(result),
                        client_result_text(result));
    }
    if (result || produce->ended == (produce->is_stopped ? produce->sent : produce->total))
        produce_close(produce);
}

// Stops sending, but waits for the results of earlier messages: they may be stored, and belong in
// the count.
static void sending_stop(struct produce *produce) {
    produce->is_stopped = true;
    if (produce->ended == produce->sent) produce_close(produce);
}

// Returns false after printing an error.
static bool payload_next(struct produce *produce, struct client_payload *payload) {
    const struct produce_config *config = produce->config;
    if (config->json) {
        if (!produce->next_json) produce->next_json = message_files_next(&produce->json_files);
        if (!produce->next_json) return false;
        *payload = *produce->next_json;
        payload->has_partition &= produce->keeps_partitions;
    } else {
        *payload =
            (struct client_payload){.data = produce->bodies[produce->sent % produce->body_count],
                                    .key = rt_bytes_of(config->key),
                                    .has_key = config->key[0] != '\0',
                                    .properties = produce->properties,
                                    .properties_count = produce->properties_count};
    }
    payload->txn = produce->txn.txn;
    return true;
}

static bool send_one(struct produce *produce) {
    struct client_payload payload;
    if (!payload_next(produce, &payload)) {
        sending_stop(produce);
        return false;
    }
    struct produce_send *send = RT_NEW(struct produce_send);
    send->produce = produce;
    client_result result = client_producer_send(produce->producer, &payload, &send->send, on_sent);
    if (!result) {
        produce->sent++;
        produce->next_json = NULL;
        return true;
    }
    rt_free(send);
    if (result == CLIENT_QUEUE_FULL) return false;
    produce->failure = result;
    pulsar_complain("produce", "message %llu: %s: %s", (unsigned long long)produce->sent + 1,
                    client_result_name(result), client_result_text(result));
    sending_stop(produce);
    return false;
}

static void send_more(struct produce *produce) {
    uint64_t now = rt_loop_now(produce->run.loop), allowed = produce->total;
    if (produce->is_closing || produce->is_stopped) return;
    if (produce->rate > 0) {
        double passed_s = (double)(now - produce->started_ns) / (double)RT_NS_PER_S;
        uint64_t due = 1 + (uint64_t)(passed_s * produce->rate);
        if (due < allowed) allowed = due;
    }
    while (produce->sent < allowed && send_one(produce)) continue;
    if (produce->is_closing || produce->sent == produce->total || produce->rate <= 0) return;
    double next_s = (double)produce->sent / produce->rate;
    rt_timer_at(&produce->pace, produce->started_ns + (uint64_t)(next_s * (double)RT_NS_PER_S));
}

static void pace_fire(struct rt_timer *timer) {
    send_more(rt_container_of(timer, struct produce, pace));
}

static void on_producer_has_room(struct client_producer_owner *owner) {
    send_more(rt_container_of(owner, struct produce, owner));
}

// Chooses how messages are routed to partitions. Kafka's and Pulsar's clients hash keys
// differently, so a key stays in its partition only if the files' partition numbers are reused.
// Returns false after printing an error.
static bool partitioning_choose(struct produce *produce) {
    uint32_t from = produce->json_files.partitions;
    uint32_t to = client_producer_partitions(produce->producer);
    int wanted = produce->config->partitioning;
    if (wanted == PARTITIONING_KEEP && from > 1 && from > to) {
        pulsar_complain("produce", "the files name %u partitions, and %s has %u; nothing was sent",
                        from, produce->topic, to);
        return false;
    }
    produce->keeps_partitions =
        to && (wanted == PARTITIONING_KEEP || (wanted == PARTITIONING_AUTO && from == to));
    if (wanted == PARTITIONING_AUTO && from && to > 1 && from != to)
        pulsar_complain("produce",
                        "warning: the files name %u partitions, and %s has %u, so keys are hashed "
                        "as Pulsar's clients do, not as Kafka's; see --partitioning",
                        from, produce->topic, to);
    return true;
}

static void on_producer_opened(struct client_producer_owner *owner, client_result result,
                               const char *why) {
    struct produce *produce = rt_container_of(owner, struct produce, owner);
    if (result) {
        produce->failure = result;
        pulsar_run_explain(&produce->run, result, why);
        return produce_close(produce);
    }
    if (!partitioning_choose(produce)) {
        produce->failure = CLIENT_INVALID;
        return produce_close(produce);
    }
    if (client_producer_is_unretained(produce->producer))
        pulsar_complain("produce",
                        "warning: %s has no subscription and no retention, so its messages may be "
                        "deleted unread; add --initial-subscription NAME to keep them",
                        produce->topic);
    produce->started_ns = rt_loop_now(produce->run.loop);
    if (produce->config->transaction_ms)
        pulsar_txn_begin(&produce->txn, produce->run.client, produce->config->transaction_ms);
    else
        send_more(produce);
}

static void on_txn_begun(struct pulsar_txn *txn, bool has_begun) {
    struct produce *produce = rt_container_of(txn, struct produce, txn);
    if (has_begun) return send_more(produce);
    produce->failure = CLIENT_INVALID;
    produce_close(produce);
}

static void on_producer_closed(struct rt_task *task) {
    struct produce *produce = rt_container_of(task, struct produce, closed);
    if (produce->is_lost) produce->stored = 0;
    bool is_done = produce->stored == produce->total;
    printf("%llu messages successfully produced\n", (unsigned long long)produce->stored);
    pulsar_run_end(&produce->run, is_done ? CLI_OK : CLI_FAILED);
}

static void on_start(struct pulsar_run *run) {
    struct produce *produce = rt_container_of(run, struct produce, run);
    const struct produce_config *config = produce->config;
    const struct proto_pulsar_property report = {
        .key = RT_BYTES_LITERAL(PROTO_PULSAR_REPORT_UNRETAINED), .value = RT_BYTES_LITERAL("true")};
    struct client_producer_options producing = {
        .topic = produce->topic,
        .initial_subscription = config->subscription[0] ? config->subscription : NULL,
        .properties = &report,
        .properties_count = 1,
        .compression = (enum proto_pulsar_compression)config->compression,
        .no_batching = config->no_batching || config->chunking,
        // A batch with several keys would go to one consumer of a Key_Shared subscription.
        .batch_by_key = config->json,
        .chunking = config->chunking,
        .schema = produce->has_schema ? &produce->schema : NULL};
    produce->owner = (struct client_producer_owner){.opened = on_producer_opened,
                                                    .has_room = on_producer_has_room};
    produce->txn =
        (struct pulsar_txn){.command = "produce", .begun = on_txn_begun, .ended = on_txn_ended};
    rt_task_init(&produce->closed, on_producer_closed, "produce closed");
    rt_timer_init(&produce->pace, run->loop, pace_fire, "produce pace");
    produce->producer = client_producer_open(run->client, &producing, &produce->owner);
}

static void on_stop(struct pulsar_run *run) {
    produce_close(rt_container_of(run, struct produce, run));
}

// STARTING

static bool schema_parse(struct produce *produce) {
    static const struct {
        const char *start;
        enum proto_pulsar_schema_type type;
    } kinds[] = {{"avro:", PROTO_PULSAR_SCHEMA_AVRO}, {"json:", PROTO_PULSAR_SCHEMA_JSON}};
    const char *text = produce->config->value_schema;
    if (strcmp(text, "bytes") == 0) return true;
    produce->has_schema = true;
    produce->schema.name = rt_bytes_of("client");
    produce->schema.type = PROTO_PULSAR_SCHEMA_STRING;
    if (strcmp(text, "string") == 0) return true;
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        size_t size = strlen(kinds[i].start);
        if (strncmp(text, kinds[i].start, size) != 0) continue;
        produce->schema.type = kinds[i].type;
        produce->schema.schema_data = rt_bytes_of(text + size);
        return true;
    }
    return false;
}

// Whether to read stdin. Not if -m or -f was given empty, as by a script's unset variable: that
// must not send the script's input.
static bool defaults_to_stdin(const struct cli_call *call, const struct produce_config *config) {
    if (config->messages[0] || config->files[0] || rt_host_input_is_terminal()) return false;
    return !cli_has_flag(call, "-m") && !cli_has_flag(call, "--messages") &&
           !cli_has_flag(call, "-f") && !cli_has_flag(call, "--files");
}

// Lists all values of a flag that pulsar-client allows to repeat. `last` is the only one that the
// option table has kept. Returns the number of values; 0 for an empty option.
static size_t repeated_flag_values(const struct cli_call *call, struct cli_alias flag,
                                   const char *last, struct rt_arena *arena, const char ***values) {
    size_t count = 0;
    *values = (const char **)rt_arena_zero(arena, (size_t)call->argc + 1, sizeof(**values));
    for (int i = 0; i < call->argc; i++) {
        const char *word = call->argv[i];
        const struct rt_bytes name = RT_BYTES(word, strcspn(word, "="));
        if (strcmp(word, flag.name) != 0 && !rt_bytes_equal(name, rt_bytes_of(flag.flag))) continue;
        if (word[name.size])
            (*values)[count++] = word + name.size + 1;
        else if (i + 1 < call->argc)
            (*values)[count++] = call->argv[++i];
    }
    if (count > 1) return count;
    (*values)[0] = last;
    return last[0] != '\0';
}

// Joins the values of a repeated flag with commas, for an option that is a list.
static void repeated_flag_join(const struct cli_call *call, struct cli_alias flag, char **option,
                               struct rt_arena *arena) {
    const char **values;
    const char *joined = "";
    const size_t count = repeated_flag_values(call, flag, *option, arena, &values);
    for (size_t i = 0; i < count; i++)
        joined = rt_arena_print(arena, "%s%s%s", joined, i ? "," : "", values[i]);
    rt_free(*option);
    *option = rt_strdup(joined);
}

static int no_input_report(void) {
    pulsar_complain("produce",
                    "nothing to send: give --messages (-m), --files (-f), or lines on stdin");
    return CLI_USAGE;
}

static int produce_run(struct produce *produce) {
    const struct produce_config *config = produce->config;
    char *end;
    produce->rate = strtod(config->rate, &end);
    if (*end || end == config->rate) {
        pulsar_complain("produce", "--rate '%s' is not a number", config->rate);
        return CLI_USAGE;
    }
    if (!produce->text_count && !config->files[0]) return no_input_report();
    if (config->json && (produce->text_count || config->key[0] || config->properties[0])) {
        pulsar_complain("produce",
                        "--json takes content, key and properties from --files (-f); "
                        "leave out --messages, --key and --properties");
        return CLI_USAGE;
    }
    if (!config->json && config->partitioning != PARTITIONING_AUTO) {
        pulsar_complain("produce", "--partitioning needs --json");
        return CLI_USAGE;
    }
    if (!pulsar_properties_parse(config->properties, &produce->arena, &produce->properties,
                                 &produce->properties_count)) {
        pulsar_complain("produce", "--properties: expected k1=v1,k2=v2");
        return CLI_USAGE;
    }
    if (!schema_parse(produce)) {
        pulsar_complain("produce", "--value-schema is bytes, string, avro:.. or json:..");
        return CLI_USAGE;
    }
    if (!bodies_load(produce)) return CLI_FAILED;
    produce->total = (uint64_t)config->times *
                     (config->json ? produce->json_files.message_count : produce->body_count);
    if (!produce->total && produce->defaults_to_stdin) return no_input_report();
    if (!produce->total) {
        printf("0 messages successfully produced\n");
        return CLI_OK;
    }
    produce->run.start = on_start;
    produce->run.stop = on_stop;
    return pulsar_run(&produce->run, "produce", &config->access);
}

static int run_produce(const struct cli_call *call) {
    struct produce_config config;
    struct produce produce = {.config = &config};
    const char **rest = rt_alloc_zero((size_t)call->argc + 1, sizeof(*rest));
    size_t count = 0;
    int status = pulsar_config_load(call, "produce", &config, rest, &count);
    if (!status && count != 1) {
        pulsar_complain("produce",
                        "expected one topic, such as: geminga produce my-topic -m hello");
        status = CLI_USAGE;
        rt_config_fini(&table, &config);
    } else if (!status) {
        produce.topic = rest[0];
        produce.text_count = repeated_flag_values(call, (struct cli_alias){"-m", "--messages"},
                                                  config.messages, &produce.arena, &produce.texts);
        repeated_flag_join(call, (struct cli_alias){"-f", "--files"}, &config.files,
                           &produce.arena);
        repeated_flag_join(call, (struct cli_alias){"-p", "--properties"}, &config.properties,
                           &produce.arena);
        produce.defaults_to_stdin = defaults_to_stdin(call, &config);
        if (produce.defaults_to_stdin) {
            rt_free(config.files);
            config.files = rt_strdup("-");
            config.lines = true;
        }
        status = produce_run(&produce);
        rt_config_fini(&table, &config);
    }
    message_files_fini(&produce.json_files);
    rt_free(produce.bodies);
    rt_arena_fini(&produce.arena);
    rt_free(rest);
    return status;
}

const struct cli_command cli_command_produce = {
    .name = "produce",
    .summary = "Send messages to a topic.",
    .usage = "TOPIC [FLAGS]",
    .about =
        "Takes the flags of 'pulsar-client produce'. Examples:\n"
        "  geminga produce my-topic -m hello -m world -k key\n"
        "  geminga produce my-topic <lines.txt    (each line is a message)\n"
        "  geminga produce my-topic -m hello --initial-subscription my-subscription\n"
        "  geminga produce my-topic --json -f my-topic.json    (the output of 'read --json')",
    .options = &table,
    .aliases = aliases,
    .run = run_produce,
};
