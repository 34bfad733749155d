// The blocks of a topic's pages in memory, and the spans and dates that they provide.
#include <inttypes.h>
#include <stdlib.h>

#include "broker/storage/log/pages/internal.h"
#include "runtime/log.h"

struct managed_pages *managed_pages_ensure(struct managed_ledger *ledger) {
    if (ledger->pages) return ledger->pages;
    ledger->pages = RT_NEW(struct managed_pages);
    ledger->pages->owner = ledger;
    rt_list_init(&ledger->pages->cached);
    return ledger->pages;
}

void managed_pages_free(struct managed_ledger *ledger) {
    struct managed_pages *self = ledger->pages;
    if (!self) return;
    assert(!self->load && !self->is_reading && rt_list_is_empty(&self->cached));
    rt_free(self->blocks);
    rt_free(self->lines);
    rt_arena_fini(&self->arena);
    rt_arena_fini(&self->read_arena);
    rt_buf_fini(&self->dropped);
    rt_free(self);
}

// BLOCKS

static int block_compare(const void *last_ledger, const void *item) {
    int64_t a = *(const int64_t *)last_ledger;
    int64_t b = ((const struct broker_table_block *)item)->last_ledger;
    return (a > b) - (a < b);
}

static struct broker_table_block *block_find(const struct managed_pages *self,
                                             int64_t last_ledger) {
    if (!self || !self->block_count) return NULL;
    return bsearch(&last_ledger, self->blocks, self->block_count, sizeof(*self->blocks),
                   block_compare);
}

const struct broker_table_block *managed_block_of(const struct managed_ledger *ledger,
                                                  const struct broker_page *page) {
    const struct broker_table_block *found = block_find(ledger->pages, page->last_ledger);
    assert(found);
    return found;
}

static bool is_beyond_last_block(const struct managed_pages *self, int64_t last_ledger) {
    return !self->block_count || self->blocks[self->block_count - 1].last_ledger < last_ledger;
}

void managed_block_add(struct managed_ledger *ledger, const struct broker_table_block *block) {
    struct managed_pages *self = managed_pages_ensure(ledger);
    size_t count = self->block_count;
    assert(is_beyond_last_block(self, block->last_ledger));
    if (!(count & (count - 1)))
        self->blocks = rt_realloc(self->blocks, (2 * count + 1) * sizeof(*self->blocks));
    struct broker_table_block *added = &self->blocks[self->block_count++];
    *added = *block;
    added->lines = rt_arena_copy(&self->arena, block->lines);
}

// Decodes a block into self->lines. That cannot fail: the block has a checksum, and has matched its
// page's summary.
static void lines_decode(struct managed_pages *self, const struct broker_table_block *block,
                         int64_t first_ledger, size_t count) {
    self->lines = rt_realloc(self->lines, count * sizeof(*self->lines));
    self->line_count = broker_block_decode(block, first_ledger, self->lines, count);
    assert(self->line_count == count);
}

static int line_compare(const void *id, const void *item) {
    int64_t a = *(const int64_t *)id, b = ((const struct broker_table_line *)item)->ledger;
    return (a > b) - (a < b);
}

const struct broker_table_line *managed_page_line(const struct managed_ledger *ledger,
                                                  const struct broker_page *page, int64_t id) {
    struct managed_pages *self = ledger->pages;
    if (!self->line_count || self->lines[self->line_count - 1].ledger != page->last_ledger)
        lines_decode(self, managed_block_of(ledger, page), page->first_ledger, page->count);
    return bsearch(&id, self->lines, self->line_count, sizeof(*self->lines), line_compare);
}

// SPANS

static void spans_fill(struct broker_span_filler *filler, size_t index,
                       struct broker_ledger_span *items, size_t moved) {
    struct managed_pages *self = rt_container_of(filler, struct managed_pages, filler);
    size_t low = 0, high = filler->group_count;
    while (low + 1 < high) {
        size_t middle = low + (high - low) / 2;
        *(filler->groups[middle].number <= index ? &low : &high) = middle;
    }
    const struct broker_span_group *group = &filler->groups[low];
    uint64_t before = group->before;
    lines_decode(self, &self->blocks[low], group->ledger, group[1].number - group->number);
    for (size_t i = 0; i < self->line_count; i++) {
        const struct broker_table_line *line = &self->lines[i];
        if (group->number + i >= moved)
            items[group->number + i - moved] =
                (struct broker_ledger_span){line->ledger, before, line->entries};
        before += line->entries;
    }
}

