#include "broker/features/replication/replicated_subscriptions.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/features/features.h"
#include "broker/features/replication/positions/lacks.h"
#include "broker/features/replication/positions/positions.h"
#include "broker/features/replication/restore_hold.h"
#include "broker/features/replication/snapshot_search.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/storage/log/ledger_dates.h"
#include "broker/topic/marker_entry.h"
#include "runtime/log.h"

enum { SNAPSHOTS_MAX = 30, TIMEOUT_S = 30, ID_SIZE = 33 };

enum { ROUND_ENTRIES = 500 };  // a guess for snapshots that do not say when they were asked for

struct snapshot {
    uint64_t local;  // ordinal of the last answer in the log
    uint64_t asked;  // of the last entry before the request
    struct proto_ml_position local_position;
    struct replication_position positions[REPLICATION_POSITIONS_MAX];
    uint64_t ledger_ms[REPLICATION_POSITIONS_MAX];
    size_t count;
    bool is_void;
    struct rt_arena names;
};

// What the other clusters know of a subscription.
struct sent {
    UT_hash_handle hh;
    uint64_t local;     // of the last snapshot that it has sent
    uint64_t acked_ms;  // its last acknowledgement, at the last tick
    uint64_t consumed;  // its position when it last had a consumer
    uint64_t searched;  // the log was searched for snapshots up to here
    bool is_announced, has_reported_hold;
    char name[];
};

struct replicated_subscriptions {
    struct broker_topic *topic;
    const struct broker_config *config;
    struct broker_producer producer;  // of markers; the topic does not know it
    struct snapshot **snapshots;      // oldest first
    size_t snapshot_count;
    struct snapshot_search search;
    uint64_t loaded;          // the last ordinal when the topic was loaded
    struct sent *sent;        // uthash by name
    struct snapshot *asking;  // the one whose answers are missing, or NULL
    uint32_t answered;        // one bit for each of its clusters
    bool is_second_round, was_completed;
    bool has_lost_marker;        // and none was stored since
    bool has_reported_position;  // one of a former log
    uint64_t asked_ns;
    char id[ID_SIZE];
    // Message counts: in total, before the last complete snapshot, and before the pending one.
    uint64_t published, covered, covers;
};

static size_t snapshots_max(const struct replicated_subscriptions *self) {
    return self->config ? (size_t)self->config->replication.snapshots_max : SNAPSHOTS_MAX;
}

static void snapshot_free(struct snapshot *snapshot) {
    if (snapshot) rt_arena_fini(&snapshot->names);
    rt_free(snapshot);
}

bool replicated_subscription_mark(struct broker_subscription *subscription) {
    if (!subscription->cursor || broker_subscription_is_replicated(subscription) ||
        replication_is_group(subscription))
        return false;
    managed_cursor_set_number(subscription->cursor, REPLICATION_SUBSCRIPTION_MARK, &(int64_t){1});
    replication_cursor_flush(subscription->cursor);  // other clusters do not mark it again
    return true;
}

static struct sent *sent_state_get_or_add(struct replicated_subscriptions *self, const char *name) {
    struct sent *sent = NULL;
    size_t size = strlen(name);
    HASH_FIND(hh, self->sent, name, size, sent);
    if (sent) return sent;
    sent = rt_alloc_zero(1, sizeof(*sent) + size + 1);
    memcpy(sent->name, name, size);
    HASH_ADD_KEYPTR(hh, self->sent, sent->name, size, sent);
    return sent;
}

// WRITING MARKERS

struct writing {
    struct broker_publish publish;
    struct replicated_subscriptions *owner;
};

static void announcements_forget(struct replicated_subscriptions *self) {
    for (struct sent *sent = self->sent; sent; sent = sent->hh.next) sent->is_announced = false;
}

// Called when a marker, perhaps a report, was not stored. The next snapshot request shows when the
// log accepts entries again.
static void marker_loss_record(struct replicated_subscriptions *self) {
    announcements_forget(self);
    self->has_lost_marker = true;
    replicated_subscriptions_snapshot_again(self);
    replication_positions_record_lost(self->topic);
}

