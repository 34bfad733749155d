// Takes a shard's messages, and finds their data topics and partitions.
#include <assert.h>

#include "broker/listeners/mqtt/publishing/state.h"
#include "broker/service/rpc/remote_wire.h"
#include "runtime/digest/siphash.h"

enum {
    // Limits a publisher's data topics (outlets), existing or being looked up. Devices choose the
    // topic if a rule puts an MQTT level into its name.
    OUTLETS_MAX = 10000,
    FULL_BYTES = 4 << 20,
    SWEEP_MS = 30000  // an outlet without a message between two sweeps closes its writers
};

// OUTLETS

static void outlet_free(struct mqtt_outlet *outlet) {
    while (outlet->lines) mqtt_line_free(outlet->lines);
    mqtt_outgoings_free(&outlet->waiting);
    HASH_DEL(outlet->publisher->outlets, outlet);
    rt_flush_forget(outlet->publisher->shard->loop, &outlet->step);
    mqtt_mapping_fini(&outlet->mapping);
    mqtt_partitions_fini(&outlet->partitions);
    mqtt_usage_remove(&outlet->publisher->writers, MQTT_OUTLET_BYTES);
    rt_free(outlet);
}

static bool lines_are_idle(const struct mqtt_outlet *outlet) {
    const struct mqtt_line *line = outlet->lines;
    while (line && mqtt_line_is_idle(line)) line = line->hh.next;
    return !line;
}

static bool outlet_is_idle(const struct mqtt_outlet *outlet) {
    return lines_are_idle(outlet) && rt_list_is_empty(&outlet->waiting);
}

static void waiting_assign_to_partitions(struct mqtt_outlet *outlet) {
    uint32_t count = outlet->partitions.count;
    const struct mqtt_outgoing *first = mqtt_outgoing_first(&outlet->waiting);
    if (first && first->topic && !mqtt_mapping_is_in_use(&outlet->mapping, count))
        return mqtt_mapping_change(&outlet->mapping, lines_are_idle(outlet));
    for (struct rt_list *node; (node = rt_list_pop_front(&outlet->waiting));) {
        uint32_t hash = rt_container_of(node, struct mqtt_outgoing, link)->hash;
        struct mqtt_line *line = mqtt_line_ensure(outlet, count ? (int32_t)(hash % count) : -1);
        rt_list_push_back(&line->waiting, node);
        mqtt_line_step_later(line);
    }
}

static void outlet_advance(struct rt_flush *flush) {
    struct mqtt_outlet *outlet = rt_container_of(flush, struct mqtt_outlet, step);
    struct mqtt_partitions *partitions = &outlet->partitions;
    const struct mqtt_rules *rules = mqtt_feed_rules(outlet->publisher->feed);
    if (partitions->state == MQTT_TOPIC_FOUND) return waiting_assign_to_partitions(outlet);
    if (partitions->state == MQTT_TOPIC_UNKNOWN || !rules) return;
    const struct mqtt_data_topic *listed = mqtt_rules_find_topic(rules, partitions->name.full);
    if (!listed || !listed->may_create) {
        partitions->creates = false;
        mqtt_outgoings_finish(&outlet->waiting, PROTO_MQTT_TOPIC_NAME_INVALID);
    } else if (partitions->lacks_room) {
        mqtt_outgoings_finish(&outlet->waiting, PROTO_MQTT_QUOTA_EXCEEDED);
    } else if (!rt_list_is_empty(&outlet->waiting) && !partitions->creates) {
        partitions->creates = true;
        mqtt_partitions_refresh(partitions);
    }
    if (outlet_is_idle(outlet)) outlet_free(outlet);
}

static void on_partitions_changed(struct mqtt_partitions *partitions) {
    struct mqtt_outlet *outlet = rt_container_of(partitions, struct mqtt_outlet, partitions);
    rt_flush_later(outlet->publisher->shard->loop, &outlet->step);
}

