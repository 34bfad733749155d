// The targets of a subscription are numbers of its cursor, so they are stored together with the
// acknowledgements, and the next owner of the topic asks them too. Reports that are kept back are
// lost with the topic, like reports that were not stored yet.
#include "broker/parts/replication/positions/moves.h"

#include "broker/half_names.h"
#include "broker/kafka_names.h"
#include "broker/mirror_names.h"
#include "broker/partitions.h"
#include "broker/parts/replication/positions/feeds.h"
#include "broker/parts/replication/positions/state.h"
#include "broker/parts/replication/refill.h"
#include "broker/parts/replication/replicated_subscriptions.h"
#include "broker/parts/replication/replication.h"
#include "broker/parts/replication/replicator_private.h"
#include "broker/share_names.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/topic/queue_topic.h"
#include "broker/topic/standby_record.h"
#include "proto/pulsar/move_names.h"
#include "runtime/text/suffix.h"

#define TARGET_PREFIX "geminga.movedTo."  // then a target; the value is the time of a late move
#define RETRY_TOPIC "geminga.retryTopic"  // an enum retry_topic; absent for RETRY_TOPIC_NONE

enum { RENEWAL_MS = 10000, TARGET_KEPT_MS = 60000, PATIENCE_S = 10 };
// A standby notices that it is two beats behind, and this broker may not have read the latest one.
enum { TARGET_KEPT_BEATS = 3 };
// Of a subscription at a time. Beyond the first limit a topic's namespace becomes the target.
enum { TOPIC_TARGETS_MAX = 100, TARGETS_MAX = 200 };

static int64_t now_ms_of(const struct broker_topic *topic) {
    return (int64_t)broker_stats_now_ms(topic->topics);
}

// RETRY TOPICS of Apache's libraries. A consumer subscribes to its retry topic before the
// application gets a message. So one search after its first acknowledgement shows whether it has
// one.

enum retry_topic { RETRY_TOPIC_NONE, RETRY_TOPIC_POSSIBLE, RETRY_TOPIC_SOUGHT, RETRY_TOPIC_FOUND };

static int64_t retry_topic_of(const struct broker_subscription *source) {
    int64_t state = RETRY_TOPIC_NONE;
    (void)managed_cursor_number(source->cursor, RETRY_TOPIC, &state);
    return state;
}

static void retry_topic_set(struct broker_subscription *source, int64_t state) {
    managed_cursor_set_number(source->cursor, RETRY_TOPIC, state ? &state : NULL);
}

static void retry_search_begin(struct broker_subscription *source) {
    if (retry_topic_of(source) != RETRY_TOPIC_POSSIBLE) return;
    rt_list_each (node, &source->consumers) {
        const struct broker_consumer *consumer =
            rt_container_of(node, struct broker_consumer, link);
        if (consumer->times.sent && !consumer->times.acked) return;
    }
    retry_topic_set(source, RETRY_TOPIC_SOUGHT);
}

static void retry_search_end(struct broker_subscription *source, bool is_found) {
    if (retry_topic_of(source) == RETRY_TOPIC_SOUGHT)
        retry_topic_set(source, is_found ? RETRY_TOPIC_FOUND : RETRY_TOPIC_NONE);
}

// The default names (docs/protocols/pulsar-wire-behaviour.md, 23). A retry topic is its own target.
// That is no circle, since its replicator waits for no report.
static void retry_topics_list(const struct broker_subscription *source, struct rt_buf *targets) {
    static const char suffix[] = REPLICATION_RETRIES_SUFFIX;
    const struct broker_name *name = &source->topic->name;
    const struct rt_bytes whole = broker_partitions_local(name);
    const char *full = (const char *)name->full.data;
    const int space_end = (int)(name->full.size - name->local.size);
    const int whole_end = space_end + (int)whole.size;
    if (rt_bytes_ends_with(whole, suffix)) rt_buf_print(targets, "%.*s%c", whole_end, full, 0);
    rt_buf_print(targets, "%.*s%s%s%c", space_end, full, source->name, suffix, 0);
    rt_buf_print(targets, "%.*s-%s%s%c", whole_end, full, source->name, suffix, 0);
    if (name->partition >= 0)
        rt_buf_print(targets, "%.*s-%s%s%c", (int)name->full.size, full, source->name, suffix, 0);
}

