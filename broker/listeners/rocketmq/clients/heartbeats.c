// Heartbeats and unregistrations. The reply never offers Java's second version of heartbeats, so
// each heartbeat has all subscriptions.
#include <stdlib.h>

#include "broker/listeners/rocketmq/clients/members.h"
#include "broker/listeners/rocketmq/core/access.h"
#include "broker/listeners/rocketmq/core/handlers.h"
#include "broker/listeners/rocketmq/core/names.h"
#include "runtime/json/json.h"

struct heartbeat {
    struct rocketmq_declaration *consumers;
    size_t count, joined;
    size_t permitted;  // subscriptions of the next consumer
    bool is_looping;
};

static bool name_length_is_valid(struct rt_bytes name) {
    return name.size && name.size <= ROCKETMQ_NAME_BYTES_MAX;
}

static struct rocketmq_declaration consumer_read(const json_t *data, struct rt_bytes id,
                                                 struct rt_arena *arena) {
    const json_t *list = json_object_get(data, "subscriptionDataSet");
    const size_t count = json_array_size(list);
    struct rocketmq_interest *interests = rt_arena_zero(arena, count + 1, sizeof(*interests));
    for (size_t i = 0; i < count; i++) {
        const json_t *item = json_array_get(list, i);
        interests[i] = (struct rocketmq_interest){
            rocketmq_json_text(item, "topic", arena),
            {.is_sql = strcmp(rt_json_text_of(item, "expressionType"), "SQL92") == 0,
             .expression = rocketmq_json_text(item, "subString", arena),
             .version = json_integer_value(json_object_get(item, "subVersion"))}};
    }
    qsort(interests, count, sizeof(*interests), rocketmq_interest_compare);
    return (struct rocketmq_declaration){
        .name = rocketmq_json_text(data, "groupName", arena),
        .id = id,
        .consume_type = rocketmq_json_text(data, "consumeType", arena),
        .model = rocketmq_json_text(data, "messageModel", arena),
        .start = rocketmq_json_text(data, "consumeFromWhere", arena),
        .interests = interests,
        .interest_count = count};
}

// Registers the client and its producers, and reads its consumers. Returns NULL, or why it has
// failed.
static const char *heartbeat_apply(struct rocketmq_request *request, const json_t *body) {
    enum { SUBSCRIPTIONS_MAX = 16384 };
    struct heartbeat *self = request->state;
    const json_t *producers = json_object_get(body, "producerDataSet");
    const json_t *consumers = json_object_get(body, "consumerDataSet");
    const struct rt_bytes id = rocketmq_json_text(body, "clientID", &request->arena);
    size_t subscriptions = 0;
    if (!name_length_is_valid(id)) return "A clientID has 1 to 255 bytes";
    self->count = json_array_size(consumers);
    if (self->count + json_array_size(producers) >= ROCKETMQ_MEMBERS_MAX)
        return "A connection has at most 4096 groups and ids";
    self->consumers = rt_arena_zero(&request->arena, self->count + 1, sizeof(*self->consumers));
    for (size_t i = 0; i < self->count; i++) {
        const json_t *data = json_array_get(consumers, i);
        subscriptions += json_array_size(json_object_get(data, "subscriptionDataSet"));
        if (subscriptions > SUBSCRIPTIONS_MAX) return "A heartbeat has at most 16384 subscriptions";
        self->consumers[i] = consumer_read(data, id, &request->arena);
        self->consumers[i].language = request->header.language;
        if (!rocketmq_group_is_legal(self->consumers[i].name))
            return "The name of a group has 1 to 120 letters, digits, _, -, % and |";
    }
    struct rocketmq_declaration said = {.language = request->header.language};
    said.name = said.id = rocketmq_reply_address(request, id);
    const char *why = rocketmq_member_join(request->conn, ROCKETMQ_CLIENT, &said);
    said.id = id;
    for (size_t i = 0; !why && i < json_array_size(producers); i++) {
        said.name = rocketmq_json_text(json_array_get(producers, i), "groupName", &request->arena);
        if (!name_length_is_valid(said.name))
            return "The name of a group of producers has 1 to 255 bytes";
        why = rocketmq_member_join(request->conn, ROCKETMQ_PRODUCER, &said);
    }
    return why;
}

