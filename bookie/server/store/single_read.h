// Reads of a single entry out of its extent, for readers that jump around in a ledger.
//
// Loading a whole extent pays only if more of its entries are read. So the first read in a
// neighbourhood of entries takes only its own bytes from the file. The checksum of the extent
// cannot be verified then, but the CRC32C digest of the entry covers its ids and its content. If
// the entry has another kind of digest or does not verify, the extent is loaded after all, which
// also finds damage.
//
// A compressed extent is read and unpacked only as far as the entry. That is half of the work on
// average, so a second recent read of the same extent loads it. Entries that are wanted at the same
// time share one read, which goes as far as the last of them. Private to bookie/server/store.
#ifndef GEMINGA_BOOKIE_SERVER_STORE_SINGLE_READ_H
#define GEMINGA_BOOKIE_SERVER_STORE_SINGLE_READ_H

#include "bookie/server/store/index.h"
#include "runtime/file.h"

enum { BOOKIE_NEIGHBOURHOODS = 256 };

// Hashes of the neighbourhoods in which reads have recently missed the caches. Zero-initialised.
struct bookie_neighbourhoods {
    uint64_t hashes[BOOKIE_NEIGHBOURHOODS];
};

// Notes a read, and returns whether it is the first recent one near this entry.
bool bookie_neighbourhoods_record_entry(struct bookie_neighbourhoods *recent, int64_t ledger,
                                        int64_t entry);
// Like the function above, for a read anywhere in a compressed extent.
bool bookie_neighbourhoods_record_extent(struct bookie_neighbourhoods *recent,
                                         const struct bookie_location *location);

static inline bool bookie_location_is_compressed(const struct bookie_location *location) {
    return location->stored_size < location->plain_size;
}

// Returns whether one entry can be read without the rest of this extent, and doing so saves much.
bool bookie_single_read_is_cheaper(const struct bookie_location *location);

// For more entries the extent is loaded and cached, because yet more are likely to follow.
enum { BOOKIE_SINGLES_MAX = 8 };

// Entries of one extent that are read without it. Zero-initialised.
struct bookie_singles {
    struct bookie_single {
        int64_t entry;
        size_t start, size;  // in `bodies`
    } items[BOOKIE_SINGLES_MAX];
    unsigned count;
    struct rt_buf bodies;
    size_t read_bytes;  // from the file
};

// Returns false if there is no room for the entry.
bool bookie_singles_add(struct bookie_singles *singles, int64_t entry);
void bookie_singles_read_now(struct bookie_singles *singles, struct rt_file *file,
                             const struct bookie_location *location);
// Returns a verified entry. Empty: the whole extent has to be loaded for it.
struct rt_bytes bookie_singles_find(const struct bookie_singles *singles, int64_t entry);

#endif
