#include "broker/catalog/policies/values.h"

#include <stdckdint.h>
#include <string.h>

#include "bookie/client/quorum.h"
#include "broker/types/topic_settings.h"
#include "runtime/json/members.h"

// CHECKING VALUES

static json_t *refuse(struct rt_why *why, const char *reason) {
    RT_IGNORE(rt_why_set(why, RT_EINVAL, "%s", reason));  // the caller chooses the status
    return NULL;
}

static bool digits_parse(const char *text, int64_t *value) {
    bool is_negative = *text == '-';
    *value = 0;
    for (text += is_negative; *text >= '0' && *text <= '9'; text++) {
        int64_t digit = is_negative ? '0' - *text : *text - '0';
        if (ckd_mul(value, *value, 10)) return false;
        if (ckd_add(value, *value, digit)) return false;
    }
    return *text == '\0';
}

static bool int_convert(const json_t *given, int64_t *value) {
    if (json_is_integer(given)) *value = json_integer_value(given);
    if (json_is_integer(given)) return true;
    if (json_is_real(given)) {
        double real = json_real_value(given);
        if (!(real > -9e15 && real < 9e15)) return false;
        *value = (int64_t)real;
        return true;
    }
    const char *text = json_string_value(given);
    return text && *text && digits_parse(text, value);
}

static json_t *int_parse(const struct broker_value_shape *shape, const json_t *given,
                         struct rt_why *why) {
    int64_t value = 0;
    if (!int_convert(given, &value)) return refuse(why, "A whole number is needed");
    if (shape->is_bounded && value < shape->min) {
        RT_IGNORE(rt_why_set(why, RT_EINVAL, "must be %lld or more", (long long)shape->min));
        return NULL;
    }
    return json_integer(value);
}

static json_t *bool_parse(const json_t *given, struct rt_why *why) {
    const char *text = json_string_value(given);
    if (json_is_boolean(given)) return json_boolean(json_is_true(given));
    if (text && strcmp(text, "true") == 0) return json_true();
    if (text && strcmp(text, "false") == 0) return json_false();
    return refuse(why, "true or false is needed");
}

static json_t *text_parse(const struct broker_value_shape *shape, const json_t *given,
                          struct rt_why *why) {
    const char *text = json_string_value(given);
    if (!text) return refuse(why, "A text is needed");
    bool is_known = !shape->choices;
    for (const char *const *at = shape->choices; at && *at; at++)
        is_known |= strcmp(*at, text) == 0;
    if (!is_known) {
        RT_IGNORE(rt_why_set(why, RT_EINVAL, "Unknown value %.100s", text));
        return NULL;
    }
    return json_string(text);
}

static json_t *list_parse(const struct broker_value_shape *shape, const json_t *given,
                          struct rt_why *why) {
    json_t *list = json_array();
    size_t i = 0;
    const json_t *item;
    if (!json_is_array(given)) goto refused;
    json_array_foreach(given, i, item) {
        json_t *text = text_parse(shape, item, why);
        if (!text) goto drop;
        json_array_append_new(list, text);
    }
    return list;

refused:
    refuse(why, "A list is needed");
drop:
    json_decref(list);
    return NULL;
}

static json_t *map_parse(const json_t *given, struct rt_why *why) {
    const char *key;
    json_t *item;
    if (!json_is_object(given)) return refuse(why, "A map is needed");
    json_object_foreach((json_t *)given, key, item) {
        if (!json_is_string(item)) return refuse(why, "A map of texts is needed");
    }
    return json_copy((json_t *)given);
}

// Clients written in Go send "" if they make no choice.
bool broker_value_shape_is_absent(const struct broker_value_shape *shape, const json_t *item) {
    const char *text = json_string_value(item);
    bool is_empty = shape->kind == BROKER_VALUE_TEXT && shape->choices && text && !*text;
    for (const char *const *at = shape->choices; is_empty && *at; at++) is_empty = **at != '\0';
    return !item || json_is_null(item) || is_empty;
}

