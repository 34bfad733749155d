// From names to topics: their partitions, their creation on first use, their owners, and the topics
// of a namespace. Nothing here loads a topic.
//
// Each query is a struct of the caller, zeroed but for its inputs, which are copied at the start.
// `done` is called once in a later turn, and may free the query; results that are texts or arrays
// are valid during that call. After `_abandon` it is not called, and the query may be freed at
// once. Abandoning a query that is not under way is harmless.
//
// Every query ends with RT_EUNREACHABLE if the metadata service is away (service.h, "DEADLINES").
// Only RT_ENOTFOUND says that something does not exist. No query checks permissions.
// A query's `cause` is the error below its own, for protocols that show it to people; it is
// RT_ETIMEDOUT if the metadata service is away.
//
// Loop: that of any service, whichever loop the topic has.
#ifndef GEMINGA_BROKER_SERVICE_RESOLVE_H
#define GEMINGA_BROKER_SERVICE_RESOLVE_H

#include "broker/service/service.h"
#include "runtime/arena.h"

struct broker_principal;
struct client;

// NAMES

// Completes a name as clients give it ("t", "tenant/namespace/t") in `full`, from which `name`
// borrows. Fails with RT_ETOOBIG if it is too long, and with RT_EINVAL if it is invalid. `why` is a
// static text.
rt_err broker_resolve_name(struct rt_bytes given, struct rt_buf *full, struct broker_name *name,
                           const char **why);
// Appends the full name of a partition of `topic`; with -1, that of the topic itself.
void broker_partition_name(const struct broker_name *topic, int64_t partition, struct rt_buf *full);

// PARTITIONS

struct broker_partitions_query {
    // Creates a missing topic if its namespace permits that. The query itself creates a partitioned
    // topic; any other is created by its first producer or consumer.
    bool creates;
    // Gets RT_ENOTFOUND if the topic does not exist and will not be created, and RT_ETOOBIG if new
    // topics of the namespace would have more partitions than the broker permits. After any other
    // error nothing is known.
    void (*done)(struct broker_partitions_query *query, rt_err err);
    uint32_t partitions;  // result; 0: the topic is not partitioned
    const char *why;      // result after an error: a static text for the client
    rt_err cause;         // result after an error that is "not known"

    struct broker_partitions_search *search;  // private
};
void broker_resolve_partitions(struct broker_service *service, const struct broker_name *name,
                               struct broker_partitions_query *query);
void broker_resolve_partitions_abandon(struct broker_partitions_query *query);

// OWNERS

enum broker_location_kind {
    // This broker serves the topic. Also the answer if the namespace does not exist; attaching to
    // the topic then reports that.
    BROKER_LOCATION_HERE,
    BROKER_LOCATION_THERE,  // another broker owns it
    // No broker owns the topic yet. The client must next ask the named broker, by a Pulsar lookup
    // or over HTTP. That broker is the leader, or the leader's choice.
    BROKER_LOCATION_ASK_THERE,
    BROKER_LOCATION_NOWHERE  // no broker owns it; only with `only_looks`
};

struct broker_location {
    enum broker_location_kind kind;
    // The broker's addresses for the listener and network of the query; "": none.
    const char *url, *url_tls;
    const char *web_url, *web_url_tls;  // of another broker; otherwise ""
    bool has_listener;                  // false: the broker lacks that listener or network
    bool is_authoritative;              // for the next query, at that broker
    int64_t epoch;  // each later owner of the topic has a higher one; 0: not known
};

struct broker_owner_query {
    const char *listener;     // the name of a row (listener.h); NULL: "pulsar"
    struct rt_bytes network;  // Pulsar's listener only: a name of advertisedListeners; "": none
    bool is_authoritative;    // the leader has sent the client here: take the bundle if it is free
    bool only_looks;          // no broker takes a free bundle because of this query
    // The client cannot follow a redirect. The broker does that for it, with its own credentials,
    // so the answer is never BROKER_LOCATION_ASK_THERE.
    bool follows;
    // Gets RT_ECANCELED if the broker is stopping, and RT_EREFUSED if isolation policies permit no
    // running broker. After any other error nothing is known.
    void (*done)(struct broker_owner_query *query, rt_err err);
    struct broker_location location;  // result
    uint32_t bundle_end;              // result: the upper boundary of its bundle; 0: not known
    const char *why;                  // result after an error: a static text for the client
    rt_err cause;                     // result after an error

