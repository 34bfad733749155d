#include "broker/service/reach/fences.h"

#include "proto/bookkeeper/fence_probe.h"

static void on_fence_probe_reply(struct bookies_op *op, enum bookies_result result,
                                 const struct bookies_answer *answer) {
    struct watched_replica *replica = rt_container_of(op, struct watched_replica, op);
    (void)answer;
    replica->is_in_flight = false;
    if (!replica->bookie.size) return;
    replica->fences->has_fenced |= replica->was_unfenced && result == BOOKIES_FENCED;
    replica->was_unfenced |= result == BOOKIES_NO_ENTRY || result == BOOKIES_NO_LEDGER;
}

static void replica_forget(struct watched_replica *replica) {
    rt_buf_fini(&replica->bookie);
    replica->bookie = (struct rt_buf){0};
    replica->was_unfenced = false;
}

void reach_fences_probe(struct reach_fences *self, struct bookies *connections,
                        const struct reach_topic_facts *facts) {
    for (size_t i = 0; i < facts->replica_count; i++) {
        const struct reach_replica *seen = &facts->replicas[i];
        struct watched_replica *replica = &self->replicas[i];
        if (replica->ledger != seen->ledger ||
            !rt_bytes_equal(rt_buf_bytes(&replica->bookie), seen->bookie))
            replica_forget(replica);
        self->has_fenced |= replica->was_unfenced && seen->has_refused;
        if (replica->is_in_flight || seen->has_refused) continue;
        if (!replica->bookie.size) rt_buf_append(&replica->bookie, seen->bookie);
        replica->fences = self;
        replica->ledger = seen->ledger;
        replica->is_in_flight = true;
        const struct bookies_request request = {
            .kind = PROTO_BK_READ, .ledger = seen->ledger, .entry = PROTO_BK_FENCE_PROBE};
        bookies_send(connections, &replica->op, seen->bookie, &request, on_fence_probe_reply);
    }
}

void reach_fences_forget(struct reach_fences *self) {
    for (size_t i = 0; i < REACH_REPLICAS_MAX; i++) replica_forget(&self->replicas[i]);
    self->has_fenced = false;
}
