// The content of a batch (direct.h): its generation, its extents, and their entries in the write
// cache.
#include <assert.h>
#include <string.h>

#include "bookie/server/store/store_internal.h"
#include "runtime/digest/crc32c.h"

#define LOW_BITS UINT64_C(0xffffff)

// GENERATIONS

uint64_t bookie_direct_generation_after(uint64_t generation) {
    return (generation | LOW_BITS) + 1 + LOW_BITS;
}

// Returns the tag of the batch at this position. The highest tag is not used, so that the batch's
// generation is below that of the flush. The owner id is random, so a client cannot send data that
// looks like the beginning of a batch.
static uint64_t batch_tag_of(uint64_t owner, uint64_t file, uint64_t offset) {
    uint8_t bytes[3 * sizeof(uint64_t)];
    struct rt_writer w = rt_writer_over(bytes, sizeof(bytes));
    rt_write_be64(&w, owner);
    rt_write_be64(&w, file);
    rt_write_be64(&w, offset);
    return rt_crc32c(0, RT_BYTES(bytes, sizeof(bytes))) % (LOW_BITS >> 1);
}

uint64_t bookie_direct_generation(uint64_t flush_generation, uint64_t owner, uint64_t file,
                                  uint64_t offset) {
    return (flush_generation & ~LOW_BITS) | batch_tag_of(owner, file, offset) << 1;
}

bool bookie_direct_generation_matches_batch(uint64_t generation, uint64_t owner, uint64_t file,
                                            uint64_t offset) {
    return (generation & LOW_BITS) >> 1 == batch_tag_of(owner, file, offset);
}

// ENCODING, on the loop or on a worker

static size_t item_count(const struct bookie_direct_run *run) {
    return run->items.size / sizeof(struct bookie_extent_item);
}

// Returns how many of the items form the next extent.
static size_t extent_item_count(const struct bookie_extent_item *items, size_t left,
                                size_t extent_bytes) {
    size_t count = 1, body_bytes = items[0].body.size;
    for (; count < left; count++) {
        body_bytes += items[count].body.size;
        if (!bookie_extent_fits(items[count].entry - items[0].entry, count + 1, body_bytes,
                                extent_bytes))
            break;
    }
    return count;
}

static void run_encode(struct bookie_store *store, struct bookie_direct_batch *batch,
                       const struct bookie_direct_run *run, struct rt_buf *out) {
    struct bookie_direct *direct = &store->direct;
    const struct bookie_extent_item *items = (const void *)run->items.data;
    for (size_t left = item_count(run), count; left > 0; left -= count, items += count) {
        count = extent_item_count(items, left, store->extent_bytes);
        bool is_last = count == left && run->link.next == &batch->runs;
        bool compress =
            store->compress && bookie_compression_should_try(&direct->compression, run->ledger_id);
        size_t at = out->size;
        const struct bookie_extent_head head =
            bookie_extent_encode(run->ledger_id, batch->generation | is_last, items, count,
                                 compress, &direct->scratch, out);
        if (compress)
            bookie_compression_record_result(&direct->compression, run->ledger_id,
                                             head.is_compressed);
        const struct bookie_location location =
            bookie_location_of(&head, batch->file->id, batch->offset + at);
        rt_buf_append(&batch->locations, RT_BYTES(&location, sizeof(location)));
    }
}

void bookie_direct_encode(struct bookie_store *store, struct bookie_direct_batch *batch) {
    struct rt_buf out = {.data = batch->memory, .capacity = batch->capacity};
    rt_buf_clear(&batch->locations);
    rt_list_each (link, &batch->runs)
        run_encode(store, batch, rt_container_of(link, struct bookie_direct_run, link), &out);
    batch->size = (out.size + RT_FILE_ALIGN - 1) / RT_FILE_ALIGN * RT_FILE_ALIGN;
    assert(out.data == batch->memory && batch->size <= batch->capacity);
    memset(batch->memory + out.size, 0, batch->size - out.size);
}

// AFTER THE SYNC

void bookie_direct_set_locations(struct bookie_store *store,
                                 const struct bookie_direct_batch *batch) {
    const struct bookie_location *location = (const void *)batch->locations.data;
    assert(batch->half == store->active || store->flush.step == BOOKIE_FLUSH_DIRECT);
    rt_list_each (link, &batch->runs) {
        const struct bookie_direct_run *run = rt_container_of(link, struct bookie_direct_run, link);
        const struct bookie_extent_item *items = (const void *)run->items.data;
        for (size_t at = 0; at < item_count(run); at += location->count, location++) {
            assert(location->ledger == run->ledger_id && location->first == items[at].entry);
            bookie_cache_place(&store->halves[batch->half], location, &items[at]);
        }
        store->stats.direct_entries += item_count(run);
    }
}
