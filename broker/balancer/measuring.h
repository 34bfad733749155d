// Measures the load of this broker and its bundles, and hands it to broker/cluster/owners for the
// load report.
//
// One round visits all loops that have topics, one after the other. The arrays that it fills belong
// to the loop that is being visited.
//
// Loop: that of the owners.
#ifndef GEMINGA_BROKER_BALANCER_MEASURING_H
#define GEMINGA_BROKER_BALANCER_MEASURING_H

#include "broker/balancer/host_usage.h"
#include "broker/cluster/placement/work.h"
#include "broker/topic/topic.h"
#include "runtime/work.h"

struct broker_measuring {
    struct broker_owners *owners;
    struct broker_topics *const *shards;  // borrowed; one for each loop
    unsigned shard_count;
    double gigabits;  // loadBalancerOverrideBrokerNicSpeedGbps; 0: not set
    // Called once per round on each shard's loop. Must report work that belongs to no topic through
    // broker_measuring_add. Returns the loop's total work outside any bundle.
    double (*visit)(struct broker_measuring *measuring, unsigned shard);

    struct rt_loop *loop;  // private from here
    struct rt_timer timer;
    struct rt_task travel;
    struct rt_work reading;  // of the usage of the computer
    struct broker_host_sample before, now;
    uint64_t before_ns, now_ns;
    struct rt_arena arena;  // of one round
    const char **names;     // of the bundles, sorted
    struct broker_bundle_place *places;
    struct broker_load_stats *stats;
    size_t count;
    uint64_t topics;
    struct rt_buf spots;   // struct broker_load_spot
    uint64_t began_ns[2];  // of the last two rounds, the older one first
    double seconds;        // since the older one, which is the time that meters cover
    double pinned_sum;
    struct broker_load_meter pinned;
    unsigned shard;
    struct broker_walk walk;  // over the topics of this shard
    struct rt_timer step;     // on its loop
    bool is_busy;
    struct rt_task *closed;
};

void broker_measuring_open(struct broker_measuring *measuring, struct rt_loop *loop);
// Within `visit`: adds the reading of a meter to the bundle of the topic `name`.
void broker_measuring_add(struct broker_measuring *measuring, const struct broker_name *name,
                          double work);
void broker_measuring_close(struct broker_measuring *measuring, struct rt_task *closed);

#endif
