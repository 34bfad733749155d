// Paging for an in-memory backlog. When the queue grows or its tenant is short of memory, its
// oldest messages go to storage in pages. Their order and states stay in memory, so a failed write
// loses nothing, and no page is ever rewritten.
//
// In a page each message has its `ready_ms` (8 bytes), `was_delivered` (1), and then the same
// encoding as on links.
#include <assert.h>
#include <stdlib.h>

#include "broker/listeners/amqp/backlog/memory_state.h"
#include "broker/listeners/amqp/core/names.h"
#include "broker/listeners/amqp/topology/record.h"
#include "broker/service/backlogs/spill.h"
#include "runtime/exact_slab.h"
#include "runtime/backoff.h"

enum {
    PAGE_FOOTPRINT = 512 << 10,
    ITEM_HEAD_SIZE = sizeof(uint64_t) + 1,
    QUEUE_DIVISOR = 8,  // A queue keeps this part of geminga.amqpMemoryQueuesBytes unwritten.
    WORTH_WRITING_BYTES = 64 << 10,
    REPLY_BYTES = 4 << 10,  // An empty queue takes so much beyond geminga.amqpMemoryQueuesBytes.
    // Polled because a budget does not report that it has become scarce.
    SHORTAGE_POLL_MS = 100,
    IDLE_MS = 1000
};

struct memory_page {
    struct broker_spill_page place;  // `size` is 0 until it is written
    size_t refs;                     // its messages, and a write or read
    size_t footprint;
    uint32_t count;
};

// A large message that is in several queues of a tenant is charged once.
struct shared_body {
    const struct rt_slab *slab;
    UT_hash_handle hh;
    size_t refs;
};

struct page_fetch {
    struct rt_list link;
    struct amqp_message_id id;
    struct amqp_backlog_op *op;
};

static struct memory_backlog *memory_backlog_of(struct memory_paging *paging) {
    return rt_container_of(paging, struct memory_backlog, paging);
}

static struct kept_message *message_of_body_link(struct rt_list *node) {
    return rt_container_of(node, struct kept_message, body_link);
}

static void advance_later(struct memory_backlog *memory) {
    rt_flush_later(memory->server->loop, &memory->paging.advance);
}

// CHARGES. A message that was loaded from a page can be read again, so it counts as memory in
// flight.

static struct rt_budget *pool_of(const struct amqp_tenant *tenant) {
    return &tenant->server->all->memory_queues;
}

static void state_charge(struct amqp_tenant *tenant, size_t size) {
    tenant->queues.bytes += size;
    rt_budget_charge(pool_of(tenant), size);
    amqp_tenant_charge(tenant, AMQP_POOL_STATE, size);
}

static void state_release(struct amqp_tenant *tenant, size_t size) {
    tenant->queues.bytes -= size;
    rt_budget_release(pool_of(tenant), size);
    amqp_tenant_release(tenant, AMQP_POOL_STATE, size);
}

// Takes a reference to the message's body, and returns by how many bytes the tenant's memory grows.
static size_t shared_body_ref(struct amqp_tenant *tenant, const struct kept_message *kept) {
    const struct rt_slice bytes = kept->item.message->body;
    struct shared_body *body;
    if (bytes.size < AMQP_SHARED_BYTES) return kept->footprint;
    HASH_FIND_PTR(tenant->queues.bodies, &bytes.slab, body);
    if (!body) {
        body = RT_NEW(struct shared_body);
        body->slab = bytes.slab;
        HASH_ADD_PTR(tenant->queues.bodies, slab, body);
    }
    return body->refs++ ? kept->footprint - bytes.size : kept->footprint;
}

static size_t shared_body_unref(struct amqp_tenant *tenant, const struct kept_message *kept) {
    const struct rt_slice bytes = kept->item.message->body;
    struct shared_body *body;
    if (bytes.size < AMQP_SHARED_BYTES) return kept->footprint;
    HASH_FIND_PTR(tenant->queues.bodies, &bytes.slab, body);
    assert(body);
    if (--body->refs) return kept->footprint - bytes.size;
    HASH_DEL(tenant->queues.bodies, body);
    rt_free(body);
    return kept->footprint;
}

