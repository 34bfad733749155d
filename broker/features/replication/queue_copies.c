#include "broker/features/replication/queue_copies.h"

#include "broker/features/features.h"
#include "broker/features/replication/feed_starts.h"
#include "broker/features/replication/policy.h"
#include "broker/features/replication/positions/lacks.h"
#include "broker/features/replication/positions/positions.h"
#include "broker/features/replication/positions/removals.h"
#include "broker/features/replication/replication.h"
#include "broker/features/replication/replicator_private.h"
#include "broker/topic/events.h"
#include "broker/topic/marker_entry.h"
#include "broker/topic/queue_topic.h"
#include "runtime/log.h"

enum { SENDER_TIMEOUT_MS = 15000, ANSWER_TIMEOUT_MS = 10000, REQUEST_INTERVAL_MAX_MS = 300000 };
enum { LOST_MS = 10000, LOST_UNUSED_MS = 300000 };
// Polled because no hook runs when a producer has answered its last publish, which may be a refused
// one.
enum { CLOSE_POLL_MS = 100 };
enum { REQUEST = 0, YES = 1, LATE = 2, PAYLOAD_SIZE = 9 };

struct copies {
    struct broker_feature feature;
    struct broker_producer producer;  // of markers; the topic does not know it
    json_t *senders;                  // the queue's id in each cluster whose replicator has come
    // By cluster with a late removal: [when that cluster was told, the time of the removal], in ms.
    json_t *late;
    struct feed_starts starts;
    struct rt_timer closing;  // of producers whose clusters have left the list
    uint64_t doubted_ns;      // when a sender was first missed; 0: never
    bool is_unused;
    uint64_t request, asked_ns;   // 0: none was asked since the queue was last used
    uint64_t pause_ms;            // before the next one
    json_t *agreed;               // keys: the clusters that have said yes to it
};

static struct copies *copies_of(const struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_queue_copies);
    return feature ? rt_container_of(feature, struct copies, feature) : NULL;
}

static void names_add(json_t *names, struct rt_bytes name) {
    json_object_setn_new_nocheck(names, (const char *)name.data, name.size, json_true());
}

// Fills `view` for the replicator to `cluster`, and returns its cursor, or NULL if there is none.
static const struct broker_subscription *replicator_view_of(const struct broker_topic *topic,
                                                            struct rt_bytes cluster,
                                                            struct broker_replication_view *view) {
    for (const struct broker_subscription *at = topic->cursors; at; at = at->hh.next) {
        const char *name = broker_replication_cluster(at);
        if (name && rt_bytes_equal(rt_bytes_of(name), cluster))
            return broker_replication_view(at, view) ? at : NULL;
    }
    return NULL;
}

// ORIGINS OF MESSAGES

uint64_t queue_copies_id_of(const struct broker_producer *producer) {
    if (!producer->is_replicator) return 0;
    return broker_queue_id_parse(replication_property_of(producer, BROKER_QUEUE_ID_PROPERTY));
}

bool queue_copies_reach_origin(const struct broker_topic *topic, struct rt_bytes metadata,
                               bool has_clients) {
    const struct rt_bytes origin = replication_entry_origin(metadata);
    struct broker_replication_view view;
    if (!origin.size || !replicator_view_of(topic, origin, &view)) return false;
    return view.held_up_ns < (has_clients ? LOST_MS : LOST_UNUSED_MS) * RT_NS_PER_MS;
}

static rt_err entry_check_after_feed_start(struct copies *self,
                                           const struct broker_subscription *cursor,
                                           uint64_t queue_id, const char *partition,
                                           struct rt_bytes entry) {
    struct broker_entry_facts facts;
    struct proto_ml_position source;
    int64_t first = 0;
    const rt_err err = feed_starts_find(&self->starts, cursor, queue_id, partition, &first);
    if (err) return err == RT_EBUSY ? err : RT_ENOTFOUND;
    return !broker_entry_facts(entry, &facts) &&
                   broker_entry_source(facts.parts.metadata, &source) && source.ledger >= first
               ? RT_OK
               : RT_ENOTFOUND;
}

