// Changes of a topic's pages, as part of a draft of its record.
#include "broker/storage/log/pages/internal.h"
#include "meta/client/size_limit.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

static size_t size_max_of(const struct managed_ledger *ledger) {
    return meta_records_size_max(ledger->context->records, rt_bytes_of(ledger->path));
}

static uint64_t id_new(const struct managed_ledger *ledger) {
    return broker_page_id(ledger->version,
                          (uint32_t)rt_random_u64(rt_loop_random(ledger->context->loop)));
}

// Replaces the draft's directory by a copy with a free slot for one more page.
static struct broker_page *directory_copy(struct managed_draft *draft) {
    struct broker_directory *directory = &draft->owner->work->directory;
    struct broker_page *pages = rt_arena_zero(draft->arena, directory->count + 1, sizeof(*pages));
    if (directory->count) memcpy(pages, directory->pages, directory->count * sizeof(*pages));
    directory->pages = pages;
    return pages;
}

static void page_queue_for_creation(struct managed_job_state *work, enum broker_page_kind kind,
                                    uint64_t id, struct rt_bytes stored) {
    assert(work->created_count < sizeof(work->created) / sizeof(work->created[0]));
    work->created[work->created_count++] = (struct broker_built_page){kind, id, stored};
}

// Returns the summary of a new page, without its table.
static struct broker_page page_build(struct managed_draft *draft,
                                     const struct proto_ml_ledger *rows, size_t count) {
    struct broker_page page = broker_page_summarize(rows, count, draft->arena);
    struct rt_buf stored = {0};
    page.id = id_new(draft->owner);
    broker_page_encode(rows, count, &stored);
    page_queue_for_creation(draft->owner->work, BROKER_PAGE_ROWS, page.id,
                            rt_arena_copy(draft->arena, rt_buf_bytes(&stored)));
    rt_buf_fini(&stored);
    return page;
}

// THE NEXT PAGE

static size_t page_ledgers_of(const struct managed_ledger *ledger) {
    return broker_page_ledgers_within(ledger->options.page_ledgers, size_max_of(ledger));
}

size_t managed_paging_due(const struct managed_ledger *ledger) {
    const struct managed_info *info = ledger->info;
    bool is_topic = ledger->name != ledger->path && !ledger->is_non_persistent;
    if (!ledger->options.page_ledgers || !is_topic || !info->info.ledger_count) return 0;
    const struct broker_log_record record = {.info = info->info, .directory = info->directory};
    return broker_page_due(&record, page_ledgers_of(ledger),
                           broker_record_is_crowded(info->size, size_max_of(ledger)));
}

// Gives the last page a table. The new table also replaces that of the preceding pages if it can
// hold their blocks.
static void table_build(struct managed_draft *draft, struct broker_page *pages, size_t count) {
    struct managed_job_state *work = draft->owner->work;
    struct broker_table_block blocks[BROKER_TABLE_PAGES_MAX];
    size_t last = count - 1, first = last, size = work->block.lines.size;
    size_t pages_max = page_ledgers_of(draft->owner);
    for (; first && pages[first - 1].table == pages[last - 1].table; first--)
        size += managed_block_of(draft->owner, &pages[first - 1])->lines.size;
    if (pages_max > BROKER_TABLE_PAGES_MAX) pages_max = BROKER_TABLE_PAGES_MAX;
    if (count - first > pages_max || size > size_max_of(draft->owner) / 2) first = last;
    uint64_t id = id_new(draft->owner);
    for (size_t i = first; i < count; i++) {
        blocks[i - first] = i == last ? work->block : *managed_block_of(draft->owner, &pages[i]);
        pages[i].table = id;
    }
    page_queue_for_creation(work, BROKER_PAGE_TABLE, id,
                            broker_page_table_encode(blocks, count - first, draft->arena));
}

static bool page_add(struct managed_op *op, struct managed_draft *draft) {
    struct managed_job_state *work = draft->owner->work;
    size_t count = managed_paging_due(draft->owner);
    (void)op;
    if (!count) return false;
    if (!work->directory.count)
        rt_log_info("managed",
                    "begins to list ledgers in pages, which Apache's brokers cannot read topic=%s",
                    draft->owner->name);
    struct broker_page *pages = directory_copy(draft);
    pages[work->directory.count++] = page_build(draft, draft->ledgers, count);
    work->block = broker_block_build(draft->ledgers, count, draft->arena);
    table_build(draft, pages, work->directory.count);
    draft->ledgers += count;
    draft->next.ledgers = draft->ledgers;
    draft->next.ledger_count -= count;
    return true;
}