static json_t *object_parse(const struct broker_value_shape *shape, const json_t *given,
                            struct rt_why *why) {
    if (!json_is_object(given)) return refuse(why, "An object is needed");
    if (!shape->members) return json_deep_copy(given);
    json_t *object = json_object();
    for (const struct broker_value_member *member = shape->members; member->name; member++) {
        const json_t *item = json_object_get(given, member->name);
        json_t *value = NULL;
        if (!broker_value_shape_is_absent(member->shape, item)) {
            value = broker_value_shape_parse(member->shape, item, why);
            if (!value) {
                RT_IGNORE(rt_why_prefix(why, RT_EINVAL, "%s", member->name));
                json_decref(object);
                return NULL;
            }
        } else if (member->fallback) {
            value = json_loads(member->fallback, JSON_DECODE_ANY, NULL);
        }
        if (value) json_object_set_new(object, member->name, value);
    }
    return object;
}

static json_t *parse_by_kind(const struct broker_value_shape *shape, const json_t *given,
                             struct rt_why *why) {
    switch (shape->kind) {
    case BROKER_VALUE_BOOL: return bool_parse(given, why);
    case BROKER_VALUE_INT: return int_parse(shape, given, why);
    case BROKER_VALUE_REAL:
        return json_is_number(given) ? json_real(json_number_value(given))
                                     : refuse(why, "A number is needed");
    case BROKER_VALUE_TEXT: return text_parse(shape, given, why);
    case BROKER_VALUE_LIST: return list_parse(shape, given, why);
    case BROKER_VALUE_MAP: return map_parse(given, why);
    case BROKER_VALUE_OBJECT: return object_parse(shape, given, why);
    }
    return NULL;
}

json_t *broker_value_shape_parse(const struct broker_value_shape *shape, const json_t *given,
                                 struct rt_why *why) {
    json_t *value = parse_by_kind(shape, given, why);
    const char *wrong = value && shape->check ? shape->check(value) : NULL;
    if (!wrong) return value;
    json_decref(value);
    return refuse(why, wrong);
}

// HTTP STATUS

static bool is_readable(const struct broker_value_shape *shape, const json_t *given);

static bool are_members_readable(const struct broker_value_shape *shape, const json_t *given) {
    const struct broker_value_member *member = shape->members;
    for (; member && member->name; member++) {
        const json_t *item = json_object_get(given, member->name);
        if (!broker_value_shape_is_absent(member->shape, item) && !is_readable(member->shape, item))
            return false;
    }
    return json_is_object(given);
}

static bool is_readable(const struct broker_value_shape *shape, const json_t *given) {
    struct rt_why why;
    int64_t number;
    if (shape->kind == BROKER_VALUE_OBJECT) return are_members_readable(shape, given);
    if (shape->kind == BROKER_VALUE_INT) return int_convert(given, &number);
    json_t *value = parse_by_kind(shape, given, &why);
    json_decref(value);
    return value != NULL;
}

int broker_value_shape_http_status(const struct broker_value_shape *shape, const json_t *given) {
    return is_readable(shape, given) ? 412 : 400;
}

// VALUES OF THE POLICIES

const struct broker_value_shape broker_value_bool = {.kind = BROKER_VALUE_BOOL};
const struct broker_value_shape broker_value_int = {.kind = BROKER_VALUE_INT};
const struct broker_value_shape broker_value_count = {.kind = BROKER_VALUE_INT, .is_bounded = true};
const struct broker_value_shape broker_value_limit = {
    .kind = BROKER_VALUE_INT, .is_bounded = true, .min = -1};
const struct broker_value_shape broker_value_text = {.kind = BROKER_VALUE_TEXT};
const struct broker_value_shape broker_value_texts = {.kind = BROKER_VALUE_LIST};
const struct broker_value_shape broker_value_text_map = {.kind = BROKER_VALUE_MAP};
const struct broker_value_shape broker_value_any = {.kind = BROKER_VALUE_OBJECT};
static const struct broker_value_shape admin_real = {.kind = BROKER_VALUE_REAL};

static const struct broker_value_member retention_members[] = {
    {"retentionTimeInMinutes", &broker_value_limit, "0"},
    {"retentionSizeInMB", &broker_value_limit, "0"},
    {0}};

static const char *retention_check(const json_t *value) {
    bool has_time = rt_json_integer_of(value, "retentionTimeInMinutes") != 0;
    bool has_size = rt_json_integer_of(value, "retentionSizeInMB") != 0;
    if (has_time == has_size) return NULL;
    return "Invalid retention policy: Setting a single time or size limit to 0 is invalid when one "
           "of the limits has a non-zero value. Use the value of -1 instead of 0 to ignore a "
           "specific limit. To disable retention both limits must be set to 0.";
}
const struct broker_value_shape broker_value_retention = {
    .kind = BROKER_VALUE_OBJECT, .members = retention_members, .check = retention_check};

