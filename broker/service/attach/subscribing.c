// Attaching a consumer: loads the topic, checks the schema, finds the start position, finds or
// creates the subscription, and joins it. See docs/protocols/pulsar-wire-behaviour.md, 9.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/config/config.h"
#include "broker/forms/version.h"
#include "broker/names/internal_clients.h"
#include "broker/names/staging_topics.h"
#include "broker/features/compaction/compaction.h"
#include "broker/features/queues/filters/filters.h"
#include "broker/service/attach/consumer_state.h"
#include "broker/topic/limits.h"
#include "broker/types/backlog_reader.h"

// A consumer of Key_Shared without ranges has RING_POINTS on the hash ring.
enum { RANGES_MAX = 10000, RING_POINTS = 100 };

// THE START POSITION

// With readCompacted, the start may lie before the first entry of the log.
static void set_start_position(const struct service_consumer *self,
                               struct broker_subscription *subscription) {
    const struct consumer_joining *joining = self->joining;
    struct proto_ml_position start = joining->start;
    if (!self->core.reads_compacted || subscription->place) return;
    if (!joining->has_start || joining->is_durable)
        start = joining->starts_at_oldest ? (struct proto_ml_position){0} : BROKER_POSITION_LATEST;
    if (joining->begin) start = (struct proto_ml_position){0};
    const struct broker_ledger_list *spans = managed_ledger_spans(subscription->topic->log);
    // The log may have grown while the cursor was created.
    if (subscription->cursor && start.ledger == INT64_MAX && spans->count)
        start = broker_position_next(
            broker_position_of(spans, broker_subscription_acks(subscription)->done));
    broker_subscription_begin_at(subscription, start);
    broker_place_follow_mark(subscription);
}

// Returns the ordinal up to which a new subscription counts as acknowledged. The entry at the
// requested start is delivered, too, and the client drops messages that it does not want.
static uint64_t initial_acked_ordinal(const struct consumer_joining *joining,
                                      const struct broker_topic *topic) {
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    if (joining->begin) return joining->begin - 1;
    if (joining->is_durable || !joining->has_start || joining->start.ledger == INT64_MAX)
        return joining->starts_at_oldest ? broker_ledger_list_first(spans)
                                         : broker_ledger_list_last(spans);
    uint64_t ordinal = broker_ordinal_of(spans, joining->start);
    return ordinal ? ordinal - 1 : broker_ordinal_upto(spans, joining->start);
}

static struct broker_subscription *find_subscription(const struct attachment *attachment) {
    return broker_topic_subscription(attachment->topic,
                                     rt_buf_bytes(&attachment->setup->subscription));
}

static void subscribe(struct attachment *attachment);

// An existing subscription without consumers also moves to the requested start.
static void rollback_apply_and_subscribe(struct attachment *attachment,
                                         const struct broker_search *search) {
    if (attachment->topic->state != BROKER_TOPIC_READY)
        return attachment_refuse(attachment, BROKER_REASON_NOT_READY, "The topic is being closed");
    if (search->err)
        return attachment_refuse(attachment, BROKER_REASON_NOT_READY,
                                 "Failed to find the start position: entries cannot be read");
    consumer_of(attachment)->joining->begin = search->ordinal;
    struct broker_subscription *subscription = find_subscription(attachment);
    if (subscription && !subscription->consumer_count) {
        if (subscription->place)
            broker_subscription_begin_at(subscription, (struct proto_ml_position){0});
        broker_subscription_reset(subscription, search->ordinal - 1);
    }
    subscribe(attachment);
}

static void on_rollback_position_found(struct broker_search *search) {
    struct attachment *attachment =
        &rt_container_of(search, struct consumer_joining, search)->consumer->attachment;
    if (attachment->state == ATTACHMENT_ATTACHING) rollback_apply_and_subscribe(attachment, search);
    attachment_unref(attachment);
}

static void rollback_position_search(struct attachment *attachment) {
    struct consumer_joining *joining = consumer_of(attachment)->joining;
    struct broker_topic *topic = attachment->topic;
    uint64_t now_ms = rt_machine_wall_ns(rt_loop_machine(topic->loop)) / RT_NS_PER_MS;
    uint64_t rollback_ms =
        joining->rollback_s < now_ms / 1000 ? joining->rollback_s * 1000 : now_ms;
    attachment_ref(attachment);
    broker_search_time(topic, &joining->search, now_ms - rollback_ms, on_rollback_position_found);
}

