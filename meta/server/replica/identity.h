// The node's id and cluster on disk, and the members with which a cluster begins.
//
// The file IDENTITY in the data directory has one line of text: "geminga-meta 1 cluster=%016x
// node=%u crc=%08x". A server writes it before any other file, an import after all others. It never
// changes, unless the server leaves a cluster without data (founding.c). If it is damaged or
// missing, it is restored from the hard state.
#ifndef GEMINGA_META_SERVER_REPLICA_IDENTITY_H
#define GEMINGA_META_SERVER_REPLICA_IDENTITY_H

#include "meta/server/replica/replica.h"

#define META_IDENTITY_NAME "IDENTITY"
#define META_CLAIM_NAME "CLAIM"       // meta/server/log/claim_file.c
#define META_DOUBT_NAME "RECOVERING"  // doubt.c
#define META_PEERS_NAME "PEERS"       // progress.c
// A file that an operator creates: the next start of a single server then accepts a loss of data
// (starting.c).
#define META_SALVAGE_NAME "SALVAGE"

struct meta_identity {
    uint64_t cluster, node;
};

rt_err meta_identity_read_now(struct rt_machine *machine, const char *data_dir,
                              struct meta_identity *identity, bool *found, struct rt_why *why);
rt_err meta_identity_write_now(struct rt_machine *machine, const char *data_dir,
                               const struct meta_identity *identity, struct rt_why *why);

// Without members, the configuration has the node alone.
void meta_founding_config(const struct meta_member *members, unsigned count, uint64_t node_id,
                          struct raft_config *config);

#endif
