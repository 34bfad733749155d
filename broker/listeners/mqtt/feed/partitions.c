#include "broker/listeners/mqtt/feed/partitions.h"

#include "broker/service/manage/manage.h"
#include "broker/service/queue_names.h"
#include "runtime/backoff.h"

enum { ATTEMPT_GAP_MS = 100 };

static void partition_lookup_fail(struct mqtt_partitions *self, const char *why) {
    RT_IGNORE(rt_why_set(&self->failure, RT_EIO, "%s", why));
    if (rt_log_allows(&self->service->log_limit, "mqtt"))
        rt_log_warn("mqtt", "a data topic is not available topic=%.*s why=%s", (int)self->full.size,
                    (const char *)self->full.data, why);
    rt_timer_retry(&self->timer, RT_RETRY_SHORT);
}

// CREATING. The request cannot be cancelled, so it may outlive its owner.

struct mqtt_creation {
    struct broker_manage_request request;
    struct mqtt_partitions *owner;  // NULL: it has ended
};

static void creation_fail(struct mqtt_partitions *self, const char *why) {
    partition_lookup_fail(self, why);
    self->state = MQTT_TOPIC_MISSING;
    self->changed(self);
}

static void on_topic_created(struct broker_manage_request *request) {
    struct mqtt_creation *creation = rt_container_of(request, struct mqtt_creation, request);
    struct mqtt_partitions *self = creation->owner;
    enum broker_manage_error error = request->result.error;
    if (self) self->creation = NULL;
    if (self && error && error != BROKER_MANAGE_EXISTS && error != BROKER_MANAGE_LIMIT) {
        creation_fail(self, request->result.why);
    } else if (self) {
        // Reaching the topic limit is not yet a failure: another shard may just have created this
        // same topic.
        self->has_met_limit = error == BROKER_MANAGE_LIMIT;
        rt_timer_at(&self->timer, self->next_ns);
    }
    broker_manage_fini(request);
    rt_free(creation);
}

static void creation_start(struct mqtt_partitions *self, struct broker_manage_request request) {
    struct broker_principal principal;
    request.topic = self->name.full;
    request.is_permitted = true;
    self->creation = RT_NEW(struct mqtt_creation);
    *self->creation = (struct mqtt_creation){.request = request, .owner = self};
    broker_principal_init(&principal, self->service, NULL);
    broker_principal_assume_broker(&principal);
    broker_manage_start(&self->creation->request, &principal);
    broker_principal_fini(&principal);
}

// A topic that no other cluster has gets one partition, which keeps the order of all messages and
// lets the topic grow.
static void on_clusters_asked(struct broker_manage_request *request) {
    struct mqtt_creation *creation = rt_container_of(request, struct mqtt_creation, request);
    struct mqtt_partitions *self = creation->owner;
    const bool is_unknown = request->result.peer_status != 0;
    if (!self || broker_service_is_stopping(self->service) ||
        !(is_unknown || request->result.error == BROKER_MANAGE_NOT_FOUND) ||
        request->action != BROKER_MANAGE_CREATE_AS_ELSEWHERE)
        return on_topic_created(request);
    if (is_unknown && self->can_wait) {
        self->creates = false;  // the first publish creates it
        return on_topic_created(request);
    }
    broker_manage_fini(request);
    rt_free(creation);
    const bool is_plain = broker_name_may_get_queue(self->service, &self->name);
    creation_start(self,
                   (struct broker_manage_request){
                       .action = is_plain ? BROKER_MANAGE_CREATE : BROKER_MANAGE_CREATE_PARTITIONED,
                       .partitions = 1,
                       .is_local = is_unknown,
                       .done = on_topic_created});
}

static void topic_create(struct mqtt_partitions *self) {
    creation_start(self, (struct broker_manage_request){.action = BROKER_MANAGE_CREATE_AS_ELSEWHERE,
                                                        .done = on_clusters_asked});
}

// READING

