#include "bookie/server/store/extent_scan.h"

#include <string.h>

#include "bookie/server/store/direct.h"
#include "runtime/mem.h"

enum { PADDING_PROBE = 4 };  // no header begins with so many zeroes

rt_err bookie_extent_scan_open_now(struct bookie_extent_scan *scan, struct rt_machine *machine,
                                   struct rt_kv *kv, const char *path, uint64_t owner, uint64_t id,
                                   uint64_t size) {
    *scan = (struct bookie_extent_scan){
        .kv = kv, .owner = owner, .file_id = id, .at = BOOKIE_FILE_HEADER, .end = size};
    rt_err err = bookie_file_open_read_now(machine, path, owner, id, &scan->file);
    if (err) scan->file = NULL;
    return err == RT_ENOTFOUND ? RT_ECORRUPT : err;  // the index contains the file
}

void bookie_extent_scan_close_now(struct bookie_extent_scan *scan) {
    if (scan->file) rt_file_close_now(scan->file);
    rt_buf_fini(&scan->stored);
    rt_free(scan->plain);
    *scan = (struct bookie_extent_scan){0};
}

static uint64_t page_up(uint64_t offset) {
    return (offset + RT_FILE_ALIGN - 1) / RT_FILE_ALIGN * RT_FILE_ALIGN;
}

// Reads from the file. A search retries after RT_EIO: it discards data that it cannot read, so only
// a persistent error may count as damage.
static rt_err file_read(struct bookie_extent_scan *scan, uint64_t at, void *bytes, size_t size,
                        size_t *got) {
    rt_err err = rt_file_read_now(scan->file, at, bytes, size, got);
    for (unsigned i = 1; err == RT_EIO && scan->is_searching && i < BOOKIE_READ_ATTEMPTS; i++)
        err = rt_file_read_now(scan->file, at, bytes, size, got);
    scan->has_read_failed = err != RT_OK;
    return err;
}

// Appends `size` bytes of the current extent to `stored`. Fails with RT_ECORRUPT if the file ends
// first.
static rt_err bytes_read(struct bookie_extent_scan *scan, size_t size) {
    size_t got = 0;
    uint64_t at = scan->at + scan->stored.size;
    if (size > scan->end - at) return RT_ECORRUPT;
    rt_buf_reserve(&scan->stored, size);
    rt_err err = file_read(scan, at, scan->stored.data + scan->stored.size, size, &got);
    scan->stored.size += got;
    if (err) return err;
    return got == size ? RT_OK : RT_ECORRUPT;
}

// Skips the zeroes that pad a flush's last page. A search checks all of them, because without an
// index it would not notice skipping an extent with a zeroed header.
static rt_err padding_skip(struct bookie_extent_scan *scan) {
    uint64_t next = page_up(scan->at);
    uint64_t left = next - scan->at;
    uint8_t bytes[RT_FILE_ALIGN];
    size_t got = 0;
    if (left == 0 || scan->at >= scan->end) return RT_OK;
    size_t size = scan->is_searching || left < PADDING_PROBE ? (size_t)left : PADDING_PROBE;
    rt_err err = file_read(scan, scan->at, bytes, size, &got);
    if (err) return err;
    for (size_t i = 0; i < got; i++) {
        if (bytes[i] != 0) return RT_OK;
    }
    scan->at = next;
    return RT_OK;
}

// Checks whether the index contains the extent. If it does, its size is taken from the index,
// because the header may be damaged.
static rt_err extent_look_up_in_index(struct bookie_extent_scan *scan, uint64_t *stored_size) {
    struct bookie_location location;
    const struct bookie_extent_head *head = &scan->head;
    *stored_size = head->stored_size;
    if (!scan->kv) return RT_OK;
    rt_err err =
        bookie_index_extent_now(scan->kv, head->ledger, head->first, head->generation, &location);
    if (err) return err == RT_ENOTFOUND ? RT_OK : err;
    scan->is_live = location.file == scan->file_id && location.offset == scan->at;
    if (scan->is_live) *stored_size = location.stored_size;
    return RT_OK;
}

