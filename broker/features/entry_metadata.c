#include "broker/features/entry_metadata.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/config/log_origin.h"
#include "broker/topic/entry.h"
#include "broker/topic/properties.h"
#include "broker/topic/topic.h"
#include "runtime/log.h"

static const char index_key[] = "index";
// Has the same value as the property "index" while no entry has a higher index.
static const char final_key[] = "geminga.finalIndex";

static struct broker_entry_metadata *metadata_of(struct broker_feature *feature) {
    return rt_container_of(feature, struct broker_entry_metadata, feature);
}

// LOADING

static void index_raise(struct broker_entry_metadata *self, int64_t index) {
    if (index > self->index) self->index = index;
}

enum { DAMAGED_MAX = 100 };

static void on_last_entry_read(struct managed_lookup *lookup, const struct managed_answer *answer);

static void last_entry_read(struct broker_entry_metadata *self, uint64_t ordinal) {
    managed_lookup_start(&self->lookup, self->feature.topic->log, ordinal, on_last_entry_read);
}

static void on_final_index_saved(struct managed_op *op, rt_err err) {
    struct broker_topic *topic =
        rt_container_of(op, struct broker_entry_metadata, op)->feature.topic;
    if (err) broker_topic_fail(topic, err, "the index of its last message could not be stored");
    broker_topic_drop(topic);
}

// Saves the last index: indexes are off now, so the entries that have one will be trimmed without
// being read.
static void final_index_save(struct broker_entry_metadata *self) {
    snprintf(self->final, sizeof(self->final), "%" PRId64, self->index);
    self->finals[0] = (struct proto_ml_property){rt_bytes_of(index_key), rt_bytes_of(self->final)};
    self->finals[1] = (struct proto_ml_property){rt_bytes_of(final_key), rt_bytes_of(self->final)};
    managed_ledger_set_properties(self->feature.topic->log, &self->op, self->finals, 2,
                                  on_final_index_saved);
}

// Returns false if the entry has no index.
static bool index_read(const struct broker_entry_facts *facts, int64_t *index) {
    struct proto_pulsar_broker_metadata metadata = {0};
    struct rt_arena arena = {0};
    rt_err err = proto_pb_decode(&proto_pulsar_broker_metadata_message,
                                 facts->parts.broker_metadata, &arena, &metadata);
    rt_arena_fini(&arena);
    *index = (int64_t)metadata.index;
    return !err && metadata.has_index;
}

// Returns the ordinal to read next after an entry without an index; 0: none. Transaction markers
// never have an index. If a message has none, neither has any entry of its ledger.
static uint64_t earlier_ordinal_of(const struct broker_entry_metadata *self,
                                   const struct managed_entry *entry, bool is_marker) {
    const struct broker_topic *topic = self->feature.topic;
    if (is_marker) return entry->ordinal - 1;
    if (self->is_final || self->saved < 0 || !topic->settings.adds_indexes) return 0;
    const struct broker_ledger_span *span =
        broker_ledger_list_find(managed_ledger_spans(topic->log), entry->position.ledger);
    return span ? span->before : 0;
}

// If the last entry is damaged in all copies, the one before it is read. Each damaged entry counts
// as one message.
static void on_last_entry_read(struct managed_lookup *lookup, const struct managed_answer *answer) {
    struct broker_entry_metadata *self =
        rt_container_of(lookup, struct broker_entry_metadata, lookup);
    const rt_err err = answer->err;
    struct broker_topic *topic = self->feature.topic;
    struct broker_entry_facts facts;
    uint64_t next = 0;
    int64_t index = 0;
    bool is_read = !err && !broker_entry_facts(rt_slice_bytes(answer->entry->payload), &facts);
    bool has_index = is_read && index_read(&facts, &index);
    if (has_index) index_raise(self, index + self->damaged);
    if (is_read && !has_index) next = earlier_ordinal_of(self, answer->entry, facts.is_marker);
    if (err == RT_ECORRUPT && !self->damaged++)
        rt_log_error("broker",
                     "the last entry is damaged, so indexes of messages may repeat topic=%s",
                     topic->full);
    if (err == RT_ECORRUPT && self->damaged < DAMAGED_MAX) next = answer->ordinal - 1;
    if (next > broker_ledger_list_first(managed_ledger_spans(topic->log)))
        return last_entry_read(self, next);
    if (has_index && !topic->settings.adds_indexes) return final_index_save(self);
    // If the entry is lost, the index in the property is used.
    if (err && err != RT_ENOTFOUND && err != RT_ECORRUPT && topic->settings.adds_indexes)
        broker_topic_fail(topic, err, "the index of its last message could not be read");
    broker_topic_drop(topic);
}

static struct rt_bytes property_of(const void *topic, const char *key) {
    return broker_topic_own_property(topic, key);
}

