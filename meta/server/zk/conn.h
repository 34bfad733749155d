// State and functions shared by the files of the ZooKeeper protocol server. Private to
// meta/server/zk.
//
//   server.c     opening and closing, listeners, accepting connections, events of the replica
//   conn.c       a connection: frames in, replies out, pausing, closing
//   handshake.c  opening a session and attaching to one
//   pipeline.c   the requests of a connection in order: queued, submitted, answered
//   reading.c    reads, answered at once or by a worker
//   watching.c   watches: adding, removing, setWatches, firing
//   auth.c       the authenticated ids of a connection
//   reconfig.c   changes of the cluster's members
//   four_letter_*.c   four-letter words
//   stats.c      counters, latencies, facts about connections
#ifndef GEMINGA_META_SERVER_ZK_CONN_H
#define GEMINGA_META_SERVER_ZK_CONN_H

#include "meta/server/tree/acl.h"
#include "meta/server/tree/read.h"
#include "meta/server/zk/server.h"
#include "runtime/hash.h"
#include "runtime/metrics/metrics.h"

struct meta_conn;

// A REQUEST WITHOUT A REPLY YET
//
//   QUEUED   runs when all requests before it are answered; it is then answered at once, or is
//            WAITING for a worker or a change of members
//   BUSY     waits for room in the replica, then WAITING
//   WAITING  until the outcome is known; then it is answered, or DONE if earlier requests are not
//   DONE     its reply is sent when the earlier requests are answered
enum meta_pending_state {
    META_PENDING_QUEUED,   // `bytes` is the request payload
    META_PENDING_BUSY,     // `bytes` is the command, which the replica refused with RT_EBUSY
    META_PENDING_WAITING,  // in progress
    META_PENDING_DONE      // `bytes` is the reply
};

// What a reply needs from its request.
struct meta_asked {
    int32_t xid, opcode;
    uint64_t since_ns;
};

struct meta_pending {
    struct rt_list link;  // in conn->pending, oldest first
    struct meta_conn *conn;
    enum meta_pending_state state;
    struct meta_asked asked;
    bool is_fixed;     // QUEUED: err is the reply, nothing to run
    bool has_zxid;     // fixed reply: `zxid` is set; else use the applied one
    bool is_last;      // the connection closes after this reply
    bool is_ticketed;  // listed in server->waiting
    int32_t err;
    int64_t zxid;
    size_t charged;   // counted in server->outstanding_bytes
    size_t cursor;    // setWatches: number of paths already handled
    size_t id_count;  // number of the connection's ids when the request arrived
    bool is_barrier;
    uint64_t ticket;
    UT_hash_handle hh;  // of server->waiting, by ticket
    struct rt_buf bytes;
    struct meta_sync sync;
    bool is_syncing;
};

// A CONNECTION

enum meta_conn_state {
    META_CONN_NEW,        // nothing received yet
    META_CONN_HANDSHAKE,  // its session is being opened or attached
    META_CONN_READY,
    META_CONN_ENDED  // closed or closing: sends nothing more
};

enum meta_conn_pause {  // bits: reasons for not reading from the client
    META_PAUSE_HANDSHAKE = 1 << 0,
    META_PAUSE_FULL = 1 << 1,       // the client does not read its replies
    META_PAUSE_BUSY = 1 << 2,       // a command waits for room in the replica
    META_PAUSE_THROTTLED = 1 << 3,  // too many requests in progress in the whole server
    META_PAUSE_LAST = 1 << 4,       // the last request has been received
    META_PAUSE_ORDER = 1 << 5       // later writes must wait (meta_pending_bar)
};

struct meta_slow_read;

struct meta_conn {
    struct rt_conn stream;
    struct meta_server *server;
    struct rt_list link;       // of server->conns, in the order of acceptance
    struct rt_list busy_link;  // of server->busy
    struct rt_list throttled_link;
    struct rt_list slice_link;
    struct meta_host *host;
    bool is_secure, is_word, has_read_only, is_new_session;
    bool asks_limit;    // its handshake asks for jute.maxbuffer
    bool is_read_only;  // its session exists only here and may not write (handshake.c)
    enum meta_conn_state state;
    unsigned pauses;

    int64_t session;
    uint64_t attachment;
    int32_t timeout_ms;
    uint8_t password[PROTO_ZK_PASSWORD_SIZE];
    UT_hash_handle by_session;  // in server->sessions, while READY

