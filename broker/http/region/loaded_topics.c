// Adds the loaded topics to a tally. A replicator's backlog counts entries, including markers and
// entries from other clusters, so it is read to find the messages that would be lost.
#include <string.h>

#include "broker/http/region/topics.h"
#include "broker/features/queues/scheduled/scheduled.h"
#include "broker/features/replication/policy.h"
#include "broker/features/replication/positions/group_state.h"
#include "broker/features/replication/replication.h"
#include "broker/service/definitions/definitions.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/storage/log/managed_tiers.h"
#include "broker/storage/log/readers/scan.h"
#include "broker/topic/entry.h"

enum { TOPICS_A_TURN = 256, PROBES_MAX = 16, TIMEOUT_MS = 4000 };
enum { COMPARISON_POLLS = 200 };
// Polled because each namespace runs its own comparison with each other cluster, and nothing
// reports when the last one ends.
enum { COMPARISON_POLL_MS = 10 };
// Limits on what is read of one backlog, and of all backlogs on a loop. The rest is estimated from
// that sample.
enum { SAMPLE_ENTRIES = 1000, SAMPLE_BYTES = 2 << 20, LOOP_BYTES = 64 << 20 };

struct range {
    uint64_t next, last;  // ordinals; empty if `next` is higher
};

// Reads the backlogs of a topic. It outlives a visit that has run out of time.
struct probe {
    struct region_visit *visit;  // NULL: nothing waits for it
    struct rt_list link;
    struct broker_topic *topic;
    struct managed_scan scan;
    struct range range, later;          // `later` is read behind `range`
    uint64_t entries, bytes, messages;  // of `range`: those read, and the lost ones among them
    uint64_t tiered;                    // of `range`: entries in tiered storage, which are not read
    struct region_loss loss;
};

json_t *region_other_clusters(struct rt_bytes record, const char *local) {
    struct replication_policy policy = {0};
    json_t *others = json_array();
    replication_policy_read(record, RT_BYTES(NULL, 0), local, &policy);
    for (size_t i = 0; i < json_array_size(policy.clusters); i++) {
        json_t *name = json_array_get(policy.clusters, i);
        if (json_is_string(name) && strcmp(json_string_value(name), local) != 0 &&
            replication_policy_is_known(&policy, local))
            json_array_append(others, name);
    }
    json_decref(policy.clusters);
    return others;
}

static void walk_continue(struct rt_task *task);

static void walk_resume(struct region_visit *self) {
    if (self->is_walking) return;
    self->is_walking = true;
    rt_task_init(&self->task, walk_continue, "region.walk");
    rt_defer(self->topics->loop, &self->task);
}

// BACKLOGS

static void probe_add_to_tally(struct probe *probe) {
    struct region_visit *visit = probe->visit;
    region_tally_loss(visit->tally, broker_name_namespace(&probe->topic->name), probe->loss);
    rt_list_remove(&probe->link);
    probe->visit = NULL;
    visit->probe_count--;
}

// Whether the message is to be replicated, but no replicator has sent it yet.
static bool awaits_first_replication(const struct probe *probe, const struct managed_entry *entry,
                                     const struct broker_entry_facts *facts) {
    bool is_due = false;
    for (const struct broker_subscription *at = probe->topic->cursors; at; at = at->hh.next) {
        const char *cluster = at->cursor ? broker_replication_cluster(at) : NULL;
        struct rt_bytes schema;
        if (!cluster || !replication_entry_is_for(facts->parts.metadata, cluster, &schema))
            continue;
        if (broker_acks_has(broker_subscription_acks(at), entry->ordinal)) return false;
        is_due = true;
    }
    return is_due;
}

static void max_age_update(struct probe *probe, uint64_t time_ms) {
    uint64_t now_ms = broker_stats_now_ms(probe->topic->topics);
    if (now_ms > time_ms && now_ms - time_ms > probe->loss.age_ms)
        probe->loss.age_ms = now_ms - time_ms;
}

static struct probe *probe_of(struct managed_scan *scan) {
    return rt_container_of(scan, struct probe, scan);
}

