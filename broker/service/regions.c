#include "broker/service/regions.h"

#include "broker/catalog/topic_policies/in_force.h"
#include "broker/topic/topic.h"
#include "runtime/json/json.h"
#include "runtime/backoff.h"

enum { ASK_LIMIT_MS = 1000 };

// A topic table detaches its watches when it closes, so they can safely be ended later.
struct lookout {
    struct broker_common common;
};

static void watches_forget(struct broker_common *common) {
    struct rt_list *watches = &common->topics->spaces.watches;
    while (!rt_list_is_empty(watches)) rt_list_remove(watches->next);
    rt_free(rt_container_of(common, struct lookout, common));
}

static const struct broker_feature_kind lookout_kind = {.name = "regions",
                                                        .on_loop_stop = watches_forget};

static void watch_add(struct broker_service *service, struct broker_namespace_watch *watch) {
    rt_list_init(&watch->link);
    if (broker_service_is_stopping(service)) return;
    if (!broker_common_of(service->topics, &lookout_kind))
        broker_common_add(service->topics, &RT_NEW(struct lookout)->common, &lookout_kind);
    rt_list_push_back(&service->topics->spaces.watches, &watch->link);
}

// WATCHING A NAMESPACE

struct region_reading {
    struct broker_namespace_wait wait;
    struct broker_service *service;
    struct broker_region_watch *watch;  // NULL: it has ended
};

// `space` is NULL if the namespace does not exist.
static void region_set(struct broker_region_watch *watch, const struct broker_namespace *space) {
    struct broker_region *region = &watch->region;
    *region = (struct broker_region){.is_known = true};
    if (space) {
        region->replicates = space->settings.replicates;
        region->sharing = space->sharing;
    }
    if (watch->changed) watch->changed(watch);
}

static void on_namespace_changed(struct broker_namespace_watch *inner,
                                 const struct broker_namespace *space) {
    struct broker_region_watch *watch = rt_container_of(inner, struct broker_region_watch, inner);
    if (rt_bytes_equal(watch->space, rt_bytes_of(space->name))) region_set(watch, space);
}

static void on_namespace_read(struct broker_namespace_wait *wait,
                              const struct broker_namespace *space, rt_err err) {
    struct region_reading *reading = rt_container_of(wait, struct region_reading, wait);
    struct broker_region_watch *watch = reading->watch;
    struct broker_service *service = reading->service;
    rt_free(reading);
    if (watch) {
        watch->reading = NULL;
        if (!err || err == RT_ENOTFOUND)
            region_set(watch, space);
        else
            rt_timer_retry(&watch->retry, RT_RETRY_SHORT);
    }
    broker_service_unref(service);
}

static void region_read(struct broker_region_watch *watch) {
    const uint8_t *slash = memchr(watch->space.data, '/', watch->space.size);
    if (watch->reading || !slash || broker_service_is_stopping(watch->service)) return;
    const size_t tenant_size = (size_t)(slash - watch->space.data);
    struct region_reading *reading = watch->reading = RT_NEW(struct region_reading);
    *reading = (struct region_reading){{.done = on_namespace_read}, watch->service, watch};
    broker_service_ref(watch->service);
    broker_namespace_get(&watch->service->topics->spaces, RT_BYTES(watch->space.data, tenant_size),
                         rt_bytes_skip(watch->space, tenant_size + 1), &reading->wait);
}

static void retry_fire(struct rt_timer *timer) {
    region_read(rt_container_of(timer, struct broker_region_watch, retry));
}

void broker_region_watch_start(struct broker_region_watch *watch, struct broker_service *service,
                               struct rt_bytes space) {
    watch->service = service;
    watch->space = space;
    watch->inner.changed = on_namespace_changed;
    rt_timer_init(&watch->retry, service->loop, retry_fire, "service.region");
    watch_add(service, &watch->inner);
    region_read(watch);
}

void broker_region_watch_end(struct broker_region_watch *watch) {
    if (!watch->service) return;
    if (watch->reading) watch->reading->watch = NULL;
    rt_timer_cancel(&watch->retry);
    rt_list_remove(&watch->inner.link);
    *watch = (struct broker_region_watch){.changed = watch->changed};
}

// ASKING ABOUT ONE TOPIC

// May outlast its request, since neither of its reads can be abandoned.
struct topic_reading {
    struct broker_service *service;
    struct broker_region_ask *ask;  // NULL: it has been answered
    struct broker_namespace_wait space;
    struct topic_policies_ask policies;
    struct rt_task start;
    struct rt_timer limit;
};

static void query_reply(struct topic_reading *self, rt_err err, bool replicates) {
    struct broker_region_ask *ask = self->ask;
    if (!ask) return;
    self->ask = NULL;
    rt_timer_cancel(&self->limit);
    ask->replicates = replicates;
    ask->done(ask, err);
}

static void topic_reading_end(struct topic_reading *self, rt_err err, bool replicates) {
    query_reply(self, err, replicates);
    broker_service_unref(self->service);
    rt_free(self);
}

static void timeout_fire(struct rt_timer *timer) {
    query_reply(rt_container_of(timer, struct topic_reading, limit), RT_ETIMEDOUT, false);
}

static void on_topic_policies_read(struct topic_policies_ask *policies, rt_err err) {
    json_t *record = NULL;
    if (!err) err = rt_json_parse(rt_buf_bytes(&policies->record), &record, NULL);
    const bool replicates = json_array_size(json_object_get(record, "replicationClusters")) > 1;
    json_decref(record);
    rt_buf_fini(&policies->record);
    topic_reading_end(rt_container_of(policies, struct topic_reading, policies), err, replicates);
}

static void on_topic_namespace_read(struct broker_namespace_wait *wait,
                                    const struct broker_namespace *space, rt_err err) {
    struct topic_reading *self = rt_container_of(wait, struct topic_reading, space);
    struct topic_policies *policies = self->service->topics->policies;
    if (err) return topic_reading_end(self, err == RT_ENOTFOUND ? RT_OK : err, false);
    if (space->settings.replicates) return topic_reading_end(self, RT_OK, true);
    if (!self->ask || !policies) return topic_reading_end(self, RT_OK, false);
    self->policies.done = on_topic_policies_read;
    topic_policies_get_in_force(policies, self->service->loop, &self->ask->topic, &self->policies);
}

static void topic_reading_start(struct rt_task *task) {
    struct topic_reading *self = rt_container_of(task, struct topic_reading, start);
    if (!self->ask || broker_service_is_stopping(self->service))
        return topic_reading_end(self, RT_ECANCELED, false);
    if (broker_service_lacks_metadata(self->service))
        return topic_reading_end(self, RT_EUNREACHABLE, false);
    const struct broker_name *topic = &self->ask->topic;
    broker_namespace_get(&self->service->topics->spaces, topic->tenant, topic->space, &self->space);
}

void broker_region_ask(struct broker_service *service, struct broker_region_ask *ask) {
    struct topic_reading *self = RT_NEW(struct topic_reading);
    self->service = service;
    self->ask = ask;
    self->space.done = on_topic_namespace_read;
    broker_service_ref(service);
    rt_timer_init(&self->limit, service->loop, timeout_fire, "broker.region_ask");
    rt_timer_after(&self->limit, ASK_LIMIT_MS * RT_NS_PER_MS);
    rt_task_init(&self->start, topic_reading_start, "broker.region_ask");
    rt_defer(service->loop, &self->start);
}