    struct proto_zk_id *ids;  // owned, with their contents; the first is the peer's address
    size_t id_count, id_bytes;
    char sasl_nonce[META_SASL_NONCE_SIZE + 1];  // of the challenge in progress; "": none
    struct meta_watcher watcher;
    struct rt_list pending;
    size_t pending_count, submitted;  // submitted: commands and syncs without a known outcome
    unsigned barriers;
    struct meta_slow_read *slow;  // read by a worker, for the first pending request
    struct rt_buf held;           // events that wait for this read

    uint64_t received, sent, established_ms, last_response_ns;
    uint64_t latency_count, latency_sum_us, latency_min_us, latency_max_us, latency_last_us;
    struct meta_asked last;
    int64_t last_zxid;
};

// The number of connections from one address.
struct meta_host {
    UT_hash_handle hh;
    unsigned count;
    size_t size;
    char name[];
};

struct meta_door {
    struct rt_listener listener;
    struct meta_server *server;
    bool is_open, is_secure;
};

// The reconfig request in progress. There is at most one.
struct meta_reconfig {
    struct rt_task task;
    struct meta_pending *pending;
    bool is_queued, is_under_way;
    uint64_t ticket;  // of the request to the leader
    uint64_t awaits;  // reply with the first configuration from this zxid on
};

// An event, encoded once for all its receivers.
struct meta_event_frame {
    enum proto_zk_event_type type;
    struct rt_bytes path;
    bool is_encoded;
    int64_t zxid;
    struct rt_buf bytes;
};

struct meta_server {
    struct rt_machine *machine;
    struct rt_loop *loop;
    struct meta_server_options options;  // texts are borrowed
    struct meta_replica *replica;
    struct meta_store *store;
    struct meta_watches *watches;
    struct meta_watch_sink sink;
    struct meta_event_frame event;
    struct meta_door doors[2];
    struct rt_stream_options streams;

    struct rt_list conns;
    size_t conn_count;
    struct meta_conn *sessions;  // ready connections, by session
    struct meta_host *hosts;
    struct meta_pending *waiting;  // submitted requests, by ticket
    struct rt_list spare;          // meta_pending structs for reuse
    size_t spare_count;
    struct rt_list busy, throttled, sliced;  // connections
    struct rt_task slice;
    bool slice_queued;
    size_t outstanding, outstanding_bytes;
    unsigned command_flags;
    uint64_t next_session;
    size_t slow_reads;
    struct meta_reconfig reconfig;
    struct rt_timer leaderless;
    bool is_read_only;
    struct rt_log_limit log_limit;

    struct rt_arena arena;  // of the current request
    struct rt_buf scratch;  // its reply
    struct meta_server_stats stats;
    struct rt_histogram read_latency, update_latency;
    int64_t proposal_last, proposal_min, proposal_max;  // bytes; -1: none yet
    uint64_t started_ms;
    struct rt_task *closed;
    struct rt_task gone;
    bool closing, gone_queued;
};

// server.c
uint64_t meta_server_applied(const struct meta_server *server);
uint64_t meta_server_wall_ms(const struct meta_server *server);
void meta_server_maybe_gone(struct meta_server *server);
struct meta_conn *meta_server_conn_of(struct meta_server *server, int64_t session);

// conn.c. Closing and finishing take effect at once: requests and watches are dropped and the
// session is detached when the call returns. The memory is freed when the stream has closed.
extern const struct rt_conn_events meta_conn_events;
rt_err meta_conn_measure(struct rt_conn *stream, struct rt_bytes have, size_t *size);
void meta_conn_close(struct meta_conn *conn, rt_err why);
void meta_conn_finish(struct meta_conn *conn);  // sends queued data first
void meta_conn_pause(struct meta_conn *conn, enum meta_conn_pause why);
void meta_conn_unpause(struct meta_conn *conn, enum meta_conn_pause why);
// Encodes a reply frame in server->scratch.
struct rt_bytes meta_reply_frame(struct meta_server *server, const struct proto_zk_reply *reply,
                                 int32_t opcode);
void meta_conn_reply(struct meta_conn *conn, const struct meta_asked *asked,
                     const struct proto_zk_reply *reply);
void meta_conn_reply_sent(struct meta_conn *conn, const struct meta_asked *asked, int64_t zxid);
bool meta_conn_is_slow(const struct meta_conn *conn);  // its send buffer is full

// handshake.c
void meta_conn_greet(struct meta_conn *conn, struct rt_bytes payload);
void meta_conn_greeted(struct meta_pending *pending, const struct meta_outcome *outcome);