static void on_backlog_entry(struct managed_scan *scan, const struct managed_entry *entry) {
    struct probe *probe = probe_of(scan);
    struct broker_entry_facts facts;
    size_t *bytes_left = &probe->visit->bytes_left;
    *bytes_left -= entry->payload.size < *bytes_left ? entry->payload.size : *bytes_left;
    probe->entries++;
    probe->bytes += entry->payload.size;
    if (broker_entry_facts(rt_slice_bytes(entry->payload), &facts) || facts.is_marker ||
        !awaits_first_replication(probe, entry, &facts))
        return;
    if (!probe->loss.messages) max_age_update(probe, facts.publish_ms);
    probe->messages += facts.messages;
    probe->loss.messages += facts.messages;
}

// Estimates the loss in the unread rest of the range. The loss is unknown if the sample had no lost
// message.
static void unread_loss_estimate(struct probe *probe) {
    struct region_loss *loss = &probe->loss;
    uint64_t unread = probe->tiered;
    if (probe->range.next <= probe->range.last) unread += probe->range.last - probe->range.next + 1;
    if (!unread) return;
    loss->is_unknown |= !probe->messages;
    loss->is_estimate |= probe->messages > 0;
    if (probe->messages) loss->messages += unread * probe->messages / probe->entries;
}

// Returns false if no range is left.
static bool range_advance(struct probe *probe) {
    probe->range = probe->later;
    probe->later = (struct range){1, 0};
    probe->entries = probe->bytes = probe->messages = probe->tiered = 0;
    return probe->range.next <= probe->range.last;
}

static void probe_read(struct probe *probe);

static void probe_free(struct probe *probe) {
    struct broker_topic *topic = probe->topic;
    rt_free(probe);
    broker_topic_drop(topic);
}

// After an error, the rest of the range is estimated like any other unread part.
static void on_backlog_scanned(struct managed_scan *scan, rt_err err) {
    struct probe *probe = probe_of(scan);
    struct region_visit *visit = probe->visit;
    (void)err;
    if (!visit) return probe_free(probe);
    probe->range.next = scan->next;
    unread_loss_estimate(probe);
    if (range_advance(probe)) {
        if (probe->topic->state == BROKER_TOPIC_READY) return probe_read(probe);
        probe->loss.is_unknown = true;
    }
    probe_add_to_tally(probe);
    walk_resume(visit);
    probe_free(probe);
}

static void offloaded_entries_skip(struct probe *probe) {
    const struct managed_ledger *log = probe->topic->log;
    const uint64_t first = probe->scan.next;
    uint64_t next = managed_ledger_next_local(log, first);
    if (next == first) return;
    uint64_t time_ms = managed_ledger_time_estimate(log, first);
    if (time_ms && !probe->loss.messages) max_age_update(probe, time_ms);
    if (next > probe->range.last) next = probe->range.last + 1;
    probe->tiered += next - first;
    probe->scan.next = next;
}

// A sample has at least one entry, even if the loop's read budget is used up.
static unsigned before_read(struct managed_scan *scan) {
    struct probe *probe = probe_of(scan);
    const bool has_bytes = probe->visit->bytes_left && probe->bytes < SAMPLE_BYTES;
    if (scan->next > probe->range.last || probe->entries >= SAMPLE_ENTRIES ||
        (probe->entries && !has_bytes))
        return 0;
    offloaded_entries_skip(probe);
    return has_bytes ? (unsigned)(SAMPLE_ENTRIES - probe->entries) : 1;
}

static bool is_canceled(struct managed_scan *scan) {
    return !probe_of(scan)->visit || probe_of(scan)->topic->state != BROKER_TOPIC_READY;
}

static void probe_read(struct probe *probe) {
    static const struct managed_scan_calls calls = {.on_entry = on_backlog_entry,
                                                    .is_canceled = is_canceled,
                                                    .on_done = on_backlog_scanned,
                                                    .before_read = before_read};
    managed_scan_start(&probe->scan, probe->topic->log, probe->range.next, probe->range.last,
                       &calls);
}

static uint64_t first_unacked_ordinal(const struct broker_subscription *cursor) {
    return broker_acks_next_open(
        broker_subscription_acks(cursor),
        broker_ledger_list_first(managed_ledger_spans(cursor->topic->log)) + 1);
}

