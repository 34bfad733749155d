// Watches the bookies' disks. While one is fuller than geminga.offloadDiskUsagePercent, the topics
// of the loop are visited every few seconds, so that they move ledgers to tiered storage early.
//
// Loop: the topics'.
#ifndef GEMINGA_BROKER_FEATURES_OFFLOAD_PRESSURE_H
#define GEMINGA_BROKER_FEATURES_OFFLOAD_PRESSURE_H

#include "broker/topic/topic.h"

struct broker_pressure {
    struct broker_common common;
    bool is_watching, is_high;
    uint64_t disk_bytes;  // the capacity of the fullest bookie

    void (*visit)(struct broker_topic *topic);  // private from here
    unsigned percent;
    struct rt_timer check, step;
    struct broker_walk walk;
};

// `visit` is called for the topics that are ready, also once after the pressure has ended.
void broker_pressure_start(struct broker_topics *topics, void (*visit)(struct broker_topic *topic));
void broker_pressure_stop(struct broker_common *common);
// Returns NULL once the topics are being closed.
struct broker_pressure *broker_pressure_of(const struct broker_topics *topics);
bool broker_pressure_is_high(const struct broker_topics *topics);
void broker_pressure_set_limit(struct broker_topics *topics, unsigned percent);  // 100: none
// Called when a topic may have an offload store. The bookies are polled only from the first call
// on.
void broker_pressure_watch(struct broker_topics *topics);

#endif
