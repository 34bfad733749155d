#include "broker/service/backlogs/replay.h"

#include "broker/service/backlogs/state.h"
#include "broker/service/offsets/poll.h"
#include "broker/topic/entry_properties.h"
#include "client/batching.h"
#include "proto/pulsar/metadata_fields.h"
#include "runtime/backoff.h"

enum { READ_BYTES = 512 << 10, WAIT_MS = 60000, IDLE_MS = 1000 };

struct broker_replay {
    struct broker_service *service;
    struct rt_buf full;
    struct broker_name name;  // borrows from `full`
    struct rt_account *account;
    void (*changed)(void *context);  // NULL: it is closed, and waits for its operation
    void *context;

    struct broker_replay_start place;
    struct broker_offset_lookup lookup;
    struct broker_poll *poll;
    struct broker_poll_item *item;  // NULL: it has none, or that has failed
    struct broker_poll_round round;
    int64_t polled_from;    // the offset of the next round; not behind `place`
    struct rt_timer pause;  // after a failure
    struct rt_timer review;
    bool is_busy;  // a lookup or a round is under way

    // These apply while the replay holds the entries of a round.
    bool has_entries, was_used;
    size_t used;            // so many of them are done
    struct rt_slice entry;  // the next one, if it is being unpacked
    struct backlog_unpacking unpacking;
    struct broker_entry_facts facts;
    struct broker_backlog_message message;
};

static bool has_position(const struct broker_replay *self) {
    return self->place.origin >= BROKER_REPLAY_OFFSET;
}

// ENTRIES

static void unpacking_end(struct broker_replay *self) {
    backlog_unpacking_close(&self->unpacking);
    rt_slice_drop(&self->entry);
}

// Releases the entries of the round. One that was only partly used is read again.
static void entries_release(struct broker_replay *self) {
    if (!self->has_entries) return;
    const struct broker_polled *polled = &self->item->polled;
    if (self->used == polled->count)
        self->polled_from = polled->end;
    else if (self->used)
        self->polled_from = polled->entries[self->used - 1].behind.point.offset;
    unpacking_end(self);
    broker_poll_item_release(self->item, self->used);
    rt_timer_cancel(&self->review);
    self->has_entries = false;
}

// A consumer that is slow or stuck must not keep memory that others wait for.
static void idle_entries_release_fire(struct rt_timer *timer) {
    struct broker_replay *self = rt_container_of(timer, struct broker_replay, review);
    if (!self->was_used || rt_budget_is_scarce(rt_flight_budget(timer->loop, self->account)))
        return entries_release(self);
    self->was_used = false;
    rt_timer_after(timer, IDLE_MS * RT_NS_PER_MS);
}

static void oversized_message_skip_log(struct broker_replay *self, int64_t offset) {
    if (offset >= self->place.value && rt_log_allows(&self->service->log_limit, "broker"))
        rt_log_warn("broker",
                    "a stream leaves out a chunked message that is above %d MiB "
                    "topic=%.*s offset=%lld",
                    CLIENT_BODY_MAX >> 20, (int)self->name.full.size,
                    (const char *)self->name.full.data, (long long)offset);
}

// Begins to unpack an entry. The last chunk of a message is joined with the earlier chunks; if they
// are missing, the message is left out.
static void unpacking_begin(struct broker_replay *self, const struct broker_polled_entry *entry) {
    struct rt_slab_pool *pool = rt_loop_slabs(self->service->loop);
    struct rt_buf joined = {0};
    if (self->facts.is_chunk &&
        (!entry->chunks.size ||
         broker_entry_join_chunks(self->facts.parts, rt_buf_bytes(&entry->chunks), &joined)))
        return oversized_message_skip_log(self, entry->offset);
    self->entry = joined.size ? rt_slice_copy(pool, NULL, rt_buf_bytes(&joined))
                              : rt_slice_hold(entry->bytes);
    rt_buf_fini(&joined);
    backlog_unpacking_open(&self->unpacking, pool, &(struct rt_buf){0}, self->entry);
}

