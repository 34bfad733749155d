#include "broker/features/recovery/chunk_check.h"

#include <string.h>

#include "broker/forms/offset_stamp.h"
#include "broker/storage/log/readers/scan.h"
#include "broker/topic/chunks.h"
#include "runtime/backoff.h"

enum { STEP_MAX = 500 };
// Polled because the topic keeps no waiters for the end of a trim.
enum { TRIM_POLL_MS = 5 };
enum { KNOWN_MAX = 2048 };            // messages; then the older half is forgotten
enum { SEARCH_BYTES_MAX = 1 << 30 };  // a chunk that lies further back counts as missing

struct message {
    struct broker_chunk_key key;
    bool is_torn;
    struct chunk_check_first found;  // the chunk that a search has wanted
};

struct chunk_check {
    struct broker_topic *topic;
    struct rt_buf known;  // messages that have begun here or were searched, oldest first

    bool is_searching;  // also while `again` is armed
    bool is_outdated;   // the search began before chunk_check_forget_message()
    struct broker_chunk wanted;
    struct chunk_check_first found;
    uint64_t end;          // the ordinal of the latest last chunk of its message; 0: none
    uint64_t begin;        // the search ends at this ordinal
    uint64_t first, last;  // of the entries that are being read
    uint64_t step;         // their largest number
    uint64_t bytes;        // that the search has read
    struct managed_scan scan;
    struct rt_timer again;
};

static bool keys_equal(const struct broker_chunk_key *a, const struct broker_chunk_key *b) {
    return memcmp(a, b, sizeof(*a)) == 0;
}

static struct message *known_message_find(const struct chunk_check *self,
                                          const struct broker_chunk_key *key) {
    struct message *all = (void *)self->known.data;
    for (size_t i = self->known.size / sizeof(*all); i-- > 0;) {
        if (keys_equal(&all[i].key, key)) return &all[i];
    }
    return NULL;
}

static void known_message_add(struct chunk_check *self, struct message message) {
    if (self->known.size == KNOWN_MAX * sizeof(message)) {
        self->known.size /= 2;
        memcpy(self->known.data, self->known.data + self->known.size, self->known.size);
    }
    rt_buf_append(&self->known, RT_BYTES(&message, sizeof(message)));
}

// THE SEARCH goes back from the end of the log, one range of entries at a time.

static void on_entry(struct managed_scan *scan, const struct managed_entry *entry) {
    struct chunk_check *self = rt_container_of(scan, struct chunk_check, scan);
    struct broker_entry_facts facts;
    struct broker_offset_stamp stamp;
    struct broker_chunk chunk;
    self->bytes += entry->payload.size;
    if (self->bytes >= SEARCH_BYTES_MAX) managed_scan_pause(scan);
    if (broker_entry_facts(rt_slice_bytes(entry->payload), &facts) ||
        !broker_chunk_read(&facts, &chunk) || !keys_equal(&chunk.key, &self->wanted.key))
        return;
    if (chunk.index + 1 == chunk.key.count && entry->ordinal > self->end)
        self->end = entry->ordinal;
    if (chunk.index != self->wanted.index) return;
    self->found.ordinal = entry->ordinal;
    self->found.offset = broker_offset_stamp_read(&facts.parts, &stamp) ? stamp.offset : -1;
}

// Moves to the next earlier range. Returns false if all entries have been searched. The first
// ranges are short, since chunks are large.
static bool search_range_move_back(struct chunk_check *self) {
    if (self->first <= self->begin) return false;
    self->step = 2 * self->step < STEP_MAX ? 2 * self->step : STEP_MAX;
    self->last = self->first - 1;
    self->first = self->first - self->begin > self->step ? self->first - self->step : self->begin;
    return true;
}

static void search_end(struct chunk_check *self) {
    self->is_searching = false;
    broker_topic_resume(self->topic);
}

static void retry_fire(struct rt_timer *timer) {
    search_end(rt_container_of(timer, struct chunk_check, again));
}

static void range_scan(struct chunk_check *self);

static bool is_canceled(struct managed_scan *scan) {
    struct chunk_check *self = rt_container_of(scan, struct chunk_check, scan);
    return self->topic->state != BROKER_TOPIC_READY || self->is_outdated;
}

