// Why a replicator is stalled. The reason is shown in statistics, and one line is logged when the
// stall begins and one when it ends.
//
// Loop: the topic's.
#ifndef GEMINGA_BROKER_FEATURES_REPLICATION_STANDSTILL_H
#define GEMINGA_BROKER_FEATURES_REPLICATION_STANDSTILL_H

#include <stdbool.h>
#include <stdint.h>

struct rt_loop;

enum replication_side { REPLICATION_REMOTE, REPLICATION_LOCAL };  // where the cause is

struct replication_standstill {
    const char *topic, *cluster;  // borrowed
    unsigned failures;            // attempts in a row
    struct rt_loop *loop;
    uint64_t reported_ns;
    bool was_reported;  // the log has it
    char why[256];      // for operators, so without the tags of policy.h; empty: none
};

// Records a failed attempt. It is logged after a few in a row.
void replication_standstill_fail(struct replication_standstill *self, const char *why);
// Sets the reason, and logs it at once.
void replication_standstill_begin(struct replication_standstill *self, enum replication_side side,
                                  const char *why);
// Ends the standstill. Returns false if there was none.
bool replication_standstill_end(struct replication_standstill *self);

#endif
