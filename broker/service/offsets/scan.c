#include "broker/service/offsets/scan.h"

#include <assert.h>

#include "broker/forms/entry_facts.h"
#include "broker/forms/records.h"
#include "broker/features/queues/filters/filter.h"
#include "broker/service/offsets/copy_wait.h"
#include "broker/service/resolve.h"
#include "broker/service/rpc/remote.h"
#include "broker/topic/property_inline.h"
#include "broker/types/expansion_limit.h"
#include "runtime/backoff.h"

enum {
    FIRST_READ_BYTES = 64 << 10,
    SMALL_READ_BYTES = 8 << 10,  // its copy never waits for memory
    KEEP_MS = 5000,
    HELD_BACK_MS = 100,  // the least wait for entries that are there and were not read
    MESSAGE_WORK = 32,
    BYTES_PER_STEP = 8  // of an entry that is opened
};



struct broker_scan {
    struct broker_service *service;
    struct rt_account *account;
    struct broker_name name;
    int64_t offset;
    struct broker_offset_bounds bounds;

    struct broker_polled polled;
    size_t used;                            // entries of it that were passed
    struct broker_entry_messages messages;  // of the next one, if `is_open`
    const char *opaque;                     // why they cannot be read
    struct rt_charge charge;                // for them, or for an answer that is asked for again
    struct broker_message message;
    struct rt_buf properties;
    bool is_open;
    struct broker_copy_wait room;  // `bytes` above 0: the next entry lacks it

    struct broker_scan_read read;  // `done` NULL: none is under way
    size_t read_bytes;
    size_t refused_bytes;  // of the owner's last answer, if memory had no room for it
    unsigned failures;
    uint64_t wait_end_ns, deadline_ns;
    struct broker_owner_poll local;
    struct broker_remote_call call;
    struct rt_timer timer;  // for the next attempt of a read, or else for dropping what was read
    bool is_polling, is_closed;
    char full_name[];
};

// FILTERS

struct filter_expression *broker_scan_filter_new(bool is_sql, struct rt_bytes text,
                                                 struct rt_why *why) {
    struct filter_expression *filter = NULL;
    const enum filter_dialect dialect = is_sql ? FILTER_SQL : FILTER_ROCKETMQ_TAGS;
    return filter_expression_parse(dialect, text, &filter, why) ? NULL : filter;
}

void broker_scan_filter_free(struct filter_expression *filter) {
    filter_expression_free(filter);
}

// As for subscriptions, a message that cannot be judged passes.
static bool filter_matches(struct broker_scan *self, struct filter_expression *filter,
                           const struct broker_entry_message *item, int64_t *work) {
    const struct broker_polled_entry *entry = &self->polled.entries[self->used];
    struct broker_entry_facts facts;
    int64_t left = FILTER_ENTRY_WORK_MAX;
    if (!filter || self->messages.form == BROKER_ENTRY_OPAQUE) return true;
    if (!self->message.producer_name.data &&
        !broker_entry_facts(rt_slice_bytes(entry->bytes), &facts))
        self->message.producer_name = facts.producer;
    const bool matches =
        filter_expression_matches(filter, item, self->message.producer_name, &left);
    *work -= FILTER_ENTRY_WORK_MAX - left;
    return matches || left < 0;
}

// MESSAGES

static struct rt_budget *budget_of(const struct broker_scan *self) {
    return rt_flight_budget(self->service->loop, self->account);
}

static void entry_forget(struct broker_scan *self) {
    broker_entry_messages_fini(&self->messages);
    self->messages = (struct broker_entry_messages){0};
    rt_buf_fini(&self->properties);
    rt_charge_end(&self->charge);
    self->is_open = false;
}

static void entries_drop(struct broker_scan *self) {
    broker_polled_reset(&self->polled, self->offset);
    self->used = self->room.bytes = 0;
    self->is_open = false;
}

static void read_ahead_drop(struct broker_scan *self) {
    entries_drop(self);
    entry_forget(self);
    self->read_bytes = FIRST_READ_BYTES;
}

static void entry_open(struct broker_scan *self, const struct broker_polled_entry *entry) {
    static const struct broker_entry_message nothing;
    struct broker_entry_messages *messages = &self->messages;
    messages->plain_max = broker_expansion_max(self->service->loop);
    if (broker_entry_messages_read(messages, rt_slice_bytes(entry->bytes))) {
        messages->parts.broker_metadata = RT_BYTES(NULL, 0);
        messages->form = BROKER_ENTRY_OPAQUE;
        messages->items = (struct broker_entry_message *)&nothing;
    }
    self->opaque = messages->is_encrypted                  ? "encrypted"
                   : messages->is_chunk                    ? "chunk"
                   : messages->form == BROKER_ENTRY_OPAQUE ? "unreadable"
                                                           : NULL;
    self->message.producer_name = RT_BYTES(NULL, 0);
    self->message.broker_time_ms = broker_entry_time(&messages->parts, 0);
    self->is_open = true;
}

