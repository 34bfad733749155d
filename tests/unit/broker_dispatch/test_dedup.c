// Which entries count as duplicates on a topic that gets messages of another cluster.
#include "broker/features/dedup/dedup.h"
#include "broker/features/features.h"
#include "tests/unit/broker_dispatch/stage.h"

static struct broker_dedup *dedup;
static struct broker_producer producer;

static unsigned looks;  // how often sequence ids were read

rt_err __real_broker_sequence_ids_of(struct rt_bytes entry, struct broker_sequence_ids *ids);
rt_err __wrap_broker_sequence_ids_of(struct rt_bytes entry, struct broker_sequence_ids *ids);
rt_err __wrap_broker_sequence_ids_of(struct rt_bytes entry, struct broker_sequence_ids *ids) {
    looks++;
    return __real_broker_sequence_ids_of(entry, ids);
}

static void deduplicates(struct stage *stage, bool is_on) {
    stage->topic.settings.deduplicates = is_on;
    broker_topic_features_configure(&stage->topic);
}

// Deduplication is on, as it is after the first entry of a replicator.
static void begin(struct stage *stage) {
    dedup = RT_NEW(struct broker_dedup);
    rt_list_init(&stage->topic.producers);
    stage->topic.name.is_persistent = true;
    broker_feature_add(&stage->topic, &dedup->feature, &broker_feature_dedup);
    dedup->state = BROKER_DEDUP_ON;
    dedup->has_lasting = true;
    producer = (struct broker_producer){
        .name = RT_BYTES_LITERAL("p"), .topic = &stage->topic, .state = BROKER_PRODUCER_IN};
    rt_list_push_back(&stage->topic.producers, &producer.link);
}

static void end(struct stage *stage) {
    broker_feature_dedup.on_producer_removed(&dedup->feature, &producer);
    rt_list_remove(&producer.link);
    dedup->state = BROKER_DEDUP_OFF;
    broker_features_destroy(&stage->topic);
}

// Begins to publish an entry of the producer `p`. Returns whether it is to be stored.
static bool begins(struct broker_publish *publish, uint64_t sequence) {
    struct rt_buf entry = {0};
    struct rt_writer w = rt_writer_into(&entry);
    const struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES_LITERAL("p"),
                                                   .sequence_id = sequence};
    publish->producer = &producer;
    publish->topic = producer.topic;
    proto_pulsar_entry_encode(&metadata, RT_BYTES(NULL, 0), &w);
    enum broker_publish_decision decision =
        broker_feature_dedup.check_publish(&dedup->feature, publish, rt_buf_bytes(&entry));
    rt_buf_fini(&entry);
    return decision == BROKER_PUBLISH_CONTINUE;
}

// Publishes an entry of the producer `p`. Returns whether it is stored.
static bool publishes(uint64_t sequence) {
    struct broker_publish publish = {0};
    bool is_new = begins(&publish, sequence);
    if (is_new) broker_feature_dedup.on_append_done(&dedup->feature, &publish, RT_OK);
    return is_new;
}

static void switch_over(struct stage *stage) {
    deduplicates(stage, true);
    cr_expect(publishes(100) && !publishes(100));
    deduplicates(stage, false);
    looks = 0;
    cr_expect(publishes(0) && publishes(1));  // the producer has begun again
    cr_expect_eq(looks, 0);
    deduplicates(stage, true);
    cr_expect(publishes(2), "a new message counts as a duplicate");
}

Test(broker_dedup, sequence_ids_are_forgotten_while_deduplication_is_off) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, begin);
    stage_turn(&stage, switch_over);
    stage_turn(&stage, end);
    stage_close(&stage);
}