static void on_topic_load(struct broker_topic *topic, bool has_cursor) {
    const struct broker_settings *settings = &topic->settings;
    struct rt_bytes stored = managed_ledger_property(topic->log, index_key);
    (void)has_cursor;  // it has none
    bool is_final =
        stored.size && rt_bytes_equal(stored, managed_ledger_property(topic->log, final_key));
    bool counts = settings->adds_indexes ||
                  (stored.size && !is_final && !managed_ledger_is_shadow(topic->log));
    const bool needs_times = broker_log_is_of_rocketmq(property_of, topic);
    if (!settings->adds_broker_times && !needs_times && !counts) return;
    struct broker_entry_metadata *self = RT_NEW(struct broker_entry_metadata);
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    broker_feature_add(topic, &self->feature, &broker_feature_entry_metadata);
    self->index = self->saved = self->ledger = -1;
    self->is_final = is_final;
    self->needs_times = needs_times;
    if (!counts) return;
    if (stored.size && stored.size < sizeof(self->text)) {
        memcpy(self->text, stored.data, stored.size);
        self->index = self->saved = strtoll(self->text, NULL, 10);
    }
    if (broker_ledger_list_last(spans) == broker_ledger_list_first(spans)) return;
    broker_topic_hold(topic);
    last_entry_read(self, broker_ledger_list_last(spans));
}

static void destroy(struct broker_feature *feature) {
    rt_free(metadata_of(feature));
}

// STORING

static void before_append(struct broker_feature *feature, struct broker_publish *publish,
                          struct broker_append *append) {
    struct broker_entry_metadata *self = metadata_of(feature);
    const struct broker_topic *topic = feature->topic;
    const bool adds_time = topic->settings.adds_broker_times || self->needs_times;
    if (!adds_time && !topic->settings.adds_indexes) return;
    self->index += publish->stored.messages;
    if (topic->settings.adds_indexes) publish->index = self->index;
    const struct proto_pulsar_broker_metadata metadata = {
        .broker_timestamp = broker_stats_now_ms(topic->topics),
        .has_broker_timestamp = adds_time,
        .index = (uint64_t)self->index,
        .has_index = topic->settings.adds_indexes};
    proto_pb_encode(&proto_pulsar_broker_metadata_message, &metadata, &append->metadata);
}

// STORING THE INDEX

static void on_index_saved(struct managed_op *op, rt_err err) {
    struct broker_entry_metadata *self = rt_container_of(op, struct broker_entry_metadata, op);
    struct broker_topic *topic = self->feature.topic;
    bool trims = self->trims;
    self->is_saving = self->trims = false;
    if (err)
        rt_log_warn("broker", "the index of messages was not written topic=%s err=%s", topic->full,
                    rt_err_name(err));
    else
        self->saved = self->saving;
    if (!err && trims) broker_topic_trim(topic);
    broker_topic_drop(topic);
}

static void index_save(struct broker_entry_metadata *self) {
    struct broker_topic *topic = self->feature.topic;
    if (self->is_saving) return;
    self->is_saving = true;
    self->saving = self->index;
    snprintf(self->text, sizeof(self->text), "%" PRId64, self->index);
    broker_topic_hold(topic);
    managed_ledger_set_property(topic->log, &self->op, rt_bytes_of(index_key),
                                rt_bytes_of(self->text), on_index_saved);
}

static void on_append_done(struct broker_feature *feature, struct broker_publish *publish,
                           rt_err err) {
    struct broker_entry_metadata *self = metadata_of(feature);
    if (!publish->is_appended) self->index -= publish->stored.messages;
    if (err || !feature->topic->settings.adds_indexes) return;
    if (publish->add.position.ledger == self->ledger) return;
    self->ledger = publish->add.position.ledger;
    if (feature->topic->state == BROKER_TOPIC_READY) index_save(self);
}

// The index has to be stored before the last entry is trimmed.
// NOLINTNEXTLINE(readability-non-const-parameter): the table of features gives the type
static bool limit_trim(struct broker_feature *feature, uint64_t *consumed) {
    struct broker_entry_metadata *self = metadata_of(feature);
    if (!feature->topic->settings.adds_indexes || self->saved == self->index) return true;
    if (*consumed < broker_ledger_list_last(managed_ledger_spans(feature->topic->log))) return true;
    self->trims = true;
    index_save(self);
    return false;
}

static bool save_before_truncate(struct broker_feature *feature, struct managed_op *op,
                                 managed_op_done_fn *done) {
    struct broker_entry_metadata *self = metadata_of(feature);
    if (!feature->topic->settings.adds_indexes || self->index < 0) return false;
    snprintf(self->final, sizeof(self->final), "%" PRId64, self->index);
    managed_ledger_set_property(feature->topic->log, op, rt_bytes_of(index_key),
                                rt_bytes_of(self->final), done);
    return true;
}

const struct broker_feature_kind broker_feature_entry_metadata = {
    .name = "entry_metadata",
    .on_topic_load = on_topic_load,
    .destroy = destroy,
    .limit_trim = limit_trim,
    .save_before_truncate = save_before_truncate,
    .before_append = before_append,
    .on_append_done = on_append_done,
};
