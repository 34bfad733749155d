// One MQTT shard on the brokers of cluster.h, with parts whose state is a function of the number of
// rounds. A round raises a counter in one part and replaces the messages of some slots in another.
// No record may be applied twice or alone, and each start of the shard checks that.
#ifndef GEMINGA_TESTS_SIM_SERVICE_SHARD_MODEL_H
#define GEMINGA_TESTS_SIM_SERVICE_SHARD_MODEL_H

#include "broker/listeners/mqtt/log/internal.h"
#include "tests/sim/service/cluster.h"

enum { MODEL_PASS_BYTES = 4096, MODEL_CACHE_BYTES = 20000 };
// The first rounds fill all slots. Later ones change only a few, so the others grow old.
enum { MODEL_FILLING_ROUNDS = 100 };

struct shard_model {
    unsigned seed;
    uint64_t wanted_rounds, stored_rounds;
    uint64_t emptying_round;  // this round drops all messages; 0: none does
    uint64_t added_bytes, epoch;
    struct mqtt_log *log;  // of the shard that was opened last; NULL: it has ended
    unsigned broker;       // that has it
    bool is_checked;       // it has read and compared every message
    bool lacks_a_part;     // as a broker of an earlier release would
    struct mqtt_shards shards[CLUSTER_BROKERS][CLUSTER_LOOPS];
};
extern struct shard_model shard_model;

void shard_model_open(uint64_t seed);  // cluster_close() ends it
void shard_model_restart(unsigned broker);
void shard_model_run(uint64_t rounds);  // until so many more are stored, and the shard is checked

#endif
