// A topic of the canary. A message has three numbers of 8 bytes, big-endian: the id of the run, its
// own number, and the loop's clock when it was sent. So no two clocks are compared.
#include <inttypes.h>

#include "cli/perf/canary.h"

enum { MESSAGE_SIZE = 24 };

static const struct {
    const char *name, *help;
} counter_rows[CANARY_COUNTERS] = {
    [CANARY_STORED] = {"geminga_canary_stored_total", "Messages that have got a receipt"},
    [CANARY_RECEIVED] = {"geminga_canary_received_total", "Messages that came for the first time"},
    [CANARY_GAPS] = {"geminga_canary_gaps_total", "Messages that a later one has overtaken"},
    [CANARY_COPIES] = {"geminga_canary_copies_total",
                       "Messages that were stored again, or out of order"},
    [CANARY_REDELIVERIES] = {"geminga_canary_redeliveries_total",
                             "Stored messages that came again, as after a failover"},
    [CANARY_SEND_ERRORS] = {"geminga_canary_send_errors_total",
                            "Messages that were refused, or could not be sent"}};

struct canary_send {
    struct client_send send;
    struct canary_probe *probe;
    uint64_t number;
};

static void counter_add(struct canary_probe *probe, enum canary_counter counter, uint64_t amount) {
    probe->totals[counter] += amount;
    rt_counter_add(&probe->counters[counter], amount);
}

static void probe_error_print(const struct canary_probe *probe, client_result result,
                              const char *why) {
    pulsar_complain(probe->canary->run.command, "%s: %s: %s", probe->topic,
                    client_result_name(result), why && *why ? why : client_result_text(result));
}

static void shutdown_hold_release(struct canary *canary) {
    canary->holds--;
    canary->released(canary);
}

// THE PRODUCER

static void on_producer_closed(struct rt_task *task) {
    struct canary_probe *probe = rt_container_of(task, struct canary_probe, producer_closed);
    probe->producer = NULL;
    probe->is_producer_closing = false;
    shutdown_hold_release(probe->canary);
}

static void producer_close(struct canary_probe *probe) {
    if (!probe->producer || probe->is_producer_closing) return;
    probe->is_producer_closing = true;
    probe->can_send = false;
    client_producer_close(probe->producer, &probe->producer_closed);
}

static void on_producer_ended(struct client_producer_owner *owner, client_result result,
                              const char *why) {
    struct canary_probe *probe = rt_container_of(owner, struct canary_probe, sending);
    probe_error_print(probe, result, why);
    producer_close(probe);
}

static void on_producer_opened(struct client_producer_owner *owner, client_result result,
                               const char *why) {
    if (result) return on_producer_ended(owner, result, why);
    rt_container_of(owner, struct canary_probe, sending)->can_send = true;
}

// Sends have no time-out, so a message waits for a failover, and its latency shows how long.
static void producer_open(struct canary_probe *probe) {
    const struct client_producer_options options = {
        .topic = probe->topic, .no_batching = true, .send_timeout_ms = RT_NO_TIMEOUT};
    if (probe->producer || !probe->is_subscribed) return;
    probe->canary->holds++;
    probe->producer = client_producer_open(probe->canary->run.client, &options, &probe->sending);
}

static void on_sent(struct client_send *send, client_result result, const struct client_id *id) {
    struct canary_send *own = rt_container_of(send, struct canary_send, send);
    (void)id;
    if (result) canary_count_failure(&own->probe->count, own->number);
    if (!result || !own->probe->canary->run.is_stopping)
        counter_add(own->probe, result ? CANARY_SEND_ERRORS : CANARY_STORED, 1);
    rt_free(own);
}

void canary_probe_send(struct canary_probe *probe) {
    uint8_t data[MESSAGE_SIZE];
    struct rt_writer w = rt_writer_over(data, sizeof(data));
    if (!probe->can_send) return counter_add(probe, CANARY_SEND_ERRORS, probe->numbered != 0);
    rt_write_be64(&w, probe->canary->id);
    rt_write_be64(&w, probe->numbered);
    rt_write_be64(&w, rt_loop_clock(probe->canary->run.loop));
    struct canary_send *own = RT_NEW(struct canary_send);
    *own = (struct canary_send){.probe = probe, .number = probe->numbered};
    const struct client_payload payload = {.data = RT_BYTES(data, sizeof(data))};
    if (!client_producer_send(probe->producer, &payload, &own->send, on_sent)) {
        probe->numbered++;
        return;
    }
    rt_free(own);
    counter_add(probe, CANARY_SEND_ERRORS, 1);
}

// THE CONSUMER

