// Assigns queues to a consumer that leaves their division to the broker. A POP consumer gets them
// all.
#include "broker/listeners/rocketmq/clients/members.h"
#include "broker/listeners/rocketmq/core/handlers.h"
#include "broker/listeners/rocketmq/core/names.h"
#include "broker/listeners/rocketmq/groups/settings.h"
#include "broker/listeners/rocketmq/topics/directory.h"
#include "runtime/json/json.h"

struct assignment {
    struct rocketmq_request *request;
    struct rt_bytes group, topic, client, strategy;
    uint32_t queues;
    bool is_broadcast;
};

static void queue_add(const struct assignment *self, json_t *list, int64_t queue) {
    json_array_append_new(list,
                          json_pack("{s{sssIso}ss}", "messageQueue", "brokerName",
                                    ROCKETMQ_BROKER_NAME, "queueId", (json_int_t)queue, "topic",
                                    rt_json_text(self->topic), "mode", queue < 0 ? "POP" : "PULL"));
}

static void list_answer(const struct assignment *self, json_t *list) {
    rocketmq_answer_json(self->request, json_pack("{so}", "messageQueueAssignments", list));
}

// Divides the queues as Java's clients do, since members of both kinds may be in one group.
static void member_queues_answer(const struct assignment *self, size_t rank, size_t members) {
    const bool is_circle = rt_bytes_equal(self->strategy, RT_BYTES_LITERAL("AVG_BY_CIRCLE"));
    const size_t each = self->queues / members, rest = self->queues % members;
    const size_t first = rank * each + (rank < rest ? rank : rest);
    json_t *list = json_array();
    for (size_t i = 0; i < each + (rank < rest); i++)
        queue_add(self, list, (int64_t)(is_circle ? rank + i * members : first + i));
    list_answer(self, list);
}

// After an error a client keeps its queues.
static void on_member_ids_collected(struct rocketmq_request *request, struct rt_bytes answers) {
    const struct assignment *self = request->state;
    struct rt_buf list = {0};
    const size_t members = rocketmq_ids_sort(answers, &list);
    const struct rt_bytes *ids = (void *)list.data;
    size_t rank = 0;
    while (rank < members && !rt_bytes_equal(ids[rank], self->client)) rank++;
    rt_buf_fini(&list);
    if (rank < members) return member_queues_answer(self, rank, members);
    rocketmq_fail_for_now(self->request, "No heartbeat has made this client a member yet");
}

static void on_group_settings_read(struct rocketmq_request *request,
                                   const struct rocketmq_group_settings *settings) {
    struct assignment *self = request->state;
    if (self->is_broadcast) return member_queues_answer(self, 0, 1);
    if (settings->pops && !rocketmq_topic_holds_retries(self->topic)) {
        json_t *list = json_array();
        queue_add(self, list, -1);
        return list_answer(self, list);
    }
    if (!rt_bytes_equal(self->strategy, RT_BYTES_LITERAL("AVG")) &&
        !rt_bytes_equal(self->strategy, RT_BYTES_LITERAL("AVG_BY_CIRCLE")))
        return rocketmq_refuse(request, PROTO_ROCKETMQ_BAD_ARGUMENT,
                               "The broker divides queues by AVG or AVG_BY_CIRCLE");
    rocketmq_request_fanout(
        request, ROCKETMQ_ASK_IDS,
        rocketmq_roster_key(request->server, request->conn->space, ROCKETMQ_CONSUMER, self->group),
        on_member_ids_collected);
}

static void on_topic_found(struct rocketmq_request *request, const struct rocketmq_topic *topic) {
    struct assignment *self = request->state;
    self->queues = topic->permissions & ROCKETMQ_MAY_READ ? topic->read_queues : 0;
    rocketmq_request_group_settings(request, self->group, self->topic, on_group_settings_read);
}

void rocketmq_on_assignment(struct rocketmq_request *request) {
    json_t *body;
    if (!rocketmq_need_json(request, &body)) return;
    struct assignment *self = request->state = rt_arena_alloc(&request->arena, sizeof(*self));
    *self = (struct assignment){
        .request = request,
        .group = rocketmq_json_text(body, "consumerGroup", &request->arena),
        .topic = rocketmq_json_text(body, "topic", &request->arena),
        .client = rocketmq_json_text(body, "clientId", &request->arena),
        .strategy = rocketmq_json_text(body, "strategyName", &request->arena),
        .is_broadcast = strcmp(rt_json_text_of(body, "messageModel"), "BROADCASTING") == 0};
    json_decref(body);
    rocketmq_request_find_queue_for_group(request, self->topic, -1, self->group, on_topic_found);
}
