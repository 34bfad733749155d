#include "bookie/server/store/single_read.h"

#include <string.h>

#include "proto/bookkeeper/ledger_entry.h"
#include "runtime/codec.h"
#include "runtime/mem.h"

enum { NEIGHBOURS = 4, ENTRIES_MIN = 4, EXTENT_BYTES_MIN = 16 << 10 };
// Extra bytes to read, as the start of an LZ4 block compresses worse than the rest.
enum { FRONT_SLACK = 2 << 10 };

static bool recent_read_record(struct bookie_neighbourhoods *recent, int64_t ledger,
                               uint64_t number) {
    const uint64_t odd = UINT64_C(0x9e3779b97f4a7c15);
    uint64_t hash = ((uint64_t)ledger * odd + number + 1) * odd;
    uint64_t *place = &recent->hashes[(hash >> 32) % BOOKIE_NEIGHBOURHOODS];
    bool is_first = *place != hash;
    *place = hash;
    return is_first;
}

bool bookie_neighbourhoods_record_entry(struct bookie_neighbourhoods *recent, int64_t ledger,
                                        int64_t entry) {
    return recent_read_record(recent, ledger, (uint64_t)entry / NEIGHBOURS);
}

bool bookie_neighbourhoods_record_extent(struct bookie_neighbourhoods *recent,
                                         const struct bookie_location *location) {
    const uint64_t no_entry = UINT64_C(1) << 63;  // keeps extents apart from entries
    return recent_read_record(recent, location->ledger, (uint64_t)location->first | no_entry);
}

bool bookie_single_read_is_cheaper(const struct bookie_location *location) {
    return location->count >= ENTRIES_MIN && location->plain_size >= EXTENT_BYTES_MIN;
}

bool bookie_singles_add(struct bookie_singles *singles, int64_t entry) {
    if (singles->count == BOOKIE_SINGLES_MAX) return false;
    singles->items[singles->count++] = (struct bookie_single){.entry = entry};
    return true;
}

struct rt_bytes bookie_singles_find(const struct bookie_singles *singles, int64_t entry) {
    for (unsigned i = 0; i < singles->count; i++) {
        const struct bookie_single *item = &singles->items[i];
        if (item->entry == entry && item->size)
            return RT_BYTES(singles->bodies.data + item->start, item->size);
    }
    return (struct rt_bytes){0};
}

// Reads exactly `size` bytes of the file.
static bool bytes_read_now(struct rt_file *file, uint64_t offset, uint8_t *memory, size_t size) {
    size_t got = 0;
    return size && !rt_file_read_now(file, offset, memory, size, &got) && got == size;
}

static size_t extent_tables_end(const struct bookie_location *location) {
    bool has_gaps = (uint64_t)(location->last - location->first) + 1 != location->count;
    return bookie_extent_size(location->count, 0, has_gaps);
}

// Sets `start` and `size` of each item to its place in the unpacked extent, or its size to 0.
// Returns where the last of them ends.
static size_t items_locate(struct bookie_singles *singles, const struct bookie_location *location,
                           const uint8_t *front) {
    const struct rt_bytes tables = RT_BYTES(front, extent_tables_end(location));
    size_t end = 0;
    for (struct bookie_single *at = singles->items; at < singles->items + singles->count; at++) {
        if (!bookie_extent_locate(tables, at->entry, &at->start, &at->size) ||
            at->start + at->size > BOOKIE_EXTENT_HEADER + (size_t)location->plain_size)
            at->size = 0;
        else if (at->start + at->size > end)
            end = at->start + at->size;
    }
    return end;
}

// Moves the located entries into `bodies`: from the unpacked extent, or with NULL from the file.
static void items_take_now(struct bookie_singles *singles, struct rt_file *file,
                           const struct bookie_location *location, const uint8_t *plain) {
    const struct proto_ledger_keys keys = {.digest = PROTO_DIGEST_CRC32C};
    struct proto_entry opened;
    for (struct bookie_single *at = singles->items; at < singles->items + singles->count; at++) {
        if (!at->size) continue;
        rt_buf_reserve(&singles->bodies, at->size);
        uint8_t *body = singles->bodies.data + singles->bodies.size;
        if (plain)
            memcpy(body, plain + at->start, at->size);
        else
            singles->read_bytes += at->size;
        if ((!plain && !bytes_read_now(file, location->offset + at->start, body, at->size)) ||
            proto_entry_open(&keys, RT_BYTES(body, at->size), location->ledger, at->entry, &opened))
            at->size = 0;
        at->start = singles->bodies.size;
        singles->bodies.size += at->size;
    }
}

