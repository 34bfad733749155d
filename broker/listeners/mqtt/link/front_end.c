// The life cycle of channels, and the events that reach them. A channel is freed only by a shard's
// event or a timer, so it stays valid during a callback that closes it.
#include <assert.h>

#include "broker/listeners/mqtt/core/placement.h"
#include "broker/listeners/mqtt/link/channel.h"
#include "broker/service/rpc/remote_wire.h"
#include "proto/mqtt/codes.h"
#include "runtime/machine.h"
#include "runtime/resident_size.h"

enum {
    CONNECT_TIMEOUT_MS = 10000,
    DRAIN_MS = 2000,
    TRUNK_BYTES_MAX = 8 << 20,
    LOG_BURST = 32,
    // This many shards are asked in turn for the number of shards, so that one broken shard stops
    // no gateway.
    SHARDS_ASKED = 4,
};

struct mqtt_kept_connect {
    struct rt_list link;
    struct mqtt_channel *channel;
    uint64_t asked_ns;
    bool was_sent;
    uint32_t repeated_at;  // the offset of `is_repeated`
    struct rt_buf bytes;
};

static uint64_t now_ns(const struct mqtt_front_end *end) {
    return rt_loop_now(end->uplinks.caller.loop);
}

static size_t channel_size(const struct mqtt_device_facts *device) {
    return sizeof(struct mqtt_channel) + device->space.size + device->client.size +
           device->role.size + device->role_list.size + device->address.size;
}

// THE END OF A CHANNEL

static void connect_forget(struct mqtt_channel *channel) {
    if (!channel->connect) return;
    rt_list_remove(&channel->connect->link);
    mqtt_usage_remove(&channel->memory->requests, channel->connect->bytes.capacity);
    rt_buf_fini(&channel->connect->bytes);
    rt_free(channel->connect);
    channel->connect = NULL;
}

static void channel_free(struct mqtt_channel *channel) {
    struct mqtt_front_end *end = channel->end;
    connect_forget(channel);
    mqtt_deliveries_clear(channel);
    mqtt_requests_clear(channel);
    mqtt_flights_clear(channel);
    HASH_DEL(channel->trunk->channels, channel);
    mqtt_usage_remove(&channel->memory->state, rt_resident_size(channel_size(&channel->device)));
    rt_free(channel);
    if (!--end->channel_count && end->drained) rt_timer_after(&end->drain_timer, 0);
}

static void owner_notify_of_end(struct mqtt_channel *channel, uint8_t code) {
    void *owner = channel->owner;
    channel->owner = NULL;
    if (!owner) return;
    if (!channel->connect) return channel->end->events->closed(owner, code);
    if (!code || !proto_mqtt_code_is_allowed(code, PROTO_MQTT_CONNACK))
        code = PROTO_MQTT_SERVER_UNAVAILABLE;
    channel->end->events->connected(owner, &(struct mqtt_connected){.code = code});
}

static void channel_end(struct mqtt_channel *channel, uint8_t code) {
    owner_notify_of_end(channel, code);
    channel_free(channel);
}

void mqtt_channel_close(struct mqtt_channel *channel, const struct mqtt_disconnect *disconnect) {
    channel->owner = NULL;
    mqtt_requests_add(channel, &(struct mqtt_request){.type = MQTT_REQUEST_DISCONNECT,
                                                      .disconnect = *disconnect});
}

static void connect_give_up(struct mqtt_channel *channel) {
    owner_notify_of_end(channel, PROTO_MQTT_SERVER_UNAVAILABLE);
    if (!channel->connect->was_sent) return channel_free(channel);
    connect_forget(channel);
    mqtt_requests_clear(channel);
    mqtt_channel_close(channel, &(struct mqtt_disconnect){.cancels_will = true,
                                                          .code = PROTO_MQTT_SERVER_UNAVAILABLE});
}

