// The metadata of a backup: the persistent nodes, parents first and without the subtree of the
// ledgers' root, and the metadata of each ledger that the bookies have. They have secrets, so they
// are encrypted and authenticated with the key of backups (key.h). Pure.
//
// SNAPSHOT  4 bytes   "GBKS"
//           u8        version, 1
//           32 bytes  random salt
//           8 bytes   HMAC-SHA-256(key, "check" salt), which tells a wrong key from damage
//           be32      CRC32C of all the above
//           *         chunks: their size as a varint, then compressed records, sealed (seal.h)
//
// Chunks are sealed with HMAC-SHA-256(key, "seal" salt, be64 id of the backup, instance). The nonce
// is the number of the chunk (be64), then 1 for the last chunk and else 0 (be32). So chunks cannot
// be dropped, reordered, or taken from another backup.
//
// RECORD    u8 1, path, data, czxid, mzxid, pzxid, ctime, mtime, version, cversion, aversion,
//                 children, number of ACL entries, and for each: permissions, scheme, id
//           u8 2, ledger id, BookKeeper's metadata
// Numbers are signed varints; bytes stand behind their size.
#ifndef GEMINGA_BROKER_STORAGE_BACKUP_SNAPSHOT_H
#define GEMINGA_BROKER_STORAGE_BACKUP_SNAPSHOT_H

#include "broker/storage/backup/key.h"
#include "proto/zookeeper/zookeeper.h"

enum { BACKUP_SALT_SIZE = 32 };

struct backup_record {
    enum { BACKUP_RECORD_NODE = 1, BACKUP_RECORD_LEDGER } kind;
    struct rt_bytes data;       // of the node, or the encoded metadata of the ledger
    int64_t ledger;             // of a ledger
    struct rt_bytes path;       // of a node, as are all below
    struct proto_zk_stat stat;  // without ephemeral_owner and data_size
    struct proto_zk_acls acl;   // none: open to all
};

struct backup_snapshot_writer {
    struct rt_buf out;    // the next bytes of the object; the caller may clear it after using them
    struct rt_buf chunk;  // private, as are all below
    struct rt_seal seal;
    uint64_t number;
};
// `salt` comes from rt_machine_entropy.
void backup_snapshot_begin(struct backup_snapshot_writer *writer, const struct backup_key *key,
                           const uint8_t salt[BACKUP_SALT_SIZE], const char *instance, uint64_t id);
void backup_snapshot_add(struct backup_snapshot_writer *writer, const struct backup_record *record);
void backup_snapshot_end(struct backup_snapshot_writer *writer);
void backup_snapshot_writer_fini(struct backup_snapshot_writer *writer);

struct backup_snapshot_reader {
    struct rt_reader chunks, records;  // private, as are all below
    struct rt_buf packed, chunk;
    struct rt_arena arena;
    struct rt_seal seal;
    uint64_t number;
};
// Opens a snapshot, borrowing the bytes. Fails with RT_EACCESS if the backup was made with another
// key, RT_ECORRUPT if it is damaged, and RT_EUNSUPPORTED for a later version. The reader must be
// finished even after an error.
rt_err backup_snapshot_open(struct backup_snapshot_reader *reader, struct rt_bytes bytes,
                            const struct backup_key *key, const char *instance, uint64_t id,
                            struct rt_why *why);
// Reads the next record, which is valid until the next call. Returns RT_ENOTFOUND at the end of a
// complete snapshot, and RT_ECORRUPT if it is damaged.
rt_err backup_snapshot_next(struct backup_snapshot_reader *reader, struct backup_record *record,
                            struct rt_why *why);
void backup_snapshot_reader_fini(struct backup_snapshot_reader *reader);

struct proto_zk_acls backup_acl_copy(const struct proto_zk_acls *acl, struct rt_arena *arena);

// Write and read one unencrypted record.
void backup_record_write(struct rt_writer *w, const struct backup_record *record);
bool backup_record_read(struct rt_reader *r, struct rt_arena *arena, struct backup_record *record);

#endif