// Messages of earlier runs, and those of other programs, are left out.
static void message_check(struct canary_probe *probe, const struct client_message *message) {
    struct rt_reader r = rt_reader_over(message->data);
    uint64_t run = rt_read_be64(&r), number = rt_read_be64(&r), sent_ns = rt_read_be64(&r);
    uint64_t now_ns = rt_loop_clock(probe->canary->run.loop), missing = 0;
    if (!rt_reader_done(&r) || run != probe->canary->id || number >= probe->numbered) return;
    enum canary_arrival arrival =
        canary_count_arrival(&probe->count, number, &message->id, &missing);
    if (arrival == CANARY_REDELIVERED) return counter_add(probe, CANARY_REDELIVERIES, 1);
    if (arrival == CANARY_COPY) return counter_add(probe, CANARY_COPIES, 1);
    counter_add(probe, CANARY_RECEIVED, 1);
    probe->received_ns = rt_loop_now(probe->canary->run.loop);
    rt_histogram_record(&probe->broker->latency, now_ns > sent_ns ? now_ns - sent_ns : 0);
    if (!missing) return;
    counter_add(probe, CANARY_GAPS, missing);
    probe->canary->status = CLI_FAILED;
    pulsar_complain(probe->canary->run.command,
                    "%s: %" PRIu64 " messages are missing before %" PRId64 ":%" PRId64,
                    probe->topic, missing, message->id.ledger, message->id.entry);
}

static void on_messages_arrived(struct client_consumer_owner *owner) {
    struct canary_probe *probe = rt_container_of(owner, struct canary_probe, receiving);
    for (const struct client_message *message; (message = client_consumer_take(probe->consumer));) {
        const struct client_id id = message->id;
        message_check(probe, message);
        client_consumer_ack(probe->consumer, &id);
    }
}

static void on_consumer_closed(struct rt_task *task) {
    struct canary_probe *probe = rt_container_of(task, struct canary_probe, consumer_closed);
    probe->consumer = NULL;
    probe->is_consumer_closing = false;
    shutdown_hold_release(probe->canary);
}

static void consumer_close(struct canary_probe *probe) {
    if (!probe->consumer || probe->is_consumer_closing) return;
    probe->is_consumer_closing = true;
    client_consumer_close(probe->consumer, &probe->consumer_closed);
}

static void on_consumer_ended(struct client_consumer_owner *owner, client_result result,
                              const char *why) {
    struct canary_probe *probe = rt_container_of(owner, struct canary_probe, receiving);
    bool is_taken = result == client_result_of(PROTO_PULSAR_ERR_CONSUMER_BUSY);
    probe_error_print(probe, result,
                      is_taken ? "another canary runs; give each one its own --namespace" : why);
    consumer_close(probe);
}

static void on_consumer_opened(struct client_consumer_owner *owner, client_result result,
                               const char *why) {
    struct canary_probe *probe = rt_container_of(owner, struct canary_probe, receiving);
    if (result) return on_consumer_ended(owner, result, why);
    probe->is_subscribed = true;
    producer_open(probe);
}

// LIFE

void canary_probe_connect(struct canary_probe *probe) {
    const char *topic = probe->topic;
    const struct client_consumer_options options = {.topics = &topic,
                                                    .topic_count = 1,
                                                    .subscription = "canary",
                                                    .initial = PROTO_PULSAR_INITIAL_EARLIEST};
    producer_open(probe);
    if (probe->consumer) return;
    probe->canary->holds++;
    probe->consumer = client_consumer_open(probe->canary->run.client, &options, &probe->receiving);
}

void canary_probe_add(struct canary *canary, unsigned number, const char *bundle) {
    struct canary_probe *probe = RT_NEW(struct canary_probe);
    struct rt_buf topic = {0}, labels = {0};
    rt_buf_print(&topic, "persistent://%s/canary-%u%c", canary->config->space, number, 0);
    probe->canary = canary;
    probe->number = number;
    probe->topic = rt_strdup((const char *)topic.data);
    probe->bundle = rt_strdup(bundle);
    probe->broker = canary_broker_unknown(canary);
    probe->received_ns = rt_loop_now(canary->run.loop);
    probe->sending =
        (struct client_producer_owner){.opened = on_producer_opened, .ended = on_producer_ended};
    probe->receiving = (struct client_consumer_owner){
        .opened = on_consumer_opened, .arrived = on_messages_arrived, .ended = on_consumer_ended};
    rt_task_init(&probe->producer_closed, on_producer_closed, "canary producer closed");
    rt_task_init(&probe->consumer_closed, on_consumer_closed, "canary consumer closed");
    rt_metric_label(&labels, "topic", rt_bytes_of(probe->topic));
    for (unsigned i = 0; i < CANARY_COUNTERS; i++)
        rt_counter_register(&probe->counters[i], canary->run.machine->metrics, counter_rows[i].name,
                            counter_rows[i].help, (const char *)labels.data);
    rt_list_push_back(&canary->probes, &probe->link);
    rt_buf_fini(&topic);
    rt_buf_fini(&labels);
}

void canary_probe_close(struct canary_probe *probe) {
    producer_close(probe);
    consumer_close(probe);
}

void canary_probe_free(struct canary_probe *probe) {
    for (unsigned i = 0; i < CANARY_COUNTERS; i++) rt_metric_unregister(&probe->counters[i].metric);
    rt_list_remove(&probe->link);
    rt_free(probe->topic);
    rt_free(probe->bundle);
    rt_free(probe);
}
