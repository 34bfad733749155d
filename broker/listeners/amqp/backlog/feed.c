// Moves messages from a queue's x-pulsar-topic into the queue, and acknowledges each once it is
// stored. Until that acknowledgement is stored, too, the feed remembers the message in order to
// detect a redelivery.
#include "broker/listeners/amqp/backlog/pulsar_topic.h"

#include "broker/listeners/amqp/core/tenants.h"
#include "broker/service/handles/subscriber.h"
#include "broker/service/manage/manage.h"
#include "runtime/hash.h"
#include "runtime/backoff.h"

// Transfers in flight must stay below the number of entries that a backlog can deduplicate after a
// change of owner.
enum { TRANSFERS_MAX = 500, TRANSFER_BYTES_MAX = 8 << 20, DOUBTFUL_MAX = 2000 };
// Polled because the backlog has to ask the other region, and returns the answer only when it is
// checked again.
enum { SENDER_POLL_MS = 50 };
enum { START_MS = 100, START_MAX_MS = 3000, DOUBT_MS = 60000, CLOSE_MS = 2000 };

struct transfer {
    struct transfer_key {
        int64_t ledger, entry, index;
    } key;
    UT_hash_handle hh;
    struct rt_list link;  // in `doubtful`
    struct amqp_feed *feed;
    struct broker_message_id id;
    size_t size;
    struct amqp_append_tag tag;
    struct broker_handle_call ack;
};

// The request cannot be cancelled, so it may outlive the feed.
struct source_creation {
    struct broker_manage_request request;
    struct amqp_feed *feed;  // NULL: it has ended
};

struct amqp_feed {
    const struct amqp_store *store;
    struct amqp_tenant *tenant;
    const struct amqp_feed_events *events;
    void *context;
    char name[AMQP_FEED_NAME_SIZE];
    struct broker_subscriber_owner owner;
    struct broker_subscriber *subscriber;  // NULL: the next one follows the pause
    struct source_creation *creation;      // precedes each subscriber
    struct transfer *transfers;
    struct rt_list doubtful;  // transfers whose acknowledgements have failed
    size_t count, bytes;      // of the other transfers
    struct rt_flush advance;
    struct rt_timer pause, start, doubt;
    struct rt_task *closed;
    bool may_repeat;  // an earlier owner may have stored the next messages
    bool is_subscribed, has_logged, is_stopped;
};

static void feed_wake(struct amqp_feed *self) {
    rt_flush_later(self->store->server->loop, &self->advance);
}

// TRANSFERS

static void transfer_free(struct amqp_feed *self, struct transfer *transfer) {
    rt_list_remove(&transfer->link);
    HASH_DEL(self->transfers, transfer);
    rt_free(transfer);
}

static void transfer_end(struct transfer *transfer, bool is_doubtful) {
    struct amqp_feed *self = transfer->feed;
    self->count--;
    feed_wake(self);
    if (!is_doubtful) return transfer_free(self, transfer);
    rt_list_push_back(&self->doubtful, &transfer->link);
    if (HASH_COUNT(self->transfers) - self->count > DOUBTFUL_MAX)
        transfer_free(self, rt_container_of(self->doubtful.next, struct transfer, link));
}

static void on_source_acked(struct broker_handle_call *call,
                            const struct broker_handle_result *result) {
    transfer_end(rt_container_of(call, struct transfer, ack), result->status != BROKER_HANDLE_OK);
}

static void on_appended_to_queue(struct amqp_append_tag *tag, rt_err err) {
    struct transfer *transfer = rt_container_of(tag, struct transfer, tag);
    struct amqp_feed *self = transfer->feed;
    self->bytes -= transfer->size;
    amqp_tenant_release(self->tenant, AMQP_POOL_FLIGHT, transfer->size);
    if (!err && self->is_subscribed)
        return broker_subscriber_ack(self->subscriber, &transfer->id, &transfer->ack);
    if (err == RT_EREFUSED && self->is_subscribed)
        broker_subscriber_give_back(self->subscriber, &transfer->id);
    if (err) rt_timer_retry(&self->pause, RT_RETRY_NORMAL);
    transfer_end(transfer, !err);
}

