// Keeps Pulsar from moving the cluster's metadata to a store to which this bookie cannot follow.
//
// Pulsar can migrate the metadata from ZooKeeper to Oxia while the cluster runs (PIP-454). It
// copies when the node /pulsar/migration-coordinator/participants has no children left. Apache's
// bookies with Pulsar's metadata driver have an ephemeral node there, and delete it once they are
// registered in the new store. This bookie has such a node too, but only speaks ZooKeeper's
// protocol, so it keeps the node. Pulsar then gives up the migration after a minute, and names the
// bookie in its log. Without the node the brokers would lose all entries of this bookie.
//
// Early versions of Pulsar copy after that minute all the same. Then the bookie goes on to serve
// the ledgers that it has, as Apache's bookies do, and deletes none of them (upkeep/metadata.h).
//
// Loop: the bookie's.
#ifndef GEMINGA_BOOKIE_SERVER_NODE_MIGRATION_H
#define GEMINGA_BOOKIE_SERVER_NODE_MIGRATION_H

#include "meta/client/client.h"

struct bookie_migration {
    struct meta_client *client;  // private, as are all members
    const char *bookie_id;
    struct meta_client_op op;
    struct meta_client_watch watch;
    bool is_busy, starts_again, has_joined;
    bool has_reported_start, has_reported_end;
};

// Takes part in metadata migrations until the client's session ends. The bookie must not close the
// session before it stops. The struct must exist until the client is closed.
void bookie_migration_join(struct bookie_migration *migration, struct meta_client *client,
                           const char *bookie_id);

#endif
