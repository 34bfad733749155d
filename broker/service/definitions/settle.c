#include "broker/service/definitions/settle.h"

#include <string.h>

struct comparison {
    struct broker_definition *record;
    const struct definition_view *view;
    int64_t local;    // the digest
    bool is_fresh;    // this subject has never been read
    bool is_changed;  // by a user of this cluster
    bool has_arrived;
};

static enum definition_step local_value_publish(const struct comparison *c,
                                                enum broker_definition_form form) {
    const struct definition_view *view = c->view;
    bool is_change = form == BROKER_DEFINITION_SET || form == BROKER_DEFINITION_REMOVED;
    if (!view->publishes) return DEFINITION_REST;
    broker_definition_change(c->record, form, view->value, view->cluster, view->now_ms);
    c->record->here.is_shared |= is_change;
    if (view->may_be_old) c->record->local_ms = 0;
    return DEFINITION_REST;
}

static enum definition_step record_mark_for_apply(const struct comparison *c) {
    struct broker_definition_here *here = &c->record->here;
    here->is_pending = true;
    here->is_own = false;
    here->next = c->record->digest;
    return DEFINITION_APPLY;
}

static enum definition_step local_value_keep(const struct comparison *c) {
    c->record->here.is_own = true;
    return DEFINITION_REST;
}

// Called when the definition's subject, such as its topic, is missing here. A record must not stay
// for ever if no cluster has its subject. So a cluster that loses the subject announces that, and
// one that still has it replies with its value.
static enum definition_step missing_subject_handle(const struct comparison *c) {
    struct broker_definition *record = c->record;
    bool has_lost = record->here.base && !record->here.is_pending && c->view->publishes;
    record->here = (struct broker_definition_here){0};
    if (!record->value) return DEFINITION_REST;
    if (has_lost) return local_value_publish(c, BROKER_DEFINITION_MISSING);
    record->here.is_pending = true;
    return DEFINITION_WAIT;
}

// Republishes a value as SET if a user has set it but it went out as FOUND, as can happen right
// after its subject's creation. FOUND does not reach copies made in between.
static enum definition_step equal_values_handle(const struct comparison *c) {
    struct broker_definition *record = c->record;
    record->here.is_shared |= c->has_arrived || record->here.is_own;
    record->here.is_own = false;
    if (c->view->is_explicit && record->form == BROKER_DEFINITION_FOUND &&
        strcmp(record->origin, c->view->cluster) == 0)
        return local_value_publish(c, BROKER_DEFINITION_SET);
    return DEFINITION_REST;
}

// Whether the local value may be replaced, because the record's changes began with it or passed
// through it. A change may arrive before the first comparison, which would have found the values
// equal.
static bool may_replace_local(const struct comparison *c) {
    const struct broker_definition *record = c->record;
    for (size_t i = 0; i < BROKER_DEFINITION_FORMER_MAX && c->view->is_recent; i++) {
        if (record->former[i] == c->local) return true;
    }
    return record->here.is_shared || c->view->is_copy || c->view->overwrites || !record->first ||
           record->first == c->local;
}

// Undoes a late removal. The clusters that have removed the value get it back, as if it dated from
// before they shared it.
static enum definition_step late_removal_revert(const struct comparison *c) {
    const enum definition_step step = local_value_publish(c, BROKER_DEFINITION_FOUND);
    c->record->local_ms = 0;
    return step;
}

// Called when there is a local value, and the record is missing or a tombstone.
static enum definition_step unrecorded_value_reconcile(const struct comparison *c) {
    enum broker_definition_form form = c->record->form;
    if (c->has_arrived && form == BROKER_DEFINITION_REMOVED && c->view->is_late)
        return late_removal_revert(c);
    if (c->has_arrived && form == BROKER_DEFINITION_REMOVED)
        return may_replace_local(c) ? record_mark_for_apply(c) : local_value_keep(c);
    if (c->has_arrived && form == BROKER_DEFINITION_ENDED) return DEFINITION_REST;
    if (c->is_fresh ? c->view->is_copy : !c->has_arrived) return DEFINITION_REST;
    return local_value_publish(c, BROKER_DEFINITION_FOUND);
}

// Called when the local value and the record's differ. A subject that was created here, or whose
// value was only found elsewhere, may not be the one that the record means.
static enum definition_step differing_values_reconcile(const struct comparison *c) {
    bool is_found = c->record->form == BROKER_DEFINITION_FOUND && c->view->made_ms;
    if (is_found || !c->has_arrived)
        return c->view->is_copy ? DEFINITION_REST : local_value_keep(c);
    return may_replace_local(c) ? record_mark_for_apply(c) : local_value_keep(c);
}

static enum definition_step difference_resolve(const struct comparison *c) {
    const struct definition_view *view = c->view;
    if (c->record->here.is_own) return view->value ? DEFINITION_REST : record_mark_for_apply(c);
    if (c->is_changed && !view->publishes) return local_value_keep(c);
    if (c->is_changed)
        return local_value_publish(c,
                                   view->value ? BROKER_DEFINITION_SET : BROKER_DEFINITION_REMOVED);
    if (!view->value) return record_mark_for_apply(c);
    return c->record->value ? differing_values_reconcile(c) : unrecorded_value_reconcile(c);
}

// If a kind translates values, its translation counts as equal to the record, even if `apply` was
// interrupted.
static bool translated_value_reconcile(const struct comparison *c) {
    struct broker_definition_here *here = &c->record->here;
    if (here->next) here->base = c->local;
    if (c->view->is_applied)
        *here = (struct broker_definition_here){
            .base = c->local, .made_ms = here->made_ms, .is_shared = true};
    return !here->is_pending && here->base == c->local;
}

enum definition_step definition_reconcile(struct broker_definition *record,
                                          const struct definition_view *view) {
    struct broker_definition_here *here = &record->here;
    struct comparison c = {.record = record,
                           .view = view,
                           .local = broker_definition_digest(view->value),
                           .is_fresh = !here->base || here->made_ms != view->made_ms,
                           .has_arrived = here->is_pending};
    if (view->lacks_subject) return missing_subject_handle(&c);
    // An unchanged value means the same subject, even if a move of the metadata has changed its
    // creation time.
    if (record->value && c.local == here->base) {
        here->made_ms = view->made_ms;
        c.is_fresh = false;
    }
    if (view->is_translated && !c.is_fresh && translated_value_reconcile(&c))
        return DEFINITION_REST;
    if (c.is_fresh) *here = (struct broker_definition_here){.made_ms = view->made_ms};
    c.is_changed = c.is_fresh ? view->is_explicit && view->value
                              : c.local != here->base && c.local != here->next;
    here->is_shared |= c.local == here->next;
    here->base = c.local;
    here->next = 0;
    here->is_pending = false;
    return c.local == record->digest ? equal_values_handle(&c) : difference_resolve(&c);
}

bool definition_is_in_conflict(const struct broker_definition *record) {
    const struct broker_definition_here *here = &record->here;
    bool is_meant = record->value || record->form == BROKER_DEFINITION_REMOVED;
    return is_meant && here->base && !here->is_pending && here->base != record->digest;
}
