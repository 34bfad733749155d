// Follows a listener's document of a namespace, together with the grants that it depends on.
//
// Loop: that of the service. Its watches of one kind and namespace share one reader and one value.
#ifndef GEMINGA_BROKER_SERVICE_DOCUMENTS_WATCH_H
#define GEMINGA_BROKER_SERVICE_DOCUMENTS_WATCH_H

#include "broker/service/service.h"
#include "runtime/json/json.h"

struct broker_document_kind {
    const char *name;  // of the record: "mqtt"
    // Adds the other namespaces whose grants count for the document, as keys of `spaces`.
    void (*list_spaces)(const json_t *document, struct rt_bytes space, json_t *spaces);
    // Makes the listener's value from a snapshot (snapshot.h), to which it may keep a reference.
    // After an error the former value stays. RT_EAGAIN means that it needs tables of users or rules
    // that are not known; it is retried when they change.
    rt_err (*make)(json_t *snapshot, const struct broker_service *service, void **value,
                   struct rt_why *why);
    void (*drop)(void *value);
    // Called after changes of the tables of users or rules. NULL if the value does not depend on
    // them.
    bool (*is_outdated)(const void *value);
};

struct broker_document_watch {
    // Called in a later turn with the first value, and then with each new one. The value is
    // borrowed during the call, which may end any watch.
    void (*changed)(struct broker_document_watch *watch, void *value);
    // Gives the watch its own reader, so that its first value includes all changes made before its
    // start.
    bool is_fresh;

    struct document_follower *follower;  // private from here; zeroed at first
    struct rt_list link;
};
// `kind` is static. `space` is a valid "tenant/namespace", and is copied.
void broker_document_watch_start(struct broker_document_watch *watch,
                                 struct broker_service *service,
                                 const struct broker_document_kind *kind, struct rt_bytes space);
// Ends the watch; the struct may be freed at once. Harmless if it watches nothing.
void broker_document_watch_end(struct broker_document_watch *watch);

#endif