// TARGETS

static size_t targets_count(const struct managed_cursor *cursor) {
    size_t count, found = 0;
    const struct proto_ml_number *numbers = managed_cursor_position_properties(cursor, &count);
    for (size_t i = 0; i < count; i++)
        found += rt_bytes_starts_with(numbers[i].name, RT_BYTES_LITERAL(TARGET_PREFIX));
    return found;
}

// Returns false if the cursor has no room for it.
static bool target_store(struct broker_subscription *source, struct rt_bytes target, size_t max) {
    const int64_t now_ms = now_ms_of(source->topic);
    struct rt_buf key = {0};
    int64_t noted_ms = 0;
    rt_buf_print(&key, TARGET_PREFIX "%.*s%c", (int)target.size, (const char *)target.data, 0);
    const char *name = (const char *)key.data;
    const bool is_stored = managed_cursor_number(source->cursor, name, &noted_ms);
    const bool has_room = is_stored || targets_count(source->cursor) < max;
    if (is_stored ? noted_ms < now_ms - RENEWAL_MS : has_room)
        managed_cursor_set_number(source->cursor, name, &now_ms);
    rt_buf_fini(&key);
    return has_room;
}

void replication_move_note(struct broker_subscription *source, struct rt_bytes target) {
    struct broker_name name;
    if (!source->topic->settings.standby || !source->cursor || !target.size) return;
    if (traveller_find(source)) traveller_find(source)->deletion.is_asked = false;
    if (!target_store(source, target, TOPIC_TARGETS_MAX) && !broker_name_parse(target, &name))
        (void)target_store(source, broker_name_namespace(&name), TARGETS_MAX);
}

// A consumer must not make brokers load the topics of other tenants.
void moves_note_consumer(struct broker_consumer *consumer) {
    struct broker_subscription *source = consumer->subscription;
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&consumer->party.metadata));
    struct proto_pulsar_property pair;
    replication_feed_note_consumer(source);
    if (!source->topic->settings.standby || !source->cursor) return;
    // The name of its queue did not fit into the properties.
    if (!consumer->party.metadata.size && broker_subscription_feeds_queue(source))
        (void)target_store(source, broker_name_namespace(&source->topic->name), TARGETS_MAX);
    while (broker_party_next(&r, &pair)) {
        if (!rt_bytes_starts_with(pair.key, RT_BYTES_LITERAL(PROTO_PULSAR_MOVES_TO))) continue;
        struct rt_buf full = {0};
        struct broker_name target;
        broker_name_complete(pair.value, &full);
        if (!broker_name_parse(rt_buf_bytes(&full), &target) &&
            rt_bytes_equal(target.tenant, source->topic->name.tenant))
            replication_move_note(source, target.full);
        rt_buf_fini(&full);
    }
}

static void letters_note(struct broker_subscription *source, struct rt_bytes local) {
    const struct broker_name *name = &source->topic->name;
    struct rt_buf full = {0};
    rt_buf_append(&full, RT_BYTES(name->full.data, name->full.size - name->local.size));
    rt_buf_append(&full, local);
    rt_buf_print(&full, "-%s" REPLICATION_LETTERS_SUFFIX, source->name);
    replication_move_note(source, rt_buf_bytes(&full));
    rt_buf_fini(&full);
}

static bool may_have_library(const struct broker_subscription *source) {
    return source->topic->settings.standby && source->cursor &&
           !broker_label_is_of_leases(rt_bytes_of(source->name)) &&
           !broker_subscription_is_queue(source) && !broker_subscription_feeds_queue(source);
}

// Apache's libraries announce no target. Without a retry topic they make a dead letter only of a
// redelivered message, and by default name its topic after the partition or after the whole topic.
void moves_note_redeliveries(struct broker_subscription *source) {
    const struct broker_name *name = &source->topic->name;
    if (!may_have_library(source)) return;
    // Once is enough for the messages that are redelivered together.
    struct traveller *traveller = traveller_find(source);
    const int64_t now_ms = now_ms_of(source->topic);
    if (traveller && traveller->held.redelivered_ms == now_ms) return;
    if (traveller) traveller->held.redelivered_ms = now_ms;
    letters_note(source, name->local);
    if (name->partition >= 0) letters_note(source, broker_partitions_local(name));
}

