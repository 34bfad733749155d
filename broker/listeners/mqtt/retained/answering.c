// Serves another shard's requests: waits for the feed, selects messages, loads them, and replies.
// The reply does not wait for the log, since the feed offers a message again if its record is lost.
#include "broker/listeners/mqtt/retained/internal.h"
#include "broker/listeners/mqtt/retained/requests.h"
#include "broker/service/rpc/remote_wire.h"

enum { ANSWER_BYTES = 1 << 20, ANSWER_COPIES = 2, TAG_EPOCH_SHIFT = 44 };
// Polled because free memory in one share depends on all other shares, so no release can signal it.
// An answer also resumes once the other answers have ended, even if memory is still tight.
enum { MEMORY_POLL_MS = 5 };

struct item {
    struct mqtt_retained_request query;
    struct mqtt_retained_reply reply;
    size_t count;  // of its payloads
};

struct answering {
    struct rt_list link;
    struct mqtt_retained_space *space;
    struct broker_remote_request *request;
    struct mqtt_feed_wait wait;
    struct mqtt_payload_load load;
    struct rt_account_wait turn;
    struct rt_timer deadline, retry;
    struct rt_buf payloads;  // pointers to the selected ones, which the load holds
    struct rt_arena arena;
    size_t bytes;  // of the answer
    size_t charged_bytes;
    size_t count, awaited, selected;
    struct item items[];
};

static void served_request_free(struct answering *self) {
    rt_list_remove(&self->link);
    mqtt_feed_wait_abandon(&self->wait);
    mqtt_payload_load_cancel(&self->load);
    rt_account_wait_cancel(&self->turn);
    rt_timer_cancel(&self->retry);
    if (self->charged_bytes) self->space->answer_count--;
    mqtt_usage_remove(&self->space->pages, self->charged_bytes);
    rt_timer_cancel(&self->deadline);
    rt_buf_fini(&self->payloads);
    rt_arena_fini(&self->arena);
    rt_free(self);
}

static struct mqtt_payload **payloads_of(const struct answering *self) {
    return (struct mqtt_payload **)(void *)self->payloads.data;
}

// REPLYING

// Selects the byte range that goes into a reply.
struct window {
    uint64_t skipped, left;
};

static void bytes_write_within_window(struct rt_writer *w, struct window *window,
                                      struct rt_bytes bytes) {
    struct rt_bytes part = rt_bytes_skip(bytes, window->skipped);
    window->skipped -= bytes.size - part.size;
    if (part.size > window->left) part.size = window->left;
    window->left -= part.size;
    rt_write_bytes(w, part);
}

static void answer_send(struct mqtt_payload_load *load) {
    struct answering *self = rt_container_of(load, struct answering, load);
    struct mqtt_shard *shard = self->space->retained->shard;
    struct rt_buf answer = {0};
    struct rt_writer w = rt_writer_into(&answer);
    size_t next = 0;
    for (const struct item *item = self->items; item < self->items + self->selected; item++) {
        struct window window = {item->reply.continues ? item->query.cut.size : 0, item->reply.size};
        mqtt_retained_reply_write(&w, &item->reply);
        for (size_t i = 0; i < item->count; i++)
            bytes_write_within_window(&w, &window,
                                      mqtt_payload_bytes(shard, payloads_of(self)[next++]));
    }
    broker_remote_answer(self->request, NULL, rt_buf_bytes(&answer));
    rt_buf_fini(&answer);
    served_request_free(self);
}

// SELECTING

static void payload_add_to_reply(struct answering *self, struct item *item,
                                 struct mqtt_payload *payload) {
    const struct mqtt_retained_cut *cut = &item->query.cut;
    // The tag includes the epoch, since the shard's next life may give a lost payload's number to
    // another one.
    uint64_t tag = (self->space->retained->shard->epoch << TAG_EPOCH_SHIFT) + payload->number;
    bool continues = !item->count && cut->tag == tag && cut->size < payload->size;
    uint64_t sent = continues ? cut->size : 0, size = payload->size - sent;
    if (size > ANSWER_BYTES - self->bytes) {
        size = ANSWER_BYTES - self->bytes;
        item->reply.cut = (struct mqtt_retained_cut){tag, sent + size};
    }
    item->reply.continues |= continues;
    item->reply.size += size;
    item->count++;
    self->bytes += size;
    rt_buf_append(&self->payloads, RT_BYTES(&payload, sizeof(struct mqtt_payload *)));
}

static void query_select_messages(struct answering *self, struct item *item,
                                  struct mqtt_retained_search *search, uint64_t now_ms) {
    const struct mqtt_retained_request *query = &item->query;
    search->filter = query->filter;
    search->next = mqtt_retained_at_or_after(search->index, query->from);
    while (item->count < query->count_max && item->reply.size < MQTT_RETAINED_PAGE_BYTES &&
           self->bytes < ANSWER_BYTES) {
        struct mqtt_retained_topic *topic = mqtt_retained_search_next(search);
        if (!topic) break;
        if (!mqtt_retained_is_live(topic, now_ms) ||
            mqtt_positions_precede(query->subscribed, topic->value.source, topic->value.position))
            continue;
        payload_add_to_reply(self, item, topic->value.payload);
        if (item->reply.cut.tag) search->next = topic;
    }
    if (!search->next) return;
    item->reply.next = rt_arena_copy(&self->arena, mqtt_retained_name(search->next));
    self->bytes += item->reply.next.size;
}

