#include "broker/service/backlogs/spill.h"

#include <assert.h>

#include "broker/names/tenant.h"
#include "broker/service/documents/folder.h"
#include "broker/storage/log/origin.h"
#include "broker/topic/topic.h"
#include "runtime/accounts/quota.h"
#include "runtime/exact_slab.h"

enum {
    ENTRY_BYTES = 256 << 10,
    ADDS_MAX = 4,  // under way
    LEDGER_BYTES = 64 << 20,
    LEDGERS_MIN = 4,  // at the limit of bytes, so that a part can be deleted
    READ_BYTES = 1 << 20,
    // Polled because other ledgers fill the bookies' queues, and the client does not announce room.
    ROOM_POLL_MS = 20,
    IDLE_MS = 1000  // The open ledger is kept so long after its last page, for the next one.
};

struct spill_ledger {
    struct rt_list link;
    struct broker_spill *spill;
    struct ledger *handle;
    struct ledger_op op;
    uint64_t bytes;
    size_t pages;
    bool is_busy;  // It is being closed or deleted.
};

struct spill_add {
    struct ledger_add add;
    struct broker_spill *spill;
};

struct broker_spill {
    struct broker_service *service;
    const struct broker_spill_events *events;
    void *context;
    struct rt_arena arena;
    struct broker_name name;     // has only the namespace
    struct rt_account *account;  // its tenant's, whose quota holds `bytes`
    const char *record_path;
    uint64_t bytes, bytes_max;
    uint64_t limit_bytes;  // `bytes_max` or the quota
    struct rt_list ledgers;
    struct spill_ledger *current;  // takes the next page; NULL: that gets a new ledger
    struct rt_timer idle;
    struct rt_flush tidy;
    bool is_writing, is_reading, is_closed;

    struct {
        struct rt_slice parts[2];  // what is not sent yet
        struct broker_spill_page page;
        struct broker_namespace_wait policies;
        struct ledger_open open;
        struct rt_timer pause;
        unsigned adds;
        rt_err err;
    } write;

    struct {
        struct broker_spill_page page;  // the entries that are not read yet
        struct ledger_read range;
        struct rt_slab *slab;
        size_t filled;
    } read;
};

static struct ledger_client *client_of(const struct broker_spill *self) {
    return self->service->topics->storage->context.ledgers;
}

static void cleanup_schedule(struct broker_spill *self) {
    rt_flush_later(self->service->loop, &self->tidy);
}

// THE END OF LEDGERS

// A ledger that stays open is still readable, and auto-recovery closes it if it has to.
static void on_ledger_closed(struct ledger_op *op, rt_err err) {
    struct spill_ledger *ledger = rt_container_of(op, struct spill_ledger, op);
    (void)err;
    ledger->is_busy = false;
    cleanup_schedule(ledger->spill);
}

static void current_ledger_retire(struct broker_spill *self) {
    struct spill_ledger *ledger = self->current;
    self->current = NULL;
    cleanup_schedule(self);
    if (!ledger->pages) return;
    ledger->is_busy = true;
    ledger_close(ledger->handle, &ledger->op, on_ledger_closed);
}

static void on_ledger_deleted(struct ledger_op *op, rt_err err) {
    struct spill_ledger *ledger = rt_container_of(op, struct spill_ledger, op);
    struct broker_spill *self = ledger->spill;
    if (err && err != RT_ENOTFOUND && rt_log_allows(&self->service->log_limit, "broker"))
        rt_log_warn("broker", "a ledger of a queue in memory stays behind for now record=%s err=%s",
                    self->record_path, rt_err_name(err));
    rt_list_remove(&ledger->link);
    rt_free(ledger);
    cleanup_schedule(self);
}

static void ledger_discard(struct broker_spill *self, struct spill_ledger *ledger) {
    const int64_t id = ledger_id(ledger->handle);
    self->bytes -= ledger->bytes;
    rt_quota_hold(self->account, RT_QUOTA_STORED_BYTES, -(int64_t)ledger->bytes);
    ledger->is_busy = true;
    ledger_free(ledger->handle);
    ledger_delete(client_of(self), &ledger->op, id, on_ledger_deleted);
}

static void unused_ledgers_discard(struct rt_flush *flush) {
    struct broker_spill *self = rt_container_of(flush, struct broker_spill, tidy);
    struct broker_service *service = self->service;
    if (self->is_closed && (self->is_writing || self->is_reading)) return;
    rt_list_each (node, &self->ledgers) {
        struct spill_ledger *ledger = rt_container_of(node, struct spill_ledger, link);
        bool is_needed = !self->is_closed && (ledger->pages || ledger == self->current);
        if (!is_needed && !ledger->is_busy) ledger_discard(self, ledger);
    }
    if (!self->is_closed || !rt_list_is_empty(&self->ledgers)) return;
    rt_account_drop(self->account);
    rt_arena_fini(&self->arena);
    rt_free(self);
    broker_service_unref(service);
}