struct mqtt_outlet *mqtt_outlet_ensure(struct mqtt_publisher *publisher, struct rt_bytes topic) {
    struct mqtt_outlet *outlet = publisher->outlets;
    if (outlet && rt_bytes_equal(outlet->partitions.name.full, topic)) return outlet;
    unsigned hash = (unsigned)rt_siphash(publisher->publishing->secret, 0, topic);
    HASH_FIND_BYHASHVALUE(hh, publisher->outlets, topic.data, topic.size, hash, outlet);
    if (outlet) return outlet;
    outlet = RT_NEW(struct mqtt_outlet);
    if (!mqtt_partitions_init(&outlet->partitions, publisher->shard->shards->service, topic,
                              on_partitions_changed)) {
        rt_free(outlet);
        return NULL;
    }
    outlet->publisher = publisher;
    mqtt_usage_add(&publisher->writers, MQTT_OUTLET_BYTES);
    mqtt_mapping_init(&outlet->mapping, publisher, topic);
    rt_list_init(&outlet->waiting);
    rt_flush_init(&outlet->step, outlet_advance, "mqtt.outlet");
    HASH_ADD_KEYPTR_BYHASHVALUE(hh, publisher->outlets, outlet->partitions.name.full.data,
                                topic.size, hash, outlet);
    mqtt_partitions_refresh(&outlet->partitions);
    if (!rt_timer_is_armed(&publisher->sweep))
        rt_timer_after(&publisher->sweep, SWEEP_MS * RT_NS_PER_MS);
    return outlet;
}

static void outlets_sweep(struct rt_timer *timer) {
    struct mqtt_publisher *publisher = rt_container_of(timer, struct mqtt_publisher, sweep);
    struct mqtt_outlet *outlet, *next;
    HASH_ITER (hh, publisher->outlets, outlet, next) {
        bool was_used = outlet->was_used;
        outlet->was_used = false;
        if (!was_used && outlet_is_idle(outlet)) outlet_free(outlet);
    }
    if (publisher->outlets) rt_timer_after(timer, SWEEP_MS * RT_NS_PER_MS);
}

// ROUTING

struct destination {
    struct mqtt_outlet *outlet;  // NULL: the rules are not known or not in use yet
    uint32_t hash;
    bool is_read;
};

// Returns the code of a refusal, or 0.
static uint8_t destination_find(struct mqtt_publisher *publisher, struct rt_bytes name,
                                struct destination *found) {
    struct mqtt_route *route = &publisher->publishing->route;
    unsigned former_count = HASH_COUNT(publisher->outlets);
    rt_err err = mqtt_rules_route(mqtt_feed_rules(publisher->feed), name, route);
    if (err == RT_EACCESS) return PROTO_MQTT_NOT_AUTHORIZED;
    found->outlet = err ? NULL : mqtt_outlet_ensure(publisher, route->topic);
    if (!found->outlet) return PROTO_MQTT_TOPIC_NAME_INVALID;
    if (!route->listed && HASH_COUNT(publisher->outlets) > former_count &&
        (former_count >= OUTLETS_MAX ||
         !mqtt_usage_admits(&publisher->writers, MQTT_LINE_BYTES, publisher->shard->count))) {
        outlet_free(found->outlet);
        return PROTO_MQTT_QUOTA_EXCEEDED;
    }
    found->hash = broker_key_hash_java(route->ordering_key);
    found->is_read = route->listed && route->listed->is_read;
    return 0;
}

static void message_enqueue(struct mqtt_outgoing *outgoing, const struct destination *destination) {
    struct mqtt_publisher *publisher = outgoing->publisher;
    struct mqtt_outlet *outlet = destination->outlet;
    if (!outlet) {
        if (rt_list_is_empty(&publisher->unrouted))
            rt_flush_later(publisher->shard->loop, &publisher->step);
        return rt_list_push_back(&publisher->unrouted, &outgoing->link);
    }
    outgoing->hash = destination->hash;
    if (destination->is_read) mqtt_outgoing_use_topic(outgoing, outlet->partitions.name.full);
    outlet->was_used = true;
    rt_list_push_back(&outlet->waiting, &outgoing->link);
    if (outlet->partitions.state == MQTT_TOPIC_FOUND) return waiting_assign_to_partitions(outlet);
    rt_flush_later(publisher->shard->loop, &outlet->step);
}