static void unwritten_bytes_set(struct memory_backlog *memory, size_t bytes) {
    struct memory_paging *paging = &memory->paging;
    struct amqp_tenant *tenant = memory->tenant;
    if (!paging->unwritten_bytes && bytes) {
        rt_list_push_back(&tenant->queues.holders, &paging->holder_link);
        tenant->queues.holder_count++;
    } else if (paging->unwritten_bytes && !bytes) {
        rt_list_remove(&paging->holder_link);
        tenant->queues.holder_count--;
    }
    tenant->queues.unwritten_bytes =
        tenant->queues.unwritten_bytes - paging->unwritten_bytes + bytes;
    paging->unwritten_bytes = bytes;
}

static bool pool_has_memory(const struct amqp_tenant *tenant, size_t divisor) {
    const struct rt_budget *pool = pool_of(tenant);
    return rt_share_admits(pool->limit_bytes / divisor, rt_budget_used(pool), tenant->queues.bytes,
                           0);
}

bool amqp_paging_has_memory(const struct memory_backlog *memory, size_t footprint) {
    const struct rt_budget *state = memory->tenant->budgets[AMQP_POOL_STATE];
    bool is_reply = !memory->footprint && footprint <= REPLY_BYTES;
    return (is_reply || pool_has_memory(memory->tenant, 1)) &&
           (!rt_budget_is_tight(state) || rt_budget_admits(state, footprint));
}

// MESSAGES

static void page_unref(struct memory_backlog *memory, struct memory_page *page, size_t count) {
    assert(page->refs >= count);
    page->refs -= count;
    if (page->refs) return;
    if (page->place.size && memory->paging.spill)
        broker_spill_free_page(memory->paging.spill, &page->place);
    state_release(memory->tenant, sizeof(*page));
    rt_free(page);
}

static bool is_loaded(const struct kept_message *kept) {
    return kept->item.message && kept->page && kept->page->place.size;
}

// Drops the message. Returns the bytes of state budget for the caller to free.
static size_t message_release_from_memory(struct memory_backlog *memory,
                                          struct kept_message *kept) {
    size_t freed = 0;
    if (!kept->item.message) return 0;
    if (is_loaded(kept))
        amqp_tenant_release(memory->tenant, AMQP_POOL_FLIGHT, kept->footprint);
    else
        freed = shared_body_unref(memory->tenant, kept);
    if (!kept->page) unwritten_bytes_set(memory, memory->paging.unwritten_bytes - kept->footprint);
    rt_list_remove(&kept->body_link);
    amqp_message_drop(kept->item.message);
    kept->item.message = NULL;
    return freed;
}

void amqp_paging_add(struct memory_backlog *memory, struct kept_message *kept) {
    state_charge(memory->tenant, sizeof(*kept) + shared_body_ref(memory->tenant, kept));
    rt_list_push_back(&memory->paging.unwritten, &kept->body_link);
    unwritten_bytes_set(memory, memory->paging.unwritten_bytes + kept->footprint);
}

void amqp_paging_free_message(struct memory_backlog *memory, struct kept_message *kept) {
    state_release(memory->tenant, sizeof(*kept) + message_release_from_memory(memory, kept));
    if (kept->page) page_unref(memory, kept->page, kept->count);
    rt_free(kept);
}

// Drops the message from memory, so that it is only in its page. Merges it with its predecessor if
// that is only in the same page, too.
static void message_evict(struct memory_backlog *memory, struct kept_message *kept) {
    state_release(memory->tenant, message_release_from_memory(memory, kept));
    if (!kept->is_ready || kept->link.prev == &memory->levels[kept->item.id.high].ready) return;
    struct kept_message *before = rt_container_of(kept->link.prev, struct kept_message, link);
    if (before->item.message || before->page != kept->page ||
        before->index + before->count != kept->index)
        return;
    before->count++;
    before->footprint += kept->footprint;
    before->body_bytes += kept->body_bytes;
    rt_list_remove(&kept->link);
    state_release(memory->tenant, sizeof(*kept));
    rt_free(kept);
}

static void bodies_evict(struct memory_backlog *memory, struct rt_list *bodies) {
    rt_list_each_safe (node, bodies) message_evict(memory, message_of_body_link(node));
}

// WHEN TO WRITE

static bool tenant_lacks_memory(const struct amqp_tenant *tenant) {
    return rt_budget_is_scarce(tenant->budgets[AMQP_POOL_STATE]) || !pool_has_memory(tenant, 2);
}

static size_t unwritten_max(const struct amqp_tenant *tenant) {
    return pool_of(tenant)->limit_bytes / QUEUE_DIVISOR;
}

static bool is_worth_writing(const struct amqp_tenant *tenant, size_t bytes) {
    return bytes >= WORTH_WRITING_BYTES || bytes > unwritten_max(tenant);
}