static void on_idle(struct rt_timer *timer) {
    struct broker_spill *self = rt_container_of(timer, struct broker_spill, idle);
    if (self->current && !self->current->pages && !self->is_writing) current_ledger_retire(self);
}

void broker_spill_free_page(struct broker_spill *spill, const struct broker_spill_page *page) {
    assert(page->ledger->pages);
    if (--page->ledger->pages) return;
    if (page->ledger != spill->current) return cleanup_schedule(spill);
    rt_timer_after(&spill->idle, IDLE_MS * RT_NS_PER_MS);
}

// WRITING

// A ledger whose add has failed takes no more entries.
static void write_end(struct broker_spill *self, rt_err err) {
    struct spill_ledger *ledger = self->write.page.ledger;
    rt_slice_drop(&self->write.parts[0]);
    rt_slice_drop(&self->write.parts[1]);
    rt_timer_cancel(&self->write.pause);
    self->is_writing = false;
    if (self->is_closed) return cleanup_schedule(self);
    if (!err) ledger->pages++;
    bool is_spent = ledger && (err || ledger->bytes >= LEDGER_BYTES ||
                               ledger->bytes >= self->limit_bytes / LEDGERS_MIN);
    if (is_spent || (self->current && !self->current->pages)) current_ledger_retire(self);
    self->events->written(self->context, self->write.page, err);
}

static void on_entry_added(struct ledger_add *op, rt_err err);

static rt_err entry_add(struct broker_spill *self, struct rt_slice *part) {
    struct broker_spill_page *page = &self->write.page;
    const size_t size = part->size < ENTRY_BYTES ? part->size : ENTRY_BYTES;
    struct spill_add *add = RT_NEW(struct spill_add);
    add->spill = self;
    rt_err err = ledger_append(page->ledger->handle, &add->add,
                               (struct rt_slice){part->slab, part->data, size}, on_entry_added);
    if (err) {
        rt_free(add);
        return err;
    }
    if (!page->entry_count++) page->first_entry = add->add.entry;
    page->ledger->bytes += size;
    self->bytes += size;
    rt_quota_hold(self->account, RT_QUOTA_STORED_BYTES, (int64_t)size);
    self->write.adds++;
    part->data += size;
    part->size -= size;
    return RT_OK;
}

static void entries_add(struct broker_spill *self) {
    struct rt_slice *parts = self->write.parts;
    if (self->is_closed) self->write.err = RT_ECANCELED;
    while (!self->write.err && self->write.adds < ADDS_MAX && (parts[0].size || parts[1].size)) {
        rt_err err = entry_add(self, &parts[!parts[0].size]);
        if (err == RT_EBUSY) return rt_timer_after(&self->write.pause, ROOM_POLL_MS * RT_NS_PER_MS);
        self->write.err = err;
    }
    if (!self->write.adds) write_end(self, self->write.err);
}

static void on_entry_added(struct ledger_add *op, rt_err err) {
    struct spill_add *add = rt_container_of(op, struct spill_add, add);
    struct broker_spill *self = add->spill;
    rt_free(add);
    self->write.adds--;
    if (err) self->write.err = err;
    entries_add(self);
}

static void on_pause_over(struct rt_timer *timer) {
    entries_add(rt_container_of(timer, struct broker_spill, write.pause));
}

static void on_ledger_created(struct ledger_open *open, rt_err err) {
    struct broker_spill *self = rt_container_of(open, struct broker_spill, write.open);
    if (err) return write_end(self, err);
    struct spill_ledger *ledger = RT_NEW(struct spill_ledger);
    ledger->spill = self;
    ledger->handle = open->ledger;
    rt_list_push_back(&self->ledgers, &ledger->link);
    self->write.page.ledger = self->current = ledger;
    entries_add(self);
}

static void spill_ledger_create(struct broker_spill *self, const struct broker_settings *settings) {
    const struct proto_ledger_custom custom[] = {
        {RT_BYTES_LITERAL("application"), RT_BYTES_LITERAL("geminga")},
        {RT_BYTES_LITERAL("component"), RT_BYTES_LITERAL("spilled-queue")}};
    const struct broker_topics *topics = self->service->topics;
    struct ledger_recipe recipe = topics->options.recipe;
    if (settings->ensemble)
        recipe.shape =
            (struct ledger_shape){settings->ensemble, settings->write_quorum, settings->ack_quorum};
    recipe.isolation = broker_namespace_isolation(&topics->spaces, &self->name);
    managed_origin_create(
        client_of(self), &self->write.open, recipe, custom, sizeof(custom) / sizeof(custom[0]),
        (struct managed_origin){self->record_path, MANAGED_ORIGIN_ANY_VERSION}, on_ledger_created);
}

