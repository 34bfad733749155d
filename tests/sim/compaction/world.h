// A topic on a broker that is killed in the middle of compactions. The test drives the broker step
// by step, and knows the last value of each key.
#ifndef GEMINGA_TESTS_SIM_COMPACTION_WORLD_H
#define GEMINGA_TESTS_SIM_COMPACTION_WORLD_H

#include "broker/features/compaction/compaction.h"
#include "tests/sim/ledger/world.h"

enum { COMPACTED_KEYS = 12, COMPACTED_LEDGERS_MAX = 1000, COMPACTED_BOOKIES = 3 };

struct compacted_world {
    struct world base;
    unsigned values[COMPACTED_KEYS];  // 0: the key is deleted
    unsigned last;                    // the last value that was published
    // The broker.
    struct rt_sim_program program;
    struct rt_sim_node *node;
    struct rt_loop *loop;
    struct broker_storage storage;
    struct broker_topics topics;
    struct broker_topic *topic;  // NULL: it is being loaded
    struct broker_wait wait;
    struct rt_timer retry;
    struct rt_task step;
    // A step of the test has ended.
    bool is_over;
    struct managed_add add;
    unsigned adds_left;
    bool may_fail, has_failed;  // compactions
    // A reader from the beginning.
    struct broker_consumer reader;
    unsigned seen[COMPACTED_KEYS], received;
    unsigned trims_at;  // the log is trimmed when it has received that many messages; 0: never
    bool is_stuck;      // it takes nothing while that lasts
    struct rt_timer unstick;
    // All ledgers in the metadata.
    struct ledger_store_op listing;
    struct rt_arena arena;
    int64_t ids[COMPACTED_LEDGERS_MAX];
    size_t id_count, id_at;
    unsigned compacted_ledgers;
    // The broker is killed when it makes this call to storage; 0: never.
    uint64_t calls, fatal_call;
    struct rt_sim_event kill;
};

void compacted_world_open(struct compacted_world *world, uint64_t seed, const char *replay);
// Runs `step` on the broker, until it has set `is_over`.
bool compacted_step(void (*step)(struct rt_task *task));
// Each runs one step of the test on the broker. Returns false if the broker was killed meanwhile.
bool compacted_publish(struct compacted_world *world, unsigned count);
bool compacted_compact(struct compacted_world *world);
// Deletes from the log what no cursor needs.
bool compacted_trim(struct compacted_world *world);
// Fills `seen` with the last value of each key that a new reader gets.
bool compacted_read(struct compacted_world *world);
// Counts the compacted ledgers in the metadata.
bool compacted_count(struct compacted_world *world);
void compacted_restart(struct compacted_world *world);
// Called by each call to storage that the linker redirects.
void compacted_call(const struct rt_loop *loop);

#endif
