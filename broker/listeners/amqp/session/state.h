// The state of connections and channels. Private to this folder.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_SESSION_STATE_H
#define GEMINGA_BROKER_LISTENERS_AMQP_SESSION_STATE_H

#include "broker/listeners/amqp/core/message.h"
#include "broker/listeners/amqp/core/names.h"
#include "broker/listeners/amqp/core/tenants.h"
#include "broker/listeners/amqp/link/receiver.h"
#include "broker/listeners/amqp/link/replies.h"
#include "broker/listeners/amqp/session/access.h"
#include "broker/listeners/amqp/session/tags.h"
#include "broker/listeners/amqp/topology/change.h"
#include "broker/service/net/net.h"
#include "broker/service/tenants/connections.h"
#include "proto/amqp/frames.h"
#include "proto/amqp/methods.h"
#include "proto/amqp/tables.h"
#include "runtime/hash.h"

#define AMQP_NEVER UINT64_MAX

struct amqp_sessions {
    struct amqp_server *server;
    struct amqp_conn *conns;  // uthash by number, the oldest first; they may outlast their sockets
    uint64_t last_number;
    struct rt_list woken;  // connections that `turn` looks at
    struct rt_task turn;
    bool has_turn, is_draining;
    size_t held_bytes, held_bytes_max;  // in flight, of all connections
    uint64_t hash_secret;
    struct rt_buf scratch;
    int64_t received, sent;  // messages that `tally` has not counted yet
    struct rt_flush tally;
    struct rt_task *closed;
};

// CONNECTIONS

// A connection's state only moves forward in this list.
enum amqp_conn_state {
    AMQP_CONN_AWAITS_HEADER,
    AMQP_CONN_AWAITS_START_OK,
    AMQP_CONN_AWAITS_TUNE_OK,
    AMQP_CONN_AWAITS_OPEN,
    AMQP_CONN_OPENS_VHOST,
    AMQP_CONN_OPEN,
    AMQP_CONN_FINISHING,  // New commands are discarded, and accepted commands are completed.
    AMQP_CONN_CLOSING     // The last method was sent, and the channels only clean up.
};

// The purposes for which a connection holds in-flight memory.
enum amqp_memory {
    AMQP_MEMORY_INCOMPLETE,  // messages whose frames are arriving
    AMQP_MEMORY_WAITING,     // commands behind another one of their channel
    AMQP_MEMORY_UNSTORED,    // publishes that queues have not answered
    AMQP_MEMORY_KINDS
};

struct amqp_conn {
    struct broker_net_conn net;
    struct amqp_server *server;
    struct amqp_sessions *sessions;
    struct rt_list wake_link;
    uint64_t number;  // A later connection of the loop has a larger one.
    UT_hash_handle hh;
    enum amqp_conn_state state;
    uint64_t id;  // random; the owner of exclusive queues
    uint16_t port;
    bool has_lost_framing;  // Further input is discarded.
    bool owes_close_ok;
    bool has_discarded_frames;  // A drain has ignored frames that preceded the client's close.

    // The results of the handshake.
    struct rt_buf client_properties, login_name;
    const char *mechanism;
    bool takes_cancels, takes_blocked, takes_login_failure;
    uint32_t frame_max;
    uint16_t channel_max, heartbeat_s;
    struct rt_buf vhost_name, space;
    struct amqp_vhost_hold hold;
    struct amqp_tenant *tenant;  // NULL until the rights in the vhost are known

    // Access.
    struct broker_tenant_uses tenant_uses;
    struct broker_principal principal;
    struct amqp_rights_check opening;
    unsigned rights;  // enum amqp_right
    struct broker_grant write_grant, read_grant, manage_grant;
    struct amqp_permit *permits;       // uthash
    struct amqp_clearance *clearance;  // of a publisher; NULL: it has not needed one
    bool needs_no_grants;

    struct amqp_channel *channels;  // uthash by number
    struct amqp_channel *recent_channel;
    struct rt_list woken_channels;
    size_t open_channels, consumers;
    struct amqp_exclusive *exclusives;  // uthash by the queue's id
    size_t deletions;                   // of exclusive queues, under way

    // Back pressure.
    size_t held_bytes[AMQP_MEMORY_KINDS];
    size_t uncommitted_bytes;
    struct amqp_channel *announcer;      // Its large body has no memory yet. NULL: none.
    struct rt_account_wait memory_wait;  // for large deliveries
    uint64_t memory_turn;  // the number of the tenant's oversized delivery that it may make
    struct rt_account_wait turn_wait;
    size_t appends;       // unanswered publishes to stored queues
    size_t orphans;       // unanswered publishes without confirms whose channel has closed
    size_t unread_bytes;  // answers that were added to a full socket
    bool awaits_room;     // A publish has begun, and its content is not read.
    bool is_blocked;      // `awaits_room` has lasted for a second.
    bool routes_slowly;   // The last route was slow, so the time is checked before the next one.
    bool sheds;           // Publishes are refused, so that acknowledgements can be read.

    // Time.
    struct rt_timer timer;
    uint64_t timer_ns;
    uint64_t state_deadline_ns;
    uint64_t heard_ns, heard_bytes, spoke_ns;
    uint64_t room_wait_ns;  // when `awaits_room` began
    uint64_t connected_ms;  // wall clock
};

// CHANNELS