static void on_marker_written(struct broker_publish *publish, rt_err err) {
    struct writing *writing = rt_container_of(publish, struct writing, publish);
    struct replicated_subscriptions *self = writing->owner;
    struct broker_topic *topic = self->topic;
    if (err) marker_loss_record(self);
    if (!err && self->has_lost_marker && topic->state == BROKER_TOPIC_READY) {
        self->has_lost_marker = false;
        replication_positions_repeat_after_loss(topic);
    }
    rt_free(writing);
    broker_topic_drop(topic);
}

// Also frees `bytes`.
static void entry_write(struct replicated_subscriptions *self, struct rt_buf *bytes) {
    struct broker_topic *topic = self->topic;
    struct broker_entry_facts facts;
    struct rt_slice entry = rt_slice_copy(rt_loop_slabs(topic->loop), NULL, rt_buf_bytes(bytes));
    rt_buf_fini(bytes);
    if (topic->state == BROKER_TOPIC_READY && !broker_entry_facts(rt_slice_bytes(entry), &facts)) {
        struct writing *writing = RT_NEW(struct writing);
        writing->owner = self;
        broker_topic_hold(topic);
        broker_producer_publish(&self->producer, &writing->publish, &facts, entry,
                                on_marker_written);
    }
    rt_slice_drop(&entry);
}

static void marker_write(struct replicated_subscriptions *self,
                         const struct replication_marker *marker, struct rt_bytes to) {
    struct rt_buf bytes = {0};
    replication_marker_encode(marker, to, broker_stats_now_ms(self->topic->topics), &bytes);
    entry_write(self, &bytes);
}

void replicated_subscriptions_report(struct replicated_subscriptions *self,
                                     struct rt_bytes report) {
    struct rt_buf bytes = {0};
    broker_marker_entry_encode(REPLICATION_REPORT, report, RT_BYTES(NULL, 0),
                               broker_stats_now_ms(self->topic->topics), &bytes);
    entry_write(self, &bytes);
}

static struct rt_bytes own_cluster_name(const struct replicated_subscriptions *self) {
    return rt_bytes_of(self->topic->topics->spaces.cluster);
}

// ASKING THE OTHER CLUSTERS

static void snapshot_request_write(struct replicated_subscriptions *self) {
    const struct replication_marker marker = {
        .type = REPLICATION_REQUEST, .id = rt_bytes_of(self->id), .source = own_cluster_name(self)};
    self->answered = 0;
    marker_write(self, &marker, RT_BYTES(NULL, 0));
}

static void snapshot_begin(struct replicated_subscriptions *self, const struct rt_bytes *clusters,
                           size_t count) {
    struct rt_random *random = rt_loop_random(self->topic->loop);
    struct snapshot *asking = self->asking = RT_NEW(struct snapshot);
    for (size_t i = 0; i < count && i < REPLICATION_POSITIONS_MAX; i++)
        asking->positions[asking->count++].cluster = rt_arena_copy(&asking->names, clusters[i]);
    snprintf(self->id, sizeof(self->id), "%016" PRIx64 "%016" PRIx64, rt_random_u64(random),
             rt_random_u64(random));
    asking->asked = broker_ledger_list_last(managed_ledger_spans(self->topic->log));
    self->is_second_round = false;
    self->asked_ns = rt_loop_now(self->topic->loop);
    self->covers = self->published;
    snapshot_request_write(self);
}

// Drops the snapshot whose neighbours are closest together, so that a lagging subscription still
// finds one. Keeps the first and the last.
static void densest_snapshot_forget(struct replicated_subscriptions *self) {
    size_t best = 1;
    uint64_t least = UINT64_MAX;
    for (size_t i = 1; i + 1 < self->snapshot_count; i++) {
        uint64_t gap = self->snapshots[i + 1]->local - self->snapshots[i - 1]->local;
        if (gap < least) best = i;
        if (gap < least) least = gap;
    }
    snapshot_free(self->snapshots[best]);
    self->snapshot_count--;
    memmove(&self->snapshots[best], &self->snapshots[best + 1],
            (self->snapshot_count - best) * sizeof(self->snapshots[0]));
}

