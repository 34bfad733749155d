// The limit for the memory of retained messages.
//
// A message can be refused only before it is stored, and so only by the shard of its device. That
// shard has an allowance of bytes for each shard that keeps topics. When the allowance is used up,
// it asks whether the topic has room, and gets a share of the free memory as its new allowance.
//
// New topics are also refused while the tenant has no memory left. Messages that are stored already
// have been acknowledged, so they are retained nevertheless.
//
// A call has MQTT_REQUEST_OF_ROOM, the namespace and the topic. The answer has one byte that says
// whether there is room, and the allowance as a varint.
#include "broker/listeners/mqtt/retained/internal.h"
#include "broker/listeners/mqtt/retained/requests.h"
#include "broker/service/rpc/remote_wire.h"
#include "proto/mqtt/names.h"
#include "runtime/backoff.h"
#include "runtime/log.h"

enum {
    ALLOWANCES_DIVISOR = 4,  // all allowances together are this part of the free memory
    DELETIONS_DIVISOR = 4,   // deletions may take this part of the limit, in addition to it
    STORED_FACTOR = 2,       // messages that are stored already may take this multiple of the limit
    ANSWER_BYTES_MAX = 16
};

static uint64_t retained_bytes_limit(const struct mqtt_retained_space *space) {
    return (uint64_t)space->retained->shard->shards->server->settings->retained_bytes_max;
}

static uint64_t assured_bytes_per_shard(const struct mqtt_retained_space *space) {
    return mqtt_assured_budget_fraction(&space->topics, space->retained->shard->count);
}

static bool tenant_has_memory(const struct mqtt_retained_space *space) {
    return space->topics.bytes < assured_bytes_per_shard(space) ||
           rt_budget_admits(space->topics.budget, MQTT_USAGE_STEP);
}

static uint64_t shard_allowance_of_free_bytes(const struct mqtt_retained_space *space,
                                              uint64_t free_bytes) {
    uint64_t all = free_bytes / ALLOWANCES_DIVISOR;
    return (all < assured_bytes_per_shard(space) ? all : assured_bytes_per_shard(space)) /
           space->retained->shard->count;
}

static bool topic_fits(const struct mqtt_retained_space *space, struct rt_bytes name,
                       uint64_t limit) {
    if (space->message_bytes + mqtt_retained_cost(name) <= limit) return true;
    const struct mqtt_retained_topic *topic = mqtt_retained_find(&space->index, name);
    return topic && topic->value.payload;
}

static void memory_shortage_report(const struct mqtt_retained_space *space,
                                   enum mqtt_statistic statistic, const char *event) {
    mqtt_count(space->retained->shard->shards->server, statistic, 1);
    if (rt_log_allows(&space->retained->log_limit, MQTT_LISTENER))
        rt_log_warn(MQTT_LISTENER, "%s: %s is used up namespace=%.*s", event,
                    tenant_has_memory(space) ? "geminga.mqttMaxShardRetainedBytes"
                                             : "the tenant's memory",
                    (int)space->name.size, (const char *)space->name.data);
}

// THE SHARD OF THE TOPIC

bool mqtt_retained_admit(struct mqtt_retained_space *space, struct rt_bytes topic) {
    if (topic_fits(space, topic, STORED_FACTOR * retained_bytes_limit(space))) return true;
    memory_shortage_report(space, MQTT_STATISTIC_RETAINED_DROPPED,
                           "stored message was not retained");
    return false;
}

bool mqtt_retained_may_keep_deletion(const struct mqtt_retained_space *space) {
    return space->deletion_bytes < retained_bytes_limit(space) / DELETIONS_DIVISOR;
}

bool mqtt_retained_has_many_deletions(const struct mqtt_retained_space *space) {
    return space->deletion_bytes > retained_bytes_limit(space) / DELETIONS_DIVISOR / 2;
}

struct room_answer {
    struct rt_list link;
    struct mqtt_retained_space *space;
    struct broker_remote_request *request;
    struct rt_bytes topic;  // in the request
    struct mqtt_feed_wait barrier;
    struct rt_timer deadline;
};

static void answer_free(struct room_answer *self) {
    rt_list_remove(&self->link);
    mqtt_feed_wait_abandon(&self->barrier);
    rt_timer_cancel(&self->deadline);
    rt_free(self);
}

static void answer_send(struct mqtt_feed_wait *wait) {
    struct room_answer *self = rt_container_of(wait, struct room_answer, barrier);
    struct mqtt_retained_space *space = self->space;
    uint64_t limit = tenant_has_memory(space) ? retained_bytes_limit(space) : 0;
    uint64_t used = space->message_bytes + mqtt_retained_cost(self->topic);
    uint8_t bytes[ANSWER_BYTES_MAX];
    struct rt_writer w = rt_writer_over(bytes, sizeof(bytes));
    bool fits = topic_fits(space, self->topic, limit);
    if (!limit && !fits) rt_budget_count_refusal(space->topics.budget);
    rt_write_u8(&w, fits);
    rt_write_varint(&w, shard_allowance_of_free_bytes(space, used < limit ? limit - used : 0));
    broker_remote_answer(self->request, NULL, RT_BYTES(bytes, w.written));
    answer_free(self);
}

static void answer_give_up(struct rt_timer *timer) {
    static const struct broker_refusal late = {BROKER_REASON_NOT_READY,
                                               "The shard waits for its feed"};
    struct room_answer *self = rt_container_of(timer, struct room_answer, deadline);
    broker_remote_answer(self->request, &late, RT_BYTES(NULL, 0));
    answer_free(self);
}