// Starts copying a message into the queue. For deduplication, each entry of the source counts as
// its own publisher.
static void transfer_start(struct amqp_feed *self, const struct broker_message *source,
                           struct transfer_key key) {
    const uint64_t golden_ratio = UINT64_C(0x9e3779b97f4a7c15);
    const struct amqp_store *store = self->store;
    struct transfer *transfer = RT_NEW(struct transfer);
    *transfer = (struct transfer){.key = key,
                                  .feed = self,
                                  .id = source->id,
                                  .size = source->payload.size,
                                  .tag.appended = on_appended_to_queue,
                                  .ack.done = on_source_acked};
    rt_list_init(&transfer->link);
    HASH_ADD(hh, self->transfers, key, sizeof(key), transfer);
    self->count++;
    self->bytes += transfer->size;
    amqp_tenant_charge(self->tenant, AMQP_POOL_FLIGHT, transfer->size);
    const struct amqp_append append = {
        .origin = {.publisher = (uint64_t)key.ledger * golden_ratio + (uint64_t)key.entry,
                   .attempt = self->may_repeat ? BROKER_BACKLOG_UNSURE : BROKER_BACKLOG_FIRST,
                   .is_moved = true},
        .sequence = (uint64_t)(key.index + 1),
        .tag = &transfer->tag};
    const struct amqp_message *message =
        amqp_message_from_broker(&store->server->backlogs->converter, source, store->address.name);
    amqp_store_append(store, message, &append);
    amqp_message_drop(message);
}

static void read_error_log(struct amqp_feed *self, const char *why) {
    if (!self->has_logged)
        rt_log_warn("amqp",
                    "a queue cannot read its x-pulsar-topic topic=%s subscription=%s why=%s",
                    (const char *)self->store->pulsar_topic.data, self->name, why);
    self->has_logged = true;
}

// Returns false if this region has to move the message into the queue. Normally the region where it
// was published does that, and the queue replicates it. The exception is a message that was already
// deleted there.
static bool is_left_to_other_region(struct amqp_feed *self, const struct broker_message *source) {
    struct broker_backlog *backlog = self->store->backlog;
    rt_err err = source->replicated_from.size
                     ? broker_backlog_check_sender(backlog, source->replicated_from, source->topic,
                                                   source->entry)
                     : RT_ENOTFOUND;
    if (err == RT_ENOTFOUND) return false;
    if (err) {
        broker_subscriber_give_back(self->subscriber, &source->id);
        rt_timer_after(&self->pause, err == RT_EBUSY
                                         ? SENDER_POLL_MS * RT_NS_PER_MS
                                         : rt_retry_ns(self->pause.loop, RT_RETRY_NORMAL, 1));
    } else {
        broker_subscriber_ack(self->subscriber, &source->id, NULL);
    }
    return true;
}

static void message_move(struct amqp_feed *self, const struct broker_message *source) {
    const struct broker_message_id id = source->id;
    const struct transfer_key key = {id.ledger, id.entry, id.batch_index};
    struct transfer *known = NULL;
    if (source->is_damaged) return read_error_log(self, "a message is damaged");
    if (source->is_too_large || source->payload.size > amqp_body_size_max(self->store->server))
        return read_error_log(self,
                              "a message above the limit of bodies stays in the subscription");
    if (rt_bytes_starts_with(source->producer_name, rt_bytes_of(self->name)) &&
        !source->replicated_from.size)
        return broker_subscriber_ack(self->subscriber, &id, NULL);
    HASH_FIND(hh, self->transfers, &key, sizeof(key), known);
    if (!known && is_left_to_other_region(self, source)) return;
    if (!known) return transfer_start(self, source, key);
    known->id = id;
    if (!rt_list_is_linked(&known->link)) return;
    rt_list_remove(&known->link);
    self->count++;
    broker_subscriber_ack(self->subscriber, &id, &known->ack);
}

