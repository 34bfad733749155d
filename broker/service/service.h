// What a listener is given: the broker's service on one loop. Every loop that has topics has one.
// broker/node opens them before the first listener and closes them after the last one.
//
// The memory of all services of a broker stays valid until each of them has closed. So work that
// holds a reference to the service of its own loop may post to any other service, which has to
// refuse the work if it is closing.
//
// Loop: `loop`. Members above "private" do not change while listeners run, so every loop may read
// them; what `config` points to belongs to `loop`.
#ifndef GEMINGA_BROKER_SERVICE_SERVICE_H
#define GEMINGA_BROKER_SERVICE_SERVICE_H

#include "broker/config/listeners.h"
#include "broker/names/topic.h"
#include "runtime/list.h"
#include "runtime/log.h"
#include "runtime/loop.h"

struct broker_auth;
struct broker_config;
struct broker_topics;
struct meta_records;

struct broker_service {
    struct rt_loop *loop;
    const struct broker_config *config;  // this loop's copy, which dynamic options change
    const char *host;                    // advertisedAddress
    const char *version;
    unsigned index, count;              // `index` is also that of the loop
    struct broker_service *const *all;  // the services of the broker, by index

    // The addresses of the listeners that are open; the first is Pulsar's. NULL until all listen,
    // which is before the first topic is loaded. Only `loop` reads this member.
    const struct broker_address *addresses;

    // A listener creates topics of this local name with one partition. Automatic creation therefore
    // partitions them too, or a name could exist both partitioned and not. Only `loop` uses it; may
    // be NULL.
    const char *partitioned_name;

    // Set by Kafka's listener. Otherwise Kafka's batches from other clusters are converted before
    // they are stored.
    bool stores_kafka_form;

    // What listeners have handled outside of topics, such as in queues in memory. It counts as load
    // of this broker that cannot move. Only `loop` uses it.
    uint64_t pinned_messages, pinned_bytes;

    struct broker_logins *logins;  // checks credentials; only `loop` uses it

    struct broker_topics *topics;  // private to broker/service from here
    const struct broker_auth *auth;
    struct broker_grant_watch *grant_watches;  // uthash by namespace
    struct broker_rule_changes *rule_changes;  // exists while there are grant watches
    struct broker_role_share *role_shares;     // uthash by role
    struct broker_topic_list *topic_lists;     // uthash by namespace
    struct broker_list_round *list_rounds;     // uthash by kinds and namespace
    // Only on the first loop: the broker's own client, and the lookups under way with it.
    struct client *own_client;
    struct rt_list assignments;
    bool has_had_client;
    struct broker_links *links;            // connections to other brokers
    struct broker_remote *remote;          // calls between brokers
    struct broker_management *management;  // the same on all loops
    uint32_t coordinator_count;            // of transactions; 0: not read yet
    uint64_t name_salt, names;             // for generated names of producers
    struct rt_log_limit log_limit;
    struct rt_list lease_queues;
    struct rt_list document_followers, operator_doors;
    struct rt_list hooks;
    unsigned refs;
    bool is_closing;
    struct rt_task *closed;
};

// Returns the service on whose loop this topic lives if this broker owns it. Any loop.
struct broker_service *broker_service_of_topic(const struct broker_service *service,
                                               const struct broker_name *name);
// Like broker_service_of_topic, for the non-persistent topics of "tenant/namespace".
struct broker_service *broker_service_of_namespace(const struct broker_service *service,
                                                   struct rt_bytes space);
// Returns NULL if this broker has no such listener, or does not listen yet.
const struct broker_address *broker_service_address(const struct broker_service *service,
                                                    const char *listener);
const char *broker_service_cluster(const struct broker_service *service);
// The first returns the message size limit of Pulsar's protocol and of handles. The second returns
// the higher limit for a listener that has its own limit and publishes on the topic's broker.
size_t broker_service_message_size_max(const struct broker_service *service);
size_t broker_service_entry_size_max(const struct broker_service *service);
// Whether the broker has begun to close the topics of this loop.
bool broker_service_is_stopping(const struct broker_service *service);
// The session of this loop with the metadata service, for the files of broker/service.
struct meta_records *broker_service_records(const struct broker_service *service);

// The list of struct broker_gap_source (broker/types/unreplicated_state.h) of this loop.
struct rt_list *broker_service_gap_sources(const struct broker_service *service);

// An operation holds a reference, so that the service does not finish closing under it.
void broker_service_ref(struct broker_service *service);
void broker_service_unref(struct broker_service *service);

// State that outlives single operations, such as a shared connection, registers a hook. `close` is
// called once when the service begins to close, and the hook is not registered any more then. The
// state holds a reference until it has ended.
struct broker_service_hook {
    void (*close)(struct broker_service_hook *hook);
    struct rt_list link;  // private
};
void broker_service_hook_add(struct broker_service *service, struct broker_service_hook *hook);
void broker_service_hook_remove(struct broker_service_hook *hook);  // also after `close`

// DEADLINES. Operations on the metadata service wait for as long as it is unreachable, and clients
// must not. A deadline checks the session every 5 seconds and expires if it is not connected.

enum { BROKER_METADATA_CHECK_MS = 5000 };
extern const char broker_no_metadata[];  // the text for clients, which may try again
bool broker_service_lacks_metadata(const struct broker_service *service);

struct broker_deadline;
// Gets RT_EUNREACHABLE if the metadata service cannot be reached, and RT_ETIMEDOUT if `limit_ms`
// has passed. Called at most once; it may free the deadline.
typedef void broker_deadline_fn(struct broker_deadline *deadline, rt_err err);
struct broker_deadline {  // private
    struct rt_timer timer;
    struct broker_service *service;
    broker_deadline_fn *expired;
    uint64_t end_ns;
};
// The deadline must be zeroed or have been used before. limit_ms 0: no limit while the metadata
// service is connected.
void broker_deadline_start(struct broker_deadline *deadline, struct broker_service *service,
                           uint64_t limit_ms, broker_deadline_fn *expired);
void broker_deadline_stop(struct broker_deadline *deadline);  // also if it is zeroed or has expired

// FOR broker/node AND TESTS

struct broker_service_options {  // all borrowed
    struct broker_topics *topics;
    const struct broker_auth *auth;
    const struct broker_config *config;
    const char *host, *version;
    unsigned index, count;
    struct broker_service *const *all;
};
void broker_service_open(struct broker_service *service, struct rt_loop *loop,
                         const struct broker_service_options *options);
// Called after the topics and the listeners have closed. Runs the hooks, and defers `closed` when
// the last reference has ended.
void broker_service_close(struct broker_service *service, struct rt_task *closed);

#endif
