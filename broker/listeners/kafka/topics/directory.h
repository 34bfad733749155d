// Finds topics by Kafka's names and ids. It checks no permission, and loads or creates no topic.
//
// Each loop caches a bounded number of existing topics, and a watch drops a topic when its record
// changes. So a hit may be a moment behind. Absence is never cached: it is confirmed by the leader
// of the metadata service.
//
// Loop: that of the server, which may be any.
#ifndef GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_DIRECTORY_H
#define GEMINGA_BROKER_LISTENERS_KAFKA_TOPICS_DIRECTORY_H

#include "broker/config/log_configs.h"
#include "broker/listeners/kafka/core/server.h"

enum kafka_presence {
    KAFKA_TOPIC_UNDECIDED,  // not known now: the client gets an error that lets it try again
    KAFKA_TOPIC_EXISTS,
    KAFKA_TOPIC_ABSENT,   // certainly, or it is being deleted
    KAFKA_TOPIC_ILLEGAL,  // no topic can have this name (core/names.h)
};

struct kafka_topic {
    enum kafka_presence presence;
    // Without a partition's suffix. Empty if the name is illegal, or if no topic was found for the
    // id. Clients know the topic by kafka_topic_name.
    struct broker_name name;
    uint32_t partitions;  // at least 1. This and the following only if the topic exists.
    bool is_partitioned;
    bool is_restored;  // from a backup, so its mirrors may have offsets that the groups lack
    bool is_internal;  // __consumer_offsets, whose partitions are no topics (core/offsets_topic.h)
    struct proto_kafka_uuid id;  // a topic that is deleted and created again gets another
    struct broker_log_configs configs;
    int compression;  // compression.type as an enum proto_kafka_compression; -1: the producer's
};

// Returns Kafka's name, without a namespace. It borrows from the topic or from `arena`.
struct rt_bytes kafka_topic_name(const struct kafka_topic *topic, struct rt_arena *arena);
// Returns the name of the topic that holds a partition. It borrows only from `arena`.
struct broker_name kafka_topic_partition_name(const struct kafka_topic *topic, uint32_t partition,
                                              struct rt_arena *arena);

// Both return an existing topic from the cache, valid until the caller returns to the loop. The
// cache cannot prove absence: use a lookup after NULL, or for a partition beyond `partitions`.
// `space` is "tenant/namespace", and `name` is as the client gave it.
const struct kafka_topic *kafka_directory_peek(struct kafka_server *server, const char *space,
                                               struct rt_bytes name);
const struct kafka_topic *kafka_directory_peek_id(struct kafka_server *server, const char *space,
                                                  const struct proto_kafka_uuid *id);

struct kafka_topic_key {
    struct rt_bytes name;  // as the client gave it; `data` NULL: the topic of `space` with `id`
    // If the key has a name, this is zero or the id that the caller expects. The cache is bypassed
    // if it has another id, or fewer than `partitions_min` partitions. The caller compares the
    // result.
    struct proto_kafka_uuid id;
    uint32_t partitions_min;
};
int kafka_topic_keys_compare(const void *a, const void *b);  // by name, for qsort

// Owned by the caller, who sets the inputs and zeroes the rest. The inputs are borrowed until
// `done`.
struct kafka_lookup {
    const char *space;
    const struct kafka_topic_key *keys;
    size_t count;
    // If set, `keys` is ignored: the lookup returns all topics of the namespace that Kafka can
    // name, ascending, and sets `count`. Each exists or is undecided.
    bool lists;
    bool sees_internal;      // otherwise __consumer_offsets is absent
    bool is_fresh;           // the cache is not used
    struct rt_arena *arena;  // of the results; this loop allocates from it until `done`
    // Called once in a later turn, after at most 10 seconds. It may free the lookup.
    void (*done)(struct kafka_lookup *lookup);

    struct kafka_topic *topics;  // result: `count` items, in the order of the keys
    bool is_list_undecided;      // result: the namespace could not be listed, and `count` is 0

    struct kafka_search *search;  // private
};
void kafka_lookup_start(struct kafka_server *server, struct kafka_lookup *lookup);
// `done` is not called. Harmless if the lookup is not under way.
void kafka_lookup_abandon(struct kafka_lookup *lookup);

#endif
