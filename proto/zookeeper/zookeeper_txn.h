// ZooKeeper's transaction log. The encoding is that of zookeeper.h.
//
//   FILE    "ZKLG", int 2, long 0, then records, then zeroes: ZooKeeper extends the file in advance
//   RECORD  long Adler-32 of the body, int size of the body, the body, the byte 0x42
//   BODY    long session, int cxid, long zxid, long time, int type, the change, and since ZooKeeper
//           3.6 optionally int version and long value of the digest of the tree after the change
//
//   TYPE (an opcode)          CHANGE
//   create, create2           path, data, ACL, boolean ephemeral, int new `creates` of the parent
//   createContainer           path, data, ACL, int new `creates` of the parent
//   createTTL                 as createContainer, then long TTL in ms
//   delete, deleteContainer   path
//   setData, reconfig         path, data, int new version
//   setACL                    path, ACL, int new version of the ACL
//   check                     path, int version
//   createSession             int timeout in ms
//   closeSession              since ZooKeeper 3.6 optionally a vector of its ephemeral nodes
//   error (-1)                int error code
//   multi                     vector of int type and a buffer with the change
#ifndef GEMINGA_PROTO_ZOOKEEPER_ZOOKEEPER_TXN_H
#define GEMINGA_PROTO_ZOOKEEPER_ZOOKEEPER_TXN_H

#include "proto/zookeeper/zookeeper_state.h"

enum {
    PROTO_ZK_LOG_HEADER_SIZE = 16,
    PROTO_ZK_RECORD_HEAD_SIZE = 12,
    PROTO_ZK_RECORD_END = 0x42,
    PROTO_ZK_RECORD_SIZE_MAX = 64 << 20,
    PROTO_ZK_TXN_ERROR = -1
};

bool proto_zk_log_header_is_valid(struct rt_bytes header);

// Returns the size of the whole record that begins with `head`. 0: `head` is too short, or no
// record can begin with it.
size_t proto_zk_record_size(struct rt_bytes head);
// Verifies the record at the start of `bytes`. Fails with RT_EAGAIN if it lacks its last byte, as
// after an interrupted write, and with RT_ECORRUPT if it is complete but its checksum is wrong.
rt_err proto_zk_record_decode(struct rt_bytes bytes, struct rt_bytes *body);

struct proto_zk_change {
    int32_t type;
    struct rt_bytes path;  // a valid path in all types that change a node
    struct rt_bytes data;
    struct proto_zk_acls acl;
    bool is_ephemeral;
    int32_t number;  // the int of the table
    int64_t ttl_ms;
    struct proto_zk_strings paths;  // closeSession; null: the record has none
};

struct proto_zk_txn {
    int64_t session, zxid, time_ms;
    int32_t cxid;
    bool is_multi;
    const struct proto_zk_change *changes;  // one, unless it is a multi
    size_t count;
    int32_t digest_version;  // 0: the record has no digest
    uint64_t digest;
};

// The transaction borrows from the body; its vectors lie in the arena. Fails with RT_ECORRUPT if
// the body does not match its type, and with RT_EUNSUPPORTED if the table lacks the type.
rt_err proto_zk_txn_decode(struct rt_bytes body, struct rt_arena *arena, struct proto_zk_txn *txn);
// A failed request has a zxid and changes nothing. One error fails a whole multi.
bool proto_zk_txn_has_failed(const struct proto_zk_txn *txn);

#endif
