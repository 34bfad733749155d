// Every config of topics is read back as given, and takes effect or says why it need not.
#include "bookie/client/registry.h"
#include "broker/listeners/kafka/topics/config_table.h"
#include "broker/storage/log/managed_internal.h"
#include "proto/kafka/configs.h"
#include "proto/kafka/metadata.h"
#include "proto/kafka/records/batch.h"
#include "proto/kafka/topics.h"
#include "tests/sim/kafka/reading.h"

enum { RESOURCE_TOPIC = 2, RESOURCE_BROKER = 4 };
enum { BASE_MAX = 4, TRIES = 100, SECOND = 1000, VALUE_SIZE = 100 };

struct pair {
    const char *name, *value;
};

#define COMPACTED                    \
    {"cleanup.policy", "compact"}, { \
        "segment.ms", "1000"         \
    }
#define STORAGE "it tunes files or replicas that only Kafka has"
#define SYNCED "bookies sync each entry before it is acknowledged"
#define CODEC "the level of a codec changes only the size of a batch"
#define REMOTE "it needs a store, which test_tiers.c has"

// A topic with the configs `base` shows the behaviour `without`, and with `config` added `with`.
static const struct row {
    struct pair config;
    const char *without, *with;  // parts of the text of behaviour_of()
    struct pair base[BASE_MAX];
    const char *harmless;  // in place of those: why no effect is missed
    bool is_refused;
} rows[] = {
    {{"cleanup.policy", "compact"}, "log=abaBc", "log=aBc", .base = {{"segment.ms", "1000"}}},
    {{"compression.type", "zstd"}, "log=abaBc", .with = "log=codec4 "},
    {{"delete.retention.ms", "1000"}, "log=aBc", "log=ac", .base = {COMPACTED}},
    {{"max.compaction.lag.ms", "4000"},
     "log=abaBc",
     "log=aBc",
     .base = {{"cleanup.policy", "compact"}}},
    {{"max.message.bytes", "200"}, "error=0", .with = "error=10"},
    {{"message.timestamp.after.max.ms", "1000"}, "error=0", .with = "error=32"},
    {{"message.timestamp.before.max.ms", "1000"}, "error=0", .with = "error=32"},
    {{"message.timestamp.type", "LogAppendTime"}, "stamped=0", .with = "stamped=1"},
    {{"min.cleanable.dirty.ratio", "0.01"}, "later=aBca", "later=Bca", .base = {COMPACTED}},
    {{"min.compaction.lag.ms", "900000"}, "log=aBc", "log=abaBc", .base = {COMPACTED}},
    {{"min.insync.replicas", "3"}, "quorums=2/2", .with = "quorums=3/3"},
    {{"retention.bytes", "1"}, "later=abaBca", .with = "later=a "},
    {{"retention.ms", "2000"}, "later=abaBca", .with = "later= "},
    {{"segment.bytes", "100"}, "log=abaBc", "log=aBc", .base = {{"cleanup.policy", "compact"}}},
    {{"segment.ms", "1000"}, "log=abaBc", "log=aBc", .base = {{"cleanup.policy", "compact"}}},

    {{"retention.by.timestamps", "false"}, .harmless = "test_cleanup.c has its effect"},
    {{"compression.gzip.level", "1"}, .harmless = CODEC},
    {{"compression.lz4.level", "1"}, .harmless = CODEC},
    {{"compression.zstd.level", "1"}, .harmless = CODEC},
    {{"file.delete.delay.ms", "1"}, .harmless = STORAGE},
    {{"flush.messages", "1"}, .harmless = SYNCED},
    {{"flush.ms", "1"}, .harmless = SYNCED},
    {{"follower.replication.throttled.replicas", "0:1"}, .harmless = STORAGE},
    {{"index.interval.bytes", "1"}, .harmless = STORAGE},
    {{"leader.replication.throttled.replicas", "*"}, .harmless = STORAGE},
    {{"local.retention.bytes", "1"}, .harmless = REMOTE},
    {{"local.retention.ms", "1"}, .harmless = REMOTE},
    {{"preallocate", "true"}, .harmless = STORAGE},
    {{"remote.copy.lag.bytes", "1"}, .harmless = REMOTE},
    {{"remote.copy.lag.ms", "1"}, .harmless = REMOTE},
    {{"remote.log.copy.disable", "true"}, .harmless = REMOTE},
    {{"remote.log.delete.on.disable", "true"}, .harmless = REMOTE},
    {{"segment.index.bytes", "1024"}, .harmless = STORAGE},
    {{"segment.jitter.ms", "1"}, .harmless = STORAGE},
    {{"unclean.leader.election.enable", "true"}, .harmless = "any broker can lead without a loss"},

    {{"errors.deadletterqueue.group.enable", "true"}, .is_refused = true},
    {{"max.decompressed.message.bytes", "1000"}, .is_refused = true},
    {{"remote.storage.enable", "true"}, .is_refused = true},
};
static_assert(sizeof(rows) / sizeof(rows[0]) == KAFKA_TOPIC_CONFIGS, "each config has a row");