// While the tenant is short of memory, asks its queues of at least the mean size to write pages,
// even those that get no more messages.
static void on_shortage_poll(struct rt_timer *timer) {
    struct amqp_tenant *tenant = rt_container_of(timer, struct amqp_tenant, queues.review);
    if (!is_worth_writing(tenant, tenant->queues.unwritten_bytes)) return;
    rt_timer_after(timer, SHORTAGE_POLL_MS * RT_NS_PER_MS);
    if (!tenant_lacks_memory(tenant)) return;
    rt_list_each (node, &tenant->queues.holders) {
        struct memory_paging *paging = rt_container_of(node, struct memory_paging, holder_link);
        if (paging->unwritten_bytes < tenant->queues.unwritten_bytes / tenant->queues.holder_count)
            continue;
        paging->is_asked_to_write = true;
        advance_later(memory_backlog_of(paging));
    }
}

static bool should_write(const struct memory_backlog *memory) {
    const struct memory_paging *paging = &memory->paging;
    const size_t bytes = paging->unwritten_bytes;
    if (!bytes || paging->writing || rt_timer_is_armed(&paging->write_pause)) return false;
    if (bytes > unwritten_max(memory->tenant)) return true;
    bool is_due =
        paging->is_asked_to_write || memory->refusal_ns || is_worth_writing(memory->tenant, bytes);
    return is_due && tenant_lacks_memory(memory->tenant);
}

void amqp_paging_check(struct memory_backlog *memory) {
    struct amqp_tenant *tenant = memory->tenant;
    if (should_write(memory)) advance_later(memory);
    if (is_worth_writing(tenant, tenant->queues.unwritten_bytes) &&
        !rt_timer_is_armed(&tenant->queues.review))
        rt_timer_after(&tenant->queues.review, SHORTAGE_POLL_MS * RT_NS_PER_MS);
}

// WRITING

static void failure_record(struct memory_backlog *memory, struct rt_timer *pause, const char *verb,
                           rt_err err) {
    rt_timer_retry(pause, RT_RETRY_NORMAL);
    if (memory->paging.has_warned) return;
    memory->paging.has_warned = true;
    rt_log_warn("amqp", "a queue in memory cannot %s storage %.*s err=%s", verb,
                AMQP_TEXT(memory->label),
                err == RT_EREFUSED ? "its quota is reached" : rt_err_name(err));
}

static void write_undo(struct memory_backlog *memory) {
    struct memory_paging *paging = &memory->paging;
    rt_list_each (node, &paging->written) {
        message_of_body_link(node)->page = NULL;
        paging->writing->refs--;
        unwritten_bytes_set(memory,
                            paging->unwritten_bytes + message_of_body_link(node)->footprint);
    }
    rt_list_splice(&paging->written, &paging->unwritten);
    rt_list_splice(&paging->unwritten, &paging->written);
}

static void write_end(struct memory_backlog *memory) {
    amqp_copy_end(memory->tenant, memory->paging.writing->footprint);
    page_unref(memory, memory->paging.writing, 1);
    memory->paging.writing = NULL;
}

static void on_page_written(void *context, struct broker_spill_page place, rt_err err) {
    struct memory_backlog *memory = context;
    struct memory_paging *paging = &memory->paging;
    if (err) {
        write_undo(memory);
        failure_record(memory, &paging->write_pause, "write to", err);
    } else {
        bodies_evict(memory, &paging->written);
        paging->writing->place = place;
        paging->has_warned = false;
    }
    write_end(memory);
    amqp_paging_check(memory);
    if (memory_first(&memory->arriving)) memory_step_request(memory);
}

// Sorts by level, so that the messages of one level are adjacent and can be merged.
static int level_compare(const void *left, const void *right) {
    const struct kept_message *a = *(struct kept_message *const *)left,
                              *b = *(struct kept_message *const *)right;
    if (a->item.id.high != b->item.id.high) return a->item.id.high < b->item.id.high ? -1 : 1;
    return (a->index > b->index) - (a->index < b->index);
}

// A large message gets a page of its own, so that its body need not be copied.
static struct memory_page page_measure(const struct memory_paging *paging) {
    struct memory_page page = {0};
    rt_list_each (node, &paging->unwritten) {
        const struct kept_message *kept = message_of_body_link(node);
        bool is_large = kept->body_bytes > AMQP_LARGE_BYTES;
        if (page.count && is_large) break;
        page.count++;
        page.footprint += kept->footprint;
        if (is_large || page.footprint >= PAGE_FOOTPRINT) break;
    }
    return page;
}