static void filler_begin(struct managed_pages *self, const struct broker_directory *directory) {
    size_t count = directory->count;
    struct broker_span_group *groups = rt_arena_zero(&self->arena, count + 1, sizeof(*groups));
    for (size_t i = 0; i < count; i++) {
        const struct broker_page *page = &directory->pages[i];
        int64_t behind = page->last_ledger + (page->last_ledger < INT64_MAX);
        groups[i].ledger = page->first_ledger;
        groups[i + 1] = (struct broker_span_group){groups[i].number + page->count, behind,
                                                   groups[i].before + page->entries};
    }
    self->filler = (struct broker_span_filler){spans_fill, groups[count].number, groups, count};
    broker_ledger_list_begin(&self->owner->ledger_list, &self->filler);
}

const struct broker_page *managed_loaded_page_at(const struct managed_ledger *ledger,
                                                 uint64_t ordinal, uint64_t *before,
                                                 uint64_t *end) {
    const struct managed_pages *self = ledger->pages;
    size_t count = self ? self->filler.group_count : 0, low = 0, high = count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (self->filler.groups[middle + 1].before < ordinal)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == count) return NULL;
    const struct broker_page *page = managed_ledger_page(ledger, self->blocks[low].last_ledger);
    if (!page) return NULL;
    *end = self->filler.groups[low + 1].before;
    *before = *end - page->entries;  // its first ledgers may be trimmed since
    return ordinal > *before ? page : NULL;
}

// Adds self->lines to the ledger list. The list's last ledger may grow: a shadow topic's source may
// have moved a ledger into a page before the shadow topic saw it closed.
static void lines_append(struct managed_pages *self) {
    struct broker_ledger_list *list = &self->owner->ledger_list;
    for (const struct broker_table_line *line = self->lines; line < self->lines + self->line_count;
         line++) {
        const struct broker_ledger_span *last =
            list->count ? &list->items[list->first + list->count - 1] : NULL;
        if (!last || last->ledger < line->ledger)
            broker_ledger_list_append(list, line->ledger, line->entries);
        else if (last->ledger == line->ledger && last->entries < line->entries)
            broker_ledger_list_grow(list, line->entries - last->entries);
    }
}

void managed_pages_list(struct managed_ledger *ledger, const struct broker_directory *directory) {
    struct managed_pages *self = ledger->pages;
    if (!directory->count) return;
    if (!ledger->ledger_list.items && self->block_count == directory->count)
        return filler_begin(self, directory);
    // This access also computes the last span now, so that no lazy fill overwrites self->lines
    // below.
    const struct broker_ledger_list *list = &ledger->ledger_list;
    int64_t known = list->count ? broker_ledger_list_at(list, list->count - 1)->ledger : -1;
    for (const struct broker_page *page = directory->pages;
         page < directory->pages + directory->count; page++) {
        if (page->last_ledger < known) continue;
        lines_decode(self, managed_block_of(ledger, page), page->first_ledger, page->count);
        lines_append(self);
    }
}

// LOADING, one record after the other

struct managed_table_load {
    struct managed_ledger *ledger;
    const struct broker_page *page, *end;  // the first one that has no block
    struct meta_record_op op;
    struct rt_arena arena;
    struct rt_reader table;  // the rest of the table that was read last
    uint64_t table_id;
    bool has_table, is_canceled;
    void (*loaded)(struct managed_ledger *ledger, rt_err err);
};

static void load_next(struct managed_table_load *load);

static void load_end(struct managed_table_load *load, rt_err err) {
    struct managed_ledger *ledger = load->ledger;
    void (*loaded)(struct managed_ledger *, rt_err) = load->loaded;
    ledger->pages->load = NULL;
    rt_arena_fini(&load->arena);
    rt_free(load);
    loaded(ledger, err);
}