void replication_move_note_delivery(struct broker_consumer *consumer) {
    if (may_have_library(consumer->subscription))
        retry_topic_set(consumer->subscription, RETRY_TOPIC_POSSIBLE);
}

void moves_note_consumers(struct broker_subscription *source) {
    if (source->redeliveries) moves_note_redeliveries(source);
    rt_list_each (node, &source->consumers)
        moves_note_consumer(rt_container_of(node, struct broker_consumer, link));
}

static void targets_forget(struct managed_cursor *cursor, int64_t oldest_ms) {
    size_t count, kept = 0;
    const struct proto_ml_number *former = managed_cursor_position_properties(cursor, &count);
    struct proto_ml_number *numbers = rt_alloc_zero(count + 1, sizeof(*numbers));
    for (size_t i = 0; i < count; i++) {
        if (!rt_bytes_starts_with(former[i].name, RT_BYTES_LITERAL(TARGET_PREFIX)) ||
            former[i].value >= oldest_ms)
            numbers[kept++] = former[i];
    }
    if (kept < count) managed_cursor_set_position_properties(cursor, numbers, kept);
    rt_free(numbers);
}

// The standby has the copies of all moves before `held.asked_ms`. Their targets stay until a
// snapshot without those copies would await its refill (refill_wait.c).
static void targets_note_arrival(struct traveller *self) {
    const struct broker_standby *record = broker_topic_standby(self->subscription->topic);
    if (!record) return;
    if (self->copied.epoch == record->epoch) {
        if (record->beat < self->copied.beat + TARGET_KEPT_BEATS) return;
        targets_forget(self->subscription->cursor, self->copied.ms - TARGET_KEPT_MS);
    }
    self->copied.ms = self->held.asked_ms;
    self->copied.epoch = record->epoch;
    self->copied.beat = record->beat;
}

static void group_target_add(const struct broker_name *topic, const char *prefix,
                             struct rt_bytes group, struct rt_buf *targets) {
    const size_t start = targets->size;
    rt_buf_append(targets, RT_BYTES(topic->full.data, topic->full.size - topic->local.size));
    rt_buf_print(targets, "%s%.*s%c", prefix, (int)group.size, (const char *)group.data, 0);
    broker_kafka_name_escape(targets->data + start, targets->size - start - 1);
}

// A consumer of RocketMQ may store its copies through any broker, before it commits.
static void targets_list(const struct traveller *self, struct rt_buf *targets) {
    const struct broker_subscription *source = self->subscription;
    struct rt_bytes group = rt_bytes_of(source->name);
    const bool pulls =
        source->is_mirror &&
        rt_bytes_strip(&group, broker_mirror_traits(BROKER_MIRRORS_OF_ROCKETMQ)->prefix);
    if (pulls) group_target_add(&source->topic->name, BROKER_GROUP_RETRIES_PREFIX, group, targets);
    if (pulls || rt_bytes_strip(&group, BROKER_POP_GROUP_PREFIX))
        group_target_add(&source->topic->name, BROKER_GROUP_LETTERS_PREFIX, group, targets);
    size_t count;
    const struct proto_ml_number *numbers =
        managed_cursor_position_properties(source->cursor, &count);
    for (size_t i = 0; i < count; i++) {
        struct rt_bytes name = numbers[i].name;
        if (rt_bytes_strip(&name, TARGET_PREFIX))
            rt_buf_print(targets, "%.*s%c", (int)name.size, (const char *)name.data, 0);
    }
    if (retry_topic_of(source)) retry_topics_list(source, targets);
}

// ASKING

void replication_serve_targets(struct broker_topics *topics,
                               struct replication_targets_server server) {
    struct positions_common *common = positions_common_of(topics);
    if (common) common->targets = server;
}