// Charged to the tenant's time. Waits for memory only while other replies hold some, since they
// will free it.
static void queries_select_messages(struct rt_account_wait *turn) {
    struct answering *self = rt_container_of(turn, struct answering, turn);
    struct mqtt_usage *pages = &self->space->pages;
    struct mqtt_retained *retained = self->space->retained;
    struct mqtt_retained_search search = {.index = &self->space->index,
                                          .visits_left = MQTT_RETAINED_VISITS_MAX,
                                          .scratch = &retained->scratch};
    uint64_t now_ms = mqtt_retained_now_ms(retained);
    if (self->space->answer_count && rt_budget_is_tight(pages->budget))
        return rt_timer_after(&self->retry, MEMORY_POLL_MS * RT_NS_PER_MS);
    while (self->selected < self->count && search.visits_left && self->bytes < ANSWER_BYTES)
        query_select_messages(self, &self->items[self->selected++], &search, now_ms);
    if (!self->payloads.size) return answer_send(&self->load);
    self->space->answer_count++;
    self->charged_bytes = ANSWER_COPIES * self->bytes;
    mqtt_usage_add(pages, self->charged_bytes);
    mqtt_payloads_load(retained->shard, &self->load, payloads_of(self),
                       self->payloads.size / sizeof(struct mqtt_payload *), answer_send);
}

// WAITING

static void account_turn_await(struct rt_timer *timer) {
    struct answering *self = rt_container_of(timer, struct answering, retry);
    rt_account_await_turn(self->space->pages.account, timer->loop, &self->turn,
                          queries_select_messages);
}

static void feed_positions_await(struct mqtt_feed_wait *wait) {
    struct answering *self = rt_container_of(wait, struct answering, wait);
    struct mqtt_feed *feed = mqtt_feed_ensure(self->space->retained->shard, self->space->name);
    while (self->awaited < self->count) {
        const struct rt_bytes positions = self->items[self->awaited].query.awaited;
        while (self->awaited < self->count &&
               rt_bytes_equal(self->items[self->awaited].query.awaited, positions))
            self->awaited++;
        if (!mqtt_feed_has_reached(feed, positions))
            return mqtt_feed_await_positions(feed, positions, wait, feed_positions_await);
    }
    account_turn_await(&self->retry);
}

// The caller has given up by now.
static void on_request_deadline(struct rt_timer *timer) {
    static const struct broker_refusal late = {BROKER_REASON_NOT_READY,
                                               "The shard waits for its feed or its log"};
    struct answering *self = rt_container_of(timer, struct answering, deadline);
    broker_remote_answer(self->request, &late, RT_BYTES(NULL, 0));
    served_request_free(self);
}

// Returns NULL if the call is invalid.
static struct answering *call_decode(struct mqtt_retained *retained, struct rt_bytes bytes) {
    struct rt_reader r = rt_reader_over(bytes);
    if (rt_read_u8(&r) != MQTT_REQUESTS_VERSION) return NULL;
    const struct rt_bytes space = broker_sized_read(&r);
    uint64_t count = rt_read_varint(&r);
    if (!count || count > MQTT_REQUESTS_MAX) return NULL;
    struct answering *self = rt_alloc_zero(1, sizeof(*self) + count * sizeof(self->items[0]));
    while (self->count < count) self->items[self->count++].query = mqtt_retained_query_read(&r);
    if (rt_reader_done(&r)) self->space = mqtt_retained_space_ensure(retained, space);
    if (self->space) return self;
    rt_free(self);
    return NULL;
}

void mqtt_retained_serve(void *state, struct broker_remote_request *request) {
    static const struct broker_refusal invalid = {
        BROKER_REASON_NOT_ALLOWED, "The call for retained messages is not understood"};
    struct mqtt_retained *retained = state;
    if (request->bytes.size && request->bytes.data[0] == MQTT_REQUEST_OF_ROOM)
        return mqtt_retained_capacity_serve(retained, request);
    struct answering *self = call_decode(retained, request->bytes);
    if (!self) return broker_remote_answer(request, &invalid, RT_BYTES(NULL, 0));
    self->request = request;
    rt_list_push_back(&retained->answerings, &self->link);
    rt_timer_init(&self->retry, retained->shard->loop, account_turn_await, "mqtt.retained_memory");
    rt_timer_init(&self->deadline, retained->shard->loop, on_request_deadline,
                  "mqtt.retained_deadline");
    rt_timer_after(&self->deadline, MQTT_REQUESTS_TIMEOUT_MS * RT_NS_PER_MS);
    feed_positions_await(&self->wait);
}

void mqtt_retained_answerings_fini(struct mqtt_retained *retained) {
    mqtt_payload_load_cancel(&retained->read.load);
    rt_list_each_safe (node, &retained->answerings)
        served_request_free(rt_container_of(node, struct answering, link));
}
