// Deletes both objects of an offloaded ledger, and what an unfinished attempt has left.
//
// RT_ELOCKED means "not now": the cluster is a copy, or the ledger is borrowed. The intent
// (broker/storage/log/intent.h) stays, and its sweep deletes the objects later. RT_EBUSY: the
// cluster has just started (custody.h), or its standby may still name the objects (pin.h), and
// another try is worth it.
#include <inttypes.h>

#include "broker/storage/log/managed.h"
#include "broker/storage/offload/custody.h"
#include "broker/storage/offload/pin.h"
#include "broker/storage/offload/tiered_internal.h"
#include "runtime/digest/siphash.h"
#include "runtime/backoff.h"

enum { TRIES = 48, LEFTOVERS_MAX = 10000 };
enum { PIN_TIMEOUT_MS = 2000 };
// After this many tries, the wait for a standby is left to the sweep, which rechecks the topic
// before it deletes.
enum { STANDBY_TRIES = 4 };

struct erasing;

// The deletion on one route.
struct route_erasing {
    struct erasing *erasing;
    struct offload_route route;
    struct offload_custody_ask ask;
    struct object_delete delete;
    bool is_done;
};

struct erasing {
    struct managed_source_erase *erase;  // NULL: its topic does not wait for it
    struct offload_storage *storage;
    int64_t ledger;
    struct offload_keys keys;
    const char *names[2];
    bool has_uploads;  // the attempt may be unfinished
    bool is_borrowed;  // from another installation, which may still need the objects
    struct route_erasing routes[OFFLOAD_ROUTES_MAX];
    unsigned route_count, pending;
    void (*done)(struct erasing *self, rt_err err);
    struct offload_permit permit;
    bool awaits_standby;  // after the last try
    struct meta_record_op pin;
    struct rt_timer timeout;  // for `pin`
    struct rt_task task;
    struct offload_leftover leftover;
    struct rt_timer again;
    unsigned tries;
};

static struct erasing *erasing_new(const struct managed_source_erase *erase) {
    const struct proto_ml_offload *offload = &erase->ledger->offload;
    struct erasing *self = RT_NEW(struct erasing);
    struct offload_routes routes;
    self->storage = erase->context->offload;
    self->ledger = erase->ledger->ledger;
    self->has_uploads = !offload->complete;
    offload_keys_build(&self->keys, offload->uid_msb, offload->uid_lsb,
                       offload_ledger_id(erase->ledger));
    const struct rt_bytes lender = offload_place_lender(&offload->driver);
    self->is_borrowed = lender.size && !offload_custody_inherits(self->storage, lender);
    self->permit.id = rt_siphash((uint64_t)self->ledger, 1, rt_bytes_of(self->keys.data));
    self->names[0] = self->keys.index;
    self->names[1] = self->keys.data;
    offload_routes_find(self->storage, erase->offload, &offload->driver, &routes);
    self->route_count = routes.count;
    for (unsigned i = 0; i < routes.count; i++)
        self->routes[i] = (struct route_erasing){.erasing = self, .route = routes.items[i]};
    offload_storage_hold(self->storage);
    return self;
}

// ONE TRY, on all routes

static bool is_deferral(rt_err err) {
    return err == RT_ELOCKED || err == RT_EBUSY;
}

// Returns the route whose error is reported, or NULL. One success at the recorded place is enough.
// A failure at another place counts only if the store was unreachable or the deletion was deferred.
static const struct offload_route *failed_route_find(const struct erasing *self) {
    const struct offload_route *failed = &self->routes[0].route;
    for (unsigned i = 0; i < self->route_count; i++) {
        if (self->routes[i].is_done && self->routes[i].route.is_recorded) failed = NULL;
    }
    for (unsigned i = 0; i < self->route_count && !failed; i++) {
        const struct offload_route *route = &self->routes[i].route;
        if (!route->is_recorded && (route->err == RT_EUNREACHABLE || is_deferral(route->err)))
            failed = route;
    }
    return failed;
}

