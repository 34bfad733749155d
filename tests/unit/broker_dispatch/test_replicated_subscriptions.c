// Snapshots of replicated subscriptions. The linker redirects the publishing of markers here.
#include "broker/features/features.h"
#include "broker/features/replication/replicated_subscriptions.h"
#include "tests/unit/broker_dispatch/stage.h"

static struct {
    struct replicated_subscriptions *self;
    struct rt_buf written;  // the last marker; empty: none
} test;

void __real_broker_producer_publish(struct broker_producer *producer,
                                    struct broker_publish *publish,
                                    const struct broker_entry_facts *facts, struct rt_slice entry,
                                    broker_publish_done_fn *done);
void __wrap_broker_producer_publish(struct broker_producer *producer,
                                    struct broker_publish *publish,
                                    const struct broker_entry_facts *facts, struct rt_slice entry,
                                    broker_publish_done_fn *done);
void __wrap_broker_producer_publish(struct broker_producer *producer,
                                    struct broker_publish *publish,
                                    const struct broker_entry_facts *facts, struct rt_slice entry,
                                    broker_publish_done_fn *done) {
    if (!test.self) return __real_broker_producer_publish(producer, publish, facts, entry, done);
    rt_buf_clear(&test.written);
    rt_buf_append(&test.written, rt_slice_bytes(entry));
    done(publish, RT_OK);
}

static struct replication_marker written(void) {
    struct broker_entry_facts facts;
    struct replication_marker marker;
    cr_assert(!broker_entry_facts(rt_buf_bytes(&test.written), &facts));
    cr_assert(!replication_marker_decode(facts.marker, facts.parts.payload, &marker));
    return marker;
}

// The replicator to `cluster` reads its answer at this ordinal.
static void answered(const char *cluster, uint64_t ordinal) {
    struct rt_buf entry = {0};
    struct broker_entry_facts facts;
    const struct managed_entry read = {.ordinal = ordinal,
                                       .position = {STAGE_LEDGER, (int64_t)ordinal - 1}};
    const struct replication_marker marker = {.type = REPLICATION_RESPONSE,
                                              .id = written().id,
                                              .positions = {{rt_bytes_of(cluster), {1, 1}}},
                                              .count = 1};
    replication_marker_encode(&marker, RT_BYTES(NULL, 0), 1, &entry);
    cr_assert(!broker_entry_facts(rt_buf_bytes(&entry), &facts));
    replicated_subscriptions_on_marker(test.self, cluster, &read, &facts);
    rt_buf_fini(&entry);
}

static void take_snapshot(struct stage *stage) {
    const struct rt_bytes clusters[] = {RT_BYTES_LITERAL("north"), RT_BYTES_LITERAL("west")};
    stage->topics.spaces.cluster = "east";
    test.self = replicated_subscriptions_new(&stage->topic, NULL);
    cr_assert(replicated_subscription_mark(stage_cursor(stage, "moving")));
    cr_assert(replicated_subscriptions_tick(test.self, clusters, 2, true));
    answered("north", 10);
    answered("west", 11);
    answered("west", 30);
    answered("north", 20);  // the replicator to this cluster is slower
    cr_assert_eq(written().type, REPLICATION_SNAPSHOT);
    cr_expect_eq(written().local.entry, 29, "messages before the answer of west are left out");
    replicated_subscriptions_free(test.self);
    test.self = NULL;
    rt_buf_fini(&test.written);
}

Test(broker_replicated_subscriptions, a_snapshot_lies_behind_all_answers) {
    struct stage stage;
    stage_open(&stage);
    stage_turn(&stage, take_snapshot);
    stage_close(&stage);
}
