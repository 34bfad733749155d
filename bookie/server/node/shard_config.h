// The directories and the memory of a shard.
//
// Shard 0 uses the configured directories themselves, as a bookie with one shard does. Shard N has
// a folder shard-N in each ledger directory, in the index directory, and in one journal directory.
#ifndef GEMINGA_BOOKIE_SERVER_NODE_SHARD_CONFIG_H
#define GEMINGA_BOOKIE_SERVER_NODE_SHARD_CONFIG_H

#include "bookie/server/node/bk_config.h"
#include "runtime/arena.h"

// Makes the configuration of a bookie that would consist of this shard only. It borrows from
// `config` and `arena`, and must not be passed to bookie_config_fini().
void bookie_shard_config_derive(const struct bookie_config *config, unsigned shard,
                                unsigned shard_count, struct rt_arena *arena,
                                struct bookie_config *own);
// Returns which configured ledger directory contains ledger directory `dir` of a shard. Each shard
// begins with another directory, so that shards that flush together write to different disks.
unsigned bookie_shard_ledger_dir(const struct bookie_config *config, unsigned shard, unsigned dir);
// Returns N for the name shard-N, and 0 for any other name.
unsigned bookie_shard_of_folder(struct rt_bytes name);
// The folder with the segments of a journal. `own` is the configuration of a shard.
const char *bookie_shard_journal_path(const struct bookie_config *own, unsigned journal,
                                      struct rt_arena *arena);

#endif
