// Fetches a page of a scan from one shard after the other. Fetches that have a request for the same
// shard share a channel, which sends them in one call.
#include <assert.h>

#include "broker/listeners/mqtt/retained/internal.h"
#include "broker/listeners/mqtt/retained/requests.h"
#include "broker/service/rpc/remote_wire.h"
#include "proto/mqtt/names.h"
#include "runtime/backoff.h"
#include "runtime/digest/siphash.h"

enum { CALL_BYTES = 256 << 10 };

struct mqtt_fetching {
    struct mqtt_retained_space *space;
    struct mqtt_retained_fetch *fetch;  // NULL: it was cancelled while its request was asked
    struct rt_list link, channel_link;
    uint64_t stamp;  // of the last arrival before `awaited`
    uint32_t shard, shard_end;
    bool is_asked;
    uint32_t pause_ms;  // before its latest repetition; 0: it was not repeated
    struct rt_timer pause;
    struct rt_buf filter, subscribed, awaited, from;
    struct rt_buf messages;  // `count` whole ones, and then the beginning of a cut one
    size_t count, count_max, charged_bytes;
    struct mqtt_retained_cut cut;
};

struct mqtt_retained_channel {
    uint32_t shard;
    UT_hash_handle hh;
    struct mqtt_retained_space *space;
    struct rt_list waiting, asked;
    struct broker_remote_call call;
    struct rt_timer timer;  // starts the next call, or gives up the running one
};

// ARRIVALS are values delivered live during a fetch. They are kept while an older fetch runs.

struct mqtt_retained_arrival {
    uint64_t topic;  // its hash
    uint64_t stamp;
    uint64_t source;  // with `position`, as in struct mqtt_offer
    struct mqtt_position position;
    UT_hash_handle hh;
};

void mqtt_retained_record_arrival(struct mqtt_retained_space *space,
                                  const struct mqtt_offer *offer) {
    if (rt_list_is_empty(&space->fetchings)) return;
    struct mqtt_retained_arrival *arrival = RT_NEW(struct mqtt_retained_arrival), *former;
    arrival->topic = rt_siphash(space->retained->secret, 0, offer->message->topic);
    arrival->source = offer->source;
    arrival->position = offer->position;
    arrival->stamp = ++space->stamp;
    HASH_REPLACE(hh, space->arrivals, topic, sizeof(arrival->topic), arrival, former);
    rt_free(former);
}

// Returns NULL if no value of the topic has arrived during the fetch.
static const struct mqtt_retained_arrival *arrival_find(const struct mqtt_fetching *self,
                                                        struct rt_bytes topic) {
    const struct mqtt_retained_space *space = self->space;
    struct mqtt_retained_arrival *arrival;
    if (space->stamp == self->stamp) return NULL;
    uint64_t hash = rt_siphash(space->retained->secret, 0, topic);
    HASH_FIND(hh, space->arrivals, &hash, sizeof(hash), arrival);
    return arrival && arrival->stamp > self->stamp ? arrival : NULL;
}

static void old_arrivals_prune(struct mqtt_retained_space *space) {
    struct mqtt_retained_arrival *arrival, *next;
    uint64_t oldest = space->stamp;
    if (!rt_list_is_empty(&space->fetchings))
        oldest = rt_container_of(space->fetchings.next, struct mqtt_fetching, link)->stamp;
    HASH_ITER (hh, space->arrivals, arrival, next) {
        if (arrival->stamp > oldest) return;
        HASH_DEL(space->arrivals, arrival);
        rt_free(arrival);
    }
}

// ONE FETCH

static struct mqtt_fetching *page_fetch_pop(struct rt_list *list) {
    struct rt_list *node = rt_list_pop_front(list);
    return node ? rt_container_of(node, struct mqtt_fetching, channel_link) : NULL;
}

static void page_fetch_free(struct mqtt_fetching *self) {
    rt_list_remove(&self->link);
    rt_list_remove(&self->channel_link);
    rt_timer_cancel(&self->pause);
    mqtt_usage_remove(&self->space->pages, self->charged_bytes);
    old_arrivals_prune(self->space);
    rt_buf_fini(&self->filter);
    rt_buf_fini(&self->subscribed);
    rt_buf_fini(&self->awaited);
    rt_buf_fini(&self->from);
    rt_buf_fini(&self->messages);
    rt_free(self);
}

static void page_fetch_charge_memory(struct mqtt_fetching *self) {
    size_t bytes = sizeof(*self) + self->filter.capacity + self->subscribed.capacity +
                   self->awaited.capacity + self->from.capacity + self->messages.capacity;
    mqtt_usage_set(&self->space->pages, self->space->pages.bytes - self->charged_bytes + bytes);
    self->charged_bytes = bytes;
}