static void connect_timer_fire(struct rt_timer *timer) {
    struct mqtt_front_end *end = rt_container_of(timer, struct mqtt_front_end, connect_timer);
    rt_list_each_safe (node, &end->connects) {
        struct mqtt_kept_connect *kept = rt_container_of(node, struct mqtt_kept_connect, link);
        uint64_t deadline_ns = kept->asked_ns + CONNECT_TIMEOUT_MS * RT_NS_PER_MS;
        if (deadline_ns > now_ns(end)) return rt_timer_at(timer, deadline_ns);
        connect_give_up(kept->channel);
    }
}

// EVENTS OF THE SHARD. Each handler returns false if the event is invalid.

struct batch {
    struct rt_bytes bytes;
    struct rt_reader r;
    struct rt_buf identifiers;
    struct mqtt_message message;  // the last one that was decoded
    uint64_t message_offset;      // 0: there is none
};

static bool on_connected_event(struct mqtt_channel *channel, struct rt_reader *r) {
    struct mqtt_connected connected;
    mqtt_link_connected_read(r, &connected);
    if (rt_reader_failed(r) || channel->is_attached) return false;
    if (proto_mqtt_code_is_failure(connected.code)) {
        channel_end(channel, connected.code);
        return true;
    }
    connect_forget(channel);
    if (channel->owner) channel->end->events->connected(channel->owner, &connected);
    mqtt_requests_send(channel);
    return true;
}

static bool on_confirm_event(struct mqtt_channel *channel, struct rt_reader *r) {
    uint64_t number = rt_read_varint(r);
    struct rt_bytes codes = broker_sized_read(r);
    if (rt_reader_failed(r) || !mqtt_requests_confirm(channel, number, codes)) return false;
    mqtt_deliveries_resume(channel);
    return true;
}

static bool on_message_event(struct batch *batch) {
    batch->message_offset = batch->bytes.size - rt_reader_left(&batch->r);
    mqtt_message_read(&batch->r, &batch->message);
    return !rt_reader_failed(&batch->r);
}

static bool on_delivery_event(struct mqtt_channel *channel, struct batch *batch) {
    struct mqtt_delivery delivery;
    uint64_t offset = rt_read_varint(&batch->r);
    mqtt_link_delivery_read(&batch->r, &batch->identifiers, &delivery);
    if (rt_reader_failed(&batch->r) || !offset) return false;
    if (offset != batch->message_offset) {
        struct rt_reader r = rt_reader_over(rt_bytes_skip(batch->bytes, offset));
        mqtt_message_read(&r, &batch->message);
        if (rt_reader_failed(&r)) return false;
        batch->message_offset = offset;
    }
    delivery.message = &batch->message;
    mqtt_deliveries_offer(channel, &delivery);
    return true;
}

static bool on_pubrel_event(struct mqtt_channel *channel, struct rt_reader *r) {
    uint16_t packet_id = rt_read_be16(r);
    uint64_t tag = rt_read_varint(r);
    uint8_t code = rt_read_u8(r);
    if (rt_reader_failed(r) || !packet_id) return false;
    if (channel->owner && mqtt_flights_release(channel, packet_id, tag))
        channel->end->events->release(channel->owner, packet_id, code);
    return true;
}

static bool on_log_stamp_event(struct mqtt_channel *channel, struct rt_reader *r) {
    const struct mqtt_stamp stamp = mqtt_link_stamp_read(r);
    if (rt_reader_failed(r)) return false;
    channel->stamp = stamp;
    return true;
}

static bool on_close_event(struct mqtt_channel *channel, struct rt_reader *r) {
    uint8_t code = rt_read_u8(r);
    if (rt_reader_failed(r)) return false;
    channel_end(channel, code);
    return true;
}

