// Each step stores one thing and then examines the topic again, so work that a crash has
// interrupted is completed by the same steps.
#include "broker/service/backlogs/placing.h"

#include <stdio.h>

#include "broker/auth/origin_notes.h"
#include "broker/config/log_configs.h"
#include "broker/features/queues/priorities/priorities.h"
#include "broker/features/queues/shared/queue_settings.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/storage/log/shadow_record.h"

#define FORMER_PROPERTY "geminga.queueFormer"  // the topic has outlived a queue of its own
// The value of FORMER_PROPERTY after a queue's own topic is restored, until the queue is next
// declared.
#define FORMER_RESTORED "restored"

enum { LOADS_MAX = 7 };

static void placing_continue(struct backlog_placing *self, rt_err err);

static void placing_end(struct backlog_placing *self, rt_err err) {
    struct broker_topic *topic = self->placed = self->topic;
    self->topic = NULL;
    self->done(self, err);
    if (topic) broker_topic_drop(topic);
}

static bool is_topic_adopted_by_queue(const struct broker_topic *topic) {
    return managed_ledger_property(topic->log, BROKER_QUEUE_ADOPTED_PROPERTY).size > 0;
}

bool backlog_topic_is_made_for_queue(const struct broker_topic *topic) {
    return broker_topic_is_stream(topic) ||
           (broker_topic_is_queue(topic) && !is_topic_adopted_by_queue(topic)) ||
           managed_ledger_property(topic->log, FORMER_PROPERTY).size;
}

// LOADING

static void on_topic_loaded(struct broker_wait *wait, rt_err err) {
    struct backlog_placing *self = rt_container_of(wait, struct backlog_placing, wait);
    if (err == RT_EAGAIN) return backlog_placing_start(self);
    if (err == RT_ENOTFOUND && !self->queue_id) return placing_end(self, RT_OK);
    if (err) return placing_end(self, err);
    self->topic = wait->topic;
    broker_topic_hold(self->topic);
    placing_continue(self, RT_OK);
}

static void on_topic_ended(struct broker_ending *ending, rt_err err) {
    struct backlog_placing *self = rt_container_of(ending, struct backlog_placing, ending);
    (void)err;  // the next load shows what has become of the topic
    backlog_placing_start(self);
}

static void topic_load(struct rt_task *task) {
    struct backlog_placing *self = rt_container_of(task, struct backlog_placing, start);
    struct broker_name name;
    if (broker_name_parse(rt_buf_bytes(&self->full), &name)) return placing_end(self, RT_EINVAL);
    if (broker_service_is_stopping(self->service)) return placing_end(self, RT_ECANCELED);
    if (++self->loads > LOADS_MAX) return placing_end(self, RT_EAGAIN);
    struct broker_topic *topic = broker_topic_find(self->service->topics, name.full);
    self->ending.done = on_topic_ended;
    if (topic && topic->state == BROKER_TOPIC_CLOSING)
        return broker_topic_end(topic, &self->ending, false);
    self->wait = (struct broker_wait){.done = on_topic_loaded, .is_explicit = true};
    broker_topic_get(self->service->topics, &name, &self->wait, self->queue_id != 0);
}

void backlog_placing_start(struct backlog_placing *self) {
    rt_task_init(&self->start, topic_load, "backlog.placing");
    rt_defer(self->service->loop, &self->start);
}

// THE MARK

static void on_queue_mark_stored(struct managed_op *op, rt_err err) {
    struct backlog_placing *self = rt_container_of(op, struct backlog_placing, op);
    struct broker_topic *topic = self->topic;
    if (!err && topic->state == BROKER_TOPIC_READY) {
        struct broker_settings settings = topic->settings;
        broker_topic_override_settings(topic, &settings);
        broker_topic_configure(topic, &settings);
        if (!broker_topic_is_queue(topic) || topic->overrides)
            broker_topics_reload_overrides(topic->topics, &topic->name);
    }
    placing_continue(self, err);
}

static struct proto_ml_property property_with_value_if(bool is_set, const char *key,
                                                       const char *value) {
    return (struct proto_ml_property){rt_bytes_of(key),
                                      is_set ? rt_bytes_of(value) : (struct rt_bytes){0}};
}

static bool is_queue_mark_property(const struct backlog_placing *self, struct rt_bytes key) {
    for (size_t i = 0; i < BACKLOG_PLACING_PROPERTIES; i++) {
        if (rt_bytes_equal(self->properties[i].key, key)) return true;
    }
    return false;
}

// Replaces the topic's queue id and related properties only if the id is unchanged, since a deleted
// queue and its successor may both be editing them.
static bool queue_mark_replace(struct managed_op *op, struct managed_draft *draft) {
    const struct backlog_placing *self = rt_container_of(op, struct backlog_placing, op);
    struct proto_ml_info *record = &draft->next;
    size_t count = 0;
    if (broker_topic_queue_id(self->topic) != self->found_id) return false;
    struct proto_ml_property *all = rt_arena_zero(
        draft->arena, record->property_count + BACKLOG_PLACING_PROPERTIES, sizeof(*all));
    for (size_t i = 0; i < record->property_count; i++) {
        if (!is_queue_mark_property(self, record->properties[i].key))
            all[count++] = record->properties[i];
    }
    for (size_t i = 0; i < BACKLOG_PLACING_PROPERTIES; i++) {
        if (self->properties[i].value.size) all[count++] = self->properties[i];
    }
    record->properties = all;
    record->property_count = count;
    return true;
}

