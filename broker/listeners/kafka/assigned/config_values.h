// The configs of groups: their names, defaults and permitted values. All values are numbers.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_CONFIG_VALUES_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_ASSIGNED_CONFIG_VALUES_H

#include "broker/listeners/kafka/groups/group.h"
#include "broker/listeners/kafka/topics/config_resources.h"

enum kafka_group_setting {
    KAFKA_CONSUMER_HEARTBEAT_MS,
    KAFKA_CONSUMER_SESSION_MS,
    KAFKA_SHARE_HEARTBEAT_MS,
    KAFKA_SHARE_SESSION_MS,
    KAFKA_SHARE_LOCK_MS,
    KAFKA_SHARE_DELIVERIES_MAX,
    KAFKA_SHARE_LOCKS_MAX,
    KAFKA_SHARE_RENEWS,
    KAFKA_SHARE_READS_COMMITTED,
    KAFKA_SHARE_START,  // one of the next two, or an age in milliseconds
    KAFKA_GROUP_SETTINGS
};
enum { KAFKA_SHARE_START_LATEST = -1, KAFKA_SHARE_START_EARLIEST = -2 };

// A partition's leader uses cached configs for at most this long when it hands out records. So a
// change is confirmed only after this time plus a margin.
enum { KAFKA_SHARE_CONFIGS_LIFE_MS = 2000, KAFKA_SHARE_CONFIGS_MARGIN_MS = 250 };

// Returns KAFKA_GROUP_SETTINGS for an unknown name.
enum kafka_group_setting kafka_group_setting_find(struct rt_bytes name);
const char *kafka_group_setting_name(enum kafka_group_setting setting);
// Fails with RT_EINVAL for an invalid value; `why` then says which values are permitted.
rt_err kafka_group_setting_parse(enum kafka_group_setting setting, struct rt_bytes text,
                                 int64_t *value, struct rt_why *why);
// An empty `text` stands for the default in these two.
int64_t kafka_group_setting_value(const struct kafka_settings *settings,
                                  enum kafka_group_setting setting, struct rt_bytes text);
struct kafka_config kafka_group_setting_describe(const struct kafka_settings *settings,
                                                 enum kafka_group_setting setting,
                                                 struct rt_bytes text, struct rt_arena *arena);
// On the coordinator's loop.
int64_t kafka_group_setting(const struct coord_group *group, enum kafka_group_setting setting);

#endif