static bool rules_are_in_use(struct mqtt_publisher *publisher) {
    const struct mqtt_rules *rules = mqtt_feed_rules(publisher->feed);
    return rules && mqtt_mapping_is_in_use(&publisher->mapping, mqtt_rules_digest(rules));
}

static void unrouted_messages_route(struct mqtt_publisher *publisher) {
    if (rt_list_is_empty(&publisher->unrouted)) return;
    if (!rules_are_in_use(publisher))
        return mqtt_mapping_change(&publisher->mapping, !publisher->routed_count);
    for (struct rt_list *node; (node = rt_list_pop_front(&publisher->unrouted));) {
        struct mqtt_outgoing *next = rt_container_of(node, struct mqtt_outgoing, link);
        struct destination destination;
        uint8_t code = destination_find(publisher, mqtt_outgoing_message(next).topic, &destination);
        if (code)
            mqtt_outgoing_finish(next, code);
        else
            message_enqueue(next, &destination);
    }
}

// TAKING MESSAGES

static struct mqtt_outgoing *outgoing_copy_new(struct mqtt_publisher *publisher,
                                               const struct mqtt_message *message) {
    struct mqtt_outgoing *outgoing = mqtt_outgoing_new(publisher, mqtt_message_size(message));
    struct rt_writer w = rt_writer_over(outgoing->message, outgoing->size);
    mqtt_message_write(&w, message);
    return outgoing;
}

static struct mqtt_outgoing *intent_add(struct mqtt_publisher *publisher,
                                        const struct mqtt_message *message, uint16_t packet_id) {
    uint64_t number = publisher->publishing->last_intent + 1;
    struct rt_writer *w =
        mqtt_record_begin(publisher->shard, MQTT_PART_PUBLISHING, MQTT_PUBLISHING_INTENT);
    rt_write_varint(w, number);
    rt_write_be16(w, packet_id);
    broker_sized_write(w, rt_buf_bytes(&publisher->space));
    mqtt_message_write(w, message);
    mqtt_record_end(publisher->shard);
    return mqtt_intent_find(publisher->publishing, number)->outgoing;
}

// `packet_id` is NULL for a plain message, which has no intent.
static uint8_t message_publish(struct mqtt_publisher *publisher, const struct mqtt_message *message,
                               const uint16_t *packet_id, struct mqtt_publish *publish,
                               mqtt_published_fn *done) {
    struct destination destination = {0};
    bool routes = rt_list_is_empty(&publisher->unrouted) && rules_are_in_use(publisher);
    uint8_t code = routes ? destination_find(publisher, message->topic, &destination) : 0;
    const bool is_will = packet_id && !*packet_id;
    if (!code && !is_will && mqtt_forwarding_is_congested(publisher, message))
        code = PROTO_MQTT_QUOTA_EXCEEDED;
    if (code) {
        mqtt_count(publisher->shard->shards->server, MQTT_STATISTIC_UNSTORED, 1);
        return code;
    }
    struct mqtt_outgoing *outgoing = packet_id ? intent_add(publisher, message, *packet_id)
                                               : outgoing_copy_new(publisher, message);
    outgoing->publish = publish;
    if (publish) *publish = (struct mqtt_publish){.done = done, .outgoing = outgoing};
    message_enqueue(outgoing, &destination);
    return 0;
}

uint8_t mqtt_publish_start(struct mqtt_publisher *publisher, const struct mqtt_message *message,
                           struct mqtt_publish *publish, mqtt_published_fn *done) {
    return message_publish(publisher, message, NULL, publish, done);
}

uint8_t mqtt_publish_once(struct mqtt_publisher *publisher, const struct mqtt_message *message,
                          uint16_t packet_id, struct mqtt_publish *publish,
                          mqtt_published_fn *done) {
    return message_publish(publisher, message, &packet_id, publish, done);
}