static void pending_deletion_end(struct erasing *self) {
    if (--self->pending) return;
    const struct offload_route *failed = failed_route_find(self);
    if (failed && is_deferral(failed->err)) {
        self->storage->counts.deferred++;
        return self->done(self, failed->err);
    }
    struct offload_guard *guard = self->storage->guard;
    if (guard && !failed) guard->forget(guard, self->permit.id);
    self->storage->counts.deleted += !failed;
    self->storage->counts.delete_errors += failed != NULL;
    if (failed && rt_log_allows(&self->storage->log, "offload"))
        rt_log_warn("offload", "an offloaded ledger was not deleted ledger=%" PRId64 " err=%s: %s",
                    self->ledger, rt_err_name(failed->err), failed->why.text);
    self->done(self, failed ? failed->err : RT_OK);
}

static void on_objects_deleted(struct object_delete *delete, rt_err err) {
    struct route_erasing *own = rt_container_of(delete, struct route_erasing, delete);
    struct erasing *self = own->erasing;
    // Retries without removing unfinished uploads, since the permissions usually given to Pulsar do
    // not cover them.
    if (delete->uploads && (err == RT_EACCESS || err == RT_EUNSUPPORTED)) {
        if (rt_log_allows(&self->storage->log, "offload"))
            rt_log_warn("offload", "unfinished uploads may stay ledger=%" PRId64 " err=%s: %s",
                        self->ledger, rt_err_name(err), delete->why.text);
        delete->uploads = false;
        return object_delete(own->route.store, delete);
    }
    own->is_done = !err;
    own->route.err = err;
    own->route.why = delete->why;
    pending_deletion_end(self);
}

static void on_custody_checked(struct offload_custody_ask *ask, rt_err err) {
    struct route_erasing *own = rt_container_of(ask, struct route_erasing, ask);
    struct erasing *self = own->erasing;
    own->delete = (struct object_delete){.keys = self->names,
                                         .key_count = 2,
                                         .uploads = self->has_uploads,
                                         .done = on_objects_deleted};
    if (!err) return object_delete(own->route.store, &own->delete);
    own->route.err = err;
    own->route.why = ask->why;
    pending_deletion_end(self);
}

static void on_deletes_started(struct rt_task *task) {
    pending_deletion_end(rt_container_of(task, struct erasing, task));
}

// Deletes the objects on all routes if `refusal` is RT_OK. Otherwise all routes fail with that
// error.
static void routes_delete(struct erasing *self, rt_err refusal) {
    self->pending = 1;
    for (unsigned i = 0; i < self->route_count; i++) {
        struct route_erasing *own = &self->routes[i];
        if (refusal && !own->is_done)
            own->route.err =
                rt_why_set(&own->route.why, refusal, "a backup or a standby may need the objects");
        if (own->is_done || !own->route.store || refusal) continue;
        self->pending++;
        own->ask = (struct offload_custody_ask){.storage = self->storage,
                                                .store = own->route.store,
                                                .deletes = true,
                                                .done = on_custody_checked};
        offload_custody_ask(&own->ask);
    }
    rt_task_init(&self->task, on_deletes_started, "offload.erase");
    rt_defer(self->storage->loop, &self->task);
}

// The topic's record has dropped the ledger by now, so a backup that begins later does not need it.
static void on_backup_pin_checked(struct meta_record_op *op, rt_err err) {
    struct erasing *self = rt_container_of(op, struct erasing, pin);
    rt_timer_cancel(&self->timeout);
    routes_delete(self, !err ? RT_ELOCKED : err == RT_ENOTFOUND ? RT_OK : RT_EUNREACHABLE);
}

static void timeout_fire(struct rt_timer *timer) {
    meta_record_cancel(&rt_container_of(timer, struct erasing, timeout)->pin);
}