static void start_translate_and_subscribe(struct attachment *attachment,
                                          const struct broker_piece_search *search, rt_err err) {
    if (attachment->topic->state != BROKER_TOPIC_READY)
        return attachment_refuse(attachment, BROKER_REASON_NOT_READY, "The topic is being closed");
    if (err && err != RT_ENOTFOUND)
        return attachment_refuse(attachment, BROKER_REASON_NOT_READY,
                                 "Failed to find the start position: entries cannot be read");
    if (search->result == BROKER_PIECE_FOUND)
        consumer_of(attachment)->joining->start =
            broker_position_of(managed_ledger_spans(attachment->topic->log), search->ordinal);
    subscribe(attachment);
}

static void on_split_batch_entry_found(struct broker_piece_search *search, rt_err err) {
    struct attachment *attachment =
        &rt_container_of(search, struct consumer_joining, piece)->consumer->attachment;
    if (attachment->state == ATTACHMENT_ATTACHING)
        start_translate_and_subscribe(attachment, search, err);
    attachment_unref(attachment);
}

// A reader may start at the id that a producer has reported for a message of a split batch. Returns
// false if the start needs no translation.
static bool split_batch_start_search(struct attachment *attachment) {
    struct consumer_joining *joining = consumer_of(attachment)->joining;
    struct broker_topic *topic = attachment->topic;
    uint32_t index = joining->start_index;
    joining->start_index = 0;
    if (!index || !joining->has_start || !broker_topic_splits_batches(topic)) return false;
    uint64_t ordinal = broker_ordinal_of(managed_ledger_spans(topic->log), joining->start);
    if (!ordinal) return false;
    attachment_ref(attachment);
    broker_piece_search(topic, &joining->piece, ordinal, index, on_split_batch_entry_found);
    return true;
}

// STEPS, in reverse order

static void join_created_subscription(struct attachment *attachment) {
    struct broker_subscription *subscription = attachment->setup->wait.subscription;
    consumer_of(attachment)->joining->has_created = true;
    set_start_position(consumer_of(attachment), subscription);
    consumer_join(consumer_of(attachment), subscription);
}

static bool is_within_topic_limits(struct service_consumer *self, bool is_new,
                                   struct broker_refusal *refusal) {
    struct broker_topic *topic = self->attachment.topic;
    return broker_limits_type(topic, self->joining->type, refusal) &&
           broker_limits_subscribe(topic, &self->core, refusal) &&
           (!is_new || !self->joining->is_durable || broker_limits_subscription(topic, refusal));
}

// Returns NULL if the topic lacks the subscription whose backlog the reader wants.
static struct broker_subscription *reader_create(struct service_consumer *self) {
    struct broker_topic *topic = self->attachment.topic;
    const struct rt_bytes name = rt_buf_bytes(&self->attachment.setup->subscription);
    const struct rt_bytes other = rt_buf_bytes(&self->joining->backlog_of);
    uint64_t done = initial_acked_ordinal(self->joining, topic), first = 0;
    if (!other.size) return broker_topic_subscribe_reader(topic, name, done);
    const struct broker_subscription *model = broker_topic_subscription(topic, other);
    if (!model) return NULL;
    const struct broker_acks *acks = broker_subscription_acks(model);
    if (acks->done > done) done = acks->done;
    struct broker_subscription *reader = broker_topic_subscribe_reader(topic, name, done);
    while ((first = broker_acks_next_acked(acks, done + 1)) != 0) {
        done = broker_acks_next_open(acks, first) - 1;
        broker_acks_add_range(reader->own, first, done);
    }
    return reader;
}