// PUBLISHERS

// Called when the feed or a mapping has changed, or results have come that the publisher waits for.
static void publisher_advance(struct rt_flush *flush) {
    struct mqtt_publisher *publisher = rt_container_of(flush, struct mqtt_publisher, step);
    if (!mqtt_feed_rules(publisher->feed)) return;
    publisher->awaits_results = false;
    unrouted_messages_route(publisher);
    for (struct mqtt_outlet *outlet = publisher->outlets; outlet; outlet = outlet->hh.next) {
        if (outlet->partitions.state == MQTT_TOPIC_FOUND) waiting_assign_to_partitions(outlet);
        for (struct mqtt_line *line = outlet->lines; line; line = line->hh.next) {
            if (!mqtt_line_is_idle(line)) mqtt_line_step_later(line);
        }
    }
    if (!publisher->was_full || mqtt_publisher_is_full(publisher)) return;
    publisher->was_full = false;
    if (publisher->has_room) publisher->has_room(publisher->context);
}

void mqtt_publisher_set_capacity_callback(struct mqtt_publisher *publisher,
                                          void (*has_room)(void *context), void *context) {
    publisher->has_room = has_room;
    publisher->context = context;
}

void mqtt_publisher_set_refusal_callback(struct mqtt_publisher *publisher,
                                         mqtt_intent_refused_fn *refused, void *context) {
    publisher->refused = refused;
    publisher->refused_context = context;
}

struct mqtt_publisher *mqtt_publisher_ensure(struct mqtt_shard *shard, struct rt_bytes space) {
    struct mqtt_publishing *publishing = shard->parts[MQTT_PART_PUBLISHING];
    struct mqtt_publisher *publisher = NULL;
    HASH_FIND(hh, publishing->by_space, space.data, space.size, publisher);
    if (publisher) return publisher;
    publisher = RT_NEW(struct mqtt_publisher);
    publisher->publishing = publishing;
    publisher->shard = shard;
    publisher->feed = mqtt_feed_ensure(shard, space);
    publisher->bytes_max = mqtt_buffer_size(shard->loop, FULL_BYTES);
    mqtt_usage_open_flight_budget(&publisher->messages, shard->loop, space);
    mqtt_usage_open_state_budget(&publisher->writers, shard->loop, space);
    rt_buf_append(&publisher->space, space);
    rt_buf_print(&publisher->producer_name, MQTT_PRODUCER_PREFIX "%.*s/%s/%u%c", (int)space.size,
                 (const char *)space.data, broker_service_cluster(shard->shards->service),
                 shard->index, '\0');
    rt_list_init(&publisher->unrouted);
    rt_list_init(&publisher->forwarded);
    mqtt_mapping_init(&publisher->mapping, publisher, RT_BYTES_LITERAL(""));
    rt_flush_init(&publisher->step, publisher_advance, "mqtt.publisher");
    rt_timer_init(&publisher->sweep, shard->loop, outlets_sweep, "mqtt.outlets_sweep");
    mqtt_feed_observe(publisher->feed, MQTT_FEED_PUBLISHER, &publisher->step);
    HASH_ADD_KEYPTR(hh, publishing->by_space, publisher->space.data, space.size, publisher);
    return publisher;
}

void mqtt_publisher_free(struct mqtt_publisher *publisher) {
    while (publisher->outlets) outlet_free(publisher->outlets);
    mqtt_outgoings_free(&publisher->unrouted);
    mqtt_outgoings_free(&publisher->forwarded);
    mqtt_mapping_fini(&publisher->mapping);
    assert(!publisher->messages.bytes && !publisher->senders);
    mqtt_usage_close(&publisher->messages);
    mqtt_usage_close(&publisher->writers);
    rt_flush_forget(publisher->shard->loop, &publisher->step);
    rt_timer_cancel(&publisher->sweep);
    HASH_DEL(publisher->publishing->by_space, publisher);
    rt_buf_fini(&publisher->space);
    rt_buf_fini(&publisher->producer_name);
    rt_free(publisher);
}
