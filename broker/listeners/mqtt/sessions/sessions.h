// The sessions of one shard. No I/O. Other folders read these structs, and change them only through
// records.h, except for the members that are marked as not stored.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_SESSIONS_SESSIONS_H
#define GEMINGA_BROKER_LISTENERS_MQTT_SESSIONS_SESSIONS_H

#include "broker/names/mqtt_filters.h"
#include "broker/listeners/mqtt/link/events.h"
#include "broker/listeners/mqtt/rules/permissions.h"
#include "broker/listeners/mqtt/sessions/inbox.h"
#include "runtime/hash.h"

enum { MQTT_SESSION_SLOTS_MAX = 1 << 24 };
#define MQTT_NEVER_EXPIRES UINT32_MAX

struct mqtt_session_counts {
    uint64_t sessions, connected, subscriptions, items;
};

// A namespace. It stays until the shard closes.
struct mqtt_space {
    struct rt_bytes name;
    struct mqtt_filters filters;
    struct mqtt_filters shared;  // with "$share/NAME/"; only looked up, never matched
    struct mqtt_session_counts counts;
    uint32_t filled_inboxes;
    size_t memory_bytes;                   // of its sessions, without the tries and inboxes
    size_t inbox_bytes;                    // the memory of the inboxes and their payloads
    uint64_t stored_bytes;                 // the size of these payloads in the log
    struct mqtt_served_space *served;      // not stored
    UT_hash_handle hh;
};

struct mqtt_subscription {
    struct mqtt_filter_member member;
    struct mqtt_session *session;
    struct mqtt_subscription *next;   // of the session, the newest first
    struct mqtt_subscription **link;  // what points to it in that list
    struct mqtt_scan *scan;           // NULL: it has got its retained messages
    struct mqtt_group *group;         // held; NULL: it is not shared
    uint32_t identifier;              // 0: none
    uint16_t filter_size;
    uint8_t options;  // the byte of MQTT 5, with the granted QoS
    bool is_of_sys;   // its filter lies below $SYS
};

// The retained messages that a subscription has not got yet.
struct mqtt_scan {
    struct mqtt_scan *next;
    struct mqtt_scan *previous;  // of the first one: the last
    struct mqtt_subscription *subscription;
    size_t cursor_size;
    uint8_t cursor[];
};

struct mqtt_will {
    uint32_t delay_s, size;
    uint8_t message[];  // encoded
};

// A received id is the packet id of a device's message of QoS 2 whose PUBREL has not come.
struct mqtt_received_ids {
    uint32_t count, capacity;
    uint16_t ids[];  // sorted
};

struct mqtt_session_roles {
    uint32_t role_size, list_size;
    uint8_t text[];
};

enum mqtt_drop {
    MQTT_DROP_FULL,
    MQTT_DROP_SLOW,
    MQTT_DROP_EXPIRED,
    MQTT_DROP_TOO_LARGE,
    MQTT_DROP_DENIED,
    MQTT_DROP_REASONS
};

// The packet ids that are not known to be released. After a recovery the device may wait for the
// PUBREL of any id, and would take a new message with that id for a duplicate.
struct mqtt_doubtful_ids {
    uint16_t first;  // 0: not chosen yet, since the session has no use for QoS 2
    uint16_t count;
};

// Pointers to what a session does not have are NULL. Routing reads the first members.
struct mqtt_session {
    struct mqtt_attachment *attachment;  // not stored; NULL: offline, or not claimed yet
    uint32_t recipient;                  // not stored: a hint for routing
    uint32_t slot;                       // names the session in records
    struct mqtt_inbox inbox;
    struct mqtt_space *space;
    struct mqtt_session *next_in_bucket;
    struct mqtt_subscription *subscriptions;
    struct mqtt_scan *scans;  // the oldest first
    struct mqtt_will *will;
    struct mqtt_received_ids *received;
    struct mqtt_session_roles *roles;
    struct mqtt_connection_id connection;    // the latest
    uint64_t connected_ms, disconnected_ms;  // wall clock
    // One more than the time at which the session's role was last removed, as known when a device
    // connected. 0 means unknown.
    uint64_t owner_since_ms;

    struct rt_timer timer;             // not stored, like the next three
    struct broker_access_cache *access_cache;  // NULL: no permission has been checked
    uint64_t unclaimed_ns;             // since when the connection has no attachment
    uint32_t *dropped;                 // counts by enum mqtt_drop

