// Keeps this broker out of a cluster that has scalable topics of Pulsar 5. Their segments are in
// ordinary bundles, so the broker would own topics that it cannot serve.
//
// Their records are /topics/TENANT/NAMESPACE/TOPIC. The guard watches for /topics. While that
// exists, it searches the records every few seconds, since deleted topics leave their parents.
//
// Loop: that of the records.
#ifndef GEMINGA_BROKER_NODE_SCALABLE_GUARD_H
#define GEMINGA_BROKER_NODE_SCALABLE_GUARD_H

#include "meta/client/records.h"

struct broker_scalable_guard {
    // Called with NULL once a whole search has found no scalable topic: the broker may start.
    // Called a last time, with a text, if there is such a topic or the broker may not read the
    // records: it must not start, or must stop. After other errors the guard searches again.
    void (*decided)(struct broker_scalable_guard *guard, const char *problem);

    struct meta_records *records;  // private from here
    struct rt_loop *loop;
    struct meta_record_op op;
    struct meta_client_watch watch;
    struct rt_arena arena;  // of one search
    struct rt_buf waiting;  // pointers to the paths that the search has yet to visit
    const char *path;       // that is being visited
    struct rt_timer again;
    bool is_busy, has_changed, is_known, is_over;
    struct rt_task *closed;
};

// The caller sets `decided` and zeroes everything else.
void broker_scalable_guard_open(struct broker_scalable_guard *guard, struct rt_loop *loop,
                                struct meta_records *records);
// Called before the records are closed. Defers `closed` when the struct is no longer in use.
void broker_scalable_guard_close(struct broker_scalable_guard *guard, struct rt_task *closed);

#endif
