// Messages whose publish has no result yet, their intents, and the callers that wait for them.
#include <assert.h>

#include "broker/listeners/mqtt/publishing/state.h"
#include "broker/service/rpc/remote_wire.h"
#include "runtime/digest/siphash.h"

enum { OVERFULL_FACTOR = 8, STALLED_FACTOR = 4 };

// The open intents of one client, oldest first.
struct mqtt_sender {
    UT_hash_handle hh;
    struct rt_list intents;
    uint8_t client[];
};

// INTENTS

static struct mqtt_sender *sender_find_or_add(struct mqtt_publisher *publisher,
                                              struct rt_bytes client, bool creates) {
    unsigned hash = (unsigned)rt_siphash(publisher->publishing->secret, 0, client);
    const void *key = client.size ? (const void *)client.data : "";
    struct mqtt_sender *sender = NULL;
    HASH_FIND_BYHASHVALUE(hh, publisher->senders, key, client.size, hash, sender);
    if (sender || !creates) return sender;
    sender = rt_alloc_zero(1, sizeof(*sender) + client.size);
    memcpy(sender->client, key, client.size);
    rt_list_init(&sender->intents);
    HASH_ADD_KEYPTR_BYHASHVALUE(hh, publisher->senders, sender->client, client.size, hash, sender);
    return sender;
}

void mqtt_intent_attach(struct mqtt_outgoing *outgoing, uint64_t number) {
    struct mqtt_publishing *publishing = outgoing->publisher->publishing;
    struct mqtt_intent *intent = outgoing->intent = RT_NEW(struct mqtt_intent);
    intent->number = number;
    intent->outgoing = outgoing;
    intent->sender =
        sender_find_or_add(outgoing->publisher, mqtt_outgoing_message(outgoing).client, true);
    rt_list_init(&intent->waiters);
    rt_list_push_back(&intent->sender->intents, &intent->link);
    HASH_ADD(hh, publishing->intents, number, sizeof(number), intent);
    if (number > publishing->last_intent) publishing->last_intent = number;
}

struct mqtt_intent *mqtt_intent_find(const struct mqtt_publishing *publishing, uint64_t number) {
    struct mqtt_intent *intent = NULL;
    HASH_FIND(hh, publishing->intents, &number, sizeof(number), intent);
    return intent;
}

static void intent_free(struct mqtt_intent *intent) {
    struct mqtt_publisher *publisher = intent->outgoing->publisher;
    assert(rt_list_is_empty(&intent->waiters));
    rt_list_remove(&intent->link);
    if (rt_list_is_empty(&intent->sender->intents)) {
        HASH_DEL(publisher->senders, intent->sender);
        rt_free(intent->sender);
    }
    HASH_DEL(publisher->publishing->intents, intent);
    rt_buf_fini(&intent->topic);
    rt_free(intent);
}

void mqtt_binding_write(struct rt_writer *w, const struct mqtt_outgoing *outgoing,
                        struct rt_bytes topic, int32_t partition) {
    rt_write_varint(w, outgoing->intent->number);
    rt_write_varint(w, outgoing->sequence);
    broker_sized_write(w, topic);
    rt_write_signed_varint(w, partition);
}

// Ends an intent. A refusal's code goes to the waiters of this and the client's later intents. This
// intent's waiters move to the client's previous intent, or to `due` if there is none. Applying the
// record frees the intent and its message.
static void intent_end(struct mqtt_intent *intent, uint8_t code, struct rt_list *due) {
    struct mqtt_shard *shard = intent->outgoing->publisher->shard;
    const struct rt_list *all = &intent->sender->intents;
    for (struct rt_list *at = &intent->link; code && at != all; at = at->next) {
        rt_list_each (node, &rt_container_of(at, struct mqtt_intent, link)->waiters)
            rt_container_of(node, struct mqtt_publish, link)->code = code;
    }
    if (intent->link.prev != all)
        due = &rt_container_of(intent->link.prev, struct mqtt_intent, link)->waiters;
    rt_list_splice(due, &intent->waiters);
    rt_write_varint(mqtt_record_begin(shard, MQTT_PART_PUBLISHING, MQTT_PUBLISHING_END),
                    intent->number);
    mqtt_record_end(shard);
}

bool mqtt_publish_await_intents(struct mqtt_publisher *publisher, struct rt_bytes client,
                                struct mqtt_publish *publish, mqtt_published_fn *done) {
    struct mqtt_sender *sender =
        publisher->senders ? sender_find_or_add(publisher, client, false) : NULL;
    if (!sender) return false;
    *publish = (struct mqtt_publish){.done = done};
    rt_list_push_back(&rt_container_of(sender->intents.prev, struct mqtt_intent, link)->waiters,
                      &publish->link);
    return true;
}

void mqtt_publish_abandon(struct mqtt_publish *publish) {
    if (publish->outgoing) publish->outgoing->publish = NULL;
    if (publish->link.next) rt_list_remove(&publish->link);
    *publish = (struct mqtt_publish){0};
}

// MESSAGES

struct mqtt_outgoing *mqtt_outgoing_new(struct mqtt_publisher *publisher, size_t size) {
    struct mqtt_outgoing *outgoing = rt_alloc(sizeof(*outgoing) + size);
    *outgoing = (struct mqtt_outgoing){.publisher = publisher, .size = size};
    rt_list_init(&outgoing->link);
    mqtt_usage_add(&publisher->messages, sizeof(*outgoing) + size);
    outgoing->taken_ns = rt_loop_now(publisher->shard->loop);
    return outgoing;
}