static void on_scanned(struct managed_scan *scan, rt_err err) {
    struct chunk_check *self = rt_container_of(scan, struct chunk_check, scan);
    struct broker_topic *topic = self->topic;
    if (is_canceled(scan)) {
        search_end(self);
    } else if (err) {
        rt_timer_retry(&self->again, RT_RETRY_NORMAL);
    } else if (self->bytes < SEARCH_BYTES_MAX && !self->found.ordinal &&
               search_range_move_back(self)) {
        range_scan(self);
    } else {
        self->found.has_end = self->end > self->found.ordinal;
        known_message_add(self,
                          (struct message){self->wanted.key, !self->found.ordinal, self->found});
        search_end(self);
    }
    broker_topic_drop(topic);
}

static void range_scan(struct chunk_check *self) {
    static const struct managed_scan_calls scan_calls = {
        .on_entry = on_entry, .is_canceled = is_canceled, .on_done = on_scanned};
    self->is_searching = true;
    broker_topic_hold(self->topic);
    managed_scan_start(&self->scan, self->topic->log, self->first, self->last, &scan_calls);
}

enum broker_publish_decision chunk_check_postpone(struct chunk_check *self) {
    if (!self->is_searching) rt_timer_after(&self->again, TRIM_POLL_MS * RT_NS_PER_MS);
    self->is_searching = true;
    return BROKER_PUBLISH_WAIT;
}

// Returns false if the log has no entry that could be the wanted chunk.
static bool search_begin(struct chunk_check *self, struct broker_chunk wanted,
                         const struct broker_publish *publish) {
    // The wanted chunk may still be on its way to the log.
    if (self->is_searching || publish->producer->publishes.next != &publish->link) {
        (void)chunk_check_postpone(self);
        return true;
    }
    self->wanted = wanted;
    self->is_outdated = false;
    self->found = (struct chunk_check_first){0};
    self->end = self->bytes = 0;
    self->step = 1;
    self->begin = broker_ledger_list_first(managed_ledger_spans(self->topic->log)) + 1;
    self->first = broker_ledger_list_last(managed_ledger_spans(self->topic->log)) + 1;
    if (!search_range_move_back(self)) return false;
    range_scan(self);
    return true;
}

// PUBLISHING

enum broker_publish_decision chunk_check_publish(struct chunk_check *self,
                                                 struct broker_publish *publish) {
    struct broker_chunk chunk;
    if (!broker_chunk_read(publish->facts, &chunk)) return BROKER_PUBLISH_CONTINUE;
    if (!chunk.index) known_message_add(self, (struct message){.key = chunk.key});
    const struct message *known = known_message_find(self, &chunk.key);
    if (known && !known->is_torn) return BROKER_PUBLISH_CONTINUE;
    chunk.index--;
    if (!known && search_begin(self, chunk, publish)) return BROKER_PUBLISH_WAIT;
    // With this reason clients fail the message, and do not send the chunk again.
    publish->refusal = (struct broker_refusal){
        BROKER_REASON_TOO_LARGE,
        "The cluster lacks the earlier chunks of this message; publish it again"};
    return BROKER_PUBLISH_REJECT;
}

bool chunk_check_find_first(struct chunk_check *self, const struct broker_publish *publish,
                            struct chunk_check_first *first) {
    struct broker_chunk chunk;
    *first = (struct chunk_check_first){0};
    if (!broker_chunk_read(publish->facts, &chunk)) return true;
    const struct message *known = known_message_find(self, &chunk.key);
    if (known) *first = known->found;
    chunk.index = 0;
    return known || !search_begin(self, chunk, publish);
}

void chunk_check_forget_message(struct chunk_check *self, const struct broker_publish *publish) {
    struct broker_chunk chunk;
    if (!broker_chunk_read(publish->facts, &chunk)) return;
    struct message *known = known_message_find(self, &chunk.key);
    if (known) *known = (struct message){0};
    if (self->is_searching && keys_equal(&self->wanted.key, &chunk.key)) self->is_outdated = true;
}

// LIFE

struct chunk_check *chunk_check_new(struct broker_topic *topic) {
    struct chunk_check *self = RT_NEW(struct chunk_check);
    self->topic = topic;
    rt_timer_init(&self->again, topic->loop, retry_fire, "broker.chunk_check");
    return self;
}

void chunk_check_free(struct chunk_check *self) {
    rt_timer_cancel(&self->again);
    rt_buf_fini(&self->known);
    rt_free(self);
}
