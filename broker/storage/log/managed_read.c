#include <string.h>

#include "broker/storage/log/ledger_dates.h"
#include "broker/storage/log/pages/internal.h"
#include "broker/storage/log/thinning.h"

// A shared read fetches at least SHARED_COUNT entries or SHARED_BYTES. Reads shrink as the tenant's
// memory budget fills, down to SMALL_BYTES.
enum { SHARED_COUNT = 100, SHARED_BYTES = 1 << 20, SMALL_BYTES = 64 << 10 };
// The ledger client may request this many entries at once, before it knows their size.
enum { BLIND_COUNT = 16 };

// A read waits for seconds before it gives up on tiered storage and tries the bookies. So for this
// long afterwards, reads try the bookies first.
enum { TIERED_DOWN_TTL_MS = 30000 };

static struct managed_read *read_of(struct rt_list *node) {
    return rt_container_of(node, struct managed_read, link);
}

// Whether the read fetches more than it needs. Shared reads do, except a search for a single entry.
static bool reads_ahead(const struct managed_read *read) {
    return read->is_shared && (!read->suffices || read->count_max > 1);
}

static void read_finish(struct rt_task *task) {
    struct managed_read *read = rt_container_of(task, struct managed_read, finish);
    read->done(read, managed_absence_judge(read, read->err));
}

static void read_begin(struct managed_read *read);
static void read_end_later(struct managed_read *read, rt_err err);
static void next_read_ahead(struct managed_handle *handle);

static void read_restart(struct managed_read *read) {
    rt_charge_end(&read->charge);
    rt_list_remove(&read->fetch);
    read_begin(read);
}

// Restarts the reads that waited for this one, since their entries may be cached now. They share
// its error, unless it is one that permits skipping: they may want other entries.
static void waiting_reads_resume(struct managed_read *read, rt_err err) {
    rt_list_remove(&read->fetch);
    while (!rt_list_is_empty(&read->followers)) {
        struct managed_read *follower = read_of(rt_list_pop_front(&read->followers));
        if (err && err != RT_ENOTFOUND && err != RT_ECORRUPT && err != RT_EUNSUPPORTED)
            read_end_later(follower, err);
        else
            read_begin(follower);
    }
}

// Ends a read whose entries up to the ordinal `gone` are lost for good.
static void read_end_as_entries_gone(struct managed_read *read, uint64_t gone) {
    read->gone = gone;
    read_end_later(read, RT_ENOTFOUND);
}

static void read_end_later(struct managed_read *read, rt_err err) {
    rt_charge_end(&read->charge);
    waiting_reads_resume(read, err);
    read->err = err;
    rt_task_init(&read->finish, read_finish, "managed.read");
    rt_defer(read->ledger->context->loop, &read->finish);
}

void managed_read_fini(struct managed_read *read) {
    for (unsigned i = 0; i < read->count; i++) rt_slice_drop(&read->entries[i].payload);
    rt_free(read->entries);
    read->entries = NULL;
    read->count = 0;
}

// FROM LEDGERS

static struct rt_budget *budget_of(const struct managed_ledger *ledger) {
    return rt_flight_budget(ledger->context->loop, ledger->options.account);
}

// Charges the entries to the tenant. They lie in the receive buffers of a connection that all
// tenants share. A buffer is charged if the tenant's entries fill half of it, or if memory is
// scarce, when buffers are small.
static void entries_charge(const struct managed_ledger *ledger, const struct ledger_read *read) {
    struct rt_budget *process = rt_flight_budget(ledger->context->loop, NULL);
    size_t bytes = 0;
    for (unsigned i = 0; ledger->options.account && i < read->count; i++) {
        struct rt_slab *slab = read->entries[i].payload.slab;
        bytes += read->entries[i].payload.size;
        if (i + 1 < read->count && read->entries[i + 1].payload.slab == slab) continue;
        if (slab && (bytes >= slab->capacity / 2 || rt_budget_is_scarce(process)))
            rt_slab_recharge(slab, process, budget_of(ledger));
        bytes = 0;
    }
}