    struct broker_owner_search *search;  // private
};
// `name` is a partition, or a topic that is not partitioned.
void broker_resolve_owner(struct broker_service *service, const struct broker_name *name,
                          struct broker_owner_query *query);
// A shortcut that allocates nothing: returns true if this loop knows that this broker owns the
// topic. False proves nothing.
bool broker_resolve_is_here(const struct broker_service *service, const struct broker_name *name);
// Whether this is the topic of a health check, which each broker serves itself, whichever owns its
// bundle.
bool broker_resolve_is_everywhere(const struct broker_name *name);
// The location of this broker for a query's `listener` and `network`. Texts may be in `arena`.
struct broker_location broker_resolve_here(const struct broker_service *service,
                                           const struct broker_owner_query *query,
                                           struct rt_arena *arena);
void broker_resolve_owner_abandon(struct broker_owner_query *query);
// For broker/node, on the first loop: sets the client with which queries follow redirects. NULL
// ends its lookups, before it is closed.
void broker_resolve_set_client(struct broker_service *service, struct client *client);

// THE TOPICS OF A NAMESPACE, with each partition as a topic and without system topics

struct broker_topic_names {
    struct rt_bytes *items;  // full names, ascending
    size_t count;
};

// The topics at one time, shared by all its readers on one loop.
struct broker_topic_snapshot {
    struct broker_topic_names names;
    struct rt_bytes space;
    unsigned refs;  // private from here
    struct rt_arena arena;
};
struct broker_topic_snapshot *broker_topic_snapshot_new(void);  // empty, with one reference
struct broker_topic_snapshot *broker_topic_snapshot_ref(struct broker_topic_snapshot *snapshot);
void broker_topic_snapshot_unref(struct broker_topic_snapshot *snapshot);  // accepts NULL

// Non-persistent topics count if this loop has loaded them: see broker_service_of_namespace.
enum { BROKER_LIST_PERSISTENT = 1, BROKER_LIST_NON_PERSISTENT = 2 };

// Queries for a namespace are answered in rounds. All queries that are waiting when a round begins
// share one list. So each gets a list read after its own start, and a thousand queries need the
// memory of one. The next round begins when all queries of the current round have been ended.
struct broker_list_query {
    unsigned kinds;  // BROKER_LIST_...
    // An invalid or missing namespace has no topics. After an error the query has ended.
    void (*done)(struct broker_list_query *query, rt_err err);
    struct broker_topic_snapshot *snapshot;  // result, valid until the query is ended
    const char *why;                         // result after an error: a static text

    struct broker_list_round *round;  // private from here
    struct rt_list link;
};
void broker_resolve_list(struct broker_service *service, struct rt_bytes space,
                         struct broker_list_query *query);
// Ends the query after `done`, or abandons it before.
void broker_resolve_list_end(struct broker_list_query *query);

// Follows the persistent topics of a namespace. All watches of a namespace share one list, which is
// read again a little after each change, and every second while that fails.
struct broker_list_watch {
    // Called in a later turn when the list was read again; it may be unchanged.
    void (*changed)(struct broker_list_watch *watch);
    struct broker_topic_list *list;  // private from here
    struct rt_list link;
};
bool broker_namespace_is_valid(struct rt_bytes space);
// `space` must be valid. The caller ends the watch before its listener reports `closed`.
void broker_list_watch_start(struct broker_list_watch *watch, struct broker_service *service,
                             struct rt_bytes space);
// Returns the newest list, which is valid during this turn; NULL: it was not read yet.
struct broker_topic_snapshot *broker_list_watch_snapshot(const struct broker_list_watch *watch);
void broker_list_watch_end(struct broker_list_watch *watch);

#endif
