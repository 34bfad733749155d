#include "broker/listeners/rocketmq/topics/records.h"

#include <assert.h>

#include "broker/names/state_topics.h"
#include "broker/service/queue_names.h"

enum { TEMPLATE_QUEUES = 8 };  // as RocketMQ's defaultTopicQueueNums

const char rocketmq_illegal_topic[] =
    "The name of a topic has 1 to 127 letters, digits, _, -, % and |, and is not that of a system "
    "topic";

struct broker_name rocketmq_queue_name(const struct rocketmq_topic *topic, uint32_t queue,
                                       struct rt_arena *arena) {
    const struct rt_bytes whole = topic->name.full;
    const struct rt_bytes full =
        topic->is_partitioned
            ? rt_bytes_of(rt_arena_print(arena, "%.*s-partition-%u", (int)whole.size,
                                         (const char *)whole.data, queue))
            : rt_arena_copy(arena, whole);
    struct broker_name name;
    const rt_err err = broker_name_parse(full, &name);
    assert(!err);
    return name;
}

// READING

const char *rocketmq_message_type_find(struct rt_bytes text) {
    static const char *const types[] = {"UNSPECIFIED", "NORMAL",      "FIFO",
                                        "DELAY",       "TRANSACTION", "MIXED"};
    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++)
        if (rt_bytes_equal(text, rt_bytes_of(types[i]))) return types[i];
    return NULL;
}

// Pulsar's admin API sets properties unchecked. An invalid one hides no queue.
static uint32_t limit_read(const json_t *properties, const char *key, uint32_t most) {
    int64_t number;
    const bool is_set =
        broker_log_integer_parse(broker_log_json_property(properties, key), &number);
    return is_set && number >= 0 && number < most ? (uint32_t)number : most;
}

void rocketmq_topic_describe(struct rocketmq_topic *topic,
                             const struct broker_topic_record *record) {
    const json_t *properties = record->properties;
    topic->presence = ROCKETMQ_TOPIC_EXISTS;
    topic->is_partitioned = record->partitions > 0;
    topic->partitions = record->partitions ? record->partitions : 1;
    topic->read_queues = limit_read(properties, ROCKETMQ_READ_QUEUES_PROPERTY, topic->partitions);
    topic->write_queues = limit_read(properties, ROCKETMQ_WRITE_QUEUES_PROPERTY, topic->partitions);
    topic->permissions = limit_read(properties, ROCKETMQ_PERMISSIONS_PROPERTY,
                                    ROCKETMQ_MAY_READ | ROCKETMQ_MAY_WRITE);
    topic->message_type = rocketmq_message_type_find(
        broker_log_json_property(properties, ROCKETMQ_MESSAGE_TYPE_PROPERTY));
    topic->why_kept = broker_name_is_machine_log(&topic->name)
                          ? BROKER_OWN_LOG_REFUSAL
                          : broker_queue_deletion_refusal(properties);
    broker_topic_record_id(record, topic->id);
}

// CREATING

bool rocketmq_topic_is_of_cluster(const struct rocketmq_server *server, struct rt_bytes given) {
    // Apache's proxy finds a broker by asking for the route of the broker's name.
    if (rt_bytes_equal(given, RT_BYTES_LITERAL(ROCKETMQ_BROKER_NAME))) return true;
    return rt_bytes_strip(&given, server->settings->cluster) &&
           (!given.size || rt_bytes_equal(given, RT_BYTES_LITERAL("_REPLY_TOPIC")));
}

uint32_t rocketmq_initial_queue_count(const struct broker_defaults_query *defaults,
                                      uint32_t wanted) {
    if (wanted > TEMPLATE_QUEUES) wanted = TEMPLATE_QUEUES;
    if (defaults->partitions > 1) wanted = defaults->partitions;
    return wanted < defaults->partitions_max ? wanted : defaults->partitions_max;
}

// Sets cleanup.policy: a namespace's default for Kafka's topics must not compact RocketMQ's, whose
// keys are not unique.
struct broker_manage_request rocketmq_topic_creation(const struct rocketmq_server *server,
                                                     const struct broker_name *name,
                                                     uint32_t queues) {
    json_t *properties = broker_topic_nonce_new(server->service, BROKER_LOG_NONCE_OF_ROCKETMQ);
    json_object_set_new(properties, BROKER_LOG_CONFIG_PREFIX "cleanup.policy",
                        json_string("delete"));
    return (struct broker_manage_request){.action = BROKER_MANAGE_CREATE_PARTITIONED,
                                          .topic = name->full,
                                          .partitions = queues,
                                          .value = properties,
                                          .is_vouched = true};
}
