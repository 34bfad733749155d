// Gaps: state that would be lost with this region, apart from the backlogs of replicators. `geminga
// region status` lists them. A feature or listener that knows of gaps registers a source on its
// loop. The report asks every source on every loop of every broker, so a source reports only its
// own loop's gaps.
//
// The report needs no source for: namespaces and topics without replication, backlogs of
// replicators, subscriptions that are not replicated, and the age of the backup.
//
// Loop: the one on which the source is registered.
#ifndef GEMINGA_BROKER_TYPES_UNREPLICATED_STATE_H
#define GEMINGA_BROKER_TYPES_UNREPLICATED_STATE_H

#include "runtime/bytes.h"
#include "runtime/list.h"

// Columns: enum constant, name in JSON and metrics, human-readable text.
#define BROKER_GAP_KINDS(X)                                                                 \
    X(BROKER_GAP_TOPIC, "topics", "topics without replication")                             \
    X(BROKER_GAP_SUBSCRIPTION, "subscriptions", "subscriptions that are not replicated")    \
    X(BROKER_GAP_MEMORY_QUEUE, "memoryQueues", "queues in memory")                          \
    X(BROKER_GAP_MQTT_SESSION, "mqttSessions", "MQTT sessions")                             \
    X(BROKER_GAP_HALF_MESSAGE, "halfMessages", "open half messages")                        \
    X(BROKER_GAP_USER, "users", "users that are not replicated")                            \
    X(BROKER_GAP_DEFINITION, "definitions", "definitions that have not arrived")            \
    X(BROKER_GAP_CONFLICT, "conflicts", "names that mean something else in another region") \
    X(BROKER_GAP_PARTNER, "partners", "clusters that take messages only")

enum broker_gap_kind {
#define X(constant, name, text) constant,
    BROKER_GAP_KINDS(X)
#undef X
        BROKER_GAP_KIND_COUNT
};

// All texts are copied by `add`.
struct broker_gap {
    enum broker_gap_kind kind;
    struct rt_bytes space;  // "tenant/namespace"; empty: the whole cluster
    // The topic, queue or cluster; may be empty. The report shows the first few of each kind.
    struct rt_bytes subject;
    uint64_t count;   // of the things that the kind names; counts of a namespace are added up
    bool is_unknown;  // there may be more than `count`, for example while a state is being loaded
};

struct broker_gap_report {
    void (*add)(struct broker_gap_report *report, const struct broker_gap *gap);
};

// Embedded in its owner, which adds `link` to the list of its loop, and removes it before it is
// freed. The list is `gap_sources` of struct broker_topics; listeners get it from
// broker_service_gap_sources.
struct broker_gap_source {
    // Calls report->add for each gap, at once and without I/O. It runs about once a minute.
    void (*tell)(struct broker_gap_source *source, struct broker_gap_report *report);
    struct rt_list link;
};

#endif
