#include "broker/service/handles/lifetime.h"

#include <assert.h>

#include "broker/service/handles/conversions.h"
#include "broker/service/service.h"

#define CLOSE_TIMEOUT_NS (5 * RT_NS_PER_S)

static void closed_task_post(struct broker_handle_lifetime *lifetime) {
    if (lifetime->closed) rt_defer(lifetime->loop, lifetime->closed);
    lifetime->closed = NULL;
}

static void on_refusal_or_close_timer(struct rt_timer *timer) {
    struct broker_handle_lifetime *lifetime =
        rt_container_of(timer, struct broker_handle_lifetime, timer);
    if (lifetime->is_closing) return closed_task_post(lifetime);
    const struct broker_handle_result result =
        broker_handle_result_of(CLIENT_UNREACHABLE, "The broker is starting or stopping");
    lifetime->refused(lifetime, &result);
}

struct client *broker_handle_begin(struct broker_handle_lifetime *lifetime,
                                   struct broker_service *service,
                                   const struct broker_handle_user *user) {
    lifetime->loop = service->loop;
    lifetime->link = broker_link_ref(service, user);
    rt_timer_init(&lifetime->timer, service->loop, on_refusal_or_close_timer, "service.handle");
    if (lifetime->link) return broker_link_client(lifetime->link);
    rt_timer_after(&lifetime->timer, 0);
    return NULL;
}

static void on_handle_released(struct rt_task *task) {
    struct broker_handle_lifetime *lifetime =
        rt_container_of(task, struct broker_handle_lifetime, released);
    rt_timer_cancel(&lifetime->timer);
    if (lifetime->link) broker_link_unref(lifetime->link);
    closed_task_post(lifetime);
    lifetime->destroy(lifetime);
}

struct rt_task *broker_handle_end(struct broker_handle_lifetime *lifetime, struct rt_task *closed) {
    assert(!lifetime->is_closing);
    lifetime->is_closing = true;
    lifetime->closed = closed;
    rt_timer_after(&lifetime->timer, CLOSE_TIMEOUT_NS);
    rt_task_init(&lifetime->released, on_handle_released, "service.handle");
    return &lifetime->released;
}