// Returns whether there is memory for the caller's copy of the messages. Entries from another
// broker do not count, since they are not shared and are already charged.
static bool copy_memory_check(struct broker_scan *self, size_t expanded) {
    const size_t shared = self->local.poll ? self->polled.bytes : 0;
    const size_t bytes = expanded > shared ? expanded : shared;
    self->room.bytes = broker_copy_has_memory(budget_of(self), bytes) ? 0 : bytes;
    if (self->room.bytes) entry_forget(self);
    return !self->room.bytes;
}

static void property_add(struct broker_scan *self, struct proto_pulsar_property property) {
    rt_buf_append(&self->properties, RT_BYTES(&property, sizeof(property)));
}

static void message_build(struct broker_scan *self, const struct broker_polled_entry *entry,
                          const struct broker_entry_message *item) {
    struct broker_message *message = &self->message;
    struct rt_bytes value = {0};
    struct proto_pulsar_property property;
    if (!self->opaque && !broker_entry_value(&self->messages, item, &value))
        self->opaque = "unreadable";
    *message = (struct broker_message){
        .payload = rt_slice_static(self->opaque ? rt_slice_bytes(entry->bytes) : value),
        .event_time_ms = item->event_time_ms,
        .publish_time_ms = self->messages.publish_ms,
        .broker_time_ms = message->broker_time_ms,
        .producer_name = message->producer_name};
    rt_buf_clear(&self->properties);
    // An opaque entry gets no key or properties, since a batch's key and properties fit at most one
    // of its messages.
    if (self->messages.form != BROKER_ENTRY_OPAQUE) {
        struct rt_reader r = rt_reader_over(item->properties.metadata);
        while (broker_property_next_inline(&r, item->properties.field, &property))
            property_add(self, property);
        message->key = item->key;
        message->has_key = item->has_key;
        message->key_is_base64 = item->is_base64;
    }
    if (self->opaque)
        property_add(self, (struct proto_pulsar_property){RT_BYTES_LITERAL(BROKER_OPAQUE_HEADER),
                                                          rt_bytes_of(self->opaque)});
    message->properties = (const void *)self->properties.data;
    message->properties_count = self->properties.size / sizeof(property);
}

// Moves to the entry's next message. Returns NULL if it has no more.
static const struct broker_entry_message *item_find(struct broker_scan *self,
                                                    const struct broker_polled_entry *entry) {
    const int64_t end = entry->behind.point.offset;
    const bool is_batch = self->messages.form == BROKER_ENTRY_BATCH;
    const int64_t first = is_batch ? entry->offset : end - 1;
    if (self->offset < first) self->offset = first;
    if (self->offset >= end || (is_batch && self->offset - first >= self->messages.count))
        return NULL;
    return &self->messages.items[self->offset - first];
}

const struct broker_message *broker_scan_peek(struct broker_scan *scan,
                                              struct filter_expression *filter, int64_t *work) {
    assert(!scan->read.done);
    while (scan->used < scan->polled.count) {
        const struct broker_polled_entry *entry = &scan->polled.entries[scan->used];
        if (*work <= 0) return NULL;
        *work -= MESSAGE_WORK;
        if (!scan->is_open) {
            if (!copy_memory_check(scan, 0)) return NULL;
            entry_open(scan, entry);
            if (!copy_memory_check(scan, scan->messages.plain.size + scan->messages.converted.size))
                return NULL;
            *work -= (int64_t)((entry->bytes.size + scan->messages.plain.size) / BYTES_PER_STEP);
        }
        const struct broker_entry_message *item = item_find(scan, entry);
        if (!item) {
            scan->used++;
            scan->is_open = false;
        } else if (item->is_removed || !filter_matches(scan, filter, item, work)) {
            scan->offset++;
        } else {
            message_build(scan, entry, item);
            return &scan->message;
        }
    }
    if (scan->offset < scan->polled.end) scan->offset = scan->polled.end;
    entries_drop(scan);
    return NULL;
}

bool broker_scan_is_partial(const struct broker_scan *scan) {
    return scan->is_open && scan->messages.is_chunk;
}

bool broker_scan_lacks_memory(const struct broker_scan *scan) {
    return scan->room.bytes;
}