// Records this shard's feed positions. The replying shards wait to reach them, and so know every
// value that this shard has delivered.
static void page_fetch_note_feed_positions(struct mqtt_fetching *self) {
    struct mqtt_retained_space *space = self->space;
    rt_buf_clear(&self->awaited);
    mqtt_feed_positions_encode(mqtt_feed_ensure(space->retained->shard, space->name),
                               rt_buf_bytes(&self->filter), &self->awaited);
    self->stamp = space->stamp;
    rt_list_remove(&self->link);
    rt_list_push_back(&space->fetchings, &self->link);
    old_arrivals_prune(space);
}

static void cursor_write(struct rt_buf *cursor, uint32_t shard, struct rt_bytes from) {
    struct rt_writer w = rt_writer_into(cursor);
    rt_write_varint(&w, shard);
    broker_sized_write(&w, from);
}

// Makes the next page begin with this topic, since only the topic's shard knows whether the arrival
// is newer than the fetched value. Adds the arrival's partition to `subscribed`, without which that
// shard would not omit a newer value.
static void page_fetch_rewind_to_topic(struct mqtt_fetching *self, struct rt_bytes topic,
                                       const struct mqtt_retained_arrival *arrival) {
    self->shard = mqtt_placement(self->space->name, topic) % self->space->retained->shard->count;
    rt_buf_clear(&self->from);
    rt_buf_append(&self->from, topic);
    mqtt_positions_extend(&self->subscribed, arrival->source, arrival->position);
}

// Refetches the page's first topic if a value of it has arrived meanwhile. Returns false if none
// has. The topic is fetched alone, in one call and after growing pauses, since a busy topic would
// invalidate page after page.
static bool first_topic_refetch_if_changed(struct mqtt_fetching *self) {
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&self->messages));
    struct mqtt_message first;
    if (!self->count) return false;
    mqtt_message_read(&r, &first);
    const struct mqtt_retained_arrival *arrival = arrival_find(self, first.topic);
    if (!arrival) return false;
    page_fetch_rewind_to_topic(self, first.topic, arrival);
    rt_buf_fini(&self->messages);
    self->count = 0;
    self->count_max = 1;
    self->cut = (struct mqtt_retained_cut){0};
    self->pause_ms += self->pause_ms < RT_RETRY_SHORT.first_ms;
    rt_timer_after(&self->pause, self->pause_ms * RT_NS_PER_MS);
    return true;
}

static void page_fetch_finish(struct mqtt_fetching *self) {
    if (first_topic_refetch_if_changed(self)) return;
    struct mqtt_message *messages = rt_alloc_zero(self->count + 1, sizeof(*messages));
    struct mqtt_retained_page page = {.messages = messages};
    struct rt_reader r = rt_reader_over(rt_buf_bytes(&self->messages));
    uint64_t now_ms = mqtt_retained_now_ms(self->space->retained);
    struct rt_buf cursor = {0};
    for (size_t i = 0; i < self->count; i++) {
        struct mqtt_message *message = &messages[page.count];
        mqtt_message_read(&r, message);
        const struct mqtt_retained_arrival *arrival = arrival_find(self, message->topic);
        if (arrival) {
            page_fetch_rewind_to_topic(self, message->topic, arrival);
            break;
        }
        if (!mqtt_message_has_expired(message, now_ms)) page.count++;
    }
    if (self->shard < self->shard_end) {
        cursor_write(&cursor, self->shard, rt_buf_bytes(&self->from));
        rt_buf_append(&cursor, rt_buf_bytes(&self->subscribed));
    }
    page.cursor = rt_buf_bytes(&cursor);
    self->fetch->fetching = NULL;
    self->fetch->done(self->fetch, &page);
    rt_buf_fini(&cursor);
    rt_free(messages);
    page_fetch_free(self);
}

// Returns false if the reply is invalid, and then leaves the complete messages as they were.
static bool reply_append(struct mqtt_fetching *self, struct rt_reader *answer) {
    const struct mqtt_retained_reply reply = mqtt_retained_reply_read(answer);
    size_t whole_size = self->messages.size - self->cut.size, count = self->count;
    if (!reply.continues) self->messages.size = whole_size;
    rt_buf_append(&self->messages, rt_read_bytes(answer, reply.size));
    struct rt_reader r = rt_reader_over(rt_bytes_skip(rt_buf_bytes(&self->messages), whole_size));
    for (struct mqtt_message message; rt_reader_left(&r) > reply.cut.size; count++)
        mqtt_message_read(&r, &message);
    if (rt_reader_failed(answer) || rt_reader_failed(&r) || rt_reader_left(&r) != reply.cut.size) {
        self->messages.size = whole_size;
        self->cut = (struct mqtt_retained_cut){0};
        return false;
    }
    self->count = count;
    self->cut = reply.cut;
    rt_buf_clear(&self->from);
    rt_buf_append(&self->from, reply.next);
    if (!reply.next.size) self->shard++;
    return true;
}