static void entries_take_from_ledger_read(struct managed_read *read) {
    struct ledger_read *from = &read->read;
    entries_charge(read->ledger, from);
    read->entries = rt_alloc(from->count * sizeof(*read->entries));
    read->count = from->count;
    size_t largest = 0;
    for (unsigned i = 0; i < from->count; i++) {
        if (from->entries[i].payload.size > largest) largest = from->entries[i].payload.size;
        struct proto_ml_position position = {read->handle->id, from->entries[i].entry};
        read->entries[i] =
            (struct managed_entry){read->first + i, position, from->entries[i].payload};
        from->entries[i].payload = (struct rt_slice){0};
    }
    read->ledger->largest_read_bytes = largest;
}

static struct proto_ml_ledger ledger_at(const struct managed_ledger *ledger, uint64_t ordinal) {
    int64_t id = broker_position_of(&ledger->ledger_list, ordinal).ledger;
    const struct proto_ml_ledger *row = managed_ledger_row(ledger, id);
    return row ? *row : (struct proto_ml_ledger){.ledger = id};
}

// Returns the page that has the ledger's row if that page is not in memory, otherwise NULL.
static const struct broker_page *unloaded_page_of(const struct managed_ledger *ledger, int64_t id) {
    const struct broker_page *page = managed_ledger_page(ledger, id);
    return page && !managed_page_rows(ledger, page) ? page : NULL;
}

static struct proto_ml_ledger ledger_of(const struct managed_read *read) {
    return ledger_at(read->ledger, read->first);
}

// Chooses the next source after one has failed. Returns false if there is none. is_lost: the source
// knows that it does not have the entry; otherwise the entry may still exist there.
static bool source_fail_over(struct managed_read *read, rt_err err, bool is_lost) {
    const struct managed_context *context = read->ledger->context;
    struct proto_ml_ledger ledger = ledger_of(read);
    const struct managed_source_kind *next =
        read->is_second ? NULL : managed_source_next(context, &ledger, read->source, false);
    if (!is_lost && !read->doubt) read->doubt = err;
    if (err == RT_EUNREACHABLE && read->source != &managed_bookies)
        read->ledger->tiered_down_ms = managed_now_ms(read->ledger);
    // The ledger's row was evicted during the read. Without the row, no source can prove that the
    // entry is lost.
    if (unloaded_page_of(read->ledger, ledger.ledger)) {
        if (!read->doubt) read->doubt = RT_EUNREACHABLE;
        if (read->is_second) return false;
        read->source = NULL;
        return read->is_second = true;
    }
    // This broker cannot read the copy in tiered storage.
    if (!next && !read->doubt && ledger.offload.complete &&
        !managed_source_tiered(context, &ledger))
        read->doubt = RT_EUNSUPPORTED;
    if (!next) return false;
    read->source = next;
    read->is_second = true;
    read->is_repeated = false;
    return true;
}

// Whether to repeat a read with a new handle. A handle knows the ledger's bookies as of its
// opening, and auto-recovery may have moved the ledger since. So a handle is dropped after a failed
// read. The read is repeated once if the handle had served earlier reads.
static bool same_source_retry(struct managed_read *read) {
    struct managed_handle *handle = read->handle;
    handle->is_gone = true;
    if (!handle->has_served || read->is_repeated) return false;
    return read->is_repeated = true;
}

// Restarts the read at the bookies if they are back. Returns whether it has.
static bool read_try_switch_to_bookies(struct managed_read *read,
                                       const struct managed_handle *handle) {
    if (!handle->are_bookies_back) return false;
    read->source = &managed_bookies;
    read->is_second = read->is_repeated = false;
    read->doubt = RT_OK;
    return true;
}

// Whether to read again after a failure, from the same source or from another one.
static bool read_retry_prepare(struct managed_read *read, rt_err err) {
    const struct managed_source *source = read->handle->source;
    bool is_closed = !source->kind->is_closed || source->kind->is_closed(source);
    bool is_lost = err == RT_ENOTFOUND && is_closed && !managed_shadow_is_behind(read->ledger);
    if (read->handle == read->ledger->current) return false;
    if (read_try_switch_to_bookies(read, read->handle)) return true;
    if (same_source_retry(read) || source_fail_over(read, err, is_lost)) return true;
    if (!read->doubt) read->gone = read->first;
    return false;
}

