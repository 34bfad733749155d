// What a restore leaves in the metadata. Pure.
//
// The record BACKUP_RESTORED_PATH is a JSON object with the members of struct backup_restored. It
// says where the backup is, and how far the brokers have copied it.
//
// The note of each archived ledger (bookie/client/archive.h): u8 version 1, u8 write quorum and u8
// ack quorum that the ledger had, then its pieces (piece.h). Version 2 is for sealed pieces, and
// has the ledger's key (key.h) before them. So a restored cluster needs no key file, and forgets
// each key once its ledger is copied.
#ifndef GEMINGA_BROKER_STORAGE_BACKUP_RESTORED_H
#define GEMINGA_BROKER_STORAGE_BACKUP_RESTORED_H

#include "bookie/client/ledger.h"
#include "broker/storage/backup/place.h"

#define BACKUP_RESTORED_PATH "/admin/restore"
// A property of restored topics: no new message gets an offset below this decimal number.
#define BACKUP_OFFSET_FLOOR "geminga.offsetFloor"
// Like BACKUP_OFFSET_FLOOR, for entries whose offsets are assigned later. It has "LEDGER,FLOOR;"
// for each restore: FLOOR applies to the ledgers from that id on.
#define BACKUP_LEDGER_FLOORS "geminga.ledgerFloors"

struct backup_restored {
    const char *from;          // the URL of the place
    const char *instance;      // of the cluster that was backed up
    const char *new_instance;  // of the restored one
    const char *problem;       // why the last ledger that failed was not copied; "": none
    uint64_t backup, cut_ms, restored_ms;
    uint64_t ledgers_below;  // all archived ledgers have lower ids
    uint64_t ledgers, bytes;
    uint64_t ledgers_left;  // at most; 0: the cluster needs the backup no more
    uint64_t bytes_copied;  // at least
};
void backup_restored_encode(const struct backup_restored *restored, struct rt_buf *out);
// Decodes the record into the arena. Fails with RT_ECORRUPT.
rt_err backup_restored_decode(struct rt_bytes bytes, struct rt_arena *arena,
                              struct backup_restored *restored, struct rt_why *why);
const char *backup_hold_key(const struct backup_place *place,
                            const struct backup_restored *restored, struct rt_arena *arena);

// Credentials for one place, such as that of a broker's own backups. Texts are borrowed; NULL or
// empty: not set.
struct backup_login {
    const char *url, *key_id, *key_secret;
    const struct backup_login *newer;  // takes precedence for its own URL; may be NULL
};
// Parses the location of the backup, and gives it the credentials in `login` if they are for its
// URL.
rt_err backup_restored_place(const struct backup_restored *restored, struct backup_login login,
                             struct rt_arena *arena, struct backup_place *place,
                             struct rt_why *why);

void backup_note_write(struct ledger_preference preference, const struct backup_ledger *ledger,
                       struct rt_buf *out);
struct ledger_preference backup_note_preference(struct rt_bytes note);  // none if it is invalid
// Reads the key from `note`. Returns false if the pieces are not sealed.
bool backup_note_key(struct rt_bytes note, struct backup_key *key);
// Finds the piece with this entry. Returns false if there is none, or `note` is invalid.
bool backup_note_find(struct rt_bytes note, int64_t entry, struct backup_piece *piece);

#endif
