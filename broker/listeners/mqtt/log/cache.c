// The messages that the shards of a loop have in memory.
#include <assert.h>

#include "broker/listeners/mqtt/log/internal.h"
#include "runtime/resident_size.h"

static size_t cost_of(const struct mqtt_payload *payload) {
    return rt_resident_size(sizeof(struct mqtt_cached) + payload->size);
}

uint8_t *mqtt_cache_add(struct mqtt_payload_cache *cache, struct mqtt_payload *payload) {
    assert(!payload->cached);
    payload->cached = rt_alloc(sizeof(*payload->cached) + payload->size);
    payload->cached->payload = payload;
    rt_list_init(&payload->cached->link);
    cache->bytes += cost_of(payload);
    mqtt_cache_unpin(cache, payload);
    return payload->cached->bytes;
}

void mqtt_cache_remove(struct mqtt_payload_cache *cache, struct mqtt_payload *payload) {
    if (!payload->cached) return;
    rt_list_remove(&payload->cached->link);
    rt_free(payload->cached);
    payload->cached = NULL;
    cache->bytes -= cost_of(payload);
}

void mqtt_cache_pin(struct mqtt_payload *payload) {
    if (payload->cached) rt_list_remove(&payload->cached->link);
}

void mqtt_cache_unpin(struct mqtt_payload_cache *cache, struct mqtt_payload *payload) {
    if (!payload->cached) return;
    rt_list_remove(&payload->cached->link);
    rt_list_push_back(&cache->unpinned, &payload->cached->link);
    if (cache->bytes > cache->bytes_max) rt_flush_later(cache->loop, &cache->eviction);
}

static void cache_evict(struct rt_flush *flush) {
    struct mqtt_payload_cache *cache = rt_container_of(flush, struct mqtt_payload_cache, eviction);
    while (cache->bytes > cache->bytes_max && !rt_list_is_empty(&cache->unpinned))
        mqtt_cache_remove(cache,
                          rt_container_of(cache->unpinned.next, struct mqtt_cached, link)->payload);
}

struct mqtt_payload_cache *mqtt_cache_new(struct rt_loop *loop, size_t bytes_max) {
    struct mqtt_payload_cache *cache = RT_NEW(struct mqtt_payload_cache);
    cache->loop = loop;
    cache->bytes_max = bytes_max;
    rt_list_init(&cache->unpinned);
    rt_flush_init(&cache->eviction, cache_evict, "mqtt.cache");
    return cache;
}

void mqtt_cache_free(struct mqtt_payload_cache *cache) {
    assert(!cache->bytes);
    rt_flush_forget(cache->loop, &cache->eviction);
    rt_free(cache);
}
