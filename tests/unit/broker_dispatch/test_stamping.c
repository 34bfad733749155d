// Broker entry metadata: the message index continues after the last entry of the topic. Offsets
// pass those of failed appends.
#include "broker/features/entry_metadata.h"
#include "broker/features/offsets/state.h"
#include "tests/unit/broker_dispatch/stage.h"

static struct rt_slice stored;

static struct rt_slice entry_of(const struct stage *stage, struct rt_bytes label,
                                const char *text) {
    enum { LABEL_MAGIC = 0x0e02 };
    const struct proto_pulsar_metadata metadata = {.producer_name = RT_BYTES_LITERAL("p"),
                                                   .publish_time = 5};
    struct rt_buf bytes = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    rt_write_be16(&w, LABEL_MAGIC);
    rt_write_be32(&w, (uint32_t)label.size);
    rt_write_bytes(&w, label);
    proto_pulsar_entry_encode(&metadata, rt_bytes_of(text), &w);
    rt_buf_append(&bytes, rt_bytes_of(text));
    struct rt_slice entry =
        rt_slice_copy(rt_loop_slabs(stage->topic.loop), NULL, rt_buf_bytes(&bytes));
    rt_buf_fini(&bytes);
    return entry;
}

static void load(struct stage *stage) {
    stage->topic.settings.adds_broker_times = stage->topic.settings.adds_indexes = true;
    stage->topic.name.is_persistent = true;
    rt_list_init(&stage->topic.waiting);
    broker_feature_entry_metadata.on_topic_load(&stage->topic, false);
}

static void publish(struct stage *stage) {
    uint8_t label[BROKER_ENTRY_HEADROOM];
    struct broker_append append = {.metadata = rt_writer_over(label, sizeof(label))};
    struct broker_publish publish = {.stored = {.messages = 3}};
    broker_feature_entry_metadata.before_append(stage->topic.features, &publish, &append);
    stored = entry_of(stage, RT_BYTES(label, append.metadata.written), "batch of three");
    stage_store(stage, stored);
}

static void unload(struct stage *stage) {
    rt_slice_drop(&stored);
    broker_features_destroy(&stage->topic);
}

static void check(const struct stage *stage, uint64_t index) {
    struct proto_pulsar_broker_metadata metadata;
    struct broker_entry_facts facts;
    struct rt_arena arena = {0};
    cr_assert_eq(broker_entry_facts(rt_slice_bytes(stored), &facts), RT_OK);
    cr_assert_eq(proto_pb_decode(&proto_pulsar_broker_metadata_message, facts.parts.broker_metadata,
                                 &arena, &metadata),
                 RT_OK);
    cr_expect_eq(metadata.index, index);
    cr_expect_eq(metadata.broker_timestamp, stage->now_ms);
    cr_expect_eq(facts.publish_ms, stage->now_ms,
                 "the broker's timestamp replaces that of the producer");
    cr_expect(rt_bytes_equal(facts.parts.payload, RT_BYTES_LITERAL("batch of three")));
    cr_expect(facts.parts.has_checksum && proto_pulsar_entry_is_intact(&facts.parts));
    rt_arena_fini(&arena);
}

Test(broker_stamping, message_index_continues_after_a_restart) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, load);
    stage_turn(&stage, publish);
    check(&stage, 2);
    stage_turn(&stage, unload);
    stage_pass_ms(&stage, 1000);
    stage_turn(&stage, load);
    stage_turn(&stage, publish);
    check(&stage, 5);
    stage_turn(&stage, unload);
    stage_close(&stage);
}

static void publish_more(struct stage *stage) {
    rt_slice_drop(&stored);
    publish(stage);
}

// Each damaged entry counts as one message, because its size is not known.
Test(broker_stamping, message_index_continues_after_damaged_entries) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, load);
    stage_turn(&stage, publish);
    stage_turn(&stage, publish_more);
    stage_turn(&stage, publish_more);
    stage_turn(&stage, unload);
    stage_fail_reads(2, 3, RT_ECORRUPT);
    stage_turn(&stage, load);
    cr_expect_eq(stage.topic.err, RT_OK);
    cr_expect_eq(
        rt_container_of(stage.topic.features, struct broker_entry_metadata, feature)->index, 2 + 2);
    stage_turn(&stage, publish);
    stage_turn(&stage, unload);
    stage_close(&stage);
}

// Stamps two batches of three whose appends fail, and returns the offset of the next entry.
static int64_t offset_after_failures(struct stage *stage) {
    const struct broker_entry_facts facts = {.messages = 3, .is_replicated = true};
    struct broker_offsets *offsets = RT_NEW(struct broker_offsets);
    struct broker_publish publishes[3];
    uint8_t label[3 * BROKER_ENTRY_HEADROOM];
    struct broker_append append = {.metadata = rt_writer_over(label, sizeof(label))};
    offsets->is_known = true;
    offsets->next = offsets->segments.end.offset = 10;
    rt_list_init(&offsets->queries);
    broker_feature_add(&stage->topic, &offsets->feature, &broker_feature_offsets);
    for (unsigned i = 0; i < 3; i++) {
        publishes[i] =
            (struct broker_publish){.topic = &stage->topic, .facts = &facts, .is_appended = true};
        for (unsigned failed = 0; i == 2 && failed < 2; failed++)
            broker_feature_offsets.on_append_done(&offsets->feature, &publishes[failed],
                                                  RT_EUNREACHABLE);
        broker_feature_offsets.before_append(&offsets->feature, &publishes[i], &append);
    }
    broker_features_destroy(&stage->topic);
    return publishes[2].offset;
}

static void failures_check(struct stage *stage) {
    rt_list_init(&stage->log.queue);
    rt_list_init(&stage->log.sent);
    cr_expect_eq(offset_after_failures(stage), 16);
}

Test(broker_stamping, offsets_of_failed_appends_stay_unused) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, failures_check);
    stage_close(&stage);
}
