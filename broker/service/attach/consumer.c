// Consumers that have joined their subscription: deliveries, acknowledgements and their end. See
// docs/protocols/pulsar-wire-behaviour.md, 9 to 13.
#include <assert.h>

#include "broker/features/compaction/compaction.h"
#include "broker/features/compaction/messages.h"
#include "broker/features/queues/filters/filters.h"
#include "broker/features/replication/migration.h"
#include "broker/service/attach/consumer_state.h"
#include "broker/topic/departures.h"

// Ack sets for batches of up to 1,024 messages are small. A subscription keeps at most
// LARGE_ACK_SETS_MAX larger ones, since a client can acknowledge part of an entry that was never
// delivered.
enum { SMALL_ACK_SET_WORDS = 16, LARGE_ACK_SETS_MAX = 1024 };

static struct service_consumer *consumer_of_core(const struct broker_consumer *core) {
    return rt_container_of(core, struct service_consumer, core);
}

// WINDOWS

struct service_window *service_window_new(struct broker_service *service) {
    struct service_window *window = RT_NEW(struct service_window);
    broker_read_window_init(&window->reads, service->loop);
    return window;
}

void service_window_free(struct service_window *window) {
    if (!window) return;
    broker_read_window_fini(&window->reads);
    rt_free(window);
}

// THE END

// A non-durable subscription is deleted when its last consumer leaves. It stays if the topic itself
// has removed that consumer, as a seek does.
static void consumer_leave(struct attachment *attachment) {
    struct service_consumer *self = consumer_of(attachment);
    struct broker_subscription *subscription = self->core.subscription;
    if (self->joining) rt_list_remove(&self->joining->link);
    broker_subscription_leave(&self->core);
    if (subscription && !subscription->cursor && !subscription->consumer_count)
        broker_topic_unsubscribe(subscription, NULL);
    while (!rt_list_is_empty(&self->challengers)) {
        struct consumer_joining *challenger =
            rt_container_of(self->challengers.next, struct consumer_joining, link);
        rt_list_remove(&challenger->link);
        attachment_defer(&challenger->consumer->attachment, challenger->retry);
    }
}

static void consumer_release(struct attachment *attachment) {
    struct service_consumer *self = consumer_of(attachment);
    const struct service_consumer_events *events = self->events;
    void *context = attachment->context;
    rt_buf_fini(&self->name);
    broker_party_fini(&self->core.party);
    rt_free(self->ranges);
    consumer_joining_free(self->joining);
    rt_free(self);
    events->released(context);
}

void consumer_close(struct service_consumer *self, const struct service_closure *closure) {
    assert(self->attachment.state == ATTACHMENT_READY);
    attachment_end(&self->attachment);
    self->events->closed(self->attachment.context, closure);
}

static void consumer_revoke(struct attachment *attachment) {
    struct service_consumer *self = consumer_of(attachment);
    rt_log_info(
        "broker",
        "consumer closed, its permission was revoked peer=%s topic=%s subscription=%s role=%s",
        self->core.party.address, attachment->topic->full, self->core.subscription->name,
        attachment->principal->role ? attachment->principal->role : "");
    consumer_close(self, &(struct service_closure){.cause = SERVICE_CLOSED_REVOKED});
}

const struct attachment_kind consumer_kind = {
    .leave = consumer_leave, .revoked = consumer_revoke, .release = consumer_release};

void service_consumer_detach(struct service_consumer *consumer) {
    attachment_detach(&consumer->attachment);
}

void service_consumer_detach_lost(struct service_consumer *consumer) {
    consumer->core.is_lost = true;
    service_consumer_detach(consumer);
}

// CALLBACKS OF THE SUBSCRIPTION

// Marks the placeholders of a compacted batch as acknowledged, or clients in C++ and Python would
// take them for messages. Other clients return no credits for placeholders, so the credits are
// given back here.
static void compacted_placeholders_hide(struct broker_consumer *core,
                                        const struct broker_delivery *given,
                                        struct service_delivery *delivery,
                                        uint64_t left[BROKER_REMAINING_WORDS]) {
    size_t count = broker_remaining_messages(given->facts->parts.metadata, left);
    if (!count) return;
    for (size_t i = 0; i < count && delivery->unacked_words; i++)
        left[i] &= i < delivery->unacked_words ? delivery->unacked[i] : 0;
    core->permits += broker_batch_acks_left(given->batch, given->facts->messages);
    for (size_t i = 0; i < count; i++) core->permits -= __builtin_popcountll(left[i]);
    delivery->unacked = left;
    delivery->unacked_words = count;
}

