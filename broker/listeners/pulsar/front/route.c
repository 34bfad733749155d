// Selects the shard for each command: that of the topic, producer or consumer that the command
// names. All others go to the client's main shard. So do invalid commands, and the main shard
// reports the error.
//
// Producers and consumers are remembered from the command that creates them until they have ended:
// their creation has failed, the client has closed them, or the broker has closed a consumer.
#include "broker/listeners/pulsar/front/client.h"
#include "broker/types/topic_loop.h"

enum target {
    TO_MAIN,
    TO_PRODUCER,
    TO_CONSUMER,
    TO_TOPIC,
    TO_SPACE,
    TO_COORDINATOR,
    TO_SUBSCRIPTION  // a message with topic and subscription
};

// What the command does to the producer or consumer that it names.
enum effect { NO_EFFECT, CREATES_PRODUCER, CREATES_CONSUMER, CLOSES, UNSUBSCRIBES };

enum { TOPIC_FIELD = 1 };  // of TO_SUBSCRIPTION

struct rule {
    enum target target;
    uint32_t field;  // protobuf field that names the target
    enum effect effect;
    // Fields with the id of the producer or consumer and with the request id.
    uint32_t endpoint, request;
};

static const struct rule rules[PROTO_PULSAR_TYPES] = {
    [PROTO_PULSAR_PRODUCER] = {TO_TOPIC, 1, CREATES_PRODUCER, 2, 3},
    [PROTO_PULSAR_SUBSCRIBE] = {TO_TOPIC, 1, CREATES_CONSUMER, 4, 5},
    [PROTO_PULSAR_PARTITIONED_METADATA] = {.target = TO_TOPIC, .field = 1},
    [PROTO_PULSAR_GET_SCHEMA] = {.target = TO_TOPIC, .field = 2},
    [PROTO_PULSAR_GET_OR_CREATE_SCHEMA] = {.target = TO_TOPIC, .field = 2},
    [PROTO_PULSAR_GET_TOPICS_OF_NAMESPACE] = {.target = TO_SPACE, .field = 2},
    [PROTO_PULSAR_END_TXN_ON_PARTITION] = {.target = TO_TOPIC, .field = 4},
    [PROTO_PULSAR_SEND] = {.target = TO_PRODUCER, .field = 1},
    [PROTO_PULSAR_CLOSE_PRODUCER] = {.target = TO_PRODUCER, .field = 1, .effect = CLOSES},
    [PROTO_PULSAR_ACK] = {.target = TO_CONSUMER, .field = 1},
    [PROTO_PULSAR_FLOW] = {.target = TO_CONSUMER, .field = 1},
    [PROTO_PULSAR_REDELIVER_UNACKNOWLEDGED_MESSAGES] = {.target = TO_CONSUMER, .field = 1},
    [PROTO_PULSAR_SEEK] = {.target = TO_CONSUMER, .field = 1},
    [PROTO_PULSAR_GET_LAST_MESSAGE_ID] = {.target = TO_CONSUMER, .field = 1},
    [PROTO_PULSAR_CONSUMER_STATS] = {.target = TO_CONSUMER, .field = 4},
    [PROTO_PULSAR_UNSUBSCRIBE] = {TO_CONSUMER, 1, UNSUBSCRIBES, 1, 2},
    [PROTO_PULSAR_CLOSE_CONSUMER] = {.target = TO_CONSUMER, .field = 1, .effect = CLOSES},
    [PROTO_PULSAR_TC_CLIENT_CONNECT_REQUEST] = {.target = TO_COORDINATOR, .field = 2},
    [PROTO_PULSAR_NEW_TXN] = {.target = TO_COORDINATOR, .field = 3},
    [PROTO_PULSAR_ADD_PARTITION_TO_TXN] = {.target = TO_COORDINATOR, .field = 3},
    [PROTO_PULSAR_ADD_SUBSCRIPTION_TO_TXN] = {.target = TO_COORDINATOR, .field = 3},
    [PROTO_PULSAR_END_TXN] = {.target = TO_COORDINATOR, .field = 3},
    [PROTO_PULSAR_END_TXN_ON_SUBSCRIPTION] = {.target = TO_SUBSCRIPTION, .field = 4},
};

