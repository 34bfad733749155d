// Requests about the position of a subscription: to seek, to store it, and to find the last
// message. See docs/protocols/pulsar-wire-behaviour.md, 14 and 15.
#include <assert.h>

#include "broker/features/compaction/compaction.h"
#include "broker/features/offsets/offsets.h"
#include "broker/features/queues/filters/filters.h"
#include "broker/features/queues/retries/sent_back.h"
#include "broker/features/queues/split/piece_search.h"
#include "broker/features/transactions/pending_acks.h"
#include "broker/service/attach/consumer_state.h"
#include "broker/service/attach/request.h"
#include "broker/storage/log/readers/backward_read.h"
#include "broker/storage/log/thinning.h"

// The topic was closed or the subscription deleted during the request. Clients try again after this
// refusal, and then find the topic's new owner.
static void request_refuse_as_closed(struct open_request *request) {
    request_fail(request, BROKER_REASON_NOT_READY,
                 "The topic or the subscription was closed during the request");
}

static void *consumer_request_new(size_t size, const struct service_consumer *consumer,
                                  struct service_request *caller) {
    assert(service_consumer_is_ready(consumer));
    struct open_request *request = request_new(size, consumer->attachment.service, caller);
    request_hold_subscription(request, consumer->core.subscription);
    return request;
}

// STORING THE POSITION

struct store_request {
    struct open_request request;
    struct managed_op stored;
    struct broker_search search;  // of a seek by time
    bool has_fenced;              // a seek keeps consumers from joining until the answer
};

static void subscription_unfence(struct store_request *self) {
    struct broker_subscription *subscription = request_find_subscription(&self->request);
    if (subscription && self->has_fenced) subscription->is_fenced = false;
    self->has_fenced = false;
}

// While the metadata service is unreachable, a cursor may have nowhere to store its position.
// Consumers still go on from that position, but the client is told that it is not stored.
static void on_metadata_unreachable(struct broker_deadline *deadline, rt_err err) {
    struct store_request *self = rt_container_of(deadline, struct store_request, request.deadline);
    (void)err;  // the deadline has no limit of time
    subscription_unfence(self);
    request_refuse_early(&self->request, BROKER_REASON_STORAGE, broker_no_metadata);
}

static void on_position_stored(struct managed_op *op, rt_err err) {
    struct store_request *self = rt_container_of(op, struct store_request, stored);
    subscription_unfence(self);
    if (err) return request_refuse_as_closed(&self->request);
    request_finish(&self->request, NULL);
}

static void store_position(struct store_request *self, struct broker_subscription *subscription) {
    if (!subscription->cursor) return on_position_stored(&self->stored, RT_OK);
    broker_deadline_start(&self->request.deadline, self->request.service, 0,
                          on_metadata_unreachable);
    broker_txn_cursor_flush(subscription, &self->stored, on_position_stored);
}

void service_consumer_store_acks(struct service_consumer *consumer,
                                 struct service_request *request) {
    struct store_request *self = consumer_request_new(sizeof(*self), consumer, request);
    store_position(self, consumer->core.subscription);
    request_mark_started(&self->request);
}

// SEEKING. The consumers are disconnected first, and attach again with new credits. They cannot
// attach before the seek is answered, since clients drop all received messages when that answer
// arrives.

static void subscription_fence(struct store_request *self,
                               struct broker_subscription *subscription) {
    self->has_fenced = subscription->is_fenced = true;
    broker_subscription_disconnect(subscription);
}

// If entries cannot be read, their publish times are unknown, and the subscription stays where it
// was.
static void on_seek_position_found(struct broker_search *search) {
    struct store_request *self = rt_container_of(search, struct store_request, search);
    struct broker_subscription *subscription = request_find_subscription(&self->request);
    if (!subscription) return request_refuse_as_closed(&self->request);
    if (search->err) {
        subscription_unfence(self);
        return request_fail(&self->request, BROKER_REASON_STORAGE,
                            "Reset subscription to publish time error: entries cannot be read");
    }
    subscription_fence(self, subscription);  // in case it was deleted and created again
    broker_subscription_reset(subscription, search->ordinal - 1);
    if (subscription->is_filtered) broker_filters_seek(subscription, &(struct broker_entry_id){0});
    store_position(self, subscription);
}