// THE SUBSCRIBER

static void subscriber_close(struct amqp_feed *self) {
    if (self->subscriber) broker_subscriber_close(self->subscriber, NULL);
    self->subscriber = NULL;
    self->is_subscribed = false;
    rt_timer_retry(&self->pause, RT_RETRY_NORMAL);
}

static void on_subscriber_ended(struct broker_subscriber_owner *owner,
                                const struct broker_handle_result *result) {
    struct amqp_feed *self = rt_container_of(owner, struct amqp_feed, owner);
    if (!self->is_stopped) read_error_log(self, result->why);
    subscriber_close(self);
}

static void on_subscriber_opened(struct broker_subscriber_owner *owner,
                                 const struct broker_handle_result *result) {
    struct amqp_feed *self = rt_container_of(owner, struct amqp_feed, owner);
    if (rt_timer_is_armed(&self->start)) rt_timer_after(&self->start, START_MS * RT_NS_PER_MS);
    if (result->status) return on_subscriber_ended(owner, result);
    self->is_subscribed = true;
    self->has_logged = false;
    rt_timer_after(&self->doubt, DOUBT_MS * RT_NS_PER_MS);
    feed_wake(self);
}

static void on_messages_arrived(struct broker_subscriber_owner *owner) {
    feed_wake(rt_container_of(owner, struct amqp_feed, owner));
}

static void subscriber_open(struct amqp_feed *self, bool expects_topic) {
    const char *topic = (const char *)self->store->pulsar_topic.data;
    const struct broker_handle_user user = {
        .is_permitted = true, .is_broker = true, .client = "amqp"};
    const struct broker_subscriber_options options = {.topics = &topic,
                                                      .topic_count = 1,
                                                      .subscription = self->name,
                                                      .type = BROKER_SUB_SHARED,
                                                      .start = BROKER_START_EARLIEST,
                                                      .name = "queue",
                                                      .expects_topic = expects_topic,
                                                      .awaits_partitions = true,
                                                      .acks_within_batches = true};
    self->subscriber =
        broker_subscriber_open(self->store->server->service, &user, &options, &self->owner);
}

// Subscribing may create the topic only if no other region has it. While that is not known, a
// producer or a replicator has to create it.
static void on_source_created(struct broker_manage_request *request) {
    struct source_creation *creation = rt_container_of(request, struct source_creation, request);
    struct amqp_feed *self = creation->feed;
    const enum broker_manage_error error = request->result.error;
    if (self) self->creation = NULL;
    if (self && !self->is_stopped && !broker_service_is_stopping(self->store->server->service))
        subscriber_open(self,
                        error && error != BROKER_MANAGE_EXISTS && error != BROKER_MANAGE_NOT_FOUND);
    broker_manage_fini(request);
    rt_free(creation);
}

// Gives a missing topic the partitions that it has in another region, and then subscribes.
static void source_create(struct amqp_feed *self) {
    struct broker_principal principal;
    struct broker_name name;
    struct rt_bytes whole = self->store->pulsar_topic;
    if (broker_service_is_stopping(self->store->server->service)) return;
    if (broker_name_parse(whole, &name) || !name.is_persistent) return subscriber_open(self, false);
    whole.size -= name.local.size - broker_name_base_local(&name).size;
    self->creation = RT_NEW(struct source_creation);
    *self->creation =
        (struct source_creation){.request = {.action = BROKER_MANAGE_CREATE_AS_ELSEWHERE,
                                             .topic = whole,
                                             .is_permitted = true,
                                             .done = on_source_created},
                                 .feed = self};
    broker_principal_init(&principal, self->store->server->service, NULL);
    broker_principal_assume_broker(&principal);
    broker_manage_start(&self->creation->request, &principal);
    broker_principal_fini(&principal);
}