static void page_fill(struct memory_backlog *memory, struct memory_page *page) {
    struct memory_paging *paging = &memory->paging;
    struct kept_message **members = rt_alloc_zero(page->count, sizeof(struct kept_message *));
    for (uint32_t i = 0; i < page->count; i++) {
        members[i] = message_of_body_link(rt_list_pop_front(&paging->unwritten));
        members[i]->index = i;
    }
    qsort((void *)members, page->count, sizeof(struct kept_message *), level_compare);
    for (uint32_t i = 0; i < page->count; i++) {
        members[i]->page = page;
        members[i]->index = i;
        rt_list_push_back(&paging->written, &members[i]->body_link);
    }
    page->refs = page->count + 1;
    unwritten_bytes_set(memory, paging->unwritten_bytes - page->footprint);
    rt_free((void *)members);
}

// The body of the last message is the tail of the page.
static void page_write(struct memory_backlog *memory) {
    const struct rt_list *written = &memory->paging.written;
    const struct rt_slice tail = message_of_body_link(written->prev)->item.message->body;
    size_t size = 0;
    rt_list_each (node, written) {
        const struct amqp_message *message = message_of_body_link(node)->item.message;
        size += ITEM_HEAD_SIZE + amqp_message_head_size(message) + message->body.size;
    }
    size -= tail.size;
    struct rt_slab *slab = rt_slab_get_exact(rt_loop_slabs(memory->server->loop), size);
    struct rt_writer w = rt_writer_over(slab->data, size);
    rt_list_each (node, written) {
        const struct amqp_backlog_item *item = &message_of_body_link(node)->item;
        rt_write_be64(&w, item->ready_ms);
        rt_write_u8(&w, item->was_delivered);
        amqp_message_write_head(&w, item->message);
        if (node != written->prev) rt_write_bytes(&w, rt_slice_bytes(item->message->body));
    }
    assert(!rt_writer_failed(&w));
    broker_spill_write(memory->paging.spill, (struct rt_slice){slab, slab->data, w.written}, tail);
    rt_slab_drop(slab);
}

static void on_page_read(void *context, struct rt_slice bytes, rt_err err);

// Lets the ledgers hold twice the queue's size limit, because one message keeps its whole ledger.
static void spill_open(struct memory_backlog *memory) {
    static const struct broker_spill_events events = {.written = on_page_written,
                                                      .read = on_page_read};
    const struct amqp_key marker = amqp_marker_key(memory->queue_id);
    const struct broker_spill_options options = {
        .space = rt_buf_bytes(&memory->space),
        .record_key = rt_bytes_of(marker.text),
        .bytes_max = 2 * (uint64_t)memory->server->settings->memory_queue_bytes_max,
        .events = &events,
        .context = memory};
    memory->paging.spill = broker_spill_open(memory->server->service, &options);
}

static void write_advance(struct memory_backlog *memory) {
    struct memory_paging *paging = &memory->paging;
    if (!should_write(memory)) return;
    const struct memory_page measured = page_measure(paging);
    if (!amqp_copy_begin(memory->tenant, &paging->copy_wait, measured.footprint)) return;
    if (!paging->spill) spill_open(memory);
    paging->is_asked_to_write = false;
    state_charge(memory->tenant, sizeof(struct memory_page));
    paging->writing = RT_NEW(struct memory_page);
    *paging->writing = measured;
    page_fill(memory, paging->writing);
    page_write(memory);
}

// READING

// The caller drops the messages of `items`, also after a failure.
static bool page_decode(const struct memory_backlog *memory, struct rt_slice bytes,
                        struct amqp_backlog_item *items, uint32_t count) {
    struct rt_reader r = rt_reader_over(rt_slice_bytes(bytes));
    for (uint32_t i = 0; i < count && !rt_reader_failed(&r); i++) {
        items[i].ready_ms = rt_read_be64(&r);
        items[i].was_delivered = rt_read_u8(&r);
        items[i].message = amqp_message_read(rt_loop_slabs(memory->server->loop), &r,
                                             count == 1 ? bytes.slab : NULL);
    }
    return rt_reader_done(&r);
}