// As for a stored queue, a quota that evicts has no effect.
static uint64_t spill_bytes_limit(const struct broker_spill *self,
                                  const struct broker_settings *settings) {
    bool has_quota = !settings->ignores_quotas && settings->quota_bytes >= 0 &&
                     settings->quota_bytes_policy != BROKER_QUOTA_EVICT;
    const uint64_t quota = has_quota ? (uint64_t)settings->quota_bytes : UINT64_MAX;
    return quota < self->bytes_max ? quota : self->bytes_max;
}

static void on_policies_read(struct broker_namespace_wait *wait,
                             const struct broker_namespace *space, rt_err err) {
    struct broker_spill *self = rt_container_of(wait, struct broker_spill, write.policies);
    if (err || self->is_closed) return write_end(self, err);
    self->limit_bytes = spill_bytes_limit(self, &space->settings);
    if (self->bytes >= self->limit_bytes ||
        rt_quota_is_reached(self->account, RT_QUOTA_STORED_BYTES))
        return write_end(self, RT_EREFUSED);
    if (!self->current) return spill_ledger_create(self, &space->settings);
    self->write.page.ledger = self->current;
    entries_add(self);
}

void broker_spill_write(struct broker_spill *spill, struct rt_slice head, struct rt_slice tail) {
    assert(!spill->is_writing && head.size);
    spill->is_writing = true;
    spill->write.parts[0] = rt_slice_hold(head);
    spill->write.parts[1] = rt_slice_hold(tail);
    spill->write.page = (struct broker_spill_page){.size = head.size + tail.size};
    spill->write.err = RT_OK;
    spill->write.policies = (struct broker_namespace_wait){.done = on_policies_read};
    broker_namespace_get(&spill->service->topics->spaces, spill->name.tenant, spill->name.space,
                         &spill->write.policies);
}

// READING

static void on_ledger_range_read(struct ledger_read *range, rt_err err);

static void range_read(struct broker_spill *self) {
    const struct broker_spill_page *page = &self->read.page;
    self->read.range = (struct ledger_read){
        .first = page->first_entry, .count_max = page->entry_count, .size_max = READ_BYTES};
    ledger_read(page->ledger->handle, &self->read.range, on_ledger_range_read);
}

static rt_err entries_copy(struct broker_spill *self, const struct ledger_read *range) {
    struct broker_spill_page *page = &self->read.page;
    for (unsigned i = 0; i < range->count; i++) {
        const struct rt_slice payload = range->entries[i].payload;
        if (payload.size > page->size - self->read.filled) return RT_ECORRUPT;
        memcpy(self->read.slab->data + self->read.filled, payload.data, payload.size);
        self->read.filled += payload.size;
    }
    page->first_entry += range->count;
    page->entry_count -= range->count;
    return page->entry_count || self->read.filled == page->size ? RT_OK : RT_ECORRUPT;
}

static void on_ledger_range_read(struct ledger_read *range, rt_err err) {
    struct broker_spill *self = rt_container_of(range, struct broker_spill, read.range);
    if (!err) err = entries_copy(self, range);
    ledger_read_fini(range);
    if (!err && self->read.page.entry_count && !self->is_closed) return range_read(self);
    struct rt_slice bytes = {self->read.slab, self->read.slab->data, self->read.filled};
    self->is_reading = false;
    if (self->is_closed)
        cleanup_schedule(self);
    else
        self->events->read(self->context, bytes, err);
    rt_slice_drop(&bytes);
}

void broker_spill_read(struct broker_spill *spill, const struct broker_spill_page *page) {
    assert(!spill->is_reading && page->ledger->pages);
    spill->is_reading = true;
    spill->read.page = *page;
    spill->read.slab = rt_slab_get_exact(rt_loop_slabs(spill->service->loop), page->size);
    spill->read.filled = 0;
    range_read(spill);
}

// OPENING AND CLOSING

struct broker_spill *broker_spill_open(struct broker_service *service,
                                       const struct broker_spill_options *options) {
    struct broker_spill *self = RT_NEW(struct broker_spill);
    const char *space = rt_arena_text(&self->arena, options->space);
    self->name.tenant = broker_tenant_of(rt_bytes_of(space));
    self->name.space = rt_bytes_skip(rt_bytes_of(space), self->name.tenant.size + 1);
    self->service = service;
    self->account = rt_account_get(rt_loop_machine(service->loop), self->name.tenant);
    self->events = options->events;
    self->context = options->context;
    self->bytes_max = options->bytes_max;
    self->record_path = rt_arena_print(&self->arena, BROKER_FOLDERS_PATH "/%s/%s", space,
                                       rt_arena_text(&self->arena, options->record_key));
    rt_list_init(&self->ledgers);
    rt_timer_init(&self->idle, service->loop, on_idle, "spill.idle");
    rt_timer_init(&self->write.pause, service->loop, on_pause_over, "spill.busy");
    rt_flush_init(&self->tidy, unused_ledgers_discard, "spill.tidy");
    broker_service_ref(service);
    return self;
}

void broker_spill_close(struct broker_spill *spill) {
    spill->is_closed = true;
    rt_timer_cancel(&spill->idle);
    cleanup_schedule(spill);
}
