// PARTITIONED_METADATA: the number of partitions of a topic. Clients send this request before any
// other, and it may create the topic. If nothing may be created, the answer is TopicNotFound. Java
// consumers with enableRetry rely on that when they look for retry and dead-letter topics.
#include "broker/listeners/pulsar/commands.h"
#include "broker/service/resolve.h"

struct partitions_request {
    struct broker_partitions_query query;
    struct broker_conn *conn;
    struct conn_request pending;
    uint64_t request;
};

static void failure_send(struct broker_conn *conn, uint64_t request,
                         enum proto_pulsar_server_error error, const char *why) {
    const struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_PARTITIONED_METADATA_RESPONSE,
        .partitions_response = {.request_id = request,
                                .response = PROTO_PULSAR_PARTITIONS_FAILED,
                                .has_response = true,
                                .error = error,
                                .has_error = true,
                                .message = rt_bytes_of(why),
                                .has_message = true}};
    broker_conn_send(conn, &command);
}

void conn_partitions_refuse(struct broker_conn *conn, uint64_t request,
                            const struct broker_refusal *refusal) {
    failure_send(conn, request, broker_pulsar_error(refusal->reason), refusal->why);
}

static void partitions_send(struct broker_conn *conn, uint64_t request, uint32_t partitions) {
    const struct proto_pulsar_command command = {
        .type = PROTO_PULSAR_PARTITIONED_METADATA_RESPONSE,
        .partitions_response = {.request_id = request,
                                .partitions = partitions,
                                .has_partitions = true,
                                .has_response = true,
                                .response = PROTO_PULSAR_PARTITIONS_SUCCESS}};
    broker_conn_send(conn, &command);
}

enum proto_pulsar_server_error conn_partitions_error(rt_err err) {
    if (err == RT_ENOTFOUND) return PROTO_PULSAR_ERR_TOPIC_NOT_FOUND;
    return err == RT_ETOOBIG ? PROTO_PULSAR_ERR_NOT_ALLOWED_ERROR : PROTO_PULSAR_ERR_METADATA_ERROR;
}

static void request_free(struct conn_request *pending) {
    struct partitions_request *self = rt_container_of(pending, struct partitions_request, pending);
    struct broker_conn *conn = self->conn;
    broker_resolve_partitions_abandon(&self->query);
    rt_list_remove(&pending->link);
    rt_free(self);
    broker_conn_drop(conn);
}

static void on_partitions_resolved(struct broker_partitions_query *query, rt_err err) {
    struct partitions_request *self = rt_container_of(query, struct partitions_request, query);
    if (err)
        failure_send(self->conn, self->request, conn_partitions_error(err), query->why);
    else
        partitions_send(self->conn, self->request, query->partitions);
    request_free(&self->pending);
}

static void query_start(struct broker_conn *conn, const struct proto_pulsar_partitions *request,
                        const struct broker_name *name) {
    struct partitions_request *self = RT_NEW(struct partitions_request);
    self->conn = conn;
    self->request = request->request_id;
    self->query.creates =
        !request->has_metadata_auto_creation_enabled || request->metadata_auto_creation_enabled;
    self->query.done = on_partitions_resolved;
    broker_conn_request_add(conn, &self->pending, request_free);
    broker_resolve_partitions(conn->server->service, name, &self->query);
}

rt_err on_partitions(struct broker_conn *conn, struct proto_pulsar_command *command) {
    const struct proto_pulsar_partitions *request = &command->partitions;
    struct broker_name name;
    struct rt_buf full = {0};
    const char *why = NULL;
    rt_err err = broker_resolve_name(request->topic, &full, &name, &why);
    if (err)
        failure_send(conn, request->request_id, conn_name_error(err), why);
    else
        query_start(conn, request, &name);
    rt_buf_fini(&full);
    return RT_OK;
}