// FIELDS are read from the encoded command. If a field occurs twice, the last one counts.

static uint64_t varint_field_of(struct rt_bytes body, uint32_t field) {
    struct rt_reader r = rt_reader_over(body);
    struct proto_pb_item item;
    uint64_t value = 0;
    while (proto_pb_next(&r, &item)) {
        if (item.number == field && item.wire == PROTO_PB_VARINT) value = item.value;
    }
    return value;
}

static struct rt_bytes text_field_of(struct rt_bytes body, uint32_t field) {
    struct rt_reader r = rt_reader_over(body);
    struct proto_pb_item item;
    struct rt_bytes text = {0};
    while (proto_pb_next(&r, &item)) {
        if (item.number == field && item.wire == PROTO_PB_LENGTH) text = item.bytes;
    }
    return text;
}

static unsigned shard_of_topic(const struct front_client *client, struct rt_bytes given) {
    struct broker_name name;
    struct rt_buf full = {0};
    unsigned shard = client->main;
    broker_name_complete(given, &full);
    if (!broker_name_parse(rt_buf_bytes(&full), &name))
        shard = broker_topic_shard(&name, client->worker->front->shard_count);
    rt_buf_fini(&full);
    return shard;
}

// PRODUCERS AND CONSUMERS

static struct front_endpoint *endpoint_find(const struct front_client *client, bool is_consumer,
                                            uint64_t id) {
    struct front_endpoint *endpoint = NULL;
    if (is_consumer)
        HASH_FIND(hh, client->consumers, &id, sizeof(id), endpoint);
    else
        HASH_FIND(hh, client->producers, &id, sizeof(id), endpoint);
    return endpoint;
}

static void endpoint_clear_pending_request(struct front_client *client,
                                           struct front_endpoint *endpoint) {
    if (endpoint->has_request) HASH_DELETE(asked, client->requests, endpoint);
    endpoint->has_request = endpoint->is_unsubscribing = false;
}

static void endpoint_set_pending_request(struct front_client *client,
                                         struct front_endpoint *endpoint, uint64_t request,
                                         bool is_unsubscribing) {
    endpoint->request = request;
    endpoint->has_request = true;
    endpoint->is_unsubscribing = is_unsubscribing;
    HASH_ADD(asked, client->requests, request, sizeof(endpoint->request), endpoint);
}

static void endpoint_end(struct front_client *client, struct front_endpoint *endpoint) {
    endpoint_clear_pending_request(client, endpoint);
    if (endpoint->is_consumer)
        HASH_DEL(client->consumers, endpoint);
    else
        HASH_DEL(client->producers, endpoint);
    rt_free(endpoint);
}

// If the same producer or consumer is already being created at this shard, nothing changes: the
// shard refuses the second request.
static void endpoint_create(struct front_client *client, const struct rule *rule,
                            struct rt_bytes body, unsigned shard) {
    bool is_consumer = rule->effect == CREATES_CONSUMER;
    uint64_t id = varint_field_of(body, rule->endpoint);
    struct front_endpoint *endpoint = endpoint_find(client, is_consumer, id);
    if (endpoint && endpoint->has_request && !endpoint->is_unsubscribing &&
        endpoint->shard == shard)
        return;
    if (endpoint) {
        endpoint_clear_pending_request(client, endpoint);
    } else {
        endpoint = RT_NEW(struct front_endpoint);
        endpoint->id = id;
        endpoint->is_consumer = is_consumer;
        if (is_consumer)
            HASH_ADD(hh, client->consumers, id, sizeof(endpoint->id), endpoint);
        else
            HASH_ADD(hh, client->producers, id, sizeof(endpoint->id), endpoint);
    }
    endpoint->shard = shard;
    endpoint_set_pending_request(client, endpoint, varint_field_of(body, rule->request), false);
}

void front_route_forget_all(struct front_client *client) {
    struct front_endpoint *endpoint, *next;
    HASH_ITER (hh, client->producers, endpoint, next) endpoint_end(client, endpoint);
    HASH_ITER (hh, client->consumers, endpoint, next) endpoint_end(client, endpoint);
}

