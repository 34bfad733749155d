// The format of an extent: entries of one ledger with ascending ids under one checksum. An extent
// is the unit of the index, of disk reads, of the read cache and of verification.
//
// Layout, big-endian:
//
//   OFFSET  SIZE  FIELD
//        0     4  magic "GmEx"
//        4     4  CRC32C of byte 8 to the end
//        8     1  version, 1
//        9     1  flags: 1 the entry ids have gaps, 2 the payload is compressed with LZ4
//       10     2  0
//       12     4  number of entries, at least 1
//       16     8  ledger
//       24     8  first entry
//       32     8  last entry
//       40     8  generation: grows with each flush (also direct.h); if two extents contain the
//                 same entry, the higher generation is valid
//       48     4  size of the uncompressed payload
//       52     4  size of the payload in the file
//       56     *  payload: entry ids minus the first one (4 bytes each, only with gaps), then
//                 the end offset of each body (4 bytes, relative to the first body), then the
//                 bodies of the entries
//
// An extent is valid if the checksum and sizes match, the ids ascend and the end offsets do not
// descend. An invalid extent is rejected as a whole. No I/O here.
#ifndef GEMINGA_BOOKIE_SERVER_STORE_EXTENT_H
#define GEMINGA_BOOKIE_SERVER_STORE_EXTENT_H

#include "runtime/bytes.h"

enum {
    BOOKIE_EXTENT_HEADER = 56,
    BOOKIE_EXTENT_PLAIN_MAX = 66 << 20,
    // Of last - first; limits how far back an index lookup has to search.
    BOOKIE_EXTENT_SPAN_MAX = 16383,
    BOOKIE_BODY_MAX = 65 << 20,
    // A larger entry leaves room in the write cache for the small ones, and waits apart from them.
    BOOKIE_BULK_BYTES = 1 << 20,
    // A larger entry never passes the journal, where all others would wait behind it.
    BOOKIE_LARGE_BYTES = 6 << 20
};

struct bookie_extent_head {
    int64_t ledger, first, last;
    uint64_t generation;
    uint32_t count, plain_size, stored_size;
    bool has_gaps, is_compressed;
};

struct bookie_extent_item {
    int64_t entry;
    struct rt_bytes body;
};

// Uncompressed size of an extent, with its header. `body_bytes` is the sum of the entry bodies.
size_t bookie_extent_size(size_t count, size_t body_bytes, bool has_gaps);

// Whether `count` entries, whose last id is `span` above the first, fit into an extent of
// `extent_bytes`.
bool bookie_extent_fits(int64_t span, size_t count, size_t body_bytes, size_t extent_bytes);

// Appends an extent to `out`. The items must have strictly ascending ids. `scratch` is overwritten.
struct bookie_extent_head bookie_extent_encode(int64_t ledger, uint64_t generation,
                                               const struct bookie_extent_item *items, size_t count,
                                               bool compress, struct rt_buf *scratch,
                                               struct rt_buf *out);

// Decodes the first BOOKIE_EXTENT_HEADER bytes, without verifying the checksum. RT_ECORRUPT.
rt_err bookie_extent_head_decode(struct rt_bytes bytes, struct bookie_extent_head *head);

// The two payload sizes in a header that may be damaged, the larger one first.
void bookie_extent_head_sizes(struct rt_bytes header, uint32_t sizes[static 2]);

struct bookie_extent {
    struct bookie_extent_head head;
    struct rt_bytes plain;  // borrowed
};
// Verifies and opens an extent. `stored` is exactly its header and payload. A compressed payload is
// uncompressed into `memory`, which must have head.plain_size bytes. The extent borrows `memory`,
// or `stored` if it is not compressed. RT_ECORRUPT.
rt_err bookie_extent_open(struct rt_bytes stored, void *memory, struct bookie_extent *extent);
// Like bookie_extent_open, and the same pass verifies the CRC32C digest of each entry. Returns
// false if anything is wrong, the entries have another kind of digest, or the extent is compressed.
bool bookie_extent_open_with_digests(struct rt_bytes stored, struct bookie_extent *extent);

int64_t bookie_extent_entry(const struct bookie_extent *extent, size_t index);
struct rt_bytes bookie_extent_body(const struct bookie_extent *extent, size_t index);
bool bookie_extent_find(const struct bookie_extent *extent, int64_t entry, struct rt_bytes *body);
// Finds where an entry lies in an unpacked extent, counted from its header. `front` has the header
// and the unpacked tables, which are not verified. Returns false if they do not name such a place.
bool bookie_extent_locate(struct rt_bytes front, int64_t entry, size_t *start, size_t *size);

#endif