// Of a batch, only the messages with a bit in the id are delivered again. If a filter cuts the
// batch, the bits can be mapped only when it is read.
static void subscription_reset_to_id(struct broker_subscription *subscription,
                                     const struct broker_entry_id *id) {
    const struct broker_ledger_list *spans = managed_ledger_spans(subscription->topic->log);
    uint64_t ordinal = broker_ordinal_of(spans, id->position);
    if (ordinal && id->unacked_words && !subscription->is_filtered)
        broker_subscription_reset_within(subscription, ordinal, id->unacked, id->unacked_words);
    else
        broker_subscription_reset(subscription,
                                  ordinal ? ordinal - 1 : broker_ordinal_upto(spans, id->position));
    if (subscription->is_filtered) broker_filters_seek(subscription, id);
}

// A SEEK INTO A BATCH on a topic that splits batches. The id may be from a producer's receipt.

struct piece_request {
    struct store_request store;
    struct broker_piece_search search;
    struct broker_entry_id id;
    uint64_t unacked[];
};

// Java clients name a message by the lowest bit in the id, and others by its index.
static uint32_t batch_index_of(const struct broker_entry_id *id) {
    for (size_t i = 0; i < id->unacked_words; i++) {
        if (id->unacked[i]) return (uint32_t)(64 * i + (size_t)__builtin_ctzll(id->unacked[i]));
    }
    return id->batch_index;
}

static void on_split_batch_entry_found(struct broker_piece_search *search, rt_err err) {
    struct piece_request *self = rt_container_of(search, struct piece_request, search);
    struct broker_subscription *subscription = request_find_subscription(&self->store.request);
    if (!subscription) return request_refuse_as_closed(&self->store.request);
    if (err && err != RT_ENOTFOUND) {
        subscription_unfence(&self->store);
        return request_fail(&self->store.request, BROKER_REASON_STORAGE,
                            "Reset subscription to message id error: entries cannot be read");
    }
    if (search->result != BROKER_PIECE_UNSPLIT)
        self->id = (struct broker_entry_id){
            .position = broker_position_of(managed_ledger_spans(subscription->topic->log),
                                           search->ordinal)};
    subscription_fence(&self->store, subscription);  // in case it was deleted and created again
    if (subscription->place) broker_subscription_begin_at(subscription, self->id.position);
    subscription_reset_to_id(subscription, &self->id);
    store_position(&self->store, subscription);
}

// Starts a seek to a piece of a split batch. Returns false if the id needs no translation.
static bool split_batch_seek(struct service_consumer *consumer, const struct broker_entry_id *id,
                             struct service_request *request) {
    struct broker_subscription *subscription = consumer->core.subscription;
    struct broker_topic *topic = subscription->topic;
    uint64_t ordinal = broker_ordinal_of(managed_ledger_spans(topic->log), id->position);
    size_t size = id->unacked_words * sizeof(*id->unacked);
    if (!ordinal || !(size || id->batch_index) || !broker_topic_splits_batches(topic)) return false;
    struct piece_request *self = consumer_request_new(sizeof(*self) + size, consumer, request);
    if (size) memcpy(self->unacked, id->unacked, size);
    self->id = *id;
    self->id.unacked = self->unacked;
    subscription_fence(&self->store, subscription);
    broker_piece_search(topic, &self->search, ordinal, batch_index_of(id),
                        on_split_batch_entry_found);
    request_mark_started(&self->store.request);
    return true;
}