static bool event_handle(struct mqtt_trunk *trunk, struct batch *batch) {
    struct mqtt_channel *channel = NULL;
    struct rt_reader *r = &batch->r;
    uint8_t type = rt_read_u8(r);
    uint64_t number = rt_read_varint(r);
    if (type == MQTT_EVENT_MESSAGE) return on_message_event(batch);
    HASH_FIND(hh, trunk->channels, &number, sizeof(number), channel);
    if (!channel) return false;
    switch (type) {
    case MQTT_EVENT_CONNECTED: return on_connected_event(channel, r);
    case MQTT_EVENT_CONFIRM: return channel->is_attached && on_confirm_event(channel, r);
    case MQTT_EVENT_DELIVERY: return channel->is_attached && on_delivery_event(channel, batch);
    case MQTT_EVENT_RELEASE: return channel->is_attached && on_pubrel_event(channel, r);
    case MQTT_EVENT_CLOSE: return on_close_event(channel, r);
    case MQTT_EVENT_STAMP: return on_log_stamp_event(channel, r);
    default: return false;
    }
}

static bool on_event_batch(void *uplink, struct rt_bytes bytes) {
    struct mqtt_trunk *trunk = rt_container_of(uplink, struct mqtt_trunk, uplink);
    struct batch batch = {.bytes = bytes, .r = rt_reader_over(bytes)};
    bool is_valid = true;
    while (is_valid && rt_reader_left(&batch.r)) is_valid = event_handle(trunk, &batch);
    rt_buf_fini(&batch.identifiers);
    return is_valid;
}

// LINKS

static void connect_send(struct mqtt_channel *channel) {
    struct mqtt_kept_connect *kept = channel->connect;
    struct rt_writer age = rt_writer_over(kept->bytes.data, sizeof(uint32_t));
    rt_write_be32(&age, (uint32_t)((now_ns(channel->end) - kept->asked_ns) / RT_NS_PER_MS));
    kept->bytes.data[kept->repeated_at] = kept->was_sent;
    mqtt_uplink_send(&channel->trunk->uplink, MQTT_EVENT_CONNECT, channel->number,
                     rt_buf_bytes(&kept->bytes));
    kept->was_sent = true;
}

static void session_claim_send(struct mqtt_channel *channel) {
    struct rt_buf body = {0};
    struct rt_writer w = rt_writer_into(&body);
    channel->was_claimed = true;
    channel->used_credit = channel->is_blocked || !channel->owner ? MQTT_LINK_CREDIT : 0;
    mqtt_link_device_write(&w, &channel->device);
    rt_write_be32(&w, (uint32_t)channel->used_credit);
    mqtt_link_stamp_write(&w, channel->stamp);
    mqtt_link_login_write(&w, &channel->device);
    mqtt_uplink_send(&channel->trunk->uplink, MQTT_EVENT_CLAIM, channel->number,
                     rt_buf_bytes(&body));
    rt_buf_fini(&body);
    mqtt_requests_send(channel);
}

static void trunk_uplink_start(struct mqtt_trunk *trunk) {
    struct mqtt_uplink *uplink = &trunk->uplink;
    mqtt_uplink_start(uplink,
                      trunk->end->shard_count ? trunk->shard : uplink->failures % SHARDS_ASKED);
}

static void channel_assign_shard(struct mqtt_channel *channel) {
    struct mqtt_front_end *end = channel->end;
    uint32_t placement = mqtt_placement(channel->device.space, channel->device.client);
    uint32_t shard = end->shard_count ? placement % end->shard_count : 0;
    struct mqtt_trunk *trunk = end->trunks[shard];
    if (!trunk) {
        trunk = end->trunks[shard] = RT_NEW(struct mqtt_trunk);
        trunk->end = end;
        trunk->shard = shard;
        mqtt_uplink_init(&trunk->uplink, &end->uplinks);
    }
    channel->trunk = trunk;
    trunk->kept_bytes += channel->kept_bytes;
    HASH_ADD(hh, trunk->channels, number, sizeof(channel->number), channel);
    trunk_uplink_start(trunk);
}

