// Copies the archived ledgers of a restored cluster to its bookies, the newest first, while the
// cluster serves. The leader of the brokers does it. It renews the hold on the backup (place.h),
// writes its progress to BACKUP_RESTORED_PATH, and deletes the hold when no ledger is left. In a
// cluster that was not restored, it reads that path once.
//
// Loop: the context's.
#ifndef GEMINGA_BROKER_STORAGE_BACKUP_REFILL_H
#define GEMINGA_BROKER_STORAGE_BACKUP_REFILL_H

#include "broker/storage/backup/restored.h"
#include "broker/storage/log/managed.h"

struct backup_refill {
    // Set by the caller, who zeroes the last member.
    const struct managed_context *context;
    struct ledger_shape shape;  // the least that a ledger gets
    uint64_t bytes_per_s;       // 0: no limit
    unsigned disk_percent;  // A ledger that would fill a bookie beyond this stays in the backup.
    struct backup_login login;
    bool (*leads)(struct backup_refill *refill);
    struct backup_refill_state *state;  // private
};

void backup_refill_open(struct backup_refill *refill);
// Also accepts a refill that was never opened, which is why it takes `loop`.
void backup_refill_close(struct backup_refill *refill, struct rt_loop *loop,
                         struct rt_task *closed);

#endif
