#include "broker/service/attach/attachment.h"

#include <assert.h>

#include "broker/service/resolve.h"

// An estimate of what the listener keeps for each producer and consumer.
enum { LISTENER_BYTES = 256 };

// THE END

static void setup_free(struct attachment *self) {
    struct attachment_setup *setup = self->setup;
    if (!setup) return;
    broker_deadline_stop(&setup->deadline);
    schema_check_free(setup->schema);
    rt_buf_fini(&setup->full);
    rt_buf_fini(&setup->subscription);
    rt_free(setup);
    self->setup = NULL;
}

static void release_finish(struct rt_task *task) {
    struct attachment *self = rt_container_of(task, struct attachment, task);
    struct broker_service *service = self->service;
    setup_free(self);
    if (self->charged_bytes) broker_principal_release(self->principal, self->charged_bytes);
    self->kind->release(self);
    broker_service_unref(service);
}

void attachment_ref(struct attachment *self) {
    assert(self->refs);
    self->refs++;
}

void attachment_unref(struct attachment *self) {
    assert(self->refs);
    if (--self->refs) return;
    assert(self->is_detached && !self->deferred);
    rt_task_init(&self->task, release_finish, "broker.released");
    rt_defer(self->service->loop, &self->task);
}

static void deferred_call(struct rt_task *task) {
    struct attachment *self = rt_container_of(task, struct attachment, task);
    attachment_fn *run = self->deferred;
    self->deferred = NULL;
    if (self->state != ATTACHMENT_OVER) run(self);
    attachment_unref(self);
}

void attachment_defer(struct attachment *self, attachment_fn *run) {
    assert(!self->deferred);
    self->deferred = run;
    attachment_ref(self);
    rt_task_init(&self->task, deferred_call, "broker.attachment");
    rt_defer(self->service->loop, &self->task);
}

void attachment_end(struct attachment *self) {
    self->state = ATTACHMENT_OVER;
    broker_grant_end(&self->grant);
    if (self->setup) {
        broker_deadline_stop(&self->setup->deadline);
        broker_permission_abandon(&self->setup->permission);
    }
    self->kind->leave(self);
}

void attachment_detach(struct attachment *self) {
    assert(!self->is_detached);
    self->is_detached = true;
    attachment_end(self);
    attachment_unref(self);
}

static void topic_loaded_notify_once(struct attachment *self) {
    struct attachment_setup *setup = self->setup;
    bool is_due = !setup->has_reported_load && !self->is_detached;
    setup->has_reported_load = true;
    if (is_due && setup->events.loaded) setup->events.loaded(self->context);
}

void attachment_refuse(struct attachment *self, enum broker_reason reason, const char *why) {
    assert(self->state == ATTACHMENT_ATTACHING);
    const struct broker_refusal refusal = {reason, why ? why : "The topic is being closed"};
    attachment_end(self);
    if (!self->setup->wait.done) topic_loaded_notify_once(self);
    if (!self->is_detached) self->setup->events.refused(self->context, &refusal);
}

// BEFORE LOADING

static void on_grant_revoked(struct broker_grant *grant) {
    struct attachment *self = rt_container_of(grant, struct attachment, grant);
    assert(self->state == ATTACHMENT_READY);
    self->kind->revoked(self);
}

void attachment_init(struct attachment *self, const struct attachment_kind *kind,
                     struct broker_service *service, const struct service_attachment *options,
                     struct attachment_events events) {
    assert(!options->principal || options->principal->service == service);
    *self = (struct attachment){.kind = kind,
                                .service = service,
                                .principal = options->principal,
                                .context = options->context,
                                .refs = 1,
                                .setup = RT_NEW(struct attachment_setup),
                                .grant.revoked = on_grant_revoked};
    self->setup->attachment = self;
    self->setup->events = events;
    self->setup->creates = options->creates;
    broker_service_ref(service);
}

// A name that is only too long is not called invalid, because Pulsar's C++ clients repeat the
// request after that error until it times out.
struct broker_refusal attachment_parse_topic(const struct broker_service *service,
                                             struct rt_bytes given, struct rt_buf *full,
                                             struct broker_name *name) {
    const char *why = NULL;
    rt_err err = broker_resolve_name(given, full, name, &why);
    if (err)
        return (struct broker_refusal){
            err == RT_ETOOBIG ? BROKER_REASON_NOT_ALLOWED : BROKER_REASON_TOPIC_NAME, why};
    if (broker_service_is_stopping(service))
        return (struct broker_refusal){BROKER_REASON_NOT_READY, "The broker is stopping"};
    return (struct broker_refusal){0};
}

// An empty pair counts as one byte.
size_t attachment_properties_size(const struct service_attachment *options) {
    size_t size = 0;
    for (size_t i = 0; i < options->property_count; i++) {
        size_t pair = options->properties[i].key.size + options->properties[i].value.size;
        size += pair ? pair : 1;
    }
    return size;
}

struct broker_refusal attachment_charge(struct attachment *self,
                                        const struct service_attachment *options, size_t bytes,
                                        enum broker_reason reason) {
    if (!self->principal) return (struct broker_refusal){0};
    // The buffer of the properties grows by doubling, so it may be half empty.
    bytes += LISTENER_BYTES + options->name.size + 2 * attachment_properties_size(options) +
             options->property_count * sizeof(*options->properties);
    if (!broker_principal_admits(self->principal, bytes, options->address ? options->address : ""))
        return (struct broker_refusal){reason, broker_role_memory_used_up};
    broker_principal_charge(self->principal, bytes);
    self->charged_bytes = bytes;
    return (struct broker_refusal){0};
}