static void subscribe(struct attachment *attachment) {
    struct service_consumer *self = consumer_of(attachment);
    struct consumer_joining *joining = self->joining;
    struct broker_topic *topic = attachment->topic;
    struct broker_subscription *subscription = find_subscription(attachment);
    struct broker_refusal refusal;
    // If compaction replaces the log, a reader always reads compacted messages, since it has no
    // backlog that would retain the original log.
    if (!joining->is_durable && joining->type == BROKER_SUB_EXCLUSIVE &&
        broker_compaction_replaces_log(topic))
        self->core.reads_compacted = true;
    if (!subscription && broker_label_is_own(rt_buf_bytes(&attachment->setup->subscription)))
        return attachment_refuse(attachment, BROKER_REASON_NO_SUBSCRIPTION,
                                 "Subscription does not exist");
    if (!is_within_topic_limits(self, !subscription, &refusal))
        return attachment_refuse(attachment, refusal.reason, refusal.why);
    if (joining->rollback_s && !joining->begin) return rollback_position_search(attachment);
    if (!subscription && !joining->is_durable) {
        if (split_batch_start_search(attachment)) return;
        subscription = reader_create(self);
        if (!subscription)
            return attachment_refuse(attachment, BROKER_REASON_NO_SUBSCRIPTION,
                                     "The subscription whose backlog is wanted does not exist");
        set_start_position(self, subscription);
    }
    if (subscription) return consumer_join(self, subscription);
    attachment_open_subscription(attachment, initial_acked_ordinal(joining, topic),
                                 join_created_subscription);
}

static void check_schema(struct attachment *attachment) {
    if (!attachment->setup->schema) return subscribe(attachment);
    attachment_check_schema(attachment, subscribe);
}

// THE REQUEST

// Allows only the checkers on a staging topic. Any other consumer would get messages that are not
// committed, or nothing.
static const struct broker_refusal *check_staging_topic_subscriber(
    const struct service_consumer_options *options) {
    static const struct broker_refusal other = {
        BROKER_REASON_NOT_ALLOWED,
        "A topic of half messages has only the durable subscription '" BROKER_HALF_CHECKS "'"};
    bool is_checker = rt_bytes_equal(options->subscription, RT_BYTES_LITERAL(BROKER_HALF_CHECKS));
    return is_checker && options->is_durable && !options->reads_compacted ? NULL : &other;
}

// Returns NULL if the subscription may be asked for. The texts are those of Apache's broker.
static const struct broker_refusal *check_subscription(
    const struct attachment *attachment, const struct service_consumer_options *options) {
    static const struct broker_refusal
        compacted = {BROKER_REASON_NOT_ALLOWED,
                     "readCompacted only allowed on failover or exclusive subscriptions"},
        persistent = {BROKER_REASON_NOT_ALLOWED, "readCompacted only valid on persistent topics"},
        empty = {BROKER_REASON_SUBSCRIPTION_NAME, "Empty subscription name"},
        reserved = {BROKER_REASON_SUBSCRIPTION_NAME,
                    "Subscription with reserved subscription name attempted"},
        compactor = {BROKER_REASON_NOT_AUTHORIZED,
                     "Only superusers may subscribe as " BROKER_COMPACTION_CURSOR},
        invalid = {
            BROKER_REASON_NOT_ALLOWED,
            "The subscription name or consumer name is longer than 4096 bytes or no valid UTF-8"};
    struct rt_bytes name = options->subscription;
    bool is_persistent = attachment->setup->name.is_persistent;
    bool is_shared = options->type == BROKER_SUB_SHARED || options->type == BROKER_SUB_KEY_SHARED;
    if (options->reads_compacted && !is_persistent) return &persistent;
    if (options->reads_compacted && is_shared) return &compacted;
    if (!name.size) return &empty;
    if (is_persistent && broker_subscription_is_reserved(attachment->service->topics, name))
        return &reserved;
    bool is_user = attachment->principal && !broker_principal_is_superuser(attachment->principal);
    if (broker_label_is_hold(name) || (is_user && broker_label_is_own(name))) return &reserved;
    if (rt_bytes_equal(name, RT_BYTES_LITERAL(BROKER_COMPACTION_CURSOR))) {
        if (is_user) return &compactor;
        if (is_persistent && !options->is_durable) return &reserved;
    }
    bool is_valid =
        broker_subscription_is_valid(name) && broker_label_is_valid(options->attachment.name);
    return is_valid ? NULL : &invalid;
}

