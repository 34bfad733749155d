// The memory that replicators may fill while the broker's memory is scarce. Entries on their way to
// a cluster that hangs keep their memory, so the replicators of all topics to this cluster share a
// bounded part of the memory limit. A cluster that works is not held up by another one that hangs.
//
// Loop: the topics'.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_MEMORY_SHARE_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_MEMORY_SHARE_H

#include <stdbool.h>
#include <stddef.h>

#include "runtime/err.h"

struct replication_share {
    size_t used_bytes;
};

// Returns the part of the memory limit for one cluster and one loop.
size_t replication_share_limit(size_t limit_bytes, unsigned clusters, unsigned loops);
// Reserves `bytes` for a replicator, which has `*held`. Returns false if the other replicators have
// reserved too much. The first one always gets its bytes, so that replication goes on.
[[nodiscard]]
bool replication_share_reserve(struct replication_share *share, size_t limit_bytes, size_t *held,
                               size_t bytes);
// Sets a replicator's reservation to `bytes`; 0 releases all of it.
void replication_share_set(struct replication_share *share, size_t *held, size_t bytes);

#endif
