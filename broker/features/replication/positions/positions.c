// The feature `positions`: follows the subscriptions and new entries of a topic, and runs the
// periodic tick.
#include <assert.h>
#include <string.h>

#include "broker/features/replication/markers.h"
#include "broker/features/replication/policy.h"
#include "broker/features/replication/positions/lacks.h"
#include "broker/features/replication/positions/state.h"
#include "broker/features/replication/replication.h"
#include "broker/features/replication/replicator_private.h"
#include "broker/topic/mirror.h"
#include "broker/types/unreplicated_state.h"
#include "runtime/log.h"

enum { MS_PER_S = 1000 };

// An entry that is being stored.
struct append {
    const struct broker_publish *publish;  // NULL: it has ended
    struct origin_run run;
    struct rt_buf *report;  // the name of its cluster, then the report; NULL: it is none
    size_t name_size;
};

// Returns NULL unless the subscription's position is being replicated now.
static struct positions *ready_positions_of(const struct broker_subscription *subscription) {
    const struct broker_topic *topic = subscription->topic;
    bool is_ready = topic->settings.replicates && topic->state == BROKER_TOPIC_READY;
    return is_ready && replication_position_is_replicated(subscription) ? positions_of(topic)
                                                                        : NULL;
}

// SUBSCRIPTIONS

static void before_subscription_close(struct broker_subscription *subscription, bool) {
    struct traveller *self = traveller_find(subscription);
    if (!self) return;
    broker_note_remove(&subscription->notes, &self->note);
    broker_acks_fini(&self->told);
    broker_ordinal_set_clear(&self->retries);
    broker_ordinal_set_clear(&self->partials);
    rt_free(self);
}

static void on_subscription_open(struct broker_subscription *subscription) {
    struct positions *self = positions_of(subscription->topic);
    if (self) positions_tick_later(self);
}

static void group_position_change_record(struct broker_subscription *subscription, bool goes_back) {
    if (goes_back) traveller_detect_changes(traveller_get_or_create(subscription));
    struct replication_group group = replication_group_load(subscription);
    int64_t now_ms = (int64_t)broker_stats_now_ms(subscription->topic->topics);
    // Rounds a share group's time to seconds, so that the stored value does not change with every
    // acknowledgement.
    group.moved_ms = subscription->is_mirror ? now_ms : now_ms - now_ms % MS_PER_S;
    group.flags &= ~REPLICATION_GROUP_IS_COPY;
    if (goes_back) group.epoch = now_ms > group.epoch ? now_ms : group.epoch + 1;
    replication_group_store(subscription, &group);
    if (goes_back) {
        traveller_on_cursor_reset(traveller_get_or_create(subscription));
        replication_cursor_flush(subscription->cursor);
    }
    broker_subscription_record_consumed(subscription);
}

static void deletion_report(struct broker_subscription *subscription) {
    struct positions *self = ready_positions_of(subscription);
    if (!self) return;
    traveller_detect_changes(traveller_get_or_create(subscription));
    const struct report_item head = reporter_section_header(subscription);
    report_add(&self->report, &head);
    struct report_item item = {.kind = REPORT_DELETED};
    item.deletion.time_ms = broker_stats_now_ms(subscription->topic->topics);
    item.deletion.heard_ms = (uint64_t)replication_group_load(subscription).heard_ms;
    report_add(&self->report, &item);
    reporter_send(self);
}

static void on_cursor_reset(struct broker_subscription *subscription) {
    struct traveller *self = traveller_find(subscription);
    if (self) traveller_on_cursor_reset(self);
}

void broker_subscription_record_consumed(struct broker_subscription *subscription) {
    struct positions *self = ready_positions_of(subscription);
    if (!self) return;
    struct traveller *traveller = traveller_get_or_create(subscription);
    traveller->is_noted = true;
    if (subscription->is_mirror) traveller_mark_changed(traveller);
    positions_tick_later(self);
}

void replication_record_swept(struct broker_subscription *subscription, uint64_t done) {
    struct traveller *traveller = traveller_find(subscription);
    if (traveller && traveller->has_news && traveller->done == done)
        traveller->done = broker_subscription_acks(subscription)->done;
}

void replication_record_retry(struct broker_subscription *subscription, uint64_t ordinal) {
    struct traveller *traveller =
        ready_positions_of(subscription) ? traveller_get_or_create(subscription) : NULL;
    if (traveller) traveller_detect_changes(traveller);
    if (!traveller || !traveller->is_active) return;
    (void)broker_ordinal_set_add(&traveller->retries, ordinal);
    traveller->has_news = true;
}