static void on_deliver(struct broker_consumer *core, const struct broker_delivery *given) {
    struct service_consumer *self = consumer_of_core(core);
    struct service_delivery delivery = {.position = given->entry->position,
                                        .entry = given->entry->payload,
                                        .parts = &given->facts->parts,
                                        .facts = given->facts,
                                        .messages = given->facts->messages,
                                        .redeliveries = given->redeliveries};
    uint64_t left[BROKER_REMAINING_WORDS];
    if (given->batch) {
        delivery.unacked = given->batch->words;
        delivery.unacked_words = given->batch->word_count;
    }
    // Replicators of Geminga 0.4 may have sent compacted batches.
    if (given->facts->is_batch && (core->reads_compacted || given->facts->is_replicated))
        compacted_placeholders_hide(core, given, &delivery, left);
    self->events->deliver(self->attachment.context, &delivery);
}

static bool is_consumer_full(const struct broker_consumer *core) {
    const struct service_consumer *self = consumer_of_core(core);
    return self->events->is_full &&
           self->events->is_full(self->attachment.context, core->subscription->has_entries);
}

static void on_active_consumer_change(struct broker_consumer *core, bool is_active) {
    struct service_consumer *self = consumer_of_core(core);
    if (self->joining) {
        self->joining->has_activation = true;
        self->joining->is_active = is_active;
    } else if (self->events->activated && self->attachment.state == ATTACHMENT_READY) {
        self->events->activated(self->attachment.context, is_active);
    }
}

static void on_consumer_closed(struct broker_consumer *core) {
    struct service_consumer *self = consumer_of_core(core);
    const struct broker_urls *urls = broker_departure_urls(self->attachment.topic);
    struct service_closure closure = {.cause = SERVICE_CLOSED_BY_TOPIC};
    if (urls)
        closure.destination = (struct service_destination){rt_bytes_of(urls->service),
                                                           rt_bytes_of(urls->service_tls)};
    consumer_close(self, &closure);
}

// Returns false if the topic does not migrate to another cluster, or if that is not known yet.
static bool find_migration(const struct broker_topic *topic, struct service_closure *closure) {
    struct broker_migration target;
    if (!broker_migration_get_target(topic, &target)) return false;
    *closure = (struct service_closure){SERVICE_CLOSED_MIGRATED, {target.url, target.url_tls}};
    return target.url.size || target.url_tls.size;
}

static void close_if_migrated(struct attachment *attachment) {
    struct service_closure closure;
    if (find_migration(attachment->topic, &closure))
        consumer_close(consumer_of(attachment), &closure);
}

// Closing the consumer changes the subscription, so it has to wait until the dispatch has ended.
static void on_end_of_topic(struct broker_consumer *core) {
    struct service_consumer *self = consumer_of_core(core);
    struct service_closure closure;
    if (!find_migration(self->attachment.topic, &closure)) {
        if (self->events->ended) self->events->ended(self->attachment.context);
    } else if (!self->attachment.deferred) {
        attachment_defer(&self->attachment, close_if_migrated);
    }
}

const struct broker_consumer_events consumer_core_events = {.deliver = on_deliver,
                                                            .is_full = is_consumer_full,
                                                            .activated = on_active_consumer_change,
                                                            .closed = on_consumer_closed,
                                                            .ended = on_end_of_topic};

// CREDITS AND ACKNOWLEDGEMENTS

bool service_consumer_is_ready(const struct service_consumer *consumer) {
    return consumer->attachment.state == ATTACHMENT_READY;
}

int32_t service_consumer_partition(const struct service_consumer *consumer) {
    return consumer->partition;
}

void service_consumer_add_credits(struct service_consumer *consumer, uint32_t messages) {
    if (service_consumer_is_ready(consumer)) broker_consumer_flow(&consumer->core, messages);
}

void service_consumer_resume(struct service_consumer *consumer) {
    broker_consumer_ready(&consumer->core);
}

// Returns whether the subscription has capacity for the acknowledgement. That of a whole batch is
// always kept.
static bool has_capacity_for_ack(const struct broker_subscription *subscription,
                                 const struct broker_entry_id *id) {
    if (id->unacked_words <= SMALL_ACK_SET_WORDS) return true;
    if (id->unacked_words > BROKER_UNACKED_WORDS_MAX) return false;
    const struct broker_acks *acks = broker_subscription_acks(subscription);
    uint64_t ordinal =
        broker_ordinal_of(managed_ledger_spans(subscription->topic->log), id->position);
    bool has_rest = false;
    for (size_t i = 0; i < id->unacked_words; i++) has_rest |= id->unacked[i] != 0;
    return HASH_COUNT(acks->batches) < LARGE_ACK_SETS_MAX || !has_rest ||
           broker_acks_has(acks, ordinal) || broker_acks_batch(acks, ordinal);
}