static const char *const topic_types[] = {"partitioned", "non-partitioned", "", NULL};
static const struct broker_value_shape topic_type = {.kind = BROKER_VALUE_TEXT,
                                                     .choices = topic_types};
static const struct broker_value_member topic_creation_members[] = {
    {"allowAutoTopicCreation", &broker_value_bool, "false"},
    {"topicType", &topic_type, NULL},
    {"defaultNumPartitions", &broker_value_int, NULL},
    {0}};

#define CREATION_REFUSED "Invalid configuration for autoTopicCreationOverride. the detail is "
static const char *topic_creation_check(const json_t *value) {
    const char *type = json_string_value(json_object_get(value, "topicType"));
    const json_t *count = json_object_get(value, "defaultNumPartitions");
    if (json_is_false(json_object_get(value, "allowAutoTopicCreation"))) return NULL;
    if (!type || !*type)
        return CREATION_REFUSED "[topicType] cannot be null when auto creation is allowed.";
    if (strcmp(type, "partitioned") != 0) {
        return count ? CREATION_REFUSED
                   "[defaultNumPartitions] is not allowed to be set when the type is non-partition."
                     : NULL;
    }
    if (!count)
        return CREATION_REFUSED
            "[defaultNumPartitions] cannot be null when the type is partitioned.";
    if (json_integer_value(count) > 0) return NULL;
    return CREATION_REFUSED "[defaultNumPartitions] cannot be less than 1 for partition type.";
}
const struct broker_value_shape broker_value_topic_creation = {
    .kind = BROKER_VALUE_OBJECT, .members = topic_creation_members, .check = topic_creation_check};

static const struct broker_value_member subscription_creation_members[] = {
    {"allowAutoSubscriptionCreation", &broker_value_bool, "false"}, {0}};
const struct broker_value_shape broker_value_subscription_creation = {
    .kind = BROKER_VALUE_OBJECT, .members = subscription_creation_members};

static const struct broker_value_member publish_rate_members[] = {
    {"publishThrottlingRateInMsg", &broker_value_int, "-1"},
    {"publishThrottlingRateInByte", &broker_value_int, "-1"},
    {0}};
const struct broker_value_shape broker_value_publish_rate = {.kind = BROKER_VALUE_OBJECT,
                                                             .members = publish_rate_members};

static const struct broker_value_member dispatch_rate_members[] = {
    {"dispatchThrottlingRateInMsg", &broker_value_int, "-1"},
    {"dispatchThrottlingRateInByte", &broker_value_int, "-1"},
    {"relativeToPublishRate", &broker_value_bool, "false"},
    {"ratePeriodInSecond", &broker_value_count, "1"},
    {0}};
const struct broker_value_shape broker_value_dispatch_rate = {.kind = BROKER_VALUE_OBJECT,
                                                              .members = dispatch_rate_members};

static const struct broker_value_member subscribe_rate_members[] = {
    {"subscribeThrottlingRatePerConsumer", &broker_value_int, "-1"},
    {"ratePeriodInSecond", &broker_value_count, "30"},
    {0}};
const struct broker_value_shape broker_value_subscribe_rate = {.kind = BROKER_VALUE_OBJECT,
                                                               .members = subscribe_rate_members};

static const struct broker_value_member delayed_delivery_members[] = {
    {"tickTime", &broker_value_count, "1000"},
    {"active", &broker_value_bool, "false"},
    {"maxDeliveryDelayInMillis", &broker_value_count, "0"},
    {0}};
const struct broker_value_shape broker_value_delayed_delivery = {
    .kind = BROKER_VALUE_OBJECT, .members = delayed_delivery_members};

static const char *const idle_rules[] = {"delete_when_no_subscriptions",
                                         "delete_when_subscriptions_caught_up", NULL};
static const struct broker_value_shape idle_rule = {.kind = BROKER_VALUE_TEXT,
                                                    .choices = idle_rules};
static const struct broker_value_member inactive_topics_members[] = {
    {"inactiveTopicDeleteMode", &idle_rule, "\"delete_when_no_subscriptions\""},
    {"maxInactiveDurationSeconds", &broker_value_count, "60"},
    {"deleteWhileInactive", &broker_value_bool, "false"},
    {0}};