static rt_err extent_check(struct bookie_extent_scan *scan) {
    if (scan->plain_size < scan->head.plain_size) {
        rt_free(scan->plain);
        scan->plain = rt_alloc(scan->head.plain_size);
        scan->plain_size = scan->head.plain_size;
    }
    return bookie_extent_open(rt_buf_bytes(&scan->stored), scan->plain, &scan->extent);
}

static rt_err extent_read(struct bookie_extent_scan *scan) {
    rt_err err = bytes_read(scan, BOOKIE_EXTENT_HEADER);
    if (!err) err = bookie_extent_head_decode(rt_buf_bytes(&scan->stored), &scan->head);
    if (err) {
        // Without a valid header, resumes at the next page boundary.
        scan->head = (struct bookie_extent_head){0};
        scan->at = page_up(scan->at + 1);
        return err;
    }
    uint64_t stored_size;
    err = extent_look_up_in_index(scan, &stored_size);
    if (err) return err == RT_ECORRUPT ? RT_EIO : err;  // an error of the index, not of the file
    err = bytes_read(scan, (size_t)stored_size);
    if (!err) err = extent_check(scan);
    scan->at += BOOKIE_EXTENT_HEADER + stored_size;
    if (scan->is_live) scan->live_bytes += BOOKIE_EXTENT_HEADER + stored_size;
    return err;
}

rt_err bookie_extent_scan_next_now(struct bookie_extent_scan *scan) {
    scan->offset = scan->at;
    rt_err err = padding_skip(scan);
    if (err) return err;
    if (scan->at >= scan->end) return RT_ENOTFOUND;
    scan->offset = scan->at;
    scan->is_live = false;
    rt_buf_clear(&scan->stored);
    err = extent_read(scan);
    scan->seen_bytes += scan->stored.size;
    return err;
}

// SEARCHING

// Returns the first offset from `at` on where the header of an extent may begin, or the end.
static uint64_t header_find(struct bookie_extent_scan *scan, uint64_t at) {
    uint8_t bytes[RT_FILE_ALIGN + BOOKIE_EXTENT_HEADER];
    for (; at < scan->end; at = page_up(at + 1)) {
        struct bookie_extent_head head;
        size_t got = 0, starts = (size_t)(page_up(at + 1) - at);
        rt_err err = file_read(scan, at, bytes, starts + BOOKIE_EXTENT_HEADER, &got);
        if (err) err = file_read(scan, at, bytes, starts, &got);
        scan->has_unread |= err != RT_OK;
        for (size_t i = 0; !err && i < starts && i + BOOKIE_EXTENT_HEADER <= got; i++) {
            if (!bookie_extent_head_decode(RT_BYTES(bytes + i, BOOKIE_EXTENT_HEADER), &head))
                return at + i;
        }
    }
    return scan->end;
}

// Returns the offset of the next header, assuming that the extent read last has this size, or 0 if
// no header is there.
static uint64_t next_header_offset(struct bookie_extent_scan *scan, uint32_t size) {
    scan->at = scan->offset + BOOKIE_EXTENT_HEADER + size;
    if (size == 0 || scan->at > scan->end || padding_skip(scan)) return 0;
    return header_find(scan, scan->at) == scan->at ? scan->at : 0;
}

// Skips the damaged extent that was read last, if one of the two sizes in its header leads to the
// next header. For a compressed extent only the smaller size counts. If it is unknown whether the
// extent is compressed, and both sizes lead to a header, the extents between the two headers are
// unproven (see unproven_end).
static bool extent_end_find(struct bookie_extent_scan *scan) {
    uint32_t sizes[2];
    bookie_extent_head_sizes(rt_buf_bytes(&scan->stored), sizes);
    const uint64_t far = scan->head.is_compressed ? 0 : next_header_offset(scan, sizes[0]);
    const uint64_t near = next_header_offset(scan, sizes[1]);
    scan->at = near ? near : far;
    if (scan->at < far && scan->unproven_end < far) scan->unproven_end = far;
    return scan->at != 0;
}

