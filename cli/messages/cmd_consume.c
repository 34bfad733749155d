// `geminga consume` and `geminga read`: print messages of a topic to stdout, like pulsar-client.
#include <stdio.h>
#include <string.h>

#include "broker/forms/version.h"
#include "broker/names/internal_clients.h"
#include "broker/types/backlog_reader.h"
#include "cli/messages/message_choice.h"
#include "cli/messages/message_print.h"
#include "cli/messages/transaction_run.h"
#include "cli/shared/own_flags.h"
#include "cli/shared/pulsar_run.h"

struct consume_config {
    struct pulsar_access access;
    char *subscription, *start, *rate, *backlog_of;
    struct message_conditions conditions;
    int type, mode, position;
    int64_t count, queue_size;
    uint64_t transaction_ms;
    bool hex, json, hides_content, is_pattern, start_inclusive, read_compacted, stops_at_end;
};

static const char *const types[] = {"Exclusive", "Shared", "Failover", "Key_Shared", NULL};
static const char *const modes[] = {"Durable", "NonDurable", NULL};
static const char *const positions[] = {"Latest", "Earliest", NULL};

#define AT(member) .offset = offsetof(struct consume_config, member)
#define SHARED_OPTIONS                                                                            \
        {.name = "hex",                                                                           \
         .type = RT_OPTION_BOOL,                                                                  \
         AT(hex),                                                                                 \
         .fallback = "false",                                                                     \
         .help = "Print the contents of messages in hexadecimal."},                               \
        {.name = "json",                                                                          \
         .type = RT_OPTION_BOOL,                                                                  \
         AT(json),                                                                                \
         .fallback = "false",                                                                     \
         .help = "Print each message as a line of JSON, which 'produce --json' reads."},          \
        {.name = "hideContent",                                                                   \
         .type = RT_OPTION_BOOL,                                                                  \
         AT(hides_content),                                                                       \
         .fallback = "false",                                                                     \
         .help = "Print no messages, only their number after every 1000 messages."},              \
        {.name = "rate",                                                                          \
         .type = RT_OPTION_TEXT,                                                                  \
         AT(rate),                                                                                \
         .fallback = "0",                                                                         \
         .help = "-r: maximum number of messages per second. 0 is no limit."},                    \
        {.name = "queueSize",                                                                     \
         .type = RT_OPTION_INT,                                                                   \
         AT(queue_size),                                                                          \
         .fallback = "1000",                                                                      \
         .min = 1,                                                                                \
         .max = 1000000,                                                                          \
         .help = "-q: number of messages that are prefetched from each topic."},                  \
    {                                                                                             \
        .name = "stopAtEnd", .type = RT_OPTION_BOOL, AT(stops_at_end), .fallback = "false",       \
        .help = "End after the last message that the topic has."                                  \
    }

static const struct rt_option consume_options[] = {
    {.name = "subscriptionName",
     .type = RT_OPTION_TEXT,
     AT(subscription),
     .fallback = "",
     .help = "-s: name of the subscription. Required."},
    {.name = "subscriptionType",
     .type = RT_OPTION_CHOICE,
     AT(type),
     .fallback = "Exclusive",
     .choices = types,
     .help = "-t: type of the subscription. Other types than Exclusive allow several consumers."},
    {.name = "subscriptionMode",
     .type = RT_OPTION_CHOICE,
     AT(mode),
     .fallback = "Durable",
     .choices = modes,
     .help = "-m: Durable keeps the subscription and its position when the consumer has left."},
    {.name = "subscriptionPosition",
     .type = RT_OPTION_CHOICE,
     AT(position),
     .fallback = "Latest",
     .choices = positions,
     .help = "-p: position at which a new subscription starts."},
    {.name = "regex",
     .type = RT_OPTION_BOOL,
     AT(is_pattern),
     .fallback = "false",
     .help =
         "Consume all topics that match TOPIC, which is written as tenant/namespace/EXPRESSION."},
    {.name = "transactionTimeout",
     .type = RT_OPTION_DURATION,
     AT(transaction_ms),
     .fallback = "0",
     .unit_ns = 1000000,
     .max = INT32_MAX,
     .help = "Acknowledge all messages in one transaction, which is aborted if it takes longer "
             "than this. If the command is interrupted, the messages are delivered again. 0 is no "
             "transaction."},
    {.name = "numMessages",
     .type = RT_OPTION_INT,
     AT(count),
     .fallback = "1",
     .min = 0,
     .max = INT64_MAX,
     .help =
         "-n: number of messages after which the command ends. 0 runs until it is interrupted."},
    SHARED_OPTIONS,
    PULSAR_ACCESS_OPTIONS,
};
static const struct rt_option_table consume_table = {
    .name = "consume",
    .options = consume_options,
    .count = sizeof(consume_options) / sizeof(consume_options[0])};