// Keeps the snapshot, or frees it if there is one at its position.
static void snapshot_insert(struct replicated_subscriptions *self, struct snapshot *snapshot) {
    for (size_t i = 0; i < self->snapshot_count; i++) {
        if (self->snapshots[i]->local == snapshot->local) return snapshot_free(snapshot);
    }
    if (self->snapshot_count >= snapshots_max(self)) densest_snapshot_forget(self);
    self->snapshots =
        rt_realloc(self->snapshots, (self->snapshot_count + 1) * sizeof(self->snapshots[0]));
    size_t at = self->snapshot_count++;
    for (; at && self->snapshots[at - 1]->local > snapshot->local; at--)
        self->snapshots[at] = self->snapshots[at - 1];
    self->snapshots[at] = snapshot;
}

static void positions_copy(struct replication_marker *marker, const struct snapshot *snapshot) {
    marker->count = snapshot->count;
    memcpy(marker->positions, snapshot->positions, sizeof(marker->positions));
    memcpy(marker->ledger_ms, snapshot->ledger_ms, sizeof(marker->ledger_ms));
}

// Called when the search finds a snapshot from before the topic was loaded.
static void on_former_snapshot_found(struct snapshot_search *search,
                                     const struct replication_marker *marker) {
    struct replicated_subscriptions *self =
        rt_container_of(search, struct replicated_subscriptions, search);
    uint64_t local = broker_ordinal_of(managed_ledger_spans(self->topic->log), marker->local);
    if (!local) return;
    struct snapshot *snapshot = RT_NEW(struct snapshot);
    *snapshot =
        (struct snapshot){.local = local, .local_position = marker->local, .count = marker->count};
    snapshot->asked = local > ROUND_ENTRIES ? local - ROUND_ENTRIES : 0;
    if (marker->has_asked)
        snapshot->asked =
            broker_ordinal_upto(managed_ledger_spans(self->topic->log), marker->asked);
    for (size_t i = 0; i < marker->count; i++) {
        snapshot->positions[i].cluster =
            rt_arena_copy(&snapshot->names, marker->positions[i].cluster);
        snapshot->positions[i].position = marker->positions[i].position;
        snapshot->ledger_ms[i] = marker->ledger_ms[i];
    }
    snapshot_insert(self, snapshot);
}

static void snapshot_complete(struct replicated_subscriptions *self) {
    struct snapshot *snapshot = self->asking;
    struct replication_marker marker = {.type = REPLICATION_SNAPSHOT,
                                        .id = rt_bytes_of(self->id),
                                        .local = snapshot->local_position,
                                        .has_asked = true};
    marker.asked = broker_position_of(managed_ledger_spans(self->topic->log), snapshot->asked);
    positions_copy(&marker, snapshot);
    self->asking = NULL;
    self->was_completed = true;
    self->covered = self->covers;
    if (snapshot->is_void) return snapshot_free(snapshot);
    marker_write(self, &marker, own_cluster_name(self));  // for the next owner of the topic
    snapshot_insert(self, snapshot);
}

void replicated_subscriptions_snapshot_again(struct replicated_subscriptions *self) {
    self->published++;
}

void replicated_subscriptions_void_snapshot(struct replicated_subscriptions *self) {
    if (self->asking) self->asking->is_void = true;
}

static void on_snapshot_response(struct replicated_subscriptions *self,
                                 const struct replication_marker *marker,
                                 const struct managed_entry *entry) {
    struct snapshot *asking = self->asking;
    if (!asking || !rt_bytes_equal(marker->id, rt_bytes_of(self->id)) || marker->count != 1) return;
    for (size_t i = 0; i < asking->count; i++) {
        if (!rt_bytes_equal(asking->positions[i].cluster, marker->positions[0].cluster)) continue;
        if (!self->is_second_round && !(self->answered & 1u << i)) {
            asking->positions[i].position = marker->positions[0].position;
            asking->ledger_ms[i] = marker->ledger_ms[0];
        }
        self->answered |= 1u << i;
    }
    // Each replicator reads the log at its own pace, so the answers come here in any order.
    if (entry->ordinal > asking->local) {
        asking->local = entry->ordinal;
        asking->local_position = entry->position;
    }
    if ((uint64_t)self->answered + 1 < UINT64_C(1) << asking->count) return;
    if (asking->count == 1 || self->is_second_round) return snapshot_complete(self);
    self->is_second_round = true;
    snapshot_request_write(self);
}

