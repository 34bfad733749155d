// The scenarios of `geminga perf mqtt` that publish. The first devices are the publishers, and the
// rest subscribe. Publisher or subscriber i belongs to the group i modulo --groups.
#include <stdio.h>

#include "cli/perf/mqtt_run.h"
#include "cli/perf/perf_payloads.h"
#include "runtime/mem.h"

// The state of one packet id.
struct flight {
    uint64_t sent_ns;  // 0: the id is free
    uint16_t next_free;
};

struct publisher {
    struct perf_mqtt_device *device;
    struct rt_list link;  // among the publishers that may send
    char topic[PERF_MQTT_NAME_SIZE];
    struct flight *flights;  // indexed by packet id
    uint16_t free_id;        // 0: the window is full
    uint64_t sent, sent_max;
    uint64_t copies, deliveries;  // expected for one message; received for all messages
    struct rt_buf *seen;          // for each copy, a bit for each message
};

struct perf_mqtt_traffic {
    struct perf_mqtt_run *run;
    struct publisher *publishers;
    uint32_t publisher_count, run_id;
    struct rt_list senders;
    struct perf_payloads payloads;
    uint64_t sent, sent_max;
    struct rt_timer tick;
    bool fills;
};

// Returns how many of the numbers below `total` leave the remainder `index` when divided by
// `divisor`.
static uint64_t round_robin_share(int64_t total, int64_t divisor, int64_t index) {
    return (uint64_t)((total + divisor - 1 - index) / divisor);
}

// SENDING

static bool may_send(const struct publisher *publisher) {
    uint64_t ahead = (uint64_t)publisher->device->run->config->ahead, copies = publisher->copies;
    if (ahead && copies && (publisher->sent + 1) * copies > publisher->deliveries + ahead * copies)
        return false;
    return publisher->free_id && publisher->sent < publisher->sent_max &&
           !rt_conn_is_full(&publisher->device->conn);
}

static void sender_enqueue(struct perf_mqtt_traffic *traffic, struct publisher *publisher) {
    if (!rt_list_is_linked(&publisher->link) && may_send(publisher))
        rt_list_push_back(&traffic->senders, &publisher->link);
}

// Chooses the session of the next message. Each publisher cycles through its share of the sessions,
// so that a session's messages lie apart.
static void next_session_topic_choose(struct publisher *publisher, struct perf_mqtt_stamp *stamp) {
    const struct perf_mqtt_config *config = publisher->device->run->config;
    uint64_t share = round_robin_share(config->devices, config->publishers, stamp->publisher);
    uint64_t session = publisher->sent % share * (uint64_t)config->publishers + stamp->publisher;
    stamp->number = publisher->sent / share;
    snprintf(publisher->topic, sizeof(publisher->topic), PERF_MQTT_DEVICE_TOPIC, config->prefix,
             (unsigned)session);
}

static void count_published(const struct publisher *publisher, uint64_t sent_ns) {
    struct perf_mqtt_run *run = publisher->device->run;
    perf_meter_count(&run->published, rt_loop_now(run->loop), sent_ns);
    run->expected += publisher->copies;
}

static void send_one(struct perf_mqtt_traffic *traffic, struct publisher *publisher,
                     uint64_t due_ns) {
    struct perf_mqtt_run *run = traffic->run;
    struct perf_mqtt_stamp stamp = {.sent_ns = due_ns,
                                    .number = publisher->sent,
                                    .run = traffic->run_id,
                                    .publisher = publisher->device->number};
    if (traffic->fills) next_session_topic_choose(publisher, &stamp);
    struct proto_mqtt_delivery message = {.topic = rt_bytes_of(publisher->topic),
                                          .payload = perf_payloads_next(&traffic->payloads),
                                          .qos = (uint8_t)run->config->qos,
                                          .retain = run->config->retain};
    if (message.qos) {
        message.id = publisher->free_id;
        publisher->free_id = publisher->flights[message.id].next_free;
        publisher->flights[message.id].sent_ns = due_ns;
        run->unanswered++;
    } else {
        count_published(publisher, due_ns);
    }
    publisher->sent++;
    traffic->sent++;
    perf_mqtt_device_publish(publisher->device, &message, &stamp);
}

// With --rate, the next message is due at the first millisecond at which the rate allows it.
static uint64_t next_due_ns(const struct perf_mqtt_traffic *traffic) {
    const struct perf_mqtt_run *run = traffic->run;
    uint64_t rate = (uint64_t)run->config->rate;
    if (!rate) return rt_loop_now(run->loop);
    return run->published.since_ns + (traffic->sent * 1000 + rate - 1) / rate * RT_NS_PER_MS;
}