// The answer waits for the feed, since acknowledged messages take their memory only when they
// arrive. A shard whose feed lags would otherwise give the same memory away again and again.
void mqtt_retained_capacity_serve(struct mqtt_retained *retained,
                                  struct broker_remote_request *request) {
    static const struct broker_refusal invalid = {BROKER_REASON_NOT_ALLOWED,
                                                  "The question for room is not understood"};
    struct rt_reader r = rt_reader_over(rt_bytes_skip(request->bytes, 1));
    const struct rt_bytes name = broker_sized_read(&r);
    const struct rt_bytes topic = broker_sized_read(&r);
    bool is_valid = rt_reader_done(&r) && proto_mqtt_name_is_valid(topic);
    struct mqtt_retained_space *space =
        is_valid ? mqtt_retained_space_ensure(retained, name) : NULL;
    if (!space) return broker_remote_answer(request, &invalid, RT_BYTES(NULL, 0));
    struct room_answer *self = RT_NEW(struct room_answer);
    *self = (struct room_answer){.space = space, .request = request, .topic = topic};
    rt_list_push_back(&retained->room_answers, &self->link);
    rt_timer_init(&self->deadline, retained->shard->loop, answer_give_up, "mqtt.room_deadline");
    rt_timer_after(&self->deadline, MQTT_REQUESTS_TIMEOUT_MS * RT_NS_PER_MS);
    mqtt_feed_barrier(mqtt_feed_ensure(retained->shard, name), &topic, 1, &self->barrier,
                      answer_send);
}

void mqtt_retained_capacity_answers_fini(struct mqtt_retained *retained) {
    rt_list_each_safe (node, &retained->room_answers)
        answer_free(rt_container_of(node, struct room_answer, link));
}

// THE SHARD OF THE DEVICE

struct mqtt_room_request {
    struct mqtt_retained_space *space;
    uint32_t placement;
    struct rt_buf bytes;
    struct broker_remote_call call;
    struct rt_timer retry;
    void (*done)(void *context, bool has_room);
    void *context;
};

// A shard begins with full allowances, so that its devices do not wait for the other shards.
static uint64_t *shard_allowance_of(struct mqtt_retained_space *space, uint32_t placement) {
    const struct mqtt_shard *shard = space->retained->shard;
    uint32_t index = placement % shard->count;
    if (!space->allowances) {
        space->allowances = rt_alloc_zero(shard->count, sizeof(*space->allowances));
        for (uint32_t i = 0; i < shard->count; i++)
            space->allowances[i] =
                shard_allowance_of_free_bytes(space, retained_bytes_limit(space));
    }
    return &space->allowances[index];
}

bool mqtt_retained_use_allowance(struct mqtt_shard *shard, struct rt_bytes space,
                                 const struct mqtt_message *message) {
    if (!message->retain || !message->payload.size) return true;
    struct mqtt_retained_space *found =
        mqtt_retained_space_ensure(shard->parts[MQTT_PART_RETAINED], space);
    if (!found) return true;
    uint64_t *allowance = shard_allowance_of(found, mqtt_placement(space, message->topic));
    if (*allowance < mqtt_retained_cost(message->topic)) return false;
    *allowance -= mqtt_retained_cost(message->topic);
    return true;
}

void mqtt_capacity_query_cancel(struct mqtt_room_request *query) {
    broker_remote_call_abandon(&query->call);
    rt_timer_cancel(&query->retry);
    rt_buf_fini(&query->bytes);
    rt_free(query);
}

static void on_query_answered(struct broker_remote_call *call, const struct broker_refusal *refusal,
                              struct rt_bytes answer) {
    struct mqtt_room_request *self = rt_container_of(call, struct mqtt_room_request, call);
    struct rt_reader r = rt_reader_over(answer);
    bool has_room = rt_read_u8(&r);
    uint64_t allowance = rt_read_varint(&r);
    if (refusal || rt_reader_failed(&r)) return rt_timer_retry(&self->retry, RT_RETRY_SHORT);
    *shard_allowance_of(self->space, self->placement) = allowance;
    if (!has_room)
        memory_shortage_report(self->space, MQTT_STATISTIC_RETAINED_REFUSED,
                               "retained message was refused");
    self->done(self->context, has_room);
    mqtt_capacity_query_cancel(self);
}

static void query_send(struct rt_timer *timer) {
    struct mqtt_room_request *self = rt_container_of(timer, struct mqtt_room_request, retry);
    self->call =
        (struct broker_remote_call){.bytes = rt_buf_bytes(&self->bytes), .done = on_query_answered};
    mqtt_shard_call(self->space->retained->shard->shards, self->placement, MQTT_PART_RETAINED,
                    &self->call);
}

struct mqtt_room_request *mqtt_retained_query_capacity(struct mqtt_shard *shard,
                                                       struct rt_bytes space, struct rt_bytes topic,
                                                       void (*done)(void *context, bool has_room),
                                                       void *context) {
    struct mqtt_room_request *self = RT_NEW(struct mqtt_room_request);
    self->space = mqtt_retained_space_ensure(shard->parts[MQTT_PART_RETAINED], space);
    self->placement = mqtt_placement(space, topic);
    self->done = done;
    self->context = context;
    struct rt_writer w = rt_writer_into(&self->bytes);
    rt_write_u8(&w, MQTT_REQUEST_OF_ROOM);
    broker_sized_write(&w, space);
    broker_sized_write(&w, topic);
    rt_timer_init(&self->retry, shard->loop, query_send, "mqtt.room_question");
    query_send(&self->retry);
    return self;
}
