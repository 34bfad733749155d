// Replaces the current ledger by a new one.
//
//   1. Create the next ledger. If the metadata service is slow or unavailable, appends continue in
//      the current ledger, even beyond its size limits (managed_append.c).
//   2. Wait until the bookies have answered all sent appends.
//   3. Write the topic's record with the final size of this ledger and with the next one as the
//      last.
//   4. Continue appends in the next ledger, and close the former one.
//
// Pulsar's brokers recover only the last ledger of a record, and take the number of entries of the
// others from it. So appends wait during step 3. If the metadata service does not answer in time,
// the write may have been carried out or not: until that is known, entries go to both ledgers
// (managed_mirror.c). Then the record is written once more, without the next ledger, and appends
// continue in the current one.
//
// A ledger that has failed accepts no more entries. It is closed before step 3, and its appends
// wait for the next one.
#include "broker/storage/log/managed_rollover.h"

#include "bookie/client/registry.h"
#include "bookie/client/space.h"
#include "broker/storage/log/ledger_dates.h"
#include "broker/storage/log/managed_internal.h"
#include "broker/storage/log/origin.h"
#include "runtime/log.h"
#include "runtime/backoff.h"

// CLOSING THE CURRENT LEDGER before the running job continues

static void on_current_closed(struct ledger_op *op, rt_err err) {
    struct managed_ledger *ledger = rt_container_of(op, struct managed_job_state, close)->owner;
    // The ledger counts as closed if auto-recovery or another broker has recovered it, perhaps with
    // unacknowledged entries, or if another broker has deleted it. The version of the topic's
    // record tells which broker owns the topic.
    if (err == RT_ELOCKED || err == RT_ENOTFOUND) err = RT_OK;
    if (!err) {
        struct managed_handle *current = ledger->current;
        assert(rt_list_is_empty(&ledger->sent));
        ledger->has_closed = true;
        ledger->closed_bytes = ledger_length(current->writer);
        ledger->current = NULL;
        ledger->failure = RT_OK;
        managed_handle_release(current);
    }
    ledger->current_closed(ledger, err);
}

void managed_current_close(struct managed_ledger *ledger,
                           void (*current_closed)(struct managed_ledger *ledger, rt_err err)) {
    ledger->current_closed = current_closed;
    if (ledger->current)
        ledger_close(ledger->current->writer, &managed_job_state(ledger)->close, on_current_closed);
    else
        current_closed(ledger, RT_OK);
}

// RESULTS

static void rollover_failed(struct managed_ledger *ledger, rt_err err, const char *what) {
    rt_log_warn("managed", "could not replace the current ledger topic=%s step=%s err=%s",
                ledger->name, what, rt_err_name(err));
    managed_lose_if_suspended(ledger);
    ledger->rollover_failed_ms = managed_now_ms(ledger);
    ledger->is_paused = false;
    ledger->exceeds_limits = true;
    rt_timer_retry(&ledger->retry, RT_RETRY_NORMAL);
    if (!managed_is_writable(ledger)) {
        ledger->acks_min = 0;
        managed_appends_fail(ledger, ledger->lost ? ledger->lost : err);
    }
    managed_job_end(ledger);
}

static void next_ledger_drop(struct managed_ledger *ledger) {
    struct managed_job_state *work = ledger->work;
    int64_t id = ledger_id(work->open.ledger);
    ledger_free(work->open.ledger);
    if (!work->is_next_kept)
        managed_delete(ledger, &(struct managed_removal){.ledger = {.ledger = id}});
    rollover_failed(ledger, work->err, work->step);
}

// Deletes the next ledger, unless the record may name it. Then it stays, perhaps as an orphan.
static void next_ledger_give_up(struct managed_ledger *ledger, rt_err err, const char *step) {
    ledger->is_paused = false;
    ledger->next = NULL;
    ledger->work->err = err;
    ledger->work->step = step;
    if (ledger->mirror)
        managed_mirror_end(ledger, !ledger->lost, next_ledger_drop);
    else
        next_ledger_drop(ledger);
}

// CLOSING THE FORMER LEDGER, once the record has its end. If this fails, the next reader closes it.

struct closing {
    struct ledger_op op;
    struct managed_handle *handle;
};