// Sends what is due, with each publisher in turn. Closes the run when nothing is left to wait for.
static void traffic_advance(struct perf_mqtt_traffic *traffic) {
    struct perf_mqtt_run *run = traffic->run;
    while (traffic->sent < traffic->sent_max && !rt_list_is_empty(&traffic->senders)) {
        uint64_t due_ns = next_due_ns(traffic);
        if (due_ns > rt_loop_now(run->loop)) return rt_timer_at(&traffic->tick, due_ns);
        struct rt_list *node = rt_list_pop_front(&traffic->senders);
        struct publisher *publisher = rt_container_of(node, struct publisher, link);
        send_one(traffic, publisher, due_ns);
        sender_enqueue(traffic, publisher);
    }
    if (traffic->sent == traffic->sent_max && !run->unanswered &&
        run->received.count >= run->expected)
        perf_mqtt_close(run);
}

static void on_pacing_timer(struct rt_timer *timer) {
    struct perf_mqtt_traffic *traffic = rt_container_of(timer, struct perf_mqtt_traffic, tick);
    if (!traffic->run->is_closing) traffic_advance(traffic);
}

// EVENTS

// Returns the publisher with this device number; NULL for a subscriber, and for a publisher that
// has not begun.
static struct publisher *publisher_at(const struct perf_mqtt_traffic *traffic, uint32_t number) {
    bool has_sent = number < traffic->publisher_count && traffic->publishers[number].sent;
    return has_sent ? &traffic->publishers[number] : NULL;
}

static void on_drained(struct perf_mqtt_device *device) {
    struct perf_mqtt_traffic *traffic = device->run->traffic;
    struct publisher *publisher = publisher_at(traffic, device->number);
    if (!publisher) return;
    sender_enqueue(traffic, publisher);
    traffic_advance(traffic);
}

static void on_publish_answered(struct perf_mqtt_device *device, uint16_t id, uint8_t code) {
    struct perf_mqtt_run *run = device->run;
    struct publisher *publisher = publisher_at(run->traffic, device->number);
    if (!publisher || id > device->window || !publisher->flights[id].sent_ns)
        return run->events->failed(device, "got an unexpected answer", "its id is not in use");
    if (proto_mqtt_code_is_failure(code)) {
        run->refused++;
        publisher->deliveries += publisher->copies;
    } else {
        count_published(publisher, publisher->flights[id].sent_ns);
    }
    run->unanswered--;
    publisher->flights[id] = (struct flight){.next_free = publisher->free_id};
    publisher->free_id = id;
    sender_enqueue(run->traffic, publisher);
    traffic_advance(run->traffic);
}

// Returns false if the bit was set before.
static bool bit_set(struct rt_buf *bits, uint64_t number) {
    uint8_t bit = (uint8_t)(1U << number % 8);
    while (bits->size <= number / 8) rt_buf_append(bits, RT_BYTES("", 1));
    bool is_new = !(bits->data[number / 8] & bit);
    bits->data[number / 8] |= bit;
    return is_new;
}

static void on_message(struct perf_mqtt_device *device, const struct perf_mqtt_stamp *stamp) {
    struct perf_mqtt_run *run = device->run;
    struct perf_mqtt_traffic *traffic = run->traffic;
    struct publisher *publisher = publisher_at(traffic, stamp->publisher);
    uint32_t groups = (uint32_t)run->config->groups;
    uint32_t subscriber = device->number - traffic->publisher_count;
    if (stamp->run != traffic->run_id) return;
    if (!publisher || !device->filter[0] || stamp->number >= publisher->sent ||
        stamp->publisher % groups != subscriber % groups)
        return run->events->failed(device, "got a message that was not meant for it",
                                   "if its session is from an earlier run, change --prefix");
    if (!bit_set(&publisher->seen[run->config->shared ? 0 : subscriber / groups], stamp->number)) {
        run->repeated++;
        return;
    }
    perf_meter_count(&run->received, rt_loop_now(run->loop), stamp->sent_ns);
    publisher->deliveries++;
    sender_enqueue(traffic, publisher);
    traffic_advance(traffic);
}

// OPENING AND CLOSING

