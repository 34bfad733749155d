// The state that the files of the local broker (local_broker.h) share. Private to
// broker/service/handles.
#ifndef GEMINGA_BROKER_SERVICE_HANDLES_LOCAL_SESSION_H
#define GEMINGA_BROKER_SERVICE_HANDLES_LOCAL_SESSION_H

#include "broker/service/handles/relay.h"
#include "client/local.h"
#include "runtime/hash.h"

struct broker_local {
    struct client_local interface;
    struct broker_service *service;
    struct client *client;  // NULL once it has closed
    struct rt_arena arena;
    const char *url;
    struct broker_handle_user user;  // without the credentials
    bool reaches_others;             // other brokers would give its client the user's role
    struct broker_principal principal;
    struct broker_local_member *members;  // uthash by id: members that the client knows
    struct rt_list queries;
    unsigned refs;  // of the client, and of each member and answer
    struct rt_task *closed;
};

// A producer or consumer of the client.
struct broker_local_member {
    uint64_t id;
    UT_hash_handle hh;
    struct broker_local *local;
    struct broker_relay_owner owner;
    struct broker_relay *relay;  // NULL once it is detached
    uint64_t request;            // that creates it; 0 once a producer is ready
    uint64_t unsubscribe_request;
    uint64_t close_request;  // is answered when the relay is released; 0: none
    bool is_producer;
    // An entry was not stored, and the client has to send it and all later ones again.
    bool has_failed;
    bool is_unsubscribed;  // its own request has closed the consumer
};

void broker_local_unref(struct broker_local *local);
bool broker_local_has_expired(const struct broker_local *local);
extern const struct broker_refusal broker_local_expiry;

// These send to the client, unless it has closed.
void broker_local_send(struct broker_local *local, const struct proto_pulsar_command *command);
void broker_local_send_error(struct broker_local *local, uint64_t request,
                             const struct broker_refusal *refusal);
void broker_local_send_success(struct broker_local *local, uint64_t request);
// Replies to a request in a later turn. `refusal` is static, or NULL for success.
void broker_local_answer_later(struct broker_local *local, uint64_t request,
                               const struct broker_refusal *refusal);

// local_queries.c
void broker_local_find_partitions(struct broker_local *local,
                                  const struct proto_pulsar_partitions *request);
void broker_local_find_owner(struct broker_local *local, const struct proto_pulsar_lookup *request);
void broker_local_queries_abandon(struct broker_local *local);

// local_members.c
void broker_local_produce(struct broker_local *local, const struct proto_pulsar_producer *request);
void broker_local_subscribe(struct broker_local *local,
                            const struct proto_pulsar_subscribe *request);
struct broker_local_member *broker_local_member_find(const struct broker_local *local, uint64_t id);
void broker_local_member_detach(struct broker_local_member *member);

#endif