void replication_record_conflict(struct broker_subscription *subscription) {
    struct traveller *traveller =
        positions_of(subscription->topic) ? traveller_get_or_create(subscription) : NULL;
    if (!traveller || traveller->is_in_conflict) return;
    rt_log_warn("broker",
                "another cluster has another subscription of this name, whose position is "
                "ignored; delete one of them once it has no backlog topic=%s subscription=%s",
                subscription->topic->full, subscription->name);
    traveller->is_in_conflict = true;
}

// GROUPS

void replication_on_group_moved(struct broker_subscription *subscription, bool goes_back) {
    if (replication_is_group(subscription) && ready_positions_of(subscription))
        group_position_change_record(subscription, goes_back);
}

void replication_group_replicate(struct broker_subscription *subscription, bool is_wanted) {
    replication_group_flag(subscription, REPLICATION_GROUP_IS_KEPT, !is_wanted);
    if (is_wanted) replication_group_flag(subscription, REPLICATION_GROUP_IS_COMMON, true);
    if (is_wanted)
        replication_group_flag(
            subscription, REPLICATION_GROUP_IS_TENTATIVE | REPLICATION_GROUP_IS_SEPARATE, false);
    if (!ready_positions_of(subscription)) return;
    traveller_get_or_create(subscription)->is_in_conflict = false;
    traveller_repeat_report(traveller_get_or_create(subscription));
    broker_subscription_record_consumed(subscription);
}

void replication_on_group_deleted(struct broker_subscription *subscription) {
    if (replication_is_group(subscription)) deletion_report(subscription);
}

void replication_serve_mirrors(struct broker_topics *topics, replication_commit_fn *commit,
                               void *context) {
    struct positions_common *self = positions_common_of(topics);
    if (!self) return;
    self->commit = commit;
    self->context = context;
}

void replication_on_mirror_committed(struct broker_subscription *mirror, bool is_done) {
    struct traveller *traveller = traveller_find(mirror);
    if (!traveller) return;
    if (!is_done) traveller_commit_mirror_later(traveller, traveller->commit);
    traveller->is_committing = false;
}

void replication_mirror_commit_later(struct broker_subscription *mirror) {
    if (ready_positions_of(mirror))
        traveller_commit_mirror_later(traveller_get_or_create(mirror), REPLICATION_COMMIT_PENDING);
}

// THE TICK

static void tick_fire(struct rt_timer *timer) {
    struct positions *self = rt_container_of(timer, struct positions, tick);
    struct broker_topic *topic = self->feature.topic;
    if (topic->state != BROKER_TOPIC_READY) return positions_tick_later(self);
    self->has_travellers = false;
    for (struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (!ready_positions_of(at)) continue;
        self->has_travellers = true;
        traveller_detect_changes(traveller_get_or_create(at));
    }
    if (self->has_travellers && positions_have_peer(self)) (void)reporter_report_all(self);
    reporter_send(self);
    bool is_committing = positions_commit_mirrors(self);
    if (self->has_travellers || is_committing) positions_tick_later(self);
}

// After an error the next tick reads again.
static void on_origins_read(struct origins *origins, rt_err err) {
    struct positions *self = rt_container_of(origins, struct positions, origins);
    bool reports = !err && positions_have_peer(self);
    // Reporter and intake alternate in running first, so that both get to start reads.
    bool reports_first = reports && (self->reports_first = !self->reports_first);
    if (reports_first) (void)reporter_report_all(self);
    intake_on_read_done(self, err);
    if (reports && !reports_first) (void)reporter_report_all(self);
}

void replication_positions_on_search_done(struct broker_topic *topic) {
    struct positions *self = positions_of(topic);
    if (self && topic->state == BROKER_TOPIC_READY && positions_have_peer(self))
        (void)reporter_report_all(self);
}

void replication_positions_repeat_reports(struct broker_topic *topic) {
    struct positions *self = positions_of(topic);
    if (!self) return;
    for (struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (traveller_find(at)) traveller_repeat_report(traveller_find(at));
    }
    positions_tick_later(self);
}

void replication_positions_record_lost(struct broker_topic *topic) {
    if (!positions_of(topic)) return;
    for (struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (traveller_find(at)) traveller_find(at)->told_ns = rt_loop_now(topic->loop);
    }
}

// Also restarts a repeat that is still in progress, since the lost report may have been part of it.
void replication_positions_repeat_after_loss(struct broker_topic *topic) {
    if (!positions_of(topic)) return;
    for (struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        struct traveller *traveller = traveller_find(at);
        if (traveller && traveller->repeats && traveller->repeat_from <= traveller->told.done)
            broker_acks_reset(&traveller->told, traveller->repeat_from);
    }
    replication_positions_repeat_reports(topic);
}

bool replication_positions_need_snapshots(const struct broker_topic *topic) {
    struct positions *self = positions_of(topic);
    return self && self->has_travellers && positions_have_peer(self);
}

// NEW ENTRIES

