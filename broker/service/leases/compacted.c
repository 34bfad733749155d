#include "broker/service/leases/compacted.h"

#include "broker/features/compaction/compaction.h"
#include "broker/features/offsets/offsets.h"
#include "broker/service/offsets/reader.h"
#include "broker/storage/log/cursor_numbers.h"
#include "client/batching.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

// WINDOW_MESSAGES limits the finished messages that the cursor has to list.
enum { READ_BYTES = 64 << 10, WINDOW_MESSAGES = 2000 };

struct lease_compacted {
    struct lease_intake *intake;  // NULL: it is closed, and waits for its operations
    void (*wake)(struct lease_intake *intake);
    struct rt_timer timer;
    struct broker_offset_query query;
    struct broker_offset_reader reader;
    struct rt_buf full_name;
    struct broker_polled waiting;  // read, and from `taken` on not in the table yet
    size_t taken;
    int64_t end;  // -1: not known yet
    uint64_t retry_ns;
    bool is_asking;
};

static void wake_or_free_fire(struct rt_timer *timer) {
    struct lease_compacted *self = rt_container_of(timer, struct lease_compacted, timer);
    if (self->intake) return self->wake(self->intake);
    if (self->is_asking || self->reader.base.is_working) return;
    struct broker_service *service = self->reader.service;
    broker_offset_reader_fini(&self->reader);
    broker_polled_reset(&self->waiting, 0);
    rt_buf_fini(&self->full_name);
    rt_free(self);
    broker_service_unref(service);
}

static void change_report(struct lease_compacted *self) {
    rt_timer_after(&self->timer, 0);
}

static void on_reader_changed(struct broker_reader *reader) {
    change_report(rt_container_of(reader, struct lease_compacted, reader.base));
}

static void retry_later(struct lease_compacted *self) {
    self->retry_ns =
        rt_loop_now(self->timer.loop) + rt_retry_ns(self->timer.loop, RT_RETRY_NORMAL, 1);
}

// READING

static void on_end_offset_found(struct broker_offset_query *query, rt_err err) {
    struct lease_compacted *self = rt_container_of(query, struct lease_compacted, query);
    self->is_asking = false;
    if (err)
        retry_later(self);
    else
        self->end = query->answer.offset;
    change_report(self);
}

static void end_offset_find(struct lease_compacted *self) {
    struct broker_subscription *subscription = self->intake->subscription;
    const struct broker_ledger_list *spans = managed_ledger_spans(subscription->topic->log);
    broker_compaction_ack_replaced_log(subscription);
    self->query = (struct broker_offset_query){
        .query = {.subject = BROKER_OFFSET_BEHIND_POSITION,
                  .position =
                      broker_position_of(spans, broker_subscription_acks(subscription)->done),
                  .reads_uncommitted = true},
        .done = on_end_offset_found};
    self->is_asking = true;
    broker_offsets_query(subscription->topic, &self->query);
}

static void reader_restart(struct lease_compacted *self, int64_t offset) {
    broker_polled_reset(&self->reader.polled, -1);  // so that the seek is never ignored
    broker_offset_reader_seek(&self->reader, offset, (struct broker_walk_place){0});
    self->reader.outcome = BROKER_OFFSETS_OK;
    broker_polled_reset(&self->waiting, offset);
    self->taken = 0;
}

static void next_entries_read(struct lease_compacted *self) {
    struct broker_offset_reader *reader = &self->reader;
    int64_t next = self->waiting.end;
    broker_polled_reset(&self->waiting, next);
    self->taken = 0;
    if (reader->polled.end == next) (void)broker_reader_advance(&reader->base, READ_BYTES, true);
    broker_polled_join(&self->waiting, &reader->polled);
    if (self->waiting.end > next) return change_report(self);
    if (!reader->outcome || reader->base.is_working) return;
    bool is_deleted = reader->outcome == BROKER_OFFSETS_OUT_OF_RANGE && next < reader->bounds.start;
    reader_restart(self, is_deleted ? reader->bounds.start : next);
    if (!is_deleted) retry_later(self);
    change_report(self);
}

// THE TABLE

static int64_t next_offset(const struct lease_compacted *self) {
    return self->taken < self->waiting.count ? self->waiting.entries[self->taken].offset
                                             : self->waiting.end;
}