static void message_load(struct memory_backlog *memory, struct kept_message *kept,
                         struct amqp_message_id id, const struct amqp_backlog_item *item) {
    kept->item = *item;
    kept->item.id = id;
    kept->count = 1;
    kept->footprint = amqp_message_footprint(amqp_message_hold(item->message));
    kept->body_bytes = item->message->body.size;
    rt_list_push_back(&memory->paging.loaded, &kept->body_link);
    amqp_tenant_charge(memory->tenant, AMQP_POOL_FLIGHT, kept->footprint);
}

static void head_run_load(struct memory_backlog *memory, struct kept_message *head,
                          const struct amqp_backlog_item *items) {
    const struct kept_message run = *head;
    struct amqp_message_id id = run.item.id;
    message_load(memory, head, id, &items[run.index]);
    state_charge(memory->tenant, (run.count - 1) * sizeof(*head));
    for (uint32_t index = run.index + 1; index < run.index + run.count; index++) {
        struct kept_message *kept = RT_NEW(struct kept_message);
        *kept = (struct kept_message){.page = run.page, .index = index, .is_ready = true};
        id.low++;
        message_load(memory, kept, id, &items[index]);
        rt_list_insert_before(run.link.next, &kept->link);
    }
    rt_timer_after(&memory->paging.idle, IDLE_MS * RT_NS_PER_MS);
}

static void fetch_end(struct page_fetch *fetch, const struct amqp_backlog_item *item, rt_err err) {
    rt_list_remove(&fetch->link);
    fetch->op->item = item;
    fetch->op->done(fetch->op, err);
    rt_free(fetch);
}

static void page_deliver_to_waiters(struct memory_backlog *memory, const struct memory_page *page,
                                    struct amqp_backlog_item *items) {
    struct kept_message *head = memory_head(memory);
    rt_list_each_safe (node, &memory->paging.fetches) {
        struct page_fetch *fetch = rt_container_of(node, struct page_fetch, link);
        const struct kept_message *kept = memory_taken(memory, fetch->id);
        if (!kept || kept->page != page) continue;
        items[kept->index].id = fetch->id;
        fetch_end(fetch, &items[kept->index], RT_OK);
    }
    if (memory->paging.wants_head && head && !head->item.message && head->page == page)
        head_run_load(memory, head, items);
}

static void read_end(struct memory_backlog *memory) {
    amqp_tenant_release(memory->tenant, AMQP_POOL_FLIGHT, memory->paging.reading->footprint);
    page_unref(memory, memory->paging.reading, 1);
    memory->paging.reading = NULL;
}

// A page that cannot be read is not lost: its messages wait, as those of a stored queue do.
static void on_page_read(void *context, struct rt_slice bytes, rt_err err) {
    struct memory_backlog *memory = context;
    const struct memory_page *page = memory->paging.reading;
    struct amqp_backlog_item *items = rt_alloc_zero(page->count, sizeof(*items));
    if (!err && !page_decode(memory, bytes, items, page->count)) err = RT_ECORRUPT;
    if (err)
        failure_record(memory, &memory->paging.read_pause, "read from", err);
    else
        page_deliver_to_waiters(memory, page, items);
    for (uint32_t i = 0; i < page->count; i++) amqp_message_drop(items[i].message);
    rt_free(items);
    read_end(memory);
    advance_later(memory);
}

// Returns NULL if no page is needed. Fetches precede the head, since their messages are older.
static struct memory_page *page_choose(struct memory_backlog *memory) {
    struct memory_paging *paging = &memory->paging;
    const struct kept_message *head = memory_head(memory);
    if (paging->wants_head && (!head || head->item.message)) {
        paging->wants_head = false;
        memory_step_request(memory);
    }
    rt_list_each_safe (node, &paging->fetches) {
        struct page_fetch *fetch = rt_container_of(node, struct page_fetch, link);
        const struct kept_message *kept = memory_taken(memory, fetch->id);
        if (kept) return kept->page;
        fetch_end(fetch, NULL, RT_ENOTFOUND);
    }
    return paging->wants_head && head ? head->page : NULL;
}

// Returns whether a page may be read. If publishes wait for this queue, it may even when memory is
// tight: they may hold that memory, and only a read unblocks them.
static bool may_read(const struct memory_backlog *memory) {
    const struct rt_budget *flight = memory->tenant->budgets[AMQP_POOL_FLIGHT];
    return !rt_budget_is_tight(flight) ||
           (memory_first(&memory->arriving) && rt_budget_used(flight) < rt_budget_room(flight));
}

static void on_read_memory_available(struct rt_account_wait *wait);

