#include "broker/listeners/kafka/topics/cache.h"

#include <assert.h>

#include "broker/names/kafka.h"
#include "broker/names/restored_topics.h"
#include "proto/kafka/records/batch.h"
#include "runtime/digest/sha256.h"

// TOPICS

static struct broker_name name_of(struct rt_bytes full) {
    struct broker_name name;
    rt_err err = broker_name_parse(full, &name);
    assert(!err);
    return name;
}

struct rt_bytes kafka_topic_name(const struct kafka_topic *topic, struct rt_arena *arena) {
    return broker_kafka_name_of(topic->name.local, arena);
}

struct broker_name kafka_topic_partition_name(const struct kafka_topic *topic, uint32_t partition,
                                              struct rt_arena *arena) {
    struct rt_bytes full = topic->name.full;
    if (!topic->is_partitioned) return name_of(rt_arena_copy(arena, full));
    return name_of(rt_bytes_of(rt_arena_print(arena, "%.*s-partition-%u", (int)full.size,
                                              (const char *)full.data, partition)));
}

bool kafka_topic_id_is_zero(const struct proto_kafka_uuid *id) {
    static const struct proto_kafka_uuid zero;
    return memcmp(id, &zero, sizeof(zero)) == 0;
}

void kafka_topic_name_hash(struct rt_bytes full, uint8_t hash[KAFKA_ID_NAME_SIZE]) {
    uint8_t digest[RT_SHA256_SIZE];
    rt_sha256_of(full, digest);
    digest[0] &= INT8_MAX;  // tools would take an id whose base64 begins with "-" for a flag
    memcpy(hash, digest, KAFKA_ID_NAME_SIZE);
}

static void topic_id_derive(struct kafka_topic *topic, const struct broker_topic_record *record) {
    broker_topic_record_id(record, topic->id.bytes);
    kafka_topic_name_hash(topic->name.full, topic->id.bytes);
}

static int compression_read(const struct broker_log_layers *layers) {
    static const char *const names[] = {[PROTO_KAFKA_UNCOMPRESSED] = "uncompressed",
                                        [PROTO_KAFKA_GZIP] = "gzip",
                                        [PROTO_KAFKA_SNAPPY] = "snappy",
                                        [PROTO_KAFKA_LZ4] = "lz4",
                                        [PROTO_KAFKA_ZSTD] = "zstd"};
    struct rt_bytes name = broker_log_value_trim(
        broker_log_layered_property(layers, BROKER_LOG_CONFIG_PREFIX "compression.type"));
    for (int codec = 0; codec <= PROTO_KAFKA_ZSTD; codec++) {
        if (rt_bytes_equal(name, rt_bytes_of(names[codec]))) return codec;
    }
    return -1;
}

void kafka_topic_describe(struct kafka_topic *topic, const struct broker_topic_record *record,
                          const json_t *space_properties) {
    const struct broker_log_layers layers = {broker_log_json_property, record->properties,
                                             space_properties};
    topic->presence = KAFKA_TOPIC_EXISTS;
    topic->is_partitioned = record->partitions > 0;
    topic->is_restored = json_object_get(record->properties, BROKER_RESTORED_MARK) != NULL;
    topic->partitions = record->partitions ? record->partitions : 1;
    topic->configs = broker_log_configs_read(broker_log_layered_property, &layers);
    topic->compression = compression_read(&layers);
    topic_id_derive(topic, record);
}

// ITEMS

static void item_free(struct broker_cached_topic *cached) {
    struct kafka_cached_topic *item = rt_container_of(cached, struct kafka_cached_topic, cached);
    if (item->has_id) HASH_DELETE(id_hh, item->directory->by_id, item);
    json_decref(item->space_properties);
    rt_free(item);
}