// Returns the name of the cluster that has sent the entry, if this topic is replicated to it, too.
static struct rt_bytes source_cluster_of(const struct broker_publish *publish) {
    const struct broker_subscription *cursor = publish->topic->cursors;
    for (; cursor && publish->producer->is_replicator; cursor = cursor->hh.next) {
        const char *cluster = broker_replication_cluster(cursor);
        if (cluster && replication_entry_is_from(publish->facts->parts.metadata, cluster))
            return rt_bytes_of(cluster);
    }
    return RT_BYTES(NULL, 0);
}

// The origin of a transaction's entry is read later, since only then is it known whether the entry
// is void.
static void before_append(struct broker_feature *feature, struct broker_publish *publish,
                          struct broker_append *) {
    struct positions *self = rt_container_of(feature, struct positions, feature);
    const struct broker_entry_facts *facts = publish->facts;
    bool is_report = facts->is_marker && facts->marker == REPLICATION_REPORT;
    const struct rt_bytes partner = is_report ? source_cluster_of(publish) : RT_BYTES(NULL, 0);
    if (facts->is_marker) positions_tick_later(self);
    if (!partner.size && (!self->has_travellers || (facts->has_txn && !facts->is_marker))) return;
    struct append append = {publish, origins_of_entry(&self->origins, facts),
                            .name_size = partner.size};
    if (partner.size) {
        append.report = RT_NEW(struct rt_buf);
        rt_buf_append(append.report, partner);
        rt_buf_append(append.report, facts->parts.payload);
    }
    rt_buf_append(&self->appends, RT_BYTES(&append, sizeof(append)));
}

static void append_end(struct positions *self, struct append *append, rt_err err) {
    const struct managed_add *add = &append->publish->add;
    append->publish = NULL;
    if (!err) origins_add(&self->origins, append->run, add->ordinal, add->position);
    if (!append->report) return;
    const struct rt_bytes bytes = rt_buf_bytes(append->report);
    if (!err && self->feature.topic->state == BROKER_TOPIC_READY)
        intake_add(self, RT_BYTES(bytes.data, append->name_size),
                   rt_bytes_skip(bytes, append->name_size));
    rt_buf_fini(append->report);
    rt_free(append->report);
}

// Appends complete in order, except that one which the log refuses completes at once.
static void on_append_done(struct broker_feature *feature, struct broker_publish *publish,
                           rt_err err) {
    struct positions *self = rt_container_of(feature, struct positions, feature);
    struct append *all = (void *)self->appends.data;
    size_t count = self->appends.size / sizeof(*all), *done = &self->appends_done;
    if (*done == count) return;
    struct append *append = &all[publish->is_appended ? *done : count - 1];
    if (append->publish != publish) return;
    append_end(self, append, err);
    if (publish->is_appended)
        ++*done;
    else
        count--;
    if (2 * *done >= count) {
        memmove(all, all + *done, (count - *done) * sizeof(*all));
        count -= *done;
        *done = 0;
    }
    self->appends.size = count * sizeof(*all);
}

// REPLICATORS OF OTHER CLUSTERS

struct loss_flush {
    struct managed_op op;
    struct positions *positions;
};

static void on_loss_stored(struct managed_op *op, rt_err err) {
    struct loss_flush *flush = rt_container_of(op, struct loss_flush, op);
    struct broker_topic *topic = flush->positions->feature.topic;
    (void)err;  // the topic has another owner, or the cursor is gone
    flush->positions->loss_flushes--;
    rt_free(flush);
    broker_topic_admit(topic);
    broker_topic_drop(topic);
}

// Stores a cursor that has recorded a loss of messages. Replicators of other clusters are admitted
// only afterwards.
static void loss_store(struct positions *self, struct broker_subscription *cursor) {
    struct loss_flush *flush = RT_NEW(struct loss_flush);
    flush->positions = self;
    self->loss_flushes++;
    broker_topic_hold(cursor->topic);
    managed_cursor_flush(cursor->cursor, &flush->op, on_loss_stored);
}

// A loss is stored before the replicator is admitted, since the next message of a restored cluster
// would hide it.
bool broker_replication_admit_producer(const struct broker_producer *producer,
                                       struct proto_ml_position last, uint64_t earliest_ms,
                                       uint64_t latest_ms) {
    struct positions *self = positions_of(producer->topic);
    if (!self) return true;
    struct broker_subscription *cursor =
        replication_lacks_record_loss(producer, last, earliest_ms, latest_ms);
    if (cursor) loss_store(self, cursor);
    return !self->loss_flushes;
}

// GAPS

