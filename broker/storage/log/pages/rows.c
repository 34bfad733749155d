// Finds the row of a ledger, and keeps the pages in memory that were read lately.
#include <inttypes.h>
#include <stdlib.h>

#include "broker/storage/log/pages/internal.h"
#include "runtime/log.h"

enum { CACHED_MAX = 16 };

struct cached_page {
    struct rt_list link;
    struct managed_ledger *owner;
    uint64_t id;
    int64_t last_ledger;
    struct meta_record_op read;
    struct rt_arena arena;
    struct proto_ml_info rows;  // none while the page is being read
    struct rt_list fetches;
    bool was_used;
};

const struct broker_page *managed_ledger_page(const struct managed_ledger *ledger, int64_t id) {
    return broker_directory_find(managed_ledger_directory(ledger), id);
}

uint64_t managed_page_before(const struct managed_ledger *ledger, const struct broker_page *page) {
    return broker_ordinal_upto(&ledger->ledger_list,
                               (struct proto_ml_position){page->first_ledger, -1});
}

uint64_t managed_page_end(const struct managed_ledger *ledger, const struct broker_page *page) {
    return broker_ordinal_upto(&ledger->ledger_list,
                               (struct proto_ml_position){page->last_ledger, INT64_MAX});
}

struct proto_ml_info managed_ledger_places(const struct managed_ledger *ledger,
                                           struct rt_arena *arena) {
    const struct broker_directory *directory = managed_ledger_directory(ledger);
    const struct proto_ml_info *info = managed_ledger_stored(ledger);
    struct proto_ml_info places = {0};
    struct rt_buf all = {0};
    if (!directory->count) return *info;
    // Concatenated protobuf messages decode as one message with all their rows.
    for (size_t i = 0; i < directory->count; i++) {
        if (!i || !rt_bytes_equal(directory->pages[i].places, directory->pages[i - 1].places))
            rt_buf_append(&all, directory->pages[i].places);
    }
    if (proto_pb_decode(&proto_ml_info_message, rt_arena_copy(arena, rt_buf_bytes(&all)), arena,
                        &places))
        places = (struct proto_ml_info){0};
    rt_buf_fini(&all);
    size_t count = places.ledger_count + info->ledger_count;
    struct proto_ml_ledger *rows = rt_arena_zero(arena, count + 1, sizeof(*rows));
    for (size_t i = 0; i < count; i++)
        rows[i] =
            i < places.ledger_count ? places.ledgers[i] : info->ledgers[i - places.ledger_count];
    return (struct proto_ml_info){.ledgers = rows, .ledger_count = count};
}

// THE CACHE

static struct cached_page *cached_of(struct rt_list *node) {
    return rt_container_of(node, struct cached_page, link);
}

static struct cached_page *cached_find(const struct managed_ledger *ledger, uint64_t id) {
    rt_list_each (node, &ledger->pages->cached) {
        if (cached_of(node)->id == id) return cached_of(node);
    }
    return NULL;
}

static void cached_free(struct cached_page *cached) {
    rt_list_remove(&cached->link);
    rt_arena_fini(&cached->arena);
    rt_free(cached);
}

static void cache_limit(struct managed_pages *self) {
    size_t count = 0;
    rt_list_each (node, &self->cached) count += cached_of(node)->rows.ledger_count > 0;
    rt_list_each_safe (node, &self->cached) {
        if (count < CACHED_MAX) return;
        if (!cached_of(node)->rows.ledger_count) continue;
        cached_free(cached_of(node));
        count--;
    }
}

void managed_page_cache_clear(struct managed_ledger *ledger, bool spares_used) {
    if (!ledger->pages) return;
    rt_list_each_safe (node, &ledger->pages->cached) {
        struct cached_page *cached = cached_of(node);
        if (cached->rows.ledger_count && !(spares_used && cached->was_used))
            cached_free(cached);
        else
            cached->was_used = false;
    }
}

const struct proto_ml_ledger *managed_page_rows(const struct managed_ledger *ledger,
                                                const struct broker_page *page) {
    struct cached_page *cached = cached_find(ledger, page->id);
    if (!cached || !cached->rows.ledger_count) return NULL;
    assert(cached->rows.ledger_count >= page->count);  // the others were trimmed since
    cached->was_used = true;
    rt_list_remove(&cached->link);
    rt_list_push_back(&ledger->pages->cached, &cached->link);
    return cached->rows.ledgers + (cached->rows.ledger_count - page->count);
}

struct rt_bytes managed_page_stored(const struct managed_ledger *ledger,
                                    const struct broker_page *page) {
    return cached_find(ledger, page->id)->read.data;
}

static int row_compare(const void *id, const void *item) {
    int64_t a = *(const int64_t *)id, b = ((const struct proto_ml_ledger *)item)->ledger;
    return (a > b) - (a < b);
}