void service_consumer_seek(struct service_consumer *consumer, const struct broker_entry_id *id,
                           uint64_t time_ms, struct service_request *request) {
    if (id && split_batch_seek(consumer, id, request)) return;
    struct store_request *self = consumer_request_new(sizeof(*self), consumer, request);
    struct broker_subscription *subscription = consumer->core.subscription;
    subscription_fence(self, subscription);
    if (subscription->place)
        broker_subscription_begin_at(subscription,
                                     id ? id->position : (struct proto_ml_position){0});
    if (id) {
        subscription_reset_to_id(subscription, id);
        store_position(self, subscription);
    } else {
        broker_search_time(subscription->topic, &self->search, time_ms, on_seek_position_found);
    }
    request_mark_started(&self->request);
}

// THE LAST MESSAGE, with its index in its batch. Readers compare it with the messages that they
// have.

// Polled because the outcome of a transaction wakes only subscriptions.
enum { OUTCOME_POLL_MS = 20 };
enum { LAST_REJECTED_MAX = 1000 };  // entries that are passed because a filter rejects them

struct last_request {
    struct open_request request;
    struct service_last_message *result;
    struct managed_backward_read read;
    struct rt_timer retry;
    bool reads_compacted, reads_backlog;
    unsigned rejected;
};

static void last_id_request_fini(struct open_request *request) {
    managed_backward_read_fini(&rt_container_of(request, struct last_request, request)->read);
}

static void last_id_reply(struct last_request *self, struct proto_ml_position position,
                          int32_t batch_index) {
    const struct broker_subscription *subscription = request_find_subscription(&self->request);
    const struct broker_ledger_list *spans = managed_ledger_spans(self->request.topic->log);
    self->result->position = position;
    self->result->batch_index = batch_index;
    self->result->acked =
        subscription ? broker_position_of(spans, broker_subscription_acks(subscription)->done)
                     : (struct proto_ml_position){-1, -1};
    request_finish(&self->request, NULL);
}

static void on_last_entry_read(struct managed_backward_read *read,
                               const struct managed_entry *entry, rt_err err);

// Finds the last message at or before this ordinal. Readers of compacted messages do not get all
// that the log still has.
static void last_entry_read(struct last_request *self, uint64_t ordinal) {
    struct broker_topic *topic = self->request.topic;
    struct proto_ml_position position = {-1, -1};
    int32_t index = -1;
    const struct broker_subscription *reader =
        self->reads_backlog ? request_find_subscription(&self->request) : NULL;
    const struct broker_acks *acks = reader ? broker_subscription_acks(reader) : NULL;
    while (acks && ordinal > acks->done && broker_acks_has(acks, ordinal)) ordinal--;
    if (acks && ordinal <= acks->done) return last_id_reply(self, position, index);
    bool is_compacted = self->reads_compacted &&
                        broker_compaction_find_last_message(topic, ordinal, &position, &index);
    if (is_compacted || ordinal <= broker_ledger_list_first(managed_ledger_spans(topic->log)))
        return last_id_reply(self, position, index);
    managed_backward_read(topic->log, &self->read, ordinal, on_last_entry_read);
}

static void last_entry_retry_fire(struct rt_timer *timer) {
    struct last_request *self = rt_container_of(timer, struct last_request, retry);
    last_entry_read(self, broker_topic_last_readable(self->request.topic));
}

// Returns how many messages of the entry the consumer gets. Filters count only if it is the sole
// receiver.
static uint32_t deliverable_message_count(const struct last_request *self,
                                          const struct managed_entry *entry,
                                          const struct broker_entry_facts *facts) {
    const struct broker_subscription *subscription = request_find_subscription(&self->request);
    if (subscription && broker_sent_back_is_for_other(subscription, facts)) return 0;
    if (!subscription || !subscription->is_filtered ||
        broker_subscription_is_shared(subscription) || self->rejected >= LAST_REJECTED_MAX)
        return facts->messages;
    return broker_filters_tally(subscription, rt_slice_bytes(entry->payload), -1).accepted;
}

