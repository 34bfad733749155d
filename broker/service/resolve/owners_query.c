// Finds the owners of many partitions. The partitions are sorted by namespace and hash, so that
// those of a bundle are adjacent. Bundles are looked up one after the other, in memory. Their
// owners are looked up in parallel, so that a moving bundle delays no other.
#include <stdlib.h>

#include "broker/service/survey.h"
#include "broker/topic/topic.h"

struct partition {
    const struct broker_surveyed_topic *topic;
    uint32_t hash, index;
};

// A search may outlive its query, since a request to the owners cannot be canceled.
struct owners_search {
    struct broker_owners_query *query;  // NULL: answered
    struct broker_service *service;
    struct rt_arena arena;
    struct rt_buf full;
    struct partition *partitions;
    size_t count, next;      // `next` is the first partition whose bundle is not known
    struct rt_list bundles;  // whose owner query is under way
    struct broker_ask ask;
    struct rt_timer limit;
    bool is_asking;
};

struct bundle {
    struct broker_owner_query query;
    struct owners_search *search;
    size_t first, end;  // its partitions
    struct rt_list link;
};

static int namespace_compare(const struct partition *a, const struct partition *b) {
    if (a->topic == b->topic) return 0;
    int order = rt_bytes_compare(a->topic->name.tenant, b->topic->name.tenant);
    return order ? order : rt_bytes_compare(a->topic->name.space, b->topic->name.space);
}

static int partition_compare(const void *a, const void *b) {
    const struct partition *x = a, *y = b;
    int order = namespace_compare(x, y);
    return order ? order : (x->hash > y->hash) - (x->hash < y->hash);
}

// Returns the partition's full name, valid until the next call.
static struct rt_bytes full_name_of(struct owners_search *search,
                                    const struct partition *partition) {
    const struct broker_surveyed_topic *topic = partition->topic;
    rt_buf_clear(&search->full);
    broker_partition_name(&topic->name, topic->partitions ? (int64_t)partition->index : -1,
                          &search->full);
    return rt_buf_bytes(&search->full);
}

// ENDING

static void search_free(struct owners_search *search) {
    struct broker_service *service = search->service;
    rt_arena_fini(&search->arena);
    rt_buf_fini(&search->full);
    rt_free(search);
    broker_service_unref(service);
}

static void search_finish(struct owners_search *search) {
    rt_timer_cancel(&search->limit);
    rt_list_each (node, &search->bundles)
        broker_resolve_owner_abandon(&rt_container_of(node, struct bundle, link)->query);
    search->query->done(search->query);
    search->query = NULL;
    if (!search->is_asking) search_free(search);
}

static void timeout_fire(struct rt_timer *timer) {
    search_finish(rt_container_of(timer, struct owners_search, limit));
}

// ASKING

static void owner_find(struct owners_search *search, size_t first, size_t end);

// The bundle may have been split since its partitions were found. The answer then covers only the
// part with the first partition, and the other partitions are queried again.
static void bundle_narrow_after_split(struct bundle *bundle) {
    const uint32_t high = bundle->query.bundle_end;
    size_t end = bundle->first + 1;
    if (!high || high == UINT32_MAX) return;
    while (end < bundle->end && bundle->search->partitions[end].hash < high) end++;
    if (end < bundle->end) owner_find(bundle->search, end, bundle->end);
    bundle->end = end;
}

static void on_owner_found(struct broker_owner_query *query, rt_err err) {
    struct bundle *bundle = rt_container_of(query, struct bundle, query);
    struct owners_search *search = bundle->search;
    struct broker_location *location = &query->location;
    if (!err) bundle_narrow_after_split(bundle);
    if (!err) location->url = rt_arena_text(&search->arena, rt_bytes_of(location->url));
    location->url_tls = location->web_url = location->web_url_tls = "";
    for (size_t i = bundle->first; i < bundle->end && !err; i++)
        search->partitions[i].topic->locations[search->partitions[i].index] = location;
    rt_list_remove(&bundle->link);
    if (!search->is_asking && rt_list_is_empty(&search->bundles)) search_finish(search);
}

static void owner_find(struct owners_search *search, size_t first, size_t end) {
    struct broker_name name;
    if (broker_name_parse(full_name_of(search, &search->partitions[first]), &name)) return;
    struct bundle *bundle = rt_arena_alloc(&search->arena, sizeof(*bundle));
    *bundle = (struct bundle){
        .query = {.listener = search->query->listener, .follows = true, .done = on_owner_found},
        .search = search,
        .first = first,
        .end = end};
    rt_list_push_back(&search->bundles, &bundle->link);
    broker_resolve_owner(search->service, &name, &bundle->query);
}

static void next_bundle_find(struct owners_search *search);

// After an error the rest of the namespace is skipped.
static void on_bundle_found(struct broker_ask *ask, rt_err err) {
    struct owners_search *search = rt_container_of(ask, struct owners_search, ask);
    bool is_last = err || ask->range.high == UINT32_MAX;
    size_t first = search->next;
    search->is_asking = false;
    if (!search->query) return search_free(search);
    for (search->next++; search->next < search->count; search->next++) {
        const struct partition *partition = &search->partitions[search->next];
        if (namespace_compare(partition, &search->partitions[first]) != 0) break;
        if (!is_last && partition->hash >= ask->range.high) break;
    }
    if (!err) owner_find(search, first, search->next);
    if (search->next < search->count) return next_bundle_find(search);
    if (rt_list_is_empty(&search->bundles)) search_finish(search);
}

static void next_bundle_find(struct owners_search *search) {
    const struct partition *partition = &search->partitions[search->next];
    struct broker_ask *ask = &search->ask;
    *ask = (struct broker_ask){.only_finds_bundle = true, .done = on_bundle_found};
    broker_ask_set_topic(ask, &partition->topic->name);
    ask->space = rt_arena_copy(&search->arena, ask->space);
    ask->hash = partition->hash;
    ask->is_of_leader = false;
    search->is_asking = true;
    broker_owners_ask(search->service->topics->owners, search->service->loop, ask);
}

// STARTING

static uint32_t partition_count_of(const struct broker_surveyed_topic *topic) {
    return topic->partitions ? topic->partitions : 1;
}

static void partitions_sort(struct owners_search *search) {
    const struct broker_owners_query *query = search->query;
    for (size_t i = 0; i < query->count; i++)
        search->count += partition_count_of(&query->topics[i]);
    struct partition *at = rt_arena_zero(&search->arena, search->count + 1, sizeof(*at));
    search->partitions = at;
    for (size_t i = 0; i < query->count; i++) {
        struct broker_surveyed_topic *topic = &query->topics[i];
        uint32_t count = partition_count_of(topic);
        topic->locations = rt_arena_zero(&search->arena, count, sizeof(*topic->locations));
        for (uint32_t k = 0; k < count; k++, at++) {
            *at = (struct partition){.topic = topic, .index = k};
            at->hash = broker_bundle_hash(full_name_of(search, at));
        }
    }
    qsort(search->partitions, search->count, sizeof(*at), partition_compare);
}

void broker_survey_owners(struct broker_service *service, struct broker_owners_query *query) {
    struct owners_search *search = RT_NEW(struct owners_search);
    search->query = query;
    search->service = service;
    rt_list_init(&search->bundles);
    partitions_sort(search);
    broker_service_ref(service);
    rt_timer_init(&search->limit, service->loop, timeout_fire, "broker.owners");
    rt_timer_after(&search->limit, search->count ? query->limit_ms * RT_NS_PER_MS : 0);
    if (search->count) next_bundle_find(search);
}