struct mqtt_message mqtt_outgoing_message(const struct mqtt_outgoing *outgoing) {
    return mqtt_message_decode_valid(RT_BYTES(outgoing->message, outgoing->size));
}

void mqtt_outgoing_use_topic(struct mqtt_outgoing *outgoing, struct rt_bytes topic) {
    outgoing->topic = mqtt_feed_topic_use(outgoing->publisher->feed, topic);
    outgoing->publisher->routed_count += outgoing->topic != NULL;
}

// Does not touch the feed, which may have closed.
void mqtt_outgoing_free(struct mqtt_outgoing *outgoing) {
    mqtt_usage_remove(&outgoing->publisher->messages, sizeof(*outgoing) + outgoing->size);
    mqtt_forwarding_abandon(outgoing);
    if (outgoing->intent) intent_free(outgoing->intent);
    rt_list_remove(&outgoing->link);
    rt_free(outgoing);
}

void mqtt_outgoings_free(struct rt_list *list) {
    for (struct rt_list *node; (node = rt_list_pop_front(list));)
        mqtt_outgoing_free(rt_container_of(node, struct mqtt_outgoing, link));
}

// Returns the bytes that count for backpressure. Messages that wait for a full AMQP queue are
// excluded up to a limit, so that other devices can go on. New messages for that queue are refused
// long before that limit.
static size_t backpressure_bytes(const struct mqtt_publisher *publisher) {
    const size_t most = STALLED_FACTOR * publisher->bytes_max;
    return publisher->messages.bytes -
           (publisher->stalled_bytes < most ? publisher->stalled_bytes : most);
}

static void data_topic_release(struct mqtt_outgoing *outgoing) {
    struct mqtt_publisher *publisher = outgoing->publisher;
    if (outgoing->topic) mqtt_feed_topic_unuse(outgoing->topic);
    publisher->routed_count -= outgoing->topic != NULL;
    outgoing->topic = NULL;
    if (publisher->awaits_results) rt_flush_later(publisher->shard->loop, &publisher->step);
}

static void outgoing_await_amqp_queues(struct mqtt_outgoing *outgoing) {
    data_topic_release(outgoing);
    outgoing->awaits_queues = true;
    rt_list_remove(&outgoing->link);
    rt_list_push_back(&outgoing->publisher->forwarded, &outgoing->link);
}

void mqtt_outgoing_finish(struct mqtt_outgoing *outgoing, uint8_t code) {
    struct mqtt_publisher *publisher = outgoing->publisher;
    if (!code && outgoing->forwarding.state) return outgoing_await_amqp_queues(outgoing);
    if (code && outgoing->intent && publisher->refused)
        publisher->refused(publisher->refused_context, mqtt_outgoing_message(outgoing).client,
                           outgoing->intent->packet_id);
    struct mqtt_publish *publish = outgoing->publish;
    struct rt_list due;
    rt_list_init(&due);
    if (code) mqtt_count(publisher->shard->shards->server, MQTT_STATISTIC_UNSTORED, 1);
    data_topic_release(outgoing);
    if (outgoing->intent)
        intent_end(outgoing->intent, code, &due);
    else
        mqtt_outgoing_free(outgoing);
    bool has_room = backpressure_bytes(publisher) < publisher->bytes_max / 4 * 3;
    if (publisher->was_full && has_room) rt_flush_later(publisher->shard->loop, &publisher->step);
    if (publish) {
        publish->outgoing = NULL;
        publish->done(publish, code);
    }
    for (struct rt_list *node; (node = rt_list_pop_front(&due));) {
        publish = rt_container_of(node, struct mqtt_publish, link);
        publish->done(publish, publish->code);
    }
}

static void on_forwarded_to_amqp_queues(struct broker_exchange_call *call) {
    struct mqtt_outgoing *outgoing = rt_container_of(call, struct mqtt_outgoing, forwarding);
    if (outgoing->awaits_queues) mqtt_outgoing_finish(outgoing, 0);
}

void mqtt_outgoing_forward(struct mqtt_outgoing *outgoing, bool is_copy) {
    mqtt_forwarding_start(outgoing, is_copy, on_forwarded_to_amqp_queues);
}

// Messages that the callbacks add to the list stay there.
void mqtt_outgoings_finish(struct rt_list *list, uint8_t code) {
    struct rt_list ending;
    rt_list_init(&ending);
    rt_list_splice(&ending, list);
    for (struct rt_list *node; (node = rt_list_pop_front(&ending));)
        mqtt_outgoing_finish(rt_container_of(node, struct mqtt_outgoing, link), code);
}

bool mqtt_publisher_is_full(struct mqtt_publisher *publisher) {
    bool is_full = backpressure_bytes(publisher) > publisher->bytes_max ||
                   mqtt_feed_is_behind(publisher->feed);
    publisher->was_full |= is_full;
    return is_full;
}

bool mqtt_publisher_is_overfull(const struct mqtt_publisher *publisher) {
    return publisher->messages.bytes > OVERFULL_FACTOR * publisher->bytes_max;
}