static const struct rt_option read_options[] = {
    {.name = "startMessageId",
     .type = RT_OPTION_TEXT,
     AT(start),
     .fallback = "",
     .help = "-m: start position: earliest, latest, the message LEDGER:ENTRY, or a time as for "
             "--since. Without it a search starts at earliest, and any other reading at latest."},
    {.name = "startMessageIdInclusive",
     .type = RT_OPTION_BOOL,
     AT(start_inclusive),
     .fallback = "false",
     .help = "-i: start with the message of --start-message-id instead of the one after it."},
    {.name = "readCompacted",
     .type = RT_OPTION_BOOL,
     AT(read_compacted),
     .fallback = "false",
     .help = "Read only the last message of each key, if the topic has been compacted."},
    {.name = "backlogOf",
     .type = RT_OPTION_TEXT,
     AT(backlog_of),
     .fallback = "",
     .help = "Leave out what this subscription has acknowledged: 'amqp' for the topic of an AMQP "
             "queue. Needs a broker of Geminga 0.4 or later."},
    {.name = "since",
     .type = RT_OPTION_TEXT,
     AT(conditions.since),
     .fallback = "",
     .help = "Search for messages published at or after this time: 2026-12-24T11:00:00Z, or 2h for "
             "two hours ago."},
    {.name = "until",
     .type = RT_OPTION_TEXT,
     AT(conditions.until),
     .fallback = "",
     .help = "Search for messages published before this time."},
    {.name = "key",
     .type = RT_OPTION_TEXT,
     AT(conditions.key),
     .fallback = "",
     .help = "Search for messages with exactly this key."},
    {.name = "contains",
     .type = RT_OPTION_TEXT,
     AT(conditions.contains),
     .fallback = "",
     .help = "Search for messages whose content has this text."},
    {.name = "offset",
     .type = RT_OPTION_TEXT,
     AT(conditions.offset),
     .fallback = "",
     .help = "Search for messages from this Kafka offset on, in each partition."},
    {.name = "numMessages",
     .type = RT_OPTION_INT,
     AT(count),
     .fallback = "-1",
     .min = -1,
     .max = INT64_MAX,
     .help = "-n: number of messages after which the command ends. 0 is no limit. -1 is no limit "
             "in a search, and otherwise 1."},
    SHARED_OPTIONS,
    PULSAR_ACCESS_OPTIONS,
};
static const struct rt_option_table read_table = {
    .name = "read",
    .options = read_options,
    .count = sizeof(read_options) / sizeof(read_options[0])};

static const struct cli_alias consume_aliases[] = {
    {"-s", "--subscription-name"},
    {"-t", "--subscription-type"},
    {"-m", "--subscription-mode"},
    {"-p", "--subscription-position"},
    {"-n", "--num-messages"},
    {"-r", "--rate"},
    {"-q", "--queue-size"},
    {"-u", "--service-url"},
    {0},
};
static const struct cli_alias read_aliases[] = {
    {"-m", "--start-message-id"},
    {"-i", "--start-message-id-inclusive"},
    {"-n", "--num-messages"},
    {"-r", "--rate"},
    {"-q", "--queue-size"},
    {"-u", "--service-url"},
    {0},
};