// Skips entries that readers never get: markers, messages of aborted transactions, deleted records,
// dead letters that were sent back, and messages that their filter rejects. Readers would wait for
// such a last message for ever.
static void on_last_entry_read(struct managed_backward_read *read,
                               const struct managed_entry *entry, rt_err err) {
    struct last_request *self = rt_container_of(read, struct last_request, read);
    struct broker_topic *topic = self->request.topic;
    struct broker_entry_facts facts;
    // Another broker may have the topic by now, with later messages.
    if (topic->state != BROKER_TOPIC_READY) return request_refuse_as_closed(&self->request);
    if (err && managed_ledger_has_dropped(topic->log, read->ordinal)) {
        const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
        const struct proto_ml_position start = {broker_position_of(spans, read->ordinal).ledger,
                                                -1};
        return last_entry_read(self, broker_ordinal_upto(spans, start));
    }
    if (err || broker_entry_facts(rt_slice_bytes(entry->payload), &facts))
        return request_fail(&self->request, BROKER_REASON_STORAGE,
                            "Failed to read the last message");
    enum broker_dispatch_decision decision =
        facts.is_marker ? BROKER_DISPATCH_SKIP : broker_txn_decision(topic, entry, &facts);
    if (decision == BROKER_DISPATCH_WAIT)
        return rt_timer_after(&self->retry, OUTCOME_POLL_MS * RT_NS_PER_MS);
    if (decision == BROKER_DISPATCH_SKIP) return last_entry_read(self, read->ordinal - 1);
    struct broker_subscription *subscription = request_find_subscription(&self->request);
    const uint32_t deleted =
        subscription ? broker_offsets_count_deleted(topic, subscription, entry, &facts) : 0;
    // If this whole entry is deleted, so are all earlier records.
    if (deleted && deleted == facts.messages)
        return last_id_reply(self, (struct proto_ml_position){-1, -1}, -1);
    uint32_t messages = deliverable_message_count(self, entry, &facts);
    self->rejected += !messages;
    if (!messages) return last_entry_read(self, read->ordinal - 1);
    last_id_reply(self, entry->position, facts.is_batch ? (int32_t)messages - 1 : -1);
}

void service_consumer_find_last(struct service_consumer *consumer,
                                struct service_last_message *last) {
    struct last_request *self = consumer_request_new(sizeof(*self), consumer, &last->request);
    struct broker_topic *topic = self->request.topic;
    self->request.fini = last_id_request_fini;
    self->result = last;
    self->reads_compacted = consumer->core.reads_compacted;
    self->reads_backlog = consumer->reads_backlog;
    rt_timer_init(&self->retry, topic->loop, last_entry_retry_fire, "broker.last_id");
    if (self->reads_compacted && broker_compaction_is_unreadable(topic))
        request_fail(&self->request, BROKER_REASON_STORAGE,
                     "The compacted ledger cannot be read now");
    else
        last_entry_read(self, broker_topic_last_readable(topic));
    request_mark_started(&self->request);
}

// THE LEDGER OF A CLIENT'S COMPACTOR

struct adopt_request {
    struct open_request request;
    struct broker_ending ending;
};

static void on_ledger_adopted(struct broker_ending *ending, rt_err err) {
    const struct broker_refusal refusal = {BROKER_REASON_OTHER, rt_err_text(err)};
    request_finish(&rt_container_of(ending, struct adopt_request, ending)->request,
                   err ? &refusal : NULL);
}

bool service_consumer_is_compactor(const struct service_consumer *consumer) {
    return service_consumer_is_ready(consumer) && consumer->core.subscription->is_system;
}

void service_consumer_adopt_ledger(struct service_consumer *consumer, int64_t ledger,
                                   struct proto_ml_position upto, struct service_request *request) {
    assert(service_consumer_is_ready(consumer));
    struct adopt_request *self = request_new(sizeof(*self), consumer->attachment.service, request);
    self->ending.done = on_ledger_adopted;
    rt_err err = broker_compaction_adopt(consumer->core.subscription, ledger, upto, &self->ending);
    if (err) on_ledger_adopted(&self->ending, err);
    request_mark_started(&self->request);
}