static void on_snapshot_request(struct replicated_subscriptions *self,
                                const struct replication_marker *request) {
    const struct broker_ledger_list *spans = managed_ledger_spans(self->topic->log);
    struct replication_marker marker = {
        .type = REPLICATION_RESPONSE, .id = request->id, .count = 1};
    marker.positions[0] =
        (struct replication_position){own_cluster_name(self), broker_ledger_list_end(spans)};
    marker.ledger_ms[0] =
        managed_ledger_date_of(self->topic->log, marker.positions[0].position.ledger);
    marker_write(self, &marker, request->source);
}

// POSITIONS OF SUBSCRIPTIONS that other clusters have sent

struct creation {
    struct broker_wait wait;
    struct replicated_subscriptions *owner;
    uint64_t ordinal;
};

static void remote_position_apply(struct broker_subscription *subscription, uint64_t ordinal) {
    replication_hold_release(subscription, ordinal);
    if (!subscription->is_fenced && !subscription->is_mirror &&
        broker_subscription_acks(subscription)->done < ordinal)
        (void)broker_subscription_pass(subscription, ordinal);
}

static void on_subscription_created(struct broker_wait *wait, rt_err err) {
    struct creation *creation = rt_container_of(wait, struct creation, wait);
    struct broker_topic *topic = wait->topic;
    if (!err && replicated_subscription_mark(wait->subscription)) {
        sent_state_get_or_add(creation->owner, wait->subscription->name)->is_announced = true;
        replication_lacks_record_creation(wait->subscription);
    }
    if (!err) remote_position_apply(wait->subscription, creation->ordinal);
    rt_free(creation);
    broker_topic_drop(topic);
}

uint64_t replicated_subscriptions_own_ordinal(struct replicated_subscriptions *self,
                                              struct proto_ml_position position,
                                              uint64_t ledger_ms) {
    const struct managed_ledger *log = self->topic->log;
    const struct broker_ledger_list *spans = managed_ledger_spans(log);
    const struct broker_ledger_span *span = broker_ledger_list_find(spans, position.ledger);
    if (span && position.entry < (int64_t)span->entries &&
        (!ledger_ms || ledger_ms == managed_ledger_date_of(log, position.ledger)))
        return broker_ordinal_upto(spans, position);
    bool is_trimmed = !spans->count || position.ledger < broker_ledger_list_at(spans, 0)->ledger;
    if (!is_trimmed && !self->has_reported_position)
        rt_log_warn("broker",
                    "a replicated subscription names a position of a former log, which is ignored "
                    "topic=%s position=%lld:%lld",
                    self->topic->full, (long long)position.ledger, (long long)position.entry);
    self->has_reported_position |= !is_trimmed;
    return 0;
}

static void on_subscription_update(struct replicated_subscriptions *self,
                                   const struct replication_marker *marker) {
    struct broker_topic *topic = self->topic;
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    for (size_t i = 0; i < marker->count; i++) {
        if (!rt_bytes_equal(marker->positions[i].cluster, own_cluster_name(self))) continue;
        uint64_t ordinal = marker->is_reported
                               ? 0
                               : replicated_subscriptions_own_ordinal(
                                     self, marker->positions[i].position, marker->ledger_ms[i]);
        struct broker_subscription *subscription = broker_topic_subscription(topic, marker->id);
        if (subscription) return remote_position_apply(subscription, ordinal);
        if (topic->state != BROKER_TOPIC_READY || !broker_subscription_is_valid(marker->id) ||
            broker_subscription_is_reserved(topic->topics, marker->id))
            return;
        struct creation *creation = RT_NEW(struct creation);
        creation->owner = self;
        creation->ordinal = ordinal;
        creation->wait.done = on_subscription_created;
        broker_topic_hold(topic);
        return broker_topic_subscribe(topic, marker->id, broker_ledger_list_first(spans),
                                      &creation->wait);
    }
}

void replicated_subscriptions_on_marker(struct replicated_subscriptions *self, const char *cluster,
                                        const struct managed_entry *entry,
                                        const struct broker_entry_facts *facts) {
    struct replication_marker marker;
    if (self->config && !self->config->replication.copies_subscriptions) return;
    if (replication_marker_decode(facts->marker, facts->parts.payload, &marker)) {
        rt_log_warn("broker", "a marker of replicated subscriptions is damaged topic=%s cluster=%s",
                    self->topic->full, cluster);
        return;
    }
    switch (marker.type) {
    case REPLICATION_REQUEST: return on_snapshot_request(self, &marker);
    case REPLICATION_RESPONSE: return on_snapshot_response(self, &marker, entry);
    case REPLICATION_UPDATE: return on_subscription_update(self, &marker);
    case REPLICATION_SNAPSHOT:  // never leaves its cluster
    case REPLICATION_REPORT: return;
    }
}

