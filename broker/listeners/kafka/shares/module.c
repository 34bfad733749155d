// Share groups (KIP-932).
#include "broker/listeners/kafka/assigned/describe.h"
#include "broker/listeners/kafka/assigned/heartbeat.h"
#include "broker/listeners/kafka/core/modules.h"
#include "broker/listeners/kafka/shares/fetch.h"
#include "broker/listeners/kafka/shares/kind.h"
#include "broker/listeners/kafka/shares/offsets.h"
#include "broker/listeners/kafka/shares/terms.h"
#include "proto/kafka/assigned.h"
#include "proto/kafka/shares.h"

static void heartbeat_handle(struct kafka_request *request) {
    kafka_assigned_heartbeat_handle(request, &kafka_share_group_kind);
}

static void module_open(struct kafka_server *server) {
    kafka_group_kind_register(server, &kafka_share_group_kind);
    kafka_share_sessions_open(server);
    kafka_share_terms_handler_register(server);
    kafka_fanout_handler_register(server);
}

static const struct kafka_handler handlers[] = {
    {&proto_kafka_share_group_heartbeat_api, 1, 1, .handle = heartbeat_handle},
    {&proto_kafka_share_group_describe_api, 1, 1, .handle = kafka_share_group_describe_handle},
    {&proto_kafka_share_fetch_api, 1, 2, .handle = kafka_share_fetch_handle},
    {&proto_kafka_share_acknowledge_api, 1, 2, .handle = kafka_share_acknowledge_handle},
    {&proto_kafka_describe_share_group_offsets_api, 0, 1,
     .handle = kafka_share_offsets_describe_handle},
    {&proto_kafka_alter_share_group_offsets_api, 0, 0, .handle = kafka_share_offsets_alter_handle},
    {&proto_kafka_delete_share_group_offsets_api, 0, 0,
     .handle = kafka_share_offsets_delete_handle},
};

const struct kafka_module kafka_shares_module = {.handlers = handlers,
                                                 .handler_count =
                                                     sizeof(handlers) / sizeof(handlers[0]),
                                                 .open = module_open,
                                                 .forget_conn = kafka_share_sessions_forget_conn,
                                                 .destroy = kafka_share_sessions_destroy};
