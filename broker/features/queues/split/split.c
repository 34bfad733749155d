// The feature `split`: replaces published batches by their pieces.
#include "broker/features/features.h"
#include "broker/features/queues/shared/queue_settings.h"
#include "broker/features/queues/shared/splitting.h"
#include "broker/features/queues/shared/stats.h"
#include "broker/features/queues/split/piece_search.h"
#include "broker/features/queues/split/splitter.h"
#include "broker/storage/log/cursor_numbers.h"
#include "broker/topic/entry.h"
#include "broker/topic/mixed_keys.h"
#include "runtime/log.h"

// A numeric cursor property that is 1 if the subscription's latest consumer was Key_Shared.
#define KEY_SHARED_NUMBER "geminga.keyShared"

// Pieces take far more memory than the compressed batch that their connection is charged for. Once
// the pieces being stored take this much, further batches wait unsplit until half of it is free.
enum { WINDOW_BYTES = 16 << 20 };

struct splitting {
    struct broker_trusted_keys trusted;
    // The first publish after a batch with an untrusted key (has_several_keys), until it is stored.
    const struct broker_publish *first_good;
    bool are_good;           // all publishes that are being stored can be trusted
    bool is_on;              // for all batches
    bool has_key_shared;     // a subscription needs it for batches with several keys
    bool is_outdated;        // `has_key_shared` has to be found out again
    bool has_waiting;        // batches wait for the window
    struct rt_list batches;  // struct pending_batch
    size_t bytes;            // of these
    struct rt_flush resume;
    uint64_t opaque;
};

struct pending_batch {
    struct broker_pieces pieces;
    struct splitting *splitting;  // NULL: the topic is gone
    struct rt_list link;
    struct rt_budget *budget;
    size_t bytes;
    struct rt_slice entries[];
};

static struct splitting *splitting_of(const struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_split);
    return feature ? rt_container_of(feature, struct splitting, trusted.feature) : NULL;
}

// KEY_SHARED. A subscription has a type only while it has consumers, so its cursor remembers it.

static bool is_key_shared(const struct broker_subscription *subscription) {
    int64_t number = 0;
    if (!subscription->cursor) return subscription->type == BROKER_SUB_KEY_SHARED;
    return managed_cursor_number(subscription->cursor, KEY_SHARED_NUMBER, &number);
}

static bool splits_by_key(struct splitting *self) {
    const struct broker_topic *topic = self->trusted.feature.topic;
    const struct broker_subscription *at = topic->subscriptions;
    if (!self->is_outdated) return self->has_key_shared;
    while (at && !is_key_shared(at)) at = at->hh.next;
    self->is_outdated = false;
    self->has_key_shared = at && !self->trusted.are_all;
    return self->has_key_shared;
}

static bool trusts_all_batch_keys(const struct broker_topic *topic) {
    bool mode = true;
    return broker_queue_flag_parse(broker_queue_text(topic, NULL, BROKER_QUEUE_MODE), &mode) &&
           !mode;
}

// Toggles whether all entries' keys are trusted. Disconnects Key_Shared consumers, as waiting or
// pending entries may then belong to another slot.
static void key_trust_toggle(struct splitting *self) {
    struct broker_subscription *at = self->trusted.feature.topic->subscriptions, *next;
    self->trusted.are_all = !self->trusted.are_all;
    for (; at; at = next) {
        next = at->hh.next;
        if (at->type == BROKER_SUB_KEY_SHARED) broker_subscription_disconnect(at);
    }
}

// Sets `*is_trusted` if the batch has one key, and its outer metadata name it. Some clients put no
// key there, so dispatch has to look into their batches again.
static bool has_several_keys(struct rt_bytes batch, bool *is_trusted) {
    struct broker_entry_messages scratch = {0};
    struct broker_entry_facts facts;
    if (broker_entry_facts(batch, &facts)) return false;
    uint32_t hash = broker_entry_hash(&facts);
    enum broker_batch_keys found = broker_batch_keys(&facts, &scratch);
    *is_trusted = found == BROKER_KEYS_ONE && hash == broker_entry_hash(&facts);
    broker_entry_messages_fini(&scratch);
    return found == BROKER_KEYS_SEVERAL;
}