static void on_former_closed(struct ledger_op *op, rt_err err) {
    struct closing *closing = rt_container_of(op, struct closing, op);
    struct managed_ledger *ledger = closing->handle->owner;
    if (err && err != RT_ELOCKED && err != RT_ENOTFOUND)
        rt_log_warn("managed", "could not close a full ledger topic=%s ledger=%lld err=%s",
                    ledger->name, (long long)closing->handle->id, rt_err_name(err));
    managed_handle_release(closing->handle);
    rt_free(closing);
    managed_run_later(ledger);  // closing the managed ledger waits for this
}

static void former_ledger_close(struct managed_ledger *ledger) {
    if (!ledger->current) return;
    struct closing *closing = RT_NEW(struct closing);
    closing->handle = ledger->current;
    ledger->current = NULL;
    ledger_close(closing->handle->writer, &closing->op, on_former_closed);
}

// STEPS

static void next_ledger_activate(struct managed_ledger *ledger) {
    struct ledger *next = ledger->work->open.ledger;
    int64_t id = ledger_id(next);
    ledger->next = NULL;
    former_ledger_close(ledger);
    broker_ledger_list_drop_empty(&ledger->ledger_list);
    broker_ledger_list_append(&ledger->ledger_list, id, 0);
    ledger->current = managed_handle_add(ledger, id, &managed_bookies);
    ledger->current->source = managed_bookies_source(next);
    ledger->current->writer = next;
    ledger->current_since_ms = managed_now_ms(ledger);
    ledger->is_roll_wanted = false;
    managed_wait_limit_end(ledger);
    managed_job_end(ledger);
    struct managed_events *events = ledger->options.events;
    if (events && events->rolled && ledger->info->info.ledger_count > 1) events->rolled(events);
}

static bool is_record_conflict(rt_err err) {
    return err == RT_EAGAIN || err == RT_ENOTFOUND;
}

static void on_record_written_without_next(struct managed_ledger *ledger, rt_err err) {
    if (err) managed_topic_lost(ledger, is_record_conflict(err) ? RT_ELOCKED : err);
    ledger->work->is_next_kept = err != RT_OK;
    next_ledger_give_up(ledger, err ? err : RT_ETIMEDOUT, "record");
}

// Writes the record with the current ledger as the last one.
static void record_write_without_next(struct managed_ledger *ledger) {
    struct managed_draft draft;
    managed_draft_begin(ledger, &draft);
    struct proto_ml_ledger *last = &draft.ledgers[draft.next.ledger_count - 1];
    for (; last->ledger > ledger->current->id; last--) draft.next.ledger_count--;
    *last = (struct proto_ml_ledger){.ledger = ledger->current->id,
                                     .properties = last->properties,
                                     .property_count = last->property_count,
                                     .has_closed_ms = true};
    managed_draft_write(&draft, on_record_written_without_next);
}

static void on_record_written(struct managed_ledger *ledger, rt_err err) {
    bool is_written = !err,
         is_unknown = err && !is_record_conflict(err) && err != RT_EACCESS && err != RT_ETOOBIG;
    if (is_written && !ledger->mirror) return next_ledger_activate(ledger);
    if (is_record_conflict(err)) managed_topic_lost(ledger, RT_ELOCKED);
    if (ledger->current && (is_written || is_unknown)) return record_write_without_next(ledger);
    // The write may have succeeded before another broker changed the record. That record then
    // reaches the mirrored entries only through the next ledger.
    ledger->work->is_next_kept = is_unknown || (err == RT_EAGAIN && ledger->mirror);
    next_ledger_give_up(ledger, err, "record");
}

static void record_write(struct managed_ledger *ledger, rt_err err) {
    struct managed_draft draft;
    if (err) return next_ledger_give_up(ledger, err, "closing the last one");
    managed_draft_begin(ledger, &draft);
    if (ledger->next) managed_draft_end(&draft);
    draft.ledgers[draft.next.ledger_count++] = (struct proto_ml_ledger){
        .ledger = ledger_id(ledger->work->open.ledger), .has_closed_ms = true};
    managed_draft_date_last(&draft);
    if (ledger->next) managed_draft_mark_mirror(&draft);
    managed_draft_write(&draft, on_record_written);
}

