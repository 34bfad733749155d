// Deletes the pages and tables that a topic's record has stopped naming, in the background.
//
// A record drops any number of pages in one write. Their ledgers are then deleted page by page.
// The page is their intent (intent.h): it goes last, and the collector of orphans finds it if
// the broker stops before, or if closing the topic has waited too long.
#include "broker/storage/log/pages/internal.h"

// A deletion that has begun outlives the topic, and keeps the topic's credentials. So as many
// deletions are begun at once as memory permits.
enum { BEGUN_MAX = 1 << 16, DRAIN_MAX_S = 5 };

static void on_page_record_deleted(struct meta_record_op *op, rt_err err) {
    (void)err;  // then the collector deletes it
    rt_free(op);
}

static void record_delete(const struct managed_ledger *ledger, enum broker_page_kind kind,
                          uint64_t id) {
    struct rt_buf path = {0};
    broker_page_path(rt_bytes_of(ledger->name), kind, id, &path);
    meta_record_delete(ledger->context->records, RT_NEW(struct meta_record_op), rt_buf_bytes(&path),
                       -1, on_page_record_deleted);
    rt_buf_fini(&path);
}

void managed_pages_dispose(struct managed_ledger *ledger, const struct broker_directory *former,
                           const struct broker_directory *next) {
    if (former->pages == next->pages && former->count == next->count) return;
    for (size_t i = 0; i < former->count; i++) {
        const struct broker_page *page = &former->pages[i];
        const struct broker_page *kept = broker_directory_find(next, page->last_ledger);
        struct broker_page dropped = *page;
        dropped.places = RT_BYTES(NULL, 0);
        if (!kept)
            rt_buf_append(&ledger->pages->dropped, RT_BYTES(&dropped, sizeof(dropped)));
        else if (kept->id != page->id)
            record_delete(ledger, BROKER_PAGE_ROWS, page->id);
        // The pages of a table are consecutive, so the table is deleted when its last page no
        // longer uses it.
        bool ends_table = i + 1 == former->count || page[1].table != page->table;
        if (ends_table && (!kept || kept->table != page->table))
            record_delete(ledger, BROKER_PAGE_TABLE, page->table);
    }
    managed_run_later(ledger);
}

// DROPPED PAGES

// Returns NULL if none is left.
static const struct broker_page *next_dropped_page(const struct managed_pages *self) {
    const struct broker_page *pages = (const void *)self->dropped.data;
    return self->disposed < self->dropped.size / sizeof(*pages) ? &pages[self->disposed] : NULL;
}

static void drain_end(struct managed_pages *self) {
    void (*drained)(struct managed_ledger *) = self->drained;
    if (!drained) return;
    self->drained = NULL;
    rt_timer_cancel(&self->timeout);
    drained(self->owner);
}

static void on_dropped_page_read(struct meta_record_op *op, rt_err err) {
    struct managed_pages *self = rt_container_of(op, struct managed_pages, read);
    struct managed_ledger *ledger = self->owner;
    const struct broker_page *page = next_dropped_page(self);
    struct proto_ml_info rows;
    if (!err && !broker_page_decode(op->data, page, &self->read_arena, &rows)) {
        struct rt_buf path = {0};
        broker_page_path(rt_bytes_of(ledger->name), BROKER_PAGE_ROWS, page->id, &path);
        struct managed_intent *intent = managed_intent_adopt(ledger, rt_buf_bytes(&path), &rows);
        for (size_t i = 0; i < rows.ledger_count; i++) {
            const struct managed_removal removal = {
                rows.ledgers[i], .spares_bookies = rows.ledgers[i].offload.bookkeeper_deleted};
            managed_delete_with_intent(ledger, &removal, intent);
        }
        self->begun += rows.ledger_count;
        managed_intent_drop(intent, false);
        rt_buf_fini(&path);
    }
    rt_arena_fini(&self->read_arena);
    self->is_reading = false;
    self->disposed++;
    managed_run_later(ledger);
}

void managed_disposal_advance(struct managed_ledger *ledger) {
    struct managed_pages *self = ledger->pages;
    if (!self || !self->dropped.size || self->is_reading) return;
    const struct broker_page *page = next_dropped_page(self);
    if (!page) {
        rt_buf_fini(&self->dropped);
        self->disposed = 0;
        return drain_end(self);
    }
    if (rt_list_is_empty(&ledger->deletions)) self->begun = 0;
    if ((self->is_ending && !self->drained) || self->begun >= BEGUN_MAX) return;
    struct rt_buf path = {0};
    broker_page_path(rt_bytes_of(ledger->name), BROKER_PAGE_ROWS, page->id, &path);
    self->is_reading = true;
    meta_record_read(ledger->context->records, &self->read, rt_buf_bytes(&path), &self->read_arena,
                     NULL, on_dropped_page_read);
    rt_buf_fini(&path);
}

static void timeout_fire(struct rt_timer *timer) {
    drain_end(rt_container_of(timer, struct managed_pages, timeout));
}

void managed_disposal_drain(struct managed_ledger *ledger,
                            void (*drained)(struct managed_ledger *ledger)) {
    struct managed_pages *self = ledger->pages;
    if (!self || !self->dropped.size) return drained(ledger);
    self->drained = drained;
    rt_timer_init(&self->timeout, ledger->context->loop, timeout_fire, "managed.disposal");
    rt_timer_after(&self->timeout, DRAIN_MAX_S * RT_NS_PER_S);
}

// Starts the remaining deletions before it ends, since the namespace may be deleted next, and with
// it the credentials that the collector would need.
bool managed_disposal_end(struct managed_ledger *ledger) {
    struct managed_pages *self = ledger->pages;
    if (!self) return true;
    if (!self->is_ending && next_dropped_page(self))
        managed_disposal_drain(ledger, managed_run_later);
    self->is_ending = true;
    if (self->drained) return false;
    if (!self->is_reading) return true;
    meta_record_cancel(&self->read);
    return false;
}