// POSITIONS OF SUBSCRIPTIONS, local ones

static const struct snapshot *latest_snapshot_upto(const struct replicated_subscriptions *self,
                                                   uint64_t done) {
    size_t i = self->snapshot_count;
    while (i && self->snapshots[i - 1]->local > done) i--;
    return i ? self->snapshots[i - 1] : NULL;
}

uint64_t replicated_subscriptions_snapshot(const struct replicated_subscriptions *self,
                                           uint64_t done, struct replication_marker *marker,
                                           uint64_t *covered) {
    const struct snapshot *snapshot = latest_snapshot_upto(self, done);
    marker->count = 0;
    if (snapshot) positions_copy(marker, snapshot);
    *covered = snapshot ? snapshot->asked : 0;
    return snapshot ? snapshot->local : 0;
}

bool replicated_subscriptions_is_searching(const struct replicated_subscriptions *self) {
    return self->search.is_running;
}

void replicated_subscriptions_search(struct replicated_subscriptions *self, uint64_t after,
                                     uint64_t last) {
    snapshot_search_begin(&self->search, self->topic, after, last);
}

static void on_snapshot_search_done(struct snapshot_search *search) {
    replication_positions_on_search_done(search->topic);
}

// Sends an update whose position is before all entries. It makes brokers create the subscription if
// they lack it.
void replicated_subscriptions_announce(struct replicated_subscriptions *self,
                                       const struct broker_subscription *subscription,
                                       const struct rt_bytes *clusters, size_t count) {
    struct replication_marker marker = {
        .type = REPLICATION_UPDATE, .id = rt_bytes_of(subscription->name), .count = count};
    if (!count) return;
    for (size_t i = 0; i < count; i++)
        marker.positions[i] = (struct replication_position){clusters[i], {-1, -1}};
    sent_state_get_or_add(self, subscription->name)->is_announced = true;
    marker_write(self, &marker, RT_BYTES(NULL, 0));
}

void replicated_subscriptions_announce_again(struct replicated_subscriptions *self) {
    announcements_forget(self);
    replication_positions_repeat_reports(self->topic);
}

// As in Pulsar, only consumers move the replicated position: clearing a backlog or truncating the
// topic concerns this cluster alone.
static void consumed_position_update(struct sent *sent,
                                     const struct broker_subscription *subscription) {
    if (subscription->consumer_count || subscription->times.acked != sent->acked_ms)
        sent->consumed = broker_subscription_acks(subscription)->done;
    sent->acked_ms = subscription->times.acked;
}

// Snapshots from before the topic was loaded are in its log only.
static void former_snapshot_search(struct replicated_subscriptions *self, struct sent *sent) {
    uint64_t last = sent->consumed < self->loaded ? sent->consumed : self->loaded;
    if (self->search.is_running || last <= sent->searched || last <= sent->local) return;
    snapshot_search_begin(&self->search, self->topic, sent->searched, last);
    sent->searched = last;
}

static bool hold_check_and_warn(struct sent *sent, const struct broker_subscription *subscription) {
    const bool is_held = replication_is_held(subscription);
    if (is_held && !sent->has_reported_hold)
        rt_log_warn(
            "broker",
            "the position of a subscription stays here, since this cluster may have been restored "
            "and another one cannot tell what it lacks; consume it there, or run 'topics "
            "set-replicated-subscription-status --enable'; new subscriptions are held until "
            "'geminga restore adopt' and 'finish' topic=%s subscription=%s",
            subscription->topic->full, subscription->name);
    sent->has_reported_hold = is_held;
    return is_held;
}

