// Ends the wait for tiered storage if the bookies have the entry.
//
// A read goes to the offloaded copy if the topic prefers that, or if its bookies cannot be reached.
// If that store hangs, the read would wait for its time-out, and so would the producers of a topic
// that is being loaded. So the bookies are probed while the store does not answer. While the
// bookies are unavailable, a slow store is not interrupted.
#include "broker/storage/log/managed_internal.h"
#include "runtime/backoff.h"

struct managed_probe {
    struct managed_handle *handle;  // in tiered storage; the probe is one of its users
    struct proto_ml_ledger item;
    struct rt_timer pause;
    struct managed_source_open open;
    struct ledger_read read;
};

static void probe_end(struct managed_probe *self) {
    struct managed_ledger *ledger = self->handle->owner;
    self->handle->probe = NULL;
    managed_handle_release(self->handle);
    rt_free(self);
    managed_run_later(ledger);  // closing waits for the users of handles
}

static void on_probe_entry_read(struct ledger_read *read, rt_err err) {
    struct managed_probe *self = rt_container_of(read, struct managed_probe, read);
    ledger_read_fini(read);
    managed_bookies.release(self->open.source);
    if (err) return rt_timer_retry(&self->pause, RT_RETRY_NORMAL);
    self->handle->is_gone = self->handle->are_bookies_back = true;
    self->handle->owner->tiered_down_ms = managed_now_ms(self->handle->owner);
    managed_handle_cancel(self->handle);
    probe_end(self);
}

static void on_ledger_opened(struct managed_source_open *open, rt_err err) {
    struct managed_probe *self = rt_container_of(open, struct managed_probe, open);
    if (err) return rt_timer_retry(&self->pause, RT_RETRY_NORMAL);
    self->read = (struct ledger_read){.first = self->read.first, .count_max = 1};
    managed_bookies.read(open->source, &self->read, on_probe_entry_read);
}

static void pause_fire(struct rt_timer *timer) {
    struct managed_probe *self = rt_container_of(timer, struct managed_probe, pause);
    const struct managed_ledger *ledger = self->handle->owner;
    if (self->handle->users == 1) return probe_end(self);
    self->open = (struct managed_source_open){.context = ledger->context,
                                              .ledger = &self->item,
                                              .password = ledger->options.recipe.password,
                                              .follows = true,
                                              .done = on_ledger_opened};
    managed_bookies.open(&self->open);
}

void managed_probe_bookies(struct managed_handle *handle, int64_t entry) {
    if (handle->probe) return;
    struct managed_probe *self = RT_NEW(struct managed_probe);
    *self =
        (struct managed_probe){.handle = handle, .item.ledger = handle->id, .read.first = entry};
    handle->probe = self;
    handle->users++;
    rt_timer_init(&self->pause, handle->owner->context->loop, pause_fire, "managed.probe");
    rt_timer_retry(&self->pause, RT_RETRY_NORMAL);
}

void managed_probe_on_answer(struct managed_handle *handle) {
    struct managed_probe *self = handle->probe;
    if (!self || !rt_timer_is_armed(&self->pause)) return;
    if (handle->users > 2) return rt_timer_retry(&self->pause, RT_RETRY_NORMAL);
    rt_timer_cancel(&self->pause);
    probe_end(self);
}
