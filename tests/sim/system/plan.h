// A plan is all that decides a run of the model: features, steps and the simulator's seed. Any
// part of a plan is a plan, too, which is what lets a failure be shrunk.
#ifndef GEMINGA_TESTS_SIM_SYSTEM_PLAN_H
#define GEMINGA_TESTS_SIM_SYSTEM_PLAN_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

enum { REGIONS = 3, TOPICS = 2, STEPS_MAX = 48 };

// Each has a row in features.c, behind the features that it needs.
enum feature {
    PARTITIONS,
    BATCHES,
    CHUNKS,
    DEDUPLICATION,
    DELAYS,
    SCHEMAS,
    TRANSACTIONS,
    RETENTION,
    COMPACTION,
    OFFLOAD,
    OFFLOAD_BY_POLICY,
    NARROW_STORE_RIGHTS,
    REPLICATION,
    REPLICATED_SUBSCRIPTIONS,
    GLOBAL_POLICIES,
    SHADOWS,
    TIME_TO_LIVE,
    QUOTAS,
    KEY_SHARED,
    TWO_BROKERS,
    TWO_LOOPS,
    SPARE_BOOKIES,
    NNG,
    NNG_PUSH,
    NNG_SUB,
    FETCHES,
    MESSAGE_INDEXES,
    MACHINES,
    BOOKIE_SHARDS,
    OTHER_STORES,
    DIRECT_WRITES,
    PROXY,
    KAFKA,  // never drawn: one test gives it to all its seeds
    KAFKA_TRANSACTIONS,
    KAFKA_CONVERTS,
    KAFKA_LATER,
    KAFKA_COMPACTS,
    KAFKA_PURGES,
    KAFKA_SHARES,
    MQTT,  // never drawn: one test gives it to all its seeds
    MQTT_SHARDS,
    MQTT_WILLS,
    MQTT_GROUPS,
    MQTT_RULES,
    MQTT_CHECKPOINTS,
    MQTT_SMALL_CACHE,
    AMQP,    // never drawn: one test gives it to all its seeds
    LINKS,   // never drawn: the tests of MQTT and AMQP have it
    QUEUES,  // never drawn: one test gives it to all its seeds
    QUEUES_BY_NAMESPACE,
    SPLIT,
    FILTERS,
    SORTING,
    EXPIRY,
    EXPIRED_LETTERS,
    RETRIES,
    CRASHING,
    ACK_TIMEOUT,
    PRIORITIES,
    FAIRNESS,
    HALVES,
    TRACE,
    CHANGES,
    TOGETHER,  // never drawn: one test gives it to all its seeds
    FEATURES   // at most 64
};
#define WITH(feature) (UINT64_C(1) << (feature))
#define SIX_FEATURES \
    (WITH(FILTERS) | WITH(RETRIES) | WITH(EXPIRY) | WITH(PRIORITIES) | WITH(HALVES) | WITH(TRACE))
#define FOUR_NEIGHBOURS (WITH(COMPACTION) | WITH(OFFLOAD) | WITH(REPLICATION) | WITH(TRANSACTIONS))

// The shape of the regions. Without any trait a region has one metadata server and one replica.
enum trait {
    PRODUCTION = 1 << 0,  // three metadata servers, three bookies, two replicas, two brokers
    THREE_REPLICAS = 1 << 1,
    AUTHORIZATION = 1 << 2,
    THIRD_REGION = 1 << 3,  // with replication
    SMALL_PAGES = 1 << 4,   // topics list offloaded ledgers in pages of two
    BUNDLE_SPLITS = 1 << 5,
    ZONES = 1 << 6,
    FULL_BOOKIES = 1 << 7,  // they cause early offloads
    KAFKA_TIERS = 1 << 8,   // remote.storage.enable and local.retention.*
    ROCKETMQ = 1 << 9,      // never drawn: one test gives it to all its seeds
    THIRD_BROKER = 1 << 10,
    CUMULATIVE_ACKS = 1 << 11,  // on all of Pulsar's subscriptions that are not shared
    COMPRESSION = 1 << 12,
    KAFKA_REBALANCES = 1 << 13,  // Kafka's group has two dynamic members instead of a static one
    SURVIVORS = 1 << 14,         // never drawn: clients keep running across restores
    STANDBY = 1 << 15,           // never drawn: the only region has a standby cluster
    TRAIT_COUNT = 16
};
extern const char *const trait_names[TRAIT_COUNT];

struct rt_random;
struct step;