// Only reads from bookies use the window. Tiered storage has limits of its own, and publishes do
// not queue behind its reads.
static bool uses_window(const struct managed_read *read) {
    return read->handle->kind == &managed_bookies;
}

static size_t window_bytes(const struct managed_read *read) {
    size_t size = read->read.size_max;
    return size && size < SHARED_BYTES ? size : SHARED_BYTES;
}

static void on_ledger_read_done(struct ledger_read *ledger_read, rt_err err) {
    struct managed_read *read = rt_container_of(ledger_read, struct managed_read, read);
    struct managed_handle *handle = read->handle;
    if (uses_window(read)) managed_window_leave(&read->ledger->reading, window_bytes(read));
    managed_probe_on_answer(handle);
    if (!err) entries_take_from_ledger_read(read);
    rt_charge_end(&read->charge);
    ledger_read_fini(ledger_read);
    if (err && read_retry_prepare(read, err)) {
        managed_handle_release(handle);
        return read_restart(read);
    }
    if (err && read->doubt) err = read->doubt;
    handle->has_served |= !err;
    next_read_ahead(handle);
    if (!err && read->is_shared) managed_read_cache_put(read);
    waiting_reads_resume(read, err);
    // Shrinks the cache only now, after the waiting reads have taken their entries from it.
    managed_read_cache_limit(read->ledger);
    if (read->ledger->read_cache_bytes) managed_tenant_on_cached(read->ledger);
    managed_handle_release(handle);
    read->done(read, managed_absence_judge(read, err));
}

// Returns how many bytes the read may fetch within the tenant's budget, or 0 if the read has no
// limit.
static size_t size_allowed(const struct managed_read *read) {
    const struct rt_budget *budget = budget_of(read->ledger);
    size_t size = read->size_max, room = rt_budget_room(budget), used = rt_budget_used(budget);
    size_t ahead_max = room - room / 4,
           own = used > read->charge.bytes ? used - read->charge.bytes : 0;
    size_t allowed = ahead_max > own ? (ahead_max - own) / 4 : 0;
    if (allowed < SMALL_BYTES) allowed = SMALL_BYTES;
    if (read->is_shared && size && size < SHARED_BYTES) size = SHARED_BYTES;
    return size < allowed ? size : allowed;
}

// Estimates the size of an entry before it is read: the mean of its ledger, or the largest entry of
// the latest read.
static size_t entry_bytes_guess(const struct managed_read *read,
                                const struct proto_ml_ledger *item) {
    const struct managed_ledger *ledger = read->ledger;
    const struct broker_ledger_span *span =
        broker_ledger_list_find(&ledger->ledger_list, item->ledger);
    bool is_current = ledger->current && ledger->current->id == item->ledger;
    int64_t bytes = is_current ? ledger_length(ledger->current->writer) : item->size;
    size_t mean = span && span->entries && bytes > 0 ? (uint64_t)bytes / span->entries : 0;
    return mean > ledger->largest_read_bytes ? mean : ledger->largest_read_bytes;
}

// Charges the entries before they are requested, so that concurrent readers see each other's usage.
// Reads from tiered storage are not charged: it has its own limits, and its outage must not stop
// reads from the bookies. Searches do not wait for memory and keep no entries. They are not charged
// beyond the tenant's budget, since that would only take memory from other tenants.
static void expected_bytes_charge(struct managed_read *read, const struct proto_ml_ledger *item) {
    if (!read->charge.bytes && !rt_budget_admits(budget_of(read->ledger), 0)) return;
    size_t entry = entry_bytes_guess(read, item), size = size_allowed(read);
    uint64_t count = broker_ledger_list_last(&read->ledger->ledger_list) - read->first + 1;
    if (!reads_ahead(read) && count > read->count_max) count = read->count_max;
    if (!size || (entry && count < size / entry)) size = count * entry;
    if (size < entry) size = entry;
    rt_charge_set(&read->charge, budget_of(read->ledger),
                  read->source == &managed_bookies ? size : 0);
}

