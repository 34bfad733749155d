// The requests of a channel, from the device's packet until the shard has confirmed them.
#include <assert.h>

#include "broker/listeners/mqtt/link/channel.h"
#include "proto/mqtt/codes.h"

enum {
    CHANNEL_REQUESTS_MAX = 1024,
    CHANNEL_BYTES_MAX = 1 << 20,
    FIELDS_SIZE_MAX = 32,  // of an encoded request without its message and filters
    FILTER_FIELDS_SIZE_MAX = 5,
};

struct kept_request {
    struct rt_list link;
    uint64_t number;
    enum mqtt_request_type type;
    uint32_t size, filter_count;
    uint16_t packet_id;
    uint8_t qos, refusal;
    bool may_repeat, was_sent, was_repeated;
    bool is_local;  // no shard will confirm it, and it only waits for its turn
    // Whether it counts towards CHANNEL_REQUESTS_MAX. Acknowledgements of flights are limited only
    // by their bytes, or a subscriber would get at most that many messages per write of the log.
    bool is_counted;
    uint8_t bytes[];
};

static struct kept_request *oldest_pending_request(const struct mqtt_channel *channel) {
    if (rt_list_is_empty(&channel->kept)) return NULL;
    return rt_container_of(channel->kept.next, struct kept_request, link);
}

// Adds a cost per filter, since in the shard a short filter takes many times its size.
static size_t pending_request_memory(const struct kept_request *kept) {
    return sizeof(*kept) + kept->size + (size_t)kept->filter_count * MQTT_FILTER_REQUEST_BYTES;
}

static void pending_request_unlink(struct mqtt_channel *channel, struct kept_request *kept) {
    rt_list_remove(&kept->link);
    channel->kept_count -= kept->is_counted;
    channel->kept_bytes -= pending_request_memory(kept);
    channel->trunk->kept_bytes -= pending_request_memory(kept);
    mqtt_usage_remove(&channel->memory->requests, pending_request_memory(kept));
}

static bool is_acknowledgement(enum mqtt_request_type type) {
    return type == MQTT_REQUEST_ACKNOWLEDGE || type == MQTT_REQUEST_RECEIVED ||
           type == MQTT_REQUEST_COMPLETE || type == MQTT_REQUEST_DISCARD;
}

// Whether the channel is full. A channel without requests is never full, so busy devices cannot
// shut out a quiet one. A full trunk does not block a namespace that uses little memory either.
static bool lacks_capacity(const struct mqtt_channel *channel) {
    const size_t most = channel->end->trunk_bytes_max;
    return channel->kept_count >= CHANNEL_REQUESTS_MAX ||
           channel->kept_bytes >= CHANNEL_BYTES_MAX ||
           (channel->kept_count && channel->trunk->kept_bytes >= most &&
            channel->memory->requests.bytes >= most / 4);
}

bool mqtt_channel_is_full(const struct mqtt_channel *channel) {
    return channel->is_full;
}

// ANSWERS

// Turns "not found" codes into success, since a repeated request does not find what its first copy
// has removed.
static struct rt_bytes repeated_request_codes_fix(struct rt_bytes codes, struct rt_buf *copy) {
    rt_buf_append(copy, codes);
    for (size_t i = 0; i < copy->size; i++) {
        if (copy->data[i] == PROTO_MQTT_ID_NOT_FOUND || copy->data[i] == PROTO_MQTT_NO_SUBSCRIPTION)
            copy->data[i] = PROTO_MQTT_SUCCESS;
    }
    return rt_buf_bytes(copy);
}

static void pending_request_answer(struct mqtt_channel *channel, const struct kept_request *kept,
                                   struct rt_bytes codes) {
    struct rt_buf copy = {0};
    struct mqtt_answer answer = {
        .type = kept->type,
        .packet_id = kept->packet_id,
        .qos = kept->qos,
        .codes = codes.size && !kept->refusal ? codes : RT_BYTES(&kept->refusal, 1)};
    if (kept->was_repeated) answer.codes = repeated_request_codes_fix(answer.codes, &copy);
    channel->end->events->answered(channel->owner, &answer);
    rt_buf_fini(&copy);
}

static void pending_request_finish(struct mqtt_channel *channel, struct kept_request *kept,
                                   struct rt_bytes codes) {
    pending_request_unlink(channel, kept);
    if (is_acknowledgement(kept->type))
        mqtt_flights_confirm(channel, kept->packet_id, kept->number);
    else if (channel->owner && (kept->type != MQTT_REQUEST_PUBLISH || kept->qos))
        pending_request_answer(channel, kept, codes);
    rt_free(kept);
}

static void local_requests_finish(struct mqtt_channel *channel) {
    for (struct kept_request *kept; (kept = oldest_pending_request(channel)) && kept->is_local;)
        pending_request_finish(channel, kept, RT_BYTES(NULL, 0));
}

static void owner_notify_if_has_capacity(struct mqtt_channel *channel) {
    if (!channel->is_full || lacks_capacity(channel)) return;
    channel->is_full = false;
    if (channel->owner) channel->end->events->has_room(channel->owner);
}

