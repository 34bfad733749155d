// The watermarks of a shard: how far its journals and its store are known to be durable.
//
// A file that ends early looks like one whose last write was torn by a crash. Only a record in
// another file can tell the two apart. It is written after the sync that it records, and no answer
// to a client waits for it. So it is behind by about a millisecond after a kill, and by about a
// second after a power loss; damage within this rest leads to the mild check (loss_check.h).
//
// Each watermark is on the disk of the other, so an older state of one disk is noticed too:
//
//   INDEX DIRECTORY/JOURNAL.watermark           for each journal: segment, offset
//   FIRST JOURNAL DIRECTORY/STORE.watermark     owner, commit, and for each file: id, end
//
// A file has two slots, each at the start of a page. A slot is one sector: a CRC32C of the rest,
// the version 1 in 4 bytes, the numbers above in 8 bytes each, zeroes, and a sequence number in the
// last 8 bytes; all big-endian. The slot with the higher sequence number is valid. Writes go to one
// slot until it is synced, then to the other, and at rest both have the same value. So a crash can
// tear only one slot, and a file without a slot that verifies is damaged (node/salvage.h).
// Earlier releases ignore these files, which are then behind, and still true.
//
// Loop: the shard's.
#ifndef GEMINGA_BOOKIE_SERVER_INTEGRITY_WATERMARK_H
#define GEMINGA_BOOKIE_SERVER_INTEGRITY_WATERMARK_H

#include "bookie/server/store/store.h"

// The watermarks that an earlier run has left. All directories in this header are the shard's.
struct bookie_watermarks {
    struct bookie_mark journals[BOOKIE_JOURNALS_MAX];
    struct bookie_store_watermark store;
    bool has_store;
    const char *lost;   // the name of a file that is missing or has no slot that verifies, or NULL
    bool has_bad_slot;  // torn or damaged, so the value may be older than the last one written
};

void bookie_watermarks_read_now(struct rt_machine *machine, const char *index_dir,
                                const char *journal_dir, struct bookie_watermarks *watermarks);
// Removes the store's watermark. Used after the index was rebuilt, because the new index restarts
// its commit numbers.
rt_err bookie_watermark_remove_store_now(struct rt_machine *machine, const char *journal_dir,
                                         struct rt_why *why);

// Writes one of the two watermark files. After an error it logs a warning and stops writing.
struct bookie_watermark_writer;

struct bookie_watermark_writer *bookie_watermark_open_journals_now(struct rt_loop *loop,
                                                                   const char *index_dir);
struct bookie_watermark_writer *bookie_watermark_open_store_now(struct rt_loop *loop,
                                                                const char *journal_dir);
// Whether the file has a durable slot, and no write has failed.
bool bookie_watermark_is_durable(const struct bookie_watermark_writer *writer);
void bookie_watermark_set_journals(struct bookie_watermark_writer *writer,
                                   const struct bookie_mark marks[static BOOKIE_JOURNALS_MAX]);
void bookie_watermark_set_store(struct bookie_watermark_writer *writer,
                                const struct bookie_store_watermark *watermark);
// Writes and syncs the last value, frees the writer, and runs `closed`.
void bookie_watermark_close(struct bookie_watermark_writer *writer, struct rt_task *closed);

#endif