// The second entry waits for another feature while the first one is being written.
static void wait_for_another(struct stage *stage) {
    struct broker_publish first = {0}, second = {0};
    deduplicates(stage, true);
    cr_expect(begins(&first, 100) && begins(&second, 101));
    broker_feature_dedup.on_append_done(&dedup->feature, &second, RT_EREFUSED);
    cr_expect(begins(&second, 101), "an entry that was never stored counts as a duplicate");
    broker_feature_dedup.on_append_done(&dedup->feature, &first, RT_OK);
    broker_feature_dedup.on_append_done(&dedup->feature, &second, RT_OK);
    cr_expect(!publishes(100) && !publishes(101) && publishes(102));
}

Test(broker_dedup, an_entry_that_has_waited_is_no_duplicate) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, begin);
    stage_turn(&stage, wait_for_another);
    stage_turn(&stage, end);
    stage_close(&stage);
}

static void replicate(struct stage *stage) {
    producer.name = RT_BYTES_LITERAL("pulsar.repl.west-->east");
    producer.is_replicator = true;
    deduplicates(stage, false);
    broker_feature_dedup.on_producer_added(&dedup->feature, &producer);
    cr_expect(publishes(100));
    cr_expect(publishes(0), "the producer in the other cluster has begun again");
}

Test(broker_dedup, entries_without_a_source_position_need_deduplication_to_be_on) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, begin);
    stage_turn(&stage, replicate);
    stage_turn(&stage, end);
    stage_close(&stage);
}

static void replicator_arrives(struct stage *stage) {
    static const struct broker_producer replicator = {.is_replicator = true};
    rt_list_init(&stage->topic.producers);
    broker_admission_init(&stage->topic);
    stage->topic.name.is_persistent = true;
    stage_fail_cursors(1);
    broker_feature_dedup.before_producer_add(&stage->topic, &replicator);
}

static void admission_check(struct stage *stage) {
    static const struct broker_producer replicator = {.name = RT_BYTES_LITERAL("r"),
                                                      .is_replicator = true},
                                        local = {.name = RT_BYTES_LITERAL("p")};
    struct broker_feature *feature = stage->topic.features;
    dedup = rt_container_of(feature, struct broker_dedup, feature);
    cr_expect(broker_feature_dedup.is_producer_ready(feature, &local));
    cr_expect_eq(broker_feature_dedup.is_producer_ready(feature, &replicator),
                 dedup->state == BROKER_DEDUP_ON);
    cr_expect_eq(stage->topic.state, BROKER_TOPIC_READY);
}

static void cursor_free(struct stage *stage) {
    dedup->state = BROKER_DEDUP_OFF;
    broker_acks_fini(&dedup->cursor->acks);
    rt_free(dedup->cursor);
    broker_features_destroy(&stage->topic);
}

Test(broker_dedup, failed_cursor_is_opened_again_and_clients_of_the_topic_go_on) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, replicator_arrives);
    stage_turn(&stage, admission_check);
    cr_expect_eq(dedup->state, BROKER_DEDUP_FAILED);
    stage_pass_ms(&stage, 1000);
    stage_turn(&stage, admission_check);
    cr_expect_eq(dedup->state, BROKER_DEDUP_ON);
    stage_turn(&stage, cursor_free);
    stage_close(&stage);
}

static void closes_after_failure(struct stage *stage) {
    static const struct broker_producer replicator = {.name = RT_BYTES_LITERAL("r"),
                                                      .is_replicator = true};
    uint64_t consumed = 0;
    (void)stage;
    dedup->state = BROKER_DEDUP_CLOSING;
    cr_expect(!broker_feature_dedup.is_producer_ready(&dedup->feature, &replicator));
    dedup->state = BROKER_DEDUP_OPENING;
    cr_expect(!broker_feature_dedup.limit_trim(&dedup->feature, &consumed));
}

// Its entries would be stored twice, or the positions of earlier ones be forgotten.
Test(broker_dedup, replicators_and_trimming_wait_while_it_begins_again) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, begin);
    stage_turn(&stage, closes_after_failure);
    stage_turn(&stage, end);
    stage_close(&stage);
}