rt_err queue_copies_check_sender(struct broker_topic *topic, struct rt_bytes cluster,
                                 const char *partition, struct rt_bytes entry) {
    struct copies *self = copies_of(topic);
    struct broker_replication_view view;
    const struct broker_subscription *cursor =
        self ? replicator_view_of(topic, cluster, &view) : NULL;
    if (!cursor || view.queue >= REPLICATED_QUEUE_REFUSED) return RT_ENOTFOUND;
    const json_t *id = json_object_getn(self->senders, (const char *)cluster.data, cluster.size);
    if (id)
        return entry_check_after_feed_start(self, cursor, (uint64_t)json_integer_value(id),
                                            partition, entry);
    const uint64_t now_ns = rt_loop_now(topic->loop);
    if (!self->doubted_ns) self->doubted_ns = now_ns;
    return now_ns - self->doubted_ns < SENDER_TIMEOUT_MS * RT_NS_PER_MS ? RT_EAGAIN : RT_ENOTFOUND;
}

// The name of a replicator is "pulsar.repl.FROM-->TO".
static void before_producer_add(struct broker_topic *topic,
                                const struct broker_producer *producer) {
    static const struct rt_bytes prefix = RT_BYTES_LITERAL(REPLICATION_CURSOR_PREFIX);
    struct copies *self = producer->is_replicator ? copies_of(topic) : NULL;
    if (!self || !queue_copies_id_of(producer) || !rt_bytes_starts_with(producer->name, prefix))
        return;
    feed_starts_forget(&self->starts);
    const struct rt_bytes route = rt_bytes_skip(producer->name, prefix.size);
    const uint8_t *arrow = memmem(route.data, route.size, "-->", strlen("-->"));
    if (arrow)
        json_object_setn_new_nocheck(self->senders, (const char *)route.data,
                                     (size_t)(arrow - route.data),
                                     json_integer((json_int_t)queue_copies_id_of(producer)));
}

// CLUSTERS THAT ARE APART

static bool is_from_unreplicated_cluster(const struct broker_producer *producer) {
    if (!queue_copies_id_of(producer)) return false;
    const struct broker_subscription *cursor = replication_cursor_of(producer);
    return !cursor || !broker_replicator_of(cursor);
}

static bool reject_producer(const struct broker_topic *topic,
                            const struct broker_producer *producer,
                            struct broker_refusal *refusal) {
    if (!copies_of(topic) || !is_from_unreplicated_cluster(producer)) return false;
    *refusal = (struct broker_refusal){BROKER_REASON_NOT_ALLOWED,
                                       "This cluster does not share the queue with the sender"};
    return true;
}

static void closing_fire(struct rt_timer *timer) {
    const struct copies *self = rt_container_of(timer, struct copies, closing);
    rt_list_each_safe (node, &self->feature.topic->producers) {
        struct broker_producer *producer = rt_container_of(node, struct broker_producer, link);
        if (!is_from_unreplicated_cluster(producer)) continue;
        producer->is_stopped = true;
        if (producer->state == BROKER_PRODUCER_IN && rt_list_is_empty(&producer->publishes)) {
            broker_topic_produced(producer);
            producer->events->closed(producer);
        } else {
            rt_timer_after(timer, CLOSE_POLL_MS * RT_NS_PER_MS);
        }
    }
}

// Returns the queue's durable subscription, or NULL if the topic has none.
static struct broker_subscription *queue_of(struct broker_topic *topic) {
    struct broker_subscription *queue =
        broker_topic_subscription(topic, RT_BYTES_LITERAL(BROKER_QUEUE_SUBSCRIPTION));
    return queue && queue->cursor ? queue : NULL;
}

void queue_copies_record_removal(struct broker_topic *topic, uint64_t ordinal) {
    if (!copies_of(topic) || !queue_of(topic)) return;
    for (const struct broker_subscription *at = topic->cursors; at; at = at->hh.next) {
        const struct broker_replicator *replicator = broker_replicator_of(at);
        if (replicator && replicator->queue < REPLICATED_QUEUE_REFUSED)
            return replication_removal_record(queue_of(topic), ordinal);
    }
    replication_position_withhold(queue_of(topic), ordinal);
}

static void on_entry_event(struct broker_feature *feature, const struct broker_event *event) {
    if ((event->kind == BROKER_EVENT_CLEARED || event->kind == BROKER_EVENT_EXPIRED) &&
        event->subscription && broker_subscription_is_queue(event->subscription))
        queue_copies_record_removal(feature->topic, event->last);
}

// MARKERS

struct writing {
    struct broker_publish publish;
    struct broker_topic *topic;
    struct rt_task start;
    struct rt_slice entry;
};

// Requests are repeated, so a lost marker only delays the deletion.
static void on_marker_written(struct broker_publish *publish, rt_err err) {
    struct writing *writing = rt_container_of(publish, struct writing, publish);
    struct broker_topic *topic = writing->topic;
    (void)err;
    rt_slice_drop(&writing->entry);
    rt_free(writing);
    broker_topic_drop(topic);
}

