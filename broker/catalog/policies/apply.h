// Functions of the table of policies: each changes settings of topics to what the value of one
// policy says. Private to broker/catalog/policies.
#ifndef GEMINGA_BROKER_CATALOG_POLICIES_APPLY_H
#define GEMINGA_BROKER_CATALOG_POLICIES_APPLY_H

#include "broker/catalog/policies/policies.h"

void broker_apply_dispatch_rate(const json_t *rate, struct broker_settings *settings);
void broker_apply_subscription_rate(const json_t *rate, struct broker_settings *settings);
void broker_apply_publish_rate(const json_t *rate, struct broker_settings *settings);
void broker_apply_subscribe_rate(const json_t *rate, struct broker_settings *settings);
void broker_apply_quotas(const json_t *quotas, struct broker_settings *settings);
void broker_apply_retention(const json_t *retention, struct broker_settings *settings);
void broker_apply_inactive_topics(const json_t *idle, struct broker_settings *settings);
void broker_apply_persistence(const json_t *persistence, struct broker_settings *settings);
void broker_apply_schema_update_strategy(const json_t *name, struct broker_settings *settings);
void broker_apply_schema_strategy(const json_t *name, struct broker_settings *settings);
void broker_apply_schema_validation(const json_t *value, struct broker_settings *settings);
void broker_apply_schema_updates(const json_t *value, struct broker_settings *settings);
void broker_apply_deduplication(const json_t *value, struct broker_settings *settings);
void broker_apply_encryption(const json_t *value, struct broker_settings *settings);
void broker_apply_subscription_creation(const json_t *value, struct broker_settings *settings);
void broker_apply_subscription_types(const json_t *names, struct broker_settings *settings);
void broker_apply_delayed_delivery(const json_t *delays, struct broker_settings *settings);
void broker_apply_ack_state_pause(const json_t *value, struct broker_settings *settings);
void broker_apply_clusters(const json_t *names, struct broker_settings *settings);
void broker_apply_shadows(const json_t *names, struct broker_settings *settings);
void broker_apply_message_size(const json_t *value, struct broker_settings *settings);

void broker_apply_32_bits(const json_t *value, uint32_t *number);
void broker_apply_64_bits(const json_t *value, uint64_t *number);
// Takes the policies about automatic creation of topics from a namespace's record.
void broker_apply_topic_creation(const json_t *record, struct broker_creation *creation);

#endif