static void channels_detach(struct mqtt_trunk *trunk) {
    for (struct mqtt_channel *channel = trunk->channels; channel; channel = channel->hh.next) {
        channel->is_attached = false;
        mqtt_deliveries_clear(channel);
    }
}

static void channels_reassign_shards(struct mqtt_trunk *trunk) {
    struct mqtt_channel *channel = trunk->channels;
    mqtt_uplink_stop(&trunk->uplink);
    channels_detach(trunk);
    HASH_CLEAR(hh, trunk->channels);
    trunk->kept_bytes = 0;
    for (struct mqtt_channel *next; channel; channel = next) {
        next = channel->hh.next;
        channel_assign_shard(channel);
    }
}

// Called when the number of shards becomes known, or changes because their topic was deleted and
// recreated.
static void shard_count_set(struct mqtt_front_end *end, uint32_t shard_count) {
    end->shard_count = shard_count;
    for (size_t i = 0; i < MQTT_LINK_SHARDS_MAX; i++) {
        if (end->trunks[i]) channels_reassign_shards(end->trunks[i]);
    }
}

static void on_uplink_opened(struct mqtt_uplink *uplink, uint32_t shard_count) {
    struct mqtt_trunk *trunk = rt_container_of(uplink, struct mqtt_trunk, uplink);
    if (shard_count != trunk->end->shard_count) return shard_count_set(trunk->end, shard_count);
    // Skips channels that a callback opens during this loop: they send their own CONNECT.
    const uint64_t last = trunk->end->last_number;
    for (struct mqtt_channel *at = trunk->channels, *next; at && at->number <= last; at = next) {
        next = at->hh.next;
        if (at->needs_checks && !uplink->checks_permissions)
            channel_end(at, at->connect ? PROTO_MQTT_NOT_AUTHORIZED : PROTO_MQTT_SERVER_BUSY);
        else if (at->connect)
            connect_send(at);
        else
            session_claim_send(at);
    }
}

static void on_uplink_failed(struct mqtt_uplink *uplink) {
    struct mqtt_trunk *trunk = rt_container_of(uplink, struct mqtt_trunk, uplink);
    channels_detach(trunk);
    if (trunk->channels) trunk_uplink_start(trunk);
}

// CHANNELS

static struct rt_bytes text_copy(struct rt_writer *w, struct rt_bytes text) {
    const struct rt_bytes copy = RT_BYTES(w->at, text.size);
    rt_write_bytes(w, text);
    return copy;
}

static struct mqtt_channel *channel_new(const struct mqtt_device_facts *device) {
    size_t size = channel_size(device);
    struct mqtt_channel *channel = rt_alloc_zero(1, size);
    struct rt_writer w = rt_writer_over(channel->texts, size - sizeof(*channel));
    channel->device = *device;
    channel->device.space = text_copy(&w, device->space);
    channel->device.client = text_copy(&w, device->client);
    channel->device.role = text_copy(&w, device->role);
    channel->device.role_list = text_copy(&w, device->role_list);
    channel->device.address = text_copy(&w, device->address);
    rt_list_init(&channel->kept);
    rt_list_init(&channel->held);
    return channel;
}

static void connect_save(struct mqtt_channel *channel, const struct mqtt_connect *connect) {
    struct mqtt_front_end *end = channel->end;
    struct mqtt_kept_connect *kept = channel->connect = RT_NEW(struct mqtt_kept_connect);
    struct rt_writer w = rt_writer_into(&kept->bytes);
    rt_write_be32(&w, 0);  // the place of the age
    mqtt_link_connect_write(&w, connect);
    kept->repeated_at = (uint32_t)kept->bytes.size;
    rt_write_u8(&w, 0);
    mqtt_link_login_write(&w, &connect->device);
    mqtt_usage_add(&channel->memory->requests, kept->bytes.capacity);
    kept->channel = channel;
    kept->asked_ns = now_ns(end);
    rt_list_push_back(&end->connects, &kept->link);
    if (!rt_timer_is_armed(&end->connect_timer))
        rt_timer_after(&end->connect_timer, CONNECT_TIMEOUT_MS * RT_NS_PER_MS);
}