    uint32_t hash, expiry_s;
    uint32_t subscription_count, filter_bytes;
    struct mqtt_doubtful_ids doubtful;
    bool is_connected : 1;
    // The Session Present flag of the latest CONNACK. After a recovery a PUBLISH sets it, too.
    bool was_present : 1;
    bool is_orphan : 1;  // not stored: its namespace or its user is gone, and it ends soon
    uint16_t client_size;
    uint8_t client[];
};

// A message with so many recipients that it is routed in steps, in the order of their slots.
struct mqtt_broadcast {
    struct mqtt_payload *payload;  // held; NULL: there is none
    struct mqtt_space *space;
    uint32_t next_slot;
};

// What the sessions need of their shard. The functions are those of log/ and groups/.
struct mqtt_sessions_host {
    struct rt_writer *(*begin_record)(struct mqtt_shard *shard, enum mqtt_part part, uint8_t type);
    struct rt_writer *(*begin_image)(struct mqtt_shard *shard, enum mqtt_part part, uint8_t type);
    void (*end_record)(struct mqtt_shard *shard);
    struct mqtt_payload *(*find_payload)(const struct mqtt_shard *shard, uint64_t number);
    void (*drop_payload)(struct mqtt_shard *shard, struct mqtt_payload *payload);
    struct mqtt_group *(*hold_group)(struct mqtt_shard *shard, struct rt_bytes space,
                                     struct rt_bytes filter);
    void (*drop_group)(struct mqtt_group *group);
};

// The owner sets the first four members and zeroes the others.
struct mqtt_sessions {
    const struct mqtt_sessions_host *host;
    struct mqtt_shard *shard;
    uint64_t seed;       // of hashes; secret
    uint32_t slots_max;  // a record with a higher slot is damaged

    struct mqtt_space *spaces;    // uthash by name
    struct mqtt_session **slots;  // NULL where a slot is free
    uint32_t slot_count, count;
    uint64_t item_count;
    uint32_t filled_inboxes;
    struct mqtt_broadcast broadcast;

    struct mqtt_session **buckets;  // private from here
    uint32_t capacity;              // of `slots` and of `buckets`; a power of two
    struct rt_buf free_slots;       // uint32_t; a replay may have taken some of them again
    struct rt_buf scratch;
};

// No timer of a session may be armed.
void mqtt_sessions_fini(struct mqtt_sessions *sessions);

// Returns the namespace's memory without the inboxes, which have limits of their own.
static inline size_t mqtt_space_memory_bytes(const struct mqtt_space *space) {
    return space->memory_bytes + space->filters.memory_bytes + space->shared.memory_bytes;
}

// Returns what a session adds to mqtt_space_memory_bytes, without its roles, will and
// subscriptions.
size_t mqtt_session_bytes(size_t client_size);

struct mqtt_space *mqtt_sessions_find_space(const struct mqtt_sessions *sessions,
                                            struct rt_bytes name);
struct mqtt_space *mqtt_sessions_ensure_space(struct mqtt_sessions *sessions,
                                              struct rt_bytes name);  // adds it if it is missing
struct mqtt_session *mqtt_sessions_find(const struct mqtt_sessions *sessions,
                                        const struct mqtt_space *space, struct rt_bytes client);

static inline struct rt_bytes mqtt_session_client(const struct mqtt_session *session) {
    return RT_BYTES(session->client, session->client_size);
}

struct mqtt_actor mqtt_session_actor(const struct mqtt_session *session);
struct mqtt_message mqtt_will_message(const struct mqtt_will *will);
bool mqtt_session_has_received(const struct mqtt_session *session, uint16_t packet_id);

// `filter` is valid, and is written as in SUBSCRIBE.
static inline bool mqtt_filter_is_shared(struct rt_bytes filter) {
    return rt_bytes_starts_with(filter, RT_BYTES_LITERAL("$share/"));
}

static inline bool mqtt_filter_is_of_sys(struct rt_bytes filter) {
    return rt_bytes_starts_with(filter, RT_BYTES_LITERAL("$SYS/"));
}

struct mqtt_subscription *mqtt_session_find_subscription(const struct mqtt_session *session,
                                                         struct rt_bytes filter);
// Replaces the content of `text`, and borrows from it.
struct rt_bytes mqtt_subscription_filter(const struct mqtt_subscription *subscription,
                                         struct rt_buf *text);

static inline struct mqtt_identifiers mqtt_subscription_identifiers(
    const struct mqtt_subscription *subscription) {
    return (struct mqtt_identifiers){&subscription->identifier, subscription->identifier != 0};
}

#endif
