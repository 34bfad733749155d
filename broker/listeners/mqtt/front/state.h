// The gateway of one loop, and its connections. Private to this folder.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_FRONT_STATE_H
#define GEMINGA_BROKER_LISTENERS_MQTT_FRONT_STATE_H

#include "broker/listeners/mqtt/core/endpoints.h"
#include "broker/listeners/mqtt/core/server.h"
#include "broker/listeners/mqtt/front/aliases.h"
#include "broker/listeners/mqtt/link/front_end.h"
#include "broker/listeners/mqtt/rules/permissions.h"
#include "broker/service/identity/expiry.h"
#include "broker/service/identity/logins.h"
#include "broker/service/net/net.h"
#include "proto/mqtt/packets.h"

enum { MQTT_FRONT_PAYLOADS = 16, MQTT_OUTPUT_CHECK_MS = 5000 };

enum mqtt_wait {
    MQTT_WAITS_FOR_TURN,
    MQTT_WAITS_TO_REQUEST,
    MQTT_WAITS_TO_RESERVE,
    MQTT_WAIT_REASONS
};

// The memory and time that the connections of one namespace use on this loop (room.h).
struct mqtt_room {
    struct mqtt_front *front;
    struct mqtt_channel_memory channels;  // its state also has the connections
    struct mqtt_usage input;              // in flight: kept input, and reservations
    size_t reserved_bytes;
    size_t assured_bytes;      // of requests, and of reservations, whatever else the tenant holds
    struct rt_list reserving;  // connections with a large incomplete packet, the oldest first
    struct rt_list waiting[MQTT_WAIT_REASONS];
    struct mqtt_conn *resumed;  // while it handles its packets
    enum mqtt_wait last_reason;
    struct rt_account_wait turn;
    struct rt_timer check;  // while connections wait for memory
    uint64_t sweep_ns;
};

struct mqtt_front {
    struct mqtt_server *server;
    struct rt_loop *loop;
    const struct mqtt_settings *settings;
    struct broker_net_loop *home;
    struct mqtt_front_end *links;
    struct mqtt_rules *rules[BROKER_ENDPOINTS_MAX];  // by endpoint; NULL: not known yet
    uint64_t rate_ns;  // when the accepted CONNECT packets would have ended at the permitted rate

    struct mqtt_room *rooms[BROKER_ENDPOINTS_MAX];  // by endpoint; those of a namespace share one
    size_t reserved_bytes;                          // of all rooms
    void (*resume)(struct mqtt_conn *conn);

    struct rt_flush turn_end;  // publishes the next three, and drops `payloads`
    int64_t received, sent, dropped;
    uint64_t wall_ms, wall_read_ns;                 // the wall clock, and the turn that has read it
    struct rt_slice payloads[MQTT_FRONT_PAYLOADS];  // the large ones of this turn, as a ring
    size_t payload_count;
    struct rt_buf scratch;
};

// A connection goes through these states in order, and may skip any.
enum mqtt_conn_state {
    MQTT_CONN_NEW,
    MQTT_CONN_AWAITS_RULES,
    MQTT_CONN_AWAITS_LOGIN,
    MQTT_CONN_AWAITS_SESSION,
    MQTT_CONN_OPEN,
    MQTT_CONN_FINISHING,  // it ends when its earlier requests have been answered
    MQTT_CONN_LINGERING,  // it has ended, and the device is still sending a packet
    MQTT_CONN_CLOSING     // its last output is being sent
};

// There may be a million connections, so what few devices use is allocated separately. The struct
// fits the allocator's size class of 1,024 bytes.
struct mqtt_conn {
    struct broker_net_conn net;
    struct mqtt_front *front;
    struct rt_list reserving, waiting;  // in the lists of its room
    struct mqtt_channel *channel;       // from AWAITS_SESSION to FINISHING
    struct broker_login_check *login;   // NULL: none is under way
    struct mqtt_websocket *websocket;
    struct rt_buf input;    // received, and not handled yet
    struct rt_buf connect;  // the CONNECT, until the channel has it
    struct mqtt_aliases *aliases_in, *aliases_out;
    uint16_t *unreleased;  // MQTT 5: the ids of QoS 2 publishes without PUBREL