struct mqtt_channel *mqtt_channel_open(struct mqtt_front_end *end,
                                       const struct mqtt_connect *connect,
                                       struct mqtt_channel_memory *memory, void *owner) {
    assert(owner);
    struct mqtt_channel *channel = channel_new(&connect->device);
    channel->number = ++end->last_number;
    channel->end = end;
    channel->owner = owner;
    channel->memory = memory;
    mqtt_usage_add(&memory->state, rt_resident_size(channel_size(&channel->device)));
    end->channel_count++;
    connect_save(channel, connect);
    channel_assign_shard(channel);
    if (connect->needs_checks && !mqtt_channel_leave_checks_to_shard(channel)) {
        channel_free(channel);
        return NULL;
    }
    if (channel->trunk->uplink.state == MQTT_UPLINK_OPEN) connect_send(channel);
    return channel;
}

bool mqtt_channel_leave_checks_to_shard(struct mqtt_channel *channel) {
    const struct mqtt_uplink *uplink = &channel->trunk->uplink;
    if (uplink->state == MQTT_UPLINK_OPEN && !uplink->checks_permissions) return false;
    channel->needs_checks = true;
    return true;
}

const struct mqtt_device_facts *mqtt_channel_device(const struct mqtt_channel *channel) {
    return &channel->device;
}

void mqtt_channel_request(struct mqtt_channel *channel, const struct mqtt_request *request) {
    assert(channel->owner && request->type < MQTT_REQUEST_DISCARD);
    mqtt_requests_add(channel, request);
}

// OPENING AND CLOSING

static void drain_finish(struct rt_timer *timer) {
    struct mqtt_front_end *end = rt_container_of(timer, struct mqtt_front_end, drain_timer);
    rt_defer(timer->loop, end->drained);
    end->drained = NULL;
}

struct mqtt_front_end *mqtt_front_end_open(const struct mqtt_caller *caller,
                                           const struct mqtt_channel_events *events) {
    struct mqtt_front_end *end = RT_NEW(struct mqtt_front_end);
    uint64_t front = 0;
    while (!front) rt_machine_entropy(rt_loop_machine(caller->loop), &front, sizeof(front));
    end->uplinks = (struct mqtt_uplinks){.caller = *caller,
                                         .front = front,
                                         .opened = on_uplink_opened,
                                         .received = on_event_batch,
                                         .failed = on_uplink_failed,
                                         .log_limit.burst = LOG_BURST};
    end->events = events;
    end->trunk_bytes_max = mqtt_buffer_size(caller->loop, TRUNK_BYTES_MAX);
    rt_list_init(&end->connects);
    rt_timer_init(&end->connect_timer, caller->loop, connect_timer_fire, "mqtt.link_connects");
    rt_timer_init(&end->drain_timer, caller->loop, drain_finish, "mqtt.link_drain");
    return end;
}

void mqtt_front_end_drain(struct mqtt_front_end *end, struct rt_task *drained) {
    assert(!end->drained);
    end->drained = drained;
    rt_timer_after(&end->drain_timer, end->channel_count ? DRAIN_MS * RT_NS_PER_MS : 0);
}

static void trunk_free(struct mqtt_trunk *trunk) {
    struct mqtt_channel *channel, *next;
    HASH_ITER (hh, trunk->channels, channel, next) {
        assert(!channel->owner);
        channel_free(channel);
    }
    mqtt_uplink_stop(&trunk->uplink);
    rt_free(trunk);
}

void mqtt_front_end_close(struct mqtt_front_end *end) {
    assert(!end->drained);
    for (size_t i = 0; i < MQTT_LINK_SHARDS_MAX; i++) {
        if (end->trunks[i]) trunk_free(end->trunks[i]);
    }
    rt_timer_cancel(&end->connect_timer);
    rt_free(end);
}
