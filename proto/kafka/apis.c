// Defines the tables that the headers of the messages describe.
#define PROTO_KAFKA_WITH_TABLES

#include "proto/kafka/apis.h"

#include "proto/kafka/assigned.h"
#include "proto/kafka/common.h"
#include "proto/kafka/configs.h"
#include "proto/kafka/fetch.h"
#include "proto/kafka/groups.h"
#include "proto/kafka/metadata.h"
#include "proto/kafka/offsets.h"
#include "proto/kafka/produce.h"
#include "proto/kafka/security.h"
#include "proto/kafka/session.h"
#include "proto/kafka/shares.h"
#include "proto/kafka/topics.h"
#include "proto/kafka/transactions.h"

const struct proto_kafka_api *const proto_kafka_apis[] = {
    &proto_kafka_produce_api,
    &proto_kafka_fetch_api,
    &proto_kafka_list_offsets_api,
    &proto_kafka_metadata_api,
    &proto_kafka_offset_commit_api,
    &proto_kafka_offset_fetch_api,
    &proto_kafka_find_coordinator_api,
    &proto_kafka_join_group_api,
    &proto_kafka_heartbeat_api,
    &proto_kafka_leave_group_api,
    &proto_kafka_sync_group_api,
    &proto_kafka_describe_groups_api,
    &proto_kafka_list_groups_api,
    &proto_kafka_sasl_handshake_api,
    &proto_kafka_api_versions_api,
    &proto_kafka_create_topics_api,
    &proto_kafka_delete_topics_api,
    &proto_kafka_delete_records_api,
    &proto_kafka_init_producer_id_api,
    &proto_kafka_offset_for_leader_epoch_api,
    &proto_kafka_add_partitions_to_txn_api,
    &proto_kafka_add_offsets_to_txn_api,
    &proto_kafka_end_txn_api,
    &proto_kafka_txn_offset_commit_api,
    &proto_kafka_describe_acls_api,
    &proto_kafka_create_acls_api,
    &proto_kafka_delete_acls_api,
    &proto_kafka_describe_configs_api,
    &proto_kafka_alter_configs_api,
    &proto_kafka_alter_replica_log_dirs_api,
    &proto_kafka_describe_log_dirs_api,
    &proto_kafka_sasl_authenticate_api,
    &proto_kafka_create_partitions_api,
    &proto_kafka_delete_groups_api,
    &proto_kafka_elect_leaders_api,
    &proto_kafka_incremental_alter_configs_api,
    &proto_kafka_alter_partition_reassignments_api,
    &proto_kafka_list_partition_reassignments_api,
    &proto_kafka_offset_delete_api,
    &proto_kafka_describe_client_quotas_api,
    &proto_kafka_alter_client_quotas_api,
    &proto_kafka_describe_user_scram_credentials_api,
    &proto_kafka_alter_user_scram_credentials_api,
    &proto_kafka_describe_quorum_api,
    &proto_kafka_describe_cluster_api,
    &proto_kafka_describe_producers_api,
    &proto_kafka_describe_transactions_api,
    &proto_kafka_list_transactions_api,
    &proto_kafka_consumer_group_heartbeat_api,
    &proto_kafka_consumer_group_describe_api,
    &proto_kafka_list_config_resources_api,
    &proto_kafka_describe_topic_partitions_api,
    &proto_kafka_share_group_heartbeat_api,
    &proto_kafka_share_group_describe_api,
    &proto_kafka_share_fetch_api,
    &proto_kafka_share_acknowledge_api,
    &proto_kafka_describe_share_group_offsets_api,
    &proto_kafka_alter_share_group_offsets_api,
    &proto_kafka_delete_share_group_offsets_api,
    NULL,
};