// Returns the cursor of the replicator to this cluster's standby. NULL: the topic has none, or this
// broker cannot ask for targets.
static const struct broker_subscription *standby_of(const struct broker_topic *topic) {
    if (!topic->settings.standby || !positions_common_of(topic->topics)->targets.start) return NULL;
    const struct broker_subscription *at = topic->cursors;
    while (at && !(broker_replication_cluster(at) && replication_leads(at))) at = at->hh.next;
    return at;
}

// Returns false if there is nothing to wait for.
static bool wait_start(struct broker_topic *topic, struct replication_targets_wait *wait,
                       struct rt_bytes targets) {
    const struct replication_targets_server *server = &positions_common_of(topic->topics)->targets;
    const struct broker_subscription *standby = targets.size ? standby_of(topic) : NULL;
    if (standby) server->start(server->context, wait, broker_replication_cluster(standby), targets);
    return standby != NULL;
}

static void wait_abandon(const struct broker_topic *topic, struct replication_targets_wait *wait) {
    if (wait->job) positions_common_of(topic->topics)->targets.abandon(wait);
}

// A standby that was restored may have lost what it has once confirmed.
bool replication_has_passed(const struct broker_topic *topic, struct rt_bytes cluster,
                            struct proto_ml_position position) {
    struct broker_replication_view view;
    for (const struct broker_subscription *at = topic->cursors; at; at = at->hh.next) {
        if (!at->cursor || !broker_replication_view(at, &view) ||
            !rt_bytes_equal(rt_bytes_of(broker_replication_cluster(at)), cluster))
            continue;
        if (view.queue == REPLICATED_QUEUE_REFUSED || view.queue == REPLICATED_QUEUE_UNSUPPORTED)
            return true;
        return !view.awaits_answer &&
               (!broker_subscription_backlog(at) ||
                broker_subscription_acks(at)->done >=
                    broker_ordinal_upto(managed_ledger_spans(topic->log), position));
    }
    return true;
}

// REPORTS

bool held_is_needed(const struct traveller *self) {
    const struct broker_subscription *source = self->subscription;
    struct rt_buf targets = {0};
    if (self->held.wait.job) return true;
    if (source->topic->settings.standby) targets_list(self, &targets);
    const bool has_targets = targets.size;
    rt_buf_fini(&targets);
    return has_targets && standby_of(source->topic);
}

void held_send(struct positions *self) {
    positions_report(self, &self->cleared);
}

// Every subscription has to pass each marker, so reports that wait together share one.
static void asked_write(struct traveller *self) {
    struct positions *positions = positions_of(self->subscription->topic);
    if (positions->cleared.bytes.size + self->held.asked.bytes.size > REPORT_BYTES)
        held_send(positions);
    report_join(&positions->cleared, &self->held.asked);
    if (positions->held_waits)
        positions_tick_later(positions);
    else
        held_send(positions);
    report_writer_fini(&self->held.asked);
    if (self->held.owed) self->held.owed--;
}

static void on_copies_arrived(struct replication_targets_wait *wait) {
    struct traveller *self = rt_container_of(wait, struct traveller, held.wait);
    struct positions *positions = positions_of(self->subscription->topic);
    const bool was_full = self->held.next.bytes.size >= REPORT_BYTES;
    positions->held_waits--;
    if (self->subscription->cursor) {
        targets_note_arrival(self);
        retry_search_end(self->subscription, wait->has_retries);
    }
    asked_write(self);
    held_ask(self);
    positions->released(positions, was_full);
}

void held_ask(struct traveller *self) {
    struct broker_topic *topic = self->subscription->topic;
    struct rt_buf targets = {0};
    if (self->held.wait.job || !self->held.next.bytes.size) return;
    if (topic->state != BROKER_TOPIC_READY || !self->subscription->cursor) return held_drop(self);
    self->held.asked = self->held.next;
    self->held.next = (struct report_writer){0};
    self->held.asked_ms = now_ms_of(topic);
    self->held.wait.done = on_copies_arrived;
    moves_note_consumers(self->subscription);  // so the answer forgets none of their targets
    retry_search_begin(self->subscription);
    targets_list(self, &targets);
    if (wait_start(topic, &self->held.wait, rt_buf_bytes(&targets)))
        positions_of(topic)->held_waits++;
    else
        asked_write(self);
    rt_buf_fini(&targets);
}

