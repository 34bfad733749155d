#include "broker/service/topic_cache.h"

#include <assert.h>
#include <inttypes.h>

#include "broker/names/restored_topics.h"
#include "broker/records/topic_identity.h"
#include "runtime/account.h"
#include "runtime/digest/sha256.h"
#include "runtime/machine.h"

enum { TOPICS_MAX = 32768, TOPIC_BYTES = 1024 };

// TOPICS

void broker_cached_topic_discard(struct broker_cached_topic *topic) {
    broker_record_watch_end(&topic->watch);
    rt_list_remove(&topic->link);
    topic->cache->release(topic);
}

static void topic_remove(struct broker_topic_cache *cache, struct broker_cached_topic *topic) {
    assert(cache->by_name);
    HASH_DELETE(hh, cache->by_name, topic);
    broker_cached_topic_discard(topic);
}

static void on_topic_record_changed(struct broker_record_watch *watch) {
    struct broker_cached_topic *topic = rt_container_of(watch, struct broker_cached_topic, watch);
    topic_remove(topic->cache, topic);
}

void broker_cached_topic_init(struct broker_cached_topic *topic, struct broker_topic_cache *cache) {
    *topic = (struct broker_cached_topic){.watch.changed = on_topic_record_changed, .cache = cache};
    rt_list_init(&topic->link);
}

// THE CACHE

static void topic_mark_used(struct broker_cached_topic *topic) {
    rt_list_remove(&topic->link);
    rt_list_push_back(&topic->cache->by_use, &topic->link);
}

static void oldest_remove(struct broker_topic_cache *cache) {
    topic_remove(cache, rt_container_of(rt_list_pop_front(&cache->by_use),
                                        struct broker_cached_topic, link));
}

struct broker_cached_topic *broker_topic_cache_find(struct broker_topic_cache *cache,
                                                    struct rt_bytes key) {
    struct broker_cached_topic *topic = NULL;
    HASH_FIND(hh, cache->by_name, key.data, key.size, topic);
    if (topic) topic_mark_used(topic);
    return topic;
}

void broker_topic_cache_forget(struct broker_topic_cache *cache, struct rt_bytes key) {
    struct broker_cached_topic *topic = broker_topic_cache_find(cache, key);
    if (topic) topic_remove(cache, topic);
}

void broker_topic_cache_add(struct broker_cached_topic *topic, struct rt_bytes key) {
    struct broker_topic_cache *cache = topic->cache;
    if (cache->is_closed) return broker_cached_topic_discard(topic);
    broker_topic_cache_forget(cache, key);
    if (HASH_COUNT(cache->by_name) == cache->topics_max) oldest_remove(cache);
    HASH_ADD_KEYPTR(hh, cache->by_name, key.data, key.size, topic);
    topic_mark_used(topic);
}

void broker_topic_cache_open(struct broker_topic_cache *cache, struct broker_service *service,
                             void (*release)(struct broker_cached_topic *topic)) {
    const size_t bytes_max =
        rt_budget_room(rt_state_budget(service->loop, NULL)) / 4 / service->count;
    *cache = (struct broker_topic_cache){.release = release};
    cache->topics_max =
        bytes_max / TOPIC_BYTES < TOPICS_MAX ? bytes_max / TOPIC_BYTES + 1 : TOPICS_MAX;
    rt_list_init(&cache->by_use);
}

void broker_topic_cache_close(struct broker_topic_cache *cache) {
    cache->is_closed = true;
    while (!rt_list_is_empty(&cache->by_use)) oldest_remove(cache);
}

// IDS

// Unlike the time of creation, the nonce survives a copy of the record to other metadata servers.
void broker_topic_record_id(const struct broker_topic_record *record,
                            uint8_t id[BROKER_RECORD_ID_SIZE]) {
    const struct rt_bytes nonce = broker_log_json_property(record->properties, BROKER_LOG_NONCE);
    int64_t first_ms = 0;
    if (!broker_log_integer_parse(
            broker_log_json_property(record->properties, BROKER_TOPIC_FIRST_MADE), &first_ms))
        first_ms = record->made_ms;
    const uint64_t made_ms = RT_BIG_ENDIAN(64, (uint64_t)first_ms);
    uint8_t digest[RT_SHA256_SIZE];
    rt_sha256_of(nonce.size ? nonce : RT_BYTES(&made_ms, sizeof(made_ms)), digest);
    memcpy(id, digest, BROKER_RECORD_ID_SIZE);
    static_assert(BROKER_RESTORED_ID_AT + BROKER_RESTORED_ID_SIZE == (int)BROKER_RECORD_ID_SIZE);
    const bool is_restored = json_object_get(record->properties, BROKER_RESTORED_MARK) != NULL;
    for (size_t i = 0; is_restored && i < BROKER_RESTORED_ID_SIZE; i++)
        id[BROKER_RESTORED_ID_AT + i] = (uint8_t)BROKER_RESTORED_ID_END[i];
}

uint64_t broker_record_tag(const uint8_t id[BROKER_RECORD_ID_SIZE]) {
    uint64_t tag = 0;
    for (size_t i = 0; i < BROKER_RECORD_ID_SIZE; i++)
        tag ^= (uint64_t)id[i] << 8 * (i % sizeof(tag));
    return tag;
}

json_t *broker_topic_nonce_new(const struct broker_service *service, const char *prefix) {
    uint64_t nonce = 0;
    rt_machine_entropy(rt_loop_machine(service->loop), &nonce, sizeof(nonce));
    return json_pack("{s:o}", BROKER_LOG_NONCE, json_sprintf("%s%016" PRIx64, prefix, nonce));
}
