// A round reads the record, lists the ledgers, and fills the archived ledgers. Ledgers that fail
// are tried again after a pause. The round ends when none is left, or when this broker leads no
// more.
#include "broker/storage/backup/refill.h"

#include <inttypes.h>

#include "bookie/client/archive.h"
#include "broker/storage/backup/roster.h"
#include "broker/storage/backup/source.h"
#include "broker/storage/objects/control.h"
#include "runtime/backoff.h"
#include "runtime/log.h"

enum {
    FILLS = 8,
    PAGE = 1024,
    TICK_MS = 1000,
    LOG_MS = 10000,
    SPACE_LAG_MS = 30000,  // until the free space that a bookie tells shows a write
    HOLD_MS = 3600000
};

struct refill_slot {
    struct ledger_fill fill;
    struct backup_refill_state *state;
    bool is_busy;
};

struct backup_refill_state {
    struct backup_refill *refill;
    const struct managed_context *context;
    enum { READS, LISTS, FILLS_LEDGERS, ENDS } step;
    struct rt_timer tick;
    struct rt_arena arena;  // of the record
    struct backup_restored restored;
    struct meta_record_op record;
    struct ledger_store_op listing;
    int64_t page[PAGE];
    struct rt_buf left, failed;  // ids of ledgers; the next one is the last
    struct refill_slot slots[FILLS];
    uint64_t retry_ns, logged_ns, held_ns;
    unsigned retries;
    uint64_t due_ns;                // up to which the rate has been used
    uint64_t recent[2], recent_ns;  // bytes of fills that ended in this SPACE_LAG_MS and the last
    bool is_full;                   // no further fill begins before the next tick
    struct rt_why problem;
    bool is_at_record, is_listing, is_at_hold, has_news;

    struct rt_arena place_arena;
    struct backup_place place;
    const char *hold_key;
    struct backup_save hold;
    struct object_delete release;
    bool is_closing_store;
    struct rt_task store_closed, *closed;
};

static uint64_t now_ns(const struct backup_refill_state *self) {
    return rt_loop_now(self->context->loop);
}

// Returns whether the refill is closing. If so, frees it once its last operation has ended.
static bool close_continue(struct backup_refill_state *self) {
    if (!self->closed) return false;
    if (self->is_at_record || self->is_listing || self->is_closing_store) return true;
    rt_defer(self->context->loop, self->closed);
    rt_buf_fini(&self->left);
    rt_buf_fini(&self->failed);
    rt_arena_fini(&self->arena);
    rt_arena_fini(&self->place_arena);
    rt_free(self);
    return true;
}

// THE HOLD

static void store_close(struct backup_refill_state *self);

static void on_backup_hold_saved(struct backup_save *save, rt_err err) {
    struct backup_refill_state *self = rt_container_of(save, struct backup_refill_state, hold);
    self->is_at_hold = false;
    if (self->closed) return store_close(self);
    if (err)
        rt_log_warn("restore", "the backup may be pruned while it is needed why=\"%s\"",
                    save->why.text);
}

static void on_backup_hold_deleted(struct object_delete *release, rt_err err) {
    if (err && err != RT_ECANCELED)
        rt_log_warn("restore", "the hold on the backup stays until it lapses why=\"%s\"",
                    release->why.text);
}

// Opens the backup's store unless it is open. A failure is not logged here, since the backup source
// logs it.
static bool place_open(struct backup_refill_state *self) {
    if (self->place.store) return true;
    rt_arena_clear(&self->place_arena);
    if (backup_restored_place(&self->restored, self->refill->login, &self->place_arena,
                              &self->place, NULL))
        return false;
    struct rt_why why;
    self->hold_key = backup_hold_key(&self->place, &self->restored, &self->place_arena);
    return !object_store_open(self->context->loop, &self->place.settings, &self->place.store, &why);
}

static void backup_hold_renew(struct backup_refill_state *self) {
    bool is_fresh = self->held_ns && now_ns(self) - self->held_ns < HOLD_MS * RT_NS_PER_MS;
    if (is_fresh || self->is_at_hold || !place_open(self)) return;
    self->held_ns = now_ns(self);
    self->is_at_hold = true;
    self->hold = (struct backup_save){.key = self->hold_key, .done = on_backup_hold_saved};
    backup_save_with_roster(&self->place, &self->hold, BACKUP_HOLDS, self->restored.instance);
}

static void backup_hold_release(struct backup_refill_state *self) {
    if (!place_open(self)) return;
    self->release = (struct object_delete){
        .keys = &self->hold_key, .key_count = 1, .done = on_backup_hold_deleted};
    object_delete(self->place.store, &self->release);
}

// FILLING

static void fills_start(struct backup_refill_state *self);