void broker_scan_advance(struct broker_scan *scan) {
    assert(scan->is_open);
    if (++scan->offset < scan->polled.entries[scan->used].behind.point.offset) return;
    scan->used++;
    scan->is_open = false;
}

void broker_scan_idle(struct broker_scan *scan) {
    const struct broker_entry_messages *messages = &scan->messages;
    assert(!scan->read.done);
    if (scan->used == scan->polled.count && scan->offset >= scan->polled.end) entries_drop(scan);
    if (!scan->is_open) entry_forget(scan);
    rt_charge_set(&scan->charge, budget_of(scan),
                  messages->plain.capacity + messages->converted.capacity +
                      messages->arena.used_bytes + scan->properties.capacity);
    if (rt_budget_is_scarce(budget_of(scan))) return read_ahead_drop(scan);
    rt_timer_after(&scan->timer, KEEP_MS * RT_NS_PER_MS);
}

// READING

static void scan_free(struct broker_scan *self) {
    broker_owner_poll_close(&self->local);
    rt_account_drop(self->account);
    broker_service_unref(self->service);
    rt_free(self);
}

static uint64_t ms_until(const struct broker_scan *self, uint64_t end_ns) {
    const uint64_t now_ns = rt_loop_now(self->service->loop);
    return now_ns < end_ns ? (end_ns - now_ns + RT_NS_PER_MS - 1) / RT_NS_PER_MS : 0;
}

static void read_attempt_start(struct broker_scan *self, uint64_t wait_min_ms) {
    uint64_t wait_ms = ms_until(self, self->wait_end_ns);
    if (wait_ms < wait_min_ms) wait_ms = wait_min_ms;
    if (wait_ms > BROKER_OWNER_WAIT_MAX_MS) wait_ms = BROKER_OWNER_WAIT_MAX_MS;
    if (self->read_bytes > self->read.bytes_max) self->read_bytes = self->read.bytes_max;
    const struct broker_owner_read read = {self->offset, (uint32_t)self->read_bytes,
                                           (uint32_t)wait_ms};
    struct rt_buf bytes = {0};
    self->room.bytes = self->refused_bytes;
    if (self->room.bytes) return broker_copy_wait_start(&self->room, self->service->loop);
    self->is_polling = self->local.poll || broker_resolve_is_here(self->service, &self->name);
    if (self->is_polling)
        return broker_owner_poll_start(&self->local, self->service, &self->name, &read);
    broker_owner_read_prepare(&read, &self->call, &bytes);
    broker_remote_call_start(self->service, &self->call);
    rt_buf_fini(&bytes);
}

static void read_end(struct broker_scan *self, enum broker_offset_outcome outcome) {
    const struct broker_scan_read read = self->read;
    self->read.done = NULL;
    read.done(read.context, outcome);
}

static void read_attempt_end(struct broker_scan *self, const struct broker_owner_result *result) {
    const enum broker_offset_outcome outcome = result->outcome;
    const bool is_stopping = broker_service_is_stopping(self->service);
    const bool is_patient = !is_stopping && ms_until(self, self->deadline_ns);
    rt_charge_end(&self->charge);
    self->polled = result->polled;
    if (!outcome || outcome == BROKER_OFFSETS_OUT_OF_RANGE) self->bounds = result->bounds;
    if (self->polled.bytes > self->read_bytes / 2) self->read_bytes *= 2;
    if (outcome == BROKER_OFFSETS_OUT_OF_RANGE || outcome == BROKER_OFFSETS_UNREADABLE ||
        self->polled.end > self->offset)
        return read_end(self, outcome);
    if (outcome && !is_patient) return read_end(self, outcome);
    if (outcome) return rt_timer_backoff(&self->timer, RT_RETRY_FAST, ++self->failures);
    const bool is_at_end = self->offset >= self->bounds.stable && self->offset <= self->bounds.end;
    if (!is_patient || (is_at_end && !ms_until(self, self->wait_end_ns)))
        return read_end(self, outcome);
    read_attempt_start(self, is_at_end ? 0 : HELD_BACK_MS);
}

static void on_local_poll_done(struct broker_poll_round *round) {
    struct broker_scan *self = rt_container_of(round, struct broker_scan, local.round);
    if (self->is_closed) return scan_free(self);
    const struct broker_owner_result result =
        broker_owner_poll_collect(&self->local, self->service);
    self->is_polling = false;
    read_attempt_end(self, &result);
}

