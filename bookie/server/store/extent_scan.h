// Reads the extents of a ledger file one after the other. On a worker.
#ifndef GEMINGA_BOOKIE_SERVER_STORE_EXTENT_SCAN_H
#define GEMINGA_BOOKIE_SERVER_STORE_EXTENT_SCAN_H

#include "bookie/server/store/index.h"
#include "bookie/server/store/ledger_file.h"

struct bookie_extent_scan {
    struct rt_kv *kv;
    struct rt_file *file;
    uint64_t owner, file_id, at, end;
    struct rt_buf stored;  // the current extent, header and payload
    uint8_t *plain;        // scratch
    size_t plain_size;
    struct bookie_extent_head head;
    struct bookie_extent extent;  // if it is valid; borrows from `stored` or `plain`
    uint64_t offset;
    bool is_live;                        // the index contains this extent
    bool has_unread;                     // a search has passed over bytes that it could not read
    bool is_searching, has_read_failed;  // private
    // An extent that a search finds before this offset is unproven: it might be part of an entry's
    // payload.
    uint64_t unproven_end;
    uint64_t seen_bytes;
    // The bytes of the live extents that bookie_extent_scan_next_now() has read. Compare this with
    // the file's index record: an extent that begins with zeroes is silently skipped as padding.
    uint64_t live_bytes;
};

// `size` is the valid size of the file according to the index.
rt_err bookie_extent_scan_open_now(struct bookie_extent_scan *scan, struct rt_machine *machine,
                                   struct rt_kv *kv, const char *path, uint64_t owner, uint64_t id,
                                   uint64_t size);
// Must also be called after bookie_extent_scan_open_now() has failed.
void bookie_extent_scan_close_now(struct bookie_extent_scan *scan);
// Reads the next extent. Fails with RT_ENOTFOUND at the end of the file, with RT_EIO, or with
// RT_ECORRUPT for damage at `offset`, which the next call skips. `head` is zero if the damaged
// extent cannot be identified.
rt_err bookie_extent_scan_next_now(struct bookie_extent_scan *scan);
// Like bookie_extent_scan_next_now(), for a file that no index describes. After damage or an
// unreadable range, it searches for the next valid extent and sets `has_skipped`. Fails with
// RT_ENOTFOUND if there is none.
rt_err bookie_extent_scan_search_now(struct bookie_extent_scan *scan, bool *has_skipped);
// Reads the extent at `location`; the walk continues after it. Fails with RT_EIO, or with
// RT_ECORRUPT if the extent is damaged. `stored` has the full size even then, with zeroes for
// missing bytes.
rt_err bookie_extent_scan_read_now(struct bookie_extent_scan *scan,
                                   const struct bookie_location *location);

#endif
