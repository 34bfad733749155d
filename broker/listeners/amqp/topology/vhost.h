// A vhost on one loop: a copy of its exchanges, queues, bindings and policies. It has every change
// that this broker has confirmed, and gets other brokers' changes a moment later. So a caller syncs
// before it concludes that something is missing. route.h routes, and change.h changes a vhost.
//
// Loop: the server's. Callbacks run in a later turn, and may call all functions of these headers.
// What a function returns is valid until the caller returns to the loop.
#ifndef GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_VHOST_H
#define GEMINGA_BROKER_LISTENERS_AMQP_TOPOLOGY_VHOST_H

#include "broker/listeners/amqp/core/arguments.h"
#include "broker/listeners/amqp/core/server.h"

struct amqp_vhost;

// OPENING

// Keeps a vhost open. Set the callbacks and zero the rest before use.
struct amqp_vhost_hold {
    // `err` is RT_ENOTFOUND if the namespace does not exist; other errors mean that this is
    // unknown. After an error the hold has ended.
    void (*opened)(struct amqp_vhost_hold *hold, rt_err err);
    // Called when the namespace is being deleted. The vhost is empty from then on, and stays valid
    // until the hold is closed. May be NULL.
    void (*gone)(struct amqp_vhost_hold *hold);
    struct amqp_vhost *vhost;  // may be used from `opened` on
    struct rt_list link;       // private
};
// `space` is "tenant/namespace" (core/names.h), and is copied.
void amqp_vhost_open(struct amqp_vhost_hold *hold, struct amqp_server *server,
                     struct rt_bytes space);
// No callback follows. Harmless if the hold has ended or is zeroed.
void amqp_vhost_close(struct amqp_vhost_hold *hold);

struct rt_bytes amqp_vhost_space(const struct amqp_vhost *vhost);
const char *amqp_vhost_name(const struct amqp_vhost *vhost);          // for texts: "/"
const char *amqp_vhost_queue_type(const struct amqp_vhost *vhost);    // its default
struct rt_bytes amqp_vhost_metadata(const struct amqp_vhost *vhost);  // with description and tags
bool amqp_vhost_is_local(
    const struct amqp_vhost *vhost);  // known to share nothing with other clusters
// Iterates over the vhosts of a loop. Start with NULL; returns NULL after the last. The first loop
// has all vhosts that have records.
struct amqp_vhost *amqp_vhost_next(const struct amqp_server *server,
                                   const struct amqp_vhost *after);

// SYNCING. All syncs that wait together share one request. They complete in their order.

struct amqp_vhost_sync {
    // On success, this loop's copy has every change that any broker had confirmed before the sync
    // began.
    void (*done)(struct amqp_vhost_sync *sync, rt_err err);
    struct rt_list link;  // private; zeroed at first
};
void amqp_vhost_sync_start(struct amqp_vhost_sync *sync, struct amqp_vhost *vhost);
void amqp_vhost_sync_abandon(struct amqp_vhost_sync *sync);  // harmless if it is not under way

// LOOKING UP AND LISTING. Each `_next` starts with NULL and returns NULL after the last item.

struct amqp_exchange {
    struct rt_bytes name, type, arguments;
    bool is_durable, is_auto_delete, is_internal;
    bool is_built_in;
    uint64_t published, unroutable;  // messages of this loop (amqp_route_count)
};

struct amqp_binding {
    struct rt_bytes source, destination, key, arguments;
    bool is_to_exchange;
};

struct amqp_policy {
    struct rt_bytes name, pattern;
    struct rt_bytes apply_to;    // "all", "queues", "exchanges", "classic_queues", ...
    struct rt_bytes definition;  // a table
    int32_t priority;
    bool is_of_operator;
};

// These return NULL if the copy has none. The exchanges include "" and the others built in.
const struct amqp_exchange *amqp_exchange_find(const struct amqp_vhost *vhost,
                                               struct rt_bytes name);
const struct amqp_queue_definition *amqp_queue_find(const struct amqp_vhost *vhost,
                                                    struct rt_bytes name);
const struct amqp_exchange *amqp_exchange_next(const struct amqp_vhost *vhost,
                                               const struct amqp_exchange *after);
const struct amqp_queue_definition *amqp_queue_next(const struct amqp_vhost *vhost,
                                                    const struct amqp_queue_definition *after);
// The queues with x-pulsar-topic.
const struct amqp_queue_definition *amqp_fed_queue_next(const struct amqp_vhost *vhost,
                                                        const struct amqp_queue_definition *after);
// Deleted queues whose topics may still exist.
const struct amqp_queue_definition *amqp_deleted_queue_next(
    const struct amqp_vhost *vhost, const struct amqp_queue_definition *after);
const struct amqp_policy *amqp_policy_next(const struct amqp_vhost *vhost,
                                           const struct amqp_policy *after);

// The functions from here on take exchanges and queues of the vhost, not copies of them. The
// default exchange has no bindings.
const struct amqp_binding *amqp_binding_next_from(const struct amqp_exchange *source,
                                                  const struct amqp_binding *after);
const struct amqp_binding *amqp_binding_next_to_exchange(const struct amqp_exchange *exchange,
                                                         const struct amqp_binding *after);
const struct amqp_binding *amqp_binding_next_to_queue(const struct amqp_queue_definition *queue,
                                                      const struct amqp_binding *after);
// Return NULL if no policy applies.
const struct amqp_policy *amqp_exchange_policy(const struct amqp_exchange *exchange);
const struct amqp_policy *amqp_queue_policy(const struct amqp_queue_definition *queue,
                                            bool is_of_operator);

// Whether this is the queue's id, in this cluster or in another that has also declared it.
bool amqp_queue_has_id(const struct amqp_queue_definition *queue, uint64_t id);

// Like amqp_queue_find, but sets 404, or 405 for the exclusive queue of another connection.
const struct amqp_queue_definition *amqp_queue_access(const struct amqp_vhost *vhost,
                                                      struct rt_bytes name, uint64_t connection,
                                                      struct proto_amqp_error *error);

// WATCHING A QUEUE

enum amqp_queue_news {
    AMQP_NEWS_TERMS,    // A policy may have changed its terms.
    AMQP_NEWS_DELETED,  // The watch has ended, as after the next two.
    // An in-memory queue's record was lost with this broker's metadata session. The connection of
    // an exclusive queue has to be closed, so that its client declares it again.
    AMQP_NEWS_LOST,
    AMQP_NEWS_VHOST_GONE  // The deletion of the namespace decides about the queue's topic.
};

struct amqp_queue_watch {
    void (*told)(struct amqp_queue_watch *watch, enum amqp_queue_news news,
                 const struct amqp_queue_definition *queue);
    struct rt_list link;  // private; zeroed at first
};
// The caller holds the vhost until the watch has ended. `queue` stays valid until then, too.
void amqp_queue_watch_start(struct amqp_queue_watch *watch,
                            const struct amqp_queue_definition *queue);
void amqp_queue_watch_end(struct amqp_queue_watch *watch);  // harmless if it has ended

#endif