// Tells the other clusters how far the subscription has consumed the topic.
static void subscription_update_send(struct replicated_subscriptions *self,
                                     const struct broker_subscription *subscription) {
    struct sent *sent = sent_state_get_or_add(self, subscription->name);
    uint64_t done = broker_subscription_acks(subscription)->done;
    consumed_position_update(sent, subscription);
    if (sent->consumed > done) sent->consumed = done;  // it was reset
    const struct snapshot *snapshot = latest_snapshot_upto(self, sent->consumed);
    if (snapshot && sent->local < snapshot->local && !hold_check_and_warn(sent, subscription) &&
        !replication_may_be_held(subscription)) {
        struct replication_marker marker = {
            .type = REPLICATION_UPDATE, .id = rt_bytes_of(subscription->name), .is_reported = true};
        positions_copy(&marker, snapshot);
        sent->local = snapshot->local;
        marker_write(self, &marker, RT_BYTES(NULL, 0));
    }
    former_snapshot_search(self, sent);
}

bool replicated_subscriptions_tick(struct replicated_subscriptions *self,
                                   const struct rt_bytes *clusters, size_t count,
                                   bool is_connected) {
    const struct broker_subscription *subscription = self->topic->subscriptions;
    uint64_t timeout_s = self->config ? self->config->replication.snapshot_timeout_s : TIMEOUT_S;
    bool has_replicated = replication_positions_need_snapshots(self->topic);
    for (; subscription; subscription = subscription->hh.next) {
        if (!broker_subscription_is_replicated(subscription)) continue;
        has_replicated = true;
        if (!sent_state_get_or_add(self, subscription->name)->is_announced)
            replicated_subscriptions_announce(self, subscription, clusters, count);
        subscription_update_send(self, subscription);
    }
    bool is_late =
        self->asking && rt_loop_now(self->topic->loop) - self->asked_ns > timeout_s * RT_NS_PER_S;
    if (is_late || !has_replicated) {
        snapshot_free(self->asking);
        self->asking = NULL;
    }
    bool has_news = !self->was_completed || self->published != self->covered;
    if (has_replicated && !self->asking && has_news && is_connected && count)
        snapshot_begin(self, clusters, count);
    return has_replicated;
}

void replicated_subscriptions_on_publish(struct replicated_subscriptions *self,
                                         const struct broker_publish *publish,
                                         struct rt_bytes entry) {
    struct broker_entry_facts facts = {0};
    struct replication_marker marker;
    if (publish->producer == &self->producer) return;
    // Does not count the markers of other clusters, which must not cause new snapshots.
    if (!publish->producer->is_replicator || broker_entry_facts(entry, &facts) ||
        !facts.is_marker) {
        self->published++;
        return;
    }
    // Applies an update at once. If the sending cluster fails next, our replicator to it would not
    // read the marker.
    if (facts.marker == REPLICATION_UPDATE &&
        (!self->config || self->config->replication.copies_subscriptions) &&
        !replication_marker_decode(facts.marker, facts.parts.payload, &marker))
        on_subscription_update(self, &marker);
}

// LIFE

static void on_throttled(struct broker_producer *producer, uint64_t wait_ns) {
    (void)producer;  // markers are few
    (void)wait_ns;
}

struct replicated_subscriptions *replicated_subscriptions_new(struct broker_topic *topic,
                                                              const struct broker_config *config) {
    static const struct broker_producer_events events = {.throttled = on_throttled};
    struct replicated_subscriptions *self = RT_NEW(struct replicated_subscriptions);
    self->topic = topic;
    self->config = config;
    self->search.found = on_former_snapshot_found;
    self->search.ended = on_snapshot_search_done;
    self->loaded = broker_ledger_list_last(managed_ledger_spans(topic->log));
    self->producer = (struct broker_producer){.events = &events,
                                              .name = RT_BYTES_LITERAL(BROKER_MARKER_PRODUCER),
                                              .is_unnumbered = true,
                                              .topic = topic,
                                              .state = BROKER_PRODUCER_IN};
    rt_list_init(&self->producer.link);
    rt_list_init(&self->producer.publishes);
    return self;
}

void replicated_subscriptions_free(struct replicated_subscriptions *self) {
    struct sent *sent, *next;
    if (!self) return;
    HASH_ITER (hh, self->sent, sent, next) {
        HASH_DEL(self->sent, sent);
        rt_free(sent);
    }
    for (size_t i = 0; i < self->snapshot_count; i++) snapshot_free(self->snapshots[i]);
    snapshot_free(self->asking);
    rt_free(self->snapshots);
    broker_producer_fini(&self->producer);
    rt_free(self);
}