// Returns the value of BROKER_WIDE_PRIORITY_PROPERTY: empty up to PRIORITY_MAX priorities.
static const char *wide_priority_text(struct backlog_placing *self) {
    if (self->priority_max <= PRIORITY_MAX) return "";
    snprintf(self->wide_text, sizeof(self->wide_text), "%u", self->priority_max);
    return self->wide_text;
}

// The id 0 removes the queue's mark.
static void queue_mark_store(struct backlog_placing *self, uint64_t id) {
    const struct broker_topic *topic = self->topic;
    const bool is_restored = rt_bytes_equal(managed_ledger_property(topic->log, FORMER_PROPERTY),
                                            RT_BYTES_LITERAL(FORMER_RESTORED));
    bool is_used = !is_restored && (topic->subscriptions || broker_topic_is_used(topic) ||
                                    broker_ledger_list_last(managed_ledger_spans(topic->log)));
    bool ranks = id && self->priority_max;
    snprintf(self->id_text, sizeof(self->id_text), "%llu", (unsigned long long)id);
    snprintf(self->priority_text, sizeof(self->priority_text), "%d",
             self->priority_max < PRIORITY_MAX ? self->priority_max : PRIORITY_MAX);
    self->properties[0] = property_with_value_if(id, BROKER_QUEUE_ID_PROPERTY, self->id_text);
    self->properties[1] =
        property_with_value_if(id && is_used, BROKER_QUEUE_ADOPTED_PROPERTY, "true");
    self->properties[2] = property_with_value_if(
        ranks, broker_queue_settings[BROKER_QUEUE_PRIORITY_MAX].property, self->priority_text);
    self->properties[3] = property_with_value_if(
        ranks, broker_queue_settings[BROKER_QUEUE_PRIORITY_DEFAULT].property, "0");
    self->properties[4] = property_with_value_if(false, BROKER_QUEUE_STREAM_PROPERTY, "");
    self->properties[5] = self->properties[4];
    // Geminga 0.4 set this property to -1 on new streams. It is removed with the stream.
    if (!id && broker_topic_is_stream(topic) && !is_topic_adopted_by_queue(topic))
        self->properties[5] = property_with_value_if(false, BROKER_LOG_SOURCE_RETENTION, "");
    self->properties[6] =
        property_with_value_if(backlog_topic_is_made_for_queue(topic), FORMER_PROPERTY, "true");
    self->properties[7] =
        property_with_value_if(id, BROKER_WIDE_PRIORITY_PROPERTY, wide_priority_text(self));
    self->properties[8] = property_with_value_if(false, BACKLOG_END_PROPERTY, "");
    if (id) self->properties[4].value = rt_buf_bytes(&self->limits);
    managed_ledger_change(topic->log, &self->op, queue_mark_replace, on_queue_mark_stored);
}

// Starts to change a property, or returns false if the topic has this value already. An empty value
// removes the property.
static bool property_change(struct backlog_placing *self, const char *key, struct rt_bytes value) {
    if (rt_bytes_equal(value, managed_ledger_property(self->topic->log, key))) return false;
    for (size_t i = 0; i < BACKLOG_PLACING_PROPERTIES; i++)
        self->properties[i] = property_with_value_if(false, key, "");
    self->properties[0].value = value;
    managed_ledger_change(self->topic->log, &self->op, queue_mark_replace, on_queue_mark_stored);
    return true;
}

// CREATING AND DELETING

static void on_subscribed(struct broker_wait *wait, rt_err err) {
    placing_continue(rt_container_of(wait, struct backlog_placing, wait), err);
}

static void subscription_create(struct backlog_placing *self) {
    const struct broker_ledger_list *spans = managed_ledger_spans(self->topic->log);
    self->is_new = true;
    self->wait = (struct broker_wait){.done = on_subscribed};
    broker_topic_subscribe(self->topic, RT_BYTES_LITERAL(BROKER_QUEUE_SUBSCRIPTION),
                           is_topic_adopted_by_queue(self->topic) ? broker_ledger_list_last(spans)
                                                                  : broker_ledger_list_first(spans),
                           &self->wait);
}

static void on_unsubscribed(struct broker_ending *ending, rt_err err) {
    placing_continue(rt_container_of(ending, struct backlog_placing, ending), err);
}

static void subscription_delete(struct backlog_placing *self) {
    bool is_durable = self->subscription->cursor != NULL;
    if (self->subscription->is_fenced) return placing_end(self, RT_EAGAIN);
    self->ending.done = on_unsubscribed;
    broker_subscription_disconnect(self->subscription);
    broker_topic_unsubscribe(self->subscription, is_durable ? &self->ending : NULL);
    if (!is_durable) placing_end(self, RT_EAGAIN);
}

