// Follows the partitions of a data topic, and creates the topic on request.
//
// Loop: that of the service.
#ifndef GEMINGA_BROKER_LISTENERS_MQTT_FEED_PARTITIONS_H
#define GEMINGA_BROKER_LISTENERS_MQTT_FEED_PARTITIONS_H

#include "broker/service/partitions_watch.h"
#include "broker/service/resolve.h"

enum mqtt_partitions_state { MQTT_TOPIC_UNKNOWN, MQTT_TOPIC_MISSING, MQTT_TOPIC_FOUND };

struct mqtt_partitions {  // zeroed at first
    struct broker_name name;
    enum mqtt_partitions_state state;
    uint32_t count;    // of a topic that was found; 0: it is not partitioned
    bool creates;      // set by the owner: a missing topic is created; cleared when it is found
    // Set by the owner: the topic stays missing if another cluster does not tell its partitions.
    bool can_wait;
    bool was_missing;  // at any time
    bool lacks_room;   // It is missing because the namespace or tenant is at its limit of topics.
    struct rt_why failure;  // of the last attempt; "": none
    // Called when an attempt has a result, which may be the same as before.
    void (*changed)(struct mqtt_partitions *partitions);

    struct broker_service *service;  // private from here
    struct rt_buf full;
    struct broker_partitions_query query;
    struct broker_partitions_watch watch;
    struct mqtt_creation *creation;
    struct rt_timer timer;
    uint64_t next_ns;    // no attempt begins earlier
    bool is_outdated;    // the attempt under way began before the last refresh
    bool has_met_limit;  // The creation before this attempt was refused for that limit.
};

// `topic` is copied. Returns false unless it is the full name of a persistent topic that is no
// partition. Nothing is read before the first refresh.
bool mqtt_partitions_init(struct mqtt_partitions *partitions, struct broker_service *service,
                          struct rt_bytes topic, void (*changed)(struct mqtt_partitions *));
void mqtt_partitions_fini(struct mqtt_partitions *partitions);
// Rereads the topic's metadata. The state is unknown until that has ended.
void mqtt_partitions_refresh(struct mqtt_partitions *partitions);
// Whether producers may already write to partitions that the last attempt did not find.
bool mqtt_partitions_may_have_grown(const struct mqtt_partitions *partitions);
// Appends the name of a partition, or with -1 that of the topic. A NUL follows the buffer's end.
void mqtt_partition_name(const struct mqtt_partitions *partitions, int32_t partition,
                         struct rt_buf *name);

#endif