// pipeline.c
void meta_conn_request(struct meta_conn *conn, struct rt_bytes payload);
void meta_conn_advance(struct meta_conn *conn);
void meta_conn_advance_later(struct meta_conn *conn);  // in the next turn
struct meta_pending *meta_pending_new(struct meta_conn *conn, const struct meta_asked *asked);
void meta_pending_free(struct meta_pending *pending);  // in any state
// Stops reading from the client until this slow request is answered. Otherwise a later write could
// be applied before an earlier read runs.
void meta_pending_bar(struct meta_pending *pending);
void meta_pending_command(struct meta_pending *pending, struct meta_command *command);
void meta_pending_submit(struct meta_pending *pending);  // may close the connection
void meta_pending_answer(struct meta_pending *pending, struct proto_zk_reply *reply);
void meta_conn_fail(struct meta_conn *conn, const struct meta_asked *asked, int32_t err);
void meta_server_unthrottle(struct meta_server *server);

// reading.c. `pending` is the request's struct, or NULL if it has none yet. False: in progress.
bool meta_conn_read(struct meta_conn *conn, struct meta_pending *pending,
                    const struct meta_asked *asked, const struct proto_zk_request *request,
                    struct rt_bytes payload);
void meta_slow_read_abandon(struct meta_slow_read *slow);

// watching.c
void meta_watching_init(struct meta_server *server);
// False: too many watches; the connection was closed.
bool meta_conn_watch(struct meta_conn *conn, struct rt_bytes path, unsigned kinds);
void meta_conn_watch_read(struct meta_conn *conn, const struct proto_zk_request *request,
                          const struct proto_zk_reply *reply);
unsigned meta_watch_kind_of_read(const struct proto_zk_op *op);  // 0: no watch requested
void meta_conn_add_watch(struct meta_conn *conn, const struct meta_asked *asked,
                         const struct proto_zk_op *op);
void meta_conn_check_watch(struct meta_conn *conn, const struct meta_asked *asked,
                           const struct proto_zk_op *op);  // checkWatches, removeWatches
bool meta_conn_set_watches(struct meta_conn *conn, struct meta_pending *pending,
                           const struct meta_asked *asked, const struct proto_zk_request *request,
                           struct rt_bytes payload);
void meta_server_fire(struct meta_server *server, const struct meta_outcome *outcome);

// auth.c
void meta_conn_ids_init(struct meta_conn *conn, struct rt_bytes address);
void meta_conn_certify(struct meta_conn *conn);  // after the TLS handshake
struct proto_zk_ids meta_conn_ids(const struct meta_conn *conn);
// Returns the ids that the connection had when the request arrived; NULL: the current ones.
struct proto_zk_ids meta_pending_ids(const struct meta_conn *conn,
                                     const struct meta_pending *pending);
int32_t meta_conn_authenticate(struct meta_conn *conn, struct rt_bytes scheme,
                               struct rt_bytes auth);
// Takes a step of a SASL authentication. Returns the error for the reply, after which the
// connection closes, or appends the reply's token.
int32_t meta_conn_sasl(struct meta_conn *conn, struct rt_bytes token, struct rt_buf *reply);
bool meta_conn_may_ask(const struct meta_conn *conn, int32_t opcode);  // enforces authentication
bool meta_conn_may_put(const struct meta_conn *conn);  // has the privilege for putNodes
void meta_conn_who_am_i(struct meta_conn *conn, const struct meta_asked *asked,
                        const struct proto_zk_ids *ids);

// reconfig.c
void meta_reconfig_init(struct meta_server *server);
bool meta_conn_reconfig(struct meta_conn *conn, struct meta_pending *pending,
                        const struct meta_asked *asked, const struct proto_zk_request *request,
                        struct rt_bytes payload);
void meta_reconfig_leadership(struct meta_server *server, bool leads);
void meta_reconfig_outcome(struct meta_server *server, const struct meta_outcome *outcome);
void meta_reconfig_forget(struct meta_server *server, const struct meta_pending *pending);

// stats.c
void meta_server_latencies_init(struct meta_server *server);
void meta_server_latencies_fini(struct meta_server *server);
void meta_server_latency_record(struct meta_server *server, int32_t opcode, uint64_t ns);

// four_letter_words.c, four_letter_lists.c
void meta_word_connections(struct meta_server *server, struct rt_buf *out, bool extended);
void meta_word_dump(struct meta_server *server, struct rt_buf *out);
void meta_word_watches_by_path(struct meta_server *server, struct rt_buf *out);
void meta_word_watches_by_session(struct meta_server *server, struct rt_buf *out);
void meta_word_directories(struct meta_server *server, struct rt_buf *out);
// Returns the bytes on disk: of everything but the log, and of the log.
void meta_data_sizes(struct meta_server *server, uint64_t *data, uint64_t *log);

#endif