// Sets `message` to the next one of the entry, and returns its offset; -1: it has no more.
static int64_t entry_next_message(struct broker_replay *self,
                                  const struct broker_polled_entry *entry) {
    if (self->unpacking.message) {
        backlog_unpacking_next(&self->unpacking);
    } else {
        if (broker_entry_facts(rt_slice_bytes(entry->bytes), &self->facts))
            self->facts = (struct broker_entry_facts){.messages = 1};
        self->message =
            (struct broker_backlog_message){.entry = entry->bytes, .parts = &self->facts.parts};
        if (backlog_entry_is_plain(&self->facts)) {
            struct rt_bytes mark;
            self->message.was_delivered =
                broker_property_find(broker_entry_properties(&self->facts.parts),
                                     RT_BYTES_LITERAL(BACKLOG_COPY_PROPERTY), &mark);
            self->used++;
            return entry->offset;
        }
        unpacking_begin(self, entry);
    }
    self->message.decoded = self->unpacking.message;
    if (self->message.decoded && self->unpacking.index < self->facts.messages)
        return entry->offset + self->unpacking.index;
    unpacking_end(self);
    self->used++;
    return -1;
}

// OPERATIONS

static void replay_free(struct broker_replay *self) {
    if (self->item) broker_poll_item_remove(self->item);
    broker_poll_free(self->poll);
    rt_account_drop(self->account);
    rt_buf_fini(&self->full);
    rt_free(self);
}

static void on_start_offset_found(struct broker_offset_lookup *lookup,
                                  enum broker_offset_outcome outcome) {
    struct broker_replay *self = rt_container_of(lookup, struct broker_replay, lookup);
    const struct broker_offset_answer *answer = &lookup->answer;
    self->is_busy = false;
    if (!self->changed) return replay_free(self);
    if (outcome) return rt_timer_retry(&self->pause, RT_RETRY_NORMAL);
    int64_t offset = answer->offset < 0 ? answer->bounds.stable : answer->offset;
    if (self->place.origin == BROKER_REPLAY_LAST && offset > answer->bounds.start) offset--;
    self->place = (struct broker_replay_start){BROKER_REPLAY_REACHED, offset};
    self->polled_from = offset;
    self->changed(self->context);
}

static void start_offset_lookup(struct broker_replay *self) {
    enum broker_offset_subject subject = BROKER_OFFSET_END;
    if (self->place.origin == BROKER_REPLAY_FIRST) subject = BROKER_OFFSET_START;
    if (self->place.origin == BROKER_REPLAY_TIME) subject = BROKER_OFFSET_AT_TIME;
    self->lookup = (struct broker_offset_lookup){
        .query = {.subject = subject, .value = self->place.value}, .done = on_start_offset_found};
    self->is_busy = true;
    broker_offset_lookup_start(self->service, &self->name, &self->lookup);
}

// Corrects an offset that is out of range. Returns false if the poll has failed for another reason.
static bool position_clamp(struct broker_replay *self) {
    const struct broker_offset_bounds *bounds = &self->item->bounds;
    const int64_t asked = self->item->polled.begin;
    if (self->item->outcome != BROKER_OFFSETS_OUT_OF_RANGE || bounds->start < 0) return false;
    if (asked < bounds->start)
        self->polled_from = bounds->start;
    else if (self->place.origin == BROKER_REPLAY_REACHED)
        self->polled_from = self->place.value = bounds->start;
    else if (asked > bounds->end)
        self->polled_from = bounds->end;
    return true;
}