static bool is_page_complete(const struct mqtt_fetching *self) {
    if (self->count && rt_budget_is_scarce(self->space->pages.budget)) return true;
    return self->shard == self->shard_end || self->count >= self->count_max ||
           self->messages.size - self->cut.size >= MQTT_RETAINED_PAGE_BYTES;
}

// CHANNELS

static void on_channel_timer(struct rt_timer *timer);

static void page_fetch_enqueue(struct mqtt_fetching *self) {
    struct mqtt_retained_space *space = self->space;
    struct mqtt_retained_channel *channel;
    HASH_FIND(hh, space->channels, &self->shard, sizeof(self->shard), channel);
    if (!channel) {
        channel = RT_NEW(struct mqtt_retained_channel);
        channel->shard = self->shard;
        channel->space = space;
        rt_list_init(&channel->waiting);
        rt_list_init(&channel->asked);
        rt_timer_init(&channel->timer, space->retained->shard->loop, on_channel_timer,
                      "mqtt.retained");
        rt_timer_after(&channel->timer, 0);
        HASH_ADD(hh, space->channels, shard, sizeof(channel->shard), channel);
    }
    page_fetch_charge_memory(self);
    rt_list_push_back(&channel->waiting, &self->channel_link);
}

static void page_fetch_begin(struct rt_timer *pause) {
    struct mqtt_fetching *self = rt_container_of(pause, struct mqtt_fetching, pause);
    page_fetch_note_feed_positions(self);
    page_fetch_enqueue(self);
}

static void channel_free(struct mqtt_retained_channel *self) {
    broker_remote_call_abandon(&self->call);
    rt_timer_cancel(&self->timer);
    HASH_DEL(self->space->channels, self);
    rt_free(self);
}

// Requests without a reply go first in the next call.
static void unanswered_fetches_requeue(struct mqtt_retained_channel *self) {
    rt_list_each_safe (node, &self->asked) {
        struct mqtt_fetching *fetching = rt_container_of(node, struct mqtt_fetching, channel_link);
        fetching->is_asked = false;
        if (!fetching->fetch) page_fetch_free(fetching);
    }
    rt_list_splice(&self->asked, &self->waiting);
    rt_list_splice(&self->waiting, &self->asked);
}

// After a failed call, each fetch finishes its page early or restarts it, so that arrivals do not
// pile up during an outage.
static void channel_fail(struct mqtt_retained_channel *self) {
    struct rt_list failed;
    broker_remote_call_abandon(&self->call);
    rt_timer_retry(&self->timer, RT_RETRY_SHORT);
    unanswered_fetches_requeue(self);
    rt_list_init(&failed);
    rt_list_splice(&failed, &self->waiting);
    for (struct mqtt_fetching *fetching; (fetching = page_fetch_pop(&failed));) {
        if (fetching->count) {
            page_fetch_finish(fetching);
        } else {
            if (fetching->stamp != self->space->stamp) page_fetch_note_feed_positions(fetching);
            page_fetch_enqueue(fetching);
        }
    }
}

static void on_shard_answered(struct broker_remote_call *call, const struct broker_refusal *refusal,
                              struct rt_bytes answer) {
    struct mqtt_retained_channel *self = rt_container_of(call, struct mqtt_retained_channel, call);
    struct rt_reader r = rt_reader_over(answer);
    if (refusal || !answer.size) return channel_fail(self);
    while (rt_reader_left(&r) && !rt_list_is_empty(&self->asked)) {
        if (!reply_append(rt_container_of(self->asked.next, struct mqtt_fetching, channel_link),
                          &r))
            return channel_fail(self);
        struct mqtt_fetching *fetching =
            rt_container_of(self->asked.next, struct mqtt_fetching, channel_link);
        page_fetch_charge_memory(fetching);
        // A partly sent message ends the reply. Its fetch continues first, so that partial messages
        // do not pile up.
        if (fetching->cut.size && fetching->fetch && !is_page_complete(fetching)) break;
        rt_list_remove(&fetching->channel_link);
        fetching->is_asked = false;
        if (!fetching->fetch)
            page_fetch_free(fetching);
        else if (is_page_complete(fetching))
            page_fetch_finish(fetching);
        else
            page_fetch_enqueue(fetching);
    }
    unanswered_fetches_requeue(self);
    rt_timer_after(&self->timer, 0);
}

