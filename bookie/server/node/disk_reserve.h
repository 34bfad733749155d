// Reserves disk space for a start on a full disk, because opening the index and the journals needs
// some. The reserve is a file RESERVE in current/ of the index directory and of each journal
// directory. If a start finds less free space than that, it empties the file. The bookie then stays
// read-only, so that nothing else uses the space, until the disks have enough room to create the
// reserve again.
//
// Deleting needs space too. So a running bookie on a full disk releases up to half of the reserve,
// in small steps. The other half remains for the next start.
//
// Loop: the bookie's; a worker writes the files.
#ifndef GEMINGA_BOOKIE_SERVER_NODE_DISK_RESERVE_H
#define GEMINGA_BOOKIE_SERVER_NODE_DISK_RESERVE_H

#include "bookie/server/node/bk_config.h"
#include "runtime/work.h"

struct bookie_disk_reserve;

struct bookie_disk_reserve_events {
    void (*whole)(struct bookie_disk_reserve_events *events);  // all reserve files exist
};

struct bookie_disk_reserve *bookie_disk_reserve_new(struct rt_machine *machine,
                                                    struct rt_loop *loop,
                                                    const struct bookie_config *config,
                                                    unsigned shard_count,
                                                    struct bookie_disk_reserve_events *events);
// Releases the reserve on disks that are full. Blocks; must run before anything else is opened.
void bookie_disk_reserve_release_if_full_now(struct bookie_disk_reserve *reserve);
// Like bookie_disk_reserve_release_if_full_now, for a process that opens other stores on these
// disks before its bookie.
void bookie_disk_reserve_release_now(struct rt_machine *machine,
                                     const struct bookie_config *config);
bool bookie_disk_reserve_is_released(const struct bookie_disk_reserve *reserve);
// Creates missing reserve files. Call it when the disks are not full; it is cheap if nothing is
// missing.
void bookie_disk_reserve_fill(struct bookie_disk_reserve *reserve);
// Releases a part of the reserve on disks that have too little space to delete ledgers. Call it
// while the disks are full.
void bookie_disk_reserve_shrink(struct bookie_disk_reserve *reserve);
void bookie_disk_reserve_close(struct bookie_disk_reserve *reserve, struct rt_task *closed);

#endif