// Returns the range before `end` in which this cursor has skipped messages that slower replicators
// still have to send.
static struct range left_out_range_of(const struct broker_subscription *cursor, uint64_t end) {
    uint64_t last =
        broker_ordinal_upto(managed_ledger_spans(cursor->topic->log),
                            replication_cursor_position(cursor->cursor, REPLICATION_LEFT_OUT));
    struct range range = {end, last < end ? last : end - 1};
    for (const struct broker_subscription *at = cursor->topic->cursors; at; at = at->hh.next) {
        if (at->cursor && broker_replication_cluster(at) && first_unacked_ordinal(at) < range.next)
            range.next = first_unacked_ordinal(at);
    }
    return range;
}

// Counts the backlog of `cursor`, which belongs to the cluster that has the most messages.
static void backlog_count(struct region_visit *self, const struct broker_subscription *cursor) {
    struct broker_topic *topic = cursor->topic;
    const struct rt_bytes space = broker_name_namespace(&topic->name);
    struct range backlog = {first_unacked_ordinal(cursor),
                            broker_ledger_list_last(managed_ledger_spans(topic->log))};
    int64_t compacted;
    struct probe plan = {.visit = self,
                         .topic = topic,
                         .range = left_out_range_of(cursor, backlog.next),
                         .later = backlog};
    bool has_entries = plan.range.next <= plan.range.last || range_advance(&plan);
    plan.loss.is_unknown =
        managed_cursor_number(cursor->cursor, REPLICATION_COMPACTED_LEDGER, &compacted) ||
        (has_entries && self->is_late);
    if (!has_entries || self->is_late) return region_tally_loss(self->tally, space, plan.loss);
    struct probe *probe = RT_NEW(struct probe);
    *probe = plan;
    rt_list_push_back(&self->probes, &probe->link);
    self->probe_count++;
    broker_topic_hold(topic);
    probe_read(probe);
}

// ONE TOPIC

static bool namespace_replicates(struct region_visit *self, struct rt_bytes space) {
    const struct broker_namespaces *spaces = &self->topics->spaces;
    const json_t *known = json_object_getn(self->replicates, (const char *)space.data, space.size);
    if (known) return json_is_true(known);
    json_t *others = region_other_clusters(broker_namespace_record(spaces, space), spaces->cluster);
    bool replicates = json_array_size(others) > 0;
    json_decref(others);
    json_object_setn_new_nocheck(self->replicates, (const char *)space.data, space.size,
                                 json_boolean(replicates));
    return replicates;
}

// A message is safe once one other cluster has it. Returns the cursor of the cluster that has the
// most; NULL: the topic has no replicator.
static const struct broker_subscription *replicators_check(struct region_visit *self,
                                                           const struct broker_topic *topic) {
    const struct broker_subscription *best = NULL;
    for (const struct broker_subscription *at = topic->cursors; at; at = at->hh.next) {
        struct broker_replication_view view;
        if (!at->cursor || !broker_replication_view(at, &view)) continue;
        if (*view.trouble)
            region_tally_trouble(self->tally, broker_name_namespace(&topic->name),
                                 broker_replication_cluster(at), view.trouble);
        if (!best || broker_subscription_acks(at)->done > broker_subscription_acks(best)->done)
            best = at;
    }
    return best;
}

static void subscriptions_check(struct region_visit *self, const struct broker_topic *topic) {
    for (const struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        struct rt_buf subject = {0};
        if (!at->cursor || replication_position_is_replicated(at) ||
            !region_counts_subscription(rt_bytes_of(at->name)))
            continue;
        rt_buf_print(&subject, "%s on %s", at->name, topic->full);
        region_tally_gap(self->tally,
                         &(struct broker_gap){.kind = BROKER_GAP_SUBSCRIPTION,
                                              .space = broker_name_namespace(&topic->name),
                                              .subject = rt_buf_bytes(&subject),
                                              .count = 1});
        rt_buf_fini(&subject);
    }
}

static bool needs_replication(const struct broker_topic *topic) {
    return broker_name_holds_delays(&topic->name) ? broker_scheduled_count(topic) > 0
                                                  : !managed_ledger_is_shadow(topic->log);
}

