// The sweeper and dispatch on the same backlog.
#include "broker/features/features.h"
#include "broker/features/queues/shared/sweeper.h"
#include "tests/sim/queues/filters/workers.h"

enum { ENTRIES = 500 };

// A sweeper of the test's own, which counts the entries that it gets and removes none.
static struct {
    struct broker_subscription *subscription;
    struct queue_sweeper_owner owner;
    struct queue_sweeper *sweeper;
    unsigned judged;
} watch;

static bool entry_count(struct queue_sweeper_owner *owner, const struct managed_entry *entry,
                        const struct broker_entry_facts *facts) {
    (void)owner, (void)entry, (void)facts;
    watch.judged++;
    return false;
}

static void watch_start(void *argument) {
    (void)argument;
    watch.owner =
        (struct queue_sweeper_owner){.kind = &broker_feature_filters, .removes = entry_count};
    watch.sweeper = queue_sweeper_new(watch.subscription, &watch.owner);
}

static void watch_end(void *argument) {
    (void)argument;
    queue_sweeper_close(watch.sweeper);
}

// The entries are so large that a read returns fewer than the sweeper has asked for.
Test(filters, the_sweeper_leaves_a_backlog_of_large_entries_to_dispatch) {
    static struct worker worker = {.condition = "n = 0 OR n = 499", .queue_size = 1};
    const char *name = "persistent://public/default/t";
    workers_open(1, PROTO_PULSAR_COMPRESSION_NONE);
    workers_set_filter("", true);
    workers_pad(PADDING_MAX);
    for (unsigned n = 0; n < ENTRIES; n++) workers_send(n, 1);
    workers_admin("PUT", "/unload", NULL);
    worker_open(&worker);
    struct broker_topic *topic = cluster_topic(cluster_owner(name), name);
    watch.subscription = broker_topic_subscription(topic, RT_BYTES_LITERAL("s"));
    cluster_run(topic->loop, watch_start, NULL);
    for (unsigned ms = 0; !watch.judged; ms++, cluster_pass_ms(1)) cr_assert_lt(ms, 10000);
    cr_assert_lt(watch.judged, ENTRIES / 4);
    worker_await(&worker, 2);
    cr_assert_lt(watch.judged, ENTRIES / 2, "the sweeper has read %u entries", watch.judged);
    cluster_run(topic->loop, watch_end, NULL);
    worker_close(&worker);
    workers_close();
}