enum { UNFLUSHED_MAX = 256, SKIPPED_MAX = 4096 };  // the latter in one turn of the loop

struct consume {
    struct pulsar_run run;
    struct consume_config *config;
    const char *name, *topic;  // name: of the command, for error messages
    bool is_reader, is_closing, is_asking, is_seeking;
    struct message_choice choice;
    struct client_call seek;
    uint64_t start_ms;
    struct client_id start;
    double rate;
    enum message_form form;
    struct client_consumer *consumer;
    struct client_consumer_owner owner;
    struct client_more more;
    struct rt_timer pace;
    struct rt_task closed;
    uint64_t taken, started_ns;
    struct client_id unflushed[UNFLUSHED_MAX];  // printed, but possibly still in stdout's buffer
    size_t unflushed_count;
    int status;
    struct pulsar_txn txn;
};

// RECEIVING

// A message is acknowledged only after it has left stdout's buffer, so that a full disk or a closed
// pipe loses none. Returns false if the output cannot be written.
static bool output_flush(struct consume *consume) {
    bool is_written = fflush(stdout) == 0 && !ferror(stdout);
    for (size_t i = 0; is_written && i < consume->unflushed_count; i++) {
        if (consume->txn.txn)
            client_txn_ack(consume->txn.txn, consume->consumer, &consume->unflushed[i]);
        else if (!consume->is_reader)
            client_consumer_ack(consume->consumer, &consume->unflushed[i]);
    }
    if (!is_written) consume->taken -= consume->unflushed_count;
    consume->unflushed_count = 0;
    return is_written;
}

// Returns false after printing an error.
static bool output_completeness_check(struct consume *consume) {
    uint64_t omissions = consume->is_reader ? client_reader_omissions(consume->consumer) : 0;
    if (!output_flush(consume))
        pulsar_complain(consume->name, "the output cannot be written, so it lacks messages%s",
                        consume->is_reader ? "" : "; they stay in the subscription");
    else if (omissions)
        pulsar_complain(consume->name,
                        "entries that the output lacks: %llu; they are encrypted, damaged, or "
                        "chunked by many producers at once: read them with a Pulsar client",
                        (unsigned long long)omissions);
    else if (consume->choice.unjudged)
        pulsar_complain(consume->name,
                        "--offset has left out %llu messages whose offsets are not stored: they "
                        "were published before a Kafka client used the topic",
                        (unsigned long long)consume->choice.unjudged);
    else
        return true;
    return false;
}

static void consume_close(struct consume *consume, int status) {
    if (consume->is_closing) return;
    consume->is_closing = true;
    consume->status = status;
    rt_timer_cancel(&consume->pace);
    if (!output_completeness_check(consume)) consume->status = status = CLI_FAILED;
    if (consume->txn.txn || consume->txn.is_beginning)
        pulsar_txn_end(&consume->txn, status == CLI_OK);
    else
        client_consumer_close(consume->consumer, &consume->closed);
}

static void on_txn_ended(struct pulsar_txn *txn, bool has_ended) {
    struct consume *consume = rt_container_of(txn, struct consume, txn);
    if (!has_ended) consume->status = CLI_FAILED;
    client_consumer_close(consume->consumer, &consume->closed);
}

// If the broker has more, asks again after a pause, since that message may be delayed or held back.
// An arriving message ends the pause.
static void on_has_more_answered(struct client_more *more, client_result result, bool has_more) {
    // Polled because the broker does not report that a promised message will not come.
    enum { MORE_POLL_MS = 20 };
    struct consume *consume = rt_container_of(more, struct consume, more);
    consume->is_asking = false;
    if (consume->is_closing) return;
    if (!result && !has_more) return consume_close(consume, CLI_OK);
    if (!rt_timer_is_armed(&consume->pace))
        rt_timer_after(&consume->pace, MORE_POLL_MS * RT_NS_PER_MS);
}

static void message_show(struct consume *consume, const struct client_message *message) {
    const struct consume_config *config = consume->config;
    consume->taken++;
    if (!config->hides_content)
        message_print(message, consume->form);
    else if (consume->taken % 1000 == 0)
        printf("Received %llu messages\n", (unsigned long long)consume->taken);
    consume->unflushed[consume->unflushed_count++] = message->id;
}