static uint64_t reserved_bytes(struct ledger_fill *fill) {
    const struct backup_refill_state *self = rt_container_of(fill, struct refill_slot, fill)->state;
    uint64_t bytes = self->recent[0] + self->recent[1];
    for (const struct refill_slot *slot = self->slots; slot < self->slots + FILLS; slot++)
        bytes += slot->is_busy ? (uint64_t)slot->fill.length : 0;
    return bytes;
}

static void recent_bytes_rotate(struct backup_refill_state *self) {
    if (now_ns(self) - self->recent_ns < SPACE_LAG_MS * RT_NS_PER_MS) return;
    self->recent_ns = now_ns(self);
    self->recent[1] = self->recent[0];
    self->recent[0] = 0;
}

static uint64_t throttle_charge(struct ledger_fill *fill, size_t bytes) {
    struct backup_refill_state *self = rt_container_of(fill, struct refill_slot, fill)->state;
    if (!self->refill->bytes_per_s) return 0;
    if (self->due_ns < now_ns(self)) self->due_ns = now_ns(self);
    self->due_ns += bytes * RT_NS_PER_S / self->refill->bytes_per_s;
    return self->due_ns - now_ns(self);
}

static void on_ledger_filled(struct ledger_fill *fill, rt_err err) {
    struct refill_slot *slot = rt_container_of(fill, struct refill_slot, fill);
    struct backup_refill_state *self = slot->state;
    slot->is_busy = false;
    self->has_news = true;
    self->recent[0] += (uint64_t)fill->bytes;
    self->is_full |= err == RT_ENOSPACE;
    if (err) {
        self->problem = fill->why;
        if (err == RT_ENOSPACE)
            rt_why_write(&self->problem,
                         "%s; add disks or bookies, or raise geminga.restoreDiskUsagePercent",
                         fill->why.text);
        rt_why_prepend(&self->problem, err, "ledger %" PRId64, fill->ledger);
        if (fill->is_unread)
            rt_why_write(&self->problem, "%s", backup_source_problem(self->context->ledgers));
        rt_buf_append(&self->failed, RT_BYTES(&fill->ledger, sizeof(fill->ledger)));
    } else {
        self->restored.bytes_copied += (uint64_t)fill->bytes;
    }
    fills_start(self);
}

static void fills_start(struct backup_refill_state *self) {
    for (struct refill_slot *slot = self->slots; slot < self->slots + FILLS; slot++) {
        if (slot->is_busy || !self->left.size || self->is_full) continue;
        *slot = (struct refill_slot){.fill = {.disk_percent = self->refill->disk_percent,
                                              .booked = reserved_bytes,
                                              .pause_ns = throttle_charge,
                                              .shape = self->refill->shape,
                                              .preference = backup_note_preference,
                                              .done = on_ledger_filled},
                                     .state = self,
                                     .is_busy = true};
        self->left.size -= sizeof(int64_t);
        memcpy(&slot->fill.ledger, self->left.data + self->left.size, sizeof(int64_t));
        ledger_fill_start(self->context->ledgers, &slot->fill);
    }
}

static void round_abandon(struct backup_refill_state *self) {
    for (struct refill_slot *slot = self->slots; slot < self->slots + FILLS; slot++) {
        if (slot->is_busy) ledger_fill_abandon(&slot->fill);
        slot->is_busy = false;
    }
    rt_buf_fini(&self->left);
    rt_buf_fini(&self->failed);
    self->step = READS;
}

static void failed_ledgers_retry(struct backup_refill_state *self) {
    if (self->left.size || !self->failed.size || now_ns(self) < self->retry_ns) return;
    rt_buf_fini(&self->left);
    self->left = self->failed;
    self->failed = (struct rt_buf){0};

    self->retry_ns =
        now_ns(self) + rt_retry_ns(self->context->loop, RT_RETRY_NORMAL, ++self->retries);
}

// PROGRESS

static void on_progress_written(struct meta_record_op *op, rt_err err) {
    struct backup_refill_state *self = rt_container_of(op, struct backup_refill_state, record);
    self->is_at_record = false;
    if (close_continue(self)) return;
    if (err) return round_abandon(self);  // another broker has led meanwhile
    if (self->restored.ledgers_left) return;
    rt_log_info("restore", "all ledgers are on the bookies; the backup is not needed any more");
    self->step = ENDS;
    rt_timer_after(&self->tick, 0);
}

