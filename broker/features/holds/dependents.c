// Filters entries for MQTT's shared subscriptions, the dependents of holds (broker/service/holds).
// A dependent skips unbatched messages of the broker's own producers whose keys do not match its
// pattern. Its consumers filter all other entries themselves.
//
// Dispatch would read and skip each entry once for each dependent. To avoid that, the key of a
// stored entry is looked up once in a trie of all patterns, and each dependent notes the last entry
// that may match. A dependent that has acknowledged that entry is IDLE: it reads nothing, and
// acknowledges the later entries in one step. Any other dependent is dispatched entry by entry.
#include "broker/features/features.h"
#include "broker/names/internal_clients.h"
#include "broker/names/mqtt_filters.h"
#include "broker/topic/events.h"
#include "broker/topic/producer.h"
#include "broker/topic/topic.h"
#include "proto/mqtt/names.h"
#include "proto/pulsar/metadata_fields.h"

enum { SWEEP_MS = 250 };  // idle dependents keep skipped entries at most this long

struct dependents {
    struct broker_feature feature;
    struct mqtt_filters patterns;
    struct rt_list all;
    uint64_t judged;  // the last entry that `last_candidate` of each dependent accounts for
    struct rt_timer sweep;
};

struct dependent {
    struct broker_note note;
    struct mqtt_filter_member member;
    struct rt_list link;
    struct broker_subscription *subscription;
    uint64_t last_candidate;  // no later entry up to `judged` is for this dependent
};

static struct dependents *dependents_of(struct broker_feature *feature) {
    return rt_container_of(feature, struct dependents, feature);
}

// Returns NULL if the subscription has no dependent's state.
static struct dependent *dependent_of(const struct broker_subscription *subscription) {
    struct broker_note *note = broker_note_of(subscription->notes, &broker_feature_dependents);
    return note ? rt_container_of(note, struct dependent, note) : NULL;
}

// Whether the key of the entry decides which dependents get it.
static bool is_routed_by_key(const struct broker_entry_facts *facts) {
    return broker_label_is_own(facts->producer) && !facts->is_batch && !facts->is_base64 &&
           facts->partition_key.size;
}

// DISPATCH, ENTRY BY ENTRY

// Returns NULL if the subscription is no dependent.
static const char *pattern_of(const char *subscription) {
    if (!broker_label_is_own(rt_bytes_of(subscription))) return NULL;
    const char *number = strchr(subscription, BROKER_DEPENDENT_SIGN);
    const char *label = number ? strchr(number, '/') : NULL;
    const char *pattern = label ? strchr(label + 1, '/') : NULL;
    return pattern ? pattern + 1 : NULL;
}

// The dispatch of this subscription does not ask the feature again.
static void feature_skip_for_subscription(struct broker_subscription *subscription) {
    const struct broker_feature_kind *const *kinds = subscription->topic->topics->features;
    unsigned row = 0;
    while (kinds[row] != &broker_feature_dependents) row++;
    subscription->seeing_features &= ~(UINT64_C(1) << row);
}

// The broker has no keys, and its consumers would leave the entry in the backlog for ever.
static bool is_encrypted(const struct broker_entry_facts *facts) {
    struct rt_reader r = rt_reader_over(facts->parts.metadata);
    for (struct proto_pb_item item; proto_pb_next(&r, &item);) {
        if (item.number == PROTO_METADATA_ENCRYPTION_KEYS) return true;
    }
    return false;
}

static enum broker_dispatch_decision filter_entry(struct broker_subscription *subscription,
                                                  const struct managed_entry *entry,
                                                  const struct broker_entry_facts *facts) {
    (void)entry;
    if (!subscription->seeing_features) return BROKER_DISPATCH_SEND;  // a fetch
    const char *pattern = pattern_of(subscription->name);
    if (!pattern) {
        feature_skip_for_subscription(subscription);
        return BROKER_DISPATCH_SEND;
    }
    if (!broker_label_is_own(facts->producer))
        return is_encrypted(facts) ? BROKER_DISPATCH_SKIP : BROKER_DISPATCH_SEND;
    if (!is_routed_by_key(facts)) return BROKER_DISPATCH_SEND;
    bool matches = proto_mqtt_filter_matches(rt_bytes_of(pattern), facts->partition_key);
    return matches ? BROKER_DISPATCH_SEND : BROKER_DISPATCH_SKIP;
}

// IDLE DEPENDENTS

// Whether the dependent is idle, and has yet to acknowledge entries that are not for it.
static bool can_skip(const struct dependents *self, const struct dependent *dependent) {
    const uint64_t done = broker_subscription_acks(dependent->subscription)->done;
    return dependent->last_candidate <= done && done < self->judged;
}

static void unmatched_entries_skip(const struct dependents *self,
                                   const struct dependent *dependent) {
    struct broker_subscription *subscription = dependent->subscription;
    struct broker_topic *topic = subscription->topic;
    if (topic->state != BROKER_TOPIC_READY || subscription->is_fenced || !can_skip(self, dependent))
        return;
    BROKER_HAPPENED(topic, BROKER_EVENT_SKIPPED, broker_subscription_acks(subscription)->done + 1,
                    self->judged, .subscription = subscription);
    (void)broker_subscription_pass(subscription, self->judged);
    subscription->sleeps_through_appends = true;
}

static void sweep_fire(struct rt_timer *timer) {
    struct dependents *self = rt_container_of(timer, struct dependents, sweep);
    rt_list_each (node, &self->all)
        unmatched_entries_skip(self, rt_container_of(node, struct dependent, link));
}