// Whether it is too early for the next message under --rate. Counts from the last message, so that
// a pause is not followed by a burst.
static bool pace_wait(struct consume *consume) {
    uint64_t now = rt_loop_now(consume->run.loop);
    if (consume->rate <= 0) return false;
    if (now < consume->started_ns) {
        rt_timer_at(&consume->pace, consume->started_ns);
        return true;
    }
    consume->started_ns = now + (uint64_t)((double)RT_NS_PER_S / consume->rate);
    return false;
}

static void receive_more(struct consume *consume) {
    uint64_t wanted = (uint64_t)consume->config->count;
    if (consume->config->transaction_ms && !consume->txn.txn) return;  // on_txn_begun calls again
    if (consume->is_seeking) return;                                   // on_seek_done calls again
    for (unsigned skipped = 0; !consume->is_closing;) {
        if (wanted && consume->taken == wanted) return consume_close(consume, CLI_OK);
        if (pace_wait(consume)) return;
        const struct client_message *message = client_consumer_take(consume->consumer);
        if (!message) break;
        if (!message_is_chosen(&consume->choice, message)) {
            consume->started_ns = 0;
            if (++skipped == SKIPPED_MAX) return rt_timer_after(&consume->pace, 0);
            continue;
        }
        message_show(consume, message);
        bool is_due = consume->unflushed_count == UNFLUSHED_MAX || consume->rate > 0;
        if ((is_due || ferror(stdout)) && !output_flush(consume))
            return consume_close(consume, CLI_FAILED);
    }
    if (consume->is_closing) return;
    consume->started_ns = 0;
    if (!output_flush(consume)) return consume_close(consume, CLI_FAILED);
    if (!consume->config->stops_at_end || consume->is_asking) return;
    consume->is_asking = true;
    client_consumer_has_more(consume->consumer, &consume->more);
}

static void pace_fire(struct rt_timer *timer) {
    receive_more(rt_container_of(timer, struct consume, pace));
}

static void on_messages_arrived(struct client_consumer_owner *owner) {
    receive_more(rt_container_of(owner, struct consume, owner));
}

static void on_seek_done(struct client_call *call, client_result result, const char *why) {
    struct consume *consume = rt_container_of(call, struct consume, seek);
    consume->is_seeking = false;
    if (consume->is_closing) return;
    if (!result) return receive_more(consume);
    pulsar_complain(consume->name, "%s: %s", client_result_name(result), why);
    consume_close(consume, CLI_FAILED);
}

static void on_consumer_opened(struct client_consumer_owner *owner, client_result result,
                               const char *why) {
    struct consume *consume = rt_container_of(owner, struct consume, owner);
    if (result) {
        pulsar_run_explain(&consume->run, result, why);
        return consume_close(consume, CLI_FAILED);
    }
    if (consume->is_seeking)
        client_consumer_seek_time(consume->consumer, consume->start_ms, &consume->seek);
    else if (consume->config->transaction_ms)
        pulsar_txn_begin(&consume->txn, consume->run.client, consume->config->transaction_ms);
    else if (consume->config->stops_at_end)
        receive_more(consume);
}

static void on_txn_begun(struct pulsar_txn *txn, bool has_begun) {
    struct consume *consume = rt_container_of(txn, struct consume, txn);
    if (has_begun)
        receive_more(consume);
    else
        consume_close(consume, CLI_FAILED);
}

static void on_consumer_ended(struct client_consumer_owner *owner, client_result result,
                              const char *why) {
    struct consume *consume = rt_container_of(owner, struct consume, owner);
    pulsar_complain(consume->name, "%s: %s", client_result_name(result), why);
    consume_close(consume, CLI_FAILED);
}

// RUNNING

