// The ZooKeeper client protocol: requests and replies as structs, with encoder and decoder for
// each.
//
// A frame is a 4-byte length, which the stream handles, and a payload, which is encoded here.
// Integers are big-endian. A string or buffer is an int length and its bytes, a vector an int count
// and its items; a length or count of -1 means null. There are no tags, so a record is its fields
// in a fixed order (zookeeper_layout.c). Bytes after a complete record are ignored.
//
// In a valid frame every length and count is at least -1, and the announced bytes and items are in
// the frame.
//
// Decoded strings and buffers borrow from the frame; vectors are allocated in the arena. A null
// string has no data pointer in its rt_bytes, an empty one has, so zero-initialised means null. A
// vector has is_null, so zero-initialised means empty.
#ifndef GEMINGA_PROTO_ZOOKEEPER_ZOOKEEPER_H
#define GEMINGA_PROTO_ZOOKEEPER_ZOOKEEPER_H

#include "proto/zookeeper/zookeeper_codes.h"
#include "runtime/arena.h"
#include "runtime/bytes.h"

struct proto_zk_strings {
    const struct rt_bytes *items;
    size_t count;
    bool is_null;
};

struct proto_zk_id {
    struct rt_bytes scheme, id;
};

struct proto_zk_ids {
    const struct proto_zk_id *items;
    size_t count;
    bool is_null;
};

struct proto_zk_acl {
    int32_t perms;  // bits beyond PROTO_ZK_PERM_ALL are kept
    struct proto_zk_id id;
};

struct proto_zk_acls {
    const struct proto_zk_acl *items;
    size_t count;
    bool is_null;
};

struct proto_zk_stat {
    int64_t czxid, mzxid;
    int64_t ctime_ms, mtime_ms;
    int32_t version, cversion, aversion;
    int64_t ephemeral_owner;
    int32_t data_size, children;
    int64_t pzxid;
};

// HANDSHAKE

struct proto_zk_connect {
    int32_t version;  // 0
    int64_t last_zxid_seen;
    int32_t timeout_ms;  // requested session timeout; any value
    int64_t session_id;  // 0: creates a session
    struct rt_bytes password;
    bool has_read_only;  // old clients do not send the field; the reply has it if the request has
    bool read_only;
};

struct proto_zk_connected {
    int32_t version;
    int32_t timeout_ms;  // 0 together with session_id 0: the session was rejected
    int64_t session_id;
    uint8_t password[PROTO_ZK_PASSWORD_SIZE];
    bool has_read_only;
    bool read_only;
};

rt_err proto_zk_connect_decode(struct rt_bytes payload, struct proto_zk_connect *connect);
void proto_zk_connect_encode(const struct proto_zk_connect *connect, struct rt_writer *w);
rt_err proto_zk_connected_decode(struct rt_bytes payload, struct proto_zk_connected *connected);
void proto_zk_connected_encode(const struct proto_zk_connected *connected, struct rt_writer *w);

// REQUESTS

// Geminga's extension of getChildren2: reads a list in pages, so that no reply exceeds the size
// that clients accept. The additional fields follow the record. Apache ZooKeeper ignores them
// there: it returns the whole list, and its reply has no page fields.
//   request: int PROTO_ZK_PAGE_MAGIC, buffer after, int bytes
//   reply:   int PROTO_ZK_PAGE_MAGIC, boolean has_more
// Names are in the order of their bytes. A child that exists from the first to the last page is
// listed exactly once.
enum { PROTO_ZK_PAGE_MAGIC = 0x47504731 };  // "GPG1"

struct proto_zk_page {
    struct rt_bytes after;  // last name of the previous page; null or empty: returns the first page
    int32_t bytes;          // approximate maximum size of the reply; 0: returns the whole list
};

struct proto_zk_set_watches {
    int64_t relative_zxid;
    struct proto_zk_strings data, exist, child;
    struct proto_zk_strings persistent, persistent_recursive;  // setWatches2
};

// Geminga's operation putNodes copies nodes of another tree. It is encoded like a multi, and has
// deletes and puts. meta_client_put_nodes() has its rules.
//   put: string path, buffer data, vector acl, Stat
struct proto_zk_put {
    struct rt_bytes path, data;
    struct proto_zk_acls acl;
    struct proto_zk_stat stat;
};

// One operation: a request, or one part of a multi.
struct proto_zk_op {
    int32_t opcode;
    union {
        struct rt_bytes path;   // getACL, sync, getEphemerals (a prefix), getAllChildrenNumber
        struct rt_bytes token;  // sasl
        struct {
            struct rt_bytes path, data;
            struct proto_zk_acls acl;
            int32_t flags;
            int64_t ttl_ms;  // createTTL
        } create;            // create, create2, createContainer, createTTL
        struct {
            struct rt_bytes path;
            int32_t version;
        } versioned;  // delete, check
        struct {
            struct rt_bytes path;
            bool watch;
            struct proto_zk_page page;  // getChildren2
        } read;                         // exists, getData, getChildren, getChildren2
        struct {
            struct rt_bytes path, data;
            int32_t version;
        } set_data;
        struct {
            struct rt_bytes path;
            struct proto_zk_acls acl;
            int32_t version;  // of the ACL
        } set_acl;
        struct {
            struct rt_bytes path;
            int32_t type;  // addWatch: enum proto_zk_watch_mode, else enum proto_zk_watch_type
        } watch;           // addWatch, checkWatches, removeWatches
        struct proto_zk_set_watches set_watches;
        struct proto_zk_put put;
        struct {
            int32_t type;  // ignored
            struct rt_bytes scheme, auth;
        } auth;
        struct {
            struct rt_bytes joining, leaving, members;
            int64_t config_id;
        } reconfig;
    };
};

