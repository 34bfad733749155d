// Ends the wait for tiered storage when the bookies are back.
//
// A read whose bookies cannot be reached goes to the offloaded copy. If that store hangs, the read
// would wait for its time-out, and with it the producers of a topic that is being loaded. So the
// bookies are asked again meanwhile. A slow store is not interrupted while they are unavailable.
#include "broker/storage/log/managed_internal.h"

enum { PAUSE_MS = 1000 };

struct probe {
    struct managed_handle *handle;  // in tiered storage; the probe is one of its users
    struct proto_ml_ledger item;
    struct rt_timer pause;
    struct managed_source_open open;
    struct ledger_read read;
};

static void probe_end(struct probe *self) {
    struct managed_ledger *ledger = self->handle->owner;
    self->handle->is_probed = false;
    managed_handle_release(self->handle);
    rt_free(self);
    managed_run_later(ledger);  // closing waits for the users of handles
}

static void on_read(struct ledger_read *read, rt_err err) {
    struct probe *self = rt_container_of(read, struct probe, read);
    ledger_read_fini(read);
    managed_bookies.release(self->open.source);
    if (err) return rt_timer_after(&self->pause, PAUSE_MS * RT_NS_PER_MS);
    self->handle->is_gone = self->handle->are_bookies_back = true;
    managed_handle_cancel(self->handle);
    probe_end(self);
}

static void on_opened(struct managed_source_open *open, rt_err err) {
    struct probe *self = rt_container_of(open, struct probe, open);
    if (err) return rt_timer_after(&self->pause, PAUSE_MS * RT_NS_PER_MS);
    self->read = (struct ledger_read){.first = self->read.first, .count_max = 1};
    managed_bookies.read(open->source, &self->read, on_read);
}

static void pause_fire(struct rt_timer *timer) {
    struct probe *self = rt_container_of(timer, struct probe, pause);
    const struct managed_ledger *ledger = self->handle->owner;
    if (self->handle->users == 1) return probe_end(self);
    self->open = (struct managed_source_open){.context = ledger->context,
                                              .ledger = &self->item,
                                              .password = ledger->options.recipe.password,
                                              .follows = true,
                                              .done = on_opened};
    managed_bookies.open(&self->open);
}

void managed_probe_bookies(struct managed_handle *handle, int64_t entry) {
    if (handle->is_probed) return;
    struct probe *self = RT_NEW(struct probe);
    *self = (struct probe){.handle = handle, .item.ledger = handle->id, .read.first = entry};
    handle->is_probed = true;
    handle->users++;
    rt_timer_init(&self->pause, handle->owner->context->loop, pause_fire, "managed.probe");
    rt_timer_after(&self->pause, PAUSE_MS * RT_NS_PER_MS);
}