static struct sim_kafka_partition partition;

static void begin(void) {
    static const char *const flags[] = {
        SIM_KAFKA_FLAGS, "--brokerServiceCompactionMonitorIntervalInSeconds=1",
        "--retentionCheckIntervalInSeconds=1", "--loadBalancerEnabled=false", NULL};
    cluster_open(1, flags);
}

static void end(void) {
    sim_kafka_close(&reading);
    cluster_close();
}

// Creates a topic with a new name. `added` and `base` may be NULL.
static int16_t create(int16_t factor, const struct pair *added, const struct pair *base) {
    static char name[16];
    static unsigned count;
    struct proto_kafka_create_topics_request_config configs[BASE_MAX + 1];
    snprintf(name, sizeof(name), "t%u", count++);
    partition.topic = name;
    struct proto_kafka_create_topics_request_topic topic = {rt_bytes_of(name), 1, factor,
                                                            .configs = configs};
    for (; base && base->name; base++)
        configs[topic.configs_count++] = (struct proto_kafka_create_topics_request_config){
            rt_bytes_of(base->name), rt_bytes_of(base->value)};
    if (added)
        configs[topic.configs_count++] = (struct proto_kafka_create_topics_request_config){
            rt_bytes_of(added->name), rt_bytes_of(added->value)};
    const struct proto_kafka_create_topics_request request = {.topics = &topic, .topics_count = 1};
    return SIM_KAFKA_CALL(&reading, create_topics, 7, &request)->topics->error_code;
}

static bool is_described(struct pair config) {
    struct rt_bytes key = rt_bytes_of(config.name);
    struct proto_kafka_describe_configs_request_resource resource = {
        RESOURCE_TOPIC, rt_bytes_of(partition.topic), &key, 1};
    const struct proto_kafka_describe_configs_request request = {.resources = &resource,
                                                                 .resources_count = 1};
    const struct proto_kafka_describe_configs_response_result *result =
        SIM_KAFKA_CALL(&reading, describe_configs, 4, &request)->results;
    return result->configs_count == 1 &&
           rt_bytes_equal(result->configs->value, rt_bytes_of(config.value));
}