// Something that a client or an operator does, or a fault.
struct act {
    const char *name;
    void (*run)(const struct step *step);
    uint64_t needs;   // features
    unsigned weight;  // how often it is drawn, if the seed uses it
    bool is_usual;    // every seed uses it
    bool is_general;  // it concerns no client and no topic
    // Faults only: the repair, after the step's duration. A local fault excuses delays of producers
    // and the loss of recent acknowledgements in its region; the others excuse nothing.
    void (*repair)(const struct step *step);
    bool is_local;
    bool hits_bookies;  // a request to a bookie may get no answer
    unsigned traits;    // that it needs
};

struct step {
    const struct act *act;
    unsigned region, topic;
    unsigned number;       // decides the details of the act
    unsigned duration_ms;  // of a fault
    unsigned pause_ms;     // behind the step
};

struct plan {
    uint64_t seed;
    uint64_t features;
    unsigned traits;
    unsigned step_count;
    struct step steps[STEPS_MAX];
};

// Situations in which a rule of queues has had something to check.
enum reached {
    REACHED_FILTER,
    REACHED_SELECTOR,
    REACHED_DEADLINE,
    REACHED_EXPIRED_LETTER,
    REACHED_RETRY,
    REACHED_DEAD_LETTER,
    REACHED_KILLER,
    REACHED_TIMED_OUT,
    REACHED_SENT_BACK,
    REACHED_OVERTAKING,
    REACHED_HALF,
    REACHED_CHECK,
    REACHED_TRACE,
    REACHED_CHANGE,
    REACHED_KINDS
};

// The same for the rules of Kafka.
enum kafka_reached {
    KAFKA_RECEIPT,
    KAFKA_RESENT,
    KAFKA_TO_KAFKA,
    KAFKA_TO_PULSAR,
    KAFKA_FROM_PULSAR,
    KAFKA_GAP,
    KAFKA_OFFSET,
    KAFKA_COMMIT,
    KAFKA_ABORT,
    KAFKA_TXN_OFFSET,
    KAFKA_COMPACTED,
    KAFKA_PURGE,
    KAFKA_ACCEPTED,
    KAFKA_REBALANCE,
    KAFKA_STALE_COMMIT,
    KAFKA_COMPRESSED,
    KAFKA_REACHED_KINDS
};

// The same for the rules of MQTT.
enum mqtt_reached {
    MQTT_RECEIPT,
    MQTT_RESENT,
    MQTT_EXACTLY_ONCE,
    MQTT_REPEATED,
    MQTT_QUEUED,
    MQTT_FROM_PULSAR,
    MQTT_EXPIRING,
    MQTT_RETAINED,
    MQTT_SHARED,
    MQTT_TAKE_OVER,
    MQTT_SESSION_EXPIRED,
    MQTT_WILL,
    MQTT_WILL_DELAYED,
    MQTT_WILL_CANCELLED,
    MQTT_RECORDS_COUNTED,
    MQTT_REACHED_KINDS
};

// The same for the rules of AMQP.
enum amqp_reached {
    AMQP_REACHED_CONFIRM,
    AMQP_REACHED_CONFIRM_IN_MOVE,
    AMQP_REACHED_REFUSAL,
    AMQP_REACHED_RETURN,
    AMQP_REACHED_COMMIT,
    AMQP_REACHED_REDELIVERY,
    AMQP_REACHED_TASK_IN_MOVE,
    AMQP_REACHED_ORDER,
    AMQP_REACHED_PRIORITY,
    AMQP_REACHED_REJECTED,
    AMQP_REACHED_EXPIRED,
    AMQP_REACHED_MAXLEN,
    AMQP_REACHED_EXHAUSTED,
    AMQP_REACHED_RETRY,
    AMQP_REACHED_DELAY,
    AMQP_REACHED_MEMORY,
    AMQP_REACHED_PURGE,
    AMQP_REACHED_TAP,
    AMQP_REACHED_PAGE,
    AMQP_REACHED_KINDS
};

// The same for the rules of RocketMQ.
enum rocketmq_reached {
    ROCKETMQ_RECEIPT,
    ROCKETMQ_RESENT,
    ROCKETMQ_DELAYED,
    ROCKETMQ_COMMITTED,
    ROCKETMQ_CHECK,
    ROCKETMQ_RETRY,
    ROCKETMQ_DEAD_LETTER,
    ROCKETMQ_OFFSET,
    ROCKETMQ_LOCK_REFUSED,
    ROCKETMQ_MEMBER,
    ROCKETMQ_ACKNOWLEDGED,
    ROCKETMQ_RESTORE,
    ROCKETMQ_REACHED_KINDS
};

// The same for the rules of the console.
enum console_reached { CONSOLE_MATCH, CONSOLE_CURSOR, CONSOLE_CHARTED, CONSOLE_REACHED_KINDS };