static void marker_publish(struct rt_task *task) {
    struct writing *writing = rt_container_of(task, struct writing, start);
    struct broker_entry_facts facts;
    if (writing->topic->state != BROKER_TOPIC_READY ||
        broker_entry_facts(rt_slice_bytes(writing->entry), &facts))
        return on_marker_written(&writing->publish, RT_ECLOSED);
    broker_producer_publish(&copies_of(writing->topic)->producer, &writing->publish, &facts,
                            writing->entry, on_marker_written);
}

// `to` is empty for all clusters.
static void marker_write(struct broker_topic *topic, uint8_t kind, uint64_t request,
                         struct rt_bytes to) {
    uint8_t payload[PAYLOAD_SIZE];
    struct rt_buf bytes = {0};
    struct rt_writer fields = rt_writer_over(payload, sizeof(payload));
    rt_write_u8(&fields, kind);
    rt_write_be64(&fields, request);
    broker_marker_entry_encode(QUEUE_MARKER, RT_BYTES(payload, sizeof(payload)), to,
                               broker_stats_now_ms(topic->topics), &bytes);
    struct writing *writing = RT_NEW(struct writing);
    writing->topic = topic;
    writing->entry = rt_slice_copy(rt_loop_slabs(topic->loop), NULL, rt_buf_bytes(&bytes));
    rt_buf_fini(&bytes);
    broker_topic_hold(topic);
    rt_task_init(&writing->start, marker_publish, "broker.queue_marker");
    rt_defer(topic->loop, &writing->start);
}

static enum broker_publish_decision check_publish(struct broker_feature *feature,
                                                  struct broker_publish *publish,
                                                  struct rt_bytes entry) {
    struct copies *self = rt_container_of(feature, struct copies, feature);
    const struct broker_entry_facts *facts = publish->facts;
    (void)entry;
    if (!publish->producer->is_replicator || !facts->is_marker || facts->marker != QUEUE_MARKER)
        return BROKER_PUBLISH_CONTINUE;
    const struct rt_bytes origin = replication_entry_origin(facts->parts.metadata);
    struct rt_reader r = rt_reader_over(facts->parts.payload);
    const uint8_t kind = rt_read_u8(&r);
    const uint64_t request = rt_read_be64(&r);
    if (rt_reader_failed(&r) || !origin.size) return BROKER_PUBLISH_CONTINUE;
    if (kind == LATE && queue_of(feature->topic))
        replication_removal_withhold(queue_of(feature->topic), (int64_t)request);
    if (!self->is_unused) return BROKER_PUBLISH_CONTINUE;
    if (kind == REQUEST) marker_write(feature->topic, YES, request, origin);
    if (kind == YES && request == self->request) names_add(self->agreed, origin);
    return BROKER_PUBLISH_CONTINUE;
}

// After a late removal, ignores that cluster's reports until it withholds the removal. Otherwise
// the time of a newer removal could hide the late one.
bool queue_copies_admit_report(struct broker_subscription *subscription, struct rt_bytes cluster,
                               int64_t removed_ms) {
    struct broker_topic *topic = subscription->topic;
    struct copies *self = copies_of(topic);
    const char *name = (const char *)cluster.data;
    if (!self || subscription != queue_of(topic)) return true;
    if (!removed_ms) json_object_deln(self->late, name, cluster.size);
    const json_t *told = json_object_getn(self->late, name, cluster.size);
    if (!told && replication_removal_admit(subscription, removed_ms)) return true;
    const json_int_t now_ms = (json_int_t)(rt_loop_now(topic->loop) / RT_NS_PER_MS);
    if (told && now_ms - json_integer_value(json_array_get(told, 0)) < ANSWER_TIMEOUT_MS)
        return false;
    if (!told)
        rt_log_warn("broker",
                    "ignored a purge that another cluster has made before a restore here, or a "
                    "change of the list of clusters topic=%s cluster=%.*s",
                    topic->full, (int)cluster.size, name);
    const json_int_t late_ms = told ? json_integer_value(json_array_get(told, 1)) : removed_ms;
    json_object_setn_new_nocheck(self->late, name, cluster.size,
                                 json_pack("[I, I]", now_ms, late_ms));
    marker_write(topic, LATE, (uint64_t)late_ms, cluster);
    return false;
}

// ASKING WHETHER THE QUEUE IS UNUSED