static void read_send(struct managed_read *read) {
    const struct broker_ledger_span *span =
        broker_ledger_list_find(&read->ledger->ledger_list, read->handle->id);
    if (!span) {  // trimmed while the ledger was being opened
        managed_handle_release(read->handle);
        return read_end_as_entries_gone(read, broker_ledger_list_first(&read->ledger->ledger_list));
    }
    uint64_t skipped = read->first - span->before - 1, left = span->entries - skipped;
    struct managed_source *source = read->handle->source;
    struct managed_outline outline;
    bool is_outlined = read->suffices && source->kind->outline &&
                       source->kind->outline(source, (int64_t)skipped, &outline);
    if (is_outlined && outline.behind < left && read->suffices(read, &outline)) {
        managed_probe_on_answer(read->handle);
        managed_handle_release(read->handle);
        return read_end_later(read, RT_OK);
    }
    unsigned count = read->count_max;
    const struct proto_ml_ledger item = ledger_of(read);
    size_t size = size_allowed(read), entry = entry_bytes_guess(read, &item);
    expected_bytes_charge(read, &item);
    if (reads_ahead(read) && count < SHARED_COUNT) count = SHARED_COUNT;
    if (reads_ahead(read)) count = managed_read_cache_plan(read->ledger, read->first, count);
    if (size && entry > size / BLIND_COUNT && count > size / entry)
        count = size > entry ? (unsigned)(size / entry) : 1;
    read->read = (struct ledger_read){.first = (int64_t)skipped,
                                      .count_max = left < count ? (unsigned)left : count,
                                      .size_max = size,
                                      .takes_unconfirmed = read->ledger->shadow != NULL};
    if (uses_window(read)) managed_window_enter(&read->ledger->reading, window_bytes(read));
    (is_outlined ? source->kind->search : source->kind->read)(source, &read->read,
                                                              on_ledger_read_done);
}

static void queued_reads_send(struct managed_window_user *user) {
    struct managed_ledger *ledger = rt_container_of(user, struct managed_ledger, reading);
    while (!rt_list_is_empty(&ledger->queued_reads) && managed_window_admits(user, 0))
        read_send(read_of(rt_list_pop_front(&ledger->queued_reads)));
}

static void read_start(struct managed_read *read) {
    if (!uses_window(read)) return read_send(read);
    rt_list_push_back(&read->ledger->queued_reads, &read->link);
    queued_reads_send(&read->ledger->reading);
}

void managed_reads_init(struct managed_ledger *ledger) {
    rt_list_init(&ledger->queued_reads);
    ledger->reading.resume = queued_reads_send;
}

// Continues a read whose ledger could not be opened. RT_ENOTFOUND: the ledger was deleted.
static void source_open_failed(struct managed_read *read, int64_t id, rt_err err) {
    bool is_lost = err == RT_ENOTFOUND && !managed_shadow_is_behind(read->ledger);
    if (source_fail_over(read, err, is_lost)) return read_restart(read);
    if (read->doubt) return read_end_later(read, read->doubt);
    const struct broker_ledger_span *span = broker_ledger_list_find(&read->ledger->ledger_list, id);
    read_end_as_entries_gone(read, span ? span->before + span->entries
                                        : broker_ledger_list_first(&read->ledger->ledger_list));
}

static void read_ahead(struct managed_handle *handle, size_t bytes) {
    handle->used_ms = managed_now_ms(handle->owner);
    handle->kind->read_ahead(handle->source, bytes);
    next_read_ahead(handle);
}

