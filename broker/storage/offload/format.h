// The two objects of an offloaded ledger, byte for byte as Pulsar's brokers write and read them
// (docs/protocols/pulsar-offload.md, 3 and 4). Pure.
//
// The DATA object is a sequence of blocks. A block has a header, whole entries, and padding if the
// next entry does not fit. The INDEX object has the ledger's metadata and the place of each block.
// The format has no checksums, so a decoder checks that lengths, entry ids and offsets agree.
#ifndef GEMINGA_BROKER_STORAGE_OFFLOAD_FORMAT_H
#define GEMINGA_BROKER_STORAGE_OFFLOAD_FORMAT_H

#include "proto/bookkeeper/ledger_metadata.h"

enum { OFFLOAD_BLOCK_HEADER_SIZE = 128, OFFLOAD_ENTRY_HEADER_SIZE = 12, OFFLOAD_KEY_SIZE = 100 };

// Names of both objects of one attempt to offload a ledger.
struct offload_keys {
    char data[OFFLOAD_KEY_SIZE], index[OFFLOAD_KEY_SIZE];
};
void offload_keys_build(struct offload_keys *keys, int64_t uid_msb, int64_t uid_lsb,
                        int64_t ledger);
// Parses the name of a data or index object. Returns false for the name of any other object.
bool offload_key_parse(const char *key, int64_t *uid_msb, int64_t *uid_lsb, int64_t *ledger);

struct offload_block {
    int64_t first_entry;
    uint32_t part;    // 1 for the first block
    uint64_t offset;  // of its header in the data object
};

// The place of an entry's header in the data object. Offset 0: none.
struct offload_place {
    int64_t entry;
    uint64_t offset;
};

// THE INDEX

struct offload_index {
    struct proto_ledger_metadata ledger;  // closed, with at least one entry
    uint64_t data_size;                   // of the data object
    uint64_t block_header_size;
    const struct offload_block *blocks;  // ascending
    size_t block_count;
};
void offload_index_encode(const struct offload_index *index, struct rt_buf *out);
// Decodes an index, which borrows from the bytes and the arena. Fails with RT_ECORRUPT if it is
// truncated or inconsistent, and with RT_EUNSUPPORTED for an index of several ledgers, which no
// release of Pulsar has written.
rt_err offload_index_decode(struct rt_bytes bytes, struct rt_arena *arena,
                            struct offload_index *index, struct rt_why *why);
// Returns the block that has the entry, which must be one of the ledger's.
const struct offload_block *offload_index_find(const struct offload_index *index, int64_t entry);

// WRITING THE DATA OBJECT

// Lengths of blocks depend on what is left of the ledger, so its size has to be known.
struct offload_writer {
    int64_t entries;       // of the ledger
    uint64_t payload;      // bytes of all entries
    uint64_t block_max;    // maximum size of a block
    uint64_t size;         // bytes of the object until now
    struct rt_buf blocks;  // struct offload_block
    int64_t next;          // private, as are all below
    uint64_t written, block_end;
};
void offload_writer_init(struct offload_writer *writer, int64_t entries, uint64_t payload,
                         uint64_t block_max);
// Appends the next entry to `out`. An entry larger than block_max gets a larger block to itself.
// Fails with RT_ECORRUPT if the ledger has more than the writer was told.
rt_err offload_writer_add(struct offload_writer *writer, struct rt_bytes entry, struct rt_buf *out);
bool offload_writer_is_done(const struct offload_writer *writer);  // it has all entries and bytes
void offload_writer_fini(struct offload_writer *writer);

// READING THE DATA OBJECT

struct offload_entry {
    int64_t entry;
    uint32_t size;  // of the payload, which follows the header
};
// Decodes the header of an entry. Returns false at padding or at a block's header: the next entry
// is then at the start of the next block.
bool offload_entry_decode(const uint8_t header[OFFLOAD_ENTRY_HEADER_SIZE],
                          struct offload_entry *entry);

#endif
