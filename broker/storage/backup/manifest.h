// The manifest of a backup: all its ledgers, and the pieces that have their entries. It is written
// last, so a backup exists once its manifest does. It has no secrets and no names of topics. Pure.
//
// MANIFEST  4 bytes  "GBKM"
//           u8       version, 3
//           32 bytes HMAC-SHA-256(key of backups, "manifest", SHA-256 of the compressed body)
//           *        the body, compressed (fields.h)
//           be32     CRC32C of all the above
//
// The body has the members of struct backup_manifest in their order: numbers as varints, texts
// behind their size. Of each ledger follow the difference to the id before, the identity (be64),
// the length, `is_cut_short` (u8) and the pieces (piece.h).
//
// Versions 1 and 2 lack the HMAC and `verified_pack`, and their pieces are not sealed. Version 1
// also lacks `lost_lists`.
#ifndef GEMINGA_BROKER_STORAGE_BACKUP_MANIFEST_H
#define GEMINGA_BROKER_STORAGE_BACKUP_MANIFEST_H

#include "broker/storage/backup/piece.h"
#include "runtime/digest/sha256.h"

enum { BACKUP_MANIFEST_BYTES_MAX = 1 << 30 };  // of the plain body

struct backup_ledger {
    int64_t id;
    // Distinguishes this ledger from another with the same id, as can exist after a start from
    // older disks.
    uint64_t identity;
    int64_t length;  // payload bytes of all entries
    const struct backup_piece *pieces;
    size_t piece_count;
    bool is_cut_short;  // the entries behind its pieces could not be read
    // Not stored: the key of backups, if the pieces are sealed and the manifest is unlocked.
    const struct backup_key *key;
};
int64_t backup_ledger_entries(const struct backup_ledger *ledger);
struct backup_key backup_ledger_key(const struct backup_ledger *ledger);  // `key` is not NULL
// Opens a piece in the form in which its pack stores it. The reader borrows from `stored` or
// `plain`. Errors are those of backup_piece_open.
rt_err backup_ledger_piece_open(const struct backup_ledger *ledger,
                                const struct backup_piece *piece, struct rt_bytes stored,
                                struct rt_buf *plain, struct backup_piece_reader *reader);

struct backup_manifest {
    uint64_t id;               // its time in ms since 1970, or more, so that ids only rise
    uint64_t cut_ms;           // wall clock of the cut
    uint64_t zxid;             // of the metadata at the cut
    uint64_t next_ledger;      // no id from this one on was given out before the cut
    uint64_t snapshot_size;    // of the object
    uint64_t uploaded_bytes;   // of the packs that this backup has added
    uint64_t last_whole;       // `id` if it has no gaps; else no later backup is complete
    const char *instance;      // INSTANCEID of the cluster
    const char *cluster;       // its name
    const char *release;       // of the program that wrote the backup
    const char *chroot;        // of the metadata, to which all paths are relative; "": none
    const char *ledgers_root;  // "/ledgers"
    const struct backup_ledger *ledgers;  // ascending
    size_t ledger_count;
    // Pages and records of topics that were missing or damaged. The backup lacks the offloaded
    // ledgers that they list.
    uint64_t lost_lists;
    uint64_t verified_pack;  // the last one that a backup has verified; 0: none

    // The members below are not part of the encoded body.
    const struct backup_key *key;  // of the HMAC and the snapshot; NULL: the manifest is locked
    bool is_sealed;                // it was decoded from version 3
    uint8_t digest[RT_SHA256_SIZE], hmac[RT_SHA256_SIZE];
};

// Appends the encoded manifest to `out`; its `key` must be set. Fails with RT_ETOOBIG if the body
// exceeds its limit.
rt_err backup_manifest_encode(const struct backup_manifest *manifest, struct rt_buf *out);
// Decodes a manifest into the arena. Fails with RT_ECORRUPT, or with RT_EUNSUPPORTED for a later
// version.
rt_err backup_manifest_decode(struct rt_bytes bytes, struct rt_arena *arena,
                              struct backup_manifest *manifest, struct rt_why *why);
// Authenticates a decoded manifest with the operator's key, and sets its `key` and that of its
// ledgers. Returns false if it was made with another key. In versions 1 and 2 only the snapshot
// reveals a wrong key.
bool backup_manifest_unlock(struct backup_manifest *manifest, const struct backup_key *operators,
                            struct rt_arena *arena);
// Returns the number of lost lists and of ledgers that are cut short, and describes them.
size_t backup_manifest_gaps(const struct backup_manifest *manifest, struct rt_why *why);
// Returns the ledger with this id, or NULL if the backup has none.
const struct backup_ledger *backup_manifest_find(const struct backup_manifest *manifest,
                                                 int64_t id);

#endif
