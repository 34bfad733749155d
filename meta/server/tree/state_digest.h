// The digest of the replicated state: the sum of the hashes of all znodes and sessions. A change
// subtracts the old hash and adds the new one. So the digest depends only on the state, not on the
// order of changes.
#ifndef GEMINGA_META_SERVER_TREE_STATE_DIGEST_H
#define GEMINGA_META_SERVER_TREE_STATE_DIGEST_H

#include "meta/server/tree/overlay.h"

uint64_t meta_hash_bytes(uint64_t seed, struct rt_bytes bytes);
uint64_t meta_path_digest(struct rt_bytes path);
uint64_t meta_payload_digest(size_t size, uint32_t crc);  // of the data or the ACL of a znode
uint64_t meta_znode_digest(uint64_t path_digest, const struct meta_znode *node,
                           uint64_t data_digest, uint64_t acl_digest);
uint64_t meta_node_digest(uint64_t path_digest, const struct meta_node_state *state);
uint64_t meta_session_digest(const struct meta_session *session);

#endif
