// The namespace of a connection, as mqadmin sees a cluster with one broker.
#include "broker/listeners/rocketmq/core/access.h"
#include "broker/listeners/rocketmq/core/handlers.h"
#include "broker/listeners/rocketmq/core/names.h"
#include "broker/listeners/rocketmq/topics/directory.h"
#include "broker/names/kafka.h"
#include "broker/service/identity/further.h"
#include "broker/service/survey.h"

enum { LIST_LIMIT_MS = 10000 };

struct inquiry {
    struct rocketmq_request *request;
    struct broker_name name;  // of any topic in the namespace
    struct broker_defaults_query defaults;
    struct broker_sizes_query sizes;
    struct broker_wholes_query listing;
    struct broker_deadline deadline;
    struct broker_permission permission;
    struct rt_bytes *topics;
    size_t topic_count;
};

static struct inquiry *query_new(struct rocketmq_request *request) {
    struct inquiry *self = request->state = rt_arena_zero(&request->arena, 1, sizeof(*self));
    self->request = request;
    // The namespace of a port was checked at the start.
    (void)rocketmq_topic_resolve(request->conn->space, RT_BYTES_LITERAL("t"), &request->arena,
                                 &self->name);
    return self;
}

// THE TOPICS that RocketMQ can name, and that the role may describe

static void on_list_permission_checked(struct broker_permission *permission, rt_err err) {
    struct inquiry *self = rt_container_of(permission, struct inquiry, permission);
    struct rocketmq_request *request = self->request;
    json_t *names = json_array();
    if (err == RT_EACCESS || err == RT_ENOTFOUND) err = RT_OK;
    for (size_t i = 0; !err && i < self->topic_count; i++) {
        struct broker_name name;
        if (!rocketmq_topic_resolve(request->conn->space, self->topics[i], &request->arena, &name))
            continue;
        struct broker_access access =
            rocketmq_topic_access(request, &name, RT_BYTES(NULL, 0), BROKER_OP_DESCRIBE);
        access.is_quiet = true;
        err = broker_permission_decide_further(permission, &request->conn->principal, &access);
        if (!err) json_array_append_new(names, rt_json_text(self->topics[i]));
        if (err == RT_EACCESS) err = RT_OK;
    }
    if (!err) return rocketmq_answer_json(request, json_pack("{s:o}", "topicList", names));
    json_decref(names);
    rocketmq_fail_for_now(request, "Permissions cannot be checked now");
}

static void on_list_failed(struct broker_deadline *deadline, rt_err err) {
    struct inquiry *self = rt_container_of(deadline, struct inquiry, deadline);
    (void)err;  // any reason passes
    broker_survey_topic_names_abandon(&self->listing);
    rocketmq_fail_for_now(self->request, "The topics cannot be listed now");
}

static void on_topics_listed(struct broker_wholes_query *query, rt_err err,
                             const struct rt_bytes *locals, size_t count) {
    struct inquiry *self = rt_container_of(query, struct inquiry, listing);
    struct rocketmq_request *request = self->request;
    broker_deadline_stop(&self->deadline);
    if (err) return on_list_failed(&self->deadline, err);
    self->topics = rt_arena_zero(&request->arena, count + 1, sizeof(*self->topics));
    for (; self->topic_count < count; self->topic_count++)
        self->topics[self->topic_count] = rt_arena_copy(
            &request->arena, broker_kafka_name_of(locals[self->topic_count], &request->arena));
    rocketmq_request_charge(request, 0);
    struct broker_access access = broker_topic_access(&self->name, BROKER_OP_DESCRIBE);
    access.is_quiet = true;
    broker_permission_check(&self->permission, &request->conn->principal, &access,
                            on_list_permission_checked);
}

void rocketmq_topics_list(struct rocketmq_request *request) {
    struct inquiry *self = query_new(request);
    self->listing.done = on_topics_listed;
    broker_deadline_start(&self->deadline, request->server->service, LIST_LIMIT_MS, on_list_failed);
    broker_survey_topic_names(request->server->service, request->conn->space, &self->listing);
}

// SETTINGS

static void on_namespace_defaults_read(struct broker_defaults_query *defaults, rt_err err) {
    struct rocketmq_request *request = rt_container_of(defaults, struct inquiry, defaults)->request;
    if (err) return rocketmq_fail_for_now(request, "The namespace cannot be read");
    const char *text = rt_arena_print(
        &request->arena,
        "brokerClusterName=%s\nbrokerName=" ROCKETMQ_BROKER_NAME
        "\nbrokerId=0\nautoCreateTopicEnable=%s\ndefaultTopicQueueNums=%u\n"
        "enablePropertyFilter=true\n",
        request->server->settings->cluster, defaults->creates_topics ? "true" : "false",
        rocketmq_initial_queue_count(defaults, UINT32_MAX));
    rocketmq_answer(request, PROTO_ROCKETMQ_OK, rt_bytes_of(text));
}

void rocketmq_broker_config_get(struct rocketmq_request *request) {
    struct inquiry *self = query_new(request);
    self->defaults.done = on_namespace_defaults_read;
    broker_survey_defaults(request->server->service, &self->name, &self->defaults);
}

// STATUS

static void on_disk_sizes_found(struct broker_sizes_query *query, const int64_t *sizes) {
    struct rocketmq_request *request = rt_container_of(query, struct inquiry, sizes)->request;
    json_t *table = json_pack("{s:s,s:o}", "brokerActive", "true", "brokerVersionDesc",
                              json_sprintf("Geminga_%s", request->server->service->version));
    (void)sizes;
    if (query->disk_bytes > 0)
        json_object_set_new(
            table, "commitLogDiskRatio",
            json_sprintf("%.4f", 1 - (double)query->free_disk_bytes / (double)query->disk_bytes));
    rocketmq_answer_json(request, json_pack("{s:o}", "table", table));
}

void rocketmq_broker_status_get(struct rocketmq_request *request) {
    struct inquiry *self = query_new(request);
    self->sizes.done = on_disk_sizes_found;
    broker_survey_sizes(request->server->service, &self->sizes);
}
