#include "broker/types/topic_settings.h"

#include "broker/types/messaging.h"
#include "proto/pulsar/pulsar.h"

unsigned broker_subscription_type_bit(struct rt_bytes name) {
    for (enum broker_subscription_type type = 0; type < BROKER_SUB_TYPES; type++) {
        if (rt_bytes_equal(rt_bytes_of(broker_subscription_type_name(type)), name))
            return 1u << type;
    }
    return 0;
}

const char *const broker_schema_strategies[] = {[BROKER_SCHEMA_UNDEFINED] = "UNDEFINED",
                                                [BROKER_SCHEMA_NEVER] = "ALWAYS_INCOMPATIBLE",
                                                [BROKER_SCHEMA_ALWAYS] = "ALWAYS_COMPATIBLE",
                                                [BROKER_SCHEMA_BACKWARD] = "BACKWARD",
                                                [BROKER_SCHEMA_FORWARD] = "FORWARD",
                                                [BROKER_SCHEMA_FULL] = "FULL",
                                                [BROKER_SCHEMA_BACKWARD_ALL] =
                                                    "BACKWARD_TRANSITIVE",
                                                [BROKER_SCHEMA_FORWARD_ALL] = "FORWARD_TRANSITIVE",
                                                [BROKER_SCHEMA_FULL_ALL] = "FULL_TRANSITIVE",
                                                NULL};

void broker_settings_init(struct broker_settings *settings) {
    *settings = (struct broker_settings){
        .consumer_unacked_max = 50000,
        .subscription_unacked_max = 200000,
        .publish = {.period_s = 1},
        .dispatch = {.period_s = 1},
        .subscription_dispatch = {.period_s = 1},
        .subscribe = {.period_s = 30},
        .message_size_max = PROTO_PULSAR_MESSAGE_SIZE_MAX,
        .entry_size_max = PROTO_PULSAR_MESSAGE_SIZE_MAX,
        .dedup_snapshot_entries = 1000,
        .dedup_snapshot_s = 120,
        .dedup_producers_max = 10000,
        .dedup_inactive_s = 6 * 3600,
        .schema_standard = BROKER_SCHEMA_FULL,
        .schema_system = BROKER_SCHEMA_ALWAYS,
        .updates_schemas = true,
        .subscription_types = 0xf,
        .creates_subscriptions = true,
        .failover_delay_ms = 1000,
        .acks_batch_indexes = true,
        .delays = true,
        .delay_tick_ms = 1000,
        .delay_run_entries = 50000,
        .quota_bytes = -1,
        .quota_s = -1,
        .deletes_idle = true,
        .idle_s = 60,
        .keeps_unclaimed = true,
    };
}