static void on_paging_done(struct managed_op *op, rt_err err) {
    (void)err;  // the page is still due
    rt_free(op);
}

struct managed_op *managed_paging_begin(struct managed_ledger *ledger) {
    if (!ledger->is_page_due || ledger->context->has_apache_brokers || ledger->is_closing ||
        ledger->is_terminating)
        return NULL;
    struct managed_pages *self = managed_pages_ensure(ledger);
    uint64_t now = rt_loop_now(ledger->context->loop);
    if (now < self->next_paging_ns) return NULL;
    self->next_paging_ns = now + rt_backoff_max_ns(RT_RETRY_RARE, 1);
    struct managed_op *op = RT_NEW(struct managed_op);
    *op = (struct managed_op){.edit = page_add, .done = on_paging_done};
    return op;
}

// PAGES THAT EXIST

struct proto_ml_ledger *managed_draft_page_rows(struct managed_draft *draft,
                                                const struct broker_page *page) {
    struct managed_ledger *ledger = draft->owner;
    struct proto_ml_info rows;
    if (!managed_page_rows(ledger, page)) {
        ledger->work->wanted = managed_ledger_page(ledger, page->last_ledger);
        return NULL;
    }
    // Copies the bytes, since the cache may drop the page before the draft is written.
    rt_err err = broker_page_decode(rt_arena_copy(draft->arena, managed_page_stored(ledger, page)),
                                    page, draft->arena, &rows);
    assert(!err);  // it was decoded before
    return (struct proto_ml_ledger *)rows.ledgers;
}

// Replaces the summary of a page. Keeps a gap after its last ledger, which may be recorded only in
// the directory.
static void summary_set(struct managed_draft *draft, size_t index, struct broker_page page) {
    struct broker_page *former = &directory_copy(draft)[index];
    page.table = former->table;
    if (former->before_gap == former->last_ledger) page.before_gap = former->before_gap;
    *former = page;
}

void managed_draft_page_replace(struct managed_draft *draft, const struct broker_page *page,
                                const struct proto_ml_ledger *rows) {
    const struct broker_directory *directory = &draft->owner->work->directory;
    size_t index = (size_t)(broker_directory_find(directory, page->last_ledger) - directory->pages);
    summary_set(draft, index, page_build(draft, rows, page->count));
}

void managed_draft_page_trim(struct managed_draft *draft, const struct proto_ml_ledger *rows,
                             size_t count) {
    struct managed_job_state *work = draft->owner->work;
    const struct broker_page *first = &work->directory.pages[0];
    struct managed_removal *removals =
        rt_arena_zero(draft->arena, work->removal_count + count, sizeof(*removals));
    memcpy(removals, work->removals, work->removal_count * sizeof(*removals));
    work->removals = removals;
    for (size_t i = 0; i < count; i++) managed_draft_delete(draft, &rows[i], false);
    struct broker_page rest =
        broker_page_summarize(rows + count, first->count - count, draft->arena);
    rest.id = first->id;
    summary_set(draft, 0, rest);
}

void managed_draft_page_mark_gap(struct managed_draft *draft) {
    size_t count = draft->owner->work->directory.count;
    if (!count) return;
    struct broker_page *last = &directory_copy(draft)[count - 1];
    last->before_gap = last->last_ledger;
}

// CREATING. If the following write of the topic's record fails, the page is kept, since the write
// may have succeeded. The orphan collector deletes the page once the record's version shows
// otherwise.

static void on_page_record_created(struct meta_record_op *op, rt_err err) {
    struct managed_job_state *work = rt_container_of(op, struct managed_job_state, record);
    if (!err) return managed_pages_create(work->owner, work->on_created);
    rt_log_warn("managed", "could not store a page of ledgers topic=%s err=%s", work->owner->name,
                rt_err_name(err));
    work->on_created(work->owner, RT_EUNREACHABLE);  // the topic is not lost
}

void managed_pages_create(struct managed_ledger *ledger,
                          void (*created)(struct managed_ledger *ledger, rt_err err)) {
    struct managed_job_state *work = ledger->work;
    struct rt_buf path = {0};
    if (!work->created_count) return created(ledger, RT_OK);
    const struct broker_built_page *page = &work->created[--work->created_count];
    work->on_created = created;
    broker_page_path(rt_bytes_of(ledger->name), page->kind, page->id, &path);
    meta_record_create(ledger->context->records, &work->record, rt_buf_bytes(&path), page->stored,
                       on_page_record_created);
    rt_buf_fini(&path);
}
