// The module's APIs, and what Kafka gives to the coordinators.
#include "broker/listeners/kafka/core/modules.h"
#include "broker/listeners/kafka/groups/classic/kind.h"
#include "broker/listeners/kafka/groups/handlers.h"
#include "broker/listeners/kafka/groups/offsets_topic/views.h"
#include "broker/listeners/kafka/groups/pending.h"
#include "broker/listeners/kafka/groups/topic_checks.h"
#include "proto/kafka/groups.h"
#include "proto/kafka/offsets.h"

enum { MS_PER_MINUTE = 60000 };

static void coordinator_open(struct coord_machine *coordinator) {
    coordinator->own = RT_NEW(struct kafka_coordinator);
}

static void coordinator_close(struct coord_machine *coordinator) {
    kafka_views_close(coordinator);
    kafka_pending_checks_abandon(coordinator);
    rt_free(coordinator->own);
}

static void module_open(struct kafka_server *server) {
    const struct kafka_settings *settings = server->settings;
    const struct coord_protocol protocol = {
        .family = BROKER_MIRRORS_OF_KAFKA,
        .topic = "persistent://pulsar/system/__kafka_groups",
        .partitions = (uint32_t)settings->group_partitions,
        .space_bytes_max = (size_t)settings->group_bytes_max,
        .space_bytes_key = "geminga.kafkaGroupBytesPerNamespace",
        .retention_ms = settings->offsets_retention_minutes * MS_PER_MINUTE,
        .has_mirrors = settings->mirrors_groups,
        .is_stopping = &server->is_stopping,
        .lookup_start = kafka_group_lookup_start,
        .lookup_abandon = kafka_group_lookup_abandon,
        .is_replaced = kafka_group_topic_is_replaced,
        .open = coordinator_open,
        .applied = kafka_views_apply_record,
        .close = coordinator_close,
        .review = kafka_pending_check_old_txns,
        .fail_calls = kafka_group_calls_fail};
    struct coord_groups *groups = coord_groups_open(server->service, &protocol, server);
    server->states[KAFKA_GROUPS] = groups;
    server->offsets_topic = (struct kafka_offsets_topic){groups->machines, kafka_views_read};
    kafka_group_kind_register(server, &kafka_classic_kind);
    kafka_pending_handler_add(server);
}

static void module_destroy(struct kafka_server *server) {
    rt_free(server->states[KAFKA_GROUPS]);
}

static bool server_has_transactions(const struct kafka_server *server) {
    return server->transaction_machines != NULL;
}

static const struct kafka_handler handlers[] = {
    {&proto_kafka_find_coordinator_api, 0, 4, .handle = kafka_find_coordinator_handle},
    {&proto_kafka_join_group_api, 0, 9, .handle = kafka_join_group_handle},
    {&proto_kafka_sync_group_api, 0, 5, .handle = kafka_sync_group_handle},
    {&proto_kafka_heartbeat_api, 0, 4, .handle = kafka_heartbeat_handle},
    {&proto_kafka_leave_group_api, 0, 5, .handle = kafka_leave_group_handle},
    {&proto_kafka_offset_commit_api, 2, 9, .handle = kafka_offset_commit_handle},
    {&proto_kafka_txn_offset_commit_api, 0, 5, .handle = kafka_txn_offset_commit_handle,
     .is_offered = server_has_transactions},
    {&proto_kafka_offset_delete_api, 0, 0, .handle = kafka_offset_delete_handle},
    {&proto_kafka_offset_fetch_api, 1, 9, .handle = kafka_offset_fetch_handle},
    {&proto_kafka_describe_groups_api, 0, 6, .handle = kafka_describe_groups_handle},
    {&proto_kafka_list_groups_api, 0, 5, .handle = kafka_list_groups_handle},
    {&proto_kafka_delete_groups_api, 0, 2, .handle = kafka_delete_groups_handle},
};

const struct kafka_module kafka_groups_module = {.handlers = handlers,
                                                 .handler_count =
                                                     sizeof(handlers) / sizeof(handlers[0]),
                                                 .open = module_open,
                                                 .destroy = module_destroy};
