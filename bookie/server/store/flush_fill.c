// Encodes the frozen half on a worker, in the order of ledger and entry ids, into extents of up to
// extent_bytes.
#include <assert.h>

#include "bookie/server/store/store_internal.h"
#include "runtime/mem.h"

void bookie_flush_fill_begin(struct bookie_flush *flush, struct bookie_cache_half *half) {
    struct bookie_filling *filling = &flush->filling;
    filling->half = half;
    filling->ledger = 0;
    filling->in_ledger = filling->has_extent = false;
    filling->file_is_full = filling->has_ended = false;
    filling->next = NULL;
    // On a full disk, the space of a deleted ledger is freed only after this flush.
    for (size_t i = 0; i < half->ledger_count; i++)
        half->ledgers[i]->is_skipped = half->ledgers[i]->is_dropped;
    rt_buf_clear(&flush->locations);
    bookie_appender_reset(&flush->appender);
}

static void item_add(struct bookie_filling *filling, const struct bookie_cached_entry *entry) {
    if (filling->item_count == filling->item_capacity) {
        filling->item_capacity = filling->item_capacity ? filling->item_capacity * 2 : 64;
        filling->items =
            rt_realloc(filling->items, filling->item_capacity * sizeof(*filling->items));
    }
    filling->items[filling->item_count++] = (struct bookie_extent_item){
        .entry = entry->entry, .body = bookie_cache_body(filling->half, entry)};
}

// Whether one more entry fits into the current extent. An extent never spans a placed entry, or
// reads of that entry would load both extents.
static bool item_fits(const struct bookie_filling *filling, size_t body_bytes,
                      const struct bookie_cached_entry *entry, size_t extent_bytes) {
    if (entry->is_placed) return false;
    if (filling->item_count == 0) return true;
    return bookie_extent_fits(entry->entry - filling->items[0].entry, filling->item_count + 1,
                              body_bytes + entry->size, extent_bytes);
}

// Collects the entries of the next extent. Returns its maximum size.
static size_t items_collect(struct bookie_flush *flush) {
    struct bookie_filling *filling = &flush->filling;
    size_t extent_bytes = flush->store->extent_bytes, body_bytes = 0;
    filling->item_count = 0;
    while (filling->next && item_fits(filling, body_bytes, filling->next, extent_bytes)) {
        item_add(filling, filling->next);
        body_bytes += filling->next->size;
        filling->next = bookie_cache_next(&filling->cursor);
    }
    return bookie_extent_size(filling->item_count, body_bytes, true);
}

static void placed_skip(struct bookie_filling *filling) {
    while (filling->next && filling->next->is_placed)
        filling->next = bookie_cache_next(&filling->cursor);
}

// Goes to the next entry that has to be written. Returns false at the end.
static bool ledger_enter(struct bookie_filling *filling) {
    placed_skip(filling);
    while (!filling->next) {
        if (filling->in_ledger) filling->ledger++;
        filling->in_ledger = filling->ledger < filling->half->ledger_count;
        if (!filling->in_ledger) return false;
        struct bookie_cached_ledger *ledger = filling->half->ledgers[filling->ledger];
        if (ledger->is_skipped) continue;
        filling->cursor = (struct bookie_cache_cursor){.ledger = ledger};
        filling->next = bookie_cache_next(&filling->cursor);
        placed_skip(filling);
    }
    return true;
}

// Encodes the extent directly into the chunk if the chunk and the file have room for it, else into
// a separate buffer, from which it is copied in parts.
static struct bookie_extent_head extent_encode(struct bookie_flush *flush, int64_t ledger,
                                               bool compress) {
    struct bookie_filling *filling = &flush->filling;
    struct bookie_appender *appender = &flush->appender;
    size_t size_max = items_collect(flush), room = appender->capacity - appender->used;
    uint64_t end_max = bookie_appender_offset(appender) + size_max;
    uint8_t *place = appender->chunk + appender->used;
    struct rt_buf inside = {.data = place, .capacity = room};
    bool is_inside = size_max <= room && end_max <= flush->store->file_bytes_max;
    struct rt_buf *out = is_inside ? &inside : &appender->extent;
    rt_buf_clear(&appender->extent);
    appender->taken = 0;
    const struct bookie_extent_head head =
        bookie_extent_encode(ledger, flush->generation, filling->items, filling->item_count,
                             compress, &filling->scratch, out);
    assert(inside.data == place);  // was large enough
    filling->inside = inside.size;
    return head;
}

static void extent_make(struct bookie_flush *flush) {
    struct bookie_filling *filling = &flush->filling;
    struct bookie_cached_ledger *ledger = filling->half->ledgers[filling->ledger];
    bool compress =
        flush->store->compress && bookie_compression_should_try(&filling->compression, ledger->id);
    const struct bookie_extent_head head = extent_encode(flush, ledger->id, compress);
    uint32_t span = (uint32_t)(head.last - head.first);
    if (span > ledger->span_max) ledger->span_max = span;
    if (compress)
        bookie_compression_record_result(&filling->compression, ledger->id, head.is_compressed);
    filling->placed = bookie_location_of(&head, 0, 0);
    filling->has_extent = true;
}

// Gives the extent its place in the file. Returns false if the file is full; an extent larger than
// a file gets a file of its own.
static bool extent_place(struct bookie_flush *flush) {
    struct bookie_filling *filling = &flush->filling;
    uint64_t offset = bookie_appender_offset(&flush->appender);
    uint64_t end = offset + flush->appender.extent.size;
    if (end > flush->store->file_bytes_max && offset > BOOKIE_FILE_HEADER) return false;
    filling->placed.file = flush->appender.id;
    filling->placed.offset = offset;
    rt_buf_append(&flush->locations, RT_BYTES(&filling->placed, sizeof(filling->placed)));
    flush->appender.used += filling->inside;
    filling->inside = 0;
    filling->has_extent = false;
    return true;
}

void bookie_flush_fill(struct bookie_flush *flush) {
    struct bookie_filling *filling = &flush->filling;
    filling->file_is_full = false;
    for (;;) {
        if (!filling->has_extent && bookie_appender_take(&flush->appender)) return;
        if (!filling->has_extent) {
            filling->has_ended = !ledger_enter(filling);
            if (filling->has_ended) break;
            extent_make(flush);
        }
        filling->file_is_full = !extent_place(flush);
        if (filling->file_is_full) break;
    }
    bookie_appender_pad(&flush->appender);
}