static void sweep_later(struct dependents *self) {
    if (!rt_timer_is_armed(&self->sweep)) rt_timer_after(&self->sweep, SWEEP_MS * RT_NS_PER_MS);
}

static uint64_t next_deliverable(struct broker_feature *feature,
                                 const struct broker_subscription *subscription, uint64_t from) {
    struct dependents *self = dependents_of(feature);
    const struct dependent *dependent = dependent_of(subscription);
    if (!dependent || from > self->judged || from <= dependent->last_candidate ||
        !can_skip(self, dependent))
        return from;
    sweep_later(self);
    return self->judged + 1;
}

// JUDGING STORED ENTRIES

// Attaches a copy of the key to the publish, or NULL if any dependent may get the entry.
static enum broker_publish_decision check_publish(struct broker_feature *feature,
                                                  struct broker_publish *publish,
                                                  struct rt_bytes entry) {
    const struct broker_entry_facts *facts = publish->facts;
    char **note = (char **)broker_publish_note(feature, publish);
    (void)entry;
    if (dependents_of(feature)->patterns.member_count && is_routed_by_key(facts) &&
        proto_mqtt_name_is_valid(facts->partition_key)) {
        *note = rt_alloc_zero(facts->partition_key.size + 1, 1);
        memcpy(*note, facts->partition_key.data, facts->partition_key.size);
    }
    return BROKER_PUBLISH_CONTINUE;
}

// The entries between `judged` and `ordinal`, if there are any, become candidates, too.
static void candidate_entry_add(const struct dependents *self, struct dependent *dependent,
                                uint64_t ordinal) {
    unmatched_entries_skip(self, dependent);
    dependent->subscription->sleeps_through_appends = false;
    if (dependent->last_candidate < ordinal) dependent->last_candidate = ordinal;
}

static void on_pattern_match(struct mqtt_filter_member *member, void *context) {
    const struct dependents *self = context;
    for (; member; member = member->next)
        candidate_entry_add(self, rt_container_of(member, struct dependent, member),
                            self->judged + 1);
}

// Entries that were stored without these hooks become candidates for all dependents.
static void entry_match_to_dependents(struct dependents *self, uint64_t ordinal, const char *key) {
    if (ordinal <= self->judged) return;
    if (key && ordinal == self->judged + 1) {
        (void)mqtt_filters_match(&self->patterns, rt_bytes_of(key), on_pattern_match, self);
        sweep_later(self);
    } else {
        rt_list_each (node, &self->all)
            candidate_entry_add(self, rt_container_of(node, struct dependent, link), ordinal);
    }
    self->judged = ordinal;
}

static void on_append_done(struct broker_feature *feature, struct broker_publish *publish,
                           rt_err err) {
    char **note = (char **)broker_publish_note(feature, publish);
    if (!err) entry_match_to_dependents(dependents_of(feature), publish->add.ordinal, *note);
    rt_free(*note);
    *note = NULL;
}

// LIFE

static struct dependents *dependents_ensure(struct broker_topic *topic) {
    struct broker_feature *feature = broker_feature_of(topic, &broker_feature_dependents);
    if (feature) return dependents_of(feature);
    struct dependents *self = RT_NEW(struct dependents);
    mqtt_filters_init(&self->patterns, rt_random_u64(rt_loop_random(topic->loop)));
    rt_list_init(&self->all);
    self->judged = broker_ledger_list_last(managed_ledger_spans(topic->log));
    rt_timer_init(&self->sweep, topic->loop, sweep_fire, "broker.dependents");
    broker_feature_add(topic, &self->feature, &broker_feature_dependents);
    return self;
}

static void on_subscription_open(struct broker_subscription *subscription) {
    const char *pattern = pattern_of(subscription->name);
    if (!pattern || !proto_mqtt_filter_is_valid(rt_bytes_of(pattern))) return;
    struct dependents *self = dependents_ensure(subscription->topic);
    struct dependent *dependent = RT_NEW(struct dependent);
    dependent->subscription = subscription;
    dependent->last_candidate =
        broker_ledger_list_last(managed_ledger_spans(subscription->topic->log));
    mqtt_filters_add(&self->patterns, rt_bytes_of(pattern), &dependent->member);
    rt_list_push_back(&self->all, &dependent->link);
    broker_note_add(&subscription->notes, &dependent->note, &broker_feature_dependents);
}

static void before_subscription_close(struct broker_subscription *subscription, bool) {
    struct dependent *dependent = dependent_of(subscription);
    if (!dependent) return;
    struct broker_feature *feature =
        broker_feature_of(subscription->topic, &broker_feature_dependents);
    broker_note_remove(&subscription->notes, &dependent->note);
    rt_list_remove(&dependent->link);
    mqtt_filters_remove(&dependents_of(feature)->patterns, &dependent->member);
    rt_free(dependent);
}

static void destroy(struct broker_feature *feature) {
    struct dependents *self = dependents_of(feature);
    rt_timer_cancel(&self->sweep);
    mqtt_filters_fini(&self->patterns);
    rt_free(self);
}

const struct broker_feature_kind broker_feature_dependents = {
    .name = "dependents",
    .publish_bytes = sizeof(char *),
    .check_publish = check_publish,
    .on_append_done = on_append_done,
    .on_subscription_open = on_subscription_open,
    .next_deliverable = next_deliverable,
    .filter_entry = filter_entry,
    .before_subscription_close = before_subscription_close,
    .destroy = destroy,
};