void held_drop(struct traveller *self) {
    if (self->held.wait.job) positions_of(self->subscription->topic)->held_waits--;
    wait_abandon(self->subscription->topic, &self->held.wait);
    report_writer_fini(&self->held.asked);
    report_writer_fini(&self->held.next);
    self->held.owed = 0;
    wait_abandon(self->subscription->topic, &self->deletion.wait);
    self->deletion.is_asked = false;
}

// DELETIONS

static void on_last_copies_arrived(struct replication_targets_wait *wait) {
    (void)wait;  // it is polled
}

// Short-lived queues must not pile up while the standby is away.
static bool standby_may_have_originals(const struct broker_topic *topic) {
    const struct broker_subscription *standby = standby_of(topic);
    struct broker_replication_view view;
    return !standby || !broker_replication_view(standby, &view) || view.is_connected ||
           view.has_confirmed || replication_last_copy_of(standby).position.ledger >= 0 ||
           broker_replication_last_exposed(topic) >
               broker_ledger_list_first(managed_ledger_spans(topic->log));
}

void moves_ask_for_deletion(struct traveller *self) {
    struct broker_topic *topic = self->subscription->topic;
    struct rt_buf targets = {0};
    if (self->deletion.is_asked) return;
    wait_abandon(topic, &self->deletion.wait);
    if (standby_may_have_originals(topic)) targets_list(self, &targets);
    self->deletion.wait.done = on_last_copies_arrived;
    self->deletion.is_asked = wait_start(topic, &self->deletion.wait, rt_buf_bytes(&targets));
    rt_buf_fini(&targets);
}

// RECORDS OF HALF MESSAGES

static void on_commits_arrived(struct replication_targets_wait *wait) {
    struct positions *self = rt_container_of(wait, struct positions, commits.wait);
    const struct broker_subscription *partner = standby_of(self->part.topic);
    struct broker_replicator *replicator = partner ? broker_replicator_of(partner) : NULL;
    self->commits.arrived = self->commits.asked;
    if (replicator) rt_flush_later(replicator->loop, &replicator->flush);
}

bool replication_move_may_be_told(const struct broker_subscription *cursor, uint64_t ordinal) {
    struct broker_topic *topic = cursor->topic;
    struct positions *self = positions_of(topic);
    if (!self || ordinal <= self->commits.arrived || !standby_of(topic)) return true;
    const uint64_t now_ns = rt_loop_now(topic->loop);
    if (self->commits.wait.job && now_ns - self->commits.asked_ns > PATIENCE_S * RT_NS_PER_S)
        replicator_stand(broker_replicator_of(cursor), REPLICATION_LOCAL,
                         "it waits for the replication of the topic of its committed messages");
    if (self->commits.wait.job || topic->state != BROKER_TOPIC_READY) return false;
    struct rt_buf target = {0};
    if (broker_half_target(&topic->name, &target)) rt_buf_append(&target, RT_BYTES("", 1));
    self->commits.asked = broker_ledger_list_last(managed_ledger_spans(topic->log));
    self->commits.asked_ns = now_ns;
    self->commits.wait.done = on_commits_arrived;
    const bool waits = wait_start(topic, &self->commits.wait, rt_buf_bytes(&target));
    rt_buf_fini(&target);
    return !waits;
}

void moves_forget_arrivals(struct positions *self) {
    wait_abandon(self->part.topic, &self->commits.wait);
    self->commits.arrived = 0;
    for (struct broker_subscription *at = self->part.topic->subscriptions; at; at = at->hh.next) {
        if (traveller_find(at)) traveller_find(at)->copied.epoch = 0;
    }
}

void moves_forget(struct positions *self) {
    struct broker_topic *topic = self->part.topic;
    moves_forget_arrivals(self);
    report_writer_fini(&self->cleared);
    for (struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (traveller_find(at)) held_drop(traveller_find(at));
    }
}
