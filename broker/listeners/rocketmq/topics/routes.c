// Routes, and the configs of topics. Asking for one creates nothing: topics that clients expect
// without creating them get a route before they exist.
#include "broker/listeners/rocketmq/core/access.h"
#include "broker/listeners/rocketmq/core/handlers.h"
#include "broker/listeners/rocketmq/core/names.h"
#include "broker/listeners/rocketmq/topics/records.h"

enum { MAY_INHERIT = 1, MAY_USE = ROCKETMQ_MAY_READ | ROCKETMQ_MAY_WRITE };

struct routing {
    struct broker_name name;
    struct rocketmq_lookup lookup;
    struct broker_defaults_query defaults;
};

static json_t *broker_describe(const struct rocketmq_conn *conn) {
    return json_pack("{s:{s:s},s:s,s:s}", "brokerAddrs", "0", conn->address, "brokerName",
                     ROCKETMQ_BROKER_NAME, "cluster", conn->server->settings->cluster);
}

void rocketmq_cluster_get(struct rocketmq_request *request) {
    rocketmq_answer_json(request,
                         json_pack("{s:{s:o},s:{s:[s]}}", "brokerAddrTable", ROCKETMQ_BROKER_NAME,
                                   broker_describe(request->conn), "clusterAddrTable",
                                   request->server->settings->cluster, ROCKETMQ_BROKER_NAME));
}

static void topic_answer(struct rocketmq_request *request, const struct rocketmq_topic *topic) {
    json_t *queues = json_pack("{s:i,s:i,s:i,s:i}", "perm", (int)topic->permissions,
                               "readQueueNums", (int)topic->read_queues, "topicSysFlag", 0,
                               "writeQueueNums", (int)topic->write_queues);
    if (request->header.code == PROTO_ROCKETMQ_GET_TOPIC) {
        json_object_set_new(queues, "topicName", rt_json_text(rocketmq_field(request, "topic")));
        json_object_set_new(queues, "attributes",
                            json_pack("{s:s*}", "message.type", topic->message_type));
        return rocketmq_answer_json(request, queues);
    }
    json_object_set_new(queues, "brokerName", json_string(ROCKETMQ_BROKER_NAME));
    rocketmq_answer_json(request, json_pack("{s:[o],s:{},s:[o]}", "brokerDatas",
                                            broker_describe(request->conn), "filterServerTable",
                                            "queueDatas", queues));
}

static void uncreated_topic_answer(struct rocketmq_request *request, uint32_t queues,
                                   unsigned permissions) {
    topic_answer(request, &(struct rocketmq_topic){.read_queues = queues,
                                                   .write_queues = queues,
                                                   .permissions = permissions});
}

static bool request_names_topic(const struct routing *self, const char *topic) {
    return rt_bytes_equal(self->lookup.given, rt_bytes_of(topic));
}

static void on_namespace_defaults_read(struct broker_defaults_query *defaults, rt_err err) {
    struct routing *self = rt_container_of(defaults, struct routing, defaults);
    struct rocketmq_request *request = self->lookup.request;
    if (err && err != RT_ENOTFOUND)
        return rocketmq_fail_for_now(request, "The namespace cannot be read now");
    if (err || defaults->is_deleted || !defaults->creates_topics)
        return rocketmq_refuse(request, PROTO_ROCKETMQ_NO_TOPIC,
                               "The namespace %s creates no topics on first use",
                               request->conn->space);
    if (request_names_topic(self, ROCKETMQ_TRACE_TOPIC))
        return uncreated_topic_answer(request, 1, MAY_USE);
    uncreated_topic_answer(request, rocketmq_initial_queue_count(defaults, UINT32_MAX),
                           MAY_USE | MAY_INHERIT);
}

static void defaults_read(struct routing *self) {
    self->defaults.done = on_namespace_defaults_read;
    broker_survey_defaults(self->lookup.request->server->service, &self->name, &self->defaults);
}

static void on_topic_found(struct rocketmq_lookup *lookup) {
    struct routing *self = rt_container_of(lookup, struct routing, lookup);
    const struct rocketmq_topic *topic = &lookup->topic;
    if (topic->presence == ROCKETMQ_TOPIC_ABSENT) {
        if (request_names_topic(self, ROCKETMQ_TRACE_TOPIC)) return defaults_read(self);
        if (rocketmq_topic_holds_retries(topic->given) &&
            rocketmq_group_of_topic(topic->given).size)
            return uncreated_topic_answer(lookup->request, 1, MAY_USE);
    }
    if (rocketmq_need_existing(lookup->request, topic)) topic_answer(lookup->request, topic);
}

static void on_permitted(struct rocketmq_request *request) {
    struct routing *self = request->state;
    rocketmq_lookup_start(request->server, &self->lookup);
}

void rocketmq_route_get(struct rocketmq_request *request) {
    const struct rt_bytes given = rocketmq_field(request, "topic");
    if (rocketmq_topic_is_of_cluster(request->server, given))
        return uncreated_topic_answer(request, 1, MAY_USE);
    struct routing *self = request->state = rt_arena_zero(&request->arena, 1, sizeof(*self));
    if (!rocketmq_topic_resolve(request->conn->space, given, &request->arena, &self->name))
        return rocketmq_refuse(request, PROTO_ROCKETMQ_NO_TOPIC, "%s", rocketmq_illegal_topic);
    self->lookup = rocketmq_lookup_of(request, given, on_topic_found);
    if (request_names_topic(self, ROCKETMQ_TEMPLATE_TOPIC)) return defaults_read(self);
    struct broker_access access =
        rocketmq_topic_access(request, &self->name, RT_BYTES(NULL, 0), BROKER_OP_DESCRIBE);
    // A denial is quiet here: Java 5 keeps asking for %RETRY%GROUP_TOPIC by itself, which looks
    // like another group's retry topic.
    access.is_quiet = rocketmq_topic_holds_retries(given) && memchr(given.data, '_', given.size);
    rocketmq_request_permit(request, access, on_permitted);
}