static void topic_gaps_report(const struct broker_topic *topic, struct broker_gap_report *report) {
    struct broker_gap gap = {
        .kind = BROKER_GAP_CONFLICT, .space = broker_name_namespace(&topic->name), .count = 1};
    for (const struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        const struct traveller *traveller = traveller_find(at);
        if (!traveller || !traveller->is_in_conflict) continue;
        struct rt_buf subject = {0};
        rt_buf_print(&subject, "%s of %s", at->name, topic->full);
        gap.subject = rt_buf_bytes(&subject);
        report->add(report, &gap);
        rt_buf_fini(&subject);
    }
    for (const struct broker_subscription *at = topic->cursors; at; at = at->hh.next) {
        const struct broker_replicator *replicator = broker_replicator_of(at);
        if (!replicator || replicator->state != REPLICATOR_STARTED ||
            broker_replicator_has_additions(replicator))
            continue;
        gap.kind = BROKER_GAP_PARTNER;
        gap.subject = rt_bytes_of(replicator->cluster);
        report->add(report, &gap);
    }
}

static void gaps_report(struct broker_gap_source *source, struct broker_gap_report *report) {
    const struct positions_common *self = rt_container_of(source, struct positions_common, gaps);
    for (const struct broker_topic *at = self->common.topics->items; at; at = at->hh.next) {
        if (at->state == BROKER_TOPIC_READY && positions_of(at)) topic_gaps_report(at, report);
    }
}

// LIFE

static void on_loop_start(struct broker_topics *topics) {
    struct positions_common *self = RT_NEW(struct positions_common);
    self->gaps.tell = gaps_report;
    rt_list_push_back(&topics->gap_sources, &self->gaps.link);
    broker_common_add(topics, &self->common, &broker_feature_positions);
}

static void on_loop_stop(struct broker_common *common) {
    struct positions_common *self = rt_container_of(common, struct positions_common, common);
    rt_list_remove(&self->gaps.link);
    rt_free(self);
}

void replication_positions_add(struct broker_topic *topic,
                               struct replicated_subscriptions *snapshots, uint64_t tick_ms) {
    if (!topic->name.is_persistent || positions_of(topic)) return;
    struct positions *self = RT_NEW(struct positions);
    self->snapshots = snapshots;
    self->tick_ms = tick_ms;
    self->origins = (struct origins){.topic = topic, .ended = on_origins_read};
    rt_timer_init(&self->tick, topic->loop, tick_fire, "broker.positions");
    broker_feature_add(topic, &self->feature, &broker_feature_positions);
    positions_tick_later(self);
}

// Keeps deleted records until they were reported. Keeps consumed entries, too, while another
// cluster accepts reports or soon will, as after a load. A group's mirror keeps no entries.
static bool limit_trim(struct broker_feature *feature, uint64_t *consumed) {
    struct positions *self = rt_container_of(feature, struct positions, feature);
    const uint64_t first = broker_ledger_list_first(managed_ledger_spans(feature->topic->log));
    const bool has_partner = positions_have_peer(self) || positions_await_peer(self);
    for (struct broker_subscription *at = feature->topic->subscriptions; at; at = at->hh.next) {
        const bool keeps = at->is_mirror
                               ? broker_mirror_is_of_log_start(at) && !self->has_only_old_partners
                               : has_partner;
        if (!keeps || !ready_positions_of(at)) continue;
        struct traveller *traveller = traveller_get_or_create(at);
        if (!at->is_mirror) traveller_detect_changes(traveller);
        const uint64_t told = traveller->told.done > first ? traveller->told.done : first;
        if (traveller->is_active && told < broker_subscription_acks(at)->done && told < *consumed)
            *consumed = told;
    }
    return true;
}

static void on_periodic_check(struct broker_feature *feature) {
    struct positions *self = rt_container_of(feature, struct positions, feature);
    origins_sweep(&self->origins);
    if (!self->appends.size) rt_buf_fini(&self->appends);
}

static void on_topic_close(struct broker_feature *feature, bool deletes) {
    struct positions *self = rt_container_of(feature, struct positions, feature);
    (void)deletes;
    rt_timer_cancel(&self->tick);
    intake_close(self);
}

static void destroy(struct broker_feature *feature) {
    struct positions *self = rt_container_of(feature, struct positions, feature);
    assert(!self->appends.size);
    rt_timer_cancel(&self->tick);
    intake_free(self);
    origins_fini(&self->origins);
    report_writer_fini(&self->report);
    rt_buf_fini(&self->appends);
    rt_free(self);
}

const struct broker_feature_kind broker_feature_positions = {
    .name = "positions",
    .on_loop_start = on_loop_start,
    .on_loop_stop = on_loop_stop,
    .on_subscription_open = on_subscription_open,
    .on_cursor_reset = on_cursor_reset,
    .on_topic_close = on_topic_close,
    .destroy = destroy,
    .limit_trim = limit_trim,
    .on_periodic_check = on_periodic_check,
    .before_append = before_append,
    .on_append_done = on_append_done,
    .before_subscription_close = before_subscription_close,
};
