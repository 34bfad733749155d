#include "bookie/server/store/single_read.h"

#include <string.h>

#include "proto/bookkeeper/ledger_entry.h"
#include "runtime/codec.h"

enum { NEIGHBOURS = 4, ENTRIES_MIN = 4, EXTENT_BYTES_MIN = 16 << 10 };
// The beginning of an LZ4 block is compressed less than the rest.
enum { FRONT_SLACK = 2 << 10 };

static bool place_note(struct bookie_neighbourhoods *recent, int64_t ledger, uint64_t number) {
    const uint64_t odd = UINT64_C(0x9e3779b97f4a7c15);
    uint64_t hash = ((uint64_t)ledger * odd + number + 1) * odd;
    uint64_t *place = &recent->hashes[(hash >> 32) % BOOKIE_NEIGHBOURHOODS];
    bool is_first = *place != hash;
    *place = hash;
    return is_first;
}

bool bookie_neighbourhoods_record(struct bookie_neighbourhoods *recent, int64_t ledger,
                                  int64_t entry) {
    return place_note(recent, ledger, (uint64_t)entry / NEIGHBOURS);
}

bool bookie_neighbourhoods_note_extent(struct bookie_neighbourhoods *recent,
                                       const struct bookie_location *location) {
    const uint64_t no_entry = UINT64_C(1) << 63;  // keeps extents apart from entries
    return place_note(recent, location->ledger, (uint64_t)location->first | no_entry);
}

bool bookie_single_read_is_cheaper(const struct bookie_location *location) {
    return location->count >= ENTRIES_MIN && location->plain_size >= EXTENT_BYTES_MIN;
}

// Appends exactly `size` bytes of the file.
static bool bytes_append_now(struct rt_file *file, uint64_t offset, size_t size,
                             struct rt_buf *out) {
    size_t got = 0;
    rt_buf_reserve(out, size);
    if (!size || rt_file_read_now(file, offset, out->data + out->size, size, &got)) return false;
    out->size += got;
    return got == size;
}

static size_t tables_end(const struct bookie_location *location) {
    bool has_gaps = (uint64_t)(location->last - location->first) + 1 != location->count;
    return bookie_extent_size(location->count, 0, has_gaps);
}

static bool entry_locate(const struct bookie_location *location, const struct rt_buf *front,
                         int64_t entry, size_t *start, size_t *size) {
    return bookie_extent_locate(rt_buf_bytes(front), entry, start, size) &&
           *start + *size <= BOOKIE_EXTENT_HEADER + (size_t)location->plain_size;
}

static bool plain_read_now(struct rt_file *file, const struct bookie_location *location,
                           int64_t entry, struct rt_buf *body) {
    size_t start, size;
    if (!bytes_append_now(file, location->offset, tables_end(location), body) ||
        !entry_locate(location, body, entry, &start, &size))
        return false;
    rt_buf_clear(body);
    return bytes_append_now(file, location->offset + start, size, body);
}

// Replaces `plain` by the first `end` bytes of the extent as if it were not compressed. `stored`
// has what was read of the extent so far. It grows by an estimate, and else to the whole extent.
static bool front_unpack_now(struct rt_file *file, const struct bookie_location *location,
                             size_t end, struct rt_buf *stored, struct rt_buf *plain) {
    const size_t all = BOOKIE_EXTENT_HEADER + (size_t)location->stored_size;
    const size_t size = end - BOOKIE_EXTENT_HEADER;
    const size_t guess = (size_t)((uint64_t)size * location->stored_size / location->plain_size);
    rt_buf_clear(plain);
    rt_buf_reserve(plain, end);
    for (size_t wanted = guess + guess / 8 + FRONT_SLACK;; wanted = all) {
        if (wanted > all) wanted = all;
        if (wanted > stored->size &&
            !bytes_append_now(file, location->offset + stored->size, wanted - stored->size, stored))
            return false;
        struct rt_bytes block = rt_bytes_skip(rt_buf_bytes(stored), BOOKIE_EXTENT_HEADER);
        if (rt_lz4_expand_front(block, plain->data + BOOKIE_EXTENT_HEADER, size) == size) break;
        if (stored->size == all) return false;
    }
    memcpy(plain->data, stored->data, BOOKIE_EXTENT_HEADER);
    plain->size = end;
    return true;
}

// LZ4 refers back to earlier bytes, so the extent is unpacked from its beginning up to the entry.
static bool compressed_read_now(struct rt_file *file, const struct bookie_location *location,
                                int64_t entry, struct rt_buf *body, size_t *read_bytes) {
    struct rt_buf stored = {0}, plain = {0};
    size_t start = 0, size = 0;
    bool is_read = front_unpack_now(file, location, tables_end(location), &stored, &plain) &&
                   entry_locate(location, &plain, entry, &start, &size) &&
                   front_unpack_now(file, location, start + size, &stored, &plain);
    if (is_read) rt_buf_append(body, RT_BYTES(plain.data + start, size));
    *read_bytes = stored.size;
    rt_buf_fini(&stored);
    rt_buf_fini(&plain);
    return is_read;
}

bool bookie_single_read_now(struct rt_file *file, const struct bookie_location *location,
                            int64_t entry, struct rt_buf *body, size_t *read_bytes) {
    const struct proto_ledger_keys keys = {.digest = PROTO_DIGEST_CRC32C};
    struct proto_entry opened;
    bool is_compressed = bookie_location_is_compressed(location);
    rt_buf_clear(body);
    bool is_read = is_compressed ? compressed_read_now(file, location, entry, body, read_bytes)
                                 : plain_read_now(file, location, entry, body);
    if (!is_compressed) *read_bytes = body->size;
    return is_read &&
           !proto_entry_open(&keys, rt_buf_bytes(body), location->ledger, entry, &opened);
}
