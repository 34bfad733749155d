// The asynchronous ZooKeeper client of the other tiers: one session on one loop, kept across
// reconnects. It works with geminga meta and with Apache ZooKeeper.
//
// Operations are owned by the caller and pipelined. Each completes exactly once, in the order in
// which the operations were started, on the loop, never before the starting call has returned.
// Operations in flight when a connection breaks complete with RT_ERESET: the server may or may not
// have executed them. Operations started while disconnected wait for the next connection or the end
// of the session. Operations that the client itself refuses (RT_ETOOBIG, RT_EBUSY, a relative path)
// are never sent and complete in the next turn of the loop.
//
// Watches are one-time (registered with a read) or persistent. The client registers them again on
// every new connection of the session. One-time watches are registered with the last zxid seen, so
// no change is missed. A persistent watch gets no events for changes made while the client was
// disconnected: read again after CONNECTED. An event is delivered before the completion of any read
// that sees the change.
//
// Session states come in this order: CONNECTED, DISCONNECTED, CONNECTED, ... and finally one of
// EXPIRED, CLOSED or AUTH_FAILED. After EXPIRED all outstanding operations complete with RT_EACCESS
// and the session is over: close the client and open another.
#ifndef GEMINGA_META_CLIENT_CLIENT_H
#define GEMINGA_META_CLIENT_CLIENT_H

#include "proto/zookeeper/zookeeper.h"
#include "runtime/stream.h"

struct meta_client;
struct meta_security;

enum meta_client_state {
    META_CLIENT_CONNECTING,
    META_CLIENT_CONNECTED,
    META_CLIENT_DISCONNECTED,
    META_CLIENT_EXPIRED,
    META_CLIENT_AUTH_FAILED,
    META_CLIENT_CLOSED
};

struct meta_client_options {
    const char *servers;         // "h1:2181,h2:2181/chroot"; IPv6 in brackets; order is shuffled
    int32_t session_timeout_ms;  // [30000] requested; the server may change it
    const struct rt_tls *tls;    // NULL: plain TCP; the object is borrowed until closed
    // Adds its logins to `auths`, and its TLS unless `tls` is set. Borrowed until closed; may be
    // NULL.
    const struct meta_security *security;
    // The defaults of both limits are jute.maxbuffer of Pulsar's own tools.
    size_t reply_size_max;        // [10 MiB]
    size_t request_size_max;      // [10 MiB]
    size_t queue_bytes_max;       // [64 MiB] of requests waiting for a connection
    uint64_t connect_timeout_ms;  // [session timeout / servers]
    struct meta_client_auth {
        const char *scheme;
        struct rt_bytes auth;
    } const *auths;  // sent on every new connection; copied
    unsigned auth_count;
    int64_t session_id;  // of an existing session to continue; 0: a new one
    uint8_t password[PROTO_ZK_PASSWORD_SIZE];
    void (*on_state)(struct meta_client *client, enum meta_client_state state);
    struct meta_client_owner *owner;  // callbacks get it by meta_client_owner()
};

struct meta_client_owner {
    const char *name;  // for log lines
};

// RT_EINVAL: the server list is malformed. Copies the options; starts to connect in the next turn.
rt_err meta_client_open(struct rt_loop *loop, const struct meta_client_options *options,
                        struct meta_client **client, struct rt_why *why);
struct meta_client_owner *meta_client_owner(const struct meta_client *client);
int64_t meta_client_session_id(const struct meta_client *client);  // 0: no session yet
int32_t meta_client_session_timeout_ms(const struct meta_client *client);  // negotiated
int64_t meta_client_last_zxid(const struct meta_client *client);
enum meta_client_state meta_client_state(const struct meta_client *client);
// Whether a server answers. `since_ns` (may be NULL) receives the loop time at which the current
// state began. A server that has not answered a pending request for 5 s counts as unreachable.
bool meta_client_is_reachable(const struct meta_client *client, uint64_t *since_ns);
rt_err meta_client_last_err(const struct meta_client *client);  // of the last failed connection
const char *meta_client_last_reason(const struct meta_client *client);  // the same for users
const char *meta_client_server(const struct meta_client *client);       // "" if disconnected
// While the client is read-only, it sends no write, and ends it with PROTO_ZK_ERR_NOAUTH.
void meta_client_set_read_only(struct meta_client *client, bool is_read_only);
// Closes the session on the server if there is a connection. Outstanding operations complete with
// RT_ECLOSED, then `closed` is posted and the client is freed.
void meta_client_close(struct meta_client *client, struct rt_task *closed);

// OPERATIONS

// An operation completes with RT_OK or with one of:
//   RT_EREFUSED      the server returned a ZooKeeper error, which is in zk_err
//   RT_ERESET        the connection was lost, the outcome is unknown
//   RT_EACCESS       the session has expired
//   RT_ECLOSED       the client was closed
//   RT_EPROTO        the reply was malformed
//   RT_ETOOBIG       the request is over request_size_max and was not sent, or the reply is over
//                    reply_size_max and was dropped
//   RT_EBUSY         the requests waiting for a connection exceed queue_bytes_max
//   RT_EUNSUPPORTED  the client reserves this opcode for itself: auth, ping, setWatches, ...
struct meta_client_op {
    struct rt_list link;  // private
    struct meta_client *client;
    struct rt_buf frame;  // private: the encoded request until it is sent
    int32_t opcode, xid;
    size_t size;  // private: of the encoded request
    rt_err err;   // private: the result, once it is known
    bool sent;
    uint8_t watch_kind;  // private
    int32_t removes;     // private, for removeWatches: the type of the watches
    struct meta_client_watch *watch;
    char *watch_path;  // private: with the chroot
    void (*done)(struct meta_client_op *op, rt_err err, const struct proto_zk_reply *reply);
    int32_t zk_err;  // PROTO_ZK_ERR_...; 0 unless err is RT_EREFUSED
};
// `reply` is borrowed for the call. It is NULL if no reply came; for a ZooKeeper error it has only
// the header. Paths in it are relative to the chroot.
typedef void meta_client_done_fn(struct meta_client_op *op, rt_err err,
                                 const struct proto_zk_reply *reply);