static void on_topic_deleted(struct broker_ending *ending, rt_err err) {
    struct backlog_placing *self = rt_container_of(ending, struct backlog_placing, ending);
    struct broker_name name;
    if (!err && !broker_name_parse(rt_buf_bytes(&self->full), &name))
        broker_origins_forget(self->service->auth, &name);
    if (err || !self->queue_id) return placing_end(self, err);
    backlog_placing_start(self);
}

static void on_records_deleted(struct broker_manage_request *request) {
    struct backlog_placing *self = rt_container_of(request, struct backlog_placing, cleanup);
    bool has_failed = request->result.error != BROKER_MANAGE_OK;
    broker_manage_fini(request);
    if (has_failed) return placing_end(self, RT_EAGAIN);
    self->cleaned_id = self->dead_id;
    backlog_placing_start(self);
}

// Deletes schema, policies and grants before the topic, since only the topic's queue id shows which
// queue they belong to.
static void records_delete(struct backlog_placing *self) {
    struct broker_principal principal;
    broker_topic_drop(self->topic);
    self->topic = NULL;
    self->cleanup = (struct broker_manage_request){.action = BROKER_MANAGE_DELETE_RECORDS,
                                                   .topic = rt_buf_bytes(&self->full),
                                                   .is_permitted = true,
                                                   .done = on_records_deleted};
    broker_principal_init(&principal, self->service, NULL);
    broker_principal_assume_broker(&principal);
    broker_manage_start(&self->cleanup, &principal);
    broker_principal_fini(&principal);
}

static bool has_other_subscriptions(const struct broker_topic *topic) {
    for (const struct broker_subscription *at = topic->subscriptions; at; at = at->hh.next) {
        if (at->cursor && broker_cursor_outlives_queue(topic->topics, at->name)) return true;
    }
    return false;
}

// Whether messages have arrived since the queue was found empty, or are being stored.
static bool has_messages_after_stored_end(const struct broker_topic *topic) {
    struct rt_bytes end = managed_ledger_property(topic->log, BACKLOG_END_PROPERTY);
    if (!end.size) return false;
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    const struct rt_bytes ledger = proto_text_take(&end, ':');
    struct proto_ml_position position;
    struct managed_stats stats;
    managed_ledger_stats(topic->log, &stats);
    return stats.pending_adds || !proto_decimal_read(ledger, &position.ledger) ||
           !proto_decimal_read(end, &position.entry) ||
           broker_ordinal_upto(spans, position) < broker_ledger_list_last(spans);
}

static void dead_queue_remove(struct backlog_placing *self) {
    struct broker_topic *topic = self->topic;
    if (is_topic_adopted_by_queue(topic) || has_other_subscriptions(topic) ||
        has_messages_after_stored_end(topic))
        return self->subscription ? subscription_delete(self) : queue_mark_store(self, 0);
    if (self->cleaned_id != self->dead_id) return records_delete(self);
    self->topic = NULL;
    self->ending.done = on_topic_deleted;
    broker_topic_end(topic, &self->ending, true);
    broker_topic_drop(topic);
}

static void placing_continue(struct backlog_placing *self, rt_err err) {
    struct broker_topic *topic = self->topic;
    if (err || topic->state != BROKER_TOPIC_READY) return placing_end(self, RT_EAGAIN);
    self->found_id = broker_topic_queue_id(topic);
    self->subscription =
        broker_topic_subscription(topic, RT_BYTES_LITERAL(BROKER_QUEUE_SUBSCRIPTION));
    if (self->found_id && self->found_id == self->dead_id) return dead_queue_remove(self);
    if (!self->queue_id) return placing_end(self, RT_OK);
    if (managed_ledger_is_shadow(topic->log)) return placing_end(self, RT_EUNSUPPORTED);
    if (!self->found_id) return queue_mark_store(self, self->queue_id);
    if (self->found_id != self->queue_id) return placing_end(self, RT_EEXIST);
    if (property_change(self, BACKLOG_END_PROPERTY, RT_BYTES(NULL, 0))) return;
    // The source property stays even after the queue id is removed, since the copied messages may
    // remain, too.
    if (self->source.size &&
        property_change(self, BROKER_QUEUE_SOURCE_PROPERTY, rt_buf_bytes(&self->source)))
        return;
    // A queue made by Geminga 0.3 lacks this property.
    if (property_change(self, BROKER_WIDE_PRIORITY_PROPERTY, rt_bytes_of(wide_priority_text(self))))
        return;
    if (self->limits.size) return placing_end(self, RT_OK);
    if (!self->subscription) return subscription_create(self);
    if (!self->subscription->cursor) return subscription_delete(self);
    placing_end(self, RT_OK);
}

struct backlog_placing *backlog_placing_new(struct broker_service *service, struct rt_bytes topic) {
    struct backlog_placing *self = RT_NEW(struct backlog_placing);
    self->service = service;
    rt_buf_append(&self->full, topic);
    return self;
}

void backlog_placing_free(struct backlog_placing *self) {
    if (self) rt_buf_fini(&self->full);
    if (self) rt_buf_fini(&self->source);
    if (self) rt_buf_fini(&self->limits);
    rt_free(self);
}