// A small letter is a record with this key, and a capital its tombstone. The timestamps lie far
// before and after the present.
static struct proto_kafka_produce_response_partition produce(const char *records) {
    static const uint8_t value[VALUE_SIZE];
    struct rt_buf batch = {0};
    struct proto_kafka_builder builder = proto_kafka_builder_begin(&batch, 0);
    struct proto_kafka_produce_response_partition result;
    for (int32_t i = 0; records[i]; i++) {
        char key = (char)(records[i] | ('a' - 'A'));
        struct proto_kafka_record record = {.offset_delta = i, .key = RT_BYTES(&key, 1)};
        if (key == records[i]) record.value = RT_BYTES(value, sizeof(value));
        proto_kafka_builder_add(&builder, records[i + 1] ? 1 : INT64_MAX / 2, record);
    }
    proto_kafka_builder_end(&builder);
    for (unsigned i = 0; !i || result.error_code == PROTO_KAFKA_NOT_LEADER_OR_FOLLOWER; i++) {
        cr_assert_lt(i, TRIES);
        sim_kafka_find_leader(&reading, partition);
        result = *SIM_KAFKA_CALL(&reading, produce, 8,
                                 sim_kafka_produce(&reading.arena, partition, rt_buf_bytes(&batch)))
                      ->responses->partition_responses;
    }
    rt_buf_fini(&batch);
    return result;
}

static void log_print(struct rt_buf *out) {
    for (int64_t offset = 0, end = 1; offset < end;) {
        const struct proto_kafka_fetch_response_partition *result =
            reading_partition(SIM_KAFKA_CALL(&reading, fetch, READING_VERSION,
                                             sim_kafka_fetch(&reading.arena, partition, offset)));
        struct rt_bytes rest = result->records.bytes;
        struct proto_kafka_batch batch;
        struct proto_kafka_record record;
        if (result->error_code == PROTO_KAFKA_OFFSET_OUT_OF_RANGE) {
            end = ++offset + 1;
            continue;
        }
        cr_assert_eq(result->error_code, 0);
        for (end = result->high_watermark; !proto_kafka_batch_decode(&rest, &batch);) {
            cr_assert_not(batch.attributes & PROTO_KAFKA_BATCH_CONTROL);
            offset = batch.base_offset + batch.last_offset_delta + 1;
            int codec = batch.attributes & PROTO_KAFKA_BATCH_COMPRESSION;
            if (codec) rt_buf_print(out, "codec%d", codec);
            for (struct rt_reader r = rt_reader_over(batch.records);
                 !codec && proto_kafka_record_next(&r, &record);)
                rt_buf_print(out, "%c", *record.key.data - (record.value.data ? 0 : 'a' - 'A'));
        }
    }
}

// Returns "WRITE/ACK" of the ledger that is being written.
static const char *quorums(void) {
    const char *full = rt_arena_print(&reading.arena, "persistent://public/default/%s-partition-0",
                                      partition.topic);
    const struct proto_ledger_metadata *metadata =
        ledger_metadata(cluster_topic(cluster_owner(full), full)->log->current->writer);
    static char text[16];
    snprintf(text, sizeof(text), "%u/%u", metadata->write_quorum, metadata->ack_quorum);
    return text;
}

static void behaviour_of(struct rt_buf *out) {
    const struct proto_kafka_produce_response_partition first = produce("abaBc");
    rt_buf_print(out, "error=%d stamped=%d", first.error_code, first.log_append_time_ms >= 0);
    if (first.error_code) return;
    rt_buf_print(out, " quorums=%s log=", quorums());
    cluster_pass_ms(10 * SECOND);
    log_print(out);
    cr_assert_eq(produce("a").error_code, 0);
    cluster_pass_ms(10 * SECOND);
    rt_buf_print(out, " later=");
    log_print(out);
}

static void behaviour_expect(const char *name, const char *wanted) {
    struct rt_buf text = {0};
    behaviour_of(&text);
    rt_buf_append(&text, RT_BYTES(" ", 2));
    cr_expect(strstr((const char *)text.data, wanted), "%s: '%s' lacks '%s'", name, text.data,
              wanted);
    rt_buf_fini(&text);
}

