#include "broker/listeners/kafka/security/managing.h"

#include "proto/decimal.h"
#include "proto/kafka/errors.h"

struct managing {
    struct broker_manage_request manage;
    struct kafka_request *request;
    kafka_security_done_fn *done;
};

static int16_t error_of(enum broker_manage_error error) {
    if (error == BROKER_MANAGE_OK) return PROTO_KAFKA_NONE;
    if (error == BROKER_MANAGE_DENIED) return PROTO_KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    if (error == BROKER_MANAGE_NOT_FOUND) return PROTO_KAFKA_RESOURCE_NOT_FOUND;
    return error >= BROKER_MANAGE_CONFLICT ? PROTO_KAFKA_REQUEST_TIMED_OUT
                                           : PROTO_KAFKA_INVALID_REQUEST;
}

static void on_manage_request_done(struct broker_manage_request *manage) {
    const struct managing *managing = rt_container_of(manage, struct managing, manage);
    struct kafka_security_result result = {.error = error_of(manage->result.error)};
    if (result.error)
        result.message = rt_bytes_of(manage->result.why);
    else
        result.value = manage->result.value;
    managing->done(managing->request, &result);
    broker_manage_fini(manage);
}

void kafka_security_manage_start(struct kafka_request *request, enum broker_manage_action action,
                                 json_t *value, kafka_security_done_fn *done) {
    struct managing *managing = rt_arena_alloc(&request->arena, sizeof(*managing));
    struct rt_bytes space = rt_bytes_of(request->conn->space);
    const char *tenant = rt_arena_text(&request->arena, proto_text_take(&space, '/'));
    *managing = (struct managing){.request = request,
                                  .done = done,
                                  .manage = {.action = action,
                                             .tenant = tenant,
                                             .space = (const char *)space.data,
                                             .value = value,
                                             .done = on_manage_request_done}};
    managing->manage.is_vouched = action == BROKER_MANAGE_EDIT_RULES ||
                                  action == BROKER_MANAGE_LIST_GRANTS ||
                                  action == BROKER_MANAGE_REVOKE;
    managing->manage.is_dry_run = action == BROKER_MANAGE_EDIT_RULES && !json_array_size(value);
    broker_manage_start(&managing->manage, &request->conn->principal);
}

bool kafka_security_name_is_valid(struct rt_bytes name) {
    return broker_label_is_valid(name) && !rt_bytes_starts_with(RT_BYTES_LITERAL(".."), name);
}
