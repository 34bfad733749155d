// Policies of single topics, as all brokers of the cluster see them: the events of each namespace's
// topic __change_events (event.h), which a client of this broker reads and writes. A namespace has
// at most one reader on each broker. It starts when the first topic of the namespace is loaded,
// unless no topic there has ever had a policy.
//
// Loop: the one given. topic_policies_get may be called on any loop of the broker.
#ifndef GEMINGA_BROKER_CATALOG_TOPIC_POLICIES_TOPIC_POLICIES_H
#define GEMINGA_BROKER_CATALOG_TOPIC_POLICIES_TOPIC_POLICIES_H

#include "broker/catalog/schemas/schemas.h"
#include "broker/names/topic.h"
#include "client/client.h"
#include "runtime/json/json.h"

struct topic_policies;

struct topic_policies_owner {
    // Called when the policies of a topic have changed; `topic` has no partition number. Not called
    // for the first read of the policies.
    void (*changed)(struct topic_policies_owner *owner, const struct broker_name *topic);
};

struct topic_policies_options {
    struct rt_loop *loop;
    struct broker_schemas registry;  // of the same loop
    const char *cluster;             // this one
    uint64_t timeout_ms;             // how long a request waits for the first reading
    struct topic_policies_owner *owner;
};

struct topic_policies *topic_policies_open(const struct topic_policies_options *options);
// Until this is called, __change_events cannot be read or written. Fails with RT_EADDRESS if the
// URL is malformed.
rt_err topic_policies_start(struct topic_policies *policies, const struct client_options *client,
                            struct rt_why *why);
// Returns the client, which other parts of the broker may use until the policies are closed. NULL:
// not started.
struct client *topic_policies_client(const struct topic_policies *policies);
// Ends all requests with RT_ECANCELED, also later ones, and disconnects; then runs `closed`.
void topic_policies_close(struct topic_policies *policies, struct rt_task *closed);
void topic_policies_free(struct topic_policies *policies);  // after closing, without open requests

// READING

enum topic_policies_scope {
    TOPIC_POLICIES_LOCAL,   // those of this cluster
    TOPIC_POLICIES_GLOBAL,  // those of all clusters
    TOPIC_POLICIES_BOTH     // those in force: topic_policies_merge
};

// A request, owned by the caller. `done` is called once, in a later turn of the caller's loop.
struct topic_policies_ask {
    void (*done)(struct topic_policies_ask *ask, rt_err err);
    enum topic_policies_scope scope;
    // Waits for all events that are in the topic now. Otherwise an event of the last moment may be
    // missing; `changed` then reports it.
    bool is_exact;
    // The topic's record in the metadata, unless it was moved (migration.h): the global one for
    // that scope, else the local one. Must stay valid until `done`.
    struct rt_bytes unmoved;
    struct rt_buf record;  // result: a JSON object; empty: no policies. The caller frees it.
    struct rt_loop *loop;  // private from here
    struct topic_policies *policies;
    struct rt_list link;
    struct rt_task task;
    char *space, *topic;
    rt_err err;
};
// Fails with RT_ETIMEDOUT if __change_events exists and cannot be read, and with RT_ECANCELED if
// the broker is closing. Fails with RT_ECORRUPT if `unmoved` is damaged.
void topic_policies_get(struct topic_policies *policies, struct rt_loop *loop,
                        const struct broker_name *topic, struct topic_policies_ask *ask);

// CHANGING, on the loop of the policies. Changes of a namespace are made one after the other.

struct topic_policies_change {
    // Changes the policies of the scope, and may be called more than once. If `edit` is NULL, all
    // policies are removed.
    void (*edit)(struct topic_policies_change *change, json_t *policies);
    // Called once, later, when this broker has read the change from the topic.
    void (*done)(struct topic_policies_change *change, rt_err err);
    bool is_global;
    struct rt_why why;    // result: the reason of a failure
    struct rt_list link;  // private from here
    struct rt_task task;
    char *space, *topic;
    bool is_written;
    rt_err err;
};
void topic_policies_set(struct topic_policies *policies, const struct broker_name *topic,
                        struct topic_policies_change *change);

#endif
