// The feed as a part of its shard: replay, images, reminders, and the view for operators.
#include "broker/listeners/mqtt/core/endpoints.h"
#include "broker/listeners/mqtt/feed/state.h"
#include "broker/listeners/mqtt/rules/document.h"
#include "broker/service/rpc/remote_wire.h"

static struct mqtt_feeds *feeds_of(const struct mqtt_shard *shard) {
    return shard->parts[MQTT_PART_FEED];
}

// RECORDS

static rt_err topic_apply(struct mqtt_feeds *feeds, uint64_t number, struct rt_reader *r) {
    const struct rt_bytes space = broker_sized_read(r), name = broker_sized_read(r);
    if (!rt_reader_done(r) || !number || !broker_namespace_is_valid(space)) return RT_ECORRUPT;
    struct mqtt_feed_topic *topic =
        mqtt_feed_topic_ensure(mqtt_feed_ensure(feeds->shard, space), name);
    if (!topic || topic->number) return RT_ECORRUPT;
    topic->number = number;
    topic->was_resolved |= !feeds->shard->is_serving;
    if (number > feeds->last_number) feeds->last_number = number;
    HASH_ADD(numbered, feeds->by_number, number, sizeof(number), topic);
    return RT_OK;
}

static rt_err position_apply(struct mqtt_feed_topic *topic, struct rt_reader *r) {
    struct mqtt_position position, floor;
    int32_t partition = mqtt_partition_read(r);
    mqtt_position_read(r, &position);
    mqtt_position_read(r, &floor);
    if (!rt_reader_done(r)) return RT_ECORRUPT;
    struct mqtt_tap *tap = mqtt_tap_ensure(topic, partition);
    tap->position = position;
    tap->floor = floor;
    tap->has_position = true;
    return RT_OK;
}

static rt_err feeds_apply(void *state, uint8_t type, struct rt_bytes body) {
    struct mqtt_feeds *feeds = state;
    struct mqtt_feed_topic *topic = NULL;
    struct rt_reader r = rt_reader_over(body);
    uint64_t number = rt_read_varint(&r);
    HASH_FIND(numbered, feeds->by_number, &number, sizeof(number), topic);
    if (!topic)
        return type == MQTT_FEED_RECORD_TOPIC ? topic_apply(feeds, number, &r) : RT_ECORRUPT;
    if (type == MQTT_FEED_RECORD_POSITION) return position_apply(topic, &r);
    if (type != MQTT_FEED_RECORD_END || !rt_reader_done(&r)) return RT_ECORRUPT;
    mqtt_feed_topic_free(topic);
    return RT_OK;
}

static bool feeds_write_checkpoint_images(void *state, bool is_first_step) {
    const struct mqtt_feeds *feeds = state;
    (void)is_first_step;  // there is only one
    for (const struct mqtt_feed_topic *at = feeds->by_number; at; at = at->numbered.next)
        mqtt_topic_write_checkpoint_images(at);
    return true;
}

static void feeds_record_positions(void *state) {
    mqtt_feeds_record_positions(state);
}

// CALLS: reminders from the preceding shard, and catch-ups

static void feeds_serve(void *state, struct broker_remote_request *request) {
    static const struct broker_refusal invalid = {BROKER_REASON_NOT_ALLOWED,
                                                  "The reminder is not understood"};
    struct mqtt_feeds *feeds = state;
    struct rt_reader r = rt_reader_over(request->bytes);
    const struct rt_bytes space = broker_sized_read(&r), name = broker_sized_read(&r);
    int32_t partition = mqtt_partition_read(&r);
    bool is_leaving = rt_read_u8(&r);
    if (rt_reader_failed(&r) || !broker_namespace_is_valid(space))
        return broker_remote_answer(request, &invalid, RT_BYTES(NULL, 0));
    if (!name.size) return mqtt_catch_up_serve(feeds, space, &r, request);
    mqtt_feed_handle_reminder(mqtt_feed_ensure(feeds->shard, space), name, partition, is_leaving);
    broker_remote_answer(request, NULL, RT_BYTES(NULL, 0));
}

// THE SHARD

void mqtt_feeds_open_loop(struct mqtt_server *server) {
    if (server->service) server->service->partitioned_name = MQTT_DEFAULT_TOPIC;
}