    struct broker_expiry expiry;
    struct rt_timer timer;
    uint64_t since_ns;       // of the state; while OPEN, of the last packet
    const char *end_reason;  // static; with `end_code` while FINISHING
    // At the time `output_ns`, the queued output ended at the stream offset `output_end`.
    uint64_t output_ns, output_end;
    uint32_t reserved_bytes, input_bytes, alias_bytes;  // that are charged, like the next
    uint32_t state_bytes;                               // 0: it has not entered its room
    uint32_t unanswered;                                // requests
    uint32_t unread_bytes;      // of answers that were queued since the stream became full
    uint32_t packet_size_max;   // that the device accepts
    uint32_t session_expiry_s;  // as the device has asked for it
    uint16_t keep_alive_s, unreleased_count, aliases_out_max;
    uint8_t state, version, end_code;
    uint8_t auth_method;  // an index into the table of connect.c; 0: none
    bool has_assigned_id : 1, has_server_keep_alive : 1;
    bool is_bridge : 1;
    bool is_throttled : 1;    // the channel is full
    bool has_backlog : 1;     // `input` may have whole packets
    bool watches_output : 1;  // its timer checks whether it reads
    bool has_left : 1;        // nothing follows `input`
};

static inline struct mqtt_conn *mqtt_conn_of(struct broker_net_conn *net) {
    return rt_container_of(net, struct mqtt_conn, net);
}

static inline const struct mqtt_rules *mqtt_conn_rules(const struct mqtt_conn *conn) {
    return conn->front->rules[conn->net.endpoint];
}

// Whether the namespace exists and authorization is on. The gateway knows only patterns and grants,
// so if they refuse something, the shard decides.
static inline bool mqtt_conn_has_permissions(const struct mqtt_conn *conn) {
    const struct mqtt_rules *rules = mqtt_conn_rules(conn);
    return mqtt_rules_space_exists(rules) && !mqtt_rules_allow_all(rules);
}

// Delegates a permission check to the shard. Returns false if the gateway has to refuse by itself.
static inline bool mqtt_conn_leave_check(const struct mqtt_conn *conn) {
    return mqtt_conn_has_permissions(conn) && mqtt_channel_leave_checks_to_shard(conn->channel);
}

// Appends to `input`. A packet with a reservation gets no more memory than it needs.
static inline void mqtt_conn_keep(struct mqtt_conn *conn, struct rt_bytes bytes) {
    struct rt_buf *input = &conn->input;
    size_t size = input->size + bytes.size;
    if (conn->reserved_bytes && size > input->capacity) {
        input->capacity = size > conn->reserved_bytes ? size : conn->reserved_bytes;
        input->data = rt_realloc(input->data, input->capacity);
    }
    rt_buf_append(input, bytes);
}

// Whether the stream has paused reading by itself, since the tenant lacks memory or time.
static inline bool mqtt_conn_is_parked(const struct mqtt_conn *conn) {
    return rt_account_is_waiting(&conn->net.stream.wait);
}

// Returns the in-flight memory budget of the connection's tenant.
static inline struct rt_budget *mqtt_conn_budget(const struct mqtt_conn *conn) {
    return conn->front->rooms[conn->net.endpoint]->input.budget;
}

static inline struct mqtt_actor mqtt_actor_of_device(const struct mqtt_device_facts *device) {
    return (struct mqtt_actor){
        .client = device->client, .role = device->role, .role_list = device->role_list};
}

static inline uint64_t mqtt_front_wall_ms(struct mqtt_front *front) {
    uint64_t now_ns = rt_loop_now(front->loop);
    if (front->wall_read_ns != now_ns)
        front->wall_ms = rt_machine_wall_ns(rt_loop_machine(front->loop)) / RT_NS_PER_MS;
    front->wall_read_ns = now_ns;
    return front->wall_ms;
}

// `counter` is `received`, `sent` or `dropped`.
static inline void mqtt_front_count(struct mqtt_front *front, int64_t *counter) {
    if (!(*counter)++) rt_flush_later(front->loop, &front->turn_end);
}

#endif