static void on_appends_ended(struct managed_ledger *ledger) {
    if (!managed_is_writable(ledger)) return managed_current_close(ledger, record_write);
    if (!meta_records_are_all_reachable(ledger->context->records))
        return next_ledger_give_up(ledger, RT_EUNREACHABLE, "record");
    ledger->next = ledger->work->open.ledger;
    record_write(ledger, RT_OK);
    managed_run_later(ledger);  // limits how long appends wait
}

static void on_next_ledger_created(struct ledger_open *open, rt_err err) {
    struct managed_ledger *ledger = rt_container_of(open, struct managed_job_state, open)->owner;
    if (err) return rollover_failed(ledger, err, open->why.text);
    ledger->is_paused = true;
    ledger->appends_ended = on_appends_ended;
    managed_run_later(ledger);
}

void managed_ledger_roll(struct managed_ledger *ledger) {
    ledger->is_roll_wanted = true;
    managed_run_later(ledger);
}

void managed_ledger_set_replication(struct managed_ledger *ledger,
                                    const struct ledger_recipe *wanted) {
    struct ledger_recipe *recipe = &ledger->options.recipe;
    bool has_changed = wanted->preference.write_quorum != recipe->preference.write_quorum ||
                       wanted->preference.ack_quorum != recipe->preference.ack_quorum ||
                       wanted->isolation != recipe->isolation;
    recipe->shape = wanted->shape;
    recipe->preference = wanted->preference;
    recipe->isolation = wanted->isolation;
    if (has_changed && ledger->current) managed_ledger_roll(ledger);
}

static struct ledger_recipe recipe_with_acks(const struct managed_ledger *ledger, unsigned count) {
    struct ledger_recipe recipe = ledger->options.recipe;
    struct ledger_shape *shape = &recipe.shape;
    if (shape->ensemble_size < count) shape->ensemble_size = count;
    if (shape->write_quorum < count) shape->write_quorum = count;
    if (shape->ack_quorum < count) shape->ack_quorum = count;
    return recipe;
}

static bool next_can_have_acks(const struct managed_ledger *ledger, unsigned count) {
    const struct ledger_recipe recipe = recipe_with_acks(ledger, count);
    return ledger_client_has_bookies(ledger->context->ledgers, &recipe);
}

static bool current_has_acks(const struct managed_ledger *ledger, unsigned count) {
    if (!managed_is_writable(ledger)) return false;
    const struct proto_ledger_metadata *metadata = ledger_metadata(ledger->current->writer);
    const struct rt_bytes *members = metadata->segments[metadata->segment_count - 1].bookies;
    const struct bookie_registry *registry = ledger->context->registry;
    unsigned writable = 0;
    for (unsigned i = 0; registry && i < metadata->ensemble_size; i++) {
        const struct bookie_registration *found = bookie_registry_find(registry, members[i]);
        writable += found && !found->read_only;
    }
    return metadata->ack_quorum >= count && writable >= count;
}

bool managed_ledger_can_have_acks(const struct managed_ledger *ledger, unsigned count) {
    return current_has_acks(ledger, count) || next_can_have_acks(ledger, count);
}

void managed_ledger_demand_acks(struct managed_ledger *ledger, unsigned count) {
    ledger->acks_min = count;
    ledger->demanding_bytes = ledger->pending_bytes + 1;
}

void managed_rollover(struct managed_ledger *ledger) {
    const struct proto_ledger_custom custom[] = {
        {RT_BYTES_LITERAL("application"), RT_BYTES_LITERAL("pulsar")},
        {RT_BYTES_LITERAL("component"), RT_BYTES_LITERAL("managed-ledger")},
        {RT_BYTES_LITERAL("pulsar/managed-ledger"), rt_bytes_of(ledger->name)}};
    ledger->job = MANAGED_JOB_ROLLOVER;
    if (ledger->acks_min && !ledger->demanding_bytes &&
        !next_can_have_acks(ledger, ledger->acks_min))
        ledger->acks_min = 0;
    managed_origin_create(
        ledger->context->ledgers, &managed_job_state(ledger)->open,
        recipe_with_acks(ledger, ledger->acks_min), custom, sizeof(custom) / sizeof(custom[0]),
        (struct managed_origin){ledger->path, ledger->version}, on_next_ledger_created);
}
