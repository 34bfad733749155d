// The fine index of an offloaded ledger. Pure.
//
// Pulsar's index has one seek point for each block of 64 MiB. The fine index has a ROW for each
// MiB, with the times and offsets of its entries. Within a row, each seek point is a MARK. A mark
// has a checksum of the bytes that Pulsar's checksum leaves out, such as Kafka's offsets. The fine
// index is stored as custom metadata in Pulsar's index, which other brokers ignore.
#ifndef GEMINGA_BROKER_STORAGE_OFFLOAD_FINE_INDEX_H
#define GEMINGA_BROKER_STORAGE_OFFLOAD_FINE_INDEX_H

#include "broker/storage/log/source.h"
#include "broker/storage/offload/format.h"

#define OFFLOAD_FINE_KEY RT_BYTES_LITERAL("geminga.index")

// The entries from `begin` up to, but not including, `end`.
struct offload_extent {
    struct offload_place begin, end;
};

struct offload_row {
    struct offload_extent extent;
    struct managed_outline outline;  // without `before` and `behind`
    struct rt_bytes marks;           // private
};

struct offload_fine_index {
    const struct offload_row *rows;
    size_t row_count;  // 0: the ledger has no fine index
    bool has_checksums;
};
// Extracts the fine index from Pulsar's index; it borrows from that and the arena. Fails with
// RT_ECORRUPT if it is damaged or belongs to another object, and with RT_EUNSUPPORTED for a later
// version. After an error it has no rows.
rt_err offload_fine_decode(const struct offload_index *index, struct rt_arena *arena,
                           struct offload_fine_index *fine);
// These return the last row or mark that begins at or before both the entry and the offset of
// `place`. `place` must not lie before the first entry.
const struct offload_row *offload_fine_row(const struct offload_fine_index *fine,
                                           struct offload_place place);
struct offload_extent offload_fine_mark(const struct offload_fine_index *fine,
                                        struct offload_place place);
// Verifies the checksum of the mark that contains `entry`; `bytes` are that mark's. It covers only
// what the entries' own checksums leave out. The index must have checksums.
bool offload_fine_verify(const struct offload_fine_index *fine, const struct offload_index *index,
                         int64_t entry, struct rt_bytes bytes);

struct offload_fine_writer {
    uint64_t earliest_ms, latest_ms;  // of all entries, as in struct managed_outline
    uint64_t row_max, mark_min;       // private from here; sizes in bytes
    struct rt_buf rows, marks;
    struct offload_place row, mark;  // where the open ones begin
    struct managed_outline outline;
    uint32_t checksum;
    int64_t next;
};
void offload_fine_writer_init(struct offload_fine_writer *writer, uint64_t ledger_size);
// Adds the next entry, whose header is at this offset of the data object.
void offload_fine_writer_add(struct offload_fine_writer *writer, uint64_t offset,
                             struct rt_bytes entry);
// Encodes Pulsar's index with the fine index in it. Call it after all entries were added.
void offload_fine_writer_end(struct offload_fine_writer *writer, const struct offload_index *index,
                             struct rt_buf *out);
void offload_fine_writer_fini(struct offload_fine_writer *writer);

#endif