void attachment_describe_client(const struct service_attachment *options,
                                struct broker_party *party) {
    party->id = options->id;
    party->address = options->address ? options->address : "";
    party->client = options->software ? options->software : "";
    party->role = options->principal ? options->principal->role : NULL;
    broker_party_add(party, options->properties, options->property_count);
}

static void refusal_deliver(struct attachment *self) {
    attachment_refuse(self, self->setup->refusal.reason, self->setup->refusal.why);
}

void attachment_refuse_later(struct attachment *self, struct broker_refusal refusal) {
    self->setup->refusal = refusal;
    attachment_defer(self, refusal_deliver);
}

// STEPS

// Ends the wait for the topic, or for a subscription.
static void on_wait_done(struct broker_wait *wait, rt_err err) {
    struct attachment *self = rt_container_of(wait, struct attachment_setup, wait)->attachment;
    wait->done = NULL;
    topic_loaded_notify_once(self);
    if (self->state == ATTACHMENT_ATTACHING) {
        if (!err && wait->topic->state != BROKER_TOPIC_READY) err = RT_EAGAIN;
        self->topic = err ? NULL : wait->topic;
        if (err)
            attachment_refuse(self, broker_reason_of(err), wait->why);
        else if (broker_namespace_is_of_other_clusters(&self->service->topics->spaces,
                                                       &self->topic->name))
            attachment_refuse(self, BROKER_REASON_NOT_ALLOWED, BROKER_NAMESPACE_ELSEWHERE);
        else
            self->setup->step(self);
    }
    attachment_unref(self);
}

static struct broker_wait *wait_begin(struct attachment *self) {
    attachment_ref(self);
    self->setup->wait.done = on_wait_done;
    return &self->setup->wait;
}

void attachment_get_topic(struct attachment *self) {
    broker_topic_get(self->service->topics, &self->setup->name, wait_begin(self),
                     self->setup->creates);
}

static void topic_get_through_gate(struct attachment *self) {
    (self->setup->gate ? self->setup->gate : attachment_get_topic)(self);
}

// Refuses as not authorized only if the records were read, since other errors do not prove that a
// permission is missing.
static void on_permission_checked(struct broker_permission *permission, rt_err err) {
    struct attachment *self =
        rt_container_of(permission, struct attachment_setup, permission)->attachment;
    if (err == RT_EACCESS || err == RT_ENOTFOUND)
        return attachment_refuse(self, BROKER_REASON_NOT_AUTHORIZED, self->setup->refusal.why);
    if (err)
        return attachment_refuse(self, BROKER_REASON_NO_METADATA,
                                 "Failed to read the permissions from the metadata service");
    if (broker_service_is_stopping(self->service))
        return attachment_refuse(self, BROKER_REASON_NOT_READY, "The broker is stopping");
    topic_get_through_gate(self);
}

static void on_attach_deadline(struct broker_deadline *deadline, rt_err err) {
    attachment_refuse(rt_container_of(deadline, struct attachment_setup, deadline)->attachment,
                      BROKER_REASON_NOT_READY,
                      err == RT_ETIMEDOUT ? "The topic was not ready in time" : broker_no_metadata);
}

void attachment_load_topic(struct attachment *self, const struct service_attachment *options,
                           enum broker_action action, attachment_fn *next) {
    struct attachment_setup *setup = self->setup;
    const struct broker_access access = {.action = action,
                                         .topic = &setup->name,
                                         .subscription = rt_buf_bytes(&setup->subscription)};
    setup->step = next;
    broker_deadline_start(&setup->deadline, self->service, options->timeout_ms, on_attach_deadline);
    if (!self->principal || options->is_permitted) return topic_get_through_gate(self);
    setup->refusal.why = action == BROKER_PRODUCE ? "Client is not authorized to Produce"
                                                  : "Client is not authorized to subscribe";
    broker_permission_check(&setup->permission, self->principal, &access, on_permission_checked);
}

void attachment_open_subscription(struct attachment *self, uint64_t start, attachment_fn *next) {
    self->setup->step = next;
    broker_topic_subscribe(self->topic, rt_buf_bytes(&self->setup->subscription), start,
                           wait_begin(self));
}

static void on_schema_checked(void *owner, const struct broker_refusal *refusal) {
    struct attachment *self = owner;
    if (self->state == ATTACHMENT_ATTACHING) {
        if (refusal)
            attachment_refuse(self, refusal->reason, refusal->why);
        else
            self->setup->step(self);
    }
    attachment_unref(self);
}

void attachment_check_schema(struct attachment *self, attachment_fn *next) {
    self->setup->step = next;
    attachment_ref(self);
    schema_check_start(self->setup->schema, self->topic, on_schema_checked, self);
}

void attachment_become_ready(struct attachment *self, const struct broker_access *access) {
    assert(self->state == ATTACHMENT_ATTACHING && !self->setup->wait.done);
    self->state = ATTACHMENT_READY;
    if (self->principal) broker_grant_watch(&self->grant, self->principal, access);
    setup_free(self);
}