const struct proto_ml_ledger *managed_ledger_row(const struct managed_ledger *ledger, int64_t id) {
    const struct proto_ml_info *info = managed_ledger_stored(ledger);
    const struct broker_page *page = managed_ledger_page(ledger, id);
    const struct proto_ml_ledger *rows = page ? managed_page_rows(ledger, page) : info->ledgers;
    size_t count = page ? page->count : info->ledger_count;
    return rows && count ? bsearch(&id, rows, count, sizeof(*rows), row_compare) : NULL;
}

static bool is_before(int64_t closed_ms, uint64_t time_ms) {
    return closed_ms > 0 && (uint64_t)closed_ms < time_ms;
}

const struct broker_page *managed_ledger_closed_before(const struct managed_ledger *ledger,
                                                       uint64_t time_ms, uint64_t *ordinal) {
    const struct broker_directory *directory = managed_ledger_directory(ledger);
    const struct proto_ml_info *info = managed_ledger_stored(ledger);
    const struct broker_page *page = NULL;
    struct proto_ml_position end = {-1, INT64_MAX};
    for (size_t i = 0; i < directory->count && !page; i++) {
        if (is_before(directory->pages[i].closed_ms, time_ms))
            end.ledger = directory->pages[i].last_ledger;
        else
            page = &directory->pages[i];
    }
    const struct proto_ml_ledger *rows = page ? managed_page_rows(ledger, page) : info->ledgers;
    size_t count = page ? page->count : info->ledger_count;
    for (size_t i = 0; rows && i < count && is_before(rows[i].closed_ms, time_ms); i++)
        end.ledger = rows[i].ledger;
    *ordinal = broker_ordinal_upto(&ledger->ledger_list, end);
    return page && !rows && is_before(page->first_closed_ms, time_ms) ? page : NULL;
}

// READING PAGES

static void on_page_read(struct meta_record_op *op, rt_err err) {
    struct cached_page *cached = rt_container_of(op, struct cached_page, read);
    struct managed_ledger *ledger = cached->owner;
    const struct broker_page *page = managed_ledger_page(ledger, cached->last_ledger);
    bool is_named = page && page->id == cached->id;
    struct proto_ml_info rows = {0};
    struct rt_list fetches;
    rt_list_init(&fetches);
    rt_list_splice(&fetches, &cached->fetches);
    if (!err && is_named) err = broker_page_decode(op->data, page, &cached->arena, &rows);
    if (err && err != RT_ECANCELED && is_named)
        rt_log_warn("managed", "cannot read a page of ledgers topic=%s page=%016" PRIx64 " err=%s",
                    ledger->name, cached->id, rt_err_name(err));
    if (err || !is_named) {
        cached_free(cached);
    } else {
        cache_limit(ledger->pages);
        cached->rows = rows;
        cached->was_used = true;
    }
    if (err && err != RT_ECANCELED) err = is_named ? RT_EUNREACHABLE : RT_OK;
    while (!rt_list_is_empty(&fetches)) {
        struct managed_page_fetch *fetch =
            rt_container_of(rt_list_pop_front(&fetches), struct managed_page_fetch, link);
        fetch->done(fetch, err);
    }
}

static struct cached_page *read_start(struct managed_ledger *ledger,
                                      const struct broker_page *page) {
    struct cached_page *cached = RT_NEW(struct cached_page);
    struct rt_buf path = {0};
    *cached =
        (struct cached_page){.owner = ledger, .id = page->id, .last_ledger = page->last_ledger};
    rt_list_init(&cached->fetches);
    rt_list_push_back(&ledger->pages->cached, &cached->link);
    broker_page_path(rt_bytes_of(managed_ledger_stored_name(ledger)), BROKER_PAGE_ROWS, page->id,
                     &path);
    meta_record_read(ledger->context->records, &cached->read, rt_buf_bytes(&path), &cached->arena,
                     NULL, on_page_read);
    rt_buf_fini(&path);
    if (ledger->has_left_tiered) meta_record_cancel(&cached->read);
    return cached;
}

void managed_page_fetch(struct managed_ledger *ledger, struct managed_page_fetch *fetch,
                        const struct broker_page *page, managed_page_fetch_done_fn *done) {
    struct cached_page *cached = cached_find(ledger, page->id);
    if (!cached) cached = read_start(ledger, page);
    assert(!cached->rows.ledger_count);
    fetch->done = done;
    rt_list_push_back(&cached->fetches, &fetch->link);
}

void managed_page_fetches_cancel(struct managed_ledger *ledger) {
    if (!ledger->pages) return;
    rt_list_each (node, &ledger->pages->cached) {
        if (!cached_of(node)->rows.ledger_count) meta_record_cancel(&cached_of(node)->read);
    }
}
