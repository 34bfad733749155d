#include "tests/unit/mqtt_front/echo_session.h"

#include <assert.h>

#include "proto/mqtt/names.h"
#include "runtime/arena.h"

struct echo_session echo_session;

struct mqtt_front_end {
    struct rt_loop *loop;
    const struct mqtt_channel_events *events;
};

struct pending {
    struct rt_list link;
    struct mqtt_answer answer;
    struct mqtt_message message;
};

// The simulator frees it with its node.
struct mqtt_channel {
    struct mqtt_front_end *end;
    void *owner;  // NULL: closed
    struct mqtt_device_facts device;
    struct rt_arena arena;
    struct rt_timer timer;
    struct rt_list pending;
    unsigned count;
};

struct mqtt_front_end *mqtt_front_end_open(const struct mqtt_caller *caller,
                                           const struct mqtt_channel_events *events) {
    struct mqtt_front_end *end = RT_NEW(struct mqtt_front_end);
    *end = (struct mqtt_front_end){caller->loop, events};
    return end;
}

void mqtt_front_end_drain(struct mqtt_front_end *end, struct rt_task *drained) {
    rt_defer(end->loop, drained);
}

void mqtt_front_end_close(struct mqtt_front_end *end) {
    assert(echo_session.opened == echo_session.closed);
    rt_free(end);
}

static void requests_answer(struct rt_timer *timer) {
    struct mqtt_channel *channel = rt_container_of(timer, struct mqtt_channel, timer);
    const struct mqtt_channel_events *events = channel->end->events;
    bool was_full = mqtt_channel_is_full(channel);
    for (; channel->owner && channel->count; channel->count--) {
        const struct pending *first =
            rt_container_of(rt_list_pop_front(&channel->pending), struct pending, link);
        if (first->answer.packet_id) events->answered(channel->owner, &first->answer);
        if (channel->owner && first->message.topic.size)
            events->deliver(channel->owner, &(struct mqtt_delivery){.message = &first->message});
    }
    if (channel->owner && was_full) events->has_room(channel->owner);
}

static void connect_answer(struct rt_timer *timer) {
    struct mqtt_channel *channel = rt_container_of(timer, struct mqtt_channel, timer);
    rt_timer_init(timer, channel->end->loop, requests_answer, "echo");
    channel->end->events->connected(channel->owner, &(struct mqtt_connected){0});
}

struct mqtt_channel *mqtt_channel_open(struct mqtt_front_end *end,
                                       const struct mqtt_connect *connect,
                                       struct mqtt_channel_memory *memory, void *owner) {
    echo_session.memory = memory;
    struct mqtt_channel *channel = RT_NEW(struct mqtt_channel);
    assert(connect->device.client.size && connect->device.receive_max);
    assert(!connect->has_will || proto_mqtt_name_is_valid(connect->will.topic));
    channel->end = end;
    channel->owner = owner;
    channel->device.client = rt_arena_copy(&channel->arena, connect->device.client);
    rt_list_init(&channel->pending);
    rt_timer_init(&channel->timer, end->loop, connect_answer, "echo");
    rt_timer_after(&channel->timer, echo_session.delay_ns);
    echo_session.opened++;
    return channel;
}

const struct mqtt_device_facts *mqtt_channel_device(const struct mqtt_channel *channel) {
    assert(channel->owner);
    return &channel->device;
}

void mqtt_channel_request(struct mqtt_channel *channel, const struct mqtt_request *request) {
    struct rt_arena *arena = &channel->arena;
    const struct mqtt_message *message = &request->message;
    assert(channel->owner);
    if (request->type > MQTT_REQUEST_UNSUBSCRIBE) return;
    struct pending *pending = rt_arena_zero(arena, 1, sizeof(*pending));
    size_t count = request->filter_count ? request->filter_count : 1;
    uint8_t *codes = rt_arena_zero(arena, count, 1);
    codes[0] = request->code;
    pending->answer = (struct mqtt_answer){.type = request->type,
                                           .packet_id = request->packet_id,
                                           .qos = message->qos,
                                           .codes = RT_BYTES(codes, count)};
    if (request->type == MQTT_REQUEST_PUBLISH && !request->code) {
        assert(proto_mqtt_name_is_valid(message->topic));
        pending->message.topic = rt_arena_copy(arena, message->topic);
        pending->message.payload = rt_arena_copy(arena, message->payload);
        pending->message.properties = rt_arena_copy(arena, message->properties);
        echo_session.published++;
    }
    rt_list_push_back(&channel->pending, &pending->link);
    if (!channel->count++) rt_timer_after(&channel->timer, echo_session.delay_ns);
}

bool mqtt_channel_leave_checks_to_shard(struct mqtt_channel *channel) {
    (void)channel;
    return false;
}

bool mqtt_channel_is_full(const struct mqtt_channel *channel) {
    return channel->count >= echo_session.room;
}

void mqtt_channel_set_blocked(struct mqtt_channel *channel, bool is_blocked) {
    (void)is_blocked;
    assert(channel->owner);
}

void mqtt_channel_close(struct mqtt_channel *channel, const struct mqtt_disconnect *disconnect) {
    assert(channel->owner);
    channel->owner = NULL;
    rt_timer_cancel(&channel->timer);
    echo_session.disconnect = *disconnect;
    echo_session.closed++;
}
