// The partitions that a connection fetches. They are kept from one Fetch to the next, also for a
// client that uses no fetch session (KIP-227) and names all of them each time. A session with an id
// ends with its connection; the client then begins another one.
//
// Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_FETCH_SESSION_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_FETCH_SESSION_H

#include "broker/forms/form.h"
#include "broker/listeners/kafka/core/request.h"
#include "broker/service/offsets/copy_wait.h"
#include "broker/service/offsets/poll.h"
#include "proto/kafka/fetch.h"
#include "runtime/hash.h"

// The module's state on one loop.
struct kafka_fetches {
    struct broker_form_scratch scratch;
    size_t session_count;                  // the sessions that have an id
    struct kafka_session_holder *holders;  // uthash by account
};

struct kafka_session_topic {
    struct kafka_session *session;
    UT_hash_handle hh;
    uint64_t serial;
    struct broker_grant grant;
    bool is_revoked;
    size_t partition_count;
    size_t target;         // while topics are looked up: one more than its index among them
    struct rt_bytes name;  // as the client gave it
    uint8_t text[];
};

// What a request has read from a partition of __consumer_offsets. It lives in the request's arena.
struct kafka_internal_records {
    struct broker_offset_bounds bounds;
    struct rt_bytes batch;
    bool is_gap;  // there are offsets up to the end, but no records
};

struct kafka_session_partition {
    struct kafka_partition_key {
        uint64_t topic_serial;
        int64_t index;
    } key;
    UT_hash_handle hh;
    struct kafka_session_topic *topic;
    struct rt_list link;          // in `fetched` or `resting`
    struct rt_list unbound_link;  // while it is fetched and has no item
    struct broker_poll_item *item;
    bool is_internal;  // it is bound without an item (internal_topic.h)
    const struct kafka_internal_records *internal;
    int16_t error;         // why it has no item
    int32_t leader_epoch;  // as the client knows it; is checked before the partition gets an item
    int64_t offset;
    size_t bytes_max;
    struct broker_offset_bounds told;  // what the client knows; `end` -1: nothing
    uint64_t turn;                     // partitions get their records in this order
    bool is_fetched;
    uint64_t resting_since_ns;
};

struct kafka_session {
    struct kafka_conn *conn;
    int32_t id, next_epoch;               // id 0: the client has no session
    struct kafka_session_holder *holder;  // NULL without an id
    bool reads_uncommitted, has_revoked;
    bool has_internal;     // a partition is internal, or has been
    uint64_t wait_max_ms;  // of the next round
    bool converts;         // the latest records were mostly converted from Pulsar's form
    struct kafka_session_topic *topics;          // uthash
    struct kafka_session_partition *partitions;  // uthash
    // Clients omit a partition while they have buffered records of it, so it stays in `resting` for
    // a while before it is forgotten.
    struct rt_list fetched, resting, unbound;
    uint64_t serials;
    struct broker_poll *poll;
    struct broker_poll_round round;
    struct kafka_request *request;  // of the round
    struct broker_copy_wait room;   // for its response
};

// Whether the request names all of its partitions.
bool kafka_fetch_is_full(const struct proto_kafka_fetch_request *body);
// Returns the error of a request that does not continue the connection's session.
int16_t kafka_session_check(const struct kafka_request *request);
// Applies a request that has passed the check. Returns NULL if it has more partitions than a
// session or the client's role may hold.
struct kafka_session *kafka_session_update(const struct kafka_request *request);
void kafka_session_forget(struct kafka_conn *conn);

// Watches the permission to consume the topic.
void kafka_session_topic_watch_grant(struct kafka_session_topic *topic,
                                     const struct broker_name *name);
// Unbinds the partitions of topics whose permission was revoked. No round is under way.
void kafka_session_drop_revoked(struct kafka_session *session);
void kafka_session_partition_bind(struct kafka_session_partition *partition,
                                  const struct broker_name *name);
// The next request looks the partition up again.
void kafka_session_partition_unbind(struct kafka_session_partition *partition, int16_t error);

#endif
