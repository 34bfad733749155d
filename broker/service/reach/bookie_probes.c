#include "broker/service/reach/bookie_probes.h"

#include <string.h>

#include "bookie/client/registry.h"
#include "broker/service/reach/probe.h"
#include "runtime/hash.h"

enum { TIMEOUT_MS = 3000 };

struct reach_bookie {
    UT_hash_handle hh;
    struct reach_probe probe;
    struct bookies_op op;
    bool is_writable;  // by its registration
    uint8_t id[];
};

static void on_probe_reply(struct bookies_op *op, enum bookies_result result,
                           const struct bookies_answer *answer) {
    (void)answer;
    reach_probe_end(&rt_container_of(op, struct reach_bookie, op)->probe,
                    bookies_result_is_answer(result));
}

static struct reach_bookie *bookie_get_or_add(struct reach_bookies *self, struct rt_bytes id) {
    struct reach_bookie *bookie = NULL;
    HASH_FIND(hh, self->items, id.data, id.size, bookie);
    if (bookie) return bookie;
    bookie = rt_alloc_zero(1, sizeof(*bookie) + id.size);
    memcpy(bookie->id, id.data, id.size);
    HASH_ADD_KEYPTR(hh, self->items, bookie->id, id.size, bookie);
    return bookie;
}

static void bookie_free(struct reach_bookies *self, struct reach_bookie *bookie) {
    HASH_DEL(self->items, bookie);
    rt_free(bookie);
}

void reach_bookies_tick(struct reach_bookies *self) {
    static const struct bookies_request request = {.kind = PROTO_BK_BOOKIE_INFO};
    struct reach_bookie *bookie, *next;
    HASH_ITER (hh, self->items, bookie, next) bookie->is_writable = false;
    for (size_t i = 0; i < bookie_registry_count(self->registry); i++) {
        const struct bookie_registration *registration = bookie_registry_at(self->registry, i);
        if (registration->read_only) continue;
        bookie = bookie_get_or_add(self, registration->id);
        bookie->is_writable = true;
        if (reach_probe_tick(&bookie->probe))
            bookies_send(self->connections, &bookie->op, registration->id, &request,
                         on_probe_reply);
    }
    HASH_ITER (hh, self->items, bookie, next) {
        if (!bookie->is_writable && !bookie->probe.is_in_flight) bookie_free(self, bookie);
    }
}

unsigned reach_bookies_count_silent(const struct reach_bookies *self) {
    unsigned silent = 0;
    for (const struct reach_bookie *bookie = self->items; bookie; bookie = bookie->hh.next)
        silent += bookie->is_writable && reach_probe_is_silent(&bookie->probe);
    return silent;
}

bool reach_bookies_are_lacking(const struct reach_bookies *self, unsigned needed) {
    unsigned writable = 0, silent = reach_bookies_count_silent(self);
    for (const struct reach_bookie *bookie = self->items; bookie; bookie = bookie->hh.next)
        writable += bookie->is_writable;
    return silent && writable - silent < needed;
}

void reach_bookies_open(struct reach_bookies *self, struct ledger_access *access) {
    const struct bookies_options options = {.registry = access->registry,
                                            .tls = access->bookie_tls,
                                            .connect_timeout_ms = TIMEOUT_MS,
                                            .read_timeout_ms = TIMEOUT_MS};
    self->loop = access->loop;
    self->registry = access->registry;
    self->connections = bookies_open(access->loop, &options);
}

static void on_connections_closed(struct rt_task *task) {
    struct reach_bookies *self = rt_container_of(task, struct reach_bookies, connections_closed);
    while (self->items) bookie_free(self, self->items);
    rt_defer(self->loop, self->closed);
}

void reach_bookies_close(struct reach_bookies *self, struct rt_task *closed) {
    self->closed = closed;
    rt_task_init(&self->connections_closed, on_connections_closed, "broker.reach_bookies_closed");
    bookies_close(self->connections, &self->connections_closed);
}
