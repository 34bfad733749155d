// Calls about all topics of a namespace or of one of its bundles. Private to broker/http.
#ifndef GEMINGA_BROKER_HTTP_NAMESPACES_NAMESPACE_CALL_H
#define GEMINGA_BROKER_HTTP_NAMESPACES_NAMESPACE_CALL_H

#include "broker/auth/tables/edit.h"
#include "broker/catalog/schemas/schemas.h"
#include "broker/http/call/bundle_calls.h"
#include "broker/http/topics/topic_call.h"
#include "broker/service/documents/folder.h"

#define SPACE_CALL sizeof(struct namespace_call)

struct namespace_call {
    struct topic_call topic;  // first: topic_call.h
    const char *tenant, *space;
    struct broker_range range;     // only topics with a hash in this range
    struct rt_bytes subscription;  // from the path; empty: none
    bool deletes;  // deletes this broker's topics in parallel before `each` runs for the others

    topic_step *each, *last;  // private from here
    const struct broker_name *names;
    uint32_t name_count;
    admin_step *removed;
    unsigned at, tries;
    size_t logs;           // number of managed ledgers that were listed
    size_t system_topics;  // in a namespace without others that is being removed
    bool is_forced;        // the call deletes the topics of users, too
    bool is_marked;        // the namespace's record says that it is deleted
    bool deletes_topics;
    bool has_credentials;    // for an object store, in its offload policy
    bool keeps_user_topics;  // deletes no persistent topics but those of the system
    char **children;         // children of a record that is being removed
    size_t child_count;
    struct namespace_objects *objects;
    struct broker_schema_erasing schema;
    struct broker_folder_erasing folder;
    struct broker_table_edit end_edit;
    struct broker_table_item end_item;
    struct admin_bundle_calls shares;
};
static inline struct namespace_call *namespace_call_of(struct admin_call *call) {
    return rt_container_of(topic_call_of(call), struct namespace_call, topic);
}

// Runs `each` for every topic, including single partitions and non-persistent topics. Then runs
// `last`, which has to answer; if it is NULL, answers 204.
void space_run(struct namespace_call *self, topic_step *each, topic_step *last);

// Whether this cluster may delete a namespace of :tenant. Its record must be the last one read.
// Returns false after refusing the call.
bool namespace_may_be_removed(struct admin_call *call, const char *space);
// Deletes a namespace with all its records. If `deletes_topics` is true, its topics are deleted,
// even those in use. Otherwise a namespace with topics is kept, with RT_EBUSY. `removed` has to
// answer. If a topic cannot be deleted, the call is refused and may be repeated.
void namespace_remove(struct namespace_call *self, bool deletes_topics, admin_step *removed);
// Calls `gone` once all offloaded objects of the namespace's deleted topics are deleted, or with
// the error of a read. After some seconds it refuses the call instead.
void namespace_objects_await(struct namespace_call *owner, admin_step *gone);

// Returns a name that has only the tenant and the namespace of the call.
struct broker_name admin_namespace_name(struct admin_call *call);

#endif
