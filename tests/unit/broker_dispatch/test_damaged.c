// Deduplication starts although some entries are damaged in all replicas.
#include "broker/features/dedup/dedup.h"
#include "tests/unit/broker_dispatch/stage.h"

static void load(struct stage *stage) {
    stage->topic.name.is_persistent = true;
    rt_list_init(&stage->topic.waiting);
    broker_admission_init(&stage->topic);
    stage->topic.settings.deduplicates = true;
    broker_topic_features_configure(&stage->topic);
}

static struct broker_dedup *dedup_of(const struct stage *stage) {
    return rt_container_of(stage->topic.features, struct broker_dedup, feature);
}

static void unload(struct stage *stage) {
    struct managed_cursor *cursor = dedup_of(stage)->cursor;
    dedup_of(stage)->state = BROKER_DEDUP_OFF;
    dedup_of(stage)->cursor = NULL;
    broker_features_destroy(&stage->topic);
    if (cursor) broker_acks_fini(&cursor->acks);
    rt_free(cursor);
}

Test(broker_damaged, deduplication_starts_without_damaged_entries) {
    struct stage stage;
    stage_open(&stage);
    stage_append(&stage, 10, (struct stage_message){0});
    stage_fail_reads(4, 5, RT_ECORRUPT);
    stage_turn(&stage, load);
    cr_expect_eq(dedup_of(&stage)->state, BROKER_DEDUP_ON);
    cr_expect_eq(dedup_of(&stage)->known, 10);
    stage_turn(&stage, unload);
    stage_close(&stage);
}