const struct broker_value_shape broker_value_inactive_topics = {.kind = BROKER_VALUE_OBJECT,
                                                                .members = inactive_topics_members};

static const struct broker_value_member persistence_members[] = {
    {"bookkeeperEnsemble", &broker_value_int, "0"},
    {"bookkeeperWriteQuorum", &broker_value_int, "0"},
    {"bookkeeperAckQuorum", &broker_value_int, "0"},
    {"managedLedgerMaxMarkDeleteRate", &admin_real, "0.0"},
    {"managedLedgerStorageClassName", &broker_value_text, NULL},
    {0}};

static const char *persistence_check(const json_t *value) {
    int64_t ensemble = rt_json_integer_of(value, "bookkeeperEnsemble");
    int64_t writes = rt_json_integer_of(value, "bookkeeperWriteQuorum");
    int64_t acks = rt_json_integer_of(value, "bookkeeperAckQuorum");
    const char *storage =
        json_string_value(json_object_get(value, "managedLedgerStorageClassName"));
    if (storage && *storage && strcmp(storage, "bookkeeper") != 0)
        return "The only storage class is bookkeeper";
    if (ensemble > LEDGER_ENSEMBLE_MAX) return "A ledger can have at most 64 bookies";
    if (ensemble >= writes && writes >= acks && acks > 0) return NULL;
    return "Bookkeeper-Ensemble >= Bookkeeper-WriteQuorum >= Bookkeeper-AckQuorum > 0 is needed";
}
const struct broker_value_shape broker_value_persistence = {
    .kind = BROKER_VALUE_OBJECT, .members = persistence_members, .check = persistence_check};

static const char *const subscription_types[] = {"Exclusive", "Shared", "Failover", "Key_Shared",
                                                 NULL};
const struct broker_value_shape broker_value_subscription_types = {.kind = BROKER_VALUE_LIST,
                                                                   .choices = subscription_types};

const struct broker_value_shape broker_value_schema_strategy = {
    .kind = BROKER_VALUE_TEXT, .choices = broker_schema_strategies};

static const char *const schema_update_strategies[] = {
    "AutoUpdateDisabled", "Backward",          "Forward",        "Full", "AlwaysCompatible",
    "BackwardTransitive", "ForwardTransitive", "FullTransitive", NULL};
const struct broker_value_shape broker_value_schema_update_strategy = {
    .kind = BROKER_VALUE_TEXT, .choices = schema_update_strategies};

static const char *const actions[] = {"produce", "consume",  "functions", "sources",
                                      "sinks",   "packages", NULL};
const struct broker_value_shape broker_value_actions = {.kind = BROKER_VALUE_LIST,
                                                        .choices = actions};

static const char *const auth_modes[] = {"None", "Prefix", NULL};
const struct broker_value_shape broker_value_auth_mode = {.kind = BROKER_VALUE_TEXT,
                                                          .choices = auth_modes};

static const struct broker_value_member entry_filters_members[] = {
    {"entryFilterNames", &broker_value_text, "\"\""}, {0}};
const struct broker_value_shape broker_value_entry_filters = {.kind = BROKER_VALUE_OBJECT,
                                                              .members = entry_filters_members};

static const char *const quota_policies[] = {"producer_request_hold", "producer_exception",
                                             "consumer_backlog_eviction", NULL};
static const struct broker_value_shape quota_policy = {.kind = BROKER_VALUE_TEXT,
                                                       .choices = quota_policies};
static const struct broker_value_member quota_members[] = {
    {"limit", &broker_value_int, NULL},
    {"limitSize", &broker_value_int, NULL},
    {"limitTime", &broker_value_int, "-1"},
    {"policy", &quota_policy, "\"producer_request_hold\""},
    {0}};
const struct broker_value_shape broker_value_quota = {.kind = BROKER_VALUE_OBJECT,
                                                      .members = quota_members};

static const struct broker_value_member bookie_affinity_members[] = {
    {"bookkeeperAffinityGroupPrimary", &broker_value_text, "\"\""},
    {"bookkeeperAffinityGroupSecondary", &broker_value_text, NULL},
    {0}};
const struct broker_value_shape broker_value_bookie_affinity = {.kind = BROKER_VALUE_OBJECT,
                                                                .members = bookie_affinity_members};
