// The operator's key, and the keys that are derived from it. Pure, but for reading the file.
//
//   key of backups   HMAC-SHA-256(operator's key, "backup"): for manifests and snapshots
//   key of a ledger  HMAC-SHA-256(key of backups, "ledger", be64 id, be64 identity): for pieces
//
// With a manifest of version 1 or 2, the snapshot is sealed with the operator's key itself, and
// pieces are clear. So such a manifest cannot be put in the place of a later one.
#ifndef GEMINGA_BROKER_STORAGE_BACKUP_KEY_H
#define GEMINGA_BROKER_STORAGE_BACKUP_KEY_H

#include "runtime/digest/seal.h"
#include "runtime/machine.h"

enum { BACKUP_KEY_TEXT_MIN = 32 };

struct backup_key {
    uint8_t bytes[RT_SEAL_KEY_SIZE];
};
// Derives the key as the SHA-256 of the text without trailing white space. Fails with RT_EINVAL if
// the text is too short.
rt_err backup_key_parse(struct rt_bytes text, struct backup_key *key, struct rt_why *why);
rt_err backup_key_read_now(struct rt_machine *machine, const char *path, struct backup_key *key,
                           struct rt_why *why);

// Returns HMAC-SHA-256(key, label, subject).
struct backup_key backup_key_derive(const struct backup_key *key, const char *label,
                                    struct rt_bytes subject);
struct backup_key backup_key_of_backups(const struct backup_key *operators);

#endif