Test(sim_kafka_configs, each_config_is_read_back_and_takes_effect_or_is_refused) {
    begin();
    for (const struct row *row = rows; row < rows + KAFKA_TOPIC_CONFIGS; row++) {
        const char *name = row->config.name;
        cr_assert_eq(create(-1, &row->config, row->base),
                     row->is_refused ? PROTO_KAFKA_INVALID_CONFIG : 0, "%s", name);
        if (row->is_refused) continue;
        cr_expect(is_described(row->config), "%s", name);
        if (row->harmless) continue;
        behaviour_expect(name, row->with);
        cr_assert_eq(create(-1, NULL, row->base), 0);
        behaviour_expect(name, row->without);
    }
    cr_expect_eq(create(-1, &(struct pair){"max.message.bytes", "70000000"}, NULL),
                 PROTO_KAFKA_INVALID_CONFIG);
    end();
}

// BROKERS

// A value of NULL deletes the config.
static int16_t broker_alter(const char *broker, const char *name, const char *value) {
    struct proto_kafka_incremental_alter_configs_request_config config = {
        rt_bytes_of(name), value ? KAFKA_CONFIG_SET : KAFKA_CONFIG_DELETE,
        rt_bytes_of(value ? value : "")};
    struct proto_kafka_incremental_alter_configs_request_resource resource = {
        RESOURCE_BROKER, rt_bytes_of(broker), &config, 1};
    const struct proto_kafka_incremental_alter_configs_request request = {&resource, 1, false};
    int16_t error =
        SIM_KAFKA_CALL(&reading, incremental_alter_configs, 1, &request)->responses->error_code;
    cluster_pass_ms(SECOND);
    return error;
}

static const char *broker_name_of(const char *name) {
    size_t i = 0;
    while (strcmp(kafka_config_name(i), name) != 0) i++;
    return kafka_config_broker_name(i);
}

// The topic is loaded and cached before the default is set.
Test(sim_kafka_configs, each_default_of_all_brokers_takes_effect_on_existing_topics) {
    begin();
    for (const struct row *row = rows; row < rows + KAFKA_TOPIC_CONFIGS; row++) {
        if (!row->with) continue;
        const char *name = broker_name_of(row->config.name);
        cr_assert_eq(create(-1, NULL, row->base), 0);
        sim_kafka_find_leader(&reading, partition);
        log_print(&(struct rt_buf){0});
        reading.broker = !reading.broker;
        cr_assert_eq(broker_alter("", name, row->config.value), 0, "%s", name);
        cr_expect(is_described(row->config), "%s", name);
        behaviour_expect(name, row->with);
        cr_assert_eq(broker_alter("", name, NULL), 0, "%s", name);
        cr_expect(!is_described(row->config), "%s", name);
    }
    end();
}

Test(sim_kafka_configs, a_topics_config_precedes_the_default_which_outlasts_the_brokers) {
    begin();
    cr_assert_eq(broker_alter("", "log.retention.ms", "2000"), 0);
    sim_kafka_close(&reading);
    for (unsigned broker = 0; broker < 2; broker++) {
        cluster_kill(broker);
        cluster_start(broker);
    }
    cr_assert_eq(create(-1, &(struct pair){"retention.ms", "-1"}, NULL), 0);
    behaviour_expect("its own", "later=abaBca");
    cr_assert_eq(create(-1, NULL, NULL), 0);
    behaviour_expect("the default", "later= ");
    end();
}

Test(sim_kafka_configs, other_configs_of_brokers_are_refused) {
    begin();
    cr_expect_eq(broker_alter("", "log.retention.hours", "1"), PROTO_KAFKA_INVALID_REQUEST);
    cr_expect_eq(broker_alter("0", "log.retention.ms", "1"), PROTO_KAFKA_INVALID_REQUEST);
    cr_expect_eq(broker_alter("1", "log.retention.ms", "1"), PROTO_KAFKA_INVALID_REQUEST);
    cr_expect_eq(broker_alter("", "log.retention.ms", "soon"), PROTO_KAFKA_INVALID_CONFIG);
    cr_expect_eq(broker_alter("", "message.max.bytes", "70000000"), PROTO_KAFKA_INVALID_CONFIG);
    cr_expect_eq(broker_alter("", "log.cleaner.max.compaction.lag.ms", "5"), 0);
    cr_expect_eq(broker_alter("", "log.cleaner.min.compaction.lag.ms", "6"),
                 PROTO_KAFKA_INVALID_CONFIG);
    cr_expect_eq(create(-1, &(struct pair){"min.compaction.lag.ms", "6"}, NULL),
                 PROTO_KAFKA_INVALID_CONFIG);
    cr_expect_eq(broker_alter("", "leader.replication.throttled.rate", NULL), 0);
    end();
}