static void read_advance(struct memory_backlog *memory) {
    struct memory_paging *paging = &memory->paging;
    struct memory_page *page = page_choose(memory);
    if (!page || paging->reading || rt_timer_is_armed(&paging->read_pause)) return;
    if (!may_read(memory))
        return rt_account_await_memory(memory->tenant->account, memory->server->loop,
                                       &paging->read_wait, on_read_memory_available);
    amqp_tenant_charge(memory->tenant, AMQP_POOL_FLIGHT, page->footprint);
    page->refs++;
    paging->reading = page;
    broker_spill_read(paging->spill, &page->place);
}

static void on_read_memory_available(struct rt_account_wait *wait) {
    read_advance(memory_backlog_of(rt_container_of(wait, struct memory_paging, read_wait)));
}

bool amqp_paging_load_head(struct memory_backlog *memory, const struct kept_message *head) {
    memory->paging.was_used = true;
    if (head->item.message) return true;
    memory->paging.wants_head = true;
    advance_later(memory);
    return false;
}

void amqp_paging_take(struct memory_backlog *memory, struct kept_message *kept) {
    if (is_loaded(kept)) message_release_from_memory(memory, kept);
}

void amqp_paging_fetch(struct memory_backlog *memory, struct amqp_message_id id,
                       struct amqp_backlog_op *op) {
    struct page_fetch *fetch = RT_NEW(struct page_fetch);
    *fetch = (struct page_fetch){.id = id, .op = op};
    rt_list_push_back(&memory->paging.fetches, &fetch->link);
    advance_later(memory);
}

void amqp_paging_unload(struct memory_backlog *memory) {
    bodies_evict(memory, &memory->paging.loaded);
}

static void on_idle_check_due(struct rt_timer *timer) {
    struct memory_paging *paging = rt_container_of(timer, struct memory_paging, idle);
    if (!paging->was_used) amqp_paging_unload(memory_backlog_of(paging));
    paging->was_used = false;
    if (!rt_list_is_empty(&paging->loaded)) rt_timer_after(timer, IDLE_MS * RT_NS_PER_MS);
}

// OPENING AND CLOSING

static void paging_advance(struct rt_flush *flush) {
    struct memory_backlog *memory =
        memory_backlog_of(rt_container_of(flush, struct memory_paging, advance));
    write_advance(memory);
    read_advance(memory);
}

static void on_write_pause_over(struct rt_timer *timer) {
    advance_later(memory_backlog_of(rt_container_of(timer, struct memory_paging, write_pause)));
}

static void on_read_pause_over(struct rt_timer *timer) {
    advance_later(memory_backlog_of(rt_container_of(timer, struct memory_paging, read_pause)));
}

void amqp_paging_init(struct memory_backlog *memory) {
    struct memory_paging *paging = &memory->paging;
    struct rt_loop *loop = memory->server->loop;
    if (!memory->tenant->queues.count++) {
        rt_list_init(&memory->tenant->queues.holders);
        rt_timer_init(&memory->tenant->queues.review, loop, on_shortage_poll, "amqp.memory_review");
    }
    rt_list_init(&paging->unwritten);
    rt_list_init(&paging->written);
    rt_list_init(&paging->loaded);
    rt_list_init(&paging->fetches);
    rt_flush_init(&paging->advance, paging_advance, "amqp.paging");
    paging->copy_wait.wake = &paging->advance;
    rt_timer_init(&paging->write_pause, loop, on_write_pause_over, "amqp.paging");
    rt_timer_init(&paging->read_pause, loop, on_read_pause_over, "amqp.paging");
    rt_timer_init(&paging->idle, loop, on_idle_check_due, "amqp.paging");
}

void amqp_paging_stop(struct memory_backlog *memory) {
    struct memory_paging *paging = &memory->paging;
    if (paging->spill) broker_spill_close(paging->spill);
    paging->spill = NULL;
    if (paging->writing) write_end(memory);
    if (paging->reading) read_end(memory);
    rt_list_each_safe (node, &paging->fetches)
        fetch_end(rt_container_of(node, struct page_fetch, link), NULL, RT_ECLOSED);
    rt_flush_forget(memory->server->loop, &paging->advance);
    amqp_copy_wait_cancel(&paging->copy_wait);
    rt_account_wait_cancel(&paging->read_wait);
    rt_timer_cancel(&paging->write_pause);
    rt_timer_cancel(&paging->read_pause);
    rt_timer_cancel(&paging->idle);
    if (--memory->tenant->queues.count == 0) rt_timer_cancel(&memory->tenant->queues.review);
}