static bool has_capacity(const struct lease_table *table) {
    return lease_table_count_open(table) + table->counts[LEASE_FINISHED] < WINDOW_MESSAGES;
}

// Stops at a chunked message that is too large to join: its last chunk alone would be a wrong
// value, and skipping it a silent loss. The group waits there until its offset is reset.
static bool has_next_deliverable(const struct lease_compacted *self) {
    if (self->taken == self->waiting.count || next_offset(self) >= self->end) return false;
    if (!self->waiting.entries[self->taken].is_partial) return true;
    if (rt_log_allows(&self->reader.service->log_limit, "broker"))
        rt_log_warn("broker",
                    "a group has to be reset behind a chunked message that is above %d MiB "
                    "topic=%s offset=%lld",
                    CLIENT_BODY_MAX >> 20, self->intake->subscription->topic->full,
                    (long long)next_offset(self));
    return false;
}

bool lease_compacted_is_stopped(const struct lease_compacted *self) {
    return self && self->taken < self->waiting.count && next_offset(self) < self->end &&
           self->waiting.entries[self->taken].is_partial;
}

// Removes the finished entries from the front of the table. Returns the offset of the first entry
// with an unfinished message, or -1 if there is none.
static int64_t finished_entries_remove(struct lease_table *table) {
    rt_list_each_safe (node, &table->entries) {
        struct lease_entry *entry = rt_container_of(node, struct lease_entry, link);
        if (entry->counts[LEASE_FINISHED] < entry->count) return entry->offset;
        lease_table_remove(table, entry);
    }
    return -1;
}

bool lease_compacted_advance(struct lease_compacted *self, bool wants_more) {
    struct lease_intake *intake = self->intake;
    struct managed_cursor *cursor = intake->subscription->cursor;
    bool may_read = rt_loop_now(self->timer.loop) >= self->retry_ns &&
                    intake->subscription->topic->state == BROKER_TOPIC_READY;
    if (self->end < 0 && may_read && !self->is_asking) end_offset_find(self);
    if (self->end < 0) return true;
    (void)finished_entries_remove(intake->table);
    while (has_capacity(intake->table) && has_next_deliverable(self))
        lease_intake_add_compacted(intake, &self->waiting.entries[self->taken++]);
    int64_t first = finished_entries_remove(intake->table);
    bool is_read = next_offset(self) >= self->end, is_over = is_read && first < 0;
    if (first < 0) first = next_offset(self);
    if (first > intake->compacted_start) intake->compacted_start = first;
    managed_cursor_set_number(cursor, LEASE_COMPACTED_OFFSET,
                              is_over ? NULL : &intake->compacted_start);
    if (is_read) return !is_over;
    if (has_capacity(intake->table) && has_next_deliverable(self)) change_report(self);
    if (self->taken == self->waiting.count && wants_more && may_read) next_entries_read(self);
    return true;
}

// OPENING AND CLOSING

struct lease_compacted *lease_compacted_open(struct broker_service *service,
                                             struct lease_intake *intake,
                                             void (*wake)(struct lease_intake *intake)) {
    int64_t start = 0;
    if (!managed_cursor_number(intake->subscription->cursor, LEASE_COMPACTED_OFFSET, &start))
        return NULL;
    struct lease_compacted *self = RT_NEW(struct lease_compacted);
    self->intake = intake;
    self->wake = wake;
    self->end = -1;
    rt_buf_append(&self->full_name, rt_bytes_of(intake->subscription->topic->full));
    self->reader = (struct broker_offset_reader){.service = service,
                                                 .full_name = rt_buf_bytes(&self->full_name),
                                                 .chunked_bytes_max = CLIENT_BODY_MAX,
                                                 .base.changed = on_reader_changed};
    broker_offset_reader_init(&self->reader);
    intake->compacted_start = start > 0 ? start : 0;
    reader_restart(self, intake->compacted_start);
    rt_timer_init(&self->timer, service->loop, wake_or_free_fire, "service.leases_compacted");
    broker_service_ref(service);
    return self;
}

void lease_compacted_close(struct lease_compacted *self) {
    if (!self) return;
    self->intake = NULL;
    change_report(self);
}