static void on_deletion_permit_decided(struct offload_permit *permit, rt_err err) {
    struct erasing *self = rt_container_of(permit, struct erasing, permit);
    struct offload_storage *storage = self->storage;
    self->awaits_standby = err == RT_EBUSY;
    if (err) return routes_delete(self, err);
    rt_timer_init(&self->timeout, storage->loop, timeout_fire, "offload.pin");
    rt_timer_after(&self->timeout, PIN_TIMEOUT_MS * RT_NS_PER_MS);
    meta_record_stat(storage->records, &self->pin, RT_BYTES_LITERAL(OFFLOAD_PIN_PATH),
                     on_backup_pin_checked);
}

// An unfinished attempt is deleted without asking the standby: if a cut lists it as unfinished, the
// standby has the ledger itself. So a dead standby does not block the next attempt.
static void objects_delete(struct erasing *self, void (*done)(struct erasing *self, rt_err err)) {
    struct offload_storage *storage = self->storage;
    self->done = done;
    if (self->is_borrowed || !storage->records)
        return routes_delete(self, self->is_borrowed ? RT_ELOCKED : RT_OK);
    if (!storage->guard || self->has_uploads)
        return on_deletion_permit_decided(&self->permit, RT_OK);
    self->permit.done = on_deletion_permit_decided;
    storage->guard->ask(storage->guard, &self->permit);
}

// AT ONCE

static void erase_end(struct erasing *self, rt_err err) {
    struct managed_source_erase *erase = self->erase;
    struct offload_storage *storage = self->storage;
    rt_free(self);
    erase->done(erase, err);
    offload_storage_drop(storage);
}

void offload_tiered_erase(struct managed_source_erase *erase) {
    struct erasing *self = erasing_new(erase);
    self->erase = erase;
    objects_delete(self, erase_end);
}

// LATER, while the broker runs

static void leftover_deletion_end(struct erasing *self, bool is_settled) {
    struct offload_storage *storage = self->storage;
    const bool has_standby = storage->guard && storage->guard->has_standby;
    if (!is_settled && !has_standby && !offload_custody_is_watching(storage))
        rt_log_warn("offload", "objects of a deleted ledger stay, delete them by hand key=%s",
                    self->keys.data);
    rt_timer_cancel(&self->again);
    rt_list_remove(&self->leftover.link);
    storage->leftover_count--;
    rt_free(self);
    offload_storage_drop(storage);
}

static void on_leftover_deleted(struct erasing *self, rt_err err) {
    if (!err || err == RT_ELOCKED) return leftover_deletion_end(self, true);
    if (++self->tries == TRIES || self->storage->closed) return leftover_deletion_end(self, false);
    if (self->awaits_standby && self->tries >= STANDBY_TRIES)
        return leftover_deletion_end(self, true);
    rt_timer_backoff(&self->again, RT_RETRY_LONG, self->tries + 2);
}

static void deletion_retry_fire(struct rt_timer *timer) {
    objects_delete(rt_container_of(timer, struct erasing, again), on_leftover_deleted);
}

// Called when the broker stops. A deletion that is under way ends by itself.
static void leftover_stop(struct offload_leftover *leftover) {
    struct erasing *self = rt_container_of(leftover, struct erasing, leftover);
    if (rt_timer_is_armed(&self->again)) leftover_deletion_end(self, false);
}

void offload_tiered_erase_later(const struct managed_source_erase *erase) {
    struct erasing *self = erasing_new(erase);
    struct offload_storage *storage = self->storage;
    storage->leftover_count++;
    self->leftover.stop = leftover_stop;
    rt_list_push_back(&storage->leftovers, &self->leftover.link);
    rt_timer_init(&self->again, storage->loop, deletion_retry_fire, "offload.erase_later");
    if (!self->routes[0].route.store || storage->closed || storage->leftover_count > LEFTOVERS_MAX)
        return leftover_deletion_end(self, false);
    rt_timer_backoff(&self->again, RT_RETRY_LONG, 2);
}
