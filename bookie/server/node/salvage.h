// Opens the store and the journals of a shard although they are damaged.
//
// Everything that verifies is saved, and the store gets the flag BOOKIE_STORE_UNCHECKED before any
// evidence is removed. So the loss check (integrity/loss_check.h) runs before the bookie serves,
// also after a crash in between, and the upkeep then copies what is missing from other replicas.
//
// A bookie that has the only replicas (`refuses_loss`) goes on only if nothing is lost. Else it
// fails, so that its operator can choose between a backup and `salvages`.
//
// Blocks; on the shard's loop.
#ifndef GEMINGA_BOOKIE_SERVER_NODE_SALVAGE_H
#define GEMINGA_BOOKIE_SERVER_NODE_SALVAGE_H

#include "bookie/server/node/shard.h"

// Sets shard->store.
rt_err bookie_salvage_store_open_now(struct bookie_shard *shard,
                                     struct bookie_store_options *options, struct rt_why *why);
// Sets shard->journals[index]. Needs the store and the core.
rt_err bookie_salvage_journal_open_now(struct bookie_shard *shard, unsigned index,
                                       struct bookie_journal_options *options, struct rt_why *why);

// A flag of the store, besides those of enum bookie_store_flag: both watermark files were created
// durably. A new store and a rebuilt index lack it, and earlier releases clear it.
enum { BOOKIE_SHARD_HAS_WATERMARKS = 1 << 5 };

// Treats a lost watermark as damage, because the journal or the index may have lost its end
// unnoticed. A bookie that has the only replicas just reports it. Needs the store; call it before
// the watermarks are created again.
rt_err bookie_salvage_watermarks_check_now(struct bookie_shard *shard, struct rt_why *why);

#endif