// Extends the range of entries with trusted keys; they are stored in the order of check_publish.
// Any other entry, even one without a publish, restarts the range.
static void on_append_done(struct broker_feature *feature, struct broker_publish *publish,
                           rt_err err) {
    struct splitting *self = rt_container_of(feature, struct splitting, trusted.feature);
    struct broker_trusted_keys *trusted = &self->trusted;
    if (publish == self->first_good) {
        self->first_good = NULL;
        self->are_good = !err;
    }
    if (err || !self->are_good) return;
    uint64_t ordinal =
        broker_ordinal_of(managed_ledger_spans(feature->topic->log), publish->position);
    if (ordinal != trusted->end) trusted->first = ordinal;
    trusted->end = ordinal + 1;
}

bool broker_topic_splits_batches(const struct broker_topic *topic) {
    struct splitting *self = splitting_of(topic);
    return self && (self->is_on || splits_by_key(self));
}

// BATCHES

static void batch_release(struct broker_pieces *pieces) {
    struct pending_batch *batch = rt_container_of(pieces, struct pending_batch, pieces);
    struct splitting *self = batch->splitting;
    for (uint32_t i = 0; i < pieces->mark.count; i++) rt_slice_drop(&batch->entries[i]);
    rt_budget_release(batch->budget, batch->bytes);
    if (self) {
        rt_list_remove(&batch->link);
        self->bytes -= batch->bytes;
        if (self->has_waiting && self->bytes <= WINDOW_BYTES / 2)
            rt_flush_later(self->trusted.feature.topic->loop, &self->resume);
    }
    rt_free(batch);
}

static struct broker_pieces *batch_new(struct splitting *self,
                                       const struct broker_split_batch *split) {
    struct rt_loop *loop = self->trusted.feature.topic->loop;
    uint32_t count = split->mark.count;
    struct pending_batch *batch =
        rt_alloc_zero(1, sizeof(*batch) + count * sizeof(struct rt_slice));
    struct rt_slice all = rt_slice_copy(rt_loop_slabs(loop), NULL, rt_buf_bytes(&split->bytes));
    for (uint32_t i = 0; i < count; i++) {
        size_t begin = i ? split->ends[i - 1] : 0;
        batch->entries[i] = rt_slice_sub(all, begin, split->ends[i] - begin);
    }
    rt_slice_drop(&all);
    batch->pieces = (struct broker_pieces){
        .mark = split->mark, .entries = batch->entries, .release = batch_release};
    batch->splitting = self;
    batch->budget = &rt_loop_machine(loop)->budget;
    batch->bytes = split->bytes.size + count * sizeof(struct broker_publish);
    rt_budget_charge(batch->budget, batch->bytes);
    rt_list_push_back(&self->batches, &batch->link);
    self->bytes += batch->bytes;
    return &batch->pieces;
}

// Sets `*pieces` if it returns BROKER_PUBLISH_SPLIT. `is_trusted`: see has_several_keys.
static enum broker_publish_decision batch_split(struct splitting *self, struct rt_bytes batch,
                                                struct broker_pieces **pieces, bool *is_trusted) {
    const struct broker_topic *topic = self->trusted.feature.topic;
    struct broker_split_batch split;
    bool is_needed = self->is_on || (splits_by_key(self) && has_several_keys(batch, is_trusted));
    if (!is_needed) return BROKER_PUBLISH_CONTINUE;
    self->has_waiting |= self->bytes >= WINDOW_BYTES;
    if (self->has_waiting) return BROKER_PUBLISH_WAIT;
    if (broker_split_batch_build(&split, batch, topic->topics->spaces.settings.message_size_max)) {
        *pieces = batch_new(self, &split);
        broker_split_batch_fini(&split);
        return BROKER_PUBLISH_SPLIT;
    }
    if (!self->opaque++)
        rt_log_warn("broker",
                    "a batch is of an idempotent Kafka producer, encrypted, damaged or too large "
                    "to be split, and counts as one "
                    "message; later ones are only counted topic=%s",
                    topic->full);
    return BROKER_PUBLISH_CONTINUE;
}

