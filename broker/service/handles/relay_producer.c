// The relay of a producer. The far end holds entries back while the topic is above a publish rate
// or has a full window of entries under way, in the same cases in which a connection is not read.
#include <assert.h>

#include "broker/service/handles/relay.h"

enum { WINDOW_BYTES = 8 << 20 };

// A publish goes to the far end as a task, and comes back as its event.
struct publish {
    struct broker_relay_event event;  // first: it is freed as an event
    struct rt_list link;
    struct rt_slice entry;  // until the topic has got it
    size_t bytes;           // counted towards the window
    bool has_result;
};

// The far loop owns all members except `relay` and `options`.
struct relay_producer {
    struct broker_relay relay;
    struct service_producer_options options;
    bool reports_throttling;
    struct service_producer *producer;  // NULL after the detach
    struct rt_list held, under_way;     // publishes, oldest first
    size_t under_way_bytes;
    struct rt_timer throttle;
    struct broker_relay_event *closed;  // waits for the results of the publishes under way
};

static struct publish *publish_first(const struct rt_list *list) {
    return rt_list_is_empty(list) ? NULL : rt_container_of(list->next, struct publish, link);
}

// PUBLISHING

static void publish_return(struct publish *publish) {
    rt_slice_drop(&publish->entry);
    broker_relay_event_post(&publish->event);
}

static void publish_submit(struct relay_producer *self, struct publish *publish) {
    static const struct broker_refusal malformed = {BROKER_REASON_NOT_ALLOWED,
                                                    "The message cannot be decoded"};
    const struct service_publish request = {.entry = publish->entry};
    struct broker_refusal refusal = {0};
    void *note = NULL;
    rt_list_push_back(&self->under_way, &publish->link);
    self->under_way_bytes += publish->bytes;
    rt_err err = self->producer
                     ? service_producer_publish(self->producer, &request, &note, &refusal)
                     : RT_ECLOSED;
    rt_slice_drop(&publish->entry);
    if (!err) return;
    publish->has_result = true;
    publish->event.receipt.is_unsent = true;
    publish->event.receipt.err = err == RT_EPROTO ? RT_EREFUSED : err;
    if (err == RT_EPROTO || err == RT_EREFUSED)
        broker_relay_event_set_refusal(&publish->event, err == RT_EPROTO ? &malformed : &refusal);
}

static bool must_hold_entries_back(const struct relay_producer *self) {
    if (!self->producer || !service_producer_is_ready(self->producer)) return false;
    return rt_timer_is_armed(&self->throttle) || self->under_way_bytes >= WINDOW_BYTES;
}

// Returns results in order, and hands the topic what it can take.
static void publishes_advance(struct relay_producer *self) {
    struct publish *publish;
    for (;;) {
        while ((publish = publish_first(&self->under_way)) != NULL && publish->has_result) {
            rt_list_remove(&publish->link);
            self->under_way_bytes -= publish->bytes;
            publish_return(publish);
        }
        publish = publish_first(&self->held);
        if (!publish || must_hold_entries_back(self)) break;
        rt_list_remove(&publish->link);
        publish_submit(self, publish);
    }
    if (!self->closed || !rt_list_is_empty(&self->under_way)) return;
    broker_relay_event_post(self->closed);
    self->closed = NULL;
}

static void on_publish_arrived(struct rt_task *task) {
    struct publish *publish = rt_container_of(task, struct publish, event.task);
    struct relay_producer *self = (struct relay_producer *)publish->event.relay;
    if (self->relay.is_attached && publish->entry.slab) {
        struct rt_account *account = broker_principal_account(&self->relay.principal);
        rt_slab_recharge(publish->entry.slab, NULL,
                         rt_flight_budget(self->relay.far->loop, account));
    }
    rt_list_push_back(&self->held, &publish->link);
    publishes_advance(self);
}

void broker_relay_publish(struct broker_relay *relay, struct rt_slice entry, uint64_t sequence,
                          uint64_t highest) {
    struct publish *publish = RT_NEW(struct publish);
    assert(!relay->is_detached);
    publish->event.kind = RELAY_PUBLISHED;
    publish->event.relay = relay;
    publish->event.receipt = (struct broker_relay_receipt){
        .sequence = sequence, .highest = highest, .position = {-1, -1}, .index = -1};
    publish->entry = rt_slice_hold(entry);
    publish->bytes = entry.size + sizeof(*publish);
    rt_task_init(&publish->event.task, on_publish_arrived, "service.relay_publish");
    rt_post(relay->far->loop, &publish->event.task);
}