struct proto_zk_request {
    int32_t xid;
    struct proto_zk_op op;
    const struct proto_zk_op *ops;  // multi, multiRead and putNodes
    size_t op_count;
};

// True for multi, multiRead and putNodes, which consist of repeated headers and records.
bool proto_zk_opcode_is_multi(int32_t opcode);

// Fails with RT_EPROTO if there is no valid header: close the connection. After the other errors
// xid and opcode are set. With RT_EUNSUPPORTED clients may not use this opcode: answer
// UNIMPLEMENTED with zxid -1, then close. With RT_EINVAL the record cannot be decoded, or a multi
// has a forbidden operation: answer MARSHALLINGERROR and continue.
rt_err proto_zk_request_decode(struct rt_bytes payload, struct rt_arena *arena,
                               struct proto_zk_request *request);
void proto_zk_request_encode(const struct proto_zk_request *request, struct rt_writer *w);

// Decodes and encodes only the record of an operation, with any opcode of the table, also internal
// ones. op->opcode is set by the caller, the other members by the decoder. Does not handle multi,
// which is not a single record. RT_EINVAL as above; RT_EUNSUPPORTED: the opcode is not in the
// table.
rt_err proto_zk_op_decode(struct rt_reader *r, struct rt_arena *arena, struct proto_zk_op *op);
void proto_zk_op_encode(const struct proto_zk_op *op, struct rt_writer *w);

// REPLIES

struct proto_zk_reply_header {
    int32_t xid;
    int64_t zxid;
    int32_t err;
};

// The possible members of a reply. Which of them a reply has depends on the opcode: see the table
// in zookeeper_layout.c.
struct proto_zk_body {
    struct rt_bytes path;
    struct rt_bytes data;  // for sasl: the token
    struct proto_zk_stat stat;
    struct proto_zk_strings names;
    struct proto_zk_acls acl;
    struct proto_zk_ids ids;
    int32_t number;  // always 0 for addWatch
    bool is_page;    // getChildren2: `names` is one page of the list
    bool has_more;   // ... and other names follow after this page
};

// One result of a multi. PROTO_ZK_RESULT_ERROR has only `err`. In a failed multi every result is of
// this type; those before the failed operation have err 0.
struct proto_zk_result {
    int32_t opcode;  // from proto_zk_result_opcode, or PROTO_ZK_RESULT_ERROR
    int32_t err;
    struct proto_zk_body body;
};

struct proto_zk_reply {
    struct proto_zk_reply_header header;
    struct proto_zk_body body;
    const struct proto_zk_result *results;  // multi, multiRead and putNodes
    size_t result_count;
};

// Decodes only the header. Its xid says what follows: an event, or the reply to the request with
// this xid.
rt_err proto_zk_reply_header_decode(struct rt_reader *r, struct proto_zk_reply_header *header);
void proto_zk_reply_header_encode(const struct proto_zk_reply_header *header, struct rt_writer *w);

// A reply with an error in its header has no body. Fails with RT_EPROTO if the body does not match
// the opcode.
rt_err proto_zk_reply_body_decode(struct rt_reader *r, int32_t opcode, struct rt_arena *arena,
                                  struct proto_zk_reply *reply);

// Encodes only the header if it has an error. The error code must be one that servers may send.
void proto_zk_reply_encode(const struct proto_zk_reply *reply, int32_t opcode, struct rt_writer *w);

// To send the results of a multi one by one: encode the header, each result, then the end.
void proto_zk_result_encode(const struct proto_zk_result *result, struct rt_writer *w);
void proto_zk_results_end(struct rt_writer *w);
// The opcode for the result of an operation. Creates whose result includes a Stat use create2.
int32_t proto_zk_result_opcode(const struct proto_zk_op *op);

// For a getData reply whose data is sent by reference: encode the header and the size of the data
// (-1 for null), send the data, encode the Stat.
void proto_zk_data_size_encode(struct rt_bytes data, struct rt_writer *w);
void proto_zk_stat_encode(const struct proto_zk_stat *stat, struct rt_writer *w);

struct proto_zk_event {
    int32_t type, state;
    struct rt_bytes path;
};

// Decodes the record after a header with PROTO_ZK_XID_EVENT; encodes header and record.
rt_err proto_zk_event_decode(struct rt_reader *r, struct proto_zk_event *event);
void proto_zk_event_encode(const struct proto_zk_event *event, int64_t zxid, struct rt_writer *w);

#endif