// THE LIFE OF A FEED

static void feed_free(struct amqp_feed *self) {
    struct rt_loop *loop = self->store->server->loop;
    if (self->subscriber)
        broker_subscriber_close(self->subscriber, self->closed);
    else
        rt_defer(loop, self->closed);
    if (self->creation) self->creation->feed = NULL;
    while (self->transfers) transfer_free(self, self->transfers);
    rt_flush_forget(loop, &self->advance);
    rt_timer_cancel(&self->pause);
    rt_timer_cancel(&self->doubt);
    amqp_tenant_drop(self->tenant);
    rt_free(self);
}

// Returns whether another transfer may begin. The first always may, because only transfers free the
// memory of the subscriber's read-ahead.
static bool has_capacity(const struct amqp_feed *self) {
    return self->count < TRANSFERS_MAX && self->bytes < TRANSFER_BYTES_MAX &&
           (!self->bytes || !amqp_tenant_is_tight(self->tenant, AMQP_POOL_FLIGHT));
}

static void feed_advance(struct rt_flush *flush) {
    struct amqp_feed *self = rt_container_of(flush, struct amqp_feed, advance);
    bool is_paused = rt_timer_is_armed(&self->pause);
    if (self->closed && !(self->count && is_paused)) return feed_free(self);
    if (self->is_stopped || is_paused) return;
    if (!self->subscriber && !self->creation) source_create(self);
    while (self->is_subscribed && has_capacity(self) && !rt_timer_is_armed(&self->pause)) {
        const struct broker_message *message = broker_subscriber_pop(self->subscriber);
        if (!message) break;
        message_move(self, message);
    }
    self->events->doubted(self->context, self->may_repeat || self->transfers);
}

static void on_pause_over(struct rt_timer *timer) {
    feed_wake(rt_container_of(timer, struct amqp_feed, pause));
}

static void on_start_wait_over(struct rt_timer *timer) {
    const struct amqp_feed *self = rt_container_of(timer, struct amqp_feed, start);
    self->events->started(self->context);
}

// Stops expecting duplicates. Any later redelivery is due to an operator's seek.
static void on_duplicate_window_over(struct rt_timer *timer) {
    struct amqp_feed *self = rt_container_of(timer, struct amqp_feed, doubt);
    self->may_repeat = false;
    feed_wake(self);
}

struct amqp_feed *amqp_feed_open(const struct amqp_store *store, bool has_doubts,
                                 const struct amqp_feed_events *events, void *context) {
    struct amqp_feed *self = RT_NEW(struct amqp_feed);
    struct rt_loop *loop = store->server->loop;
    *self = (struct amqp_feed){.store = store,
                               .tenant = amqp_tenant_get(store->server, store->address.space),
                               .events = events,
                               .context = context,
                               .owner = {.opened = on_subscriber_opened,
                                         .arrived = on_messages_arrived,
                                         .ended = on_subscriber_ended},
                               .may_repeat = has_doubts};
    amqp_store_feed_name(store, self->name);
    rt_list_init(&self->doubtful);
    rt_flush_init(&self->advance, feed_advance, "amqp.feed");
    rt_timer_init(&self->pause, loop, on_pause_over, "amqp.feed");
    rt_timer_init(&self->start, loop, on_start_wait_over, "amqp.feed");
    rt_timer_init(&self->doubt, loop, on_duplicate_window_over, "amqp.feed");
    rt_timer_after(&self->start, START_MAX_MS * RT_NS_PER_MS);
    feed_wake(self);
    return self;
}

void amqp_feed_stop(struct amqp_feed *feed) {
    feed->is_stopped = true;
    rt_timer_cancel(&feed->start);
}

void amqp_feed_close(struct amqp_feed *feed, struct rt_task *closed) {
    feed->closed = closed;
    rt_timer_after(&feed->pause, CLOSE_MS * RT_NS_PER_MS);
    feed_wake(feed);
}