// EVENTS OF THE PRODUCER

static void on_producer_ready(void *context) {
    struct relay_producer *self = context;
    struct broker_relay_event *event = broker_relay_event_new(&self->relay, RELAY_READY);
    struct service_producer_info *info = &event->producer;
    *info = service_producer_info(self->producer);
    info->name = rt_arena_copy(&event->arena, info->name);
    info->schema_version = rt_arena_copy(&event->arena, info->schema_version);
    broker_relay_event_post(event);
}

static void on_producer_queued(void *context) {
    broker_relay_event_post(broker_relay_event_new(context, RELAY_QUEUED));
}

// Holds back the event until the pending publishes have their receipts, so that stored entries are
// not sent again.
static void on_closed(void *context, const struct service_closure *closure) {
    struct relay_producer *self = context;
    self->closed = broker_relay_event_closed(&self->relay, closure);
    publishes_advance(self);
}

// The receipt is for the first publish under way: a publish that was refused at once never stays at
// the front of the list.
static void on_published(void *context, const struct service_receipt *receipt) {
    struct relay_producer *self = context;
    struct publish *publish = publish_first(&self->under_way);
    assert(publish && !publish->has_result);
    publish->has_result = true;
    publish->event.receipt.err = receipt->err;
    publish->event.receipt.position = receipt->position;
    publish->event.receipt.index = receipt->index;
    if (receipt->err == RT_EREFUSED)
        broker_relay_event_set_refusal(&publish->event, &receipt->refusal);
    publishes_advance(self);
}

static void on_throttled(void *context, uint64_t wait_ns) {
    struct relay_producer *self = context;
    if (!self->reports_throttling) return rt_timer_after(&self->throttle, wait_ns);
    struct broker_relay_event *event = broker_relay_event_new(&self->relay, RELAY_THROTTLED);
    event->wait_ns = wait_ns;
    broker_relay_event_post(event);
}

static void throttle_fire(struct rt_timer *timer) {
    publishes_advance(rt_container_of(timer, struct relay_producer, throttle));
}

static void on_producer_released(void *context) {
    struct relay_producer *self = context;
    assert(rt_list_is_empty(&self->under_way) && rt_list_is_empty(&self->held) && !self->closed);
    broker_relay_release(&self->relay);
}

// ATTACHING

static void producer_attach(struct broker_relay *relay) {
    struct relay_producer *self = (struct relay_producer *)relay;
    rt_timer_init(&self->throttle, relay->far->loop, throttle_fire, "service.relay_throttle");
    self->producer = service_producer_attach(relay->far, &self->options);
}

static void producer_detach(struct broker_relay *relay) {
    struct relay_producer *self = (struct relay_producer *)relay;
    rt_timer_cancel(&self->throttle);
    service_producer_detach(self->producer);
    self->producer = NULL;
    publishes_advance(self);
}

struct broker_relay *broker_relay_produce(struct broker_service *service,
                                          const struct broker_handle_user *user,
                                          const struct service_producer_options *options,
                                          bool reports_throttling,
                                          struct broker_relay_owner *owner) {
    static const struct broker_relay_kind kind = {producer_attach, producer_detach};
    static const struct service_producer_events events = {.ready = on_producer_ready,
                                                          .refused = broker_relay_post_refusal,
                                                          .closed = on_closed,
                                                          .published = on_published,
                                                          .throttled = on_throttled,
                                                          .released = on_producer_released,
                                                          .queued = on_producer_queued};
    struct relay_producer *self = RT_NEW(struct relay_producer);
    assert(!options->note_size);
    self->relay.kind = &kind;
    self->options = *options;
    self->options.events = &events;
    self->options.initial_subscription =
        rt_arena_copy(&self->relay.arena, options->initial_subscription);
    self->reports_throttling = reports_throttling;
    rt_list_init(&self->held);
    rt_list_init(&self->under_way);
    broker_relay_start(&self->relay, service, user, &self->options.attachment, owner);
    return &self->relay;
}