static void topic_check(struct region_visit *self, const struct broker_topic *topic) {
    if (topic->state != BROKER_TOPIC_READY || !region_counts_topic(&topic->name)) return;
    const struct rt_bytes space = broker_name_namespace(&topic->name);
    const struct broker_subscription *cursor = replicators_check(self, topic);
    if (!cursor && !namespace_replicates(self, space)) return;
    region_tally_loaded(self->tally, space, topic->name.full);
    if (!cursor && needs_replication(topic))
        region_tally_gap(self->tally, &(struct broker_gap){.kind = BROKER_GAP_TOPIC,
                                                           .space = space,
                                                           .subject = topic->name.full,
                                                           .count = 1});
    if (!cursor) return;
    subscriptions_check(self, topic);
    backlog_count(self, cursor);
}

// THE LOOPS

static void on_arrived_at_shard(struct rt_task *task);

static void on_visit_returned(struct rt_task *task) {
    struct region_visit *self = rt_container_of(task, struct region_visit, task);
    json_decref(self->replicates);
    self->done(self);
}

static void shard_visit(struct region_visit *self, unsigned shard) {
    bool is_over = shard == self->site->shard_count;
    self->shard = shard;
    rt_task_init(&self->task, is_over ? on_visit_returned : on_arrived_at_shard, "region.visit");
    rt_post(self->site->shards[is_over ? 0 : shard].topics->loop, &self->task);
}

static void gap_add(struct broker_gap_report *report, const struct broker_gap *gap) {
    region_tally_gap(rt_container_of(report, struct region_visit, report)->tally, gap);
}

static void walk_continue(struct rt_task *task) {
    struct region_visit *self = rt_container_of(task, struct region_visit, task);
    struct broker_topics *topics = self->topics;
    self->is_walking = false;
    for (unsigned i = 0; i < TOPICS_A_TURN && self->walk.next && self->probe_count < PROBES_MAX;
         i++) {
        const struct broker_topic *topic = self->walk.next;
        self->walk.next = topic->hh.next;
        topic_check(self, topic);
    }
    if (self->walk.next && self->probe_count < PROBES_MAX) return walk_resume(self);
    if (self->probe_count) return;
    rt_list_each (node, &topics->gap_sources) {
        struct broker_gap_source *source = rt_container_of(node, struct broker_gap_source, link);
        source->tell(source, &self->report);
    }
    rt_timer_cancel(&self->timeout);
    broker_walk_end(topics, &self->walk);
    broker_topics_drop(topics);
    shard_visit(self, self->shard + 1);
}

static void timeout_fire(struct rt_timer *timer) {
    struct region_visit *self = rt_container_of(timer, struct region_visit, timeout);
    self->is_late = true;
    rt_list_each_safe (node, &self->probes) {
        struct probe *probe = rt_container_of(node, struct probe, link);
        probe->loss.is_unknown = true;
        probe_add_to_tally(probe);
    }
    walk_resume(self);
}

// The topics are still open here, because the admin API closes before they do.
static void on_arrived_at_shard(struct rt_task *task) {
    struct region_visit *self = rt_container_of(task, struct region_visit, task);
    struct broker_topics *topics = self->topics = self->site->shards[self->shard].topics;
    self->is_late = false;
    self->bytes_left = LOOP_BYTES;
    broker_topics_hold(topics);
    broker_walk_add(topics, &self->walk);
    self->walk.next = topics->items;
    rt_timer_init(&self->timeout, topics->loop, timeout_fire, "region.timeout");
    rt_timer_after(&self->timeout, TIMEOUT_MS * RT_NS_PER_MS);
    walk_resume(self);
}

static void comparison_poll(struct rt_timer *timer) {
    struct region_visit *self = rt_container_of(timer, struct region_visit, timeout);
    if (self->polls++ < COMPARISON_POLLS && broker_definitions_are_comparing(self->site->service))
        return rt_timer_after(timer, COMPARISON_POLL_MS * RT_NS_PER_MS);
    shard_visit(self, 0);
}

void region_visit_start(struct region_visit *visit) {
    visit->replicates = json_object();
    visit->report.add = gap_add;
    rt_list_init(&visit->probes);
    rt_timer_init(&visit->timeout, visit->site->topics->loop, comparison_poll, "region.comparison");
    comparison_poll(&visit->timeout);
}