static void progress_write(struct backup_refill_state *self) {
    struct backup_restored *restored = &self->restored;
    struct rt_buf record = {0};
    restored->ledgers_left = (self->left.size + self->failed.size) / sizeof(int64_t);
    for (size_t i = 0; i < FILLS; i++) restored->ledgers_left += self->slots[i].is_busy;
    // `bytes_copied` misses deleted ledgers and those copied in a broker's last second before a
    // crash, so it is set to the total at the end.
    if (!restored->ledgers_left) restored->bytes_copied = restored->bytes;
    if (!restored->ledgers_left) self->problem.text[0] = '\0';
    restored->problem = self->problem.text;
    if (restored->ledgers_left && now_ns(self) - self->logged_ns >= LOG_MS * RT_NS_PER_MS) {
        self->logged_ns = now_ns(self);
        rt_log_info("restore",
                    "copying ledgers from the backup left=%" PRIu64 " copied_bytes=%" PRIu64
                    " bytes=%" PRIu64 " problem=\"%s\"",
                    restored->ledgers_left, restored->bytes_copied, restored->bytes,
                    restored->problem);
    }
    backup_restored_encode(restored, &record);
    self->has_news = false;
    self->is_at_record = true;
    meta_record_write(self->context->records, &self->record, RT_BYTES_LITERAL(BACKUP_RESTORED_PATH),
                      rt_buf_bytes(&record), self->record.version, on_progress_written);
    rt_buf_fini(&record);
}

// THE BEGINNING OF A ROUND

static void page_list(struct backup_refill_state *self, int64_t after);

static void on_ledgers_listed(struct ledger_store_op *op, rt_err err) {
    struct backup_refill_state *self = rt_container_of(op, struct backup_refill_state, listing);
    size_t count = 0;
    self->is_listing = false;
    if (close_continue(self)) return;
    if (err) return round_abandon(self);
    while (count < op->count && (uint64_t)self->page[count] < self->restored.ledgers_below) count++;
    rt_buf_append(&self->left, RT_BYTES(self->page, count * sizeof(int64_t)));
    if (count == PAGE) return page_list(self, self->page[PAGE - 1]);
    self->step = FILLS_LEDGERS;
    self->has_news = true;
    fills_start(self);
}

static void page_list(struct backup_refill_state *self, int64_t after) {
    self->step = LISTS;
    self->is_listing = true;
    ledger_store_list(self->context->store, &self->listing, after, self->page, PAGE,
                      on_ledgers_listed);
}

static void on_restore_record_read(struct meta_record_op *op, rt_err err) {
    struct backup_refill_state *self = rt_container_of(op, struct backup_refill_state, record);
    struct rt_why why;
    self->is_at_record = false;
    if (close_continue(self) || (err && err != RT_ENOTFOUND)) return;
    if (!err && (err = backup_restored_decode(op->data, &self->arena, &self->restored, &why)))
        rt_log_error("restore", "no ledger is copied from the backup why=\"%s\"", why.text);
    if (err || !self->restored.ledgers_left) return rt_timer_cancel(&self->tick);
    if (self->refill->leads(self->refill)) page_list(self, -1);
}

static void record_read(struct backup_refill_state *self) {
    self->is_at_record = true;
    rt_arena_clear(&self->arena);
    meta_record_read(self->context->records, &self->record, RT_BYTES_LITERAL(BACKUP_RESTORED_PATH),
                     &self->arena, NULL, on_restore_record_read);
}

static void on_tick(struct rt_timer *timer) {
    struct backup_refill_state *self = rt_container_of(timer, struct backup_refill_state, tick);
    if (self->step == ENDS && !self->is_at_hold) return backup_hold_release(self);
    rt_timer_after(timer, TICK_MS * RT_NS_PER_MS);
    if (self->is_at_record || self->is_listing || self->step == ENDS) return;
    if (self->step == READS) return record_read(self);
    if (!self->refill->leads(self->refill)) return round_abandon(self);
    backup_hold_renew(self);
    recent_bytes_rotate(self);
    failed_ledgers_retry(self);
    self->is_full = false;
    fills_start(self);
    if (self->has_news) progress_write(self);
}

// OPENING AND CLOSING

void backup_refill_open(struct backup_refill *refill) {
    struct backup_refill_state *self = refill->state = RT_NEW(struct backup_refill_state);
    self->refill = refill;
    self->context = refill->context;
    rt_timer_init(&self->tick, self->context->loop, on_tick, "backup.refill");
    on_tick(&self->tick);
}

static void on_store_closed(struct rt_task *task) {
    struct backup_refill_state *self =
        rt_container_of(task, struct backup_refill_state, store_closed);
    self->is_closing_store = false;
    close_continue(self);
}

static void store_close(struct backup_refill_state *self) {
    rt_task_init(&self->store_closed, on_store_closed, "backup.refill_closed");
    object_store_close(self->place.store, &self->store_closed);
}

void backup_refill_close(struct backup_refill *refill, struct rt_loop *loop,
                         struct rt_task *closed) {
    struct backup_refill_state *self = refill->state;
    if (!self) return rt_defer(loop, closed);
    refill->state = NULL;
    self->closed = closed;
    rt_timer_cancel(&self->tick);
    round_abandon(self);
    if (self->is_at_record) meta_record_cancel(&self->record);
    if (self->is_listing) ledger_store_cancel(&self->listing);
    self->is_closing_store = self->place.store != NULL;
    if (self->is_at_hold)
        object_store_cancel_all(self->place.store);
    else if (self->place.store)
        store_close(self);
    close_continue(self);
}