// Returns the memory of a consumer with a subscription of its own.
static size_t consumer_bytes(const struct service_consumer_options *options) {
    size_t ranges = options->range_count;
    size_t shares = options->type != BROKER_SUB_KEY_SHARED ? 0
                    : ranges > RING_POINTS                 ? ranges
                                                           : RING_POINTS;
    return sizeof(struct service_consumer) + sizeof(struct broker_subscription) +
           options->subscription.size + ranges * sizeof(struct broker_slot_range) +
           shares * sizeof(struct broker_share);
}

// Returns whether the only property is the request for labels. The brokers' own readers of topic
// policies send it, whatever maxConsumerMetadataSize is.
static bool has_only_labels_property(const struct service_attachment *options) {
    return options->property_count == 1 &&
           rt_bytes_equal(options->properties->key, RT_BYTES_LITERAL(BROKER_LABELS_PROPERTY)) &&
           rt_bytes_equal(options->properties->value, RT_BYTES_LITERAL("true"));
}

// A wrong filter is refused before it could leave a subscription behind.
static struct broker_refusal check_properties(struct attachment *attachment,
                                              const struct service_consumer_options *options) {
    const struct service_attachment *common = &options->attachment;
    struct attachment_setup *setup = attachment->setup;
    struct rt_why why = {{0}};
    size_t max = (size_t)attachment->service->config->consumer_metadata_max;
    bool is_large = attachment_properties_size(common) > max && !has_only_labels_property(common);
    if (is_large && !broker_filters_are_requested(common->properties, common->property_count)) {
        snprintf(setup->why, sizeof(setup->why), "metadata has a max size of %zu bytes", max);
        return (struct broker_refusal){BROKER_REASON_CONSUMER_PROPERTIES, setup->why};
    }
    rt_err err = is_large ? rt_why_set(&why, RT_EINVAL,
                                       "The properties of a consumer, with its filter, may have at "
                                       "most %zu bytes (maxConsumerMetadataSize)",
                                       max)
                          : broker_filters_check_consumer(
                                common->properties, common->property_count, options->type, &why);
    if (!err)
        err = subscription_properties_check(options->subscription_properties,
                                            options->subscription_property_count, &why);
    if (!err) return (struct broker_refusal){0};
    snprintf(setup->why, sizeof(setup->why), "%.*s", (int)sizeof(setup->why) - 1, why.text);
    return (struct broker_refusal){BROKER_REASON_NOT_ALLOWED, setup->why};
}

// Returns the refusal, if the request fails before its topic is loaded. Otherwise parses the
// topic's name, and charges the consumer to its role.
static struct broker_refusal check_request(struct attachment *attachment,
                                           const struct service_consumer_options *options) {
    const struct service_attachment *common = &options->attachment;
    struct attachment_setup *setup = attachment->setup;
    const struct broker_refusal refusal =
        attachment_parse_topic(attachment->service, common->topic, &setup->full, &setup->name);
    if (refusal.why) return refusal;
    const struct broker_refusal *unfit = check_subscription(attachment, options);
    if (!unfit && broker_name_is_staging(&setup->name))
        unfit = check_staging_topic_subscriber(options);
    if (unfit) return *unfit;
    if (broker_name_holds_delays(&setup->name))
        return (struct broker_refusal){BROKER_REASON_NOT_ALLOWED,
                                       "Delayed messages are consumed from their own topic"};
    const struct broker_refusal wrong = check_properties(attachment, options);
    if (wrong.why) return wrong;
    if (options->range_count > RANGES_MAX)
        return (struct broker_refusal){BROKER_REASON_KEY_RANGES,
                                       "A consumer may have at most 10000 ranges of hashes"};
    return attachment_charge(attachment, common, consumer_bytes(options),
                             BROKER_REASON_CONSUMER_BUSY);
}

static int range_compare(const void *a, const void *b) {
    const struct broker_slot_range *left = a, *right = b;
    return (left->first > right->first) - (left->first < right->first);
}