static void on_polled(struct broker_poll_round *round) {
    struct broker_replay *self = rt_container_of(round, struct broker_replay, round);
    const enum broker_offset_outcome outcome = self->item->outcome;
    const bool was_rewound = self->polled_from != self->item->polled.begin;
    self->is_busy = false;
    if (!self->changed) return replay_free(self);
    if (outcome && outcome != BROKER_OFFSETS_NOT_KNOWN) {
        const bool goes_on = was_rewound || position_clamp(self);
        broker_poll_item_remove(self->item);
        self->item = NULL;
        if (!goes_on) return rt_timer_retry(&self->pause, RT_RETRY_NORMAL);
    } else if (was_rewound) {
        broker_poll_item_release(self->item, 0);
    } else {
        self->has_entries = true;
        self->used = 0;
        rt_timer_after(&self->review, IDLE_MS * RT_NS_PER_MS);
    }
    self->changed(self->context);
}

static void poll_round_start(struct broker_replay *self) {
    if (!self->item) self->item = broker_poll_item_add(self->poll, &self->name, NULL);
    broker_poll_item_seek(self->item, self->polled_from, READ_BYTES);
    self->round = (struct broker_poll_round){
        .bytes_min = 1, .wait_ms = WAIT_MS, .bytes_max = READ_BYTES, .done = on_polled};
    self->is_busy = true;
    broker_poll_start(self->poll, &self->round);
}

static void on_pause_over(struct rt_timer *timer) {
    struct broker_replay *self = rt_container_of(timer, struct broker_replay, pause);
    if (has_position(self)) return self->changed(self->context);
    start_offset_lookup(self);
}

// CALLS

struct broker_replay *broker_replay_open(struct broker_service *service, struct rt_bytes topic,
                                         struct broker_replay_start start,
                                         void (*changed)(void *context), void *context) {
    struct broker_replay *self = RT_NEW(struct broker_replay);
    if (start.value < 0) start.value = 0;
    *self = (struct broker_replay){.service = service,
                                   .changed = changed,
                                   .context = context,
                                   .place = start,
                                   .poll = broker_poll_new(service, false),
                                   .polled_from = start.value};
    broker_poll_limit_chunked(self->poll, CLIENT_BODY_MAX);  // as much as a queue joins
    rt_buf_append(&self->full, topic);
    if (broker_name_parse(rt_buf_bytes(&self->full), &self->name))
        rt_panic("a replay has an invalid topic");
    self->account = rt_account_get(rt_loop_machine(service->loop), self->name.tenant);
    rt_timer_init(&self->pause, service->loop, on_pause_over, "backlog.replay_pause");
    rt_timer_init(&self->review, service->loop, idle_entries_release_fire, "backlog.replay_review");
    if (!has_position(self)) start_offset_lookup(self);
    return self;
}

bool broker_replay_get_position(const struct broker_replay *replay,
                                struct broker_replay_start *place) {
    *place = replay->place;
    return has_position(replay);
}

const struct broker_backlog_message *broker_replay_next(struct broker_replay *replay,
                                                        int64_t *offset) {
    replay->was_used = true;
    while (replay->has_entries && replay->used < replay->item->polled.count) {
        *offset = entry_next_message(replay, &replay->item->polled.entries[replay->used]);
        if (*offset < replay->place.value) continue;
        replay->place = (struct broker_replay_start){BROKER_REPLAY_REACHED, *offset + 1};
        return &replay->message;
    }
    entries_release(replay);
    if (!replay->is_busy && !rt_timer_is_armed(&replay->pause)) poll_round_start(replay);
    return NULL;
}

void broker_replay_rewind(struct broker_replay *replay, int64_t offset) {
    if (!has_position(replay) || offset < 0 || offset >= replay->place.value) return;
    entries_release(replay);
    replay->polled_from = replay->place.value = offset;
    broker_poll_hurry(replay->poll);
}

void broker_replay_close(struct broker_replay *replay) {
    entries_release(replay);
    rt_timer_cancel(&replay->pause);
    replay->changed = NULL;
    if (!replay->is_busy) return replay_free(replay);
    broker_poll_hurry(replay->poll);
}