// A method with its content. Its memory is borrowed unless it is in the channel's `commands`.
struct amqp_command {
    struct rt_bytes payload, properties;
    struct rt_slice body;  // Only a large one has a slab.
    uint64_t body_size;    // as announced; a body above the limit is not kept
    uint64_t number;       // rises with each command of the channel
    struct rt_list link;
};

// A step of a command. The command is over unless the step sets the channel's `next`.
typedef void amqp_step_fn(struct amqp_channel *channel, const struct proto_amqp_method *method);

// A consumer, or the gets of a channel from one queue. It lasts until its messages are settled.
struct amqp_subscriber {
    struct amqp_channel *channel;
    struct rt_list link;
    UT_hash_handle hh;                    // in `consumers` or `getters`, while it `is_listed`
    struct amqp_queue_definition *queue;  // NULL: direct reply-to
    struct amqp_receiver *receiver;       // NULL: direct reply-to, or it is closing
    struct broker_grant grant;            // to read the queue
    struct amqp_credit credit;            // given, and not used by a delivery that has arrived
    size_t unsettled, committing;
    unsigned refs;  // the channel until the close, and completions
    uint64_t timeout_ms;
    uint64_t busy_ns;  // its last settlement, or the first delivery after it had settled all
    uint16_t prefetch;
    bool is_getter, is_listed, no_ack, is_exclusive;
    bool awaits_memory;  // A large delivery has gone back, since the tenant had no memory for it.
    bool is_recalling;   // Deliveries on their way are released, to keep the order.
    struct rt_bytes tag, arguments;
    uint8_t memory[];
};

enum amqp_channel_state {
    AMQP_CHANNEL_CLOSED,
    AMQP_CHANNEL_OPEN,
    AMQP_CHANNEL_CLOSING  // The broker has sent a close.
};

// The state of a channel that each channel.open resets.
struct amqp_channel_use {
    bool confirms, is_transactional;
    bool confirms_singly;  // A nack has overtaken other answers.
    uint16_t prefetch, global_prefetch;
    uint64_t publish_number, delivery_tag;  // the latest
    uint64_t published;
    struct amqp_name last_queue;
};

struct amqp_channel {
    struct amqp_conn *conn;
    UT_hash_handle hh;
    struct rt_list wake_link;
    uint16_t number;
    enum amqp_channel_state state;
    struct amqp_channel_use use;

    struct amqp_incoming {
        enum { AMQP_EXPECTS_METHOD, AMQP_EXPECTS_HEADER, AMQP_EXPECTS_BODY } expects;
        struct rt_buf bytes;  // the method, the properties and a small body so far
        struct rt_slab *large_body;
        size_t charged_bytes;
        size_t method_size, properties_size;
        uint64_t body_size, missing;
        bool is_skipped;
    } incoming;

    // Commands, and the progress of the first one.
    struct rt_list commands;
    uint64_t command_count;
    const struct amqp_command *command;  // during a step
    uint32_t method_id;                  // the cause of an error; 0 outside of steps
    amqp_step_fn *next;                  // runs when the channel is woken and awaits nothing
    size_t awaited;
    unsigned attempts;
    struct amqp_answer {
        enum amqp_queue_result result;
        uint32_t messages, consumers;
    } answer;
    struct amqp_change change;
    struct amqp_vhost_sync sync;
    uint64_t synced_number;  // The last sync began after this command had arrived.
    rt_err sync_err;
    struct amqp_rights_check rights_check;
    bool has_checked_rights;

    // Publishing.
    struct rt_list publishes;  // unanswered, in their order
    size_t publish_count, appends;
    struct rt_list uncommitted;
    size_t uncommitted_count;
    struct rt_buf uncommitted_acks;  // struct amqp_settlement

    // Consuming.
    struct rt_list subscribers;         // the least recently served first
    struct amqp_subscriber *consumers;  // uthash by tag
    struct amqp_subscriber *getters;    // uthash by the queue's id
    size_t closing_subscribers;
    bool has_left_auto_delete;  // The vhost's copy may still list an auto-deleted queue.
    struct amqp_reply_box *reply_box;
    struct amqp_tags tags;
    size_t prefetched;  // unsettled deliveries to consumers
    bool needs_credit;
    uint64_t timeout_ns;  // No delivery times out before this.
};

struct amqp_settlement {
    struct amqp_unacked delivery;
    enum amqp_outcome outcome;
    bool makes_room;  // Its commit also publishes to the same queue, which is in memory.
};

static inline uint64_t amqp_conn_now(const struct amqp_conn *conn) {
    return rt_loop_now(conn->server->loop);
}

static inline uint64_t amqp_conn_wall_ms(const struct amqp_conn *conn) {
    return rt_machine_wall_ns(rt_loop_machine(conn->server->loop)) / RT_NS_PER_MS;
}

// Returns the role if there is one, or else the login name: a token may come with any login name.
static inline struct rt_bytes amqp_conn_user(const struct amqp_conn *conn) {
    const char *role = conn->principal.role;
    return role ? rt_bytes_of(role) : rt_buf_bytes(&conn->login_name);
}

static inline bool amqp_channel_is_open(const struct amqp_channel *channel) {
    return channel->state == AMQP_CHANNEL_OPEN && channel->conn->state < AMQP_CONN_CLOSING;
}

// The format and arguments that name a queue or an exchange as RabbitMQ's error texts do.
#define AMQP_NAMED "'%.*s' in vhost '%s'"
#define AMQP_NAME_IN(channel, name) AMQP_TEXT(name), amqp_vhost_name((channel)->conn->hold.vhost)

#endif