// THE REPLICATION FACTOR

static int16_t reassign(size_t factor) {
    struct proto_kafka_alter_partition_reassignments_request_partition replicas = {
        0, (int32_t[]){0, 1, 2, 3}, factor};
    struct proto_kafka_alter_partition_reassignments_request_topic topic = {
        rt_bytes_of(partition.topic), &replicas, 1};
    const struct proto_kafka_alter_partition_reassignments_request request = {.topics = &topic,
                                                                              .topics_count = 1};
    return SIM_KAFKA_CALL(&reading, alter_partition_reassignments, 0, &request)
        ->responses->partitions->error_code;
}

static void replicas_expect(size_t shown, const char *written) {
    cluster_pass_ms(SECOND);
    cr_assert_eq(produce("a").error_code, 0);
    cr_expect_str_eq(quorums(), written, "%s is not %s", quorums(), written);
    struct proto_kafka_metadata_request_topic topic = {.name = rt_bytes_of(partition.topic)};
    const struct proto_kafka_metadata_request request = {.topics = &topic, .topics_count = 1};
    const struct proto_kafka_metadata_response_partition *found =
        SIM_KAFKA_CALL(&reading, metadata, 9, &request)->topics->partitions;
    cr_assert_eq(found->replica_nodes_count, shown);
    cr_assert_eq(found->isr_nodes_count, shown < CLUSTER_BOOKIES ? shown : CLUSTER_BOOKIES);
    cr_expect_eq(found->replica_nodes[0], found->leader_id);
    for (size_t i = 0; i < shown; i++) {
        for (size_t k = 0; k < i; k++)
            cr_expect_neq(found->replica_nodes[i], found->replica_nodes[k]);
    }
}

Test(sim_kafka_configs, the_replication_factor_raises_the_quorums_as_far_as_there_are_bookies) {
    begin();
    cr_expect_eq(create(0, NULL, NULL), PROTO_KAFKA_INVALID_REPLICATION_FACTOR);
    cr_assert_eq(create(3, NULL, NULL), 0);
    replicas_expect(3, "3/2");
    cr_assert_eq(reassign(1), 0);
    replicas_expect(1, "2/2");
    cr_assert_eq(reassign(4), 0);
    replicas_expect(4, "3/2");
    cr_expect_eq(reassign(0), PROTO_KAFKA_INVALID_REPLICATION_FACTOR);
    end();
}

static void batch_send(int64_t producer_id, int16_t acks) {
    struct rt_buf batch = {0};
    struct proto_kafka_builder builder = proto_kafka_builder_begin(&batch, 0);
    builder.batch.producer_id = producer_id;
    builder.batch.producer_epoch = 0;
    builder.batch.base_sequence = 0;
    proto_kafka_builder_add(&builder, PROTO_KAFKA_ABSENT, (struct proto_kafka_record){0});
    proto_kafka_builder_end(&builder);
    struct proto_kafka_produce_request *request = sim_kafka_produce(
        &reading.arena, partition, rt_arena_copy(&reading.arena, rt_buf_bytes(&batch)));
    request->acks = acks;
    sim_kafka_send(&reading, &proto_kafka_produce_api, 8, request);
    rt_buf_fini(&batch);
}

static int16_t batch_error(void) {
    const struct proto_kafka_produce_response *response = sim_kafka_receive(&reading);
    cr_assert(response);
    return response->responses->partition_responses->error_code;
}