void mqtt_feed_set_receiver(struct mqtt_shard *shard, enum mqtt_feed_receiver receiver,
                            mqtt_offer_fn *offer) {
    feeds_of(shard)->receivers[receiver] = offer;
}

void mqtt_feed_pause(struct mqtt_shard *shard) {
    feeds_of(shard)->is_paused = true;
}

void mqtt_feed_resume(struct mqtt_shard *shard) {
    feeds_of(shard)->is_paused = false;
    mqtt_feeds_wake_stalled(feeds_of(shard));
}

void mqtt_feed_set_blocked(struct mqtt_feed *feed, bool is_blocked) {
    feed->is_blocked = is_blocked;
    if (!is_blocked) mqtt_feeds_wake_stalled(feed->feeds);
}

void mqtt_feed_set_pausable(struct mqtt_feed *feed, bool is_pausable) {
    feed->is_pausable = is_pausable;
}

static void on_feeds_stored(void *state) {
    mqtt_feeds_wake_stalled(state);
}

static void *feeds_open(struct mqtt_shard *shard) {
    struct mqtt_feeds *feeds = RT_NEW(struct mqtt_feeds);
    feeds->shard = shard;
    rt_list_init(&feeds->moved);
    rt_list_init(&feeds->stalled);
    rt_list_init(&feeds->catch_ups);
    return feeds;
}

// The namespaces of the broker's ports are followed before a device connects, so that no retained
// message of another protocol's producer is missed.
static void feeds_start(void *state) {
    struct mqtt_feeds *feeds = state;
    const struct mqtt_endpoints *endpoints = feeds->shard->shards->server->endpoints;
    for (size_t i = 0; i < endpoints->count; i++)
        mqtt_feed_ensure(feeds->shard, rt_bytes_of(endpoints->items[i].space));
    for (struct mqtt_feed *feed = feeds->by_space; feed; feed = feed->hh.next)
        mqtt_feed_start(feed);
}

static void feeds_close(void *state) {
    struct mqtt_feeds *feeds = state;
    mqtt_catch_up_answers_fini(feeds);
    while (feeds->by_space) mqtt_feed_free(feeds->by_space);
    rt_free(feeds);
}

const struct mqtt_part_kind mqtt_part_feed = {.open = feeds_open,
                                              .apply = feeds_apply,
                                              .start = feeds_start,
                                              .write_images = feeds_write_checkpoint_images,
                                              .seal = feeds_record_positions,
                                              .stored = on_feeds_stored,
                                              .serve = feeds_serve,
                                              .close = feeds_close};

// FOR OPERATORS

static struct mqtt_feed_state tap_state(const struct mqtt_tap *tap) {
    uint64_t now_ns = rt_loop_now(tap->feed->shard->loop);
    return (struct mqtt_feed_state){
        .topic = rt_buf_bytes(&tap->name),
        .position = tap->position,
        .behind_ms = tap->behind_since_ns ? (now_ns - tap->behind_since_ns) / RT_NS_PER_MS : 0,
        .failure = tap->failure.size ? (const char *)tap->failure.data : NULL,
        .is_retired = !tap->topic->is_read};
}

static void feed_inspect(const struct mqtt_feed *feed,
                         void (*visit)(void *context, const struct mqtt_feed_state *state),
                         void *context) {
    for (const struct mqtt_feed_topic *topic = feed->topics; topic; topic = topic->hh.next) {
        const struct mqtt_feed_state whole = {.topic = topic->partitions.name.full,
                                              .position = {-1, -1, 0},
                                              .failure = topic->partitions.failure.text};
        if (topic->is_read && *whole.failure) visit(context, &whole);
        for (const struct mqtt_tap *tap = topic->taps; tap; tap = tap->hh.next) {
            const struct mqtt_feed_state state = tap_state(tap);
            if (!tap->is_dormant) visit(context, &state);
        }
    }
}

void mqtt_feed_inspect(struct mqtt_shard *shard, struct rt_bytes space,
                       void (*visit)(void *context, const struct mqtt_feed_state *state),
                       void *context) {
    for (const struct mqtt_feed *feed = feeds_of(shard)->by_space; feed; feed = feed->hh.next) {
        if (!space.size || rt_bytes_equal(space, feed->space)) feed_inspect(feed, visit, context);
    }
}
