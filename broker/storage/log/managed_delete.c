// Deletes ledgers in the background, from each source that has a copy. The topic's record does not
// name them any more, so a ledger that cannot be deleted is never read again. The collector of
// orphans finds it later.
#include <inttypes.h>

#include "broker/storage/log/managed_internal.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

enum { ATTEMPTS_MAX = 10 };

struct deletion {
    struct managed_source_erase erase;
    struct rt_list link;           // of managed_ledger.deletions
    struct managed_ledger *owner;  // NULL: it was closed
    const struct managed_source_kind *source;
    struct proto_ml_ledger ledger;
    struct rt_arena arena;  // of `ledger`
    struct rt_timer again;
    unsigned attempts;
    struct managed_intent *intent;  // NULL: none
};

static void deletion_end(struct deletion *deletion, bool is_erased) {
    struct managed_ledger *owner = deletion->owner;
    // An incomplete upload does not count as erased, since it may still create its objects.
    managed_intent_drop(deletion->intent, is_erased && deletion->ledger.offload.complete);
    rt_list_remove(&deletion->link);
    rt_arena_fini(&deletion->arena);
    rt_free(deletion);
    if (owner) managed_run_later(owner);  // closing waits for deletions
}

static const char *source_name(const struct managed_source_kind *source) {
    return source->driver ? source->driver : "bookies";
}

static void on_ledger_erased(struct managed_source_erase *erase, rt_err err) {
    struct deletion *deletion = rt_container_of(erase, struct deletion, erase);
    struct managed_ledger *owner = deletion->owner;
    if (!err || err == RT_ENOTFOUND) return deletion_end(deletion, true);
    if (err == RT_ELOCKED && deletion->source->erase_later) return deletion_end(deletion, false);
    if (owner && ++deletion->attempts < ATTEMPTS_MAX && !owner->is_closing) {
        return rt_timer_backoff(&deletion->again, RT_RETRY_LONG, deletion->attempts);
    }
    if (deletion->source->erase_later) {
        deletion->source->erase_later(erase);
        return deletion_end(deletion, false);
    }
    assert(owner);
    rt_log_warn("managed", "could not delete a ledger topic=%s ledger=%" PRId64 " on=%s err=%s",
                owner->name, deletion->ledger.ledger, source_name(deletion->source),
                rt_err_name(err));
    deletion_end(deletion, false);
}

static void erase_retry_fire(struct rt_timer *timer) {
    struct deletion *deletion = rt_container_of(timer, struct deletion, again);
    deletion->source->erase(&deletion->erase);
}

static void source_erase_start(struct managed_ledger *owner,
                               const struct managed_source_kind *source,
                               const struct proto_ml_ledger *ledger,
                               struct managed_intent *intent) {
    struct deletion *deletion = RT_NEW(struct deletion);
    deletion->owner = owner;
    deletion->source = source;
    deletion->intent = managed_intent_hold(intent);
    deletion->ledger = managed_source_copy(&deletion->arena, ledger);
    deletion->erase = (struct managed_source_erase){.context = owner->context,
                                                    .ledger = &deletion->ledger,
                                                    .offload = owner->options.offload,
                                                    .done = on_ledger_erased};
    rt_list_push_back(&owner->deletions, &deletion->link);
    rt_timer_init(&deletion->again, owner->context->loop, erase_retry_fire, "managed.delete");
    source->erase(&deletion->erase);
}

// Logs an object that stays in tiered storage. Names it as Pulsar's offloaders do, so that an
// operator can find and delete it.
static void remaining_object_log(const struct managed_ledger *owner,
                                 const struct proto_ml_ledger *ledger) {
    uint64_t msb = (uint64_t)ledger->offload.uid_msb, lsb = (uint64_t)ledger->offload.uid_lsb;
    struct rt_bytes driver = ledger->offload.driver.name;
    rt_log_warn("managed",
                "a deleted ledger stays in tiered storage: this broker has no such driver "
                "topic=%s driver=%.*s object=%08" PRIx64 "-%04" PRIx64 "-%04" PRIx64 "-%04" PRIx64
                "-%012" PRIx64 "-ledger-%" PRId64,
                owner->name, (int)driver.size, (const char *)driver.data, msb >> 32,
                msb >> 16 & 0xffff, msb & 0xffff, lsb >> 48, lsb & 0xffffffffffff, ledger->ledger);
}

void managed_delete_with_intent(struct managed_ledger *owner, const struct managed_removal *removal,
                                struct managed_intent *intent) {
    const struct proto_ml_ledger *ledger = &removal->ledger;
    const struct managed_source_kind *tiered = managed_source_tiered(owner->context, ledger);
    managed_handles_forget(owner, ledger->ledger);
    if (!removal->spares_bookies) source_erase_start(owner, &managed_bookies, ledger, NULL);
    if (removal->stays_offloaded || !ledger->has_offload || !ledger->offload.has_uid_msb) return;
    if (tiered)
        source_erase_start(owner, tiered, ledger, intent);
    else
        remaining_object_log(owner, ledger);
}

bool managed_deletions_end(struct managed_ledger *ledger) {
    rt_list_each_safe (node, &ledger->deletions) {
        struct deletion *deletion = rt_container_of(node, struct deletion, link);
        if (rt_timer_is_armed(&deletion->again)) {
            rt_timer_cancel(&deletion->again);
            deletion->source->erase(&deletion->erase);
        }
        if (!deletion->source->erase_later) continue;
        rt_list_remove(&deletion->link);
        deletion->owner = NULL;
    }
    return rt_list_is_empty(&ledger->deletions);
}