// Returns whether the current extent begins a batch of direct writes. A batch's tag depends on its
// position and on the random id of the store.
static bool extent_begins_batch(const struct bookie_extent_scan *scan) {
    return scan->offset % RT_FILE_ALIGN == 0 &&
           bookie_direct_generation_matches_batch(scan->head.generation, scan->owner, scan->file_id,
                                                  scan->offset);
}

// Returns whether the damaged data begin with zeroes and the next page begins with a header. The
// damage is then corrupt padding, or a zeroed extent that ends in this page.
static bool damage_ends_with_page(struct bookie_extent_scan *scan) {
    static const uint8_t zeroes[PADDING_PROBE];
    const uint64_t next = page_up(scan->offset);
    return next > scan->offset && scan->stored.size >= sizeof(zeroes) &&
           memcmp(scan->stored.data, zeroes, sizeof(zeroes)) == 0 &&
           header_find(scan, next) == next;
}

// An entry's payload may look like an extent. So if a damaged extent's end is unknown, any extent
// found up to one maximum extent size after it is unproven: it may be part of an entry.
rt_err bookie_extent_scan_search_now(struct bookie_extent_scan *scan, bool *has_skipped) {
    scan->is_searching = true;
    for (*has_skipped = false;; *has_skipped = true) {
        rt_err err = bookie_extent_scan_next_now(scan);
        if (!err && extent_begins_batch(scan)) scan->unproven_end = 0;
        // Goes on only after damage or a failed read of the file. An error of the index says
        // nothing about the file.
        if (err != RT_ECORRUPT && !(err == RT_EIO && scan->has_read_failed)) return err;
        scan->has_unread |= err == RT_EIO;
        if (err == RT_ECORRUPT && damage_ends_with_page(scan)) {
            const uint64_t next = page_up(scan->offset);
            if (scan->unproven_end < next) scan->unproven_end = next;
            scan->at = header_find(scan, scan->offset + 1);
            continue;
        }
        bool is_unproven = scan->offset < scan->unproven_end;
        bool is_found = extent_end_find(scan);
        if (!is_found) scan->at = header_find(scan, scan->offset + 1);
        if (!is_found || is_unproven) scan->unproven_end = scan->at + BOOKIE_EXTENT_PLAIN_MAX;
    }
}

// READING AT A KNOWN LOCATION

static bool header_matches_location(const struct bookie_extent_head *head,
                                    const struct bookie_location *location) {
    return head->ledger == location->ledger && head->first == location->first &&
           head->last == location->last && head->generation == location->generation &&
           head->stored_size == location->stored_size;
}

static rt_err extent_read_at(struct bookie_extent_scan *scan,
                             const struct bookie_location *location, size_t size) {
    if (location->offset >= scan->end) return RT_ECORRUPT;
    rt_err err = bytes_read(scan, size);
    if (!err) err = bookie_extent_head_decode(rt_buf_bytes(&scan->stored), &scan->head);
    if (err) return err;
    return header_matches_location(&scan->head, location) ? extent_check(scan) : RT_ECORRUPT;
}

rt_err bookie_extent_scan_read_now(struct bookie_extent_scan *scan,
                                   const struct bookie_location *location) {
    size_t size = BOOKIE_EXTENT_HEADER + (size_t)location->stored_size;
    scan->at = scan->offset = location->offset;
    scan->is_live = true;
    rt_buf_clear(&scan->stored);
    rt_err err = extent_read_at(scan, location, size);
    scan->seen_bytes += scan->stored.size;
    scan->at += size;
    if (err != RT_ECORRUPT) return err;
    size_t missing = size - scan->stored.size;
    rt_buf_reserve(&scan->stored, missing);
    if (missing > 0) memset(scan->stored.data + scan->stored.size, 0, missing);
    scan->stored.size = size;
    scan->head = (struct bookie_extent_head){.ledger = location->ledger,
                                             .first = location->first,
                                             .last = location->last,
                                             .generation = location->generation,
                                             .count = location->count,
                                             .plain_size = location->plain_size,
                                             .stored_size = location->stored_size};
    return err;
}
