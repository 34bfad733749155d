// The epoch detects that a bookie's directories were restored from an older, consistent copy. It is
// a counter that grows at each start and stop, and every few seconds while the bookie stores
// anything. A new value is durable on the disk before it is sent to the metadata service. So if the
// disk has a lower value than the metadata, the disk was rolled back. Restoring both together does
// not look like that.
//
// A rolled-back bookie reports damage and runs the mild check (integrity/loss_check.h). That check
// needs no operator, even if all bookies were restored from snapshots older than the metadata.
//
// The epoch is stored as 16 hexadecimal digits in current/EPOCH of the first journal directory, and
// in the node <root>/underreplication/epoch-<id>. Any other content counts as 0.
//
// Loop: the bookie's.
#ifndef GEMINGA_BOOKIE_SERVER_NODE_EPOCH_H
#define GEMINGA_BOOKIE_SERVER_NODE_EPOCH_H

#include "bookie/server/node/shard_visit.h"

#define BOOKIE_EPOCH_PARENT "underreplication"
#define BOOKIE_EPOCH_PREFIX BOOKIE_EPOCH_PARENT "/epoch-"

// Embedded in the bookie, and zero-initialised.
struct bookie_epoch {
    uint64_t value;
    uint64_t changes, changes_seen;  // in all shards: at this look, and at the one before
    bool is_started, is_writing, is_sending, is_closing;
    rt_err err;
    struct rt_timer timer;
    struct bookie_visit visit;
    struct rt_work work;
    struct meta_client_op op;
};

uint64_t bookie_epoch_parse(struct rt_bytes text);
// Compares the disk with `recorded`, the value in the metadata. Returns whether the disk is behind.
bool bookie_epoch_open_now(struct bookie_node *node, uint64_t recorded);
// Starts advancing the epoch; needs the registrar. If the disk was behind, the shards must already
// have stored that fact.
void bookie_epoch_start(struct bookie_node *node);
// Sends a last value without waiting for the answer, then runs `part_closed` of the bookie. Returns
// false if there is nothing to do.
bool bookie_epoch_close(struct bookie_node *node);

#endif