// DISCONNECT is kept until the shard closes the channel. Otherwise a claim would leave a connection
// open that has no device.
bool mqtt_requests_confirm(struct mqtt_channel *channel, uint64_t number, struct rt_bytes codes) {
    if (number > channel->last_request) return false;
    for (struct kept_request *kept;
         (kept = oldest_pending_request(channel)) && kept->number <= number;) {
        if (kept->type == MQTT_REQUEST_DISCONNECT) break;
        const struct rt_bytes own = kept->number == number ? codes : RT_BYTES(NULL, 0);
        if (kept->filter_count ? own.size != kept->filter_count : own.size > 1) return false;
        pending_request_finish(channel, kept, own);
    }
    local_requests_finish(channel);
    owner_notify_if_has_capacity(channel);
    return true;
}

// SENDING

static void pending_request_send(struct mqtt_channel *channel, struct kept_request *kept) {
    if (kept->was_sent && !kept->may_repeat) kept->is_local = true;
    if (kept->is_local) return;
    kept->was_repeated = kept->was_sent;
    kept->was_sent = true;
    mqtt_uplink_send(&channel->trunk->uplink,
                     kept->was_repeated ? MQTT_EVENT_REPEATED_REQUEST : MQTT_EVENT_REQUEST,
                     channel->number, RT_BYTES(kept->bytes, kept->size));
}

void mqtt_requests_send(struct mqtt_channel *channel) {
    channel->is_attached = true;
    rt_list_each (node, &channel->kept)
        pending_request_send(channel, rt_container_of(node, struct kept_request, link));
    local_requests_finish(channel);
    owner_notify_if_has_capacity(channel);
}

static size_t encoded_size_max(const struct mqtt_request *request) {
    size_t size = FIELDS_SIZE_MAX;
    if (request->type == MQTT_REQUEST_PUBLISH) return size + mqtt_message_size(&request->message);
    for (size_t i = 0; i < request->filter_count; i++)
        size += FILTER_FIELDS_SIZE_MAX + request->filters[i].filter.size;
    return size;
}

static bool request_may_be_resent(const struct mqtt_request *request) {
    if (request->type == MQTT_REQUEST_PUBLISH) return request->message.qos > 0;
    return !is_acknowledgement(request->type) || request->tag;
}

// For a refused QoS 2 PUBLISH, the shard gets a PUBREL instead. The PUBLISH may repeat an accepted
// one, and the refusal frees its id at the device. Without the PUBREL, the shard would treat the
// id's next message as a duplicate.
static struct kept_request *pending_request_new(const struct mqtt_request *request) {
    uint8_t refusal = request->type == MQTT_REQUEST_PUBLISH ? request->code : 0;
    size_t capacity = refusal ? FIELDS_SIZE_MAX : encoded_size_max(request);
    struct kept_request *kept = rt_alloc(sizeof(*kept) + capacity);
    *kept = (struct kept_request){.number = request->number,
                                  .type = request->type,
                                  .filter_count = (uint32_t)request->filter_count,
                                  .packet_id = request->packet_id,
                                  .qos = request->message.qos,
                                  .refusal = refusal,
                                  .may_repeat = request_may_be_resent(request),
                                  .is_counted = !request->tag,
                                  .is_local = refusal && request->message.qos != 2};
    if (kept->is_local) return kept;
    struct rt_writer w = rt_writer_over(kept->bytes, capacity);
    if (refusal)
        mqtt_link_request_write(&w, &(struct mqtt_request){.type = MQTT_REQUEST_RELEASE,
                                                           .number = request->number,
                                                           .packet_id = request->packet_id});
    else
        mqtt_link_request_write(&w, request);
    assert(!rt_writer_failed(&w));
    kept->size = (uint32_t)w.written;
    return kept;
}

void mqtt_requests_add(struct mqtt_channel *channel, const struct mqtt_request *request) {
    struct mqtt_request numbered = *request;
    numbered.number = ++channel->last_request;
    numbered.message.client = channel->device.client;
    numbered.message.role = channel->device.role;
    if (is_acknowledgement(request->type)) mqtt_flights_acknowledge(channel, &numbered);
    struct kept_request *kept = pending_request_new(&numbered);
    rt_list_push_back(&channel->kept, &kept->link);
    channel->kept_count += kept->is_counted;
    channel->kept_bytes += pending_request_memory(kept);
    channel->trunk->kept_bytes += pending_request_memory(kept);
    mqtt_usage_add(&channel->memory->requests, pending_request_memory(kept));
    if (channel->is_attached) pending_request_send(channel, kept);
    if (kept->is_local && !channel->connect) local_requests_finish(channel);
    if (lacks_capacity(channel)) channel->is_full = true;
}

void mqtt_requests_clear(struct mqtt_channel *channel) {
    rt_list_each_safe (node, &channel->kept) {
        struct kept_request *kept = rt_container_of(node, struct kept_request, link);
        pending_request_unlink(channel, kept);
        rt_free(kept);
    }
}