// COMMANDS OF THE CLIENT

static unsigned route_to_producer_or_consumer(struct front_client *client, const struct rule *rule,
                                              struct rt_bytes body) {
    uint64_t id = varint_field_of(body, rule->field);
    struct front_endpoint *endpoint = endpoint_find(client, rule->target == TO_CONSUMER, id);
    if (!endpoint) return client->main;
    unsigned shard = endpoint->shard;
    if (rule->effect == CLOSES) endpoint_end(client, endpoint);
    if (rule->effect == UNSUBSCRIBES && !endpoint->has_request)
        endpoint_set_pending_request(client, endpoint, varint_field_of(body, rule->request), true);
    return shard;
}

unsigned front_route(struct front_client *client, enum proto_pulsar_type type,
                     struct rt_bytes body) {
    const struct rule *rule = &rules[type];
    unsigned shard = client->main, shard_count = client->worker->front->shard_count;
    if (shard_count == 1) return shard;
    switch (rule->target) {
    case TO_MAIN: break;
    case TO_PRODUCER:
    case TO_CONSUMER: return route_to_producer_or_consumer(client, rule, body);
    case TO_TOPIC: shard = shard_of_topic(client, text_field_of(body, rule->field)); break;
    case TO_SUBSCRIPTION:
        return shard_of_topic(client, text_field_of(text_field_of(body, rule->field), TOPIC_FIELD));
    case TO_COORDINATOR:
        return broker_coordinator_shard(varint_field_of(body, rule->field), shard_count);
    case TO_SPACE:
        shard = broker_namespace_shard(text_field_of(body, rule->field), shard_count);
        break;
    }
    if (rule->effect) endpoint_create(client, rule, body, shard);
    return shard;
}

// ANSWERS OF THE SHARDS

enum { REQUEST_FIELD = 1, ENDPOINT_FIELD = 1, READY_FIELD = 6 };

// Whether the answer says that the producer waits for exclusive access. Then another answer to the
// same request follows.
static bool is_producer_waiting(enum proto_pulsar_type type, struct rt_bytes body) {
    struct rt_reader r = rt_reader_over(body);
    struct proto_pb_item item;
    bool is_ready = true;
    while (type == PROTO_PULSAR_PRODUCER_SUCCESS && proto_pb_next(&r, &item)) {
        if (item.number == READY_FIELD && item.wire == PROTO_PB_VARINT) is_ready = item.value != 0;
    }
    return !is_ready;
}

// The broker has closed a producer or consumer. The shard forgets a closed consumer, but remembers
// a producer until the client creates it again.
static void on_close_command(struct front_client *client, bool is_consumer, struct rt_bytes body) {
    struct front_endpoint *endpoint =
        endpoint_find(client, is_consumer, varint_field_of(body, ENDPOINT_FIELD));
    if (endpoint && is_consumer) endpoint_end(client, endpoint);
    if (endpoint && !is_consumer) endpoint_clear_pending_request(client, endpoint);
}

static void on_shard_answer(struct front_client *client, enum proto_pulsar_type type,
                            struct rt_bytes body) {
    struct front_endpoint *endpoint = NULL;
    uint64_t request = varint_field_of(body, REQUEST_FIELD);
    HASH_FIND(asked, client->requests, &request, sizeof(request), endpoint);
    if (!endpoint || is_producer_waiting(type, body)) return;
    bool has_failed = type == PROTO_PULSAR_ERROR;
    if (has_failed != endpoint->is_unsubscribing)
        endpoint_end(client, endpoint);
    else
        endpoint_clear_pending_request(client, endpoint);
}

void front_route_track_shard_answer(struct front_client *client, enum proto_pulsar_type type,
                                    struct rt_bytes body) {
    switch ((int)type) {
    case PROTO_PULSAR_CLOSE_CONSUMER: return on_close_command(client, true, body);
    case PROTO_PULSAR_CLOSE_PRODUCER: return on_close_command(client, false, body);
    case PROTO_PULSAR_SUCCESS:
    case PROTO_PULSAR_PRODUCER_SUCCESS:
    case PROTO_PULSAR_ERROR: return on_shard_answer(client, type, body);
    default: return;
    }
}
