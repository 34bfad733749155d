#include "broker/service/cluster_place.h"

#include "broker/catalog/policies/namespaces.h"
#include "broker/names/tenant.h"
#include "broker/features/recovery/recovery.h"
#include "broker/storage/offload/custody.h"
#include "broker/topic/topic.h"

struct place_search {
    struct broker_place_query *query;  // NULL: abandoned
    struct broker_service *service;
    struct broker_namespace_wait wait;
    struct rt_timer step;
    struct offload_custody_watch custody;  // linked while the search waits for the custody
    struct broker_service_hook hook;       // likewise
    char space[];
};

static void search_end(struct place_search *self, rt_err err) {
    struct broker_place_query *query = self->query;
    struct broker_service *service = self->service;
    rt_free(self);
    if (query) {
        query->search = NULL;
        query->done(query, err);
    }
    broker_service_unref(service);
}

static struct broker_cluster_place place_among_clusters(const struct broker_service *service,
                                                        const struct broker_namespace *space) {
    const struct offload_storage *storage = service->topics->storage->offload;
    const struct rt_bytes text =
        broker_namespace_record(&service->topics->spaces, rt_bytes_of(space->name));
    struct broker_cluster_place place = {.count = 1};
    json_t *record = NULL, *name;
    size_t i;
    RT_IGNORE(rt_json_parse(text, &record, NULL));  // the namespace was made of this text
    json_array_foreach(json_object_get(record, "replication_clusters"), i, name) {
        const int order = json_is_string(name)
                              ? strcmp(json_string_value(name), broker_service_cluster(service))
                              : 0;
        place.count += order != 0;
        place.rank += order < 0;
    }
    json_decref(record);
    place.is_alone = place.count == 1 && !space->sharing.began_ms && !space->sharing.changed_ms &&
                     !offload_custody_is_denied(storage) && !offload_custody_adopted_ms(storage);
    return place;
}

static void on_namespace_read(struct broker_namespace_wait *wait,
                              const struct broker_namespace *space, rt_err err) {
    struct place_search *self = rt_container_of(wait, struct place_search, wait);
    if (!err && space->is_deleted) err = RT_ENOTFOUND;
    if (!err && broker_service_is_stopping(self->service)) err = RT_ECANCELED;
    if (!err && self->query) self->query->place = place_among_clusters(self->service, space);
    search_end(self, err);
}

static void offload_custody_wait_end(struct place_search *self) {
    if (!rt_list_is_linked(&self->custody.link)) return;
    rt_list_remove(&self->custody.link);
    broker_service_hook_remove(&self->hook);
    rt_timer_after(&self->step, 0);
}

static void on_offload_custody_changed(struct offload_custody_watch *watch) {
    offload_custody_wait_end(rt_container_of(watch, struct place_search, custody));
}

static void on_service_close(struct broker_service_hook *hook) {
    offload_custody_wait_end(rt_container_of(hook, struct place_search, hook));
}

static void place_search_step_fire(struct rt_timer *timer) {
    struct place_search *self = rt_container_of(timer, struct place_search, step);
    if (!self->query || broker_service_is_stopping(self->service))
        return search_end(self, RT_ECANCELED);
    struct broker_topics *topics = self->service->topics;
    if (offload_custody_state(topics->storage->offload) == OFFLOAD_CUSTODY_UNREAD) {
        offload_custody_watch(topics->storage->offload, &self->custody);
        return broker_service_hook_add(self->service, &self->hook);
    }
    const struct rt_bytes space = rt_bytes_of(self->space), tenant = broker_tenant_of(space);
    broker_namespace_get(&topics->spaces, tenant, rt_bytes_skip(space, tenant.size + 1),
                         &self->wait);
}

void broker_place_share_custody(struct broker_service *service) {
    offload_custody_share(service->topics->storage->offload);
}

void broker_place_query_start(struct broker_place_query *query, struct broker_service *service,
                              const char *space) {
    const size_t size = strlen(space) + 1;
    struct place_search *self = query->search = rt_alloc_zero(1, sizeof(*self) + size);
    self->query = query;
    self->service = service;
    self->wait.done = on_namespace_read;
    self->custody.changed = on_offload_custody_changed;
    rt_list_init(&self->custody.link);
    self->hook.close = on_service_close;
    memcpy(self->space, space, size);
    broker_service_ref(service);
    rt_timer_init(&self->step, service->loop, place_search_step_fire, "service.place");
    rt_timer_after(&self->step, 0);
}

void broker_place_query_abandon(struct broker_place_query *query) {
    if (!query->search) return;
    offload_custody_wait_end(query->search);
    query->search->query = NULL;
    query->search = NULL;
}

int64_t broker_service_recovered_ms(const struct broker_service *service) {
    return broker_recovery_of(service->topics).time_ms;
}