// Encodes the requests of waiting fetches, and returns how many.
static size_t queries_write(struct mqtt_retained_channel *self, struct rt_buf *requests) {
    struct rt_writer w = rt_writer_into(requests);
    size_t count = 0;
    for (; count < MQTT_REQUESTS_MAX && w.written < CALL_BYTES; count++) {
        struct mqtt_fetching *fetching = page_fetch_pop(&self->waiting);
        if (!fetching) break;
        const struct mqtt_retained_request query = {
            .filter = rt_buf_bytes(&fetching->filter),
            .from = rt_buf_bytes(&fetching->from),
            .subscribed = rt_buf_bytes(&fetching->subscribed),
            .awaited = rt_buf_bytes(&fetching->awaited),
            .count_max = fetching->count_max - fetching->count,
            .cut = fetching->cut};
        mqtt_retained_query_write(&w, &query);
        fetching->is_asked = true;
        rt_list_push_back(&self->asked, &fetching->channel_link);
    }
    return count;
}

static void on_channel_timer(struct rt_timer *timer) {
    struct mqtt_retained_channel *self =
        rt_container_of(timer, struct mqtt_retained_channel, timer);
    struct mqtt_retained *retained = self->space->retained;
    struct rt_buf bytes = {0};
    struct rt_writer w = rt_writer_into(&bytes);
    if (!rt_list_is_empty(&self->asked)) return channel_fail(self);
    if (rt_list_is_empty(&self->waiting)) return channel_free(self);
    rt_buf_clear(&retained->scratch);
    rt_write_u8(&w, MQTT_REQUESTS_VERSION);
    broker_sized_write(&w, self->space->name);
    rt_write_varint(&w, queries_write(self, &retained->scratch));
    rt_write_bytes(&w, rt_buf_bytes(&retained->scratch));
    self->call =
        (struct broker_remote_call){.bytes = rt_buf_bytes(&bytes), .done = on_shard_answered};
    mqtt_shard_call(retained->shard->shards, self->shard, MQTT_PART_RETAINED, &self->call);
    rt_timer_after(timer, MQTT_REQUESTS_TIMEOUT_MS * RT_NS_PER_MS);
    rt_buf_fini(&bytes);
}

// SCANS

void mqtt_retained_scan_begin(struct mqtt_shard *shard, struct rt_bytes space,
                              struct rt_bytes filter, struct rt_buf *cursor) {
    cursor_write(cursor, 0, RT_BYTES(NULL, 0));
    mqtt_feed_positions_encode(mqtt_feed_ensure(shard, space), filter, cursor);
}

void mqtt_retained_fetch_start(struct mqtt_shard *shard, struct mqtt_retained_fetch *fetch) {
    struct mqtt_fetching *self = RT_NEW(struct mqtt_fetching);
    struct rt_reader cursor = rt_reader_over(fetch->cursor);
    self->space = mqtt_retained_space_ensure(shard->parts[MQTT_PART_RETAINED], fetch->space);
    assert(self->space && fetch->count_max && !fetch->fetching);
    fetch->fetching = self;
    self->fetch = fetch;
    self->count_max = fetch->count_max;
    self->shard = (uint32_t)(rt_read_varint(&cursor) % shard->count);
    self->shard_end = shard->count;
    rt_buf_append(&self->from, broker_sized_read(&cursor));
    rt_buf_append(&self->subscribed, rt_read_rest(&cursor));
    rt_buf_append(&self->filter, fetch->filter);
    if (!proto_mqtt_has_wildcard(fetch->filter)) {
        self->shard = mqtt_placement(fetch->space, fetch->filter) % shard->count;
        self->shard_end = self->shard + 1;
    }
    rt_list_init(&self->link);
    rt_timer_init(&self->pause, shard->loop, page_fetch_begin, "mqtt.retained_pause");
    page_fetch_begin(&self->pause);
}

void mqtt_retained_fetch_cancel(struct mqtt_retained_fetch *fetch) {
    struct mqtt_fetching *self = fetch->fetching;
    if (!self) return;
    fetch->fetching = NULL;
    self->fetch = NULL;
    if (!self->is_asked) page_fetch_free(self);
}

void mqtt_retained_fetchings_fini(struct mqtt_retained_space *space) {
    struct mqtt_retained_channel *channel, *next;
    rt_list_each_safe (node, &space->fetchings)
        page_fetch_free(rt_container_of(node, struct mqtt_fetching, link));
    HASH_ITER (hh, space->channels, channel, next) channel_free(channel);
}