static void on_source_opened(struct managed_source_open *open, rt_err err) {
    struct managed_handle *handle = rt_container_of(open, struct managed_handle, open);
    struct managed_ledger *ledger = handle->owner;
    size_t ahead_bytes = handle->ahead_bytes, expected_bytes = handle->expected_bytes;
    struct rt_list waiting;
    rt_list_init(&waiting);
    handle->ahead_bytes = handle->expected_bytes = 0;
    rt_list_splice(&waiting, &handle->waiting);
    handle->source = open->source;
    handle->is_gone |= err != RT_OK;
    if (ledger->has_left_tiered || handle->are_bookies_back) managed_handle_cancel(handle);
    if (ahead_bytes && !handle->is_gone) read_ahead(handle, ahead_bytes);
    if (expected_bytes && !handle->is_gone)
        handle->kind->expect(handle->source, handle->expected_entry, expected_bytes);
    while (!rt_list_is_empty(&waiting)) {
        struct managed_read *read = read_of(rt_list_pop_front(&waiting));
        if (!err)
            read_start(read);
        else if (read_try_switch_to_bookies(read, handle))
            read_restart(read);
        else
            source_open_failed(read, handle->id, err);
        if (err) handle->users--;
    }
    managed_probe_on_answer(handle);
    managed_handle_release(handle);  // the user that counted while it was opened
    managed_run_later(ledger);       // closing waits for handles that are being opened
}

static bool prefers_bookies(const struct managed_ledger *ledger) {
    return ledger->options.prefers_bookies ||
           managed_now_ms(ledger) - ledger->tiered_down_ms < TIERED_DOWN_TTL_MS;
}

static void handle_open(struct managed_handle *handle, const struct proto_ml_ledger *item) {
    const struct managed_ledger *ledger = handle->owner;
    handle->open = (struct managed_source_open){.context = ledger->context,
                                                .ledger = item,
                                                .name = managed_ledger_stored_name(ledger),
                                                .password = ledger->options.recipe.password,
                                                .offload = ledger->options.offload,
                                                .follows = ledger->shadow != NULL,
                                                .done = on_source_opened};
    handle->kind->open(&handle->open);
}

// Lets the read-ahead of a reader go on in the next ledger, so that it does not wait there.
static void next_read_ahead(struct managed_handle *handle) {
    struct managed_ledger *ledger = handle->owner;
    size_t bytes = handle->source->next_bytes;
    handle->source->next_bytes = 0;
    if (!bytes || ledger->has_left_tiered || ledger->pauses_tiered) return;
    const struct broker_ledger_span *span =
        broker_ledger_list_find(&ledger->ledger_list, handle->id);
    if (!span || span->before + span->entries >= broker_ledger_list_last(&ledger->ledger_list))
        return;
    const struct proto_ml_ledger item = ledger_at(ledger, span->before + span->entries + 1);
    const struct managed_source_kind *kind =
        managed_source_next(ledger->context, &item, NULL, prefers_bookies(ledger));
    if (!kind->read_ahead) return;
    struct managed_handle *next = managed_handle_find(ledger, item.ledger, kind);
    if (next && next->source) return read_ahead(next, bytes);
    bool is_new = !next;
    if (is_new) next = managed_handle_add(ledger, item.ledger, kind);
    next->ahead_bytes = bytes;
    if (is_new) handle_open(next, &item);
}

bool managed_ledger_expect(struct managed_ledger *ledger, uint64_t first, size_t bytes) {
    const struct broker_ledger_list *list = &ledger->ledger_list;
    assert(bytes && !ledger->closed);
    if (ledger->has_left_tiered || ledger->pauses_tiered ||
        first <= broker_ledger_list_first(list) || first > broker_ledger_list_last(list))
        return false;
    const struct proto_ml_ledger item = ledger_at(ledger, first);
    const struct managed_source_kind *kind =
        managed_source_next(ledger->context, &item, NULL, prefers_bookies(ledger));
    if (!kind->expect) return false;
    int64_t entry = broker_position_of(list, first).entry;
    struct managed_handle *handle = managed_handle_find(ledger, item.ledger, kind);
    bool is_new = !handle;
    if (is_new) handle = managed_handle_add(ledger, item.ledger, kind);
    if (handle->source) {
        handle->used_ms = managed_now_ms(ledger);
        kind->expect(handle->source, entry, bytes);
        return true;
    }
    handle->expected_entry = entry;
    handle->expected_bytes = bytes;
    if (is_new) handle_open(handle, &item);
    return true;
}

