// A client in the simulator between two scripted servers, "s1" and "s2".
//
// Both sides keep a transcript, which tests compare. The client's has its states, "0:RT_OK" for the
// completion of operation 0, "w1:NodeCreated /a" for an event of watch 1, and "closed". The
// servers' has handshakes, "1:connect session=0 zxid=0" for server 1, and requests, "1:getData /a
// watch". Pings are only counted.
#ifndef GEMINGA_TESTS_UNIT_META_CLIENT_STAGE_H
#define GEMINGA_TESTS_UNIT_META_CLIENT_STAGE_H

#include "meta/client/client.h"
#include "runtime/sim/sim.h"

enum { STAGE_SERVERS = 2, STAGE_OPS = 32, STAGE_WATCHES = 4, STAGE_SESSION = 0x77 };

// What a server does with a handshake: accepts it, does not reply, closes the connection, declares
// the session expired, or returns another session id.
enum fake_mode { FAKE_SERVES, FAKE_IS_SILENT, FAKE_HANGS_UP, FAKE_EXPIRES, FAKE_GIVES_ANOTHER };

// A transcript. The test owns the buffer, because the simulator frees a node's memory when the node
// stops. Text that does not fit is dropped.
struct stage_log {
    char text[8192];
    size_t size;
};

struct fake_held {
    int32_t xid, opcode;
    char path[128];
};

struct fake;
struct fake_conn;

struct fake {
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct stage *stage;
    unsigned number;  // 1 or 2
    struct rt_loop *loop;
    struct rt_listener listener;
    struct fake_conn *conn;  // the latest connection
    enum fake_mode mode;
    bool holds;  // keeps requests unanswered until fake_release
    struct fake_held held[STAGE_OPS];
    unsigned held_count;
    unsigned pings, accepted;
    bool ignores_pings, refuses_auth;
    uint32_t announced_limit;  // in the handshake; 0: none, like Apache ZooKeeper
    bool pauses;               // stops reading after the handshake
    // Number of setWatches requests and of the paths in them; size of the longest request of any
    // kind.
    unsigned set_watches, set_watches_paths;
    size_t request_size_max;
    int32_t grants_ms;  // session timeout that the server grants; 0: what the client requested
    uint8_t password[PROTO_ZK_PASSWORD_SIZE];  // password in the latest handshake
    // Called after a handshake and when the connection has closed.
    void (*attached)(struct fake_conn *conn, bool is_attached);
    // Replies to every request except pings. NULL: the fake replies.
    void (*serve)(struct fake_conn *conn, const struct proto_zk_request *request);
};

struct stage_op {
    struct meta_client_op op;
    struct stage *stage;
    struct rt_task start;
    struct proto_zk_request request;
    struct meta_client_watch *watch;
    bool again;   // starts once more after it has completed
    bool closes;  // closes the client when it has completed
    unsigned dones;
    rt_err err;
    size_t data_size;
};

struct stage_watch {
    struct meta_client_watch watch;
    struct stage *stage;
    unsigned calls;
    struct stage_watch *cancels;  // watch to cancel when this one fires
    int reads;                    // operation to start when the watch fires; -1: none
    bool closes;                  // closes the client when the watch fires
};

struct stage {
    struct rt_sim *sim;
    struct fake fakes[STAGE_SERVERS];
    struct rt_sim_program program;
    struct rt_sim_node *client_node;
    struct rt_loop *loop;
    struct meta_client_options options;  // to be set before stage_open
    struct meta_client_owner owner;
    struct meta_client *client;
    struct rt_task closed, second_closed;
    unsigned to_cancel;  // index of the watch that stage_cancel() cancels
    bool was_opened, is_closed;
    int closes_in;                 // closes the client in this enum meta_client_state; -1: never
    size_t memory_before, memory;  // results of stage_memory()
    uint64_t state_ns;             // time of the latest state change
    struct stage_op ops[STAGE_OPS];
    struct stage_watch watches[STAGE_WATCHES];
    struct stage_log client_log, server_log;
    int64_t zxid;                // latest zxid of the servers
    struct rt_bytes reply_data;  // data in replies to getData; empty: "v"
};

void stage_init(struct stage *stage);  // the client will know server 1 and request a timeout of 6 s
void stage_open(struct stage *stage);  // opens the client and runs the simulator for 20 ms
void stage_fini(struct stage *stage);  // closes the client if the test has not

void stage_run(struct stage *stage, uint64_t ms);
// Runs `act` on the client's loop, then the simulator for 20 ms.
void stage_act(struct stage *stage, void (*act)(struct stage *stage));
// Starts operation `slot`. Path and data must stay valid until the test ends.
void stage_send(struct stage *stage, unsigned slot, const struct proto_zk_request *request,
                struct meta_client_watch *watch);
void stage_read(struct stage *stage, unsigned slot, int32_t opcode, const char *path, int watch);
// Sends addWatch. `watch` is an index, or -1 for none.
void stage_add_watch(struct stage *stage, unsigned slot, const char *path, int32_t mode, int watch);
void stage_cancel(struct stage *stage, unsigned watch);
void stage_close(struct stage *stage);

size_t stage_memory(struct stage *stage);  // bytes in use on the heap of the client's node
// Completion callback for operations that a test starts itself.
meta_client_done_fn *stage_done(void);
void stage_abandon(struct stage *stage);
struct fake *stage_server(struct stage *stage);  // the server that the client is connected to
struct fake *stage_other_server(struct stage *stage);

void stage_note(struct stage_log *log, const char *format, ...) RT_PRINTF(2, 3);
// Compare a transcript with the expected text and clear it.
void stage_expect_client(struct stage *stage, const char *format, ...) RT_PRINTF(2, 3);
void stage_expect_servers(struct stage *stage, const char *format, ...) RT_PRINTF(2, 3);

// fake.c
void fake_init(struct stage *stage, unsigned index);
void fake_event(struct fake *fake, int32_t type, const char *path);
void fake_raw(struct fake *fake, struct rt_bytes frame);    // sends a frame with a correct length
void fake_bytes(struct fake *fake, struct rt_bytes bytes);  // sends bytes without a length
// Answers the held requests in order and all later requests at once.
void fake_release(struct fake *fake);
// Answers the first held request with `reply`, whose xid it sets.
void fake_answer(struct fake *fake, const struct proto_zk_reply *reply);
void fake_hang_up(struct fake *fake);
void fake_pause(struct fake *fake);  // stops reading from its connection
void fake_resume(struct fake *fake);
// For the callbacks of a fake, which run on its loop.
void fake_conn_reply(struct fake_conn *conn, const struct proto_zk_reply *reply, int32_t opcode);
void fake_conn_event(struct fake_conn *conn, int32_t type, struct rt_bytes path);
void fake_conn_hang_up(struct fake_conn *conn);
// Posts a task to the loop of the fake and does not wait for it.
void fake_post(struct fake *fake, struct rt_task *task);
struct fake *fake_of(struct fake_conn *conn);

// Closes the client without a word to its server, so that the session lives until it expires.
void stage_client_abandon(struct meta_client *client, struct rt_task *closed);

#endif
