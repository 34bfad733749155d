// Compares the trees of the members. Each member sends the digest of its tree to all others at
// intervals, and remembers its own digests of the latest entries.
//
// The leader's tree gets no special trust. A member is confirmed if a majority of the voters has
// the same tree. A member that differs from a confirmed one discards its data and fetches them
// again. If no tree has a majority, all members keep their data and report the problem.
#include <inttypes.h>

#include "meta/server/replica/replica_internal.h"
#include "meta/server/tree/state_digest.h"
#include "runtime/digest/crc32c.h"

enum { SEND_MS = 2000, REMEMBERED = 4096 };

struct own_digest {
    uint64_t index, digest;
};

struct peer_digest {
    uint64_t id;                   // 0: unused
    struct meta_peer_digest told;  // index 0: none waits to be compared
    bool agrees, differs;          // at the last comparison
};

struct replica_digests {
    struct own_digest own[REMEMBERED];  // indexed by the entry's index, modulo the size
    struct peer_digest peers[RAFT_MEMBERS_MAX];
    uint64_t send_ns;
};

struct replica_digests *replica_digests_new(void) {
    return RT_NEW(struct replica_digests);
}

static uint64_t bytes_digest(struct rt_bytes bytes) {
    return meta_payload_digest(bytes.size, rt_crc32c(0, bytes));
}

// Leaves out /zookeeper/config. Each founding member fills it from its own server lines, whose
// client addresses and election ports may differ.
static struct own_digest tree_digest(struct meta_store *store) {
    const struct rt_bytes path = RT_BYTES_LITERAL("/zookeeper/config");
    const struct meta_znode *lines = meta_store_find_now(store, path);
    struct meta_store_totals totals = meta_store_totals(store);
    if (meta_store_failure(store)) return (struct own_digest){0};
    if (lines)
        totals.digest -= meta_znode_digest(meta_path_digest(path), lines, bytes_digest(lines->data),
                                           bytes_digest(lines->acl));
    return (struct own_digest){totals.applied.index, totals.digest};
}

void replica_digests_record(struct meta_replica *replica) {
    if (raft_config(replica->raft)->count == 1) return;
    struct own_digest own = tree_digest(replica->store);
    replica->digests->own[own.index % REMEMBERED] = own;
}

static struct peer_digest *peer_find(const struct meta_replica *replica, uint64_t id) {
    for (unsigned i = 0; i < RAFT_MEMBERS_MAX; i++) {
        if (replica->digests->peers[i].id == id) return &replica->digests->peers[i];
    }
    return NULL;
}

void replica_digests_forget(struct meta_replica *replica, uint64_t id) {
    struct peer_digest *peer = peer_find(replica, id);
    if (peer) *peer = (struct peer_digest){0};
}

rt_err replica_receive_digest(struct meta_replica *replica, uint64_t from, struct rt_bytes frame) {
    struct meta_peer_digest told;
    if (meta_peer_digest_decode(frame, &told)) return RT_EPROTO;
    if (!raft_config_is_voter(raft_config(replica->raft), from)) return RT_OK;
    struct peer_digest *peer = peer_find(replica, from);
    if (!peer) peer = peer_find(replica, 0);
    if (!peer) return RT_OK;
    peer->id = from;
    peer->told = told;
    return RT_OK;
}

static bool majority_agrees_on_digest(const struct meta_replica *replica) {
    const struct raft_config *config = raft_config(replica->raft);
    unsigned voters = 0, agreeing = 0;
    for (unsigned i = 0; i < config->count; i++) {
        uint64_t id = config->members[i].id;
        if (!raft_config_is_voter(config, id)) continue;
        const struct peer_digest *peer = peer_find(replica, id);
        voters++;
        agreeing += id == replica->options.node_id || (peer && peer->agrees);
    }
    return agreeing > voters / 2;
}

bool replica_digests_differ(const struct meta_replica *replica) {
    for (unsigned i = 0; i < RAFT_MEMBERS_MAX; i++) {
        if (replica->digests->peers[i].differs) return true;
    }
    return false;
}

// Returns false if the majority has another tree.
static bool peer_compare(struct meta_replica *replica, struct peer_digest *peer) {
    const struct meta_peer_digest told = peer->told;
    const struct own_digest *own = &replica->digests->own[told.index % REMEMBERED];
    if (!told.index || own->index != told.index) return true;
    bool differed = peer->differs;
    peer->told.index = 0;
    peer->agrees = own->digest == told.digest;
    peer->differs = !peer->agrees;
    if (peer->differs && !differed)
        rt_log_error("meta", "another member has a different tree peer=%" PRIu64 " index=%" PRIu64,
                     peer->id, told.index);
    // Requires two mismatches in a row: the peer may have been damaged after it was confirmed.
    return !(peer->differs && differed && told.is_confirmed && !majority_agrees_on_digest(replica));
}

static void digest_send(struct meta_replica *replica) {
    const struct raft_config *config = raft_config(replica->raft);
    if (config->count == 1) return;
    const struct own_digest tree = tree_digest(replica->store);
    const struct meta_peer_digest own = {tree.index, tree.digest,
                                         majority_agrees_on_digest(replica)};
    rt_buf_clear(&replica->frame);
    struct rt_writer w = rt_writer_into(&replica->frame);
    meta_peer_digest_encode(&own, &w);
    for (unsigned i = 0; i < config->count; i++)
        meta_peers_send(replica->peers, config->members[i].id, rt_buf_bytes(&replica->frame));
}

bool replica_digests_tick(struct meta_replica *replica) {
    struct replica_digests *digests = replica->digests;
    uint64_t now = rt_loop_now(replica->loop);
    replica_digests_record(replica);  // after the start or a snapshot, no entry has been applied
    for (unsigned i = 0; i < RAFT_MEMBERS_MAX; i++) {
        if (!peer_compare(replica, &digests->peers[i])) return false;
    }
    if (now < digests->send_ns) return true;
    digests->send_ns = now + SEND_MS * RT_NS_PER_MS;
    digest_send(replica);
    return true;
}
