// The members of groups on one loop, with what their heartbeats have said. A roster lists the
// connections that have one role under one name in a namespace. Nothing is stored.
//
// Loop: that of the server.
#ifndef GEMINGA_BROKER_LISTENERS_ROCKETMQ_CLIENTS_MEMBERS_H
#define GEMINGA_BROKER_LISTENERS_ROCKETMQ_CLIENTS_MEMBERS_H

#include "broker/listeners/rocketmq/core/fanout.h"
#include "broker/service/handles/message.h"
#include "runtime/hash.h"

enum {
    ROCKETMQ_NAME_BYTES_MAX = 255,  // of a client's id, and of a group of producers
    ROCKETMQ_MEMBERS_MAX = 4096     // the groups and ids of one connection
};
enum rocketmq_role {
    ROCKETMQ_CONSUMER = 'c',
    ROCKETMQ_PRODUCER = 'p',
    ROCKETMQ_STRANGER = 's',  // it has pulled for the group without a heartbeat
    ROCKETMQ_CLIENT = 'i'     // the name is a client's address for replies
};

struct rocketmq_roster {
    struct rt_list members;
    struct rt_bytes name;  // in `key`
    enum rocketmq_role role;
    uint64_t announced;  // the last batch of changes that has named it
    UT_hash_handle hh;
    char key[];  // namespace, NUL, role, name
};

struct rocketmq_subscription {
    bool is_sql;
    struct rt_bytes expression;
    int64_t version;
};

struct rocketmq_interest {
    struct rt_bytes topic;
    struct rocketmq_subscription subscription;
};

// What a heartbeat says about one membership.
struct rocketmq_declaration {
    struct rt_bytes name, id;
    const char *language;  // static; NULL: no heartbeat has come
    struct rt_bytes consume_type, model, start;
    struct rocketmq_interest *interests;  // in the order of their topics
    size_t interest_count;
};

struct rocketmq_member {
    struct rocketmq_roster *roster;
    struct rocketmq_conn *conn;
    struct rocketmq_declaration said;  // in `arena`
    bool is_told;                      // of a change, and has not asked for the members since
    struct broker_grant grant;
    struct rt_list link, age_link;
    uint64_t heard_ns;
    struct rt_arena arena;
    size_t charged;
    UT_hash_handle hh;  // in its connection, by role and name
};

struct rocketmq_clients {
    struct rocketmq_server *server;
    struct rocketmq_roster *rosters;  // uthash by key
    struct rt_list by_age;            // all members
    struct rt_timer expiry, announcement;
    struct rt_buf key;
    struct rt_buf changes;  // the keys of groups whose members have to be told
    uint64_t batch;
    struct rocketmq_members_request *requests;  // uthash by key
    // Called when a group has got its first producer on this loop, or lost its last one. Set by
    // ../halves.
    void (*producers_changed)(struct rocketmq_server *server, bool has_producers);
};

static inline struct rocketmq_clients *rocketmq_clients_of(const struct rocketmq_server *server) {
    return server->states[ROCKETMQ_CLIENTS];
}

static inline struct rocketmq_member *rocketmq_member_of(struct rt_list *node) {
    return rt_container_of(node, struct rocketmq_member, link);
}

void rocketmq_members_open(struct rocketmq_server *server);
void rocketmq_members_forget(struct rocketmq_conn *conn);
void rocketmq_members_close(struct rocketmq_server *server);
void rocketmq_members_destroy(struct rocketmq_server *server);

// The key is valid until the next call of this file.
struct rt_bytes rocketmq_roster_key(const struct rocketmq_server *server, const char *space,
                                    enum rocketmq_role role, struct rt_bytes name);
// Both return NULL if there is none.
struct rocketmq_roster *rocketmq_roster_find(const struct rocketmq_server *server,
                                             struct rt_bytes key);
struct rocketmq_member *rocketmq_member_find(const struct rocketmq_conn *conn,
                                             enum rocketmq_role role, struct rt_bytes name);
// Adds or renews a member, and copies `said`. Returns why a limit forbids that, or NULL.
const char *rocketmq_member_join(struct rocketmq_conn *conn, enum rocketmq_role role,
                                 const struct rocketmq_declaration *said);
void rocketmq_member_leave(struct rocketmq_member *member);  // it may be NULL

// Counts the connection as a producer of the group, as a heartbeat does.
void rocketmq_conn_register_producer(struct rocketmq_conn *conn, struct rt_bytes group);
// Called for a pull that fails for lack of a heartbeat. After reconnecting, Java 4.9 and Go send no
// heartbeat for up to 30 seconds, unless their queues change. So this tells the client to ask for
// the members; it then finds that it has no queues.
void rocketmq_conn_prompt_heartbeat(struct rocketmq_conn *conn, struct rt_bytes group);

// Clients choose their own ids, so a reply address combines the id with the client's role
// (passing.c).
struct rt_bytes rocketmq_reply_address(struct rocketmq_request *request, struct rt_bytes id);
// Replaces the id in a message's REPLY_TO_CLIENT by the reply address, which the replier copies
// from there.
void rocketmq_reply_address_put(struct rocketmq_request *request, struct broker_message *stored);

int rocketmq_interest_compare(const void *a, const void *b);
// `member` may be NULL, like the result.
const struct rocketmq_subscription *rocketmq_member_subscription(
    const struct rocketmq_member *member, struct rt_bytes topic);

// Sends request 40 (the members have changed) to the members of the groups whose keys are in the
// visit's query.
void rocketmq_visit_notify_members(struct rocketmq_visit *visit);
// The visitors of the other subjects (lists.c, passing.c).
void rocketmq_visit_collect_member_ids(struct rocketmq_visit *visit);
void rocketmq_visit_collect_connections(struct rocketmq_visit *visit);
void rocketmq_visit_collect_topic_groups(struct rocketmq_visit *visit);
void rocketmq_visit_forward_to_client(struct rocketmq_visit *visit);

#endif