// The first batch with a producer id waits for the producers' cursor. The test ends its demand for
// replicas meanwhile, as the failed write of another producer does.
Test(sim_kafka_configs, a_batch_that_has_waited_still_gets_min_insync_replicas) {
    begin();
    struct rt_sim_node *bookie = cluster.world.bookies[0].sim_node;
    rt_sim_crash(bookie, RT_SIM_KILL);
    cluster_pass_ms(60 * SECOND);
    cr_assert_eq(create(3, &(struct pair){"min.insync.replicas", "3"}, NULL), 0);
    sim_kafka_find_leader(&reading, partition);
    batch_send(-1, 1);
    cr_assert_eq(batch_error(), 0);
    const char *full = rt_arena_print(&reading.arena, "persistent://public/default/%s-partition-0",
                                      partition.topic);
    const struct broker_topic *topic = cluster_topic(reading.broker, full);
    const struct bookie_registry *registry = topic->topics->storage->context.registry;
    rt_sim_start(bookie);
    while (bookie_registry_count(registry) < CLUSTER_BOOKIES) cluster_pass_ms(1);
    cr_assert_str_eq(quorums(), "2/2");

    batch_send(7, -1);
    while (!topic->log->acks_min) {
        cr_assert_not(sim_kafka_has_response(&reading));
        cr_assert(rt_sim_step(cluster.world.sim));
    }
    topic->log->acks_min = 0;
    cr_expect_eq(batch_error(), 0);
    cr_expect_str_eq(quorums(), "3/3");
    end();
}

// Leaves the namespace two of the three bookies.
static void bookies_isolate(void) {
    const struct bookie_registry *registry =
        cluster_service(0, 0)->topics->storage->context.registry;
    for (size_t i = 0; i < CLUSTER_BOOKIES; i++) {
        const struct rt_bytes id = bookie_registry_at(registry, i)->id;
        const char *path =
            rt_arena_print(&reading.arena, "/admin/v2/bookies/racks-info/%.*s?group=%s",
                           (int)id.size, (const char *)id.data, i ? "ours" : "others");
        cr_assert_eq(cluster_admin(0, "POST", path, "{\"rack\":\"/r\"}"), 204);
    }
    cr_assert_eq(cluster_admin(0, "POST",
                               "/admin/v2/namespaces/public/default/persistence/bookieAffinity",
                               "{\"bookkeeperAffinityGroupPrimary\":\"ours\"}"),
                 204);
    cluster_pass_ms(10 * SECOND);  // the first record of racks has no watch
}

Test(sim_kafka_configs, too_few_isolated_bookies_refuse_only_the_batches_that_need_more) {
    begin();
    bookies_isolate();
    cr_assert_eq(create(3, &(struct pair){"min.insync.replicas", "3"}, NULL), 0);
    sim_kafka_find_leader(&reading, partition);
    for (int64_t producer_id = -1; producer_id <= 0; producer_id++) {
        batch_send(producer_id, -1);
        batch_send(-1, 1);
        cr_expect_eq(batch_error(), PROTO_KAFKA_NOT_ENOUGH_REPLICAS);
        cr_expect_eq(batch_error(), 0);
    }
    end();
}

Test(sim_kafka_configs, an_earlier_demand_for_replicas_fails_no_later_batch) {
    begin();
    cr_assert_eq(create(3, &(struct pair){"min.insync.replicas", "3"}, NULL), 0);
    sim_kafka_find_leader(&reading, partition);
    batch_send(-1, -1);
    cr_assert_eq(batch_error(), 0);
    rt_sim_crash(cluster.world.bookies[0].sim_node, RT_SIM_KILL);
    cluster_pass_ms(60 * SECOND);
    batch_send(-1, 1);
    cr_expect_eq(batch_error(), 0);
    cr_expect_str_eq(quorums(), "2/2");
    rt_sim_start(cluster.world.bookies[0].sim_node);
    end();
}