// Sorts the ranges and joins overlapping ranges. Returns how many are left.
static uint32_t ranges_sort_and_merge(struct broker_slot_range *ranges, uint32_t count) {
    uint32_t kept = 1;
    qsort(ranges, count, sizeof(*ranges), range_compare);
    for (uint32_t i = 1; i < count; i++) {
        struct broker_slot_range *last = &ranges[kept - 1];
        if (last->last < last->first)  // empty
            *last = ranges[i];
        else if (ranges[i].first > last->last && ranges[i].first <= ranges[i].last)
            ranges[kept++] = ranges[i];
        else if (ranges[i].first <= last->last && ranges[i].last > last->last)
            last->last = ranges[i].last;
    }
    return kept;
}

static void copy_ranges(struct service_consumer *self,
                        const struct service_consumer_options *options) {
    struct broker_consumer *core = &self->core;
    if (!options->is_sticky || !options->range_count) return;
    core->ranges = self->ranges = rt_alloc_zero(options->range_count, sizeof(*self->ranges));
    memcpy(self->ranges, options->ranges, options->range_count * sizeof(*self->ranges));
    core->range_count = (uint32_t)options->range_count;
    if (options->type == BROKER_SUB_EXCLUSIVE || options->type == BROKER_SUB_FAILOVER)
        core->range_count = ranges_sort_and_merge(self->ranges, core->range_count);
}

static void copy_options(struct service_consumer *self,
                         const struct service_consumer_options *options) {
    const struct service_attachment *common = &options->attachment;
    struct attachment_setup *setup = self->attachment.setup;
    struct consumer_joining *joining = self->joining = RT_NEW(struct consumer_joining);
    joining->consumer = self;
    joining->type = options->type;
    joining->is_durable = options->is_durable && setup->name.is_persistent;
    joining->is_replicated = options->is_replicated;
    joining->starts_at_oldest = options->starts_at_oldest;
    joining->has_start = options->start != NULL;
    if (options->start) joining->start = *options->start;
    joining->start_index = options->start_index;
    joining->rollback_s = options->rollback_s;
    subscription_properties_copy(&joining->properties, options->subscription_properties,
                                 options->subscription_property_count);
    for (size_t i = 0; i < common->property_count && !joining->is_durable; i++) {
        if (!joining->backlog_of.size &&
            rt_bytes_equal(common->properties[i].key, RT_BYTES_LITERAL(BROKER_BACKLOG_OF_PROPERTY)))
            rt_buf_append(&joining->backlog_of, common->properties[i].value);
    }
    self->reads_backlog = joining->backlog_of.size > 0;
    rt_list_init(&joining->link);
    rt_buf_append(&self->name, common->name);
    rt_buf_append(&setup->subscription, options->subscription);
    self->partition = setup->name.partition;
    self->core = (struct broker_consumer){
        .events = &consumer_core_events,
        .name = rt_buf_bytes(&self->name),
        .priority = options->priority,
        .takes_any_schema =
            common->schema && common->schema->type == PROTO_PULSAR_SCHEMA_AUTO_CONSUME,
        .entry_size_max = options->entry_size_max,
        .reads_compacted = options->reads_compacted,
        .is_sticky = options->is_sticky,
        .is_loose = options->allows_out_of_order,
        .window = options->window ? &options->window->reads : NULL,
        .allowance = common->principal ? broker_principal_allowance(common->principal) : NULL};
    setup->creates &= !broker_label_is_own(options->subscription);
    attachment_describe_client(common, &self->core.party);
    copy_ranges(self, options);
    setup->schema = schema_check_new(self->attachment.service, common->principal, common->schema,
                                     SCHEMA_OF_CONSUMER);
}

struct service_consumer *service_consumer_attach(struct broker_service *service,
                                                 const struct service_consumer_options *options) {
    struct service_consumer *self = RT_NEW(struct service_consumer);
    const struct service_consumer_events *events = self->events = options->events;
    attachment_init(&self->attachment, &consumer_kind, service, &options->attachment,
                    (struct attachment_events){events->loaded, events->refused});
    rt_list_init(&self->challengers);
    const struct broker_refusal refusal = check_request(&self->attachment, options);
    if (refusal.why) {
        attachment_refuse_later(&self->attachment, refusal);
        return self;
    }
    copy_options(self, options);
    attachment_load_topic(&self->attachment, &options->attachment, BROKER_CONSUME, check_schema);
    return self;
}
