// Definitions of a replicated namespace, such as the configs of its topics, travel between its
// clusters. A definition has a kind, a key and a JSON value. A kind is a row that lists, reads and
// applies the local ones. Versions, origins, tombstones, retries and the transport are not its job.
//
// One broker of a cluster, the keeper, runs the kinds of a namespace. It compares what `read` gives
// with what it gave before, so applying a definition never sends it back. Of two changes the later
// one wins. If clusters had different values before they first shared a key, each keeps its own,
// and that is reported.
//
// Loop: the broker's first.
#ifndef GEMINGA_BROKER_SERVICE_DEFINITIONS_DEFINITIONS_H
#define GEMINGA_BROKER_SERVICE_DEFINITIONS_DEFINITIONS_H

#include "broker/json.h"
#include "broker/service/service.h"

enum { BROKER_DEFINITION_KEY_MAX = 2048, BROKER_DEFINITION_BYTES_MAX = 320 << 10 };

// KINDS

// One kind in one namespace, while this broker is the keeper. It runs one operation at a time.
struct broker_definition_lane {
    struct broker_service *service;
    const char *space;  // "tenant/namespace"
    void *context;      // as it was registered
    void *state;        // the kind's own

    const char *key;  // of `read` and `apply`: UTF-8
    // `apply`: the new value, borrowed; NULL: a tombstone. `read` sets a new reference, or leaves
    // NULL if there is no such definition. A value has to read the same in all clusters.
    json_t *value;
    int64_t changed_ms;  // `apply`: when the change was made, by the clock of its cluster
    bool is_copy;        // `read` may set it: the value came from another cluster in another way
};

struct broker_definition_kind {
    const char *name;  // static, and the same in all releases: "amqp"
    // It travels only if the operator asks for it.
    bool is_optional;
    // It is also accepted from a cluster that the namespace does not list here.
    bool is_one_way;

    void (*open)(struct broker_definition_lane *lane);  // may be NULL
    // No operation follows, and broker_definition_changed must not be called any more. An operation
    // in flight still has to end, and the lane is valid until then. May be NULL.
    void (*close)(struct broker_definition_lane *lane);

    // Each operation ends with broker_definition_done, perhaps before it returns.

    // Calls broker_definition_found for each local key. Runs at first, and then now and then.
    void (*list)(struct broker_definition_lane *lane);
    // The result has every `apply` that has ended. A missing value must be certain, since it
    // deletes the definition everywhere. NULL, like `list`: the kind has only
    // broker_definition_put.
    void (*read)(struct broker_definition_lane *lane);
    // May run twice. The value is from another cluster, and has to be checked. After an error it is
    // repeated, with growing pauses, and reported; RT_ENOTFOUND, for something that the definition
    // belongs to and that does not exist here, is not reported.
    void (*apply)(struct broker_definition_lane *lane);
};

// For a listener's `open`. `kind` is static. All lanes are closed before the listeners drain.
void broker_definitions_register(struct broker_service *service,
                                 const struct broker_definition_kind *kind, void *context);

// `why` is for the operator, and may be NULL. It is copied.
void broker_definition_done(struct broker_definition_lane *lane, rt_err err, const char *why);
void broker_definition_found(struct broker_definition_lane *lane, const char *key);
// The key may have been created, changed or deleted here, also by `apply`. At any time.
void broker_definition_changed(struct broker_definition_lane *lane, const char *key);

#endif