static enum broker_publish_decision check_publish(struct broker_feature *feature,
                                                  struct broker_publish *publish,
                                                  struct rt_bytes entry) {
    struct splitting *self = rt_container_of(feature, struct splitting, trusted.feature);
    const struct broker_entry_facts *facts = publish->facts;
    bool is_trusted = !facts->is_batch;
    // Idempotent producers rely on a batch being stored whole or not at all.
    if (facts->is_batch && !facts->is_marker && !publish->sequenced && !publish->pieces) {
        enum broker_publish_decision decision =
            batch_split(self, entry, &publish->split, &is_trusted);
        if (decision != BROKER_PUBLISH_CONTINUE) return decision;
    }
    if (!is_trusted) {
        self->first_good = NULL;
        self->are_good = false;
    } else if (!self->are_good && !self->first_good) {
        self->first_good = publish;
    }
    return BROKER_PUBLISH_CONTINUE;
}

static struct broker_pieces *on_nonpersistent_entry(struct broker_feature *feature,
                                                    const struct broker_entry_facts *facts,
                                                    struct rt_slice entry) {
    struct splitting *self = rt_container_of(feature, struct splitting, trusted.feature);
    struct broker_pieces *pieces = NULL;
    bool is_trusted = false;
    if (facts->is_batch) (void)batch_split(self, rt_slice_bytes(entry), &pieces, &is_trusted);
    return pieces;
}

static void on_resume_flush(struct rt_flush *flush) {
    struct splitting *self = rt_container_of(flush, struct splitting, resume);
    self->has_waiting = false;
    broker_topic_resume(self->trusted.feature.topic);
}

// LIFE

static struct splitting *splitting_get_or_create(struct broker_topic *topic) {
    struct splitting *self = splitting_of(topic);
    if (self) return self;
    self = RT_NEW(struct splitting);
    broker_feature_add(topic, &self->trusted.feature, &broker_feature_split);
    self->trusted.are_all = trusts_all_batch_keys(topic);
    topic->trusted_keys = &self->trusted;
    rt_list_init(&self->batches);
    rt_flush_init(&self->resume, on_resume_flush, "broker.split");
    return self;
}

static void on_settings_change(struct broker_topic *topic) {
    bool is_on = broker_queue_splits_batches(topic);
    if (!is_on && !splitting_of(topic)) return;
    struct splitting *self = splitting_get_or_create(topic);
    self->is_on = is_on;
    self->is_outdated = true;
    if (self->trusted.are_all != trusts_all_batch_keys(topic)) key_trust_toggle(self);
}

static void on_subscription_open(struct broker_subscription *subscription) {
    if (broker_queue_splits_batches_for(subscription->topic, subscription))
        splitting_get_or_create(subscription->topic)->is_on = true;
    if (is_key_shared(subscription))
        splitting_get_or_create(subscription->topic)->is_outdated = true;
}

static void on_consumer_added(struct broker_consumer *consumer) {
    static const int64_t yes = 1;
    struct broker_subscription *subscription = consumer->subscription;
    bool has_keys = subscription->type == BROKER_SUB_KEY_SHARED;
    if (subscription->cursor && has_keys != is_key_shared(subscription))
        managed_cursor_set_number(subscription->cursor, KEY_SHARED_NUMBER, has_keys ? &yes : NULL);
    if (has_keys || splitting_of(subscription->topic))
        splitting_get_or_create(subscription->topic)->is_outdated = true;
}

static void before_subscription_close(struct broker_subscription *subscription, bool) {
    struct splitting *self = splitting_of(subscription->topic);
    if (self) self->is_outdated = true;
}

static void destroy(struct broker_feature *feature) {
    struct splitting *self = rt_container_of(feature, struct splitting, trusted.feature);
    rt_list_each (node, &self->batches)
        rt_container_of(node, struct pending_batch, link)->splitting = NULL;
    rt_flush_forget(feature->topic->loop, &self->resume);
    feature->topic->trusted_keys = NULL;
    rt_free(self);
}

static void add_stats(const struct broker_feature *feature,
                      const struct broker_subscription *subscription,
                      struct broker_feature_stats *stats) {
    const struct splitting *self =
        rt_container_of(feature, const struct splitting, trusted.feature);
    if (!subscription && self->is_on) broker_stat_add(stats, BROKER_STAT_OPAQUE, self->opaque);
}

const struct broker_feature_kind broker_feature_split = {
    .name = "split",
    .on_settings_change = on_settings_change,
    .on_subscription_open = on_subscription_open,
    .on_consumer_added = on_consumer_added,
    .destroy = destroy,
    .before_subscription_close = before_subscription_close,
    .check_publish = check_publish,
    .on_append_done = on_append_done,
    .on_nonpersistent_entry = on_nonpersistent_entry,
    .add_stats = add_stats,
};