static void plain_read_now(struct bookie_singles *singles, struct rt_file *file,
                           const struct bookie_location *location) {
    uint8_t *tables = rt_alloc(extent_tables_end(location));
    if (bytes_read_now(file, location->offset, tables, extent_tables_end(location)) &&
        items_locate(singles, location, tables))
        items_take_now(singles, file, location, NULL);
    rt_free(tables);
}

// COMPRESSED EXTENTS. LZ4 refers back to earlier bytes, so they are unpacked from their beginning.

struct front {
    struct rt_file *file;
    const struct bookie_location *location;
    uint8_t *stored, *plain;  // each has room for the whole extent with its header
    size_t stored_size;       // read so far
};

// Reads the stored extent up to `end`, or all of it if it is shorter.
static bool front_read_now(struct front *front, size_t end) {
    const size_t all = BOOKIE_EXTENT_HEADER + (size_t)front->location->stored_size;
    const size_t from = front->stored_size;
    if (end > all) end = all;
    if (end <= from) return true;
    front->stored_size = end;
    return bytes_read_now(front->file, front->location->offset + from, front->stored + from,
                          end - from);
}

// Estimates how many stored bytes are needed for the first `size` unpacked ones.
static size_t stored_guess(const struct bookie_location *location, uint64_t size) {
    const size_t guess = (size_t)(size * location->stored_size / location->plain_size);
    return guess + guess / 8 + FRONT_SLACK;
}

// Fills `plain` with the first `end` bytes of the extent as if it were not compressed.
static bool extent_prefix_decompress_now(struct front *front, size_t end) {
    const size_t size = end - BOOKIE_EXTENT_HEADER;
    for (size_t wanted = stored_guess(front->location, size);; wanted = SIZE_MAX) {
        if (!front_read_now(front, wanted)) return false;
        const struct rt_bytes stored = RT_BYTES(front->stored, front->stored_size);
        if (rt_lz4_expand_front(rt_bytes_skip(stored, BOOKIE_EXTENT_HEADER),
                                front->plain + BOOKIE_EXTENT_HEADER, size) == size)
            break;
        if (wanted == SIZE_MAX) return false;
    }
    memcpy(front->plain, front->stored, BOOKIE_EXTENT_HEADER);
    return true;
}

// Estimates from their ids where the entries end, so that one read of the file mostly suffices.
static uint64_t end_guess(const struct bookie_singles *singles,
                          const struct bookie_location *location) {
    enum { SPARE_ENTRIES = 2 };
    int64_t last = location->first;
    for (unsigned i = 0; i < singles->count; i++) {
        if (singles->items[i].entry > last) last = singles->items[i].entry;
    }
    return ((uint64_t)(last - location->first) + 1 + SPARE_ENTRIES) * location->plain_size /
           ((uint64_t)(location->last - location->first) + 1);
}

static void compressed_read_now(struct bookie_singles *singles, struct rt_file *file,
                                const struct bookie_location *location) {
    const size_t room = BOOKIE_EXTENT_HEADER + (size_t)location->plain_size;
    struct front front = {.file = file, .location = location, .plain = rt_alloc(2 * room)};
    front.stored = front.plain + room;
    const size_t guess = stored_guess(location, end_guess(singles, location));
    size_t end = 0;
    bool is_unpacked = extent_tables_end(location) <= room && front_read_now(&front, guess) &&
                       extent_prefix_decompress_now(&front, extent_tables_end(location)) &&
                       (end = items_locate(singles, location, front.plain)) &&
                       extent_prefix_decompress_now(&front, end);
    if (is_unpacked) items_take_now(singles, file, location, front.plain);
    for (unsigned i = 0; !is_unpacked && i < singles->count; i++) singles->items[i].size = 0;
    singles->read_bytes = front.stored_size;
    rt_free(front.plain);
}

void bookie_singles_read_now(struct bookie_singles *singles, struct rt_file *file,
                             const struct bookie_location *location) {
    if (bookie_location_is_compressed(location))
        compressed_read_now(singles, file, location);
    else
        plain_read_now(singles, file, location);
}