static void traffic_scenario_open(struct perf_mqtt_run *run) {
    const struct perf_mqtt_config *config = run->config;
    struct rt_random *random = rt_loop_random(run->loop);
    struct perf_mqtt_traffic *traffic = run->traffic = RT_NEW(struct perf_mqtt_traffic);
    traffic->run = run;
    traffic->run_id = (uint32_t)rt_random_u64(random);
    traffic->publisher_count = (uint32_t)config->publishers;
    traffic->publishers = rt_alloc_zero(traffic->publisher_count, sizeof(struct publisher));
    traffic->sent_max = config->messages ? (uint64_t)config->messages : UINT64_MAX;
    rt_list_init(&traffic->senders);
    rt_timer_init(&traffic->tick, run->loop, on_pacing_timer, "perf mqtt tick");
    perf_payloads_init(&traffic->payloads, PERF_PAYLOAD_RANDOM, config->size,
                       rt_random_u64(random));
    run->device_count = (uint32_t)(config->publishers + config->subscribers);
}

static void fill_scenario_open(struct perf_mqtt_run *run) {
    traffic_scenario_open(run);
    run->traffic->fills = true;
    run->traffic->sent_max = (uint64_t)(run->config->messages * run->config->devices);
}

static void device_configure(struct perf_mqtt_device *device) {
    const struct perf_mqtt_config *config = device->run->config;
    bool publishes = device->number < config->publishers;
    uint32_t index = publishes ? device->number : device->number - (uint32_t)config->publishers;
    snprintf(device->id, sizeof(device->id), "%s-%c%u", config->prefix, publishes ? 'p' : 's',
             index);
    if (publishes) return;
    device->is_persistent = config->persistent;
    snprintf(device->filter, sizeof(device->filter), "%s%s/%u/+",
             config->shared ? "$share/perf/" : "", config->prefix,
             index % (uint32_t)config->groups);
}

static void publisher_open(struct perf_mqtt_device *device) {
    const struct perf_mqtt_config *config = device->run->config;
    const struct perf_mqtt_traffic *traffic = device->run->traffic;
    if (device->number >= traffic->publisher_count) return;
    struct publisher *publisher = &traffic->publishers[device->number];
    uint32_t group = device->number % (uint32_t)config->groups;
    uint64_t sessions = round_robin_share(config->devices, config->publishers, device->number);
    publisher->device = device;
    rt_list_init(&publisher->link);
    snprintf(publisher->topic, sizeof(publisher->topic), "%s/%u/%u", config->prefix, group,
             device->number);
    publisher->sent_max = traffic->fills ? sessions * (uint64_t)config->messages : UINT64_MAX;
    publisher->copies = round_robin_share(config->subscribers, config->groups, group);
    if (config->shared && publisher->copies) publisher->copies = 1;
    publisher->seen = rt_alloc_zero(publisher->copies + 1, sizeof(struct rt_buf));
    publisher->flights = rt_alloc_zero(device->window + 1, sizeof(struct flight));
    for (uint32_t id = 1; id < device->window; id++)
        publisher->flights[id].next_free = (uint16_t)(id + 1);
    publisher->free_id = 1;
}

static void traffic_begin(struct perf_mqtt_run *run) {
    struct perf_mqtt_traffic *traffic = run->traffic;
    run->published.since_ns = run->received.since_ns = rt_loop_now(run->loop);
    for (uint32_t i = 0; i < traffic->publisher_count; i++)
        sender_enqueue(traffic, &traffic->publishers[i]);
    traffic_advance(traffic);
}

static void sending_end(struct perf_mqtt_run *run) {
    run->traffic->sent_max = run->traffic->sent;
    traffic_advance(run->traffic);
}

static void traffic_close(struct perf_mqtt_run *run) {
    struct perf_mqtt_traffic *traffic = run->traffic;
    for (uint32_t i = 0; i < traffic->publisher_count; i++) {
        struct publisher *publisher = &traffic->publishers[i];
        for (uint64_t j = 0; j < publisher->copies; j++) rt_buf_fini(&publisher->seen[j]);
        rt_free(publisher->seen);
        rt_free(publisher->flights);
    }
    rt_timer_cancel(&traffic->tick);
    perf_payloads_fini(&traffic->payloads);
    rt_free(traffic->publishers);
    rt_free(traffic);
}

#define PUBLISHING                                                                     \
    .describe = device_configure, .ready = publisher_open, .all_ready = traffic_begin, \
    .answered = on_publish_answered, .drained = on_drained, .time_over = sending_end,  \
    .close = traffic_close

const struct perf_mqtt_scenario perf_mqtt_traffic = {
    .name = "traffic", .open = traffic_scenario_open, .message = on_message, PUBLISHING};
const struct perf_mqtt_scenario perf_mqtt_fill = {
    .name = "fill", .open = fill_scenario_open, PUBLISHING};