// The same for the traits of elasticity.h.
enum elastic_reached {
    ELASTIC_SPLIT_OPEN,
    ELASTIC_SPLIT_UNLOADED,
    ELASTIC_ZONES,
    ELASTIC_EARLY_OFFLOAD,
    ELASTIC_LOCAL_RETENTION,
    ELASTIC_REACHED_KINDS
};

enum protocol { BY_PULSAR, BY_NNG, BY_KAFKA, BY_MQTT, BY_AMQP, PROTOCOLS };

// The same for the rules of a standby.
enum standby_reached {
    PAIR_COMPARED,
    PAIR_SWITCHED,
    PAIR_NOT_SWITCHED,
    PAIR_PROMOTED,
    PAIR_FORKED_MESSAGE,
    PAIR_FENCED,
    PAIR_EXPORTED,
    PAIR_DISCARDED,
    PAIR_LONG_OUTAGE,
    PAIR_ROLLED_BACK,
    PAIR_REACHED_KINDS
};

// What a run waits for once the faults are repaired.
enum recovery { OF_ADMIN_CALLS, OF_RECEIPTS, OF_DELIVERIES, OF_BACKLOGS, OF_DELETIONS, RECOVERIES };

// The outcome of a run. Two failures are the same if they have broken the same rule.
struct verdict {
    char rule[48];  // empty: all rules hold
    char text[720];
    bool is_hasty;  // the run has waited less than the rules allow, so this is only a suspicion
    unsigned recovery_ms[RECOVERIES];  // the longest wait that was in vain
    unsigned deliveries, damages;
    unsigned cut_transactions;   // whose commits were refused after a restore
    unsigned backups, restores;  // in and from a bucket
    bool has_thinned;
    unsigned direct_entries;  // that the bookies have written directly since their last start
    unsigned reached[REACHED_KINDS], kafka_reached[KAFKA_REACHED_KINDS];
    unsigned mqtt_reached[MQTT_REACHED_KINDS], amqp_reached[AMQP_REACHED_KINDS];
    unsigned console_reached[CONSOLE_REACHED_KINDS], standby_reached[PAIR_REACHED_KINDS];
    unsigned elastic_reached[ELASTIC_REACHED_KINDS], rocketmq_reached[ROCKETMQ_REACHED_KINDS];
    unsigned confirmed[PROTOCOLS], passed[PROTOCOLS][PROTOCOLS];  // from a sender to a receiver
};

// plan.c

enum { CHOICE_MAX = 160, ACT_PERCENT = 45, FAULT_PERCENT = 30 };

// The acts and faults that a seed uses.
struct choice {
    const struct act *acts[CHOICE_MAX];
    unsigned count, weight;
};
void acts_choose(struct choice *choice, const struct plan *plan, const struct act *rows,
                 unsigned count, unsigned percent);
void faults_choose(struct choice *choice, const struct plan *plan);
struct step step_draw(const struct choice *choice, struct rt_random *random);
const struct act *act_find(const char *name);  // it must exist
uint64_t act_listener(const struct act *act);  // WITH(MQTT) or WITH(AMQP) for their tables, or 0

void plan_draw(struct plan *plan, uint64_t seed, uint64_t given_features);
// The two halves of plan_draw. Unless `own` is NULL, its acts replace all but the general ones.
void plan_draw_features(struct plan *plan, uint64_t seed, uint64_t given_features);
void plan_draw_steps(struct plan *plan, const struct act *own, unsigned own_count);
void plan_draw_elasticity(struct plan *plan);  // it changes no other draw
// Nor does this one: a third broker, cumulative acknowledgements, compression and rebalances.
void plan_draw_variants(struct plan *plan);
void plan_remove_feature(struct plan *plan, enum feature feature);  // with all that need it
void plan_remove_trait(struct plan *plan, unsigned trait);
unsigned plan_regions(const struct plan *plan);
unsigned step_region(const struct plan *plan, const struct step *step);  // in which it takes effect
void plan_print(const struct plan *plan, FILE *out);

// shrink.c: each run has a process of its own, so a failed assertion is a verdict, too.
struct verdict plan_judge(const struct plan *plan, unsigned planted_bugs, bool is_silent);
void recoveries_print(void);  // of the plans that plan_judge has passed
// Removes steps, features and pauses for as long as the same rule breaks.
void plan_shrink(struct plan *plan, unsigned planted_bugs, struct verdict *verdict);

// test_system.c
void plan_narrow(struct plan *plan);  // removes the features that GEMINGA_WITHOUT names
bool plan_report_failure(struct plan *plan, struct verdict *verdict);  // returns whether to go on
// A seed that has found a fault keeps the run in which it did, so it gets no later traits.
bool seed_is_known(uint64_t seed, const uint64_t *known, size_t count);
// Whether each rule must have had something to check. Few new seeds can miss one by chance.
bool seeds_must_cover(uint64_t count);

#endif
