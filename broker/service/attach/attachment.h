// The life that producers and consumers share: permission, loading of the topic, the deadline, the
// grant, and the release. Private to this folder.
#ifndef GEMINGA_BROKER_SERVICE_ATTACH_ATTACHMENT_H
#define GEMINGA_BROKER_SERVICE_ATTACH_ATTACHMENT_H

#include "broker/service/attach/schema_check.h"
#include "broker/service/identity.h"

struct attachment;
typedef void attachment_fn(struct attachment *self);

// The events that both kinds pass on in the same way.
struct attachment_events {
    void (*loaded)(void *context);  // may be NULL
    void (*refused)(void *context, const struct broker_refusal *refusal);
};

// What differs between producers and consumers.
struct attachment_kind {
    attachment_fn *leave;    // removes it from its topic; is called in any state, and repeatedly
    attachment_fn *revoked;  // it was ready, and has lost its permission
    attachment_fn *release;  // frees it and reports that
};

// State that is needed only until the attachment is ready.
struct attachment_setup {
    struct attachment *attachment;
    struct attachment_events events;
    struct broker_deadline deadline;
    struct broker_permission permission;
    struct broker_wait wait;
    struct rt_buf full, subscription;
    struct broker_name name;      // borrows from `full`
    struct schema_check *schema;  // NULL: there is none to check
    attachment_fn *step;          // what follows the operation under way
    // Runs between the permission and the load, and goes on with attachment_get_topic; may be NULL.
    attachment_fn *gate;
    struct broker_refusal refusal;
    char why[160];  // memory for a text of `refusal` that is not constant
    bool creates, has_reported_load;
};

enum attachment_state { ATTACHMENT_ATTACHING, ATTACHMENT_READY, ATTACHMENT_OVER };

struct attachment {
    const struct attachment_kind *kind;
    struct broker_service *service;
    struct broker_principal *principal;  // NULL: the broker itself
    void *context;
    enum attachment_state state;
    bool is_detached;
    unsigned refs;  // operations under way, and one until the detach
    // Valid while the attachment is a member of the topic, and in each step of attaching.
    struct broker_topic *topic;
    struct attachment_setup *setup;  // NULL: it has been ready
    struct broker_grant grant;
    size_t charged_bytes;  // to its role
    struct rt_task task;
    attachment_fn *deferred;  // what `task` is scheduled to run; NULL: nothing
};

// BEFORE LOADING. The functions that return a refusal have no `why` in it if all is well.

void attachment_init(struct attachment *self, const struct attachment_kind *kind,
                     struct broker_service *service, const struct service_attachment *options,
                     struct attachment_events events);
// Completes and parses the name of a topic that is to be loaded.
struct broker_refusal attachment_parse_topic(const struct broker_service *service,
                                             struct rt_bytes given, struct rt_buf *full,
                                             struct broker_name *name);
// Returns the size of the properties as maxConsumerMetadataSize counts it.
size_t attachment_properties_size(const struct service_attachment *options);
// Charges `bytes`, the name and the properties to the role, or refuses with `reason`.
struct broker_refusal attachment_charge(struct attachment *self,
                                        const struct service_attachment *options, size_t bytes,
                                        enum broker_reason reason);
// Fills in what statistics show of the client.
void attachment_describe_client(const struct service_attachment *options,
                                struct broker_party *party);
void attachment_refuse_later(struct attachment *self, struct broker_refusal refusal);

// STEPS. Each calls `next` with a topic that is ready, or refuses. It does neither if the
// attachment has ended meanwhile.

// Starts the deadline, checks the permission for setup->name and setup->subscription, and loads the
// topic.
void attachment_load_topic(struct attachment *self, const struct service_attachment *options,
                           enum broker_action action, attachment_fn *next);
void attachment_get_topic(struct attachment *self);
// Finds or creates the durable subscription, which is then in setup->wait.
void attachment_open_subscription(struct attachment *self, uint64_t start, attachment_fn *next);
// Checks setup->schema, which then has its version.
void attachment_check_schema(struct attachment *self, attachment_fn *next);
void attachment_refuse(struct attachment *self, enum broker_reason reason, const char *why);
// Frees the setup, and watches the permission from now on.
void attachment_become_ready(struct attachment *self, const struct broker_access *access);

// THE END

// Removes the attachment from its topic for good. The caller reports that, unless it is detached.
void attachment_end(struct attachment *self);
void attachment_detach(struct attachment *self);
// The attachment is released in a later turn than its last reference ends.
void attachment_ref(struct attachment *self);
void attachment_unref(struct attachment *self);
// Runs `run` in the next turn unless the attachment has ended by then. One may be scheduled at a
// time.
void attachment_defer(struct attachment *self, attachment_fn *run);

#endif
