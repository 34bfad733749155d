// The existing topics that a listener knows on one loop. A watch drops a topic when its record
// changes, so a hit may be a moment behind. When the cache is full, the topic that was used least
// recently goes.
//
// Loop: that of any service.
#ifndef GEMINGA_BROKER_SERVICE_TOPIC_CACHE_H
#define GEMINGA_BROKER_SERVICE_TOPIC_CACHE_H

#include "broker/service/survey.h"
#include "runtime/hash.h"

// Embedded in the listener's own struct.
struct broker_cached_topic {
    struct broker_record_watch watch;  // the listener sets `read`, and starts it
    struct rt_list link;               // the listener's until the topic is added
    struct broker_topic_cache *cache;
    UT_hash_handle hh;  // private
};

struct broker_topic_cache {
    void (*release)(struct broker_cached_topic *topic);  // its watch has ended
    bool is_closed;

    struct broker_cached_topic *by_name;  // private from here; uthash
    struct rt_list by_use;                // the least recently used first
    size_t topics_max;
};

void broker_topic_cache_open(struct broker_topic_cache *cache, struct broker_service *service,
                             void (*release)(struct broker_cached_topic *topic));
// Releases the cache's topics, and from now on each one that is added.
void broker_topic_cache_close(struct broker_topic_cache *cache);

void broker_cached_topic_init(struct broker_cached_topic *topic, struct broker_topic_cache *cache);
// Ends the watch and releases the topic, which is not in the cache.
void broker_cached_topic_discard(struct broker_cached_topic *topic);
// Takes over a topic whose record was read. `key` lives as long as the topic.
void broker_topic_cache_add(struct broker_cached_topic *topic, struct rt_bytes key);
struct broker_cached_topic *broker_topic_cache_find(struct broker_topic_cache *cache,
                                                    struct rt_bytes key);  // NULL: none
void broker_topic_cache_forget(struct broker_topic_cache *cache, struct rt_bytes key);

// A topic that is deleted and created again gets another id. One that is restored keeps it, if it
// has a nonce.
enum { BROKER_RECORD_ID_SIZE = 16 };
void broker_topic_record_id(const struct broker_topic_record *record,
                            uint8_t id[BROKER_RECORD_ID_SIZE]);
// Returns the tag of a topic that is used in the names of its staging topics.
uint64_t broker_record_tag(const uint8_t id[BROKER_RECORD_ID_SIZE]);
// Returns the properties of a new topic that is read by offset: a nonce with this prefix.
json_t *broker_topic_nonce_new(const struct broker_service *service, const char *prefix);

#endif
