// The index: locations of extents, ledger records, ledger files and the state of the store, in the
// key-value store.
//
//   COLUMN     KEY                                   VALUE (big-endian; each begins with version 1)
//   default    "state"                               owner, next file, generation, marks
//              "flags"                               enum bookie_store_flag; absent: none
//   ledgers    ledger                                flags, key, last entry, span, explicit LAC
//   extents    ledger, first entry, generation       last entry, count, file, offset, sizes
//   files      file                                  directory, size, live bytes
//   commits    number of a batch                     nothing; see COMMITS below
//
// The state has version 2 while it lists direct files (direct.h), whose ids then follow the marks.
// Releases that do not replay such files refuse it.
//
// Ledger ids in keys have their highest bit inverted, so that the keys sort like the signed ids.
// Extents of a ledger may overlap, because recovery writes entries again and adds may arrive out of
// order. The generation, which is the number of the flush, tells which extent is newer. No extent
// of a ledger spans more entry ids than span_max in the ledger's record, which limits how far back
// a lookup has to search.
//
// Functions that end in _now may access the disk. Only workers and the start-up call them.
#ifndef GEMINGA_BOOKIE_SERVER_STORE_INDEX_H
#define GEMINGA_BOOKIE_SERVER_STORE_INDEX_H

#include "bookie/server/store/extent.h"
#include "bookie/server/store/store.h"
#include "runtime/kv.h"

enum bookie_column {
    BOOKIE_COLUMN_DEFAULT,
    BOOKIE_COLUMN_LEDGERS,
    BOOKIE_COLUMN_EXTENTS,
    BOOKIE_COLUMN_FILES,
    BOOKIE_COLUMN_COMMITS,
    BOOKIE_COLUMNS
};

enum { BOOKIE_LEDGER_KEY = 8, BOOKIE_EXTENT_KEY = 24 };

struct bookie_state {
    uint64_t owner;       // random id of the store, also in every ledger file
    uint64_t next_file;   // this id and higher ones were never used in the index
    uint64_t generation;  // of the last flush
    struct bookie_mark marks[BOOKIE_JOURNALS_MAX];
    unsigned mark_count;
    uint64_t direct_files[BOOKIE_DIRECT_FILES_MAX];  // oldest first
    unsigned direct_count;
};

bool bookie_state_lists(const struct bookie_state *state, uint64_t direct_file);

// The location of an extent.
struct bookie_location {
    int64_t ledger, first, last;
    uint64_t generation;
    uint32_t count;
    uint32_t plain_size, stored_size;  // stored_size is without the header
    uint64_t file, offset;
};

struct bookie_location bookie_location_of(const struct bookie_extent_head *head, uint64_t file,
                                          uint64_t offset);

struct bookie_file_record {
    uint64_t id, size, live_bytes;
    uint32_t dir;  // index of the directory when the record was written
};

rt_err bookie_index_open_now(struct rt_machine *machine, const char *path, size_t cache_bytes,
                             struct rt_kv **kv, struct rt_why *why);
// RT_ENOTFOUND: the store is new. RT_EUNSUPPORTED: it was written by a later version of geminga;
// the version of this record stands for all formats of the store.
rt_err bookie_index_state_now(struct rt_kv *kv, struct bookie_state *state);
void bookie_index_put_state(struct rt_kv_batch *batch, const struct bookie_state *state);
void bookie_state_write(const struct bookie_state *state, struct rt_buf *out);
rt_err bookie_state_read(struct rt_bytes value, struct bookie_state *state);
rt_err bookie_index_flags_now(struct rt_kv *kv, unsigned *flags);
void bookie_index_put_flags(struct rt_kv_batch *batch, unsigned flags);

// COMMITS. The key-value store takes a damaged record of its log or manifest for the end of that
// file, and opens without the batches behind it. So the batches are numbered. Batch N puts the key
// of N and deletes that of N - 1; the first one puts the key of 0, too. If batches are lost between
// others, a third key remains or that of 0 is missing. Lost last batches show against the
// watermark.
//
// The column is the last one, because RocksDB adds the tables of a replayed log to its manifest
// column by column: a cut manifest lacks this one if it lacks any. Earlier releases ignore it.

