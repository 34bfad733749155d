// Brokers with the topics of one busy namespace and of an idle one, for tests of the load manager's
// decisions. The brokers measure and report as real ones do, and time passes in seconds.
#ifndef GEMINGA_TESTS_UNIT_BROKER_PLACEMENT_MODEL_H
#define GEMINGA_TESTS_UNIT_BROKER_PLACEMENT_MODEL_H

#include <criterion/criterion.h>

#include "broker/cluster/placement/rounds.h"
#include "broker/cluster/placement/work.h"
#include "runtime/random.h"

enum { MODEL_BROKERS = 12, MODEL_TOPICS = 200, MODEL_BUNDLES = 160, MODEL_IDLE_BUNDLES = 4 };

struct model_topic {
    uint32_t hash;
    double rate, sum;  // work per second, and since it was loaded
    struct broker_load_meter meter;
};

struct model_bundle {
    char name[48];
    uint32_t low, high;
    unsigned owner;
    unsigned open_s;  // when its topics are loaded and its clients are back
    struct broker_load_stats stats;
};

struct model_broker {
    char id[16];
    bool is_running;
    unsigned started_s, report_s;  // report_s: when its next report arrives; 0: none is due
    unsigned refuses_until_s;      // moves to it fail
    double pinned;
    struct broker_load_totals reported;
};

extern struct model {
    unsigned long long seed;
    struct rt_random random;
    struct broker_load_settings settings;
    struct broker_load_rules rules;
    struct model_topic topics[MODEL_TOPICS];
    struct model_bundle bundles[MODEL_BUNDLES];  // the idle ones first
    struct model_broker brokers[MODEL_BROKERS];
    struct {
        struct broker_load_cluster cluster;
        struct broker_load_rounds rounds;
    } views[2];  // of the first leader and of its successor
    unsigned topic_count, bundle_count, leader, now_s;
    double noise;  // each measurement of a topic is off by up to this fraction
    unsigned moves, splits;
} model;

// Starts the first brokers. The topics have random hashes and the rate 0.
void model_open(uint64_t seed, unsigned brokers, unsigned topics);
void model_close(void);
unsigned model_below(unsigned limit);
void model_start(unsigned broker);
void model_stop(unsigned broker);
void model_change_leader(void);  // once
void model_live(unsigned seconds);
double model_work(unsigned broker);  // of its topics, per second

#endif