static bool is_answered_by_ledger_row(struct managed_read *read,
                                      const struct proto_ml_ledger *item) {
    struct managed_outline outline = {.offsets = -1, .offset = -1};
    if (!read->suffices || !managed_ledger_times(item, &outline.earliest_ms, &outline.latest_ms))
        return false;
    const struct broker_ledger_span *span =
        broker_ledger_list_find(&read->ledger->ledger_list, item->ledger);
    outline.before = read->first - span->before - 1;
    outline.behind = span->entries - outline.before - 1;
    return read->suffices(read, &outline);
}

struct page_wait {
    struct managed_page_fetch fetch;
    struct managed_read *read;
};

static void on_page_fetched(struct managed_page_fetch *fetch, rt_err err) {
    struct page_wait *wait = rt_container_of(fetch, struct page_wait, fetch);
    struct managed_read *read = wait->read;
    rt_free(wait);
    if (err) return read_end_later(read, err);
    read_restart(read);
}

static bool is_answered_by_page_summary(struct managed_read *read, const struct broker_page *page,
                                        uint64_t before, uint64_t end) {
    if (!read->suffices || !page->times.are_known) return false;
    const struct managed_outline outline = {.before = read->first - before - 1,
                                            .behind = end - read->first,
                                            .earliest_ms = page->times.earliest_ms,
                                            .latest_ms = page->times.latest_ms,
                                            .offsets = -1,
                                            .offset = -1};
    return read->suffices(read, &outline);
}

// Whether the summary of the entry's page answers a search. Avoids finding the entry's ledger,
// which would unpack the spans of each page that is probed.
static bool is_answered_by_loaded_summary(struct managed_read *read) {
    uint64_t before = 0, end = 0;
    const struct broker_page *page =
        read->suffices ? managed_loaded_page_at(read->ledger, read->first, &before, &end) : NULL;
    return page && !managed_page_rows(read->ledger, page) &&
           is_answered_by_page_summary(read, page, before, end);
}

static void read_from_page(struct managed_read *read, const struct broker_page *page) {
    if (is_answered_by_page_summary(read, page, managed_page_before(read->ledger, page),
                                    managed_page_end(read->ledger, page)))
        return read_end_later(read, RT_OK);
    struct page_wait *wait = RT_NEW(struct page_wait);
    wait->read = read;
    managed_page_fetch(read->ledger, &wait->fetch, page, on_page_fetched);
}

static void read_from_ledger(struct managed_read *read) {
    struct managed_ledger *ledger = read->ledger;
    struct proto_ml_ledger item = ledger_of(read);
    const struct broker_page *page = unloaded_page_of(ledger, item.ledger);
    if (page) return read_from_page(read, page);
    if (is_answered_by_ledger_row(read, &item)) return read_end_later(read, RT_OK);
    if (!read->source)
        read->source = managed_source_next(ledger->context, &item, NULL, prefers_bookies(ledger));
    if (ledger->has_left_tiered && read->source != &managed_bookies)
        return source_open_failed(read, item.ledger, RT_ECANCELED);
    if (ledger->pauses_tiered && read->source != &managed_bookies)
        return rt_list_push_back(&ledger->paused, &read->link);
    expected_bytes_charge(read, &item);
    struct managed_handle *handle = managed_handle_find(ledger, item.ledger, read->source);
    bool is_new = !handle;
    if (is_new) handle = managed_handle_add(ledger, item.ledger, read->source);
    read->handle = handle;
    handle->users++;
    bool is_on_bookies = read->is_second ? read->doubt != RT_OK : !item.offload.bookkeeper_deleted;
    if (is_on_bookies && read->source != &managed_bookies)
        managed_probe_bookies(handle, broker_position_of(&ledger->ledger_list, read->first).entry);
    if (handle->source) return read_start(read);
    rt_list_push_back(&handle->waiting, &read->link);
    if (is_new) handle_open(handle, &item);
}

void managed_ledger_pause_tiered(struct managed_ledger *ledger, bool is_paused) {
    if (ledger->pauses_tiered == is_paused) return;
    ledger->pauses_tiered = is_paused;
    if (is_paused) return rt_list_init(&ledger->paused);
    while (!rt_list_is_empty(&ledger->paused))
        read_restart(read_of(rt_list_pop_front(&ledger->paused)));
}