// Whether the id lies after all messages of a readCompacted subscription whose log has no ledger.
// It may be from another cluster or from before a restore, and a later message may get it. The end
// of any other log bounds acknowledgements (broker_place_ack).
static bool is_beyond_empty_log(const struct broker_subscription *subscription,
                                const struct broker_entry_id *id) {
    if (!subscription->place || managed_ledger_spans(subscription->topic->log)->count) return false;
    struct proto_ml_position last = {-1, -1};
    int32_t index;
    (void)broker_compaction_find_last_message(subscription->topic, 0, &last, &index);
    return broker_position_compare(id->position, last) > 0 &&
           broker_position_compare(id->position, subscription->place->next) >= 0;
}

typedef void ack_fn(struct broker_consumer *core, const struct broker_entry_id *id);

// A filter may have cut the batch, so that the id has other indexes than the stored entry.
static rt_err ack_map_and_apply(struct broker_consumer *core, struct broker_entry_id id,
                                ack_fn *ack) {
    struct rt_arena arena = {0};
    enum broker_filters_mapping mapping = broker_filters_map_ack(core, &id, false, &arena);
    if (mapping == BROKER_FILTERS_MAPPED) {
        ack(core, &id);
        broker_filters_on_ack(core->subscription, id.position);
    }
    rt_arena_fini(&arena);
    return mapping == BROKER_FILTERS_UNKNOWN ? RT_EAGAIN : RT_OK;
}

rt_err service_consumer_ack(struct service_consumer *consumer, const struct broker_entry_id *id) {
    if (!service_consumer_is_ready(consumer)) return RT_OK;
    if (is_beyond_empty_log(consumer->core.subscription, id)) return RT_OK;
    if (!has_capacity_for_ack(consumer->core.subscription, id)) return RT_ETOOBIG;
    if (consumer->core.subscription->is_filtered)
        return ack_map_and_apply(&consumer->core, *id, broker_consumer_ack);
    broker_consumer_ack(&consumer->core, id);
    return RT_OK;
}

const char *service_consumer_ack_failure(rt_err err) {
    return err == RT_EAGAIN
               ? "The message is of an earlier delivery under a filter, and is delivered again"
               : "The subscription keeps too many large batches that are acknowledged in part";
}

void service_consumer_ack_upto(struct service_consumer *consumer,
                               const struct broker_entry_id *id) {
    struct broker_consumer *core = &consumer->core;
    if (!service_consumer_is_ready(consumer) || is_beyond_empty_log(core->subscription, id)) return;
    if (core->subscription->is_filtered && !broker_subscription_is_shared(core->subscription))
        (void)ack_map_and_apply(core, *id, broker_consumer_ack_upto);  // a later one covers it
    else
        broker_consumer_ack_upto(core, id);
}

void service_consumer_redeliver(struct service_consumer *consumer,
                                const struct broker_entry_id *ids, size_t count) {
    if (service_consumer_is_ready(consumer)) broker_consumer_redeliver(&consumer->core, ids, count);
}

void service_consumer_return_lost(struct service_consumer *consumer,
                                  const struct broker_entry_id *ids, size_t count) {
    consumer->core.is_lost = true;
    service_consumer_redeliver(consumer, ids, count);
    consumer->core.is_lost = false;
}

void service_consumer_restart(struct service_consumer *consumer) {
    if (service_consumer_is_ready(consumer)) broker_consumer_restart(&consumer->core);
}

struct service_consumer_stats service_consumer_stats(const struct service_consumer *consumer) {
    const struct broker_consumer *core = &consumer->core;
    uint64_t now_ns = rt_loop_now(consumer->attachment.service->loop);
    assert(service_consumer_is_ready(consumer));
    return (struct service_consumer_stats){
        .name = core->name,
        .type = core->subscription->type,
        .credits = core->permits > 0 ? (uint64_t)core->permits : 0,
        .unacked = core->unacked,
        .backlog = broker_subscription_backlog(core->subscription),
        .messages_rate = BROKER_RATE(core->out, messages, now_ns),
        .bytes_rate = BROKER_RATE(core->out, bytes, now_ns),
        .redelivered_rate = BROKER_RATE(core->out, redelivered, now_ns),
        .acked_rate = BROKER_RATE(core->out, acked, now_ns)};
}