static void on_remote_read_reply(struct broker_remote_call *call,
                                 const struct broker_refusal *refusal, struct rt_bytes bytes) {
    struct broker_scan *self = rt_container_of(call, struct broker_scan, call);
    struct broker_owner_result result = {.polled = {.begin = self->offset, .end = self->offset}};
    const bool has_room = self->charge.bytes || broker_copy_has_memory(budget_of(self), bytes.size);
    struct rt_slice answer = rt_slice_static(bytes);
    if (!refusal && has_room)
        answer = rt_slice_copy(rt_loop_slabs(self->service->loop), budget_of(self), bytes);
    if (refusal || !broker_owner_result_decode(answer, self->offset, &result)) {
        result.outcome = BROKER_OFFSETS_NOT_HERE;
    } else if (!has_room) {
        broker_polled_reset(&result.polled, self->offset);
        self->refused_bytes = bytes.size;
    }
    rt_slice_drop(&answer);
    call->place = refusal ? BROKER_MACHINE_ANYWHERE : call->found;
    read_attempt_end(self, &result);
}

static void on_retry_or_idle_timer(struct rt_timer *timer) {
    struct broker_scan *self = rt_container_of(timer, struct broker_scan, timer);
    if (self->read.done) return read_attempt_start(self, 0);
    read_ahead_drop(self);
}

static void on_memory_wait_ended(struct broker_copy_wait *room, bool has_room) {
    struct broker_scan *self = rt_container_of(room, struct broker_scan, room);
    if (!has_room) read_ahead_drop(self);
    if (!has_room || !self->refused_bytes) return read_end(self, BROKER_OFFSETS_OK);
    rt_charge_set(&self->charge, budget_of(self), self->refused_bytes);
    self->refused_bytes = 0;
    read_attempt_start(self, 0);
}

void broker_scan_read(struct broker_scan *scan, const struct broker_scan_read *read) {
    const uint64_t now_ns = rt_loop_now(scan->service->loop);
    assert(!scan->read.done && read->bytes_max);
    scan->read = *read;
    rt_timer_cancel(&scan->timer);
    if (scan->room.bytes) return broker_copy_wait_start(&scan->room, scan->service->loop);
    entries_drop(scan);
    entry_forget(scan);
    if (rt_budget_is_scarce(budget_of(scan))) scan->read_bytes = FIRST_READ_BYTES;
    if (!broker_copy_has_memory(budget_of(scan), FIRST_READ_BYTES))
        scan->read_bytes = SMALL_READ_BYTES;
    scan->failures = 0;
    scan->wait_end_ns = now_ns + read->wait_ms * RT_NS_PER_MS;
    scan->deadline_ns = now_ns + BROKER_OWNER_TIMEOUT_MS * RT_NS_PER_MS;
    if (scan->deadline_ns < scan->wait_end_ns) scan->deadline_ns = scan->wait_end_ns;
    read_attempt_start(scan, 0);
}

// SCANS

void broker_scan_seek(struct broker_scan *scan, int64_t offset) {
    assert(!scan->read.done && offset >= 0);
    if (offset == scan->offset) return;
    scan->offset = offset;
    scan->refused_bytes = 0;
    read_ahead_drop(scan);
}

int64_t broker_scan_offset(const struct broker_scan *scan) {
    return scan->offset;
}

struct broker_offset_bounds broker_scan_bounds(const struct broker_scan *scan) {
    return scan->bounds;
}

struct broker_scan *broker_scan_open(struct broker_service *service,
                                     const struct broker_name *name) {
    struct broker_scan *self = rt_alloc_zero(1, sizeof(*self) + name->full.size + 1);
    memcpy(self->full_name, name->full.data, name->full.size);
    const rt_err err = broker_name_parse(RT_BYTES(self->full_name, name->full.size), &self->name);
    assert(!err);
    self->service = service;
    self->account = rt_account_get(rt_loop_machine(service->loop), name->tenant);
    self->read_bytes = FIRST_READ_BYTES;
    self->local.round.done = on_local_poll_done;
    self->room = (struct broker_copy_wait){.account = self->account, .done = on_memory_wait_ended};
    self->call =
        (struct broker_remote_call){.topic = self->name.full, .done = on_remote_read_reply};
    rt_timer_init(&self->timer, service->loop, on_retry_or_idle_timer, "service.scan");
    broker_service_ref(service);
    return self;
}

void broker_scan_close(struct broker_scan *scan) {
    if (!scan) return;
    scan->is_closed = true;
    rt_timer_cancel(&scan->timer);
    broker_copy_wait_cancel(&scan->room);
    broker_remote_call_abandon(&scan->call);
    read_ahead_drop(scan);
    if (scan->is_polling) return broker_poll_hurry(scan->local.poll);
    scan_free(scan);
}
