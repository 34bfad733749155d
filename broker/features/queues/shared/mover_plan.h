// A plan lists the entries that a transfer (mover_transfer.h) is about to move, with their sequence
// ids. It is a numeric property of the subscription's cursor, so it is stored together with the
// acknowledgements. README.md has the format.
//
// Loop: the cursor's.
#ifndef GEMINGA_BROKER_FEATURES_QUEUES_SHARED_MOVER_PLAN_H
#define GEMINGA_BROKER_FEATURES_QUEUES_SHARED_MOVER_PLAN_H

#include "broker/features/queues/shared/mover.h"
#include "broker/storage/log/cursor.h"

enum { QUEUE_PLAN_MAX = 1000 };  // entries

struct queue_plan {
    int64_t series;  // names the producer; not negative
    int64_t first;   // sequence id of the first entry; the others follow without a gap
    struct queue_routing routing;
    unsigned count;
    struct proto_ml_position positions[QUEUE_PLAN_MAX];
};

// A cursor has one plan for each key. Returns false if it has none that can be decoded.
bool queue_plan_find(const struct managed_cursor *cursor, const char *key, struct queue_plan *plan);
// A plan without entries removes the one that the cursor has.
void queue_plan_set(struct managed_cursor *cursor, const char *key, const struct queue_plan *plan);
void queue_plans_remove(struct managed_cursor *cursor);

#endif
