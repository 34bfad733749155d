// What the record of a namespace says about sharing queues, groups and definitions with its other
// clusters.
//
// A namespace is "inherited" if its record lists several clusters but lacks the sharing mark that
// Geminga 0.4 writes. Its regions may use the same names for independent work. So AMQP's queues,
// Kafka's groups, definitions and deletions stay local until the operator asks to share them.
#ifndef GEMINGA_BROKER_RECORDS_NAMESPACE_SHARING_H
#define GEMINGA_BROKER_RECORDS_NAMESPACE_SHARING_H

#include "broker/names/internal_clients.h"
#include "runtime/json/json.h"

// The sharing mark. Its value is `began_ms`, or true if the namespace was created with several
// clusters.
#define BROKER_NAMESPACE_SHARES "geminga_shares"
#define BROKER_NAMESPACE_SHARING_CHANGED "geminga_sharingChanged"

struct broker_sharing {
    bool is_inherited;
    bool keeps_queues_local;  // by BROKER_QUEUES_PROPERTY, or because it is inherited
    int64_t began_ms;         // when it last began to share; 0: never, or at its creation
    // When the namespace's list of clusters or BROKER_QUEUES_PROPERTY last changed; 0: never. The
    // clusters may have worked apart until then.
    int64_t changed_ms;
};

static inline struct broker_sharing broker_sharing_of(const json_t *space) {
    const json_t *mark = json_object_get(space, BROKER_NAMESPACE_SHARES);
    const char *queues = json_string_value(
        json_object_get(json_object_get(space, "properties"), BROKER_QUEUES_PROPERTY));
    const bool is_inherited =
        !mark && json_array_size(json_object_get(space, "replication_clusters")) > 1;
    return (struct broker_sharing){
        .is_inherited = is_inherited,
        .keeps_queues_local = is_inherited || (queues && strcmp(queues, "local") == 0),
        .began_ms = json_integer_value(mark),
        .changed_ms = json_integer_value(json_object_get(space, BROKER_NAMESPACE_SHARING_CHANGED))};
}

static inline void broker_sharing_note_change(json_t *space, uint64_t now_ms) {
    json_object_set_new(space, BROKER_NAMESPACE_SHARING_CHANGED, json_integer((json_int_t)now_ms));
}

static inline void broker_sharing_begin(json_t *space, uint64_t now_ms) {
    json_object_set_new(space, BROKER_NAMESPACE_SHARES, json_integer((json_int_t)now_ms));
    broker_sharing_note_change(space, now_ms);
}

#endif