static void on_consumer_closed(struct rt_task *task) {
    struct consume *consume = rt_container_of(task, struct consume, closed);
    fprintf(stderr, "%llu messages successfully %s\n", (unsigned long long)consume->taken,
            consume->is_reader ? "read" : "consumed");
    pulsar_run_end(&consume->run, consume->status);
}

// With search conditions, the reader shows all matches and stops at the topic's end, unless it
// starts at "latest".
static bool reader_prepare(struct consume *consume) {
    struct consume_config *config = consume->config;
    const uint64_t now_ms = rt_machine_wall_ns(consume->run.machine) / RT_NS_PER_MS;
    struct rt_why why = {{0}};
    if (message_choice_read(&config->conditions, now_ms, &consume->choice, &why)) {
        pulsar_complain(consume->name, "%s", why.text);
        return false;
    }
    const bool searches = consume->choice.has_conditions;
    const char *start = config->start[0] ? config->start : searches ? "earliest" : "latest";
    if (config->count < 0) config->count = searches ? 0 : 1;
    config->stops_at_end |= searches && strcmp(start, "latest") != 0;
    // --since does not seek, since the broker's binary search misses messages if their times do not
    // ascend.
    consume->is_seeking = message_time_parse(start, now_ms, &consume->start_ms);
    if (message_id_parse(consume->is_seeking ? "earliest" : start, &consume->start)) return true;
    pulsar_complain(consume->name,
                    "--start-message-id '%s' is neither earliest, latest nor ledger:entry, "
                    "nor a time",
                    start);
    return false;
}

static void on_start(struct pulsar_run *run) {
    struct consume *consume = rt_container_of(run, struct consume, run);
    const struct consume_config *config = consume->config;
    struct client_consumer_options options = {.queue_size = (uint32_t)config->queue_size};
    struct proto_pulsar_property properties[2];
    if (consume->is_reader && !reader_prepare(consume)) return pulsar_run_end(run, CLI_USAGE);
    options.properties = properties;
    if (config->json || consume->choice.offset >= 0)
        properties[options.properties_count++] = (struct proto_pulsar_property){
            RT_BYTES_LITERAL(BROKER_LABELS_PROPERTY), RT_BYTES_LITERAL("true")};
    if (consume->is_reader) {
        if (config->backlog_of[0])
            properties[options.properties_count++] = (struct proto_pulsar_property){
                RT_BYTES_LITERAL(BROKER_BACKLOG_OF_PROPERTY), rt_bytes_of(config->backlog_of)};
        // A non-persistent topic need not exist yet, since it exists only while it has clients.
        options.expects_topic =
            !rt_bytes_starts_with(rt_bytes_of(consume->topic), RT_BYTES_LITERAL("non-persistent:"));
        options.start = consume->start;
        options.start_inclusive = config->start_inclusive;
        options.read_compacted = config->read_compacted;
    } else {
        options.subscription = config->subscription;
        options.type = (enum proto_pulsar_subscription_type)config->type;
        options.initial = (enum proto_pulsar_initial_position)config->position;
        options.non_durable = config->mode == 1;
        // Lets the next run continue after the last message shown.
        options.acks_within_batches = true;
    }
    if (!consume->is_reader && config->is_pattern) {
        options.pattern = consume->topic;
    } else {
        options.topics = &consume->topic;
        options.topic_count = 1;
    }
    consume->owner = (struct client_consumer_owner){
        .opened = on_consumer_opened, .arrived = on_messages_arrived, .ended = on_consumer_ended};
    consume->more.done = on_has_more_answered;
    consume->seek.done = on_seek_done;
    consume->txn =
        (struct pulsar_txn){.command = "consume", .begun = on_txn_begun, .ended = on_txn_ended};
    rt_task_init(&consume->closed, on_consumer_closed, "consume closed");
    rt_timer_init(&consume->pace, run->loop, pace_fire, "consume pace");
    consume->consumer = client_consumer_open(run->client, &options, &consume->owner);
}

static void on_stop(struct pulsar_run *run) {
    struct consume *consume = rt_container_of(run, struct consume, run);
    bool is_endless = consume->config->count == 0 && !consume->config->stops_at_end;
    consume_close(consume, is_endless ? CLI_OK : CLI_FAILED);
}

