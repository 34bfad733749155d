// Definitions of a replicated namespace, such as the configs of its topics, are copied between its
// clusters. A definition has a kind, a key and a JSON value. A kind is a set of functions that
// list, read and apply the local definitions. It need not handle versions, origins, tombstones,
// retries or the transport.
//
// One broker of a cluster, the keeper, runs the kinds of a namespace. It compares each result of
// `read` with the previous one, so applying a definition never sends it back. Of two changes the
// later one wins. If clusters had different values before they first shared a key, each keeps its
// own, and that is reported.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_SERVICE_DEFINITIONS_DEFINITIONS_H
#define GEMINGA_BROKER_SERVICE_DEFINITIONS_DEFINITIONS_H

#include "broker/records/definition.h"
#include "broker/service/service.h"

// KINDS

// One kind in one namespace, while this broker is the keeper. It runs one operation at a time.
struct broker_definition_worker {
    struct broker_service *service;
    const char *space;       // "tenant/namespace"
    const json_t *clusters;  // the names of the other clusters that it lists; may change
    void *context;           // as it was registered
    void *state;             // the kind's own

    const char *key;  // of `read` and `apply`: UTF-8
    // `apply`: the new value, borrowed; NULL: a tombstone. `read` sets a new reference, or leaves
    // NULL if there is no such definition. A value has to read the same in all clusters.
    json_t *value;
    int64_t changed_ms;  // `apply`: when the change was made, by the clock of its cluster
    // `read` sets these if the definition belongs to a subject, such as a topic: when the subject
    // was created here, and whether another cluster created it. If the subject is missing, `read`
    // ends with RT_ENOTFOUND.
    int64_t made_ms;
    bool is_copy;
    bool takes_back;  // `apply` of an event sets it if other clusters are to undo that, too
};

struct broker_definition_kind {
    const char *name;  // static, and the same in all releases: "amqp"
    // The kind is replicated only if the operator asks for it, and then replaces what a cluster had
    // before.
    bool is_optional;
    // The kind is also accepted from a cluster that the namespace does not list here.
    bool is_one_way;
    // The kind is in the configuration store, so it is not replicated if the clusters share that
    // store.
    bool is_in_shared_store;
    // Whether, for this key, `read` may return a different value than `apply` was given. That value
    // is then not sent, and is no conflict. NULL means never.
    bool (*is_translated)(const char *key);
    // If not NULL, the kind is "guarded": a removal made while the clusters did not share
    // definitions counts as late, and is undone. If the function returns true for a key, so does a
    // removal from before a restored cluster was adopted.
    bool (*has_messages)(const char *key);

    void (*open)(struct broker_definition_worker *worker);  // may be NULL
    // No operation follows, and broker_definition_changed must not be called any more. An operation
    // in flight still has to end, and the worker is valid until then. May be NULL.
    void (*close)(struct broker_definition_worker *worker);

    // Each operation ends with broker_definition_operation_done, perhaps before it returns.

    // Calls broker_definition_found for each local key. Runs at the start, and then periodically.
    void (*list)(struct broker_definition_worker *worker);
    // Reads the local value, which must reflect every `apply` that has ended. A missing value must
    // be certain, since it deletes the definition everywhere. NULL, like `list`, if the kind has
    // only events.
    void (*read)(struct broker_definition_worker *worker);
    // Applies a value from another cluster, which has to be checked. May run twice. After an error
    // it is retried with growing pauses, and reported. RT_ENOTFOUND, meaning that the definition's
    // subject does not exist here, is not reported.
    void (*apply)(struct broker_definition_worker *worker);
};

// For a listener's `open`. `kind` is static. All workers are closed before the listeners drain.
void broker_definitions_register(struct broker_service *service,
                                 const struct broker_definition_kind *kind, void *context);

// `why` is for the operator, and may be NULL. It is copied.
void broker_definition_operation_done(struct broker_definition_worker *worker, rt_err err,
                                      const char *why);
void broker_definition_found(struct broker_definition_worker *worker, const char *key);
// Reports that the key may have been created, changed or deleted here, also by `apply`. May be
// called at any time.
void broker_definition_changed(struct broker_definition_worker *worker, const char *key);
// Reports that any key may have changed: `list` runs again, and every key is read.
void broker_definition_rescan(struct broker_definition_worker *worker);

// What the table says about a key of a guarded kind. Not for a worker that is closed.
struct broker_definition_state {
    bool exists;   // some cluster has a value
    bool is_late;  // its last change is, as described at `has_messages`
    // The cluster from which this one has got or will get the value; valid during this turn. NULL
    // if the value was here before, or the source is not known yet.
    const char *source;
};
struct broker_definition_state broker_definition_state(struct broker_definition_worker *worker,
                                                       const char *key);

// NOTES, for kinds that cannot watch their records. Any loop of any broker.

// Tells the keeper that the key may have changed. `is_explicit`: a user has just set the value. A
// note that is lost delays the change until the next `list`. A key that ends with '/' also stands
// for the keys that begin with it. Does nothing unless the namespace is replicated.
void broker_definitions_notify(struct broker_service *service, struct rt_bytes space,
                               const char *kind, const char *key, bool is_explicit);

// For the region's status: whether a keeper on this broker awaits the first answer of a cluster.
bool broker_definitions_are_comparing(const struct broker_service *service);

// FOR broker/http: the receiving side

// The body and the answer are described in README.md.
struct broker_definitions_intake {
    const char *space, *cluster;  // borrowed until `done`, like the records
    const json_t *records;        // NULL: the other cluster only compares
    // Called once, perhaps before the start has returned. Takes `answer`. Fails with RT_EINVAL if
    // `records` is no list or too long, and with RT_EAGAIN if the sender has to repeat the request.
    void (*done)(struct broker_definitions_intake *intake, rt_err err, json_t *answer);
};
void broker_definitions_receive(struct broker_service *service,
                                struct broker_definitions_intake *intake);
// Returns the names of the kinds that this broker has, each with whether it is optional.
json_t *broker_definitions_kinds(const struct broker_service *service);

// FOR broker/node

// Before the listeners open. The result is in the service's `management`.
struct broker_definitions;
void broker_definitions_open(struct broker_service *first);
void broker_definitions_start(struct broker_definitions *self);  // the broker serves
// What is in flight holds the service. These two accept NULL.
void broker_definitions_stop(struct broker_definitions *self);
void broker_definitions_free(struct broker_definitions *self);

#endif
