// Pieces: consecutive entries of one ledger, the unit in which a backup is checked and read. A
// pack is an object that consists of pieces of any ledgers, one behind the other. Pure.
//
// PIECE   u8       version, 1
//         varint   ledger id, first entry, payload bytes of the ledger before that entry
//         *        for each entry: its size as a varint, and its payload
//         be32     CRC32C of all the above
//
// SEALED  u8       2
//         12 bytes random nonce
//         *        the piece, sealed (seal.h) with the key of its ledger (key.h)
//
// The manifest says which of the two a pack has. Each piece can be read and opened by itself.
#ifndef GEMINGA_BROKER_STORAGE_BACKUP_PIECE_H
#define GEMINGA_BROKER_STORAGE_BACKUP_PIECE_H

#include "broker/storage/backup/key.h"
#include "runtime/arena.h"

enum {
    BACKUP_PIECE_BYTES = 1 << 20,       // a piece ends with the entry that reaches this size
    BACKUP_PIECE_BYTES_MAX = 80 << 20,  // so the largest entry fits
    BACKUP_PACK_NUMBER_BITS = 20
};

// A pack's id combines the id of the backup that wrote it with a number within that backup.
#define BACKUP_PACK(backup, number) ((uint64_t)(backup) << BACKUP_PACK_NUMBER_BITS | (number))
#define BACKUP_OF_PACK(pack) ((pack) >> BACKUP_PACK_NUMBER_BITS)

// Where a piece is.
struct backup_piece {
    uint64_t pack, offset;
    uint32_t size, entries;
    int64_t first_entry;
};

struct backup_piece_writer {
    struct rt_buf bytes;  // of the piece; the caller frees it
    uint32_t entries;
};
// Begins a new piece, which replaces the writer's previous one.
void backup_piece_begin(struct backup_piece_writer *writer, int64_t ledger, int64_t first_entry,
                        int64_t length_before);
// Adds an entry. Returns whether the piece is full and must be ended.
bool backup_piece_add(struct backup_piece_writer *writer, struct rt_bytes payload);
void backup_piece_end(struct backup_piece_writer *writer);  // it has at least one entry

// Sealing and unsealing both replace the content of `out`. `nonce` comes from rt_machine_entropy.
void backup_piece_seal(struct rt_bytes plain, const struct backup_key *key,
                       const uint8_t nonce[RT_SEAL_NONCE_SIZE], struct rt_buf *out);
// Fails with RT_ECORRUPT if the bytes are damaged or belong to another ledger.
rt_err backup_piece_unseal(struct rt_bytes sealed, const struct backup_key *key,
                           struct rt_buf *out);

struct backup_piece_reader {
    int64_t entry;   // the id of the next entry
    int64_t length;  // payload bytes of the ledger before that entry
    struct rt_reader rest;
};
// Validates a whole unencrypted piece and opens it for reading. Fails with RT_ECORRUPT if the bytes
// are damaged or belong to another ledger or range, and with RT_EUNSUPPORTED for a later version.
rt_err backup_piece_open(struct rt_bytes bytes, int64_t ledger, const struct backup_piece *piece,
                         struct backup_piece_reader *reader);
// Reads the next entry, which borrows from the piece's bytes. Returns false if none is left.
bool backup_piece_next(struct backup_piece_reader *reader, struct rt_bytes *payload);

// The pieces of a ledger, from entry 0 on and without gaps: their number, then for each the
// difference to the pack before (signed), offset, size and number of entries, all as varints.
void backup_pieces_write(struct rt_writer *w, const struct backup_piece *pieces, size_t count);
struct backup_piece *backup_pieces_read(struct rt_reader *r, struct rt_arena *arena, size_t *count);

#endif
