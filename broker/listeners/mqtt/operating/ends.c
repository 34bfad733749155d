#include "broker/listeners/mqtt/operating/ends.h"

#include "broker/listeners/mqtt/feed/access.h"
#include "broker/listeners/mqtt/feed/pages.h"
#include "broker/listeners/mqtt/feed/partitions.h"

enum { TIMEOUT_MS = 5000 };

// The partitions of a topic are asked one after the other.
struct ends_topic {
    struct mqtt_ends_search *search;
    const struct broker_name *name;
    struct broker_partitions_query query;
    struct broker_fetch probe;
    struct rt_buf partition;
    json_t *ends;  // within the search's result
    size_t at;
};

static void next_partition_end_probe(struct ends_topic *topic);

static void on_partition_end_found(struct broker_fetch *probe,
                                   const struct broker_refusal *refusal) {
    struct ends_topic *topic = rt_container_of(probe, struct ends_topic, probe);
    if (!refusal) {
        const struct proto_ml_position last = probe->fetched.last;
        json_array_set_new(topic->ends, topic->at,
                           json_pack("[I,I]", (json_int_t)last.ledger, (json_int_t)last.entry));
        broker_fetched_fini(&probe->fetched);
    }
    topic->at++;
    next_partition_end_probe(topic);
}

static void next_partition_end_probe(struct ends_topic *topic) {
    struct mqtt_ends_search *search = topic->search;
    if (topic->at == json_array_size(topic->ends)) {
        if (--search->unanswered == 0) rt_timer_after(&search->deadline, 0);
        return;
    }
    rt_buf_clear(&topic->partition);
    broker_partition_name(topic->name, topic->query.partitions ? (int32_t)topic->at : -1,
                          &topic->partition);
    topic->probe = (struct broker_fetch){
        .topic = rt_buf_bytes(&topic->partition),
        .range = {.start = BROKER_FETCH_LATEST, .bytes_max = 1, .reads_uncommitted = true},
        .user = mqtt_broker_user(),
        .done = on_partition_end_found};
    broker_fetch_start(search->service, &topic->probe);
}

static void on_partitions_resolved(struct broker_partitions_query *query, rt_err err) {
    struct ends_topic *topic = rt_container_of(query, struct ends_topic, query);
    size_t count = query->partitions ? query->partitions : 1;
    if (!err || err == RT_ENOTFOUND) {
        topic->ends = json_array();
        for (size_t i = 0; !err && i < count; i++) json_array_append_new(topic->ends, json_null());
        json_object_set_new(topic->search->ends, (const char *)topic->name->full.data, topic->ends);
    }
    next_partition_end_probe(topic);
}

static void topic_add(struct mqtt_ends_search *search, const struct broker_name *name) {
    for (size_t i = 0; i < search->topic_count; i++) {
        if (rt_bytes_equal(search->topics[i].name->full, name->full)) return;
    }
    struct ends_topic *topic = &search->topics[search->topic_count++];
    *topic =
        (struct ends_topic){.search = search, .name = name, .query.done = on_partitions_resolved};
    search->unanswered++;
    broker_resolve_partitions(search->service, name, &topic->query);
}

static void topic_searches_abandon(struct mqtt_ends_search *search) {
    for (size_t i = 0; i < search->topic_count; i++) {
        broker_resolve_partitions_abandon(&search->topics[i].query);
        broker_fetch_abandon(&search->topics[i].probe);
        rt_buf_fini(&search->topics[i].partition);
    }
    search->topic_count = 0;
}

static void on_search_deadline(struct rt_timer *timer) {
    struct mqtt_ends_search *search = rt_container_of(timer, struct mqtt_ends_search, deadline);
    topic_searches_abandon(search);
    search->done(search);
}

void mqtt_ends_search_start(struct mqtt_ends_search *search, struct broker_service *service,
                            const struct mqtt_document *document,
                            void (*done)(struct mqtt_ends_search *search)) {
    *search = (struct mqtt_ends_search){.ends = json_object(), .done = done, .service = service};
    search->topics = rt_alloc_zero(document->rule_count, sizeof(*search->topics));
    rt_timer_init(&search->deadline, service->loop, on_search_deadline, "mqtt.ends");
    rt_timer_after(&search->deadline, TIMEOUT_MS * RT_NS_PER_MS);
    for (size_t i = 0; i < document->rule_count; i++) {
        if (document->rules[i].is_read) topic_add(search, &document->rules[i].topic);
    }
}

void mqtt_ends_search_fini(struct mqtt_ends_search *search) {
    if (!search->service) return;
    topic_searches_abandon(search);
    rt_timer_cancel(&search->deadline);
    rt_free(search->topics);
    json_decref(search->ends);
}