// A member gets queues assigned, so it needs the permission for each of its topics, and then for
// its group. Two kinds of topic need only the group's: an illegal name, which has no queues, and a
// retry topic, including POP's %RETRY%GROUP_TOPIC.
static struct broker_access next_access(struct rocketmq_request *request) {
    const struct heartbeat *self = request->state;
    const struct rocketmq_declaration *said = &self->consumers[self->joined];
    struct broker_name *name = rt_arena_alloc(&request->arena, sizeof(*name));
    const struct rocketmq_interest *next = &said->interests[self->permitted];
    if (self->permitted < said->interest_count && !rocketmq_topic_holds_retries(next->topic) &&
        rocketmq_topic_resolve(request->conn->space, next->topic, &request->arena, name))
        return rocketmq_topic_access(request, name, said->name, BROKER_OP_READ);
    return rocketmq_group_access(request->conn, said->name, BROKER_OP_READ);
}

static void on_consumer_access_permitted(struct rocketmq_request *request);

// Known permissions complete within their call, so this loops instead of recursing.
static void consumers_join(struct rocketmq_request *request) {
    struct heartbeat *self = request->state;
    while (self->joined < self->count) {
        const size_t joined = self->joined, permitted = self->permitted;
        rocketmq_request_charge(request, 0);
        self->is_looping = true;
        rocketmq_request_permit(request, next_access(request), on_consumer_access_permitted);
        self->is_looping = false;
        if (self->joined == joined && self->permitted == permitted) return;
    }
    rocketmq_answer_ok(request);
}

static void on_consumer_access_permitted(struct rocketmq_request *request) {
    struct heartbeat *self = request->state;
    const struct rocketmq_declaration *said = &self->consumers[self->joined];
    if (self->permitted < said->interest_count) {
        self->permitted++;
    } else {
        const char *why = rocketmq_member_join(request->conn, ROCKETMQ_CONSUMER, said);
        if (why) return rocketmq_refuse(request, PROTO_ROCKETMQ_BAD_ARGUMENT, "%s", why);
        rocketmq_member_leave(rocketmq_member_find(request->conn, ROCKETMQ_STRANGER, said->name));
        self->permitted = 0;
        self->joined++;
    }
    if (!self->is_looping) consumers_join(request);
}

void rocketmq_heartbeat_handle(struct rocketmq_request *request) {
    json_t *body;
    if (!rocketmq_need_json(request, &body)) return;
    request->state = rt_arena_zero(&request->arena, 1, sizeof(struct heartbeat));
    const char *why = heartbeat_apply(request, body);
    json_decref(body);
    if (why) return rocketmq_refuse(request, PROTO_ROCKETMQ_BAD_ARGUMENT, "%s", why);
    consumers_join(request);
}

static void consumer_leave(struct rocketmq_request *request) {
    rocketmq_member_leave(rocketmq_member_find(request->conn, ROCKETMQ_CONSUMER,
                                               rocketmq_field(request, "consumerGroup")));
    rocketmq_answer_ok(request);
}

// The permission check keeps this request behind a heartbeat that waits for the same permission.
void rocketmq_leave_handle(struct rocketmq_request *request) {
    const struct rt_bytes group = rocketmq_field(request, "consumerGroup");
    rocketmq_member_leave(rocketmq_member_find(request->conn, ROCKETMQ_PRODUCER,
                                               rocketmq_field(request, "producerGroup")));
    if (!rocketmq_group_is_legal(group)) return rocketmq_answer_ok(request);
    rocketmq_request_permit(request, rocketmq_group_access(request->conn, group, BROKER_OP_READ),
                            consumer_leave);
}
