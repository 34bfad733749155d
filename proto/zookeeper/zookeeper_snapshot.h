// ZooKeeper's snapshot file as a sequence of items, so that a file of any size can be read and
// written piece by piece. The encoding is that of zookeeper.h.
//
//   ITEM           FIELDS
//   HEADER         "ZKSN", int 2, long -1, int number of sessions
//   SESSION        long id, int timeout in ms
//   ACL_COUNT      int number of lists
//   ACL            long key, vector of ACL entries
//   NODE           string path (empty for the root), buffer data, long key of its list, then czxid,
//                  mzxid, ctime, mtime, int version, int creates, int aversion, owner, pzxid
//   END            string "/", then a seal
//   DIGEST         long zxid, int version, long digest, then a seal; since ZooKeeper 3.6, optional
//
// A seal is the Adler-32 of all bytes before it, as a long, and the string "/". Parents come before
// their children. ZooKeeper writes the file while the tree changes: the nodes may reflect any of
// the transactions from the zxid in the file's name up to the zxid of DIGEST.
#ifndef GEMINGA_PROTO_ZOOKEEPER_ZOOKEEPER_SNAPSHOT_H
#define GEMINGA_PROTO_ZOOKEEPER_ZOOKEEPER_SNAPSHOT_H

#include "proto/zookeeper/zookeeper_state.h"

enum { PROTO_ZK_ACL_KEY_OPEN = -1 };  // world:anyone with all permissions, which has no ACL item

enum proto_zk_item_kind {
    PROTO_ZK_ITEM_HEADER,
    PROTO_ZK_ITEM_SESSION,
    PROTO_ZK_ITEM_ACL_COUNT,
    PROTO_ZK_ITEM_ACL,
    PROTO_ZK_ITEM_NODE,
    PROTO_ZK_ITEM_END,
    PROTO_ZK_ITEM_DIGEST
};

struct proto_zk_item {
    enum proto_zk_item_kind kind;
    union {
        int32_t count;  // HEADER and ACL_COUNT
        struct {
            int64_t id;
            int32_t timeout_ms;
        } session;
        struct {
            int64_t key;
            struct proto_zk_acls entries;
        } acl;
        struct {
            struct rt_bytes path;  // a valid path; "/" for the root
            struct rt_bytes data;
            int64_t acl_key;
            struct proto_zk_stored_stat stat;
        } node;
        struct {
            int64_t zxid;
            int32_t version;
            uint64_t value;
        } digest;
    };
};

// The position in a file that is being read or written.
struct proto_zk_snapshot {
    enum proto_zk_item_kind next;  // NODE also stands for END
    int32_t left;                  // sessions or lists that are still to come
    uint32_t adler;
};
#define PROTO_ZK_SNAPSHOT_START ((struct proto_zk_snapshot){.adler = PROTO_ZK_ADLER_START})

// Decodes the next item and removes its bytes from `input`; the item borrows from them. After an
// error nothing has changed. Fails with RT_EAGAIN if `input` has no complete item, and with
// RT_ECORRUPT for a wrong header, count, path or seal. Do not call it after DIGEST.
rt_err proto_zk_snapshot_decode(struct proto_zk_snapshot *snapshot, struct rt_bytes *input,
                                struct rt_arena *arena, struct proto_zk_item *item);
// Appends an item. The items must come in the order of the table.
void proto_zk_snapshot_encode(struct proto_zk_snapshot *snapshot, const struct proto_zk_item *item,
                              struct rt_buf *output);

// COMPRESSED FILES. A file that ends in ".snappy" has the framing of the Java library snappy-java:
// this header, then blocks. Each is an int size and a raw snappy block.
enum { PROTO_ZK_SNAPPY_HEADER_SIZE = 16, PROTO_ZK_SNAPPY_BLOCK_MAX = 16 << 20 };
bool proto_zk_snappy_header_is_valid(struct rt_bytes header);
// Removes a block from `input`. Fails with RT_EAGAIN if it is not complete, and with RT_ECORRUPT if
// a size is too large.
rt_err proto_zk_snappy_block_decode(struct rt_bytes *input, struct rt_bytes *block,
                                    size_t *plain_size);

#endif
