// GET_SCHEMA and GET_OR_CREATE_SCHEMA: docs/protocols/pulsar-wire-behaviour.md, 18.
#include "broker/service/attach/schemas.h"

#include "broker/listeners/pulsar/commands.h"
#include "broker/service/rpc/remote_wire.h"

// GET_SCHEMA may return a megabyte, so it counts as this many topics being loaded.
enum { GET_LOADS = 25 };

struct schema_command {
    struct service_schema_request schema;
    struct broker_conn *conn;
    uint64_t request;
    int loads;
};

static struct schema_command *command_of(struct service_request *request) {
    return rt_container_of(request, struct schema_command, schema.request);
}

static void on_request_released(struct service_request *request) {
    struct schema_command *self = command_of(request);
    struct broker_conn *conn = self->conn;
    broker_conn_count_loads(conn, -self->loads);
    rt_free(self);
    broker_conn_drop(conn);
}

static struct service_schema_request *command_new(struct broker_conn *conn, uint64_t request,
                                                  int loads, struct service_request callbacks) {
    struct schema_command *self = RT_NEW(struct schema_command);
    *self = (struct schema_command){
        .schema.request = callbacks, .conn = conn, .request = request, .loads = loads};
    broker_conn_hold(conn);
    broker_conn_count_loads(conn, loads);
    return &self->schema;
}

// GET_OR_CREATE_SCHEMA

void conn_schema_create_refuse(struct broker_conn *conn, uint64_t request,
                               const struct broker_refusal *refusal) {
    const struct proto_pulsar_command answer = {
        .type = PROTO_PULSAR_GET_OR_CREATE_SCHEMA_RESPONSE,
        .get_or_create_schema_response = {.request_id = request,
                                          .error_code = broker_pulsar_error(refusal->reason),
                                          .has_error_code = true,
                                          .error_message = rt_bytes_of(refusal->why),
                                          .has_error_message = true}};
    broker_conn_send(conn, &answer);
}

static void on_schema_registered(struct service_request *request,
                                 const struct broker_refusal *refusal) {
    const struct schema_command *self = command_of(request);
    if (refusal) return conn_schema_create_refuse(self->conn, self->request, refusal);
    const struct proto_pulsar_command answer = {
        .type = PROTO_PULSAR_GET_OR_CREATE_SCHEMA_RESPONSE,
        .get_or_create_schema_response = {.request_id = self->request,
                                          .schema_version = self->schema.version,
                                          .has_schema_version = true}};
    broker_conn_send(self->conn, &answer);
}

rt_err on_get_or_create_schema(struct broker_conn *conn, struct proto_pulsar_command *command) {
    const struct proto_pulsar_get_or_create_schema *given = &command->get_or_create_schema;
    const struct service_request callbacks = {on_schema_registered, on_request_released};
    service_schema_register(conn->server->service, &conn->principal, given->topic, &given->schema,
                            command_new(conn, given->request_id, 1, callbacks));
    return RT_OK;
}

// GET_SCHEMA

void conn_schema_refuse(struct broker_conn *conn, uint64_t request,
                        const struct broker_refusal *refusal) {
    const struct proto_pulsar_command answer = {
        .type = PROTO_PULSAR_GET_SCHEMA_RESPONSE,
        .get_schema_response = {.request_id = request,
                                .error_code = broker_pulsar_error(refusal->reason),
                                .has_error_code = true,
                                .error_message = rt_bytes_of(refusal->why),
                                .has_error_message = true}};
    broker_conn_send(conn, &answer);
}

static void on_schema_read(struct service_request *request, const struct broker_refusal *refusal) {
    const struct schema_command *self = command_of(request);
    if (refusal) return conn_schema_refuse(self->conn, self->request, refusal);
    const struct proto_pulsar_command answer = {
        .type = PROTO_PULSAR_GET_SCHEMA_RESPONSE,
        .get_schema_response = {.request_id = self->request,
                                .schema = self->schema.schema,
                                .has_schema = true,
                                .schema_version = self->schema.version,
                                .has_schema_version = true}};
    broker_conn_send(self->conn, &answer);
}

// A call of another broker, which travels as GET_SCHEMA:
// docs/protocols/pulsar-wire-behaviour.md, 9.4.
struct call_command {
    struct broker_remote_call call;
    struct broker_conn *conn;
    uint64_t request;
};

// Whether the output can take a reply of this size. Too much unsent output would close the
// connection, and all its calls would be repeated. Only bulk calls, which are reads, are refused
// for lack of room: refusing another call would end its stream.
static bool has_capacity_for(const struct broker_conn *conn, size_t size) {
    const size_t queued = rt_conn_queued_bytes(&conn->stream);
    return queued < BROKER_CLIENT_OUTPUT_MAX - BROKER_REMOTE_BULK_BYTES_MAX - (1 << 20) ||
           queued + size < BROKER_CLIENT_OUTPUT_MAX / 2;
}

// After an error the other broker looks the owner up again.
static void on_call_answered(struct broker_remote_call *call, const struct broker_refusal *refusal,
                             struct rt_bytes bytes) {
    struct call_command *self = rt_container_of(call, struct call_command, call);
    static const struct broker_refusal crowded = {BROKER_REASON_TOO_MANY_REQUESTS,
                                                  "Too many answers wait to be sent"};
    struct rt_buf encoded = {0};
    if (!refusal && call->is_bulk && !has_capacity_for(self->conn, bytes.size)) refusal = &crowded;
    broker_remote_answer_encode(refusal, bytes, &encoded);
    const struct proto_pulsar_command answer = {
        .type = PROTO_PULSAR_GET_SCHEMA_RESPONSE,
        .get_schema_response = {.request_id = self->request,
                                .schema_version = rt_buf_bytes(&encoded),
                                .has_schema_version = true}};
    if (refusal && refusal->reason == BROKER_REASON_NOT_READY)
        conn_schema_refuse(self->conn, self->request, refusal);
    else
        broker_conn_send(self->conn, &answer);
    rt_buf_fini(&encoded);
    broker_conn_drop(self->conn);
    rt_free(self);
}

// The connection keeps being read during the call, because a call may wait for a later one.
static void call_serve(struct broker_conn *conn, uint64_t request,
                       const struct broker_remote_call *call) {
    static const struct broker_refusal denied = {BROKER_REASON_NOT_AUTHORIZED,
                                                 "Only brokers make this call"};
    if (!broker_principal_is_superuser(&conn->principal))
        return conn_schema_refuse(conn, request, &denied);
    struct call_command *self = RT_NEW(struct call_command);
    *self = (struct call_command){.call = *call, .conn = conn, .request = request};
    broker_conn_hold(conn);
    broker_remote_call_serve(conn->server->service, &self->call);
}

rt_err on_get_schema(struct broker_conn *conn, struct proto_pulsar_command *command) {
    const struct proto_pulsar_get_schema *given = &command->get_schema;
    const struct service_request callbacks = {on_schema_read, on_request_released};
    struct broker_remote_call call = {.topic = given->topic, .done = on_call_answered};
    if (broker_remote_call_decode(given->schema_version, &conn->arena, &call)) {
        call_serve(conn, given->request_id, &call);
        return RT_OK;
    }
    service_schema_get(conn->server->service, given->topic,
                       given->has_schema_version ? &given->schema_version : NULL,
                       command_new(conn, given->request_id, GET_LOADS, callbacks));
    return RT_OK;
}
