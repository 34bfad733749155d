#include "broker/service/handles/relay.h"

#include <assert.h>

#include "broker/service/resolve.h"
#include "client/internal.h"

// EVENTS

static void event_free(struct broker_relay_event *event) {
    if (event->kind == RELAY_DELIVERED) rt_slice_drop(&event->delivery.entry);
    rt_arena_fini(&event->arena);
    rt_free(event);
}

static void on_event_arrived(struct rt_task *task) {
    struct broker_relay_event *event = rt_container_of(task, struct broker_relay_event, task);
    struct broker_relay *relay = event->relay;
    bool is_last = event->kind == RELAY_RELEASED;
    if (!relay->is_detached || is_last || event->kind == RELAY_ANSWERED)
        relay->owner->notify(relay->owner, event);
    event_free(event);
    if (!is_last) return;
    assert(relay->is_detached);
    broker_service_unref(relay->near);
    rt_arena_fini(&relay->arena);
    rt_free(relay);
}

struct broker_relay_event *broker_relay_event_new(struct broker_relay *relay,
                                                  enum broker_relay_event_kind kind) {
    struct broker_relay_event *event = RT_NEW(struct broker_relay_event);
    event->relay = relay;
    event->kind = kind;
    return event;
}

void broker_relay_event_set_refusal(struct broker_relay_event *event,
                                    const struct broker_refusal *refusal) {
    event->refusal.reason = refusal->reason;
    event->refusal.why =
        rt_arena_text(&event->arena, rt_bytes_of(refusal->why ? refusal->why : ""));
}

struct broker_relay_event *broker_relay_event_closed(struct broker_relay *relay,
                                                     const struct service_closure *closure) {
    struct broker_relay_event *event = broker_relay_event_new(relay, RELAY_CLOSED);
    event->closure = (struct service_closure){
        .cause = closure->cause,
        .destination = {.url = rt_arena_copy(&event->arena, closure->destination.url),
                        .url_tls = rt_arena_copy(&event->arena, closure->destination.url_tls)}};
    return event;
}

void broker_relay_event_post(struct broker_relay_event *event) {
    rt_task_init(&event->task, on_event_arrived, "service.relay_event");
    rt_post(event->relay->near->loop, &event->task);
}

void broker_relay_post_refusal(void *relay, const struct broker_refusal *refusal) {
    struct broker_relay_event *event = broker_relay_event_new(relay, RELAY_REFUSED);
    broker_relay_event_set_refusal(event, refusal);
    broker_relay_event_post(event);
}

// THE FAR END

static void owner_loop_attach(struct rt_task *task) {
    static const struct broker_refusal stopping = {BROKER_REASON_NOT_READY,
                                                   "The broker is stopping"};
    struct broker_relay *relay = rt_container_of(task, struct broker_relay, attach_task);
    if (relay->far->is_closing) return broker_relay_post_refusal(relay, &stopping);
    relay->is_attached = true;
    broker_service_ref(relay->far);
    broker_principal_init(&relay->principal, relay->far, NULL);
    if (relay->attachment->is_permitted && !relay->role)
        broker_principal_assume_broker(&relay->principal);
    else
        broker_principal_assume(&relay->principal, relay->role, relay->proxy);
    broker_principal_set_role_lists(&relay->principal, relay->lists);
    relay->kind->attach(relay);
}

static void owner_loop_detach(struct rt_task *task) {
    struct broker_relay *relay = rt_container_of(task, struct broker_relay, detach_task);
    if (relay->is_attached)
        relay->kind->detach(relay);
    else
        broker_relay_release(relay);
}

void broker_relay_release(struct broker_relay *relay) {
    if (relay->is_attached) {
        broker_principal_fini(&relay->principal);
        broker_service_unref(relay->far);
    }
    broker_relay_event_post(broker_relay_event_new(relay, RELAY_RELEASED));
}

// THE NEAR END

// Returns the service on the topic's loop. For an invalid name it returns `near`, since any loop
// can refuse the name.
static struct broker_service *topic_loop_service_of(struct broker_service *near,
                                                    struct rt_bytes topic) {
    struct rt_buf full = {0};
    struct broker_name name;
    const char *why;
    struct broker_service *far = broker_resolve_name(topic, &full, &name, &why)
                                     ? near
                                     : broker_service_of_topic(near, &name);
    rt_buf_fini(&full);
    return far;
}

void broker_relay_start(struct broker_relay *relay, struct broker_service *service,
                        const struct broker_handle_user *user,
                        struct service_attachment *attachment, struct broker_relay_owner *owner) {
    struct rt_arena *arena = &relay->arena;
    relay->near = service;
    relay->far = topic_loop_service_of(service, attachment->topic);
    relay->owner = owner;
    relay->attachment = attachment;
    relay->role = rt_arena_optional_text(arena, user->role);
    relay->proxy = rt_arena_optional_text(arena, user->proxy);
    relay->lists = broker_role_lists_copy(arena, user->lists);
    attachment->principal = &relay->principal;
    attachment->is_permitted = user->is_permitted;
    attachment->context = relay;
    attachment->topic = rt_arena_copy(arena, attachment->topic);
    attachment->name = rt_arena_copy(arena, attachment->name);
    attachment->schema = client_schema_copy(arena, attachment->schema);
    attachment->properties =
        client_properties_copy(arena, attachment->properties, attachment->property_count);
    attachment->address = "";
    attachment->software = rt_arena_optional_text(arena, user->client ? user->client : "");
    broker_service_ref(service);
    rt_task_init(&relay->attach_task, owner_loop_attach, "service.relay_attach");
    rt_task_init(&relay->detach_task, owner_loop_detach, "service.relay_detach");
    rt_post(relay->far->loop, &relay->attach_task);
}

void broker_relay_detach(struct broker_relay *relay) {
    assert(!relay->is_detached);
    relay->is_detached = true;
    rt_post(relay->far->loop, &relay->detach_task);
}
