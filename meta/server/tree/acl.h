// Access control lists: storing them, and checking them against the authenticated ids of a
// connection. Pure functions. The rules are in docs/protocols/zookeeper.md, 17.
//
// A stored list is a count (u16), then for each entry the permissions (u32), scheme and id (u16
// size and bytes each). Zero bytes stand for the open list: world:anyone with all permissions.
#ifndef GEMINGA_META_SERVER_TREE_ACL_H
#define GEMINGA_META_SERVER_TREE_ACL_H

#include "proto/zookeeper/zookeeper.h"

// Validates the list of a create or setACL and encodes it for storing. An `auth` entry becomes one
// entry for each authenticated id of the connection (digest, x509, sasl; not ip). Duplicates are
// dropped; the order is kept. PROTO_ZK_ERR_INVALIDACL: empty list, null, unknown scheme, malformed
// id, or `auth` without authenticated ids.
int32_t meta_acl_fix(const struct proto_zk_acls *asked, const struct proto_zk_ids *ids,
                     struct rt_arena *arena, struct rt_bytes *stored);
void meta_acl_decode(struct rt_bytes stored, struct rt_arena *arena, struct proto_zk_acls *acls);
void meta_acl_encode(const struct proto_zk_acls *acls, struct rt_arena *arena,
                     struct rt_bytes *stored);
// Encodes the list of another tree as it is, without validation. RT_ETOOBIG: it does not fit.
rt_err meta_acl_import(const struct proto_zk_acls *acls, struct rt_arena *arena,
                       struct rt_bytes *stored, struct rt_why *why);
// Whether an entry with one of `perms` matches one of the ids. The scheme "super" has all
// permissions.
bool meta_acl_allows(struct rt_bytes stored, int32_t perms, const struct proto_zk_ids *ids);
// For getACL without the ADMIN permission: replaces the id of digest entries by "user:x".
void meta_acl_mask(struct proto_zk_acls *acls, struct rt_arena *arena);

// Returns "user:" and the base64 of the hash of "user:password", in the arena. Text without a colon
// is hashed as a whole, like in ZooKeeper. `algorithm` is that of rt_digest_of(), usually SHA1.
struct rt_bytes meta_digest_id(const char *algorithm, struct rt_bytes user_and_password,
                               struct rt_arena *arena);
// A pattern is an IPv4 or IPv6 address, or "address/bits".
bool meta_ip_is_valid(struct rt_bytes pattern);
bool meta_ip_matches(struct rt_bytes pattern, struct rt_bytes address);

#endif