void bookie_index_put_commit(struct rt_kv_batch *batch, uint64_t number);
// Reads the state and the number of the last batch, and checks that no batch is lost. Also reads
// up to `records_max` records of each column, so that damaged blocks are found. `watermark` may be
// NULL. RT_ENOTFOUND: the index is new. RT_ECORRUPT, RT_EIO, RT_EUNSUPPORTED.
rt_err bookie_index_check_now(struct rt_kv *kv, const struct bookie_store_watermark *watermark,
                              uint64_t records_max, struct bookie_state *state, uint64_t *commit,
                              struct rt_why *why);

// LEDGERS
void bookie_ledger_key(int64_t id, uint8_t key[static BOOKIE_LEDGER_KEY]);
rt_err bookie_ledger_key_read(struct rt_bytes key, int64_t *id);
// `last_entry` is the last entry that is on disk after the flush.
void bookie_ledger_record_write(const struct bookie_ledger *ledger, int64_t last_entry,
                                struct rt_buf *out);
// `ledger` must be zero except for its id.
rt_err bookie_ledger_record_read(struct rt_bytes value, struct bookie_ledger *ledger);

// FILES
void bookie_index_put_file(struct rt_kv_batch *batch, const struct bookie_file_record *file);
void bookie_index_delete_file(struct rt_kv_batch *batch, uint64_t id);
rt_err bookie_file_record_read(struct rt_bytes key, struct rt_bytes value,
                               struct bookie_file_record *file);

// EXTENTS
void bookie_index_put_extent(struct rt_kv_batch *batch, const struct bookie_location *location);
void bookie_index_delete_extent(struct rt_kv_batch *batch, const struct bookie_location *location);
void bookie_index_delete_ledger(struct rt_kv_batch *batch, int64_t id);  // with all its extents
rt_err bookie_location_read(struct rt_bytes key, struct rt_bytes value,
                            struct bookie_location *location);

rt_err bookie_index_extent_now(struct rt_kv *kv, int64_t ledger, int64_t first, uint64_t generation,
                               struct bookie_location *location);

enum { BOOKIE_FINDER_WINDOW = 8 };

// Searches the extents of one ledger in a consistent view of the index. A search near the one
// before needs no seek in the key-value store.
struct bookie_finder {
    struct rt_kv_iter *iter;
    int64_t ledger;
    uint32_t span_max;
    // A ring of the extents that the iterator has passed last. It stands at the newest of them.
    struct bookie_location window[BOOKIE_FINDER_WINDOW];
    size_t count, at;     // since the last seek: extents passed; the next one to return
    int64_t known_above;  // the window lacks no passed extent whose first entry is above this
    rt_err end;           // why the iterator cannot go on; RT_OK: it can
};
// snapshot: NULL for the current state of the index.
void bookie_finder_init(struct bookie_finder *finder, struct rt_kv *kv,
                        const struct rt_kv_snapshot *snapshot, int64_t ledger, uint32_t span_max);
void bookie_finder_fini(struct bookie_finder *finder);
// Finds the newest extent with a generation below `before` whose range includes the entry. In an
// extent with gaps the entry may still be missing. RT_ENOTFOUND, RT_ECORRUPT, RT_EIO.
rt_err bookie_finder_find(struct bookie_finder *finder, int64_t entry, uint64_t before,
                          struct bookie_location *found);
// Iterates over the extents that may overlap the entries `from` to `to`, ordered by first entry and
// generation. `begins` is true for the first call. RT_ENOTFOUND: the end.
rt_err bookie_finder_near(struct bookie_finder *finder, int64_t from, int64_t to, bool begins,
                          struct bookie_location *location);
// Whether a newer extent overlaps this one, which may therefore contain replaced entries.
rt_err bookie_finder_is_covered(struct bookie_finder *finder,
                                const struct bookie_location *location, bool *is_covered);
// Iterates over all extents of the ledger in order. `has_begun` is false for the first call.
// RT_ENOTFOUND: the end.
rt_err bookie_finder_each(struct bookie_finder *finder, bool *has_begun,
                          struct bookie_location *location);

#endif
