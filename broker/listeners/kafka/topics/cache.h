// The topics that a loop knows to exist. Private to this folder.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_CACHE_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_CACHE_H

#include "broker/listeners/kafka/topics/directory.h"
#include "broker/service/topic_cache.h"

// A topic id begins with a hash of the topic's name, by which it is found in a list of names.
enum { KAFKA_ID_NAME_SIZE = 8 };

// The module's state on one loop.
struct kafka_directory {
    struct broker_service *service;
    struct broker_topic_cache cache;   // by full name
    struct kafka_cached_topic *by_id;  // uthash
    struct rt_buf full;
    const struct kafka_config_kind *group_configs;  // NULL: none is registered
    struct kafka_quorum *quorum;                    // of quorum.c; NULL: no client has asked
};

struct kafka_cached_topic {
    struct kafka_topic topic;
    struct kafka_directory *directory;
    struct broker_cached_topic cached;  // while it is read, in a list of its search
    json_t *space_properties;           // whose defaults `topic` has; may be NULL
    UT_hash_handle id_hh;
    bool has_id;  // it is in `by_id`
    struct kafka_search *search;
    struct kafka_topic *result;  // of that search
    uint8_t full[];
};

static inline struct kafka_directory *kafka_directory_of(const struct kafka_server *server) {
    return server->states[KAFKA_TOPICS];
}
void kafka_directory_open(struct kafka_server *server);
void kafka_directory_close(struct kafka_server *server);
void kafka_directory_destroy(struct kafka_server *server);

// Returns an item that is not in the cache yet. The caller starts its watch.
struct kafka_cached_topic *kafka_cached_topic_new(struct kafka_directory *directory,
                                                  struct rt_bytes full);
void kafka_cache_add(struct kafka_cached_topic *item);  // takes it over
void kafka_cache_forget(struct kafka_directory *directory, struct rt_bytes full);

void kafka_topic_name_hash(struct rt_bytes full, uint8_t hash[KAFKA_ID_NAME_SIZE]);
// Fills in a topic whose name is already set.
void kafka_topic_describe(struct kafka_topic *topic, const struct broker_topic_record *record,
                          const json_t *space_properties);
bool kafka_topic_id_is_zero(const struct proto_kafka_uuid *id);

#endif
