#include "broker/features/replication/memory_share.h"

enum { PART = 8 };  // of the memory limit, for all clusters and loops

size_t replication_share_limit(size_t limit_bytes, unsigned clusters, unsigned loops) {
    return limit_bytes / PART / (clusters ? clusters : 1) / (loops ? loops : 1);
}

bool replication_share_reserve(struct replication_share *share, size_t limit_bytes, size_t *held,
                               size_t bytes) {
    size_t others = share->used_bytes - *held;
    if (others && others + bytes > limit_bytes) return false;
    replication_share_set(share, held, bytes);
    return true;
}

void replication_share_set(struct replication_share *share, size_t *held, size_t bytes) {
    share->used_bytes = share->used_bytes - *held + bytes;
    *held = bytes;
}