static void queue_export_warn(const struct consume *consume) {
    const char *slash = strrchr(consume->topic, '/');
    if (consume->is_reader && consume->config->json && !consume->config->backlog_of[0] &&
        rt_bytes_starts_with(rt_bytes_of(slash ? slash + 1 : consume->topic),
                             RT_BYTES_LITERAL(BROKER_QUEUE_NAME_PREFIX)))
        pulsar_complain(consume->name,
                        "warning: the topic of a queue also has acknowledged messages; to leave "
                        "them out, add --backlog-of " BROKER_QUEUE_SUBSCRIPTION);
}

static int consume_run(struct consume *consume) {
    const struct consume_config *config = consume->config;
    char *end;
    consume->rate = strtod(config->rate, &end);
    if (*end || end == config->rate) {
        pulsar_complain(consume->name, "--rate '%s' is not a number", config->rate);
        return CLI_USAGE;
    }
    if (!consume->is_reader && !config->subscription[0]) {
        pulsar_complain(consume->name,
                        "the name of the subscription is missing: --subscription-name (-s)");
        return CLI_USAGE;
    }
    queue_export_warn(consume);
    consume->form = config->json ? MESSAGE_JSON : config->hex ? MESSAGE_HEX : MESSAGE_TEXT;
    consume->run.start = on_start;
    consume->run.stop = on_stop;
    return pulsar_run(&consume->run, consume->name, &config->access);
}

static int consume_or_read(const struct cli_call *call, bool is_reader, struct own_flags own) {
    struct consume_config config = {.count = 0};
    struct consume consume = {.config = &config,
                              .choice.offset = -1,
                              .is_reader = is_reader,
                              .name = is_reader ? "read" : "consume"};
    const char **rest = rt_alloc_zero((size_t)call->argc + 1, sizeof(*rest));
    size_t count = 0;
    int status = own_flags_load(call, consume.name, own, &config, rest, &count);
    if (!status && count != 1) {
        pulsar_complain(consume.name, "expected one topic, such as: geminga %s my-topic%s",
                        consume.name, is_reader ? " -m earliest" : " -s my-subscription");
        status = CLI_USAGE;
        rt_config_fini(call->command->options, &config);
    } else if (!status) {
        consume.topic = rest[0];
        status = consume_run(&consume);
        message_choice_fini(&consume.choice);
        rt_config_fini(call->command->options, &config);
    }
    rt_free(rest);
    return status;
}

static int run_consume(const struct cli_call *call) {
    return consume_or_read(call, false, (struct own_flags){0});
}

static int run_read(const struct cli_call *call) {
    const struct rt_option *first = rt_config_option(&read_table, "since"),
                           *last = rt_config_option(&read_table, "offset");
    return consume_or_read(call, true, (struct own_flags){first, (size_t)(last - first) + 1});
}

const struct cli_command cli_command_consume = {
    .name = "consume",
    .summary = "Receive and acknowledge the messages of a subscription.",
    .usage = "TOPIC -s SUBSCRIPTION [FLAGS]",
    .about =
        "Takes the flags of 'pulsar-client consume'. Example:\n"
        "  geminga consume my-topic -s sub -p Earliest -n 0",
    .options = &consume_table,
    .aliases = consume_aliases,
    .run = run_consume,
};

const struct cli_command cli_command_read = {
    .name = "read",
    .summary = "Read the messages of a topic without a subscription.",
    .usage = "TOPIC [FLAGS]",
    .about =
        "Takes the flags of 'pulsar-client read', but does not create a missing topic.\n"
        "--since, --until, --key, --contains and --offset make it a search, which shows all\n"
        "stored messages that meet every condition. With -m latest it waits for new ones.\n"
        "These five are not taken from the environment. Examples:\n"
        "  geminga read my-topic -m earliest -n 0 --stop-at-end\n"
        "  geminga read orders --since 1d --key order-17 --json",
    .options = &read_table,
    .aliases = read_aliases,
    .run = run_read,
};
