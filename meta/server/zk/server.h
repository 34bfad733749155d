// The server side of the ZooKeeper client protocol: listeners, connections, watches, four-letter
// words.
//
// A connection gets its replies in the order of its requests. Writes are submitted at once and
// answered when their log entry is applied here. Reads run when all earlier requests are answered.
// An event is sent when its change is applied, so it precedes the reply of that write and of every
// read that sees the change. While a worker runs a read of a connection, the connection's events
// wait for the reply.
//
// Loop: the node's, also for all connections.
#ifndef GEMINGA_META_SERVER_ZK_SERVER_H
#define GEMINGA_META_SERVER_ZK_SERVER_H

#include "meta/server/replica/replica.h"
#include "meta/server/watch/watches.h"
#include "meta/server/zk/sasl.h"

struct meta_server;

// Names and defaults are those of ZooKeeper; 0 selects the default in brackets.
struct rt_scarcity;

struct meta_server_options {
    const char *client_listen;  // "tcp://0.0.0.0:2181"; NULL: none
    const char *secure_listen;  // "tls+tcp://..."; NULL: none
    const struct rt_tls *secure_tls;
    uint32_t tick_ms;                   // [2000]
    int32_t session_timeout_min_ms;     // [2 ticks]
    int32_t session_timeout_max_ms;     // [20 ticks]
    size_t frame_size_max;              // jute.maxbuffer [0xfffff]
    unsigned connections_per_host_max;  // maxClientCnxns [60]; UINT_MAX: unlimited
    unsigned connections_max;           // maxCnxns [unlimited]
    unsigned outstanding_max;           // globalOutstandingLimit [1000]: above it stop reading
    const char *words;                  // 4lw.commands.whitelist ["srvr"]; "*": all
    const char *super_digest;           // "super:base64"; NULL: none
    const char *digest_algorithm;       // hash of passwords [SHA1]
    bool no_digest;                     // the scheme digest is refused
    const char *ensemble_names;         // ensembleAuthName: "name,name"; NULL: any
    const char *x509_super_user;        // subject of a certificate; NULL: none
    const struct meta_sasl_users *sasl_users;  // borrowed; NULL: no SASL
    const char *sasl_super_user;               // superUser; NULL: none
    bool allow_failed_sasl;                    // allowSaslFailedClients
    bool skip_acl, extended_types, enforce_quota;
    bool derives_passwords;  // new sessions get the password that ZooKeeper derives from their id
    bool reconfig_enabled;
    bool read_only_mode;  // readonlymode.enabled
    bool enforce_auth;    // enforce.auth.enabled
    const char *enforce_auth_schemes;
    const char *config_text;  // output of `conf`: key=value lines
    const char *data_dir;     // for `dirs` and `conf`
    const char *version;      // of geminga
    uint64_t server_id;
    struct rt_budget *budget;      // [the machine's] for the buffers of the clients' connections
    struct rt_damage_log *damage;  // for `hlth`; may be NULL
    const struct rt_scarcity *scarcity;  // likewise
    const char
        *open_ports;  // for `hlth`: names the ports that need no login; borrowed; may be NULL
};

// The ZooKeeper version reported by srvr, stat and envi, which kazoo and other clients parse.
#define META_ZOOKEEPER_VERSION "3.9.3"

// Creates the server without listening. `replica` is borrowed. Its owner must pass its events on to
// the meta_server_on_... functions.
struct meta_server *meta_server_new(struct rt_machine *machine, struct rt_loop *loop,
                                    const struct meta_server_options *options,
                                    struct meta_replica *replica);
rt_err meta_server_listen(struct meta_server *server, struct rt_why *why);
uint16_t meta_server_port(const struct meta_server *server);
uint16_t meta_server_secure_port(const struct meta_server *server);
// Stops listening and closes all connections, then posts `closed` and frees the server.
void meta_server_close(struct meta_server *server, struct rt_task *closed);

void meta_server_on_applied(struct meta_server *server, const struct meta_outcome *outcome);
void meta_server_on_replaced(struct meta_server *server);
void meta_server_on_interrupted(struct meta_server *server);
void meta_server_on_refused(struct meta_server *server, uint64_t ticket);
void meta_server_on_status_changed(struct meta_server *server);
void meta_server_on_drained(struct meta_server *server);
void meta_server_on_members_asked(struct meta_server *server, const struct meta_command *command,
                                  struct meta_members_answer *answer);
void meta_server_on_members_answered(struct meta_server *server, uint64_t ticket,
                                     const struct meta_members_answer *answer);

struct meta_server_stats {
    uint64_t received, sent, requests, latency_count, latency_sum_us, latency_min_us,
        latency_max_us;
    uint64_t connections, connections_opened, connections_refused, outstanding, watch_count,
        sessions_expired, auth_failed, throttled;
};
struct meta_server_stats meta_server_stats(const struct meta_server *server);
// Without a leader, serves clients that only read (handshake.c).
bool meta_server_is_read_only(const struct meta_server *server);
void meta_server_stats_reset(struct meta_server *server);
void meta_server_connection_stats_reset(struct meta_server *server);
const struct meta_watches *meta_server_watches(const struct meta_server *server);

// FOUR-LETTER WORDS (four_letter_words.c), also used by the AdminServer.
// meta_word_answer() prints the reply for a client, which may say that the whitelist forbids the
// word.
bool meta_four_letter_is_known(const char word[4]);
void meta_word_answer(struct meta_server *server, const char word[4], struct rt_buf *out);
// Ignores the whitelist; for the AdminServer.
void meta_word_print(struct meta_server *server, const char word[4], struct rt_buf *out);

// Lists all connections in the order of acceptance, for `cons`, `dump` and the AdminServer.
struct meta_conn_facts {
    const char *peer;
    int64_t session;
    int32_t timeout_ms;
    bool is_secure, has_session;
    uint64_t queued, received, sent, established_ms, last_latency_ms, min_latency_ms,
        max_latency_ms, avg_latency_ms, last_response_ms;
    int32_t last_opcode, last_xid;
    int64_t last_zxid;
    struct meta_watcher *watcher;
};
struct meta_conn_visit {
    void (*each)(struct meta_conn_visit *visit, const struct meta_conn_facts *facts);
};
void meta_server_visit(const struct meta_server *server, struct meta_conn_visit *visit);
const char *meta_opcode_short_name(int32_t opcode);  // as printed by `cons`
// Session of the watcher's connection.
int64_t meta_watcher_session(const struct meta_watcher *watcher);

#endif