void queue_copies_set_unused(struct broker_topic *topic, bool is_unused) {
    struct copies *self = copies_of(topic);
    if (!self) return;
    self->is_unused = is_unused;
    if (!is_unused) self->request = self->pause_ms = 0;
}

// Returns whether the cluster may have a copy of the queue. A refusal is no proof: one broker of a
// cluster that has the queue may refuse it, for example if it lacks the listener.
static bool may_have_copy(const struct copies *self, const struct broker_subscription *cursor,
                          const struct broker_replication_view *view) {
    return view->queue < REPLICATED_QUEUE_REFUSED || view->has_confirmed ||
           json_object_get(self->senders, broker_replication_cluster(cursor));
}

// A copy that is still in use does not reply. It sends its own request once it is unused.
bool queue_copies_are_unused(struct broker_topic *topic) {
    struct copies *self = copies_of(topic);
    if (!self) return true;
    const uint64_t now_ns = rt_loop_now(topic->loop);
    const uint64_t age_ms = self->request ? (now_ns - self->asked_ns) / RT_NS_PER_MS : UINT64_MAX;
    bool have_agreed = true, are_connected = true;
    for (const struct broker_subscription *at = topic->cursors; at; at = at->hh.next) {
        struct broker_replication_view view;
        if (!broker_replication_view(at, &view) || !may_have_copy(self, at, &view)) continue;
        have_agreed &= age_ms < ANSWER_TIMEOUT_MS &&
                       json_object_get(self->agreed, broker_replication_cluster(at));
        are_connected &= view.is_connected;
    }
    if (have_agreed || !are_connected || age_ms < self->pause_ms) return have_agreed;
    if (self->pause_ms < REQUEST_INTERVAL_MAX_MS) self->pause_ms += ANSWER_TIMEOUT_MS;
    self->request = rt_random_between(rt_loop_random(topic->loop), 1, INT64_MAX);
    self->asked_ns = now_ns;
    json_object_clear(self->agreed);
    marker_write(topic, REQUEST, self->request, RT_BYTES(NULL, 0));
    return false;
}

// THE LIFE OF THE TOPIC

static void on_throttled(struct broker_producer *producer, uint64_t wait_ns) {
    (void)producer;  // markers are few
    (void)wait_ns;
}

static struct copies *copies_add(struct broker_topic *topic) {
    static const struct broker_producer_events events = {.throttled = on_throttled};
    struct copies *self = RT_NEW(struct copies);
    self->senders = json_object();
    self->late = json_object();
    self->agreed = json_object();
    self->producer = (struct broker_producer){.events = &events,
                                              .name = RT_BYTES_LITERAL(BROKER_MARKER_PRODUCER),
                                              .is_unnumbered = true,
                                              .topic = topic,
                                              .state = BROKER_PRODUCER_IN};
    rt_list_init(&self->producer.link);
    rt_list_init(&self->producer.publishes);
    rt_timer_init(&self->closing, topic->loop, closing_fire, "broker.queue_copies");
    broker_feature_add(topic, &self->feature, &broker_feature_queue_copies);
    return self;
}

// A local queue that was shared once may still have copies.
static void on_settings_change(struct broker_topic *topic) {
    struct copies *self = copies_of(topic);
    if (!self && broker_topic_is_queue(topic) &&
        (topic->settings.replicates ||
         (queue_of(topic) && replication_position_was_reported(queue_of(topic)))))
        self = copies_add(topic);
    if (self && topic->state == BROKER_TOPIC_READY) rt_timer_after(&self->closing, 0);
}

static void on_topic_close(struct broker_feature *feature, bool deletes) {
    struct copies *self = rt_container_of(feature, struct copies, feature);
    (void)deletes;
    rt_timer_cancel(&self->closing);
    feed_starts_cancel(&self->starts);
}

static void destroy(struct broker_feature *feature) {
    struct copies *self = rt_container_of(feature, struct copies, feature);
    feed_starts_fini(&self->starts);
    json_decref(self->senders);
    json_decref(self->late);
    json_decref(self->agreed);
    broker_producer_fini(&self->producer);
    rt_free(self);
}

const struct broker_feature_kind broker_feature_queue_copies = {
    .name = "queue copies",
    .on_settings_change = on_settings_change,
    .before_producer_add = before_producer_add,
    .reject_producer = reject_producer,
    .on_subscription_open = feed_start_record,
    .on_topic_close = on_topic_close,
    .check_publish = check_publish,
    .on_entry_event = on_entry_event,
    .destroy = destroy};
