// The partitions that assign coordinators to brokers are not topics with messages: unloading one
// closes its coordinator. The next client loads it again.
#include "broker/http/topics/coordinator_unload.h"

#include "broker/coordinators/transactions/assignment.h"
#include "broker/coordinators/transactions/coordinators.h"
#include "broker/types/topic_loop.h"

struct unloading {
    struct txn_eviction eviction;
    struct admin_call *call;
};

static void on_coordinator_closed(struct txn_eviction *eviction) {
    admin_reply_empty(rt_container_of(eviction, struct unloading, eviction)->call);
}

static void coordinator_close(struct admin_call *call) {
    struct txn_coordinators *coordinators = call->site->topics->coordinators;
    uint32_t hash = broker_bundle_hash(topic_call_of(call)->name.full);
    struct unloading *unloading = rt_arena_zero(call->arena, 1, sizeof(*unloading));
    if (!coordinators) return admin_reply_empty(call);
    unloading->call = call;
    unloading->eviction.space = RT_BYTES_LITERAL(TXN_ASSIGNMENT_SPACE);
    unloading->eviction.range = (struct broker_range){hash, hash + 1};
    unloading->eviction.done = on_coordinator_closed;
    txn_coordinators_evict(coordinators, &unloading->eviction);
}

static void on_owner_is_this_broker(struct admin_call *call) {
    const struct broker_name *name = &topic_call_of(call)->name;
    admin_visit(call, broker_topic_shard(name, call->site->shard_count), coordinator_close);
}

bool coordinator_unload(struct topic_call *self) {
    struct txn_assigned assigned;
    if (self->name.partition < 0) return false;
    txn_assigned_topic((uint64_t)self->name.partition, &assigned);
    if (!rt_bytes_equal(self->name.full, assigned.name.full)) return false;
    self->search =
        (struct admin_search){.ask = {.only_looks = true}, .here = on_owner_is_this_broker};
    broker_ask_set_topic(&self->search.ask, &self->name);
    admin_search(&self->call, &self->search);
    return true;
}