static void on_page_read(struct meta_record_op *op, rt_err err) {
    struct managed_table_load *load = rt_container_of(op, struct managed_table_load, op);
    struct proto_ml_info rows;
    if (load->is_canceled) return load_end(load, RT_ECANCELED);
    if (!err) err = broker_page_decode(op->data, load->page, &load->arena, &rows);
    if (!err && !is_beyond_last_block(load->ledger->pages, load->page->last_ledger))
        err = RT_ECORRUPT;
    if (err) {
        rt_log_warn("managed", "cannot read a page of ledgers topic=%s page=%016" PRIx64 " err=%s",
                    load->ledger->name, load->page->id, rt_err_name(err));
        return load_end(load, RT_EUNREACHABLE);
    }
    const struct broker_table_block block =
        broker_block_build(rows.ledgers, rows.ledger_count, &load->arena);
    managed_block_add(load->ledger, &block);
    load_next(load);
}

static void on_table_read(struct meta_record_op *op, rt_err err) {
    struct managed_table_load *load = rt_container_of(op, struct managed_table_load, op);
    if (load->is_canceled) return load_end(load, RT_ECANCELED);
    load->table = broker_page_table_open(err ? RT_BYTES(NULL, 0) : op->data);
    if (rt_reader_failed(&load->table))
        rt_log_warn("managed",
                    "reads pages of ledgers in place of their table topic=%s table=%016" PRIx64
                    " err=%s",
                    load->ledger->name, load->table_id, rt_err_name(err ? err : RT_ECORRUPT));
    load_next(load);
}

static bool block_load(struct managed_table_load *load) {
    struct broker_table_block block;
    while (broker_page_table_next(&load->table, &block)) {
        if (block.last_ledger != load->page->last_ledger) continue;
        if (!broker_block_matches(&block, load->page->first_ledger, load->page->count,
                                  load->page->entries) ||
            !is_beyond_last_block(load->ledger->pages, block.last_ledger))
            return false;
        managed_block_add(load->ledger, &block);
        return true;
    }
    return false;
}

static void load_next(struct managed_table_load *load) {
    struct managed_ledger *ledger = load->ledger;
    while (load->page < load->end &&
           (block_find(ledger->pages, load->page->last_ledger) ||
            (load->has_table && load->page->table == load->table_id && block_load(load))))
        load->page++;
    if (load->page == load->end) return load_end(load, RT_OK);
    bool was_tried = load->has_table && load->page->table == load->table_id;
    struct rt_buf path = {0};
    broker_page_path(rt_bytes_of(managed_ledger_stored_name(ledger)),
                     was_tried ? BROKER_PAGE_ROWS : BROKER_PAGE_TABLE,
                     was_tried ? load->page->id : load->page->table, &path);
    load->has_table = true;
    load->table_id = load->page->table;
    load->table = rt_reader_over(RT_BYTES(NULL, 0));
    rt_arena_clear(&load->arena);
    meta_record_read(ledger->context->records, &load->op, rt_buf_bytes(&path), &load->arena, NULL,
                     was_tried ? on_page_read : on_table_read);
    rt_buf_fini(&path);
}

bool managed_tables_lack(const struct managed_ledger *ledger,
                         const struct broker_directory *directory) {
    for (size_t i = directory->count; i--;) {
        if (!block_find(ledger->pages, directory->pages[i].last_ledger)) return true;
    }
    return false;
}

void managed_tables_load(struct managed_ledger *ledger, const struct broker_directory *directory,
                         void (*loaded)(struct managed_ledger *ledger, rt_err err)) {
    struct managed_pages *self = managed_pages_ensure(ledger);
    assert(!self->load && managed_tables_lack(ledger, directory));
    self->load = RT_NEW(struct managed_table_load);
    *self->load = (struct managed_table_load){.ledger = ledger,
                                              .page = directory->pages,
                                              .end = directory->pages + directory->count,
                                              .loaded = loaded};
    load_next(self->load);
}

void managed_tables_cancel(struct managed_ledger *ledger) {
    struct managed_table_load *load = ledger->pages ? ledger->pages->load : NULL;
    if (!load) return;
    load->is_canceled = true;
    meta_record_cancel(&load->op);
}