// A watch is owned by the caller and may be registered with any number of reads. It stays
// registered until it has fired (unless it is persistent), is cancelled, is removed by
// removeWatches (it then gets the event of the removal), or the session ends (it then gets
// EVENT_NONE and the state). One event calls it once, however often it is registered.
enum { META_CLIENT_EVENT_STATE_CLOSED = 7 };  // extends enum proto_zk_state: closed by the client
struct meta_client_watch {
    void (*fired)(struct meta_client_watch *watch, const struct proto_zk_event *event);
    struct rt_list registrations;  // private; zero-initialise
};
// Unregisters the watch, also from reads in flight: it is not called again.
void meta_client_watch_cancel(struct meta_client *client, struct meta_client_watch *watch);

// Sends any request. Its memory is copied. Paths are relative to the chroot. `watch` is allowed for
// exists, getData, getChildren, getChildren2 (the request's watch flag is set) and addWatch,
// otherwise NULL.
void meta_client_send(struct meta_client *client, struct meta_client_op *op,
                      const struct proto_zk_request *request, struct meta_client_watch *watch,
                      meta_client_done_fn *done);

// Shorthands for common requests. acl NULL: world:anyone with all permissions.
void meta_client_create(struct meta_client *client, struct meta_client_op *op, struct rt_bytes path,
                        struct rt_bytes data, int32_t flags, const struct proto_zk_acls *acl,
                        meta_client_done_fn *done);  // create2: reply has path and Stat
void meta_client_delete(struct meta_client *client, struct meta_client_op *op, struct rt_bytes path,
                        int32_t version, meta_client_done_fn *done);
void meta_client_set(struct meta_client *client, struct meta_client_op *op, struct rt_bytes path,
                     struct rt_bytes data, int32_t version, meta_client_done_fn *done);
void meta_client_get(struct meta_client *client, struct meta_client_op *op, struct rt_bytes path,
                     struct meta_client_watch *watch, meta_client_done_fn *done);
void meta_client_exists(struct meta_client *client, struct meta_client_op *op, struct rt_bytes path,
                        struct meta_client_watch *watch, meta_client_done_fn *done);
void meta_client_children(struct meta_client *client, struct meta_client_op *op,
                          struct rt_bytes path, struct meta_client_watch *watch,
                          meta_client_done_fn *done);  // getChildren2
// Returns one page of about `bytes` bytes of the children, in the order of their names: those
// behind `after`, or from the first if `after` is empty. If the reply has body.has_more, ask for
// the next page with the last name. Apache ZooKeeper has no pages and returns the whole list.
void meta_client_children_page(struct meta_client *client, struct meta_client_op *op,
                               struct rt_bytes path, struct rt_bytes after, int32_t bytes,
                               struct meta_client_watch *watch, meta_client_done_fn *done);
void meta_client_sync(struct meta_client *client, struct meta_client_op *op, struct rt_bytes path,
                      meta_client_done_fn *done);
void meta_client_multi(struct meta_client *client, struct meta_client_op *op,
                       const struct proto_zk_op *ops, size_t count, meta_client_done_fn *done);
// Creates a persistent node if `guard` has this version. Otherwise BADVERSION or NONODE.
void meta_client_create_guarded(struct meta_client *client, struct meta_client_op *op,
                                struct rt_bytes path, struct rt_bytes data, struct rt_bytes guard,
                                int32_t version, meta_client_done_fn *done);
// Copies nodes of another tree: carries out PROTO_ZK_OP_PUT and PROTO_ZK_OP_DELETE in their order,
// all or none, with the results of a multi. After a lost reply the request may be sent again.
//
// A put creates or replaces a persistent node below an existing parent; a delete accepts a missing
// node. Neither changes the parent's pzxid or its number for sequential names. The node reads back
// with the given stat, except that `children` counts its children in this tree; cversion differs by
// as many, as it is twice the number for sequential names less the children. The zxids of all later
// changes exceed every zxid that was put, and so may exceed the zxid in the header of a reply.
// Watches fire as for other writes. If a put was made while a client was disconnected, all its
// one-time watches on existing nodes fire.
//
// Errors in zk_err:
//   NODEEXISTS     the path is that of an ephemeral node
//   BADARGUMENTS   the path is within /zookeeper, or the stat has an owner or an impossible zxid
//   NOAUTH         the servers have logins or a super user, and the client is not the super user;
//                  or an ACL forbids the change
//   UNIMPLEMENTED  the service is Apache ZooKeeper, or one of its members is too old. Before the
//                  first putNodes of a cluster, a member that is away counts as too old.
void meta_client_put_nodes(struct meta_client *client, struct meta_client_op *op,
                           const struct proto_zk_op *ops, size_t count, meta_client_done_fn *done);
// Deletes a node if its parent has had exactly `creates` children so far. Otherwise NONODE.
void meta_client_delete_sole(struct meta_client *client, struct meta_client_op *op,
                             struct rt_bytes path, int32_t version, int32_t creates,
                             meta_client_done_fn *done);
void meta_client_add_watch(struct meta_client *client, struct meta_client_op *op,
                           struct rt_bytes path, int32_t mode, struct meta_client_watch *watch,
                           meta_client_done_fn *done);

#endif
