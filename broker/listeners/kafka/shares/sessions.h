// Share sessions: the partitions that a member fetches from this broker, and the holder of its
// leases. A member may use several connections, so a session lives on the loop that its key
// selects. It ends with the connection that has opened it.
//
// Loop: that of the connection.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_SESSIONS_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_SHARES_SESSIONS_H

#include "broker/listeners/kafka/core/request.h"
#include "broker/listeners/kafka/core/sets.h"

enum {
    KAFKA_SHARE_EPOCH_OPENS = 0,
    KAFKA_SHARE_EPOCH_CLOSES = -1,
    KAFKA_SHARE_PARTITIONS_MAX = 20000
};

// The module's state of a connection.
struct kafka_share_conn {
    uint64_t number;
    struct rt_list claims;  // the sessions that it has opened
    // The cached terms (terms.h) of the group that the connection used last.
    struct rt_arena terms_arena;
    struct rt_charge terms_charge;
    struct rt_bytes terms_group;
    const struct kafka_share_terms *terms;
    uint64_t terms_ns;
};
struct kafka_share_conn *kafka_share_conn_of(struct kafka_conn *conn);

// What one request does to its session. It borrows the request's arena until `done`.
struct kafka_share_step {
    struct kafka_request *request;
    struct rt_bytes subscription, member;
    int32_t epoch;
    struct kafka_partition_set added, forgotten;
    void (*done)(struct kafka_request *request);  // now or later

    int16_t error;  // results. After the last epoch the caller releases the holder's leases.
    uint64_t holder;
    struct kafka_partition_set partitions;

    struct rt_account *account;  // held while it travels
    struct rt_task travel;       // private from here
    struct rt_bytes key;
    uint64_t conn_number;
};
void kafka_share_session_update(struct kafka_share_step *step);

// For struct kafka_module.
void kafka_share_sessions_open(struct kafka_server *server);
void kafka_share_sessions_forget_conn(struct kafka_conn *conn);
void kafka_share_sessions_destroy(struct kafka_server *server);

#endif