static void on_partitions_added(struct broker_partitions_watch *watch) {
    mqtt_partitions_refresh(rt_container_of(watch, struct mqtt_partitions, watch));
}

static void on_partitions_resolved(struct broker_partitions_query *query, rt_err err) {
    struct mqtt_partitions *self = rt_container_of(query, struct mqtt_partitions, query);
    if (self->is_outdated) return rt_timer_at(&self->timer, self->next_ns);
    if (err && err != RT_ENOTFOUND) return partition_lookup_fail(self, query->why);
    self->was_missing |= err == RT_ENOTFOUND;
    self->lacks_room = err && self->has_met_limit;
    self->has_met_limit = false;
    if (self->lacks_room)
        return creation_fail(self, "The namespace or tenant has reached its limit of topics");
    if (err && self->creates) return topic_create(self);
    self->creates = false;
    self->state = err ? MQTT_TOPIC_MISSING : MQTT_TOPIC_FOUND;
    self->count = self->watch.partitions = err ? 0 : query->partitions;
    RT_IGNORE(rt_why_set(&self->failure, err, "%s", err ? "The topic does not exist" : ""));
    // A topic without partitions has no record to watch, so a missing one is looked for regularly.
    if (err) rt_timer_retry(&self->timer, RT_RETRY_NORMAL);
    if (self->count && !self->watch.changed) {
        self->watch.changed = on_partitions_added;
        broker_partitions_watch_start(&self->watch, self->service, &self->name);
    }
    self->changed(self);
}

static void partition_lookup_begin(struct rt_timer *timer) {
    struct mqtt_partitions *self = rt_container_of(timer, struct mqtt_partitions, timer);
    if (broker_service_is_stopping(self->service)) return;
    self->is_outdated = false;
    self->next_ns = rt_loop_now(timer->loop) + ATTEMPT_GAP_MS * RT_NS_PER_MS;
    self->query = (struct broker_partitions_query){.done = on_partitions_resolved};
    broker_resolve_partitions(self->service, &self->name, &self->query);
}

void mqtt_partitions_refresh(struct mqtt_partitions *partitions) {
    partitions->state = MQTT_TOPIC_UNKNOWN;
    partitions->is_outdated = true;
    if (!partitions->query.search && !partitions->creation)
        rt_timer_at(&partitions->timer, partitions->next_ns);
}

bool mqtt_partitions_may_have_grown(const struct mqtt_partitions *partitions) {
    if (partitions->state != MQTT_TOPIC_FOUND) return partitions->state == MQTT_TOPIC_MISSING;
    return broker_partitions_watch_is_growing(&partitions->watch);
}

bool mqtt_partitions_init(struct mqtt_partitions *partitions, struct broker_service *service,
                          struct rt_bytes topic, void (*changed)(struct mqtt_partitions *)) {
    const char *why;
    partitions->service = service;
    partitions->changed = changed;
    rt_timer_init(&partitions->timer, service->loop, partition_lookup_begin, "mqtt.partitions");
    bool is_valid = !broker_resolve_name(topic, &partitions->full, &partitions->name, &why) &&
                    rt_bytes_equal(topic, partitions->name.full) &&
                    partitions->name.is_persistent && partitions->name.partition < 0;
    if (!is_valid) rt_buf_fini(&partitions->full);
    return is_valid;
}

void mqtt_partitions_fini(struct mqtt_partitions *partitions) {
    if (partitions->creation) partitions->creation->owner = NULL;
    rt_timer_cancel(&partitions->timer);
    broker_resolve_partitions_abandon(&partitions->query);
    broker_partitions_watch_end(&partitions->watch);
    rt_buf_fini(&partitions->full);
}

void mqtt_partition_name(const struct mqtt_partitions *partitions, int32_t partition,
                         struct rt_buf *name) {
    broker_partition_name(&partitions->name, partition, name);
    rt_buf_reserve(name, 1);
    name->data[name->size] = '\0';
}