void managed_ledger_leave_tiered(struct managed_ledger *ledger) {
    ledger->has_left_tiered = true;
    managed_ledger_pause_tiered(ledger, false);
    managed_page_fetches_cancel(ledger);
    rt_list_each (node, &ledger->handles)
        managed_handle_cancel(rt_container_of(node, struct managed_handle, link));
}

// FROM THE TAIL

bool managed_ledger_is_in_tail(const struct managed_ledger *ledger, uint64_t ordinal) {
    return managed_tail_find(&ledger->tail, ordinal) != NULL;
}

static bool read_from_tail(struct managed_read *read) {
    const struct managed_tail *tail = &read->ledger->tail;
    const struct managed_entry *entry = managed_tail_find(tail, read->first);
    size_t size = 0;
    unsigned count = 0;
    if (!entry) return false;
    for (; count < read->count_max; count++) {
        entry = managed_tail_find(tail, read->first + count);
        if (!entry || (count && read->size_max && size + entry->payload.size > read->size_max))
            break;
        size += entry->payload.size;
    }
    read->entries = rt_alloc(count * sizeof(*read->entries));
    read->count = count;
    for (unsigned i = 0; i < count; i++) {
        read->entries[i] = *managed_tail_find(tail, read->first + i);
        read->entries[i].payload = rt_slice_hold(read->entries[i].payload);
    }
    read_end_later(read, RT_OK);
    return true;
}

// SHARED READS. A read of entries that another read is about to fetch waits for that one.

// A read ends with its ledger. Waiting for a read of an earlier ledger would gain nothing, and that
// ledger's storage may be down.
static bool is_in_same_ledger(const struct managed_read *read, uint64_t earlier) {
    int64_t entry = broker_position_of(&read->ledger->ledger_list, read->first).entry;
    return read->first - earlier <= (uint64_t)entry;
}

static bool read_try_join_running_read(struct managed_read *read) {
    rt_list_each (node, &read->ledger->fetches) {
        struct managed_read *other = rt_container_of(node, struct managed_read, fetch);
        unsigned count =
            other->read.count_max > SHARED_COUNT ? other->read.count_max : SHARED_COUNT;
        if (!reads_ahead(other) || !reads_ahead(read)) count = 1;
        if (read->first < other->first || read->first - other->first >= count) continue;
        if (!is_in_same_ledger(read, other->first)) continue;
        rt_list_push_back(&other->followers, &read->link);
        return true;
    }
    return false;
}

static void read_begin(struct managed_read *read) {
    const struct broker_ledger_list *ledger_list = &read->ledger->ledger_list;
    if (read->first <= broker_ledger_list_first(ledger_list))
        return read_end_as_entries_gone(read, broker_ledger_list_first(ledger_list));
    if (read->first > broker_ledger_list_last(ledger_list))
        return read_end_later(read, RT_ENOTFOUND);
    if (is_answered_by_loaded_summary(read)) return read_end_later(read, RT_OK);
    // An entry that thinning has dropped counts as gone even if it is cached: offsets must not
    // count entries that the next owner lacks.
    uint64_t thinned = managed_ledger_thinned_upto(read->ledger, read->first);
    if (thinned) return read_end_as_entries_gone(read, thinned);
    if (read_from_tail(read)) return;
    if (managed_read_cache_serve(read)) return read_end_later(read, RT_OK);
    if (!read->is_shared) return read_from_ledger(read);
    if (read_try_join_running_read(read)) return;
    rt_list_push_back(&read->ledger->fetches, &read->fetch);
    read_from_ledger(read);
}

void managed_ledger_read(struct managed_ledger *ledger, struct managed_read *read,
                         managed_read_done_fn *done) {
    assert(read->count_max && !ledger->closed);
    *read = (struct managed_read){.first = read->first,
                                  .count_max = read->count_max,
                                  .size_max = read->size_max,
                                  .is_shared = read->is_shared,
                                  .suffices = read->suffices,
                                  .ledger = ledger,
                                  .done = done};
    rt_list_init(&read->fetch);
    rt_list_init(&read->followers);
    ledger->tail.is_unread = false;
    managed_tenant_note_read(ledger, read->first);
    read_begin(read);
}
