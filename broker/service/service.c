#include "broker/service/service.h"

#include <assert.h>
#include <string.h>

#include "broker/service/identity/logins.h"
#include "broker/topic/topic.h"
#include "broker/types/topic_loop.h"

enum { LOG_BURST = 10 };

struct broker_service *broker_service_of_topic(const struct broker_service *service,
                                               const struct broker_name *name) {
    return service->all[broker_topic_shard(name, service->count)];
}

struct broker_service *broker_service_of_namespace(const struct broker_service *service,
                                                   struct rt_bytes space) {
    return service->all[broker_namespace_shard(space, service->count)];
}

const struct broker_address *broker_service_address(const struct broker_service *service,
                                                    const char *listener) {
    for (const struct broker_address *at = service->addresses; at && at->listener; at++) {
        if (strcmp(at->listener, listener) == 0) return at;
    }
    return NULL;
}

const char *broker_service_cluster(const struct broker_service *service) {
    return service->topics->spaces.cluster;
}

size_t broker_service_entry_size_max(const struct broker_service *service) {
    return service->topics->spaces.settings.entry_size_max;
}

size_t broker_service_message_size_max(const struct broker_service *service) {
    return (size_t)service->topics->spaces.settings.message_size_max;
}

bool broker_service_is_stopping(const struct broker_service *service) {
    return service->is_closing || service->topics->is_closing;
}

struct meta_records *broker_service_records(const struct broker_service *service) {
    return service->topics->storage->context.records;
}

struct rt_list *broker_service_gap_sources(const struct broker_service *service) {
    return &service->topics->gap_sources;
}

// DEADLINES

const char broker_no_metadata[] = "The metadata service cannot be reached";

bool broker_service_lacks_metadata(const struct broker_service *service) {
    const struct meta_client *meta = service->topics->storage->access.meta;
    return !meta || meta_client_state(meta) != META_CLIENT_CONNECTED;
}

static void deadline_arm(struct broker_deadline *deadline) {
    uint64_t check_ns =
        rt_loop_now(deadline->service->loop) + BROKER_METADATA_CHECK_MS * RT_NS_PER_MS;
    rt_timer_at(&deadline->timer, check_ns < deadline->end_ns ? check_ns : deadline->end_ns);
}

static void deadline_check(struct rt_timer *timer) {
    struct broker_deadline *deadline = rt_container_of(timer, struct broker_deadline, timer);
    if (broker_service_lacks_metadata(deadline->service))
        return deadline->expired(deadline, RT_EUNREACHABLE);
    if (rt_loop_now(deadline->service->loop) >= deadline->end_ns)
        return deadline->expired(deadline, RT_ETIMEDOUT);
    deadline_arm(deadline);
}

void broker_deadline_start(struct broker_deadline *deadline, struct broker_service *service,
                           uint64_t limit_ms, broker_deadline_fn *expired) {
    broker_deadline_stop(deadline);
    deadline->service = service;
    deadline->expired = expired;
    deadline->end_ns = limit_ms ? rt_loop_now(service->loop) + limit_ms * RT_NS_PER_MS : UINT64_MAX;
    rt_timer_init(&deadline->timer, service->loop, deadline_check, "broker.deadline");
    deadline_arm(deadline);
}

void broker_deadline_stop(struct broker_deadline *deadline) {
    if (deadline->service) rt_timer_cancel(&deadline->timer);
}

// OPENING AND CLOSING

void broker_service_open(struct broker_service *service, struct rt_loop *loop,
                         const struct broker_service_options *options) {
    assert(options->index < options->count && options->all[options->index] == service);
    *service = (struct broker_service){.loop = loop,
                                       .config = options->config,
                                       .host = options->host,
                                       .version = options->version,
                                       .index = options->index,
                                       .count = options->count,
                                       .all = options->all,
                                       .topics = options->topics,
                                       .auth = options->auth,
                                       .logins = broker_logins_open(loop, options->auth),
                                       .log_limit.burst = LOG_BURST};
    rt_list_init(&service->assignments);
    rt_list_init(&service->hooks);
    rt_list_init(&service->lease_queues);
    rt_list_init(&service->document_followers);
    rt_list_init(&service->operator_doors);
}

void broker_service_ref(struct broker_service *service) {
    service->refs++;
}

void broker_service_unref(struct broker_service *service) {
    assert(service->refs);
    if (--service->refs || !service->closed) return;
    assert(!service->grant_watches && !service->topic_lists && !service->list_rounds);
    broker_logins_close(service->logins, service->closed);
    service->closed = NULL;
}

void broker_service_hook_add(struct broker_service *service, struct broker_service_hook *hook) {
    assert(!service->is_closing);
    rt_list_push_back(&service->hooks, &hook->link);
}

void broker_service_hook_remove(struct broker_service_hook *hook) {
    if (hook->link.next) rt_list_remove(&hook->link);
}

void broker_service_close(struct broker_service *service, struct rt_task *closed) {
    assert(!service->is_closing);
    service->is_closing = true;
    service->closed = closed;
    broker_service_ref(service);
    while (!rt_list_is_empty(&service->hooks)) {
        struct broker_service_hook *hook =
            rt_container_of(rt_list_pop_front(&service->hooks), struct broker_service_hook, link);
        hook->close(hook);
    }
    broker_service_unref(service);
}