struct kafka_cached_topic *kafka_cached_topic_new(struct kafka_directory *directory,
                                                  struct rt_bytes full) {
    struct kafka_cached_topic *item = rt_alloc_zero(1, sizeof(*item) + full.size + 1);
    memcpy(item->full, full.data, full.size);
    item->topic.name = name_of(RT_BYTES(item->full, full.size));
    item->directory = directory;
    broker_cached_topic_init(&item->cached, &directory->cache);
    item->cached.watch.awaits_space = true;
    return item;
}

void kafka_cache_forget(struct kafka_directory *directory, struct rt_bytes full) {
    broker_topic_cache_forget(&directory->cache, full);
}

void kafka_cache_add(struct kafka_cached_topic *item) {
    HASH_ADD_KEYPTR(id_hh, item->directory->by_id, &item->topic.id, sizeof(item->topic.id), item);
    item->has_id = true;
    broker_topic_cache_add(&item->cached, item->topic.name.full);
}

// HITS

// An item cached with outdated namespace defaults is a miss. The lookup that follows replaces it.
static const struct kafka_topic *cached_topic_find(struct kafka_directory *directory,
                                                   struct rt_bytes full) {
    struct broker_cached_topic *cached = broker_topic_cache_find(&directory->cache, full);
    if (!cached) return NULL;
    struct kafka_cached_topic *item = rt_container_of(cached, struct kafka_cached_topic, cached);
    json_t *present =
        broker_survey_namespace_properties(item->directory->service, &item->topic.name);
    if (present != item->space_properties) {
        if (json_object_size(present) + json_object_size(item->space_properties) &&
            !json_equal(present, item->space_properties))
            return NULL;
        json_decref(item->space_properties);
        item->space_properties = json_incref(present);
    }
    return &item->topic;
}

// The result is valid until the next call.
static struct rt_bytes full_name_of(struct kafka_directory *directory, const char *space,
                                    struct rt_bytes name) {
    rt_buf_clear(&directory->full);
    rt_buf_append(&directory->full, RT_BYTES_LITERAL("persistent://"));
    if (!memchr(name.data, '/', name.size)) {
        rt_buf_append(&directory->full, rt_bytes_of(space));
        rt_buf_append(&directory->full, RT_BYTES_LITERAL("/"));
    }
    rt_buf_append(&directory->full, name);
    broker_kafka_name_escape(directory->full.data, directory->full.size);
    return rt_buf_bytes(&directory->full);
}

const struct kafka_topic *kafka_directory_peek(struct kafka_server *server, const char *space,
                                               struct rt_bytes name) {
    struct kafka_directory *directory = kafka_directory_of(server);
    if (!name.size || name.size > BROKER_NAME_MAX || broker_kafka_name_is_escaped(name))
        return NULL;
    return cached_topic_find(directory, full_name_of(directory, space, name));
}

const struct kafka_topic *kafka_directory_peek_id(struct kafka_server *server, const char *space,
                                                  const struct proto_kafka_uuid *id) {
    struct kafka_directory *directory = kafka_directory_of(server);
    struct kafka_cached_topic *item = NULL;
    HASH_FIND(id_hh, directory->by_id, id, sizeof(*id), item);
    if (!item) return NULL;
    const struct broker_name *name = &item->topic.name;
    bool is_in_space = rt_bytes_equal(name->full, full_name_of(directory, space, name->local));
    return is_in_space ? cached_topic_find(directory, name->full) : NULL;
}

// THE MODULE

void kafka_directory_open(struct kafka_server *server) {
    struct kafka_directory *directory = RT_NEW(struct kafka_directory);
    directory->service = server->service;
    broker_topic_cache_open(&directory->cache, server->service, item_free);
    server->states[KAFKA_TOPICS] = directory;
}

void kafka_directory_close(struct kafka_server *server) {
    broker_topic_cache_close(&kafka_directory_of(server)->cache);
}

void kafka_directory_destroy(struct kafka_server *server) {
    struct kafka_directory *directory = kafka_directory_of(server);
    rt_buf_fini(&directory->full);
    rt_free(directory->quorum);
    rt_free(directory);
}
